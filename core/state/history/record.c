/*
 * record.c - turns a command on values into entries.
 *
 * Before the command, each kept path that it may change is noted with what it is. Afterwards, each
 * of these paths that differs gets an entry. So a refused command leaves none, and the code of the
 * commands knows nothing of histories.
 */
#include "core/state/history/internal.h"

#include "core/state/author.h"
#include "core/state/values/data.h"

/* --- the present of paths ------------------------------------------------------------------- */

/* The path that was looked up last. A move goes through its tree in order, so the next path is a
 * few steps away, however deep both are. */
struct trail {
	const struct history_name *name; /* NULL: the top of cache/ */
	const struct value *found;       /* the last part of the path that exists */
	size_t missing;                  /* the number of parts behind that */
};

static struct trail trail_at_top(const struct state *s)
{
	return (struct trail){.found = value_find(s, CORE_CACHE_ROOT)};
}

static struct value *trail_enter(const struct state *s, struct trail *t, struct core_name part)
{
	struct value *v = t->missing == 0 ? value_child(s, t->found->file, part) : NULL;

	t->found = v != NULL ? v : t->found;
	t->missing += v == NULL;
	return v;
}

/* Like history_present_name(). */
static struct value *present_of(
	const struct state *s, struct trail *t, const struct history_name *name)
{
	for (; t->name != NULL && t->name != name->parent; t->name = t->name->parent) {
		if (t->missing > 0) {
			t->missing--;
		} else {
			t->found = t->found->dir;
		}
	}
	if (t->name != name->parent) {
		struct history_path dir;

		history_path_of(name->parent, &dir);
		for (struct core_name rest = history_path_name(&dir); rest.len > 0;) {
			(void)trail_enter(s, t, history_next_part(&rest));
		}
	}
	t->name = name;
	return trail_enter(s, t, (struct core_name){name->bytes, name->len});
}

/* --- before the command --------------------------------------------------------------------- */

static void note(
	struct state *s, struct history *h, struct history_name *name, struct value *present)
{
	struct histories *all = s->histories;
	struct history_entry *e;
	struct history_view was;

	if (name->noted) {
		return;
	}
	was = history_present(s, present);
	name->noted = true;
	h->n_noted++;
	e = xcalloc(1, sizeof *e);
	e->name = name;
	e->was = was.stat;
	e->data = was.data != NULL ? core_data_ref(was.data) : NULL;
	history_hold_pieces(s, e);
	GROW(all->notes, all->notes_cap, all->n_notes + 1);
	all->notes[all->n_notes++] = (struct history_note){
		h, e, present != NULL ? value_behind(s, present)->version : 0};
}

/* Then the history cannot have the moment before the command. */
static bool overflows(const struct history *h)
{
	return h->n_noted > h->setting.max_entries;
}

/* Get the path of `name` in `dir`, and its history. NULL: the path is not kept. */
static struct history *locate(const struct state *s, const struct value *dir, struct core_name name,
	struct history_path *ret_path)
{
	struct core_name top = name;
	struct history *h;
	size_t at = 0;

	if (dir == NULL || !dir->directory || !value_name_is_valid(name)) {
		return NULL;
	}
	for (const struct value *d = dir; d->dir != NULL; d = d->dir) {
		top = value_name(d);
		at += top.len + 1;
	}
	h = history_find(s, top);
	if (h == NULL || at > HISTORY_DIR_PATH_MAX + 1) {
		return NULL;
	}
	ret_path->len = at + name.len;
	memcpy(ret_path->bytes + at, name.bytes, name.len);
	for (const struct value *d = dir; d->dir != NULL; d = d->dir) {
		ret_path->bytes[at - 1] = '/';
		at -= value_name(d).len + 1;
		memcpy(ret_path->bytes + at, value_name(d).bytes, value_name(d).len);
	}
	return h;
}

/* Note the path of `name` in `dir`, and below it the paths that the tree `top` would have there.
 * `top` may be NULL. */
