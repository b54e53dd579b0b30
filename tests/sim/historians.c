/*
 * historians.c - see historians.h.
 */
#include "tests/sim/historians.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/base.h"
#include "tests/lib/history_model.h"

#define KEEP_MS (1000u * 24 * 3600000ull) /* longer than any jump of a clock */

/* The names of directories end in "p", "d" or "r". */
static const char *const changed[] = {
	"app", "app/x", "app/x", "app/y", "app/d", "app/d/x", "tmp", "tmp/x", "tmp/d", "tmp/d/x"};
static const char *const asked[] = {
	"app", "app/x", "app/y", "app/d", "app/d/x", "dir", "dir/value1", "dir/value3"};

struct historian {
	struct sim *sim;
	uint64_t node;
	uint64_t plan; /* number of the newest wake-up; others are ignored */
	bool is_busy;
	uint64_t file; /* being written */
	/* The last question. Its answer is checked later, when the model has had all its entries.
	 */
	enum history_ask ask;
	const char *path;
	uint64_t at_us;
	bool has_answer;
	struct past_text answer;
};

struct historians {
	struct rng rng;
	struct state *state; /* owned */
	struct history_model models[2];
	struct historian on[SIM_IDS_MAX + 1];
	uint64_t n_checked;
};

static struct core *core_of(const struct historian *h)
{
	return node_core(h->sim->nodes[h->node].node);
}

static struct history_model *model_of(struct sim *s, const char *path)
{
	return &s->historians->models[path[0] == 'd'];
}

static void wakes(struct sim *s, struct sim_event *e);

static void go_on(struct historian *h)
{
	struct sim *s = h->sim;

	h->is_busy = false;
	sim_at(s, s->now_us + rng_magnitude(&s->historians->rng, 20, 200 * SIM_MS), h->node, wakes)
		->a = ++h->plan;
}

/* --- changes ---------------------------------------------------------------------------------- */

/* core_cache_fn */
static void done(void *arg, enum status st, uint64_t file)
{
	struct historian *h = arg;

	sim_hash_u64(h->sim, h->node, st);
	go_on(h);
}

/* core_cache_fn */
static void write_value(void *arg, enum status st, uint64_t file)
{
	struct historian *h = arg;
	struct rng *r = &h->sim->historians->rng;
	const uint32_t dice = (uint32_t)rng_below(r, 0777);
	const struct core_cache_change change = {.bytes = &h->sim->now_us,
		.len = sizeof h->sim->now_us,
		.offset = (uint64_t)(dice % 3) * CORE_DATA_PIECE,
		.set = dice % 5 == 0 ? CORE_CACHE_SET_MODE : 0,
		.attr.mode = dice};

	st = st == ST_OK ? core_cache_change(core_of(h), h->file, &change, NULL) : st;
	if (st == ST_WAITING) {
		(void)core_cache_want_file(
			core_of(h), h->file, true, write_value, h); /* not cancelled */
	} else if (st == ST_OK && rng_permille(r, 700)) {
		(void)core_cache_sync(core_of(h), h->file, done, h);
	} else {
		done(h, st, file);
	}
}

struct place {
	uint64_t dir; /* 0: this node does not know it */
	struct core_name name;
	const struct value *value;
};

static struct place draw_place(const struct historian *h)
{
	const struct state *st = node_state(h->sim->nodes[h->node].node);
	const char *path = changed[rng_below(&h->sim->historians->rng, ARRAY_SIZE(changed))];
	struct place p = {.dir = CORE_CACHE_ROOT};

	for (;; path += p.name.len + 1) {
		p.name = (struct core_name){path, strcspn(path, "/")};
		p.value = state_value_named(st, p.dir, p.name);
		if (path[p.name.len] == '\0') {
			return p;
		}
		p.dir = p.value != NULL ? p.value->file : 0;
	}
}

static bool is_for_directory(const struct place *p)
{
	return strchr("pd", ((const char *)p->name.bytes)[p->name.len - 1]) != NULL;
}

