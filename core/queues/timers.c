/*
 * timers.c - the owner of a queue ends the delays of its messages.
 *
 * The owner keeps a binary heap for each of its queues with delays, and a heap of these queues, so
 * a tick looks only at timers that are due. When a timer is due, a command ends the delay on all
 * nodes (state/queues/delay.c). The owner of NAME also owns NAME@delayed.
 *
 * The cluster's clock counts. A delay that begins while this node is the owner runs from when this
 * node applies it. For a new owner, and after a jump of that clock, a delay runs from the time in
 * its command.
 *
 * A command is lost only with its session, and then the timers are made again from the state. A
 * timer whose message has gone stays until it is due, or until the heap would have to grow.
 */
#include "core/queues/internal.h"
#include "core/plant.h"

#define DAMAGED_MS 1000 /* until a damaged message is tried again; arbitrary */

struct timer {
	uint64_t due_unix_ms;
	uint64_t id;
	uint32_t attempt;
};

struct queue_timers {
	uint64_t queue;
	struct timer *heap; /* owned; the earliest is first */
	size_t n;
	size_t cap;
	uint64_t number;            /* queues that are due in one tick come in this order */
	struct heap_node next_look; /* queues->timers_due */
	UT_hash_handle hh;          /* queues->timers */
};

/* --- the heap ------------------------------------------------------------------------------- */

static bool is_before(const struct timer *a, const struct timer *b)
{
	return a->due_unix_ms != b->due_unix_ms ? a->due_unix_ms < b->due_unix_ms : a->id < b->id;
}

/* The heap has room. */
static void heap_add(struct queue_timers *t, struct timer timer)
{
	size_t at = t->n++;

	for (; at > 0 && is_before(&timer, &t->heap[(at - 1) / 2]); at = (at - 1) / 2) {
		t->heap[at] = t->heap[(at - 1) / 2];
	}
	t->heap[at] = timer;
}

static struct timer heap_take(struct queue_timers *t)
{
	const struct timer first = t->heap[0];
	const struct timer last = t->heap[--t->n];
	size_t at = 0;

	for (size_t child = 1; child < t->n; at = child, child = 2 * at + 1) {
		child += child + 1 < t->n && is_before(&t->heap[child + 1], &t->heap[child]);
		if (!is_before(&t->heap[child], &last)) {
			break;
		}
		t->heap[at] = t->heap[child];
	}
	t->heap[at] = last;
	return first;
}

static bool is_wanted(const struct queue *q, const struct timer *timer)
{
	const struct retry *r = queue_retry(q, timer->id);

	return r != NULL && r->attempt == timer->attempt;
}

/* Drop the timers of messages that have gone if they are the majority; otherwise grow. */
static void make_room(struct queue_timers *t, const struct queue *q)
{
	const size_t n = t->n;

	if (n <= 2 * (size_t)HASH_COUNT(q->retries)) {
		t->cap = MAX(2 * t->cap, 16);
		t->heap = xrealloc(t->heap, t->cap * sizeof *t->heap);
		return;
	}
	t->n = 0;
	for (size_t i = 0; i < n; i++) {
		if (is_wanted(q, &t->heap[i])) {
			heap_add(t, t->heap[i]);
		}
	}
}

/* --- the timers of a queue ------------------------------------------------------------------ */

static void look_soon(struct node *n, struct queue_timers *t)
{
	heap_set(&n->queues->timers_due, &t->next_look, 0);
}

static struct queue_timers *timers_new(struct node *n, uint64_t queue)
{
	struct queue_timers *t = TABLE_NEW(n->queues->timers, queue, queue);

	t->number = ++n->queues->last_timers;
	look_soon(n, t);
	return t;
}

static void timers_free(struct node *n, struct queue_timers *t)
{
	HASH_DEL(n->queues->timers, t);
	heap_remove(&n->queues->timers_due, &t->next_look);
	free(t->heap);
	free(t);
}

static bool is_ours(const struct node *n, const struct queue *q)
{
	return queue_owner(n, q->of != NULL ? q->of->serial : q->serial) == n->o.raft.id;
}

static void start(const struct node *n, struct queue_timers *t, const struct queue *q,
	const struct retry *r, uint64_t left_ms)
{
	if (t->n == t->cap) {
		make_room(t, q);
	}
	heap_add(
		t, (struct timer){.due_unix_ms = n->unix_ms + MIN(left_ms, UINT64_MAX - n->unix_ms),
			   .id = r->id,
			   .attempt = r->attempt});
}

static uint64_t left_of(const struct node *n, const struct retry *r)
{
	return retry_left_ms(
		r, r->failed_unix_ms != 0 ? log_time_steady(cluster_clock_now(n)) : n->unix_ms);
}

