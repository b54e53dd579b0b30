/*
 * late_size.h - finds out when the kernel has used the answer to a change.
 *
 * The kernel never ignores the size in that answer, however late the caller runs. Until then the
 * caller has the inode's lock. So a child of coordd calls removexattr(2), which takes that lock:
 * when its request arrives, the earlier answer has been used. Nobody waits for the child in the
 * loop or in the notifier, because the lock's holder may be waiting for them.
 */
#ifndef COORDFS_FS_LATE_SIZE_H
#define COORDFS_FS_LATE_SIZE_H

#include "fs/base/fs_internal.h"

struct cached_inode;

/* Starts the child, unless it is not needed or has been started. */
void late_size_check(struct cached_inode *c);
/* Answers a lookup in the root, if it is the child's. */
bool late_size_takes_lookup(struct fs *fs, fuse_req_t req, const char *name);
/* Call this for a request that the kernel makes with the lock of the inode, of any kind. */
void late_size_inode_locked(struct fs *fs, fuse_ino_t ino);

#endif
