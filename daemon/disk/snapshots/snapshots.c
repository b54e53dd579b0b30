/*
 * snapshots.c - which snapshot files there are: opening, loading, closing.
 *
 * Jobs: after the start, all file work runs in uv's thread pool as a snap_job. When a job is done,
 * its `done` function sends events, and job_done() starts the next jobs. Own snapshots and received
 * chunks are two queues with one job at a time each; reads and removals are independent.
 *
 * Failures: the first write, sync or rename that fails sets `failed` and is reported once. From
 * then on no work is started and no event sent. A temporary file that does not fit on the disk is
 * not such a failure: it is discarded. snapshots_close() lets running jobs end; then a last job
 * closes the files.
 */
#include "daemon/disk/snapshots/snapshots.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "daemon/disk/snapshots/internal.h"
#include "include/coordfs/util.h"

/* --- jobs ---------------------------------------------------------------------------------- */

static void last_work(struct snap_job *j);
static void last_done(struct snap_job *j);

static void start_last(struct snapshots *s)
{
	if (s->closing && s->n_jobs == 0 && !s->last_started) {
		s->last_started = true;
		snap_job_start(s, &s->last, last_work, last_done);
	}
}

static void job_work(uv_work_t *req)
{
	struct snap_job *j = CONTAINER_OF(req, struct snap_job, req);

	j->work(j);
}

static void job_done(uv_work_t *req, int status)
{
	struct snap_job *j = CONTAINER_OF(req, struct snap_job, req);
	struct snapshots *s = j->s;
	bool last = j == &s->last;

	ASSERT(status == 0); /* jobs are never cancelled */
	s->n_jobs--;
	j->done(j); /* may free j, and s if it is the last */
	if (last) {
		return;
	}
	if (!snap_quiet(s)) {
		snap_backlog_run(s);
		snap_backlog_remove_next(s);
		snap_own_run(s);
		snap_chunks_run(s);
	}
	start_last(s);
}

void snap_job_start(struct snapshots *s, struct snap_job *j, void (*work)(struct snap_job *j),
	void (*done)(struct snap_job *j))
{
	int rc;

	j->s = s;
	j->work = work;
	j->done = done;
	j->error = 0;
	rc = uv_queue_work(s->loop, &j->req, job_work, job_done);
	ASSERT(rc == 0); /* fails only if a function is missing */
	s->n_jobs++;
}

void snap_fail(struct snapshots *s, const struct snap_job *j)
{
	if (snap_quiet(s)) {
		return;
	}
	s->failed = true;
	TRACE(&s->trace, TRACE_ERROR, "snapshot.failed", "error=\"%s\"", j->text);
	s->events.failed(s->events.ctx, j->error, j->text);
}

bool snap_has_no_room(const struct snap_job *j)
{
	return j->error == -ENOSPC || j->error == -EDQUOT;
}

void snap_tell_no_room(struct snapshots *s, const struct snap_job *j, uint64_t from, uint64_t index)
{
	TRACE(&s->trace, TRACE_ERROR, "snapshot.no_room",
		"index=%" PRIu64 " error=\"%s\", later again", index, j->text);
	s->events.no_room(s->events.ctx, from, index);
}

/* --- the newest ---------------------------------------------------------------------------- */

struct removal {
	struct snap_job job;
	char name[SNAP_NAME_MAX];
};

static void removal_work(struct snap_job *j)
{
	struct removal *r = CONTAINER_OF(j, struct removal, job);

	j->error = snap_dir_remove(&j->s->dir, r->name);
}

static void removal_done(struct snap_job *j)
{
	struct removal *r = CONTAINER_OF(j, struct removal, job);

	if (j->error < 0) { /* the file only takes space: the next start removes it */
		TRACE(&j->s->trace, TRACE_WARN, "snapshot.remove", "file=%s error=\"%s\", ignoring",
			r->name, strerror(-j->error));
	}
	free(r);
}

static void start_removal(struct snapshots *s, struct snap_id id)
{
	struct removal *r = xcalloc(1, sizeof *r);

	snap_name(id, r->name);
	snap_job_start(s, &r->job, removal_work, removal_done);
}

void snap_adopt(struct snapshots *s, struct snap_id id, bool checked)
{
	struct snap_id old = s->newest;

	if (id.index < old.index) {
		start_removal(s, id);
		return;
	}
	s->newest = id;
	s->generation++;
	s->newest_checked = checked;
	snap_transfers_end(s);
	TRACE(&s->trace, TRACE_INFO, "snapshot.newest", "index=%" PRIu64 " term=%" PRIu64, id.index,
		id.term);
	if (old.index != 0 && (old.index != id.index || old.term != id.term)) {
		start_removal(s, old);
	}
}

/* --- opening -------------------------------------------------------------------------------- */

static void find_newest(void *ctx, const char *name)
{
	struct snap_id *newest = ctx;
	struct snap_id id;

	if (snap_name_parse(name, &id) == 0 && id.index >= newest->index) {
		*newest = id;
	}
}

static void remove_leftover(void *ctx, const char *name)
{
	struct snapshots *s = ctx;
	struct snap_id id;
	bool older = snap_name_parse(name, &id) == 0 && id.index < s->newest.index;

	if (!older && strcmp(name, SNAP_TMP_OWN) != 0 && strcmp(name, SNAP_TMP_LEADER) != 0) {
		return;
	}
	if (unlinkat(s->dir.fd, name, 0) < 0) {
		TRACE(&s->trace, TRACE_WARN, "snapshot.remove", "file=%s error=\"%s\", ignoring",
			name, strerror(errno));
	}
}

