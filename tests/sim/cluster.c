/*
 * cluster.c - the processes of the nodes, their clocks, and struct env.
 *
 * Everything that happens to a node happens in a turn: the node is told the time, gets its inputs
 * and is flushed, and then the checks run. A process that must end during a turn (a failed sync, a
 * clean stop) ends after it.
 */
#include "tests/sim/jobs.h"
#include "tests/sim/restorers.h"
#include "tests/sim/sim.h"
#include "tests/sim/values.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "core/wire.h"
#include "tests/sim/tours.h"

#define STOP_MAX_MS 5000 /* for a clean shutdown, as in the daemon's unit file */

/* --- clocks -------------------------------------------------------------------------- */

uint64_t node_clock_ms(const struct sim_node *n)
{
	int64_t now_us = (int64_t)n->sim->now_us;

	return (uint64_t)((n->clock_offset_us + now_us + now_us * n->drift_ppm / 1000000) / 1000);
}

/* --- turns --------------------------------------------------------------------------- */

static void another_turn(struct sim *s, struct sim_event *e)
{
	(void)s; /* the event only causes a turn */
	(void)e;
}

bool turn_begin(struct sim_node *n)
{
	ASSERT(n->presence == SIM_UP);
	ASSERT(!n->in_turn);
	n->in_turn = true;
	node_set_now(n->node, node_clock_ms(n), wall_clock_ms(n));
	return !n->dying;
}

static void process_ends(struct sim_node *n)
{
	bool clean = n->stopping;

	cluster_crash(n, false);
	n->dying = false;
	SIM_TRACE(n->sim, n->id, "node.ended", "clean=%d", clean);
	chaos_node_down(n);
}

static void plan_turn(struct sim_node *n)
{
	const uint64_t at_ms = node_next_turn_ms(n->node);

	if (at_ms != 0 && at_ms != n->next_turn_ms) {
		sim_at(n->sim, n->sim->now_us + (at_ms - MIN(at_ms, node_clock_ms(n))) * SIM_MS + 1,
			n->id, another_turn);
	}
	n->next_turn_ms = at_ms;
}

void turn_end(struct sim_node *n)
{
	struct sim *s = n->sim;

	if (!n->dying) {
		if (s->now_us % 2 == 0) {
			node_answer(n->node); /* the daemon answers its mount early */
		}
		node_flush(n->node);
	}
	n->in_turn = false;
	if (n->dying) {
		process_ends(n);
		return;
	}
	watch_turn(n);
	wall_clocks_check(n);
	takeovers_check_leases(n);
	n->n_holders = node_lease_end(n->node) != 0 ? 0 : n->n_holders;
	clients_check_owed(n);
	jobs_turn(n);
	values_turn(n);
	moments_turn(n);
	if (node_wants_turn(n->node)) {
		sim_at(s, s->now_us + rng_between(&s->rng, 20, 500), n->id, another_turn);
	}
	plan_turn(n);
	holds_check(s, n->id, false);
}

void cluster_probe(struct sim_node *n)
{
	if (n->presence == SIM_UP && !n->in_turn) {
		(void)turn_begin(n);
		turn_end(n);
	}
}

static void tick(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	uint64_t period_us = n->options.raft.heartbeat_ms * SIM_MS / 4;

	node_tick(n->node);
	sim_at(s, s->now_us + period_us - rng_below(&s->rng, period_us / 8 + 1), n->id, tick);
}

/* --- struct env, apart from disk.c and snapfile.c ------------------------------------ */

