/*
 * slice_digest.c - computes the digest of a slice, and walks from one slice to the next.
 *
 * Each list of fields below is fixed for all releases: see slice_digest.h. That is why the settings
 * of a queue do not come from their table. A digest ends with the key of the object behind the
 * slice, so an object that one server has between two slices is noticed too.
 */
#include "core/state/slice_digest.h"

#include <endian.h>

#include "core/state/internal.h"

/* What things cost of the size of a slice; a value, a lock, a holder and a job cost 1. A queue, and
 * a job that is far from the one before it, may each take a read of the disk. */
#define COST_OF_READ 16u
#define JOB_BYTES_PER_COST 256u
#define FAR_SHIFT 32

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

/* --- slices ------------------------------------------------------------------------------- */

/* A slice whose first object is gone is empty, and the cursor has moved on with the removal. */
bool slice_digest(
	struct state *s, const Wire__StateSlice *slice, bool advance, uint64_t *ret_digest)
{
	const ProtobufCBinaryData *name = &slice->first_lock;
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
		walk_queues(&w, q, slice->first_job);
	} else if (slice->part == DIGEST_LOCKS) {
		const struct lock *l = from_start ? s->locks : state_lock(s, name->data, name->len);

		found = l != NULL;
		walk_locks(&w, l);
		/* A new lock of that name is elsewhere in the list. */
		found = found && l == s->digest_cursor.lock;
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
	s->digest_cursor = (struct digest_cursor){.until = s->index};
}

bool slice_next(struct state *s, Wire__StateSlice *ret_slice)
{
	struct digest_cursor *at = &s->digest_cursor;

	/* Otherwise the pass would never leave a queue that gets jobs faster than it reads them. */
	if (at->queue != NULL && at->job >> QUEUE_ID_SHIFT > at->until) {
		at->queue = at->queue->next;
		at->job = 0;
	}
	if (at->within && at->value == NULL && at->queue == NULL && at->lock == NULL) {
		*at = (struct digest_cursor){.part = at->part + 1, .until = at->until};
	}
	wire__state_slice__init(ret_slice);
	ret_slice->part = at->part;
	if (at->value != NULL) {
		ret_slice->first = at->value->file;
	} else if (at->queue != NULL) {
		ret_slice->first = at->queue->serial;
		ret_slice->first_job = at->job;
	} else if (at->lock != NULL) {
		ret_slice->first_lock = wire_name(at->lock->name, at->lock->name_len);
	}
	return at->part < DIGEST_PARTS;
}
