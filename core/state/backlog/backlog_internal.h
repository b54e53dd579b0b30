/*
 * backlog_internal.h - the structs that the files of the backlog share.
 *
 *   backlog.c        which chunks are in memory
 *   backlog_files.c  the chunk files: appending, compacting, removing
 *   damage.c         chunks that cannot be read, and their repair
 *   chunk_offer.c    finds the messages of another node's damaged chunk
 *   salvage.c        applies commands to messages that are lost
 */
#ifndef COORDFS_STATE_BACKLOG_BACKLOG_INTERNAL_H
#define COORDFS_STATE_BACKLOG_BACKLOG_INTERNAL_H

#include "core/state/internal.h"

/* The record of a chunk that has changed or gone. It stays readable as long as its file. */
struct retired_chunk {
	struct chunk_place place;
	uint64_t queue;
	uint64_t first_id, last_id;
	uint64_t index;   /* of the entry that changed the chunk */
	uint64_t free_at; /* as `remove_at` of a file */
};

struct backlog_file {
	uint64_t number;
	uint64_t bytes;
	uint64_t found_bytes; /* its size at the start; 0: it was missing, or is newer */
	uint64_t used;        /* bytes of the chunks that are in it */
	bool sparse;          /* the snapshot moves its chunks to the current file */
	uint64_t remove_at;   /* no snapshot from this index on refers to it; 0: not known */
	struct retired_chunk *retired; /* owned; in order of time */
	size_t n_retired, retired_cap;
	size_t n_punched;  /* the first of these, which are not readable any more */
	UT_hash_handle hh; /* backlog->files */
};

/* Values of message_chunk.list. */
enum chunk_list_kind {
	CHUNKS_UNLISTED,
	CHUNKS_MIDDLE, /* only in memory */
	CHUNKS_ENDS,   /* the same, and the first or last of their queues */
	CHUNKS_CACHED,
	CHUNKS_DAMAGED,
	CHUNK_LISTS_
};

struct chunk_list {
	struct message_chunk *chunks; /* utlist, the least recently used first; borrowed */
	size_t bytes;
};

struct backlog {
	struct backlog_limits limits;
	struct backlog_env env;
	struct backlog_file *files;   /* owned; by number */
	struct backlog_file *current; /* the one that is appended to; NULL: a new one is next */
	uint64_t last_number;
	struct chunk_list lists[CHUNK_LISTS_];
	struct backlog_usage usage; /* without `unsaved`, `wasteful` and `unrepaired` */
	uint64_t doomed_bytes;      /* of files that have `remove_at` */
	uint64_t loaded_bytes;      /* of all chunks that were read into memory */
	unsigned holds;
	uint64_t keep_after;
	bool scarce;
	uint64_t index;                     /* of the entry that was applied last */
	uint64_t begun_index, done_index;   /* of snapshots */
	uint64_t moved;                     /* sum of all additions to usage.bytes by writes */
	uint64_t moved_begun, moved_done;   /* of these: what such a snapshot refers to */
	bool unrepaired;                    /* since the last snapshot began */
	struct damage missed;               /* see damage_last_missed() */
	bool lost_travels;                  /* see damage_let_travel() */
	bool alone;                         /* see salvage_alone() */
	bool salvaging, assumes;            /* see salvage_begin() and salvage_assume() */
	struct lost_message *lost_messages; /* owned; uthash: those that the salvage has met */
};

/* --- backlog.c ---------------------------------------------------------------------------- */

/* Take the chunk off its list, if it is on one. */
void chunk_unlist(struct message_chunk *c);

/* --- backlog_files.c ---------------------------------------------------------------------- */

struct backlog_file *backlog_file_add(struct backlog *b, uint64_t number, uint64_t bytes);
/* Write a record, and set the file and the offset of `to`. Returns false if that is refused. */
bool backlog_append(struct backlog *b, const void *record, struct chunk_copy *to);
/* The chunk no longer uses the place of this copy. */
void backlog_retire(const struct message_chunk *c, const struct chunk_copy *copy);
/* Enter the copy's place. Returns NULL, or why the place cannot be read. */
const char *backlog_enter(struct backlog *b, struct chunk_copy *copy);
bool backlog_is_wasteful(const struct backlog *b);
/* Does no durable snapshot refer to the chunk's copy? Then the snapshot and the log yield it. */
bool chunk_is_unsaved(const struct message_chunk *c);

/* --- damage.c ----------------------------------------------------------------------------- */

void damage_found(struct message_chunk *c, const char *why);
/* Read a chunk that has a copy, like backlog_read(). */
bool damage_probe(struct message_chunk *c);
/* Somebody needs this damaged chunk. */
void damage_hurry(struct message_chunk *c);
/* Call before a damaged chunk is repaired or freed. */
void damage_clear(struct message_chunk *c);

#endif
