/*
 * lost_runs.c - counts the deliveries that a node loses with its session, also if the owner cannot.
 *
 * An owner counts them when it sees the session end. But in an outage, the owner loses its own
 * session, and with it its records. So the consumer's node adds such deliveries to its lists for a
 * while, and a new owner fails them before it gives their messages again. A node that stops sends
 * no further list, so it submits the failures itself. The log counts an attempt only once.
 *
 * A last run needs none of these processes to survive, as the log has it: see pop_last_run.c.
 */
#include "core/queues/internal.h"

#define LOST_RUNS_MAX 4096u /* more than the workers of a machine; they fit into any list */
#define LISTED_MS 60000u    /* in the next session, while the other nodes return; arbitrary */

/* --- the consumer's side -------------------------------------------------------------------- */

static bool is_running(const struct core_pop *p)
{
	return p->state == POP_HELD && !p->answering && !p->ahead && !p->for_lease;
}

static bool has_run(const struct core_pop *p)
{
	return p->state == POP_ENDING || (p->state == POP_FAILING && !p->put_off);
}

void lost_runs_note(struct node *n)
{
	struct lost_runs *l = &n->queues->lost_runs;

	l->until_ms = n->now_ms + LISTED_MS;
	for (const struct core_pop *p = n->queues->pops_by_number;
		p != NULL && l->n < LOST_RUNS_MAX; p = p->hh.next) {
		if (is_running(p) || has_run(p)) {
			Wire__QueueHeldPop run = WIRE__QUEUE_HELD_POP__INIT;

			run.queue = p->queue;
			run.id = p->id;
			run.attempt = p->attempt;
			GROW(l->all, l->cap, l->n + 1);
			l->all[l->n++] = run;
		}
	}
}

void lost_runs_tick(struct node *n)
{
	struct lost_runs *l = &n->queues->lost_runs;

	if (!node_lives(n)) {
		l->until_ms = n->now_ms + LISTED_MS;
	} else if (n->now_ms >= l->until_ms) {
		l->n = 0;
	}
}

void lost_runs_list(const struct node *n, uint64_t owner, Wire__QueueHeld *held)
{
	const struct lost_runs *l = &n->queues->lost_runs;

	held->lost = xcalloc(l->n, sizeof(Wire__QueueHeldPop *));
	for (size_t i = 0; i < l->n; i++) {
		if (queue_owner(n, l->all[i].queue) == owner) {
			held->lost[held->n_lost++] = &l->all[i];
		}
	}
}

static void submit_failure(struct node *n, struct core_pop *p)
{
	Wire__QueueFail w = WIRE__QUEUE_FAIL__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_FAIL, queue_fail, &w);
	ProtobufCBinaryData reason = wire_name(p->reason.data, p->reason.len);

	command->format = WIRE_FORMAT_REASONS;
	w.queue = p->queue;
	w.ids = &p->id;
	w.attempts = &p->attempt;
	w.reasons = &reason;
	w.n_ids = w.n_attempts = w.n_reasons = 1;
	(void)submit_command(n, command, NULL); /* the pop is lost before the result comes */
}

void lost_runs_shutdown(struct node *n)
{
	for (struct core_pop *p = node_lives(n) ? n->queues->pops : NULL; p != NULL; p = p->next) {
		if (is_running(p) && p->reason.len == 0) { /* it goes to the whole batch */
			core_pop_blame(p, CORE_REASON_VANISHED);
		}
		if (is_running(p)) {
			submit_failure(n, p);
		}
	}
}

/* --- the owner's side ----------------------------------------------------------------------- */

bool is_logged_last_run(const struct node *n, const struct delivery *d)
{
	const struct view_peer *peer;

	if (!queue_is_last_delivery(state_queue_of_serial(n->state, d->of->queue), d->attempt) ||
		members_lacking(n, WIRE_FORMAT_LAST_RUNS) != 0) {
		return false;
	}
	peer = sync_peer(n, d->key.node);
	return d->key.node == n->o.raft.id || (peer != NULL && peer->can_await_log);
}

void lost_run_adopt(struct node *n, uint64_t from, const Wire__QueueHeldPop *w)
{
	const struct queue *q = state_queue_of_serial(n->state, w->queue);
	struct delivery *d;
	struct message m;

	if (q == NULL || q->of != NULL || queue_owner(n, w->queue) != n->o.raft.id ||
		!owner_may_give_to(n, from, w->queue)) {
		return;
	}
	if (!queue_message(q, w->id, &m) || m.deliveries + 1 != w->attempt ||
		queue_leased(q, w->id) != NULL || delivery_by_id(n, w->id) != NULL ||
		owned_get(n, w->queue)->ready) {
		return;
	}
	d = delivery_new(n, from, 0, w->queue, DELIVERY_ENDED);
	d->id = w->id;
	d->attempt = w->attempt;
	d->reported = true;
	worker_add_host(n, from, &d->worker);
	delivery_enter(n, d);
	owned_mark_dirty(n, d->of);
	delivery_trace(n, d, "queue.ended");
}

void lost_run_fail(struct node *n, struct owned_queue *o, const struct message *m)
{
	struct delivery *d = delivery_by_id(n, m->id);

	if (d != NULL && (d->state == DELIVERY_FLIES || d->state == DELIVERY_ENDED)) {
		return;
	}
	if (d != NULL) {
		delivery_forget(n, d);
	}
	d = delivery_new(n, 0, 0, o->queue, DELIVERY_ENDED);
	d->id = m->id;
	d->attempt = m->deliveries + 1;
	delivery_enter(n, d);
	owned_mark_dirty(n, o);
	delivery_trace(n, d, "queue.ended");
}

void lost_runs_fail_logged(struct node *n)
{
	for (const struct last_run *r = state_lost_last_runs(n->state); r != NULL; r = r->next) {
		const uint64_t queue = r->queue->serial;
		struct message m;

		if (queue_owner(n, queue) == n->o.raft.id && queue_message(r->queue, r->id, &m) &&
			owned_get(n, queue)->ready) {
			lost_run_fail(n, owned_get(n, queue), &m);
		}
	}
}
