/*
 * queue_table.c - all queues, by name and by serial.
 */
#include "core/state/internal.h"

#include "core/state/queues/finished.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"

bool queue_name_is_valid(const void *name, size_t len)
{
	const size_t dead_len = sizeof CORE_QUEUE_DEAD - 1;
	const char *at = len > 0 ? memchr(name, '@', len) : NULL;
	size_t base = at != NULL ? (size_t)(at - (const char *)name) : len;

	if (base == 0 || base > CORE_NAME_MAX || memchr(name, '/', len) != NULL ||
		memchr(name, '\0', len) != NULL) {
		return false;
	}
	if (base <= 2 && memcmp(name, "..", base) == 0) {
		return false;
	}
	return at == NULL || (len - base == dead_len && memcmp(at, CORE_QUEUE_DEAD, dead_len) == 0);
}

bool queue_is_dead_letters(const struct queue *q)
{
	return q->of == NULL && memchr(q->name, '@', q->name_len) != NULL;
}

struct queue *queue_find(const struct state *s, const void *name, size_t name_len)
{
	return TABLE_FIND_BYTES(hh, s->queues_by_name, name, name_len);
}

struct queue *queue_of_serial(const struct state *s, uint64_t serial)
{
	return TABLE_FIND_BYTES(hh_serial, s->queues_by_serial, &serial, sizeof serial);
}

/* tally_name_fn */
static struct core_name name_in_tally(const struct tally *t)
{
	const struct queue *q = (const void *)((const char *)t - offsetof(struct queue, tally));

	return (struct core_name){q->name, q->name_len};
}

void queue_charge(struct state *s, struct queue *q, int64_t bytes)
{
	s->store_bytes += (uint64_t)bytes;
	tally_add(&q->tally, bytes);
}

uint64_t queue_bytes_under(const struct state *s, struct core_name prefix)
{
	return tally_under(s->queue_names, prefix, name_in_tally);
}

static void take_name(struct state *s, struct queue *q, const void *name, size_t name_len)
{
	q->name = xmalloc(name_len + 1);
	memcpy(q->name, name, name_len);
	q->name[name_len] = '\0';
	q->name_len = (uint16_t)name_len;
	HASH_ADD_KEYPTR(hh, s->queues_by_name, q->name, (unsigned)name_len, q);
	tally_insert(&s->queue_names, &q->tally, name_in_tally);
}

struct queue *queue_new(struct state *s, const void *name, size_t name_len, uint64_t serial,
	const struct core_queue_attr *attr)
{
	struct queue *q = xcalloc(1, sizeof *q);

	q->serial = serial;
	q->attr = *attr;
	q->backlog = s->backlog;
	q->changed_unix_ms = s->unix_ms;
	failing_begin_wait(&q->failing, s->unix_ms); /* for the jobs in a snapshot */
	q->snap_mark = s->snap_mark;                 /* not part of a snapshot in progress */
	q->thin_mark = s->thin_mark;
	take_name(s, q, name, name_len);
	HASH_ADD(hh_serial, s->queues_by_serial, serial, sizeof q->serial, q);
	DL_APPEND(s->queues, q);
	s->n_queues++;
	q->share = share_charge(s, SHARE_QUEUES);
	DL_APPEND2(q->share->queues, q, share_prev, share_next);
	return q;
}

void queue_set_name(struct state *s, struct queue *q, const void *name, size_t name_len)
{
	HASH_DELETE(hh, s->queues_by_name, q);
	tally_remove(&s->queue_names, &q->tally);
	free(q->name);
	take_name(s, q, name, name_len);
}

static void queue_free(struct state *s, struct queue *q)
{
	finished_discard(s, q);
	messages_fini(&q->messages);
	retries_fini(q);
	labels_fini(q);
	TABLE_FREE(q->leased);
	last_runs_fini(q);
	free(q->removals.ranges);
	free(q->return_reason);
	free(q->name);
	free(q);
}

void queue_remove(struct state *s, struct queue *q)
{
	struct queue_cursor *cursor = s->snap != NULL ? &s->snap->queues : NULL;
	bool of_snapshot = cursor != NULL && q->serial <= cursor->created;

	queue_touch(s, q);
	leased_clear_range(s, q, 0, UINT64_MAX);
	last_runs_clear_range(s, q, 0, UINT64_MAX);
	heap_remove(&s->finished_due, &q->finished.due);
	if (s->thin_snap != NULL && s->thin_snap->queues.at == q) {
		s->thin_snap->queues.at = q->next;
	}
	if (s->digest_cursor.queue == q) {
		s->digest_cursor.queue = q->next;
		s->digest_cursor.job = 0;
	}
	s->store_bytes -= q->tally.own;
	s->finished_bytes -= q->finished.bytes;
	tally_remove(&s->queue_names, &q->tally);
	if (q->of != NULL) {
		q->of->delayed = NULL;
		s->n_delay_queues--;
	}
	if (cursor != NULL && cursor->at == q) {
		cursor->at = q->next;
		cursor->from = 0;
	}
	HASH_DELETE(hh, s->queues_by_name, q);
	HASH_DELETE(hh_serial, s->queues_by_serial, q);
	DL_DELETE(s->queues, q);
	s->n_queues--;
	DL_DELETE2(q->share->queues, q, share_prev, share_next);
	share_add(s, TAKE(q->share), SHARE_QUEUES, -1);
	if (of_snapshot) {
		DL_APPEND(s->removed_queues, q); /* the snapshot still has to write it */
	} else {
		queue_free(s, q);
	}
}

void queue_table_forget_removed(struct state *s)
{
	struct queue *q, *next;

	DL_FOREACH_SAFE (s->removed_queues, q, next) {
		DL_DELETE(s->removed_queues, q);
		queue_free(s, q);
	}
}

void queue_table_fini(struct state *s)
{
	struct queue *q, *next;

	queue_table_forget_removed(s);
	HASH_CLEAR(hh_public, s->leased);
	TABLE_FREE(s->leased_accounts);
	HASH_CLEAR(hh, s->queues_by_name);
	HASH_CLEAR(hh_serial, s->queues_by_serial);
	DL_FOREACH_SAFE (s->queues, q, next) {
		queue_free(s, q);
	}
	s->queues = NULL;
}

const struct queue *state_queue(const struct state *s, const void *name, size_t name_len)
{
	return name_len <= QUEUE_NAME_MAX ? queue_find(s, name, name_len) : NULL;
}

const struct queue *state_queue_of_serial(const struct state *s, uint64_t serial)
{
	return queue_of_serial(s, serial);
}

const struct queue *state_queues(const struct state *s)
{
	return s->queues;
}

size_t state_n_queues(const struct state *s)
{
	return s->n_queues;
}

size_t state_n_listed_queues(const struct state *s)
{
	return s->n_queues - s->n_delay_queues;
}

uint64_t state_queues_created(const struct state *s)
{
	return s->queues_created;
}

uint64_t state_store_bytes(const struct state *s)
{
	return s->store_bytes + s->value_bytes;
}

uint64_t state_pinned_bytes(const struct state *s)
{
	if (s->format < WIRE_FORMAT_SHED && !s->thin) { /* until then, a server tells clients 0 */
		return state_store_bytes(s);
	}
	return state_store_bytes(s) - MIN(s->finished_bytes, s->store_bytes);
}
