/*
 * compaction.c - snapshots: taking this node's own, installing the leader's.
 *
 * Our own is written in slices, one a turn, while commands go on being applied
 * (core/state/state.h), and never faster than the disk takes it. The nodes take
 * turns: each is due at another phase of the same period, so that they do not all write
 * at once.
 *
 * The leader's arrives chunk by chunk into a file. When that is durable, the log
 * on disk is restarted behind it, and only then does the state machine change
 * over: a crash at any point finds either the old log, or the snapshot. The new
 * state is loaded in slices too, beside the old one, which answers until the new one is
 * whole; then the old one is freed in slices.
 *
 *     chunks --durable--> reset_due --turn--> (log_reset) --node_log_reset()--> loading
 *       --last slice--> installed, freeing --last slice--> over
 */
#include "include/coordfs/problem.h"
#include "core/cache/caches.h"
#include "core/clients/clients.h"
#include "core/history/history_ops.h"
#include "core/node/internal.h"
#include "core/plant.h"
#include "core/queues/queues.h"
#include "core/state/work.h"

/* Locks of a replaced state to free in one turn: this takes about as long as loading a slice. */
#define FREE_LOCKS 1000
/* Do not queue more than this for the disk. */
#define BUFFERED_MAX (1u << 20)
/* Periods that a snapshot is put off while a follower catches up, by its size. Arbitrary. */
#define PUT_OFF_MIN 4
#define PUT_OFF_MAX 16
/* Snapshots that only save room pause so many times as long as they take, and a second at least.
 * Arbitrary. */
#define REST_TIMES 4
#define REST_MS_MIN 1000u
/* A disk without room for a snapshot will hardly have it a moment later. Arbitrary. */
#define NO_ROOM_WAIT_MS 5000

/* A smaller snapshot costs hardly more than its syncs. Arbitrary. */
#define SMALL_BYTES (1u << 20)
#define OBJECT_BYTES 256u /* of a lock or a queue in a snapshot; a guess */

/* This node's place among the servers, from 0. */
static uint64_t turn_of(const struct node *n)
{
	const struct raft_config *config = raft_config(n->raft);
	uint64_t turn = 0;

	for (size_t i = 0; i < config->n && config->servers[i].id < n->o.raft.id; i++) {
		turn++;
	}
	return turn;
}

static void begin(struct node *n)
{
	struct compaction *c = &n->own->compaction;
	const bool refers = backlog_usage(backlog_of(n)).bytes > 0;
	uint8_t *config;
	size_t config_len;
	uint64_t index;

	if (refers) {
		damage_let_travel(backlog_of(n));
	}
	if (backlog_of(n) != NULL) {
		backlog_snapshot_begins(backlog_of(n), state_index(n->state), refers);
	}
	c->taking = (refers ? state_snapshot_begin_referring : state_snapshot_begin)(n->state);
	c->asked = false;
	c->faults_begun = c->faults;
	c->begun_ms = n->now_ms;
	c->bytes = 0;
	c->unreferring = !refers;
	c->bytes_since = 0;
	c->work_then = state_work(n->state);
	c->due_bytes = n->o.snapshot_log_bytes;
	c->buffered = 0;
	index = state_snapshot_index(c->taking);
	c->index = index;
	raft_config_encode(NODE_PLANTED(PLANT_SNAPSHOT_CONFIG) ? raft_config(n->raft)
							       : raft_config_at(n->raft, index),
		&config, &config_len);
	n->env->snap_begin(n->env->ctx, index, raft_term_at(n->raft, index), config, config_len);
	if (refers && !NODE_PLANTED(PLANT_SNAPSHOT_BEFORE_CHUNKS)) {
		n->env->snap_refers(n->env->ctx);
	}
	free(config);
	TRACE(&n->o.raft.trace, TRACE_INFO, "snapshot.begin", "index=%" PRIu64, index);
}

static void abandon(struct node *n)
{
	struct compaction *c = &n->own->compaction;

	if (c->taking != NULL || c->finishing) {
		state_snapshot_free(TAKE(c->taking));
		c->finishing = false;
		n->env->snap_abort(n->env->ctx);
	}
}

