/*
 * state_history.c - asserts the invariants of the histories in the state.
 */
#include "core/state/history/internal.h"
#include "tests/invariants/invariants.h"

/* Returns the number of entries of the name and of all below it. */
static size_t check_name(const struct history_name *name)
{
	const struct core_name first = {"", 0};
	size_t n = name->entries.n;

	ASSERT(!name->noted);
	ASSERT(name->parent == NULL || n > 0 || name->children != NULL);
	for (size_t i = 0; i < name->entries.n; i++) {
		const struct history_entry *e = history_ring_at(&name->entries, i);

		ASSERT(e->name == name);
		ASSERT(i == 0 || history_ring_at(&name->entries, i - 1)->time_us < e->time_us);
	}
	for (const struct tally *t = tally_after(name->children, first, history_name_in_tally);
		t != NULL; t = tally_next(t)) {
		const struct history_name *child =
			CONTAINER_OF((uintptr_t)t, struct history_name, tally);

		ASSERT(child->parent == name);
		ASSERT(child->path_len == name->path_len + 1 + child->len);
		n += check_name(child);
	}
	return n;
}

/* Returns the number of references to stored pieces. */
static size_t check_history(const struct state *s, const struct history *h)
{
	uint64_t bytes = 0, time_us = h->setting.since_us;
	size_t n_away = 0;

	ASSERT(history_limits_are_valid(&h->setting));
	for (size_t i = 0; i < h->entries.n; i++) {
		const struct history_entry *e = history_ring_at(&h->entries, i);

		ASSERT(e->serial == h->next_serial - h->entries.n + i);
		ASSERT(e->time_us >= time_us);
		time_us = e->time_us;
		bytes += history_entry_cost(e);
		if (e->data != NULL) {
			data_check(e->data);
			ASSERT(!e->was.erased && core_data_size(e->data) == e->was.size);
			n_away += e->data->n_away;
		}
	}
	ASSERT(time_us <= state_history_clock(s));
	ASSERT(h->setting.bytes == bytes && bytes <= h->setting.max_bytes);
	ASSERT(h->setting.entries == h->entries.n && h->entries.n <= h->setting.max_entries);
	ASSERT(check_name(h->root) == h->entries.n);
	return n_away;
}

static void check_set_backs(const struct set_backs *b, uint64_t clock_us)
{
	ASSERT(b->n <= SET_BACKS_MAX);
	for (size_t i = 0; i < b->n; i++) {
		ASSERT(i == 0 || b->until_us[i - 1] < b->from_us[i]);
		ASSERT(b->from_us[i] <= b->until_us[i] && b->until_us[i] <= clock_us);
	}
}

void histories_check(const struct state *s)
{
	size_t n_away = 0;

	if (s->histories == NULL || s->histories->recording.step != RECORDING_RESTS) {
		return;
	}
	ASSERT(!s->thin && s->histories->all != NULL && s->histories->recording.n_notes == 0);
	check_set_backs(&s->histories->set_backs, s->histories->clock_us);
	for (const struct history *h = state_histories(s); h != NULL; h = h->hh.next) {
		n_away += check_history(s, h);
	}
	for (const struct held_piece *p = s->histories->pieces; p != NULL; p = p->hh.next) {
		ASSERT(p->entries > 0);
		n_away -= p->entries;
	}
	ASSERT(n_away == 0);
}
