/*
 * repair.c - fetches the messages of damaged chunks, and answers such requests: see repair.h.
 *
 * A round asks all members for one chunk, and ends with the first offer that repairs it
 * (core/state/backlog/damage.h), with the last answer, or after --ttl, as links may be slow. Rounds
 * are repeated as long as the chunk is damaged, also if it is lost, since a disk or a file may come
 * back.
 */
#include "core/node/internal.h"
#include "core/queues/queues.h"

static void trace_chunk(
	struct node *n, enum trace_level level, const char *event, const struct damage *chunk)
{
	TRACE(&n->o.raft.trace, level, event,
		"queue=%" PRIu64 " first=%" PRIu64 " last=%" PRIu64 " messages=%" PRIu64,
		chunk->queue, chunk->first_id, chunk->last_id, chunk->count);
}

/* --- asking --------------------------------------------------------------------------------- */

void repair_done(struct node *n, const struct damage *chunk)
{
	trace_chunk(n, TRACE_INFO, "backlog.repaired", chunk);
	queues_repaired(n, chunk->queue);
	n->own->repair.again_ms = 0; /* what has kept the other chunks waiting may be over too */
}

static bool try_record(struct node *n, const struct damage *chunk, const uint8_t *data, size_t len)
{
	if (!damage_repair(backlog_of(n), chunk, data, len)) {
		return false;
	}
	repair_done(n, chunk);
	return true;
}

void repair_ask(struct node *n, uint64_t to, const struct damage *chunk, bool give_up)
{
	Wire__ChunkWant w = WIRE__CHUNK_WANT__INIT;

	w.queue = chunk->queue;
	w.first_id = chunk->first_id;
	w.last_id = chunk->last_id;
	w.count = chunk->count;
	w.index = state_index(n->state);
	w.give_up = give_up;
	node_send_to_member(n, to, WIRE_FRAME(CHUNK_WANT, chunk_want, &w));
}

static void round_begin(struct node *n, struct repair_round *round, const struct damage *chunk)
{
	const struct raft_config *config = raft_config(n->raft);

	if (try_record(n, chunk, NULL, 0)) {
		return;
	}
	*round = (struct repair_round){
		.chunk = *chunk, .end_ms = n->now_ms + n->o.ttl_ms, .verdict.state = DAMAGE_LOST};
	for (size_t i = 0; i < config->n; i++) {
		const struct raft_server *s = &config->servers[i];

		if (s->id == n->o.raft.id) {
			continue;
		}
		if (n->env->silent_ms(n->env->ctx, s->id) == UINT64_MAX) {
			round->verdict.state = DAMAGE_ASKED;
		} else {
			round->awaited[round->n_awaited++] = s->id;
		}
		repair_ask(n, s->id, chunk, false);
	}
}

static bool is_same(const struct damage *a, const struct damage *b)
{
	return a->count != 0 && a->queue == b->queue && a->first_id == b->first_id;
}

/* The chunk is lost only if each member has said that it has no copy. */
static void round_failed(struct node *n, struct repair_round *round)
{
	struct repair_verdict *v = &round->verdict;

	v->state = round->n_awaited > 0 ? DAMAGE_ASKED : v->state;
	if (damage_set_state(backlog_of(n), &round->chunk, &v->state) && v->state == DAMAGE_LOST) {
		trace_chunk(n, TRACE_ERROR, "backlog.lost", &round->chunk);
		compaction_renew(n); /* so that other nodes can get a snapshot */
		n->own->repair.again_ms = 0;
	}
	if (is_same(&n->own->stall.chunk, &round->chunk)) {
		n->own->stall.verdict = *v;
	}
	round->chunk.count = 0;
}

/* The member's last entries may be those of a deposed leader. Only the leader finds that out. */
static bool needs_snapshot(const struct node *n, uint64_t member, uint64_t last_index)
{
	struct raft_peer_report peers[RAFT_SERVERS_MAX];
	const size_t n_peers = MIN(raft_peers(n->raft, peers, RAFT_SERVERS_MAX), RAFT_SERVERS_MAX);

	for (size_t i = 0; i < n_peers; i++) {
		if (peers[i].id == member && peers[i].snapshot) {
			return true;
		}
	}
	return last_index < state_index(n->state) && raft_entry_at(n->raft, last_index + 1) == NULL;
}

