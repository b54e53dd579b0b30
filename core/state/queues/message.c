/*
 * message.c - the messages of a queue: chunks of slots and bytes, in order of id.
 *
 * Messages are added at the end and mostly removed at the front, which only advances an index.
 * Removing one from the middle closes the gap in its chunk's slots; its bytes stay until more than
 * half of the chunk's bytes are unused. Small neighbouring chunks are joined, so that a few old
 * messages do not keep the memory of all removed messages between them.
 *
 * A chunk that is about to change is first written to the snapshot in progress (chunk_touch).
 * A chunk that is on disk has its counts and its range of ids; all else needs chunk_need().
 */
#include "core/state/internal.h"

#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"

#define SLOTS_MIN 4u
#define COMPACT_MIN_BYTES 4096u /* arbitrary: smaller chunks are not worth the copy */
#define PART_BYTES (8u << 10)   /* of a chunk that is split; arbitrary: two pages */

static void chunk_free(struct message_chunk *c)
{
	backlog_forget(c);
	free(c->slots);
	free(c->data);
	free(c);
}

static struct message_slot *chunk_slot(const struct message_chunk *c, uint32_t i)
{
	return &c->slots[c->first + i];
}

static uint64_t chunk_id(const struct message_chunk *c, uint32_t i)
{
	return c->base + chunk_slot(c, i)->id;
}

uint64_t chunk_first_id(const struct message_chunk *c)
{
	return c->slots != NULL ? chunk_id(c, 0) : c->base;
}

uint64_t chunk_last_id(const struct message_chunk *c)
{
	return c->slots != NULL ? chunk_id(c, c->n - 1) : c->base + c->copy->span;
}

bool chunk_is_within(const struct message_chunk *c, uint64_t first_id, uint64_t last_id)
{
	return chunk_first_id(c) >= first_id && chunk_last_id(c) <= last_id;
}

/* The bytes that a message takes in its chunk's data. */
static uint32_t held_by(const struct message *m)
{
	return is_stored(&m->stored) ? (uint32_t)sizeof m->stored : (uint32_t)m->len;
}

static uint32_t slot_held(const struct message_slot *slot)
{
	return slot->stored ? (uint32_t)sizeof(struct stored) : slot->len;
}

/* --- the row of chunks -------------------------------------------------------------------- */

bool chunk_is_at_an_end(const struct message_chunk *c)
{
	const struct messages *m = &c->queue->messages;

	return c == chunk_at(m, 0) || c == chunk_at(m, m->n - 1);
}

size_t messages_chunk_from(const struct messages *m, uint64_t id)
{
	size_t low = 0;
	size_t high = 0;

	while (high < m->n && chunk_last_id(chunk_at(m, high)) < id) { /* most are near the head */
		low = high + 1;
		high = 2 * high + 1;
	}
	high = MIN(high, m->n);
	while (low < high) {
		size_t mid = low + (high - low) / 2;

		if (chunk_last_id(chunk_at(m, mid)) < id) {
			low = mid + 1;
		} else {
			high = mid;
		}
	}
	return low;
}

static void row_make_room(struct messages *m)
{
	if (m->first + m->n < m->cap) {
		return;
	}
	if (m->first > m->cap / 2) {
		memmove(m->chunks, m->chunks + m->first, m->n * sizeof(*m->chunks));
		m->first = 0;
		return;
	}
	m->cap = MAX(2 * m->cap, 4);
	m->chunks = xrealloc(m->chunks, m->cap * sizeof(*m->chunks));
}

static void row_insert(struct messages *m, size_t i, struct message_chunk *c)
{
	struct message_chunk **at;

	row_make_room(m);
	at = m->chunks + m->first + i;
	memmove(at + 1, at, (m->n - i) * sizeof(*at));
	*at = c;
	m->n++;
}

static void row_remove(struct messages *m, size_t i)
{
	struct message_chunk **at = m->chunks + m->first + i;

	chunk_free(*at);
	m->n--;
	if (i == 0) {
		m->first++;
	} else {
		memmove(at, at + 1, (m->n - i) * sizeof(*at));
	}
	if (m->n == 0) {
		free(m->chunks);
		*m = (struct messages){0};
	}
}

