/*
 * problem_rules.h - what the rules in problems.c and queue_problems.c share.
 */
#ifndef COORDFS_PROBLEM_RULES_H
#define COORDFS_PROBLEM_RULES_H

#include "core/reports/problems/problems.h"
#include "core/reports/span.h"

/* Queues, awaited locks and periodic jobs that are examined: there may be a million. */
#define EXAMINED_MAX 20000u

struct problems {
	const struct node *node;
	bool with_keys;
	struct turns *found; /* owns its objects, each a struct found */
};

static inline struct span span_since(const struct node *n, uint64_t unix_ms)
{
	return span_of(n->unix_ms > unix_ms ? n->unix_ms - unix_ms : 0);
}

static inline bool is_long_ago(const struct node *n, uint64_t unix_ms)
{
	return n->unix_ms >= unix_ms + n->o.worry_ms;
}

void PRINTF_LIKE(3, 4)
	problems_add(const struct problems *p, struct problem found, const char *format, ...);
void problems_find_queues(const struct problems *p);

#endif
