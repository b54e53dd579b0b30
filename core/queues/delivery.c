/*
 * delivery.c - the owner's records of waiting consumers and of messages that must not be given now.
 *
 * A delivery's state decides on which list of its queue it is, and whether it is found by its
 * consumer's node and pop, by its message's id, or by both. Any change after which a message might
 * be given, or a queue's record be freed, marks the queue dirty, and the turn looks at it.
 */
#include <utlist.h>

#include "core/queues/internal.h"
#include "core/plant.h"

struct delivery *delivery_by_key(const struct node *n, uint64_t node, uint64_t pop)
{
	const struct delivery_key key = {node, pop};

	return TABLE_FIND(n->queues->by_key, key);
}

struct delivery *deliveries_of(const struct node *n, uint64_t node)
{
	const struct node_deliveries *of = TABLE_FIND(n->queues->by_node, node);

	return of != NULL ? of->list : NULL;
}

struct delivery *delivery_by_id(const struct node *n, uint64_t id)
{
	return TABLE_FIND_BYTES(hh_id, n->queues->by_id, &id, sizeof id);
}

struct owned_queue *owned_find(const struct node *n, uint64_t queue)
{
	return TABLE_FIND(n->queues->owned, queue);
}

void delivery_trace(struct node *n, const struct delivery *d, const char *what)
{
	TRACE(&n->o.raft.trace, TRACE_DEBUG, what,
		"queue=%" PRIu64 " id=%" PRIu64 " attempt=%" PRIu32 " node=%" PRIu64
		" pop=%" PRIu64,
		d->of->queue, d->id, d->attempt, d->key.node, d->key.pop);
}

void owned_mark_dirty(struct node *n, struct owned_queue *o)
{
	if (!o->dirty) {
		o->dirty = true;
		DL_APPEND2(n->queues->dirty, o, dirty_prev, dirty_next);
	}
}

void owned_check_timeout(struct node *n, struct owned_queue *o)
{
	if (o->flights != NULL) {
		heap_set(&n->queues->timeouts, &o->timeout, n->now_ms);
	}
}

struct owned_queue *owned_get(struct node *n, uint64_t queue)
{
	struct owned_queue *o = owned_find(n, queue);

	if (o == NULL) {
		o = TABLE_NEW(n->queues->owned, queue, queue);
		o->ready = sync_knows(n, queue) || NODE_PLANTED(PLANT_QUEUE_SERVE_EARLY);
		owned_mark_dirty(n, o); /* the turn frees the record if it stays empty */
	}
	return o;
}

/* --- a delivery's lists and hashes follow its state ----------------------------------------- */

static struct delivery **list_of(struct delivery *d)
{
	switch (d->state) {
	case DELIVERY_WAITS:
		return &d->of->waits;
	case DELIVERY_FLIES:
		return &d->of->flights;
	case DELIVERY_ENDED:
		return &d->of->resting;
	case DELIVERY_BACK:
		return &d->of->back;
	case DELIVERY_RESERVED:
		return &d->of->reserved;
	case DELIVERY_OVER:
		return &d->of->tombs;
	}
	UNREACHABLE();
}

static bool has_key(const struct delivery *d)
{
	return d->state == DELIVERY_WAITS || d->state == DELIVERY_FLIES ||
	       d->state == DELIVERY_OVER;
}

static bool has_id(const struct delivery *d)
{
	return d->state != DELIVERY_WAITS && d->state != DELIVERY_OVER;
}

static bool is_ahead(const struct delivery *d)
{
	return d->ahead &&
	       (d->state == DELIVERY_FLIES || (d->state == DELIVERY_WAITS && d->no_wait));
}

static void count_wait(struct node *n, struct delivery *d, int by)
{
	struct view_peer *peer = sync_peer(n, d->key.node);

	d->of->n_waits += (size_t)by;
	if (peer != NULL) {
		peer->n_waits += (size_t)by;
	}
}

static void key_add(struct node *n, struct delivery *d)
{
	struct node_deliveries *of = TABLE_GET(n->queues->by_node, node, d->key.node);

	DL_APPEND2(of->list, d, node_prev, node_next);
	HASH_ADD(hh, n->queues->by_key, key, sizeof d->key, d);
}

static void key_remove(struct node *n, struct delivery *d)
{
	struct node_deliveries *of = TABLE_FIND(n->queues->by_node, d->key.node);

	HASH_DELETE(hh, n->queues->by_key, d);
	DL_DELETE2(of->list, d, node_prev, node_next);
	if (of->list == NULL) {
		TABLE_DROP(n->queues->by_node, of);
	}
}

/* All of delivery_enter() but key_add(). */
static void enter(struct node *n, struct delivery *d)
{
	struct delivery **list = list_of(d);

	DL_APPEND(*list, d);
	if (d == d->of->flights) {
		owned_check_timeout(n, d->of);
	}
	if (has_id(d)) {
		HASH_ADD(hh_id, n->queues->by_id, id, sizeof d->id, d);
	}
	if (d->state == DELIVERY_WAITS) {
		count_wait(n, d, 1);
	}
	if (d->state == DELIVERY_BACK) {
		heap_set(&d->of->first_back, &d->back, d->id);
	}
	machine_count(n, d, 1);
	d->of->n_no_wait += d->state == DELIVERY_WAITS && d->no_wait;
	d->of->n_only_new += d->state == DELIVERY_WAITS && d->only_new;
	d->of->n_flights += d->state == DELIVERY_FLIES;
	d->of->n_ahead += is_ahead(d);
	d->of->n_ended += d->state == DELIVERY_ENDED;
}

