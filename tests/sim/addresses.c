/*
 * addresses.c - where servers listen, and an operator who replaces and moves them.
 *
 * In all runs, a new server gets the address of one that is gone, and a stream needs one end that
 * knows the other's address. In the profile "replacements", an operator also does one task after
 * the other, while faults strike: replaces a voter, perhaps while another one sleeps; moves one;
 * or gives all servers new addresses at once, or each other's.
 */
#include "tests/sim/sim.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "core/base/base.h"

#define STEP_US (100 * SIM_MS)

static bool is_server(const struct sim_node *n)
{
	return n->presence != SIM_ABSENT && !n->options.client;
}

static bool takes_requests(const struct sim_node *n)
{
	return n->presence == SIM_UP && !n->dying && !node_is_closed(n);
}

/* --- addresses and streams ----------------------------------------------------------- */

void addresses_give(struct sim_node *n)
{
	for (struct sim_node *old = &n->sim->nodes[1]; n->addr[0] == '\0' && old < n; old++) {
		if (old->presence == SIM_ABSENT && old->started_before) {
			memcpy(n->addr, old->addr, sizeof n->addr);
			old->addr[0] = '\0';
		}
	}
	if (n->addr[0] == '\0') {
		(void)snprintf(n->addr, sizeof n->addr, "node%" PRIu64 ":7100", n->id);
	}
}

/* The node's last move, as the disk of `at` has it. */
static struct raft_server saved_move(const struct sim_node *at, uint64_t id)
{
	const struct raft_server *saved = raft_config_find(&at->disk.moves, id);

	return saved != NULL ? *saved : (struct raft_server){0};
}

static void tell(struct sim_node *n, struct raft_server told, bool dialled_there)
{
	if (told.move != 0 && n->presence == SIM_UP) {
		(void)turn_begin(n);
		(void)node_told_move(n->node, &told, dialled_there);
		turn_end(n);
	}
}

/* As daemon/net/peers/moved.c. A simulated move always ends the process. */
bool addresses_connect(struct sim_node *a, struct sim_node *b)
{
	const struct link *forth = &a->sim->net.link[a->id][b->id];
	const struct link *back = &a->sim->net.link[b->id][a->id];
	const bool dials = strcmp(forth->server.addr, b->addr) == 0;
	const bool is_dialled = back->wanted && strcmp(back->server.addr, a->addr) == 0;

	if (dials) {
		tell(b, saved_move(a, a->id), false);
		tell(b, forth->server, true);
	}
	if (is_dialled) {
		tell(a, back->server, true); /* by a probe, if `b` has its stream already */
	}
	return cluster_runs(a) && b->presence == SIM_UP && (dials || is_dialled) &&
	       saved_move(b, b->id).arrived >= forth->server.move &&
	       (!back->wanted || saved_move(a, a->id).arrived >= back->server.move);
}

/* Does the configuration of `at` have each server, at the place where it listens? */
static bool has_recorded_all(const struct sim_node *at)
{
	const struct raft_config *config = raft_config(node_raft(at->node));

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_node *n = &at->sim->nodes[id];
		const struct raft_server *s = raft_config_find(config, id);

		if (is_server(n) && (s == NULL || strcmp(s->addr, n->addr) != 0)) {
			return false;
		}
	}
	return true;
}

bool addresses_are_well(struct sim *s, char *why, size_t size)
{
	const struct raft_config *config = raft_config(node_raft(cluster_leader(s)->node));

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_node *at = &s->nodes[id];

		for (size_t i = 0; at->presence == SIM_UP && i < config->n; i++) {
			const struct sim_node *n = &s->nodes[config->servers[i].id];
			const struct raft_server *known =
				raft_config_find(node_members(at->node), n->id);

			if (is_server(n) && (known == NULL || strcmp(known->addr, n->addr) != 0)) {
				(void)snprintf(why, size,
					"node %u lacks the address of node %" PRIu64, id, n->id);
				return false;
			}
		}
	}
	return true;
}

/* --- moves --------------------------------------------------------------------------- */

static void on_moved(void *arg, int error, uint64_t id, const char *text)
{
	struct sim_node *at = arg;

	SIM_TRACE(at->sim, at->id, "move.answer", "id=%" PRIu64 " error=%d", id, error);
	if (error == EPERM) {
		at->sim->ops.to_ask[at->id][id] = true; /* it has not applied all sessions yet */
	} else if (error != 0 && error != EINPROGRESS && error != EEXIST) {
		sim_fail(at->sim, "move", "node %" PRIu64 " refuses: %s", at->id, text);
	}
}

/* Run `coordctl members move` wherever that is still to be done. Returns whether all is done. */
static bool ask_for_moves(struct sim *s)
{
	bool done = true;

	for (struct sim_node *at = &s->nodes[1]; at <= &s->nodes[SIM_IDS_MAX]; at++) {
		for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
			bool *to_ask = &s->ops.to_ask[at->id][id];

			if (*to_ask && takes_requests(at) && rng_permille(&s->rng, 500)) {
				*to_ask = false;
				(void)turn_begin(at);
				node_move_member(at->node, id, s->nodes[id].addr, on_moved, at);
				turn_end(at);
			}
			done = done && !*to_ask;
		}
	}
	return done;
}

