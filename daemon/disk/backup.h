/*
 * backup.h - backups: a snapshot file copied out of a node's directory, and a new cluster made from
 * one.
 *
 * A backup has queues with their messages, values, permanent locks and attributes. Restoring ends
 * all sessions of the old cluster: their locks are released, and messages that consumers had in
 * flight return to their queues.
 *
 * The log of the new cluster begins far behind the backup, so that its tokens are larger than any
 * that were granted before: see restore_index.h.
 */
#ifndef COORDFS_DAEMON_DISK_BACKUP_H
#define COORDFS_DAEMON_DISK_BACKUP_H

#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/token.h"
#include "daemon/disk/snapshots/file.h"

struct backup_backlog;
struct state;

/* Messages that a backup lacks. */
struct backup_gap {
	const char *queue;
	uint64_t first_id, last_id;
	uint64_t count;
};

struct backup_salvage {
	void (*left_out)(void *arg, const struct backup_gap *gap);
	void *arg;
};

/* Each returns 0 or a negative errno, with one sentence in `err`. */
/* Reads the whole file, and counts the bytes that are in the store instead. -EUCLEAN: damaged, or
 * not a backup. */
int backup_check(const char *file, struct snap_id *ret_id, uint64_t *ret_stored_bytes, char *err,
	size_t err_size);
/* Reads the whole file into a state with the values and messages that a restore would bring back.
 */
int backup_load(const char *file, struct backup_backlog *backlog, struct state **ret_state,
	struct snap_id *ret_id, struct snap_err err);
/* Writes a backup of the directory of a stopped node to `file`, and syncs it. Damaged messages are
 * an error, unless there is a `salvage`. */
int backup_of_dir(const char *dir, const char *file, const struct backup_salvage *salvage,
	char *err, size_t err_size);
/* Makes `dir` the directory of the only node of a new cluster; other nodes will reach it at `addr`.
 * Its id is above those of the old cluster. On success, calls `valid` for each token that has not
 * expired. */
int backup_restore(const char *file, const char *dir, const char *addr,
	void (*valid)(const struct core_token *t), uint64_t *ret_node, char *err, size_t err_size);

#endif
