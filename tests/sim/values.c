/*
 * values.c - readers and writers of cached values on all nodes, and the kernels' pages: see
 * values.h.
 *
 * A user does what a front-end does for a program: it tries an operation, asks for the line if the
 * operation has to wait, and then tries again. A kernel keeps what it has read, and answers from
 * that as long as it may. A thread of its node drops the pages when the node asks for it.
 */
#include "tests/sim/values.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/bankers.h"
#include "tests/sim/historians.h"

static struct core *core_of(const struct value_user *u)
{
	return node_core(u->sim->nodes[u->node].node);
}

static uint64_t dir_of(const struct value_user *u, unsigned name)
{
	return values_dir(&u->sim->nodes[u->node], name);
}

static struct core_name name_of(const struct sim *s, unsigned name)
{
	return (struct core_name){s->values->truth[name].name, strlen(s->values->truth[name].name)};
}

static void trace(const struct value_user *u, const char *what, uint64_t x)
{
	static const char *const deeds[] = {"read", "write", "append", "condition", "sync",
		"create", "remove", "rename", "commit"};

	SIM_TRACE(u->sim, u->node, "value", "user=%u %s %s%s%s %s %" PRIx64, u->index,
		deeds[u->deed], u->sim->values->truth[u->name].name,
		u->deed >= DEED_RENAME ? "->" : "",
		u->deed >= DEED_RENAME ? u->sim->values->truth[u->to].name : "", what, x);
	sim_hash_u64(u->sim, (uint64_t)u->index << 32 ^ u->deed, x);
}

/* --- time --------------------------------------------------------------------------------- */

static void user_wakes(struct sim *s, struct sim_event *e);

static void plan(struct value_user *u, uint64_t in_us)
{
	struct sim *s = u->sim;
	struct sim_event *e;

	u->plan++;
	if (cluster_runs(&s->nodes[u->node])) {
		e = sim_at(s, s->now_us + in_us, u->node, user_wakes);
		e->a = u->index;
		e->b = u->plan;
	}
}

static void go_on(struct value_user *u)
{
	if (!u->sim->values->ending) {
		plan(u, rng_magnitude(&u->sim->values->rng, 20, u->sim->profile.think_us));
	}
}

/* --- the kernel's pages ------------------------------------------------------------------- */

static void page_dropped(struct sim *s, struct sim_event *e)
{
	struct value_page *p = &s->values->pages[e->node][e->a];

	if (p->again) {
		p->again = false;
		p->cached = false;
		sim_at(s, s->now_us + rng_magnitude(&s->values->rng, 5, 2000), e->node,
			page_dropped)
			->a = e->a;
		return;
	}
	core_cache_dropped(node_core(p->of->node), &p->keep);
}

/* The notifier thread drops the pages. Pages that are read before it returns may stay. */
static void page_drops(struct sim *s, struct sim_event *e)
{
	struct value_page *p = &s->values->pages[e->node][e->a];

	p->cached = false;
	p->again = false;
	sim_at(s, s->now_us + rng_magnitude(&s->values->rng, 5, 2000), e->node, page_dropped)->a =
		e->a;
}

void values_drop(void *ctx, struct core_keep *k)
{
	struct sim_node *n = ctx;
	struct sim *s = n->sim;
	struct value_page *p = CONTAINER_OF(k, struct value_page, keep);
	uint64_t most_us = (node_is_closed(n) ? 300 : 5) * SIM_MS; /* it drops all pages then */

	sim_at(s, s->now_us + rng_magnitude(&s->values->rng, 5, most_us), n->id, page_drops)->a =
		p->name;
}

/* A program may have the value open and want all of its bytes. */
bool values_gone(void *ctx, const struct core_cache_info *last)
{
	struct sim_node *n = ctx;

	if (last->data == NULL) {
		return rng_permille(&n->sim->values->rng, 500);
	}
	values_left(n, last);
	return false;
}

/* Keep what was read through the mount, if the node lets the kernel keep pages of the file. */
static void page_filled(struct value_user *u, const struct value_state *got)
{
	struct value_page *p = &u->sim->values->pages[u->node][u->name];
	bool kept =
		!core_cache_is_left(core_of(u)) && core_cache_keep(core_of(u), &p->keep, got->file);

	if (kept || p->keep.dropping) {
		p->cached = true;
		p->again = p->keep.dropping;
		p->state = *got;
		p->until_ms = core_cache_is_on_loan(core_of(u), got->file)
				      ? 0
				      : core_cache_lease_end_ms(core_of(u));
	}
}

