/*
 * jobs_confirms.c - consumers that wait for the log to have their acks, and the checks of its
 * answer.
 */
#include "tests/sim/jobs.h"

/* core_pop_fn */
static void on_confirmed(void *arg, enum status st)
{
	struct job *job = arg;
	struct sim *s = job->confirmer->sim;
	const struct sim_node *n = &s->nodes[job->confirmed_on];
	const struct queue *q = state_queue_of_serial(node_state(n->node), job->confirmed_in);
	struct message m;

	if (st != ST_OK) {
		return;
	}
	job->is_confirmed = true;
	if (job->attempt > job->confirmed_attempt || /* an earlier one may come late: J17 */
		(!n->options.client && q != NULL && queue_message(q, job->confirmed_place, &m))) {
		sim_fail(s, "confirmed", "the ack of job %td is confirmed, and has not ended it",
			job - s->jobs->jobs);
	}
}

/* A confirmed ack has no result, so the seeds that keep results have none. */
bool jobs_confirm(struct sim_actor *a, struct core_pop *pop)
{
	struct job *job = &a->sim->jobs->jobs[a->job];
	struct core *c = node_core(a->sim->nodes[a->node].node);
	struct core_confirmation *k;
	struct core_message m;

	if (!sim_has(a->sim, WITH_TOURS) || sim_has(a->sim, WITH_BATCHES) ||
		job->confirmer != NULL) {
		return false;
	}
	(void)core_pop_message(c, pop, &m); /* it has `deliveries` in any case */
	job->confirmer = a;
	job->confirmed_on = a->node;
	job->confirmed_in = a->serial;
	job->confirmed_place = a->place;
	job->confirmed_attempt = m.deliveries;
	k = core_pop_confirm(c, pop, on_confirmed, job);
	if (a->job % 8 == 0) {
		core_confirmation_forget(c, k);
	}
	return true;
}

void jobs_check_unconfirmed(struct sim *s, const struct job *job)
{
	if (job->is_confirmed) {
		sim_fail(s, "confirmed", "job %td is delivered or dead after its ack was confirmed",
			job - s->jobs->jobs);
	}
}
