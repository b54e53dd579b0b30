/*
 * audit.h - reports who has removed, broken or lost something, or was refused, at a bounded rate.
 */
#ifndef COORDFS_AUDIT_H
#define COORDFS_AUDIT_H

#include "core/base/audit_budget.h"
#include "core/base/base.h"
#include "core/reports/events.h"

struct audit {
	const char *event;
	const char *field; /* that has the name */
	struct core_name name;
	bool is_private;   /* all users read events, so only the log has the name */
	uint64_t node;     /* that has acted */
	const char *token; /* its name; empty: none, or unknown */
	uint64_t unix_ms;
	const char *only;  /* of a purge: the kind of its messages; else NULL */
	uint64_t messages; /* of a purge */
	bool of_lock;      /* `name` is that of a lock, which may have a path */
};

/* Write a line to the log. Returns false if the budget is spent. */
bool audit_log(struct node *n, struct audit_budget *b, const struct audit *a);
/* The same, and an event. */
bool audit_report(struct node *n, struct events *e, struct audit_budget *b, const struct audit *a);
/* For core_report_burst(): a warning in the log, and an event. */
void audit_burst(struct node *n, struct events *e, struct audit_budget *b, uint64_t queue,
	const struct core_task *reader, uint64_t count);

#endif
