/*
 * holders.h - the memory that coordd shares with its guard: the processes that hold locks, and the
 * end of the node's lease.
 *
 *                  guard_table_hold()              the guard has signalled it
 *    free slot ---------------------> held slot ------------------------------> told slot
 *        ^                                |                                         |
 *        +------- guard_table_free() -----+-----------------------------------------+
 *
 * coordd may stop between any two stores, so a slot is marked as held after it was filled. Stores
 * are the only cost: no system call, no lock. The guard writes only `told_ms`.
 */
#ifndef COORDFS_GUARD_TABLE_H
#define COORDFS_GUARD_TABLE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "coordfs/core.h"

/* Arbitrary, and more locks than the programs of a machine hold. Locks beyond it are not guarded.
 */
#define GUARD_SLOTS_MAX 262144u

struct guard_slot {
	uint32_t held;
	uint64_t told_ms; /* `due_ms` of the loss that its processes were told of; 0: of none */
	struct core_task holder;
	struct core_task opener;
	uint64_t inos[2]; /* st_ino of the lock's file, for descendants (proc/descendants.h); 0:
			     none */
};

struct guard_shared {
	/* CLOCK_BOOTTIME at which the guard signals the holders; 0: this node has no lease. */
	uint64_t due_ms;
	uint64_t told_ms; /* `due_ms` for which the guard has signalled the holders; 0: none yet */
	uint32_t n_slots; /* all later ones were never used */
	uint32_t gave_up; /* coordd cannot go on: the holders are signalled when it has ended */
	uint32_t keeps_mount; /* the guard stays until the end of the lease, even without holders */
	int32_t listener;     /* the descriptor of socket.h, which the guard inherits; 0: none */
	int32_t signo;
	uint32_t listing_ms; /* after so long, holders that have children are signalled last */
	struct guard_slot slots[GUARD_SLOTS_MAX];
};

/* --- coordd's side ---------------------------------------------------------------------------- */

struct guard_table;

/* -errno: there is no memory to share. */
int guard_table_new(int signo, struct guard_table **ret_table);
/* Accepts NULL. */
void guard_table_delete(struct guard_table *t);
/* To be inherited by the guard; borrowed. */
int guard_table_fd(const struct guard_table *t);
struct guard_shared *guard_table_shared(struct guard_table *t);

/* Notes a holder, or another one in the same slot. `slot`: the result of an earlier call; 0: none.
 * Returns the slot; 0: the table is full. These functions accept NULL: nothing is guarded. */
uint32_t guard_table_hold(struct guard_table *t, uint32_t slot, const struct core_task *holder,
	const struct core_task *opener, const uint64_t inos[2]);
/* Frees *slot, if it is not 0, and sets it to 0. */
void guard_table_free(struct guard_table *t, uint32_t *slot);

/* The same for a lock that the node holds by name, known by the token of its grant. */
void guard_table_name_hold(struct guard_table *t, uint64_t token, const struct core_task *maker);
/* 0: frees all of them. */
void guard_table_name_free(struct guard_table *t, uint64_t token);

/* --- the guard's side ------------------------------------------------------------------------- */

enum guard_step {
	GUARD_SLEEP,
	GUARD_TELL, /* signal the holders */
	GUARD_END,
};

#define GUARD_TOLD_NONE UINT64_MAX

/* What should the guard do now? `told_ms`: the `due_ms` of the last GUARD_TELL, or GUARD_TOLD_NONE;
 * `alone`: coordd has ended; `any`: somebody holds a lock. With GUARD_SLEEP, *ret_until_ms says
 * when to ask again. */
enum guard_step guard_decide(const struct guard_shared *s, uint64_t now_ms, uint64_t told_ms,
	bool alone, bool any, uint64_t *ret_until_ms);

#endif
