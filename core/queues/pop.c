/*
 * pop.c - the record of a pop: its number, its lists and its answer. See pop.h.
 *
 * Work for a pop (ask the owner, look whether its message has come) is noted, and done at the end
 * of the turn.
 */
#include <utlist.h>

#include "core/queues/pop.h"
#include "core/store/store.h"

void pop_number(struct node *n, struct core_pop *p)
{
	ASSERT(p->number == 0);
	p->number = ++n->queues->last_pop;
	HASH_ADD(hh, n->queues->pops_by_number, number, sizeof p->number, p);
}

void pop_unnumber(struct node *n, struct core_pop *p)
{
	if (p->number != 0) {
		pop_unsave(n, p);
		HASH_DEL(n->queues->pops_by_number, p);
		p->number = 0;
	}
}

static bool has_work(const struct core_pop *p)
{
	return p->work_prev != NULL; /* in a utlist, the head has one, too */
}

void pop_work_add(struct node *n, struct core_pop *p)
{
	if (!has_work(p)) {
		DL_APPEND2(n->queues->pop_work, p, work_prev, work_next);
	}
}

void pop_work_done(struct node *n, struct core_pop *p)
{
	if (p->state == POP_ENDING && has_work(p)) {
		acks_remove(n, p);
	} else if (has_work(p)) {
		DL_DELETE2(n->queues->pop_work, p, work_prev, work_next);
		p->work_prev = p->work_next = NULL;
	}
}

/* Take the pop off all lists but queues->pops, or the `pops` of a queue_ending. */
static void detach(struct node *n, struct core_pop *p)
{
	pop_work_done(n, p);
	if (p->answering) {
		DL_DELETE2(n->queues->pop_answers, p, answer_prev, answer_next);
		p->answering = false;
	}
}

void pop_save(struct node *n, const struct core_pop *p)
{
	struct pop_wire w;

	if (p->for_lease) {
		return; /* a successor does not list the pop, so its message goes back uncounted */
	}
	queue_pop_to_wire(p, &w);
	node_save(n, JOURNAL_POP, p->number, &w.pop.base);
}

void pop_unsave(struct node *n, const struct core_pop *p)
{
	if (p->state >= POP_HELD && p->number != 0) {
		node_unsave(n, JOURNAL_POP, p->number);
	}
}

static void forget_bytes(struct node *n, struct core_pop *p)
{
	if (p->fetch != NULL) {
		store_fetch_forget(n, TAKE(p->fetch));
	}
	free(TAKE(p->bytes));
}

void pop_set_finished(struct node *n, struct core_pop *p, struct finished_job *job)
{
	n->queues->finished_bytes -=
		p->finished != NULL ? finished_job_bytes(&p->finished->wire) : 0;
	free(p->finished);
	p->finished = job;
	n->queues->finished_bytes += job != NULL ? finished_job_bytes(&job->wire) : 0;
}

/* The caller has taken the pop off queues->pops, or the `pops` of its queue_ending. */
void pop_free(struct node *n, struct core_pop *p)
{
	confirmation_decide(p, ST_LOST);
	detach(n, p);
	forget_bytes(n, p);
	pop_unnumber(n, p);
	leaving_end(n, p);
	n->queues->n_pops--;
	n->queues->n_missing -= p->missing;
	pop_set_finished(n, p, NULL);
	wire_buf_fini(&p->reason);
	wire_buf_fini(&p->output);
	free(p);
}

void pop_remove(struct node *n, struct core_pop *p)
{
	DL_DELETE(n->queues->pops, p);
	pop_free(n, p);
}

void pop_answer(struct node *n, struct core_pop *p, enum status st)
{
	p->status = st;
	if (!p->answering) {
		p->answering = true;
		DL_APPEND2(n->queues->pop_answers, p, answer_prev, answer_next);
	}
}

void pop_over(struct node *n, struct core_pop *p, enum status st)
{
	pop_work_done(n, p);
	forget_bytes(n, p);
	p->state = POP_OVER;
	pop_answer(n, p, st);
}

void pop_plan_timeout(struct node *n, const struct core_pop *p)
{
	if (!p->wait && p->state <= POP_GIVEN) {
		n->queues->pops_due_ms = MIN(n->queues->pops_due_ms, p->asked_ms + n->o.timeo_ms);
	}
}

void pop_ask(struct node *n, struct core_pop *p)
{
	detach(n, p);
	forget_bytes(n, p);
	pop_unnumber(n, p);
	p->state = POP_QUEUED;
	p->id = 0;
	p->last_run = false;
	pop_plan_timeout(n, p);
	pop_work_add(n, p);
}

bool pops_answer(struct node *n)
{
	bool any = false;
	struct core_pop *p;

	while ((p = n->queues->pop_answers) != NULL) {
		core_pop_fn *done = p->done;
		void *arg = p->arg;
		enum status st = p->status;

		detach(n, p);
		if (p->state == POP_OVER) {
			pop_remove(n, p);
		} else {
			pop_tell_start(n, p);
		}
		done(arg, st);
		any = true;
	}
	return any;
}

void pops_fini(struct node *n)
{
	endings_drop(n, UINT64_MAX);
	while (n->queues->pops != NULL) {
		pop_remove(n, n->queues->pops);
	}
}
