/*
 * relay.c - see relay.h.
 */
#include "fs/relay.h"

#include <errno.h>
#include <linux/fuse.h>
#include <utlist.h>

#include "coordfs/util.h"
#include "fs/mount.h"
#include "fs/notes.h"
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

void relay_put(struct relay_out *out, const Relay__Record *record)
{
	size_t len = relay__record__get_packed_size(record);
	void *packed = relay_room(out, len);

	(void)relay__record__pack(record, packed); /* returns `len` */
	if (out->legacy != NULL) {
		note_record(out->legacy, record, packed, len);
		out->len = 0;
	}
}

Relay__Task relay_task(const struct core_task *task)
{
	Relay__Task w = RELAY__TASK__INIT;

	w.pid = task->pid;
	w.tid = task->tid;
	w.start = task->start;
	w.command = relay_bytes(task->command, strnlen(task->command, sizeof(task->command)));
	return w;
}

static uint64_t ns_of(struct timespec t)
{
	return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static void put_start(const struct fs *fs, struct relay_out *out)
{
	Relay__Start w = RELAY__START__INIT;

	w.init = relay_bytes(fs->init, fs->init_len);
	w.born_ns = ns_of(fs->born);
	w.inodes_end = fs->refused.inodes_end;
	w.handles_end = fs->refused.handles_end;
	w.has_timeout = true;
	w.answer_within_ms = fs->answer_within_ms;
	RELAY_PUT(out, START, start, &w);
}

void relay_put_asked(struct relay_out *out, const struct asked *a)
{
	Relay__Asked w = RELAY__ASKED__INIT;

	w.request = relay_bytes(a->request, a->len);
	w.interrupted = a->interrupted;
	w.since_ms = a->since_ms;
	RELAY_PUT(out, ASKED, asked, &w);
}

static void put_listings(const struct fs *fs, struct relay_out *out)
{
	const struct dir_snapshot *l;

	DL_FOREACH (fs->snapshots, l) {
		Relay__Listing w = RELAY__LISTING__INIT;

		w.id = l->id;
		w.entries = relay_bytes(l->buf, l->used);
		w.starts = l->starts;
		w.n_starts = l->n;
		RELAY_PUT(out, LISTING, listing, &w);
	}
}

void fs_relay_stop(struct fs *fs, bool stop)
{
	if (stop) {
		(void)uv_poll_stop(&fs->poll); /* cannot fail */
	} else {
		fs_serve(fs);
	}
}

const char *fs_relay_obstacle(struct fs *fs)
{
	const char *text = fs_locks_relay_obstacle(fs);

	text = text != NULL ? text : fs_queues_relay_obstacle(fs);
	return text != NULL ? text : fs_cache_relay_obstacle(fs);
}

const char *fs_relay_refusal(const struct fs *fs)
{
	return fs_cache_relay_refusal(fs);
}

void relay_write(struct fs *fs, struct relay_out *out)
{
	const struct asked *a;

	put_start(fs, out);
	put_listings(fs, out);
	fs_locks_relay(fs, out);
	fs_queues_relay(fs, out);
	fs_cache_relay(fs, out);
	fs_reports_relay(fs, out);
	for (a = fs->asked.waiting; a != NULL; a = a->hh.next) {
		relay_put_asked(out, a);
	}
}

void fs_relay_write(struct fs *fs, uint8_t **ret_data, size_t *ret_len)
{
	struct relay_out out = {.data = NULL};

	relay_write(fs, &out);
	*ret_data = out.data;
	*ret_len = out.len;
}

int fs_relay_fd(const struct fs *fs)
{
	return fuse_session_fd(fs->se);
}

/* --- reading ---------------------------------------------------------------------------------- */

struct core_task relay_task_of(const Relay__Task *w)
{
	struct core_task task = {.pid = 0};

	if (w != NULL) {
		task.pid = w->pid;
		task.tid = w->tid;
		task.start = w->start;
		relay_copy(task.command, w->command, sizeof(task.command) - 1);
	}
	return task;
}

static int read_start(struct fs *fs, const Relay__Start *w)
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

static int read_asked(struct fs *fs, const Relay__Asked *w)
{
	if (w->request.len < sizeof(struct fuse_in_header)) {
		return -EPROTO;
	}
	(void)asked_add(&fs->asked, w->request.data, w->request.len, w->interrupted, w->since_ms);
	return 0;
}

static int read_listing(struct fs *fs, const Relay__Listing *w)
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

static int read_record(struct fs *fs, const Relay__Record *r)
{
	switch (r->record_case) {
	case RELAY__RECORD__RECORD_START:
		return read_start(fs, r->start);
	case RELAY__RECORD__RECORD_ASKED:
		return read_asked(fs, r->asked);
	case RELAY__RECORD__RECORD_LISTING:
		return read_listing(fs, r->listing);
	case RELAY__RECORD__RECORD_LOCKS:
		return relay_locks(fs, r->locks);
	case RELAY__RECORD__RECORD_LOCK_INODE:
		return relay_lock_inode(fs, r->lock_inode);
	case RELAY__RECORD__RECORD_LOCK_HANDLE:
		return relay_lock_handle(fs, r->lock_handle);
	case RELAY__RECORD__RECORD_LOCK_OWNER:
		return relay_lock_owner(fs, r->lock_owner);
	case RELAY__RECORD__RECORD_QUEUES:
		return relay_queues(fs, r->queues);
	case RELAY__RECORD__RECORD_QUEUE_INODE:
		return relay_queue_inode(fs, r->queue_inode);
	case RELAY__RECORD__RECORD_QUEUE_HANDLE:
		return relay_queue_handle(fs, r->queue_handle);
	case RELAY__RECORD__RECORD_QUEUE_VERDICT:
		return relay_queue_verdict(fs, r->queue_verdict);
	case RELAY__RECORD__RECORD_VALUE_BYTES:
		return relay_value_bytes(fs, r->value_bytes);
	case RELAY__RECORD__RECORD_VALUE_FILE:
		return relay_value_file(fs, r->value_file);
	case RELAY__RECORD__RECORD_VALUE_INODE:
		return relay_value_inode(fs, r->value_inode);
	case RELAY__RECORD__RECORD_VALUE_HANDLE:
		return relay_value_handle(fs, r->value_handle);
	case RELAY__RECORD__RECORD_REPORT_INODE:
		return relay_report_inode(fs, r->report_inode);
	case RELAY__RECORD__RECORD_REPORT_TEXT:
		return relay_report_text(fs, r->report_text);
	case RELAY__RECORD__RECORD_EVENT_STREAM:
		return relay_event_stream(fs, r->event_stream);
	case RELAY__RECORD__RECORD__NOT_SET:
	case _RELAY__RECORD__RECORD__CASE_IS_INT_SIZE:
		break; /* of a newer release */
	}
	return 0;
}

/* Calls `fn` for each record. */
static int each_record(struct fs *fs, const uint8_t *data, size_t len,
	int (*fn)(struct fs *fs, const Relay__Record *r))
{
	int rc = 0;

	while (rc == 0 && len > 0) {
		Relay__Record *r = NULL;
		uint32_t n = 0;

		if (len >= sizeof(n)) {
			memcpy(&n, data, sizeof(n));
			r = n <= len - sizeof(n) ? relay__record__unpack(NULL, n, data + sizeof(n))
						 : NULL;
		}
		if (r == NULL) {
			return -EPROTO;
		}
		data += sizeof(n) + n;
		len -= sizeof(n) + n;
		rc = fn(fs, r);
		relay__record__free_unpacked(r, NULL);
	}
	return rc;
}

int relay_read(struct fs *fs)
{
	return each_record(fs, fs->o.relay, fs->o.relay_len, read_record);
}

static int keep_init(struct fs *fs, const Relay__Record *r)
{
	if (r->record_case == RELAY__RECORD__RECORD_START && fs->init == NULL) {
		fs->init = xmemdup(r->start->init.data, r->start->init.len);
		fs->init_len = r->start->init.len;
	}
	return 0;
}

int relay_read_init(struct fs *fs)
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

void relay_ask_again(struct fs *fs)
{
	struct asked *list = TAKE(fs->asked.waiting);
	struct asked *a, *next;

	HASH_ITER (hh, list, a, next) {
		const struct fuse_buf request = {.mem = a->request, .size = a->len};

		HASH_DEL(list, a);
		if (!notes_refuse(fs, &request)) {
			fs->asked.since_ms = a->since_ms;
			fs_deliver(fs, &request);
			if (a->interrupted) {
				interrupt(fs, a->unique);
			}
		}
		free(a);
	}
}
