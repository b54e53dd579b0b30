/*
 * references.c - walks over the values, the histories and the queues: see references.h.
 */
#include "core/store/references.h"

#include "core/state/history/history.h"
#include "core/state/values/data.h"
#include "core/store/internal.h"

#define STEPS_MAX 8192u /* objects that a slice looks at; arbitrary: less than a millisecond */
/* Of messages and pieces in a slice. The node may have to read them from its disk, or from a store
 * that does not tell lengths. Arbitrary. */
#define BYTES_MAX (4u << 20)

struct span {
	uint64_t queue;
	uint64_t done, last; /* ids */
	UT_hash_handle hh;   /* references->spans */
};

static bool takes_step(struct references *r)
{
	return r->n < REFERENCES_MAX && r->bytes < BYTES_MAX && r->steps++ < STEPS_MAX;
}

static bool is_same(const struct stored *a, const struct stored *b)
{
	return a->thing.incarnation == b->thing.incarnation && a->thing.number == b->thing.number &&
	       a->part == b->part;
}

/* --- values and histories ------------------------------------------------------------------- */

/* false: the slice is full. */
static bool take_pieces(struct references *r, const struct core_data *d)
{
	struct data_place place;

	for (; d != NULL && d->n_away > 0 && r->next.piece < d->n; r->next.piece++) {
		if (!takes_step(r)) {
			return false;
		}
		if (data_piece_is_away(d, r->next.piece, &place)) {
			r->at[r->n++] = (struct reference){place.stored, place.len, r->last_number,
				r->next.owner, r->next.piece};
			r->bytes += place.len;
		}
	}
	r->next.piece = 0;
	return true;
}

/* false: the slice is full. */
static bool take_owner(struct references *r, uint64_t owner, const struct core_data *draft,
	const struct core_data *data)
{
	if (r->next.owner != owner) {
		memset(&r->next, 0, sizeof r->next);
		r->next.owner = owner;
		r->last_number++;
	}
	r->next.is_past_draft = r->next.is_past_draft || take_pieces(r, draft);
	if (!r->next.is_past_draft || !take_pieces(r, data)) {
		return false;
	}
	r->done = owner;
	return true;
}

static void walk_values(struct references *r, const struct state *s)
{
	const struct value *v = state_values_after(s, r->done);

	for (; v != NULL && v->file <= r->last_file; v = v->next) {
		if (!takes_step(r) || !take_owner(r, v->file, v->rare->draft, v->data)) {
			return;
		}
	}
	r->kind_is_done = true;
}

static const struct history *history_of(const struct references *r, const struct state *s)
{
	return state_history(s, (struct core_name){r->history.bytes, r->history.len});
}

static bool is_before(struct core_name a, struct core_name b)
{
	return a.len != b.len ? a.len < b.len : memcmp(a.bytes, b.bytes, a.len) < 0;
}

/* The history with the next greater name. NULL: there is none. */
static const struct history *next_history(const struct references *r, const struct state *s)
{
	const struct core_name after = {r->history.bytes, r->history.len};
	const struct history *next = NULL;

	for (const struct history *h = state_histories(s); h != NULL; h = h->hh.next) {
		if (is_before(after, h->setting.dir) &&
			(next == NULL || is_before(h->setting.dir, next->setting.dir))) {
			next = h;
		}
	}
	return next;
}

static void walk_histories(struct references *r, const struct state *s)
{
	const struct history *h = history_of(r, s);

	if (h == NULL || r->done >= r->last_entry) {
		h = next_history(r, s);
		if (h == NULL) {
			r->kind_is_done = true;
			return;
		}
		r->history.len = h->setting.dir.len;
		memcpy(r->history.bytes, h->setting.dir.bytes, r->history.len);
		r->done = r->next.owner = 0;
		r->last_entry = h->next_serial - 1;
	}
	for (size_t i = history_ring_until_serial(&h->entries, r->done); i < h->entries.n; i++) {
		const struct history_entry *e = history_ring_at(&h->entries, i);

		if (!takes_step(r) || !take_owner(r, e->serial, NULL, e->data)) {
			return;
		}
	}
	r->done = r->last_entry;
}

static bool has_piece(const struct core_data *d, const struct reference *ref)
{
	struct data_place place;

	return d != NULL && ref->place < d->n && data_piece_is_away(d, ref->place, &place) &&
	       is_same(&place.stored, &ref->what);
}

