/*
 * saved.c - see saved.h.
 */
#include "fs/takeover/saved.h"

#include <errno.h>
#include <linux/fuse.h>
#include <utlist.h>

#include "coordfs/util.h"
#include "fs/mount.h"
#include "fs/takeover/requests.h"
#include "fs/rooms.h"

/* --- writing ---------------------------------------------------------------------------------- */

void *relay_room(struct relay_out *out, size_t len)
{
	uint32_t prefix = (uint32_t)len;
	size_t need = out->len + sizeof(prefix) + len;
	uint8_t *at;

	if (need > out->cap) {
		out->cap = MAX(2 * out->cap, need);
		out->data = xrealloc(out->data, out->cap);
	}
	at = out->data + out->len;
	memcpy(at, &prefix, sizeof(prefix));
	out->len = need;
	return at + sizeof(prefix);
}

void save_record(struct relay_out *out, const Saved__Record *record)
{
	size_t len = saved__record__get_packed_size(record);
	void *packed = relay_room(out, len);

	(void)saved__record__pack(record, packed); /* returns `len` */
	if (out->legacy != NULL) {
		note_record(out->legacy, record, packed, len);
		out->len = 0;
	}
}

Saved__Task saved_task(const struct core_task *task)
{
	Saved__Task w = SAVED__TASK__INIT;

	w.pid = task->pid;
	w.tid = task->tid;
	w.start = task->start;
	w.command = saved_bytes(task->command, strnlen(task->command, sizeof(task->command)));
	return w;
}

