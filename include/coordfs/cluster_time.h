/*
 * cluster_time.h - the time of the cluster, which front-ends use in place of this machine's wall
 * clock. core/PROTOCOL.md says how the nodes agree on it.
 */
#ifndef COORDFS_CLUSTER_TIME_H
#define COORDFS_CLUSTER_TIME_H

#include <stdbool.h>
#include <stdint.h>

/* A clock that is off by more than this is wrong: NTP stays far below, and cron(8) too. */
#define CLOCK_WRONG_MS 2000

struct core;

struct core_time {
	bool known;         /* false: no leader has answered yet, and this is the machine's time */
	uint64_t unix_ms;   /* for dates */
	uint64_t steady_ms; /* for durations: it does not jump when the cluster's clock is set */
	int64_t ahead_ms;   /* of this machine's wall clock; negative: it is behind */
};

/* The time of the node's last input. */
struct core_time core_time(struct core *c);

#endif
