/*
 * apply.h - makes a part of cache/ equal to a tree, in one commit. Each function ends the process
 * if it fails.
 *
 *   compare --> commit --> print
 *      ^          |
 *      +----------+  somebody has changed a compared value meanwhile
 */
#ifndef COORDFS_CTL_APPLY_APPLY_H
#define COORDFS_CTL_APPLY_APPLY_H

#include "ctl/apply/plan.h"
#include "ctl/ctl.h"
#include "ctl/http/client.h"

/* The caller sets the fields up to `moment`, and the rest to zeros. */
struct apply {
	const struct ctl *ctl; /* borrowed, like the next two */
	struct client *client;
	const char *key;
	struct tree wanted; /* owned */
	struct plan_rules rules;
	bool keeps_setgid;
	/* Borrowed: the source of a restore; otherwise NULL. A restore only warns of the attributes
	 * that the user may not set. */
	const char *moment;

	struct tree present; /* owned, like the plan */
	struct plan plan;
	bool lacks_owners; /* that warning is due, like the next */
	bool lacks_setid;
	unsigned n_failed; /* tries */
	uint64_t until_ms; /* by ctl_now_ms(): no further one begins after this */
};

/* The key that the user means by an operand, which the caller frees. From then on, a failure says
 * whether anything has changed. */
char *apply_key(const char *operand);

void apply_compare(struct apply *a);
/* false: nothing has changed, and the caller must compare again. With --dry-run, it does nothing.
 */
bool apply_commit(struct apply *a);
/* Print the changes and the warnings. With --json, `before` is a member too, unless it is NULL. */
void apply_print(const struct apply *a, const char *before);
void apply_fini(struct apply *a);

#endif
