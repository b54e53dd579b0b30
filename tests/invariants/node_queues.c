/*
 * node_queues.c - asserts what always holds, between two events, of this node's part in queues.
 *
 * Above all, the owner forgets no waiting consumer: what could be given is in flight, or the queue
 * is dirty, so that the end of the turn looks at it again.
 */
#include <utlist.h>

#include "core/queues/internal.h"
#include "tests/invariants/invariants.h"

/* --- the owner's side ----------------------------------------------------------------------- */

struct census {
	size_t keys;
	size_t ids;
	size_t voided;
	size_t ahead; /* of the current queue */
};

static void check_waits(const struct node *n, const struct owned_queue *o, struct census *t)
{
	const struct delivery *d;
	size_t waits = 0;
	size_t no_wait = 0;

	DL_FOREACH (o->waits, d) {
		ASSERT(d->state == DELIVERY_WAITS);
		ASSERT(d->of == o);
		ASSERT(delivery_by_key(n, d->key.node, d->key.pop) == d);
		ASSERT(!d->no_wait || o->dirty);
		ASSERT(!o->ready || d->next == NULL || d->asked_ms <= d->next->asked_ms);
		no_wait += d->no_wait;
		t->ahead += d->ahead && d->no_wait;
		waits++;
	}
	ASSERT(waits == o->n_waits);
	ASSERT(no_wait == o->n_no_wait);
	t->keys += waits;
}

static void check_flights(const struct node *n, const struct owned_queue *o, struct census *t)
{
	const struct delivery *d;
	size_t flights = 0;

	DL_FOREACH (o->flights, d) {
		ASSERT(d->state == DELIVERY_FLIES);
		ASSERT(d->of == o);
		ASSERT(delivery_by_key(n, d->key.node, d->key.pop) == d);
		ASSERT(delivery_by_id(n, d->id) == d);
		ASSERT(d->next == NULL || d->since_ms <= d->next->since_ms);
		t->voided += d->voided;
		t->ahead += d->ahead;
		flights++;
	}
	ASSERT(flights == o->n_flights);
	t->keys += flights;
	t->ids += flights;
}

static void check_rest(const struct node *n, const struct owned_queue *o, struct census *t)
{
	const struct delivery *d;
	size_t ended = 0;

	DL_FOREACH (o->resting, d) {
		ASSERT(d->state == DELIVERY_ENDED);
		ASSERT(delivery_by_id(n, d->id) == d);
		ended += d->state == DELIVERY_ENDED;
		t->ids++;
	}
	ASSERT(ended == o->n_ended);
	DL_FOREACH (o->back, d) {
		ASSERT(d->state == DELIVERY_BACK);
		ASSERT(delivery_by_id(n, d->id) == d);
		ASSERT(d->id < o->next_id);
		ASSERT(d->back.key == d->id && o->first_back->key <= d->id);
		t->ids++;
	}
	DL_FOREACH (o->reserved, d) {
		ASSERT(d->state == DELIVERY_RESERVED);
		ASSERT(delivery_by_id(n, d->id) == d);
		ASSERT(d->id < o->next_id);
		t->ids++;
	}
	DL_FOREACH (o->tombs, d) {
		ASSERT(d->state == DELIVERY_OVER);
		ASSERT(delivery_by_key(n, d->key.node, d->key.pop) == d);
		t->keys++;
	}
}

/* A reserved message has a machine to wait for, and no consumer of such a machine waits. */
static void check_reserved(const struct node *n, const struct owned_queue *o, const struct queue *q)
{
	const struct delivery *d;
	struct message m;

	DL_FOREACH (o->reserved, d) {
		ASSERT(!queue_message(q, d->id, &m) || retries_choose(n, o, &m) == NULL);
	}
}

/* Each message below next_id has a delivery, a delay or a lease. No message is left while a
 * consumer waits, unless the queue is paused, or a timer runs for its rate. */
static void check_served(const struct node *n, const struct owned_queue *o)
{
	const struct queue *q = state_queue_of_serial(n->state, o->queue);
	struct message m = {0};

	while (q != NULL && queue_message_from(q, m.id + 1, &m) && m.id < o->next_id) {
		ASSERT(delivery_by_id(n, m.id) != NULL || queue_retry(q, m.id) != NULL ||
			queue_leased(q, m.id) != NULL);
	}
	if (o->waits != NULL && !o->dirty && o->rate.holds) {
		ASSERT(n->queues->rates == &o->rate.due || o->rate.due.prev != NULL ||
			o->rate.offers != NULL);
	} else if (q != NULL && o->waits != NULL && !o->dirty && !q->attr.paused) {
		check_reserved(n, o, q);
		ASSERT(o->back == NULL);
		ASSERT(!queue_message_from(q, o->next_id, &m));
	}
}

static void check_peer(const struct node *n, const struct view_peer *peer)
{
	const struct delivery *d;
	size_t waits = 0;

	for (d = n->queues->by_key; d != NULL; d = d->hh.next) {
		waits += d->state == DELIVERY_WAITS && d->key.node == peer->node;
	}
	ASSERT(waits == peer->n_waits);
}

static void check_by_node(const struct node *n)
{
	const struct delivery *d;
	size_t keys = 0;

	for (const struct node_deliveries *of = n->queues->by_node; of != NULL; of = of->hh.next) {
		ASSERT(of->list != NULL);
		DL_FOREACH2 (of->list, d, node_next) {
			ASSERT(delivery_by_key(n, of->node, d->key.pop) == d);
			keys++;
		}
	}
	ASSERT(keys == HASH_COUNT(n->queues->by_key));
}

