/*
 * mount_watch.h - reports the problem mount_moved while the tree is not at its mount point.
 *
 * FUSE says nothing when a mount is moved or covered, or unmounted lazily while it is in use.
 */
#ifndef COORDFS_FS_MOUNT_MOUNT_WATCH_H
#define COORDFS_FS_MOUNT_MOUNT_WATCH_H

#include "fs/base/fs_internal.h"

/* NULL: the table of mounts cannot be watched. */
struct mount_watch *mount_watch_open(struct fs *fs);
/* Accepts NULL. The loop frees the memory. */
void mount_watch_close(struct mount_watch *w);

#endif
