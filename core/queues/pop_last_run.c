/*
 * pop_last_run.c - logs the last delivery that max_deliveries allows before a worker sees it.
 *
 * The pop stays GIVEN until this node has applied the command. If the message goes back without a
 * failure, a second command withdraws the first. See core/state/queues/last_run.h.
 * A pop for a lease needs neither command: the log gets each of its deliveries (leased.c).
 */
#include "core/queues/pop.h"

static uint64_t submit(struct node *n, const struct core_pop *p, Wire__QueueAck *w)
{
	Wire__Command *command = WIRE_COMMAND(QUEUE_ACK, queue_ack, w);

	command->format = WIRE_FORMAT_LAST_RUNS;
	w->queue = p->queue;
	return submit_command(n, command, NULL);
}

/* The owner may have another limit in its state than this node, so both decide. */
static bool is_last_run(const struct node *n, const struct core_pop *p)
{
	const struct queue *q = state_queue_of_serial(n->state, p->queue);

	return p->awaits_log || (queue_is_last_delivery(q, p->attempt) &&
					members_lacking(n, WIRE_FORMAT_LAST_RUNS) == 0);
}

bool pop_may_begin(struct node *n, struct core_pop *p)
{
	if (!p->last_run && !p->for_lease && is_last_run(n, p)) {
		Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;

		w.last_run = p->id;
		w.last_attempt = p->attempt;
		p->last_run = true;
		p->last_run_seq = submit(n, p, &w);
	}
	return !p->last_run || !submit_is_under_way(n, p->last_run_seq);
}

void pop_withdraw_last_run(struct node *n, const struct core_pop *p)
{
	if (p->last_run) {
		Wire__QueueAck w = WIRE__QUEUE_ACK__INIT;

		w.returned_run = p->id;
		(void)submit(n, p, &w); /* if the session ends first, the run counts */
	}
}
