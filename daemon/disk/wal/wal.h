/*
 * wal.h - the replicated log on disk, and the vote.
 *
 * One directory per node:
 *
 *   log/<number>.seg     segments of `segment_bytes`, zeroed before use or recycled
 *   log/spare-<n>.seg    files for later segments, prepared in the background
 *   vote                 term and vote, in two checksummed slots written one after the other
 *   mark                 a place up to which the log is durable, updated now and then
 *   reserve              ballast: its blocks are freed when the disk is full
 *
 * A record is {length, index, term, kind, checksum, payload}. The checksum covers header and
 * payload and is seeded with the checksum of the record before, so a record is valid at one place
 * of one log only. The first record of a segment is chained to the segment's header, which has the
 * index and term before it and the checksum of the last record of the segment before.
 *
 * A helper thread carries out all writes in order: everything that has queued up goes out in one
 * durable write (up to `batch_bytes`), then the callbacks run on the loop. Nothing is retried: the
 * first error of a write or sync is reported by wal_events.failed. Nothing becomes durable after
 * it, and the process must end. There is one exception to the order: while an append waits for
 * room, votes overtake it, and the segments are recycled that a later compaction or reset would
 * free.
 *
 * wal_open() cuts off a torn tail, that is, damage after the last record that a durable write can
 * have covered, and fills it with zeros. It refuses any other damage with -EUCLEAN, and `err` names
 * file and offset. The head of wal.c says how the two are told apart.
 */
#ifndef COORDFS_DAEMON_DISK_WAL_WAL_H
#define COORDFS_DAEMON_DISK_WAL_WAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "include/coordfs/took.h"
#include "include/coordfs/trace.h"
#include "core/raft/entry.h"

struct wal;

struct wal_events {
	void *ctx;
	/* Everything appended with `gen`, up to `index`, is durable. */
	void (*durable)(void *ctx, uint64_t gen, uint64_t index);
	void (*vote_durable)(void *ctx, uint64_t term, uint64_t vote);
	/* The log is restarted behind the snapshot given to wal_reset(). */
	void (*reset_done)(void *ctx, uint64_t index);
	/* The disk is short of space, so that the reserve had to be used, or has space again. */
	void (*low_space)(void *ctx, bool low);
	/* A write or sync failed: stop the process. `error` is a negative errno; `text` names file,
	 * operation and reason. */
	void (*failed)(void *ctx, int error, const char *text);
};

struct wal_options {
	const char *dir;      /* exists */
	size_t segment_bytes; /* default (0): 16 MiB; each entry must fit into one */
	size_t reserve_bytes; /* default (0): two segments */
	size_t batch_bytes;   /* limit of one write; default (0): 4 MiB */
	uint64_t covered;     /* recover entries up to here without data: a snapshot has it */
	/* A log that is opened with its reserve in use waits so long for room before it fails. */
	uint64_t room_wait_ms;
	bool create; /* make an empty log in a new directory; false: it must exist */
	struct tracer trace;
	struct took *took; /* borrowed; counts how long each write takes; NULL: not measured */
};

/* The log and vote found on disk. The caller frees them with wal_recovered_fini(). */
struct wal_recovered {
	uint64_t term;
	uint64_t vote;
	struct raft_entry **entries; /* one reference each */
	size_t n_entries;
	uint64_t prev_index; /* index before the first entry: 0, or covered by a snapshot */
	uint64_t prev_term;
	bool truncated_tail; /* a torn tail was cut off */
};

void wal_recovered_fini(struct wal_recovered *r);

/* Does the log have this entry, or begin right behind it? `index` is at least prev_index. */
static inline bool wal_recovered_has(const struct wal_recovered *r, uint64_t index, uint64_t term)
{
	uint64_t at = index - r->prev_index;

	return at <= r->n_entries && term == (at == 0 ? r->prev_term : r->entries[at - 1]->term);
}

/*
 * Read the log, then start the threads. Callbacks run on `loop`. `err` gets one sentence for the
 * operator. An unfinished creation is started again.
 *
 * -EUCLEAN  the log is damaged
 * -ENOENT   there is no log    -EEXIST  `create` is set, but there is a log
 * -EBUSY    another process has the log open
 * -EINVAL   segment_bytes      -ENOSPC  no space; other errors come from the system
 */
int wal_open(uv_loop_t *loop, const struct wal_options *o, const struct wal_events *events,
	struct wal **ret_wal, struct wal_recovered *ret_recovered, char *err, size_t err_size);

/* Queue one or more entries; wal_go() must follow. The wal holds a reference to each entry until it
 * is written. */
void wal_append(struct wal *w, uint64_t gen, struct raft_entry *const *entries, size_t n);
/* Queue: drop the entries from `from` on. This is durable before anything appended later is. */
void wal_truncate(struct wal *w, uint64_t from);
void wal_save_vote(struct wal *w, uint64_t term, uint64_t vote);
/* Queue: drop the whole log and continue after (index, term), which a durable snapshot covers. If
 * the saved vote is of an older term, `term` replaces it, without a vote. */
void wal_reset(struct wal *w, uint64_t index, uint64_t term);
/* Queue: entries below `first` are no longer needed; whole segments are recycled. */
void wal_compact(struct wal *w, uint64_t first);

/* Wake the helper thread to write the entries appended so far. Call this at the end of a turn, so
 * that all its entries share one durable write. */
void wal_go(struct wal *w);
struct wal_stats {
	uint64_t syncs;
	uint64_t segments;
};
void wal_stats(const struct wal *w, struct wal_stats *ret_stats);

/* Was the directory, or a file that the next wal_open() needs, removed, moved or replaced? The log
 * goes on writing to the files that it has open. */
bool wal_is_gone(struct wal *w);

/* Finish the queued jobs, stop the threads, then call `closed`. The wal is freed when that
 * returns. */
void wal_close(struct wal *w, void (*closed)(void *ctx), void *ctx);

#endif