static void old_page_read(const struct value_page *p, const struct old_page *old)
{
	if (node_clock_ms(p->of) < old->until_ms) {
		values_kernel_seen(p->of, p->name, &old->state);
	}
}

static void inherited_pages_dropped(struct sim *s, struct sim_event *e)
{
	for (unsigned i = 0; i < VALUES_NAMES; i++) {
		s->values->pages[e->node][i].inherited.until_ms = 0;
	}
	core_cache_emptied(node_core(s->nodes[e->node].node));
}

void values_taken_over(struct sim_node *n)
{
	struct sim *s = n->sim;

	if (s->values == NULL) {
		core_cache_emptied(node_core(n->node));
	} else {
		sim_at(s, s->now_us + rng_magnitude(&s->values->rng, 5 * SIM_MS, 900 * SIM_MS),
			n->id, inherited_pages_dropped);
	}
}

/* Kernels answer reads from their pages at any moment, whether the daemon runs or not. */
static void kernels_read(struct sim *s, struct sim_event *e)
{
	(void)e;
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		for (unsigned name = 0; name < VALUES_NAMES; name++) {
			const struct value_page *p = &s->values->pages[id][name];

			if (p->cached && node_clock_ms(p->of) < p->until_ms) {
				values_kernel_seen(p->of, name, &p->state);
			}
			old_page_read(p, &p->inherited);
			old_page_read(p, &p->dead);
		}
	}
	sim_at(s, s->now_us + rng_magnitude(&s->values->rng, 100, 50 * SIM_MS), 0, kernels_read);
}

/* --- what a user does ------------------------------------------------------------------------ */

static void have_line(void *arg, enum status st, uint64_t file);

static void ask(struct value_user *u)
{
	u->op = core_cache_want(core_of(u), dir_of(u, u->name), name_of(u->sim, u->name),
		u->deed != DEED_READ, have_line, u);
	if (rng_permille(&u->sim->values->rng, 100)) {
		plan(u, rng_magnitude(&u->sim->values->rng, 50, 1000 * SIM_MS)); /* time limit */
	}
}

/* Replace the value, sometimes with a large one, sometimes with a time to live. */
static void begin_anew(
	struct rng *r, struct value_state *is, uint32_t word, struct core_cache_change *change)
{
	struct core_data *data = core_data_new();

	is->n = 0;
	is->head = rng_permille(r, 200) ? word : 0;
	if (is->head != 0) {
		(void)core_data_write(&data, 0, &word, sizeof word); /* neither can fail */
		(void)core_data_resize(&data, VALUES_LARGE);
	}
	change->data = data;
	change->set = CORE_CACHE_SET_TTL;
	change->attr.ttl_ms = rng_permille(r, 100) ? rng_magnitude(r, 200, 5000) : 0;
}

static enum status change(struct value_user *u, struct value_state *is)
{
	struct values *v = u->sim->values;
	uint32_t word = ++v->last_word;
	struct core_cache_change change = {
		.bytes = &word, .len = sizeof word, .offset = CORE_CACHE_APPEND};
	struct core_cache_info info;
	const struct value_state before = *is;
	bool held = core_cache_is_held(core_of(u), is->file);
	struct value_state then;
	enum status st;

	if (u->deed == DEED_WRITE || is->n == VALUES_WORDS) {
		begin_anew(&v->rng, is, word, &change);
		change.hold = rng_permille(&v->rng, 300);
	}
	is->words[is->n++] = word;
	change.is_open = held;
	change.if_version = u->deed == DEED_CONDITION ? u->version : 0;
	st = core_cache_change(core_of(u), is->file, &change, &info);
	core_data_unref((struct core_data *)(uintptr_t)change.data);
	if (u->deed == DEED_CONDITION && u->version != 0 && (st == ST_OK || st == ST_STALE) &&
		(st == ST_OK) != (u->version == before.version)) {
		sim_fail(u->sim, "values", "a condition on version %" PRIx64 " of %" PRIx64 ": %s",
			u->version, before.version, status_name(st));
	}
	if (st == ST_OK) {
		values_state(&info, &then);
		if (then.n != is->n || then.head != is->head ||
			memcmp(then.words, is->words, is->n * sizeof word) != 0) {
			sim_fail(u->sim, "values", "a change of %s made it something else",
				v->truth[u->name].name);
		}
		if (!held && core_cache_is_held(core_of(u), then.file)) {
			u->holds = then.file;
			values_held(u->sim, u->name, then.file);
		}
		values_made(&u->sim->nodes[u->node], u->name, &before, then);
		u->file = then.file;
		u->version = then.version;
	}
	return st;
}