/* How far can the chunk be given up, for this member? A member that is behind, or repairs its own
 * copy, may have the messages later. But one that needs a snapshot first must not be waited for,
 * because no snapshot can be sent while the chunk is neither repaired nor lost. */
static enum damage_state judge(const struct node *n, uint64_t from, const Wire__ChunkOffer *w)
{
	const bool behind = w->last_index < state_index(n->state);

	if (w->repairing && !w->damaged) {
		return DAMAGE_ASKED; /* it is searching its log, which needs no other member */
	}
	if (needs_snapshot(n, from, w->last_index)) {
		return DAMAGE_LOST;
	}
	if (w->damaged) {
		return w->repairing ? DAMAGE_REFUSED : DAMAGE_LOST;
	}
	/* Others wait for a chunk that is ASKED here, but the leader's log may be shorter. */
	return behind ? DAMAGE_REFUSED : DAMAGE_ASKED;
}

static void note_refusal(
	struct node *n, struct repair_round *round, uint64_t from, const Wire__ChunkOffer *w)
{
	struct repair_verdict *v = &round->verdict;

	for (size_t i = 0; i < round->n_awaited; i++) {
		if (round->awaited[i] != from) {
			continue;
		}
		round->awaited[i] = round->awaited[--round->n_awaited];
		v->state = MIN(v->state, judge(n, from, w));
		if (w->index > MAX(state_index(n->state), v->ahead_index)) {
			v->ahead = from;
			v->ahead_index = w->index;
		}
		return;
	}
}

/* An offer counts even if its round is over: the link may be slow. */
static void offered(struct node *n, uint64_t from, const Wire__ChunkOffer *w)
{
	struct repair *r = &n->own->repair;
	struct damage chunk = {.queue = w->queue, .first_id = w->first_id};

	if (raft_config_find(raft_config(n->raft), from)->voter) {
		n->own->stall.others_applied = MAX(n->own->stall.others_applied, w->index);
	}
	if (backlog_of(n) == NULL || !damage_remains(backlog_of(n), &chunk) ||
		(w->record.len > 0 && try_record(n, &chunk, w->record.data, w->record.len))) {
		return;
	}
	for (size_t i = 0; i < REPAIR_ROUNDS; i++) {
		if (is_same(&r->rounds[i].chunk, &chunk)) {
			note_refusal(n, &r->rounds[i], from, w);
		}
	}
}

/* The chunk that stalls the node need not wait until it is its turn. */
static bool take_urgent(struct node *n, struct damage *ret_chunk)
{
	struct stall *s = &n->own->stall;

	*ret_chunk = s->chunk;
	if (s->chunk.count == 0 || n->now_ms < s->ask_ms ||
		!damage_remains(backlog_of(n), ret_chunk)) {
		return false;
	}
	for (size_t i = 0; i < REPAIR_ROUNDS; i++) {
		if (is_same(&n->own->repair.rounds[i].chunk, ret_chunk)) {
			return false;
		}
	}
	s->ask_ms = n->now_ms + n->o.raft.election_timeout_ms;
	return true;
}

static void run_rounds(struct node *n)
{
	struct repair *r = &n->own->repair;
	bool again = n->now_ms >= r->again_ms;
	struct damage chunk;

	for (size_t i = 0; i < REPAIR_ROUNDS; i++) {
		struct repair_round *round = &r->rounds[i];

		if (round->chunk.count != 0 && !damage_remains(backlog_of(n), &round->chunk)) {
			round->chunk.count = 0;
		}
		if (round->chunk.count != 0 &&
			(round->n_awaited == 0 || n->now_ms >= round->end_ms)) {
			round_failed(n, round);
		}
		if (round->chunk.count != 0) {
			continue;
		}
		if (take_urgent(n, &chunk)) {
			round_begin(n, round, &chunk);
		} else if (damage_next(backlog_of(n), again, &chunk)) {
			r->again_ms = n->now_ms + n->o.raft.election_timeout_ms;
			again = again && i + 1 < backlog_usage(backlog_of(n)).damaged;
			round_begin(n, round, &chunk);
		}
	}
}

