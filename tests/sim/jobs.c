/*
 * jobs.c - producers and consumers of queues, on all nodes: see jobs.h.
 *
 * A producer makes sure that its queue exists with the right attributes, and pushes one batch after
 * the other. A consumer asks for a message, and may interrupt the request. It keeps the message for
 * a while, and then acknowledges it, fails it or returns it. It may also fetch messages ahead, and
 * continues with them after an acknowledgement.
 *
 * In some seeds, queues are removed or renamed for a while. Producers then continue with the queue
 * that they know, or with a new one. Consumers look under both names.
 */
#include "tests/sim/jobs.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/receipt.h"
#include "core/cache/caches.h"

static struct core *actor_core(const struct sim_actor *a)
{
	return node_core(a->sim->nodes[a->node].node);
}

static struct job_queue *queue_of(const struct sim_actor *a)
{
	return &a->sim->jobs->queues[a->queue];
}

static struct core_name name(const char *text)
{
	return (struct core_name){text, strlen(text)};
}

static struct core_name name_of(const struct sim_actor *a)
{
	return name(queue_of(a)->name);
}

static void trace(const struct sim_actor *a, const char *what, uint64_t x, uint64_t y)
{
	SIM_TRACE(a->sim, a->node, "job", "actor=%u queue=%s %s %" PRIu64 " %" PRIu64, a->index,
		queue_of(a)->name, what, x, y);
	sim_hash_u64(a->sim, (uint64_t)a->index << 32 ^ x, y);
}

/* --- time --------------------------------------------------------------------------------- */

static void actor_wakes(struct sim *s, struct sim_event *e);

static void plan(struct sim_actor *a, uint64_t in_us)
{
	struct sim *s = a->sim;
	struct sim_event *e;

	a->plan++;
	if (cluster_runs(&s->nodes[a->node])) {
		e = sim_at(s, s->now_us + in_us, a->node, actor_wakes);
		e->a = a->index;
		e->b = a->plan;
	}
}

void jobs_go_on(struct sim_actor *a)
{
	struct jobs *j = a->sim->jobs;
	uint64_t most = j->ending ? 5 * SIM_MS : a->sim->profile.think_us;

	plan(a, rng_magnitude(&j->rng, 50, most));
}

/* --- producers ---------------------------------------------------------------------------- */

static void command_done(void *arg, enum status st, uint64_t result)
{
	struct sim_actor *a = arg;

	if (a->op == NULL) {
		return; /* the process has died with its node */
	}
	a->op = NULL;
	trace(a, status_name(st), result, a->n);
	if (a->n > 0) {
		jobs_answered(a, st, result);
		a->n = 0;
	}
	jobs_go_on(a);
}

static void push(struct sim_actor *a, uint64_t queue)
{
	struct jobs *j = a->sim->jobs;
	uint32_t words[JOBS_BATCH_MAX];
	struct core_bytes messages[JOBS_BATCH_MAX];
	struct core_push request = {
		.name = name_of(a), .messages = messages, .mode = 0600, .uid = a->index};

	a->n = (unsigned)rng_between(&j->rng, 1, JOBS_BATCH_MAX);
	if (j->n_jobs + a->n > JOBS_MAX) {
		a->n = 0;
		return;
	}
	a->first = j->n_jobs;
	a->oldest = j->oldest;
	a->asked_us = a->sim->now_us;
	for (unsigned i = 0; i < a->n; i++) {
		j->jobs[j->n_jobs] = (struct job){.producer = a->index,
			.queue = a->queue,
			.batch = a->first,
			.after = j->newest_answer,
			.needs_reason = state_format(node_state(a->sim->nodes[a->node].node)) >=
					WIRE_FORMAT_REASONS};
		jobs_note_inputs(a, &j->jobs[j->n_jobs]);
		words[i] = j->n_jobs++;
		messages[i] = (struct core_bytes){&words[i], sizeof words[i]};
	}
	request.n = a->n;
	request.wait = (a->first & 1) != 0;
	request.last = a->n == 1 && (a->first & 2) != 0; /* other pushes wait for room */
	request.queue = j->moving ? queue : 0;
	jobs_schedule_push(a, &request);
	roaming_key_push(a, &request);
	trace(a, "push", a->first, a->n);
	a->op = core_queue_push(actor_core(a), &request, command_done, a);
}

