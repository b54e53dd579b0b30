/*
 * jobs_schedule.c - delays, backoff, keys, pauses and removals of single messages: see jobs.h.
 */
#include <inttypes.h>

#include "tests/sim/jobs.h"

#define KEYS 3 /* few, so that they collide */
#define DELAY_MAX_MS 3000

void jobs_schedule_start(struct sim *s)
{
	struct jobs *j = s->jobs;

	j->plans = (struct rng){s->options.seed * 11 + 3};
	j->scheduled = rng_permille(&j->plans, 500);
	for (unsigned i = 0; i < j->n_queues && j->scheduled; i++) {
		struct job_queue *q = &j->queues[i];

		q->pauses = rng_permille(&j->plans, 700);
		if (rng_permille(&j->plans, 500)) {
			q->attr.backoff_ms = rng_between(&j->plans, 1, 200);
			q->attr.max_backoff_ms = 400;
		}
	}
}

/* --- what producers do ---------------------------------------------------------------------- */

void jobs_schedule_push(struct sim_actor *a, struct core_push *push)
{
	struct jobs *j = a->sim->jobs;
	struct job *jobs = &j->jobs[a->first];

	if (!j->scheduled) {
		return;
	}
	if (a->n == 1) {
		jobs->key = (uint8_t)rng_between(&j->plans, 1, KEYS);
		push->key = (struct core_bytes){&jobs->key, 1};
	}
	if (rng_permille(&j->plans, 400)) {
		push->delay_ms = rng_between(&j->plans, 1, DELAY_MAX_MS);
	}
	for (unsigned i = 0; i < a->n && push->delay_ms != 0; i++) {
		jobs[i].not_before_us = a->asked_us + push->delay_ms * SIM_MS;
	}
}

static struct core *core_of(const struct sim_actor *a)
{
	return node_core(a->sim->nodes[a->node].node);
}

struct core_queue_op *jobs_meddle(
	struct sim_actor *a, const struct core_queue_info *info, core_queue_fn *done)
{
	struct jobs *j = a->sim->jobs;
	const struct core_queue_attr attr = {.paused = !info->attr.paused};
	struct job *job;

	if (!j->scheduled) {
		return NULL;
	}
	if (j->queues[a->queue].pauses && rng_permille(&j->plans, attr.paused ? 100 : 200)) {
		return core_queue_set_attr(
			core_of(a), info->queue, &attr, CORE_QUEUE_SET_PAUSED, done, a);
	}
	if (j->oldest == j->n_jobs || !rng_permille(&j->plans, 100)) {
		return NULL;
	}
	job = &j->jobs[j->n_jobs - 1 - rng_below(&j->plans, MIN(j->n_jobs - j->oldest, 20))];
	if (!job->present) {
		return NULL;
	}
	job->erased = true;
	return core_queue_move(core_of(a),
		&(struct core_move){.queue = job->home, .ids = &job->id, .n = 1}, done, a);
}

void jobs_resume(struct sim_actor *a, const struct core_queue_info *info)
{
	const struct core_queue_attr attr = {.paused = false};

	if (a->sim->jobs->ending && info->attr.paused) {
		(void)core_queue_set_attr(core_of(a), info->queue, &attr, CORE_QUEUE_SET_PAUSED,
			NULL, NULL); /* the consumer looks again */
	}
}

/* --- checks --------------------------------------------------------------------------------- */

static unsigned index_of(const struct jobs *j, const struct job *job)
{
	return (unsigned)(job - j->jobs);
}

/* The number of the queue's pause at the last look, if it is still this one; otherwise 0. */
static uint64_t lasting_pause(const struct jobs *j, const struct queue *q)
{
	for (unsigned i = 0; i < j->n_pauses; i++) {
		if (j->pauses[i].queue == q->serial && j->pauses[i].unix_ms == q->paused_unix_ms) {
			return j->pauses[i].number;
		}
	}
	return 0;
}

