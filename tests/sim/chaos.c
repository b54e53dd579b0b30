/*
 * chaos.c - faults that strike a cluster, drawn from the seed.
 *
 * Faults begin at random times and last for random times, from far below a heartbeat to well beyond
 * the TTL of a session, so they overlap. Half of them hit the leader.
 */
#include "tests/sim/bandwidth.h"
#include "tests/sim/jobs.h"
#include "tests/sim/restorers.h"
#include "tests/sim/sim.h"
#include "tests/sim/values.h"
#include "tests/sim/tours.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

/* --- faults of nodes ----------------------------------------------------------------- */

static uint64_t fault_lasts(struct sim *s)
{
	return rng_magnitude(&s->rng, 5, s->profile.fault_most_ms) * SIM_MS;
}

static size_t count_up(struct sim *s)
{
	size_t n = 0;

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		n += s->nodes[id].presence == SIM_UP;
	}
	return n;
}

/* A node that is up, or NULL. */
static struct sim_node *anyone(struct sim *s)
{
	size_t up = count_up(s);
	uint64_t which;

	if (up == 0) {
		return NULL;
	}
	which = rng_below(&s->rng, up);
	for (unsigned id = 1;; id++) {
		if (s->nodes[id].presence == SIM_UP && which-- == 0) {
			return &s->nodes[id];
		}
	}
}

static struct sim_node *victim(struct sim *s)
{
	struct sim_node *leader = cluster_leader(s);

	if (leader != NULL && leader->presence == SIM_UP && rng_permille(&s->rng, 500)) {
		return leader;
	}
	return anyone(s);
}

/* A node to stop. Usually a majority must stay up, because a cluster without one does nothing that
 * could be checked. */
static struct sim_node *expendable(struct sim *s)
{
	size_t present = 0;
	size_t up = 0;

	for (unsigned id = 1; id <= SIM_IDS_MAX - s->profile.mounts; id++) {
		present += s->nodes[id].presence != SIM_ABSENT;
		up += s->nodes[id].presence == SIM_UP;
	}
	if (up <= present / 2 + 1 && rng_permille(&s->rng, 700)) {
		struct sim_node *n = s->profile.mounts > 0 ? victim(s) : NULL;

		return n != NULL && n->options.client ? n : NULL;
	}
	return victim(s);
}

static void node_comes_back(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = cluster_node(s, e->a);

	if (n->life != (uint32_t)e->b || !s->chaos) {
		return;
	}
	if (n->presence == SIM_DOWN) {
		cluster_start(n);
	} else if (n->presence == SIM_PAUSED) {
		cluster_resume(n);
	}
}

static void comes_back_later(struct sim_node *n, uint64_t in_us)
{
	struct sim_event *e = sim_at(n->sim, n->sim->now_us + in_us, 0, node_comes_back);

	e->a = n->id;
	e->b = n->life;
}

static void crash(struct sim_node *n)
{
	cluster_crash(n, rng_permille(&n->sim->rng, 300));
	comes_back_later(n, fault_lasts(n->sim));
}

void chaos_kill(struct sim_node *n)
{
	cluster_crash(n, false);
	comes_back_later(n, rng_magnitude(&n->sim->rng, 1, n->sim->profile.ttl_ms / 2) * SIM_MS);
}

void chaos_node_down(struct sim_node *n)
{
	if (n->sim->chaos) {
		comes_back_later(n, fault_lasts(n->sim));
	}
}

static void crash_all(struct sim *s)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (cluster_runs(&s->nodes[id])) {
			crash(&s->nodes[id]);
		}
	}
}

static void pause_node(struct sim_node *n)
{
	uint64_t us = fault_lasts(n->sim);

	cluster_pause(n);
	comes_back_later(n, us);
}

static void disk_is_well(struct sim *s, struct sim_event *e)
{
	struct disk *d = &s->nodes[e->a].disk;

	d->latency_us = 100;
	d->spread_us = 200;
}