static void slice(struct node *n)
{
	struct compaction *c = &n->own->compaction;
	struct wire_buf out = {0};
	bool more;

	if (c->buffered > BUFFERED_MAX) {
		return;
	}
	more = state_snapshot_next(c->taking, n->o.snapshot_slice_bytes, &out);
	if (backlog_usage(backlog_of(n)).in_log > 0) { /* the log has the only copy of a chunk */
		wire_buf_fini(&out);
		abandon(n);
		c->asked = true;
		return;
	}
	if (state_snapshot_is_incomplete(c->taking)) {
		wire_buf_fini(&out);
		abandon(n);
		c->asked = true;
		c->damaged_ms = n->now_ms + NO_ROOM_WAIT_MS;
		return;
	}
	c->buffered += out.len;
	c->bytes += out.len;
	n->env->snap_append(n->env->ctx, out.data, out.len);
	wire_buf_fini(&out);
	if (!more) {
		state_snapshot_free(TAKE(c->taking));
		c->finishing = true;
		n->env->snap_finish(n->env->ctx);
	}
}

bool node_wants_turn(const struct node *n)
{
	const struct compaction *c = &n->own->compaction;

	return (c->taking != NULL && c->buffered <= BUFFERED_MAX) || c->loading != NULL ||
	       c->freeing != NULL || node_has_answers(n) || clients_want_turn(n) ||
	       (!n->o.client && raft_is_applying(n->raft)) || rebuild_wants_turn(n) ||
	       caches_want_turn(n) || state_is_unfinished(n->state) || history_ops_want_turn(n) ||
	       queues_want_turn(n);
}

void compaction_applied(struct node *n, size_t bytes)
{
	n->own->compaction.bytes_since += bytes;
}

/* The time that a replay would take, as bytes of an ordinary log. */
static uint64_t replay_bytes(const struct node *n)
{
	const struct compaction *c = &n->own->compaction;

	return c->bytes_since + (state_work(n->state) - c->work_then);
}

/* Would another snapshot set this follower back? While it receives the newest one, it would have to
 * start over; while it reads the log behind that, the log would be cut off. A follower with a
 * full disk waits for a smaller snapshot. */
static bool is_behind(const struct node *n, const struct raft_peer_report *p, uint64_t trail_before)
{
	return p->has_room && p->heard_ms + n->o.ttl_ms >= n->now_ms &&
	       (p->snapshot || p->match < trail_before);
}

/* The next snapshot waits for such followers, but not for ever: the log must stay bounded. A
 * follower that has not got a snapshot, and then the log, by the time that twice as much is
 * appended will not catch up anyway. */
static uint64_t put_off_bytes(const struct node *n)
{
	struct raft_peer_report peers[RAFT_SERVERS_MAX];
	size_t n_peers = MIN(raft_peers(n->raft, peers, RAFT_SERVERS_MAX), RAFT_SERVERS_MAX);
	uint64_t trail_before = raft_trail_before(n->raft, state_index(n->state));
	uint64_t period = n->own->compaction.due_bytes;
	uint64_t bytes = 0;

	for (size_t i = 0; i < n_peers; i++) {
		if (is_behind(n, &peers[i], trail_before)) {
			bytes = MAX(bytes, MAX(PUT_OFF_MIN * period, 2 * peers[i].snapshot_bytes));
		}
	}
	return n->now_ms < n->own->snapshot_fetch.serving_ms ? PUT_OFF_MAX * period
							     : MIN(bytes, PUT_OFF_MAX * period);
}

/* Would a snapshot free the disk of consumed messages, or spare the next process the reading of a
 * whole backlog? Neither makes the log grow. */
static bool helps_backlog(const struct node *n)
{
	const struct backlog_usage usage = backlog_usage(backlog_of(n));
	const bool shrinks =
		n->own->compaction.unreferring && usage.unsaved >= 2 * n->o.snapshot_log_bytes;
	const bool saves_room =
		usage.wasteful || disk_queues_need_room(n, MAX(usage.idle_bytes, usage.left_bytes));

	return usage.idle_bytes >= n->o.snapshot_log_bytes || shrinks || usage.unrepaired ||
	       (saves_room && n->now_ms >= n->own->compaction.rest_ms);
}