static void note_place(
	struct state *s, const struct value *dir, struct core_name name, const struct value *top)
{
	struct history_path path;
	struct history *h = locate(s, dir, name, &path);
	const struct value *v = top;
	struct history_name *above = NULL; /* of the directory of `v`; NULL: `v` is `top` */
	struct trail trail = trail_at_top(s);

	while (h != NULL && !overflows(h)) {
		struct history_name *at = above == NULL
						  ? history_name_get(h, history_path_name(&path))
						  : history_name_get_in(above, value_name(v));

		note(s, h, at, present_of(s, &trail, at));
		if (v != NULL && v->rare->children != NULL &&
			history_path_enter(&path, value_name(v->rare->children))) {
			v = v->rare->children;
			above = at;
			continue;
		}
		for (; v != top && v->dir_next == NULL; v = v->dir) {
			history_path_leave(&path);
			above = above->parent;
		}
		if (v == top) {
			return;
		}
		v = v->dir_next;
		history_path_leave(&path);
		(void)history_path_enter(&path, value_name(v)); /* as for the name before */
	}
}

/* Note all names of the value that `name` stands for. Accepts NULL. */
static void note_names(struct state *s, struct value *name)
{
	const struct value *v = value_behind(s, name);

	if (v == NULL || v->dir == NULL) {
		return;
	}
	note_place(s, v->dir, value_name(v), NULL);
	for (const struct value *f = v->rare->further; f != NULL; f = f->rare->further_next) {
		note_place(s, f->dir, value_name(f), NULL);
	}
}

static struct core_name name_of(ProtobufCBinaryData name)
{
	return (struct core_name){name.data, name.len};
}

static void note_rename(struct state *s, const Wire__ValueRename *w)
{
	struct value *from = value_child(s, w->from_dir, name_of(w->from));
	struct value *to = value_child(s, w->to_dir, name_of(w->to));

	if (from == NULL || from == to) {
		return;
	}
	note_place(s, from->dir, value_name(from), from);
	note_place(s, value_find(s, w->to_dir), name_of(w->to), from);
	if (to != NULL && w->exchange) {
		note_place(s, from->dir, value_name(from), to);
		note_place(s, to->dir, value_name(to), to);
	} else {
		note_names(s, to);
	}
}

void history_before(struct state *s, const Wire__Command *cmd)
{
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_VALUE_CREATE:
		note_place(s, value_find(s, cmd->value_create->dir),
			name_of(cmd->value_create->name), NULL);
		break;
	case WIRE__COMMAND__OP_VALUE_WRITE:
		note_names(s, cmd->value_write->end ? value_find(s, cmd->value_write->file) : NULL);
		break;
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
		note_names(s, value_find(s, cmd->value_set_attr->file));
		break;
	case WIRE__COMMAND__OP_VALUE_LINK:
		note_names(s, value_find(s, cmd->value_link->file));
		note_place(s, value_find(s, cmd->value_link->dir), name_of(cmd->value_link->name),
			NULL);
		break;
	case WIRE__COMMAND__OP_VALUE_REMOVE:
		note_names(s,
			value_child(s, cmd->value_remove->dir, name_of(cmd->value_remove->name)));
		break;
	case WIRE__COMMAND__OP_VALUE_RENAME:
		note_rename(s, cmd->value_rename);
		break;
	default:
		UNREACHABLE();
	}
}

/* --- after the command ---------------------------------------------------------------------- */

static enum history_change departure_of(const Wire__Command *cmd)
{
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_RENAME) {
		return HISTORY_MOVED_AWAY;
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_REMOVE && cmd->value_remove->expired) {
		return HISTORY_EXPIRED;
	}
	return HISTORY_REMOVED;
}

/* Both have the same size. A piece in the store equals only itself. */
static bool have_same_piece(const struct core_data *a, const struct core_data *b, size_t i)
{
	const uint64_t offset = (uint64_t)i * CORE_DATA_PIECE;
	struct data_place of_a, of_b;
	const bool a_is_away = data_piece_is_away(a, i, &of_a);
	const bool b_is_away = data_piece_is_away(b, i, &of_b);
	const void *in_a = "", *in_b = "";
	size_t len;

	if (a_is_away || b_is_away) {
		return a_is_away && b_is_away && of_a.len == of_b.len &&
		       of_a.stored.part == of_b.stored.part &&
		       of_a.stored.thing.number == of_b.stored.thing.number &&
		       of_a.stored.thing.incarnation == of_b.stored.thing.incarnation;
	}
	len = core_data_span(a, offset, &in_a);
	return core_data_span(b, offset, &in_b) == len && memcmp(in_a, in_b, len) == 0;
}