/* No operation is cancelled, so their handles are not needed. */
static void change(struct historian *h)
{
	const struct place p = draw_place(h), to = draw_place(h);
	const uint64_t dice = rng_below(&h->sim->historians->rng, 16);
	const bool fits = to.dir != 0 && is_for_directory(&p) == is_for_directory(&to);
	const struct core_cache_create create = {
		.dir = p.dir, .name = p.name, .directory = is_for_directory(&p)};
	const struct core_cache_rename rename = {.from_dir = p.dir,
		.from = p.name,
		.to_dir = to.dir,
		.to = to.name,
		.exchange = dice == 0};

	if (p.value == NULL && p.dir != 0) {
		(void)core_cache_create(core_of(h), &create, done, h);
	} else if (p.value == NULL) {
		go_on(h);
	} else if (dice < 3 && fits) {
		(void)core_cache_rename(core_of(h), &rename, done, h);
	} else if (dice < 4 && fits) {
		(void)core_cache_link(core_of(h), p.value->file, to.dir, to.name, done, h);
	} else if (dice == 4) {
		(void)core_cache_remove(core_of(h), p.dir, p.name, p.value->directory, done, h);
	} else {
		h->file = p.value->file;
		write_value(h, ST_OK, 0);
	}
}

/* core_history_fn */
static void is_set(void *arg, const struct history_answer *a)
{
	done(arg, a->status, 0);
}

static void set(struct historian *h, const struct history_model *m)
{
	const struct history_setting to = {.dir = {m->dir, strlen(m->dir)},
		.keep_ms = KEEP_MS,
		.max_entries = rng_magnitude(&h->sim->historians->rng, 2, 300)};

	(void)core_history_set(
		core_of(h), &to, (struct history_user){.privileged = true}, is_set, h);
}

/* --- questions -------------------------------------------------------------------------------- */

/* core_history_fn */
static void answered(void *arg, const struct history_answer *a)
{
	struct historian *h = arg;
	const bool is_refused = a->status == ST_FORBIDDEN;
	const bool has_dropped = a->miss == HISTORY_TOO_EARLY && a->n_settings == 1 &&
				 h->at_us < a->settings[0].since_us;

	if (is_refused && !rules_only_read(h->sim, h->node) && !sim_has(h->sim, WITH_NEW_TOKENS)) {
		sim_fail(h->sim, "history", "node %" PRIu64 " may not read it", h->node);
	}
	if (a->miss == HISTORY_CLOCK_SET_BACK && !h->sim->wall_clocks.misled) {
		sim_fail(h->sim, "history", "%" PRIu64 " is ambiguous, though the clock is right",
			h->at_us);
	}
	/* The history has the bytes of each entry in the store, unless it drops that meanwhile. */
	h->has_answer = !is_refused && !has_dropped && a->status != ST_TIMEOUT &&
			a->status != ST_SHUTDOWN && a->status != ST_TOO_OLD &&
			a->miss != HISTORY_FUTURE && a->miss != HISTORY_CLOCK_SET_BACK;
	h->answer = history_answer_text(h->ask, a);
	done(h, a->status, 0);
}

static void check(struct historian *h)
{
	struct historians *all = h->sim->historians;
	const struct history *kept =
		state_history(all->state, (struct core_name){h->path, strlen(h->path)});
	const struct past_text right =
		history_model_answer(model_of(h->sim, h->path), h->ask, h->path, h->at_us);

	if (strcmp(h->answer.text, status_name(ST_BYTES_LOST)) == 0 &&
		h->at_us < kept->setting.since_us) {
		return;
	}
	if (h->at_us > state_history_clock(all->state) || strcmp(h->answer.text, right.text) != 0) {
		sim_fail(h->sim, "history",
			"node %" PRIu64 " sees %s at %" PRIu64 " as %s; it was %s", h->node,
			h->path, h->at_us, h->answer.text, right.text);
	}
	SIM_TRACE(h->sim, h->node, "history", "checked=%" PRIu64 " %s at=%" PRIu64 " %s",
		all->n_checked + 1, h->path, h->at_us, right.text);
	all->n_checked++;
}