static bool is_as_wanted(const struct core_queue_attr *is, const struct core_queue_attr *wanted)
{
	return is->max_deliveries == wanted->max_deliveries &&
	       is->timeout_ms == wanted->timeout_ms && is->max_depth == wanted->max_depth &&
	       is->backoff_ms == wanted->backoff_ms && is->frees_keys == wanted->frees_keys &&
	       is->keep_results_ms == wanted->keep_results_ms && is->rate == wanted->rate;
}

/* Rename the queue, give it its first name again, or remove it. */
static void move_queue(struct sim_actor *a)
{
	struct jobs *j = a->sim->jobs;
	const struct job_queue *q = queue_of(a);
	uint64_t dice = rng_below(&j->moves, 4);
	const char *from = dice % 2 == 0 ? q->name : q->other_name;
	const char *to = dice % 2 == 0 ? q->other_name : q->name;

	if (dice >= 2) {
		a->op = core_queue_rename(actor_core(a), name(from), 0, name(to), command_done, a);
	} else if (j->n_removals < JOBS_REMOVALS_MAX) {
		j->n_removals++;
		a->op = core_queue_remove(actor_core(a), name(from), 0, command_done, a);
	} else {
		jobs_go_on(a);
	}
	trace(a, dice >= 2 ? "renames" : "removes", dice % 2, 0);
}

static void produce(struct sim_actor *a)
{
	struct core *c = actor_core(a);
	struct core_queue_info info;

	if (a->sim->jobs->moving && rng_permille(&a->sim->jobs->moves, 30)) {
		move_queue(a);
	} else if (!core_queue_find(c, name_of(a), &info)) {
		a->op = core_queue_create(
			c, name_of(a), &queue_of(a)->attr, false, command_done, a);
	} else if (!is_as_wanted(&info.attr, &queue_of(a)->attr)) {
		a->op = core_queue_set_attr(c, info.queue, &queue_of(a)->attr,
			CORE_QUEUE_SET_MAX_DELIVERIES | CORE_QUEUE_SET_TIMEOUT |
				CORE_QUEUE_SET_MAX_DEPTH |
				(queue_of(a)->attr.frees_keys ? CORE_QUEUE_SET_FREES_KEYS : 0) |
				(sim_has(a->sim, WITH_BATCHES)
						? CORE_QUEUE_SET_KEEP_RESULTS | CORE_QUEUE_SET_RATE
						: 0) |
				(queue_of(a)->attr.backoff_ms != 0
						? CORE_QUEUE_SET_BACKOFF |
							  CORE_QUEUE_SET_MAX_BACKOFF
						: 0),
			command_done, a);
	} else if ((a->op = jobs_meddle(a, &info, command_done)) != NULL) {
		trace(a, "meddles", info.queue, 0);
	} else if (jobs_purge(a, &info)) {
		trace(a, "purges", info.queue, a->purges_all);
	} else if (info.depth + info.delayed > JOBS_DEPTH_MAX) {
		jobs_go_on(a);
	} else {
		jobs_check_depth(a, &info);
		push(a, info.queue);
	}
	if (a->op != NULL && rng_permille(&a->sim->jobs->rng, 200)) {
		plan(a, rng_magnitude(&a->sim->jobs->rng, 50, 3000 * SIM_MS));
	}
}

/* Mark the jobs of an abandoned push: the next push may reach the store first. */
static void leave_push(struct sim_actor *a)
{
	for (unsigned i = 0; i < a->n; i++) {
		a->sim->jobs->jobs[a->first + i].left = a->sim->store != NULL;
	}
}

/* The producer's process is killed, or only interrupted. */
static void producer_loses_patience(struct sim_actor *a)
{
	struct core_queue_op *op = a->op;

	if (rng_permille(&a->sim->jobs->rng, 500)) {
		(void)core_queue_interrupt(actor_core(a), op); /* the answer comes now or later */
	} else {
		a->op = NULL;
		core_queue_forget(actor_core(a), op);
		leave_push(a);
		jobs_answered(a, ST_LOST, 0);
		a->n = 0;
		jobs_go_on(a);
	}
}

/* --- consumers ---------------------------------------------------------------------------- */

