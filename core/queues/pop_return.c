/*
 * pop_return.c - tells owners what needs no log entry: a pop has ended, or is not ahead any more.
 */
#include "core/queues/pop.h"

static void tell_owner(struct node *n, const struct pop_return *r)
{
	struct queues *q = n->queues;

	if (q->n_returns == q->returns_cap) {
		q->returns_cap = MAX(2 * q->returns_cap, 16);
		q->returns = xrealloc(q->returns, q->returns_cap * sizeof *q->returns);
	}
	q->returns[q->n_returns++] = *r;
	sync_soon(n);
}

void pop_give_back(struct node *n, uint64_t queue, uint64_t pop, uint64_t index)
{
	tell_owner(n, &(struct pop_return){.queue = queue, .pop = pop, .index = index});
}

void pop_defer(struct node *n, struct core_pop *p)
{
	const struct pop_return r = {
		.queue = p->queue, .pop = p->number, .kept = true, .done = true};

	p->deferred = true;
	p->ahead = false;
	tell_owner(n, &r);
}

bool pop_is_unseen(const struct core_pop *p)
{
	return p->state < POP_HELD || (p->state == POP_HELD && (p->answering || p->ahead));
}

static bool has_rate(const struct node *n, const struct core_pop *p)
{
	const struct queue *q = state_queue_of_serial(n->state, p->queue);

	return q != NULL && q->attr.rate != 0;
}

void pop_tell_start(struct node *n, const struct core_pop *p)
{
	if (!p->ahead && has_rate(n, p)) {
		tell_owner(
			n, &(struct pop_return){.queue = p->queue, .pop = p->number, .kept = true});
	}
}

void pop_withdraw(struct node *n, const struct core_pop *p)
{
	if (p->state == POP_WANTS || p->state == POP_GIVEN || p->state == POP_HELD) {
		pop_withdraw_last_run(n, p);
		tell_owner(n,
			&(struct pop_return){
				.queue = p->queue, .pop = p->number, .unseen = pop_is_unseen(p)});
	}
}

void core_pop_keep(struct core *c, struct core_pop *p)
{
	pop_assert_held(p);
	if (p->ahead && p->state == POP_HELD) {
		tell_owner(node_of_core(c),
			&(struct pop_return){.queue = p->queue, .pop = p->number, .kept = true});
	}
	p->ahead = false;
}

/* If the owner is yet to be told that the job has started, tell it that no worker has seen it. */
static bool retract_start(struct node *n, const struct core_pop *p)
{
	struct queues *q = n->queues;

	for (size_t i = 0; i < q->n_returns; i++) {
		struct pop_return *r = &q->returns[i];

		if (r->pop == p->number && r->kept && !r->done) {
			r->kept = false;
			r->unseen = true;
			return true;
		}
	}
	return false;
}

void core_pop_return(struct core *c, struct core_pop *p)
{
	struct node *n = node_of_core(c);

	for (struct core_pop *next; p != NULL; p = next) {
		next = core_pop_split(p);
		pop_assert_held(p);
		if (!has_rate(n, p) || !retract_start(n, p)) {
			pop_withdraw(n, p);
		} else if (p->state == POP_HELD) {
			pop_withdraw_last_run(n, p);
		}
		pop_remove(n, p);
	}
}

void pops_return(struct node *n)
{
	struct queues *q = n->queues;

	if (!node_lives(n)) {
		q->n_returns = 0; /* a lost session has nothing to return */
	}
	for (size_t i = 0; i < q->n_returns; i++) {
		const struct pop_return *r = &q->returns[i];
		Wire__QueueReturn w = WIRE__QUEUE_RETURN__INIT;

		w.epoch = state_epoch(n->state);
		w.queue = r->queue;
		w.pop = r->pop;
		w.index = r->index;
		w.kept = r->kept;
		w.unseen = r->unseen;
		w.done = r->done;
		node_send_frame(
			n, queue_owner(n, r->queue), WIRE_FRAME(QUEUE_RETURN, queue_return, &w));
	}
	q->n_returns = 0;
}
