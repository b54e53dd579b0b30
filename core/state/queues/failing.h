/*
 * failing.h - what a node has seen of the failures of a queue, for reports and for pausing workers.
 *
 * No command depends on it, and it is in no snapshot of a server: a node knows the failures that it
 * has applied. A client gets it from its server.
 */
#ifndef COORDFS_STATE_QUEUES_FAILING_H
#define COORDFS_STATE_QUEUES_FAILING_H

#include <stdint.h>

#include "include/coordfs/util.h"

#define FAILING_EXPLAINED 6u /* failures of new jobs that one success puts down to bad jobs */

struct failing {
	/* The failures since the last success, or since the queue was empty. */
	uint64_t count;
	uint64_t first_unix_ms, last_unix_ms; /* with `count` */
	uint64_t last_id;                     /* with `count`: a public id */
	uint64_t done_unix_ms;                /* of the last success; 0: unknown */
	uint64_t unexplained; /* see failing_unexplained(); UINT64_MAX: unknown, after a snapshot */
};

/* The failures of first deliveries that no success has made up for. There are many after an outage,
 * and few among good jobs. `to_retry`: here and below, as queue_to_retry() before the event. */
static inline uint64_t failing_unexplained(const struct failing *f, uint64_t to_retry)
{
	return MIN(f->unexplained, to_retry);
}

static inline void failing_note_failure(struct failing *f, uint64_t to_retry, uint64_t public_id,
	uint32_t attempt, uint64_t unix_ms)
{
	if (f->count++ == 0) {
		f->first_unix_ms = unix_ms;
	}
	f->last_unix_ms = unix_ms;
	f->last_id = public_id;
	f->unexplained = failing_unexplained(f, to_retry) + (attempt == 1);
}

static inline void failing_note_success(struct failing *f, uint64_t to_retry, uint64_t unix_ms)
{
	const uint64_t unexplained = failing_unexplained(f, to_retry);

	*f = (struct failing){.done_unix_ms = unix_ms,
		.unexplained = unexplained - MIN(unexplained, FAILING_EXPLAINED)};
}

#endif
