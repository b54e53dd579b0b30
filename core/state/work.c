/*
 * work.c - see work.h.
 */
#include "core/state/history/internal.h"

uint64_t state_work(const struct state *s)
{
	return s->work;
}

void state_count_work(struct state *s, uint64_t steps)
{
	s->work += steps;
}

/* --- slices --------------------------------------------------------------------------------- */

/* A command that has needed several slices ends the last one, so that questions and snapshots find
 * a whole state after the turn. */
void state_begin_slice(struct state *s, uint64_t steps)
{
	s->slice_end = s->work + steps;
	s->free_work = steps / WORK_FREE_PART;
	if (state_is_unfinished(s)) {
		history_go_on(s);
		s->slice_end = s->work;
	}
}

bool state_slice_is_over(const struct state *s)
{
	return s->work >= s->slice_end;
}

bool state_is_unfinished(const struct state *s)
{
	return s->histories != NULL && s->histories->recording.step > RECORDING_NOTES;
}

/* --- costly commands ------------------------------------------------------------------------ */

/* A directory on the way to a value costs much less than a name. */
uint64_t value_work(const struct value *v)
{
	uint64_t steps = (1 + (uint64_t)v->rare->n_further) * WORK_OF_OBJECT;

	for (; v->dir != NULL; v = v->dir) {
		steps++;
	}
	return steps;
}

static bool has_more_names(const struct value *top, size_t names)
{
	const struct value *v = top;

	for (; v != NULL && names > 0; names--) {
		v = value_next_below(top, v);
	}
	return v != NULL;
}

static bool is_kept(const struct state *s, const struct value *dir, struct core_name name)
{
	for (; dir->dir != NULL; dir = dir->dir) {
		name = value_name(dir);
	}
	return s->thin || history_find(s, name) != NULL;
}

/* A name that a command gives, and what has it now. */
struct place {
	const struct value *dir; /* NULL: the command will fail */
	struct core_name name;
	const struct value *is; /* may be NULL */
};

static struct place place_of(const struct state *s, uint64_t dir, ProtobufCBinaryData bytes)
{
	const struct core_name name = {bytes.data, bytes.len};

	return (struct place){value_find(s, dir), name, state_value_named(s, dir, name)};
}

static bool place_is_costly(struct place p, size_t names)
{
	return p.dir != NULL && value_is_costly(p.is != NULL ? p.is : p.dir, names);
}

static bool rename_is_costly(const struct state *s, const Wire__ValueRename *w, size_t names)
{
	const struct place from = place_of(s, w->from_dir, w->from);
	const struct place to = place_of(s, w->to_dir, w->to);

	if (place_is_costly(from, names) || place_is_costly(to, names)) {
		return true;
	}
	return from.is != NULL && to.dir != NULL &&
	       (has_more_names(from.is, names) || (w->exchange && has_more_names(to.is, names))) &&
	       (is_kept(s, from.dir, from.name) || is_kept(s, to.dir, to.name));
}

static bool file_is_costly(const struct state *s, uint64_t file, size_t names)
{
	const struct value *v = state_value(s, file);

	return v != NULL && value_is_costly(v, names);
}

bool command_is_costly(const struct state *s, const Wire__Command *cmd, size_t names)
{
	switch ((int)cmd->op_case) {
	case WIRE__COMMAND__OP_VALUE_CREATE:
		return file_is_costly(s, cmd->value_create->dir, names);
	case WIRE__COMMAND__OP_VALUE_REMOVE:
		return place_is_costly(
			place_of(s, cmd->value_remove->dir, cmd->value_remove->name), names);
	case WIRE__COMMAND__OP_VALUE_RENAME:
		return rename_is_costly(s, cmd->value_rename, names);
	case WIRE__COMMAND__OP_VALUE_LINK:
		return file_is_costly(s, cmd->value_link->file, names) ||
		       file_is_costly(s, cmd->value_link->dir, names);
	case WIRE__COMMAND__OP_VALUE_SET_ATTR:
		return file_is_costly(s, cmd->value_set_attr->file, names);
	default:
		UNREACHABLE();
	}
}
