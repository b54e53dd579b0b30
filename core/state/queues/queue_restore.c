/*
 * queue_restore.c - restores queues from a snapshot; records that break an invariant are refused.
 */
#include "core/state/internal.h"

#include <errno.h>

#include "core/state/scratch.h"

static void read_setbacks(struct failing *f, const Wire__QueueSummary *w)
{
	f->count = w->failures;
	f->first_unix_ms = f->last_unix_ms = w->last_failure_unix_ms;
	f->last_id = w->last_failed_id;
	f->put_off_unix_ms = w->put_off_unix_ms;
}

static void read_summary(struct queue *q, const Wire__QueueSummary *w)
{
	q->messages.depth = w->depth;
	q->messages.bytes = w->bytes;
	/* Without the labels, which a client does not know. */
	tally_add(
		&q->tally, (int64_t)(w->bytes + w->depth * QUEUE_MESSAGE_OVERHEAD - q->tally.own));
	q->thin_last_id = w->last_id;
	q->thin_oldest_unix_ms = w->oldest_unix_ms;
	q->n_done = w->done;
	q->n_failed = w->failed;
	q->n_retrying = w->retrying;
	q->n_keys = w->keys;
	q->n_retried = w->retried;
	q->n_with_reason = w->with_reason;
	q->failing = (struct failing){
		.waiting_unix_ms = w->waiting_unix_ms, .unexplained = w->unexplained};
	read_setbacks(&q->failing, w);
	q->failing.first_unix_ms = w->first_failure_unix_ms;
}

void queue_from_wire(struct state *s, struct queue *q, const Wire__SnapQueue *w)
{
	q->attr = (struct core_queue_attr){.uid = w->uid, .gid = w->gid, .mode = w->mode};
	QUEUE_SETTINGS_COPY(&q->attr, w);
	q->changed_unix_ms = w->changed_unix_ms;
	q->paused_unix_ms = w->paused_unix_ms;
	q->n_died = w->died;
	q->n_dropped_lines = w->dropped_lines;
	q->gives_until_ms = w->gives_until_ms;
	q->finished.expired_id = w->expired_id;
	q->finished.shed_id = w->shed_id;
	q->finished.shed_done_ms = w->shed_done_ms;
	q->n_removed = w->removed;
	q->failing.unexplained = UINT64_MAX;
	if (s->thin && w->summary != NULL) {
		read_summary(q, w->summary);
	} else if (w->summary != NULL) {
		read_setbacks(&q->failing, w->summary);
	}
}

int queue_restore(struct state *s, const Wire__SnapQueue *w)
{
	const struct core_queue_attr none = {0};
	struct queue *q;

	if (w->serial == 0 || w->serial > s->queues_created || w->mode > 07777 ||
		!(queue_name_is_valid(w->name.data, w->name.len) ||
			queue_name_is_delayed(w->name.data, w->name.len)) ||
		queue_find(s, w->name.data, w->name.len) != NULL ||
		queue_of_serial(s, w->serial) != NULL) {
		return -EBADMSG;
	}
	s->payer = w->share;
	q = queue_new(s, w->name.data, w->name.len, w->serial, &none);
	s->payer = NULL;
	queue_from_wire(s, q, w);
	return s->thin || removals_restore(s, &q->removals, w->removals) ? 0 : -EBADMSG;
}

/* Read messages in the format of older snapshots. Returns false if there are too many. */
static bool list_of_each(const Wire__SnapMessages *w, struct message *list, size_t *ret_n)
{
	if (w->n_messages > QUEUE_CHUNK_MESSAGES) {
		return false;
	}
	for (size_t i = 0; i < w->n_messages; i++) {
		const Wire__SnapMessage *m = w->messages[i];

		list[i] = (struct message){.id = m->id,
			.deliveries = m->deliveries,
			.data = m->data.data,
			.len = m->data.len};
	}
	*ret_n = w->n_messages;
	return true;
}

/* Read message `i`; `left` bytes of `data` remain for this message and the following ones. Returns
 * false if the message is invalid. */
static bool take_bytes(
	const Wire__SnapMessages *w, size_t i, const uint8_t *data, size_t left, struct message *m)
{
	m->len = w->lens[i];
	if (w->n_numbers != 0 && w->numbers[i] != 0) {
		m->stored = (struct stored){{w->incarnations[i], w->numbers[i]}, w->parts[i]};
		return m->len <= CORE_MESSAGE_MAX;
	}
	m->data = data;
	return m->len <= left;
}

static bool lists_fit(const Wire__SnapMessages *w)
{
	return w->n_steps <= QUEUE_CHUNK_MESSAGES && w->n_lens == w->n_steps &&
	       w->n_messages == 0 && (w->n_deliveries == 0 || w->n_deliveries == w->n_steps) &&
	       (w->n_numbers == 0 || w->n_numbers == w->n_steps) &&
	       w->n_incarnations == w->n_numbers && w->n_parts == w->n_numbers;
}