static void popped_ahead(void *arg, enum status st)
{
	struct sim_ahead *ahead = arg;
	struct core_message m;

	if (ahead->pop == NULL) {
		return;
	}
	if (st == ST_OK && core_pop_message(actor_core(ahead->actor), ahead->pop, &m)) {
		ahead->id = m.id;
		jobs_given(ahead->actor->sim->jobs, m.id);
		trace(ahead->actor, "is ahead", m.id, 0);
		if (ahead->actor->waits) { /* the request for the message before may be lost */
			plan(ahead->actor, 10 * SIM_MS);
		}
	} else if (st == ST_OK) {
		core_pop_return(actor_core(ahead->actor), TAKE(ahead->pop));
	} else {
		ahead->pop = NULL;
	}
}

static void fetch_ahead(struct sim_actor *a, uint64_t queue)
{
	unsigned n = (unsigned)rng_below(&a->sim->jobs->rng, JOBS_AHEAD_MAX + 1);

	for (unsigned i = 0; i < n; i++) {
		struct sim_ahead *ahead = &a->ahead[i];

		*ahead = (struct sim_ahead){.actor = a};
		ahead->pop = core_reader_pop(
			actor_core(a), queue, a->index + 1, CORE_POP_AHEAD, popped_ahead, ahead);
	}
}

/* Return the messages that were fetched ahead, the last one first. */
static void return_ahead(struct sim_actor *a)
{
	for (unsigned i = JOBS_AHEAD_MAX; i-- > 0;) {
		struct sim_ahead *ahead = &a->ahead[i];

		if (ahead->pop != NULL && ahead->id != 0) {
			core_pop_return(actor_core(a), TAKE(ahead->pop));
		} else if (ahead->pop != NULL) {
			core_pop_interrupt(actor_core(a), ahead->pop);
		}
	}
}

static void has_message(struct sim_actor *a, bool repeats);

/* Continue with a message that was fetched ahead. False: there is none. */
static bool take_from_ahead(struct sim_actor *a)
{
	for (unsigned i = 0; i < JOBS_AHEAD_MAX; i++) {
		if (a->ahead[i].pop == NULL) {
			continue;
		}
		if (a->ahead[i].id == 0) {
			break;
		}
		a->pop = TAKE(a->ahead[i].pop);
		if (rng_permille(&a->sim->jobs->rng, 500)) {
			core_pop_keep(actor_core(a), a->pop);
		}
		has_message(a, a->ahead[i].repeats);
		return true;
	}
	return_ahead(a);
	return false;
}

static void popped(void *arg, enum status st)
{
	struct sim_actor *a = arg;

	if (a->pop == NULL) {
		return;
	}
	a->waits = false;
	if (st != ST_OK) {
		a->pop = NULL;
		trace(a, status_name(st), 0, 0);
		if (st == ST_BUSY && !a->only_new) {
			jobs_found_none(a);
		}
		return_ahead(a);
		jobs_go_on(a);
		return;
	}
	has_message(a, false);
}

static void has_message(struct sim_actor *a, bool repeats)
{
	struct jobs *j = a->sim->jobs;
	struct core_message m;

	if (!core_pop_message(actor_core(a), a->pop, &m)) {
		core_pop_return(actor_core(a), TAKE(a->pop));
		trace(a, "vanished", 0, 0);
		return_ahead(a);
		jobs_go_on(a);
		return;
	}
	if (a->only_new && m.deliveries > 1) {
		sim_fail(a->sim, "only new", "a worker in a pause gets delivery %u", m.deliveries);
	}
	a->job = jobs_delivered(a, &m);
	a->only_new = false;
	a->place = m.id;
	a->has_us = a->sim->now_us;
	a->repeats = repeats;
	trace(a, "has", a->job, m.deliveries);
	plan(a, rng_magnitude(&j->rng, 50, j->ending ? 5 * SIM_MS : a->sim->profile.hold_us));
}

static enum core_pop_how how_to_ask(struct jobs *j)
{
	if (j->ending) {
		return CORE_POP_WAITS;
	}
	if (rng_permille(&j->rng, 300)) {
		return CORE_POP_AT_ONCE;
	}
	return rng_permille(&j->rng, 200) ? CORE_POP_POLLS : CORE_POP_WAITS;
}

