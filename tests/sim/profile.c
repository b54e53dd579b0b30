/*
 * profile.c - draws a cluster, its network, its clients and the kinds of its faults from the seed.
 */
#include "tests/sim/sim.h"

#include <stdio.h>

static void draw_network(struct sim *s)
{
	struct net *net = &s->net;

	net->delay_us = (uint32_t)rng_magnitude(&s->rng, 20, 10000);
	net->spread_us = (uint32_t)rng_magnitude(&s->rng, 20, 2 * net->delay_us + 20);
	net->ordered = rng_permille(&s->rng, 700);
	if (!net->ordered) {
		net->loss_permille = (unsigned)rng_below(&s->rng, 50);
		net->doubling_permille = (unsigned)rng_below(&s->rng, 50);
	}
}

static void name_locks(struct sim *s)
{
	for (unsigned i = 0; i < s->profile.locks; i++) {
		(void)snprintf(s->locks[i].name, sizeof s->locks[i].name, "lock%u", i);
	}
}

static void draw_profile(struct sim *s)
{
	static const unsigned sizes[] = {1, 3, 3, 3, 3, 3, 3, 5, 5, 5};
	static const unsigned owners[] = {0, 0, 1, 1, 1, 1, 2};
	static const unsigned families[] = {0, 0, 0, 1, 1, 2, 2};
	static const uint32_t ttls[] = {1500, 2000, 3000, 5000};
	struct sim_profile *p = &s->profile;

	p->nodes = sizes[rng_below(&s->rng, ARRAY_SIZE(sizes))];
	p->clients_per_node = (unsigned)rng_between(&s->rng, 1, p->nodes == 5 ? 4 : 6);
	p->locks = (unsigned)rng_between(&s->rng, 1, 5);
	p->ttl_ms = ttls[rng_below(&s->rng, ARRAY_SIZE(ttls))];
	p->timeo_ms = (uint32_t)rng_magnitude(&s->rng, 500, 8000);
	p->think_us = rng_magnitude(&s->rng, 10 * SIM_MS, 4000 * SIM_MS);
	p->hold_us = rng_magnitude(&s->rng, 10 * SIM_MS, 2000 * SIM_MS);
	p->fault_every_us = rng_magnitude(&s->rng, 200 * SIM_MS, 6000 * SIM_MS);
	p->fault_most_ms = 2 * p->ttl_ms + 500;
	p->turn_us = rng_permille(&s->rng, 500) ? 0 : rng_magnitude(&s->rng, 10, 2000);
	for (unsigned f = 0; f < FAULTS; f++) {
		p->weight[f] =
			rng_permille(&s->rng, 700) ? (unsigned)rng_between(&s->rng, 1, 10) : 0;
	}
	p->weight[FAULT_CRASH_ALL] = MIN(p->weight[FAULT_CRASH_ALL], 1);
	p->weight[FAULT_BREAK] += 1; /* at least one kind of fault */
	p->owners_per_node = owners[rng_below(&s->rng, ARRAY_SIZE(owners))];
	p->families_per_node = families[rng_below(&s->rng, ARRAY_SIZE(families))];
	p->ordered = p->owners_per_node == 0 && rng_permille(&s->rng, 500);
	p->patience_us = 4000 * SIM_MS;
	while (sim_has(s, WITH_MOMENTS) && p->moments == 0) {
		p->moments = (unsigned)rng_below(&s->rng, 1u << MOMENTS);
		p->moments &= (unsigned)rng_below(&s->rng, 1u << MOMENTS);
	}
	name_locks(s);
}

/* Small limits, so that runs reach them. All nodes have the same. */
static void draw_limits(struct sim *s)
{
	static const uint64_t trailing[] = {0, 2, 32, 8192};
	struct node_options o = s->nodes[1].options;

	o.raft.append_entries_max = rng_magnitude(&s->rng, 1, 1024);
	o.raft.append_bytes_max = rng_magnitude(&s->rng, 200, 256 * 1024);
	o.raft.inflight_max = rng_magnitude(&s->rng, 1, 64);
	if (s->options.bias == BIAS_SHORT_LEADERS) {
		o.raft.append_entries_max = 1;
		o.raft.inflight_max = 1;
	}
	o.raft.snapshot_chunk_bytes = rng_magnitude(&s->rng, 100, 64 * 1024);
	o.raft.trailing_entries = trailing[rng_below(&s->rng, ARRAY_SIZE(trailing))];
	o.snapshot_log_bytes = rng_magnitude(&s->rng, 2 * 1024, 512 * 1024);
	o.snapshot_slice_bytes = rng_magnitude(&s->rng, 100, 64 * 1024);
	if (s->options.bias == BIAS_MEMBERS) {
		o.snapshot_log_bytes = 2 * 1024;
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		struct node_options *to = &s->nodes[id].options;

		to->raft.append_entries_max = o.raft.append_entries_max;
		to->raft.append_bytes_max = o.raft.append_bytes_max;
		to->raft.inflight_max = o.raft.inflight_max;
		to->raft.snapshot_chunk_bytes = o.raft.snapshot_chunk_bytes;
		to->raft.trailing_entries = o.raft.trailing_entries;
		to->snapshot_log_bytes = o.snapshot_log_bytes;
		to->snapshot_slice_bytes = o.snapshot_slice_bytes;
		s->nodes[id].disk.batch_max = rng_magnitude(&s->rng, 1, 1024);
		s->nodes[id].disk.spread_us = (uint32_t)rng_magnitude(&s->rng, 20, 5000);
	}
}

