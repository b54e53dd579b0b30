/*
 * data.h - the bytes of a value, in pieces that are shared until one copy changes.
 *
 * The public part is in coordfs/cache.h. Two copies with a common history can differ only in pieces
 * that they do not share. So nothing needs to record the changes since a reference was taken.
 *
 * With a store (stored.h), main memory has a value's size and the places of its pieces in the
 * store. Such pieces are "away". A node can read the value only after it has fetched them
 * (core/cache/bytes.c), into a struct core_data of its own: the one in the state does not change.
 *
 * Always true (data_check() asserts it):
 *   - there are as many pieces as the size needs; a missing piece is zeros;
 *   - a piece in memory has room for its share of the size;
 *   - n_away counts the pieces that are away.
 */
#ifndef COORDFS_STATE_VALUES_DATA_H
#define COORDFS_STATE_VALUES_DATA_H

#include "include/coordfs/cache.h"
#include "core/state/stored.h"

struct data_piece {
	uint32_t refs;
	uint32_t room;   /* 0: the piece is away */
	uint8_t bytes[]; /* if the piece is away: a struct data_place */
};

/* The place of a piece that is away. */
struct data_place {
	struct stored stored;
	uint32_t len; /* bytes taken from the store; the rest of the piece is zeros */
};

struct core_data {
	uint32_t refs;
	uint32_t n;
	uint32_t cap;
	uint32_t n_away;
	uint64_t size;
	struct data_piece **pieces; /* owned, unless it points to `only`; a NULL piece is zeros */
	struct data_piece *only;    /* saves most values an allocation */
};

/* The first piece, at or after `from`, that the two do not share; d->n: none. Pieces that `base`
 * lacks count as zeros. */
size_t data_next_change(const struct core_data *d, const struct core_data *base, size_t from);
/* The number of bytes of the value in piece `i`. */
size_t data_piece_len(const struct core_data *d, size_t i);
/* Turn `n` existing pieces into zeros. */
void data_clear_pieces(struct core_data **d, size_t from, size_t n);
/* Returns false if the piece is in memory or zeros. */
bool data_piece_is_away(const struct core_data *d, size_t i, struct data_place *ret_place);
/* The bytes of the pieces that are neither away nor zeros. */
uint64_t data_bytes_in_memory(const struct core_data *d);
/* Put `len` bytes of the value away, from `offset`, where a piece begins. Each piece becomes a part
 * of its own in the store. `next` is the place of the first part, and is advanced past the last. */
void data_put_away(struct core_data **d, uint64_t offset, uint64_t len, struct stored *next);
/* The bytes of a value as a client's state has them: all pieces are away, at no place. */
struct core_data *data_all_away(uint64_t size);
/* Replace a piece that is away by its bytes, as many as its data_place says. */
void data_bring(struct core_data **d, size_t i, const void *bytes);
/* Do these bytes make up whole pieces of a value of this size? Only whole pieces can replace pieces
 * that are away. */
bool data_is_pieces(uint64_t offset, uint64_t len, uint64_t size);

#endif