static bool have_same_bytes(const struct core_data *a, const struct core_data *b)
{
	size_t i = a != b ? data_next_change(a, b, 0) : a->n;

	while (i < a->n && have_same_piece(a, b, i)) {
		i = data_next_change(a, b, i + 1);
	}
	return i == a->n;
}

/* HISTORY_CHANGES_: the path is as it was. */
static enum history_change change_of(const struct state *s, const Wire__Command *cmd,
	const struct history_note *n, const struct history_stat *is)
{
	const struct history_stat *was = &n->entry->was;

	if (is->type == HISTORY_NOTHING) {
		return was->type != HISTORY_NOTHING ? departure_of(cmd) : HISTORY_CHANGES_;
	}
	if (was->type == HISTORY_NOTHING) {
		return cmd->op_case == WIRE__COMMAND__OP_VALUE_RENAME ? HISTORY_MOVED_HERE
								      : HISTORY_CREATED;
	}
	if (was->file != is->file) {
		return HISTORY_REPLACED;
	}
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_WRITE &&
		(value_find(s, is->file)->version != n->version || was->size != is->size)) {
		return HISTORY_WRITTEN;
	}
	if (was->mode != is->mode || was->uid != is->uid || was->gid != is->gid ||
		was->links != is->links || was->mtime_ns != is->mtime_ns) {
		return HISTORY_ATTRIBUTES;
	}
	/* The writer chooses the version and the mtime, so these prove nothing. */
	if (cmd->op_case == WIRE__COMMAND__OP_VALUE_WRITE && is->type != HISTORY_DIRECTORY &&
		!have_same_bytes(n->entry->data, value_find(s, is->file)->data)) {
		return HISTORY_WRITTEN;
	}
	return HISTORY_CHANGES_;
}

/* Fill in what has happened to the path. */
static void describe(const struct state *s, const Wire__Command *cmd, const struct history_note *n,
	struct trail *trail)
{
	struct history_entry *e = n->entry;
	const struct history_stat is = history_present(s, present_of(s, trail, e->name)).stat;

	e->change = change_of(s, cmd, n, &is);
	e->type = is.type != HISTORY_NOTHING ? is.type : e->was.type;
	e->size = is.type != HISTORY_NOTHING ? is.size : e->was.size;
}

/* All entries of a command have one moment, also in several histories. */
static uint64_t moment_of(struct state *s, uint64_t *moment_us)
{
	if (*moment_us == 0) {
		*moment_us = history_next_moment(s);
	}
	return *moment_us;
}

void history_after(struct state *s, const Wire__Command *cmd, enum status st)
{
	struct histories *all = s->histories;
	struct trail trail = trail_at_top(s);
	uint64_t moment_us = 0;

	for (size_t i = 0; i < all->n_notes; i++) { /* before names are freed */
		describe(s, cmd, &all->notes[i], &trail);
	}
	for (size_t i = 0; i < all->n_notes; i++) {
		const struct history_note *n = &all->notes[i];

		n->entry->name->noted = false;
		if (!overflows(n->of) && n->entry->change != HISTORY_CHANGES_) {
			n->entry->time_us = moment_of(s, &moment_us);
			n->entry->author = state_author(s);
			history_append(s, n->of, n->entry);
		} else {
			history_entry_free(s, n->entry);
		}
	}
	for (size_t i = 0; i < all->n_notes; i++) {
		struct history *h = all->notes[i].of;

		if (overflows(h) && st == ST_OK) {
			history_drop_all(s, h);
			h->setting.since_us = moment_of(s, &moment_us);
		}
		h->n_noted = 0;
		history_trim(s, h);
	}
	free(TAKE(all->notes));
	all->n_notes = all->notes_cap = 0;
}
