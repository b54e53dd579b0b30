/*
 * inotify.h - makes the kernel raise inotify(7) events for changes that were made elsewhere.
 *
 * The kernel raises events only for system calls on its own machine. So a worker, which is a child
 * process, repeats each change as a call on the mount. The loop answers the worker's requests with
 * the names as they were before the change, and carries none of them out
 * (docs/internals/decisions/0050).
 *
 *   inotify.c  drives the schedule (fs/schedule/), which orders and merges the calls
 *   changes.c  turns changes into calls
 *   compare.c  finds the changes that have got no calls
 *   names.c    builds calls, and finds their inodes
 *   runners.c  gives calls to workers
 *   answer.c   answers the requests of workers
 *   results.c  repeats or replaces a call that has failed
 *   worker.c   the process, and its system calls
 */
#ifndef COORDFS_FS_INOTIFY_INOTIFY_H
#define COORDFS_FS_INOTIFY_INOTIFY_H

#include <linux/fuse.h>

#include "fs/base/fs_internal.h"

/* As those of fs/base/rooms.h. */
void fs_inotify_open(struct fs *fs, struct core_listener *l);
void fs_inotify_taken_over(struct fs *fs);
void fs_inotify_shutdown(struct fs *fs);
/* First lets the waiting calls be made, for a second at most. Then it ends idle workers, and holds
 * further calls back for a moment. */
const char *fs_inotify_drain_obstacle(struct fs *fs);

/* Call this for each request that is read. True: only fs_inotify_answer() may get the request. */
bool fs_inotify_takes(struct fs *fs, const struct fuse_in_header *h);
void fs_inotify_answer(struct fs *fs, const struct fuse_in_header *h);

#endif
