/*
 * heal.c - checks that the cluster recovers in time when the faults have stopped.
 *
 * First the network is healed, stopped nodes are started, and clients begin nothing new; some keep
 * their locks. In bounded time, there must be one leader, all nodes must have a session and the
 * same state, all requests must be answered, and the lock table must agree with the clients. This
 * must last without another election.
 *
 * Then the clients unlock what they hold and give up half of their waits. The other waits must be
 * granted, and at the end the lock table must be empty.
 */
#include "tests/sim/jobs.h"
#include "tests/sim/sim.h"
#include "tests/sim/values.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/node/repair.h"
#include "tests/sim/historians.h"
#include "tests/sim/restorers.h"
#include "tests/sim/tours.h"

#define STEP_US (50 * SIM_MS)
#define QUIET_MS 1500 /* more than twice any election timeout */
/* Time for elections, new connections and catching up after all repairs. The TTL of a session whose
 * node is gone is added. Arbitrary. */
#define SETTLE_MS 10000

static bool was_removed(const struct sim_node *leader, uint64_t id)
{
	const struct raft *r = node_raft(leader->node);

	return raft_leader_ready(r) && raft_commit(r) == raft_last_index(r) &&
	       raft_config_find(raft_config(r), id) == NULL;
}

static void repair(struct sim *s)
{
	const struct sim_node *leader = cluster_leader(s);

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		struct sim_node *n = &s->nodes[id];

		n->disk.latency_us = 100;
		n->disk.spread_us = 100;
		n->disk.sync_fails = 0;
		if (n->presence == SIM_DOWN) {
			cluster_start(n);
		} else if (n->presence == SIM_PAUSED) {
			cluster_resume(n);
		}
		if (n->presence == SIM_UP && n->disk.full) {
			node_low_space(n->node, false);
		}
		n->disk.full = false;
		chunkfile_mend_lost(n);
		if (n->presence == SIM_UP && n->node->damage.chunks > 0) {
			(void)chunkfile_is_readable(n); /* the scrub that follows any damage */
		}
		/* The server was removed while its process could not hear of it. */
		if (leader != NULL && n->presence == SIM_UP && !n->options.client &&
			was_removed(leader, id)) {
			cluster_forget(n);
		}
	}
	jobs_skip_lost(s);
}

static bool nodes_are_well(struct sim *s, char *why, size_t size)
{
	const struct sim_node *leader = cluster_leader(s);

	if (leader == NULL || !raft_leader_ready(node_raft(leader->node))) {
		(void)snprintf(why, size, "nobody leads");
		return false;
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_node *n = &s->nodes[id];

		if (n->presence == SIM_ABSENT) {
			continue;
		}
		if (n->presence != SIM_UP || n->stopping || node_session(n->node) == 0) {
			(void)snprintf(why, size, "node %u has no session", id);
			return false;
		}
		if (!n->options.client && raft_leader(node_raft(n->node)) != leader->id) {
			(void)snprintf(
				why, size, "node %u does not follow node %" PRIu64, id, leader->id);
			return false;
		}
	}
	if (!watch_agree(s)) {
		(void)snprintf(why, size, "the nodes have not applied the same");
		return false;
	}
	return true;
}

/* The client's process waits for another lock, so it cannot unlock this one. */
static bool keeps_on_waiting(const struct sim_client *c)
{
	return c->family != NULL && family_is_asking(c->family);
}

static bool clients_are_well(struct sim *s, char *why, size_t size)
{
	for (size_t i = 0; i < s->n_clients; i++) {
		const struct sim_client *c = &s->clients[i];

		if (c->op != NULL && (c->sets_value || !c->wait || s->letting_go)) {
			(void)snprintf(why, size, "client %u on node %" PRIu64 " has no answer",
				c->index, c->node);
			return false;
		}
		if (!keeps_on_waiting(c) &&
			(c->state == CLIENT_LOST || (c->op == NULL && c->unsure) ||
				(c->holds && !c->stubborn))) {
			(void)snprintf(why, size, "client %u has not let go yet", c->index);
			return false;
		}
	}
	return true;
}

