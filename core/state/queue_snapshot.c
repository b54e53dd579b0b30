/*
 * queue_snapshot.c - queues in a snapshot.
 *
 * As with locks, an object that is about to change and has not been written is written first. This
 * is done for each chunk of messages, since writing a queue of millions of messages would take too
 * long. A queue that is removed during the snapshot is kept aside as it was, and written last.
 */
#include "core/state/internal.h"

static void summarize(const struct state *s, const struct queue *q, Wire__QueueSummary *w)
{
	wire__queue_summary__init(w);
	w->depth = q->messages.depth;
	w->bytes = q->messages.bytes;
	w->last_id = queue_last_id(q);
	w->done = q->n_done;
	w->retrying = q->n_retrying;
	w->keys = q->n_keys;
	w->retried = q->n_retried;
	if (s->hooks.oldest_unix_ms != NULL) {
		w->oldest_unix_ms = s->hooks.oldest_unix_ms(s->hooks.ctx, q);
	}
}

void queue_to_wire(
	const struct state *s, const struct queue *q, bool thin, struct queue_wire *ret_wire)
{
	Wire__SnapQueue *w = &ret_wire->queue;

	wire__snap_queue__init(w);
	w->serial = q->serial;
	w->name = (ProtobufCBinaryData){.data = (uint8_t *)q->name, .len = q->name_len};
	w->max_deliveries = q->attr.max_deliveries;
	w->timeout_ms = q->attr.timeout_ms;
	w->max_depth = q->attr.max_depth;
	w->forgets = q->attr.forgets;
	w->backoff_ms = q->attr.backoff_ms;
	w->max_backoff_ms = q->attr.max_backoff_ms;
	w->paused = q->attr.paused;
	w->paused_unix_ms = q->paused_unix_ms;
	w->died = q->n_died;
	w->uid = q->attr.uid;
	w->gid = q->attr.gid;
	w->mode = q->attr.mode;
	w->changed_unix_ms = q->changed_unix_ms;
	if (thin) {
		w->summary = &ret_wire->summary;
		summarize(s, q, w->summary);
	}
}

void snapshot_put_queue(struct state_snapshot *snap, struct queue *q, struct wire_buf *out)
{
	struct queue_wire w;

	queue_to_wire(snap->state, q, snap->thin, &w);
	snapshot_put(snap, SNAP_RECORD(QUEUE, queue, &w.queue), out);
	SNAP_DONE(snap, q);
}

/* Copy the bytes of the chunk's messages to `to`, without those of removed messages. Returns the
 * number of bytes. */
static size_t gather(const struct message_chunk *c, uint8_t *to)
{
	size_t len = 0;

	for (uint32_t i = 0; i < c->n; i++) {
		const struct message m = chunk_message(c, i);

		if (m.len > 0 && m.data != NULL) {
			memcpy(to + len, m.data, m.len);
			len += m.len;
		}
	}
	return len;
}

/* The places of messages whose bytes are in the store. */
struct places {
	uint64_t incarnations[QUEUE_CHUNK_MESSAGES];
	uint64_t numbers[QUEUE_CHUNK_MESSAGES];
	uint32_t parts[QUEUE_CHUNK_MESSAGES];
};

static void put_places(
	const struct message_chunk *c, struct places *places, Wire__SnapMessages *ret_w)
{
	bool any = false;

	for (uint32_t i = 0; i < c->n; i++) {
		const struct message m = chunk_message(c, i);

		places->incarnations[i] = m.stored.thing.incarnation;
		places->numbers[i] = m.stored.thing.number;
		places->parts[i] = m.stored.part;
		any = any || is_stored(&m.stored);
	}
	ret_w->incarnations = places->incarnations;
	ret_w->numbers = places->numbers;
	ret_w->parts = places->parts;
	ret_w->n_incarnations = ret_w->n_numbers = ret_w->n_parts = any ? c->n : 0;
}

struct delays {
	uint64_t failed_unix_ms[QUEUE_CHUNK_MESSAGES];
	uint64_t delays_ms[QUEUE_CHUNK_MESSAGES];
};

