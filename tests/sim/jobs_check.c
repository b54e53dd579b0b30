/*
 * jobs_check.c - checks of messages: see jobs.h.
 */
#include <inttypes.h>

#include <xxhash.h>

#include "tests/sim/jobs.h"
#include "tests/sim/restorers.h"

/* --- the queues --------------------------------------------------------------------------- */

static struct job *job_of(struct sim *s, const void *data, size_t len)
{
	uint32_t index;

	if (len != sizeof index) {
		sim_fail(s, "message", "a message of %zu bytes, which nobody has pushed", len);
	}
	memcpy(&index, data, sizeof index);
	if (index >= s->jobs->n_jobs) {
		sim_fail(s, "message", "message %u, which nobody has pushed", index);
	}
	return &s->jobs->jobs[index];
}

static unsigned index_of(const struct sim *s, const struct job *job)
{
	return (unsigned)(job - s->jobs->jobs);
}

unsigned jobs_index_of(struct sim *s, const struct core_message *m)
{
	return index_of(s, job_of(s, m->data, m->len));
}

/* Check that the messages of one producer are in its order, except those of abandoned pushes, and
 * that the messages of one push are side by side. */
static void check_place(struct sim *s, const struct job *job)
{
	unsigned index = index_of(s, job);

	for (unsigned i = index; i-- > 0;) {
		const struct job *before = &s->jobs->jobs[i];

		if (before->producer != job->producer || before->queue != job->queue ||
			before->id == 0 || (before->left && before->batch != job->batch)) {
			continue;
		}
		if (before->id > job->id) {
			sim_fail(s, "order", "job %u of producer %u is in front of job %u", index,
				job->producer, i);
		}
		break;
	}
	if (index > job->batch && s->jobs->jobs[index - 1].id == 0 && sim_has(s, WITH_DAMAGE)) {
		return; /* that one has come and gone while the most advanced node was unreadable */
	}
	if (index > job->batch && s->jobs->jobs[index - 1].id + 1 != job->id) {
		sim_fail(s, "batch", "job %u is not behind the one it was pushed with", index);
	}
}

static void check_home(struct sim *s, struct job *job, uint64_t queue)
{
	if (job->removed || (job->home != 0 && job->home != queue)) {
		sim_fail(s, "removed for good",
			"job %u is in queue %" PRIu64 " and was in queue %" PRIu64,
			index_of(s, job), queue, job->home);
	}
	job->home = queue;
}

static void seen_waiting(struct sim *s, struct job *job, uint64_t id)
{
	if (job->id == id) {
		return;
	}
	if (job->id != 0) {
		sim_fail(s, "pushed once",
			"job %u is in the store as %" PRIu64 " and was as %" PRIu64,
			index_of(s, job), id, job->id);
	}
	if (job->fate == FATE_REFUSED) {
		sim_fail(s, "refused", "job %u was refused and is in the store", index_of(s, job));
	}
	if (id <= job->after) {
		sim_fail(s, "order",
			"job %u is in front of one whose push was answered before this one began",
			index_of(s, job));
	}
	job->id = id;
	check_place(s, job);
}

/* The next push makes a removed queue again, which then has the default limit for a while. */
bool jobs_may_be_dead(const struct jobs *j, const struct job *job, uint32_t deliveries)
{
	uint32_t limit = j->queues[job->queue].attr.max_deliveries;

	return (limit != 0 && deliveries >= limit) ||
	       (j->moving && deliveries >= queue_settings[QUEUE_SETTING_MAX_DELIVERIES].otherwise);
}

static bool may_be_delivered(const struct jobs *j, const struct job *job, uint32_t deliveries)
{
	uint32_t limit = j->queues[job->queue].attr.max_deliveries;

	return limit == 0 || deliveries <= limit ||
	       (j->moving && deliveries <= queue_settings[QUEUE_SETTING_MAX_DELIVERIES].otherwise);
}

