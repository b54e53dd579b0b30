/*
 * restarts.c - changes options when a node restarts, in some seeds.
 *
 * An operator may change any option of a node by restarting it, so the nodes may differ for a while
 * or for good. The guarantees do not depend on that: a session has the TTL that its node has
 * announced, the node's lease follows its own TTL, and the other options only affect speed.
 *
 * The TTL and the write-back time only become shorter, because other checks use the longest values.
 * The heartbeat interval is at most half of every node's election timeout, as coordd(8) demands.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

static void draw_times(struct rng *r, const struct sim_profile *p, struct node_options *o)
{
	const uint32_t was_ms = o->writeback_ms;

	o->raft.election_timeout_ms = (uint32_t)rng_between(r, 200, 400);
	o->raft.heartbeat_ms = (uint32_t)rng_between(r, 50, 100);
	o->ttl_ms = (uint32_t)rng_between(r, 3 * (uint64_t)o->raft.election_timeout_ms, p->ttl_ms);
	o->timeo_ms = (uint32_t)rng_magnitude(r, 100, 2 * (uint64_t)p->timeo_ms);
	o->writeback_ms = (uint32_t)rng_between(r, was_ms / 2, was_ms);
	if (o->writeback_ms == 0 && was_ms != 0) {
		o->writeback_ms = 1; /* 0 is another mode, in which the users sync every change */
	}
}

static void draw_sizes(struct rng *r, struct node_options *o)
{
	o->raft.append_entries_max = rng_magnitude(r, 1, 1024);
	o->raft.append_bytes_max = rng_magnitude(r, 200, 256 * 1024);
	o->raft.inflight_max = rng_magnitude(r, 1, 64);
	o->raft.snapshot_chunk_bytes = rng_magnitude(r, 100, 64 * 1024);
	o->raft.trailing_entries = rng_below(r, 64);
	o->snapshot_log_bytes = rng_magnitude(r, 2 * 1024, 512 * 1024);
	o->snapshot_slice_bytes = rng_magnitude(r, 100, 64 * 1024);
	o->store_inline = (uint32_t)rng_below(r, 64);
	o->weight = rng_permille(r, 200) ? 2 : 1; /* rarely: computing the ring takes time */
}

void restart_options(struct sim_node *n)
{
	const struct sim *s = n->sim;
	struct rng r = {s->options.seed ^ n->id << 56 ^ (uint64_t)n->life << 32};

	if (!sim_has(s, WITH_NEW_OPTIONS) || n->life == 1) {
		return;
	}
	draw_times(&r, &s->profile, &n->options);
	draw_sizes(&r, &n->options);
	n->options.delegation = rng_permille(&r, 700);
	SIM_TRACE(n->sim, n->id, "node.options",
		"ttl_ms=%" PRIu32 " timeo_ms=%" PRIu32 " election_ms=%" PRIu32
		" writeback_ms=%" PRIu32 " weight=%" PRIu32 " delegation=%d",
		n->options.ttl_ms, n->options.timeo_ms, n->options.raft.election_timeout_ms,
		n->options.writeback_ms, n->options.weight, n->options.delegation);
}
