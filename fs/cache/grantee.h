/*
 * grantee.h - which inodes the caller of a lock has open for reading, or the script for which it
 * takes the lock.
 *
 * Other processes can share the lock too, so grants.c refreshes all open inodes. This only tells
 * for which of them a grant waits without a limit, and goes before a copy that has begun. If /proc
 * hides the caller, all inodes count.
 */
#ifndef COORDFS_FS_GRANTEE_H
#define COORDFS_FS_GRANTEE_H

#include "fs/cache/cache.h"

struct grantee;

/* Borrows `grant`. `tid`: the thread that has asked for it; 0: unknown. free() the result. */
struct grantee *grantee_new(struct fs *fs, const struct core_grant *grant, uint32_t tid);

/* Reads /proc. */
bool grantee_reads(struct grantee *who, const struct cached_inode *c);

#endif