static void seen_dead(struct sim *s, struct job *job, const struct message *m)
{

	if (job->dead_id != 0 && job->dead_id != m->id) {
		sim_fail(
			s, "dead once", "job %u is among the dead letters twice", index_of(s, job));
	}
	if (!jobs_may_be_dead(s->jobs, job, m->deliveries)) {
		sim_fail(s, "dead letters", "job %u is dead after %u deliveries", index_of(s, job),
			m->deliveries);
	}
	job->dead_id = m->id;
}

/* Returns the first name whose write the log lacks, or VALUES_NAMES. */
static unsigned first_missing(const struct state *st, const struct value_write *writes)
{
	for (unsigned i = 0; i < VALUES_NAMES; i++) {
		const struct value *v = state_value(st, writes[i].file);

		if (v != NULL && value_version(v) < writes[i].version) {
			return i;
		}
	}
	return VALUES_NAMES;
}

static void check_inputs(struct sim *s, const struct state *st, const struct job *job)
{
	const unsigned name = first_missing(st, job->inputs);

	if (name < VALUES_NAMES) {
		sim_fail(s, "inputs",
			"job %u is there, and the log lacks an earlier write to value%u",
			index_of(s, job), name);
	}
}

static void look_at_queue(struct sim *s, const struct state *st, const struct queue *q)
{
	bool dead = queue_is_dead_letters(q);
	struct message m = {0};

	while (queue_message_from(q, m.id + 1, &m)) {
		struct job *job = job_of(s, store_bytes(s, st, &m), m.len);

		jobs_check_reason(s, index_of(s, job), q, &m);
		jobs_check_machines(s, index_of(s, job), q, &m);
		jobs_note_key(job, q, &m);
		if (dead) {
			jobs_check_unconfirmed(s, job);
			seen_dead(s, job, &m);
			continue;
		}
		check_home(s, job, q->of != NULL ? q->of->serial : q->serial);
		if (job->id == 0) {
			jobs_note_pause(s->jobs, job, q);
			check_inputs(s, st, job);
		}
		seen_waiting(s, job, queue_public_id(q, m.id));
		job->moved |= q->of != NULL || job->id != m.id;
		job->present = true;
		job->seen = s->jobs->looks;
	}
}

/* Check what the queue would tell the sender of a job that is gone. A job may have died, and
 * have been purged, between two looks. */
static void check_fate(struct sim *s, const struct queue *q, const struct job *job)
{
	const enum queue_fate fate = queue_fate_of(q, job->id);

	if ((fate == QUEUE_FATE_DONE && !job->acked) ||
		(fate == QUEUE_FATE_REMOVED && !job->erased && q->n_died == 0)) {
		sim_fail(s, "fate", "job %u wrongly counts as %s", index_of(s, job),
			fate == QUEUE_FATE_DONE ? "done" : "removed");
	}
}

/* The job's only ack has taken effect. */
static void check_results(struct sim *s, const struct state *st, const struct job *job)
{
	const unsigned name = first_missing(st, job->results);

	if (name < VALUES_NAMES) {
		sim_fail(s, "results",
			"job %u is done, and the log lacks a write of node %" PRIu64 " to value%u",
			index_of(s, job), job->acked_node, name);
	}
}

/* If the job has left its queue, check that it was acknowledged, is dead, or went with its
 * queue. */
static void check_gone(struct sim *s, const struct state *st, struct job *job)
{
	if (!job->present || job->seen == s->jobs->looks) {
		return;
	}
	job->present = false;
	job->gone_us = s->now_us;
	job->removed = job->erased ||
		       (s->jobs->n_removals > 0 && state_queue_of_serial(st, job->home) == NULL);
	if (!job->acked && job->dead_id == 0 && !job->removed &&
		!jobs_count_as_skipped(s->jobs, job)) {
		sim_fail(s, "nothing is lost", "job %u has gone, and nobody has acknowledged it",
			index_of(s, job));
	}
	if (job->dead_id == 0 && state_queue_of_serial(st, job->home) != NULL) {
		check_fate(s, state_queue_of_serial(st, job->home), job);
		jobs_check_has_result(s, state_queue_of_serial(st, job->home), index_of(s, job));
	}
	if (job->n_acks == 1 && job->dead_id == 0 && !job->removed && !sim_has(s, WITH_LOSSES)) {
		check_results(s, st, job);
	}
}