static void leave(struct node *n, struct delivery *d)
{
	struct delivery **list = list_of(d);

	DL_DELETE(*list, d);
	/* The worker may have asked long ago. After a timeout, it may hang. */
	if (d->state == DELIVERY_FLIES && !d->ahead && !d->overdue) {
		counts_note_reader(n, d->of->queue);
	}
	if (d->state == DELIVERY_FLIES && *list == NULL) {
		heap_remove(&n->queues->timeouts, &d->of->timeout);
	}
	if (has_id(d)) {
		HASH_DELETE(hh_id, n->queues->by_id, d);
		pauses_note_return(n, d->of, d->id);
	}
	if (d->state == DELIVERY_WAITS) {
		count_wait(n, d, -1);
	}
	heap_remove(&d->of->first_back, &d->back);
	machine_count(n, d, -1);
	rate_end_offer(n, d);
	d->of->n_no_wait -= d->state == DELIVERY_WAITS && d->no_wait;
	d->of->n_only_new -= d->state == DELIVERY_WAITS && d->only_new;
	d->of->n_flights -= d->state == DELIVERY_FLIES;
	d->of->n_ahead -= is_ahead(d);
	d->of->n_ended -= d->state == DELIVERY_ENDED;
	if (d->voided) {
		DL_DELETE2(n->queues->voided, d, void_prev, void_next);
		d->voided = false;
	}
}

void delivery_enter(struct node *n, struct delivery *d)
{
	enter(n, d);
	if (has_key(d)) {
		key_add(n, d);
	}
}

void delivery_move(struct node *n, struct delivery *d, enum delivery_state to)
{
	const bool had_key = has_key(d);

	leave(n, d);
	d->state = to;
	ASSERT(had_key || !has_key(d));
	if (had_key && !has_key(d)) {
		key_remove(n, d);
	}
	enter(n, d);
}

void delivery_forget(struct node *n, struct delivery *d)
{
	owned_mark_dirty(n, d->of); /* this may be the queue's last delivery */
	leave(n, d);
	if (has_key(d)) {
		key_remove(n, d);
	}
	free(d);
}

/* Remember a returned message that lies below next_id. If next_id went back instead, each return
 * would mean a walk past all later messages in flight. */
void delivery_put_back(struct node *n, struct delivery *d)
{
	struct owned_queue *o = d->of;

	delivery_trace(n, d, "queue.back");
	if (d->id >= o->next_id) {
		delivery_forget(n, d);
		return;
	}
	owned_mark_dirty(n, o);
	delivery_move(n, d, DELIVERY_BACK);
}

/* --- waiting consumers, in order ----------------------------------------------------------- */

/* The consumer that asked first comes first. Equal times keep the order of arrival. */
static int wait_order(const struct delivery *a, const struct delivery *b)
{
	return a->asked_ms < b->asked_ms ? -1 : a->asked_ms > b->asked_ms;
}

void delivery_enqueue(struct delivery *d)
{
	struct delivery **waits = &d->of->waits;
	struct delivery *after;

	DL_DELETE(*waits, d);
	after = *waits != NULL ? (*waits)->prev : NULL; /* the last */
	while (after != NULL && wait_order(after, d) > 0) {
		if (after->key.node == d->key.node && after->key.pop < d->key.pop) {
			d->asked_ms = after->asked_ms; /* `d` asked later; its frame was faster */
			break;
		}
		after = after == *waits ? NULL : after->prev;
	}
	DL_APPEND_ELEM(*waits, after, d); /* NULL: in front of all */
}

static int number_order(const struct delivery *a, const struct delivery *b)
{
	if (a->key.node != b->key.node) {
		return a->key.node < b->key.node ? -1 : 1;
	}
	return a->key.pop < b->key.pop ? -1 : a->key.pop > b->key.pop;
}

/* The same order as delivery_enqueue() makes: pops of one node stay in the order of their numbers,
 * however long their frames took. */
void owned_sort_waits(struct owned_queue *o)
{
	struct delivery *d;

	DL_SORT(o->waits, number_order);
	DL_FOREACH (o->waits, d) {
		if (d != o->waits && d->prev->key.node == d->key.node) {
			d->asked_ms = MAX(d->asked_ms, d->prev->asked_ms);
		}
	}
	DL_SORT(o->waits, wait_order); /* stable: equal ones stay in order */
}

/* --- making and forgetting ----------------------------------------------------------------- */

void owned_forget(struct node *n, struct owned_queue *o)
{
	struct delivery **lists[] = {
		&o->waits, &o->flights, &o->resting, &o->back, &o->reserved, &o->tombs};

	for (size_t i = 0; i < sizeof lists / sizeof(*lists); i++) {
		while (*lists[i] != NULL) {
			delivery_forget(n, *lists[i]);
		}
	}
	if (o->dirty) {
		DL_DELETE2(n->queues->dirty, o, dirty_prev, dirty_next);
	}
	heap_remove(&n->queues->rates, &o->rate.due);
	TABLE_DROP(n->queues->owned, o);
}

struct delivery *delivery_new(
	struct node *n, uint64_t from, uint64_t pop, uint64_t queue, enum delivery_state state)
{
	struct delivery *d = xcalloc(1, sizeof *d);

	d->state = state;
	d->key = (struct delivery_key){from, pop};
	d->of = owned_get(n, queue);
	return d;
}

/* Another node's lists and wants do not come through the log, and may arrive after the entry that
 * ended a pop. So remember that pop: it must not be served again. */
void delivery_entomb(struct node *n, const struct delivery_key *key, uint64_t queue)
{
	struct delivery *d;

	if (key->node != n->o.raft.id) {
		d = delivery_new(n, key->node, key->pop, queue, DELIVERY_OVER);
		d->void_at = state_index(n->state);
		delivery_enter(n, d);
	}
}
