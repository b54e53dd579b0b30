/*
 * record.c - after a command on values, turns its notes (notes.c) into entries.
 *
 * Each noted path that differs now gets an entry. So a refused command leaves none, and the code of
 * the commands knows nothing of histories. The steps may take several turns, in which no other
 * command is applied:
 *
 *   RESTS --> NOTES --command--> DESCRIBES --> APPENDS --> TRIMS --> RESTS
 */
#include "core/state/history/internal.h"

#include "core/state/author.h"
#include "core/state/values/data.h"

static enum history_change departure_of(const struct recording *r)
{
	if (r->op == WIRE__COMMAND__OP_VALUE_RENAME) {
		return HISTORY_MOVED_AWAY;
	}
	return r->expires ? HISTORY_EXPIRED : HISTORY_REMOVED;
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
static enum history_change change_of(
	const struct state *s, const struct history_note *n, const struct history_stat *is)
{
	const struct recording *r = &s->histories->recording;
	const struct history_stat *was = &n->entry->was;

	if (is->type == HISTORY_NOTHING) {
		return was->type != HISTORY_NOTHING ? departure_of(r) : HISTORY_CHANGES_;
	}
	if (was->type == HISTORY_NOTHING) {
		return r->op == WIRE__COMMAND__OP_VALUE_RENAME ? HISTORY_MOVED_HERE
							       : HISTORY_CREATED;
	}
	if (was->file != is->file) {
		return HISTORY_REPLACED;
	}
	if (r->op == WIRE__COMMAND__OP_VALUE_WRITE &&
		(value_find(s, is->file)->version != n->version || was->size != is->size)) {
		return HISTORY_WRITTEN;
	}
	if (was->mode != is->mode || was->uid != is->uid || was->gid != is->gid ||
		was->links != is->links || was->mtime_ns != is->mtime_ns) {
		return HISTORY_ATTRIBUTES;
	}
	/* The writer chooses the version and the mtime, so these prove nothing. */
	if (r->op == WIRE__COMMAND__OP_VALUE_WRITE && is->type != HISTORY_DIRECTORY &&
		!have_same_bytes(n->entry->data, value_find(s, is->file)->data)) {
		return HISTORY_WRITTEN;
	}
	return HISTORY_CHANGES_;
}

/* Fill in what has happened to the path. */
static void describe(struct state *s, const struct history_note *n)
{
	struct history_entry *e = n->entry;
	const struct history_stat is = history_present(s, history_present_of(s, e->name)).stat;

	e->change = change_of(s, n, &is);
	e->type = is.type != HISTORY_NOTHING ? is.type : e->was.type;
	e->size = is.type != HISTORY_NOTHING ? is.size : e->was.size;
}

/* All entries of a command have one moment, also in several histories. */
static uint64_t moment_of(struct state *s)
{
	struct recording *r = &s->histories->recording;

	if (r->moment_us == 0) {
		r->moment_us = history_next_moment(s);
	}
	return r->moment_us;
}

static void append(struct state *s, const struct history_note *n)
{
	n->entry->name->noted = false;
	if (!history_overflows(n->of) && n->entry->change != HISTORY_CHANGES_) {
		n->entry->time_us = moment_of(s);
		n->entry->author = s->histories->recording.author;
		history_append(s, n->of, n->entry);
	} else {
		history_entry_free(s, n->entry);
	}
}

/* Drop one entry that the history has no room for. false: there is none. */
static bool trim(struct state *s, struct history *h)
{
	const bool restarts = history_overflows(h) && s->histories->recording.succeeded;

	h->shortened |= restarts || history_is_too_large(h);
	if (restarts ? h->entries.n > 0 : history_is_too_large(h)) {
		history_drop_oldest(s, h);
		return true;
	}
	if (restarts) {
		h->setting.since_us = moment_of(s);
	}
	h->n_noted = 0;
	return false;
}

/* All notes are described before the first name is freed. */
static void step(struct state *s)
{
	struct recording *r = &s->histories->recording;
	const struct history_note *n = &r->notes[r->at];

	if (r->step == RECORDING_TRIMS && trim(s, n->of)) {
		return;
	}
	if (r->step == RECORDING_DESCRIBES) {
		describe(s, n);
	} else if (r->step == RECORDING_APPENDS) {
		append(s, n);
	}
	s->work += r->step == RECORDING_TRIMS ? 1 : WORK_OF_OBJECT;
	r->at = (r->at + 1) % r->n_notes;
	if (r->at == 0 && r->step == RECORDING_TRIMS) {
		recording_end(r);
	} else if (r->at == 0) {
		r->step++;
	}
}

void history_carried_out(struct state *s, enum status st)
{
	struct recording *r = &s->histories->recording;

	if (r->n_notes > 0) {
		r->succeeded = st == ST_OK;
		r->author = state_author(s);
	}
}

void history_after(struct state *s, const Wire__Command *cmd)
{
	struct recording *r = &s->histories->recording;

	if (r->step == RECORDING_NOTES) {
		r->step = RECORDING_DESCRIBES;
		r->op = cmd->op_case;
		r->expires = r->op == WIRE__COMMAND__OP_VALUE_REMOVE && cmd->value_remove->expired;
		s->walk++; /* the present has changed */
		history_go_on(s);
	}
}

void history_go_on(struct state *s)
{
	while (state_is_unfinished(s) && !state_slice_is_over(s)) {
		step(s);
	}
}

void history_finish(struct state *s)
{
	while (state_is_unfinished(s)) {
		step(s);
	}
}

void recording_end(struct recording *r)
{
	free(r->notes);
	free(r->way);
	*r = (struct recording){0};
}

/* A name that the cursor has made is the next one to be noted. */
void recording_abandon(struct state *s)
{
	struct recording *r = &s->histories->recording;
	const size_t first = r->step == RECORDING_APPENDS ? r->at : 0;

	if (r->cursor.name != NULL) {
		history_name_release(r->cursor.name);
	}
	for (size_t i = first; r->step != RECORDING_TRIMS && i < r->n_notes; i++) {
		r->notes[i].entry->name->noted = false;
		core_data_unref(TAKE(r->notes[i].entry->data));
		history_entry_free(s, r->notes[i].entry);
	}
	recording_end(r);
}
