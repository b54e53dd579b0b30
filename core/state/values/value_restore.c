/*
 * value_restore.c - restores values from a snapshot; records that break an invariant are refused.
 *
 * Values come in any order, so the tree is built at the end. Until then, a value is in no
 * directory, and only its key has the directory's number.
 */
#include "core/state/internal.h"

#include <errno.h>

#include "core/state/values/stage.h"

static bool name_fits(const struct state *s, const Wire__SnapValue *w)
{
	struct core_name name = {w->name.data, w->name.len};

	if (w->file == CORE_CACHE_ROOT) {
		return w->dir == 0 && w->directory && name.len == 0;
	}
	return w->place != 0 && w->place <= s->index &&
	       (w->dir != 0 ? value_name_is_valid(name) : stage_name_is_valid(s, name)) &&
	       value_find(s, w->file) == NULL;
}

static bool is_session(const struct state *s, uint64_t id)
{
	return id == 0 || session_find(s, id) != NULL;
}

static bool fits(const struct state *s, const Wire__SnapValue *w)
{
	if (w->file == 0 || w->file > MAX(s->index, CORE_CACHE_ROOT) || w->attr == NULL ||
		w->attr->mode > CORE_MODE_MAX || !name_fits(s, w)) {
		return false;
	}
	if (w->directory || w->names != 0) {
		return w->size == 0 && w->hidden == 0 && w->draft == 0 && w->attr->ttl_ms == 0 &&
		       w->attr->maker_session == 0 && !w->symlink &&
		       !(w->directory && w->names != 0);
	}
	return w->size <= CORE_VALUE_MAX && w->draft_size <= CORE_VALUE_MAX &&
	       w->draft_bytes <= UINT64_MAX / 2 && is_session(s, w->hidden) &&
	       is_session(s, w->draft);
}

static void restore_data(struct state *s, struct value *v, const Wire__SnapValue *w)
{
	struct core_data *data = s->thin && !w->symlink ? data_all_away(w->size) : core_data_new();
	int rc = core_data_resize(&data, w->size);

	ASSERT(rc == 0); /* see fits() */
	value_set_data(s, v, data);
	if (w->hidden != 0) {
		value_hide(s, v, w->hidden);
	}
	if (w->draft != 0) {
		value_begin_draft(s, v, w->draft);
		core_data_unref(v->rare->draft);
		v->own_rare->draft = core_data_new();
		rc = core_data_resize(&v->own_rare->draft, w->draft_size);
		ASSERT(rc == 0);
		value_draft_grown(s, v, w->draft_bytes);
	}
}

int value_restore(struct state *s, const Wire__SnapValue *w)
{
	struct value *v;

	if (!fits(s, w)) {
		return -EBADMSG;
	}
	s->payer = w->share;
	v = w->file == CORE_CACHE_ROOT ? s->values
	    : w->names != 0            ? value_new_further(s, w->file, w->names)
				       : value_new(s, w->file, w->directory);
	s->payer = NULL;
	v->symlink = w->symlink;
	v->changed_unix_ms = w->changed_unix_ms;
	value_set_attr(s, v, value_attr_from_wire(w->attr));
	v->version = w->version;
	v->revision = w->revision;
	v->written = s->index;
	v->changed = w->changed != 0 || v->mtime_ns == 0 ? w->changed : s->index;
	if (w->file != CORE_CACHE_ROOT) {
		v->place = w->place;
		v->key = xmalloc(VALUE_KEY_DIR_BYTES + w->name.len);
		v->key_len = (uint16_t)value_key(
			w->dir, (struct core_name){w->name.data, w->name.len}, v->key);
	}
	if (v->data != NULL) {
		restore_data(s, v, w);
	}
	return 0;
}

/* The last piece may have fewer bytes than the value's size requires: see struct data_place. */
static int restore_places(struct core_data **d, const Wire__SnapValueBytes *w)
{
	struct stored next = {{w->incarnation, w->number}, w->part};

	if (w->data.len != 0 || w->number == 0 || w->offset % CORE_DATA_PIECE != 0 ||
		w->part > UINT32_MAX / 2) {
		return -EBADMSG;
	}
	data_put_away(d, w->offset, w->stored, &next);
	return 0;
}

