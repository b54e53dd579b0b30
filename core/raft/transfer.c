/*
 * transfer.c - leadership handed over on purpose (thesis 3.10).
 *
 * The leader stops taking proposals, waits until the successor has the whole log, and sends it
 * TIMEOUT_NOW. The successor stands for election at once; its VOTE_REQ is marked `transfer`, so
 * that servers answer it although their leader is alive. If the transfer has not succeeded after an
 * election timeout, the leader goes on as before; a leader whose disk is full or stalls tries
 * again.
 */
#include "core/raft/raft_internal.h"

/* Limit of the wait between two attempts of a leader whose disk is full or stalls; the wait doubles
 * up to here. Arbitrary: each attempt may cost an election. */
#define OFFER_WAIT_MAX_MS 10000

/* Prefer a voter with free disk space, then the one that will have the whole log first. */
static bool is_better(const struct peer *p, const struct peer *than)
{
	return p->has_room != than->has_room ? p->has_room : p->match > than->match;
}

/* The best successor among the voters that answer; NULL: none answers. */
static struct peer *best_successor(const struct raft *r)
{
	struct peer *best = NULL;

	for (size_t i = 0; i < r->n_peers; i++) {
		struct peer *p = &r->peers[i];

		if (p->voter && raft_peer_is_alive(r, p) && (best == NULL || is_better(p, best))) {
			best = p;
		}
	}
	return best;
}

int raft_transfer(struct raft *r, uint64_t to, uint64_t now_ms)
{
	const struct peer *p;

	raft_clock(r, now_ms);
	if (r->role != RAFT_LEADER) {
		return -EAGAIN;
	}
	p = to == 0 ? best_successor(r) : raft_peer_find(r, to);
	if (p == NULL || !p->voter) {
		return -EAGAIN;
	}
	r->transfer_to = p->id;
	r->transfer_deadline_ms = r->now_ms + r->o.election_timeout_ms;
	r->transfer_sent_ms = 0;
	TRACE(&r->o.trace, TRACE_INFO, "raft.transfer",
		"id=%" PRIu64 " term=%" PRIu64 " to=%" PRIu64, r->o.id, r->term, p->id);
	return 0;
}

/* Hand leadership over to a voter with free disk space, if one answers. The wait before the next
 * attempt doubles. */
static void offer(struct raft *r)
{
	const struct peer *p = best_successor(r);

	if (p == NULL || !p->has_room || r->now_ms < r->offer_ms) {
		return;
	}
	r->offer_wait_ms = MIN(MAX(2 * r->offer_wait_ms, 2 * (uint64_t)r->o.election_timeout_ms),
		(uint64_t)OFFER_WAIT_MAX_MS);
	r->offer_ms = r->now_ms + r->offer_wait_ms;
	(void)raft_transfer(r, p->id, r->now_ms); /* cannot fail: `p` is a voter */
}

void raft_set_readonly(struct raft *r, bool readonly, uint64_t now_ms)
{
	raft_clock(r, now_ms);
	if (r->readonly == readonly) {
		return;
	}
	r->readonly = readonly;
	r->reserve_used = 0;
	if (readonly && r->role == RAFT_LEADER) {
		offer(r);
	}
}

static void tell_to_stand(struct raft *r, const struct peer *p)
{
	struct raft_msg m = {
		.kind = RAFT_TIMEOUT_NOW, .from = r->o.id, .to = p->id, .term = r->term};

	r->env.send(r->env.ctx, &m);
}

/* A server that is elected right after its start learns only then how much it has to apply. A voter
 * that has applied more accepts the offer. */
static bool is_slow_to_begin(const struct raft *r)
{
	return r->applying && !raft_leader_ready(r) &&
	       r->now_ms - r->elected_ms >= r->o.election_timeout_ms;
}

void raft_transfer_tick(struct raft *r)
{
	if (r->transfer_to != 0 && r->now_ms >= r->transfer_deadline_ms) {
		TRACE(&r->o.trace, TRACE_WARN, "raft.transfer_failed", "id=%" PRIu64 " to=%" PRIu64,
			r->o.id, r->transfer_to);
		r->transfer_to = 0;
	}
	if (r->transfer_to != 0) {
		return;
	}
	if (r->readonly || raft_disk_is_behind(r) || is_slow_to_begin(r)) {
		offer(r);
	} else {
		r->offer_ms = 0;
		r->offer_wait_ms = 0;
	}
}

void raft_transfer_flush(struct raft *r)
{
	const struct peer *p;

	if (r->transfer_to == 0) {
		return;
	}
	p = raft_peer_find(r, r->transfer_to);
	ASSERT(p != NULL && p->voter); /* no configuration changes during a transfer */
	if (p->match < rlog_last(&r->log)) {
		return;
	}
	if (r->transfer_sent_ms == 0 || r->now_ms - r->transfer_sent_ms >= r->o.heartbeat_ms) {
		r->transfer_sent_ms = MAX(r->now_ms, (uint64_t)1);
		tell_to_stand(r, p);
	}
}

void raft_leave_if_removed(struct raft *r)
{
	const struct peer *p;

	if (r->role != RAFT_LEADER || r->self_voter || raft_config_index(r) > r->commit) {
		return;
	}
	p = best_successor(r);
	if (p != NULL) {
		tell_to_stand(r, p);
	}
	raft_become_follower(r, r->term, 0);
}

void raft_on_timeout_now(struct raft *r, const struct raft_msg *m)
{
	if (r->role != RAFT_FOLLOWER || m->from != r->leader || !raft_may_stand(r)) {
		TRACE(&r->o.trace, TRACE_DEBUG, "raft.transfer_ignored",
			"id=%" PRIu64 " from=%" PRIu64 " term=%" PRIu64, r->o.id, m->from, m->term);
		return;
	}
	raft_campaign(r, true);
}
