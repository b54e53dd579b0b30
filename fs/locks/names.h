/*
 * names.h - changes of names in locks/: locks made by O_CREAT|O_EXCL, mkdir(2) and link(2), given
 * back by unlink(2) and rmdir(2); attributes; forced release.
 *
 * The node holds such a lock, not a descriptor. Each function with a `req` answers it when the
 * cluster has decided.
 */
#ifndef COORDFS_FS_NAMES_H
#define COORDFS_FS_NAMES_H

#include "fs/locks/inode.h"

/* open(2) with O_CREAT|O_EXCL or, with `fi` NULL, mkdir(2). */
void name_take(struct fs *fs, fuse_req_t req, struct core_name name, mode_t mode,
	const struct fuse_file_info *fi);
/* The lock is not held by name any more, so the descriptors that made it cannot lose it. */
void name_forget_makers(struct fs *fs, struct core_name name);
/* Logs a warning if the process that asks for the lock has taken it by name. The request must not
 * get the lock: the process, or another of its threads, may rely on the name. */
void name_warn_if_own(struct fs *fs, struct core_name name, const struct core_task *asker);
/* unlink(2) and rmdir(2) of a lock that is held by name or permanent. */
void name_remove(
	struct fs *fs, fuse_req_t req, struct core_name name, const struct core_lock_info *info);
/* `from` is the inode of a lock's file. */
void name_link(struct fs *fs, fuse_req_t req, const struct lock_inode *from, struct core_name name);
void name_rename(
	struct fs *fs, fuse_req_t req, struct core_name from, struct core_name to, bool no_replace);
/* chmod(2), chown(2), utimensat(2). */
void name_set_attr(
	struct fs *fs, fuse_req_t req, struct lock_inode *l, const struct stat *attr, int to_set);
/* truncate(2) of a lock that `owner` holds by name or over HTTP. */
void name_truncate(
	struct fs *fs, fuse_req_t req, struct lock_inode *l, struct core_owner owner, size_t size);

/* For core_listener: a lock held by name is lost, which `task` had taken. */
void name_lost(void *ctx, struct core_name name, const struct core_task *task);
/* Answers all requests. */
void names_shutdown(struct fs *fs);

#endif
