/*
 * history_restore.c - restores histories from a snapshot; records that break an invariant are
 * refused.
 *
 * Entries come in any order, each followed by its bytes. They are sorted at the end.
 */
#include "core/state/history/internal.h"

#include "core/state/author.h"

#define NUMBER_MAX (UINT64_MAX / 2) /* of serials and times, which must not wrap around */

bool history_restore(struct state *s, const Wire__SnapHistory *w)
{
	struct history_setting setting;
	struct history *h;

	if (s->thin || w->setting == NULL) {
		return false;
	}
	setting = history_setting_from_wire(w->setting);
	if (!value_name_is_valid(setting.dir) || history_find(s, setting.dir) != NULL ||
		!history_limits_are_valid(&setting) || setting.since_us > w->clock_us ||
		w->clock_us > NUMBER_MAX || w->next_serial == 0 || w->next_serial > NUMBER_MAX ||
		(s->histories != NULL && s->histories->clock_us != w->clock_us)) {
		return false;
	}
	h = history_new(s, &setting);
	h->next_serial = w->next_serial;
	h->shortened = w->shortened;
	s->histories->clock_us = w->clock_us;
	return set_backs_restore(&s->histories->set_backs, w);
}

static bool has_bytes(const struct history_stat *stat)
{
	return (stat->type == HISTORY_VALUE || stat->type == HISTORY_SYMLINK) && !stat->erased;
}

bool history_restore_entry(struct state *s, const Wire__SnapHistoryEntry *w)
{
	const struct core_name path = {w->path.data, w->path.len};
	struct history *h = history_path_check(path) == ST_OK ? history_find(s, path) : NULL;
	const struct history_stat was = history_stat_from_wire(w->was);
	struct history_entry *e;

	if (h == NULL || h->entries.n == h->setting.max_entries || w->change >= HISTORY_CHANGES_ ||
		w->type >= HISTORY_TYPES_ || was.size > CORE_VALUE_MAX ||
		w->time_us < h->setting.since_us || w->time_us > s->histories->clock_us) {
		return false;
	}
	e = xmalloc(sizeof *e);
	*e = (struct history_entry){.name = history_name_get(h, path),
		.serial = w->serial,
		.time_us = w->time_us,
		.steady_ms = w->steady_ms,
		.was = was,
		.data = has_bytes(&was) ? core_data_new() : NULL,
		.change = (enum history_change)w->change,
		.type = (enum history_type)w->type,
		.size = w->size,
		.author = author_from_wire(w->author)};
	history_ring_push(&h->entries, e);
	history_ring_push(&e->name->entries, e);
	h->setting.entries++;
	h->setting.bytes += history_entry_cost(e);
	s->histories->restored = e;
	return h->setting.bytes <= h->setting.max_bytes &&
	       (e->data == NULL || core_data_resize(&e->data, was.size) == 0);
}

bool history_restore_bytes(struct state *s, const Wire__SnapValueBytes *w)
{
	struct history_entry *e = s->histories != NULL ? s->histories->restored : NULL;

	return e != NULL && data_restore_record(&e->data, w) == 0;
}

static int by_serial(const void *a, const void *b)
{
	const uint64_t x = (*(struct history_entry *const *)a)->serial;
	const uint64_t y = (*(struct history_entry *const *)b)->serial;

	return (x > y) - (x < y);
}

/* Nothing was taken from the ring yet, so it is a plain array. */
static void sort(struct history_ring *r)
{
	if (r->n > 1) {
		qsort(r->at, r->n, sizeof(struct history_entry *), by_serial);
	}
}

static bool put_in_order(struct state *s, struct history *h)
{
	const struct history_entry *before = NULL;

	sort(&h->entries);
	for (size_t i = 0; i < h->entries.n; i++) {
		const struct history_entry *e = history_ring_at(&h->entries, i);

		if (e->serial == 0 || e->serial != h->next_serial - h->entries.n + i ||
			e->serial >= h->next_serial ||
			(before != NULL && (e->time_us < before->time_us ||
						   e->steady_ms < before->steady_ms))) {
			return false;
		}
		if (e == history_ring_at(&e->name->entries, 0)) { /* once for each name */
			sort(&e->name->entries);
		}
		history_hold_pieces(s, e);
		before = e;
	}
	return true;
}

bool histories_restore_end(struct state *s)
{
	if (s->histories == NULL) {
		return true;
	}
	s->histories->restored = NULL;
	for (struct history *h = s->histories->all; h != NULL; h = h->hh.next) {
		if (!put_in_order(s, h)) {
			return false;
		}
	}
	return true;
}
