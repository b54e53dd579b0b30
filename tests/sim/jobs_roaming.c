/*
 * jobs_roaming.c - clients behind one address, each of whose requests reaches another server: see
 * jobs.h. Only runs with WITH_ROAMING have them.
 *
 * A roaming worker keeps a lease of the cluster. A consumer may give its job to that lease; the
 * worker then renews, acknowledges, fails or returns the job at any server, or falls silent. A
 * worker without a job also repeats pushes that have a key, and asks for the jobs of consumers.
 */
#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#include "include/coordfs/lease.h"
#include "include/coordfs/receipt.h"
#include "core/base/base.h"
#include "core/state/leases/cluster_lease.h"
#include "tests/sim/jobs.h"

#define WORKERS 3
#define KEY_SLACK_US (1000 * SIM_MS * 1800) /* half of the time for which a key is kept */

struct roamer {
	struct sim *sim;
	unsigned index;
	unsigned n_leases;
	struct core_lease_ref ref;
	uint64_t lease;   /* 0: it is not made yet */
	uint64_t sure_us; /* until when the lease is certain */
	enum {
		ROAMER_IDLE,
		ROAMER_TAKES,
		ROAMER_WORKS,
	} step;
	uint64_t round; /* answers to the calls of earlier rounds are ignored */
	/* From ROAMER_TAKES on. */
	unsigned job;
	uint64_t queue; /* its serial */
	uint64_t public_id;
	uint32_t attempt;
	uint64_t node; /* of the pop */
	bool confirmed;
	bool ends;         /* it has asked for the end of the delivery */
	uint64_t fresh_at; /* the node whose turn has confirmed the job; 0: none */
};

/* A request at one node. It is kept to the end, as it may be answered at any time. */
struct call {
	struct roamer *of;
	uint64_t round;
	uint64_t node; /* 0: its process has ended */
	uint64_t sent_us;
	uint64_t id;
	char reason[32];
	struct core_receipt receipt;
	struct core_receipt_result result;
	/* Of a question for a consumer's job. */
	const struct sim_actor *consumer;
	uint64_t has_us;
	uint32_t life;
	struct call *next;
};

struct roaming {
	struct rng rng;
	struct roamer workers[WORKERS];
	struct call *calls; /* owned */
};

static struct rng *dice(const struct sim *s)
{
	return &s->jobs->roaming->rng;
}

static struct core *core_at(const struct sim *s, uint64_t node)
{
	return node_core(s->nodes[node].node);
}

static struct job *job_of(const struct roamer *w)
{
	return &w->sim->jobs->jobs[w->job];
}

static struct core_name queue_name(const struct sim *s, const struct job *job)
{
	const char *name = s->jobs->queues[job->queue].name;

	return (struct core_name){name, strlen(name)};
}

static void trace(const struct call *c, const char *what, enum status st)
{
	SIM_TRACE(c->of->sim, c->node, "roamer", "worker=%u job=%u %s %s", c->of->index, c->of->job,
		what, status_name(st));
	sim_hash_u64(c->of->sim, c->of->index, st);
}

static struct call *call_new(struct roamer *w, uint64_t node)
{
	struct call *c = xcalloc(1, sizeof *c);

	*c = (struct call){.of = w, .round = w->round, .node = node, .sent_us = w->sim->now_us};
	LL_PREPEND(w->sim->jobs->roaming->calls, c);
	return c;
}

static bool is_awaited(const struct call *c)
{
	return c->node != 0 && c->round == c->of->round;
}

/* --- rounds --------------------------------------------------------------------------------- */

static void wake(struct sim *s, struct sim_event *e);

/* Begin another round after this time. */
static void plan(struct roamer *w, uint64_t in_us)
{
	struct sim_event *e = sim_at(w->sim, w->sim->now_us + in_us, 0, wake);

	e->a = w->index;
	e->b = w->round;
}

static void go_on(struct roamer *w)
{
	w->round++;
	plan(w, rng_magnitude(dice(w->sim), 5 * SIM_MS, w->ref.ttl_ms * SIM_MS / 3));
}

