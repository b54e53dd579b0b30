/*
 * inode_filter.h - rules out the processes that have no descriptor with one of some inode numbers.
 *
 * statx(2) of a link in /proc/PID/fd takes half of the time of reading its `fdinfo`, and one call
 * of the inspector covers a batch of processes. A process at which it times out is not ruled out.
 */
#ifndef COORDFS_FS_INODE_FILTER_H
#define COORDFS_FS_INODE_FILTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define INODE_FILTER_BUCKETS 4093u /* a prime */
#define INODE_FILTER_BATCH 64u

/* Zero-initialised. */
struct inode_filter {
	bool wanted[INODE_FILTER_BUCKETS];
	uint32_t pids[INODE_FILTER_BATCH];
	bool may_have[INODE_FILTER_BATCH];
	size_t n, n_done, next;
};

void inode_filter_add(struct inode_filter *f, uint64_t ino);
/* False: pids[0] has none of the numbers. The rest of `pids` will be asked for next. */
bool inode_filter_passes(struct inode_filter *f, const uint32_t *pids, size_t n);

#endif
