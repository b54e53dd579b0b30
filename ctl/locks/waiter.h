/*
 * waiter.h - gives back a lease's lock, or its place in the wait queue, if coordctl ends before it
 * can use the lock.
 *
 * A lease keeps its place without a connection, and would get the lock for its whole ttl with
 * nobody to use it. So a process stands by during the wait, and gives the place up when coordctl
 * closes its end of a socket: also if coordctl is killed.
 *
 * For a grant with `release_advice`, a signal that ends coordctl first waits for that process, and
 * prints the advice unless the lock is certain to be free. A process has one waiter at a time.
 */
#ifndef COORDFS_CTL_LOCKS_WAITER_H
#define COORDFS_CTL_LOCKS_WAITER_H

#include "ctl/locks/grant.h"

/* Call this before the first request that must be taken back. A second call does nothing. */
void waiter_begin(const struct grant *g);
/* End the process, which then gives nothing back. */
void waiter_dismiss(void);

/* client_call() for a brief request that a release must not overtake. A signal waits for the
 * answer, for up to RELEASE_MAX_MS. */
struct answer waiter_call(struct client *c, const struct call *call);

#endif
