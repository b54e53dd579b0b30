/*
 * waiters.h - counts the programs that wait for locks.
 *
 * A program that waits for a counting lock has a request in the wait queue of each slot, NAME.1 to
 * NAME.MAX. Reports count only its request for the first slot.
 */
#ifndef COORDFS_WAITERS_H
#define COORDFS_WAITERS_H

#include "core/state/state.h"

/* The waiters of one lock. */
struct waiters {
	size_t n;
	const struct claim *first; /* NULL: there is none */
	struct core_name name;     /* that the first one has asked for: without the slot's number */
};

struct waiters waiters_of_lock(const struct lock *l);
size_t waiters_total(const struct state *s);

#endif
