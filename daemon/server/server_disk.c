/*
 * server_disk.c - opens the snapshots and the log, checks that they fit together, and creates the
 * node from them. Later it reports to the node what has become durable.
 */
#include "daemon/server/server_internal.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>

#include "common/format.h"
#include "include/coordfs/clock.h"
#include "daemon/disk/snapshots/snapshots.h"
#include "daemon/net/peers/peers.h"
#include "daemon/server/start.h"
#include "daemon/disk/wal/wal.h"

/* Time to receive a snapshot, at the second or third attempt. Arbitrary. */
#define ROOM_WAIT_MS 60000u

/* --- events: disk -> node ------------------------------------------------------------------- */

static void on_log_durable(void *ctx, uint64_t gen, uint64_t index)
{
	node_log_durable(server_input(ctx), gen, index);
}

static void on_vote_durable(void *ctx, uint64_t term, uint64_t vote)
{
	node_vote_durable(server_input(ctx), term, vote);
}

static void on_log_reset(void *ctx, uint64_t index)
{
	node_log_reset(server_input(ctx), index);
}

static void on_low_space(void *ctx, bool low)
{
	struct server *s = ctx;

	TRACE(&s->o.trace, low ? TRACE_ERROR : TRACE_INFO, "disk.space", "%s dir=%s",
		low ? "low: this node will not lead until there is room" : "ok", s->o.dir);
	node_low_space(server_input(s), low);
}

static void on_failed(void *ctx, int error, const char *text)
{
	struct server *s = ctx;

	s->events.fatal(s->events.ctx, text);
}

static void on_log_failed(void *ctx, int error, const char *text)
{
	struct server *s = ctx;

	if ((error == -ENOSPC || error == -EDQUOT) && s->peers != NULL && !s->closing) {
		node_ends_without_room(s->node);
		peers_flush(s->peers);
	}
	on_failed(s, error, text);
}

static void on_snap_written(void *ctx, size_t buffered)
{
	node_snap_written(server_input(ctx), buffered);
}

static void on_snap_done(void *ctx, uint64_t index)
{
	struct server *s = ctx;
	uint64_t bytes;

	node_snap_done(server_input(s), index);
	bytes = server_data_bytes(s);
	if (bytes < s->read_bytes) { /* the next process reads this snapshot */
		s->read_ms = s->read_ms * bytes / s->read_bytes;
		s->read_bytes = bytes;
	}
}

static void on_snap_received(
	void *ctx, uint64_t from, uint64_t index, uint64_t next_offset, bool done)
{
	node_snap_received(server_input(ctx), from, index, next_offset, done);
}

static void on_snap_no_room(void *ctx, uint64_t from, uint64_t index)
{
	node_snap_no_room(server_input(ctx), from, index);
}

static void on_snap_chunk(void *ctx, uint64_t to, uint64_t index, uint64_t offset, const void *data,
	size_t len, uint64_t total, int error)
{
	node_snap_chunk(server_input(ctx), to, index, offset, data, len, total, error);
}

static void on_snap_damaged(void *ctx, uint64_t index)
{
	node_snap_damaged(server_input(ctx), index);
}

static void on_chunk_damaged(void *ctx, uint64_t file, uint64_t offset)
{
	node_chunk_damaged(server_input(ctx), file, offset);
}

static void on_checked(void *ctx, bool more)
{
	node_checked(server_input(ctx), more);
}

/* --- start ---------------------------------------------------------------------------------- */

static int open_log(
	struct server *s, uint64_t covered, struct wal_recovered *rec, char *err, size_t err_size)
{
	struct wal_events events = {
		.ctx = s,
		.durable = on_log_durable,
		.vote_durable = on_vote_durable,
		.reset_done = on_log_reset,
		.low_space = on_low_space,
		.failed = on_log_failed,
	};
	struct wal_options o = {
		.dir = s->o.dir,
		.covered = covered,
		.create = !s->identity.initialised,
		.room_wait_ms = ROOM_WAIT_MS,
		.trace = s->o.trace,
		.took = s->o.node.took == NULL ? NULL : &s->o.node.took[TOOK_LOG_SYNC],
	};
	int rc = wal_open(s->loop, &o, &events, &s->wal, rec, err, err_size);

	if (rc == -EEXIST && o.create) {
		/* The log exists, but an earlier start was killed before it set `initialised`. */
		o.create = false;
		rc = wal_open(s->loop, &o, &events, &s->wal, rec, err, err_size);
	}
	if (rc == 0 && !s->identity.initialised) {
		s->identity.initialised = true;
		rc = identity_store(s->o.dir, &s->identity, err, err_size);
	}
	return rc;
}

/* Tell the renewer the newest configuration: that of the log (`start` may be NULL), of the
 * snapshot, or of the directory. */
static void tell_members(
	struct server *s, const struct snap_meta *meta, const struct raft_start *start)
{
	struct core_bytes packed = {meta->config, meta->config_len};
	const struct raft_config *members = &s->identity.servers;
	struct raft_config decoded = {0};
	/* A node that has voted for itself in the newest term has not followed another since. */
	bool alone = start != NULL && start->vote == s->identity.id;

