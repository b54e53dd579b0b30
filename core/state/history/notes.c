/*
 * notes.c - before a command on values, notes each kept path that it may change, with what the
 * path is. record.c makes the entries.
 *
 * Notes change nothing that a reader sees, and no value changes until the command is applied. So
 * they can be taken over several turns.
 */
#include "core/state/history/internal.h"

#include "core/state/values/stage.h"

/* --- the names of directories --------------------------------------------------------------- */

static void remember(const struct state *s, const struct value *dir, struct kept_dir is)
{
	is.walk = s->walk;
	dir->own_rare->kept = is;
}

/* Collect the directory and those above it, up to one that this command has looked up already, and
 * return that. NULL: the last of them is at the top of cache/. */
static const struct kept_dir *climb(struct state *s, const struct value *dir, size_t *ret_n)
{
	struct recording *r = &s->histories->recording;

	for (*ret_n = 0; dir->dir != NULL && dir->rare->kept.walk != s->walk; dir = dir->dir) {
		GROW(r->way, r->way_cap, *ret_n + 1);
		r->way[(*ret_n)++].dir = dir;
	}
	s->work += *ret_n;
	return dir->dir != NULL ? &dir->rare->kept : NULL;
}

/* Get the history and the name of a directory below the top of cache/. The name is NULL if what is
 * in the directory gets no notes. Each directory is looked up once for a command, however many of
 * its names lead through it. */
static struct kept_dir kept_dir_of(struct state *s, const struct value *dir)
{
	size_t n, len;
	const struct kept_dir *above = climb(s, dir, &n);
	const struct way_step *way = s->histories->recording.way;
	struct kept_dir is = above != NULL ? *above : (struct kept_dir){0};

	if (above == NULL) {
		is.history = history_find(s, value_name(way[--n].dir));
		is.name = is.history != NULL ? is.history->root : NULL;
		remember(s, way[n].dir, is);
	}
	len = is.name != NULL ? is.name->path_len : 0;
	for (size_t i = 0; i < n; i++) {
		len += 1 + value_name(way[i].dir).len;
	}
	if (is.name != NULL && (len > HISTORY_DIR_PATH_MAX || history_overflows(is.history))) {
		return (struct kept_dir){0}; /* a name must lead to a note */
	}
	while (n-- > 0) {
		if (is.name != NULL) {
			is.name = history_name_get_in(is.name, value_name(way[n].dir));
			s->work += WORK_OF_OBJECT;
		}
		remember(s, way[n].dir, is);
	}
	return is;
}

/* Get the name of `name` in `dir`, and its history. NULL: the path gets no note. */
static struct history_name *locate(struct state *s, const struct value *dir, struct core_name name,
	struct history **ret_history)
{
	struct kept_dir in;

	if (dir == NULL || !dir->directory || !value_name_is_valid(name)) {
		return NULL;
	}
	if (dir->dir == NULL) {
		*ret_history = history_find(s, name);
		return *ret_history != NULL && !history_overflows(*ret_history)
			       ? (*ret_history)->root
			       : NULL;
	}
	in = kept_dir_of(s, dir);
	*ret_history = in.history;
	return in.name != NULL && !history_overflows(in.history)
		       ? history_name_get_in(in.name, name)
		       : NULL;
}

/* --- notes ---------------------------------------------------------------------------------- */

static void note(struct state *s, struct history *h, struct history_name *name)
{
	struct recording *r = &s->histories->recording;
	struct history_entry *e;
	struct history_view was;
	struct value *present;

	s->work += WORK_OF_OBJECT;
	if (name->noted) {
		return;
	}
	present = history_present_of(s, name);
	was = history_present(s, present);
	name->noted = true;
	h->n_noted++;
	e = xcalloc(1, sizeof *e);
	e->name = name;
	e->was = was.stat;
	e->data = was.data != NULL ? core_data_ref(was.data) : NULL;
	history_hold_pieces(s, e);
	GROW(r->notes, r->notes_cap, r->n_notes + 1);
	r->notes[r->n_notes++] = (struct history_note){
		h, e, present != NULL ? value_behind(s, present)->version : 0};
}

/* These note a part of the command's paths, and return false if the slice has ended first. The next
 * slice calls all of them again, and they go on where they were. */

static bool is_done(struct recording *r)
{
	return r->n_parts++ < r->n_parts_done;
}

static bool done(struct recording *r)
{
	r->n_parts_done++;
	r->cursor = (struct notes_cursor){0};
	return true;
}

/* Note the path of the cursor, and move that to the next name of the tree. false: there is none. */
static bool step_in_tree(struct state *s, struct notes_cursor *c, const struct value *top)
{
	const struct value *v = c->value;
	struct history_name *dir = c->name;

	note(s, c->history, c->name);
	if (history_overflows(c->history) || v == NULL) {
		return false;
	}
	if (v->rare->children != NULL && dir->path_len <= HISTORY_DIR_PATH_MAX) {
		v = v->rare->children;
	} else {
		for (; v != top && v->dir_next == NULL; v = v->dir) {
			dir = dir->parent;
		}
		if (v == top) {
			return false;
		}
		v = v->dir_next;
		dir = dir->parent;
	}
	c->value = v;
	c->name = history_name_get_in(dir, value_name(v));
	return true;
}

