/*
 * op.h - requests on a lock that wait for the cluster.
 */
#ifndef COORDFS_FS_LOCK_OP_H
#define COORDFS_FS_LOCK_OP_H

#include "fs/locks/handle.h"

enum lock_write {
	LOCK_WRITE_AT,
	LOCK_WRITE_APPEND,  /* at the end of the present value */
	LOCK_WRITE_INSTEAD, /* replaces the present value */
};

/* Each function takes `req`. The request waits until earlier operations of `h` have ended. */
void lock_op_flock(struct fs *fs, fuse_req_t req, struct lock_handle *h, bool shared, bool wait);
/* open(2) of a view. Also takes `h`, and closes it if the lock is not granted. */
void lock_op_open(struct fs *fs, fuse_req_t req, struct lock_handle *h,
	const struct fuse_file_info *fi, bool shared, bool wait);
/* fcntl(2): F_SETLK or F_SETLKW, and F_GETLK, of an F_RDLCK (`shared`) or F_WRLCK. `owner` is as in
 * call.h. */
void lock_op_record(struct fs *fs, fuse_req_t req, struct lock_handle *h, uint64_t owner,
	struct core_range range, bool shared, bool wait);
void lock_op_test(struct fs *fs, fuse_req_t req, struct lock_handle *h, uint64_t owner,
	struct core_range range, bool shared);
/* Changes the lock's value under the exclusive lock of `owner`, as write(2) changes a file: bytes
 * outside of `data` stay, a gap is filled with zeros. */
void lock_op_write(struct fs *fs, fuse_req_t req, struct lock_handle *h, struct core_owner owner,
	const char *data, size_t size, off_t off, enum lock_write how);
/* Answers with the attributes of `shown`, the inode that the kernel asked about. */
void lock_op_truncate(struct fs *fs, fuse_req_t req, struct lock_handle *h, struct core_owner owner,
	struct lock_inode *shown, size_t size);

/* Answers all operations of the handle with the (positive) errno. */
void lock_ops_cancel(struct lock_handle *h, int answer);
/* The handle is lost: answers its operations with EIO; those on ranges perhaps later. */
void lock_ops_lost(struct lock_handle *h);

/* Does the kernel not know the handle yet, as its open(2) waits for the lock? */
bool lock_op_is_opening(const struct lock_handle *h);

#endif