/* Find the queue under one of its names, preferably one with messages. False: there is none. */
static bool find_queue(const struct sim_actor *a, struct core_queue_info *ret_info)
{
	struct core *c = actor_core(a);
	struct core_queue_info other;
	bool found = core_queue_find(c, name_of(a), ret_info);

	if (a->sim->jobs->moving && core_queue_find(c, name(queue_of(a)->other_name), &other) &&
		(!found || ret_info->depth == 0 ||
			(other.depth > 0 && rng_permille(&a->sim->jobs->moves, 500)))) {
		*ret_info = other;
		found = true;
	}
	return found;
}

static void consume(struct sim_actor *a)
{
	struct jobs *j = a->sim->jobs;
	struct core_queue_info info;
	enum core_pop_how how;

	if (!find_queue(a, &info)) {
		jobs_go_on(a);
		return;
	}
	jobs_resume(a, &info);
	a->serial = info.queue;
	a->asked_us = a->sim->now_us;
	a->waits = true;
	how = how_to_ask(j);
	a->pop = core_reader_pop(actor_core(a), info.queue, a->index + 1, how, popped, a);
	a->only_new = how == CORE_POP_AT_ONCE && info.to_retry > 0 && a->asked_us % 2 == 0;
	if (a->only_new) { /* as a worker in a pause */
		core_pop_only_new(a->pop);
	}
	a->for_lease = roaming_asks_for_lease(a);
	if (a->for_lease) {
		core_pop_for_lease(a->pop);
	} else if (!a->only_new) {
		fetch_ahead(a, info.queue);
	}
	if (!j->ending && rng_permille(&j->rng, 300)) {
		plan(a, rng_magnitude(&j->rng, 50, 3000 * SIM_MS));
	} else if (j->moving || queue_of(a)->pauses) {
		plan(a, 1000 * SIM_MS); /* look under the other name then, or for a pause */
	}
}

static void end_job(struct sim_actor *a)
{
	struct jobs *j = a->sim->jobs;
	struct core_pop *pop = TAKE(a->pop);
	const struct core_result result = jobs_result(a->sim, a->job);
	const uint64_t put_off_ms = jobs_put_off_ms(a->sim);
	struct core_message m;
	unsigned dice = j->ending ? 0 : (unsigned)rng_below(&j->rng, 100);

	a->fresh = false; /* the consumer gives up the job in the turn in which it came */
	if (dice >= 60) {
		return_ahead(a);
	}
	if (dice < 70) {
		if (core_pop_message(actor_core(a), pop, &m)) {
			jobs_acked(a);
		}
		trace(a, "acks", a->job, 0);
		if (!jobs_confirm(a, pop)) {
			core_pop_ack_with(actor_core(a), pop, &result);
		}
	} else if (dice < 88) {
		trace(a, "fails", a->job, 0);
		jobs_give_reason(a, pop, a->job);
		jobs_spare(a, pop);
		core_pop_fail(actor_core(a), pop, rng_permille(&j->rng, 300) ? 500 : 0);
	} else if (put_off_ms != 0) {
		trace(a, "puts off", a->job, put_off_ms);
		core_pop_put_off(actor_core(a), pop, put_off_ms);
	} else {
		trace(a, "returns", a->job, 0);
		core_pop_return(actor_core(a), pop);
	}
	if (!take_from_ahead(a)) {
		jobs_go_on(a);
	}
}

/* --- wake-ups ----------------------------------------------------------------------------- */

static void actor_acts(struct sim_actor *a)
{
	if (a->purge != NULL || a->batches) {
		return;
	}
	if (a->produces && a->op != NULL) {
		producer_loses_patience(a);
	} else if (a->produces) {
		if (!a->sim->jobs->ending) {
			produce(a);
		}
	} else if (a->pop == NULL) {
		consume(a);
	} else if (a->waits) {
		core_pop_interrupt(actor_core(a), a->pop);
	} else if (roaming_take_job(a)) {
		trace(a, "leases", a->job, 0);
		a->fresh = false;
		return_ahead(a);
		jobs_go_on(a);
	} else if (a->for_lease) {
		trace(a, "returns", a->job, 0);
		a->fresh = false;
		core_pop_return(actor_core(a), TAKE(a->pop));
		jobs_go_on(a);
	} else if (!jobs_take_batch(a)) {
		end_job(a);
	}
}