/* The former lease ends by itself, with whatever it may have. */
static void begin_anew(struct roamer *w)
{
	w->ref = (struct core_lease_ref){
		.owner = "uid:7", .ttl_ms = (uint32_t)rng_magnitude(dice(w->sim), 300, 6000)};
	(void)snprintf(w->ref.id, sizeof w->ref.id, "roamer%u-%u", w->index, w->n_leases++);
	w->lease = w->sure_us = 0;
	w->step = ROAMER_IDLE;
	go_on(w);
}

/* --- a job under the lease ------------------------------------------------------------------ */

/* Does only the end of the lease, or the worker itself, end the delivery? */
static bool keeps_job(const struct roamer *w)
{
	const struct jobs *j = w->sim->jobs;

	return w->step == ROAMER_WORKS && w->confirmed && !w->ends && !job_of(w)->erased &&
	       j->queues[job_of(w)->queue].attr.timeout_ms == 0;
}

static bool relies_on_job(const struct roamer *w)
{
	return keeps_job(w) && w->sim->now_us < w->sure_us;
}

static void confirm(struct roamer *w, uint64_t node)
{
	w->confirmed = true;
	w->fresh_at = node;
}

static void taken(void *arg, enum status st)
{
	struct call *c = arg;
	struct roamer *w = c->of;

	if (!is_awaited(c)) {
		return;
	}
	trace(c, "takes", st);
	if (st != ST_OK) {
		begin_anew(w);
		return;
	}
	w->step = ROAMER_WORKS;
	if (w->confirmed) {
		confirm(w, c->node);
	}
	go_on(w);
}

bool roaming_asks_for_lease(const struct sim_actor *a)
{
	const struct sim *s = a->sim;

	return s->jobs->roaming != NULL && !s->jobs->ending && !s->nodes[a->node].options.client &&
	       rng_permille(dice(s), 300);
}

bool roaming_take_job(struct sim_actor *a)
{
	struct sim *s = a->sim;
	struct core *core = core_at(s, a->node);
	struct core_message m;
	struct roamer *w;

	if (s->jobs->roaming == NULL || s->jobs->ending || s->nodes[a->node].options.client) {
		return false;
	}
	w = &s->jobs->roaming->workers[rng_below(dice(s), WORKERS)];
	if (w->step != ROAMER_IDLE || w->lease == 0 || !core_pop_message(core, a->pop, &m)) {
		return false;
	}
	w->step = ROAMER_TAKES;
	w->job = a->job;
	w->queue = a->serial;
	w->public_id = m.public_id;
	w->attempt = m.deliveries;
	w->node = a->node;
	w->confirmed = rng_permille(dice(s), 500);
	w->ends = false;
	w->round++;
	plan(w, 3000 * SIM_MS);
	core_pop_keep(core, a->pop);
	(void)core_pop_to_lease(core, TAKE(a->pop),
		&(struct core_lease_take){w->lease, w->confirmed ? 0 : w->ref.ttl_ms,
			queue_name(s, job_of(w)), {{w->queue}, 1}},
		taken, call_new(w, a->node));
	return true;
}

static void check_kept(const struct call *c)
{
	const struct roamer *w = c->of;
	struct sim *s = w->sim;
	const struct state *st = node_state(s->nodes[c->node].node);

	if (keeps_job(w) && state_lease(st, w->lease) != NULL &&
		state_queue_of_serial(st, w->queue) != NULL && !sim_has(s, WITH_LOSSES)) {
		sim_fail(s, "leased", "node %" PRIu64 " does not know that a lease has job %u",
			c->node, w->job);
	}
}

