/*
 * slice_digest.c - computes the digest of a slice, and walks from one slice to the next.
 *
 * Each list of fields below is fixed for all releases: see slice_digest.h. That is why the settings
 * of a queue do not come from their table. A digest ends with the key of the object behind the
 * slice, so an object that one server has between two slices is noticed too.
 */
#include "core/state/slice_digest.h"

#include <endian.h>

#include "core/state/history/internal.h"

/* What things cost of the size of a slice; a value, a lock, a holder and a job cost 1. A queue, and
 * a job that is far from the one before it, may each take a read of the disk. */
#define COST_OF_READ 16u
#define JOB_BYTES_PER_COST 256u
#define FAR_SHIFT 32
#define COST_OF_PIECE 4u /* in memory, or of zeros; one in the store costs 1 */
#define PATH_BYTES_PER_COST 16u

struct walk {
	uint64_t hash;
	uint64_t left; /* of the size of the slice */
	bool unreadable;
	bool full;                 /* a job was left for the next slice */
	uint64_t last_job;         /* the id of the last one that was added */
	struct digest_cursor next; /* where the walk is */
};

static void add_bytes(struct walk *w, const void *bytes, size_t len)
{
	w->hash = XXH3_64bits_withSeed(len > 0 ? bytes : "", len, w->hash);
}

static void add_text(struct walk *w, const char *text)
{
	add_bytes(w, text, strlen(text));
}

static void add_numbers(struct walk *w, uint64_t *numbers, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		numbers[i] = htole64(numbers[i]);
	}
	add_bytes(w, numbers, n * sizeof *numbers);
}

#define ADD(w, ...)                                                                                \
	do {                                                                                       \
		uint64_t numbers_[] = {__VA_ARGS__};                                               \
		add_numbers((w), numbers_, ARRAY_SIZE(numbers_));                                  \
	} while (0)

static void charge(struct walk *w, uint64_t cost)
{
	w->left -= MIN(w->left, cost);
}

/* --- values ------------------------------------------------------------------------------- */

static void walk_values(struct walk *w, const struct value *v)
{
	for (; v != NULL && w->left > 0; v = v->next) {
		add_bytes(w, v->key, v->key_len);
		ADD(w, v->file, v->directory, v->symlink, v->rare->names, value_version(v),
			v->data != NULL ? core_data_size(v->data) : 0, v->mode, v->uid, v->gid);
		charge(w, 1);
	}
	ADD(w, v != NULL ? v->file : 0);
	w->next.value = v;
}

/* --- queues ------------------------------------------------------------------------------- */

static void add_settings(struct walk *w, const struct queue *q)
{
	const struct core_queue_attr *a = &q->attr;

	add_bytes(w, q->name, q->name_len);
	ADD(w, q->serial, a->mode, a->uid, a->gid, a->max_deliveries, a->timeout_ms, a->max_depth,
		a->forgets, a->backoff_ms, a->max_backoff_ms, a->paused, a->frees_keys,
		a->whole_lines, a->keep_results_ms, a->rate);
}

/* Only a delay in NAME@delayed counts: older releases did not end the others by the log. Of bytes
 * in the store, only the length counts. */
static void add_job(void *walk, const struct message *m)
{
	struct walk *w = walk;
	const struct queue *q = w->next.queue;
	const struct retry *delay;
	struct core_bytes key;

	if (m->id < w->next.job || w->full) {
		return;
	}
	if (w->left == 0) {
		w->full = true;
		return;
	}
	delay = q->of != NULL ? queue_retry(q, m->id) : NULL;
	key = label_texts(queue_label(q, m->id)).key;
	ADD(w, m->id, queue_public_id(q, m->id), m->deliveries, m->len,
		delay != NULL ? delay->failed_unix_ms : 0, delay != NULL ? delay->delay_ms : 0);
	add_bytes(w, key.data, key.len);
	add_bytes(w, m->data, is_stored(&m->stored) ? 0 : m->len);
	charge(w, 1 + m->len / JOB_BYTES_PER_COST);
	charge(w, m->id >> FAR_SHIFT != w->last_job >> FAR_SHIFT ? COST_OF_READ : 0);
	w->last_job = m->id;
	w->next.job = m->id + 1;
}