static void env_send(void *ctx, uint64_t to, const void *frame, size_t len)
{
	struct sim_node *n = ctx;

	watch_frame(n, to, (const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES,
		len - WIRE_FRAME_HEADER_BYTES);
	values_sent(n, to, (const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES,
		len - WIRE_FRAME_HEADER_BYTES);
	jobs_sent(
		n, (const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES, len - WIRE_FRAME_HEADER_BYTES);
	mounts_sent(
		n, (const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES, len - WIRE_FRAME_HEADER_BYTES);
	net_send(n->sim, n->id, to, frame, len);
}

static void env_peers(void *ctx, const struct raft_config *config)
{
	struct sim_node *n = ctx;

	net_wanted(n->sim, n->id, config);
}

static uint64_t env_silent_ms(void *ctx, uint64_t id)
{
	const struct sim_node *n = ctx;
	const struct link *l = &n->sim->net.link[n->id][id];

	return l->connected && !l->cut ? 0 : UINT64_MAX;
}

static enum peer_fault env_fault(void *ctx, uint64_t id)
{
	const struct sim_node *n = ctx;

	return id == n->id                       ? PEER_WELL
	       : n->sim->net.link[n->id][id].cut ? PEER_TIMED_OUT
						 : PEER_NOT_LISTENING;
}

static void env_fatal(void *ctx, const char *text)
{
	struct sim_node *n = ctx;

	if (!n->set_back) {
		sim_fail(n->sim, "fatal", "node %" PRIu64 " cannot go on: %s", n->id, text);
	}
	SIM_TRACE(n->sim, n->id, "node.fatal", "text=\"%s\"", text);
	n->dying = true;
}

static void env_condemn(void *ctx)
{
	((struct sim_node *)ctx)->disk.condemned = true;
}

static void env_stopped(void *ctx)
{
	struct sim_node *n = ctx;

	if (!n->stopping && n->change.under_way && n->change.kind == RAFT_REMOVE &&
		n->change.id == n->id) {
		sim_fail(n->sim, "members", "node %" PRIu64 " has left without an answer", n->id);
	}
	n->dying = true;
}

static void env_trace(void *ctx, enum trace_level level, const char *event, const char *kv)
{
	struct sim_node *n = ctx;

	sim_trace(n->sim, n->id, event, "%s", kv);
	if (level == TRACE_WARN && strcmp(event, "backlog.skipped") == 0) {
		jobs_skipped(n, strtoull(strrchr(kv, '=') + 1, NULL, 10));
	}
	if (level == TRACE_ERROR && strcmp(event, "state.differs") == 0 && !n->sim->planting) {
		sim_fail(n->sim, "comparison", "node %" PRIu64 " raises a false alarm: %s", n->id,
			kv);
	}
	if (level == TRACE_ERROR && strcmp(event, "store.missing") == 0) {
		sim_fail(
			n->sim, "store", "node %" PRIu64 " says that there is none: %s", n->id, kv);
	}
}

static void env_init(struct sim_node *n)
{
	n->env = (struct env){
		.ctx = n,
		.send = env_send,
		.peers = env_peers,
		.silent_ms = env_silent_ms,
		.fault = env_fault,
		.journal = journal_model_env(&n->journal),
		.fatal = env_fatal,
		.condemn = env_condemn,
		.stopped = env_stopped,
	};
	n->env.trace =
		(struct tracer){env_trace, n, sim_tracing(n->sim) ? TRACE_DEBUG : TRACE_WARN};
	moments_env(n);
	mounts_env(n);
	if (!n->options.client) {
		disk_env(&n->env);
		snapfile_env(&n->env);
		chunkfile_env(n);
		store_env(n);
	}
}

/* --- start and end ------------------------------------------------------------------- */

static void add_founder(struct raft_config *c, struct sim_node *n)
{
	struct raft_server server = {.id = n->id, .voter = true};

	addresses_give(n);
	memcpy(server.addr, n->addr, sizeof server.addr);
	raft_config_insert(c, &server);
}

static void node_init(struct sim *s, uint64_t id)
{
	struct sim_node *n = &s->nodes[id];

	n->sim = s;
	n->id = id;
	node_options_default(&n->options);
	n->options.raft.id = id;
	n->options.client = mounts_has(s, id);
	n->options.ttl_ms = s->profile.ttl_ms;
	n->options.timeo_ms = s->profile.timeo_ms;
	n->options.delegation = s->profile.delegation;
	n->options.version = "simulated";
	memset(n->options.uuid, (int)id, sizeof n->options.uuid);
	disk_init(&n->disk);
	n->clock_offset_us = (int64_t)rng_between(&s->rng, 1000 * SIM_MS, 1000000 * SIM_MS);
	n->drift_ppm = (int32_t)rng_between(&s->rng, 0, 20000) - 10000;
	if (sim_has(s, WITH_DRIFT)) {
		n->drift_ppm = n->drift_ppm * 9 / 2; /* clocks differ by 9 %; lease.c allows 10 */
	}
	env_init(n);
}

void cluster_init(struct sim *s, unsigned n)
{
	struct raft_config config = {0};

	ASSERT(n <= SIM_IDS_MAX);
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		node_init(s, id);
	}
	for (unsigned id = 1; id <= n; id++) {
		add_founder(&config, &s->nodes[id]);
	}
	for (unsigned id = 1; id <= n; id++) {
		ASSERT(raft_config_copy(&config, &s->nodes[id].boot) == 0);
		s->nodes[id].presence = SIM_DOWN;
	}
	raft_config_fini(&config);
	s->next_id = n + 1;
	net_init(s);
}

void cluster_fini(struct sim *s)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		s->nodes[id].presence = SIM_ABSENT;
		sim_unpark(&s->nodes[id]);
		node_free(s->nodes[id].node);
		journal_model_clear(&s->nodes[id].journal);
		disk_fini(&s->nodes[id].disk);
		raft_config_fini(&s->nodes[id].boot);
		s->nodes[id].node = NULL;
	}
	mounts_free(s);
}

struct sim_node *cluster_node(struct sim *s, uint64_t id)
{
	ASSERT(id > 0 && id <= SIM_IDS_MAX);
	return &s->nodes[id];
}

bool cluster_runs(const struct sim_node *n)
{
	return n->presence == SIM_UP || n->presence == SIM_PAUSED;
}

/* As in daemon/server/server_disk.c: start a node from what its disk has. */
static void process_new(struct sim_node *n)
{
	struct disk *d = &n->disk;
	struct raft_config config = {0};
	CLEANUP(freep) struct backlog_found *chunk_files = chunk_model_list(&d->chunks);
	struct node_start start = {.chunk_files = chunk_files, .n_chunk_files = d->chunks.n};
	size_t covered;

	if (d->condemned) {
		sim_fail(n->sim, "start", "node %" PRIu64 " starts with what it has lost", n->id);
	}
	disk_recover(n);
	start.raft.term = d->term;
	start.raft.vote = d->vote;
	start.raft.config = &n->boot;
	n->journal.lost = n->journal.lost || !n->started_before;
	n->stopping = false;
	start.owners = d->owners;
	start.n_owners = d->n_owners;
	start.moves = &d->moves;
	if (d->newest.index > 0) {
		ASSERT(snap_file_config(&d->newest, &config));
		start.snapshot = true;
		start.raft.config = &config;
		start.raft.snapshot_index = d->newest.index;
		start.raft.snapshot_term = d->newest.term;
	}
	covered = d->newest.index - d->log.prev_index;
	start.raft.entries = d->log.n > covered ? d->log.entries + covered : NULL;
	start.raft.n_entries = d->log.n - covered;
	n->env.backlog.numbers_after = d->chunks.last_number;
	n->options.raft.seed = rng_next(&n->sim->rng);
	takeovers_start(n, &start.predecessor);
	if (node_new(&n->options, &n->env, &start, node_clock_ms(n), &n->node) != 0) {
		sim_fail(n->sim, "start", "node %" PRIu64 " does not start from its own disk",
			n->id);
	}
	raft_config_fini(&config);
}

void cluster_wake(struct sim_node *n)
{
	mind_node_up(n);
	owner_mind_node_up(n);
	jobs_node_up(n);
	values_node_up(n);
	makers_node_up(n);
	ephemeral_node_up(n);
	families_node_up(n);
}

void cluster_start(struct sim_node *n)
{
	struct sim *s = n->sim;
	struct core_listener listener;

	ASSERT(n->presence == SIM_DOWN);
	n->life++;
	n->moments = 0;
	n->had_session = false;
	n->next_owner = n->takeover.waits ? n->next_owner : 1;
	SIM_TRACE(s, n->id, "node.start",
		"life=%" PRIu32 " term=%" PRIu64 " vote=%" PRIu64 " snapshot=%" PRIu64
		" last=%" PRIu64,
		n->life, n->disk.term, n->disk.vote, n->disk.newest.index, disk_last(&n->disk));
	watch_started(n);
	n->presence = SIM_UP;
	restart_options(n);
	process_new(n);
	n->started_before = true;
	clients_listener(n, &listener);
	core_listen(node_core(n->node), &listener);
	sim_at(s, s->now_us, n->id, tick);
	mounts_node_up(n);
	if (!n->takeover.waits) {
		cluster_wake(n);
	} /* else see takeovers_done() */
}

void cluster_join(struct sim *s, uint64_t id, const struct raft_config *config)
{
	struct sim_node *n = cluster_node(s, id);

	ASSERT(n->presence == SIM_ABSENT);
	ASSERT(raft_config_find(config, id) != NULL);
	raft_config_fini(&n->boot);
	ASSERT(raft_config_copy(config, &n->boot) == 0);
	n->presence = SIM_DOWN;
	cluster_start(n);
}

void cluster_crash(struct sim_node *n, bool reboot)
{
	struct sim *s = n->sim;
	bool mount_stays = !reboot && takeovers_begin(n);

	ASSERT(cluster_runs(n));
	ASSERT(!n->in_turn);
	SIM_TRACE(s, n->id, "node.crash", "reboot=%d mount_stays=%d", reboot, mount_stays);
	if (mount_stays) {
		n->owed_session = 0;
	} else if (!reboot) {
		clients_owe(n);
	} else {
		n->owed_session = 0;
		clients_all_end(n);
	}
	if (mount_stays) {
		clients_suspend(n);
		owners_suspend(n);
	} else {
		clients_node_gone(s, n->id);
		owners_node_gone(s, n->id);
	}
	jobs_node_gone(s, n->id, mount_stays);
	restorers_node_gone(s, n->id);
	tours_node_gone(n);
	values_node_gone(s, n->id, mount_stays);
	makers_node_gone(s, n->id, reboot);
	ephemeral_node_gone(n, mount_stays);
	n->presence = SIM_DOWN;
	sim_unpark(n);
	n->change.under_way = false;
	n->journal.frozen = true;
	node_free(n->node);
	n->node = NULL;
	disk_crash(n);
	net_node_gone(s, n->id);
	mounts_node_gone(s, n->id);
	if (reboot) {
		int64_t booted_us = (int64_t)rng_between(&s->rng, 1000 * SIM_MS, 9000 * SIM_MS);

		takeovers_forget(n);
		/* A real client has a new number then: under one number, no clock goes back. */
		if (!n->options.client) {
			n->clock_offset_us += booted_us - (int64_t)node_clock_ms(n) * 1000;
		}
	}
}

void cluster_pause(struct sim_node *n)
{
	ASSERT(n->presence == SIM_UP);
	n->presence = SIM_PAUSED;
	SIM_TRACE(n->sim, n->id, "node.pause", "clock=%" PRIu64, node_clock_ms(n));
}

void cluster_resume(struct sim_node *n)
{
	ASSERT(n->presence == SIM_PAUSED);
	n->presence = SIM_UP;
	SIM_TRACE(n->sim, n->id, "node.resume", "clock=%" PRIu64, node_clock_ms(n));
	cluster_probe(n);
	holds_check(n->sim, n->id, true);
	sim_unpark(n);
}

void cluster_stop(struct sim_node *n)
{
	ASSERT(n->presence == SIM_UP);
	SIM_TRACE(n->sim, n->id, "node.stop", "max_ms=%d", STOP_MAX_MS);
	(void)turn_begin(n);
	n->stopping = true;
	clients_session_lost(n);
	owners_session_lost(n);
	node_shutdown(n->node, STOP_MAX_MS);
	turn_end(n);
}

void cluster_forget(struct sim_node *n)
{
	if (cluster_runs(n)) {
		cluster_crash(n, false);
	}
	takeovers_forget(n);
	SIM_TRACE(n->sim, n->id, "node.forgotten", "id=%" PRIu64, n->id);
	n->presence = SIM_ABSENT;
}

struct sim_node *cluster_leader(struct sim *s)
{
	struct sim_node *leader = NULL;
	uint64_t term = 0;

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		struct sim_node *n = &s->nodes[id];
		const struct raft *r;

		if (!cluster_runs(n) || n->options.client) {
			continue;
		}
		r = node_raft(n->node);
		if (raft_role(r) == RAFT_LEADER && raft_term(r) > term) {
			term = raft_term(r);
			leader = n;
		}
	}
	return leader;
}

