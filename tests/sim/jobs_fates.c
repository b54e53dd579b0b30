/*
 * jobs_fates.c - reasons of failures, batches, purges and keys that are freed: see jobs.h. Only
 * runs with WITH_FATES have these.
 */
#include <endian.h>
#include <inttypes.h>
#include <stdio.h>

#include "core/base/base.h"
#include "tests/sim/jobs.h"

#define REASON_SIZE 32

static struct core *core_of(const struct sim_actor *a)
{
	return node_core(a->sim->nodes[a->node].node);
}

static bool happens(struct sim *s, unsigned permille)
{
	return sim_has(s, WITH_FATES) && rng_permille(&s->jobs->fates, permille);
}

void jobs_fates_start(struct sim *s)
{
	struct jobs *j = s->jobs;

	j->fates = (struct rng){s->options.seed * 13 + 7};
	for (unsigned i = 0; i < j->n_queues; i++) {
		j->queues[i].attr.frees_keys = happens(s, 400);
		if (happens(s, 200)) {
			j->queues[i].attr.max_deliveries = 1;
		}
	}
}

/* --- reasons -------------------------------------------------------------------------------- */

static struct core_bytes reason_of(unsigned job, uint32_t attempt, char text[REASON_SIZE])
{
	return (struct core_bytes){
		text, (size_t)snprintf(text, REASON_SIZE, "job %u, %" PRIu32, job, attempt)};
}

void jobs_give_reason(const struct sim_actor *a, struct core_pop *pop, unsigned job)
{
	char text[REASON_SIZE];
	struct core_message m;

	if (sim_has(a->sim, WITH_FATES) && core_pop_message(core_of(a), pop, &m)) {
		core_pop_set_reason(pop, reason_of(job, m.deliveries, text));
		core_pop_set_output(pop, reason_of(job, m.deliveries, text));
	} else if (sim_has(a->sim, WITH_FATES)) {
		core_pop_blame(pop, "has lost the message");
	}
}

void jobs_check_reason(struct sim *s, unsigned job, const struct queue *q, const struct message *m)
{
	static const char of_node[] = "a worker ";
	const struct core_bytes reason = label_texts(queue_label(q, m->id)).reason;
	const struct core_bytes output = label_texts(queue_label(q, m->id)).output;
	char text[REASON_SIZE];
	const struct core_bytes own = reason_of(job, m->deliveries, text);

	if (output.len > 0 &&
		(output.len != reason.len || memcmp(output.data, reason.data, reason.len) != 0)) {
		sim_fail(s, "reason", "job %u has the output of another failure", job);
	}
	if (!sim_has(s, WITH_FATES) ||
		(reason.len == 0 && (m->deliveries == 0 || !s->jobs->jobs[job].needs_reason)) ||
		(reason.len == own.len && memcmp(reason.data, own.data, own.len) == 0) ||
		(m->deliveries > 0 && reason.len > strlen(of_node) &&
			memcmp(reason.data, of_node, strlen(of_node)) == 0)) {
		return;
	}
	sim_fail(s, "reason", "job %u has failed %" PRIu32 " times, and the reason is '%.*s'", job,
		m->deliveries, (int)reason.len, reason.len > 0 ? (const char *)reason.data : "");
}

/* --- retries -------------------------------------------------------------------------------- */

static uint64_t bit_of(uint64_t node)
{
	return UINT64_C(1) << (node % 64);
}

void jobs_spare(const struct sim_actor *a, struct core_pop *pop)
{
	struct jobs *j = a->sim->jobs;

	/* A sole consumer expects a failed job at the head. */
	if (j->queues[a->queue].sole || !happens(a->sim, 500)) {
		return;
	}
	core_pop_avoid_machine(core_of(a), pop);
	j->jobs[a->job].avoided |= bit_of(a->sim->nodes[a->node].node->o.raft.id);
	if (happens(a->sim, 200)) {
		(void)core_pop_send_to_end(core_of(a), pop); /* the limit holds either way */
	}
}

void jobs_check_machines(
	struct sim *s, unsigned job, const struct queue *q, const struct message *m)
{
	const struct core_bytes all = label_texts(queue_label(q, m->id)).failed_on;
	uint64_t node;

	if (all.len / sizeof node > m->deliveries) {
		sim_fail(s, "failed on", "job %u has more machines than failures", job);
	}
	for (size_t at = 0; at < all.len; at += sizeof node) {
		memcpy(&node, (const uint8_t *)all.data + at, sizeof node);
		if ((s->jobs->jobs[job].avoided & bit_of(le64toh(node))) == 0) {
			sim_fail(s, "failed on", "job %u has not failed on node %" PRIu64, job,
				le64toh(node));
		}
	}
}

/* --- keys ----------------------------------------------------------------------------------- */

void jobs_note_key(struct job *job, const struct queue *q, const struct message *m)
{
	job->key_is_free = label_texts(queue_label(q, m->id)).key.len == 0;
}

