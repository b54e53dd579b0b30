/*
 * view.c - reads the past. A path at a moment is what its first later entry has; without such an
 * entry, the path has not changed since.
 */
#include "core/state/history/internal.h"

struct value *history_present_name(const struct state *s, struct core_name path)
{
	struct value *v = value_child(s, CORE_CACHE_ROOT, history_next_part(&path));

	while (v != NULL && path.len > 0) {
		v = value_child(s, v->file, history_next_part(&path));
	}
	return v;
}

struct value *history_present_of(struct state *s, struct history_name *name)
{
	struct history_name *way[HISTORY_PATH_MAX / 2 + 1];
	struct value *v;
	size_t n = 0;

	for (; name != NULL && name->present_walk != s->walk; name = name->parent) {
		way[n++] = name;
	}
	v = name != NULL ? name->present : value_find(s, CORE_CACHE_ROOT);
	s->work += n * WORK_OF_OBJECT;
	while (n-- > 0) {
		v = v != NULL ? value_child(
					s, v->file, (struct core_name){way[n]->bytes, way[n]->len})
			      : NULL;
		way[n]->present = v;
		way[n]->present_walk = s->walk;
	}
	return v;
}

/* A value at the top has no history, even under the name of a kept directory. */
struct history_view history_present(const struct state *s, const struct value *name)
{
	const struct value *v = name;
	struct history_view view = {0};

	if (name != NULL && name->rare->names != 0) {
		v = value_find(s, name->rare->names);
	}
	if (v == NULL || v->rare->hidden != 0 || v->rare->maker.session != 0 ||
		(name->dir->dir == NULL && !v->directory)) {
		return view;
	}
	view.stat = (struct history_stat){.type = HISTORY_DIRECTORY,
		.mode = v->mode,
		.uid = v->uid,
		.gid = v->gid,
		.links = 1 + v->rare->n_further,
		.file = v->file};
	if (!v->directory) {
		view.stat.type = v->symlink ? HISTORY_SYMLINK : HISTORY_VALUE;
		view.stat.size = core_data_size(v->data);
		view.stat.mtime_ns = v->mtime_ns;
		view.data = v->data;
	}
	return view;
}

/* NULL: the name has not changed after the moment. Accepts NULL. */
static const struct history_entry *entry_after(const struct history_name *name, uint64_t at_us)
{
	const size_t i = name != NULL ? history_ring_until(&name->entries, at_us) : 0;

	return name != NULL && i < name->entries.n ? history_ring_at(&name->entries, i) : NULL;
}

struct history_view history_view(
	const struct state *s, const struct history *h, struct core_name path, uint64_t at_us)
{
	const struct history_entry *e = entry_after(history_name(h, path), at_us);

	if (e != NULL) {
		return (struct history_view){e->was, e->data};
	}
	return history_present(s, history_present_name(s, path));
}

struct history_walk history_walk_begin(const struct state *s, const struct history *h,
	struct core_name dir, uint64_t at_us, struct core_name after)
{
	const struct history_name *past = history_name(h, dir);
	const struct value *present = history_present_name(s, dir);
	struct history_walk w = {.state = s, .at_us = at_us};

	if (past != NULL) {
		w.past = tally_after(past->children, after, history_name_in_tally);
	}
	if (present != NULL) {
		w.present = tally_after(present->rare->child_names, after, value_name_in_tally);
	}
	return w;
}

/* Which of the two trees has the next name? Negative: the past; 0: both. */
static int order_of(const struct history_walk *w)
{
	if (w->past == NULL || w->present == NULL) {
		return w->past == NULL ? 1 : -1;
	}
	return tally_order(history_name_in_tally(w->past), value_name_in_tally(w->present));
}

bool history_walk_next(
	struct history_walk *w, struct core_name *ret_name, struct history_view *ret_view)
{
	const struct history_entry *e = NULL;
	const struct value *present = NULL;
	const int order = order_of(w);

	if (w->past == NULL && w->present == NULL) {
		return false;
	}
	if (order <= 0) {
		*ret_name = history_name_in_tally(w->past);
		e = entry_after(
			CONTAINER_OF((uintptr_t)w->past, struct history_name, tally), w->at_us);
		w->past = tally_next(w->past);
	}
	if (order >= 0) {
		*ret_name = value_name_in_tally(w->present);
		present = CONTAINER_OF((uintptr_t)w->present, struct value, tally);
		w->present = tally_next(w->present);
	}
	*ret_view = e != NULL ? (struct history_view){e->was, e->data}
			      : history_present(w->state, present);
	return true;
}