/* The path of `name` in `dir`, and below it the paths that the tree `top` would have there. `top`
 * may be NULL. */
static bool note_place(
	struct state *s, const struct value *dir, struct core_name name, const struct value *top)
{
	struct recording *r = &s->histories->recording;
	struct notes_cursor *c = &r->cursor;

	if (is_done(r)) {
		return true;
	}
	if (c->name == NULL) {
		c->name = locate(s, dir, name, &c->history);
		c->value = top;
	}
	while (c->name != NULL && step_in_tree(s, c, top)) {
		if (state_slice_is_over(s)) {
			return false;
		}
	}
	return done(r);
}

/* All names of the value that `name` stands for. Accepts NULL. */
static bool note_names(struct state *s, struct value *name)
{
	struct recording *r = &s->histories->recording;
	struct notes_cursor *c = &r->cursor;
	const struct value *v = value_behind(s, name);

	if (v == NULL || v->dir == NULL || is_done(r)) {
		return true;
	}
	for (c->value = c->value != NULL ? c->value : v;;) {
		struct history_name *at =
			locate(s, c->value->dir, value_name(c->value), &c->history);

		if (at != NULL) {
			note(s, c->history, at);
		}
		c->value = c->value == v ? v->rare->further : c->value->rare->further_next;
		if (c->value == NULL) {
			return done(r);
		}
		if (state_slice_is_over(s)) {
			return false;
		}
	}
}

static struct core_name name_of(ProtobufCBinaryData name)
{
	return (struct core_name){name.data, name.len};
}

static bool note_rename(struct state *s, const Wire__ValueRename *w)
{
	struct value *from = value_child(s, w->from_dir, name_of(w->from));
	struct value *to = value_child(s, w->to_dir, name_of(w->to));

	if (from == NULL || from == to) {
		return true;
	}
	if (!note_place(s, from->dir, value_name(from), from) ||
		!note_place(s, value_find(s, w->to_dir), name_of(w->to), from)) {
		return false;
	}
	if (to == NULL || !w->exchange) {
		return note_names(s, to);
	}
	return note_place(s, from->dir, value_name(from), to) &&
	       note_place(s, to->dir, value_name(to), to);
}

static bool note_put(struct state *s, const Wire__Command *cmd, const Wire__ValuePut *w)
{
	return note_place(s, value_find(s, w->dir), name_of(w->name),
		       stage_find(s, cmd->session, cmd->value_commit->stage, w->number)) &&
	       note_names(s, value_child(s, w->dir, name_of(w->name)));
}

/* A slice may end after each change. The next one passes those that are done without any work. */
static bool note_commit(struct state *s, const Wire__Command *cmd)
{
	const Wire__ValueCommit *w = cmd->value_commit;
	bool goes_on = true;

	if (!commit_is_small(s, w)) {
		return true; /* it will be refused */
	}
	for (size_t i = 0; goes_on && i < w->n_attrs; i++) {
		goes_on =
			!state_slice_is_over(s) && note_names(s, value_find(s, w->attrs[i]->file));
	}
	for (size_t i = 0; goes_on && i < w->n_removals; i++) {
		goes_on = !state_slice_is_over(s) &&
			  note_names(s, value_child(s, w->removals[i]->dir,
						name_of(w->removals[i]->name)));
	}
	for (size_t i = 0; goes_on && i < w->n_puts; i++) {
		goes_on = !state_slice_is_over(s) && note_put(s, cmd, w->puts[i]);
	}
	return goes_on;
}

static bool note_command(struct state *s, const Wire__Command *cmd)
{
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_VALUE_CREATE:
		return note_place(s, value_find(s, cmd->value_create->dir),
			name_of(cmd->value_create->name), NULL);
	case WIRE__COMMAND__OP_VALUE_WRITE:
		return note_names(
			s, cmd->value_write->end ? value_find(s, cmd->value_write->file) : NULL);
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
		return note_names(s, value_find(s, cmd->value_set_attr->file));
	case WIRE__COMMAND__OP_VALUE_LINK:
		return note_names(s, value_find(s, cmd->value_link->file)) &&
		       note_place(s, value_find(s, cmd->value_link->dir),
			       name_of(cmd->value_link->name), NULL);
	case WIRE__COMMAND__OP_VALUE_REMOVE:
		return note_names(s,
			value_child(s, cmd->value_remove->dir, name_of(cmd->value_remove->name)));
	case WIRE__COMMAND__OP_VALUE_RENAME:
		return note_rename(s, cmd->value_rename);
	case WIRE__COMMAND__OP_VALUE_COMMIT:
		return note_commit(s, cmd);
	default:
		return true;
	}
}

bool history_before(struct state *s, const Wire__Command *cmd)
{
	struct recording *r = &s->histories->recording;

	if (r->step == RECORDING_RESTS) {
		s->walk++;
	}
	r->n_parts = 0;
	r->step = RECORDING_NOTES;
	if (!note_command(s, cmd)) {
		return false;
	}
	if (r->n_notes == 0) {
		recording_end(r);
	}
	return true;
}
