/*
 * id_ranges.h - the ids of the jobs that a sender still waits for, in the order of its list.
 */
#ifndef COORDFS_CTL_QUEUES_ID_RANGES_H
#define COORDFS_CTL_QUEUES_ID_RANGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Ids of one request. */
struct id_range {
	uint64_t first, last;
};

/* Initialise with zeros. A signal handler may read the ranges from `at` to `n`. */
struct id_ranges {
	struct id_range *all; /* owned */
	size_t at, n, room;
	uint64_t count; /* of the ids */
};

void id_ranges_fini(struct id_ranges *r);
void id_ranges_add(struct id_ranges *r, struct id_range range);
/* Remove the first `n` ids, which the first range must have. */
void id_ranges_drop(struct id_ranges *r, uint64_t n);
bool id_ranges_have(const struct id_ranges *r, uint64_t id);

/* Add each word up to NULL: ID, FIRST-LAST, or - for such words on standard input. Ends the process
 * at any other word. */
void id_ranges_read(struct id_ranges *r, char *const *words);

#endif
