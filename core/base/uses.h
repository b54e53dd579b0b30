/*
 * uses.h - a client says in the log which queues and lines it is about to use, and why: see
 * core/state/uses.c. A member need not: all views wait for it.
 */
#ifndef COORDFS_BASE_USES_H
#define COORDFS_BASE_USES_H

#include "core/state/state.h"

struct node;

/* What the present session has submitted. */
struct own_uses {
	uint64_t incarnation;
	struct uses submitted;
	struct uses applied;
	uint64_t seq; /* of the last command; 0: it is applied */
};

/* May this node, whose lease is live, pop from the queue or ask for the line? If not, it has now
 * asked the log. */
bool node_may_use(struct node *n, enum use_kind kind, uint64_t key);
/* Is this node a member, or has its session asked to use any key of this kind? */
bool node_uses_any(const struct node *n, enum use_kind kind);
/* Call this in each turn. true: this node may use more than before. */
bool node_uses_turn(struct node *n);

#endif