/* About the present, the moment of a change, the one before it, or any between two changes. */
static void ask(struct historian *h, const char *path, const struct history_model *m)
{
	struct rng *r = &h->sim->historians->rng;
	const size_t i = m->n - rng_magnitude(r, 1, m->n);
	const uint64_t until_us = i + 1 < m->n ? m->trees[i + 1].from_us - 1 : m->clock_us;
	const uint64_t moments[] = {h->sim->nodes[h->node].node->unix_ms * 1000,
		m->trees[i].from_us, until_us, rng_between(r, m->trees[i].from_us, until_us)};

	h->path = path;
	h->ask =
		strchr("pdr", path[strlen(path) - 1]) != NULL ? HISTORY_ASK_LIST : HISTORY_ASK_READ;
	h->ask = rng_permille(r, 300) ? HISTORY_ASK_STAT : h->ask;
	h->at_us = moments[rng_below(r, ARRAY_SIZE(moments))];
	(void)core_history_ask(core_of(h),
		&(struct history_question){h->ask, {.privileged = true}, {path, strlen(path)},
			h->at_us, .len = HISTORY_READ_MAX},
		answered, h);
}

static void wakes(struct sim *s, struct sim_event *e)
{
	struct historian *h = &s->historians->on[e->node];
	const char *path = asked[rng_below(&s->historians->rng, ARRAY_SIZE(asked))];
	const struct history_model *m = model_of(s, path);
	const uint64_t dice = rng_below(&s->historians->rng, 100);

	if (h->plan != e->a) {
		return;
	}
	if (h->has_answer) {
		h->has_answer = false;
		check(h);
	}
	if (!s->chaos) {
		return;
	}
	h->is_busy = true;
	if (node_is_closed(&s->nodes[h->node]) || (rules_only_read(s, h->node) && m->n == 0)) {
		go_on(h);
	} else if (m->n > 0 && (dice < 50 || rules_only_read(s, h->node))) {
		ask(h, path, m);
	} else if (dice < (m->n > 0 ? 52 : 20)) {
		set(h, m);
	} else {
		change(h);
	}
}

/* --- the run ---------------------------------------------------------------------------------- */

static struct core_data *bring(void *arg, const struct state *st, const struct value *v)
{
	return store_value(arg, st, v);
}

void historians_start(struct sim *s)
{
	if (sim_has(s, WITH_HISTORY)) {
		s->historians = xcalloc(1, sizeof *s->historians);
		s->historians->rng.state = s->options.seed * 11 + 3;
		s->historians->state = state_new(&s->nodes[1].options.limits, NULL);
		s->historians->models[0] = (struct history_model){"app", bring, s};
		s->historians->models[1] = (struct history_model){"dir", bring, s};
	}
}

void historians_free(struct sim *s)
{
	if (s->historians != NULL) {
		history_model_fini(&s->historians->models[0]);
		history_model_fini(&s->historians->models[1]);
		state_free(s->historians->state);
		free(s->historians);
	}
}

void historians_node_up(struct sim_node *n)
{
	struct historians *all = n->sim->historians;

	if (all != NULL) {
		all->on[n->id].sim = n->sim;
		all->on[n->id].node = n->id;
		go_on(&all->on[n->id]);
	}
}

void historians_node_gone(struct sim *s, uint64_t node)
{
	if (s->historians != NULL) {
		s->historians->on[node].is_busy = false;
		s->historians->on[node].plan++;
	}
}

void historians_committed(struct sim *s, const struct raft_entry *e)
{
	struct historians *all = s->historians;

	if (all == NULL) {
		return;
	}
	if (e->kind != RAFT_COMMAND) {
		state_skip(all->state, e->index);
		return;
	}
	ASSERT(state_apply(all->state, e->index, e->data, e->len) == 0);
	for (size_t i = 0; i < ARRAY_SIZE(all->models); i++) {
		if (!history_model_note(&all->models[i], all->state)) {
			sim_fail(s, "history",
				"entry %" PRIu64 " changes %s at a moment that was final", e->index,
				all->models[i].dir);
		}
	}
}

bool historians_are_well(struct sim *s, char *why, size_t size)
{
	for (unsigned id = 1; s->historians != NULL && id <= SIM_IDS_MAX; id++) {
		if (s->historians->on[id].is_busy) {
			(void)snprintf(
				why, size, "the user of histories on node %u has no answer", id);
			return false;
		}
	}
	return true;
}
