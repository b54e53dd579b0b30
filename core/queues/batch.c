/*
 * batch.c - takes further messages behind one that is in flight, and joins them to its pop.
 *
 * Each further message has a pop of its own that does not wait, so the owner knows nothing of
 * batches. All are asked for in one turn. When all are answered, those that fit are joined to the
 * first, and the others go back uncounted.
 *
 * A batch fails as a whole, although perhaps only one message is at fault. So that failure is never
 * the last one of a message, and from then on each of them is delivered alone.
 */
#include <utlist.h>

#include "core/queues/internal.h"

/* Batches leave the other half to single readers, and to acks that the log does not have yet. */
#define POPS_MAX (CORE_POPS_MAX / 2)

struct batch_part {
	struct core_batch *of;
	struct core_pop *pop; /* NULL: there was no message */
	bool held;
};

struct core_batch {
	struct core *core;
	struct core_pop *first; /* borrowed */
	size_t bytes;           /* room for further messages */
	core_batch_fn *done;    /* NULL: the batch is being cancelled */
	void *arg;
	size_t n_open; /* parts without an answer */
	size_t n;
	struct batch_part parts[];
};

/* Give back the messages from the i-th on, or stop asking for them. */
static void give_up(struct core_batch *b, size_t i)
{
	for (; i < b->n; i++) {
		if (b->parts[i].held) {
			core_pop_return(b->core, b->parts[i].pop);
		} else if (b->parts[i].pop != NULL) {
			core_pop_interrupt(b->core, b->parts[i].pop);
		}
	}
}

static bool goes_alone(const struct core_pop *p)
{
	const struct queue *q = state_queue_of_serial(p->node->state, p->queue);

	return q != NULL && !queue_is_dead_letters(q) &&
	       (p->attempt > 1 || q->attr.max_deliveries == 1);
}

/* Returns the number of parts that it has dealt with. */
static size_t join(struct core_batch *b)
{
	struct core_pop *last = b->first;
	struct core_message m;
	size_t i;

	for (i = 0; i < b->n; i++) {
		struct core_pop *p = b->parts[i].pop;

		if (p == NULL) {
			continue;
		}
		if (!core_pop_message(b->core, p, &m) || m.len >= b->bytes || goes_alone(p)) {
			break;
		}
		b->bytes -= m.len + 1;
		last = last->joined = p;
		pop_set_first(p, b->first->number);
	}
	return i;
}

/* core_pop_fn */
static void popped(void *arg, enum status st)
{
	struct batch_part *part = arg;
	struct core_batch *b = part->of;

	part->held = st == ST_OK;
	part->pop = part->held ? part->pop : NULL;
	if (--b->n_open == 0 && b->done != NULL) {
		give_up(b, join(b));
		b->done(b->arg);
		free(b);
	}
}

/* How many further messages there are, and probably fit. */
static size_t estimate(const struct node *n, uint64_t queue, size_t bytes)
{
	const struct queue *q = state_queue_of_serial(n->state, queue);
	const struct leaving *l = leaving_of(n, queue);
	const uint64_t taken = 1 + (l != NULL ? l->n : 0);

	if (q == NULL || q->messages.depth <= taken || n->queues->n_pops >= POPS_MAX) {
		return 0;
	}
	return (size_t)MIN(MIN(q->messages.depth - taken, POPS_MAX - n->queues->n_pops),
		bytes / (q->messages.bytes / q->messages.depth + 1) + 1);
}

struct core_batch *core_pop_more(struct core *c, struct core_pop *first, size_t count, size_t bytes,
	core_batch_fn *done, void *arg)
{
	const size_t n = MIN(count, estimate(node_of_core(c), first->queue, bytes));
	struct core_batch *b;

	if (n == 0 || bytes == 0 || goes_alone(first)) {
		return NULL;
	}
	core_pop_keep(c, first); /* or the owner would make the others wait for it */
	b = xmalloc(sizeof *b + n * sizeof *b->parts);
	*b = (struct core_batch){.core = c,
		.first = first,
		.bytes = bytes,
		.done = done,
		.arg = arg,
		.n_open = n,
		.n = n};
	for (size_t i = 0; i < n; i++) {
		b->parts[i] = (struct batch_part){.of = b};
		b->parts[i].pop = core_queue_pop(c, first->queue, false, popped, &b->parts[i]);
		b->parts[i].pop->first = first->number;
		b->parts[i].pop->for_lease = first->for_lease;
		b->parts[i].pop->worker.machine = first->worker.machine;
	}
	return b;
}

void core_batch_cancel(struct core_batch *b)
{
	b->done = NULL;
	give_up(b, 0);
	free(b);
}

struct core_pop *core_pop_joined(const struct core_pop *pop)
{
	return pop->joined;
}

struct core_pop *core_pop_split(struct core_pop *pop)
{
	pop->first = 0;
	return TAKE(pop->joined);
}

static int id_order(const struct core_pop *a, const struct core_pop *b)
{
	return a->id < b->id ? -1 : a->id > b->id;
}

void batch_inherit(struct node *n, struct core_pop *first)
{
	struct core_pop *p;

	DL_FOREACH (n->queues->pops, p) {
		if (p->orphan && p->first == first->number) {
			p->orphan = false;
			LL_PREPEND2(first->joined, p, joined);
		}
	}
	LL_SORT2(first->joined, id_order, joined);
}