void messages_fini(struct messages *m)
{
	for (size_t i = 0; i < m->n; i++) {
		chunk_free(chunk_at(m, i));
	}
	free(m->chunks);
	*m = (struct messages){0};
}

/* --- reading ------------------------------------------------------------------------------ */

/* The chunk must be in memory. */
static uint32_t slot_from(const struct message_chunk *c, uint64_t id)
{
	uint32_t low = 0;
	uint32_t high = c->n;

	while (low < high) {
		uint32_t mid = low + (high - low) / 2;

		if (chunk_id(c, mid) < id) {
			low = mid + 1;
		} else {
			high = mid;
		}
	}
	return low;
}

struct message chunk_message(const struct message_chunk *c, uint32_t i)
{
	const struct message_slot *slot = chunk_slot(c, i);
	struct message m = {
		.id = c->base + slot->id, .deliveries = slot->deliveries, .len = slot->len};

	if (slot->stored) {
		memcpy(&m.stored, c->data + slot->at, sizeof m.stored);
	} else {
		m.data = c->data + slot->at;
	}
	return m;
}

/* Chunk `i` if a salvage assumes its messages; else NULL. */
static struct message_chunk *assumed_at(const struct messages *m, size_t i)
{
	return i < m->n && chunk_is_damaged(chunk_at(m, i)) && chunk_is_assumed(chunk_at(m, i))
		       ? chunk_at(m, i)
		       : NULL;
}

bool queue_message_from(const struct queue *q, uint64_t id, struct message *ret_message)
{
	const struct messages *m = &q->messages;
	size_t i = messages_chunk_from(m, id);
	const struct message_chunk *lost = assumed_at(m, i);

	if (lost != NULL) {
		return id <= lost->base && lost_message_get(lost, lost->base, ret_message);
	}
	if (i == m->n || !chunk_need(chunk_at(m, i))) {
		return false;
	}
	*ret_message = chunk_message(chunk_at(m, i), slot_from(chunk_at(m, i), id));
	return true;
}

/* The index of the chunk whose range has this id; m->n: none. */
static size_t chunk_with(const struct messages *m, uint64_t id)
{
	const size_t i = messages_chunk_from(m, id);

	return i < m->n && chunk_first_id(chunk_at(m, i)) <= id ? i : m->n;
}

/* Find a message, and bring it into memory. NULL: there is none, or it is damaged. */
static struct message_chunk *locate(
	const struct messages *m, uint64_t id, size_t *ret_at, uint32_t *ret_slot)
{
	struct message_chunk *c;

	*ret_at = chunk_with(m, id);
	c = *ret_at < m->n ? chunk_at(m, *ret_at) : NULL;
	if (c == NULL || !chunk_need(c)) {
		return NULL;
	}
	*ret_slot = slot_from(c, id);
	return chunk_id(c, *ret_slot) == id ? c : NULL;
}

/* After locate() has failed at chunk `at`: is it a lost message that a salvage assumes? */
static bool locate_lost(
	const struct messages *m, size_t at, uint64_t id, struct message *ret_message)
{
	return assumed_at(m, at) != NULL && lost_message_get(chunk_at(m, at), id, ret_message);
}

bool queue_message(const struct queue *q, uint64_t id, struct message *ret_message)
{
	size_t at;
	uint32_t i;
	const struct message_chunk *c = locate(&q->messages, id, &at, &i);

	if (c == NULL) {
		return locate_lost(&q->messages, at, id, ret_message);
	}
	*ret_message = chunk_message(c, i);
	return true;
}

static bool is_readable_at(const struct messages *m, size_t i)
{
	return i == m->n || assumed_at(m, i) != NULL || chunk_need(chunk_at(m, i));
}

bool queue_is_readable(const struct queue *q, uint64_t id)
{
	return q == NULL || is_readable_at(&q->messages, chunk_with(&q->messages, id));
}