static void actor_wakes(struct sim *s, struct sim_event *e)
{
	struct sim_actor *a = &s->jobs->actors[e->a];

	if (a->plan == e->b && !node_is_closed(&s->nodes[a->node])) {
		actor_acts(a);
	}
}

/* --- start and end ------------------------------------------------------------------------ */

static void draw_queues(struct jobs *j)
{
	static const uint32_t limits[] = {0, 2, 5};

	j->n_queues = (unsigned)rng_between(&j->rng, 1, JOBS_QUEUES_MAX);
	for (unsigned i = 0; i < j->n_queues; i++) {
		struct job_queue *q = &j->queues[i];

		(void)snprintf(q->name, sizeof q->name, "queue%u", i);
		(void)snprintf(q->other_name, sizeof q->other_name, "other%u", i);
		q->attr.max_deliveries = limits[rng_below(&j->rng, ARRAY_SIZE(limits))];
		q->attr.max_depth = rng_permille(&j->rng, 300) ? rng_between(&j->rng, 1, 20) : 0;
		q->attr.timeout_ms =
			rng_permille(&j->rng, 200) ? rng_magnitude(&j->rng, 50, 2000) : 0;
		q->sole = rng_permille(&j->rng, 400);
	}
}

void jobs_start(struct sim *s)
{
	if (!sim_has(s, WITH_QUEUES)) {
		return;
	}
	s->jobs = xcalloc(1, sizeof *s->jobs);
	s->jobs->rng.state = s->options.seed * 3 + 1;
	s->jobs->moves = (struct rng){s->options.seed * 7 + 5};
	s->jobs->moving = rng_permille(&s->jobs->moves, 500);
	draw_queues(s->jobs);
	jobs_schedule_start(s);
	jobs_fates_start(s);
	jobs_batches_start(s);
	roaming_start(s);
}

void jobs_free(struct sim *s)
{
	if (s->jobs != NULL) {
		for (unsigned i = 0; i < s->jobs->n_actors; i++) {
			free(s->jobs->actors[i].batch);
		}
		roaming_free(s);
		free(s->jobs->given);
		free(TAKE(s->jobs));
	}
}

static struct sim_actor *actor_new(struct sim *s, uint64_t node, bool produces, unsigned queue)
{
	struct jobs *j = s->jobs;
	struct sim_actor *a = &j->actors[j->n_actors];

	ASSERT(j->n_actors < JOBS_ACTORS_MAX);
	*a = (struct sim_actor){.sim = s,
		.index = j->n_actors++,
		.node = node,
		.produces = produces,
		.queue = queue};
	return a;
}

/* One of the queue's consumers. NULL: the queue has none. */
static struct sim_actor *consumer_of(struct jobs *j, unsigned queue)
{
	for (unsigned i = 0; i < j->n_actors; i++) {
		if (!j->actors[i].produces && j->actors[i].queue == queue) {
			return &j->actors[i];
		}
	}
	return NULL;
}

static void people_node(struct sim_node *n)
{
	struct jobs *j = n->sim->jobs;

	for (unsigned i = 0; i < 4 && j->n_actors < JOBS_ACTORS_MAX - JOBS_QUEUES_MAX; i++) {
		bool produces = rng_permille(&j->rng, 400);
		unsigned queue = (unsigned)rng_below(&j->rng, j->n_queues);

		if (produces || !j->queues[queue].sole || consumer_of(j, queue) == NULL) {
			(void)actor_new(n->sim, n->id, produces, queue);
		}
	}
}

void jobs_node_up(struct sim_node *n)
{
	struct jobs *j = n->sim->jobs;

	if (j == NULL) {
		return;
	}
	roaming_node_up(n);
	if (n->life == 1) {
		people_node(n);
	}
	for (unsigned i = 0; i < j->n_actors; i++) {
		if (j->actors[i].node == n->id) {
			j->actors[i].up_us = n->sim->now_us;
			jobs_go_on(&j->actors[i]);
		}
	}
}

