/*
 * failing.h - whether the jobs of a queue get done, for reports and for pausing workers.
 *
 * No command depends on it. The snapshot of a server has only the setbacks since the last success,
 * so the times begin again there. A client gets it from its server.
 */
#ifndef COORDFS_STATE_QUEUES_FAILING_H
#define COORDFS_STATE_QUEUES_FAILING_H

#include <stdbool.h>
#include <stdint.h>

#include "include/coordfs/util.h"

#define FAILING_EXPLAINED 6u /* failures of new jobs that one success puts down to bad jobs */
/* So many runs without a success restart the wait. A long run that is lost counts twice, so this
 * covers the four losses that a job survives by default. */
#define FAILING_RUNS_EXCUSED 8u
#define FAILING_ONE_LOSS_MS                                                                        \
	1000u /* runs that are lost within this time count as one; arbitrary                       \
	       */

/* The reason of a run that has timed out begins with the first of these, if it comes from coordctl,
 * or ends with the second. */
#define FAILING_REASON_TIMEOUT "timeout "
#define FAILING_REASON_OVERDUE "has not finished within the timeout of the queue"

struct failing {
	uint64_t undone_unix_ms; /* since this time, jobs have waited, and none was done */
	/* The same, and none has run for long. 0: unknown, as from a server of 0.8.0. */
	uint64_t waiting_unix_ms;
	uint64_t running_unix_ms; /* of the last failing_note_run() */
	uint64_t runs;            /* that were noted since the last success */
	/* The failures since the last success, or since the queue was empty. A run that was lost
	 * with its coordd is none. */
	uint64_t count;
	uint64_t first_unix_ms, last_unix_ms; /* with `count` */
	uint64_t put_off_unix_ms; /* when a job was last put off in that time; 0: none */
	uint64_t last_id; /* public id of the job that has come back last in that time; 0: none */
	uint64_t done_unix_ms; /* of the last success; 0: unknown */
	uint64_t unexplained; /* see failing_unexplained(); UINT64_MAX: unknown, after a snapshot */
};

/* Has a job failed or been put off since the last success? */
static inline bool failing_has_setbacks(const struct failing *f)
{
	return f->count > 0 || f->put_off_unix_ms != 0;
}

static inline void failing_begin_wait(struct failing *f, uint64_t unix_ms)
{
	f->undone_unix_ms = f->waiting_unix_ms = unix_ms;
}

/* Jobs begin to wait, and those of earlier setbacks are dead or removed. */
static inline void failing_note_first_job(struct failing *f, uint64_t unix_ms)
{
	*f = (struct failing){.done_unix_ms = f->done_unix_ms, .unexplained = f->unexplained};
	failing_begin_wait(f, unix_ms);
}

/* A run has lasted for long, or was lost. The next one gets the whole time again, but runs that
 * never succeed must not hide that for ever. */
static inline void failing_note_run(struct failing *f, uint64_t age_ms, uint64_t unix_ms)
{
	f->runs += unix_ms - MIN(age_ms, unix_ms) > f->running_unix_ms;
	f->running_unix_ms = unix_ms;
	if (f->runs <= FAILING_RUNS_EXCUSED) {
		f->waiting_unix_ms = unix_ms;
	}
}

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

/* The last failure was a timeout. So the run was no long job, and has been failing all along. */
static inline void failing_note_timeout(struct failing *f)
{
	f->first_unix_ms = MIN(f->first_unix_ms, f->undone_unix_ms);
}

static inline void failing_note_loss(
	struct failing *f, uint64_t to_retry, uint32_t attempt, uint64_t unix_ms)
{
	failing_note_run(f, FAILING_ONE_LOSS_MS, unix_ms);
	f->unexplained = failing_unexplained(f, to_retry) + (attempt == 1);
}

static inline void failing_note_success(struct failing *f, uint64_t to_retry, uint64_t unix_ms)
{
	const uint64_t unexplained = failing_unexplained(f, to_retry);

	*f = (struct failing){.done_unix_ms = unix_ms,
		.unexplained = unexplained - MIN(unexplained, FAILING_EXPLAINED)};
	failing_begin_wait(f, unix_ms);
}

#endif