static bool lasts(const struct jobs *j, uint64_t queue, uint64_t pause)
{
	for (unsigned i = 0; i < j->n_pauses; i++) {
		if (j->pauses[i].queue == queue && j->pauses[i].number == pause) {
			return true;
		}
	}
	return false;
}

void jobs_note_pause(const struct jobs *j, struct job *job, const struct queue *q)
{
	job->pause = lasting_pause(j, q->of != NULL ? q->of : q);
}

/* The times of commands can fall, so a later pause may have the time of one that has ended. */
void jobs_look_at_pauses(struct jobs *j, const struct state *st)
{
	struct job_pause pauses[JOBS_PAUSES_MAX];
	unsigned n = 0;

	for (const struct queue *q = state_queues(st); q != NULL; q = q->next) {
		/* From look to look, a pause is known by its time, so that must have moved on. */
		if (q->attr.paused && q->paused_unix_ms < state_unix_ms(st)) {
			const uint64_t number = lasting_pause(j, q);

			ASSERT(n < JOBS_PAUSES_MAX);
			pauses[n++] = (struct job_pause){q->serial, q->paused_unix_ms,
				number != 0 ? number : state_index(st)};
		}
	}
	memcpy(j->pauses, pauses, n * sizeof *pauses);
	j->n_pauses = n;
}

void jobs_check_pause(const struct sim_actor *a)
{
	const struct jobs *j = a->sim->jobs;

	if (lasts(j, a->serial, j->jobs[a->job].pause)) {
		sim_fail(a->sim, "pause", "job %u is delivered while its queue is paused", a->job);
	}
}

void jobs_check_keys(struct sim *s)
{
	const struct jobs *j = s->jobs;
	const struct job *seen[JOBS_PAUSES_MAX * KEYS];
	unsigned n = 0;

	for (unsigned i = j->oldest; i < j->n_jobs; i++) {
		const struct job *job = &j->jobs[i];

		if (!job->present || job->key == 0 ||
			(job->key_is_free && j->queues[job->queue].attr.frees_keys)) {
			continue;
		}
		for (unsigned k = 0; k < n; k++) {
			if (seen[k]->home == job->home && seen[k]->key == job->key) {
				sim_fail(s, "unique", "jobs %u and %u of one queue have the key %u",
					index_of(j, seen[k]), i, job->key);
			}
		}
		ASSERT(n < ARRAY_SIZE(seen));
		seen[n++] = job;
	}
}

void jobs_check_duplicate(const struct sim_actor *a, uint64_t id)
{
	const struct jobs *j = a->sim->jobs;
	const struct job *job = &j->jobs[a->first];

	for (unsigned i = a->oldest; i < j->n_jobs && job->key != 0; i++) {
		const struct job *other = &j->jobs[i];

		/* The other one may have come after the last look. */
		if (other != job && other->key == job->key && other->queue == job->queue &&
			other->fate != FATE_REFUSED && (other->id == 0 || other->id == id) &&
			(other->gone_us == 0 || other->gone_us >= a->asked_us)) {
			return;
		}
	}
	sim_fail(a->sim, "unique", "job %u is dropped, and message %" PRIu64 " has not had its key",
		a->first, id);
}

void jobs_check_time(const struct sim_actor *a, const struct job *job, const struct core_message *m)
{
	const struct jobs *j = a->sim->jobs;

	if (a->sim->now_us + wall_clocks_slack_us(a->sim) < job->not_before_us) {
		sim_fail(a->sim, "delay", "job %u is delivered %" PRIu64 " us before its time",
			index_of(j, job), job->not_before_us - a->sim->now_us);
	}
	if (job->id != 0 && job->id != m->public_id) {
		sim_fail(a->sim, "id",
			"job %u has the id %" PRIu64 ", and is delivered as %" PRIu64,
			index_of(j, job), job->id, m->public_id);
	}
}
