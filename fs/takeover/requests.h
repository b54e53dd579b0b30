/*
 * requests.h - if this process is killed, the next one goes on with the mount by the notes that
 * this one has made: guard/legacy.h.
 *
 * Each inode and open description that the kernel knows has a record (relay.proto), which is
 * written before the kernel is told of it, and again when it changes. So has each request that
 * waits. The next process is left with at most one answer that the kernel may have or not, and
 * gives it again.
 *
 * Not kept are open listings of directories and open reports: their next read(2) fails.
 */
#ifndef COORDFS_FS_REQUESTS_H
#define COORDFS_FS_REQUESTS_H

#include <sys/uio.h>

#include "fs/fs_internal.h"
#include "fs/takeover/saved.pb-c.h"

/* Without fs->o.journal, requests_read() only reads, and the others do nothing. */

/* Notes all that there is. */
void save_all(struct fs *fs);
/* Reads a request of the kernel into `buf`, as read(2). */
ssize_t requests_read(struct fs *fs, int fd, void *buf, size_t size);
/* Call these before and after the kernel is given an answer, which is not a notification. */
void requests_answer(struct fs *fs, const struct iovec *iov, int count);
void requests_answered(struct fs *fs, uint64_t unique);
/* The present request waits for its answer, or needs none any more. */
void requests_wait(struct fs *fs, const struct pending_request *a);
void requests_handled(struct fs *fs);
/* The inode has changed without an answer that names it. */
void save_inode(struct fs *fs, struct inode *inode);
/* The kernel has forgotten this number. */
void unsave_inode(struct fs *fs, uint64_t id);
void unsave_handle(struct fs *fs, uint64_t id);
void unsave_owner(struct fs *fs, uint64_t owner);
void unsave_verdict(struct fs *fs, uint64_t message);

/* For save_record(). */
struct journal;
void note_record(struct journal *l, const Saved__Record *record, const void *packed, size_t len);

/* --- the next process ------------------------------------------------------------------------- */

/* Refuses a request for an inode or description that was not kept. False: all is known. */
bool requests_refuse_unknown(struct fs *fs, const struct fuse_buf *request);

#endif
