/*
 * pool.h - coordctl queue run -j N: several workers, each a process with a supervisor of its own.
 */
#ifndef COORDFS_CTL_POOL_H
#define COORDFS_CTL_POOL_H

#include <stdbool.h>

#define POOL_MAX 1024u

/* Start `n` workers. Returns true in each of them. Returns false in the calling process, when they
 * have all ended, with the first exit status that was not 0, or 0. `together`: when one worker
 * ends, the others are asked to. */
bool pool_fork(unsigned n, bool together, int *ret_status);

#endif
