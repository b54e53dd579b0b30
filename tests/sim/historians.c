/*
 * historians.c - see historians.h.
 */
#include "tests/sim/historians.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/cache/commit.h"
#include "core/base/base.h"
#include "tests/lib/history_model.h"
#include "tests/sim/erasures.h"

#define PIECES 3u /* of a value in "app"; each begins with the number of its last write */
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
	uint64_t file;                   /* being written */
	const char *written;             /* its path */
	bool is_new_link;                /* that path */
	struct erasure *erasure;         /* the last one */
	struct core_history_op *erasing; /* borrowed; NULL: none is under way */
	struct core_commit *commit;      /* owned, unless its node is gone; the last one */
	uint64_t flushed_us;             /* end of the last erasure in "dir"; 0: none */
	/* The last question. Its answer is checked later, when the model has had all its entries.
	 */
	enum history_ask ask;
	const char *path;
	uint64_t at_us;
	uint64_t asked_us;
	bool has_answer;
	bool is_erased;
	struct past_text answer;
};

struct historians {
	struct rng rng;
	struct state *state; /* owned */
	struct history_model models[2];
	struct historian on[SIM_IDS_MAX + 1];
	struct erasures erasures;
	const char *unsaved; /* the path of a plain write, for any node to erase; NULL: none */
	uint64_t n_writes, n_checked;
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

static bool erases_in_dir(const struct historian *h)
{
	return h->erasing != NULL && h->erasure->of == model_of(h->sim, "dir");
}

static void erasure_ends(struct historian *h)
{
	h->flushed_us = erases_in_dir(h) ? h->sim->now_us : h->flushed_us;
	h->erasing = NULL;
}

/* core_history_fn */
static void erased(void *arg, const struct history_answer *a)
{
	struct historian *h = arg;

	if (h->erasing == NULL) {
		sim_fail(h->sim, "history", "a cancelled erasure is answered");
	}
	SIM_TRACE(h->sim, h->node, "history.erased", "%s status=%s entries=%" PRIu64,
		h->erasure->path, status_name(a->status), a->erased);
	erasure_ends(h);
	h->erasure->confirmed_us = a->status == ST_OK ? h->sim->now_us : 0;
	done(h, a->status, 0);
}

static void cancels(struct sim *s, struct sim_event *e)
{
	struct historian *h = &s->historians->on[e->node];

	if (h->plan == e->a) {
		core_history_cancel(core_of(h), h->erasing);
		erasure_ends(h);
		go_on(h);
	}
}

/* Goes on without an erasure if the path has no history, or if the run has had enough. */
static void erase(struct historian *h, const char *path)
{
	struct sim *s = h->sim;
	struct erasures *x = &s->historians->erasures;
	const struct history_model *m = model_of(s, path);

	if (strncmp(path, m->dir, strlen(m->dir)) != 0 || m->n == 0 || x->n == ERASURES_MAX) {
		go_on(h);
		return;
	}
	SIM_TRACE(s, h->node, "history.erase", "%s number=%" PRIu32, path, x->n);
	h->erasure = &x->all[x->n];
	*h->erasure = (struct erasure){m, path, s->historians->n_writes, .at_begin = m->n};
	h->erasing = core_history_erase(core_of(h), (struct core_name){path, strlen(path)},
		(struct history_user){x->n + 1, .privileged = true}, erased, h);
	x->n++;
	if (rng_permille(&s->historians->rng, 150)) {
		sim_at(s, s->now_us + rng_magnitude(&s->historians->rng, 20, 50 * SIM_MS), h->node,
			cancels)
			->a = h->plan;
	}
}

/* The path of a value in "app", or a directory above it. */
static const char *draw_cover(struct rng *r, const char *path)
{
	if (path[0] != 'a' || rng_permille(r, 400)) {
		return path;
	}
	return strcmp(path, "app/d/x") == 0 && rng_permille(r, 700) ? "app/d" : "app";
}

/* core_cache_fn */
static void write_value(void *arg, enum status st, uint64_t file)
{
	struct historian *h = arg;
	struct rng *r = &h->sim->historians->rng;
	const uint32_t dice = (uint32_t)rng_below(r, 0777);
	const uint64_t number = ++h->sim->historians->n_writes;
	const struct core_cache_change change = {.bytes = &number,
		.len = sizeof number,
		.offset = (uint64_t)(dice % PIECES) * CORE_DATA_PIECE,
		.set = dice % 5 == 0 ? CORE_CACHE_SET_MODE : 0,
		.attr.mode = dice};

	st = st == ST_OK ? core_cache_change(core_of(h), h->file, &change, NULL) : st;
	if (st == ST_WAITING) {
		(void)core_cache_want_file(
			core_of(h), h->file, true, write_value, h); /* not cancelled */
	} else if (st != ST_OK) {
		done(h, st, file);
	} else if (rng_permille(r, h->is_new_link ? 100 : 700)) {
		(void)core_cache_sync(core_of(h), h->file, done, h);
	} else if (rng_permille(r, 500)) {
		erase(h, draw_cover(r, h->written)); /* while only this node has the write */
	} else {
		h->sim->historians->unsaved = draw_cover(r, h->written);
		done(h, st, file);
	}
}

struct place {
	const char *path;
	uint64_t dir; /* 0: this node does not know it */
	struct core_name name;
	const struct value *value;
};

static struct place draw_place(const struct historian *h)
{
	const struct state *st = node_state(h->sim->nodes[h->node].node);
	const char *path = changed[rng_below(&h->sim->historians->rng, ARRAY_SIZE(changed))];
	struct place p = {path, CORE_CACHE_ROOT};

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

/* Then write through the new name, which shows whether an erasure follows hard links. */
static void link_value(struct historian *h, const struct place *from, const struct place *to)
{
	h->file = from->value->file;
	h->written = to->path;
	h->is_new_link = true;
	SIM_TRACE(h->sim, h->node, "history.link", "%s to %s", from->path, to->path);
	(void)core_cache_link(core_of(h), h->file, to->dir, to->name, write_value, h);
}

/* core_commit_fn */
static void committed(void *arg, const struct core_commit_result *result)
{
	struct historian *h = arg;

	core_commit_free(TAKE(h->commit));
	done(h, result->status, 0);
}

/* The bytes begin with zeros, which are the number of no write. */
static void commit(struct historian *h)
{
	struct rng *r = &h->sim->historians->rng;

	h->commit = core_commit_new(core_of(h), &(struct core_commit_user){.privileged = true});
	for (uint64_t n = rng_between(r, 1, 4); n > 0; n--) {
		const struct place p = draw_place(h);
		const uint64_t bytes[2] = {0, rng_below(r, 0777)};
		const struct core_commit_write write = {{p.path, strlen(p.path)},
			is_for_directory(&p) ? CORE_COMMIT_DIRECTORY : CORE_COMMIT_VALUE, bytes,
			sizeof bytes, .set = CORE_CACHE_SET_MODE, .attr.mode = (uint32_t)bytes[1]};

		if (rng_permille(r, 300)) {
			core_commit_remove(h->commit, write.key);
		} else {
			core_commit_write(h->commit, &write);
		}
	}
	core_commit_run(h->commit, committed, h);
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

	if (p.value == NULL && p.dir != 0 && to.value != NULL && fits && dice < 10 &&
		!create.directory) {
		link_value(h, &to, &p);
	} else if (p.value == NULL && p.dir != 0) {
		(void)core_cache_create(core_of(h), &create, done, h);
	} else if (p.value == NULL) {
		go_on(h);
	} else if (dice < 3 && fits) {
		(void)core_cache_rename(core_of(h), &rename, done, h);
	} else if (dice < 4 && fits) {
		link_value(h, &p, &to);
	} else if (dice == 4) {
		(void)core_cache_remove(core_of(h), p.dir, p.name, p.value->directory, done, h);
	} else {
		h->file = p.value->file;
		h->written = p.path;
		h->is_new_link = false;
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
	h->is_erased = a->status == ST_NOT_FOUND && a->miss == HISTORY_ERASED;
	h->answer = history_answer_text(h->ask, a);
	done(h, a->status, 0);
}

static void check_erased(const struct historian *h)
{
	const struct erasures *x = &h->sim->historians->erasures;
	const struct past_read read = {model_of(h->sim, h->path), h->path, h->at_us, h->asked_us};
	const bool has_bytes = h->ask == HISTORY_ASK_READ && !h->is_erased;

	if ((h->is_erased && !erasures_allow(x, &read)) ||
		(has_bytes && erasures_demand(x, &read))) {
		sim_fail(h->sim, "history", "node %" PRIu64 " sees %s at %" PRIu64 " %s", h->node,
			h->path, h->at_us,
			h->is_erased ? "erased, though nobody has asked for that"
				     : "with bytes that were erased");
	}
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
	check_erased(h);
	if (h->at_us > state_history_clock(all->state) ||
		(!h->is_erased && strcmp(h->answer.text, right.text) != 0)) {
		sim_fail(h->sim, "history",
			"node %" PRIu64 " sees %s at %" PRIu64 " as %s; it was %s", h->node,
			h->path, h->at_us, h->answer.text, right.text);
	}
	SIM_TRACE(h->sim, h->node, "history", "checked=%" PRIu64 " %s at=%" PRIu64 " %s",
		all->n_checked + 1, h->path, h->at_us, h->is_erased ? "erased" : right.text);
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
	h->asked_us = h->sim->now_us;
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
	} else if (s->historians->unsaved != NULL && dice >= 50 && !rules_only_read(s, h->node)) {
		erase(h, TAKE(s->historians->unsaved));
	} else if (h->erasure != NULL && dice < 20) {
		ask(h, h->erasure->path, h->erasure->of);
	} else if (m->n > 0 && (dice < 50 || rules_only_read(s, h->node))) {
		ask(h, path, m);
	} else if (dice < (m->n > 0 ? 52 : 20)) {
		set(h, m);
	} else if (m->n > 0 && dice < 54) {
		erase(h, path);
	} else if (dice >= 85 && sim_has(s, WITH_COMMITS)) {
		commit(h);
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
		erasure_ends(&s->historians->on[node]);
		s->historians->on[node].is_busy = false;
		s->historians->on[node].plan++;
	}
}

/* The numbers of the writes that the value has in main memory. All 0: it is not one of "app". */
struct stamps {
	uint64_t of[PIECES];
};

static struct stamps stamps_of(struct sim *s, uint64_t file)
{
	const struct history_model *m = &s->historians->models[0];
	const struct past_tree *t = m->n > 0 ? &m->trees[m->n - 1] : NULL;
	struct stamps stamps = {{0}};
	bool is_kept = false;

