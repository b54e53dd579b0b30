/*
 * cluster.c - requests of operators: membership changes, salvages and backups.
 *
 * A backup is a new snapshot of this node, the same file that a new node receives.
 */
#include <errno.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format.h"
#include "include/coordfs/backup.h"
#include "include/coordfs/problem.h"
#include "api/internal.h"
#include "daemon/net/members_http.h"
#include "daemon/disk/snapshots/export.h"

#define LOOK_EVERY_MS 20u
/* How long a backup waits for the repair of a chunk; arbitrary. */
#define REPAIR_WAIT_MS 30000u
#define BACKUP_TYPE "application/octet-stream"

/* --- a restart ------------------------------------------------------------------------- */

struct restart {
	struct http_request *request; /* NULL: the client has disconnected */
};

static void on_restart(void *arg, const char *refusal)
{
	struct restart *s = arg;

	if (s->request != NULL && refusal != NULL) {
		api_refuse(s->request, MHD_HTTP_CONFLICT, "not_restarted", refusal);
	} else if (s->request != NULL) {
		api_answer_flag(s->request, "restarts", true);
	}
	free(s);
}

void api_restart(struct api *a, struct http_request *r, const struct fields *f)
{
	struct restart *s;

	if (!api_is_operator(a, r)) {
		return;
	}
	api_report_act(a, r, NULL, NULL);
	s = xcalloc(1, sizeof *s);
	s->request = r;
	api_await(&s->request);
	http_left_behind(r); /* the client learns of the new process by the end of its connection */
	a->o.restart(a->o.ctx, on_restart, s);
}

/* --- members --------------------------------------------------------------------------- */

/* members_answer_fn */
static void answer_change(struct core *c, struct http_request *r, unsigned status, int error,
	uint64_t id, const char *text)
{
	struct json j;

	if (status != MHD_HTTP_OK) {
		api_refuse(r, status >= 500 ? MHD_HTTP_SERVICE_UNAVAILABLE : status, "not_changed",
			text);
		return;
	}
	j = api_begin();
	json_u64(&j, "id", id);
	if (error == EINPROGRESS) {
		json_bool(&j, "pending", true);
	}
	api_answer(r, &j);
}

void api_members(struct api *a, struct http_request *r, const struct fields *f)
{
	struct members_fault fault;

	if (api_is_operator(a, r) &&
		!members_http_change(a->o.core, r, f->tree, answer_change, &fault)) {
		api_bad_field(r, fault.field, fault.message);
	}
}

/* --- salvage --------------------------------------------------------------------------- */

struct salvage {
	struct core *core;
	struct http_request *request; /* NULL: the client has disconnected */
};

/* core_given_up_fn */
static void add_given_up(void *arg, struct core_name queue, uint64_t count)
{
	json_open(arg, NULL, '{');
	json_bytes(arg, "queue_name", queue.bytes, queue.len);
	json_u64(arg, "count", count);
	json_close(arg, '}');
}

/* core_salvage_fn */
static void on_salvaged(void *arg, int error, const char *text)
{
	struct salvage *s = arg;
	struct json j;

	if (s->request != NULL && error != 0) {
		api_refuse(s->request,
			error == ETIMEDOUT ? MHD_HTTP_SERVICE_UNAVAILABLE : MHD_HTTP_CONFLICT,
			"not_salvaged", text);
	} else if (s->request != NULL) {
		j = api_begin();
		json_open(&j, "given_up", '[');
		core_given_up(s->core, add_given_up, &j);
		json_close(&j, ']');
		api_answer(s->request, &j);
	}
	free(s);
}

void api_salvage(struct api *a, struct http_request *r, const struct fields *f)
{
	if (api_is_operator(a, r)) {
		struct salvage *s = xmemdup(&(struct salvage){a->o.core, r}, sizeof *s);

		api_report_act(a, r, NULL, NULL);
		api_await(&s->request);
		core_salvage(a->o.core, on_salvaged, s);
	}
}

/* --- backup ---------------------------------------------------------------------------- */

struct backup {
	struct api *api;
	struct http_request *request;
	uint64_t index; /* the snapshot must cover the log up to here */
	struct due due;
};

