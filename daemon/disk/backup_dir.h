/*
 * backup_dir.h - reads the directory of a stopped node, for backup.c.
 */
#ifndef COORDFS_DAEMON_DISK_BACKUP_DIR_H
#define COORDFS_DAEMON_DISK_BACKUP_DIR_H

#include "daemon/disk/backup.h"
#include "daemon/disk/backup_backlog.h"
#include "core/state/state.h"

struct stopped_node {
	const struct backup_salvage *salvage; /* borrowed; set by the caller; may be NULL */
	struct backup_backlog backlog;
	struct state *state; /* owned */
	uint64_t term;       /* of the last entry that `state` has */
	int lock;            /* keeps coordd out */
};

/* Returns 0, or a negative errno with a sentence in `err`; then there is nothing to close. */
int backup_dir_open(const char *dir, struct stopped_node *node, struct snap_err err);
/* Write the sentence about a damaged chunk, and return -EUCLEAN. */
int backup_dir_damaged(const struct stopped_node *node, struct snap_err err);
void backup_dir_close(struct stopped_node *node);

#endif