void repair_turn(struct node *n)
{
	struct backlog_usage usage = backlog_usage(backlog_of(n));

	if (usage.damaged > 0) {
		if (n->damage.chunks == 0) {
			scrub_hurry(n);
		}
		run_rounds(n);
		usage = backlog_usage(backlog_of(n));
	}
	n->damage.chunks = usage.damaged;
	n->damage.lost = usage.lost;
}

/* --- answering ------------------------------------------------------------------------------ */

static void wanted(struct node *n, uint64_t from, const Wire__ChunkWant *w)
{
	const struct damage chunk = {w->queue, w->first_id, w->last_id, w->count};
	Wire__ChunkOffer offer = WIRE__CHUNK_OFFER__INIT;
	struct wire_buf record = {0};
	const enum damage_copy copy = damage_offer(n->state, &chunk, w->index, &record);
	const bool stuck = stall_needs_snapshot(n);
	const bool skips = stuck && state_index(n->state) < w->index;

	if (w->give_up) {
		stall_give_up(n, w->index);
	}
	if (skips && record.len == 0 && w->count > 0) {
		rebuild_offer(n, &chunk, w->index, &record);
	}
	offer.queue = w->queue;
	offer.first_id = w->first_id;
	offer.index = state_index(n->state);
	offer.last_index = raft_last_index(n->raft);
	offer.damaged = (copy != COPY_READABLE || skips) && !rebuild_is_due(n);
	offer.repairing = (copy == COPY_REPAIRING && !stuck) || rebuild_is_due(n);
	offer.record = wire_name(record.data, record.len);
	node_send_to_member(n, from, WIRE_FRAME(CHUNK_OFFER, chunk_offer, &offer));
	wire_buf_fini(&record);
}

/* A node that waits for a snapshot may not know the present members. They wait for its answer
 * before they take a chunk for lost, and the snapshot waits for that. */
static bool may_send(const struct node *n, uint64_t from, const Wire__Frame *f)
{
	return raft_config_find(raft_config(n->raft), from) != NULL ||
	       f->body_case == WIRE__FRAME__BODY_CHUNK_WANT;
}

void repair_frame(struct node *n, uint64_t from, const Wire__Frame *f)
{
	if (n->o.client || !may_send(n, from, f)) {
		return;
	}
	if (f->body_case == WIRE__FRAME__BODY_CHUNK_WANT) {
		wanted(n, from, f->chunk_want);
	} else if (f->body_case == WIRE__FRAME__BODY_CHUNK_OFFER) {
		offered(n, from, f->chunk_offer);
	} else if (f->body_case == WIRE__FRAME__BODY_SNAPSHOT_WANT) {
		snapshot_fetch_want(n, from, f->snapshot_want);
	} else {
		snapshot_fetch_part(n, from, f->snapshot_part);
	}
}

/* --- damage that others have found ---------------------------------------------------------- */

void node_chunk_damaged(struct node *n, uint64_t file, uint64_t offset)
{
	if (!damage_suspect(n->state, file, offset)) {
		compaction_renew(n); /* the newest snapshot may still refer to that place */
	}
}

void node_snap_damaged(struct node *n, uint64_t index)
{
	if (index == raft_snapshot_index(n->raft)) {
		n->damage.snapshot = true;
		compaction_renew(n);
	}
}

bool core_snapshot_damaged(struct core *c, uint64_t index, uint64_t file, uint64_t offset)
{
	struct node *n = node_of_core(c);

	if (file == 0 || !damage_suspect(n->state, file, offset)) {
		node_snap_damaged(n, index);
		return false;
	}
	return n->damage.lost == 0;
}
