/*
 * op_state.h - what a request on cache/ waits for, and what ends the wait.
 *
 * Pure: fs/cache/op.c does the waiting.
 *
 *   RUNNING --wait--> SLEEPING, PARKED or ASKING --wake--> RUNNING
 *   ASKING --retry--> RETRYING --wake--> RUNNING
 *   RETRYING --give up--> ASKING
 */
#ifndef COORDFS_FS_OP_STATE_H
#define COORDFS_FS_OP_STATE_H

#include <stdbool.h>

#include "include/coordfs/status.h"

/* What cached_op_check() asserts of a request that waits:
 *   state     core_op  parks_on  is woken by
 *   SLEEPING  none     none      its timer
 *   PARKED    none     an inode  the end of that inode's invalidation
 *   ASKING    one      none      the core
 *   RETRYING  one      none      the core
 */
enum op_state {
	OP_RUNNING, /* its `run` or `decided` is being called, or is about to be */
	OP_SLEEPING,
	OP_PARKED,
	OP_ASKING,
	OP_RETRYING, /* the question is being withdrawn, so that the request runs once more */
};

struct op_progress {
	enum op_state state;
	bool interrupted; /* by a signal: it must not wait again */
	int given_up;     /* the errno with which it was given up; 0: it was not */
};

static inline bool op_is_asking(const struct op_progress *p)
{
	return p->state == OP_ASKING || p->state == OP_RETRYING;
}

/* Returns how the request goes on after `run` or `decided` has returned `st`. ST_WAITING: call
 * op_wait(). */
enum status op_ran(const struct op_progress *p, enum status st);
/* Begins the wait that `run` has chosen, or else one for the core. */
void op_wait(struct op_progress *p, bool sleeps, bool parks);
/* Ends the wait with `st`. Returns the status with which the request goes on. */
enum status op_wake(struct op_progress *p, enum status st);
/* true: withdraw the question to the core. Other waits end soon by themselves. */
bool op_retry(struct op_progress *p);
/* The wait is about to be cancelled, and the caller gets this errno. */
void op_give_up(struct op_progress *p, int answer);

bool op_has_timed_out(const struct op_progress *p, enum status st);
/* The errno for a request that ends with `st`. `written`: its bytes are in the value already. */
int op_errno(const struct op_progress *p, enum status st, bool written);

#endif
