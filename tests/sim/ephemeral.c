/*
 * ephemeral.c - the services of ephemeral.h, and their checks.
 */
#include "tests/sim/sim.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/base.h"
#include "core/state/values/data.h"
#include "tests/sim/values.h"

#define SERVICE_UID 4711 /* tells these values from those of values.c */

static const char *const names[] = {"service-a", "service-b", "service-c", "service-d"};

static struct core_name name_of(unsigned name)
{
	return (struct core_name){names[name], strlen(names[name])};
}

static struct sim_service *service_at(const struct sim_node *n)
{
	return &n->sim->services[n->id];
}

static void trace(const struct sim_service *v, const char *what)
{
	SIM_TRACE(v->node->sim, v->node->id, "service", "serial=%" PRIu32 " %s file=%" PRIu64 " %s",
		v->serial, names[v->name], v->file, what);
	sim_hash_u64(v->node->sim, v->serial, v->file);
}

/* --- what a service does ---------------------------------------------------------------------- */

static void wakes(struct sim *s, struct sim_event *e);

static void plan(struct sim_service *v, uint64_t most_ms)
{
	struct sim *s = v->node->sim;

	sim_at(s, s->now_us + rng_magnitude(&s->rng, most_ms, most_ms * SIM_MS), v->node->id, wakes)
		->a = ++v->plan;
}

static void start(struct sim_service *v);

/* core_cache_fn */
static void answered(void *arg, enum status st, uint64_t file)
{
	struct sim_service *v = arg;

	v->op = NULL;
	if (st == ST_OK) {
		start(v);
	} else {
		plan(v, 200);
	}
}

static enum status mark(struct sim_service *v, uint64_t file)
{
	const struct core_cache_change change = {.resize = true,
		.bytes = &v->serial,
		.len = sizeof v->serial,
		.hold = rng_permille(&v->node->sim->rng, 300),
		.maker = &(struct core_maker){.pid = v->serial}};

	return core_cache_change(node_core(v->node->node), file, &change, NULL);
}

static void start(struct sim_service *v)
{
	struct core *c = node_core(v->node->node);
	const struct core_cache_create req = {.dir = CORE_CACHE_ROOT,
		.name = name_of(v->name),
		.hidden = true,
		.attr = {.mode = 0644, .uid = SERVICE_UID}};
	struct core_cache_info info;
	enum status st = core_cache_find(c, req.dir, req.name, &info);

	st = st == ST_OK ? mark(v, info.file) : st;
	if (st == ST_OK) {
		v->file = info.file;
		trace(v, "is open");
		plan(v, 6 * v->node->sim->profile.ttl_ms);
	} else if (st == ST_NOT_FOUND) {
		v->op = core_cache_create(c, &req, answered, v);
	} else if (st == ST_WAITING) {
		v->op = core_cache_want(c, req.dir, req.name, true, answered, v);
	} else {
		plan(v, 200);
	}
}

static void wakes(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	struct sim_service *v = service_at(n);

	if (v->plan != e->a) {
		return;
	}
	if (node_is_closed(n) || n->node->stopping) {
		plan(v, 200);
	} else if (v->serial != 0 && v->file == 0) {
		start(v);
	} else if (v->serial == 0 && s->chaos) {
		v->serial = ++s->last_service;
		v->name = (unsigned)rng_below(&s->rng, ARRAY_SIZE(names));
		start(v);
	} else if (s->chaos) {
		trace(v, "ends");
		if (!core_ephemeral_end(node_core(n->node), v->file)) {
			sim_fail(s, "ephemeral", "node %" PRIu64 " has forgotten its maker", n->id);
		}
		v->serial = 0;
		v->file = 0;
		plan(v, 2000);
	}
}

/* --- what happens to a service ---------------------------------------------------------------- */

void ephemeral_node_up(struct sim_node *n)
{
	if (sim_has(n->sim, WITH_EPHEMERAL)) {
		service_at(n)->node = n;
		plan(service_at(n), 500);
	}
}

void ephemeral_node_gone(struct sim_node *n, bool mount_stays)
{
	struct sim_service *v = service_at(n);

	v->op = NULL;
	v->plan++;
	/* A stop ends the makers at once, also if a kill and a takeover cut it short. */
	if (!mount_stays || (n->node != NULL && n->node->stopping)) {
		v->serial = 0;
		v->file = 0;
	}
}

bool ephemeral_has_writer(void *node, uint64_t file)
{
	return service_at(node)->file == file;
}

void ephemeral_remade(void *node, uint64_t former, uint64_t file)
{
	struct sim_service *v = service_at(node);

	ASSERT(v->file == former);
	v->file = file;
	trace(v, "is made again");
}

/* --- checks ----------------------------------------------------------------------------------- */

/* Does the service of the value's mark live, and has its node a session? */
static bool is_kept(struct sim *s, const struct state *st, const struct value *v)
{
	const struct session *of = state_maker_session(st, &v->rare->maker);

	return of != NULL && s->services[of->node].serial == v->rare->maker.pid;
}

static void check_bytes(struct sim *s, const struct value *v)
{
	uint32_t serial = 0;

	if (v->rare->maker.session != 0 && v->data->n_away == 0 &&
		(core_data_read(v->data, 0, &serial, sizeof serial) != core_data_size(v->data) ||
			serial != v->rare->maker.pid)) {
		sim_fail(s, "ephemeral",
			"the value of service %" PRIu32 " has the bytes of %" PRIu32,
			v->rare->maker.pid, serial);
	}
}