bool queue_is_readable_from(const struct queue *q, uint64_t id)
{
	return q == NULL || is_readable_at(&q->messages, messages_chunk_from(&q->messages, id));
}

uint64_t queue_named_bytes(const struct queue *q, uint64_t id)
{
	size_t i;

	if (q == NULL || q->messages.n == 0) { /* a client has no chunks */
		return q != NULL ? q->messages.bytes / MAX(q->messages.depth, 1) : 0;
	}
	i = chunk_with(&q->messages, id);
	return i < q->messages.n ? chunk_at(&q->messages, i)->held / chunk_at(&q->messages, i)->n
				 : 0;
}

uint64_t queue_first_id(const struct queue *q)
{
	return q->messages.n > 0 ? chunk_first_id(chunk_at(&q->messages, 0)) : 0;
}

uint64_t queue_last_id(const struct queue *q)
{
	const struct messages *m = &q->messages;

	return m->n > 0 ? chunk_last_id(chunk_at(m, m->n - 1)) : q->thin_last_id;
}

bool queue_count_bulk(const struct queue *q, size_t small, uint64_t *id, uint64_t *sum)
{
	const size_t at = messages_chunk_from(&q->messages, *id + 1);
	const struct message_chunk *c;

	if (at == q->messages.n) {
		return false;
	}
	c = chunk_at(&q->messages, at);
	*id = chunk_last_id(c);
	*sum += c->held > c->n * MAX(small, sizeof(struct stored)) ? c->held : 0;
	return true;
}

bool queue_line_at(const struct queue *q, uint64_t offset, uint64_t *ret_id, size_t *ret_at)
{
	const struct messages *m = &q->messages;
	struct message_chunk *c;
	uint32_t slot = 0;
	size_t i = 0;

	while (i < m->n && chunk_at(m, i)->live + chunk_at(m, i)->n <= offset) {
		offset -= chunk_at(m, i)->live + chunk_at(m, i)->n;
		i++;
	}
	if (i == m->n) {
		return false;
	}
	c = chunk_at(m, i);
	if (!chunk_need(c)) {
		*ret_id = c->base;
		*ret_at = 0;
		return true;
	}
	while (chunk_slot(c, slot)->len < offset) {
		offset -= chunk_slot(c, slot++)->len + 1;
	}
	*ret_id = chunk_id(c, slot);
	*ret_at = (size_t)offset;
	return true;
}

/* --- growing ------------------------------------------------------------------------------ */

static struct message_chunk *chunk_new(const struct state *s, struct queue *q)
{
	struct message_chunk *c = xcalloc(1, sizeof *c);

	c->queue = q;
	c->snap_mark = s->snap_mark; /* not part of a snapshot in progress */
	return c;
}

/* Free the spare room of a chunk that gets no more messages. */
static void chunk_seal(struct message_chunk *c)
{
	if (c->first + c->n < c->cap) {
		c->cap = c->first + c->n;
		c->slots = xrealloc(c->slots, c->cap * sizeof *c->slots);
	}
	if (c->used < c->room) {
		c->room = c->used;
		c->data = xrealloc(c->data, c->room);
	}
	backlog_used(c);
}

static void chunk_push(struct message_chunk *c, const struct message *from)
{
	bool stored = is_stored(&from->stored);
	uint32_t len = held_by(from); /* at most the size of a snapshot record */

	if (c->first + c->n == c->cap) {
		c->cap = MAX(2 * c->cap, SLOTS_MIN);
		c->slots = xrealloc(c->slots, c->cap * sizeof *c->slots);
	}
	if (c->data == NULL || c->room - c->used < len) {
		c->room = MAX(c->used + len, 2 * c->room);
		c->data = xrealloc(c->data, c->room);
	}
	if (len > 0) {
		memcpy(c->data + c->used, stored ? (const void *)&from->stored : from->data, len);
	}
	if (c->n == 0) {
		c->base = from->id;
	}
	c->slots[c->first + c->n++] = (struct message_slot){.id = (uint32_t)(from->id - c->base),
		.at = c->used,
		.len = (uint32_t)from->len & INT32_MAX,
		.stored = stored,
		.deliveries = from->deliveries};
	c->used += len;
	c->held += len;
	c->live += (uint32_t)from->len;
}

