/*
 * wall_clocks.c - makes wall clocks wrong, and checks the cluster's time: see wall_clocks.h.
 */
#include "tests/sim/wall_clocks.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/base.h"
#include "tests/sim/sim.h"

#define TRUE_START_MS INT64_C(1700000000000)
#define SMALL_MAX_MS 20
/* Longer than a run, so that a wrong clock cannot be taken for a right one. */
#define WRONG_MIN_MS UINT64_C(600000)
#define WRONG_MAX_MS UINT64_C(100000000000)
/* Of a node's time beside the error that it admits: SMALL_MAX_MS, and rounding at each node. */
#define ROUNDING_MS 50
/* Of the steady time. Drift without a leader adds up to some seconds. */
#define SPREAD_MAX_MS 15000

static int64_t true_ms(const struct sim *s)
{
	return TRUE_START_MS + (int64_t)(s->now_us / SIM_MS);
}

/* 0: no clock is wrong in this run. */
static uint64_t wrong_server(const struct sim *s)
{
	return s->options.seed % 4 == 0 ? 0 : 1 + s->options.seed / 4 % s->profile.nodes;
}

/* In a new cluster, two voters that disagree cannot know which is right, and take the earlier
 * clock. So a server's clock is behind only when there is a log. */
static void jump(struct sim_node *n)
{
	struct sim *s = n->sim;
	struct wall_clock *c = &n->wall;
	struct rng r = {(s->options.seed * 1009 + n->id) * 100003 + c->jumps++};
	const int64_t by_ms = (int64_t)rng_magnitude(&r, WRONG_MIN_MS, WRONG_MAX_MS);
	const bool behind = rng_permille(&r, 500) && (n->options.client || s->wall_clocks.has_log);

	c->small_ms = c->jumps == 1 ? (int64_t)rng_below(&r, SMALL_MAX_MS) : c->small_ms;
	c->jump_us = UINT64_MAX;
	if (wrong_server(s) != 0 && (n->options.client || n->id == wrong_server(s))) {
		c->wrong_ms = rng_permille(&r, 200) ? 0 : behind ? -by_ms : by_ms;
		c->jump_us = s->now_us + rng_magnitude(&r, 50, 20000) * SIM_MS;
		SIM_TRACE(s, n->id, "clock.jump", "wrong_ms=%" PRId64, c->wrong_ms);
	}
}

uint64_t wall_clock_ms(struct sim_node *n)
{
	if (n->sim->now_us >= n->wall.jump_us) {
		jump(n);
	}
	return (uint64_t)(true_ms(n->sim) + n->wall.small_ms + n->wall.wrong_ms);
}

static bool can_mislead(const struct sim_node *n)
{
	const struct raft_config *config = node_members(n->node);
	const struct raft_server *wrong = raft_config_find(config, wrong_server(n->sim));
	unsigned voters = 0;

	for (size_t i = 0; i < config->n; i++) {
		voters += config->servers[i].voter;
	}
	return wrong != NULL && wrong->voter && voters <= 2;
}

/* Durations are right even if the wrong clock decides, unless the cluster has stood still. */
static bool has_durations(const struct wall_clocks *w)
{
	return !w->restarted;
}

static void measure(struct sim_node *n)
{
	struct wall_clocks *w = &n->sim->wall_clocks;
	const int64_t off_ms = (int64_t)core_time(node_core(n->node)).steady_ms - true_ms(n->sim);

	w->least_ms = w->measured ? MIN(w->least_ms, off_ms) : off_ms;
	w->most_ms = w->measured ? MAX(w->most_ms, off_ms) : off_ms;
	w->measured = true;
	if (has_durations(w) && w->most_ms - w->least_ms > SPREAD_MAX_MS) {
		sim_fail(n->sim, "clock",
			"delays on node %" PRIu64 " are off by %" PRId64 " ms against earlier ones",
			n->id, w->most_ms - w->least_ms);
	}
}

void wall_clocks_check(struct sim_node *n)
{
	struct wall_clocks *w = &n->sim->wall_clocks;
	const struct core_time t = core_time(node_core(n->node));
	const int64_t off_ms = (int64_t)t.unix_ms - true_ms(n->sim);

	w->has_log = w->has_log || state_unix_ms(node_state(n->node)) != 0;
	w->misled = w->misled || (!n->options.client && node_leads(n->node) && can_mislead(n));
	w->restarted = w->restarted || (w->misled && w->measured && !t.known && !n->options.client);
	if (!t.known) {
		if (node_lives(n->node)) {
			sim_fail(n->sim, "clock", "node %" PRIu64 " has a lease, and no time",
				n->id);
		}
		return;
	}
	if (node_lives(n->node)) {
		measure(n);
	}
	if (!w->misled &&
		(uint64_t)imaxabs(off_ms) > cluster_clock_error_ms(n->node) + ROUNDING_MS) {
		sim_fail(n->sim, "clock",
			"the time of node %" PRIu64 " is off by %" PRId64
			" ms, and not by %" PRIu64,
			n->id, off_ms, cluster_clock_error_ms(n->node));
	}
}

uint64_t wall_clocks_slack_us(const struct sim *s)
{
	return (uint64_t)(s->wall_clocks.most_ms - s->wall_clocks.least_ms + 1) * SIM_MS;
}

bool wall_clocks_are_well(struct sim *s, char *why, size_t size)
{
	const struct value *v = state_values(node_state(cluster_leader(s)->node));

	while (v != NULL && (value_ttl_ms(v) == 0 || v->dir == NULL)) {
		v = v->next;
	}
	if (v != NULL) {
		(void)snprintf(why, size, "value %" PRIu64 " has not expired", v->file);
	}
	return v == NULL || !has_durations(&s->wall_clocks);
}