/* Carry out the deed at once. ST_WAITING: the user has to ask for the line first. */
static enum status try(struct value_user *u)
{
	struct core_cache_info info;
	struct value_state got;
	enum status st =
		core_cache_find(core_of(u), dir_of(u, u->name), name_of(u->sim, u->name), &info);

	if (st == ST_WAITING) {
		return st;
	}
	values_state(st == ST_OK ? &info : NULL, &got);
	values_seen(&u->sim->nodes[u->node], u->name, &got);
	if (st == ST_OK && u->deed == DEED_READ) {
		u->version = got.version;
		page_filled(u, &got);
	} else if (st == ST_OK) {
		st = change(u, &got);
	}
	return st;
}

static void synced(void *arg, enum status st, uint64_t file);

/* Finish a deed. Without write-back, a write is answered when it is in main memory. */
static void decided(struct value_user *u, enum status st)
{
	trace(u, status_name(st), u->version);
	if (st == ST_OK && u->deed != DEED_READ && u->sim->values->writeback_ms == 0) {
		values_released(u->sim, u->file);
		u->op = core_cache_sync(core_of(u), u->file, synced, u);
	} else {
		go_on(u);
	}
}

static void have_line(void *arg, enum status st, uint64_t file)
{
	struct value_user *u = arg;

	(void)file;
	u->op = NULL;
	if (st == ST_OK) {
		st = try(u);
		if (st == ST_WAITING) {
			sim_fail(u->sim, "values", "who has the line has to wait for it");
		}
	}
	decided(u, st);
}

static void synced(void *arg, enum status st, uint64_t file)
{
	struct value_user *u = arg;

	u->op = NULL;
	trace(u, status_name(st), u->version);
	if (st == ST_OK) {
		values_synced(u->sim, file, u->version);
	}
	go_on(u);
}

static void sync_value(struct value_user *u)
{
	struct core_cache_info info;

	if (core_cache_find(core_of(u), dir_of(u, u->name), name_of(u->sim, u->name), &info) !=
		ST_OK) {
		go_on(u);
		return;
	}
	u->version = info.version;
	values_released(u->sim, info.file);
	u->op = core_cache_sync(core_of(u), info.file, synced, u);
}

/* --- names ------------------------------------------------------------------------------------ */

static void names_done(void *arg, enum status st, uint64_t file)
{
	struct value_user *u = arg;

	u->op = NULL;
	trace(u, status_name(st), file);
	u->sim->values->truth[u->name].held_until_us = 0; /* a change of the name ends a hold */
	u->sim->values->truth[u->to].held_until_us = 0;
	if (st == ST_OK || st == ST_TIMEOUT || st == ST_LOST) {
		values_names_changed(u, st == ST_OK, file);
	}
	u->version = 0;
	go_on(u);
}

static void made_dir(void *arg, enum status st, uint64_t file)
{
	struct value_user *u = arg;

	(void)st; /* the next attempt looks for the directory */
	(void)file;
	u->op = NULL;
	go_on(u);
}

/* Make the directory, which is never removed. */
static void make_dir(struct value_user *u)
{
	const struct core_cache_create create = {
		.dir = CORE_CACHE_ROOT, .name = {"dir", 3}, .directory = true, .attr.mode = 0700};

	u->deed = DEED_READ; /* this changes none of the names */
	u->op = core_cache_create(core_of(u), &create, made_dir, u);
}

/* core_commit_fn */
static void committed(void *arg, const struct core_commit_result *result)
{
	struct value_user *u = arg;
	const struct value *v = state_value_named(node_state(u->sim->nodes[u->node].node),
		dir_of(u, u->name), name_of(u->sim, u->name));

	u->version = result->status == ST_OK ? core_commit_version(u->commit, 0) : 0;
	core_commit_free(TAKE(u->commit));
	names_done(u, result->status, v != NULL ? v->file : 0);
}

static struct core_name key_of(const struct sim *s, unsigned name, char ret_text[32])
{
	return (struct core_name){
		ret_text, (size_t)snprintf(ret_text, 32, "%s%s", name % 2 == 0 ? "" : "dir/",
				  s->values->truth[name].name)};
}

static void commit(struct value_user *u)
{
	char key[32];

	u->word = ++u->sim->values->last_word;
	u->commit = core_commit_new(core_of(u), &(struct core_commit_user){.privileged = true});
	core_commit_remove(u->commit, key_of(u->sim, u->to, key));
	core_commit_write(u->commit,
		&(struct core_commit_write){key_of(u->sim, u->name, key), .bytes = &u->word,
			.len = sizeof u->word, .set = CORE_CACHE_SET_TTL});
	core_commit_run(u->commit, committed, u);
}