/* Does the id's offset from the base fit 32 bits? That is enough for 4096 entries of the log. */
static bool chunk_reaches(const struct message_chunk *c, uint64_t id)
{
	return id - c->base <= UINT32_MAX;
}

static bool chunk_has_room(const struct message_chunk *c, const struct message *m)
{
	return c->copy == NULL && c->first + c->n < backlog_chunk_messages(c->queue->backlog) &&
	       c->used + held_by(m) <= QUEUE_CHUNK_BYTES && chunk_reaches(c, m->id);
}

static void count(struct state *s, struct queue *q, size_t len)
{
	q->messages.depth++;
	q->messages.bytes += len;
	queue_charge(s, q, (int64_t)(len + QUEUE_MESSAGE_OVERHEAD));
}

void message_append(struct state *s, struct queue *q, const struct message *from)
{
	struct messages *m = &q->messages;
	struct message_chunk *c = m->n > 0 ? chunk_at(m, m->n - 1) : NULL;

	ASSERT(c == NULL || chunk_last_id(c) < from->id);
	if (c == NULL || from->lost || !chunk_has_room(c, from)) {
		struct message_chunk *before = c;

		c = chunk_new(s, q);
		row_insert(m, m->n, c);
		if (before != NULL && before->copy == NULL) {
			chunk_seal(before);
		}
	}
	chunk_touch(s, q, c);
	if (from->lost) {
		lost_message_fill(c, from);
	} else {
		chunk_push(c, from);
	}
	backlog_used(c);
	count(s, q, from->len);
}

/* Fill an empty chunk with as many of these messages as fit, without spare room. */
static void chunk_fill(struct message_chunk *c, const struct message *list, size_t n)
{
	c->base = list[0].id;
	while (c->cap < n && chunk_reaches(c, list[c->cap].id)) {
		c->room += held_by(&list[c->cap++]);
	}
	c->slots = xcalloc(c->cap, sizeof *c->slots);
	c->data = xmalloc(c->room);
	while (c->n < c->cap) {
		chunk_push(c, &list[c->n]);
	}
}

static bool ascends(const struct message *list, size_t n)
{
	for (size_t i = 1; i < n; i++) {
		if (list[i].id <= list[i - 1].id) {
			return false;
		}
	}
	return true;
}

/* Find the place in the row for this range of ids. Returns false if it overlaps a chunk. */
static bool find_gap(const struct queue *q, uint64_t first_id, uint64_t last_id, size_t *ret_at)
{
	const struct messages *m = &q->messages;

	*ret_at = queue_last_id(q) < first_id ? m->n : messages_chunk_from(m, first_id);
	return *ret_at == m->n || chunk_first_id(chunk_at(m, *ret_at)) > last_id;
}

/* Both neighbours may have been at an end of the row so far. */
static void insert_restored(struct state *s, struct message_chunk *c, size_t at)
{
	struct messages *m = &c->queue->messages;

	row_insert(m, at, c);
	m->depth += c->n;
	m->bytes += c->live;
	queue_charge(s, c->queue, (int64_t)(c->live + c->n * (uint64_t)QUEUE_MESSAGE_OVERHEAD));
	for (size_t i = at - (at > 0); i <= at + 1 && i < m->n; i++) {
		backlog_used(chunk_at(m, i));
	}
}

bool messages_insert(struct state *s, struct queue *q, const struct message *list, size_t n)
{
	size_t at;

	if (!ascends(list, n) || !find_gap(q, list[0].id, list[n - 1].id, &at)) {
		return false;
	}
	while (n > 0) {
		struct message_chunk *c = chunk_new(s, q);

		chunk_fill(c, list, n);
		insert_restored(s, c, at++);
		list += c->n;
		n -= c->n;
	}
	return true;
}