/* A snapshot that refers to chunk files, on its way to the client. */
struct download {
	struct api *api;
	struct http_request *request;
	struct snap_export *export; /* owned */
	uint64_t index;
	uint64_t offset;
	uint64_t waited_ms; /* for the repair of the next chunk */
	struct due due;
	bool done, failed;
};

static void note_failure(const struct api *a, const char *text)
{
	TRACE(&a->o.trace, TRACE_ERROR, "backup.failed", "error=\"%s\"", text);
	core_problem_set(a->o.core, PROBLEM_BACKUP_FAILED, text);
}

static void on_repair_waited(struct due *due)
{
	struct download *d = CONTAINER_OF(due, struct download, due);

	d->waited_ms += LOOK_EVERY_MS;
	http_stream_wake(d->request);
}

/* Tell the node of the damage. Returns true if the download waits for a repair. */
static bool waits_for_repair(struct download *d, int rc, const struct snap_piece *piece)
{
	d->api->o.begin(d->api->o.ctx);
	if (!core_snapshot_damaged(
		    d->api->o.core, d->index, rc == -EAGAIN ? piece->file : 0, piece->offset) ||
		d->waited_ms >= REPAIR_WAIT_MS) {
		return false;
	}
	due_set(&d->api->dues, &d->due, LOOK_EVERY_MS, on_repair_waited);
	return true;
}

static size_t download_read(void *arg, char *to, size_t max)
{
	struct download *d = arg;
	struct snap_piece piece = {0};
	char text[512];
	int rc;

	if (d->done) {
		return HTTP_STREAM_END;
	}
	rc = snap_export_read(
		d->export, d->offset, max, &piece, (struct snap_err){text, sizeof text});
	if (rc < 0 && waits_for_repair(d, rc, &piece)) {
		return 0;
	}
	if (rc < 0) {
		note_failure(d->api, text);
		d->failed = true;
		return HTTP_STREAM_BROKEN;
	}
	d->waited_ms = 0;
	memcpy(to, piece.data, piece.len);
	d->offset += piece.len;
	d->done = piece.last;
	if (d->done) {
		core_problem_clear(d->api->o.core, PROBLEM_BACKUP_FAILED);
	}
	return piece.len;
}

static void download_ended(void *arg)
{
	struct download *d = arg;

	if (!d->done && !d->failed) {
		note_failure(d->api, "its download was broken off");
	}
	due_clear(&d->api->dues, &d->due);
	core_snapshot_hold(d->api->o.core, false);
	snap_export_close(d->export);
	free(d);
}

static bool answer_export(struct api *a, struct http_request *r, struct snap_id id)
{
	struct download d = {.api = a, .request = r, .index = id.index};
	char text[512];

	if (snap_export_open(a->o.dir, id, false, &d.export, (struct snap_err){text, sizeof text}) <
		0) {
		note_failure(a, text);
		(void)core_snapshot_damaged(a->o.core, id.index, 0, 0); /* for the next attempt */
		return false;
	}
	core_snapshot_hold(a->o.core, true);
	http_answer_stream(r, BACKUP_TYPE,
		&(struct http_stream){download_read, download_ended, xmemdup(&d, sizeof d)});
	return true;
}

static void answer_snapshot(struct api *a, struct http_request *r, struct snap_id id)
{
	char name[SNAP_NAME_MAX];
	char path[4096];
	struct stat st;
	bool opened;
	int fd;

	snap_name(id, name);
	(void)snprintf(path, sizeof path, "%s/" SNAP_DIR "/%s", a->o.dir, name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	opened = fd >= 0 && fstat(fd, &st) == 0;
	if (!opened) {
		note_failure(a, strerror(errno));
	}
	if (opened && !snap_file_refers(fd)) {
		snap_file_keep(fd);
		core_problem_clear(a->o.core, PROBLEM_BACKUP_FAILED);
		http_answer_file(r, BACKUP_TYPE, fd, (uint64_t)st.st_size);
		return;
	}
	if (fd >= 0) {
		(void)close(fd); /* only read from */
	}
	if (!opened || !answer_export(a, r, id)) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_snapshot",
			"the snapshot that was taken cannot be read: see the node's log");
	}
}

