/*
 * pause.c - the length of a worker's pauses: see pause.h.
 */
#include "ctl/queues/pause.h"

#include <stdbool.h>

#include "include/coordfs/util.h"

#define FIRST_MS 200u /* after the second failure in a row; doubles with each further one */
#define MAX_MS 30000u
/* Deliveries with a double pause. Two would just make up for the first one, without a margin. */
#define DOUBLED 3u
#define BAD_JOBS_MAX 6u /* in a row, before a pool suspects an outage; arbitrary */

/* A job that has failed before says nothing new about the machine. One that never dies must not
 * keep the worker spinning, though. */
static bool is_known_bad(const struct pause_run *run)
{
	return run->end == PAUSE_FAILED && run->deliveries > 1 &&
	       run->deliveries <= PAUSE_PROMPT_DELIVERIES;
}

static unsigned length_ms(unsigned failures)
{
	return failures < 2 ? 0 : MIN(FIRST_MS << MIN(failures - 2, 16), MAX_MS);
}

/* A new job has failed during the pause. Its run is no part of the pause. It adds to the pause only
 * until the pauses have their full length, or a backlog would put the retries off for hours. */
static unsigned extend(struct pause *p, const struct pause_run *run)
{
	const unsigned more_ms = length_ms(p->failures) < MAX_MS ? length_ms(p->failures) : 0;

	p->resume_ms += run->ended_ms - run->began_ms + more_ms;
	return more_ms;
}

unsigned pause_after(
	struct pause *p, struct pause_pool *pool, unsigned n_workers, const struct pause_run *run)
{
	/* Bad jobs often end first, so a large pool allows one for each worker. */
	const unsigned bad_jobs_max = MAX(BAD_JOBS_MAX, n_workers);
	const bool stands_in = run->deliveries == 2 && run->unexplained > bad_jobs_max;
	bool is_outage = false;
	unsigned pause_ms;

	if (run->end == PAUSE_NOT_FAILED) {
		pool->n_first = 0;
		*p = (struct pause){0};
		return 0;
	}
	if (run->end == PAUSE_FAILED) {
		pool->n_first += run->deliveries == 1;
		is_outage = pool->n_first > bad_jobs_max || run->unexplained > bad_jobs_max;
	}
	if (is_outage) { /* the failures of the other workers count too */
		p->failures = MAX(p->failures, BAD_JOBS_MAX);
	} else if (is_known_bad(run)) {
		return 0;
	}
	p->failures++;
	if (run->deliveries == 1 && run->began_ms < p->resume_ms) {
		return extend(p, run);
	}
	pause_ms = length_ms(p->failures);
	if (stands_in || (is_outage && run->unexplained > 0 && run->deliveries <= DOUBLED)) {
		pause_ms *= 2;
	}
	p->resume_ms = run->ended_ms + pause_ms;
	return pause_ms;
}