/* A chunk on disk is not kept in memory, where it would displace those that readers need. */
static void add_from_disk(struct walk *w, struct message_chunk *c)
{
	const uint64_t last_id = chunk_last_id(c);
	const uint32_t len = c->copy->place.len;
	CLEANUP(freep) uint8_t *record = xmalloc(len);

	if (backlog_read(c, record)) {
		chunk_record_each(record, len, add_job, w);
	}
	if (!w->full && w->next.job <= last_id) {
		w->unreadable = true;
		w->next.job = last_id + 1;
		charge(w, COST_OF_READ);
	}
}

static void add_jobs(struct walk *w, const struct messages *m)
{
	for (size_t i = messages_chunk_from(m, w->next.job); i < m->n && !w->full; i++) {
		struct message_chunk *c = chunk_at(m, i);

		if (w->left == 0) {
			w->full = true;
		} else if (c->slots == NULL) {
			add_from_disk(w, c);
		} else {
			for (uint32_t k = 0; k < c->n && !w->full; k++) {
				const struct message one = chunk_message(c, k);

				add_job(w, &one);
			}
		}
	}
}

static void walk_queues(struct walk *w, const struct queue *first, uint64_t first_job)
{
	struct digest_cursor *at = &w->next;

	at->queue = first;
	at->job = first_job;
	while (at->queue != NULL && w->left > 0) {
		add_settings(w, at->queue);
		add_jobs(w, &at->queue->messages);
		if (!w->full) {
			charge(w, COST_OF_READ);
			at->queue = at->queue->next;
			at->job = 0;
		}
	}
	ADD(w, at->queue != NULL ? at->queue->serial : 0, at->job);
}

/* --- locks -------------------------------------------------------------------------------- */

/* The holders of a delegated lock are only on its node. The delegation gives their tokens. */
static void walk_locks(struct walk *w, const struct lock *l)
{
	for (; l != NULL && w->left > 0; l = l->next) {
		add_bytes(w, l->name, l->name_len);
		ADD(w, l->n_holders, l->delegate != NULL ? l->delegate->id : 0, l->delegation);
		for (const struct claim *c = l->holders; c != NULL; c = c->next) {
			ADD(w, c->session, c->owner, c->token, c->shared, claim_range(c).start,
				claim_range(c).end);
		}
		charge(w, 1 + l->n_holders);
	}
	add_bytes(w, l != NULL ? l->name : "", l != NULL ? l->name_len : 0);
	w->next.lock = l;
}

/* --- bytes of values ---------------------------------------------------------------------- */

/* Add the pieces from the cursor's on. Returns false if some are left for the next slice. Zeros
 * count the same whether they take memory or not. `d` may be NULL. */
static bool add_pieces(struct walk *w, const struct core_data *d)
{
	for (uint32_t *i = &w->next.piece; d != NULL && *i < d->n; ++*i) {
		struct data_place place;
		const void *bytes = "";

		if (w->left == 0) {
			return false;
		}
		if (data_piece_is_away(d, *i, &place)) {
			ADD(w, place.stored.thing.incarnation, place.stored.thing.number,
				place.stored.part, place.len);
			charge(w, 1);
		} else {
			const size_t len =
				core_data_span(d, (uint64_t)*i * CORE_DATA_PIECE, &bytes);

			add_bytes(w, bytes, len);
			charge(w, len < CORE_DATA_PIECE ? 1 : COST_OF_PIECE);
		}
	}
	w->next.piece = 0;
	return true;
}

static void walk_bytes(struct walk *w, const struct value *v, uint32_t first_piece)
{
	w->next.piece = v != NULL ? first_piece : 0;
	for (; v != NULL && w->left > 0; v = v->next) {
		ADD(w, v->file);
		if (!add_pieces(w, v->data)) {
			break;
		}
		charge(w, 1);
	}
	ADD(w, v != NULL ? v->file : 0, w->next.piece);
	w->next.value = v;
}

/* --- histories ---------------------------------------------------------------------------- */

static void add_clock(struct walk *w, const struct histories *all)
{
	ADD(w, all->clock_us, all->set_backs.n);
	for (size_t i = 0; i < all->set_backs.n; i++) {
		ADD(w, all->set_backs.from_us[i], all->set_backs.until_us[i]);
	}
}