static bool is_faulty(const struct compaction *c)
{
	return c->faults_done != c->faults;
}

/* A snapshot writes the whole state, so a large one waits until the log has half its size. The log
 * must fit on the disk, and a state that has shrunk does not wait. */
static bool is_worth_it(const struct node *n)
{
	const struct compaction *c = &n->own->compaction;
	const uint64_t objects = state_n_locks(n->state) + state_n_queues(n->state);
	const uint64_t bytes = MIN(c->bytes, node_bytes_to_read(n) + objects * OBJECT_BYTES);
	const uint64_t room = n->disk_size != 0 ? n->disk_free / 4 : UINT64_MAX;

	return bytes < SMALL_BYTES || replay_bytes(n) >= MIN(bytes / 2, room);
}

/* Is the disk full of a log whose messages are gone, as after a purge? */
static bool frees_full_disk(const struct node *n)
{
	const uint64_t log_bytes = n->own->compaction.bytes_since;

	return n->low_space && log_bytes >= n->o.snapshot_log_bytes / 2 &&
	       state_store_bytes(n->state) < log_bytes / 2;
}

static bool is_due(const struct node *n)
{
	const struct compaction *c = &n->own->compaction;

	return c->asked || is_faulty(c) || frees_full_disk(n) ||
	       (((replay_bytes(n) >= c->due_bytes && is_worth_it(n)) || helps_backlog(n)) &&
		       replay_bytes(n) >= put_off_bytes(n));
}

static bool may_begin(const struct node *n)
{
	const struct compaction *c = &n->own->compaction;

	return !c->finishing && c->install_index == 0 && !rebuild_is_due(n) &&
	       !state_is_unfinished(n->state) && n->now_ms >= MAX(c->no_room_ms, c->damaged_ms) &&
	       n->own->member_seen && is_due(n) &&
	       state_index(n->state) <= raft_queued_index(n->raft) &&
	       raft_term_at(n->raft, state_index(n->state)) != 0;
}

/* Only a snapshot with a larger index frees files: submit a command without effect. */
static void nudge(struct node *n)
{
	struct compaction *c = &n->own->compaction;
	Wire__QueueAck nothing = WIRE__QUEUE_ACK__INIT;

	if (node_lives(n) && !n->stopping && !n->draining &&
		n->now_ms >= c->nudged_ms + REST_MS_MIN) {
		c->nudged_ms = n->now_ms;
		(void)submit_command(n, WIRE_COMMAND(QUEUE_ACK, queue_ack, &nothing),
			NULL); /* only its index matters */
	}
}

/* A snapshot that is under way may have the same fault. */
void compaction_renew(struct node *n)
{
	n->own->compaction.faults++;
}

/* The newest snapshot has none of the first `faults`. */
static void renewed(struct node *n, uint64_t faults)
{
	n->own->compaction.faults_done = faults;
	n->damage.snapshot = n->damage.snapshot && is_faulty(&n->own->compaction);
}

/* Tell the leader that its snapshot did not fit when there may be room again, as it starts over at
 * once. */
static void answer_refused(struct node *n)
{
	struct compaction *c = &n->own->compaction;

	if (c->refused_from != 0 && n->now_ms >= c->no_room_ms) {
		raft_snapshot_written(n->raft, c->refused_from, c->refused_index, 0, false);
		c->refused_from = 0;
	}
}