static void slow_disk(struct sim_node *n)
{
	struct sim *s = n->sim;

	n->disk.latency_us = (uint32_t)rng_magnitude(&s->rng, 1000, 300000);
	n->disk.spread_us = n->disk.latency_us;
	sim_at(s, s->now_us + fault_lasts(s), 0, disk_is_well)->a = n->id;
}

static void space_again(struct sim *s, struct sim_event *e)
{
	s->nodes[e->node].disk.full = false;
	node_low_space(s->nodes[e->node].node, false);
}

static void low_space(struct sim_node *n)
{
	struct sim *s = n->sim;

	if (!turn_begin(n)) {
		return;
	}
	SIM_TRACE(s, n->id, "disk.low_space", "%s", "");
	n->disk.full = true;
	s->had_low_space = true;
	node_low_space(n->node, true);
	sim_at(s, s->now_us + fault_lasts(s), n->id, space_again);
	turn_end(n);
}

/* --- faults of the network ----------------------------------------------------------- */

static void heal_link(struct sim *s, struct sim_event *e)
{
	if (s->chaos) { /* otherwise all is healed, and a later cut is to last */
		net_heal(s, e->a, e->b);
	}
}

static void cut_for(struct sim *s, uint64_t from, uint64_t to, bool hold, uint64_t us)
{
	struct sim_event *e;

	net_cut(s, from, to, hold);
	e = sim_at(s, s->now_us + us, 0, heal_link);
	e->a = from;
	e->b = to;
}

/* Separate the nodes in the bit set `side` from the others. */
static void split(struct sim *s, uint64_t side)
{
	uint64_t us = fault_lasts(s);
	bool hold = rng_permille(&s->rng, 500);
	bool both_ways = rng_permille(&s->rng, 750);

	for (unsigned a = 1; a <= SIM_IDS_MAX; a++) {
		for (unsigned b = 1; b <= SIM_IDS_MAX; b++) {
			if ((side >> a & 1) == 1 && (side >> b & 1) == 0) {
				cut_for(s, a, b, hold, us);
				if (both_ways) {
					cut_for(s, b, a, hold, us);
				}
			}
		}
	}
}

static void one_way(struct sim *s)
{
	const struct sim_node *from = anyone(s);
	const struct sim_node *to = anyone(s);

	if (from != to) {
		const uint64_t lasts = fault_lasts(s);

		cut_for(s, from->id, to->id, rng_permille(&s->rng, 500), lasts);
	}
}

static void break_streams(struct sim *s)
{
	for (unsigned a = 1; a <= SIM_IDS_MAX; a++) {
		for (unsigned b = 1; b <= SIM_IDS_MAX; b++) {
			if (rng_permille(&s->rng, 300)) {
				net_break(s, a, b);
			}
		}
	}
}

static void links_are_well(struct sim *s, struct sim_event *e)
{
	for (unsigned b = 1; b <= SIM_IDS_MAX; b++) {
		s->net.link[e->a][b].delay_us = s->net.delay_us;
		s->net.link[e->a][b].spread_us = s->net.spread_us;
	}
}

/* Slow down everything that a node sends, or everything that it sends to one other node. */
static void slow_links(struct sim *s, struct sim_node *n)
{
	uint32_t delay_us = (uint32_t)rng_magnitude(&s->rng, 1000, 1000 * s->profile.ttl_ms);
	uint64_t only = rng_permille(&s->rng, 500) ? anyone(s)->id : 0;

	for (unsigned b = 1; b <= SIM_IDS_MAX; b++) {
		if (only == 0 || only == b) {
			s->net.link[n->id][b].delay_us = delay_us;
			s->net.link[n->id][b].spread_us = delay_us / 4;
		}
	}
	sim_at(s, s->now_us + fault_lasts(s), 0, links_are_well)->a = n->id;
}

static void slow_link(struct sim *s, uint64_t from, uint64_t to, uint64_t delay_us, uint64_t us)
{
	s->net.link[from][to].delay_us = (uint32_t)delay_us;
	sim_at(s, s->now_us + us, 0, links_are_well)->a = from;
}