void jobs_node_gone(struct sim *s, uint64_t node, bool mount_stays)
{
	struct jobs *j = s->jobs;

	jobs_forget_inputs(s, node);
	roaming_node_gone(s, node);
	if (j != NULL && j->skipping == node) {
		j->skipping = 0;
	}
	for (unsigned i = 0; j != NULL && i < j->n_actors; i++) {
		struct sim_actor *a = &j->actors[i];
		struct core_message m;

		if (a->node != node) {
			continue;
		}
		if (!mount_stays || a->for_lease) {
			a->kept = 0;
		} else if (a->pop != NULL && !a->waits &&
			   core_pop_message(actor_core(a), a->pop, &m)) {
			a->kept = m.deliveries;
			a->repeats |= caches_dirty(s->nodes[node].node);
		}
		if (a->n > 0) {
			jobs_answered(a, ST_LOST, 0);
		}
		if (a->purge != NULL) {
			core_purge_forget(TAKE(a->purge));
		}
		a->batches = false;
		a->op = NULL;
		a->n = 0;
		a->pop = NULL;
		memset(a->ahead, 0, sizeof a->ahead);
		a->waits = false;
		a->plan++;
	}
}

void jobs_taken_over(struct sim_node *n)
{
	struct jobs *j = n->sim->jobs;

	for (unsigned i = 0; j != NULL && i < j->n_actors; i++) {
		struct sim_actor *a = &j->actors[i];

		if (a->node != n->id || a->kept == 0) {
			continue;
		}
		a->pop = core_pop_inherited(actor_core(a), a->place, a->kept);
		a->kept = 0;
		trace(a, a->pop != NULL ? "keeps" : "has lost", a->job, 0);
		jobs_check_kept(a);
	}
}

void jobs_turn(struct sim_node *n)
{
	if (n->sim->jobs != NULL && n->node != NULL && !n->sim->planting) {
		if (!n->options.client) {
			jobs_look(n);
			jobs_given_to_clients(n);
			jobs_check_rates(n);
		}
		jobs_check_hands(n);
		roaming_turn(n);
	}
}

/* --- the end ------------------------------------------------------------------------------ */

void jobs_stop(struct sim *s)
{
	if (s->jobs == NULL) {
		return;
	}
	s->jobs->ending = true;
	for (unsigned i = 0; i < s->jobs->n_actors; i++) {
		struct sim_actor *a = &s->jobs->actors[i];

		if (a->op == NULL && (a->pop == NULL || !a->waits)) {
			jobs_go_on(a);
		}
	}
}

static bool is_attended(const struct sim *s, unsigned queue)
{
	for (unsigned i = 0; i < s->jobs->n_actors; i++) {
		const struct sim_actor *a = &s->jobs->actors[i];

		if (!a->produces && a->queue == queue && s->nodes[a->node].presence != SIM_ABSENT) {
			return true;
		}
	}
	return false;
}

/* Consumers end when their nodes leave the cluster. If a queue has none left, move one to the
 * leader. */
static void attend(struct sim *s)
{
	const struct sim_node *leader = cluster_leader(s);
	struct sim_actor *a;

	for (unsigned i = 0; i < s->jobs->n_queues && leader != NULL; i++) {
		if (is_attended(s, i) || leader->presence != SIM_UP) {
			continue;
		}
		a = consumer_of(s->jobs, i);
		if (a == NULL) {
			a = actor_new(s, leader->id, false, i);
		}
		a->node = leader->id;
		jobs_go_on(a);
	}
}

static bool is_empty(struct sim *s, const char *name)
{
	const struct queue *q =
		state_queue(node_state(cluster_leader(s)->node), name, strlen(name));

	return q == NULL || queue_load(q) == 0;
}

unsigned jobs_open_pushes(const struct sim *s)
{
	unsigned n = 0;

	for (unsigned i = 0; s->jobs != NULL && i < s->jobs->n_actors; i++) {
		n += s->jobs->actors[i].op != NULL;
	}
	return n;
}

bool jobs_are_done(struct sim *s, char *why, size_t size)
{
	struct jobs *j = s->jobs;

	if (j == NULL) {
		return true;
	}
	attend(s);
	for (unsigned i = 0; i < j->n_actors; i++) {
		if (j->actors[i].op != NULL || j->actors[i].purge != NULL) {
			(void)snprintf(why, size, "producer %u has no answer", i);
			return false;
		}
	}
	for (unsigned i = 0; i < j->n_queues; i++) {
		if (!is_empty(s, j->queues[i].name) || !is_empty(s, j->queues[i].other_name)) {
			(void)snprintf(why, size, "%s is not empty", j->queues[i].name);
			return false;
		}
	}
	jobs_check_end(s);
	return true;
}
