/*
 * pop_given.c - receives the message that an owner gives to a pop, and fetches its bytes.
 *
 * Bytes in the store are fetched before the front-end is notified of the message. If that takes
 * longer than `timeo`, or than half the queue's timeout, after which the owner would end the
 * delivery as failed, the message is returned. The pop asks again, behind all consumers that wait
 * by then: another node may reach the store. If the store says that it does not have the bytes, the
 * message goes to the dead letters at once. There it is noticed, and can be read if the store finds
 * the bytes again.
 */
#include <utlist.h>

#include "core/queues/pop.h"
#include "core/store/store.h"
#include "core/plant.h"

/* How long to wait before a dead letter whose bytes are missing is given again; arbitrary. */
#define MISSING_MS 1000

/* The store does not have the message's bytes. Another pop, without a front-end, takes over the
 * delivery and fails, and this one asks again. If a consumer has acknowledged the message, which
 * this node may not have applied yet, the failure is void. */
static void undeliverable(struct node *n, struct core_pop *p)
{
	struct core_pop *had = xcalloc(1, sizeof *had);

	had->node = n;
	had->queue = p->queue;
	had->id = p->id;
	had->attempt = p->attempt;
	had->given_ms = p->given_ms;
	had->wait = true;
	had->missing = true;
	had->buried = true;
	had->number = p->number;
	pop_unnumber(n, p);
	HASH_ADD(hh, n->queues->pops_by_number, number, sizeof had->number, had);
	n->queues->n_pops++;
	n->queues->n_missing++;
	DL_APPEND(n->queues->pops, had);
	core_pop_blame(had, "has not found the message in Redis");
	pop_fail(n, had, MISSING_MS);
	pop_ask_row(n, p);
}

static void fetched(void *arg, uint8_t **bytes)
{
	struct core_pop *p = arg;

	p->fetch = NULL;
	if (bytes == NULL) {
		undeliverable(p->node, p);
		return;
	}
	p->bytes = TAKE(*bytes);
	pop_work_add(p->node, p);
}

void pop_look_for_message(struct node *n, struct core_pop *p)
{
	struct message m;

	if (n->queues->takes_later || queues_slice_is_over(n, n->queues->taken_bytes)) {
		n->queues->takes_later = true;
	} else if (pop_message(n, p, &m)) {
		if (is_stored(&m.stored) && p->bytes == NULL) {
			pop_work_done(n, p);
			p->fetch = store_fetch(n, &m.stored, m.len, fetched, p);
			if (p->fetch == NULL) {
				pop_withdraw(n, p);
				pop_over(n, p, ST_LOST);
			} else {
				p->fetch->queue = p->queue;
				p->fetch->id = p->id;
			}
			return;
		}
		if (!pop_may_begin(n, p)) {
			return;
		}
		pop_work_done(n, p);
		n->queues->taken_bytes += m.len;
		p->state = POP_HELD;
		if (!n->o.client) {
			p->public_id =
				queue_public_id(state_queue_of_serial(n->state, p->queue), p->id);
		}
		if (p->first == 0) { /* else no program sees the message before pop_set_first() */
			pop_save(n, p);
		}
		pop_answer(n, p, ST_OK);
	} else if (state_index(n->state) >= p->id >> QUEUE_ID_SHIFT && !pop_is_damaged(n, p)) {
		/* It has left the queue. The owner may think that the pop still waits. */
		pop_give_back(n, p->queue, p->number, state_index(n->state));
		pop_ask_row(n, p);
	}
}

static void take_message(struct core_pop *p, const Wire__QueueGive *w)
{
	p->message = (struct message){.id = w->id, .deliveries = w->attempt - 1};
	p->public_id = w->public_id;
	p->removed = false;
	if (w->stored != NULL) {
		p->message.stored = stored_from_wire(w->stored);
		p->message.len = w->stored->len;
	} else {
		p->bytes = xmemdup(w->data.data, w->data.len);
		p->message.len = w->data.len;
	}
}

static void note_withheld(
	const struct node *n, const Wire__QueueGive *w, struct core_withheld *withheld)
{
	const struct queue *q = state_queue_of_serial(n->state, w->queue);

	if (!w->only_retry && q != NULL && q->attr.rate != 0) {
		if (!withheld->for_rate || w->due_in_ms < withheld->due_in_ms) {
			withheld->due_in_ms = w->due_in_ms;
		}
		withheld->for_rate = true;
	} else {
		withheld->for_machine = true;
	}
}

static void take(struct node *n, struct core_pop *p, const Wire__QueueGive *w)
{
	if (w->id == 0) {
		if (w->withheld && p->withheld != NULL) {
			note_withheld(n, w, p->withheld);
		}
		if (!p->wait) {
			pop_over(n, p, ST_BUSY);
		}
		return;
	}
	p->state = POP_GIVEN;
	p->id = w->id;
	p->given_ms = n->now_ms - MIN(w->age_ms, n->now_ms);
	p->attempt = w->attempt;
	p->awaits_log = w->awaits_log;
	if (n->o.client) {
		take_message(p, w);
	}
	pop_work_add(n, p);
	pop_look_for_message(n, p);
}

static void given(struct node *n, const Wire__QueueGive *w)
{
	struct core_pop *p = TABLE_FIND(n->queues->pops_by_number, w->pop);

	if (p == NULL || p->queue != w->queue || p->state == POP_OVER) {
		if (w->id != 0) {
			pop_give_back(n, w->queue, w->pop, state_index(n->state));
		}
	} else if (p->state == POP_WANTS) {
		take(n, p, w);
	} /* else a duplicate */
}

void pops_given(struct node *n, uint64_t from, const Wire__QueueGive *w)
{
	Wire__QueueGive one = *w;

	if (!node_lives(n) ||
		(queue_owner(n, w->queue) != from && !NODE_PLANTED(PLANT_QUEUE_OLD_VIEW))) {
		return;
	}
	for (uint32_t i = 0; i <= w->more; i++, one.pop++, one.id++) {
		given(n, &one);
	}
}

/* How long the bytes of a message may take to come from the store. */
static uint64_t fetch_limit_ms(const struct node *n, const struct queue *q)
{
	uint64_t timeout_ms = q->attr.timeout_ms;

	return timeout_ms != 0 ? MIN(timeout_ms / 2, n->o.timeo_ms) : n->o.timeo_ms;
}

/* Find a pop whose bytes take too long. NULL: none. */
static struct core_pop *find_late(const struct node *n)
{
	const struct store_fetch *f;

	for (f = store_fetches(n); f != NULL; f = f->hh.next) {
		struct core_pop *p = f->arg;
		const struct queue *q;

		if (f->done != fetched) {
			continue;
		}
		q = state_queue_of_serial(n->state, p->queue);
		if (q != NULL && n->now_ms >= p->given_ms + fetch_limit_ms(n, q)) {
			return p;
		}
	}
	return NULL;
}

void pops_return_late(struct node *n)
{
	struct core_pop *p;

	while ((p = find_late(n)) != NULL) {
		pop_withdraw(n, p);
		if (p->wait) { /* else its timeout counts from asked_ms */
			p->asked_ms = n->now_ms;
		}
		pop_ask_row(n, p);
	}
}