void jobs_check_key_is_free(const struct sim_actor *a, const struct job *job)
{
	const struct sim_node *n = &a->sim->nodes[a->node];
	const struct queue *q = state_queue_of_serial(node_state(n->node), a->serial);
	struct message m;

	/* A queue that a push has made again gets its settings later. */
	if (!n->options.client && !a->sim->jobs->moving && q != NULL && q->attr.frees_keys &&
		job->id != 0 && queue_message_known_as(q, job->id, &m) &&
		a->sim->jobs->newest <= state_index(node_state(n->node)) &&
		label_texts(queue_label(q, m.id)).key.len > 0) {
		sim_fail(a->sim, "free_key", "message %" PRIu64 " is delivered with its key",
			job->id);
	}
}

/* --- batches -------------------------------------------------------------------------------- */

static void end_part(struct sim_actor *a, struct core_pop *pop, bool fails, bool alone)
{
	struct core_message m;

	if (!core_pop_message(core_of(a), pop, &m)) {
		core_pop_return(core_of(a), pop);
		return;
	}
	a->job = jobs_index_of(a->sim, &m);
	a->sim->jobs->jobs[a->job].delivered = true;
	if (!alone && (m.deliveries > 1 ||
			      (!a->sim->jobs->moving &&
				      a->sim->jobs->queues[a->queue].attr.max_deliveries == 1))) {
		sim_fail(a->sim, "batch", "delivery %" PRIu32 " of job %u is part of a batch",
			m.deliveries, a->job);
	}
	if (fails) {
		jobs_give_reason(a, pop, a->job);
		core_pop_fail(core_of(a), pop, 0);
	} else {
		const struct core_result result = jobs_result(a->sim, a->job);

		jobs_acked(a);
		core_pop_ack_with(core_of(a), pop, &result);
	}
}

/* core_batch_fn. The batch ends at once. */
static void on_batch(void *arg)
{
	struct sim_actor *a = arg;
	const bool fails = happens(a->sim, 500);
	struct core_pop *pop = TAKE(a->pop);
	const bool alone = pop == NULL || core_pop_joined(pop) == NULL;

	a->batch = NULL;
	if (!a->batches) {
		return; /* the process has died with its node */
	}
	a->batches = a->fresh = false;
	while (pop != NULL) {
		struct core_pop *next = core_pop_split(pop);

		end_part(a, pop, fails, alone);
		/* The further jobs have only just come. Earlier writes are not their results. */
		a->has_us = a->sim->now_us;
		pop = next;
	}
	jobs_go_on(a);
}

bool jobs_take_batch(struct sim_actor *a)
{
	struct core_message m;

	for (unsigned i = 0; i < JOBS_AHEAD_MAX; i++) {
		if (a->ahead[i].pop != NULL) {
			return false;
		}
	}
	free(TAKE(a->batch)); /* of a node that has died */
	if (!a->sim->jobs->queues[a->queue].sole && happens(a->sim, 500) &&
		core_pop_message(core_of(a), a->pop, &m)) {
		a->batch = core_pop_more(core_of(a), a->pop, JOBS_BATCH_MAX, SIZE_MAX, on_batch, a);
	}
	a->batches = a->batch != NULL;
	return a->batches;
}

/* --- purges --------------------------------------------------------------------------------- */

/* core_queue_fn */
static void on_purged(void *arg, enum status st, uint64_t count)
{
	struct sim_actor *a = arg;
	const struct jobs *j = a->sim->jobs;

	if (a->purge == NULL) {
		return;
	}
	a->purge = NULL;
	if (!a->sim->nodes[a->node].options.client) { /* a client has no messages to look at */
		jobs_look(&a->sim->nodes[a->node]);
	}
	for (unsigned i = j->oldest; i < j->n_jobs && st == ST_OK && a->purges_all; i++) {
		const struct job *job = &j->jobs[i];

		if (job->present && job->home == a->serial && job->id <= a->place &&
			j->looked >= state_index(node_state(a->sim->nodes[a->node].node))) {
			sim_fail(a->sim, "purge", "job %u is left after a purge", i);
		}
	}
	jobs_go_on(a);
}

bool jobs_purge(struct sim_actor *a, const struct core_queue_info *info)
{
	struct jobs *j = a->sim->jobs;
	enum core_purge_what what;

	if (!happens(a->sim, 30)) {
		return false;
	}
	what = (enum core_purge_what)rng_below(&j->fates, CORE_PURGE_DEAD + 1);
	a->serial = info->queue;
	a->place =
		((state_index(node_state(a->sim->nodes[a->node].node)) + 1) << QUEUE_ID_SHIFT) - 1;
	a->purges_all = what == CORE_PURGE_ALL;
	for (unsigned i = j->oldest; i < j->n_jobs; i++) {
		struct job *job = &j->jobs[i];

		/* Any job may be delayed for a retry by the time of the purge. One that has had its
		 * last delivery may have died unseen, while the backlog was unreadable. */
		job->erased |= job->queue == a->queue && job->id <= a->place &&
			       (what != CORE_PURGE_DEAD || jobs_may_be_dead(j, job, job->attempt));
	}
	a->purge = core_queue_purge(core_of(a), info->queue, what, on_purged, a);
	return true;
}