static void answered(void *arg, enum status st, uint64_t result)
{
	struct call *c = arg;
	struct roamer *w = c->of;

	if (!is_awaited(c)) {
		return;
	}
	trace(c, core_receipt_found(&c->result, 0) ? "has" : "lacks", st);
	if (st == ST_OK && !core_receipt_found(&c->result, 0)) {
		check_kept(c);
		w->step = ROAMER_IDLE;
	} else if (st == ST_OK && c->receipt.verb != CORE_RECEIPT_RENEW) {
		w->step = ROAMER_IDLE;
	} else if (st == ST_OK) {
		confirm(w, c->node);
	}
	go_on(w);
}

static enum core_receipt_verb draw_verb(const struct sim *s)
{
	static const unsigned weights[] = {[CORE_RECEIPT_RENEW] = 12,
		[CORE_RECEIPT_ACK] = 4,
		[CORE_RECEIPT_FAIL] = 2,
		[CORE_RECEIPT_RETURN] = 2};

	return s->jobs->ending ? CORE_RECEIPT_ACK
			       : (enum core_receipt_verb)rng_weighted(
					 dice(s), weights, ARRAY_SIZE(weights));
}

static void send_receipt(struct call *c)
{
	struct roamer *w = c->of;
	struct job *job = job_of(w);
	const struct core_bytes reason = {
		c->reason, (size_t)snprintf(c->reason, sizeof c->reason, "job %u, %" PRIu32, w->job,
				   w->attempt)};

	c->id = w->public_id;
	c->receipt = (struct core_receipt){draw_verb(w->sim), queue_name(w->sim, job), &c->id, 1,
		w->attempt, .reason = reason, .output = reason};
	c->receipt.result = jobs_result(w->sim, w->job);
	if (c->receipt.verb == CORE_RECEIPT_RETURN) {
		c->receipt.delay_ms = jobs_put_off_ms(w->sim);
	}
	c->receipt.avoid = rng_permille(dice(w->sim), 300);
	job->avoided |= c->receipt.avoid ? UINT64_C(1) << w->node % 64 : 0;
	if (core_lease_receipt(core_at(w->sim, c->node), w->lease, &c->receipt, &c->result,
		    answered, c) == NULL) {
		answered(c, ST_OK, 0);
		return;
	}
	w->ends |= c->receipt.verb != CORE_RECEIPT_RENEW;
	if (c->receipt.verb == CORE_RECEIPT_ACK) {
		job->acked = true;
		job->n_acks += 2; /* the results of the job are not checked */
		job->acked_node = c->node;
		job->acked_life = 0;
	}
}

static void renewed(void *arg, enum status st, const struct core_lease *lease,
	const struct core_lease_lock *lock)
{
	struct call *c = arg;
	struct roamer *w = c->of;

	if (!is_awaited(c)) {
		return;
	}
	trace(c, "renews", st);
	/* A first request that was given up may make the lease again after it has ended. */
	if (st == ST_NOT_FOUND || (st == ST_OK && w->lease != 0 && lease->serial != w->lease)) {
		begin_anew(w);
	} else if (st != ST_OK) {
		go_on(w);
	} else {
		w->lease = lease->serial;
		w->sure_us = MAX(w->sure_us, c->sent_us + lease->sure_ms * SIM_MS);
		if (w->step == ROAMER_WORKS) {
			send_receipt(c);
		} else {
			go_on(w);
		}
	}
}

void roaming_check_delivery(const struct sim_actor *a)
{
	const struct roaming *r = a->sim->jobs->roaming;

	for (unsigned i = 0; r != NULL && i < WORKERS; i++) {
		if (r->workers[i].job == a->job && relies_on_job(&r->workers[i])) {
			sim_fail(a->sim, "one hand",
				"job %u is given to consumer %u and is in flight under a lease",
				a->job, a->index);
		}
	}
}

void roaming_turn(struct sim_node *n)
{
	struct roaming *r = n->sim->jobs->roaming;

	for (unsigned i = 0; r != NULL && i < WORKERS; i++) {
		struct roamer *w = &r->workers[i];

		if (w->fresh_at != n->id) {
			continue;
		}
		w->fresh_at = 0;
		if (relies_on_job(w) && jobs_consumer_with(n->sim, w->job) != NULL) {
			sim_fail(n->sim, "one hand", "a lease has got job %u, which a consumer has",
				w->job);
		}
	}
}

