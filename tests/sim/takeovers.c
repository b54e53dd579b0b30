/*
 * takeovers.c - processes that go on under the mount of their predecessor.
 *
 *    drained or killed --> its clients keep their locks --started in time--> the successor takes
 * over
 *                                   \--the lease ends--> the guard signals them, and the mount ends
 *
 * Clients that were asking ask again when the successor has the session, and consumers keep their
 * jobs. All other users of the node end with the predecessor. Sometimes the guard is killed too,
 * and the mount dies.
 */
#include "tests/sim/jobs.h"
#include "tests/sim/sim.h"
#include "tests/sim/values.h"

#include <inttypes.h>

#include "core/node/internal.h"
#include "tests/sim/tours.h"

#define DRAIN_POLL_US (2 * SIM_MS)
#define DRAIN_POLLS 500 /* then the process is killed */

/* Only the answer to a keep-alive extends a lease; the only voter answers itself. Until a process
 * has one, neither it nor its journal may believe in a longer lease than its predecessor had, and
 * the process must not let the predecessor's holders wait for a takeover beyond that lease. */
static void check_inherited_lease(struct sim_node *n)
{
	bool undecided = node_is_taking_over(n->node);
	bool renewed = n->node->lease.heard_ms > n->started_ms;
	uint64_t end_ms = undecided ? node_clock_ms(n) + 1 : node_lease_end(n->node);

	end_ms = MAX(end_ms, n->journal.lease.end_ms);
	if (n->node->lease.own->answered == 0 && !renewed && end_ms > n->inherited_lease_ms) {
		sim_fail(n->sim, "inherited lease",
			"node %" PRIu64 " relies on a lease until %" PRIu64
			", and its predecessor's ends at %" PRIu64,
			n->id, end_ms, n->inherited_lease_ms);
	}
	if (!undecided) {
		n->lease_end_ms = node_lease_end(n->node);
	} else if (renewed) {
		n->lease_end_ms = n->journal.lease.end_ms;
	}
}

/* A successor with a shorter TTL must not shorten the leader's timer under the inherited lease. */
static void check_session(const struct sim_node *n, const struct session *s)
{
	const struct journal_lease *l = &n->journal.lease;
	uint64_t rest_ms = l->end_ms - node_clock_ms(n);

	if (s == NULL || s->ttl_ms < rest_ms) {
		sim_fail(n->sim, "lease",
			"node %" PRIu64 " has %" PRIu64 " ms of a lease, but session %" PRIu64
			" %s",
			n->id, rest_ms, l->session, s == NULL ? "has ended" : "has a shorter TTL");
	}
}

/* The cluster must not end a session while any process of its node, living or not, has a lease. */
void takeovers_check_leases(struct sim_node *at)
{
	const struct state *st = node_state(at->node);

	check_inherited_lease(at);
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_node *n = &at->sim->nodes[id];
		const struct journal_lease *l = &n->journal.lease;

		if (node_clock_ms(n) < l->end_ms && state_index(st) > l->incarnation &&
			!n->set_back) {
			check_session(n, state_session(st, l->session));
		}
	}
}

/* --- a planned restart ---------------------------------------------------------------- */

static void successor_starts(struct sim *s, struct sim_event *e)
{
	if (s->nodes[e->a].presence == SIM_DOWN && s->nodes[e->a].life == e->b) {
		cluster_start(&s->nodes[e->a]);
	}
}

static void check_drained(const struct sim_node *n)
{
	struct sim *s = n->sim;

	if (node_has_unsaved_values(n->node)) {
		sim_fail(s, "drain", "node %" PRIu64 " has values to write back", n->id);
	}
	for (unsigned i = 0; s->values != NULL && i < VALUES_NAMES; i++) {
		if (s->values->pages[n->id][i].inherited.until_ms > node_clock_ms(n)) {
			sim_fail(s, "drain", "node %" PRIu64 " leaves inherited pages", n->id);
		}
	}
}

static void replace_process(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->a];
	struct sim_event *start;

	if (n->life != e->b || !cluster_runs(n)) {
		return;
	}
	if (node_drain_obstacle(n->node, true) == NULL) {
		n->takeover.drained = state_index(node_state(n->node));
		check_drained(n);
	}
	SIM_TRACE(s, n->id, "node.restart", "drained=%" PRIu64, n->takeover.drained);
	cluster_crash(n, false);
	start = sim_at(
		s, s->now_us + rng_magnitude(&s->rng, 100, 200 * SIM_MS), 0, successor_starts);
	start->a = n->id;
	start->b = n->life;
}

/* As daemon/supervision/restart.c does. */
static void drain_polls(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	struct sim_event *next;

	n->takeover.paused = n->takeover.paused || node_drain_obstacle(n->node, false) == NULL;
	if (e->a == DRAIN_POLLS ||
		(n->takeover.paused && node_drain_obstacle(n->node, true) == NULL)) {
		next = sim_at(s, s->now_us, 0, replace_process); /* outside the turn */
		next->a = n->id;
		next->b = n->life;
	} else {
		sim_at(s, s->now_us + DRAIN_POLL_US, n->id, drain_polls)->a = e->a + 1;
	}
}

