/*
 * pieces.c - keeps the pieces in the store that entries refer to.
 *
 * Versions of a value share the pieces that a write has left alone. A piece leaves the state when
 * its last entry has gone and its value has it no more, whichever happens later.
 */
#include "core/state/history/internal.h"

static struct held_piece *find(const struct state *s, const struct stored *what)
{
	const struct piece_key key = {what->thing, what->part};

	return TABLE_FIND(s->histories->pieces, key);
}

bool history_holds_piece(const struct state *s, const struct stored *what)
{
	return s->histories != NULL && find(s, what) != NULL;
}

void history_hold_pieces(struct state *s, const struct history_entry *e)
{
	struct data_place place;

	for (size_t i = 0; e->data != NULL && e->data->n_away > 0 && i < e->data->n; i++) {
		if (data_piece_is_away(e->data, i, &place)) {
			const struct piece_key key = {place.stored.thing, place.stored.part};

			TABLE_GET(s->histories->pieces, key, key)->entries++;
		}
	}
}

static void release_piece(
	struct state *s, const struct history_entry *e, size_t i, const struct stored *what)
{
	const struct value *v = value_find(s, e->was.file);
	struct held_piece *held = find(s, what);

	if (--held->entries > 0) {
		return;
	}
	TABLE_DROP(s->histories->pieces, held);
	if (v == NULL || !value_has_piece(v, i, what)) {
		value_stored_told(s, what, STORED_GONE);
	}
}

void history_release_data(struct state *s, struct history_entry *e)
{
	struct data_place place;

	for (size_t i = 0; e->data != NULL && e->data->n_away > 0 && i < e->data->n; i++) {
		if (data_piece_is_away(e->data, i, &place)) {
			release_piece(s, e, i, &place.stored);
		}
	}
	core_data_unref(TAKE(e->data));
}

void state_history_stored(
	const struct state *s, void (*tell)(void *arg, const struct stored *what), void *arg)
{
	const struct held_piece *held = s->histories != NULL ? s->histories->pieces : NULL;

	for (; held != NULL; held = held->hh.next) {
		tell(arg, &(struct stored){held->key.thing, (uint32_t)held->key.part});
	}
}