/* So that the few names of a run take several slices, and need the permit. This has its own
 * generator, which leaves the other draws of a seed as they are. */
static void draw_costs(struct sim *s)
{
	static const size_t names[] = {2, 3, 64};
	struct rng r = {s->options.seed * 13 + 5};

	for (unsigned id = 1; id <= SIM_IDS_MAX && sim_has(s, WITH_HISTORY); id++) {
		s->nodes[id].options.work_slice = rng_magnitude(&r, 32, 16 * 1024);
		s->nodes[id].options.costly_names = names[rng_below(&r, ARRAY_SIZE(names))];
	}
}

static void draw_delegation(struct sim *s)
{
	uint32_t idle_ms = (uint32_t)rng_magnitude(&s->rng, 20, 5000);
	size_t idle_max = rng_magnitude(&s->rng, 1, 16);

	s->profile.delegation = rng_permille(&s->rng, 800);
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		struct node_options *o = &s->nodes[id].options;

		/* Nodes that do not ask for delegations must work with others that do. */
		o->delegation = s->profile.delegation && rng_permille(&s->rng, 900);
		o->delegation_idle_ms = idle_ms;
		o->delegations_idle_max = idle_max;
	}
}

/* Change the profile so that certain bugs show sooner than by chance. */
static void bias(struct sim *s)
{
	struct sim_profile *p = &s->profile;

	switch (s->options.bias) {
	case BIAS_ANY:
	case BIASES:
		UNREACHABLE();
	case BIAS_PLAIN:
		return;
	case BIAS_SHORT_LEADERS:
		/* Leaders change quickly while single entries travel slowly (figure 8 of the Raft
		 * paper). */
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_CRASH] = 3;
		p->weight[FAULT_ISOLATE] = 3;
		p->weight[FAULT_SPLIT] = 1;
		p->nodes = s->options.seed % 2 == 0 ? 3 : 5;
		p->fault_every_us = 250 * SIM_MS;
		p->fault_most_ms = 1200;
		p->think_us = 50 * SIM_MS;
		s->net.delay_us = 20000;
		s->net.spread_us = 20000;
		break;
	case BIAS_LEASES:
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_STALE_LEADER] = 1;
		p->weight[FAULT_LATE_ANSWERS] = 1;
		p->nodes = 5;
		p->locks = 1;
		p->fault_every_us = p->ttl_ms * 4 * SIM_MS;
		break;
	case BIAS_VALUES:
		/* Long enough for sessions to end while other nodes want their lines. */
		p->owners_per_node = 0;
		p->families_per_node = 0;
		p->clients_per_node = 1;
		p->ttl_ms = 1500;
		p->fault_every_us = 700 * SIM_MS;
		p->fault_most_ms = 6000;
		p->think_us = 60 * SIM_MS;
		break;
	case BIAS_QUEUES:
		/* Views follow each other while many frames are on their way and some nodes lag
		 * behind. */
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_CRASH] = 3;
		p->weight[FAULT_PAUSE] = 2;
		p->weight[FAULT_STOP] = 3;
		p->weight[FAULT_ISOLATE] = 2;
		p->weight[FAULT_SLOW_LINKS] = 6;
		p->weight[FAULT_LAG] = 4;
		p->nodes = s->options.seed % 2 == 0 ? 3 : 5;
		p->owners_per_node = 0;
		p->families_per_node = 0;
		p->clients_per_node = 1;
		p->ttl_ms = 1500;
		p->fault_every_us = 250 * SIM_MS;
		p->fault_most_ms = 1000;
		p->think_us = 60 * SIM_MS;
		p->hold_us = 60 * SIM_MS;
		s->net.delay_us = 2000;
		s->net.spread_us = 20000;
		s->net.ordered = true; /* frames are late, but never lost */
		s->net.loss_permille = 0;
		s->net.doubling_permille = 0;
		break;
	case BIAS_ORDER:
		/* Nested locks with much contention, but without deadlocks. */
		p->clients_per_node = 1;
		p->owners_per_node = 0;
		p->families_per_node = 4;
		p->ordered = true;
		p->locks = 6;
		p->think_us = 50 * SIM_MS;
		p->hold_us = 100 * SIM_MS;
		name_locks(s);
		break;
	case BIAS_HANDOVERS:
		/* One lock changes its holder quickly, while frames about it come late, or
		 * twice. */
		p->nodes = 3;
		p->clients_per_node = 2;
		p->owners_per_node = 0;
		p->families_per_node = 0;
		p->locks = 1;
		p->think_us = 2 * SIM_MS;
		p->hold_us = 2 * SIM_MS;
		p->patience_us = 50 * SIM_MS;
		s->net.delay_us = 200;
		s->net.spread_us = 20000;
		s->net.ordered = false;
		s->net.doubling_permille = 200;
		break;
	case BIAS_SLOTS:
		/* Locks that are taken and released under a mutex, which changes its holder
		 * quickly. */
		p->nodes = 3;
		p->clients_per_node = 0;
		p->owners_per_node = 0;
		p->families_per_node = 2;
		p->ordered = true;
		p->slots = true;
		p->locks = 3;
		p->think_us = 2 * SIM_MS;
		p->hold_us = 2 * SIM_MS;
		s->net.delay_us = 200;
		s->net.spread_us = 2000;
		name_locks(s);
		break;
	case BIAS_MEMBERS:
		/* Membership changes while leaders change, with many snapshots. */
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_MEMBERSHIP] = 12;
		p->weight[FAULT_ISOLATE] = 2;
		p->weight[FAULT_CRASH] = 1;
		p->weight[FAULT_SLOW_DISK] = 1;
		p->nodes = s->options.seed % 2 == 0 ? 3 : 5;
		p->fault_every_us = 100 * SIM_MS;
		p->fault_most_ms = 1500;
		p->think_us = 50 * SIM_MS;
		p->hold_us = 20 * SIM_MS;
		break;
	case BIAS_REPLACEMENTS:
		/* The operator of addresses.c gets on between the faults. */
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_CRASH] = 2;
		p->weight[FAULT_ISOLATE] = 1;
		p->weight[FAULT_BREAK] = 2;
		p->weight[FAULT_SLOW_LINKS] = 1;
		p->nodes = s->options.seed % 2 == 0 ? 3 : 5;
		p->clients_per_node = 1;
		p->fault_every_us = 3000 * SIM_MS;
		p->fault_most_ms = 1500;
		break;
	case BIAS_TAKEOVERS:
		/* Processes are killed or replaced while locks change hands, and are back soon. */
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_CRASH] = 8;
		p->weight[FAULT_ISOLATE] = 1;
		p->weight[FAULT_SLOW_LINKS] = 1;
		p->weight[FAULT_STOP] = 4; /* a planned restart */
		p->nodes = 3;
		p->clients_per_node = (unsigned)rng_between(&s->rng, 1, 3);
		p->owners_per_node = (unsigned)rng_below(&s->rng, 2);
		p->families_per_node = 0;
		p->locks = s->options.seed % 2 == 0 ? 1 : 3;
		p->fault_every_us = 300 * SIM_MS;
		p->fault_most_ms = p->ttl_ms;
		p->think_us = rng_magnitude(&s->rng, 10 * SIM_MS, 300 * SIM_MS);
		p->hold_us = 20 * SIM_MS;
		s->net.ordered = true; /* as in TCP */
		s->net.loss_permille = 0;
		s->net.doubling_permille = 0;
		name_locks(s);
		break;
	case BIAS_SESSIONS:
		/* The sessions of client mounts end and resume, while members go on writing. */
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_CRASH] = 4;
		p->weight[FAULT_STOP] = 4;
		p->weight[FAULT_LAG] = 4;
		p->weight[FAULT_PAUSE] = 1;
		p->weight[FAULT_ISOLATE] = 2;
		p->weight[FAULT_SLOW_LINKS] = 1;
		p->nodes = 3;
		p->clients_per_node = 1;
		p->owners_per_node = 0;
		p->families_per_node = 0;
		p->ttl_ms = 1500;
		p->fault_every_us = 400 * SIM_MS;
		p->fault_most_ms = 2500;
		p->think_us = rng_magnitude(&s->rng, 50 * SIM_MS, 2000 * SIM_MS);
		break;
	case BIAS_TIMEOUTS:
		/* Requests time out because the log is slow, while sessions live on. */
		memset(p->weight, 0, sizeof p->weight);
		p->weight[FAULT_SLOW_DISK] = 4;
		p->weight[FAULT_LOW_SPACE] = 1;
		p->owners_per_node = 2;
		p->timeo_ms = 100;
		p->fault_every_us = 500 * SIM_MS;
		break;
	}
}

/* Take back all that was drawn for the options of the nodes. */
static void use_defaults(struct sim *s)
{
	struct node_options usual;

	node_options_default(&usual);
	s->profile.fault_most_ms = s->profile.fault_most_ms * usual.ttl_ms / s->profile.ttl_ms;
	s->profile.ttl_ms = usual.ttl_ms;
	s->profile.timeo_ms = usual.timeo_ms;
	s->profile.delegation = usual.delegation;
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		struct node_options *o = &s->nodes[id].options;

		usual.raft.id = id;
		usual.client = o->client;
		usual.version = o->version;
		memcpy(usual.uuid, o->uuid, sizeof usual.uuid);
		usual.store_sweep_ms = o->store_sweep_ms; /* no option, and longer than a run */
		*o = usual;
	}
}

void profile_draw(struct sim *s)
{
	draw_profile(s);
	draw_network(s);
	bias(s);
}

void profile_draw_options(struct sim *s)
{
	draw_limits(s);
	draw_costs(s);
	draw_delegation(s);
	if (sim_has(s, WITH_DEFAULTS)) {
		use_defaults(s);
	}
}
