/*
 * commit.c - carries out a ValueCommit: checks all of it, and then changes all of its names.
 *
 * The sender has the lines of the names, so only what no line covers can have changed since it has
 * looked: directories, their names, and the lock. That is ST_BUSY, and ST_DENIED for the lock.
 */
#include "core/state/internal.h"

#include "include/coordfs/cache/commit.h"
#include "core/state/leases/cluster_lease.h"
#include "core/state/values/stage.h"

/* A directory that the commit changes. */
struct commit_dir {
	uint64_t file;
	size_t removed; /* names in it */
	bool is_removed;
	struct value *last; /* borrowed: the last value that was sorted into it; or NULL */
	UT_hash_handle hh;
};

struct commit {
	struct state *state;
	const struct session *of;
	const Wire__ValueCommit *cmd;
	struct commit_dir *dirs;                /* uthash; owned */
	uint64_t keys[CORE_COMMIT_CHANGES_MAX]; /* hashes: of the removals, and then of the puts */
};

static struct core_name name_of(ProtobufCBinaryData name)
{
	return (struct core_name){name.data, name.len};
}

static struct value *staged_of(const struct commit *c, const Wire__ValuePut *w)
{
	return stage_find(c->state, c->of->id, c->cmd->stage, w->number);
}

/* --- limits --------------------------------------------------------------------------------- */

static uint64_t weight_of(const struct state *s, uint64_t file, ProtobufCBinaryData name)
{
	const struct value *old = state_value_named(s, file, name_of(name));
	uint64_t weight = old != NULL ? old->rare->n_further : 0;

	for (const struct value *dir = value_find(s, file); dir != NULL; dir = dir->dir) {
		weight++;
	}
	return weight;
}

bool commit_is_small(const struct state *s, const Wire__ValueCommit *cmd)
{
	uint64_t weight = 0;

	if (cmd->n_attrs + cmd->n_removals + cmd->n_puts > CORE_COMMIT_CHANGES_MAX) {
		return false;
	}
	for (size_t i = 0; weight <= COMMIT_WEIGHT_MAX && i < cmd->n_attrs; i++) {
		weight += weight_of(s, cmd->attrs[i]->file, (ProtobufCBinaryData){0});
	}
	for (size_t i = 0; weight <= COMMIT_WEIGHT_MAX && i < cmd->n_removals; i++) {
		weight += weight_of(s, cmd->removals[i]->dir, cmd->removals[i]->name);
	}
	for (size_t i = 0; weight <= COMMIT_WEIGHT_MAX && i < cmd->n_puts; i++) {
		weight += weight_of(s, cmd->puts[i]->dir, cmd->puts[i]->name);
	}
	return weight <= COMMIT_WEIGHT_MAX;
}

/* --- checks --------------------------------------------------------------------------------- */

static bool holds_lock(const struct state *s, const Wire__ValueCommit *cmd)
{
	const struct cluster_lease *l = state_lease(s, cmd->lease);
	const struct claim *claim = l != NULL && cmd->lock.len <= CORE_NAME_MAX
					    ? cluster_lease_claim(s, l, name_of(cmd->lock), 0)
					    : NULL;

	return claim != NULL && claim->token != 0 &&
	       (cmd->token == 0 || cmd->token == claim->token);
}

static bool check_holds(struct state *s, const Wire__ValueCheck *w)
{
	const struct value *v = state_value_named(s, w->dir, name_of(w->name));

	s->work += WORK_OF_OBJECT;
	if (v == NULL || v->file != w->file) {
		return false;
	}
	if (!v->directory) {
		return value_version(v) == w->version;
	}
	return v->mode == w->mode && v->uid == w->uid && v->gid == w->gid &&
	       (!w->has_names || v->rare->names_hash == w->names);
}

/* Get a directory of the tree that the commit has not removed; NULL: there is none. */
static struct commit_dir *enter(struct commit *c, uint64_t file)
{
	const struct value *v = value_find(c->state, file);
	struct commit_dir *dir;

	if (v == NULL || !v->directory || value_is_staged(v)) {
		return NULL;
	}
	c->state->work += value_work(v);
	dir = TABLE_GET(c->dirs, file, file);
	return !dir->is_removed ? dir : NULL;
}

/* The name is valid. */
static uint64_t hash_of(uint64_t dir, struct core_name name)
{
	uint8_t key[VALUE_KEY_BYTES_MAX];

	return XXH3_64bits(key, value_key(dir, name, key));
}

