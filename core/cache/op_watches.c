/*
 * op_watches.c - operations that wait for a change of a value, of a tree, or of a name on their
 * path.
 */
#include <utlist.h>

#include "core/cache/op.h"
#include "core/state/work.h"

static void end_watch(struct core_cache_op *op, enum status st)
{
	cache_op_finish(op->node, op, st, MAX(state_index(op->node->state), 1) - 1);
}

static void on_woken(void *op)
{
	end_watch(op, ST_OK);
}

void ops_end_watches(struct node *n, uint64_t until_ms, enum status st)
{
	while (n->caches->timeouts != NULL && n->caches->timeouts->key <= until_ms) {
		end_watch(CONTAINER_OF(n->caches->timeouts, struct core_cache_op, timeout), st);
	}
}

struct core_cache_op *core_cache_watch(struct core *c, uint64_t dir, struct core_name name,
	uint64_t timeout_ms, core_cache_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_cache_op *op = cache_op_new(n, done, arg);
	const struct value *v = state_value_named(n->state, dir, name);

	if (node_refusal(n) != ST_OK) {
		cache_op_finish(n, op, node_refusal(n), 0);
		return op;
	}
	op->state = CACHE_OP_WATCHES;
	DL_DELETE(n->caches->ops, op);
	heap_set(&n->caches->timeouts, &op->timeout, n->now_ms + timeout_ms);
	op->watch = (struct core_watch){.fn = on_woken, .arg = op};
	if (name.len > 0) {
		op->line = line_get(n, v != NULL ? cache_key_of(v) : cache_key(dir, name));
		DL_APPEND2(op->line->watches, op, wait_prev, wait_next);
	}
	return op;
}

struct core_cache_op *core_cache_watch_tree(
	struct core *c, uint64_t dir, uint64_t timeout_ms, core_cache_fn *done, void *arg)
{
	struct core_cache_op *op =
		core_cache_watch(c, dir, (struct core_name){"", 0}, timeout_ms, done, arg);

	if (op->state == CACHE_OP_WATCHES) {
		core_watch_begin(&op->node->caches->trees, dir, &op->watch);
	}
	return op;
}

void core_cache_watch_step(struct core_cache_op *op, uint64_t dir, struct core_name name)
{
	struct watch_list **table = &op->node->caches->steps;
	const struct core_watch *last;
	struct cache_step *step;
	uint64_t key;

	if (op->state != CACHE_OP_WATCHES || !value_name_is_valid(name)) {
		return;
	}
	key = cache_key(dir, name);
	last = core_watches_last(*table, key);
	if (last != NULL && last->arg == op) {
		return; /* symbolic links have led here again */
	}
	step = xcalloc(1, sizeof *step);
	step->watch = (struct core_watch){.fn = on_woken, .arg = op};
	LL_PREPEND(op->steps, step);
	core_watch_begin(table, key, &step->watch);
}

void ops_restored(struct node *n)
{
	ops_end_watches(n, UINT64_MAX, ST_OK);
}

/* The names of one value share most directories above them, and each is visited once. */
static void entry_changed(struct node *n, const struct value *name, bool whole)
{
	struct caches *c = n->caches;

	recent_add(n, name, whole);
	for (const struct value *above = name->dir;
		c->trees != NULL && above != NULL && above->rare->woken != c->wakings;
		above = above->dir) {
		above->own_rare->woken = c->wakings;
		core_watches_wake(&c->trees, above->file);
		state_count_work(n->state, 1);
	}
}

/* Call this for a change of the value that `v` is the first name of. */
static void entries_changed(struct node *n, const struct value *v, bool whole)
{
	n->caches->wakings++;
	state_count_work(n->state, v->rare->n_further * WORK_OF_OBJECT);
	entry_changed(n, v, whole);
	for (const struct value *other = v->rare->further; other != NULL;
		other = other->rare->further_next) {
		entry_changed(n, other, false);
	}
}

void ops_attributes_written(struct node *n, const struct value *v)
{
	if (!v->directory && v->rare->hidden == 0) { /* for a directory, see caches_attr_set() */
		entries_changed(n, v, false);
	}
}

void caches_name_changed(struct node *n, const struct value *name, bool gone)
{
	const struct value *v =
		name->rare->names != 0 ? state_value(n->state, name->rare->names) : name;
	const bool moved = v->directory && !gone && v->file != state_index(n->state);
	const bool written = !v->directory && !v->symlink && v->written == state_index(n->state);

	if (!gone && v->rare->hidden == 0) {
		losses_name_shown(n, name);
	}
	entries_changed(n, v, moved);
	if (!written && n->caches->steps != NULL) {
		core_watches_wake(&n->caches->steps, cache_key_of(name));
	}
}

/* With another mode or owner, a directory may show its contents to other users. */
void caches_attr_set(struct node *n, const Wire__ValueSetAttr *w)
{
	const struct value *dir = state_value(n->state, w->file);

	if (dir != NULL && dir->dir != NULL &&
		(w->set & (CORE_CACHE_SET_MODE | CORE_CACHE_SET_UID | CORE_CACHE_SET_GID)) != 0) {
		entries_changed(n, dir, true);
		core_watches_wake(&n->caches->trees, dir->file);
	}
}

void caches_value_changed(struct node *n, const struct value *name)
{
	if (n->caches->home_values != NULL) {
		home_value_changed(n, cache_key_of(name));
	}
}

void ops_watched(struct node *n, struct cache_line *l)
{
	while (l->watches != NULL) {
		cache_op_finish(n, l->watches, ST_OK, 0);
	}
}
