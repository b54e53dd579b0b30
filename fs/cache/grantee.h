/*
 * grantee.h - which values the caller of a lock has open, or the script for which it takes the
 * lock. If /proc hides the caller, all values count.
 */
#ifndef COORDFS_FS_GRANTEE_H
#define COORDFS_FS_GRANTEE_H

#include "fs/cache/cache.h"

struct grantee;

/* Borrows `grant`. `tid`: the thread that has asked for it; 0: unknown. free() the result. */
struct grantee *grantee_new(struct fs *fs, const struct core_grant *grant, uint32_t tid);

/* Does it have the inode open on this mount? Reads /proc. */
bool grantee_uses(struct grantee *who, const struct cached_inode *c);

#endif