static void on_look(struct due *d)
{
	struct backup *b = CONTAINER_OF(d, struct backup, due);
	struct core_snapshot newest;
	bool waits;

	core_snapshot_newest(b->api->o.core, &newest);
	waits = newest.index < b->index || newest.faulty;
	if (waits && newest.no_room) {
		note_failure(b->api, "its snapshot does not fit on the disk");
		api_refuse_status(b->request, ST_NO_SPACE);
		free(b);
		return;
	}
	if (waits) {
		due_set(&b->api->dues, d, LOOK_EVERY_MS, on_look);
		return;
	}
	answer_snapshot(b->api, b->request, (struct snap_id){newest.index, newest.term});
	free(b);
}

static void on_reader_gone(void *arg)
{
	struct backup *b = arg;

	note_failure(b->api, "its download was broken off");
	due_clear(&b->api->dues, &b->due);
	free(b);
}

void api_backup(struct api *a, struct http_request *r, const struct fields *f)
{
	struct backup *b;

	if (!api_is_operator(a, r)) {
		return;
	}
	if (api_health(a).lease_ms == 0) {
		note_failure(a, "the node had no contact with the cluster");
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_session",
			"this node has no contact with the cluster, so its data may be old. If the "
			"majority is lost for good, stop coordd and use 'coordctl backup --dir'");
		return;
	}
	/* A snapshot that cannot be written ends the node, which may have the last copy in memory.
	 */
	if (access(PATH_IN(a->o.dir, SNAP_DIR), F_OK) < 0) {
		note_failure(a, "the directory for snapshots is gone");
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_snapshot",
			"the directory for snapshots is gone: make the backup on another server. "
			"If there is none, copy cache/ and each queues/NAME@peek from the mount "
			"before coordd stops");
		return;
	}
	b = xcalloc(1, sizeof *b);
	b->api = a;
	b->request = r;
	b->index = core_snapshot_take(a->o.core);
	http_wait(r, on_reader_gone, b);
	due_set(&a->dues, &b->due, 0, on_look);
}

void api_backup_failed(struct api *a, struct http_request *r, const struct fields *f)
{
	if (api_is_operator(a, r)) {
		api_report_act(a, r, NULL, NULL);
		note_failure(a, "it was not saved at its destination");
		api_answer_flag(r, "reported", true);
	}
}

/* Lives until the core knows the outcome, which can be after the request's timeout. */
struct saved_report {
	struct api *api;
	struct http_request *request; /* NULL: it has timed out, or the client has disconnected */
	struct due timeout;
};

static void on_saved_timeout(struct due *d)
{
	struct saved_report *s = CONTAINER_OF(d, struct saved_report, timeout);

	if (s->request != NULL) {
		api_refuse_status(TAKE(s->request), ST_TIMEOUT);
	}
}

/* core_backup_fn */
static void on_saved(void *arg, enum status st)
{
	struct saved_report *s = arg;

	if (s->request != NULL && st == ST_OK) {
		const char *differs = core_problem_detail(s->api->o.core, PROBLEM_STATE_DIFFERS);
		struct json j = api_begin();

		json_bool(&j, "reported", true);
		if (differs != NULL) {
			json_string(&j, "differs", differs);
		}
		api_answer(s->request, &j);
	} else if (s->request != NULL) {
		api_refuse_status(s->request, st);
	}
	due_clear(&s->api->dues, &s->timeout);
	free(s);
}

void api_backup_saved(struct api *a, struct http_request *r, const struct fields *f)
{
	struct saved_report *s;
	enum status st;

	if (!api_is_operator(a, r)) {
		return;
	}
	s = xmemdup(&(struct saved_report){.api = a, .request = r}, sizeof *s);
	st = core_backup_saved(a->o.core, on_saved, s);
	if (st != ST_WAITING) {
		on_saved(s, st);
		return;
	}
	api_await(&s->request);
	due_set(&a->dues, &s->timeout, a->o.timeo_ms, on_saved_timeout);
}