void takeovers_restart(struct sim_node *n)
{
	if (!n->takeover.waits && !n->node->draining) {
		(void)turn_begin(n);
		node_drain(n->node, true);
		sim_at(n->sim, n->sim->now_us, n->id, drain_polls);
		turn_end(n);
	}
}

/* --- the end of the predecessor ------------------------------------------------------- */

/* No process will take over: the programs that have waited for one end. */
static void mount_ends(struct sim_node *n)
{
	ephemeral_node_gone(n, false);
	n->takeover = (struct sim_takeover){.waits = false};
	values_node_gone(n->sim, n->id, false);
	jobs_node_gone(n->sim, n->id, false);
	clients_node_gone(n->sim, n->id);
	owners_node_gone(n->sim, n->id);
}

static void guard_marks(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->a];

	if (n->takeover.waits && n->takeover.life == e->b) {
		n->journal.lost = true;
	}
}

static void holders_have_ended(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->a];

	if (n->takeover.waits && n->takeover.life == e->b) {
		SIM_TRACE(s, n->id, "takeover.none", "life=%" PRIu32, n->takeover.life);
		clients_session_lost(n);
		owners_session_lost(n);
		if (n->presence == SIM_DOWN) {
			mount_ends(n);
		}
	}
}

void takeovers_forget(struct sim_node *n)
{
	if (n->takeover.waits) {
		mount_ends(n);
	}
	n->takeover = (struct sim_takeover){.waits = false};
	n->n_holders = 0;
	n->lease_end_ms = 0;
	journal_model_clear(&n->journal);
	values_machine_gone(n);
}

static void at_clock(
	struct sim_node *n, uint64_t clock_ms, void (*run)(struct sim *s, struct sim_event *e))
{
	struct sim *s = n->sim;
	uint64_t rest_ms = clock_ms - MIN(node_clock_ms(n), clock_ms);
	struct sim_event *e = sim_at(s,
		s->now_us + rest_ms * SIM_MS * 1000000 / (uint64_t)(1000000 + n->drift_ppm), 0,
		run);

	e->a = n->id;
	e->b = n->takeover.life;
}

bool takeovers_begin(struct sim_node *n)
{
	n->takeover.paused = false;
	if (n->takeover.waits) { /* killed again, before it had taken over */
		return true;
	}
	if (!sim_has(n->sim, WITH_TAKEOVERS) || n->dying ||
		node_clock_ms(n) >= n->journal.lease.end_ms ||
		(n->takeover.drained == 0 && !n->sim->scripted &&
			rng_permille(&n->sim->rng, 200))) {
		n->takeover.drained = 0;
		return false;
	}
	n->takeover.waits = true;
	n->takeover.life = n->life;
	at_clock(n, n->journal.lease.guard_ms, guard_marks);
	at_clock(n, clients_end_ms(n), holders_have_ended);
	return true;
}

/* --- the successor -------------------------------------------------------------------- */

void takeovers_start(struct sim_node *n, struct predecessor *ret_predecessor)
{
	*ret_predecessor = (struct predecessor){.takeover = n->takeover.waits,
		.drained = n->takeover.drained,
		.holders = n->holders,
		.n_holders = n->takeover.waits ? 0 : n->n_holders};
	n->inherited_lease_ms = n->takeover.waits ? n->lease_end_ms : 0;
	n->started_ms = node_clock_ms(n);
	journal_model_read(&n->journal, ret_predecessor);
}

static bool has(const struct sim_node *n, struct core_owner owner)
{
	const struct sim *s = n->sim;

	for (size_t i = 0; i < s->n_clients; i++) {
		const struct sim_client *c = &s->clients[i];

		if (c->node == n->id && c->owner == owner.id) {
			return c->holds || c->unsure || c->op != NULL || c->state == CLIENT_LOST;
		}
	}
	return false;
}

/* As the mount does: releases what no process has. */
static void release_rest(
	void *arg, struct core_name name, struct core_owner owner, struct core_range range)
{
	struct sim_node *n = arg;

	if (owner.kind == CORE_RECORD ? !owners_release_rest(n, name, owner.id, range)
				      : !has(n, owner)) {
		core_unlock(node_core(n->node), name, owner, range);
	}
}

void takeovers_done(void *ctx)
{
	struct sim_node *n = ctx;

	SIM_TRACE(n->sim, n->id, "takeover.done", "lost=%d", n->journal.lost);
	if (n->takeover.drained == 0) {
		values_taken_over(n);
		moments_follows_a_kill(n);
	}
	n->takeover = (struct sim_takeover){.waits = false};
	clients_ask_again(n);
	owners_ask_again(n);
	core_locks_here(node_core(n->node), release_rest, n);
	jobs_taken_over(n);
	tours_taken_over(n);
	core_pops_return_rest(node_core(n->node));
	cluster_wake(n);
}
