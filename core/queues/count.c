/*
 * count.c - how many messages of a queue are in flight, and how many consumers wait.
 *
 * Only the queue's owner knows. Happy path: ask the owner, and pass its answer to the caller.
 * Failures: a question is repeated on a new connection to the owner. Without an answer in
 * PATIENCE_MS, it ends with ST_TIMEOUT.
 */
#include <utlist.h>

#include "core/queues/internal.h"

#define PATIENCE_MS 1000 /* for a round trip on a busy machine; arbitrary */

/* For so long an answer is good enough for reports. */
#define FRESH_MS 10000
/* A worker that is still there has said so again by this long after `tell_ms`. */
#define REPEATED_MS (UINT64_C(2) * CORE_EXPECT_WORKER_MS)

struct core_count {
	uint64_t number;
	uint64_t queue;
	uint64_t deadline_ms;
	bool asked; /* the question was sent to the owner */
	bool over;  /* only the callback is left to be called */
	bool all_workers;
	uint64_t public_id; /* 0: the question is not about one message */
	bool tells;         /* it is no question: a worker is expected */
	uint64_t machine;   /* of that worker */
	uint64_t pause_ms;  /* of that worker, which is in `workers` then; 0: none */
	enum status status;
	struct core_queue_counts counts;
	struct core_queue_worker *workers; /* owned: those of `counts` */
	core_count_fn *done;               /* NULL: the caller does not want the answer any more */
	void *arg;
	struct core_count *prev, *next; /* queues->counts */
};

struct core_count *core_queue_count(struct core *c, uint64_t queue, core_count_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_count *count = xcalloc(1, sizeof *count);

	count->number = ++n->queues->last_count;
	count->queue = queue;
	count->deadline_ms = n->now_ms + PATIENCE_MS;
	count->done = done;
	count->arg = arg;
	DL_APPEND(n->queues->counts, count);
	return count;
}

struct core_count *core_queue_workers(
	struct core *c, uint64_t queue, core_count_fn *done, void *arg)
{
	struct core_count *count = core_queue_count(c, queue, done, arg);

	count->all_workers = true;
	return count;
}

struct core_count *core_queue_worker_of(
	struct core *c, uint64_t queue, uint64_t public_id, core_count_fn *done, void *arg)
{
	struct core_count *count = core_queue_workers(c, queue, done, arg);

	count->public_id = public_id;
	return count;
}

static struct expected_worker *expected_of(struct node *n, struct expected_key key)
{
	return TABLE_GET(n->queues->expected, key, key);
}

static void keep_expected(struct node *n, struct expected_worker *e)
{
	heap_set(&n->queues->expected_ages, &e->age, MAX(e->tell_ms, e->until_ms));
}

void core_queue_expect_worker(struct core *c, uint64_t queue, uint64_t machine)
{
	struct node *n = node_of_core(c);
	struct expected_worker *e =
		expected_of(n, (struct expected_key){queue, machine_of_worker(n, machine)});

	if (n->now_ms >= e->tell_ms) {
		struct core_count *count = core_queue_count(c, queue, NULL, NULL);

		e->tell_ms = n->now_ms + CORE_EXPECT_WORKER_MS;
		keep_expected(n, e);
		count->tells = true;
		count->machine = e->key.machine;
	}
}

void core_queues_expect_worker(struct core *c, const struct core_wanted *wanted, uint64_t machine)
{
	for (size_t i = 0; i < wanted->n; i++) {
		core_queue_expect_worker(c, wanted->queues[i], machine);
	}
}

void core_queue_note_pause(
	struct core *c, uint64_t queue, const struct core_worker *worker, uint64_t pause_ms)
{
	struct core_count *count = core_queue_count(c, queue, NULL, NULL);

	count->tells = true;
	count->machine = machine_of_worker(node_of_core(c), worker->machine);
	count->pause_ms = pause_ms;
	count->workers = xcalloc(1, sizeof *count->workers);
	count->workers->worker = *worker;
	count->workers->worker.machine = count->machine;
}

void counts_repeat_expected(struct node *n, uint64_t owner)
{
	for (const struct expected_worker *e = n->queues->expected; e != NULL; e = e->hh.next) {
		if (e->tell_ms != 0 && n->now_ms < e->tell_ms + REPEATED_MS &&
			queue_owner(n, e->key.queue) == owner) {
			Wire__QueueCounts w = WIRE__QUEUE_COUNTS__INIT;

			w.queue = e->key.queue;
			w.number = ++n->queues->last_count;
			w.expected = true;
			w.machine = e->key.machine;
			node_send_frame(n, owner, WIRE_FRAME(QUEUE_COUNTS, queue_counts, &w));
		}
	}
}

void counts_note_reader(struct node *n, uint64_t queue)
{
	struct expected_worker *e = expected_of(n, (struct expected_key){.queue = queue});

	e->until_ms = n->now_ms + MAX(n->o.worry_ms, FRESH_MS);
	keep_expected(n, e);
}

void counts_note_worker(struct node *n, uint64_t queue, uint64_t machine)
{
	if (state_queue_of_serial(n->state, queue) != NULL) {
		counts_note_reader(n, queue);
		(void)machine_seen(n, queue, machine);
	}
}

