/*
 * pop_events.c - what log entries, snapshots, time and the end of the session do to pops.
 */
#include <utlist.h>

#include "core/queues/pop.h"

void pops_queue_removed(struct node *n, uint64_t queue)
{
	struct core_pop *p, *next;

	DL_FOREACH_SAFE (n->queues->pops, p, next) {
		if (p->queue == queue && (p->state <= POP_GIVEN || p->answering)) {
			pop_over(n, p, p->state == POP_OVER ? p->status : ST_NOT_FOUND);
		}
	}
}

/* The state of a client has no messages, so its successor must be told what has become of one. */
static void tell_successor(struct node *n, const struct core_pop *p)
{
	if (n->o.client && p->state == POP_HELD) {
		pop_save(n, p);
	}
}

void pops_failed(struct node *n, const struct queue_event *e)
{
	struct core_pop *p;

	for (p = n->queues->pops_by_number; p != NULL && (n->queues->n_missing > 0 || n->o.client);
		p = p->hh.next) {
		if (p->queue == e->queue->serial && p->id == e->id && p->attempt == e->attempt) {
			p->failed_at = state_index(n->state);
			p->message.deliveries = e->attempt;
			p->removed = e->dead;
			tell_successor(n, p);
		}
	}
}

void pops_removed(struct node *n, const struct queue_event *e)
{
	for (struct core_pop *p = n->queues->pops_by_number; p != NULL; p = p->hh.next) {
		if (p->queue == e->queue->serial && p->id == e->id) {
			p->removed = true;
			tell_successor(n, p);
		}
	}
}

static void lose_held(struct node *n, struct core_pop *p)
{
	pop_unsave(n, p);
	p->state = POP_LOST;
	leaving_end(n, p);
}

void pops_session_lost(struct node *n)
{
	struct core_pop *p, *next;

	endings_drop(n, UINT64_MAX);
	n->queues->n_returns = 0;
	DL_FOREACH_SAFE (n->queues->pops, p, next) {
		if (p->state == POP_OVER) {
			continue;
		}
		if (p->state == POP_ENDING) {
			pop_remove(n, p); /* the front-end is done with it */
		} else if (p->state == POP_HELD && !p->answering) {
			lose_held(n, p);
		} else if (p->state != POP_LOST) {
			pop_ask(n, p); /* this cancels a pending answer, too */
		}
	}
}

void pops_restored(struct node *n)
{
	const struct session *s = state_session_of_node(n->state, n->o.raft.id);
	struct core_pop *p, *next;

	endings_drop(n, s == NULL ? 0 : s->last_seq);
	DL_FOREACH_SAFE (n->queues->pops, p, next) {
		bool gone = state_queue_of_serial(n->state, p->queue) == NULL;
		uint64_t left_ms;

		if (gone && p->state <= POP_GIVEN) {
			pop_over(n, p, ST_NOT_FOUND);
		}
		/* A client's snapshot does not say which deliveries the owner has ended. */
		if (n->o.client && core_pop_time_left(core_of_node(n), p, &left_ms) &&
			left_ms == 0) {
			p->message.deliveries = p->attempt;
			tell_successor(n, p);
		}
	}
}

void pops_tick(struct node *n)
{
	struct core_pop *p, *next;

	pops_return_late(n);
	if (n->now_ms < n->queues->pops_due_ms && !n->link.revoked) {
		return; /* thousands may wait without a timeout */
	}
	n->queues->pops_due_ms = UINT64_MAX;
	DL_FOREACH_SAFE (n->queues->pops, p, next) {
		const bool is_due = !p->wait && n->now_ms >= p->asked_ms + n->o.timeo_ms;

		if (p->state > POP_GIVEN || !(is_due || n->link.revoked)) {
			pop_plan_timeout(n, p);
			continue;
		}
		if (p->state != POP_QUEUED) { /* the owner may have given it a message */
			pop_withdraw(n, p);
			pop_ask_row(n, p);
		}
		pop_over(n, p, n->link.revoked ? ST_REVOKED : ST_TIMEOUT);
	}
}

/* The session is about to end. Before that, submit all acks, and return the messages that no
 * front-end has seen: they have not failed. */
void pops_shutdown(struct node *n)
{
	struct core_pop *p, *next;

	DL_FOREACH_SAFE (n->queues->pops, p, next) {
		if (p->state <= POP_GIVEN || p->answering) {
			pop_withdraw(n, p);
			pop_over(n, p, ST_SHUTDOWN);
		} else if (p->state == POP_HELD && p->lease.tentative) { /* its job has not begun */
			pop_withdraw(n, p);
			lose_held(n, p);
		}
	}
	pops_turn(n);
}
