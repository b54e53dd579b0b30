/*
 * stored.h - the place of bytes that the state refers to but does not contain.
 *
 * With a store (docs/internals/decisions/0016), a node first puts what it pushes or writes there,
 * as one thing with parts; the log gets only the thing's number. Nothing in state/ reads the store.
 */
#ifndef COORDFS_STATE_STORED_H
#define COORDFS_STATE_STORED_H

#include <stdbool.h>
#include <stdint.h>

/* One thing in the store. It never changes, and its name is never reused. */
struct stored_thing {
	uint64_t incarnation; /* of the session whose node stored the thing */
	uint64_t number;      /* given by that node; 0: not in the store */
};

#define STORE_ALL_PARTS UINT32_MAX

struct stored {
	struct stored_thing thing;
	uint32_t part;
};

/* Events of a thing in the store. */
enum stored_event {
	STORED_TAKEN, /* the state refers to the thing */
	STORED_LEFT,  /* the state does not refer to it any more, or never did */
	STORED_GONE,  /* like STORED_LEFT, but nodes may still read the removed value */
};

static inline bool is_stored(const struct stored *s)
{
	return s->thing.number != 0;
}

#endif
