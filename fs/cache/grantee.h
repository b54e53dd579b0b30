/*
 * grantee.h - which inodes the program that gets a lock may have open for reading.
 *
 * /proc only spares the values of other programs: if it hides the grantee, all open values count.
 */
#ifndef COORDFS_FS_GRANTEE_H
#define COORDFS_FS_GRANTEE_H

#include "fs/cache/cache.h"

struct grantee;

/* Borrows `grant`. `tid`: the thread that has asked for it; 0: unknown. Reads /proc. */
struct grantee *grantee_new(const struct core_grant *grant, uint32_t tid);
/* Accepts NULL. */
void grantee_free(struct grantee *who);

bool grantee_may_read(struct grantee *who, const struct cached_inode *c);
/* After that: has it only inherited descriptors that another program has begun to read, as the job
 * of a `while read` loop does? */
bool grantee_joins_a_reader(const struct grantee *who, const struct cached_inode *c);

#endif