/* The owner looks at a queue in time for its first timeout, and never at one without deliveries. */
/* Each message below next_new_id has failed, or is in flight. */
static void check_new_jobs(const struct node *n, const struct owned_queue *o)
{
	const struct queue *q = state_queue_of_serial(n->state, o->queue);
	struct message m = {.id = 0};

	while (q != NULL && queue_message_from(q, m.id + 1, &m) && m.id < o->next_new_id) {
		const struct delivery *d = delivery_by_id(n, m.id);

		ASSERT(m.deliveries > 0 || queue_leased(q, m.id) != NULL ||
			(d != NULL && d->state != DELIVERY_BACK));
	}
}

static void check_timeout(const struct node *n, const struct owned_queue *o)
{
	const struct queue *q = state_queue_of_serial(n->state, o->queue);
	const bool planned = o->timeout.prev != NULL || n->queues->timeouts == &o->timeout;

	ASSERT(!planned || o->flights != NULL);
	if (o->flights != NULL && o->ready && q != NULL && q->attr.timeout_ms != 0) {
		ASSERT(planned);
		ASSERT(o->timeout.key <=
			MAX(o->flights->since_ms + q->attr.timeout_ms, n->now_ms + 1));
	}
}

static void check_owner(const struct node *n)
{
	const struct queues *q = n->queues;
	const struct owned_queue *o;
	struct census t = {0};
	const struct delivery *d;
	size_t voided;

	DL_COUNT2(q->voided, d, voided, void_next);
	ASSERT(q->owned == NULL || n->lease.session != 0);
	for (o = q->owned; o != NULL; o = o->hh.next) {
		ASSERT(queue_owner(n, o->queue) == n->o.raft.id);
		ASSERT(o->dirty || !owned_is_idle(n, o));
		check_new_jobs(n, o);
		t.ahead = 0;
		check_waits(n, o, &t);
		check_flights(n, o, &t);
		ASSERT(t.ahead == o->n_ahead);
		check_rest(n, o, &t);
		check_served(n, o);
		check_timeout(n, o);
	}
	ASSERT(t.keys == HASH_COUNT(q->by_key));
	ASSERT(t.ids == HASH_CNT(hh_id, q->by_id));
	ASSERT(t.voided == voided);
	check_by_node(n);
	for (const struct view_peer *peer = q->peers; peer != NULL; peer = peer->hh.next) {
		check_peer(n, peer);
	}
}

/* --- the consumer's side -------------------------------------------------------------------- */

static void check_pop(const struct node *n, const struct core_pop *p)
{
	bool works = p->work_prev != NULL;

	ASSERT(works || p->fetch != NULL ||
		(p->state != POP_QUEUED && p->state != POP_GIVEN && p->state != POP_ENDING));
	ASSERT(p->fetch == NULL || (p->state == POP_GIVEN && p->bytes == NULL));
	ASSERT(p->state != POP_FAILING);
	ASSERT(p->wait || p->state > POP_GIVEN ||
		n->queues->pops_due_ms <= p->asked_ms + n->o.timeo_ms);
	ASSERT(p->state != POP_QUEUED || p->number == 0);
	ASSERT(p->state == POP_QUEUED || p->state >= POP_LOST || p->number != 0);
	ASSERT(p->state != POP_OVER || p->answering);
	ASSERT(n->lease.session != 0 || p->state == POP_QUEUED || p->state >= POP_LOST);
}

/* Returns how many commands with acks are under way. */
static size_t check_acks(const struct node *n)
{
	const struct queue_acks *a;
	const struct core_pop *p;
	size_t flying = 0;
	size_t due = 0;
	size_t acks = 0;

	for (a = n->queues->acks; a != NULL; a = a->hh.next) {
		ASSERT(a->pops != NULL || a->n_flying > 0);
		ASSERT(a->n_flying <= 1 || n->stopping);
		DL_FOREACH2 (a->pops, p, work_next) {
			ASSERT(p->state == POP_ENDING);
			ASSERT(p->queue == a->queue);
			acks++;
		}
		flying += a->n_flying;
		due += a->pops != NULL;
	}
	DL_FOREACH (n->queues->acks_due, a) {
		ASSERT(a->pops != NULL);
		due--;
	}
	ASSERT(due == 0);
	ASSERT(acks == n->queues->n_acks);
	return flying;
}

static void check_consumer(const struct node *n)
{
	const struct core_queue_op *op;
	const struct queue_ending *e;
	const struct count *c;
	const struct core_pop *p;
	size_t pops = 0;
	size_t failing = 0;
	size_t acking = 0;

	DL_FOREACH (n->queues->pops, p) {
		check_pop(n, p);
		pops++;
	}
	DL_FOREACH (n->queues->ops, op) {
		ASSERT(op->stored.number == 0 || op->stored.incarnation == n->lease.incarnation);
		ASSERT((op->command != NULL) == (op->state == QUEUE_OP_SUBMITTED));
	}
	DL_FOREACH (n->queues->endings, e) {
		acking += e->pops->state == POP_ENDING;
		DL_FOREACH (e->pops, p) {
			ASSERT(p->state == POP_ENDING || p->state == POP_FAILING);
			failing += p->state == POP_FAILING;
			pops++;
		}
	}
	ASSERT(pops == n->queues->n_pops);
	for (c = n->queues->failing; c != NULL; c = c->hh.next) {
		ASSERT(c->n > 0);
		failing -= c->n;
	}
	ASSERT(failing == 0);
	ASSERT(acking == check_acks(n));
}

void queues_check(const struct node *n)
{
	check_owner(n);
	check_consumer(n);
}
