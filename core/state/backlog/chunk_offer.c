/*
 * chunk_offer.c - collects the messages of a chunk that is damaged on another node.
 *
 * That node may be behind: it often finds the damage when it is about to apply an acknowledgement
 * that this node has applied already. And its chunks may begin at other messages. So each message
 * is taken from the first of these that has it:
 *
 *   1. the records that this node has retired since the other node's index, the oldest first;
 *   2. the state;
 *   3. while messages are missing, the records that were retired earlier, the newest first.
 *
 * This is a guess, which the other node verifies.
 */
#include "core/state/backlog/backlog_internal.h"

struct offer {
	const struct damage *wanted;
	struct message list[QUEUE_CHUNK_MESSAGES]; /* by id; their `data` is owned */
	size_t n;
	size_t bytes;
	enum damage_copy copy; /* the worst of the chunks that have some of the messages */
};

static bool is_complete(const struct offer *o)
{
	return o->n >= MIN(o->wanted->count, ARRAY_SIZE(o->list));
}

static void add(void *arg, const struct message *m)
{
	struct offer *o = arg;
	const size_t held = m->data != NULL ? m->len : 0;
	size_t at = o->n;

	while (at > 0 && o->list[at - 1].id > m->id) {
		at--;
	}
	if (m->id < o->wanted->first_id || m->id > o->wanted->last_id || is_complete(o) ||
		(at > 0 && o->list[at - 1].id == m->id) || o->bytes + held > CORE_MESSAGE_MAX) {
		return;
	}
	memmove(&o->list[at + 1], &o->list[at], (o->n++ - at) * sizeof *o->list);
	o->list[at] = *m;
	o->list[at].data = held > 0 ? xmemdup(m->data, held) : NULL;
	o->bytes += held;
}

static void add_retired(struct offer *o, const struct backlog *b, const struct retired_chunk *r)
{
	CLEANUP(freep) uint8_t *record = is_complete(o) ? NULL : xmalloc(r->place.len);

	if (record != NULL && chunk_place_read(&b->env, &r->place, record) == NULL) {
		chunk_record_each(record, r->place.len, add, o);
	}
}

/* A node that can repair a chunk that has all wanted messages can help the asking node, too. */
static enum damage_copy judge_damaged(const struct message_chunk *c, const struct damage *wanted)
{
	const bool has_all =
		chunk_first_id(c) <= wanted->first_id && chunk_last_id(c) >= wanted->last_id;

	if (c->copy->denied) {
		return COPY_READABLE;
	}
	return !has_all && c->copy->damage < DAMAGE_REFUSED ? COPY_REPAIRING : COPY_UNREADABLE;
}

static void add_live(struct offer *o, const struct queue *q)
{
	const struct messages *m = &q->messages;

	for (size_t i = messages_chunk_from(m, o->wanted->first_id);
		i < m->n && chunk_first_id(chunk_at(m, i)) <= o->wanted->last_id && !is_complete(o);
		i++) {
		struct message_chunk *c = chunk_at(m, i);

		if (!chunk_need(c)) {
			o->copy = MAX(o->copy, judge_damaged(c, o->wanted));
			continue;
		}
		for (uint32_t k = 0; k < c->n; k++) {
			const struct message one = chunk_message(c, k);

			add(o, &one);
		}
	}
}

static int by_index(const void *a, const void *b)
{
	const struct retired_chunk *x = a, *y = b;

	return (x->index > y->index) - (x->index < y->index);
}

/* Returns the retired records that overlap the chunk, by index. The caller frees them. */
static struct retired_chunk *find_retired(
	const struct backlog *b, const struct damage *chunk, size_t *ret_n)
{
	struct retired_chunk *found = NULL;

	*ret_n = 0;
	for (const struct backlog_file *f = b != NULL ? b->files : NULL; f != NULL;
		f = f->hh.next) {
		for (size_t i = f->n_punched; i < f->n_retired; i++) {
			const struct retired_chunk *r = &f->retired[i];

			if (r->queue == chunk->queue && r->first_id <= chunk->last_id &&
				r->last_id >= chunk->first_id) {
				found = xrealloc(found, (*ret_n + 1) * sizeof *found);
				found[(*ret_n)++] = *r;
			}
		}
	}
	if (found != NULL) {
		qsort(found, *ret_n, sizeof *found, by_index);
	}
	return found;
}

enum damage_copy damage_offer(
	struct state *s, const struct damage *chunk, uint64_t index, struct wire_buf *out)
{
	const struct queue *q = queue_of_serial(s, chunk->queue);
	struct offer o = {.wanted = chunk};
	size_t n, earlier = 0;
	CLEANUP(freep) struct retired_chunk *retired = find_retired(s->backlog, chunk, &n);

	while (earlier < n && retired[earlier].index <= index) {
		earlier++;
	}
	for (size_t i = earlier; i < n; i++) {
		add_retired(&o, s->backlog, &retired[i]);
	}
	if (q != NULL) {
		add_live(&o, q);
	}
	while (earlier > 0) {
		add_retired(&o, s->backlog, &retired[--earlier]);
	}
	if (o.n > 0 && is_complete(&o)) {
		messages_to_record(&(struct queue){.serial = chunk->queue}, o.list, o.n, out);
	}
	for (size_t i = 0; i < o.n; i++) {
		free((void *)(uintptr_t)o.list[i].data);
	}
	return o.copy;
}
