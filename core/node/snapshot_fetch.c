/*
 * snapshot_fetch.c - a stalled node fetches a snapshot from a member that is ahead: see repair.h.
 *
 * That is needed if the others have consumed the damaged messages, and removed their files. Raft
 * would send no snapshot, since this node has the whole log. The node asks for one part at a time,
 * and takes only a snapshot whose last entry it has and knows to be committed. So its log stays as
 * it is, and the snapshot counts like one of its own.
 *
 * The fetch is given up if the stall ends, if the leader sends a snapshot, or if the member is
 * silent; but not after the last part has gone to the disk.
 */
#include "core/node/internal.h"

/* Times --ttl without a part before another member is tried: the member may first have to write a
 * snapshot or repair a chunk, and the link may be slow. Arbitrary. */
#define PATIENCE 3

/* --- asking --------------------------------------------------------------------------------- */

/* The pauses grow, so that repeated parts do not fill a slow link. */
static void ask(struct node *n)
{
	struct snapshot_fetch *f = &n->own->snapshot_fetch;
	Wire__SnapshotWant w = WIRE__SNAPSHOT_WANT__INIT;

	f->again_ms =
		n->now_ms + MAX(n->o.raft.election_timeout_ms, (n->now_ms - f->progress_ms) / 2);
	w.after = stall_fetches_after(n);
	w.index = f->index;
	w.offset = f->offset;
	node_send_to_member(n, f->from, WIRE_FRAME(SNAPSHOT_WANT, snapshot_want, &w));
}

static void end(struct snapshot_fetch *f)
{
	f->from = f->index = f->offset = 0;
	f->writing = f->last = false;
}

static bool may_fetch(const struct node *n)
{
	return n->damage.stalled && n->own->compaction.install_index == 0 &&
	       !raft_is_installing(n->raft) &&
	       n->now_ms >= MAX(n->own->snapshot_fetch.yield_ms, n->own->compaction.no_room_ms);
}

static bool is_connected(const struct node *n, uint64_t member)
{
	return n->env->silent_ms(n->env->ctx, member) != UINT64_MAX;
}

void snapshot_fetch_begin(struct node *n, uint64_t from)
{
	struct snapshot_fetch *f = &n->own->snapshot_fetch;

	if (f->from == 0 && may_fetch(n) && is_connected(n, from)) {
		TRACE(&n->o.raft.trace, TRACE_WARN, "snapshot.fetch",
			"from=%" PRIu64 " applied=%" PRIu64, from, state_index(n->state));
		f->from = from;
		f->progress_ms = n->now_ms;
		ask(n);
	}
}

void snapshot_fetch_tick(struct node *n)
{
	struct snapshot_fetch *f = &n->own->snapshot_fetch;
	const bool silent = n->now_ms >= f->progress_ms + PATIENCE * (uint64_t)n->o.ttl_ms;

	if (f->from == 0 || f->writing) {
		return;
	}
	if (may_fetch(n) && !silent && is_connected(n, f->from)) {
		if (n->now_ms >= f->again_ms) {
			ask(n);
		}
		return;
	}
	if (f->offset > 0) { /* an empty beginning gives the room back */
		n->env->snap_receive(n->env->ctx, f->from, f->index, 0, 0, NULL, 0, false);
	}
	end(f);
}

bool snapshot_fetch_yield(struct node *n)
{
	struct snapshot_fetch *f = &n->own->snapshot_fetch;

	f->yield_ms = n->now_ms + 2 * (uint64_t)n->o.raft.election_timeout_ms;
	if (!f->last) {
		end(f);
	}
	return !f->last;
}

void snapshot_fetch_part(struct node *n, uint64_t from, const Wire__SnapshotPart *w)
{
	struct snapshot_fetch *f = &n->own->snapshot_fetch;

	if (from != f->from || f->writing || !may_fetch(n) ||
		w->offset != (w->index == f->index ? f->offset : 0) ||
		w->index <= state_index(n->state) ||
		w->index > MIN(raft_commit(n->raft), raft_queued_index(n->raft))) {
		return;
	}
	f->index = w->index;
	f->writing = true;
	f->last = w->done;
	f->progress_ms = n->now_ms;
	n->env->snap_receive(n->env->ctx, from, w->index, raft_term_at(n->raft, w->index),
		w->offset, w->data.data, w->data.len, w->done);
}

bool snapshot_fetch_written(
	struct node *n, uint64_t from, uint64_t index, uint64_t next_offset, bool done)
{
	struct snapshot_fetch *f = &n->own->snapshot_fetch;

	if (!f->writing || from != f->from || index != f->index) {
		return false;
	}
	if (done) {
		end(f);
		compaction_fetched(n, index);
		return true;
	}
	f->offset = next_offset;
	f->writing = f->last = false;
	if (may_fetch(n)) {
		ask(n);
	}
	return true;
}

/* --- answering ------------------------------------------------------------------------------ */

/* `to` 0: an unused one. NULL: none. */
static struct snapshot_read *read_for(struct snapshot_fetch *f, uint64_t to)
{
	for (size_t i = 0; i < ARRAY_SIZE(f->reads); i++) {
		if (f->reads[i].to == to) {
			return &f->reads[i];
		}
	}
	return NULL;
}

void snapshot_fetch_want(struct node *n, uint64_t from, const Wire__SnapshotWant *w)
{
	struct snapshot_fetch *f = &n->own->snapshot_fetch;
	const uint64_t index = raft_snapshot_index(n->raft);
	struct snapshot_read *read = read_for(f, from) == NULL ? read_for(f, 0) : NULL;

	if (index <= w->after) {
		if (state_index(n->state) > w->after && n->own->compaction.index <= w->after) {
			n->own->compaction.asked = true;
		}
	} else if (read != NULL) {
		*read = (struct snapshot_read){from, index, w->index == index ? w->offset : 0};
		f->serving_ms = n->now_ms + n->o.ttl_ms;
		scrub_snapshot(n);
		n->env->snap_read(
			n->env->ctx, from, index, read->offset, n->o.raft.snapshot_chunk_bytes);
	}
}

void snapshot_fetch_read(struct node *n, const struct snapshot_read *read, const void *data,
	size_t len, uint64_t total)
{
	struct snapshot_read *asked = read_for(&n->own->snapshot_fetch, read->to);
	Wire__SnapshotPart w = WIRE__SNAPSHOT_PART__INIT;

	if (asked == NULL || asked->index != read->index || asked->offset != read->offset) {
		return;
	}
	asked->to = 0;
	if (data != NULL) {
		w.index = read->index;
		w.offset = read->offset;
		w.data = wire_name(data, len);
		w.done = read->offset + len >= total;
		node_send_to_member(n, read->to, WIRE_FRAME(SNAPSHOT_PART, snapshot_part, &w));
	}
}
