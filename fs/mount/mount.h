/*
 * mount.h - mounts and unmounts the tree.
 */
#ifndef COORDFS_FS_MOUNT_MOUNT_H
#define COORDFS_FS_MOUNT_MOUNT_H

#include "fs/base/fs_internal.h"

/* dispatch.c: the functions for the kernel's requests. */
extern const struct fuse_lowlevel_ops dispatch_ops;

/* fs.c: delivers a request of the kernel. */
void fs_deliver(struct fs *fs, const struct fuse_buf *request);

/*
 * Mounts fs->o.mountpoint and answers the kernel's INIT. On success fs->se, fs->buf and
 * fs->o.mountpoint (now absolute) are set. On failure nothing is mounted, and `err` says what to
 * do; fs_open() lists the codes.
 */
int mount_open(struct fs *fs, char *err, size_t err_size);
/* The same for the mount of the predecessor. */
int mount_take_over(struct fs *fs, char *err, size_t err_size);
/* Reads a request of the kernel into fs->buf. False: there is none. If the mount is gone, the
 * session has then exited. */
bool mount_receive(struct fs *fs);
/* Unmounts, lazily if busy, and frees the FUSE session. */
void mount_close(struct fs *fs);
/* st_dev of the mount's files, without a request to it. 0: another mount covers it. */
dev_t mount_device(const struct fs *fs);

#endif