static uint64_t ns_of(struct timespec t)
{
	return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void put_start(const struct fs *fs, struct relay_out *out)
{
	Saved__Start w = SAVED__START__INIT;

	w.init = saved_bytes(fs->init, fs->init_len);
	w.born_ns = ns_of(fs->born);
	w.inodes_end = fs->refused.inodes_end;
	w.handles_end = fs->refused.handles_end;
	w.has_timeout = true;
	w.answer_within_ms = fs->answer_within_ms;
	SAVE(out, START, start, &w);
}

void save_pending(struct relay_out *out, const struct pending_request *a)
{
	Saved__Pending w = SAVED__PENDING__INIT;

	w.request = saved_bytes(a->request, a->len);
	w.interrupted = a->interrupted;
	w.since_ms = a->since_ms;
	SAVE(out, PENDING, pending, &w);
}

static void put_listings(const struct fs *fs, struct relay_out *out)
{
	const struct dir_snapshot *l;

	DL_FOREACH (fs->snapshots, l) {
		Saved__Listing w = SAVED__LISTING__INIT;

		w.id = l->id;
		w.entries = saved_bytes(l->buf, l->used);
		w.starts = l->starts;
		w.n_starts = l->n;
		SAVE(out, LISTING, listing, &w);
	}
}

void fs_pause(struct fs *fs, bool stop)
{
	if (stop) {
		(void)uv_poll_stop(&fs->poll); /* cannot fail */
	} else {
		fs_serve(fs);
	}
}

const char *fs_drain_obstacle(struct fs *fs)
{
	const char *text = fs_locks_drain_obstacle(fs);

	text = text != NULL ? text : fs_queues_drain_obstacle(fs);
	return text != NULL ? text : fs_cache_drain_obstacle(fs);
}

const char *fs_restart_refusal(const struct fs *fs)
{
	return fs_cache_restart_refusal(fs);
}

void relay_write(struct fs *fs, struct relay_out *out)
{
	const struct pending_request *a;

	put_start(fs, out);
	put_listings(fs, out);
	fs_locks_save(fs, out);
	fs_queues_save(fs, out);
	fs_cache_save(fs, out);
	fs_reports_save(fs, out);
	for (a = fs->pending.waiting; a != NULL; a = a->hh.next) {
		save_pending(out, a);
	}
}

void fs_save(struct fs *fs, uint8_t **ret_data, size_t *ret_len)
{
	struct relay_out out = {.data = NULL};

	relay_write(fs, &out);
	*ret_data = out.data;
	*ret_len = out.len;
}

int fs_fuse_fd(const struct fs *fs)
{
	return fuse_session_fd(fs->se);
}

/* --- reading ---------------------------------------------------------------------------------- */

struct core_task saved_task_of(const Saved__Task *w)
{
	struct core_task task = {.pid = 0};

	if (w != NULL) {
		task.pid = w->pid;
		task.tid = w->tid;
		task.start = w->start;
		saved_copy(task.command, w->command, sizeof(task.command) - 1);
	}
	return task;
}

static int read_start(struct fs *fs, const Saved__Start *w)
{
	if (w->init.len < sizeof(struct fuse_in_header)) {
		return -EPROTO;
	}
	fs->born.tv_sec = (time_t)(w->born_ns / 1000000000);
	fs->born.tv_nsec = (long)(w->born_ns % 1000000000);
	fs->refused.inodes_end = w->inodes_end;
	fs->refused.handles_end = w->handles_end;
	if (w->has_timeout) { /* the kernel keeps the limit that it had at mount time */
		fs->answer_within_ms = w->answer_within_ms;
	}
	return 0;
}

static int read_asked(struct fs *fs, const Saved__Pending *w)
{
	if (w->request.len < sizeof(struct fuse_in_header)) {
		return -EPROTO;
	}
	(void)pending_add(
		&fs->pending, w->request.data, w->request.len, w->interrupted, w->since_ms);
	return 0;
}

static int read_listing(struct fs *fs, const Saved__Listing *w)
{
	struct dir_snapshot *l = xcalloc(1, sizeof(*l));

	l->id = w->id;
	l->buf = xmemdup(w->entries.data, w->entries.len);
	l->used = l->size = w->entries.len;
	l->n = w->n_starts;
	l->starts = xmemdup(w->starts, w->n_starts * sizeof(*l->starts));
	ids_put(&fs->handles, l->id, l);
	DL_APPEND(fs->snapshots, l);
	return 0;
}

static int read_record(struct fs *fs, const Saved__Record *r)
{
	switch (r->record_case) {
	case SAVED__RECORD__RECORD_START:
		return read_start(fs, r->start);
	case SAVED__RECORD__RECORD_PENDING:
		return read_asked(fs, r->pending);
	case SAVED__RECORD__RECORD_LISTING:
		return read_listing(fs, r->listing);
	case SAVED__RECORD__RECORD_LOCKS:
		return load_locks(fs, r->locks);
	case SAVED__RECORD__RECORD_LOCK_INODE:
		return load_lock_inode(fs, r->lock_inode);
	case SAVED__RECORD__RECORD_LOCK_HANDLE:
		return load_lock_handle(fs, r->lock_handle);
	case SAVED__RECORD__RECORD_LOCK_OWNER:
		return load_lock_owner(fs, r->lock_owner);
	case SAVED__RECORD__RECORD_QUEUES:
		return load_queues(fs, r->queues);
	case SAVED__RECORD__RECORD_QUEUE_INODE:
		return load_queue_inode(fs, r->queue_inode);
	case SAVED__RECORD__RECORD_QUEUE_HANDLE:
		return load_queue_handle(fs, r->queue_handle);
	case SAVED__RECORD__RECORD_QUEUE_VERDICT:
		return load_queue_verdict(fs, r->queue_verdict);
	case SAVED__RECORD__RECORD_VALUE_BYTES:
		return load_value_bytes(fs, r->value_bytes);
	case SAVED__RECORD__RECORD_VALUE_FILE:
		return load_value_file(fs, r->value_file);
	case SAVED__RECORD__RECORD_VALUE_INODE:
		return load_value_inode(fs, r->value_inode);
	case SAVED__RECORD__RECORD_VALUE_HANDLE:
		return load_value_handle(fs, r->value_handle);
	case SAVED__RECORD__RECORD_REPORT_INODE:
		return load_report_inode(fs, r->report_inode);
	case SAVED__RECORD__RECORD_REPORT_TEXT:
		return load_report_text(fs, r->report_text);
	case SAVED__RECORD__RECORD_EVENT_STREAM:
		return load_event_stream(fs, r->event_stream);
	case SAVED__RECORD__RECORD__NOT_SET:
	case _SAVED__RECORD__RECORD__CASE_IS_INT_SIZE:
		break; /* of a newer release */
	}
	return 0;
}

/* Calls `fn` for each record. */
static int each_record(struct fs *fs, const uint8_t *data, size_t len,
	int (*fn)(struct fs *fs, const Saved__Record *r))
{
	int rc = 0;

	while (rc == 0 && len > 0) {
		Saved__Record *r = NULL;
		uint32_t n = 0;

		if (len >= sizeof(n)) {
			memcpy(&n, data, sizeof(n));
			r = n <= len - sizeof(n) ? saved__record__unpack(NULL, n, data + sizeof(n))
						 : NULL;
		}
		if (r == NULL) {
			return -EPROTO;
		}
		data += sizeof(n) + n;
		len -= sizeof(n) + n;
		rc = fn(fs, r);
		saved__record__free_unpacked(r, NULL);
	}
	return rc;
}

int load_all(struct fs *fs)
{
	return each_record(fs, fs->o.relay, fs->o.relay_len, read_record);
}

static int keep_init(struct fs *fs, const Saved__Record *r)
{
	if (r->record_case == SAVED__RECORD__RECORD_START && fs->init == NULL) {
		fs->init = xmemdup(r->start->init.data, r->start->init.len);
		fs->init_len = r->start->init.len;
	}
	return 0;
}

int load_init(struct fs *fs)
{
	int rc = each_record(fs, fs->o.relay, fs->o.relay_len, keep_init);

	return rc == 0 && fs->init_len < sizeof(struct fuse_in_header) ? -EPROTO : rc;
}

/* As the kernel would report it now. */
static void interrupt(struct fs *fs, uint64_t unique)
{
	struct {
		struct fuse_in_header header;
		struct fuse_interrupt_in in;
	} request = {
		.header = {.len = sizeof(request), .opcode = FUSE_INTERRUPT, .unique = unique | 1},
		.in = {.unique = unique},
	};

	fs_deliver(fs, &(struct fuse_buf){.mem = &request, .size = sizeof(request)});
}

void requests_replay(struct fs *fs)
{
	struct pending_request *list = TAKE(fs->pending.waiting);
	struct pending_request *a, *next;

	HASH_ITER (hh, list, a, next) {
		const struct fuse_buf request = {.mem = a->request, .size = a->len};

		HASH_DEL(list, a);
		if (!requests_refuse_unknown(fs, &request)) {
			fs->pending.since_ms = a->since_ms;
			fs_deliver(fs, &request);
			if (a->interrupted) {
				interrupt(fs, a->unique);
			}
		}
		free(a);
	}
}
