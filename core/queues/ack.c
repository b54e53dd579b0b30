/*
 * ack.c - acknowledged messages, until the log has removed them from their queue.
 *
 * Each queue has one command with acks under way at a time. The next one takes all acks that came
 * meanwhile: a reader may be done with thousands of messages during one commit. Unless somebody may
 * wait for them, acks are not urgent: they are sent with the next urgent command, or at the
 * leader's next tick.
 *
 * An ack is submitted only when main memory has all changes of values that this node made before
 * it, as any of them may be the job's result. If such a change is lost, the job is delivered again:
 * with the session, or by queues_write_lost(). The message stays in flight while its ack waits, so
 * the owner is told that other readers need not wait for it, and that it cannot time out.
 */
#include <utlist.h>

#include "core/cache/caches.h"
#include "core/queues/internal.h"

#define ACKS_MAX 4096    /* in one command; arbitrary */
#define ACKS_URGENT 1024 /* so many do not wait for a tick, or their pops would pile up */
/* An ack that is not urgent lets writes gather for so long before it hurries them. Arbitrary. */
#define GATHER_MS 50

/* Of the finished jobs that the log does not have yet; arbitrary. */
#define FINISHED_PILE_BYTES (64u << 20)

static void acks_free_if_idle(struct node *n, struct queue_acks *a)
{
	if (a->pops == NULL && a->n_flying == 0) {
		TABLE_DROP(n->queues->acks, a);
	}
}

void acks_add(struct node *n, struct core_pop *p)
{
	struct queue_acks *a = TABLE_GET(n->queues->acks, queue, p->queue);

	if (a->pops == NULL) {
		DL_APPEND(n->queues->acks_due, a);
	}
	DL_APPEND2(a->pops, p, work_prev, work_next);
	n->queues->n_acks++;
	p->change = caches_last_change(n);
	p->acked_ms = n->now_ms;
}

static void take_out(struct node *n, struct queue_acks *a, struct core_pop *p)
{
	DL_DELETE2(a->pops, p, work_prev, work_next);
	p->work_prev = p->work_next = NULL;
	n->queues->n_acks--;
	if (a->pops == NULL) {
		DL_DELETE(n->queues->acks_due, a);
	}
}

void acks_remove(struct node *n, struct core_pop *p)
{
	struct queue_acks *a = TABLE_FIND(n->queues->acks, p->queue);

	take_out(n, a, p);
	acks_free_if_idle(n, a);
}

void acks_decided(struct node *n, uint64_t queue)
{
	struct queue_acks *a = TABLE_FIND(n->queues->acks, queue);

	a->n_flying--;
	acks_free_if_idle(n, a);
}

/* Pushers may wait for room in a queue with a limit, and a key is free only when the log has the
 * ack. A caller may wait for it too. */
static bool is_urgent(const struct node *n, uint64_t queue)
{
	const struct queue *q = state_queue_of_serial(n->state, queue);

	return n->queues->confirmations != NULL ||
	       (q != NULL && (q->attr.max_depth != 0 || q->n_keys != 0));
}

static bool waits(struct node *n, const struct core_pop *p)
{
	return !caches_have_written(n, p->change);
}

/* What the pop adds to a command, at most. Only the largest finished job has more than a message.
 */
static size_t packed_bytes(const struct core_pop *p)
{
	return p->finished != NULL ? finished_job_bytes(&p->finished->wire) : 2 * sizeof p->id;
}

static void submit(struct node *n, struct queue_acks *a)
{
	uint64_t ids[ACKS_MAX];
	uint32_t attempts[ACKS_MAX];
	Wire__EndedJob *finished[ACKS_MAX];
	Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_ACK, queue_ack, &w);
	const struct queue *q = state_queue_of_serial(n->state, a->queue);
	size_t bytes = 0, named = 0;
	struct core_pop *ends = NULL;
	struct core_pop *p;

	w.queue = a->queue;
	w.ids = ids;
	w.attempts = attempts;
	w.finished = finished;
	while ((p = a->pops) != NULL && w.n_ids < ACKS_MAX && named < QUEUE_NAMED_BYTES &&
		!waits(n, p)) {
		named += queue_named_bytes(q, p->id);
		bytes += packed_bytes(p);
		if (w.n_ids > 0 && bytes > CORE_MESSAGE_MAX) {
			break;
		}
		if (p->finished != NULL) {
			finished[w.n_finished++] = &p->finished->wire;
		}
		ids[w.n_ids++] = p->id;
		attempts[w.n_attempts++] = p->attempt;
		take_out(n, a, p);
		DL_DELETE(n->queues->pops, p);
		DL_APPEND(ends, p);
	}
	a->n_flying++;
	finish_complete(n, command);
	pops_end(n, command, ends);
	if (w.n_ids < ACKS_URGENT && bytes <= CORE_MESSAGE_MAX && named < QUEUE_NAMED_BYTES &&
		!is_urgent(n, w.queue)) {
		submit_patient(n);
	}
}

/* Without this limit, a fast reader would get ST_NO_SPACE while a value is held back. */
bool acks_are_piled_up(const struct node *n)
{
	return n->queues->n_acks >= CORE_POPS_MAX / 2 ||
	       n->queues->finished_bytes >= FINISHED_PILE_BYTES;
}