void timers_event(struct node *n, const struct queue_event *e)
{
	const struct queue *q = e->queue;
	const uint64_t count = e->kind == QUEUE_FAILED ? 1 : e->n; /* 0: no delay can begin */
	struct queue_timers *t = TABLE_FIND(n->queues->timers, q->serial);

	if (t != NULL) {
		look_soon(n, t); /* its last delay may have gone */
	}
	if (q->retries == NULL || count == 0 || queue_retry(q, e->id) == NULL) {
		return;
	}
	if (t == NULL && (!n->queues->timers_known || !is_ours(n, q))) {
		return;
	}
	t = t != NULL ? t : timers_new(n, q->serial);
	for (uint64_t i = 0; i < count; i++) {
		const struct retry *r = queue_retry(q, e->id + i);

		start(n, t, q, r, r->failed_unix_ms != 0 ? r->delay_ms : left_of(n, r));
	}
}

/* Make the timers of the queues that this node has come to own. */
static void adopt(struct node *n)
{
	for (const struct queue *q = state_queues(n->state); q != NULL; q = q->next) {
		struct queue_timers *t;

		if (q->retries == NULL || !is_ours(n, q) ||
			TABLE_FIND(n->queues->timers, q->serial) != NULL ||
			NODE_PLANTED(PLANT_QUEUE_DUE_NEVER)) {
			continue;
		}
		t = timers_new(n, q->serial);
		for (const struct retry *r = q->retries; r != NULL; r = r->hh.next) {
			start(n, t, q, r, NODE_PLANTED(PLANT_QUEUE_DUE_EARLY) ? 0 : left_of(n, r));
		}
	}
	n->queues->timers_known = true;
}

/* The clock shows whole milliseconds, so a timer is due only after its last one. */
static bool has_due(const struct node *n, const struct queue_timers *t)
{
	return t->n > 0 && t->heap[0].due_unix_ms < n->unix_ms;
}

/* A message that is damaged here may be lost, and then no node could apply the command. */
static void submit_due(struct node *n, struct queue_timers *t, const struct queue *q)
{
	uint64_t ids[CORE_MOVE_MAX];
	uint32_t attempts[CORE_MOVE_MAX];
	Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;
	uint64_t named = 0;

	w.queue = t->queue;
	w.due = ids;
	w.due_attempts = attempts;
	for (size_t i = 0; has_due(n, t) && i < CORE_MOVE_MAX && named < QUEUE_NAMED_BYTES; i++) {
		struct timer timer = heap_take(t);

		named += queue_named_bytes(q, timer.id);
		if (queue_is_readable(q, timer.id)) {
			ids[w.n_due++] = timer.id;
			attempts[w.n_due_attempts++] = timer.attempt;
		} else {
			timer.due_unix_ms = n->unix_ms + DAMAGED_MS;
			heap_add(t, timer);
		}
	}
	if (w.n_due == 0) {
		return;
	}
	(void)submit_command(n, WIRE_COMMAND(QUEUE_ACK, queue_ack, &w),
		NULL); /* the result comes as events, as on all nodes */
}

static void look_at(struct node *n, struct queue_timers *t)
{
	const struct queue *q = state_queue_of_serial(n->state, t->queue);

	if (q == NULL || q->retries == NULL) {
		timers_free(n, t);
		return;
	}
	if (has_due(n, t)) {
		submit_due(n, t, q);
	}
	if (t->n > 0) {
		heap_set(&n->queues->timers_due, &t->next_look, t->heap[0].due_unix_ms);
	}
}

void timers_tick(struct node *n)
{
	struct heap_node *first, *due = NULL;

	if (!node_lives(n) || n->stopping || !cluster_clock_is_known(n)) {
		return;
	}
	if (n->queues->timers_jumps != n->clock.jumps) {
		n->queues->timers_jumps = n->clock.jumps;
		timers_forget_all(n);
	}
	if (!n->queues->timers_known) {
		adopt(n);
	}
	while ((first = n->queues->timers_due) != NULL && first->key < n->unix_ms) {
		heap_remove(&n->queues->timers_due, first);
		heap_set(&due, first, CONTAINER_OF(first, struct queue_timers, next_look)->number);
	}
	while ((first = due) != NULL) {
		heap_remove(&due, first);
		look_at(n, CONTAINER_OF(first, struct queue_timers, next_look));
	}
}

void timers_view_changed(struct node *n)
{
	struct queue_timers *t, *next;

	HASH_ITER (hh, n->queues->timers, t, next) {
		const struct queue *q = state_queue_of_serial(n->state, t->queue);

		if (q == NULL || !is_ours(n, q)) {
			timers_free(n, t);
		}
	}
	n->queues->timers_known = false;
}

void timers_forget_all(struct node *n)
{
	struct queue_timers *t, *next;

	HASH_ITER (hh, n->queues->timers, t, next) {
		timers_free(n, t);
	}
	n->queues->timers_known = false;
}