/* Read messages in the present format. Returns false if the record is inconsistent. */
static bool list_of_all(const Wire__SnapMessages *w, struct message *list, size_t *ret_n)
{
	uint64_t id = 0;
	size_t at = 0;

	if (!lists_fit(w)) {
		return false;
	}
	for (size_t i = 0; i < w->n_steps; i++) {
		struct message *m = &list[i];

		if (w->steps[i] > UINT64_MAX - id) {
			return false;
		}
		id += w->steps[i];
		*m = (struct message){
			.id = id, .deliveries = w->n_deliveries != 0 ? w->deliveries[i] : 0};
		/* If all messages are in the store, `data.data` is NULL, and adding an offset to
		 * NULL is undefined. */
		if (!take_bytes(
			    w, i, at > 0 ? w->data.data + at : w->data.data, w->data.len - at, m)) {
			return false;
		}
		at += m->data != NULL ? m->len : 0;
	}
	*ret_n = w->n_steps;
	return at == w->data.len;
}

/* A delayed message that was not just pushed has moved, and so has another public id. */
static bool was_delivered(const Wire__SnapMessages *w, size_t i, const struct message *m)
{
	return m->deliveries > 0 ||
	       (i < w->n_public_ids && w->public_ids[i] != 0 && w->public_ids[i] != m->id);
}

/* Returns false if the record is inconsistent. */
static bool restore_delays(struct queue *q, const Wire__SnapMessages *w, const struct message *list)
{
	const bool delayed = queue_name_is_delayed(q->name, q->name_len);

	if (w->n_failed_unix_ms != w->n_delays_ms ||
		(w->n_delays_ms != 0 && w->n_delays_ms != w->n_steps)) {
		return false;
	}
	for (size_t i = 0; i < w->n_delays_ms; i++) {
		if (w->delays_ms[i] != 0 && list[i].deliveries == 0 && !delayed) {
			return false;
		}
		retry_set(q, &(struct retry){.id = list[i].id,
				     .failed_unix_ms = w->failed_unix_ms[i],
				     .delay_ms = w->delays_ms[i],
				     .attempt = list[i].deliveries,
				     .delivered = was_delivered(w, i, &list[i])});
	}
	return !delayed || HASH_COUNT(q->retries) == q->messages.depth;
}

/* Returns false if the record is inconsistent. */
static bool restore_labels(
	struct state *s, struct queue *q, const Wire__SnapMessages *w, const struct message *list)
{
	if (w->n_public_ids != w->n_keys || (w->n_keys != 0 && w->n_keys != w->n_steps) ||
		(w->n_reasons != 0 && w->n_reasons != w->n_keys) ||
		(w->n_failed_on != 0 && w->n_failed_on != w->n_keys) ||
		w->n_outputs != w->n_reason_times ||
		(w->n_outputs != 0 && w->n_outputs != w->n_reasons)) {
		return false;
	}
	for (size_t i = 0; i < w->n_keys; i++) {
		struct label_texts texts = {.key = {w->keys[i].data, w->keys[i].len}};

		if (w->n_reasons > 0) {
			texts.reason = (struct core_bytes){w->reasons[i].data, w->reasons[i].len};
		}
		if (w->n_outputs > 0) {
			texts.output = (struct core_bytes){w->outputs[i].data, w->outputs[i].len};
			texts.failed_unix_ms = w->reason_times[i];
		}
		if (w->n_failed_on > 0) {
			texts.failed_on =
				(struct core_bytes){w->failed_on[i].data, w->failed_on[i].len};
		}
		if (texts.failed_on.len > FAILED_ON_BYTES_MAX ||
			texts.failed_on.len % sizeof(uint64_t) != 0) {
			return false;
		}
		if (w->public_ids[i] > list[i].id || texts.output.len > CORE_OUTPUT_MAX ||
			texts.key.len > CORE_KEY_MAX || texts.reason.len > CORE_REASON_MAX ||
			label_of_key(q, texts.key) != NULL) {
			return false;
		}
		if (w->public_ids[i] != 0) {
			label_set(s, q, list[i].id, w->public_ids[i], texts);
		}
	}
	return true;
}

int queue_restore_messages(struct state *s, const Wire__SnapMessages *w)
{
	struct queue *q = queue_of_serial(s, w->queue);
	struct message list[QUEUE_CHUNK_MESSAGES];
	size_t n = 0;
	bool good = w->n_steps == 0 ? list_of_each(w, list, &n) : list_of_all(w, list, &n);

	if (q == NULL || !good || n == 0 || list[0].id >> QUEUE_ID_SHIFT == 0 ||
		list[n - 1].id >> QUEUE_ID_SHIFT > s->index) {
		return -EBADMSG;
	}
	good = messages_insert(s, q, list, n) && restore_delays(q, w, list) &&
	       restore_labels(s, q, w, list);
	if (good) {
		backlog_trim(s->backlog);
	}
	return good ? 0 : -EBADMSG;
}

/* --- chunks on disk ----------------------------------------------------------------------- */

