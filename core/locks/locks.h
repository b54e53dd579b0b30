/*
 * locks.h - locks as this node sees them: what its other parts tell this one, and ask of it.
 */
#ifndef COORDFS_LOCKS_H
#define COORDFS_LOCKS_H

#include "core/base/base.h"

/* --- the node's life -------------------------------------------------------------------------- */

void locks_init(struct node *n, const struct node_start *start);
void locks_tick(struct node *n);
void delegation_tick(struct node *n);
/* Hand on and take over locks, after the log was applied. */
void handoff_turn(struct node *n);
bool locks_has_answers(const struct node *n);
bool locks_answer(struct node *n); /* true: something was answered */
void locks_shutdown(struct node *n);
void locks_fini(struct node *n);
void delegation_check(const struct node *n);

/* --- the session ------------------------------------------------------------------------------ */

/* Fill in `unacknowledged`, the commands of the former process whose locks end with it. Borrowed.
 */
void creates_to_wire(struct node *n, Wire__SessionOpen *open);
/* A session is in the log; its lease is not confirmed yet. */
void creates_session_open(struct node *n);
/* It is: from now on the session can be resumed. */
void creates_session_live(struct node *n);
void locks_session_live(struct node *n);
/* The session is about to be given up: the node still knows its number, and what it holds. */
void creates_session_lost(struct node *n);
/* It has been given up. */
void locks_session_lost(struct node *n);
/* Reports what the node held by name in it. */
void names_session_lost(struct node *n, uint64_t session);
/* Tell the listener of holders of the former process, which have lost their locks. False: there
 * were none. */
bool kept_holders_report(struct node *n);
/* Does anybody here hold a lock that the log does not know of? */
bool kept_holders_any(const struct node *n);
/* This process takes over the locks of the former one: their holders keep them. */
void kept_holders_forget(struct node *n);

/* --- another process takes over (core/node/takeover.c) -------------------------------------------
 */

/* Give back what only this process knows. Call this repeatedly. */
void locks_drain(struct node *n);
/* What is in the way, as in node_drain_obstacle(); or NULL. */
const char *locks_drain_obstacle(const struct node *n, bool stopped);

/* --- the log ---------------------------------------------------------------------------------- */

/* The command `seq` of the live session was applied; `op` waits for its result, or is NULL. */
void locks_applied(
	struct node *n, struct core_op *op, uint64_t seq, enum status st, uint64_t token);
/* The command is in no log, and never will be: the leader's disk is full. */
void locks_no_space(struct node *n, struct pending *p);
/* A wait has ended with the lock. */
void locks_granted(struct node *n, const struct lock *lock, const struct claim *claim);
/* A request got the lock at once, or begins to wait. */
void locks_claimed(struct node *n, const struct lock *lock, const struct claim *claim);
/* The request would have waited for itself, and does not wait any more. */
void locks_deadlock(struct node *n, const struct claim *claim);
/* The end of a delegation has answered a claim that waited for it. */
void locks_decided(struct node *n, const struct claim *claim, enum status st, uint64_t token);
void delegation_recalled(struct node *n, const struct lock *lock);
/* A claim was made, or has ended. */
void names_claimed(struct node *n, const struct claim *c);
void names_released(struct node *n, const struct claim *c);
/* A claim has ended with its session, or by force. */
void names_dropped(struct node *n, const struct lock *l, const struct claim *c);
void names_broken(struct node *n, const struct lock *l, const struct claim *c);
void handoff_broken(struct node *n, const struct claim *c);
/* A snapshot has replaced the state `before`. The session lives on, and its commands up to
 * `last_seq` are in the snapshot. */
void locks_restored(struct node *n, const struct state *before, uint64_t last_seq);
void handoff_frame(struct node *n, uint64_t from, const Wire__LockHandoff *w);
void leased_frame(struct node *n, const Wire__LockRevoke *w);

/* --- reports ---------------------------------------------------------------------------------- */

/* The lock `l` of the state, or what is held of it under our delegation; NULL: nothing is known of
 * its holders, or `l` is NULL. */
const struct lock *locks_held(const struct node *n, const struct lock *l);
/* Does anybody hold the lock or wait for it, as far as this node knows? */
bool locks_visible(const struct node *n, const struct lock *l);
size_t delegation_visible_locks(const struct node *n);
/* The claims under this node's delegations; NULL: there were none yet. */
const struct state *delegation_table(const struct node *n);

#endif