/* Remember when queues were removed: messages that came and went between two looks are not
 * missing. */
static void note_removals(struct jobs *j, const struct state *st)
{
	uint64_t n_removed = state_queues_created(st) - state_n_queues(st);

	if (n_removed > j->n_removed) {
		ASSERT(j->n_gaps < JOBS_REMOVALS_MAX);
		j->gaps[j->n_gaps++] = (struct job_gap){j->looked, state_index(st)};
	}
	j->n_removed = n_removed;
}

static bool is_in_a_gap(const struct jobs *j, uint64_t id)
{
	for (unsigned i = 0; i < j->n_gaps; i++) {
		if (id >> QUEUE_ID_SHIFT > j->gaps[i].above &&
			id >> QUEUE_ID_SHIFT <= j->gaps[i].to) {
			return true;
		}
	}
	return false;
}

/* Do the queues have other messages than at the last look? Ids only grow, so a queue with the same
 * newest id and depth has the same messages. */
static bool have_changed(struct jobs *j, const struct state *st)
{
	uint64_t now = 0;

	for (const struct queue *q = state_queues(st); q != NULL; q = q->next) {
		const uint64_t of[] = {q->serial, q->messages.depth, queue_last_id(q)};

		now = XXH3_64bits_withSeed(of, sizeof of, now);
	}
	if (now == j->look) {
		return false;
	}
	j->look = now;
	return true;
}

void jobs_look(struct sim_node *n)
{
	struct sim *s = n->sim;
	struct jobs *j = s->jobs;
	const struct state *st = node_state(n->node);

	j->newest = MAX(j->newest, state_index(st));
	if (state_index(st) <= j->looked || state_index(st) < j->unreadable) {
		return;
	}
	if (!chunkfile_is_readable(n)) {
		j->unreadable = s->store != NULL ? state_index(st) : 0;
		j->n_pauses = 0; /* they may end unseen */
		return;
	}
	note_removals(j, st);
	j->looked = state_index(st);
	if (!have_changed(j, st) && s->store == NULL) { /* a store may have lost bytes */
		jobs_look_at_pauses(j, st);
		return;
	}
	j->looks++;
	for (const struct queue *q = state_queues(st); q != NULL; q = q->next) {
		if (!restorers_have(st, q)) {
			look_at_queue(s, st, q);
			jobs_check_finished(s, q);
		}
	}
	for (unsigned i = j->oldest; i < j->n_jobs; i++) {
		check_gone(s, st, &j->jobs[i]);
	}
	jobs_look_at_pauses(j, st);
	jobs_check_keys(s);
	while (j->oldest < j->n_jobs && j->jobs[j->oldest].id != 0 && !j->jobs[j->oldest].present) {
		j->oldest++;
	}
}

/* --- answers to producers ----------------------------------------------------------------- */

static enum job_fate fate_of(enum status st)
{
	switch ((int)st) {
	case ST_OK:
		return FATE_ACKNOWLEDGED;
	case ST_CANCELLED:
	case ST_EXISTS:
	case ST_TOO_OLD:
	case ST_DAMAGED:
	case ST_STALE:
	case ST_FULL:
	case ST_NO_SPACE:
		return FATE_REFUSED;
	default:
		return FATE_UNKNOWN;
	}
}