static void add_entry(struct walk *w, const struct history_entry *e)
{
	const struct history_stat *was = &e->was;
	const struct core_author *by = &e->author;

	for (const struct history_name *name = e->name; name != NULL; name = name->parent) {
		add_bytes(w, name->bytes, name->len);
	}
	ADD(w, e->serial, e->time_us, e->steady_ms, e->change, e->type, e->size, was->type,
		was->mode, was->uid, was->gid, was->links, was->erased, was->file, was->size,
		was->mtime_ns, by->node, by->has_uid, by->uid, by->passed_on);
	add_text(w, by->host);
	add_text(w, by->token);
	add_text(w, by->from);
}

/* The place in the ring of the first entry that has this serial, or a later one. */
static size_t entry_from(const struct history *h, uint64_t serial)
{
	return serial > 0 ? history_ring_until_serial(&h->entries, serial - 1) : 0;
}

/* Returns false if entries are left for the next slice. */
static bool add_entries(struct walk *w, const struct history *h)
{
	struct digest_cursor *at = &w->next;

	for (size_t i = entry_from(h, at->entry); i < h->entries.n; i++) {
		const struct history_entry *e = history_ring_at(&h->entries, i);

		if (e->serial != at->entry) {
			at->entry = e->serial;
			at->piece = 0;
		}
		if (w->left == 0) {
			return false;
		}
		add_entry(w, e);
		if (!add_pieces(w, e->data)) {
			return false;
		}
		charge(w, 2 + e->name->path_len / PATH_BYTES_PER_COST);
	}
	return true;
}

static void walk_histories(struct walk *w, const struct state *s, const struct history *first,
	const Wire__StateSlice *slice)
{
	struct digest_cursor *at = &w->next;

	digest_cursor_to_history(at, first);
	if (first != NULL) {
		add_clock(w, s->histories);
		at->entry = slice->first_item;
		at->piece = slice->first_piece;
	}
	while (at->history != NULL && w->left > 0) {
		const struct history_setting *set = &at->history->setting;

		add_bytes(w, set->dir.bytes, set->dir.len);
		ADD(w, set->owner, set->keep_ms, set->max_bytes, set->max_entries, set->bytes,
			set->entries, set->since_us, at->history->next_serial);
		if (add_entries(w, at->history)) {
			charge(w, 1);
			digest_cursor_to_history(at, at->history->hh.next);
		}
	}
	if (at->history != NULL) {
		add_bytes(w, at->history->setting.dir.bytes, at->history->setting.dir.len);
	}
	ADD(w, at->entry, at->piece);
}

/* --- tokens and leases -------------------------------------------------------------------- */

static void walk_tokens(struct walk *w, const struct state *s, const struct core_token *t)
{
	for (; t != NULL && w->left > 0; t = state_token_after(s, t)) {
		const struct rights *r = &t->rights;
		char text[RIGHTS_TEXT_BYTES];

		add_text(w, t->name);
		add_bytes(w, &t->keys, sizeof t->keys);
		ADD(w, t->id, t->created_unix_ms, t->expires_unix_ms, t->revoked, t->http, t->role,
			t->scope, t->was_unlimited, t->n_replaced, r->has_rules, r->n_rules,
			r->max_ttl_ms, r->quota);
		for (size_t i = 0; i < t->n_replaced; i++) {
			ADD(w, t->replaced[i]);
		}
		for (size_t i = 0; i < r->n_rules; i++) {
			add_bytes(w, text, access_text(&r->rules[i], text));
		}
		charge(w, 2 + t->n_replaced + r->n_rules);
	}
	ADD(w, t != NULL ? t->id : 0);
	w->next.token = t;
}

/* What a lease holds is in the other parts. */
static void walk_leases(struct walk *w, const struct cluster_lease *l)
{
	for (; l != NULL && w->left > 0; l = l->next) {
		add_text(w, l->owner);
		add_text(w, l->id);
		add_text(w, l->session.host);
		add_text(w, l->share->name);
		ADD(w, l->session.id, l->session.node, l->scope, l->bearer, l->renewed, l->until_ms,
			l->ttl_ms, l->only_locks);
		charge(w, 2);
	}
	ADD(w, l != NULL ? l->session.id : 0);
	w->next.lease = l;
}

/* --- slices ------------------------------------------------------------------------------- */

/* A slice whose first object is gone is empty, and the cursor has moved on with the removal. */
bool slice_digest(
	struct state *s, const Wire__StateSlice *slice, bool advance, uint64_t *ret_digest)
{
	const ProtobufCBinaryData *name = &slice->first_name;
	const bool from_start = slice->first == 0 && name->len == 0;
	struct walk w = {.left = slice->size, .next = s->digest_cursor};
	bool found;