void compaction_turn(struct node *n)
{
	struct compaction *c = &n->own->compaction;

	answer_refused(n);
	if (c->freeing != NULL && state_free_some(c->freeing, FREE_LOCKS)) {
		c->freeing = NULL;
	}
	if (n->o.client) {
		return;
	}
	if (c->reset_due) {
		c->reset_due = false;
		n->env->log_reset(n->env->ctx, c->install_index, c->install_term);
	}
	if (c->taking != NULL) {
		slice(n);
		return;
	}
	if (c->due_bytes == 0) {
		uint64_t period = n->o.snapshot_log_bytes;

		c->due_bytes = period + period * turn_of(n) / MAX(raft_config(n->raft)->n, 1);
	}
	/* may_begin() asks for `member_seen`: a node that joins has begun with today's
	 * configuration, and does not know the one at an index before its own addition. */
	if (!may_begin(n)) {
		return;
	}
	/* A faulty one is replaced at the same index, as the next commit may need it. */
	if (state_index(n->state) > raft_snapshot_index(n->raft) || is_faulty(c)) {
		begin(n);
	} else {
		nudge(n);
	}
}

void core_snapshot_newest(struct core *c, struct core_snapshot *ret_newest)
{
	const struct node *n = node_of_core(c);
	uint64_t index = raft_snapshot_index(n->raft);

	*ret_newest = (struct core_snapshot){index, index == 0 ? 0 : raft_term_at(n->raft, index),
		n->now_ms < n->own->compaction.no_room_ms, is_faulty(&n->own->compaction)};
}

uint64_t core_snapshot_take(struct core *c)
{
	struct node *n = node_of_core(c);
	uint64_t index = state_index(n->state);

	n->own->compaction.asked = index > raft_snapshot_index(n->raft);
	if (!n->own->compaction.asked) {
		scrub_snapshot(n);
	}
	return index;
}

void node_snap_written(struct node *n, size_t buffered)
{
	n->own->compaction.buffered = buffered;
}

void node_snap_no_room(struct node *n, uint64_t from, uint64_t index)
{
	struct compaction *c = &n->own->compaction;

	c->no_room_ms = n->now_ms + NO_ROOM_WAIT_MS;
	core_problem_set(core_of_node(n), PROBLEM_SNAPSHOT_FAILED, NULL);
	if (from != 0) {
		if (!snapshot_fetch_written(n, from, index, 0, false)) {
			c->refused_from = from;
			c->refused_index = index;
		}
	} else if (index == c->index && (c->taking != NULL || c->finishing)) {
		state_snapshot_free(TAKE(c->taking));
		c->finishing = false;
		c->asked = true; /* as soon as there may be room */
	}
}

/* A snapshot that was given up too late is there all the same, and the one before it is gone. */
void node_snap_done(struct node *n, uint64_t index)
{
	struct compaction *c = &n->own->compaction;
	uint64_t first;

	core_problem_clear(core_of_node(n), PROBLEM_SNAPSHOT_FAILED);
	if (index == c->index) {
		c->finishing = false;
		c->rest_ms = n->now_ms + MAX(REST_TIMES * (n->now_ms - c->begun_ms), REST_MS_MIN);
	}
	if (index < raft_snapshot_index(n->raft)) {
		return; /* the leader's has overtaken it */
	}
	if (backlog_of(n) != NULL) {
		backlog_snapshot_done(backlog_of(n), index);
	}
	if (index == c->index) {
		renewed(n, c->faults_begun);
	}
	first = raft_snapshot_taken(n->raft, index);
	n->env->log_compact(n->env->ctx, first);
	TRACE(&n->o.raft.trace, TRACE_INFO, "snapshot.done", "index=%" PRIu64 " log_from=%" PRIu64,
		index, first);
}

/* --- the leader's --------------------------------------------------------------------------- */

void compaction_receive(struct node *n, const struct raft_msg *msg)
{
	struct compaction *c = &n->own->compaction;

	if (!snapshot_fetch_yield(n) || c->install_index != 0) {
		c->refused_from = msg->from; /* a fetched one is being installed */
		c->refused_index = msg->index;
		return;
	}
	if (msg->offset == 0) {
		abandon(n);
		c->refused_from = 0;
	}
	c->install_term = msg->log_term;
	n->env->snap_receive(n->env->ctx, msg->from, msg->index, msg->log_term, msg->offset,
		msg->data, msg->data_len, msg->done);
}

void node_snap_received(
	struct node *n, uint64_t from, uint64_t index, uint64_t next_offset, bool done)
{
	struct compaction *c = &n->own->compaction;

