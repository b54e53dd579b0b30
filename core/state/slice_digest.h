/*
 * slice_digest.h - digests of what users can see of the state, by which servers compare it.
 *
 * A digest covers a *slice*: a bounded run of consecutive objects of one part, from the object that
 * a StateSlice names. It depends on nothing that may differ between two correct servers, such as
 * the bounds of chunks, what is on disk, or the snapshot from which the server has begun.
 *
 * Servers of different releases compare these digests, so the meaning of a part never changes: not
 * its fields, their order, or where a slice ends. To compare further fields, add a part with a new
 * number. A server has no digest for a part that it does not know.
 */
#ifndef COORDFS_STATE_SLICE_DIGEST_H
#define COORDFS_STATE_SLICE_DIGEST_H

#include <stdbool.h>
#include <stdint.h>

#include "core/wire.h"

struct state;

/* The numbers are in the log. */
enum digest_part {
	DIGEST_VALUES,    /* names, versions, sizes and rights; not the bytes */
	DIGEST_QUEUES,    /* names, rights and settings, and the jobs with their bytes */
	DIGEST_LOCKS,     /* names, holders, fencing tokens and delegations */
	DIGEST_BYTES,     /* of values; of those in the store, the places */
	DIGEST_HISTORIES, /* settings, and the entries with their bytes */
	DIGEST_TOKENS,
	DIGEST_LEASES,
	DIGEST_PARTS
};

/* A member knows the part if it can apply this format. */
static inline uint32_t digest_part_format(enum digest_part part)
{
	return part <= DIGEST_LOCKS ? WIRE_FORMAT_COMPARISON : WIRE_FORMAT_MORE_PARTS;
}

/* Where the next slice of this server's own pass begins. Not part of the state. */
struct digest_cursor {
	enum digest_part part;
	bool within; /* the first slice of the part is done, and the part's pointer counts */
	/* The pass need not cover what later entries of the log have made, or later moments. */
	uint64_t until, until_us;
	/* Borrowed; each moves on when its object is removed. NULL: the end of the part. */
	const struct value *value;
	const struct queue *queue;
	const struct lock *lock;
	const struct history *history;
	const struct core_token *token;
	const struct cluster_lease *lease;
	uint64_t job;   /* the lowest id in `queue` that is still to come */
	uint64_t entry; /* the same for the serials in `history` */
	uint32_t piece; /* the next one of `value`, or of the entry with that very serial */
};

static inline void digest_cursor_to_history(struct digest_cursor *at, const struct history *h)
{
	at->history = h;
	at->entry = 0;
	at->piece = 0;
}

/* Begin a pass over the whole state. */
void slice_rewind(struct state *s);
/* Get the next slice of the pass, without its size. It points into the state, and is the same until
 * slice_digest() is called with `advance`. Returns false at the end of the pass. */
bool slice_next(struct state *s, Wire__StateSlice *ret_slice);
/* Leave out the rest of the part that slice_next() has named. */
void slice_skip_part(struct state *s);
/* Compute a digest. `advance`: the slice is from slice_next(), and the pass goes on behind it.
 * Returns false if the part is unknown, or if jobs of the slice cannot be read. */
bool slice_digest(
	struct state *s, const Wire__StateSlice *slice, bool advance, uint64_t *ret_digest);

#endif
