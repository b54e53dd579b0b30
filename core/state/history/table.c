/*
 * table.c - the histories of the state, their entries, and the limits that drop the oldest ones.
 */
#include "core/state/history/internal.h"

#include "include/coordfs/ranges.h"

const struct history *state_histories(const struct state *s)
{
	return s->histories != NULL ? s->histories->all : NULL;
}

struct history *history_find(const struct state *s, struct core_name path)
{
	const struct core_name dir = history_dir_of(path);

	if (s->histories == NULL || dir.len == 0 || dir.len > CORE_NAME_MAX) {
		return NULL;
	}
	return TABLE_FIND_BYTES(hh, s->histories->all, dir.bytes, dir.len);
}

const struct history *state_history(const struct state *s, struct core_name path)
{
	return history_find(s, path);
}

bool history_limits_are_valid(const struct history_setting *setting)
{
	return setting->keep_ms > 0 && setting->keep_ms <= LONGEST_MS &&
	       setting->max_bytes >= HISTORY_BYTES_MIN &&
	       setting->max_bytes <= HISTORY_BYTES_TOTAL && setting->max_entries > 0 &&
	       setting->max_entries <= HISTORY_ENTRIES_MAX;
}

struct history *history_new(struct state *s, const struct history_setting *setting)
{
	struct history *h = xcalloc(1, sizeof *h);

	if (s->histories == NULL) {
		s->histories = xcalloc(1, sizeof *s->histories);
	}
	h->root = history_name_new(NULL, setting->dir);
	h->setting = *setting;
	h->setting.dir.bytes = h->root->bytes;
	h->setting.bytes = h->setting.entries = 0;
	h->next_serial = 1;
	HASH_ADD_KEYPTR(hh, s->histories->all, h->root->bytes, h->root->len, h);
	return h;
}

/* The history has no entries. */
static void history_free(struct state *s, struct history *h)
{
	HASH_DEL(s->histories->all, h);
	free(h->root);
	free(h);
	if (s->histories->all == NULL) {
		TABLE_FREE(s->histories->pieces);
		free(TAKE(s->histories));
	}
}

void history_end(struct state *s, struct history *h)
{
	while (h->entries.n > 0) {
		history_drop_oldest(s, h);
	}
	if (s->snap != NULL && s->snap->history.at == h) {
		s->snap->history.at = h->hh.next;
		s->snap->history.serial = 0;
	}
	if (s->digest_cursor.history == h) {
		digest_cursor_to_history(&s->digest_cursor, h->hh.next);
	}
	history_free(s, h);
}

/* --- the clock ------------------------------------------------------------------------------ */

uint64_t state_history_clock(const struct state *s)
{
	return s->histories != NULL ? s->histories->clock_us : 0;
}

uint64_t history_command_us(const struct state *s)
{
	return MIN(s->unix_ms, ((struct quantity)RANGE_AT).max) * 1000;
}

uint64_t history_next_moment(struct state *s)
{
	s->histories->clock_us = MAX(s->histories->clock_us + 1, history_command_us(s));
	return s->histories->clock_us;
}

/* --- entries -------------------------------------------------------------------------------- */

uint64_t history_entry_cost(const struct history_entry *e)
{
	return HISTORY_ENTRY_OVERHEAD + e->name->path_len + (e->data != NULL ? e->was.size : 0);
}

static uint64_t end_ms(const struct history *h, const struct history_entry *e)
{
	return e->steady_ms + MIN(h->setting.keep_ms, UINT64_MAX - e->steady_ms);
}

/* Ages do not rise along a history, so its oldest entry is always the next one to expire. */
void history_append(struct state *s, struct history *h, struct history_entry *e)
{
	const struct history_ring *all = &h->entries;

	e->serial = h->next_serial++;
	e->steady_ms =
		MAX(steady_ms(s), all->n > 0 ? history_ring_at(all, all->n - 1)->steady_ms : 0);
	e->snap_mark = s->snap_mark; /* not part of a snapshot in progress */
	history_ring_push(&h->entries, e);
	history_ring_push(&e->name->entries, e);
	h->setting.entries++;
	h->setting.bytes += history_entry_cost(e);
	s->histories->due_ms = MIN(s->histories->due_ms, end_ms(h, e));
}

void history_entry_free(struct state *s, struct history_entry *e)
{
	history_release_data(s, e);
	history_name_release(e->name);
	free(e);
}

void history_drop_oldest(struct state *s, struct history *h)
{
	struct history_entry *e = history_ring_shift(&h->entries);
	const struct history_entry *of_name = history_ring_shift(&e->name->entries);

	ASSERT(of_name == e);
	s->work += WORK_OF_OBJECT;
	history_touch(s, e);
	h->setting.entries--;
	h->setting.bytes -= history_entry_cost(e);
	h->setting.since_us = e->time_us;
	history_entry_free(s, e);
}

bool history_is_too_large(const struct history *h)
{
	return h->setting.bytes > h->setting.max_bytes ||
	       h->setting.entries > h->setting.max_entries;
}

/* A client with limits could claim any time, and so empty the histories of others. All histories
 * may be due at once, as after a long stop, and then the next commands drop the rest. */
void histories_expire(struct state *s)
{
	size_t dropped = 0;

	if (steady_ms(s) < s->histories->due_ms || s->command->limited_by != 0) {
		return;
	}
	s->histories->due_ms = UINT64_MAX;
	for (struct history *h = s->histories->all; h != NULL; h = h->hh.next) {
		while (h->entries.n > 0) {
			const uint64_t due_ms = end_ms(h, history_ring_at(&h->entries, 0));

			if (due_ms > steady_ms(s) || dropped == HISTORY_ENTRIES_MAX) {
				s->histories->due_ms = MIN(s->histories->due_ms, due_ms);
				break;
			}
			history_drop_oldest(s, h);
			dropped++;
		}
	}
}

bool histories_free_some(struct state *s, size_t entries)
{
	if (s->histories != NULL) {
		recording_abandon(s);
	}
	for (; s->histories != NULL && entries > 0; entries--) {
		struct history *h = s->histories->all;
		struct history_entry *e;

		if (h->entries.n == 0) {
			history_free(s, h);
			continue;
		}
		e = history_ring_shift(&h->entries);
		(void)history_ring_shift(&e->name->entries); /* only their number matters here */
		core_data_unref(TAKE(e->data));
		history_entry_free(s, e);
	}
	return s->histories == NULL;
}
