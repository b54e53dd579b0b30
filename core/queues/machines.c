/*
 * machines.c - the owner of a queue notes which machines have workers on it, for retries.c.
 *
 * A machine has workers while one of them waits for a message or has one in flight, and for
 * BETWEEN_MS after that. A worker that does neither says every second that it is still there:
 * core_queue_expect_worker(). The records are in no log. A worker with a job under a lease belongs
 * to no node, so the owner finds it in the state.
 */
#include <utlist.h>
#include <xxhash.h>

#include "include/coordfs/guess.h"
#include "core/queues/internal.h"

/* Covers the time between two jobs, or between two such notices; arbitrary. */
#define BETWEEN_MS 5000u

struct queue_machines {
	uint64_t queue;
	struct queue_machine *by_id; /* uthash; owned; never empty */
	UT_hash_handle hh;           /* queues->machines */
};

static bool is_named(const struct node *n, uint64_t machine)
{
	return machine != 0 && members_lacking(n, WIRE_FORMAT_MACHINES) == 0;
}

uint64_t machine_id(const struct node *n, uint64_t node, uint64_t machine)
{
	return is_named(n, machine) ? machine : node;
}

/* A client gets a new number with each start, so it is known by its host name. The boot tells
 * clones with one name apart. */
uint64_t machine_of_worker(const struct node *n, uint64_t machine)
{
	if (machine == 0 && n->o.client && n->o.host[0] != '\0') {
		return XXH3_64bits_withSeed(n->o.host, strlen(n->o.host), n->o.boot);
	}
	return machine;
}

void machine_blame(const struct node *n, const struct core_worker *worker, Wire__Command *command)
{
	if (command->queue_fail->avoid && is_named(n, worker->machine)) {
		command->format = WIRE_FORMAT_MACHINES;
		command->queue_fail->machine = worker->machine;
	}
}

struct queue_machine *machines_of(const struct node *n, uint64_t queue)
{
	const struct queue_machines *all = TABLE_FIND(n->queues->machines, queue);

	return all != NULL ? all->by_id : NULL;
}

static void note_seen(struct node *n, struct queue_machine *m, int more_deliveries)
{
	if (m->n_deliveries == 0) {
		DL_DELETE(n->queues->absent, m);
	}
	m->n_deliveries += (size_t)more_deliveries;
	m->seen_ms = n->now_ms;
	if (m->n_deliveries == 0) {
		DL_APPEND(n->queues->absent, m);
	}
}

struct queue_machine *machine_seen(struct node *n, uint64_t queue, uint64_t id)
{
	struct queue_machines *all = TABLE_GET(n->queues->machines, queue, queue);
	struct queue_machine *m = TABLE_FIND(all->by_id, id);

	if (m == NULL) {
		m = TABLE_NEW(all->by_id, id, id);
		m->of = all;
		DL_APPEND(n->queues->absent, m);
	}
	note_seen(n, m, 0);
	return m;
}

void machine_count(struct node *n, struct delivery *d, int by)
{
	if (d->state != DELIVERY_WAITS && d->state != DELIVERY_FLIES) {
		return;
	}
	if (d->machine == NULL) {
		d->machine = machine_seen(
			n, d->of->queue, machine_id(n, d->key.node, d->worker.machine));
	}
	note_seen(n, d->machine, by);
}

static void note_if_owned(struct node *n, uint64_t queue, const struct leased_message *m)
{
	if (queue_owner(n, queue) == n->o.raft.id) {
		counts_note_worker(n, queue, machine_id(n, m->node, m->worker.machine));
	}
}

void machines_note_leased(struct node *n)
{
	uint64_t noted = 0; /* the messages that one entry has taken have one worker */

	n->queues->note_leased_ms = n->now_ms + CORE_EXPECT_WORKER_MS;
	for (const struct leased_message *m = state_all_leased(n->state); m != NULL;
		m = m->hh_public.next) {
		if (m->index == noted || state_lease(n->state, m->lease) == NULL) {
			continue;
		}
		noted = m->index;
		if (m->wanted.n == 0) {
			note_if_owned(n, m->queue->serial, m);
		}
		for (size_t i = 0; i < m->wanted.n; i++) {
			note_if_owned(n, m->wanted.queues[i], m);
		}
	}
}

void machines_forget(struct node *n, uint64_t now_ms)
{
	struct queue_machine *m;

	while ((m = n->queues->absent) != NULL && m->seen_ms + BETWEEN_MS <= now_ms) {
		struct queue_machines *all = m->of;
		struct owned_queue *o = owned_find(n, all->queue);

		if (o != NULL && o->reserved != NULL) {
			guess_count_in(n->o.guesses, GUESS_WORKERS_ARE_GONE);
		}
		if (o != NULL) {
			retries_release(n, o); /* they may have waited for this machine */
		}
		DL_DELETE(n->queues->absent, m);
		TABLE_DROP(all->by_id, m);
		if (all->by_id == NULL) {
			TABLE_DROP(n->queues->machines, all);
		}
	}
}