/* A node gets the log late, but keeps its lease and talks to the others as fast as ever. */
static void lag(struct sim *s)
{
	const struct sim_node *leader = cluster_leader(s);
	const struct sim_node *n = anyone(s);

	if (leader != NULL && n != leader) {
		const uint64_t ms = rng_between(&s->rng, 1, 2 * (uint64_t)s->profile.ttl_ms);

		slow_link(
			s, leader->id, n->id, rng_between(&s->rng, 20, 300) * SIM_MS, ms * SIM_MS);
	}
}

/* From now on, the leader and its companion reach no other node. */
static void make_stale(struct sim *s, uint64_t leader, uint64_t companion)
{
	uint64_t us = 2 * s->profile.ttl_ms * SIM_MS;

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (id != leader && id != companion) {
			cut_for(s, leader, id, true, us);
			cut_for(s, companion, id, true, us);
			cut_for(s, id, companion, true, us);
		}
	}
}

/* The answers of all nodes but one companion reach the leader later and later, while they still
 * hear the leader. Then the leader is cut off, and the others elect a new one while their old
 * answers still reach it. */
#define STALE_STEP_MS 200 /* well below an election timeout, or the leader would notice */

static void grows_stale(struct sim *s, struct sim_event *e)
{
	uint64_t leader = e->a;
	uint64_t companion = e->b;
	uint64_t delay_ms = e->len;
	struct sim_event *next;

	if (!s->chaos || cluster_leader(s) != &s->nodes[leader]) {
		return;
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (id != leader && id != companion) {
			slow_link(s, id, leader, delay_ms * SIM_MS, 3 * s->profile.ttl_ms * SIM_MS);
		}
	}
	if (delay_ms > s->profile.ttl_ms) {
		make_stale(s, leader, companion);
		return;
	}
	next = sim_at(s, s->now_us + STALE_STEP_MS * SIM_MS, 0, grows_stale);
	next->a = leader;
	next->b = companion;
	next->len = delay_ms + STALE_STEP_MS;
}

static void stale_leader(struct sim *s, struct sim_node *leader)
{
	struct sim_event *e = sim_at(s, s->now_us, 0, grows_stale);
	const struct sim_node *companion = victim(s);

	e->a = leader->id;
	e->b = companion->id;
	e->len = STALE_STEP_MS;
}

static void cut_now(struct sim *s, struct sim_event *e)
{
	if (s->chaos) {
		cut_for(s, e->a, e->b, false, 2 * s->profile.ttl_ms * SIM_MS);
	}
}

/* The leader's answers reach a node late, and then the leader no longer hears the node. Its lease
 * must not end later because of the old answers that it still gets. */
static void late_answers(struct sim *s, struct sim_node *n)
{
	const struct sim_node *leader = cluster_leader(s);
	uint64_t delay_us = rng_magnitude(&s->rng, 100, s->profile.ttl_ms) * SIM_MS;
	uint64_t us = 4 * s->profile.ttl_ms * SIM_MS;
	struct sim_event *e;

	if (leader == NULL || leader == n) {
		return;
	}
	slow_link(s, leader->id, n->id, delay_us, us);
	e = sim_at(s, s->now_us + 2 * delay_us + rng_below(&s->rng, s->profile.ttl_ms * SIM_MS), 0,
		cut_now);
	e->a = n->id;
	e->b = leader->id;
}

/* --- membership ---------------------------------------------------------------------- */

static void process_joins(struct sim *s, struct sim_event *e)
{
	const struct sim_node *leader = cluster_leader(s);
	uint64_t id = e->a;
	uint64_t tries = e->b;
	struct sim_event *again;

	if (s->nodes[id].presence != SIM_ABSENT || id != s->next_id || !s->chaos) {
		return;
	}
	if (leader != NULL && raft_config_find(raft_config(node_raft(leader->node)), id) != NULL) {
		s->next_id++;
		cluster_join(s, id, raft_config(node_raft(leader->node)));
	} else if (tries > 0) {
		again = sim_at(s, s->now_us + 100 * SIM_MS, 0, process_joins);
		again->a = id;
		again->b = tries - 1;
	}
}

