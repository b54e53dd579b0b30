/*
 * internal.h - declarations shared by the files of snapshots.
 *
 *   snapshots.c       opening, loading, closing; which file is the newest
 *   snapshots/own.c   this node's own snapshots, written chunk by chunk
 *   snapshots/peer.c  files received from the leader; reading the newest file for peers
 *   snapshots/file.c  the format of a file
 *   snapshots/chunk_files.c, chunk_jobs.c  the files with the middle of long queues
 *   snapshots/reserve.c  keeps room for the next snapshot
 *   snapshots/verify.c  the steps of the background check
 *   snapshots/export.c  a snapshot with the chunks that it refers to
 *
 * Everything runs on the loop, except the `work` functions of jobs. A running job uses only its own
 * struct and the data lent to it.
 */
#ifndef COORDFS_DAEMON_DISK_SNAPSHOTS_INTERNAL_H
#define COORDFS_DAEMON_DISK_SNAPSHOTS_INTERNAL_H

#include <stdbool.h>
#include <uv.h>

#include "daemon/disk/snapshots/snapshots.h"
#include "daemon/disk/snapshots/chunk_files.h"
#include "daemon/disk/snapshots/file.h"

/* A piece of file work for uv's thread pool, embedded in the struct that it works for. */
struct snap_job {
	uv_work_t req;
	struct snapshots *s;
	void (*work)(struct snap_job *j); /* in the pool */
	void (*done)(struct snap_job *j); /* on the loop */
	int error;                        /* set by work: 0 or a negative errno */
	char text[512];                   /* set with `error`: one sentence */
};

struct snap_own;
struct snap_chunk;
struct snap_transfer;

struct unused_range {
	uint64_t file;
	uint64_t offset, len; /* `len` 0: the whole file */
};

struct snap_backlog {
	struct chunk_files files;
	uint64_t written, synced; /* bytes since the start */
	uint64_t wanted;          /* a snapshot waits until so many are synced */
	bool refusing;            /* the last write has failed */
	struct snap_job job;
	struct chunk_batch syncing;  /* lent to that job */
	bool busy;                   /* it is running */
	struct unused_range *unused; /* owned: to be freed */
	size_t n_unused;
	bool removing;
	uint64_t damaged_file, damaged_second; /* of the last damage that was found */
};

struct snapshots {
	uv_loop_t *loop; /* borrowed */
	struct snap_events events;
	struct tracer trace;
	char *parent; /* owned: the node's directory */
	struct snap_dir dir;
	struct snap_backlog backlog;
	struct snap_faults faults;
	struct snap_id newest;
	uint64_t generation; /* grows when a file becomes the newest, also at the same index */
	bool newest_checked; /* this process has verified the whole file */
	struct snap_reader *loading; /* owned; NULL: no snapshot is being loaded */

	struct snap_own *owns;        /* owned; the first is being written, the last appended to */
	struct snap_job reserve_job;  /* counts for `own_busy` */
	uint64_t reserve_bytes;       /* lent to that job */
	struct snap_reader *checking; /* owned; lent to a running step of the check */
	struct snap_id checking_id;
	bool own_busy; /* a job of the first one is running */

	struct snap_chunk *chunks; /* owned; in order of arrival; the first is being written */
	unsigned n_chunks;
	bool chunk_busy;
	/* The transfer under way; its fd is -1 if there is none. Lent to a running chunk job. */
	struct snap_file incoming;
	struct snap_id incoming_id;
	uint64_t incoming_from;

	struct snap_transfer *transfers; /* owned: exports of the newest that no job reads */
	unsigned n_reads;
	unsigned n_jobs;
	bool failed;
	bool closing;
	struct snap_job last; /* closes the files after all other jobs have ended */
	bool last_started;
	void (*closed)(void *ctx);
	void *closed_ctx;
};

/* After a failure, and while closing, no work is started and no event sent. */
static inline bool snap_quiet(const struct snapshots *s)
{
	return s->failed || s->closing;
}

static inline struct snap_err snap_job_err(struct snap_job *j)
{
	return (struct snap_err){.text = j->text, .size = sizeof j->text};
}

void snap_job_start(struct snapshots *s, struct snap_job *j, void (*work)(struct snap_job *j),
	void (*done)(struct snap_job *j));
/* Report the first failure: the process must end. */
void snap_fail(struct snapshots *s, const struct snap_job *j);
/* Has the job failed only because the disk is full? */
bool snap_has_no_room(const struct snap_job *j);
/* Report that the disk is full. The job's file must be removed before. */
void snap_tell_no_room(
	struct snapshots *s, const struct snap_job *j, uint64_t from, uint64_t index);
/* Report that the job could not read the snapshot `index`, unless that was replaced meanwhile. */
void snap_tell_damaged(struct snapshots *s, const struct snap_job *j, uint64_t index);
/* `id` is durable under its final name. It becomes the newest, unless a newer one exists; the older
 * of the two is removed. */
void snap_adopt(struct snapshots *s, struct snap_id id, bool checked);

/* Start the next job if none is running. */
void snap_own_run(struct snapshots *s);
void snap_chunks_run(struct snapshots *s);
void snap_backlog_run(struct snapshots *s);
void snap_backlog_remove_next(struct snapshots *s);
/* In a job: create the file of a snapshot, from the reserve if the disk is full. */
int snap_reserve_create(
	struct snap_file *f, const struct snap_dir *dir, const char *name, struct snap_err err);
/* Close the exports that no job reads. */
void snap_transfers_end(struct snapshots *s);
/* Release memory and files. No job may be running. */
void snap_own_fini(struct snapshots *s);
void snap_chunks_fini(struct snapshots *s);

#endif
