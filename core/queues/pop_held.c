/*
 * pop_held.c - what a front-end reads and sets of a message that it has in flight.
 */
#include "core/queues/pop.h"

bool pop_message(const struct node *n, const struct core_pop *p, struct message *ret_message)
{
	const struct queue *q = state_queue_of_serial(n->state, p->queue);

	if (q == NULL || !n->o.client) {
		return q != NULL && queue_message(q, p->id, ret_message);
	}
	*ret_message = p->message;
	return !p->removed && state_index(n->state) >= p->id >> QUEUE_ID_SHIFT;
}

bool pop_is_damaged(const struct node *n, const struct core_pop *p)
{
	return !n->o.client && !queue_is_readable(state_queue_of_serial(n->state, p->queue), p->id);
}

bool core_pop_message(struct core *c, const struct core_pop *pop, struct core_message *ret_message)
{
	struct node *n = node_of_core(c);
	struct message m;

	*ret_message =
		(struct core_message){.public_id = pop->public_id, .deliveries = pop->attempt};
	if (pop->state != POP_HELD || pop->unread) {
		return false;
	}
	if (!pop_message(n, pop, &m)) {
		TABLE_FIND(n->queues->pops_by_number, pop->number)->unread = pop_is_damaged(n, pop);
		return false;
	}
	*ret_message = (struct core_message){.id = m.id,
		.public_id = n->o.client
				     ? pop->public_id
				     : queue_public_id(
					       state_queue_of_serial(n->state, pop->queue), m.id),
		.deliveries = pop->attempt,
		.over = pop->attempt != 0 && m.deliveries >= pop->attempt,
		.data = pop->bytes != NULL ? pop->bytes : m.data,
		.len = m.len};
	return true;
}

bool core_pop_is_removed(struct core *c, const struct core_pop *pop)
{
	struct message m;

	return pop->state == POP_HELD && !pop->unread && !pop_message(node_of_core(c), pop, &m);
}

void pop_assert_held(const struct core_pop *p)
{
	ASSERT(p->state == POP_HELD || p->state == POP_LOST);
	ASSERT(!p->answering);
}

void core_pop_set_lease(struct core *c, struct core_pop *p, const struct core_pop_lease *lease)
{
	pop_assert_held(p);
	p->lease = *lease;
	if (p->state == POP_HELD) {
		pop_save(node_of_core(c), p);
	}
}

void pop_set_first(struct core_pop *p, uint64_t first)
{
	p->first = first;
	pop_save(p->node, p);
}

bool core_pop_time_left(struct core *c, const struct core_pop *p, uint64_t *ret_ms)
{
	const struct node *n = node_of_core(c);
	const struct queue *q = state_queue_of_serial(n->state, p->queue);
	uint64_t timeout_ms = q != NULL ? q->attr.timeout_ms : 0;

	*ret_ms = timeout_ms - MIN(timeout_ms, n->now_ms - p->given_ms);
	return timeout_ms != 0;
}