/* End the process of a removed server, unless another node has added the server again. */
static void process_is_gone(struct sim *s, struct sim_event *e)
{
	const struct sim_node *leader = cluster_leader(s);
	uint64_t id = e->a;

	if (leader == NULL) {
		sim_at(s, s->now_us + 100 * SIM_MS, 0, process_is_gone)->a = id;
	} else if (s->nodes[id].presence != SIM_ABSENT &&
		   raft_config_find(raft_config(node_raft(leader->node)), id) == NULL) {
		cluster_forget(&s->nodes[id]);
	}
}

void chaos_membership_changed(
	struct sim_node *at, const struct membership_change *change, int error)
{
	struct sim *s = at->sim;
	struct sim_event *e;

	if (s->scripted) {
		return;
	}
	if (change->kind == RAFT_ADD_LEARNER && (error == 0 || error == EEXIST)) {
		e = sim_at(s, s->now_us + rng_magnitude(&s->rng, 100, 3000 * SIM_MS), 0,
			process_joins);
		e->a = change->id;
		e->b = 50;
	} else if (change->kind == RAFT_REMOVE && (error == 0 || error == ENOENT)) {
		sim_at(s, s->now_us + rng_magnitude(&s->rng, 100, 3000 * SIM_MS), 0,
			process_is_gone)
			->a = change->id;
	}
}

static size_t count_voters(const struct raft_config *config)
{
	size_t voters = 0;

	for (size_t i = 0; i < config->n; i++) {
		voters += config->servers[i].voter;
	}
	return voters;
}

static void change_membership(struct sim *s, struct sim_node *at)
{
	const struct raft_config *config = raft_config(node_raft(at->node));
	uint64_t id;

	if (s->next_id <= SIM_IDS_MAX - s->profile.mounts && rng_permille(&s->rng, 500)) {
		cluster_change(at, RAFT_ADD_LEARNER, s->next_id);
		return;
	}
	id = config->servers[rng_below(&s->rng, config->n)].id;
	if (count_voters(config) > 2 && s->nodes[id].presence != SIM_ABSENT) {
		cluster_change(at, rng_permille(&s->rng, 300) ? RAFT_DEMOTE : RAFT_REMOVE, id);
	}
}

/* --- the seed ------------------------------------------------------------------------ */

static struct sim_node *target_of(struct sim *s, enum fault f)
{
	bool deadly =
		f == FAULT_CRASH || f == FAULT_PAUSE || f == FAULT_STOP || f == FAULT_FAILING_DISK;

	if (f == FAULT_STALE_LEADER) {
		return cluster_leader(s);
	}
	if (s->options.bias == BIAS_SESSIONS && rng_permille(&s->rng, 600)) {
		return &s->nodes[SIM_IDS_MAX - rng_below(&s->rng, s->profile.mounts)];
	}
	return deadly ? expendable(s) : victim(s);
}

void chaos_strike(struct sim *s, enum fault f, struct sim_node *n)
{
	n = n != NULL ? n : target_of(s, f);
	if (n == NULL || (n->stopping && f != FAULT_CRASH) || n->presence != SIM_UP) {
		return;
	}
	if (n->options.client && (f == FAULT_LOW_SPACE || f == FAULT_MEMBERSHIP)) {
		return;
	}
	switch (f) {
	case FAULT_CRASH:
		crash(n);
		break;
	case FAULT_PAUSE:
		pause_node(n);
		break;
	case FAULT_STOP:
		(sim_has(s, WITH_TAKEOVERS) && rng_permille(&s->rng, 800) ? takeovers_restart
									  : cluster_stop)(n);
		break;
	case FAULT_ISOLATE:
		split(s, UINT64_C(1) << n->id);
		break;
	case FAULT_SLOW_LINKS:
		slow_links(s, n);
		break;
	case FAULT_SLOW_DISK:
		slow_disk(n);
		break;
	case FAULT_FAILING_DISK:
		n->disk.sync_fails = (uint32_t)rng_between(&s->rng, 1, 20);
		break;
	case FAULT_LOW_SPACE:
		low_space(n);
		break;
	case FAULT_MEMBERSHIP:
		change_membership(s, n);
		break;
	case FAULT_STALE_LEADER:
		stale_leader(s, n);
		break;
	case FAULT_LATE_ANSWERS:
		late_answers(s, n);
		break;
	case FAULT_LAG:
		lag(s);
		break;
	case FAULT_CRASH_ALL:
	case FAULT_SPLIT:
	case FAULT_ONE_WAY:
	case FAULT_BREAK:
	case FAULTS:
		UNREACHABLE();
	}
}

