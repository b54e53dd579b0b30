/*
 * turns.h - chooses the rows of a report that is cut, so that the many objects of one team do not
 * hide the few of another.
 *
 * Teams have prefixes of their own, since rules name prefixes. So wherever names begin to differ,
 * the branches take turns. There may be millions of objects, so only some are candidates, and the
 * tokens that have made the objects take turns for that.
 */
#ifndef COORDFS_TURNS_H
#define COORDFS_TURNS_H

#include "core/state/state.h"

struct turn {
	const void *object;
	struct core_name name; /* borrowed */
	uint64_t order;        /* of the rows in the report */
};

/* Zeros: there is no candidate. */
struct turns {
	struct turn *at; /* owned */
	size_t n;
	size_t cap;
	bool cut; /* an object was not examined, or a candidate was dropped */
};

void turns_add(struct turns *t, const void *object, struct core_name name, uint64_t order);
/* Keep `max` candidates at most, and sort them by `order`. */
void turns_choose(struct turns *t, size_t max);
void turns_fini(struct turns *t);

typedef bool turns_filter_fn(const void *arg, const void *object);

/* Delayed messages are counted with their queue, and have no row. A turns_filter_fn. */
bool turns_is_listed_queue(const void *arg, const void *queue);
/* Examine up to `examined` queues, or locks, and add those that pass the filter. Their order is
 * that of their creation. */
void turns_add_queues(struct turns *t, const struct state *s, size_t examined,
	turns_filter_fn *filter, const void *arg);
void turns_add_locks(struct turns *t, const struct state *s, size_t examined,
	turns_filter_fn *filter, const void *arg);

#endif