static void put_delays(const struct queue *q, const struct message_chunk *c, struct delays *delays,
	Wire__SnapMessages *ret_w)
{
	bool any = false;

	for (uint32_t i = 0; i < c->n && q->retries != NULL; i++) {
		const struct retry *r = queue_retry(q, chunk_message(c, i).id);

		delays->failed_unix_ms[i] = r != NULL ? r->failed_unix_ms : 0;
		delays->delays_ms[i] = r != NULL ? r->delay_ms : 0;
		any = any || r != NULL;
	}
	ret_w->failed_unix_ms = delays->failed_unix_ms;
	ret_w->delays_ms = delays->delays_ms;
	ret_w->n_failed_unix_ms = ret_w->n_delays_ms = any ? c->n : 0;
}

struct labels {
	uint64_t public_ids[QUEUE_CHUNK_MESSAGES];
	ProtobufCBinaryData keys[QUEUE_CHUNK_MESSAGES];
};

static void put_labels(const struct queue *q, const struct message_chunk *c, struct labels *labels,
	Wire__SnapMessages *ret_w)
{
	bool any = false;

	for (uint32_t i = 0; i < c->n && q->labels != NULL; i++) {
		const struct label *l = queue_label(q, chunk_message(c, i).id);

		labels->public_ids[i] = l != NULL ? l->public_id : 0;
		labels->keys[i] = l != NULL ? wire_name(l->key, l->key_len) : wire_name(NULL, 0);
		any = any || l != NULL;
	}
	ret_w->public_ids = labels->public_ids;
	ret_w->keys = labels->keys;
	ret_w->n_public_ids = ret_w->n_keys = any ? c->n : 0;
}

void snapshot_put_chunk(struct state_snapshot *snap, const struct queue *q, struct message_chunk *c,
	struct wire_buf *out)
{
	uint64_t steps[QUEUE_CHUNK_MESSAGES];
	uint32_t lens[QUEUE_CHUNK_MESSAGES];
	uint32_t deliveries[QUEUE_CHUNK_MESSAGES];
	CLEANUP(freep) uint8_t *data = xmalloc(c->held);
	struct places places;
	struct delays delays;
	struct labels labels;
	Wire__SnapMessages w = WIRE__SNAP_MESSAGES__INIT;
	uint64_t last = 0;

	ASSERT(c->n <= QUEUE_CHUNK_MESSAGES);
	for (uint32_t i = 0; i < c->n; i++) {
		const struct message m = chunk_message(c, i);

		steps[i] = m.id - last;
		last = m.id;
		lens[i] = (uint32_t)m.len;
		deliveries[i] = m.deliveries;
		w.n_deliveries = m.deliveries != 0 ? c->n : w.n_deliveries;
	}
	put_places(c, &places, &w);
	put_delays(q, c, &delays, &w);
	put_labels(q, c, &labels, &w);
	w.queue = q->serial;
	w.steps = steps;
	w.lens = lens;
	w.deliveries = deliveries;
	w.n_steps = w.n_lens = c->n;
	w.data = (ProtobufCBinaryData){.data = data, .len = gather(c, data)};
	snapshot_put(snap, SNAP_RECORD(MESSAGES, messages, &w), out);
	c->snap_mark = snap->state->snap_mark;
}

/* Go to the next queue and, after the last one, to the queues that were removed. */
static void next_queue(struct state_snapshot *snap)
{
	struct queue_cursor *c = &snap->queues;

	c->from = 0;
	c->at = c->at != NULL ? c->at->next : NULL;
	if (!c->removed && (c->at == NULL || c->at->serial > c->created)) {
		c->removed = true;
		c->at = snap->thin ? NULL : snap->state->removed_queues;
	}
	c->done = c->at == NULL;
}

bool snapshot_step_queues(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped)
{
	const struct state *s = snap->state;
	struct queue_cursor *c = &snap->queues;
	const struct messages *m;
	struct message_chunk *chunk;
	size_t i;

	if (!c->removed && (c->at == NULL || c->at->serial > c->created)) {
		c->at = NULL; /* the other queues are newer than the snapshot */
		next_queue(snap);
	}
	if (c->done) {
		return false;
	}
	*ret_skipped = SNAP_HAS(snap, c->at);
	if (!*ret_skipped) {
		snapshot_put_queue(snap, c->at, out);
	}
	m = &c->at->messages;
	i = messages_chunk_from(m, c->from);
	if (i == m->n || snap->thin) {
		next_queue(snap);
		return true;
	}
	chunk = m->chunks[m->first + i];
	if (chunk->snap_mark != s->snap_mark) {
		snapshot_put_chunk(snap, c->at, chunk, out);
		*ret_skipped = false;
	}
	c->from = chunk_message(chunk, chunk->n - 1).id + 1;
	return true;
}