	for (size_t i = 0; t != NULL && i < t->n; i++) {
		is_kept |= t->names[i].stat.file == file && t->names[i].stat.size > 0;
	}
	if (is_kept) {
		const struct state *st = s->historians->state;
		struct core_data *d = store_value(s, st, state_value(st, file));

		for (uint64_t i = 0; i < PIECES; i++) {
			(void)core_data_read(
				d, i * CORE_DATA_PIECE, &stamps.of[i], sizeof(uint64_t));
		}
		core_data_unref(d);
	}
	return stamps;
}

/* A write that is stored after an erasure leaves the bytes that it replaces in the history. */
static void check_late_writes(struct sim *s, uint64_t file, const struct stamps *before)
{
	const struct stamps now = stamps_of(s, file);

	for (size_t i = 0; i < PIECES; i++) {
		const struct erasure *e =
			now.of[i] > before->of[i]
				? erasures_needed(&s->historians->erasures, file, now.of[i])
				: NULL;

		if (e != NULL) {
			sim_fail(s, "history",
				"an erasure of %s has not stored the earlier write %" PRIu64,
				e->path, now.of[i]);
		}
	}
}

/* Notes an erasure. Returns the value that the command writes; 0: none. */
static uint64_t read_command(struct historians *all, const struct raft_entry *e)
{
	Wire__Command *w = wire__command__unpack(NULL, e->len, e->data);
	uint64_t file;

	ASSERT(w != NULL);
	if (w->op_case == WIRE__COMMAND__OP_HISTORY_ERASE && w->history_erase->uid != 0) {
		erasures_committed(&all->erasures, w->history_erase->uid);
	}
	file = w->op_case == WIRE__COMMAND__OP_VALUE_WRITE ? w->value_write->file : 0;
	wire__command__free_unpacked(w, NULL);
	return file;
}

void historians_committed(struct sim *s, const struct raft_entry *e)
{
	struct historians *all = s->historians;
	struct stamps before;
	uint64_t written;

	if (all == NULL) {
		return;
	}
	if (e->kind != RAFT_COMMAND) {
		state_skip(all->state, e->index);
		return;
	}
	written = read_command(all, e);
	before = stamps_of(s, written);
	ASSERT(state_apply(all->state, e->index, e->data, e->len) == 0);
	for (size_t i = 0; i < ARRAY_SIZE(all->models); i++) {
		if (!history_model_note(&all->models[i], all->state)) {
			sim_fail(s, "history",
				"entry %" PRIu64 " changes %s at a moment that was final", e->index,
				all->models[i].dir);
		}
	}
	check_late_writes(s, written, &before);
}

bool historians_have_synced(const struct sim *s, uint64_t node, uint64_t since_us)
{
	const struct historian *h = s->historians != NULL ? &s->historians->on[node] : NULL;

	return h != NULL && (erases_in_dir(h) || h->flushed_us >= since_us);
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