static void fault_strikes(struct sim *s, struct sim_event *e)
{
	enum fault f;

	(void)e;
	if (!s->chaos) {
		return;
	}
	sim_at(s, s->now_us + rng_between(&s->rng, 1, 2 * s->profile.fault_every_us), 0,
		fault_strikes);
	f = (enum fault)rng_weighted(&s->rng, s->profile.weight, FAULTS);
	if (f == FAULT_CRASH_ALL) {
		crash_all(s);
	} else if (f == FAULT_SPLIT) {
		split(s, rng_next(&s->rng));
	} else if (f == FAULT_ONE_WAY) {
		one_way(s);
	} else if (f == FAULT_BREAK) {
		break_streams(s);
	} else {
		chaos_strike(s, f, NULL);
	}
}

void chaos_start(struct sim *s)
{
	char features[256];

	mix_draw(&s->options);
	profile_draw(s);
	mounts_draw(s);
	store_start(s);
	cluster_init(s, s->profile.nodes);
	profile_draw_options(s);
	bandwidth_draw(s);
	jobs_start(s);
	values_start(s);
	comparisons_start(s);
	mix_to_text(s->options.features, features, sizeof features);
	SIM_TRACE(s, 0, "seed",
		"seed=%" PRIu64 " nodes=%u clients=%u owners=%u locks=%u ttl_ms=%" PRIu32
		" ordered=%d bias=%d with=%s",
		s->options.seed, s->profile.nodes, s->profile.clients_per_node,
		s->profile.owners_per_node, s->profile.locks, s->profile.ttl_ms, s->net.ordered,
		(int)s->options.bias, features);
	s->chaos = true;
	for (unsigned id = 1; id <= s->profile.nodes; id++) {
		cluster_start(&s->nodes[id]);
	}
	mounts_start(s);
	rules_start(s);
	chunkfile_start(s);
	lease_holders_start(s);
	restorers_start(s);
	tours_start(s);
	addresses_start(s);
	sim_at(s, s->profile.fault_every_us, 0, fault_strikes);
}

void chaos_stop(struct sim *s)
{
	s->chaos = false;
	s->net.loss_permille = 0;
	s->net.doubling_permille = 0;
	s->net.delay_us = MIN(s->net.delay_us, 1000); /* lets nodes far behind catch up in time */
	s->net.spread_us = MIN(s->net.spread_us, 1000);
	for (size_t i = 0; i < s->n_clients; i++) {
		struct sim_client *c = &s->clients[i];

		c->stubborn = rng_permille(&s->rng, 400) && c->family == NULL;
		if (c->state != CLIENT_ASKING) {
			mind_moves(c);
		}
	}
	for (size_t i = 0; i < s->n_owners; i++) {
		s->owners[i].stubborn = rng_permille(&s->rng, 400);
		owner_mind_all_move(&s->owners[i]);
	}
	jobs_stop(s);
	values_stop(s);
	makers_chaos_stops(s);
}

static void look_at_all(struct sim *s, struct sim_event *e)
{
	(void)e;
	holds_check_all(s);
	sim_at(s, s->now_us + 200 * SIM_MS, 0, look_at_all);
}

/* The faults end after so many events, if not at the time in the options. A few seeds have ten
 * times as many events as most, and find little more: other seeds find more bugs in the same time.
 */
#define EVENTS_MAX 40000

void sim_run_chaos(struct sim *s)
{
	chaos_start(s);
	sim_at(s, 0, 0, look_at_all);
	while (s->n_events < EVENTS_MAX && sim_step(s, s->options.chaos_ms * SIM_MS)) {
	}
	heal_run(s);
	comparisons_find_planted(s);
}
