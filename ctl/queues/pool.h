/*
 * pool.h - coordctl queue run -j N: several workers, each a process with a supervisor of its own.
 * A single worker is a pool of one.
 */
#ifndef COORDFS_CTL_QUEUES_POOL_H
#define COORDFS_CTL_QUEUES_POOL_H

#include <stdbool.h>
#include <stdint.h>

#include "include/coordfs/ranges.h"
#include "ctl/queues/pause.h"

#define POOL_MAX 1024u

/* In memory that all workers share. There is no lock, so the order of accesses matters. */
struct pool_shared {
	unsigned n;
	_Atomic bool ending;            /* a worker has failed: the others take no further job */
	_Atomic bool succeeded;         /* any job has */
	_Atomic bool read_loop_checked; /* see read_loop.h */
	_Atomic bool told_of_wait;      /* for a retry, or for the rate */
	_Atomic unsigned n_jobs;        /* that run */
	/* The worker has a job, or has not found its queues empty since the last one. */
	_Atomic bool busy[POOL_MAX];
	struct pause_pool pauses[CHOICE_QUEUES_MAX]; /* in the order of the command line */
	/* Of jobs that have exited with 126 or 127: */
	_Atomic int missing_status;  /* of the last one; 0: there was none */
	_Atomic uint64_t missing_id; /* its message */
	_Atomic bool missing_twice;  /* there were different messages */
	_Atomic uint64_t n_missing;  /* first deliveries since the last success */
};

struct pool_member {
	struct pool_shared *shared; /* lasts until the process ends */
	unsigned index;
};

/* Start `n` workers. Returns true in each of them; with `n` 1, that is the calling process. Returns
 * false in the calling process when they have all ended, with the exit status that a single worker
 * would have. `together`: when one worker ends, the others get SIGTERM. */
bool pool_fork(unsigned n, bool together, struct pool_member *ret_member, int *ret_status);

bool pool_others_are_busy(const struct pool_member *m);

#endif