void jobs_answered(struct sim_actor *a, enum status st, uint64_t id)
{
	struct sim *s = a->sim;

	if (st == ST_FULL) {
		jobs_found_full(a);
	} else if (st == ST_EXISTS) {
		jobs_check_duplicate(a, id);
	}
	for (unsigned i = 0; i < a->n; i++) {
		struct job *job = &s->jobs->jobs[a->first + i];

		job->fate = fate_of(st);
		job->answer = st == ST_OK ? id + i : 0;
		job->answered_us = s->now_us;
		s->jobs->newest_answer = MAX(s->jobs->newest_answer, job->answer);
		if (job->fate == FATE_REFUSED && job->id != 0) {
			sim_fail(s, "refused", "job %u is in the store, and was refused",
				a->first + i);
		}
		if (job->fate == FATE_ACKNOWLEDGED && job->id != 0 && job->id != id + i) {
			sim_fail(s, "id", "job %u has the id %" PRIu64 ", and %" PRIu64 " was said",
				a->first + i, job->id, id + i);
		}
	}
}

/* --- deliveries to consumers -------------------------------------------------------------- */

/* May the consumer's process rely on having the message now? As for locks: see holds.c. */
static bool relies_on(struct sim_actor *a, struct core_pop *const *pop)
{
	struct sim_node *n = &a->sim->nodes[a->node];
	struct core_message m;

	if (n->presence == SIM_PAUSED && node_clock_ms(n) >= node_lease_end(n->node)) {
		return false;
	}
	cluster_probe(n);
	return *pop != NULL && core_pop_message(node_core(n->node), *pop, &m);
}

static void check_delivery(
	struct sim_actor *a, struct job *job, unsigned index, const struct core_message *m)
{
	struct sim *s = a->sim;
	const struct job_queue *q = &s->jobs->queues[a->queue];

	if (job->queue != a->queue) {
		sim_fail(s, "queue", "job %u was pushed to another queue", index);
	}
	if (!may_be_delivered(s->jobs, job, m->deliveries)) {
		sim_fail(s, "max_deliveries", "job %u is delivered for the %uth time", index,
			m->deliveries);
	}
	if (job->home != 0 && job->home != a->serial) {
		sim_fail(s, "removed for good",
			"job %u of queue %" PRIu64 " is delivered from queue %" PRIu64, index,
			job->home, a->serial);
	}
	if (q->attr.timeout_ms != 0) {
		return; /* after the timeout, the queue delivers the message again on purpose */
	}
	/* A node that has not applied the removal of a queue may still deliver from it. */
	if (job->id != 0 && !job->present && !job->removed) {
		sim_fail(s, "delivered after the end",
			"job %u is given to consumer %u and has left the store", index, a->index);
	}
	if (m->deliveries < job->attempt) {
		sim_fail(s, "attempts", "job %u is delivered for the %uth time after the %uth",
			index, m->deliveries, job->attempt);
	}
	a->fresh = true;
}

unsigned jobs_delivered(struct sim_actor *a, const struct core_message *m)
{
	struct sim *s = a->sim;
	struct job *job = job_of(s, m->data, m->len);
	struct job_queue *q = &s->jobs->queues[a->queue];
	unsigned index = index_of(s, job);

	check_delivery(a, job, index, m);
	if (m->deliveries >= job->confirmed_attempt) { /* an earlier one may come late: J17 */
		jobs_check_unconfirmed(s, job);
	}
	jobs_check_first(a, job);
	jobs_check_time(a, job, m);
	jobs_check_key_is_free(a, job);
	if (q->newest_of != a->serial) {
		q->newest_of = a->serial;
		q->newest = q->newest_in_pause = 0;
	}
	/* Returned messages and frames that overtake others change the order. A worker in a pause
	 * passes a message whose delivery has failed, even if no consumer has seen that delivery.
	 */
	if (!job->delivered && q->sole && q->attr.timeout_ms == 0 && s->net.ordered &&
		m->id < MAX(q->newest, m->deliveries == 1 ? q->newest_in_pause : 0)) {
		sim_fail(s, "first in, first out",
			"job %u comes to its sole consumer behind a later one", index);
	}
	if (!job->delivered && a->only_new) {
		q->newest_in_pause = MAX(q->newest_in_pause, m->id);
	} else if (!job->delivered) {
		q->newest = MAX(q->newest, m->id);
	}
	job->delivered = true;
	job->attempt = m->deliveries;
	s->jobs->n_deliveries++;
	return index;
}

