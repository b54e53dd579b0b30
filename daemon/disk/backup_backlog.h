/*
 * backup_backlog.h - the backlog of a directory in which no node runs, for a backup or a restore.
 */
#ifndef COORDFS_DAEMON_DISK_BACKUP_BACKLOG_H
#define COORDFS_DAEMON_DISK_BACKUP_BACKLOG_H

#include "daemon/disk/snapshots/chunk_files.h"

struct backup_backlog {
	struct backlog *backlog; /* owned; for the state */
	struct chunk_files files;
	uint64_t first_new, last_new; /* the files that were made; 0: none */
	int error;                    /* of the first write that failed: the chunk is in memory */
	char text[512];               /* about that */
	char damage[512];             /* about the first chunk that could not be read */
};

/* Call backup_backlog_fini() also after an error, and after the state is freed. */
int backup_backlog_init(struct backup_backlog *b, const char *dir, struct snap_err err);
/* Make all that was written durable. Returns `error`, if there is one. */
int backup_backlog_sync(struct backup_backlog *b, struct snap_err err);
/* `keep` false: remove the files that were made. */
void backup_backlog_fini(struct backup_backlog *b, bool keep);

#endif
