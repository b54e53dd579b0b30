/*
 * queue_snapshot.c - queues in a snapshot.
 *
 * As with locks, an object that is about to change and has not been written is written first. This
 * is done for each chunk of messages, since writing a queue of millions of messages would take too
 * long. A queue that is removed during the snapshot is kept aside as it was, and written last.
 */
#include "core/state/internal.h"

#include "core/state/queues/finished.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"

/* These are the same on all servers, whichever snapshot each has started from. */
static void summarize_setbacks(const struct failing *f, Wire__QueueSummary *w)
{
	wire__queue_summary__init(w);
	w->failures = f->count;
	w->last_failure_unix_ms = f->last_unix_ms;
	w->last_failed_id = f->last_id;
	w->put_off_unix_ms = f->put_off_unix_ms;
}

static void summarize(const struct state *s, const struct queue *q, Wire__QueueSummary *w)
{
	summarize_setbacks(&q->failing, w);
	w->depth = q->messages.depth;
	w->bytes = q->messages.bytes;
	w->last_id = queue_last_id(q);
	w->done = q->n_done;
	w->failed = q->n_failed;
	w->retrying = q->n_retrying;
	w->keys = q->n_keys;
	w->retried = q->n_retried;
	w->with_reason = q->n_with_reason;
	w->unexplained = failing_unexplained(&q->failing, queue_to_retry(q));
	w->first_failure_unix_ms = q->failing.first_unix_ms;
	w->waiting_unix_ms = q->failing.waiting_unix_ms;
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
	w->share = q->share->name;
	w->name = (ProtobufCBinaryData){.data = (uint8_t *)q->name, .len = q->name_len};
	QUEUE_SETTINGS_COPY(w, &q->attr);
	w->paused_unix_ms = q->paused_unix_ms;
	w->died = q->n_died;
	w->dropped_lines = q->n_dropped_lines;
	w->gives_until_ms = q->gives_until_ms;
	w->removed = q->n_removed;
	w->uid = q->attr.uid;
	w->gid = q->attr.gid;
	w->mode = q->attr.mode;
	w->changed_unix_ms = q->changed_unix_ms;
	if (thin) {
		w->summary = &ret_wire->summary;
		summarize(s, q, w->summary);
	} else if (failing_has_setbacks(&q->failing)) {
		w->summary = &ret_wire->summary;
		summarize_setbacks(&q->failing, w->summary);
	}
}

void snapshot_put_queue(struct state_snapshot *snap, struct queue *q, struct wire_buf *out)
{
	Wire__SnapRemovals removals = WIRE__SNAP_REMOVALS__INIT;
	struct queue_wire w;

	queue_to_wire(snap->state, q, snap->thin, &w);
	if (!snap->thin) {
		removals_to_wire(&q->removals, &removals);
		w.queue.removals = &removals;
		w.queue.expired_id = q->finished.expired_id;
		w.queue.shed_id = q->finished.shed_id;
		w.queue.shed_done_ms = q->finished.shed_done_ms;
		finished_begin_saving(q);
	}
	snapshot_put(snap, SNAP_RECORD(QUEUE, queue, &w.queue), out);
	free(removals.bounds);
	if (!snap->thin) {
		leased_put(snap, q, out);
		last_runs_put(snap, q, out);
	}
	SNAP_DONE(snap, q);
}

/* Returns the bytes of those messages that are not in the store, side by side. The caller frees
 * them. */
static ProtobufCBinaryData gather(const struct message *list, size_t n)
{
	ProtobufCBinaryData all = {0};

	for (size_t i = 0; i < n; i++) {
		all.len += list[i].data != NULL ? list[i].len : 0;
	}
	all.data = xmalloc(all.len);
	for (size_t i = 0, at = 0; i < n; i++) {
		if (list[i].len > 0 && list[i].data != NULL) {
			memcpy(all.data + at, list[i].data, list[i].len);
			at += list[i].len;
		}
	}
	return all;
}

/* The places of messages whose bytes are in the store. */
struct places {
	uint64_t incarnations[QUEUE_CHUNK_MESSAGES];
	uint64_t numbers[QUEUE_CHUNK_MESSAGES];
	uint32_t parts[QUEUE_CHUNK_MESSAGES];
};

static void put_places(
	const struct message *list, size_t n, struct places *places, Wire__SnapMessages *ret_w)
{
	bool any = false;

	for (size_t i = 0; i < n; i++) {
		places->incarnations[i] = list[i].stored.thing.incarnation;
		places->numbers[i] = list[i].stored.thing.number;
		places->parts[i] = list[i].stored.part;
		any = any || is_stored(&list[i].stored);
	}
	ret_w->incarnations = places->incarnations;
	ret_w->numbers = places->numbers;
	ret_w->parts = places->parts;
	ret_w->n_incarnations = ret_w->n_numbers = ret_w->n_parts = any ? n : 0;
}

