/*
 * jobs_order.c - checks that the answers to clients of a queue fit one order of all calls.
 *
 * A queue is linearizable if each call takes effect at one moment between its start and its answer
 * (Herlihy and Wing, 1990). The ids give the order of the messages, so there is no need to search
 * for an order of the calls. These answers are impossible:
 *   - a pop finds the queue empty, although a free message was there during the whole call;
 *   - a pop gets a message, although an earlier one is free;
 *   - a push is refused, although there was room for it during the whole call;
 *   - a push begins after the answer to another one, but its messages are in front;
 *   - a node reports a smaller depth than the number of messages that were pushed there and have
 *     not left.
 *
 * A message is free if no node has sent its id to another node or answered a pop with it. With a
 * store this is not certain, because a node keeps a message to itself while it fetches the bytes.
 */
#include "tests/sim/jobs.h"

#include "core/queues/internal.h"

#include <inttypes.h>

#include "core/wire.h"

void jobs_given(struct jobs *j, uint64_t id)
{
	j->given = xrealloc(j->given, (j->n_given + 1) * sizeof *j->given);
	j->given[j->n_given++] = id;
}

void jobs_sent(struct sim_node *n, const uint8_t *body, size_t len)
{
	uint64_t field[WATCH_FIELDS];
	Wire__Frame *f;

	if (n->sim->jobs == NULL || !watch_peek(WIRE__FRAME__BODY_QUEUE_GIVE, body, len, field)) {
		return;
	}
	f = wire__frame__unpack(NULL, len, body);
	for (uint32_t i = 0; i <= f->queue_give->more; i++) {
		jobs_given(n->sim->jobs, f->queue_give->id + i);
	}
	wire__frame__free_unpacked(f, NULL);
}

static bool was_given(const struct jobs *j, const struct job *job)
{
	for (size_t i = 0; i < j->n_given; i++) {
		if (j->given[i] == job->id) {
			return true;
		}
	}
	return job->delivered;
}

/* An owner that knows no route to a client sends nothing, but has given the message. Nor does a
 * consumer see the parts of a batch before that is whole. */
static bool is_unseen(const struct sim *s, const struct delivery *d)
{
	return sim_has(s, WITH_FATES) || mounts_has(s, d->key.node);
}

static bool has_unseen(const struct sim *s)
{
	return sim_has(s, WITH_FATES) || s->mounts != NULL;
}

void jobs_given_to_clients(const struct sim_node *n)
{
	const struct delivery *d = has_unseen(n->sim) ? n->node->queues->by_id : NULL;

	for (; d != NULL; d = d->hh_id.next) {
		if (d->since_ms == n->node->now_ms && is_unseen(n->sim, d)) {
			jobs_given(n->sim->jobs, d->id);
		}
	}
}

/* The same, in the turn that has not ended yet. */
static bool is_given_to_client(const struct sim *s, const struct job *job)
{
	for (uint64_t id = 1; has_unseen(s) && id < s->next_id; id++) {
		const struct node *n = s->nodes[id].node;
		const struct delivery *d = n != NULL ? delivery_by_id(n, job->id) : NULL;

		if (d != NULL && is_unseen(s, d)) {
			return true;
		}
	}
	return false;
}

static bool is_free(const struct sim *s, const struct job *job, uint64_t queue)
{
	return s->store == NULL && job->present && job->home == queue && !job->delivered &&
	       !job->moved && !job->erased && s->jobs->looked >= s->jobs->skipped_at &&
	       !was_given(s->jobs, job) && !is_given_to_client(s, job);
}

void jobs_found_none(const struct sim_actor *a)
{
	const struct jobs *j = a->sim->jobs;
	const bool withholds = j->queues[a->queue].pauses || j->queues[a->queue].attr.rate != 0;

	for (unsigned i = j->oldest; i < j->n_jobs && !withholds; i++) {
		const struct job *job = &j->jobs[i];

		if (job->fate == FATE_ACKNOWLEDGED && job->answered_us < a->asked_us &&
			is_free(a->sim, job, a->serial)) {
			sim_fail(a->sim, "empty",
				"consumer %u on node %" PRIu64
				" is told that there is none, and job %u is",
				a->index, a->node, i);
		}
	}
}

/* The first free message of the queue. NULL: there is none. */
static const struct job *first_free(const struct sim *s, uint64_t queue)
{
	const struct jobs *j = s->jobs;
	const struct job *first = NULL;

	for (unsigned i = j->oldest; i < j->n_jobs; i++) {
		const struct job *job = &j->jobs[i];

		if ((first == NULL || job->id < first->id) && is_free(s, job, queue)) {
			first = job;
		}
	}
	return first;
}

static unsigned index_of(const struct jobs *j, const struct job *job)
{
	return (unsigned)(job - j->jobs);
}

void jobs_check_first(const struct sim_actor *a, const struct job *job)
{
	const struct job *first = first_free(a->sim, a->serial);

	if (first != NULL && job->id != 0 && first->id < job->id) {
		sim_fail(a->sim, "first in, first out",
			"job %u is given to consumer %u, and nobody has job %u in front of it",
			index_of(a->sim->jobs, job), a->index, index_of(a->sim->jobs, first));
	}
}

/* An upper limit for the number of messages that were in the queue at any moment of the push. */
static uint64_t most_there(const struct sim_actor *a)
{
	const struct jobs *j = a->sim->jobs;
	uint64_t most = 0;

	for (unsigned i = a->oldest; i < j->n_jobs; i++) {
		const struct job *job = &j->jobs[i];

		most += job->queue == a->queue && job->fate != FATE_REFUSED &&
			job->batch != a->first &&
			(job->gone_us == 0 || job->gone_us >= a->asked_us);
	}
	return most;
}

void jobs_found_full(const struct sim_actor *a)
{
	const struct core_queue_attr *attr = &a->sim->jobs->queues[a->queue].attr;
	uint64_t most = most_there(a);

	if (attr->max_depth == 0 || most == 0 || most + a->n <= attr->max_depth) {
		sim_fail(a->sim, "full",
			"a push of %u by producer %u is refused; at most %" PRIu64 " of %" PRIu64
			" were there",
			a->n, a->index, most, attr->max_depth);
	}
}

void jobs_check_depth(const struct sim_actor *a, const struct core_queue_info *info)
{
	const struct jobs *j = a->sim->jobs;
	uint64_t least = 0;

	if (sim_has(a->sim, WITH_DAMAGE) &&
		state_index(node_state(a->sim->nodes[a->node].node)) > j->looked) {
		return; /* there was no look at it, so jobs may have left that count as present */
	}
	for (unsigned i = j->oldest; i < j->n_jobs; i++) {
		const struct job *job = &j->jobs[i];

		least += job->present && job->home == info->queue &&
			 job->fate == FATE_ACKNOWLEDGED && job->answered_us >= a->up_us &&
			 j->actors[job->producer].node == a->node;
	}
	if (info->depth + info->delayed < least) {
		sim_fail(a->sim, "depth",
			"node %" PRIu64 " tells a depth of %" PRIu64 ", and has pushed %" PRIu64
			" that are there",
			a->node, info->depth, least);
	}
}
