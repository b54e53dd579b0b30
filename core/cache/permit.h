/*
 * permit.h - admits costly commands one at a time, in the whole cluster:
 * docs/internals/decisions/0073.
 *
 * A caller waits before its command gets a number, so the other commands of its machine pass it.
 * Nothing is wrong if two commands have the permit at once: it only spares the servers' time.
 */
#ifndef COORDFS_CACHE_PERMIT_H
#define COORDFS_CACHE_PERMIT_H

#include "core/base/base.h"

/* Embed it in the struct that waits. Zeros: it neither waits nor has the permit. */
struct permit_wait {
	void (*granted)(void *arg);
	void *arg;
	uint64_t caller; /* a hash of the user or token; callers take turns */
	struct permit_wait *prev, *next;
};

/* Join the wait queue. `granted` is called in a later step of the turn, or in a later turn. */
void permit_want(struct node *n, struct permit_wait *w, void (*granted)(void *arg), void *arg);
/* A holder that is slow to send its command loses the permit. Returns true if it has, and waits
 * again now. */
bool permit_has_lapsed(struct node *n, struct permit_wait *w);
/* The holder has sent its command. The permit lasts until that is applied, whatever becomes of the
 * holder. Accepts a `w` without the permit. */
void permit_spend(struct node *n, const struct permit_wait *w, const struct command *c);
/* The holder has made a change whose write-back will take so many steps of work. Likewise. */
void permit_charge(struct node *n, const struct permit_wait *w, uint64_t steps);
/* Leave the wait queue, or give the permit up. Likewise. */
void permit_end(struct node *n, struct permit_wait *w);

/* When the node needs a turn; 0: the ticks will do. */
uint64_t permits_next_turn_ms(const struct node *n);

#endif
