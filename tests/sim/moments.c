/*
 * moments.c - faults that strike a node when it is most fragile.
 *
 * That is for some milliseconds after the node has taken over, opened or lost a session, become the
 * leader or begun to stop, and while only its journal knows of a change. Faults at random times
 * seldom hit these moments. So a seed picks some kinds of moments, and often follows one by a
 * fault.
 */
#include "tests/sim/sim.h"

#include "core/base/base.h"

#define DELAY_MOST_US (300 * SIM_MS)
#define KILL_DELAY_MOST_US (5 * SIM_MS)

/* --- changes of the node's role ------------------------------------------------------- */

/* Does the node have this property now? Its moment is the turn that changes the answer to yes. */
static bool is_at(const struct sim_node *n, enum moment m)
{
	switch (m) {
	case MOMENT_STARTED:
		return true;
	case MOMENT_SESSION_OPENS:
		return n->node->lease.state == LEASE_OPENING;
	case MOMENT_SESSION_OPENED:
		return node_session(n->node) != 0;
	case MOMENT_SESSION_LOST:
		return n->had_session && node_session(n->node) == 0;
	case MOMENT_LEADS:
		return !n->options.client && raft_role(node_raft(n->node)) == RAFT_LEADER;
	case MOMENT_LEAVES:
		return n->stopping || n->node->draining;
	case MOMENTS:
		break;
	}
	UNREACHABLE();
}

/* The fault hits that node, or another one, which changes the membership epoch under it. */
static void strikes(struct sim *s, struct sim_event *e)
{
	static const enum fault faults[] = {FAULT_CRASH, FAULT_CRASH, FAULT_STOP, FAULT_STOP,
		FAULT_PAUSE, FAULT_ISOLATE, FAULT_ISOLATE, FAULT_SLOW_LINKS, FAULT_LAG};
	enum fault f = faults[rng_below(&s->rng, ARRAY_SIZE(faults))];

	if (s->chaos) {
		chaos_strike(s, f, rng_permille(&s->rng, 600) ? &s->nodes[e->a] : NULL);
	}
}

static void restarts(struct sim *s, struct sim_event *e)
{
	if (s->chaos) {
		chaos_strike(s, FAULT_STOP, &s->nodes[e->a]);
	}
}

/* The process has yet to clean up after the killed one, for example the kernel's pages. */
void moments_follows_a_kill(const struct sim_node *n)
{
	struct sim *s = n->sim;

	if (sim_has(s, WITH_MOMENTS) && rng_permille(&s->rng, 400)) {
		sim_at(s, s->now_us + rng_magnitude(&s->rng, 100, DELAY_MOST_US), 0, restarts)->a =
			n->id;
	}
}

void moments_turn(struct sim_node *n)
{
	struct sim *s = n->sim;
	unsigned before = n->moments;

	if (s->profile.moments == 0) {
		return;
	}
	n->moments = 0;
	for (enum moment m = 0; m < MOMENTS; m++) {
		n->moments |= (unsigned)is_at(n, m) << m;
	}
	n->had_session = node_session(n->node) != 0;
	if ((n->moments & ~before & s->profile.moments) != 0 && rng_permille(&s->rng, 400)) {
		sim_at(s, s->now_us + rng_magnitude(&s->rng, 100, DELAY_MOST_US), 0, strikes)->a =
			n->id;
	}
}

/* --- changes of the journal ----------------------------------------------------------- */

static void kills(struct sim *s, struct sim_event *e)
{
	if (s->chaos && cluster_runs(&s->nodes[e->a])) {
		chaos_kill(&s->nodes[e->a]);
	}
}

/* Each kind of change has its own pause, or the frequent kinds would take all kills. */
static void journal_changed(struct journal_model *journal, uint32_t kind)
{
	struct sim_node *n = CONTAINER_OF(journal, struct sim_node, journal);
	struct sim *s = n->sim;
	uint64_t *next_us = &s->next_kill_us[kind - JOURNAL_CORE_KINDS];

	if (s->now_us >= *next_us) {
		*next_us = s->now_us + rng_below(&s->rng, 4 * s->profile.ttl_ms * SIM_MS);
		sim_at(s, s->now_us + rng_magnitude(&s->rng, 10, KILL_DELAY_MOST_US), 0, kills)->a =
			n->id;
	}
}

static void journal_put(void *ctx, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	journal_model_env(ctx).put(ctx, kind, id, bytes, len);
	journal_changed(ctx, kind);
}

static void journal_set_lost(void *ctx, bool lost)
{
	journal_model_env(ctx).set_lost(ctx, lost);
	if (lost) {
		journal_changed(ctx, JOURNAL_KINDS_END);
	}
}

void moments_env(struct sim_node *n)
{
	if (sim_has(n->sim, WITH_KILLS)) {
		n->env.journal.put = journal_put;
		n->env.journal.set_lost = journal_set_lost;
	}
}
