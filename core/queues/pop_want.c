/*
 * pop_want.c - begins pops, and asks the owners of their queues for messages.
 */
#include <utlist.h>

#include "core/queues/pop.h"

#define PREFETCH_MEAN_BYTES_MAX (64u << 10) /* of a queue's messages, on a client; arbitrary */

static enum status refusal(struct node *n, uint64_t queue, bool wait)
{
	const struct queue *q = state_queue_of_serial(n->state, queue);

	if (node_refusal(n) != ST_OK) {
		return node_refusal(n);
	}
	if (n->queues->n_pops > CORE_POPS_MAX && !wait) { /* else it waits in pops_turn() */
		return ST_NO_SPACE;
	}
	if (!core_may_queue(core_of_node(n), VERB_TAKE, queue)) {
		return ST_FORBIDDEN;
	}
	return q == NULL || q->of != NULL ? ST_NOT_FOUND : ST_OK;
}

/* Messages that were fetched ahead would start closer together than the rate allows, and a last
 * delivery counts as begun. If one goes back, a client is sent its bytes again. */
static bool may_prefetch(const struct node *n, const struct queue *q)
{
	return q->attr.rate == 0 && q->attr.max_deliveries != 1 &&
	       (!n->o.client || q->messages.bytes <= q->messages.depth * PREFETCH_MEAN_BYTES_MAX);
}

struct core_pop *core_reader_pop(struct core *c, uint64_t queue, uint64_t reader,
	enum core_pop_how how, core_pop_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_pop *p = xcalloc(1, sizeof *p);
	enum status st;

	p->queue = queue;
	p->reader = reader;
	p->wait = how == CORE_POP_WAITS || how == CORE_POP_POLLS;
	p->ahead = how == CORE_POP_AHEAD || how == CORE_POP_POLLS;
	p->asked_ms = n->now_ms;
	p->worker.machine = machine_of_worker(n, 0);
	p->node = n;
	p->done = done;
	p->arg = arg;
	n->queues->n_pops++;
	DL_APPEND(n->queues->pops, p);
	st = refusal(n, queue, p->wait);
	if (st == ST_OK && how == CORE_POP_AHEAD &&
		!may_prefetch(n, state_queue_of_serial(n->state, queue))) {
		st = ST_BUSY;
	}
	if (st != ST_OK) {
		pop_over(n, p, st);
	} else {
		pop_ask(n, p);
	}
	return p;
}

struct core_pop *core_queue_pop(
	struct core *c, uint64_t queue, bool wait, core_pop_fn *done, void *arg)
{
	return core_reader_pop(c, queue, 0, wait ? CORE_POP_WAITS : CORE_POP_AT_ONCE, done, arg);
}

void core_pop_backdate(struct core_pop *p, uint64_t waited_ms)
{
	p->asked_ms -= p->wait ? MIN(waited_ms, p->asked_ms) : 0;
}

void core_pop_note_withheld(struct core_pop *p, struct core_withheld *withheld)
{
	p->withheld = withheld;
}

void core_pop_only_new(struct core_pop *p)
{
	ASSERT(!p->wait);
	p->only_new = true;
}

void core_pop_interrupt(struct core *c, struct core_pop *p)
{
	struct node *n = node_of_core(c);
	core_pop_fn *done = p->done;
	void *arg = p->arg;

	ASSERT(p->state <= POP_GIVEN || p->answering);
	pop_withdraw(n, p);
	pop_remove(n, p);
	done(arg, ST_CANCELLED);
}

void pop_ask_row(struct node *n, struct core_pop *p)
{
	struct core_pop *behind;

	pop_ask(n, p);
	for (behind = p->next; behind != NULL && p->reader != 0; behind = behind->next) {
		if (behind->reader != p->reader || behind->queue != p->queue || !behind->ahead ||
			behind->state > POP_HELD) {
			continue;
		}
		pop_withdraw(n, behind);
		if (behind->state == POP_HELD && !behind->answering) {
			pop_unsave(n, behind);
			behind->state = POP_LOST;
			leaving_end(n, behind);
		} else {
			pop_ask(n, behind);
		}
	}
}

void pops_ask_anew(struct node *n, uint64_t owner)
{
	struct core_pop *p, *next;

	/* Include those that the owner does not know yet, or they would get ahead of the others. */
	DL_FOREACH_SAFE (n->queues->pops, p, next) {
		if (p->state <= POP_WANTS && !p->wait && queue_owner(n, p->queue) == owner) {
			pop_ask(n, p);
		}
	}
}

static void begin_want(struct node *n, struct core_pop *p)
{
	pop_work_done(n, p);
	pop_number(n, p);
	p->state = POP_WANTS;
}

/* Would the QueueWant of `next` differ from that of `p` only by its number? */
static bool wants_the_same(const struct core_pop *p, const struct core_pop *next)
{
	return next != NULL && next->state == POP_QUEUED && next->queue == p->queue &&
	       next->reader == p->reader && next->wait == p->wait && next->ahead == p->ahead &&
	       next->for_lease == p->for_lease && next->only_new == p->only_new &&
	       next->asked_ms == p->asked_ms && next->worker.machine == p->worker.machine &&
	       p->worker.name[0] == '\0' && next->worker.name[0] == '\0';
}

/* Ask for `p`, and for the pops behind it that want the same. Returns the next pop with work. */
static struct core_pop *send_want(struct node *n, struct core_pop *p)
{
	Wire__QueueWant w = WIRE__QUEUE_WANT__INIT;
	struct core_pop *next = p->work_next;
	Wire__QueueWorker worker;

	begin_want(n, p);
	while (wants_the_same(p, next) && w.more < WIRE_RUN_MAX) {
		struct core_pop *same = next;

		next = same->work_next;
		begin_want(n, same);
		w.more++;
	}
	w.epoch = state_epoch(n->state);
	w.queue = p->queue;
	w.pop = p->number;
	w.no_wait = !p->wait;
	w.waited_ms = n->now_ms - p->asked_ms;
	w.index = state_index(n->state);
	w.reader = p->reader;
	w.ahead = p->ahead;
	w.for_lease = p->for_lease;
	w.only_new = p->only_new;
	w.worker = p->ahead ? NULL : worker_to_wire(&p->worker, &worker);
	sync_soon(n);
	node_send_frame(n, queue_owner(n, p->queue), WIRE_FRAME(QUEUE_WANT, queue_want, &w));
	return next;
}

void pops_turn(struct node *n)
{
	struct core_pop *p, *next;

	n->queues->takes_later = false;
	/* First: a pop that asks again returns those behind it, and all must ask in their order. */
	DL_FOREACH_SAFE2 (node_lives(n) ? n->queues->pop_work : NULL, p, next, work_next) {
		if (p->state == POP_GIVEN) {
			pop_look_for_message(n, p);
		}
	}
	pops_return(n);
	if (!node_lives(n)) {
		return;
	}
	for (p = n->queues->pop_work; p != NULL; p = next) {
		next = p->work_next;
		if (p->state == POP_QUEUED && TABLE_FIND(n->queues->failing, p->queue) == NULL &&
			HASH_COUNT(n->queues->pops_by_number) < CORE_POPS_MAX &&
			!acks_are_piled_up(n) && node_may_use(n, USE_QUEUE, p->queue)) {
			next = send_want(n, p);
		}
	}
	acks_turn(n);
}
