/*
 * makers.c - users who lock by making a file: O_EXCL, mkdir(2), rm(1).
 *
 * Each node has one maker, so all locks that the node holds by name belong to it. The maker takes
 * names, some of which others hold, gives them back, and may give up a request. Sometimes it acts
 * as root and forces out another node's lock by name. Its locks survive when the node's process
 * dies and is back in time. The maker then looks for its lock, which must be there if the session
 * was resumed.
 *
 * A forced release takes effect before its victim is told. So the victim relies on nothing from the
 * request on (sim_lock.forced).
 */
#include "tests/sim/sim.h"

#include <inttypes.h>

#define LOOK_US (20 * SIM_MS)

static void maker_wakes(struct sim *s, struct sim_event *e);

static struct core *maker_core(const struct sim_maker *m)
{
	return node_core(m->sim->nodes[m->node].node);
}

static struct core_name maker_name(const struct sim_maker *m)
{
	const char *name = m->sim->locks[m->lock].name;

	return (struct core_name){name, strlen(name)};
}

static void maker_move(struct sim_maker *m, enum maker_state to, const char *why)
{
	SIM_TRACE(m->sim, m->node, "maker", "lock=%s %d->%d why=%s token=%" PRIu64,
		m->sim->locks[m->lock].name, (int)m->state, (int)to, why, m->token);
	sim_hash_u64(m->sim, m->node << 8 | (uint64_t)to, m->token);
	m->state = to;
	m->holds = to == MAKER_HOLDING;
}

static void plan(struct sim_maker *m, uint64_t in_us)
{
	struct sim *s = m->sim;
	struct sim_event *e;

	m->plan++;
	if (cluster_runs(&s->nodes[m->node])) {
		e = sim_at(s, s->now_us + in_us, m->node, maker_wakes);
		e->a = m->node;
		e->b = m->plan;
	}
}

static void plan_next(struct sim_maker *m)
{
	const struct sim_profile *p = &m->sim->profile;

	plan(m, rng_magnitude(&m->sim->rng, 50,
			m->state == MAKER_HOLDING ? MAX(p->hold_us, 100)
						  : MAX(p->think_us / 2, 100)));
}

/* A lock may be lost by force or with the session, but the node must report the loss. */
static void check_denied(const struct sim_maker *m, enum status st)
{
	if (m->state == MAKER_DROPPING && st == ST_DENIED && m->relied) {
		sim_fail(m->sim, "held by name",
			"node %" PRIu64 " does not hold %s any more, and has not said so", m->node,
			m->sim->locks[m->lock].name);
	}
}

/* --- answers ------------------------------------------------------------------------- */

static void holds_now(struct sim_maker *m, uint64_t token)
{
	m->token = token;
	m->session = node_session(m->sim->nodes[m->node].node);
	m->since_us = m->sim->now_us;
	m->fresh = true;
	maker_move(m, MAKER_HOLDING, "granted");
}

static void answered(void *arg, enum status st, uint64_t token)
{
	struct sim_maker *m = arg;

	if (m->op == NULL) {
		return; /* the node died meanwhile */
	}
	m->op = NULL;
	if (node_lease_end(m->sim->nodes[m->node].node) != 0) {
		m->is_back = false; /* the node may undo a request after its answer */
	}
	check_denied(m, st);
	if (m->state == MAKER_TAKING && st == ST_OK) {
		m->sim->n_grants++;
		holds_made(m, token);
		holds_now(m, token);
	} else if (m->state == MAKER_DROPPING && (st == ST_TIMEOUT || st == ST_NO_SPACE)) {
		m->unwanted = true; /* released or not, the maker no longer relies on the lock */
		maker_move(m, MAKER_LOOKING, status_name(st));
	} else {
		maker_move(m, MAKER_IDLE, status_name(st));
	}
	plan_next(m);
}

/* --- what a maker does --------------------------------------------------------------- */

static void takes(struct sim_maker *m)
{
	const struct core_name_request request = {
		.name = maker_name(m),
		.directory = rng_permille(&m->sim->rng, 500),
		.attr = {.mode = 0644},
		.task = {.pid = 7000 + (uint32_t)m->node, .start = 1},
	};

	m->unwanted = false;
	maker_move(m, MAKER_TAKING, "wants");
	m->op = core_name_take(maker_core(m), &request, answered, m);
	if (m->op != NULL && rng_permille(&m->sim->rng, 300)) {
		plan(m, rng_magnitude(&m->sim->rng, 100, 4000 * SIM_MS));
	}
}

static void drops(struct sim_maker *m)
{
	m->relied = m->holds;
	maker_move(m, MAKER_DROPPING, "done");
	m->op = core_name_drop(maker_core(m), maker_name(m), answered, m);
}

/* Find a lock that is held by name, by this node or another one, and select it for the maker. */
static bool finds(struct sim_maker *m, bool here, struct core_lock_info *ret_info)
{
	struct sim *s = m->sim;

	for (unsigned l = 0; l < s->profile.locks; l++) {
		const struct core_name name = {s->locks[l].name, strlen(s->locks[l].name)};

		if (core_lock_info(maker_core(m), name, ret_info) && ret_info->by_name &&
			ret_info->here == here) {
			m->lock = l;
			return true;
		}
	}
	return false;
}

/* Force out another node's lock by name, if this node knows of one. */
static void forces(struct sim_maker *m)
{
	struct core_lock_info info;
	struct sim_lock *l;

	if (!finds(m, false, &info)) {
		plan_next(m);
		return;
	}
	l = &m->sim->locks[m->lock];
	l->forced = MAX(l->forced, info.token);
	maker_move(m, MAKER_FORCING, "root");
	m->op = core_lock_break(maker_core(m), maker_name(m), info.token, 0, answered, m);
}

