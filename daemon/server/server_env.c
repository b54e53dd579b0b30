/*
 * server_env.c - implements the env of core/base/env.h: passes each call to the part of the server
 * that does the work.
 */
#include "daemon/server/server_internal.h"

#include "daemon/net/peers/peers.h"
#include "daemon/net/redis/redis.h"
#include "daemon/disk/snapshots/snapshots.h"
#include "daemon/disk/wal/wal.h"

static void env_log_append(void *ctx, uint64_t gen, struct raft_entry *const *entries, size_t n)
{
	wal_append(((struct server *)ctx)->wal, gen, entries, n);
}

static void env_log_truncate(void *ctx, uint64_t from)
{
	wal_truncate(((struct server *)ctx)->wal, from);
}

static void env_log_compact(void *ctx, uint64_t first)
{
	struct server *s = ctx;

	if (!s->closing) { /* a snapshot may finish while the log is closing */
		wal_compact(s->wal, first);
	}
}

static void env_log_reset(void *ctx, uint64_t index, uint64_t term)
{
	wal_reset(((struct server *)ctx)->wal, index, term);
}

static void env_save_vote(void *ctx, uint64_t term, uint64_t vote)
{
	wal_save_vote(((struct server *)ctx)->wal, term, vote);
}

/* Called once for each founder in the life of a directory. */
static int env_save_owner(void *ctx, const struct node_owner *owner)
{
	struct server *s = ctx;

	return identity_add_owner(s->o.dir, &s->identity, owner, &s->o.trace);
}

static int env_save_moves(void *ctx, const struct raft_config *moves)
{
	struct server *s = ctx;

	return identity_set_moves(s->o.dir, &s->identity, moves, &s->o.trace);
}

static void env_snap_begin(
	void *ctx, uint64_t index, uint64_t term, const void *config, size_t config_len)
{
	snapshots_own_begin(((struct server *)ctx)->snapshots, index, term, config, config_len);
}

static void env_snap_refers(void *ctx)
{
	snapshots_own_refers(((struct server *)ctx)->snapshots);
}

static void env_snap_append(void *ctx, const void *data, size_t len)
{
	snapshots_own_append(((struct server *)ctx)->snapshots, data, len);
}

static void env_snap_finish(void *ctx)
{
	snapshots_own_finish(((struct server *)ctx)->snapshots);
}

static void env_snap_abort(void *ctx)
{
	snapshots_own_abort(((struct server *)ctx)->snapshots);
}

static void env_snap_read(void *ctx, uint64_t to, uint64_t index, uint64_t offset, size_t max)
{
	snapshots_read(((struct server *)ctx)->snapshots, to, index, offset, max);
}

static void env_snap_receive(void *ctx, uint64_t from, uint64_t index, uint64_t term,
	uint64_t offset, const void *data, size_t len, bool done)
{
	snapshots_receive(
		((struct server *)ctx)->snapshots, from, index, term, offset, data, len, done);
}

static void env_snap_reserve(void *ctx, uint64_t bytes)
{
	snapshots_reserve(((struct server *)ctx)->snapshots, bytes);
}

static void env_check_chunks(void *ctx, const struct chunk_place *places, size_t n)
{
	snapshots_check_chunks(((struct server *)ctx)->snapshots, places, n);
}

static void env_check_snapshot(void *ctx, bool first)
{
	snapshots_check(((struct server *)ctx)->snapshots, first);
}

static int env_snap_load(
	void *ctx, bool first, int (*piece)(void *arg, const void *data, size_t len), void *arg)
{
	struct server *s = ctx;
	char err[512] = "";
	int rc = snapshots_load(s->snapshots, first, piece, arg, err, sizeof err);

	if (rc < 0) {
		TRACE(&s->o.trace, TRACE_ERROR, "snapshot.unusable", "text=\"%s\"", err);
	}
	return rc;
}

static void env_send(void *ctx, uint64_t to, const void *frame, size_t len)
{
	struct server *s = ctx;

	if (!s->closing) { /* a snapshot chunk may be read after the channels were closed */
		peers_send(s->peers, to, frame, len);
	}
}