/* The ids of messages, with their delays and labels. */
struct notes {
	uint32_t n;
	uint64_t ids[QUEUE_CHUNK_MESSAGES];
	uint64_t steps[QUEUE_CHUNK_MESSAGES];
	uint32_t deliveries[QUEUE_CHUNK_MESSAGES];
	uint64_t failed_unix_ms[QUEUE_CHUNK_MESSAGES];
	uint64_t delays_ms[QUEUE_CHUNK_MESSAGES];
	uint64_t public_ids[QUEUE_CHUNK_MESSAGES];
	ProtobufCBinaryData keys[QUEUE_CHUNK_MESSAGES];
	ProtobufCBinaryData reasons[QUEUE_CHUNK_MESSAGES], outputs[QUEUE_CHUNK_MESSAGES];
	uint64_t reason_times[QUEUE_CHUNK_MESSAGES];
	ProtobufCBinaryData failed_on[QUEUE_CHUNK_MESSAGES];
};

static void put_delays(const struct queue *q, struct notes *notes, Wire__SnapMessages *ret_w)
{
	bool any = false;

	for (uint32_t i = 0; i < notes->n && q->retries != NULL; i++) {
		const struct retry *r = queue_retry(q, notes->ids[i]);

		notes->failed_unix_ms[i] = r != NULL ? r->failed_unix_ms : 0;
		notes->delays_ms[i] = r != NULL ? r->delay_ms : 0;
		any = any || r != NULL;
	}
	ret_w->failed_unix_ms = notes->failed_unix_ms;
	ret_w->delays_ms = notes->delays_ms;
	ret_w->n_failed_unix_ms = ret_w->n_delays_ms = any ? notes->n : 0;
}

static void put_labels(const struct queue *q, struct notes *notes, Wire__SnapMessages *ret_w)
{
	bool any = false, timed = false;

	for (uint32_t i = 0; i < notes->n && q->labels != NULL; i++) {
		const struct label *l = queue_label(q, notes->ids[i]);
		const struct label_texts t = label_texts(l);

		notes->public_ids[i] = l != NULL ? l->public_id : 0;
		notes->keys[i] = wire_name(t.key.data, t.key.len);
		notes->reasons[i] = wire_name(t.reason.data, t.reason.len);
		notes->outputs[i] = wire_name(t.output.data, t.output.len);
		notes->reason_times[i] = t.failed_unix_ms;
		notes->failed_on[i] = wire_name(t.failed_on.data, t.failed_on.len);
		any = any || l != NULL;
		timed = timed || t.failed_unix_ms + t.output.len > 0;
		ret_w->n_reasons = notes->reasons[i].len > 0 ? notes->n : ret_w->n_reasons;
		ret_w->n_failed_on = t.failed_on.len > 0 ? notes->n : ret_w->n_failed_on;
	}
	ret_w->failed_on = notes->failed_on;
	ret_w->reasons = notes->reasons;
	ret_w->outputs = notes->outputs;
	ret_w->reason_times = notes->reason_times;
	ret_w->n_outputs = ret_w->n_reason_times = timed ? notes->n : 0;
	ret_w->public_ids = notes->public_ids;
	ret_w->keys = notes->keys;
	ret_w->n_public_ids = ret_w->n_keys = any ? notes->n : 0;
}

/* `notes` has the ids and the deliveries. */
static void put_notes(const struct queue *q, struct notes *notes, Wire__SnapMessages *ret_w)
{
	for (uint32_t i = 0; i < notes->n; i++) {
		notes->steps[i] = notes->ids[i] - (i > 0 ? notes->ids[i - 1] : 0);
		ret_w->n_deliveries = notes->deliveries[i] != 0 ? notes->n : ret_w->n_deliveries;
	}
	ret_w->queue = q->serial;
	ret_w->steps = notes->steps;
	ret_w->n_steps = notes->n;
	ret_w->deliveries = notes->deliveries;
	put_delays(q, notes, ret_w);
	put_labels(q, notes, ret_w);
}

