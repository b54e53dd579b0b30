/*
 * local.h - a lock table of one session and without a log, for what its node grants under
 * delegations.
 *
 * This is a state machine like the replicated one, so that the same code decides on conflicts,
 * conversions, splits and joins. It takes the commands that would otherwise go into the log. It has
 * no waiters, and a lock exists only while it has holders. Read it with state_lock(), state_claim()
 * and the state_record_…() functions of state.h.
 */
#ifndef COORDFS_STATE_LOCKS_LOCAL_H
#define COORDFS_STATE_LOCKS_LOCAL_H

#include "core/state/state.h"

/* Only the hooks `claimed` and `released` are called. */
struct state *local_new(
	const struct state_limits *limits, const struct state_hooks *hooks, uint64_t session);

/* Would the request have to wait? */
bool local_waits(const struct state *s, const Wire__LockAcquire *cmd);

/* The result of a request that does not wait. */
struct local_result {
	enum status status;
	uint64_t token;
	uint64_t seq; /* for local_cancel() */
};

/* Carry out a request under the delegation with that index. `*count` is the number of tokens that
 * the delegation has given, at most 2^LOCK_TOKEN_SHIFT; the request takes at most one more. Either
 * local_waits() is false for the request, or `wait` is not set. */
struct local_result local_acquire(struct state *s, const Wire__LockAcquire *cmd,
	uint64_t delegation, uint32_t *count, uint64_t unix_ms);
/* Like the same commands in the log. */
void local_release(struct state *s, const Wire__LockRelease *cmd, uint64_t unix_ms);
void local_cancel(struct state *s, const Wire__LockCancel *cmd, uint64_t unix_ms);
/* Remove the lock and its holders, which are in another table now. Calls no hooks. */
void local_forget(struct state *s, const void *name, size_t name_len);

#endif
