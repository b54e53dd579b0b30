/*
 * backlog.h - keeps the middle of long queues on the node's disk.
 *
 * A chunk of messages (queue.h) is appended to a chunk file when newer ones need the memory; the
 * first and the last chunks of queues have a larger budget of their own. It is written as the
 * record that a snapshot would have, and the state keeps its place, its checksum and its counts.
 * The node's own snapshots have only these. Where a chunk is does not affect any command, so each
 * node decides by itself.
 *
 *                 trim                  read
 *   IN MEMORY  --------->  ON DISK  ------------>  CACHED
 *       ^                     ^-------- trim ------+ |
 *       +---------------- about to change -----------+
 *
 * A chunk is read when it is needed, and memory is given back only by backlog_trim(), which counts
 * as a change of the state. A chunk that cannot be read is *damaged* until it is repaired
 * (damage.h): readers do not find its messages, and commands that need them are not applied.
 *
 * Always true:
 *   - a place in a file only ever gets one content, and a process never appends to another's files;
 *   - the number of a file is never used again, so a file that is put back replaces only itself;
 *   - a file is removed only when no chunk is in it, and a snapshot that began after that is
 *     durable. Until a snapshot is durable the log has its messages, so only snapshots wait for
 *     chunk files to be synced;
 *   - a snapshot reads each chunk that it is the first to refer to.
 */
#ifndef COORDFS_STATE_BACKLOG_BACKLOG_H
#define COORDFS_STATE_BACKLOG_BACKLOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/wire.h"

struct backlog;

/* Chunk files have numbers from 1. Each function has done its work when it returns. */
struct backlog_env {
	void *ctx;
	/* Write at the end of a file, without a sync; offset 0 makes the file. false: not now. */
	bool (*write)(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len);
	/* Write the bytes of a damaged place again; the file may be missing. false: that failed. */
	bool (*rewrite)(void *ctx, uint64_t file, uint64_t offset, const void *data, size_t len);
	/* Returns 0 or a negative errno; -ENODATA: the file is too short. */
	int (*read)(void *ctx, uint64_t file, uint64_t offset, void *to, size_t len);
	void (*remove)(void *ctx, uint64_t file);
	/* Free the blocks of a range that is never read again. The file keeps its size. */
	void (*punch)(void *ctx, uint64_t file, uint64_t offset, uint64_t len);
	/* A chunk was found to be unreadable. */
	void (*damaged)(void *ctx, uint64_t file, uint64_t offset, const char *why);
	bool passes_lost; /* backlog_expand() copies the record of a lost chunk, for another node */
	/* New files get the numbers above this one, which no earlier process may have used. */
	uint64_t numbers_after;
};

/* Where the record of a chunk is. */
struct chunk_place {
	uint64_t file;
	uint32_t offset;
	uint32_t len;
	uint64_t check;
};

/* Does this error of a read say nothing about the bytes, as a lack of descriptors does? */
bool read_is_denied(int rc);
/* Read and verify p->len bytes; only env->read() is used. Returns NULL, or what is wrong. */
const char *chunk_place_read(
	const struct backlog_env *env, const struct chunk_place *p, uint8_t *to);

struct backlog_limits {
	size_t memory_bytes;     /* for the middle of all queues; as much again for cached chunks */
	size_t ends_bytes;       /* for the first and last chunks of all queues */
	uint32_t file_bytes;     /* the next file begins at this size */
	uint32_t chunk_messages; /* up to QUEUE_CHUNK_MESSAGES */
};

/* A chunk file that exists at the start. */
struct backlog_found {
	uint64_t file;
	uint64_t bytes;
};

/* The limits for a node that takes a snapshot after so many bytes of log. */
struct backlog_limits backlog_limits_for(uint64_t snapshot_log_bytes);
/* One backlog serves all states of a node, and is freed after them. `env` is copied. */
struct backlog *backlog_new(const struct backlog_limits *limits, const struct backlog_env *env,
	const struct backlog_found *found, size_t n_found);
void backlog_free(struct backlog *b);
/* A backlog for a second state that begins at the newest snapshot. It reads the files of `of`, and
 * writes only its own, which backlog_free_scratch() removes. */
struct backlog *backlog_new_scratch(struct backlog *of);
void backlog_free_scratch(struct backlog *b);
/* The newest snapshot, of this index, is restored and nothing is applied yet: remove the files that
 * it does not refer to. */
void backlog_started(struct backlog *b, uint64_t index);

/* Give back memory that is beyond the limits. Accepts NULL. */
void backlog_trim(struct backlog *b);
/* Grows with each chunk that is read into memory. Accepts NULL. */
uint64_t backlog_loaded_bytes(const struct backlog *b);
/* After env->write() has refused, chunks stay in memory until this is called. */
void backlog_retry(struct backlog *b);

/* Call it before a snapshot of the node begins, and when one, its own or the leader's, is durable
 * and the newest. `refers`: it will have the places of chunks. */
void backlog_snapshot_begins(struct backlog *b, uint64_t index, bool refers);
void backlog_snapshot_done(struct backlog *b, uint64_t index);
/* No file is removed until each hold has ended. */
void backlog_hold(struct backlog *b, bool on);
/* Keep the files that snapshots after this index have freed: other nodes may still ask for their
 * chunks. `scarce`: also free the unused parts of files that are still in use. */
void backlog_keep_after(struct backlog *b, uint64_t index, bool scarce);

struct backlog_usage {
	uint64_t bytes;   /* of state_store_bytes(): what takes no memory */
	uint64_t unsaved; /* of these: a new process would read them from the log or a snapshot */
	uint64_t file_bytes; /* of all files */
	uint64_t used_bytes; /* of these: the chunks that are in use */
	uint64_t idle_bytes; /* of files that another snapshot would remove */
	uint64_t left_bytes; /* of chunks that have gone out of use since the last snapshot began */
	uint64_t noted_bytes; /* that a snapshot needs for the delays of messages on disk */
	uint64_t damaged;     /* chunks that cannot be read */
	uint64_t lost;        /* of these: no node has a copy */
	uint64_t in_log;      /* of the damaged ones: damage_rebuild() has yet to try them */
	bool wasteful;   /* so much of the files is unused that snapshots should compact them */
	bool unrepaired; /* the newest snapshot refers to a place that cannot be written again */
	bool refused;    /* the disk has not taken a chunk */
};

/* Accepts NULL. */
struct backlog_usage backlog_usage(const struct backlog *b);

/*
 * Copy the first record of a snapshot's payload to `out`; for the place of a chunk, copy the chunk.
 * That turns a node's own snapshot into one for other nodes and for backups. *ret_taken 0: the
 * record is incomplete.
 *
 * -EBADMSG  not a record
 * -EAGAIN   the chunk is damaged, and env->damaged() was called
 */
int backlog_expand(const struct backlog_env *env, const uint8_t *data, size_t len,
	struct wire_buf *out, size_t *ret_taken);

#endif
