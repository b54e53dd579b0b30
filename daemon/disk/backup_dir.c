/*
 * backup_dir.c - the state in the directory of a stopped node, for a backup.
 *
 * The state is the newest snapshot, and the whole log behind it. A node does not know which of its
 * last entries are committed, and the nodes that knew may be lost. Any of these entries may have
 * been acknowledged, so all count: the others are requests that were sent and got no answer.
 */
#include "daemon/disk/backup_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format.h"
#include "daemon/disk/snapshots/snapshots.h"
#include "daemon/disk/wal/wal.h"
#include "core/state/backlog/damage.h"
#include "core/state/backlog/salvage.h"

struct stopped {
	const char *dir;
	struct snap_err err;
	uv_loop_t loop;
	struct stopped_node *node;
};

static int refuse(const struct stopped *n, int rc, const char *cause)
{
	return fail_with(rc, n->err.text, n->err.size, "%s: %s", n->dir, cause);
}

static int refuse_content(const struct stopped *n, int rc)
{
	return refuse(n, rc,
		rc == -EPROTO ? "written by a newer release: use that release"
			      : "its content is damaged or has an unknown format");
}

/* Keep coordd out, as it keeps out a second one. Returns the descriptor that holds the lock. */
static int claim(const struct stopped *n)
{
	struct stat st;
	int fd;

	if (stat(PATH_IN(n->dir, "identity"), &st) < 0) {
		return refuse(n, -ENOENT,
			errno == ENOENT ? "it is not the directory of a node" : strerror(errno));
	}
	if (st.st_uid != geteuid()) { /* opening the log may make files, which coordd must use */
		return refuse(n, -EPERM, "run this command as the user who owns the directory");
	}
	fd = open(PATH_IN(n->dir, "lock"), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	if (fd < 0 && errno == EROFS) {
		return refuse(n, -EROFS,
			"its file system is read-only: copy the directory to a writable one with "
			"'cp -a', and back up the copy");
	}
	if (fd < 0) {
		return refuse(n, -EIO, strerror(errno));
	}
	if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
		(void)close(fd); /* nothing was written to it */
		return refuse(n, -EBUSY, "its coordd runs: stop it first");
	}
	return fd;
}

static void on_closed(void *ctx)
{
	/* The loop ends by itself. */
}

static int feed(void *ctx, const void *data, size_t len)
{
	return state_restore_feed(ctx, data, len);
}

static int restore(struct stopped *n, struct snapshots *snapshots)
{
	struct state_restore *r = state_restore_new(NULL);
	int rc = 1;

	state_restore_set_backlog(r, n->node->backlog.backlog);
	for (bool first = true; rc > 0; first = false) {
		rc = snapshots_load(snapshots, first, feed, r, n->err.text, n->err.size);
	}
	if (rc < 0) {
		state_restore_free(r);
	} else {
		rc = state_restore_end(r, &n->node->state);
	}
	return rc == -EPROTO || rc == -EBADMSG ? refuse_content(n, rc) : rc;
}

static int read_snapshot(struct stopped *n)
{
	struct snapshots *snapshots;
	struct snap_meta meta;
	int rc = snapshots_open(&n->loop, n->dir, &(struct snap_events){0}, &(struct tracer){0},
		&snapshots, &meta, n->err.text, n->err.size);

	if (rc < 0) {
		return rc;
	}
	free(meta.config);
	n->node->term = meta.term;
	if (meta.index == 0) {
		n->node->state = state_new(NULL, NULL);
		state_set_backlog(n->node->state, n->node->backlog.backlog);
	} else {
		rc = restore(n, snapshots);
	}
	snapshots_close(snapshots, on_closed, NULL);
	return rc;
}

int backup_dir_damaged(const struct stopped_node *node, struct snap_err err)
{
	return fail_with(-EUCLEAN, err.text, err.size,
		"%s. Start the node, so that the others repair it, or add --salvage to save what "
		"is readable",
		node->backlog.damage);
}