	for (size_t i = 0; start != NULL && i < start->n_entries; i++) {
		if (start->entries[i]->kind == RAFT_CONFIG) {
			packed = (struct core_bytes){
				start->entries[i]->data, start->entries[i]->len};
		}
	}
	if (packed.len > 0) {
		if (raft_config_decode(packed.data, packed.len, &decoded) < 0) {
			return; /* node_new() fails */
		}
		members = &decoded;
	}
	for (size_t i = 0; i < members->n; i++) {
		alone = alone &&
			members->servers[i].voter == (members->servers[i].id == s->identity.id);
	}
	renewer_set_members(
		s->renewer, members, start != NULL ? alone && members->n > 0 : s->o.was_sole_voter);
	raft_config_fini(&decoded);
}

static void on_snap_found(void *ctx, const struct snap_meta *meta)
{
	tell_members(ctx, meta, NULL);
}

static int open_snapshots(struct server *s, struct snap_meta *meta, char *err, size_t err_size)
{
	struct snap_events events = {
		.ctx = s,
		.found = on_snap_found,
		.own_written = on_snap_written,
		.own_done = on_snap_done,
		.received = on_snap_received,
		.no_room = on_snap_no_room,
		.chunk = on_snap_chunk,
		.damaged = on_snap_damaged,
		.chunk_damaged = on_chunk_damaged,
		.checked = on_checked,
		.failed = on_failed,
	};

	return snapshots_open(
		s->loop, s->o.dir, &events, &s->o.trace, &s->snapshots, meta, err, err_size);
}

/*
 * Select the log entries after the snapshot. If the process ended after it had received a snapshot
 * and before it reset the log, the log is reset now.
 */
static int fit_log(struct server *s, const struct wal_recovered *rec, const struct snap_meta *meta,
	struct raft_start *start, char *err, size_t err_size)
{
	uint64_t last = rec->prev_index + rec->n_entries;
	uint64_t at = meta->index;

	start->term = rec->term;
	start->vote = rec->vote;
	start->snapshot_index = meta->index;
	start->snapshot_term = meta->term;
	if (rec->prev_index > at) {
		return fail_with(-EUCLEAN, err, err_size,
			"the log in %s starts behind entry %llu, but the newest snapshot ends at "
			"%llu: a snapshot is missing. Remove the directory and let the node join "
			"as a new one",
			s->o.dir, (unsigned long long)rec->prev_index, (unsigned long long)at);
	}
	if (!wal_recovered_has(rec, at, meta->term)) {
		wal_reset(s->wal, meta->index, meta->term);
		return 0;
	}
	if (last > at) {
		start->entries = rec->entries + (at - rec->prev_index);
		start->n_entries = (size_t)(last - at);
	}
	return 0;
}

static int start_node(struct server *s, const struct wal_recovered *rec,
	const struct snap_meta *meta, char *err, size_t err_size)
{
	struct raft_config config = {0};
	struct node_start start = {.snapshot = meta->index != 0};
	int rc = fit_log(s, rec, meta, &start.raft, err, err_size);

	if (rc < 0) {
		return rc;
	}
	if (s->snapshots != NULL) {
		tell_members(s, meta, &start.raft);
		s->env.backlog = snapshots_backlog_env(s->snapshots);
		start.chunk_files = snapshots_chunk_files(s->snapshots, &start.n_chunk_files);
	}
	start.owners = s->identity.owners;
	start.n_owners = s->identity.n_owners;
	start.moves = &s->identity.moves;
	start.raft.config = &s->identity.servers;
	if (meta->index != 0) {
		rc = raft_config_decode(meta->config, meta->config_len, &config);
		start.raft.config = &config;
	}
	s->o.node.raft.id = s->identity.id;
	s->o.node.raft.trace = s->o.trace;
	memcpy(s->o.node.uuid, s->identity.uuid, sizeof s->o.node.uuid);
	if (rc == 0) {
		rc = start_draw(&s->o.node.raft.seed, sizeof s->o.node.raft.seed);
	}
	if (rc == 0) {
		start.predecessor = s->o.predecessor;
		if (s->renewer != NULL) {
			start.predecessor.lease.end_ms = renewer_end_ms(s->renewer);
		}
		rc = node_new(&s->o.node, &s->env, &start, clock_boot_ms(), &s->node);
	}
	raft_config_fini(&config);
	if (rc < 0) {
		(void)snprintf(err, err_size, "the log or the snapshot in %s cannot be used: %s",
			s->o.dir, strerror(-rc));
	}
	return rc;
}

int server_open_disk(struct server *s, char *err, size_t err_size)
{
	struct wal_recovered rec = {0};
	struct snap_meta meta = {0};
	clock_t began = clock();
	int rc;

	if (s->o.node.client) {
		return start_node(s, &rec, &meta, err, err_size);
	}
	tell_members(s, &meta, NULL);
	rc = open_snapshots(s, &meta, err, err_size);
	if (rc == 0) {
		rc = open_log(s, meta.index, &rec, err, err_size);
	}
	if (rc == 0) {
		rc = start_node(s, &rec, &meta, err, err_size);
	}
	if (rc == 0) {
		s->read_ms = (uint64_t)(clock() - began) * 1000 / CLOCKS_PER_SEC;
		s->read_bytes = server_data_bytes(s);
	}
	wal_recovered_fini(&rec);
	free(meta.config);
	return rc;
}
