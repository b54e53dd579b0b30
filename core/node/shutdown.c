/*
 * shutdown.c - the clean stop of a node: it ends its session, and hands leadership over.
 */
#include "core/cache/caches.h"
#include "core/locks/locks.h"
#include "core/node/internal.h"
#include "core/queues/queues.h"

/* End the session, and with it all that the node holds. */
static void end_session(struct node *n)
{
	queues_shutdown(n);
	commands_shutdown(n);
	submit_flush(n); /* acknowledgements: behind the session's end they would be void */
	lease_close(n);
	locks_shutdown(n); /* answer the rest, and take back answers that are void now */
}

/* Are all closed writes in the log, and do all callers have the results of their commands? */
static bool may_end_session(const struct node *n)
{
	return caches_are_closed(n) && !queues_have_last_lines(n) && commands_are_answered(n);
}

void node_shutdown(struct node *n, uint32_t max_ms)
{
	n->stopping = true;
	node_set_lost(n, true);
	n->own->stop_ms = n->now_ms + max_ms;
	takeover_shutdown(n);
	locks_shutdown(n);
	caches_shutdown(n);
	if (may_end_session(n)) {
		end_session(n);
	}
}

static bool is_alone(const struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	size_t voters = 0;

	for (size_t i = 0; i < config->n; i++) {
		voters += config->servers[i].voter;
	}
	return voters <= 1;
}

bool node_leads_others(const struct node *n)
{
	return !n->o.client && raft_role(n->raft) == RAFT_LEADER && !is_alone(n);
}

void node_leave_leadership(struct node *n, uint64_t to)
{
	if (node_leads_others(n) &&
		(n->own->handed_over_ms == 0 ||
			n->now_ms > n->own->handed_over_ms + n->o.raft.election_timeout_ms)) {
		n->own->handed_over_ms = n->now_ms;
		(void)raft_transfer(n->raft, to, n->now_ms); /* the next tick tries again */
	}
}

/* The part of a shutdown's time that is kept for ending the session and leadership. */
#define CLOSE_MS 1000

/* Finish what is under way, end the session, hand leadership over, stop. */
void shutdown_tick(struct node *n)
{
	bool overdue = n->now_ms >= n->own->stop_ms;

	if (n->own->stopped) {
		return;
	}
	if (n->lease.session != 0 && !may_end_session(n) &&
		n->now_ms + CLOSE_MS < n->own->stop_ms) {
		return;
	}
	if (n->lease.state != LEASE_CLOSED) {
		end_session(n);
		return;
	}
	if (!overdue && state_session_of_node(n->state, n->o.raft.id) != NULL) {
		lease_close(n);
		return;
	}
	if (!overdue && node_leads_others(n)) {
		node_leave_leadership(n, 0);
		return;
	}
	n->own->stopped = true;
	n->env->stopped(n->env->ctx);
}
