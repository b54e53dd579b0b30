/*
 * confirm.c - acks whose callers wait until the log has them.
 *
 * The log ignores the ack of a delivery that it has failed before, and the ack's command does not
 * say so. But this node sees every such failure, in the order of the log. So an ack is confirmed if
 * its command is applied first. Whatever else ends the pop, or may hide a failure, is ST_LOST.
 */
#include <utlist.h>

#include "core/queues/pop.h"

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

void confirmations_failed(struct node *n, const struct queue_event *e)
{
	struct core_confirmation *k;

	DL_FOREACH (n->queues->confirmations, k) {
		if (k->pop != NULL && k->pop->id == e->id && k->pop->attempt <= e->attempt) {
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
