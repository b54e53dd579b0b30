/*
 * replication.c - the leader's side of the log: send, count, commit.
 *
 * The leader sends two kinds of APPEND_REQ. One carries entries, or looks for the place where the
 * logs agree; it starts at `next`. The other is a heartbeat, a ReadIndex round or a new commit
 * index; it starts at `match`, where the logs are known to agree, so it is never refused.
 *
 * Entries may be lost, but on a slow link they are only late. So no timer sends them again. When
 * they stay unanswered for two heartbeats, an empty request follows them, which the follower
 * refuses if any are missing. A heartbeat may overtake entries on the way; that request may not.
 */
#include "core/raft/raft_internal.h"

/* Upper bound of an entry's bytes in a message besides its payload: tags, lengths, numbers. */
#define ENTRY_OVERHEAD 40u
/* So many bytes of entries delay nothing even on a slow link: 30 ms at 1 Mbit/s. */
#define FEW_BYTES (4u << 10)
/* Bytes stand in for messages for so many election timeouts, and no longer: they may be the last
 * ones of a leader that has stepped down. Arbitrary. */
#define BUSY_TIMEOUTS 4
/* A follower with a full disk that acknowledges nothing for so many election timeouts has no room
 * for the entries. Arbitrary. */
#define NO_ROOM_TIMEOUTS 4

/* --- sending ----------------------------------------------------------------------------- */

static void send_append(struct raft *r, struct peer *p, uint64_t prev, size_t n)
{
	struct raft_msg m = {
		.kind = RAFT_APPEND_REQ,
		.from = r->o.id,
		.to = p->id,
		.term = r->term,
		.index = prev,
		.log_term = rlog_term(&r->log, prev),
		.commit = r->commit,
		.round = r->round,
		.acked = p->match,
		.voted = p->voted,
		.entries = n > 0 ? rlog_at(&r->log, prev + 1) : NULL,
		.n_entries = n,
	};

	p->commit_sent = r->commit;
	if (prev + n <= p->match || p->inflight_bytes <= FEW_BYTES) {
		p->round_sent = r->round; /* else a heartbeat brings the round sooner */
	}
	r->env.send(r->env.ctx, &m);
}

/* The entries from `next` on that fit into one message. */
static struct batch batch_from(const struct raft *r, uint64_t next)
{
	struct batch b = {.last = next - 1};

	while (b.last < raft_due(r) && b.last + 1 - next < r->o.append_entries_max) {
		size_t bytes = b.bytes + (*rlog_at(&r->log, b.last + 1))->len + ENTRY_OVERHEAD;

		if (b.bytes > 0 && bytes > r->o.append_bytes_max) {
			break;
		}
		b = (struct batch){b.last + 1, bytes};
	}
	return b;
}

/* A probe may be refused or repeated, so it carries entries only if they are few. */
static void send_probe(struct raft *r, struct peer *p)
{
	struct batch b = batch_from(r, p->next);
	bool carries = raft_peer_is_alive(r, p) && b.bytes <= FEW_BYTES;

	p->probing = true;
	p->probe_ms = r->now_ms;
	send_append(r, p, p->next - 1, carries ? b.last + 1 - p->next : 0);
}

static void send_batch(struct raft *r, struct peer *p)
{
	struct batch b = batch_from(r, p->next);
	size_t slot = (p->inflight_head + p->n_inflight) % r->o.inflight_max;

	if (p->n_inflight == 0) {
		p->progress_ms = r->now_ms;
		p->awaited_ms = r->now_ms;
	}
	p->inflight[slot] = b;
	p->n_inflight++;
	p->inflight_bytes += b.bytes;
	send_append(r, p, p->next - 1, b.last + 1 - p->next);
	p->next = b.last + 1;
}

static void send_window(struct raft *r, struct peer *p)
{
	while (p->next <= raft_due(r) && p->n_inflight < r->o.inflight_max &&
		p->inflight_bytes < r->o.inflight_bytes_max && raft_peer_is_alive(r, p)) {
		send_batch(r, p);
	}
	if (r->heartbeat_due && p->n_inflight > 0 &&
		r->now_ms - p->progress_ms >= 2 * (uint64_t)r->o.heartbeat_ms) {
		p->progress_ms = r->now_ms;
		send_append(r, p, p->next - 1, 0);
	}
}

/* Only a snapshot lets such a follower drop its log, and it cannot take one of its own before it
 * has the entries that shrink its state. A new leader has none in flight: its probe waits for those
 * that the follower has only in memory. */
static bool needs_snapshot_for_room(const struct raft *r, const struct peer *p)
{
	const bool is_awaited = p->n_inflight > 0 || (p->match != 0 && p->next > p->match + 1);

	return !p->has_room && is_awaited && p->match < r->snapshot_index &&
	       r->now_ms - p->awaited_ms >= NO_ROOM_TIMEOUTS * (uint64_t)r->o.election_timeout_ms;
}

static void send_entries(struct raft *r, struct peer *p)
{
	if (p->state != PEER_SNAPSHOT &&
		(p->next <= r->log.prev_index || needs_snapshot_for_room(r, p))) {
		raft_peer_start_snapshot(r, p);
	}
	switch (p->state) {
	case PEER_PROBE:
		if (!p->probing) {
			send_probe(r, p);
		}
		break;
	case PEER_REPLICATE:
		send_window(r, p);
		break;
	case PEER_SNAPSHOT:
		raft_send_snapshot(r, p);
		break;
	}
}