static bool owner_is_well(const struct sim *s, const struct sim_owner *o)
{
	for (size_t i = 0; i < SIM_THREADS; i++) {
		const struct sim_thread *t = &o->thread[i];

		if (t->op != NULL && (t->test || !t->wait || s->letting_go || o->dies)) {
			return false;
		}
	}
	return !o->lost && !o->dies && o->unsure == 0 && (o->held.any == 0 || o->stubborn);
}

static bool owners_are_well(struct sim *s, char *why, size_t size)
{
	for (size_t i = 0; i < s->n_owners; i++) {
		const struct sim_owner *o = &s->owners[i];

		if (!owner_is_well(s, o)) {
			(void)snprintf(why, size,
				"owner %u on node %" PRIu64
				" has no answer, or has not let go yet: any=%x unsure=%x",
				o->index, o->node, o->held.any, o->unsure);
			return false;
		}
	}
	return true;
}

static bool makers_are_well(struct sim *s, char *why, size_t size)
{
	const struct sim_maker *m = makers_not_well(s);

	if (m != NULL) {
		(void)snprintf(why, size, "the maker on node %" PRIu64 " has not let go of %s yet",
			m->node, s->locks[m->lock].name);
	}
	return m == NULL;
}

static bool all_is_well(struct sim *s, char *why, size_t size)
{
	return nodes_are_well(s, why, size) && addresses_are_well(s, why, size) &&
	       clients_are_well(s, why, size) && owners_are_well(s, why, size) &&
	       makers_are_well(s, why, size) && lease_holders_are_well(s, why, size) &&
	       holds_match(s, why, size) && jobs_are_done(s, why, size) &&
	       store_is_swept(s, why, size) && values_are_well(s, why, size) &&
	       wall_clocks_are_well(s, why, size) && ephemeral_is_well(s, why, size) &&
	       historians_are_well(s, why, size) && restorers_are_well(s, why, size) &&
	       tours_are_well(s, why, size);
}

/* The number of entries that the node furthest behind still lacks. */
static uint64_t missing(struct sim *s)
{
	const struct sim_node *leader = cluster_leader(s);
	uint64_t last = leader != NULL ? raft_last_index(node_raft(leader->node)) : 0;
	uint64_t most = 0;

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->nodes[id].presence == SIM_UP && !mounts_has(s, id)) {
			most = MAX(most,
				last - MIN(raft_last_index(node_raft(s->nodes[id].node)), last));
		}
	}
	return most;
}

/* A node searches its log only when its snapshot is written, and all members wait for that search.
 * The disk may still be busy with writes from the time when it was slow. */
static bool a_search_waits_for_a_disk(const struct sim *s)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_node *n = &s->nodes[id];

		if (n->presence == SIM_UP && n->disk.own_ready_us > s->now_us + STEP_US &&
			rebuild_is_due(n->node)) {
			return true;
		}
	}
	return false;
}

/* Run until all is well. A node that joined late may get one entry at a time, so the deadline moves
 * while nodes catch up. It also moves when a push ends: pushes that wait for room go in turn, and
 * each may have to wait for the delay of the one before. So it does while a queue with a rate
 * gets shorter. */
static void settle(struct sim *s, const char *check, uint64_t within_ms)
{
	uint64_t deadline_us = s->now_us + within_ms * SIM_MS;
	uint64_t least = missing(s);
	unsigned pushes = jobs_open_pushes(s);
	uint64_t paced = jobs_behind_rates(s);
	char why[256] = "";

	do {
		if (s->now_us > deadline_us) {
			sim_fail(s, check, "%" PRIu64 " ms after all was repaired: %s", within_ms,
				why);
		}
		sim_run_until(s, s->now_us + STEP_US);
		repair(s);
		holds_check_all(s);
		if (missing(s) < least || a_search_waits_for_a_disk(s)) {
			least = MIN(least, missing(s));
			deadline_us += STEP_US;
		}
		if (jobs_open_pushes(s) < pushes || jobs_behind_rates(s) < paced) {
			pushes = MIN(pushes, jobs_open_pushes(s));
			deadline_us = MAX(deadline_us, s->now_us + within_ms * SIM_MS);
		}
		paced = jobs_behind_rates(s);
	} while (!all_is_well(s, why, sizeof why));
}

