/*
 * queues.c - puts a call into its queues, the table of names, the heaps and the list of its state,
 * and takes it out again.
 */
#include "fs/schedule/queues.h"

#include <utlist.h>

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"

struct dir_queue *dir_queue_find(const struct schedule *s, uint64_t dir)
{
	return TABLE_FIND(s->queues, dir);
}

struct dir_queue *dir_queue_get(struct schedule *s, uint64_t dir)
{
	return TABLE_GET(s->queues, dir, dir);
}

/* --- names ---------------------------------------------------------------------------------- */

/* As the end of struct waiting_name. */
struct name_key {
	uint64_t key[3];
	char bytes[CORE_NAME_MAX];
};

/* Returns the length of the key. */
static size_t key_of(const struct call_name *n, struct name_key *ret_key)
{
	if (call_is_private(n)) {
		*ret_key = (struct name_key){.key = {n->dir, n->file, n->inode}};
		return sizeof(ret_key->key);
	}
	ASSERT(n->name.len <= sizeof(ret_key->bytes));
	*ret_key = (struct name_key){.key = {n->dir}};
	memcpy(ret_key->bytes, n->name.bytes, n->name.len);
	return sizeof(ret_key->key) + n->name.len;
}

struct waiting_name *calls_find_name(const struct schedule *s, const struct call_name *n)
{
	struct name_key key;
	const size_t len = key_of(n, &key);

	return TABLE_FIND_BYTES(hh, s->names, &key, len);
}

static struct waiting_name *name_get(struct schedule *s, const struct call_name *n)
{
	struct name_key key;
	const size_t len = key_of(n, &key);
	struct waiting_name *w = TABLE_FIND_BYTES(hh, s->names, &key, len);
	char *own_key;

	if (w == NULL) {
		w = xcalloc(1, offsetof(struct waiting_name, key) + len + 1);
		own_key = memcpy((char *)w + offsetof(struct waiting_name, key), &key, len);
		HASH_ADD_KEYPTR(hh, s->names, own_key, len, w);
	}
	return w;
}

static void name_ref(struct schedule *s, struct scheduled *call, size_t side)
{
	struct call_name *n = &call->is.names[side];
	struct waiting_name *w = call->names[side] = name_get(s, n);

	w->n_calls++;
	w->n_changes += call_changes_names(&call->is);
	if (!call_is_private(n)) {
		n->name.bytes = w->bytes;
	}
}

static void name_unref(struct schedule *s, const struct scheduled *call, struct waiting_name *w)
{
	for (size_t i = 0; i < STEPS_; i++) {
		if (w->steps[i] == call) {
			w->steps[i] = NULL;
		}
	}
	ASSERT(w->n_calls > 0);
	w->n_changes -= call_changes_names(&call->is);
	if (--w->n_calls == 0) {
		TABLE_DROP(s->names, w);
	}
}

void calls_seal(struct scheduled *call)
{
	for (size_t i = 0; i < ARRAY_SIZE(call->names); i++) {
		if (call->names[i] != NULL) {
			memset(call->names[i]->steps, 0, sizeof(call->names[i]->steps));
		}
	}
}

/* --- calls ---------------------------------------------------------------------------------- */

void calls_move(struct schedule *s, struct scheduled *call, enum scheduled_state state)
{
	if (call->state == SCHEDULED_LISTED) {
		DL_DELETE(s->turns, call);
	} else if (call->state == SCHEDULED_IN_FLIGHT) {
		DL_DELETE(s->in_flight, call);
	} else if (call->state == SCHEDULED_HELD) {
		DL_DELETE(s->held, call);
		call->names[0]->held = NULL;
	}
	call->state = state;
	if (state == SCHEDULED_LISTED) {
		DL_APPEND(s->turns, call);
	} else if (state == SCHEDULED_IN_FLIGHT) {
		DL_APPEND(s->in_flight, call);
	} else if (state == SCHEDULED_HELD) {
		DL_APPEND(s->held, call);
		call->names[0]->held = call;
	}
}

/* The caller puts the call into its queues. */
static struct scheduled *call_new(struct schedule *s, const struct call *is, uint64_t added_ms)
{
	struct scheduled *call = xcalloc(1, sizeof(*call));

	call->is = *is;
	for (size_t i = 0; i < ARRAY_SIZE(is->names); i++) {
		if (i == call_side(is) || is->names[i].dir != 0) {
			name_ref(s, call, i);
		} else {
			ASSERT(call_is_private(&is->names[i]));
		}
	}
	heap_set(&s->by_index, &call->by_index, is->since);
	heap_set(&s->by_age, &call->age, added_ms);
	s->n_calls++;
	return call;
}

static struct queue_place *place_new(struct scheduled *call, size_t i, struct dir_queue *q)
{
	call->places[i] = (struct queue_place){.call = call, .queue = q};
	q->n_calls++;
	return &call->places[i];
}

