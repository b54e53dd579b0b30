/*
 * readiness.c - gathers what this machine knows of the voters. From these facts follow the failure
 * tolerance, and whether a rolling restart may go on to the next machine.
 *
 * Whether a voter stores entries is measured (proof.h). Beyond that, the other servers report only
 * their faults (core/node/health.c), as those of older releases do.
 */
#include "core/reports/tolerance/readiness.h"

#include "include/coordfs/problem.h"
#include "core/reports/conditions.h"
#include "core/reports/reach.h"
#include "core/reports/tolerance/proof.h"
#include "core/reports/tolerance/tolerance.h"

/* Entries are on their way at any time. Arbitrary: a node applies so many in a few milliseconds. */
#define BEHIND_MAX 1024u

static bool has_caught_up(const struct raft *r)
{
	return MIN(raft_applied(r), raft_durable_index(r)) + BEHIND_MAX >= raft_leader_told(r);
}

/* With these problems a server still stores entries, but cannot be relied on. A disk that hangs
 * matters here only under a leader of an older release, which demands no proof. */
static bool is_sound(const struct node *n, uint64_t member)
{
	return conditions_detail(n, member, PROBLEM_DISK_FULL) == NULL &&
	       conditions_detail(n, member, PROBLEM_STALLED) == NULL &&
	       conditions_detail(n, member, PROBLEM_DIR_REMOVED) == NULL &&
	       conditions_detail(n, member, PROBLEM_DISK_HANGS) == NULL;
}

static size_t list_voters(
	const struct node *n, const struct raft_server *ret_voters[RAFT_VOTERS_MAX])
{
	const struct raft_config *members = node_members(n);
	size_t count = 0;

	for (size_t i = 0; i < members->n && count < RAFT_VOTERS_MAX; i++) {
		if (members->servers[i].voter) {
			ret_voters[count++] = &members->servers[i];
		}
	}
	return count;
}

/* Nothing is known of the links of a voter that is not live. */
static struct voter_facts gather(const struct node *n)
{
	const struct raft_server *voters[RAFT_VOTERS_MAX];
	struct voter_facts f = {.n_voters = (unsigned)list_voters(n, voters)};

	for (unsigned a = 0; a < f.n_voters; a++) {
		const uint64_t id = voters[a]->id;

		if (reach_state(n, voters[a]) != MEMBER_LIVE) {
			continue;
		}
		if (id != n->o.raft.id || has_caught_up(n->raft)) {
			f.caught_up |= 1u << a;
		}
		if (!proof_is_missing(n, id) && is_sound(n, id)) {
			f.can_write |= 1u << a;
		}
		for (unsigned b = 0; b < f.n_voters; b++) {
			if (reach_is_direct(n, id, voters[b]->id)) {
				f.reaches[a] |= 1u << b;
			}
		}
	}
	return f;
}

unsigned readiness_tolerance(const struct node *n)
{
	const struct voter_facts f = gather(n);

	return tolerance_of(&f);
}

static const char *why_link_is_unready(const struct node *n, const struct raft_server *s)
{
	struct reach_trouble trouble;

	if (s->id != n->o.raft.id && !reach_member(n, s, &trouble)) {
		return "this node does not reach every voter: see 'coordctl members'";
	}
	if (!reach_is_direct(n, n->o.raft.id, s->id)) {
		return "this node reaches a voter only through another node: see 'coordctl status'";
	}
	return NULL;
}

/* A rolling restart waits for all voters, even if the cluster could spare another one. */
static const char *why_voters_are_unready(const struct voter_facts *f)
{
	const unsigned all = (1u << f->n_voters) - 1;

	if (f->caught_up != all) {
		return "a voter is not live, or not up to date: see 'coordctl status'";
	}
	for (unsigned i = 0; i < f->n_voters; i++) {
		if (f->reaches[i] != all) {
			return "a voter reaches another one only through a third node, or not at "
			       "all: see 'coordctl status'";
		}
	}
	if (f->n_voters == 1 || tolerance_of(f) > 0) {
		return NULL;
	}
	return f->n_voters == 2
		       ? "a cluster of two voters can spare neither: add a third"
		       : "a voter cannot write to its disk, or hangs: see 'coordctl status'";
}

static const char *why_member_is_unready(const struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	const struct raft_server *self = raft_config_find(config, n->o.raft.id);
	const struct voter_facts f = gather(n);

	if (self == NULL || !has_caught_up(n->raft)) {
		return "this node has not caught up with the leader yet";
	}
	for (const struct raft_server *s = config->servers; s < config->servers + config->n; s++) {
		const char *why = s->voter ? why_link_is_unready(n, s) : NULL;

		if (why != NULL) {
			return why;
		}
	}
	if (!self->voter && !self->demoted && f.n_voters < n->o.voters_wanted) {
		return "this node is not a voter yet";
	}
	return why_voters_are_unready(&f);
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
	if (obstacle == PROBLEM_NOT_STORING) {
		return "no majority of the voters stores changes: see 'coordctl status'";
	}
	if (!n->o.client && core_problem_detail(c, PROBLEM_DIR_REMOVED) != NULL) {
		return "the data directory of this node is gone or incomplete: see 'coordctl "
		       "status'";
	}
	return n->o.client ? NULL : why_member_is_unready(n);
}
