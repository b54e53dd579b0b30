/*
 * state_values.c - asserts the invariants of the values in the state.
 */
#include "core/state/internal.h"
#include "core/state/values/stage.h"
#include "tests/invariants/invariants.h"

void data_check(const struct core_data *d)
{
	struct data_place place;
	size_t n_away = 0;

	ASSERT(d->refs > 0);
	ASSERT(d->size <= CORE_VALUE_MAX);
	ASSERT(d->n == (d->size + CORE_DATA_PIECE - 1) / CORE_DATA_PIECE);
	ASSERT(d->n <= d->cap || d->n == 0);
	for (size_t i = 0; i < d->n; i++) {
		const struct data_piece *p = d->pieces[i];

		ASSERT(p == NULL || p->refs > 0);
		if (data_piece_is_away(d, i, &place)) {
			ASSERT(is_stored(&place.stored));
			ASSERT(place.len > 0);
			ASSERT(place.len <= data_piece_len(d, i));
			n_away++;
		} else {
			ASSERT(p == NULL || p->room >= data_piece_len(d, i));
		}
	}
	ASSERT(n_away == d->n_away);
}

static bool is_loose(const struct value *v)
{
	return v->rare->hidden != 0 || v->rare->draft != NULL;
}

static void check_further(const struct state *s, const struct value *v)
{
	const struct value *name;
	size_t n = 0;

	DL_FOREACH2 (v->rare->further, name, rare->further_next) {
		ASSERT(name->rare->names == v->file);
		ASSERT(name->rare->further_next == NULL ||
			name->file < name->rare->further_next->file);
		n++;
	}
	ASSERT(n == v->rare->n_further);
	ASSERT(n == 0 || (v->data != NULL && v->rare->hidden == 0));
	ASSERT(!v->symlink || v->data != NULL);
	if (v->rare->names != 0) {
		ASSERT(state_value(s, v->rare->names) != NULL);
		ASSERT(!v->directory);
		ASSERT(!is_loose(v));
		ASSERT(value_ttl_ms(v) == 0);
	}
}

static uint64_t check_value(const struct state *s, const struct value *v)
{
	const struct value *c;
	uint64_t below = 0, names_hash = 0;
	size_t n = 0;

	check_further(s, v);
	ASSERT(value_needs_rare(v) == (v->rare != &value_no_rare));
	ASSERT(value_find(s, v->file) == v);
	ASSERT(v->file <= MAX(s->index, CORE_CACHE_ROOT));
	ASSERT(v->next == NULL || v->file < v->next->file);
	ASSERT((v->dir == NULL) == (v->file == CORE_CACHE_ROOT));
	if (v->dir != NULL) {
		ASSERT(v->dir->directory);
		ASSERT(v->dir == s->stage ? stage_name_is_valid(s, value_name(v))
					  : value_name_is_valid(value_name(v)));
		ASSERT(value_child(s, v->dir->file, value_name(v)) == v);
		ASSERT(state_name_of_line(s, XXH3_64bits(v->key, v->key_len)) == v);
	}
	DL_FOREACH2 (v->rare->children, c, dir_next) {
		ASSERT(c->dir == v);
		below += c->tally.own;
		names_hash += XXH3_64bits(c->key, c->key_len);
		ASSERT(c->dir_next == NULL || c->place < c->dir_next->place);
		n++;
	}
	ASSERT(n == v->rare->n_children);
	ASSERT(names_hash == v->rare->names_hash);
	ASSERT(below == tally_total(v->rare->child_names));
	ASSERT(v->tally.own == below + VALUE_OVERHEAD + v->rare->draft_bytes +
				       (v->data != NULL ? core_data_size(v->data) : 0));
	ASSERT((v->directory || v->rare->names != 0) == (v->data == NULL));
	ASSERT(v->rare->hidden == 0 || session_find(s, v->rare->hidden) != NULL);
	ASSERT(v->rare->draft == NULL || session_find(s, v->rare->draft_of) != NULL);
	if (v->rare->draft != NULL) {
		data_check(v->rare->draft);
	}
	if (v->data == NULL) {
		return v->dir != NULL ? VALUE_OVERHEAD : 0;
	}
	data_check(v->data);
	return VALUE_OVERHEAD + core_data_size(v->data) + v->rare->draft_bytes;
}

static void check_expiry(const struct state *s, const struct value *v)
{
	const struct value_expiry *e = v->expiry;

	if (e == NULL) {
		return;
	}
	ASSERT(e->of == v);
	ASSERT(e->ttl_ms != 0);
	ASSERT(e->node.prev != NULL || s->expiry[e->stage] == &e->node);
	if (e->stage == EXPIRY_ALIVE && e->node.key != UINT64_MAX) {
		ASSERT(e->node.key == v->changed_unix_ms + e->ttl_ms);
	}
}

void value_table_check(const struct state *s)
{
	const struct value *v;
	uint64_t bytes = 0;
	size_t n = 0;
	size_t below = 1 + s->stage->rare->n_children; /* the root is in no directory */
	size_t loose = 0;
	size_t expiring = 0;
	size_t names = 0;

	DL_FOREACH (s->values, v) {
		bytes += check_value(s, v);
		below += v->rare->n_children;
		loose += is_loose(v);
		check_expiry(s, v);
		expiring += v->rare->maker.session != 0;
		expiring += v->rare->run.result != CORE_RUN_NONE;
		names += v->rare->names != 0;
		names -= v->rare->n_further;
		n++;
	}
	ASSERT(n == s->n_values);
	ASSERT(below == n);
	ASSERT(names == 0); /* each further name is on its value's list */
	ASSERT(s->values_by_file.n_values == n);
	ASSERT(s->values_by_name.n_values == n - 1);
	ASSERT(bytes == s->value_bytes);
	DL_FOREACH2 (s->loose, v, rare->loose_next) {
		ASSERT(is_loose(v));
		loose--;
	}
	ASSERT(loose == 0);
	DL_FOREACH2 (s->ephemeral, v, rare->maker_next) {
		ASSERT(v->data != NULL);
		expiring--;
	}
	DL_FOREACH2 (s->records, v, rare->run_next) {
		ASSERT(v->data != NULL);
		expiring--;
	}
	ASSERT(expiring == 0);
}