	if (slice->part == DIGEST_VALUES) {
		const struct value *v = from_start ? s->values : value_find(s, slice->first);

		found = v != NULL;
		walk_values(&w, v);
	} else if (slice->part == DIGEST_QUEUES) {
		const struct queue *q = from_start ? s->queues : queue_of_serial(s, slice->first);

		found = q != NULL;
		walk_queues(&w, q, slice->first_item);
	} else if (slice->part == DIGEST_LOCKS) {
		const struct lock *l = from_start ? s->locks : state_lock(s, name->data, name->len);

		found = l != NULL;
		walk_locks(&w, l);
		/* A new lock of that name is elsewhere in the list. */
		found = found && l == s->digest_cursor.lock;
	} else if (slice->part == DIGEST_BYTES) {
		const struct value *v = from_start ? s->values : value_find(s, slice->first);

		found = v != NULL;
		walk_bytes(&w, v, slice->first_piece);
	} else if (slice->part == DIGEST_HISTORIES) {
		const struct history *h =
			from_start ? state_histories(s)
				   : state_history(s, (struct core_name){name->data, name->len});

		found = h != NULL && h == s->digest_cursor.history; /* as for a lock */
		walk_histories(&w, s, h, slice);
	} else if (slice->part == DIGEST_TOKENS) {
		const struct core_token *t =
			from_start ? state_token_after(s, NULL) : state_token(s, slice->first);

		found = t != NULL && t == s->digest_cursor.token; /* likewise */
		walk_tokens(&w, s, t);
	} else if (slice->part == DIGEST_LEASES) {
		const struct cluster_lease *l =
			from_start ? s->leases : state_lease(s, slice->first);

		found = l != NULL;
		walk_leases(&w, l);
	} else {
		return false;
	}
	if (advance && (found || from_start)) {
		s->digest_cursor = w.next;
		s->digest_cursor.within = true;
	}
	*ret_digest = w.hash;
	return !w.unreadable;
}

void slice_rewind(struct state *s)
{
	s->digest_cursor =
		(struct digest_cursor){.until = s->index, .until_us = state_history_clock(s)};
}

void slice_skip_part(struct state *s)
{
	struct digest_cursor *at = &s->digest_cursor;

	*at = (struct digest_cursor){
		.part = at->part + 1, .until = at->until, .until_us = at->until_us};
}

static bool is_at_new_entry(const struct digest_cursor *at)
{
	const struct history_ring *entries = &at->history->entries;
	const size_t i = entry_from(at->history, at->entry);

	return i < entries->n && history_ring_at(entries, i)->time_us > at->until_us;
}

/* Otherwise a pass would never end where data comes faster than the pass reads it. */
static void skip_new_objects(struct digest_cursor *at)
{
	if (at->queue != NULL && at->job >> QUEUE_ID_SHIFT > at->until) {
		at->queue = at->queue->next;
		at->job = 0;
	}
	if (at->history != NULL && is_at_new_entry(at)) {
		digest_cursor_to_history(at, at->history->hh.next);
	}
	if (at->part == DIGEST_BYTES && at->value != NULL && at->value->file > at->until) {
		at->value = NULL;
	}
	if (at->lease != NULL && at->lease->session.id > at->until) {
		at->lease = NULL;
	}
}

bool slice_next(struct state *s, Wire__StateSlice *ret_slice)
{
	struct digest_cursor *at = &s->digest_cursor;

	skip_new_objects(at);
	wire__state_slice__init(ret_slice);
	if (at->value != NULL) {
		ret_slice->first = at->value->file;
		ret_slice->first_piece = at->piece;
	} else if (at->queue != NULL) {
		ret_slice->first = at->queue->serial;
		ret_slice->first_item = at->job;
	} else if (at->lock != NULL) {
		ret_slice->first_name = wire_name(at->lock->name, at->lock->name_len);
	} else if (at->history != NULL) {
		ret_slice->first_name =
			wire_name(at->history->setting.dir.bytes, at->history->setting.dir.len);
		ret_slice->first_item = at->entry;
		ret_slice->first_piece = at->piece;
	} else if (at->token != NULL) {
		ret_slice->first = at->token->id;
	} else if (at->lease != NULL) {
		ret_slice->first = at->lease->session.id;
	} else if (at->within) {
		slice_skip_part(s);
	}
	ret_slice->part = at->part;
	return at->part < DIGEST_PARTS;
}
