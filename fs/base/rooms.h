/*
 * rooms.h - what the mount asks of the folders locks/, queues/, cache/, history/ and status/.
 *
 * fs_X_open() makes the folder's state and fills in its callbacks in `l`. fs_X_shutdown()
 * is called when the mount ends: it answers all requests that still wait, frees everything but the
 * state, and closes the state's uv handles. fs.c frees the state when these are closed.
 */
#ifndef COORDFS_FS_BASE_ROOMS_H
#define COORDFS_FS_BASE_ROOMS_H

#include "fs/base/fs_internal.h"

void fs_locks_open(struct fs *fs, struct core_listener *l);
void fs_locks_shutdown(struct fs *fs);
void fs_queues_open(struct fs *fs, struct core_listener *l);
void fs_queues_shutdown(struct fs *fs);
void fs_cache_open(struct fs *fs, struct core_listener *l);
void fs_cache_shutdown(struct fs *fs);
void fs_history_open(struct fs *fs);
void fs_history_shutdown(struct fs *fs);
/* Answers the lookup if the name in the top directory is "history", which is not listed there. */
bool fs_history_takes_lookup(struct fs *fs, fuse_req_t req, const char *name);
/* Also fills in fs->status. */
void fs_reports_open(struct fs *fs);
void fs_reports_shutdown(struct fs *fs);

/* See fs/takeover/saved.h. */
const char *fs_locks_drain_obstacle(struct fs *fs);
void fs_locks_save(struct fs *fs);
void fs_locks_taken_over(struct fs *fs);
/* Releases the claims that no program has any more, and signals programs that have lost theirs.
 * Call it before the replay, for owners that nobody knows, and after that for `all`. */
void fs_locks_compare(struct fs *fs, bool all);
const char *fs_queues_drain_obstacle(struct fs *fs);
void fs_queues_save(struct fs *fs);
const char *fs_cache_drain_obstacle(struct fs *fs);
void fs_cache_save(struct fs *fs, bool drained);
void fs_reports_save(struct fs *fs, bool drained);
void fs_history_save(struct fs *fs);
void fs_queues_taken_over(struct fs *fs);
void fs_cache_taken_over(struct fs *fs, bool drained);

extern const struct inode_ops locks_dir_ops, queues_dir_ops, cached_dir_ops;
/* dispatch.c treats these files in its own way. */
extern const struct inode_ops queue_file_ops, events_ops;

#endif