/* Does the consumer work on the job, perhaps while its node has no process? */
static bool works_on(struct sim_actor *a, unsigned job)
{
	const struct sim_node *n = &a->sim->nodes[a->node];

	if (a->produces || a->job != job) {
		return false;
	}
	if (a->kept != 0) {
		return !n->journal.lost && node_clock_ms(n) < n->journal.lease.end_ms;
	}
	return a->pop != NULL && !a->waits && cluster_runs(n) && relies_on(a, &a->pop);
}

const struct sim_actor *jobs_consumer_with(struct sim *s, unsigned job)
{
	for (unsigned i = 0; i < s->jobs->n_actors; i++) {
		if (works_on(&s->jobs->actors[i], job)) {
			return &s->jobs->actors[i];
		}
	}
	return NULL;
}

void jobs_check_kept(const struct sim_actor *a)
{
	const struct jobs *j = a->sim->jobs;
	const struct job *job = &j->jobs[a->job];

	if (a->pop == NULL && node_lease_end(a->sim->nodes[a->node].node) != 0 && job->present &&
		!job->erased && j->queues[a->queue].attr.timeout_ms == 0) {
		sim_fail(a->sim, "takeover",
			"node %" PRIu64 " has taken over without job %u of consumer %u", a->node,
			a->job, a->index);
	}
}

static void check_one_hand(struct sim_actor *a)
{
	struct sim *s = a->sim;
	unsigned job = a->job;

	for (unsigned i = 0; i < s->jobs->n_actors; i++) {
		struct sim_actor *other = &s->jobs->actors[i];

		if (other == a || !works_on(other, job)) {
			continue;
		}
		sim_fail(s, "one hand",
			"job %u is given to consumer %u on node %" PRIu64
			" and is in the hand of consumer %u on node %" PRIu64,
			job, a->index, a->node, other->index, other->node);
	}
}

/* The consumer's node may not have applied the removal of its message yet. */
static bool is_erased(struct sim_actor *a, const struct core_pop *pop)
{
	struct core_message m;

	return core_pop_message(node_core(a->sim->nodes[a->node].node), pop, &m) &&
	       a->sim->jobs->jobs[jobs_index_of(a->sim, &m)].erased;
}

/* Check that no other consumer has fetched an earlier message ahead: it may return that message,
 * which would then come too late. */
static void check_passes_nobody(struct sim_actor *a)
{
	struct sim *s = a->sim;
	uint64_t id = a->place;

	for (unsigned i = 0; i < s->jobs->n_actors * JOBS_AHEAD_MAX; i++) {
		struct sim_actor *other = &s->jobs->actors[i / JOBS_AHEAD_MAX];
		struct sim_ahead *ahead = &other->ahead[i % JOBS_AHEAD_MAX];

		if (other == a || other->serial != a->serial || ahead->pop == NULL ||
			ahead->id == 0 || ahead->id > id || !cluster_runs(&s->nodes[other->node]) ||
			!relies_on(other, &ahead->pop) || is_erased(other, ahead->pop)) {
			continue;
		}
		sim_fail(s, "nobody is passed",
			"job %u is given to consumer %u on node %" PRIu64
			", and consumer %u on node %" PRIu64 " has fetched an earlier one ahead",
			a->job, a->index, a->node, other->index, other->node);
	}
}

/* An acknowledgement gets into the log if its session lives. So the message must not be delivered
 * again. */
