/*
 * report.c - queries about a struct raft.
 */
#include "core/raft/raft_internal.h"

enum raft_role raft_role(const struct raft *r)
{
	return r->role;
}

uint64_t raft_term(const struct raft *r)
{
	return r->term;
}

uint64_t raft_leader(const struct raft *r)
{
	return r->leader;
}

bool raft_leader_ready(const struct raft *r)
{
	return r->role == RAFT_LEADER && r->applied >= r->term_start;
}

uint64_t raft_term_start(const struct raft *r)
{
	return r->term_start;
}

uint64_t raft_commit(const struct raft *r)
{
	return r->commit;
}

uint64_t raft_leader_told(const struct raft *r)
{
	return r->role == RAFT_LEADER ? r->commit : r->leader_commit;
}

uint64_t raft_snapshot_received(const struct raft *r)
{
	return r->incoming.next;
}

uint64_t raft_applied(const struct raft *r)
{
	return r->applied;
}

bool raft_is_applying(const struct raft *r)
{
	return r->applying;
}

uint64_t raft_last_index(const struct raft *r)
{
	return rlog_last(&r->log);
}

uint64_t raft_durable_index(const struct raft *r)
{
	return r->durable;
}

uint64_t raft_durable_term(const struct raft *r)
{
	return r->durable_term;
}

uint64_t raft_stored_by(const struct raft *r, uint64_t id)
{
	const struct peer *p = raft_peer_find(r, id);

	if (id == r->o.id) {
		return r->durable;
	}
	return p != NULL ? p->match : 0;
}

uint64_t raft_queued_index(const struct raft *r)
{
	return r->queued;
}

uint64_t raft_snapshot_index(const struct raft *r)
{
	return r->snapshot_index;
}

uint64_t raft_term_at(const struct raft *r, uint64_t index)
{
	return rlog_term(&r->log, index);
}

const struct raft_entry *raft_entry_at(const struct raft *r, uint64_t index)
{
	return index > r->log.prev_index && index <= raft_last_index(r) ? *rlog_at(&r->log, index)
									: NULL;
}

size_t raft_log_bytes(const struct raft *r)
{
	return r->log.bytes;
}

size_t raft_peers(const struct raft *r, struct raft_peer_report *ret_rows, size_t max)
{
	size_t n = 0;

	if (r->role != RAFT_LEADER) {
		return 0;
	}
	for (size_t i = 0; i < r->n_peers; i++) {
		const struct peer *p = &r->peers[i];

		if (p->leaving) {
			continue;
		}
		if (n < max) {
			ret_rows[n] = (struct raft_peer_report){.id = p->id,
				.match = p->match,
				.next = p->next,
				.heard_ms = p->heard_ms,
				.has_room = p->has_room,
				.snapshot = p->state == PEER_SNAPSHOT,
				.snapshot_sent = p->snap_offset};
			if (p->snap_total != RAFT_NUMBER_MAX) {
				ret_rows[n].snapshot_bytes = p->snap_total;
			}
		}
		n++;
	}
	return n;
}
