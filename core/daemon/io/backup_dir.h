/*
 * backup_dir.h - reads the directory of a stopped node, for backup.c.
 */
#ifndef COORDFS_IO_BACKUP_DIR_H
#define COORDFS_IO_BACKUP_DIR_H

#include "core/daemon/io/snapshots/file.h"
#include "core/state/state.h"

/* The state after the last entry of the log, and the term of that entry. The directory is changed
 * only as by a start of coordd. Returns 0 or a negative errno; -EBUSY: coordd runs. */
int backup_dir_load(
	const char *dir, struct state **ret_state, uint64_t *ret_term, struct snap_err err);

#endif
