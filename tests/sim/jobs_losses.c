/*
 * jobs_losses.c - messages that no node can read, in runs with WITH_LOSSES: see jobs.h.
 *
 * Their files never come back. When the faults have stopped, an operator starts or removes
 * the members that are away, as these might have a copy, and skips the messages.
 */
#include "tests/sim/jobs.h"

void jobs_skipped(const struct sim_node *n, uint64_t count)
{
	struct jobs *j = n->sim->jobs;
	const uint64_t index = state_index(node_state(n->node));

	if (index > j->skipped_at) { /* the first node that applies this entry */
		j->skipped_at = index;
		j->n_skipped += count;
	}
}

/* core_queue_fn */
static void on_answer(void *arg, enum status st, uint64_t count)
{
	((struct jobs *)arg)->skipping = 0;
}

/* Stalled nodes cannot remove a member, so one that never ran is started. */
static void see_to_absent_members(struct sim_node *leader)
{
	const struct raft_config *config = raft_config(node_raft(leader->node));
	struct sim *s = leader->sim;

	for (size_t i = 0; i < config->n; i++) {
		const uint64_t id = config->servers[i].id;

		if (id == s->next_id && s->nodes[id].presence == SIM_ABSENT) {
			s->next_id++;
			cluster_join(s, id, config);
		} else if (s->nodes[id].presence == SIM_ABSENT) {
			cluster_change(leader, RAFT_REMOVE, id);
			return;
		}
	}
}

void jobs_skip_lost(struct sim *s)
{
	struct sim_node *leader = cluster_leader(s);
	struct jobs *j = s->jobs;
	const struct queue *q;
	struct damage lost;

	if (j == NULL || j->skipping != 0 || !sim_has(s, WITH_LOSSES) || leader == NULL ||
		leader->presence != SIM_UP) {
		return;
	}
	see_to_absent_members(leader);
	q = state_queues(node_state(leader->node));
	while (q != NULL && !damage_first_lost(q, &lost)) {
		q = q->next;
	}
	if (q == NULL) {
		return;
	}
	j->skipping = leader->id;
	(void)turn_begin(leader);
	(void)core_queue_move(node_core(leader->node),
		&(struct core_move){.queue = q->serial, .skip = true}, on_answer, j);
	turn_end(leader);
}

bool jobs_count_as_skipped(struct jobs *j, struct job *job)
{
	if (!job->skipped && j->n_skipped > 0) {
		job->skipped = true;
		j->n_skipped--;
	}
	return job->skipped;
}
