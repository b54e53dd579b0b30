/*
 * readiness.c - may a rolling restart go on to the next machine?
 */
#include "include/coordfs/problem.h"
#include "core/reports/reach.h"

/* Entries are on their way at any time. Arbitrary: a node applies so many in a few milliseconds. */
#define BEHIND_MAX 1024u

static bool has_caught_up(const struct raft *r)
{
	return MIN(raft_applied(r), raft_durable_index(r)) + BEHIND_MAX >= raft_leader_told(r);
}

static bool is_forwarded_for_a_voter(const struct node *n, uint64_t member)
{
	const struct raft_server *witness = raft_config_find(
		raft_config(n->raft), reach_witness(n, member, LINK_FAULT_FORWARDED));

	return witness != NULL && witness->voter;
}

static const char *why_member_is_unready(const struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	const struct raft_server *self = raft_config_find(config, n->o.raft.id);
	struct reach_trouble trouble;
	uint32_t voters = 0;

	if (self == NULL || !has_caught_up(n->raft)) {
		return "this node has not caught up with the leader yet";
	}
	for (const struct raft_server *s = config->servers; s < config->servers + config->n; s++) {
		if (s->voter && s != self && !reach_member(n, s, &trouble)) {
			return "this node does not reach every voter: see 'coordctl members'";
		}
		if (s->voter && reach_witness(n, s->id, LINK_FAULT_FORWARDED) == n->o.raft.id) {
			return "this node reaches a voter only through another node: see 'coordctl "
			       "status'";
		}
		if (s->voter && is_forwarded_for_a_voter(n, s->id)) {
			return "a voter reaches another one only through a third node: see "
			       "'coordctl status'";
		}
		if (s->voter && reach_state(n, s) != MEMBER_LIVE) {
			return "a voter is not live: see 'coordctl members'";
		}
		voters += s->voter;
	}
	if (!self->voter && !self->demoted && voters < n->o.voters_wanted) {
		return "this node is not a voter yet";
	}
	return voters == 2 ? "a cluster of two voters can spare neither: add a third" : NULL;
}

const char *core_why_unready(struct core *c)
{
	const struct node *n = node_of_core(c);
	const enum core_problem obstacle = core_obstacle(c);

	if (n->stopping) {
		return "this node is stopping";
	}
	if (obstacle == PROBLEM_NO_SERVER || obstacle == PROBLEM_NO_MAJORITY) {
		return "no leader is known: 'coordctl status' says why";
	}
	if (obstacle == PROBLEM_NO_SESSION) {
		return "this node has no session";
	}
	if (obstacle == PROBLEM_REQUESTS_HANG) {
		return "requests hang on this node: see 'coordctl status'";
	}
	if (!n->o.client && core_problem_detail(c, PROBLEM_DIR_REMOVED) != NULL) {
		return "the data directory of this node is gone or incomplete: see 'coordctl "
		       "status'";
	}
	return n->o.client ? NULL : why_member_is_unready(n);
}