bool ephemeral_gone(void *node, const struct core_cache_info *last)
{
	struct sim_node *n = node;
	const struct state *st = node_state(n->node);
	const struct value *v = state_value(st, last->file);

	if (last->attr.uid != SERVICE_UID) {
		return values_gone(node, last);
	}
	if (v != NULL && is_kept(n->sim, st, v)) {
		sim_fail(n->sim, "ephemeral",
			"the value of service %" PRIu32 " is removed while it lives",
			v->rare->maker.pid);
	}
	if (v != NULL) {
		check_bytes(n->sim, v);
	}
	return false;
}

/* Is the name as the services on the running nodes need it? */
static bool name_is_well(struct sim *s, const struct state *st, unsigned name)
{
	const struct value *v = state_value_named(st, CORE_CACHE_ROOT, name_of(name));
	bool is_open = false;

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		const struct sim_service *at = &s->services[id];
		/* A service whose token may not write never gets beyond its start. */
		const bool is_refused = rules_only_read(s, id) && at->file == 0;

		is_open |= at->serial != 0 && at->name == name && !is_refused &&
			   cluster_runs(&s->nodes[id]) && state_session_of_node(st, id) != NULL;
	}
	if (v != NULL) {
		check_bytes(s, v);
	}
	return v != NULL ? is_kept(s, st, v) : !is_open;
}

bool ephemeral_is_well(struct sim *s, char *why, size_t size)
{
	for (unsigned i = 0; sim_has(s, WITH_EPHEMERAL) && i < ARRAY_SIZE(names); i++) {
		if (!name_is_well(s, node_state(cluster_leader(s)->node), i)) {
			(void)snprintf(
				why, size, "%s outlives its service, or is missing", names[i]);
			return false;
		}
	}
	return true;
}

/* --- an outage of the servers ----------------------------------------------------------------- */

#define OUTAGE_STEP_MS 100
#define RETURN_MAX_MS 20000 /* for an election and new sessions; arbitrary */

static bool is_server(const struct sim_node *n)
{
	return cluster_runs(n) && !n->options.client;
}

/* All servers but one hang, or no server reaches another one. */
static void outage_begin(struct sim *s)
{
	const uint64_t spared = rng_between(&s->rng, 1, s->next_id);
	const bool hangs = rng_permille(&s->rng, 500), hold = rng_permille(&s->rng, 500);

	for (unsigned a = 1; a <= SIM_IDS_MAX; a++) {
		if (hangs && is_server(&s->nodes[a]) && a != spared) {
			cluster_pause(&s->nodes[a]);
		}
		for (unsigned b = 1; !hangs && b <= SIM_IDS_MAX; b++) {
			if (a != b && is_server(&s->nodes[a]) && is_server(&s->nodes[b])) {
				net_cut(s, a, b, hold);
			}
		}
	}
}

static void outage_end(struct sim *s)
{
	net_heal_all(s);
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (s->nodes[id].presence == SIM_PAUSED) {
			cluster_resume(&s->nodes[id]);
		}
	}
}

static bool all_are_back(struct sim *s)
{
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (cluster_runs(&s->nodes[id]) && !node_lives(s->nodes[id].node)) {
			return false;
		}
	}
	return cluster_leader(s) != NULL;
}

/* A value that is made again has another version, too. */
static uint64_t version_of(struct sim *s, unsigned name)
{
	const struct value *v = state_value_named(
		node_state(cluster_leader(s)->node), CORE_CACHE_ROOT, name_of(name));

	return v != NULL ? v->version : 0;
}

static size_t count_voters(const struct node *n)
{
	const struct raft_config *config = node_members(n);
	size_t voters = 0;

	for (size_t i = 0; i < config->n; i++) {
		voters += config->servers[i].voter;
	}
	return voters;
}

void ephemeral_outlast_outage(struct sim *s)
{
	const uint64_t ttl_us = s->profile.ttl_ms * SIM_MS;
	uint64_t before[ARRAY_SIZE(names)], deadline_us;

	if (!sim_has(s, WITH_EPHEMERAL) || count_voters(cluster_leader(s)->node) < 2) {
		return;
	}
	for (unsigned i = 0; i < ARRAY_SIZE(names); i++) {
		before[i] = version_of(s, i);
	}
	SIM_TRACE(s, 0, "outage", "%s", "begins");
	outage_begin(s);
	sim_run_until(s, s->now_us + rng_between(&s->rng, ttl_us / 2, 2 * ttl_us));
	SIM_TRACE(s, 0, "outage", "%s", "ends");
	outage_end(s);
	deadline_us = s->now_us + RETURN_MAX_MS * SIM_MS;
	for (unsigned calm = 0; calm < 10; calm = all_are_back(s) ? calm + 1 : 0) {
		if (s->now_us > deadline_us) {
			sim_fail(s, "ephemeral", "a node has no session after the outage");
		}
		sim_run_until(s, s->now_us + OUTAGE_STEP_MS * SIM_MS);
	}
	for (unsigned i = 0; i < ARRAY_SIZE(names); i++) {
		if (version_of(s, i) != before[i]) {
			sim_fail(s, "ephemeral", "the outage has removed or changed %s", names[i]);
		}
	}
}