static void stay_quiet(struct sim *s)
{
	uint64_t term = raft_term(node_raft(cluster_leader(s)->node));

	sim_run_until(s, s->now_us + QUIET_MS * SIM_MS);
	if (cluster_leader(s) == NULL || raft_term(node_raft(cluster_leader(s)->node)) != term) {
		sim_fail(s, "stability", "a new election although nothing was in the way");
	}
	settle(s, "ghosts", SETTLE_MS); /* a client may have interrupted a request just now */
}

static void let_go(struct sim *s)
{
	s->letting_go = true;
	for (size_t i = 0; i < s->n_clients; i++) {
		struct sim_client *c = &s->clients[i];
		struct sim_node *n = &s->nodes[c->node];

		c->stubborn = false;
		if (n->presence != SIM_UP || (c->op != NULL && c->index % 2 == 0) ||
			c->family != NULL) {
			continue; /* a family unlocks by itself when its wait ends */
		}
		(void)turn_begin(n);
		client_close(c);
		turn_end(n);
	}
}

/* Kill all owners that hold something, so that they do not wait for each other, and half of the
 * others. */
static void owners_let_go(struct sim *s)
{
	for (size_t i = 0; i < s->n_owners; i++) {
		struct sim_owner *o = &s->owners[i];
		struct sim_node *n = &s->nodes[o->node];

		o->stubborn = false;
		if (n->presence != SIM_UP || (!owner_has_something(o) && o->index % 2 == 0)) {
			continue;
		}
		(void)turn_begin(n);
		owner_dies(o);
		turn_end(n);
	}
}

static bool has_locks(const struct state *st)
{
	const struct lock *l = state_locks(st);

	while (l != NULL && tours_use(l->name)) {
		l = l->next;
	}
	return l != NULL;
}

/* Delegations without holders are returned after some idle time, and the session of a node that was
 * removed while it was down lasts for its time to live. Then the table must be empty. */
static void table_empties(struct sim *s)
{
	uint64_t wait_ms = s->nodes[1].options.delegation_idle_ms + s->profile.ttl_ms + 1000;
	uint64_t deadline_us = s->now_us + wait_ms * SIM_MS;

	while (has_locks(node_state(cluster_leader(s)->node))) {
		if (s->now_us > deadline_us) {
			sim_fail(s, "ghosts", "everybody let go, and the table is not empty");
		}
		sim_run_until(s, s->now_us + STEP_US);
	}
}

void heal_run(struct sim *s)
{
	SIM_TRACE(s, 0, "heal", "%s", "the faults stop");
	chaos_stop(s);
	net_heal_all(s);
	repair(s);
	comparisons_hurry(s, true);
	settle(s, "liveness", SETTLE_MS + 2 * s->profile.ttl_ms);
	/* A leader may step down late, because it heard too little while there were faults. */
	sim_run_until(s, s->now_us + QUIET_MS * SIM_MS);
	settle(s, "liveness", SETTLE_MS);
	SIM_TRACE(s, 0, "heal", "%s", "all is well");
	stay_quiet(s);
	/* On a link that was slow, new frames still wait behind those from before. */
	sim_run_until(s, net_last_arrival_us(s));
	mounts_check_routes(s);
	let_go(s);
	owners_let_go(s);
	settle(s, "waits end", SETTLE_MS);
	table_empties(s);
	mounts_check_idle(s);
	mounts_check_busy(s);
	ephemeral_outlast_outage(s);
	comparisons_hurry(s, false);
	SIM_TRACE(s, 0, "heal", "events=%" PRIu64 " grants=%" PRIu64 " lost=%" PRIu64, s->n_events,
		s->n_grants, s->n_lost);
}
