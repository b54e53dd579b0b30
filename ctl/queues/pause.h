/*
 * pause.h - decides, without I/O, for how long a worker pauses after a failure.
 *
 * A worker cannot tell whether a job that fails is at fault itself. So after consecutive failures
 * in a queue, it pauses, and the retries keep their attempts. A pause holds back only jobs that
 * have failed before: the worker still gets the others (core/queues/pauses.c), and its next success
 * ends the pause.
 *
 * So an outage soon uses up the first delivery of every job, without a pause. Longer pauses after
 * the first retries make up for the time. The queue says how many jobs have failed in that way, so
 * neither a restart of the worker nor a single success ends an outage.
 *
 * tests/unit/input/pause_test.c has the accidents that a change of this rule must bear.
 */
#ifndef COORDFS_CTL_QUEUES_PAUSE_H
#define COORDFS_CTL_QUEUES_PAUSE_H

#include <stdint.h>

#define PAUSE_PROMPT_DELIVERIES 10u /* of a bad job, before it causes pauses; arbitrary */

/* Of one worker and one queue. Initialise with zeros. */
struct pause {
	unsigned failures; /* in a row */
	uint64_t resume_ms;
};

/* Of one queue, for all workers of a pool. Initialise with zeros. */
struct pause_pool {
	_Atomic unsigned n_first; /* first deliveries that have failed in a row */
};

/* One run of a job. */
struct pause_run {
	enum pause_end {
		PAUSE_NOT_FAILED,
		PAUSE_FAILED,
		PAUSE_MISSING, /* failed for lack of a program, which says nothing about an outage
				*/
	} end;
	unsigned deliveries;  /* with this one */
	uint64_t unexplained; /* as the pop has answered: see core/state/queues/failing.h */
	uint64_t began_ms, ended_ms;
};

/* Update the pause after a run. Returns the time for which the worker pauses because of this run,
 * or pauses longer. `n_workers`: of the pool. */
unsigned pause_after(
	struct pause *p, struct pause_pool *pool, unsigned n_workers, const struct pause_run *run);

#endif