bool messages_insert_chunk(struct state *s, struct message_chunk *c)
{
	size_t at;

	if (!find_gap(c->queue, c->base, chunk_last_id(c), &at)) {
		return false;
	}
	insert_restored(s, c, at);
	backlog_adopt(c);
	return true;
}

/* --- on disk ------------------------------------------------------------------------------ */

void chunk_unload(struct message_chunk *c)
{
	c->base = chunk_id(c, 0);
	c->first = c->cap = c->room = 0;
	c->used = c->held;
	free(TAKE(c->slots));
	free(TAKE(c->data));
}

bool chunk_reload(struct message_chunk *c, const struct message *list, size_t n)
{
	uint64_t live = 0;
	uint64_t held = 0;

	for (size_t i = 0; i < n; i++) {
		live += list[i].len;
		held += held_by(&list[i]);
	}
	if (n != c->n || live != c->live || held != c->held || list[0].id != c->base ||
		list[n - 1].id != chunk_last_id(c) || !ascends(list, n)) {
		return false;
	}
	c->n = c->live = c->held = c->used = 0;
	chunk_fill(c, list, n);
	return true;
}

struct message_chunk *chunk_split(struct message_chunk *c)
{
	struct messages *m = &c->queue->messages;
	struct message_chunk *part;
	uint32_t from = c->n;

	if (c->n == 1 || c->held < 2 * PART_BYTES) {
		return NULL;
	}
	for (uint32_t bytes = 0; from > 1 && bytes < PART_BYTES;) {
		bytes += slot_held(chunk_slot(c, --from));
	}
	part = xcalloc(1, sizeof *part);
	part->queue = c->queue;
	part->snap_mark = c->snap_mark;
	for (uint32_t i = from; i < c->n; i++) {
		const struct message one = chunk_message(c, i);

		chunk_push(part, &one);
	}
	c->n = from;
	c->live -= part->live;
	c->held -= part->held;
	row_insert(m, messages_chunk_from(m, chunk_last_id(c)) + 1, part);
	return part;
}

/* --- shrinking ---------------------------------------------------------------------------- */

/* Free the bytes of removed messages. */
static void chunk_compact(struct message_chunk *c)
{
	uint8_t *data = xmalloc(c->held);
	uint32_t used = 0;

	for (uint32_t i = 0; i < c->n; i++) {
		struct message_slot *slot = chunk_slot(c, i);

		memcpy(data + used, c->data + slot->at, slot_held(slot));
		slot->at = used;
		used += slot_held(slot);
	}
	free(c->data);
	c->data = data;
	c->used = c->room = used;
}

static void chunk_remove(struct message_chunk *c, uint32_t i)
{
	c->live -= chunk_slot(c, i)->len;
	c->held -= slot_held(chunk_slot(c, i));
	c->n--;
	if (i == 0) {
		c->first++;
	} else {
		memmove(chunk_slot(c, i), chunk_slot(c, i + 1), (c->n - i) * sizeof *c->slots);
	}
	if (c->used >= COMPACT_MIN_BYTES && c->held < c->used / 2 && c->n > 0) {
		chunk_compact(c);
	}
}

/* Join chunk `i` and the next one if the result is still small. */
static void join_with_next(struct state *s, struct queue *q, size_t i)
{
	struct messages *m = &q->messages;
	struct message_chunk *c = chunk_at(m, i);
	struct message_chunk *next = chunk_at(m, i + 1);

	if (c->n + next->n > QUEUE_CHUNK_MESSAGES / 4 ||
		c->held + next->held > QUEUE_CHUNK_BYTES / 4 ||
		!chunk_reaches(c, chunk_last_id(next)) || !chunk_need(c) || !chunk_need(next)) {
		return;
	}
	chunk_touch(s, q, c);
	chunk_touch(s, q, next);
	for (uint32_t k = 0; k < next->n; k++) {
		struct message from = chunk_message(next, k);

		chunk_push(c, &from);
	}
	row_remove(m, i + 1);
	backlog_used(c);
}

