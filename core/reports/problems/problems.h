/*
 * problems.h - finds what a person should look at, for status/problems and the metrics.
 *
 * The rules are in problems.c and queue_problems.c only. The dashboard and `coordctl status` show
 * what they find.
 */
#ifndef COORDFS_PROBLEMS_H
#define COORDFS_PROBLEMS_H

#include <cjson/cJSON.h>

#include "core/base/base.h"
#include "include/coordfs/problem_table.h"
#include "core/reports/turns.h"

/* One case of a problem. */
struct problem {
	enum core_problem what;
	uint64_t node;         /* the member or client that has it; 0: none */
	struct core_name name; /* of the queue, lock, value or token; may be empty */
	/* Never has a name that users have chosen, so that readers can set these apart. */
	const char *text;
	const char *advice;               /* NULL: that of the table */
	const struct core_worker *worker; /* that hangs; NULL: none */
	/* The public id of the job that has come back last; 0: none. Its reason is not for all
	 * readers. */
	uint64_t job;
};

/* Find all problems: each object is a struct problem. `with_keys`: name the values, which takes a
 * search. Choose among copies of the turns, since problems_fini() needs all. */
void problems_find(const struct node *n, bool with_keys, struct turns *ret_found);
void problems_fini(struct turns *found);
/* As core_obstacle(). */
enum core_problem problems_obstacle(const struct node *n);
/* Note long runs, and ask other nodes what goes on in the queues that look stuck. There may be
 * thousands of clients, so these ask only for a while after problems_note_reader(). */
void problems_tick(struct node *n);
void problems_note_reader(struct node *n);
/* Has this client just begun to ask, and lacks answers? */
bool problems_are_pending(const struct node *n);
/* What a text calls a member or a client: its host name only if that is safe there. */
const char *problems_machine(const struct node *n, uint64_t id, char ret_text[STATE_HOST_MAX + 1]);

/* problem_report.c: fills in status/problems. */
void problems_report(const struct node *n, cJSON *root);

#endif
