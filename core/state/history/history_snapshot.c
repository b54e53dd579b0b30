/*
 * history_snapshot.c - histories in a snapshot.
 *
 * The settings are written at its beginning. Entries are frozen and then written in pieces, as
 * values are (value_snapshot.c): when the cursor reaches them, or before they are changed or
 * dropped.
 */
#include "core/state/history/internal.h"

#include "core/state/author.h"

/* An entry as it was when the snapshot began. */
struct frozen_entry {
	struct history_entry entry; /* without a name; owns a reference to `data` */
	bool begun;                 /* the record is written */
	size_t at;                  /* the next piece of the bytes */
	struct frozen_entry *prev, *next;
	size_t path_len;
	char path[];
};

void histories_put(struct state_snapshot *snap)
{
	const struct state *s = snap->state;

	snap->history.at = s->histories != NULL ? s->histories->all : NULL;
	snap->history.clock_us = state_history_clock(s);
	for (const struct history *h = state_histories(s); h != NULL; h = h->hh.next) {
		Wire__SnapHistory w = WIRE__SNAP_HISTORY__INIT;
		Wire__HistorySetting setting;

		w.setting = history_setting_to_wire(&h->setting, &setting);
		w.next_serial = h->next_serial;
		w.shortened = h->shortened;
		w.clock_us = snap->history.clock_us;
		set_backs_to_wire(&s->histories->set_backs, &w);
		snapshot_put(snap, SNAP_RECORD(HISTORY, history, &w), &snap->forced);
	}
}

/* Copy the entry for the snapshot, unless that has it already. Returns the steps of work. */
static uint64_t freeze(struct state *s, struct history_entry *e)
{
	struct history_path path;
	struct frozen_entry *f;

	if (s->snap == NULL || e->snap_mark == s->snap_mark) {
		return 0;
	}
	e->snap_mark = s->snap_mark;
	history_path_of(e->name, &path);
	f = xcalloc(1, sizeof *f + path.len);
	f->entry = *e;
	f->entry.name = NULL;
	f->entry.data = e->data != NULL ? core_data_ref(e->data) : NULL;
	f->path_len = path.len;
	memcpy(f->path, path.bytes, path.len);
	DL_APPEND(s->snap->history.frozen, f);
	return WORK_OF_OBJECT + path.len / 2;
}

void history_touch(struct state *s, struct history_entry *e)
{
	s->work += freeze(s, e);
}

static void thaw_first(struct state_snapshot *snap)
{
	struct frozen_entry *f = snap->history.frozen;

	DL_DELETE(snap->history.frozen, f);
	core_data_unref(f->entry.data);
	free(f);
}

void histories_thaw(struct state_snapshot *snap)
{
	while (snap->history.frozen != NULL) {
		thaw_first(snap);
	}
}

static void put_entry(
	struct state_snapshot *snap, const struct frozen_entry *f, struct wire_buf *out)
{
	const struct history_entry *e = &f->entry;
	Wire__SnapHistoryEntry w = WIRE__SNAP_HISTORY_ENTRY__INIT;
	Wire__HistoryStat was;
	Wire__Author author;

	w.path = wire_name(f->path, f->path_len);
	w.serial = e->serial;
	w.time_us = e->time_us;
	w.steady_ms = e->steady_ms;
	w.was = history_stat_to_wire(&e->was, &was);
	w.change = e->change;
	w.type = e->type;
	w.size = e->size;
	w.author = author_to_wire(&e->author, &author);
	snapshot_put(snap, SNAP_RECORD(HISTORY_ENTRY, history_entry, &w), out);
}

/* Write one record of a frozen entry. Returns false if none is left. */
static bool write_frozen(struct state_snapshot *snap, struct frozen_entry *f, struct wire_buf *out)
{
	struct bytes_record bytes;

	if (!f->begun) {
		f->begun = true;
		put_entry(snap, f, out);
		return true;
	}
	if (f->entry.data == NULL || !data_next_record(f->entry.data, &f->at, &bytes)) {
		return false;
	}
	snapshot_put(snap, SNAP_RECORD(HISTORY_BYTES, history_bytes, &bytes.wire), out);
	return true;
}

bool snapshot_step_histories(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped)
{
	struct history_cursor *c = &snap->history;
	const struct history_ring *entries;
	size_t i;

	*ret_skipped = true;
	if (c->frozen != NULL) {
		*ret_skipped = !write_frozen(snap, c->frozen, out);
		if (*ret_skipped) {
			thaw_first(snap);
		}
		return true;
	}
	if (c->at == NULL) {
		return false;
	}
	entries = &c->at->entries;
	i = history_ring_until_serial(entries, c->serial);
	if (i < entries->n && history_ring_at(entries, i)->time_us <= c->clock_us) {
		c->serial = history_ring_at(entries, i)->serial;
		/* Only commands count as work: this would make the next snapshot due. */
		(void)freeze(snap->state, history_ring_at(entries, i));
	} else {
		c->at = c->at->hh.next;
		c->serial = 0;
	}
	return true;
}
