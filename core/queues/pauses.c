/*
 * pauses.c - the owner of a queue lists the workers that pause after failures, and finds jobs for
 * them that have never failed. ctl/queues/pause.h has the worker's side.
 *
 * Such a job passes the retries, which stay where they are, so it does not move `next_id`. The
 * search has a cursor of its own, which goes back when a job returns without a failure.
 *
 * A worker repeats the notice of its pause every second. The records are in no log.
 */
#include <utlist.h>
#include <xxhash.h>

#include "core/queues/internal.h"
#include "core/state/queues/pause_rules.h"

#define SILENT_MS (UINT64_C(3) * CORE_EXPECT_WORKER_MS) /* after which a worker has gone */
#define PAUSES_MAX 65536u                               /* on one owner; arbitrary */

/* --- new jobs ------------------------------------------------------------------------------- */

bool pauses_are_passed(const struct node *n, const struct queue *q)
{
	return pauses_allow_new_jobs(q->attr.max_deliveries) && !queue_is_dead_letters(q) &&
	       members_lacking(n, WIRE_FORMAT_ONLY_NEW) == 0;
}

static bool is_another_machine_busy(
	const struct node *n, const struct queue *q, const struct delivery *asks)
{
	for (const struct delivery *d = asks->of->flights; d != NULL; d = d->next) {
		if (d->machine != asks->machine) {
			return true;
		}
	}
	for (const struct leased_message *m = q->leased; m != NULL; m = m->hh.next) {
		if (machine_id(n, m->node, m->worker.machine) != asks->machine->id) {
			return true;
		}
	}
	return false;
}

static bool is_new_and_free(const struct node *n, const struct queue *q, const struct message *m)
{
	const struct delivery *d = delivery_by_id(n, m->id);

	return m->deliveries == 0 && (d == NULL || d->state == DELIVERY_BACK) &&
	       queue_leased(q, m->id) == NULL;
}

bool pauses_find_job(const struct node *n, const struct delivery *d, struct message *ret_message)
{
	struct owned_queue *o = d->of;
	const struct queue *q = state_queue_of_serial(n->state, o->queue);

	if (q == NULL || !o->ready || !pauses_are_passed(n, q) ||
		pauses_leave_to_others(
			is_another_machine_busy(n, q, d), q->failing.done_unix_ms, n->unix_ms)) {
		return false;
	}
	while (queue_message_from(q, o->next_new_id, ret_message)) {
		if (is_new_and_free(n, q, ret_message)) {
			return true;
		}
		o->next_new_id = ret_message->id + 1;
	}
	return false;
}

void pauses_note_return(const struct node *n, struct owned_queue *o, uint64_t id)
{
	const struct queue *q =
		id < o->next_new_id ? state_queue_of_serial(n->state, o->queue) : NULL;
	struct message m;

	if (q != NULL &&
		(queue_message(q, id, &m) ? m.deliveries == 0 : !queue_is_readable(q, id))) {
		o->next_new_id = id;
	}
}

/* --- the list of workers -------------------------------------------------------------------- */

struct worker_pause {
	uint64_t key; /* key_of() */
	struct core_worker worker;
	uint64_t node;
	uint64_t since_ms, seen_ms, until_ms;
	struct queue_pauses *of;
	struct worker_pause *prev, *next; /* queues->pauses_by_age */
	UT_hash_handle hh;                /* queue_pauses->by_key */
};

struct queue_pauses {
	uint64_t queue;
	struct worker_pause *by_key; /* uthash; owned; never empty */
	UT_hash_handle hh;           /* queues->pauses */
};

/* The node is left out, since a proxy passes each request of a worker to another one. */
static uint64_t key_of(const struct core_worker *w)
{
	return XXH3_64bits_withSeed(
		w->host, strlen(w->host), XXH3_64bits_withSeed(w->pod, strlen(w->pod), w->pid));
}

void pauses_note(struct node *n, uint64_t from, uint64_t queue, const Wire__QueueWorker *w)
{
	struct core_worker worker = {0};
	struct queue_pauses *all = TABLE_FIND(n->queues->pauses, queue);
	struct worker_pause *p;
	uint64_t key;

	worker_unpack(w, &worker);
	worker_add_host(n, from, &worker);
	key = key_of(&worker);
	p = all != NULL ? TABLE_FIND(all->by_key, key) : NULL;
	if (p != NULL) {
		DL_DELETE(n->queues->pauses_by_age, p);
	} else if (n->queues->n_pauses < PAUSES_MAX &&
		   state_queue_of_serial(n->state, queue) != NULL) {
		all = TABLE_GET(n->queues->pauses, queue, queue);
		p = TABLE_NEW(all->by_key, key, key);
		p->of = all;
		p->since_ms = n->now_ms;
		n->queues->n_pauses++;
	} else {
		return;
	}
	p->worker = worker;
	p->node = from;
	p->seen_ms = n->now_ms;
	p->until_ms = n->now_ms + MIN(w->pause_ms, UINT64_MAX - n->now_ms);
	DL_APPEND(n->queues->pauses_by_age, p);
}

static bool is_among(const struct worker_pause *p, const struct core_queue_worker *list, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (list[i].worker.pid == p->worker.pid && key_of(&list[i].worker) == p->key) {
			return true;
		}
	}
	return false;
}

void pauses_list(const struct node *n, uint64_t queue, struct core_queue_worker *workers,
	size_t most, struct core_queue_counts *counts)
{
	const struct queue_pauses *all = TABLE_FIND(n->queues->pauses, queue);
	const size_t n_active = counts->n_workers;

	for (const struct worker_pause *p = all != NULL ? all->by_key : NULL; p != NULL;
		p = p->hh.next) {
		if (p->until_ms <= n->now_ms || is_among(p, workers, n_active)) {
			continue;
		}
		counts->pausing++;
		if (counts->n_workers < most) {
			workers[counts->n_workers++] =
				(struct core_queue_worker){.worker = p->worker,
					.node = p->node,
					.age_ms = n->now_ms - p->since_ms,
					.pause_ms = p->until_ms - n->now_ms};
		}
	}
}

void pauses_forget(struct node *n, uint64_t now_ms)
{
	struct worker_pause *p;

	while ((p = n->queues->pauses_by_age) != NULL && p->seen_ms + SILENT_MS <= now_ms) {
		struct queue_pauses *all = p->of;

		DL_DELETE(n->queues->pauses_by_age, p);
		TABLE_DROP(all->by_key, p);
		n->queues->n_pauses--;
		if (all->by_key == NULL) {
			TABLE_DROP(n->queues->pauses, all);
		}
	}
}