static bool value_has(const struct value *v, const struct reference *ref)
{
	return v != NULL && (has_piece(v->data, ref) || has_piece(v->rare->draft, ref));
}

const struct history_entry *references_entry(
	const struct references *r, const struct node *n, const struct reference *ref)
{
	const struct history *h = history_of(r, n->state);
	const size_t count = h != NULL ? history_ring_until_serial(&h->entries, ref->owner) : 0;
	const struct history_entry *e = count > 0 ? history_ring_at(&h->entries, count - 1) : NULL;

	return e != NULL && has_piece(e->data, ref) ? e : NULL;
}

/* --- queues --------------------------------------------------------------------------------- */

/* false: the slice is full. */
static bool take_span(struct references *r, const struct queue *q, struct span *span)
{
	struct message m;

	while (takes_step(r)) {
		if (q == NULL || span->done >= MIN(span->last, queue_last_id(q))) {
			return true;
		}
		if (!queue_message_from(q, span->done + 1, &m)) { /* pass a damaged chunk */
			(void)queue_count_bulk(q, 0, &span->done, &(uint64_t){0});
			continue;
		}
		span->done = m.id;
		r->bytes += m.len;
		if (is_stored(&m.stored)) {
			r->at[r->n++] = (struct reference){
				m.stored, (uint32_t)m.len, ++r->last_number, q->serial, m.id};
		}
	}
	return false;
}

static void walk_queues(struct references *r, const struct node *n)
{
	const struct queue *q = store_queue_from(n, r->done);

	q = q != NULL && q->serial == r->done ? q->next : q;
	while (r->spans != NULL || q != NULL) {
		if (r->spans == NULL) {
			TABLE_NEW(r->spans, queue, q->serial)->last = queue_last_id(q);
			r->done = q->serial;
			q = q->next;
		}
		if (!take_span(r, state_queue_of_serial(n->state, r->spans->queue), r->spans)) {
			return;
		}
		TABLE_DROP(r->spans, r->spans);
	}
	r->kind_is_done = true;
}

/* A job gets a new id when it moves, which is the highest of its new queue. */
void references_event(struct references *r, const struct queue_event *e)
{
	const bool has_moved = e->kind == QUEUE_ARRIVED ||
			       (e->kind == QUEUE_PUSHED && queue_is_dead_letters(e->queue));
	struct span *span;

	if (r->kind != REFERRER_JOB || !has_moved) {
		return;
	}
	r->kind_is_done = false;
	if (e->queue->serial <= r->done) {
		span = TABLE_GET(r->spans, queue, e->queue->serial);
		span->done = span->last != 0 ? span->done : e->id - 1;
		span->last = e->id;
	}
}

static bool queue_has(const struct queue *q, const struct reference *ref)
{
	struct message m;

	return q != NULL && queue_message(q, ref->place, &m) && is_same(&m.stored, &ref->what);
}

/* --- all ------------------------------------------------------------------------------------ */

void references_begin(struct references *r, const struct node *n)
{
	*r = (struct references){
		.at = xcalloc(REFERENCES_MAX, sizeof *r->at), .last_file = state_index(n->state)};
}

void references_next(struct references *r, const struct node *n)
{
	r->n = r->steps = r->bytes = 0;
	if (r->kind_is_done && r->kind != REFERRER_JOB) {
		r->kind++;
		r->kind_is_done = false;
		r->done = 0;
	}
	if (r->kind == REFERRER_VALUE) {
		walk_values(r, n->state);
	} else if (r->kind == REFERRER_FORMER_VALUE) {
		walk_histories(r, n->state);
	} else {
		walk_queues(r, n);
	}
}

bool references_are_done(const struct references *r)
{
	return r->kind == REFERRER_JOB && r->kind_is_done;
}

bool references_has(const struct references *r, const struct node *n, const struct reference *ref)
{
	if (r->kind == REFERRER_VALUE) {
		return value_has(state_value(n->state, ref->owner), ref);
	}
	if (r->kind == REFERRER_FORMER_VALUE) {
		return references_entry(r, n, ref) != NULL;
	}
	return queue_has(state_queue_of_serial(n->state, ref->owner), ref);
}

void references_fini(struct references *r)
{
	free(r->at);
	TABLE_FREE(r->spans);
	*r = (struct references){0};
}