static int by_hash(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* Sorts them. */
static bool differ(uint64_t *hashes, size_t n)
{
	qsort(hashes, n, sizeof *hashes, by_hash);
	for (size_t i = 1; i < n; i++) {
		if (hashes[i - 1] == hashes[i]) {
			return false;
		}
	}
	return true;
}

static bool can_remove(struct commit *c, const Wire__ValueRemove *w, uint64_t *ret_hash)
{
	struct commit_dir *dir = enter(c, w->dir);
	const struct value *v = state_value_named(c->state, w->dir, name_of(w->name));

	if (dir == NULL || v == NULL || v->directory != w->directory) {
		return false;
	}
	dir->removed++;
	*ret_hash = hash_of(w->dir, name_of(w->name));
	if (!v->directory) {
		return true;
	}
	dir = TABLE_GET(c->dirs, file, v->file);
	dir->is_removed = true;
	return dir->removed == v->rare->n_children;
}

/* `last`: the number of the staged value before this one, which must be lower. */
static bool can_put(struct commit *c, const Wire__ValuePut *w, uint64_t *last, uint64_t *ret_hash)
{
	const struct value *old = state_value_named(c->state, w->dir, name_of(w->name));
	const struct value *v = staged_of(c, w);

	if (enter(c, w->dir) == NULL || !value_name_is_valid(name_of(w->name)) || v == NULL ||
		v->tally.own != w->bytes || v->file <= *last) {
		return false;
	}
	*last = v->file;
	*ret_hash = hash_of(w->dir, name_of(w->name));
	return old == NULL || (!old->directory && !v->directory) ||
	       bsearch(ret_hash, c->keys, c->cmd->n_removals, sizeof *ret_hash, by_hash) != NULL;
}

static bool can_change(struct commit *c)
{
	const Wire__ValueCommit *cmd = c->cmd;
	uint64_t *of_puts = c->keys + cmd->n_removals;
	uint64_t last = 0;
	bool can = true;

	for (size_t i = 0; can && i < cmd->n_attrs; i++) {
		can = enter(c, cmd->attrs[i]->file) != NULL;
	}
	for (size_t i = 0; can && i < cmd->n_removals; i++) {
		can = can_remove(c, cmd->removals[i], &c->keys[i]);
	}
	can = can && differ(c->keys, cmd->n_removals);
	for (size_t i = 0; can && i < cmd->n_puts; i++) {
		can = can_put(c, cmd->puts[i], &last, &of_puts[i]);
	}
	return can && differ(of_puts, cmd->n_puts);
}

static enum status refusal(struct commit *c)
{
	const Wire__ValueCommit *cmd = c->cmd;

	if (!commit_is_small(c->state, cmd)) {
		return ST_TOO_BIG;
	}
	if (cmd->lease != 0 && !holds_lock(c->state, cmd)) {
		return ST_DENIED;
	}
	for (size_t i = 0; i < cmd->n_checks; i++) {
		if (!check_holds(c->state, cmd->checks[i])) {
			return ST_BUSY;
		}
	}
	return can_change(c) ? ST_OK : ST_BUSY;
}

/* --- changes -------------------------------------------------------------------------------- */

/* The name after which one with this place belongs; NULL: before all. The places of one commit
 * rise, so it walks each directory once. */
static struct value *name_before(
	struct state *s, struct value *dir, struct value *v, uint64_t place)
{
	if (v != NULL) {
		for (; v->dir_next != NULL && v->dir_next->place < place; v = v->dir_next) {
			s->work++;
		}
		return v;
	}
	v = dir->rare->children != NULL ? dir->rare->children->dir_prev : NULL;
	for (; v != NULL && v->place > place; v = value_before(v)) {
		s->work++;
	}
	return v;
}

/* Places are unique, so the value keeps that of the entry that has staged it. If the name had a
 * later one, it keeps that: a listing under way must not miss the name. */
static void put(struct commit *c, const Wire__ValuePut *w)
{
	struct state *s = c->state;
	struct commit_dir *in = TABLE_FIND(c->dirs, w->dir);
	struct value *dir = value_find(s, w->dir);
	struct value *old = value_child(s, w->dir, name_of(w->name));
	struct value *v = staged_of(c, w);
	const uint64_t place = MAX(v->place, old != NULL ? old->place : 0);
	struct value *before = NULL;

	value_touch(s, v);
	if (!v->directory) {
		value_renew(s, v, w->attr);
		v->version += w->number; /* a key may come to name another value of this commit */
		v->revision = v->generation = v->version;
	}
	value_announce(s, (struct value_change){.kind = CORE_CHANGE_RENAMED,
				  .at = v,
				  .to = old,
				  .to_dir = w->dir,
				  .to_name = name_of(w->name)});
	if (old != NULL) {
		value_name_changed(s, old);
		old = value_give_up_name(s, old);
		before = value_before(old);
		s->work += old->data != NULL ? old->data->n : 0;
		value_remove(s, old);
	}
	if (place == v->place) {
		before = name_before(s, dir, in->last, place);
		in->last = v;
	}
	value_dir_changed(s, dir);
	value_unlink(s, v);
	value_link_after(s, v, dir, name_of(w->name), place, before);
	value_tell(s, v, false);
}

static void change(struct commit *c)
{
	const Wire__ValueCommit *cmd = c->cmd;
	struct state *s = c->state;

	for (size_t i = 0; i < cmd->n_attrs; i++) {
		value_set_dir_attr(s, value_find(s, cmd->attrs[i]->file), cmd->attrs[i]);
	}
	for (size_t i = 0; i < cmd->n_removals; i++) {
		const Wire__ValueRemove *w = cmd->removals[i];

		value_take_away(s, value_child(s, w->dir, name_of(w->name)));
	}
	for (size_t i = 0; i < cmd->n_puts; i++) {
		put(c, cmd->puts[i]);
	}
}

enum status commit_apply(struct state *s, const struct session *of, const Wire__ValueCommit *cmd,
	uint64_t *ret_index)
{
	CLEANUP(freep) struct commit *c = xcalloc(1, sizeof *c);
	enum status st;

	c->state = s;
	c->of = of;
	c->cmd = cmd;
	st = refusal(c);
	if (st == ST_OK) {
		change(c);
	}
	TABLE_FREE(c->dirs);
	*ret_index = s->index;
	return st;
}