void acks_tick(struct node *n)
{
	struct queue_acks *a;

	DL_FOREACH (n->queues->acks_due, a) {
		struct core_pop *last = a->pops->work_prev;

		/* Backwards, a utlist is a ring: this ends at `last` again, at the latest. */
		for (struct core_pop *p = last; !p->deferred && waits(n, p); p = p->work_prev) {
			pop_defer(n, p);
		}
		if (last->deferred && n->now_ms >= a->pops->acked_ms + GATHER_MS) {
			caches_hurry(n, last->change);
		}
	}
}

void acks_turn(struct node *n)
{
	struct queue_acks *a, *next;

	DL_FOREACH_SAFE (n->queues->acks_due, a, next) {
		while (a->pops != NULL && (a->n_flying == 0 || n->stopping) && !waits(n, a->pops)) {
			submit(n, a);
		}
		if (a->pops != NULL && waits(n, a->pops) &&
			(n->queues->n_acks >= ACKS_URGENT || is_urgent(n, a->queue))) {
			caches_hurry(n, a->pops->change);
		}
	}
}

/* --- acks whose callers wait ---------------------------------------------------------------- */

/* The log ignores the ack of a delivery that it has failed or removed before, and the ack's command
 * does not say so. But this node sees each such event, in the order of the log. So an ack is
 * confirmed if its command is applied first. Whatever else ends the pop, or may hide such an event,
 * is ST_LOST. */
struct core_confirmation {
	struct core_confirmation *prev, *next; /* queues->confirmations */
	struct core_pop *pop;                  /* borrowed; NULL: `status` is decided */
	enum status status;
	uint64_t deadline_ms;
	core_pop_fn *done;
	void *arg;
};

static void decide(struct core_confirmation *k, enum status st)
{
	if (k != NULL && k->pop != NULL) {
		TAKE(k->pop)->confirmation = NULL;
		k->status = st;
	}
}

void confirmation_decide(const struct core_pop *p, enum status st)
{
	decide(p->confirmation, st);
}

/* A client that has taken over knows of a timeout only by its own clock. */
static bool is_still_in_flight(struct core *c, const struct core_pop *p)
{
	struct core_message m;
	uint64_t left_ms;

	return core_pop_message(c, p, &m) && !m.over &&
	       !(core_pop_time_left(c, p, &left_ms) && left_ms == 0);
}

struct core_confirmation *core_pop_confirm(
	struct core *c, struct core_pop *p, core_pop_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	struct core_confirmation *k = xcalloc(1, sizeof *k);

	ASSERT(p->joined == NULL);
	*k = (struct core_confirmation){.status = ST_LOST,
		.deadline_ms = n->now_ms + n->o.timeo_ms,
		.done = done,
		.arg = arg};
	DL_APPEND(n->queues->confirmations, k);
	if (is_still_in_flight(c, p)) {
		k->pop = p;
		p->confirmation = k;
		core_pop_ack(c, p);
	} else {
		core_pop_blame(p, "has finished too late");
		core_pop_fail(c, p, 0);
	}
	return k;
}

void core_confirmation_forget(struct core *c, struct core_confirmation *k)
{
	decide(k, ST_CANCELLED);
	DL_DELETE(node_of_core(c)->queues->confirmations, k);
	free(k);
}

void confirmations_event(struct node *n, const struct queue_event *e)
{
	struct core_confirmation *k;

	if (e->kind != QUEUE_FAILED && e->kind != QUEUE_LEFT) {
		return;
	}
	DL_FOREACH (n->queues->confirmations, k) {
		if (k->pop != NULL && k->pop->id == e->id &&
			(e->kind == QUEUE_LEFT || k->pop->attempt <= e->attempt)) {
			decide(k, ST_LOST);
		}
	}
}

void confirmations_restored(struct node *n)
{
	struct core_confirmation *k;

	DL_FOREACH (n->queues->confirmations, k) {
		decide(k, ST_LOST);
	}
}

void confirmations_tick(struct node *n)
{
	struct core_confirmation *k;

	DL_FOREACH (n->queues->confirmations, k) {
		if (n->now_ms >= k->deadline_ms) {
			decide(k, ST_TIMEOUT);
		}
	}
}

bool confirmations_answer(struct node *n)
{
	struct core_confirmation *k = n->queues->confirmations;
	bool any = false;

	while (k != NULL) {
		if (k->pop != NULL) {
			k = k->next;
			continue;
		}
		DL_DELETE(n->queues->confirmations, k);
		k->done(k->arg, k->status);
		free(k);
		k = n->queues->confirmations; /* the callback may have ended others */
		any = true;
	}
	return any;
}

void confirmations_fini(struct node *n)
{
	LIST_FREE(n->queues->confirmations);
}

/* --- messages that are leaving -------------------------------------------------------------- */

struct leaving *leaving_of(const struct node *n, uint64_t queue)
{
	return TABLE_FIND(n->queues->leaving, queue);
}

void leaving_begin(struct node *n, struct core_pop *p)
{
	struct leaving *l;
	struct message m;

	if (p->leaving || !pop_message(n, p, &m)) {
		return;
	}
	l = TABLE_GET(n->queues->leaving, queue, p->queue);
	p->leaving = true;
	p->leaving_bytes = m.len;
	l->n++;
	l->bytes += m.len;
}

void leaving_end(struct node *n, struct core_pop *p)
{
	struct leaving *l = p->leaving ? leaving_of(n, p->queue) : NULL;

	if (l == NULL) {
		return;
	}
	p->leaving = false;
	l->n--;
	l->bytes -= p->leaving_bytes;
	if (l->n == 0) {
		TABLE_DROP(n->queues->leaving, l);
	}
}