static void send_word(struct raft *r, struct peer *p)
{
	uint64_t has = p->state == PEER_REPLICATE ? p->next - 1 : p->match; /* as far as we know */
	bool round = p->round_sent < r->round && (p->voter || r->heartbeat_due);
	bool commit = p->commit_sent < MIN(r->commit, has);
	uint64_t prev = rlog_term(&r->log, p->match) != 0 ? p->match : 0;

	if (!round && !commit) {
		return;
	}
	/* If `match` is compacted away, `prev` is 0: all logs agree at their start. */
	send_append(r, p, prev, 0);
}

void raft_replicate(struct raft *r)
{
	if (r->round_wanted || r->heartbeat_due) {
		r->round++;
		r->round_wanted = false;
	}
	for (size_t i = 0; i < r->n_peers; i++) {
		send_entries(r, &r->peers[i]);
		send_word(r, &r->peers[i]);
	}
	r->heartbeat_due = false;
	raft_peers_see_off(r);
}

/* --- time -------------------------------------------------------------------------------- */

static void peer_tick(struct raft *r, struct peer *p)
{
	if (p->state == PEER_PROBE && r->now_ms - p->probe_ms >= r->o.heartbeat_ms) {
		p->probing = false;
	}
}

void raft_replication_tick(struct raft *r)
{
	if (r->now_ms < r->heartbeat_ms) {
		return;
	}
	r->heartbeat_ms = r->now_ms + r->o.heartbeat_ms;
	r->heartbeat_due = true;
	for (size_t i = 0; i < r->n_peers; i++) {
		peer_tick(r, &r->peers[i]);
	}
}

void raft_peer_up(struct raft *r, uint64_t id)
{
	struct peer *p = raft_peer_find(r, id);

	if (r->role == RAFT_LEADER && p != NULL && p->state == PEER_REPLICATE) {
		raft_peer_probe(r, p, p->match + 1);
	}
	r->ack_due |= r->role != RAFT_LEADER && r->leader == id;
}

void raft_peer_busy(struct raft *r, uint64_t id, uint64_t now_ms)
{
	uint64_t grace_ms = BUSY_TIMEOUTS * (uint64_t)r->o.election_timeout_ms;
	struct peer *p = raft_peer_find(r, id);

	raft_clock(r, now_ms);
	if (r->role == RAFT_LEADER && p != NULL && r->now_ms - p->heard_ms < grace_ms) {
		p->busy_ms = r->now_ms;
	} else if (r->leader == id && r->now_ms - r->contact_ms < grace_ms) {
		raft_reset_election_timer(r);
	}
}

/* --- answers ----------------------------------------------------------------------------- */

static void on_match(struct raft *r, struct peer *p, uint64_t match)
{
	const bool can_append = p->has_room || match > p->match;

	if (match > p->match) {
		p->match = match;
		p->awaited_ms = r->now_ms;
		p->progress_ms = r->now_ms;
		p->next = MAX(p->next, match + 1);
	}
	while (p->n_inflight > 0 && p->inflight[p->inflight_head].last <= p->match) {
		p->inflight_bytes -= p->inflight[p->inflight_head].bytes;
		p->inflight_head = (p->inflight_head + 1) % r->o.inflight_max;
		p->n_inflight--;
	}
	if (p->state == PEER_PROBE && match + 1 >= p->next) {
		p->state = PEER_REPLICATE;
		p->next = match + 1;
	}
	if (p->state == PEER_SNAPSHOT && p->match >= r->log.prev_index && can_append) {
		raft_peer_probe(r, p, p->match + 1);
	}
}

static void on_refused(struct raft *r, struct peer *p, const struct raft_msg *m)
{
	uint64_t agree = rlog_last_at_most(&r->log, m->index, m->log_term);

	/* Ignore a late refusal: the peer has acknowledged more since, or an earlier place was
	 * tried, or the entries were sent again after it. */
	if (p->state == PEER_SNAPSHOT || agree + 1 >= p->next || m->index < p->match ||
		(p->state == PEER_REPLICATE && m->round < p->resent_round)) {
		return;
	}
	TRACE(&r->o.trace, TRACE_DEBUG, "raft.refused",
		"id=%" PRIu64 " by=%" PRIu64 " next=%" PRIu64 " agree=%" PRIu64, r->o.id, p->id,
		p->next, agree);
	raft_peer_probe(r, p, agree + 1);
	p->resent_round = r->round + 1;
	r->round_wanted = true; /* so that later refusals can be told from earlier ones */
}

void raft_on_append_resp(struct raft *r, const struct raft_msg *m)
{
	struct peer *p = raft_peer_find(r, m->from);

	if (r->role != RAFT_LEADER || p == NULL) {
		return;
	}
	if (m->round > r->round || (m->ok && m->index > rlog_last(&r->log))) {
		TRACE(&r->o.trace, TRACE_ERROR, "raft.impossible_ack",
			"id=%" PRIu64 " from=%" PRIu64 " index=%" PRIu64 " round=%" PRIu64, r->o.id,
			m->from, m->index, m->round);
		return;
	}
	p->heard_ms = r->now_ms;
	p->has_room = !m->readonly;
	p->round_acked = MAX(p->round_acked, m->round);
	if (m->ok) {
		on_match(r, p, m->index);
	} else {
		on_refused(r, p, m);
	}
}

/* Only entries of this term are committed by counting; earlier ones are committed with them (thesis
 * 3.6.2). */
void raft_leader_commit(struct raft *r)
{
	uint64_t index = raft_quorum_match(r);

	if (index > r->commit && (index >= r->term_start || PLANTED(PLANT_COMMIT_OLD_TERM))) {
		for (uint64_t i = r->commit + 1; i <= index; i++) {
			r->uncommitted_bytes -= rlog_entry_bytes(*rlog_at(&r->log, i));
		}
		raft_set_commit(r, index);
	}
}