static void on_gone(void *arg, const struct queue *q, const struct damage *chunk)
{
	const struct backup_salvage *salvage = ((struct stopped_node *)arg)->salvage;

	salvage->left_out(salvage->arg,
		&(struct backup_gap){q->name, chunk->first_id, chunk->last_id, chunk->count});
}

/* Read all chunks, and remove the damaged ones from the state. */
static void salvage_all(struct stopped_node *node)
{
	damage_search(node->state);
	damage_give_up(node->state, on_gone, node);
}

static int apply_command(struct stopped *n, const struct raft_entry *e)
{
	int rc = state_apply(n->node->state, e->index, e->data, e->len);

	while (rc == -EAGAIN && n->node->salvage != NULL) {
		rc = state_apply(n->node->state, e->index, e->data, e->len);
	}
	if (rc == -EAGAIN) {
		return backup_dir_damaged(n->node, n->err);
	}
	return rc < 0 ? refuse_content(n, rc) : 0;
}

static int apply(struct stopped *n, const struct wal_recovered *log)
{
	uint64_t at = state_index(n->node->state);

	if (log->prev_index > at) {
		return refuse(n, -EUCLEAN, "the snapshot before the log is missing");
	}
	if (!wal_recovered_has(log, at, n->node->term)) {
		return 0; /* the snapshot came from the leader, and has replaced the log */
	}
	for (size_t i = (size_t)(at - log->prev_index); i < log->n_entries; i++) {
		const struct raft_entry *e = log->entries[i];
		int rc = 0;

		if (e->kind == RAFT_COMMAND) {
			rc = apply_command(n, e);
		} else {
			state_skip(n->node->state, e->index);
		}
		if (rc < 0) {
			return rc;
		}
		n->node->term = e->term;
	}
	return 0;
}

/* Nothing is appended, so the state does not depend on what the log's threads do meanwhile. */
static void on_low_space(void *ctx, bool low)
{
}

static void on_failed(void *ctx, int error, const char *text)
{
}

static int read_log(struct stopped *n)
{
	const struct wal_options o = {.dir = n->dir, .covered = state_index(n->node->state)};
	const struct wal_events events = {.low_space = on_low_space, .failed = on_failed};
	struct wal_recovered log;
	struct wal *wal;
	int rc = wal_open(&n->loop, &o, &events, &wal, &log, n->err.text, n->err.size);

	if (rc < 0) {
		return rc;
	}
	wal_close(wal, on_closed, NULL);
	rc = apply(n, &log);
	wal_recovered_fini(&log);
	return rc;
}

static int read_state(struct stopped *n)
{
	int rc = uv_loop_init(&n->loop);

	if (rc < 0) {
		return refuse(n, rc, uv_strerror(rc));
	}
	rc = read_snapshot(n);
	if (rc == 0) {
		rc = read_log(n);
	}
	(void)uv_run(&n->loop, UV_RUN_DEFAULT); /* until both are closed */
	(void)uv_loop_close(&n->loop);          /* has no handles left */
	if (rc == 0 && state_index(n->node->state) == 0) {
		rc = refuse(n, -ENODATA, "this node has never had any data");
	}
	return rc;
}

/* Messages that do not fit into the memory go to new chunk files, as in the node. */
int backup_dir_open(const char *dir, struct stopped_node *node, struct snap_err err)
{
	struct stopped n = {.dir = dir, .err = err, .node = node};
	int rc;

	node->lock = claim(&n);
	if (node->lock < 0) {
		return node->lock;
	}
	rc = backup_backlog_init(&node->backlog, dir, err);
	if (rc == 0 && node->salvage != NULL) {
		salvage_alone(node->backlog.backlog);
	}
	if (rc == 0) {
		rc = read_state(&n);
	}
	if (rc == 0 && node->salvage != NULL) {
		salvage_all(node);
	}
	if (rc < 0) {
		backup_dir_close(node);
	}
	return rc;
}

void backup_dir_close(struct stopped_node *node)
{
	state_free(node->state);
	backup_backlog_fini(&node->backlog, false);
	(void)close(node->lock); /* nothing was written to it */
}