/* Verify the whole file. The caller frees meta->config, also after an error. */
static int check_newest(
	struct snapshots *s, bool announce, struct snap_meta *meta, struct snap_err err)
{
	struct snap_reader *r;
	const uint8_t *bytes;
	size_t len;
	int rc = snap_reader_open(&s->dir, s->newest, &r, err);

	if (rc < 0) {
		return rc;
	}
	bytes = snap_reader_config(r, &len);
	*meta = (struct snap_meta){s->newest.index, s->newest.term, xmemdup(bytes, len), len};
	if (announce) {
		s->events.found(s->events.ctx, meta);
	}
	while ((rc = snap_reader_next(r, &bytes, &len, err)) > 0) {
		meta->payload_bytes += len;
	}
	snap_reader_close(r);
	s->newest_checked = rc == 0;
	return rc;
}

static void snapshots_free(struct snapshots *s)
{
	snap_own_fini(s);
	snap_chunks_fini(s);
	snap_transfers_end(s);
	snap_reader_close(s->loading);
	snap_reader_close(s->checking);
	snap_dir_close(&s->dir);
	chunk_files_fini(&s->backlog.files);
	free(s->backlog.unused);
	free(s->parent);
	free(s);
}

static int open_files(
	struct snapshots *s, const char *dir, struct snap_meta *meta, struct snap_err err)
{
	int rc = snap_dir_open(dir, SNAP_DIR, &s->dir, err);

	if (rc == 0) {
		rc = chunk_files_init(&s->backlog.files, dir, err);
	}
	if (rc == 0) {
		rc = snap_dir_list(&s->dir, find_newest, &s->newest, err);
	}
	/* An older snapshot cannot replace a damaged one: the log may begin right after the
	 * newest. */
	if (rc == 0 && s->newest.index != 0) {
		rc = check_newest(s, s->events.found != NULL, meta, err);
	}
	if (rc == 0) {
		rc = snap_dir_list(&s->dir, remove_leftover, s, err);
	}
	return rc;
}

int snapshots_open(uv_loop_t *loop, const char *dir, const struct snap_events *events,
	const struct tracer *trace, struct snapshots **ret_s, struct snap_meta *ret_meta, char *err,
	size_t err_size)
{
	struct snapshots *s = xcalloc(1, sizeof *s);
	struct snap_meta meta = {0};
	int rc;

	s->loop = loop;
	s->events = *events;
	s->trace = *trace;
	s->parent = xstrdup(dir);
	s->dir.fd = -1;
	s->backlog.files.dir.fd = -1;
	s->incoming.fd = -1;
	s->reserve_bytes = 1; /* an earlier process may have left one */
	rc = open_files(s, dir, &meta, (struct snap_err){.text = err, .size = err_size});
	if (rc < 0) {
		free(meta.config);
		snapshots_free(s);
		return rc;
	}
	*ret_s = s;
	*ret_meta = meta;
	return 0;
}

/* --- loading -------------------------------------------------------------------------------- */

static int load_begin(struct snapshots *s, struct snap_err err)
{
	struct snap_meta meta = {0};
	int rc = 0;

	snap_reader_close(TAKE(s->loading));
	if (s->newest.index == 0) {
		return snap_error(&s->dir, ".", "load a snapshot", -ENOENT, err);
	}
	if (!s->newest_checked) {
		rc = check_newest(s, false, &meta, err);
		free(meta.config);
	}
	return rc < 0 ? rc : snap_reader_open(&s->dir, s->newest, &s->loading, err);
}

static int load_piece(struct snapshots *s, int (*piece)(void *ctx, const void *data, size_t len),
	void *ctx, struct snap_err err)
{
	char name[SNAP_NAME_MAX];
	const uint8_t *data;
	size_t len;
	int rc = snap_reader_next(s->loading, &data, &len, err);

	if (rc > 0) {
		rc = piece(ctx, data, len);
		if (rc == 0) {
			return 1;
		}
		snap_name(s->newest, name);
		(void)snprintf(
			err.text, err.size, "%s/%s: its content was refused", s->dir.path, name);
	}
	snap_reader_close(TAKE(s->loading));
	return rc;
}

int snapshots_load(struct snapshots *s, bool first,
	int (*piece)(void *ctx, const void *data, size_t len), void *ctx, char *err,
	size_t err_size)
{
	struct snap_err text = {.text = err, .size = err_size};
	int rc = first ? load_begin(s, text) : 0;

	return rc < 0 ? rc : load_piece(s, piece, ctx, text);
}

/* --- closing --------------------------------------------------------------------------------- */

static void last_work(struct snap_job *j)
{
	/* Unfinished files are useless. They are discarded in the pool, because removing a large
	 * file takes time. */
	snap_own_fini(j->s);
	snap_chunks_fini(j->s);
}

static void last_done(struct snap_job *j)
{
	struct snapshots *s = j->s;
	void (*closed)(void *ctx) = s->closed;
	void *ctx = s->closed_ctx;

	snapshots_free(s);
	closed(ctx);
}

struct snap_faults snapshots_take_faults(struct snapshots *s)
{
	const struct snap_faults faults = s->faults;

	s->faults = (struct snap_faults){0};
	return faults;
}

void snapshots_close(struct snapshots *s, void (*closed)(void *ctx), void *ctx)
{
	ASSERT(!s->closing);
	s->closing = true;
	s->closed = closed;
	s->closed_ctx = ctx;
	start_last(s);
}
