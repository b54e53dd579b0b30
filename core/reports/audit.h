/*
 * audit.h - reports who has changed, removed, broken or lost something, or was refused, at a
 * bounded rate.
 */
#ifndef COORDFS_AUDIT_H
#define COORDFS_AUDIT_H

#include "core/base/audit_budget.h"
#include "core/base/base.h"
#include "core/reports/events.h"

#define AUDIT_DETAILS 3

/* A further field of a report. It has a word or a text, or else the number. */
struct audit_detail {
	const char *field; /* NULL: there is none */
	const char *word;  /* a literal without blanks */
	struct core_name text;
	uint64_t number;
};

struct audit {
	const char *event;
	const char *field; /* that has the name; NULL: there is none */
	struct core_name name;
	bool is_private; /* all users read events, so only the log has the name */
	bool of_lock;    /* `name` is that of a lock, which may have a path */
	struct audit_detail details[AUDIT_DETAILS];
	struct core_author by;
	uint64_t unix_ms;
};

/* Write a line to the log. Returns false if the budget is spent. `b` NULL: there is no limit. */
bool audit_log(struct node *n, struct audit_budget *b, const struct audit *a);
/* The same, and an event. */
bool audit_report(struct node *n, struct events *e, struct audit_budget *b, const struct audit *a);
/* For core_report_burst(): a warning in the log, and an event. */
void audit_burst(struct node *n, struct events *e, struct audit_budget *b, uint64_t queue,
	const struct core_task *reader, uint64_t count);

#endif