bool counts_expect_worker(const struct node *n, uint64_t queue)
{
	const struct expected_key key = {.queue = queue};
	const struct expected_worker *e = TABLE_FIND(n->queues->expected, key);

	return e != NULL && n->now_ms < e->until_ms;
}

void core_queue_count_forget(struct core *c, struct core_count *count)
{
	count->done = NULL;
}

static void over(struct core_count *count, enum status st)
{
	count->over = true;
	count->status = st;
}

const struct told_counts *counts_told(const struct node *n, uint64_t queue)
{
	return TABLE_FIND(n->queues->told, queue);
}

static void remember(struct node *n, const struct core_count *count)
{
	struct told_counts *told = TABLE_GET(n->queues->told, queue, count->queue);

	told->at_ms = n->now_ms;
	heap_set(&n->queues->told_ages, &told->age, told->at_ms);
	told->counts = count->counts;
	told->counts.workers = NULL;
	told->counts.n_workers = 0;
	told->oldest =
		count->counts.n_workers > 0 ? count->workers[0] : (struct core_queue_worker){0};
}

static void forget(struct node *n, uint64_t before_ms)
{
	struct queues *q = n->queues;
	struct heap_node *age;

	while ((age = q->expected_ages) != NULL && age->key <= before_ms) {
		heap_remove(&q->expected_ages, age);
		TABLE_DROP(q->expected, CONTAINER_OF(age, struct expected_worker, age));
	}
	while ((age = q->told_ages) != NULL && age->key <= before_ms) {
		heap_remove(&q->told_ages, age);
		TABLE_DROP(q->told, CONTAINER_OF(age, struct told_counts, age));
	}
}

static void ask(struct node *n, struct core_count *count)
{
	uint64_t owner = queue_owner(n, count->queue);
	Wire__QueueCounts w = WIRE__QUEUE_COUNTS__INIT;
	Wire__QueueWorker worker, *pausing = &worker;

	if (state_queue_of_serial(n->state, count->queue) == NULL) {
		over(count, ST_NOT_FOUND);
	} else if (owner != 0) {
		w.queue = count->queue;
		w.number = count->number;
		w.all_workers = count->all_workers;
		w.public_id = count->public_id;
		w.expected = count->tells;
		w.machine = count->machine;
		if (count->pause_ms != 0) {
			worker_pack(&count->workers->worker, pausing)->pause_ms = count->pause_ms;
			w.workers = &pausing;
			w.n_workers = 1;
		}
		count->asked = true;
		count->over = count->tells;
		node_send_frame(n, owner, WIRE_FRAME(QUEUE_COUNTS, queue_counts, &w));
	}
}

void counts_frame(struct node *n, uint64_t from, const Wire__QueueCounts *w)
{
	struct core_count *count;

	if (!w->answer && w->expected) {
		if (owner_may_give_to(n, from, w->queue)) {
			counts_note_worker(n, w->queue, machine_id(n, from, w->machine));
			if (w->n_workers > 0) {
				pauses_note(n, from, w->queue, w->workers[0]);
			}
		}
		return;
	}
	if (!w->answer) {
		workers_answer(n, from, w);
		return;
	}
	DL_SEARCH_SCALAR(n->queues->counts, count, number, w->number);
	if (count != NULL && !count->over && !count->tells) {
		count->workers = workers_read(w, &count->counts);
		if (count->public_id == 0) {
			remember(n, count);
		}
		over(count, ST_OK);
	}
}

void counts_peer_up(struct node *n, uint64_t node)
{
	struct core_count *count;

	DL_FOREACH (n->queues->counts, count) {
		count->asked = count->asked && queue_owner(n, count->queue) != node;
	}
}

void counts_turn(struct node *n)
{
	struct core_count *count;

	DL_FOREACH (n->queues->counts, count) {
		if (!count->asked && !count->over) {
			ask(n, count);
		}
	}
}

void counts_tick(struct node *n)
{
	struct core_count *count;

	pauses_forget(n, n->now_ms);
	if (n->now_ms >= FRESH_MS) {
		forget(n, n->now_ms - FRESH_MS);
	}
	DL_FOREACH (n->queues->counts, count) {
		if (!count->over && n->now_ms >= count->deadline_ms) {
			over(count, ST_TIMEOUT);
		}
	}
}

bool counts_answer(struct node *n)
{
	struct core_count *count, *next;
	bool any = false;

	DL_FOREACH_SAFE (n->queues->counts, count, next) {
		if (count->over) {
			DL_DELETE(n->queues->counts, count);
			if (count->done != NULL) {
				count->done(count->arg, count->status, &count->counts);
			}
			free(count->workers);
			free(count);
			any = true;
		}
	}
	return any;
}

void counts_shutdown(struct node *n)
{
	struct core_count *count;

	DL_FOREACH (n->queues->counts, count) {
		over(count, ST_SHUTDOWN);
	}
}

void counts_fini(struct node *n)
{
	struct core_count *count, *next;

	forget(n, UINT64_MAX);
	pauses_forget(n, UINT64_MAX);
	DL_FOREACH_SAFE (n->queues->counts, count, next) {
		free(count->workers);
		free(count);
	}
}