struct scheduled *calls_append(struct schedule *s, const struct call *is, uint64_t now_ms)
{
	struct scheduled *call = call_new(s, is, now_ms);
	struct queue_place *place =
		place_new(call, 0, dir_queue_get(s, is->names[call_side(is)].dir));
	struct dir_queue *awaited = is->after_dir != 0 ? dir_queue_find(s, is->after_dir) : NULL;
	size_t n_calls; /* of its shorter queue */

	call->number = ++s->last_number;
	DL_APPEND(place->queue->places, place);
	n_calls = place->queue->n_calls;
	if (call_has_two_dirs(is)) {
		place = place_new(call, 1, dir_queue_get(s, is->names[1].dir));
		DL_APPEND(place->queue->places, place);
		n_calls = MIN(n_calls, place->queue->n_calls);
	}
	if (n_calls <= SCHEDULE_TURN) {
		calls_move(s, call, SCHEDULED_LISTED);
	}
	if (call_moves_dir(is)) {
		call->places[0].queue->awaited = call->places[1].queue->awaited = call->number;
	}
	if (awaited != NULL) {
		awaited->awaited = call->number;
	}
	calls_seal(call);
	return call;
}

struct scheduled *calls_insert(
	struct schedule *s, const struct call *is, struct queue_place *beside, bool before)
{
	struct scheduled *const other = beside->call;
	struct scheduled *call = call_new(s, is, other->age.key);
	struct queue_place *place = place_new(call, 0, beside->queue);

	ASSERT(other->state != SCHEDULED_IN_FLIGHT);
	ASSERT(!call_has_two_dirs(is));
	ASSERT(is->names[call_side(is)].dir == beside->queue->dir);
	call->number = other->number;
	if (before) {
		DL_PREPEND_ELEM(place->queue->places, beside, place);
	} else {
		DL_APPEND_ELEM(place->queue->places, beside, place);
	}
	if (other->state == SCHEDULED_LISTED) {
		call->state = SCHEDULED_LISTED;
		DL_APPEND_ELEM(s->turns, other, call);
	}
	return call;
}

/* The first waiting call of the queue behind those that have overtaken, or NULL. */
static struct queue_place *first_overtaken(const struct dir_queue *q)
{
	struct queue_place *place = q->urgent != NULL ? q->urgent->places[0].next : q->places;

	return place != NULL && place->call->state == SCHEDULED_IN_FLIGHT ? place->next : place;
}

void calls_overtake(struct schedule *s, const struct call *is, uint64_t now_ms)
{
	struct dir_queue *q = dir_queue_get(s, is->names[0].dir);
	struct queue_place *first = first_overtaken(q);

	if (first == NULL) {
		q->urgent = calls_append(s, is, now_ms);
	} else if (calls_find_name(s, &is->names[0]) == NULL &&
		   now_ms < first->call->age.key + SCHEDULE_MERGE_MS) {
		q->urgent = calls_insert(s, is, first, true);
		heap_set(&s->by_age, &q->urgent->age, now_ms);
	} else {
		(void)calls_append(s, is, now_ms); /* the schedule owns it */
	}
}

void calls_hold(struct schedule *s, const struct call *is, uint64_t now_ms)
{
	struct scheduled *call = call_new(s, is, now_ms);

	ASSERT(call->names[0] != NULL);
	call->number = ++s->last_number;
	calls_move(s, call, SCHEDULED_HELD);
}

static void place_free(struct schedule *s, struct queue_place *place)
{
	struct dir_queue *q = place->queue;

	DL_DELETE(q->places, place);
	q->n_calls--;
	if (q->comparison == place->call) {
		q->comparison = NULL;
	}
	if (q->urgent == place->call) {
		q->urgent = NULL;
	}
	if (q->places != NULL && q->places->call->state == SCHEDULED_QUEUED) {
		calls_move(s, q->places->call, SCHEDULED_LISTED);
	}
}

void calls_remove(struct schedule *s, struct scheduled *call)
{
	calls_move(s, call, SCHEDULED_QUEUED);
	for (size_t i = 0; i < ARRAY_SIZE(call->places); i++) {
		if (call->places[i].queue != NULL) {
			place_free(s, &call->places[i]);
		}
		if (call->names[i] != NULL) {
			name_unref(s, call, call->names[i]);
		}
	}
	heap_remove(&s->by_index, &call->by_index);
	heap_remove(&s->by_age, &call->age);
	s->n_calls--;
	free(call);
}

bool schedule_prune(struct schedule *s, uint64_t now_ms)
{
	struct dir_queue *q, *next;

	HASH_ITER (hh, s->queues, q, next) {
		if (q->n_calls == 0 && q->paid_ms <= now_ms) {
			TABLE_DROP(s->queues, q);
		}
	}
	return s->queues != NULL;
}

void schedule_fini(struct schedule *s)
{
	while (s->by_age != NULL) {
		calls_remove(s, CONTAINER_OF(s->by_age, struct scheduled, age));
	}
	ASSERT(s->names == NULL);
	TABLE_FREE(s->queues);
}
