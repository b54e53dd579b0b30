/*
 * lag.h - what has been slow lately, for the line that reports a lost session.
 *
 * Stalls are measured from tick to tick, so they are no finer than that. Each is remembered for at
 * least one TTL after its end.
 */
#ifndef COORDFS_NODE_LAG_H
#define COORDFS_NODE_LAG_H

#include "core/base/base.h"

#define LAG_ROUND_TRIPS 5 /* arbitrary */

struct longest_stalls {
	uint64_t loop_ms;
	uint64_t disk_ms;
};

/* Begins as all zeros. */
struct lag {
	uint64_t round_trips_ms[LAG_ROUND_TRIPS]; /* a ring */
	uint64_t n_round_trips;
	uint64_t tick_ms;    /* the last one */
	uint64_t disk_index; /* of the entry whose write is being timed */
	uint64_t disk_since_ms;
	uint64_t period_ms; /* when `current` began */
	struct longest_stalls current, previous;
};

void lag_tick(struct lag *l, const struct node *n);
/* A keep-alive was answered after so long. */
void lag_round_trip(struct lag *l, uint64_t took_ms);
/* Returns fields for the log, which the caller frees. */
char *lag_text(const struct lag *l, const struct node *n);

#endif