/* --- repeated pushes ------------------------------------------------------------------------ */

void roaming_key_push(struct sim_actor *a, struct core_push *push)
{
	struct sim *s = a->sim;

	if (s->jobs->roaming != NULL && !s->nodes[a->node].options.client &&
		rng_permille(dice(s), 500)) {
		s->jobs->jobs[a->first].once = true;
		push->once = push->messages[0];
	}
}

static void pushed_again(void *arg, enum status st, uint64_t id)
{
	const struct call *c = arg;

	if (c->node != 0 && (st == ST_OK || st == ST_BUSY || (st == ST_EXISTS && id != c->id))) {
		sim_fail(c->of->sim, "pushed once",
			"the push of message %" PRIu64 " is repeated, and gets %s %" PRIu64, c->id,
			status_name(st), id);
	}
}

/* Keys go early if the clocks are set forward while all servers are stopped. Only a node with a
 * lease has shown whether that has happened. It is the same if a server with a wrong clock is left
 * alone before its first lease, while its push waits. */
static bool keys_are_kept(const struct sim *s, uint64_t node)
{
	const bool may_be_wrong = s->wall_clocks.misled || s->nodes[node].wall.wrong_ms != 0;

	return wall_clocks_slack_us(s) <= KEY_SLACK_US &&
	       (!may_be_wrong || node_lives(s->nodes[node].node));
}

static void push_again(struct roamer *w, uint64_t node)
{
	const struct jobs *j = w->sim->jobs;
	const unsigned first = (unsigned)rng_below(dice(w->sim), j->n_jobs);
	const struct job *job = &j->jobs[first];
	uint32_t words[JOBS_BATCH_MAX];
	struct core_bytes messages[JOBS_BATCH_MAX];
	struct core_push push = {.name = queue_name(w->sim, job), .messages = messages};
	struct call *c;

	if (j->moving) {
		return; /* the key may end with its queue */
	}
	if (!job->once || job->fate != FATE_ACKNOWLEDGED || !keys_are_kept(w->sim, node)) {
		return;
	}
	for (; first + push.n < j->n_jobs && job[push.n].batch == first; push.n++) {
		words[push.n] = first + (unsigned)push.n;
		messages[push.n] = (struct core_bytes){&words[push.n], sizeof *words};
	}
	push.once = (struct core_bytes){words, sizeof *words};
	c = call_new(w, node);
	c->id = job->answer;
	(void)core_queue_push(core_at(w->sim, node), &push, pushed_again, c);
}

/* --- receipts for the jobs of consumers ----------------------------------------------------- */

static bool has_in_flight(const struct sim_actor *a, uint64_t *ret_public_id)
{
	struct core_message m;

	if (a->produces || a->pop == NULL || a->waits ||
		!core_pop_message(core_at(a->sim, a->node), a->pop, &m)) {
		return false;
	}
	*ret_public_id = m.public_id;
	return true;
}

/* core_receipt_handler */
static void find_job(
	void *node, const struct core_receipt *receipt, struct core_receipt_result *result)
{
	const struct sim_node *n = node;
	const struct jobs *j = n->sim->jobs;
	uint64_t id;

	for (unsigned i = 0; i < j->n_actors; i++) {
		if (j->actors[i].node == n->id && has_in_flight(&j->actors[i], &id) &&
			id == receipt->ids[0]) {
			core_receipt_set_found(result, 0);
		}
	}
}

static void forwarded(void *arg, enum status st)
{
	const struct call *c = arg;
	const struct sim_actor *a = c->consumer;
	const struct sim_node *n = &a->sim->nodes[a->node];
	uint64_t id;

	if (c->node == 0) {
		return;
	}
	trace(c, core_receipt_found(&c->result, 0) ? "finds" : "misses", st);
	if (st == ST_OK && !core_receipt_found(&c->result, 0) && a->has_us == c->has_us &&
		n->life == c->life && cluster_runs(n) && has_in_flight(a, &id) &&
		node_clock_ms(n) < node_lease_end(n->node)) {
		sim_fail(a->sim, "receipt",
			"node %" PRIu64 " does not find job %u at node %" PRIu64, c->node, a->job,
			a->node);
	}
}