/* The same messages must give the same bytes in all releases: a repair relies on that. */
void messages_to_record(
	const struct queue *q, const struct message *list, size_t n, struct wire_buf *out)
{
	uint32_t lens[QUEUE_CHUNK_MESSAGES];
	struct places places;
	struct notes notes;
	Wire__SnapMessages w = WIRE__SNAP_MESSAGES__INIT;

	notes.n = (uint32_t)n;
	for (size_t i = 0; i < n; i++) {
		notes.ids[i] = list[i].id;
		notes.deliveries[i] = list[i].deliveries;
		lens[i] = (uint32_t)list[i].len;
	}
	put_places(list, n, &places, &w);
	put_notes(q, &notes, &w);
	w.lens = lens;
	w.n_lens = n;
	w.data = gather(list, n);
	snapshot_pack(SNAP_RECORD(MESSAGES, messages, &w), out);
	free(w.data.data);
}

static void pack_chunk(const struct message_chunk *c, struct wire_buf *out)
{
	struct message list[QUEUE_CHUNK_MESSAGES];

	ASSERT(c->n >= 1 && c->n <= QUEUE_CHUNK_MESSAGES);
	for (uint32_t i = 0; i < c->n; i++) {
		list[i] = chunk_message(c, i);
	}
	messages_to_record(c->queue, list, c->n, out);
}

struct chunk_copy *chunk_to_record(const struct message_chunk *c, struct wire_buf *out)
{
	const struct queue *q = c->queue;
	const uint64_t first_id = chunk_message(c, 0).id;
	uint32_t noted[QUEUE_CHUNK_MESSAGES];
	struct chunk_copy *copy;
	uint32_t n = 0;

	for (uint32_t i = 0; i < c->n && (q->retries != NULL || q->labels != NULL); i++) {
		const uint64_t id = chunk_message(c, i).id;

		if (queue_retry(q, id) != NULL || queue_label(q, id) != NULL) {
			noted[n++] = (uint32_t)(id - first_id);
		}
	}
	pack_chunk(c, out);
	copy = xcalloc(1, sizeof *copy + n * sizeof *noted);
	copy->place.len = (uint32_t)out->len;
	copy->place.check = XXH3_64bits(out->data, out->len);
	copy->first_id = first_id;
	copy->span = (uint32_t)(chunk_last_id(c) - first_id);
	copy->n_noted = n;
	memcpy(copy->noted, noted, n * sizeof *noted);
	return copy;
}

/* Delays and labels stay in memory, so a restore needs them without the chunk. */
static void pack_place(const struct message_chunk *c, struct wire_buf *out)
{
	const struct chunk_copy *copy = c->copy;
	Wire__SnapMessages noted = WIRE__SNAP_MESSAGES__INIT;
	Wire__SnapChunk w = WIRE__SNAP_CHUNK__INIT;
	struct notes notes;

	notes.n = copy->n_noted;
	for (uint32_t i = 0; i < notes.n; i++) {
		const struct retry *r = queue_retry(c->queue, c->base + copy->noted[i]);

		notes.ids[i] = c->base + copy->noted[i];
		notes.deliveries[i] = r != NULL ? r->attempt : 0;
	}
	put_notes(c->queue, &notes, &noted);
	w.file = copy->place.file;
	w.offset = copy->place.offset;
	w.len = copy->place.len;
	w.check = copy->place.check;
	w.first_id = c->base;
	w.span = copy->span;
	w.count = c->n;
	w.live = c->live;
	w.held = c->held;
	w.lost = chunk_travels_as_lost(c);
	w.notes = &noted;
	snapshot_pack(SNAP_RECORD(CHUNK, chunk, &w), out);
}

void snapshot_put_chunk(struct state_snapshot *snap, struct message_chunk *c, struct wire_buf *out)
{
	if (c->copy != NULL && snap->refers) {
		backlog_tidy(c);
		snap->verified_bytes += backlog_verify(c, snap->index);
	}
	if (c->copy != NULL && snap->refers) {
		pack_place(c, out);
	} else if (c->slots != NULL) {
		pack_chunk(c, out);
	} else if (backlog_read(c, wire_buf_reserve(out, c->copy->place.len))) {
		out->len += c->copy->place.len;
	} else {
		snap->incomplete = true;
	}
	snap->records++;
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
	if (!snap->thin && finished_save_next(snap, c->at, out)) {
		*ret_skipped = false;
		return true;
	}
	m = &c->at->messages;
	i = messages_chunk_from(m, c->from);
	if (i == m->n || snap->thin) {
		next_queue(snap);
		return true;
	}
	chunk = chunk_at(m, i);
	if (chunk->snap_mark != s->snap_mark) {
		snapshot_put_chunk(snap, chunk, out);
		*ret_skipped = false;
	}
	c->from = chunk_last_id(chunk) + 1;
	return true;
}
