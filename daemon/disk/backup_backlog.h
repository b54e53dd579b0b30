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
	/* In the place of `files`: one file that has them all, one after the other. */
	int spool;        /* borrowed */
	uint64_t *starts; /* owned: where each file begins in `spool` */
	size_t n_starts, starts_cap;
	uint64_t spool_bytes;
};

/* Call backup_backlog_fini() also after an error, and after the state is freed. */
int backup_backlog_init(struct backup_backlog *b, const char *dir, struct snap_err err);
/* The same for a state that is only read. Its chunks go to the empty file `spool`, which needs no
 * name, so a killed process leaves nothing behind. */
void backup_backlog_init_spool(struct backup_backlog *b, int spool);
/* Make all that was written durable. Returns `error`, if there is one. */
int backup_backlog_sync(struct backup_backlog *b, struct snap_err err);
/* `keep` false: remove the files that were made. */
void backup_backlog_fini(struct backup_backlog *b, bool keep);

#endif