static void change_names(struct value_user *u)
{
	struct core *c = core_of(u);
	const struct core_cache_create create = {.dir = dir_of(u, u->name),
		.name = name_of(u->sim, u->name),
		.exclusive = true,
		.hidden = rng_permille(&u->sim->values->rng, 300),
		.attr.mode = 0600};
	const struct core_cache_rename rename = {.from_dir = create.dir,
		.from = create.name,
		.to_dir = dir_of(u, u->to),
		.to = name_of(u->sim, u->to)};

	u->incarnation = values_incarnation(&u->sim->nodes[u->node]);
	u->unsure = false;
	if (u->deed == DEED_CREATE) {
		u->version = create.hidden;
		u->op = core_cache_create(c, &create, names_done, u);
	} else if (u->deed == DEED_COMMIT) {
		commit(u);
	} else if (u->deed == DEED_REMOVE) {
		u->op = core_cache_remove(c, create.dir, create.name, false, names_done, u);
	} else {
		u->op = core_cache_rename(c, &rename, names_done, u);
	}
}

/* --- wake-ups --------------------------------------------------------------------------------- */

static enum user_deed draw_deed(struct sim *s)
{
	static const unsigned weights[DEED_MAX_] = {50, 15, 15, 5, 4, 8, 1, 2, 3};

	return (enum user_deed)rng_weighted(
		&s->values->rng, weights, sim_has(s, WITH_COMMITS) ? DEED_MAX_ : DEED_COMMIT);
}

/* The value is complete: let other nodes see it. */
static void release(struct value_user *u)
{
	if (u->holds != 0) {
		core_cache_release(core_of(u), u->holds);
		core_cache_close(core_of(u), u->holds);
		values_released(u->sim, u->holds);
		u->holds = 0;
	}
}

static void begin(struct value_user *u)
{
	struct rng *r = &u->sim->values->rng;
	enum status st;

	if (rng_permille(r, 700)) {
		release(u);
	}
	u->deed = rules_only_read(u->sim, u->node) ? DEED_READ : draw_deed(u->sim);
	u->name = (unsigned)rng_below(r, VALUES_NAMES);
	u->to = (unsigned)rng_below(r, VALUES_NAMES);
	if (dir_of(u, u->name) == 0 || dir_of(u, u->to) == 0) {
		make_dir(u);
		return;
	}
	if (u->deed == DEED_SYNC) {
		sync_value(u);
		return;
	}
	if (u->deed >= DEED_CREATE) {
		change_names(u);
		return;
	}
	st = try(u);
	if (st == ST_WAITING) {
		ask(u);
		return;
	}
	decided(u, st);
}

static void user_wakes(struct sim *s, struct sim_event *e)
{
	struct value_user *u = &s->values->users[e->a];

	if (u->plan != e->b || node_is_closed(&s->nodes[u->node])) {
		return;
	}
	if (u->op != NULL) {
		(void)core_cache_interrupt(core_of(u), u->op); /* the answer comes now or later */
	} else if (u->commit == NULL && !s->values->ending) {
		begin(u);
	}
}

/* --- start and end ------------------------------------------------------------------------ */

void values_start(struct sim *s)
{
	if (!sim_has(s, WITH_VALUES)) {
		return;
	}
	s->values = xcalloc(1, sizeof *s->values);
	s->values->rng.state = s->options.seed * 5 + 2;
	s->values->made = xcalloc(VALUES_MADE, sizeof *s->values->made);
	s->values->writeback_ms = (uint32_t)rng_magnitude(&s->values->rng, 100, 3000);
	if (rng_permille(&s->values->rng, 100)) {
		s->values->writeback_ms = 0;
	}
	s->values->cache_size = rng_permille(&s->values->rng, 300) ? 700 : 1u << 20;
	if (sim_has(s, WITH_DEFAULTS)) {
		s->values->writeback_ms = s->nodes[1].options.writeback_ms;
		s->values->cache_size = s->nodes[1].options.cache_size;
	}
	for (unsigned i = 0; i < VALUES_NAMES; i++) {
		struct value_truth *t = &s->values->truth[i];

		(void)snprintf(t->name, sizeof t->name, "value%u", i);
		t->history = xcalloc(VALUES_HISTORY, sizeof *t->history);
		t->n = 1;
	}
	for (unsigned id = 1; id <= SIM_IDS_MAX; id++) {
		s->nodes[id].options.cache_size = s->values->cache_size;
		s->nodes[id].options.writeback_ms = s->values->writeback_ms;
		for (unsigned i = 0; i < VALUES_NAMES; i++) {
			s->values->pages[id][i].of = &s->nodes[id];
			s->values->pages[id][i].name = i;
		}
	}
	sim_at(s, s->now_us, 0, kernels_read);
	historians_start(s);
	bankers_start(s);
}