static void ask_for_job(struct roamer *w, uint64_t node)
{
	struct sim *s = w->sim;
	const struct sim_actor *a = &s->jobs->actors[rng_below(dice(s), s->jobs->n_actors)];
	struct call *c;
	uint64_t id;

	if (a->node == node || s->nodes[a->node].options.client || !has_in_flight(a, &id) ||
		raft_config_find(node_members(s->nodes[node].node), a->node) == NULL) {
		return;
	}
	c = call_new(w, node);
	c->id = id;
	c->consumer = a;
	c->has_us = a->has_us;
	c->life = s->nodes[a->node].life;
	c->receipt = (struct core_receipt){
		CORE_RECEIPT_RENEW, queue_name(s, &s->jobs->jobs[a->job]), &c->id, 1};
	(void)core_receipt_forward(core_at(s, node), rng_permille(dice(s), 500) ? a->node : 0,
		&c->receipt, &c->result, forwarded, c);
}

/* --- requests ------------------------------------------------------------------------------- */

static void ask(struct sim *s, struct sim_event *e)
{
	struct roamer *w = &s->jobs->roaming->workers[e->a];

	if (w->round != e->b || node_is_closed(&s->nodes[e->node])) {
		return;
	}
	if (w->step == ROAMER_IDLE && s->jobs->n_jobs > 0 && !s->jobs->ending) {
		push_again(w, e->node);
		ask_for_job(w, e->node);
	}
	(void)core_lease_renew(
		core_at(s, e->node), &w->ref, w->lease == 0, renewed, call_new(w, e->node));
}

/* Also gives up a request that has no answer. */
static void wake(struct sim *s, struct sim_event *e)
{
	struct roamer *w = &s->jobs->roaming->workers[e->a];
	const struct sim_node *n;

	if (w->round != e->b || (s->jobs->ending && w->step == ROAMER_IDLE)) {
		return;
	}
	if (w->step == ROAMER_TAKES || (w->step == ROAMER_WORKS && rng_permille(dice(s), 30))) {
		begin_anew(w);
		return;
	}
	n = &s->nodes[rng_between(dice(s), 1, s->next_id - 1)];
	w->round++;
	if (!cluster_runs(n) || n->options.client) {
		plan(w, 5 * SIM_MS);
		return;
	}
	plan(w, w->ref.ttl_ms * SIM_MS / 4);
	e = sim_at(s, s->now_us, n->id, ask);
	e->a = w->index;
	e->b = w->round;
}

void roaming_start(struct sim *s)
{
	struct roaming *r;

	if (!sim_has(s, WITH_ROAMING)) {
		return;
	}
	r = s->jobs->roaming = xcalloc(1, sizeof *r);
	r->rng = (struct rng){s->options.seed * 17 + 11};
	for (unsigned i = 0; i < WORKERS; i++) {
		r->workers[i] = (struct roamer){.sim = s, .index = i};
		begin_anew(&r->workers[i]);
	}
}

void roaming_free(struct sim *s)
{
	struct roaming *r = TAKE(s->jobs->roaming);

	if (r != NULL) {
		LIST_FREE(r->calls);
		free(r);
	}
}

void roaming_node_up(struct sim_node *n)
{
	if (n->sim->jobs->roaming != NULL) {
		core_receipts_listen(node_core(n->node), find_job, n);
	}
}

void roaming_node_gone(struct sim *s, uint64_t node)
{
	struct call *c;

	LL_FOREACH (
		s->jobs != NULL && s->jobs->roaming != NULL ? s->jobs->roaming->calls : NULL, c) {
		c->node = c->node == node ? 0 : c->node;
	}
}