static void check_not_acked(struct sim_actor *a)
{
	struct sim *s = a->sim;
	const struct job *job = &s->jobs->jobs[a->job];
	struct sim_node *n = &s->nodes[job->acked_node];

	if (!job->acked || !cluster_runs(n) || n->life != job->acked_life) {
		return;
	}
	cluster_probe(n);
	if (cluster_runs(n) && n->life == job->acked_life &&
		node_session(n->node) == job->acked_session &&
		(n->presence != SIM_PAUSED || node_clock_ms(n) < node_lease_end(n->node))) {
		sim_fail(s, "delivered after the end",
			"job %u is given to consumer %u on node %" PRIu64 " and node %" PRIu64
			" is about to acknowledge it",
			a->job, a->index, a->node, job->acked_node);
	}
}

void jobs_acked(struct sim_actor *a)
{
	struct job *job = &a->sim->jobs->jobs[a->job];

	for (unsigned i = 0; a->sim->values != NULL && i < VALUES_NAMES; i++) {
		const struct value_write *last = &a->sim->values->last_writes[a->node][i];

		job->results[i] = last->at_us > a->has_us ? *last : (struct value_write){0};
	}
	job->n_acks++;
	job->acked = true;
	job->acked_node = a->node;
	job->acked_life = a->repeats ? 0 : a->sim->nodes[a->node].life;
	job->acked_session = node_session(a->sim->nodes[a->node].node);
}

void jobs_note_inputs(const struct sim_actor *a, struct job *job)
{
	if (a->sim->values != NULL) {
		memcpy(job->inputs, a->sim->values->last_closed[a->node], sizeof job->inputs);
	}
}

void jobs_forget_inputs(struct sim *s, uint64_t node)
{
	if (s->values != NULL) {
		memset(s->values->last_closed[node], 0, sizeof s->values->last_closed[node]);
	}
}

/* The jobs that are in flight on a node count as failed when it loses a write. */
void jobs_write_lost(void *node, uint64_t file)
{
	const struct sim_node *n = node;
	struct jobs *j = n->sim->jobs;

	jobs_forget_inputs(n->sim, n->id);
	for (unsigned i = 0; j != NULL && i < j->n_actors; i++) {
		struct sim_actor *a = &j->actors[i];

		if (a->node != n->id) {
			continue;
		}
		a->repeats = true;
		for (unsigned k = 0; k < JOBS_AHEAD_MAX; k++) {
			a->ahead[k].repeats = a->ahead[k].id != 0;
		}
	}
	for (unsigned i = j != NULL ? j->oldest : 0; j != NULL && i < j->n_jobs; i++) {
		j->jobs[i].acked_life = j->jobs[i].acked_node == n->id ? 0 : j->jobs[i].acked_life;
	}
}

void jobs_check_hands(struct sim_node *n)
{
	struct jobs *j = n->sim->jobs;

	for (unsigned i = 0; i < j->n_actors; i++) {
		struct sim_actor *a = &j->actors[i];

		if (a->node == n->id && a->fresh) {
			a->fresh = false;
			check_one_hand(a);
			roaming_check_delivery(a);
			check_passes_nobody(a);
			check_not_acked(a);
			jobs_check_pause(a);
		}
	}
}

/* --- the end ------------------------------------------------------------------------------ */

/* Check all jobs once the queues are empty. */
void jobs_check_end(struct sim *s)
{
	struct jobs *j = s->jobs;

	for (unsigned i = 0; i < j->n_jobs; i++) {
		struct job *job = &j->jobs[i];
		/* There is no look at a node that has damage. */
		const bool unseen =
			sim_has(s, WITH_DAMAGE) && (job->delivered || job->acked || job->erased);

		if (job->fate == FATE_ACKNOWLEDGED && job->id == 0 && job->dead_id == 0 &&
			!unseen && !is_in_a_gap(j, job->answer) && !jobs_count_as_skipped(j, job)) {
			sim_fail(s, "nothing is lost",
				"job %u was acknowledged, and never was there", i);
		}
		/* Failed deliveries count, too, even if the consumer did not see them. */
		if (job->id != 0 && !job->delivered && job->dead_id == 0 && !job->removed &&
			!jobs_count_as_skipped(j, job)) {
			sim_fail(s, "delivered", "job %u was never delivered", i);
		}
	}
}