/* Returns the number of messages, which point into `scratch`; 0: the record is invalid. */
static size_t unpack_record(struct scratch *scratch, const uint8_t *record, size_t len,
	struct message *list, uint64_t *ret_queue)
{
	const Wire__SnapRecord *w;
	size_t n = 0;

	if (len <= SNAP_RECORD_HEADER_BYTES) {
		return 0;
	}
	w = wire__snap_record__unpack(&scratch->allocator, len - SNAP_RECORD_HEADER_BYTES,
		record + SNAP_RECORD_HEADER_BYTES);
	if (w == NULL || w->record_case != WIRE__SNAP_RECORD__RECORD_MESSAGES ||
		!list_of_all(w->messages, list, &n)) {
		return 0;
	}
	*ret_queue = w->messages->queue;
	return n;
}

bool chunk_from_record(struct message_chunk *c, const uint8_t *record, size_t len)
{
	struct message list[QUEUE_CHUNK_MESSAGES];
	struct scratch scratch;
	uint64_t queue = 0;
	size_t n;
	bool good;

	scratch_init(&scratch);
	n = unpack_record(&scratch, record, len, list, &queue);
	good = n > 0 && queue == c->queue->serial && chunk_reload(c, list, n);
	scratch_fini(&scratch);
	return good;
}

void chunk_record_each(const uint8_t *record, size_t len,
	void (*each)(void *arg, const struct message *m), void *arg)
{
	struct message list[QUEUE_CHUNK_MESSAGES];
	struct scratch scratch;
	uint64_t queue;
	size_t n;

	scratch_init(&scratch);
	n = unpack_record(&scratch, record, len, list, &queue);
	for (size_t i = 0; i < n; i++) {
		each(arg, &list[i]);
	}
	scratch_fini(&scratch);
}

static bool counts_fit(const struct state *s, const Wire__SnapChunk *w)
{
	const Wire__SnapMessages *notes = w->notes;

	return w->count >= 1 && w->count <= QUEUE_CHUNK_MESSAGES && w->span >= w->count - 1 &&
	       w->first_id >> QUEUE_ID_SHIFT != 0 && w->first_id < UINT64_MAX - w->span &&
	       (w->first_id + w->span) >> QUEUE_ID_SHIFT <= s->index &&
	       notes->n_steps <= w->count &&
	       (notes->n_deliveries == 0 || notes->n_deliveries == notes->n_steps);
}

/* Returns false if the noted ids do not ascend within the chunk. */
static bool read_notes(const Wire__SnapChunk *w, struct chunk_copy *copy, struct message *list)
{
	const Wire__SnapMessages *notes = w->notes;
	uint64_t id = 0;

	for (size_t i = 0; i < notes->n_steps; i++) {
		if (notes->steps[i] == 0 || notes->steps[i] > w->first_id + w->span - id ||
			id + notes->steps[i] < w->first_id) {
			return false;
		}
		id += notes->steps[i];
		list[i] = (struct message){.id = id,
			.deliveries = notes->n_deliveries != 0 ? notes->deliveries[i] : 0};
		copy->noted[copy->n_noted++] = (uint32_t)(id - w->first_id);
	}
	return true;
}

int queue_restore_chunk(struct state *s, const Wire__SnapChunk *w)
{
	struct queue *q = w->notes != NULL ? queue_of_serial(s, w->notes->queue) : NULL;
	CLEANUP(freep) struct message_chunk *c = NULL;
	CLEANUP(freep) struct chunk_copy *copy = NULL;
	struct message list[QUEUE_CHUNK_MESSAGES];

	if (q == NULL || s->backlog == NULL || !counts_fit(s, w)) {
		return -EBADMSG;
	}
	copy = xcalloc(1, sizeof *copy + w->notes->n_steps * sizeof *copy->noted);
	copy->first_id = w->first_id;
	copy->span = w->span;
	if (!chunk_place_from_wire(w, &copy->place) || !read_notes(w, copy, list)) {
		return -EBADMSG;
	}
	c = xmalloc(sizeof *c);
	*c = (struct message_chunk){.queue = q,
		.base = w->first_id,
		.n = w->count,
		.live = w->live,
		.held = w->held,
		.used = w->held,
		.copy = copy};
	if (!messages_insert_chunk(s, c)) {
		return -EBADMSG;
	}
	copy = NULL;
	c = NULL;
	return restore_delays(q, w->notes, list) && restore_labels(s, q, w->notes, list) ? 0
											 : -EBADMSG;
}

/* --- the end ------------------------------------------------------------------------------ */

static int queue_order(const struct queue *a, const struct queue *b)
{
	return a->serial < b->serial ? -1 : a->serial > b->serial;
}

bool queue_restore_sort(struct state *s)
{
	struct queue *q;

	DL_SORT(s->queues, queue_order); /* changed queues were written early */
	DL_FOREACH (s->queues, q) {
		if (queue_name_is_delayed(q->name, q->name_len) && !queue_link_delayed(s, q)) {
			return false;
		}
	}
	return true;
}
