/*
 * links.c - one user on each node who makes, links, exchanges and removes the same few names.
 *
 * If a node answers a question about a name without asking other nodes, the answer must agree with
 * the newest state of all nodes. This works because a node that changes a name holds all lines that
 * decide about the name until it has applied the change. Until then, only this node may still
 * report the old state. So a node whose change has timed out is not checked until the log has
 * answered a later change.
 */
#include "tests/sim/values.h"

#include <inttypes.h>

static const char *const names[] = {"link0", "link1", "link2", "link3"};

static struct core *core_of(const struct linker *l)
{
	return node_core(l->sim->nodes[l->node].node);
}

static struct core_name draw_name(struct rng *r)
{
	return (struct core_name){names[rng_below(r, ARRAY_SIZE(names))], strlen(names[0])};
}

static const struct state *newest_state(struct sim *s)
{
	const struct state *newest = NULL;

	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		if (cluster_runs(&s->nodes[id])) {
			const struct state *st = node_state(s->nodes[id].node);

			newest = newest == NULL || state_index(st) > state_index(newest) ? st
											 : newest;
		}
	}
	return newest;
}

static void check(const struct linker *l)
{
	const struct state *newest = newest_state(l->sim);

	for (size_t i = 0; !l->unsure && i < ARRAY_SIZE(names); i++) {
		const struct core_name name = {names[i], strlen(names[i])};
		const struct value *v = state_value_named(newest, CORE_CACHE_ROOT, name);
		struct core_cache_info info;
		enum status st = core_cache_find(core_of(l), CORE_CACHE_ROOT, name, &info);
		uint64_t file = st == ST_OK ? info.file : 0;
		uint32_t links = st == ST_OK ? info.links : 0;

		if (st != ST_WAITING &&
			(file != (v != NULL ? v->file : 0) ||
				links != (v != NULL ? v->rare->n_further + 1 : 0))) {
			sim_fail(l->sim, "links",
				"node %" PRIu64 " sees %s as file %" PRIu64 " with %" PRIu32
				" names; it is %" PRIu64,
				l->node, names[i], file, links, v != NULL ? v->file : 0);
		}
	}
}

static void linker_wakes(struct sim *s, struct sim_event *e);

static void go_on(struct linker *l)
{
	struct sim *s = l->sim;
	struct sim_event *e;

	l->plan++;
	if (!s->values->ending && cluster_runs(&s->nodes[l->node])) {
		e = sim_at(s, s->now_us + rng_magnitude(&l->rng, 20, 500 * SIM_MS), l->node,
			linker_wakes);
		e->a = l->node;
		e->b = l->plan;
	}
}

static void done(void *arg, enum status st, uint64_t file)
{
	struct linker *l = arg;

	l->op = NULL;
	/* A timeout does not say whether the change was made. */
	l->unsure = st == ST_TIMEOUT ||
		    (l->unsure && (l->only_looks || st == ST_TOO_OLD || st == ST_SHUTDOWN));
	SIM_TRACE(l->sim, l->node, "link", "%s %" PRIu64, status_name(st), file);
	sim_hash_u64(l->sim, l->node, st);
	check(l);
	go_on(l);
}

static void begin(struct linker *l)
{
	struct core *c = core_of(l);
	const struct core_cache_create create = {
		.name = draw_name(&l->rng), .dir = CORE_CACHE_ROOT};
	const struct core_name from = draw_name(&l->rng);
	const struct core_cache_rename rename = {.from_dir = CORE_CACHE_ROOT,
		.from = from,
		.to_dir = CORE_CACHE_ROOT,
		.to = create.name,
		.exchange = rng_permille(&l->rng, 500)};
	const struct value *v = state_value_named(
		node_state(l->sim->nodes[l->node].node), CORE_CACHE_ROOT, rename.from);

	l->only_looks = rng_permille(&l->rng, 200) || rules_only_read(l->sim, l->node);
	if (l->only_looks) { /* ask for the lines that the name depends on */
		l->op = core_cache_want(c, CORE_CACHE_ROOT, create.name, false, done, l);
		return;
	}
	switch (rng_below(&l->rng, 5)) {
	case 0:
		l->op = core_cache_create(c, &create, done, l);
		break;
	case 1:
		l->op = core_cache_remove(c, CORE_CACHE_ROOT, create.name, false, done, l);
		break;
	case 2:
		l->op = core_cache_rename(c, &rename, done, l);
		break;
	default:
		l->op = core_cache_link(c, v != NULL ? v->file : CORE_CACHE_ROOT, CORE_CACHE_ROOT,
			create.name, done, l);
		break;
	}
}

static void linker_wakes(struct sim *s, struct sim_event *e)
{
	struct linker *l = &s->values->linkers[e->a];

	if (l->plan == e->b && l->op == NULL && !node_is_closed(&s->nodes[l->node]) &&
		!s->values->ending) {
		check(l);
		begin(l);
	}
}

void links_node_up(struct sim_node *n)
{
	struct linker *l = &n->sim->values->linkers[n->id];

	if (l->sim == NULL) {
		*l = (struct linker){
			.sim = n->sim, .node = n->id, .rng = {n->sim->options.seed * 7 + n->id}};
	}
	go_on(l);
}

void links_node_gone(struct sim *s, uint64_t node)
{
	s->values->linkers[node].op = NULL;
	s->values->linkers[node].plan++;
}