static void uncount(struct state *s, struct queue *q, uint64_t id, size_t len)
{
	retry_clear(q, id);
	label_clear(s, q, id);
	leased_clear(s, q, id);
	last_run_clear(s, q, id);
	q->messages.depth--;
	q->messages.bytes -= len;
	queue_charge(s, q, -(int64_t)(len + QUEUE_MESSAGE_OVERHEAD));
}

static bool remove_lost(struct state *s, struct queue *q, size_t at, uint64_t id)
{
	struct messages *m = &q->messages;
	struct message lost;

	if (!locate_lost(m, at, id, &lost)) {
		return false;
	}
	chunk_save(s, q, chunk_at(m, at));
	removals_doubt(s, q, chunk_last_id(chunk_at(m, at))); /* the id may be a wrong guess */
	uncount(s, q, id, lost.len);
	lost_message_remove(chunk_at(m, at), &lost);
	if (chunk_at(m, at)->n == 0) {
		row_remove(m, at);
	}
	return true;
}

bool message_remove(struct state *s, struct queue *q, uint64_t id)
{
	struct messages *m = &q->messages;
	size_t at;
	uint32_t i;
	struct message_chunk *c = locate(m, id, &at, &i);

	if (c == NULL) {
		return remove_lost(s, q, at, id);
	}
	chunk_touch(s, q, c);
	uncount(s, q, id, chunk_slot(c, i)->len);
	chunk_remove(c, i);
	if (c->n == 0) {
		row_remove(m, at);
		return true;
	}
	backlog_used(c);
	if (at > 0) { /* the first chunk will soon be empty anyway */
		join_with_next(s, q, at - 1);
	}
	return true;
}

static void remove_unread(struct state *s, struct queue *q, size_t at)
{
	struct messages *m = &q->messages;
	struct message_chunk *c = chunk_at(m, at);

	chunk_save(s, q, c);
	for (uint32_t i = 0; i < c->copy->n_noted; i++) {
		retry_clear(q, c->base + c->copy->noted[i]);
		label_clear(s, q, c->base + c->copy->noted[i]);
	}
	leased_clear_range(s, q, chunk_first_id(c), chunk_last_id(c));
	last_runs_clear_range(s, q, chunk_first_id(c), chunk_last_id(c));
	m->depth -= c->n;
	m->bytes -= c->live;
	queue_charge(s, q, -(int64_t)(c->live + c->n * (uint64_t)QUEUE_MESSAGE_OVERHEAD));
	row_remove(m, at);
}

uint64_t messages_remove_range(
	struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id)
{
	struct messages *m = &q->messages;
	const uint64_t depth = m->depth;
	struct message one;
	size_t at;

	while ((at = messages_chunk_from(m, first_id)) < m->n) {
		if (chunk_at(m, at)->slots == NULL &&
			chunk_is_within(chunk_at(m, at), first_id, last_id)) {
			remove_unread(s, q, at);
		} else if (queue_message_from(q, first_id, &one) && one.id <= last_id) {
			(void)message_remove(s, q, one.id); /* cannot fail */
		} else {
			break;
		}
	}
	return depth - m->depth;
}

bool message_count_failure(struct state *s, struct queue *q, uint64_t id, uint32_t attempt)
{
	size_t at;
	uint32_t i;
	struct message_chunk *c = locate(&q->messages, id, &at, &i);
	struct message lost;

	if (c == NULL && locate_lost(&q->messages, at, id, &lost)) {
		chunk_save(s, q, chunk_at(&q->messages, at));
		return lost_message_count_failure(chunk_at(&q->messages, at), &lost, attempt);
	}
	if (c == NULL || attempt == 0 || chunk_slot(c, i)->deliveries != attempt - 1) {
		return false;
	}
	chunk_touch(s, q, c);
	chunk_slot(c, i)->deliveries = attempt;
	return true;
}

void message_touch(struct state *s, struct queue *q, uint64_t id)
{
	struct message_chunk *c = chunk_at(&q->messages, messages_chunk_from(&q->messages, id));

	if (chunk_is_assumed(c)) {
		chunk_save(s, q, c);
	} else {
		chunk_touch(s, q, c);
	}
}
