/*
 * snapshots.h - snapshot files of one node.
 *
 *   snap/<index>-<term>      a whole snapshot: header, chunks, trailer with checksum
 *   snap/tmp-own             being written by this node
 *   snap/tmp-leader          being received
 *   backlog/<number>         chunks of messages that this node's own snapshots refer to
 *   snap-reserve             room for the next snapshot, while there are such chunks
 *
 * Each file is written under a temporary name, synced and renamed, and the directory is synced.
 * Only then is it the newest snapshot, and older ones are removed. The header has format, index,
 * term and the packed configuration, the trailer the payload's length. Each part has an XXH3
 * checksum chained to the part before (snapshots/file.h).
 *
 * uv's thread pool does the file work, one job at a time per file. Callbacks other than `found` run
 * on the loop, never within a call of these functions. A failed write or sync is reported by
 * snap_events.failed, and the process must end, as with the log: after that no work is started and
 * no event sent. A file that does not fit on the disk is not such a failure: it still has its
 * temporary name, so it is discarded.
 *
 * The payload is opaque here: a sequence of bytes from the state machine.
 */
#ifndef COORDFS_DAEMON_DISK_SNAPSHOTS_SNAPSHOTS_H
#define COORDFS_DAEMON_DISK_SNAPSHOTS_SNAPSHOTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "include/coordfs/trace.h"
#include "core/state/backlog/backlog.h"

struct snapshots;

struct snap_meta {
	uint64_t index; /* 0: there is no snapshot */
	uint64_t term;
	uint8_t *config; /* packed wire.RaftConfig; the struct's receiver frees it */
	size_t config_len;
	uint64_t payload_bytes;
};

struct snap_events {
	void *ctx;
	/* Within snapshots_open(): the header of the newest snapshot is read, and the rest is not
	 * verified yet. NULL: not wanted. */
	void (*found)(void *ctx, const struct snap_meta *meta);
	/* An appended chunk is written, but not synced; `buffered` bytes are still to be
	 * written. */
	void (*own_written)(void *ctx, size_t buffered);
	/* The node's own snapshot is durable, and the newest unless a newer one was received
	 * meanwhile. */
	void (*own_done)(void *ctx, uint64_t index);
	/* A received chunk is written; `done`: it was the last, and the file is durable and the
	 * newest. If `next_offset` is not the end of the chunk, the chunk did not follow the bytes
	 * received before, or the whole file was damaged: the leader must continue from there. */
	void (*received)(void *ctx, uint64_t from, uint64_t index, uint64_t next_offset, bool done);
	/* The disk is full, and the unfinished file is removed. `from` 0: the node's own snapshot;
	 * else that of this leader, which has to start over. */
	void (*no_room)(void *ctx, uint64_t from, uint64_t index);
	/* Answer to snapshots_read(). `error` is -ESTALE if a newer snapshot has replaced this one
	 * or the offset is beyond its end, and -EAGAIN at a damaged chunk; others come from the
	 * system. */
	void (*chunk)(void *ctx, uint64_t to, uint64_t index, uint64_t offset, const void *data,
		size_t len, uint64_t total, int error);
	/* A read for a peer, or the background check, has found damage: in the newest snapshot, or
	 * in a chunk file. */
	void (*damaged)(void *ctx, uint64_t index);
	void (*chunk_damaged)(void *ctx, uint64_t file, uint64_t offset);
	/* A step of that check is over. `more`: the snapshot has further parts. */
	void (*checked)(void *ctx, bool more);
	void (*failed)(void *ctx, int error, const char *text);
};

/* Find the newest snapshot in dir/snap, verify it, and remove leftovers. The directory is created
 * if it is missing. -EUCLEAN: the newest snapshot is damaged; `err` names file and offset. */
int snapshots_open(uv_loop_t *loop, const char *dir, const struct snap_events *events,
	const struct tracer *trace, struct snapshots **ret_s, struct snap_meta *ret_meta, char *err,
	size_t err_size);

/* Pass the next piece of the newest snapshot's payload to `piece`, within the call; `first`: start
 * at its beginning. `piece` returns 0 or a negative errno, which ends the reading. Returns 1 if
 * there is more, 0 at the end. All checksums have been verified before the first piece is
 * passed. */
int snapshots_load(struct snapshots *s, bool first,
	int (*piece)(void *ctx, const void *data, size_t len), void *ctx, char *err,
	size_t err_size);

/* Write this node's own snapshot: begin, append any number of chunks (copied), finish. A second
 * begin drops an unfinished snapshot. */
void snapshots_own_begin(
	struct snapshots *s, uint64_t index, uint64_t term, const void *config, size_t config_len);
/* Right after the begin: see env->snap_refers. */
void snapshots_own_refers(struct snapshots *s);
void snapshots_own_append(struct snapshots *s, const void *data, size_t len);
void snapshots_own_finish(struct snapshots *s);
void snapshots_own_abort(struct snapshots *s);

/* These three are as in struct env (core/base/env.h). */
void snapshots_reserve(struct snapshots *s, uint64_t bytes);
void snapshots_check_chunks(struct snapshots *s, const struct chunk_place *places, size_t n);
void snapshots_check(struct snapshots *s, bool first);

/* Failures after which the node goes on. 0: there was none. */
struct snap_faults {
	int write_errno;       /* of a chunk file */
	uint64_t damaged_from; /* the sender of a snapshot that was refused */
};

/* Returns the failures since the last call. */
struct snap_faults snapshots_take_faults(struct snapshots *s);

/* The chunk files. */
struct backlog_env snapshots_backlog_env(struct snapshots *s);
/* Those that were there at the start. */
const struct backlog_found *snapshots_chunk_files(const struct snapshots *s, size_t *ret_n);

/* Write a chunk from the leader (copied). The whole file is transferred, so `offset` is the one at
 * which the leader's snapshots_read() read it. Offset 0 starts over. A chunk is ignored if its
 * snapshot is older than the newest one, or if too many chunks wait. */
void snapshots_receive(struct snapshots *s, uint64_t from, uint64_t index, uint64_t term,
	uint64_t offset, const void *data, size_t len, bool done);

/* Read up to `max` bytes (at most 1 MiB) of the newest snapshot's file, for a peer. At most 256
 * reads can be under way; more are ignored. If the snapshot refers to chunk files, the bytes are
 * those of export.h, and `total` is SNAP_TOTAL_UNKNOWN until the last ones. */
#define SNAP_TOTAL_UNKNOWN (UINT64_C(1) << 48)
void snapshots_read(struct snapshots *s, uint64_t to, uint64_t index, uint64_t offset, size_t max);

/* Close, and discard unfinished files. `closed` is called when the running jobs have ended; no
 * other event follows this call. */
void snapshots_close(struct snapshots *s, void (*closed)(void *ctx), void *ctx);

#endif