void values_free(struct sim *s)
{
	historians_free(s);
	free(s->bankers);
	for (unsigned i = 0; s->values != NULL && i < VALUES_NAMES; i++) {
		free(s->values->truth[i].history);
	}
	if (s->values != NULL) {
		free(s->values->made);
	}
	free(TAKE(s->values));
}

void values_node_up(struct sim_node *n)
{
	struct values *v = n->sim->values;

	if (v == NULL) {
		return;
	}
	for (unsigned i = 0; n->life == 1 && i < 3 && v->n_users < VALUES_USERS_MAX; i++) {
		v->users[v->n_users] =
			(struct value_user){.sim = n->sim, .index = v->n_users, .node = n->id};
		v->n_users++;
	}
	for (unsigned i = 0; i < v->n_users; i++) {
		if (v->users[i].node == n->id) {
			go_on(&v->users[i]);
		}
	}
	links_node_up(n);
	historians_node_up(n);
	bankers_node_up(n);
}

static void page_left(struct value_page *p, bool mount_stays)
{
	if (p->cached && p->until_ms >= p->inherited.until_ms) {
		p->inherited = (struct old_page){p->until_ms, p->state};
	}
	if (!mount_stays && p->inherited.until_ms > p->dead.until_ms) {
		p->dead = p->inherited;
	}
	p->inherited.until_ms = mount_stays ? p->inherited.until_ms : 0;
	p->cached = false;
	p->keep = (struct core_keep){0};
}

void values_machine_gone(struct sim_node *n)
{
	for (unsigned i = 0; n->sim->values != NULL && i < VALUES_NAMES; i++) {
		n->sim->values->pages[n->id][i].inherited.until_ms = 0;
		n->sim->values->pages[n->id][i].dead.until_ms = 0;
	}
}

/* The node's process has ended. The kernel's pages stay until the end of its lease. */
void values_node_gone(struct sim *s, uint64_t node, bool mount_stays)
{
	struct values *v = s->values;

	if (v != NULL) {
		links_node_gone(s, node);
		historians_node_gone(s, node);
		bankers_node_gone(s, node);
	}
	for (unsigned i = 0; v != NULL && i < v->n_users; i++) {
		struct value_user *u = &v->users[i];

		if (u->node == node) {
			if (user_changes_names(u)) {
				values_names_changed(u, false, 0);
			}
			u->op = NULL;
			u->commit = NULL;
			u->plan++;
		}
	}
	for (unsigned i = 0; v != NULL && i < VALUES_NAMES; i++) {
		page_left(&v->pages[node][i], mount_stays);
	}
}

void values_turn(struct sim_node *n)
{
	if (n->sim->values != NULL) {
		values_check_lines(n);
		values_check_main(n);
		bankers_turn(n);
	}
}

void values_stop(struct sim *s)
{
	if (s->values != NULL) {
		s->values->ending = true;
	}
}

bool values_are_well(struct sim *s, char *why, size_t size)
{
	for (unsigned i = 0; s->values != NULL && i < s->values->n_users; i++) {
		if (s->values->users[i].op != NULL || s->values->users[i].commit != NULL) {
			(void)snprintf(why, size, "user %u of values has no answer", i);
			return false;
		}
	}
	for (unsigned id = 1; s->values != NULL && id <= SIM_IDS_MAX; id++) {
		if (s->values->linkers[id].op != NULL) {
			(void)snprintf(why, size, "the user of links on node %u has no answer", id);
			return false;
		}
		if (s->nodes[id].presence == SIM_ABSENT &&
			state_session_of_node(node_state(cluster_leader(s)->node), id) != NULL) {
			(void)snprintf(why, size,
				"what node %u had not saved is not lost before its session ends",
				id);
			return false;
		}
		if (s->nodes[id].presence == SIM_UP && node_has_unsaved_values(s->nodes[id].node)) {
			(void)snprintf(
				why, size, "node %u has values that are not in main memory", id);
			return false;
		}
	}
	if (s->values != NULL) {
		values_check_end(s);
	}
	return bankers_are_well(s, why, size);
}
