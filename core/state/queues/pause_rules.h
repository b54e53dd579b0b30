/*
 * pause_rules.h - when a worker in a pause gets a job that has never failed: core/queues/pauses.c.
 */
#ifndef COORDFS_STATE_QUEUES_PAUSE_RULES_H
#define COORDFS_STATE_QUEUES_PAUSE_RULES_H

#include <stdbool.h>
#include <stdint.h>

#define PAUSES_LATELY_MS 5000u /* arbitrary */

/* With fewer than three deliveries, an outage would leave no job with which a worker could find out
 * that it is over, except by a last delivery. */
static inline bool pauses_allow_new_jobs(uint32_t max_deliveries)
{
	return max_deliveries == 0 || max_deliveries >= 3;
}

/* While another machine gets jobs done, the pausing one is probably broken, and would fail the
 * whole backlog. `is_busy`: another machine has a job. */
static inline bool pauses_leave_to_others(bool is_busy, uint64_t done_unix_ms, uint64_t unix_ms)
{
	return is_busy && done_unix_ms != 0 && unix_ms < done_unix_ms + PAUSES_LATELY_MS;
}

#endif