/* Look for the lock after a restart, or when the result of a request is unknown. */
static void looks(struct sim_maker *m)
{
	const struct sim_node *n = &m->sim->nodes[m->node];
	struct core_lock_info info;
	bool here;

	if (node_lease_end(n->node) == 0) {
		plan(m, LOOK_US); /* without a session, nothing is certain */
		return;
	}
	here = core_lock_info(maker_core(m), maker_name(m), &info) && info.by_name && info.here;
	if (m->must_be_there && node_session(n->node) == m->session &&
		(m->token > m->sim->locks[m->lock].forced || !m->rebooted) &&
		(!here || info.token != m->token)) {
		sim_fail(m->sim, "held by name",
			"node %" PRIu64 " is back in session %" PRIu64
			" without lock %s, token %" PRIu64,
			m->node, m->session, m->sim->locks[m->lock].name, m->token);
	}
	m->must_be_there = false;
	if (here && m->unwanted) {
		drops(m);
		return;
	}
	if (here) {
		holds_now(m, info.token);
	} else {
		maker_move(m, MAKER_IDLE, "looked");
	}
	plan_next(m);
}

/* After a reboot, the node does not know which requests for names were not answered or timed out.
 * So in that session it may hold locks that the maker does not know. */
static bool in_doubt(struct sim_maker *m)
{
	uint64_t session = node_session(m->sim->nodes[m->node].node);

	if (m->rebooted && session != 0) {
		m->rebooted = false;
		m->doubtful = session;
	}
	return session != 0 && session == m->doubtful;
}

/* A node that is back in its session must not hold a lock that its maker does not know. */
static void check_nothing_left(struct sim_maker *m)
{
	struct core_lock_info info;

	if (m->is_back && node_lease_end(m->sim->nodes[m->node].node) != 0) {
		m->is_back = false;
		if (finds(m, true, &info)) {
			sim_fail(m->sim, "held by name",
				"node %" PRIu64 " is back with lock %s, of which nobody knows",
				m->node, m->sim->locks[m->lock].name);
		}
	}
}

static void idle_maker_acts(struct sim_maker *m)
{
	struct sim *s = m->sim;
	struct core_lock_info info;

	if (!in_doubt(m)) {
		check_nothing_left(m);
	} else if (finds(m, true, &info)) {
		drops(m);
		return;
	}
	if (!s->chaos) {
		plan(m, 20 * LOOK_US); /* the node may hear of a lock only now */
		return;
	}
	m->lock = (unsigned)rng_below(&s->rng, s->profile.locks);
	if (rng_permille(&s->rng, 150)) {
		forces(m);
	} else {
		takes(m);
	}
}

static void maker_wakes(struct sim *s, struct sim_event *e)
{
	struct sim_maker *m = &s->makers[e->a];

	if (m->plan != e->b || node_is_closed(&s->nodes[m->node])) {
		return;
	}
	switch (m->state) {
	case MAKER_IDLE:
		idle_maker_acts(m);
		break;
	case MAKER_TAKING:
		core_lock_give_up(maker_core(m), m->op);
		break;
	case MAKER_HOLDING:
		drops(m);
		break;
	case MAKER_LOOKING:
		looks(m);
		break;
	case MAKER_DROPPING:
	case MAKER_FORCING:
		break; /* the answer comes in time */
	}
}

/* --- what happens to a maker --------------------------------------------------------- */

void makers_node_up(struct sim_node *n)
{
	struct sim *s = n->sim;
	struct sim_maker *m = &s->makers[n->id];

	if (!sim_has(s, WITH_MAKERS)) {
		return;
	}
	if (m->sim == NULL) {
		*m = (struct sim_maker){.sim = s, .node = n->id};
	}
	plan(m, LOOK_US);
}

void makers_node_gone(struct sim *s, uint64_t node, bool reboot)
{
	struct sim_maker *m = &s->makers[node];
	bool nothing;

	m->rebooted |= reboot;
	m->is_back = true;
	if (m->sim == NULL || m->state == MAKER_IDLE) {
		return;
	}
	nothing = m->state == MAKER_FORCING || m->state == MAKER_TAKING;
	m->must_be_there =
		m->state == MAKER_HOLDING || (m->state == MAKER_LOOKING && m->must_be_there);
	m->unwanted |= m->state == MAKER_DROPPING;
	m->op = NULL;
	m->plan++;
	maker_move(m, nothing ? MAKER_IDLE : MAKER_LOOKING, "node gone");
}

void makers_name_lost(struct sim_node *n, struct core_name name)
{
	struct sim_maker *m = &n->sim->makers[n->id];
	struct core_name own;

	if (m->sim == NULL) {
		return;
	}
	own = maker_name(m);
	if (own.len != name.len || memcmp(own.bytes, name.bytes, name.len) != 0) {
		return;
	}
	m->relied = false;
	if (m->state == MAKER_HOLDING || m->state == MAKER_LOOKING) {
		m->must_be_there = false;
		maker_move(m, MAKER_IDLE, "lost");
		plan_next(m);
	}
}

void makers_chaos_stops(struct sim *s)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		struct sim_maker *m = &s->makers[id];

		if (m->sim != NULL && m->op == NULL) {
			plan(m, rng_magnitude(&s->rng, 50, 300 * SIM_MS));
		}
	}
}

const struct sim_maker *makers_not_well(const struct sim *s)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_maker *m = &s->makers[id];

		if (m->sim != NULL && m->state != MAKER_IDLE && cluster_runs(&s->nodes[id])) {
			return m;
		}
	}
	return NULL;
}
