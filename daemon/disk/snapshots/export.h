/*
 * export.h - a snapshot that refers to chunk files, read as a file that has the chunks in it.
 *
 * Other nodes and backups get that file. It is made as it is read, so its length is known only at
 * its end. The functions block; errors are negative errnos, with a sentence in `err`.
 */
#ifndef COORDFS_DAEMON_DISK_SNAPSHOTS_EXPORT_H
#define COORDFS_DAEMON_DISK_SNAPSHOTS_EXPORT_H

#include <stdbool.h>

#include "daemon/disk/snapshots/file.h"

struct snap_export;

struct snap_piece {
	const uint8_t *data; /* borrowed until the next call */
	size_t len;
	bool last;
	uint64_t file, offset; /* after -EAGAIN: of the damaged chunk */
};

/* `dir` is the node's directory. The snapshot may be removed afterwards, its chunk files not.
 * `for_node`: lost chunks are passed on as such, which a backup must not do. */
int snap_export_open(const char *dir, struct snap_id id, bool for_node,
	struct snap_export **ret_export, struct snap_err err);
/*
 * Get up to `max` bytes. A later offset than that of the last call is cheap; an earlier one starts
 * over. After an error other than -EAGAIN, the export can only be closed.
 *
 * -ESTALE   the offset is beyond the last byte
 * -EUCLEAN  the snapshot is damaged
 * -EAGAIN   a chunk is damaged; the call may be repeated when it is repaired
 */
int snap_export_read(struct snap_export *x, uint64_t offset, size_t max,
	struct snap_piece *ret_piece, struct snap_err err);
/* Accepts NULL. */
void snap_export_close(struct snap_export *x);

#endif