/* --- membership ---------------------------------------------------------------------- */

static void change_done(void *arg, int error, uint64_t id, const char *text)
{
	struct sim_node *at = arg;
	struct membership_change change = at->change;

	at->change.under_way = false;
	SIM_TRACE(at->sim, at->id, "member.answer", "kind=%d id=%" PRIu64 " error=%d text=%s",
		(int)change.kind, id, error, text != NULL ? text : "");
	chaos_membership_changed(at, &change, error);
}

void cluster_change(struct sim_node *at, enum raft_change kind, uint64_t id)
{
	static const enum core_member_change changes[] = {
		[RAFT_ADD_LEARNER] = CORE_MEMBER_ADD,
		[RAFT_PROMOTE] = CORE_MEMBER_PROMOTE,
		[RAFT_REMOVE] = CORE_MEMBER_REMOVE,
		[RAFT_DEMOTE] = CORE_MEMBER_DEMOTE,
	};
	struct sim_node *n = cluster_node(at->sim, id);

	if (at->change.under_way) {
		return;
	}
	if (kind == RAFT_ADD_LEARNER) {
		addresses_give(n);
	}
	SIM_TRACE(at->sim, at->id, "member.ask", "kind=%d id=%" PRIu64, (int)kind, id);
	(void)turn_begin(at);
	at->change = (struct membership_change){true, kind, id};
	core_change_member(node_core(at->node), changes[kind], id, n->addr, change_done, at);
	turn_end(at);
}