int data_restore_record(struct core_data **d, const Wire__SnapValueBytes *w)
{
	uint64_t len = w->stored != 0 ? w->stored : w->data.len;

	if (*d == NULL || len == 0 || w->offset > core_data_size(*d) ||
		len > core_data_size(*d) - w->offset) {
		return -EBADMSG;
	}
	if (w->stored != 0) {
		return restore_places(d, w);
	}
	if ((*d)->n_away > 0 && !data_is_pieces(w->offset, len, core_data_size(*d))) {
		return -EBADMSG;
	}
	return core_data_write(d, w->offset, w->data.data, w->data.len) == 0 ? 0 : -EBADMSG;
}

int value_restore_bytes(struct state *s, const Wire__SnapValueBytes *w)
{
	struct value *v = value_find(s, w->file);

	if (v == NULL || (w->draft && v->rare->draft == NULL)) {
		return -EBADMSG;
	}
	return data_restore_record(w->draft ? &v->own_rare->draft : &v->data, w);
}

/* --- the end -------------------------------------------------------------------------------- */

static int by_place(const struct value *a, const struct value *b)
{
	return a->place < b->place ? -1 : a->place > b->place;
}

static int by_file(const struct value *a, const struct value *b)
{
	return a->file < b->file ? -1 : a->file > b->file;
}

/* Put a value into its directory, whose number is in the value's key. */
static bool link_up(struct state *s, struct value *v)
{
	uint64_t file = 0;
	struct value *dir;
	struct value *other;

	for (unsigned i = 0; i < VALUE_KEY_DIR_BYTES; i++) {
		file |= (uint64_t)v->key[i] << (8 * i);
	}
	dir = file != 0 ? value_find(s, file) : s->stage;
	other = value_child(s, file, value_name(v));
	if (dir == NULL || !dir->directory || other != NULL) {
		return false;
	}
	v->dir = dir;
	value_index_add(&s->values_by_name, v);
	DL_APPEND2(dir->own_rare->children, v, dir_prev, dir_next);
	dir->own_rare->n_children++;
	dir->own_rare->names_hash += XXH3_64bits(v->key, v->key_len);
	return true;
}

/* Add a further name to its value's list. The caller goes by number, so the oldest name comes
 * first. */
static bool link_further(struct state *s, struct value *name)
{
	struct value *of = value_find(s, name->rare->names);

	if (of == NULL || of->data == NULL || of->rare->hidden != 0) {
		return false;
	}
	value_add_further(of, name);
	return true;
}

/* Add up the bytes of each directory, from the leaves on. Returns the number of values in the tree,
 * with the root, which has no `dir_next`. */
static size_t tally_tree(struct value *root)
{
	struct value *v = root;
	size_t n = 1;

	for (;;) {
		if (v->rare->children != NULL) {
			v = v->rare->children;
		} else {
			while (v != root && v->dir_next == NULL) {
				value_tally_restored(v);
				v = v->dir;
			}
			if (v == root) {
				return n;
			}
			value_tally_restored(v);
			v = v->dir_next;
		}
		n++;
	}
}

/* Has each staged value only what ValueStage can give it? */
static bool stage_is_plain(const struct value *stage)
{
	const struct value *v = value_next_below(stage, stage);

	while (v != NULL && v->place == v->file && v->rare->names == 0 &&
		v->rare->further == NULL && v->rare->hidden == 0 && v->rare->draft == NULL) {
		v = value_next_below(stage, v);
	}
	return v == NULL;
}

bool value_restore_tree(struct state *s)
{
	struct value *v;

	DL_SORT(s->values, by_file); /* changed values were written early */
	DL_FOREACH (s->values, v) {
		if (v->file != CORE_CACHE_ROOT && (v->key == NULL || !link_up(s, v))) {
			return false;
		}
	}
	DL_FOREACH (s->values, v) {
		if (v->rare->names != 0 && !link_further(s, v)) {
			return false;
		}
	}
	DL_FOREACH (s->values, v) {
		if (!v->directory) {
			continue;
		}
		DL_SORT2(v->own_rare->children, by_place, dir_prev, dir_next);
		for (const struct value *c = v->rare->children; c != NULL; c = c->dir_next) {
			if (c->dir_next != NULL && c->place >= c->dir_next->place) {
				return false;
			}
		}
	}
	/* The stage is no value. If the count is lower, some values form a cycle. */
	return tally_tree(s->values) + tally_tree(s->stage) - 1 == s->n_values &&
	       stage_is_plain(s->stage);
}