static void env_peers(void *ctx, const struct raft_config *config)
{
	struct server *s = ctx;

	if (s->peers != NULL) {
		peers_set(s->peers, config);
	}
}

static uint64_t env_silent_ms(void *ctx, uint64_t id)
{
	const struct server *s = ctx;

	return s->closing ? UINT64_MAX : peers_silent_ms(s->peers, id);
}

static enum peer_fault env_fault(void *ctx, uint64_t id)
{
	const struct server *s = ctx;

	return s->closing ? PEER_WELL : peers_fault(s->peers, id);
}

static void env_store_put(
	void *ctx, const struct store_key *key, const struct core_bytes *parts, size_t n)
{
	redis_put(((struct server *)ctx)->redis, key, parts, n);
}

static void env_store_get(void *ctx, uint64_t request, const struct store_key *key, uint32_t part)
{
	redis_get(((struct server *)ctx)->redis, request, key, part);
}

static void env_store_check(
	void *ctx, uint64_t request, const struct store_key *key, uint32_t part, uint32_t len)
{
	redis_check(((struct server *)ctx)->redis, request, key, part, len);
}

static void env_store_forget(void *ctx, uint64_t request)
{
	struct server *s = ctx;

	if (!s->closing) { /* the node, with its pending requests, is freed after the store */
		redis_forget(s->redis, request);
	}
}

static void env_store_drop(void *ctx, const struct store_key *key, uint32_t part)
{
	redis_drop(((struct server *)ctx)->redis, key, part);
}

static const char *env_store_fault(void *ctx)
{
	return redis_fault(((struct server *)ctx)->redis);
}

static enum store_state env_store_state(void *ctx)
{
	const struct server *s = ctx;

	return s->closing ? STORE_AWAY : redis_state(s->redis);
}

static bool env_store_lags(void *ctx)
{
	const struct server *s = ctx;

	return !s->closing && redis_lags(s->redis);
}

static void env_store_list(void *ctx, uint64_t cluster, bool first)
{
	redis_list(((struct server *)ctx)->redis, cluster, first);
}

static void env_fatal(void *ctx, const char *text)
{
	struct server *s = ctx;

	s->events.fatal(s->events.ctx, text);
}

static void env_stopped(void *ctx)
{
	struct server *s = ctx;

	s->events.stopped(s->events.ctx);
}

void server_make_env(struct server *s)
{
	s->env = (struct env){
		.ctx = s,
		.trace = s->o.trace,
		.log_append = env_log_append,
		.log_truncate = env_log_truncate,
		.log_compact = env_log_compact,
		.log_reset = env_log_reset,
		.save_vote = env_save_vote,
		.save_owner = env_save_owner,
		.save_moves = env_save_moves,
		.snap_begin = env_snap_begin,
		.snap_refers = env_snap_refers,
		.snap_append = env_snap_append,
		.snap_finish = env_snap_finish,
		.snap_abort = env_snap_abort,
		.snap_read = env_snap_read,
		.snap_receive = env_snap_receive,
		.snap_load = env_snap_load,
		.snap_reserve = env_snap_reserve,
		.check_chunks = env_check_chunks,
		.check_snapshot = env_check_snapshot,
		.send = env_send,
		.peers = env_peers,
		.silent_ms = env_silent_ms,
		.fault = env_fault,
		.journal = s->o.journal,
		.fatal = env_fatal,
		.condemn = server_condemn,
		.stopped = env_stopped,
	};
	if (s->o.store != NULL) {
		s->env.store_put = env_store_put;
		s->env.store_get = env_store_get;
		s->env.store_check = env_store_check;
		s->env.store_forget = env_store_forget;
		s->env.store_drop = env_store_drop;
		s->env.store_list = env_store_list;
		s->env.store_fault = env_store_fault;
		s->env.store_state = env_store_state;
		s->env.store_lags = env_store_lags;
	}
}