	if (snapshot_fetch_written(n, from, index, next_offset, done)) {
		return;
	}
	if (!done) {
		raft_snapshot_written(n->raft, from, index, next_offset, false);
		return;
	}
	c->install_from = from;
	c->install_index = index;
	c->install_offset = next_offset;
	c->reset_due = true; /* at the end of the turn: behind what raft appended before */
}

struct loading {
	struct state_restore *restore;
	uint64_t *bytes;
};

static int feed(void *arg, const void *data, size_t len)
{
	const struct loading *l = arg;

	*l->bytes += len;
	return state_restore_feed(l->restore, data, len);
}

/* Load the next piece; *restore NULL: the first one. 1: there is more; 0: that was all. */
static int load_some(struct node *n, struct state_restore **restore)
{
	bool first = *restore == NULL;

	if (first) {
		*restore = state_restore_new(&n->o.limits);
		state_restore_set_backlog(*restore, backlog_of(n));
		n->own->compaction.unreferring = true;
		n->own->compaction.bytes = 0;
	}
	return n->env->snap_load(
		n->env->ctx, first, feed, &(struct loading){*restore, &n->own->compaction.bytes});
}

/* Load all at once: nobody waits for a node that starts. */
int node_load_snapshot(struct node *n, struct state **ret_state)
{
	struct state_restore *r = NULL;
	int rc;

	do {
		rc = load_some(n, &r);
	} while (rc > 0);
	if (rc < 0) {
		state_restore_free(r);
		return rc;
	}
	return state_restore_end(r, ret_state);
}

static void install(struct node *n, struct state *fresh)
{
	struct compaction *c = &n->own->compaction;
	uint64_t index = c->install_index;

	ASSERT(state_index(fresh) == index);
	c->install_index = 0;
	core_problem_clear(core_of_node(n), PROBLEM_SNAPSHOT_FAILED);
	c->bytes_since = 0;
	if (c->install_from != 0) {
		raft_snapshot_written(n->raft, c->install_from, index, c->install_offset, true);
	} else {
		raft_skip_applied(n->raft, index);
		n->env->log_compact(n->env->ctx, raft_snapshot_taken(n->raft, index));
		n->own->leader.since_ms = n->now_ms; /* for sessions that it has not seen open */
	}
	/* A node that joins may never apply the entry that has added it. */
	if (raft_config_find(raft_config_at(n->raft, index), n->o.raft.id) != NULL) {
		n->own->member_seen = true;
	}
	renewed(n, c->faults);
	stall_installed(n);
	TRACE(&n->o.raft.trace, TRACE_INFO, "snapshot.installed", "index=%" PRIu64, index);
	node_replace_state(n, fresh);
	if (backlog_usage(backlog_of(n)).damaged > 0) {
		compaction_renew(n); /* this snapshot may lack messages: it is not for a backup */
	}
}

static void load_slice(struct node *n)
{
	struct compaction *c = &n->own->compaction;
	struct state *fresh = NULL;
	int rc = load_some(n, &c->loading);

	if (rc > 0) {
		return;
	}
	if (rc == 0) {
		rc = state_restore_end(TAKE(c->loading), &fresh);
	}
	if (rc < 0) {
		node_fatal(n, "a snapshot received from the leader cannot be loaded", rc);
		return;
	}
	install(n, fresh);
}

void compaction_load(struct node *n)
{
	if (n->own->compaction.loading != NULL) {
		load_slice(n);
	}
}

/* The old state goes on answering, and nothing is applied until the new one is there. */
void node_log_reset(struct node *n, uint64_t index)
{
	struct compaction *c = &n->own->compaction;

	if (index != c->install_index || index == 0 || c->install_from == 0) {
		return;
	}
	abandon(n);
	load_slice(n);
}

void compaction_fetched(struct node *n, uint64_t index)
{
	n->own->compaction.install_from = 0;
	n->own->compaction.install_index = index;
	abandon(n);
	load_slice(n);
}

void compaction_fini(struct node *n)
{
	struct compaction *c = &n->own->compaction;

	state_snapshot_free(c->taking);
	state_restore_free(c->loading);
	state_free(c->freeing);
}