static void relocate(struct sim_node *n, const char *addr)
{
	SIM_TRACE(n->sim, n->id, "node.relocated", "addr=%s", addr);
	if (cluster_runs(n)) {
		cluster_crash(n, true);
		chaos_node_down(n);
	}
	(void)snprintf(n->addr, sizeof n->addr, "%s", addr);
}

static void relocate_anew(struct sim_node *n)
{
	char addr[RAFT_ADDR_MAX];

	(void)snprintf(addr, sizeof addr, "moved%u:7100", ++n->sim->ops.n_addresses);
	relocate(n, addr);
}

/* Only if all know the earlier moves: otherwise the operator may have to repeat a command. */
static void renumber_all(struct sim *s)
{
	const bool rotates = rng_permille(&s->rng, 500);
	char previous[RAFT_ADDR_MAX] = "", own[RAFT_ADDR_MAX];

	for (struct sim_node *n = &s->nodes[1]; n <= &s->nodes[SIM_IDS_MAX]; n++) {
		if (is_server(n) && (!cluster_runs(n) || !has_recorded_all(n))) {
			return;
		}
		if (is_server(n)) {
			memcpy(previous, n->addr, sizeof previous);
		}
	}
	for (struct sim_node *n = &s->nodes[1]; n <= &s->nodes[SIM_IDS_MAX]; n++) {
		if (!is_server(n)) {
			continue;
		}
		memcpy(own, n->addr, sizeof own);
		if (rotates) {
			relocate(n, previous);
		} else {
			relocate_anew(n);
		}
		memcpy(previous, own, sizeof previous);
		for (unsigned at = 1; at <= SIM_IDS_MAX; at++) {
			s->ops.to_ask[at][n->id] = is_server(&s->nodes[at]);
		}
	}
}

/* --- replacements -------------------------------------------------------------------- */

static struct sim_node *any_member(struct sim *s, const struct raft_config *config)
{
	return &s->nodes[config->servers[rng_below(&s->rng, config->n)].id];
}

static void begin_replacement(struct sim *s, const struct raft_config *config)
{
	struct sim_operator *o = &s->ops;
	struct sim_node *sleeper = any_member(s, config);

	o->replaced = any_member(s, config)->id;
	o->successor = s->next_id;
	if (o->replaced == o->sleeper) {
		o->sleeper = 0;
	} else if (o->sleeper == 0 && config->n == 5 && sleeper->id != o->replaced &&
		   cluster_runs(sleeper)) {
		o->sleeper = sleeper->id;
		cluster_crash(sleeper, false);
	}
}

/* Remove the old server, add the new one, and often let that one lead. */
static void go_on_replacing(struct sim *s, struct sim_node *leader)
{
	struct sim_operator *o = &s->ops;
	const struct raft *r = node_raft(leader->node);
	const struct raft_server *added = raft_config_find(raft_config(r), o->successor);

	if (raft_config_find(raft_config(r), o->replaced) != NULL) {
		cluster_change(leader, RAFT_REMOVE, o->replaced);
	} else if (s->nodes[o->replaced].presence != SIM_ABSENT) {
		cluster_forget(&s->nodes[o->replaced]);
	} else if (s->next_id == o->successor) {
		cluster_change(leader, RAFT_ADD_LEARNER, o->successor);
	} else if (added != NULL && added->voter) {
		o->replaced = 0;
		if (rng_permille(&s->rng, 700)) {
			(void)turn_begin(leader);
			(void)raft_transfer(leader->node->raft, added->id, node_clock_ms(leader));
			turn_end(leader);
		}
	}
}

/* --- the operator -------------------------------------------------------------------- */

static void begin_task(struct sim *s, struct sim_node *leader)
{
	struct sim_operator *o = &s->ops;
	const struct raft_config *config = raft_config(node_raft(leader->node));

	if (o->sleeper != 0 && rng_permille(&s->rng, 200)) {
		chaos_node_down(&s->nodes[o->sleeper]);
		o->sleeper = 0;
	} else if (s->next_id <= SIM_IDS_MAX - s->profile.mounts && rng_permille(&s->rng, 500)) {
		begin_replacement(s, config);
	} else if (rng_permille(&s->rng, 600)) {
		struct sim_node *n = any_member(s, config);

		o->to_ask[leader->id][n->id] = true;
		relocate_anew(n);
	} else {
		renumber_all(s);
	}
}

static bool is_settled(const struct sim_node *leader)
{
	const struct raft *r = node_raft(leader->node);

	return takes_requests(leader) && raft_leader_ready(r) &&
	       raft_config_at(r, raft_commit(r)) == raft_config(r) &&
	       members_lacking(leader->node, WIRE_FORMAT_MOVES) == 0;
}

static void step(struct sim *s, struct sim_event *e)
{
	const bool has_asked = ask_for_moves(s);
	struct sim_node *leader = cluster_leader(s);

	if (s->chaos || !has_asked) {
		sim_at(s, s->now_us + STEP_US, 0, step);
	}
	if (!s->chaos || !has_asked || leader == NULL || !is_settled(leader)) {
		return;
	}
	if (s->ops.replaced != 0) {
		go_on_replacing(s, leader);
	} else if (has_recorded_all(leader) && rng_permille(&s->rng, 150)) {
		begin_task(s, leader);
	}
}

void addresses_start(struct sim *s)
{
	if (s->options.bias == BIAS_REPLACEMENTS) {
		sim_at(s, STEP_US, 0, step);
	}
}
