/*
 * grantee.h - which inodes the processes that get a lock may have open for reading.
 *
 * These are the caller, and the processes that share the lock's open file description with it. A
 * lock without a description may be for any process of the script that has run mkdir(1) or curl(1).
 *
 * /proc only spares the values of other programs: if it hides the caller, all open values count.
 */
#ifndef COORDFS_FS_GRANTEE_H
#define COORDFS_FS_GRANTEE_H

#include "fs/cache/cache.h"

enum grantee_use {
	GRANTEE_DOES_NOT_READ,
	/* The descriptor may be that of a process that shares the lock, or of another program. Or
	 * the caller shares it with a `while read` loop. */
	GRANTEE_MAY_READ,
	GRANTEE_READS, /* the caller has it, or the script for which it takes the lock */
};

struct grantee;

/* Borrows `grant`. `tid`: the thread that has asked for it; 0: unknown. free() the result. */
struct grantee *grantee_new(struct fs *fs, const struct core_grant *grant, uint32_t tid);

/* Reads /proc. */
enum grantee_use grantee_use_of(struct grantee *who, const struct cached_inode *c);

#endif
