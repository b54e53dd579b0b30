/*
 * pool.h - coordctl queue run -j N: several workers, each a process with a supervisor of its own.
 * A single worker is a pool of one.
 */
#ifndef COORDFS_CTL_POOL_H
#define COORDFS_CTL_POOL_H

#include <stdbool.h>
#include <stdint.h>

#define POOL_MAX 1024u
#define POOL_SUSPECTS 1000u /* well below the messages that a node lets its clients have */

/* In memory that all workers share. There is no lock, so the order of accesses matters. */
struct pool_shared {
	unsigned n;
	_Atomic bool ending;     /* a worker has failed: the others take no further job */
	_Atomic uint64_t n_done; /* jobs that have succeeded */
	_Atomic uint64_t blamed; /* `n_done` when a lone suspect was last taken to be at fault */
	/* The worker has a job, or has not found its queues empty since the last one. */
	_Atomic bool busy[POOL_MAX];
	_Atomic uint64_t n_suspects; /* ever; a new one replaces the oldest */
	/* Messages whose command has exited with 126 or 127, and `n_done` at that time. */
	struct suspect {
		_Atomic uint64_t id;
		_Atomic uint64_t n_done;
	} suspects[POOL_SUSPECTS];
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
