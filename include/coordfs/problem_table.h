/*
 * problem_table.h - what is said of each problem: in status/problems, in the metric
 * coordfs_problem, in the alert rules, and in the manual.
 */
#ifndef COORDFS_PROBLEM_TABLE_H
#define COORDFS_PROBLEM_TABLE_H

#include "include/coordfs/problem.h"

enum problem_level {
	PROBLEM_CRITICAL, /* work is stuck, or data may be lost: `grave` in the report */
	PROBLEM_WARNING,
	PROBLEM_NOTICE, /* may be intended: raises no alarm */
	PROBLEM_LEVELS_
};

enum problem_seen {
	SEEN_BY_ALL,      /* problems.c finds it on each node */
	SEEN_DIFFERENTLY, /* the same, but each node has its own view: the alert names the instance
			   */
	SEEN_BY_MACHINE,  /* the machine that has it tells the others: core_problem_set() */
};

struct problem_row {
	const char *name;  /* in the report, the metric and frames */
	const char *kind;  /* the group under which people see it */
	const char *label; /* of the metric: the type of object that has the problem; NULL: none */
	enum problem_level level;
	enum problem_seen seen;
	const char *alert;
	const char *alert_after; /* a duration of Prometheus */
	const char *summary;     /* for the alert, and for a report that has no better text */
	const char *advice;      /* the next step */
	const char *cause;       /* when it is reported: for the manual and `coordctl explain` */
	const char *see;         /* a page of the manual, from docs/ on; NULL: none */
};

const struct problem_row *problem_row(enum core_problem what);
/* PROBLEM_UNKNOWN: there is no such row. */
enum core_problem problem_named(const char *name);

#endif
