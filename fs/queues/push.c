/*
 * push.c - turns what is written to a queue into messages.
 *
 * Line mode: the complete lines of one write(2) are one push, all or none. The text after the last
 * newline is kept as the description's tail, and begins the next line. If one log entry cannot take
 * all lines of a write, the answer is a short write, and the program continues as for any file.
 * Packet mode (O_DIRECT): each write is one message.
 *
 * Happy path: a write is cut into lines, given to the core, and answered when it is committed. Only
 * then does the tail change, so that a program can repeat a failed write.
 *
 * Failures: an interrupt cancels a push that is not on its way into the log, such as one that waits
 * for room. A push on its way is decided within `timeo`, and EINTR would make the program write it
 * twice. So only a killed caller gets EINTR then. interruption.h says when a signal interrupts.
 *
 * A write without a newline pushes nothing, but shells see only its error, and not that of the
 * close (last_line.c). So it waits for room and for a majority as any write does, with a push of
 * no messages. A node that has just committed a push saves that round trip.
 *
 * Asynchronous writes, and the pieces of a large one (QUEUE_PIECE_BYTES), do not wait for each
 * other. One that could begin in a line whose beginning is not in the tail fails with EIO.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/base/interruption.h"
#include "fs/base/status_errno.h"
#include "fs/base/timeout.h"
#include "fs/proc/task.h"
#include "fs/queues/queue.h"

/* A write(2) that waits for the core. */
struct queue_push {
	struct queue_handle *h;
	struct queue_push *prev, *next; /* h->pushes */
	fuse_req_t req;
	enum push_kind {
		PUSH_LINES,
		PUSH_PACKET,
		PUSH_NOTHING, /* the write has no newline */
	} kind;
	bool waits_for_room;
	struct core_queue_op *core_op;
	struct timeout timeout;
	struct interruption interruption;
	uint64_t began_ms; /* clock_boot_ms() */
	size_t size;       /* of the write */
	size_t taken;      /* bytes of the answer */
	off_t piece_off;   /* h->write_piece_off as this write has set it */
	char *rest;        /* owned: the text after its lines */
	size_t rest_len;
};

/* The messages of one push. */
struct batch {
	struct core_bytes *messages; /* owned */
	size_t n;
	size_t cap;
	size_t bytes;
	size_t taken; /* bytes of the write(2) that they use */
	char *joined; /* owned: the first line, if it begins with the tail */
};

static void batch_fini(struct batch *b)
{
	free(b->messages);
	free(b->joined);
}

static bool batch_add(struct batch *b, const char *data, size_t len)
{
	if (!core_push_fits(b->n + 1, b->bytes + len)) {
		return false;
	}
	GROW(b->messages, b->cap, b->n + 1);
	b->messages[b->n++] = (struct core_bytes){data, len};
	b->bytes += len;
	return true;
}

/* Adds a line that begins with the tail. */
static bool batch_join(struct batch *b, const struct queue_handle *h, const char *data, size_t len)
{
	if (!core_push_fits(1, h->tail.len + len)) {
		return false;
	}
	b->joined = xmalloc(h->tail.len + len);
	memcpy(b->joined, h->tail.text, h->tail.len);
	if (len > 0) {
		memcpy(b->joined + h->tail.len, data, len);
	}
	return batch_add(b, b->joined, h->tail.len + len);
}

/* Adds as many complete lines as one push can take. */
static void batch_lines(
	struct batch *b, const struct queue_handle *h, const char *data, size_t size)
{
	const char *end;

	while ((end = memchr(data + b->taken, '\n', size - b->taken)) != NULL) {
		const char *line = data + b->taken;
		size_t len = (size_t)(end - line);
		bool fits = b->n == 0 && h->tail.len > 0 ? batch_join(b, h, line, len)
							 : batch_add(b, line, len);

		if (!fits) {
			return;
		}
		b->taken += len + 1;
	}
}

/* --- the tail ------------------------------------------------------------------------------- */

const char *queue_writer_text(const struct queue_handle *h, char *text)
{
	char queue[TRACE_NAME_BYTES(QUEUE_FILE_NAME_MAX)],
		command[TRACE_NAME_BYTES(CORE_COMMAND_MAX)];
	const struct core_task *writer = &h->tail.writer;

	(void)snprintf(text, QUEUE_WRITER_TEXT_MAX, "queue=%s command=%s pid=%" PRIu32, /* fits */
		trace_name(queue, h->inode->name, h->inode->name_len),
		trace_name(command, writer->command, strlen(writer->command)), writer->pid);
	return text;
}

bool queue_of_last_line(struct queue_handle *h, struct core_queue_info *ret_info)
{
	struct queue_inode *q = h->inode;

	return queue_inode_info(h->fs, q, ret_info) ||
	       core_queue_find(h->fs->o.core, (struct core_name){q->name, q->name_len}, ret_info);
}

static void count_dropped_line(struct queue_handle *h)
{
	struct core_queue_info info;

	if (queue_of_last_line(h, &info)) {
		core_queue_count_dropped_line(h->fs->o.core, info.queue);
	}
}

/* The log does not get the text, which may be private. */
struct tail_action queue_tail_step(struct queue_handle *h, const struct tail_event *e)
{
	const bool had_text = h->tail.len > 0;
	const struct tail_action action = tail_step(&h->tail, e);
	char who[QUEUE_WRITER_TEXT_MAX];

	/* After a failed close, another process may still complete the text. */
	if (e->whole_lines && had_text && h->tail.len == 0) {
		count_dropped_line(h);
	}
	if (action.kind == TAIL_DROP && !e->whole_lines) {
		guess_count(GUESS_LAST_LINE_CUT);
	}
	if (action.kind == TAIL_DROP) {
		TRACE(&h->fs->o.trace, TRACE_WARN, "queue.line_dropped",
			"%s bytes=%zu text=\"the text after the last newline may be half a job, "
			"and "
			"was not pushed. %s\"",
			queue_writer_text(h, who), action.len, action.reason);
	}
	return action;
}

static uint32_t caller_of(fuse_req_t req)
{
	return task_process((uint32_t)fuse_req_ctx(req)->pid);
}

static void note_written(
	struct queue_handle *h, fuse_req_t req, bool has_lines, const char *rest, size_t rest_len)
{
	const uint32_t tid = (uint32_t)fuse_req_ctx(req)->pid;
	struct tail_event e = {.kind = TAIL_WRITTEN,
		.data = rest,
		.size = rest_len,
		.writer = h->tail.writer,
		.has_lines = has_lines};

	if (rest_len > 0 && tid != e.writer.tid) {
		task_of(tid, &e.writer);
	}
	(void)queue_tail_step(h, &e); /* asks for no action */
}

/* --- a push --------------------------------------------------------------------------------- */

void queue_target_of(struct queue_handle *h, struct queue_target *ret_target)
{
	struct queue_inode *q = h->inode;
	struct core_queue_info info = {.attr = {.uid = q->uid, .gid = q->gid, .mode = q->mode}};

	ret_target->queue = 0;
	if (queue_inode_info(h->fs, q, &info)) {
		ret_target->queue = info.queue;
	} else if (!queue_inode_is_none(h->fs, q, &info)) {
		ret_target->queue = queue_inode_serial(q); /* not a new queue of the same name */
	}
	ret_target->name_len = q->name_len;
	memcpy(ret_target->name, q->name, q->name_len);
	ret_target->uid = info.attr.uid;
	ret_target->gid = info.attr.gid;
	ret_target->mode = info.attr.mode;
	ret_target->schedule = q->schedule;
}

struct core_push queue_target_push(
	const struct queue_target *to, const struct core_bytes *messages, size_t n)
{
	struct core_push push = {.queue = to->queue,
		.name = {to->name, to->name_len},
		.messages = messages,
		.n = n,
		.uid = to->uid,
		.gid = to->gid,
		.mode = to->mode};

	if (n > 0) {
		push.delay_ms = to->schedule.delay_ms;
		push.at_unix_ms = to->schedule.at_unix_ms;
		push.key = (struct core_bytes){to->schedule.key, to->schedule.key_len};
	}
	return push;
}

void queue_note_commit(struct fs *fs, uint64_t began_ms)
{
	struct queue_state *s = fs->queue_state;

	s->trusted_until_ms = MAX(s->trusted_until_ms, began_ms + QUEUE_TRUST_MS);
}

static void push_free(struct queue_push *p)
{
	timeout_end(p->h->fs, &p->timeout);
	interruption_end(&p->interruption);
	DL_DELETE(p->h->pushes, p);
	free(p->rest);
	free(p);
}

/* ST_EXISTS: the queue has a message with this key. ST_FULL without messages: the queue had room
 * when the write began, and its close may exceed the limit. */
static void push_done(void *arg, enum status st, uint64_t id)
{
	struct queue_push *p = arg;
	const bool had_room = p->kind == PUSH_NOTHING && !p->waits_for_room;

	if (st == ST_OK || st == ST_EXISTS || (st == ST_FULL && had_room)) {
		queue_note_commit(p->h->fs, p->began_ms);
		if (p->kind != PUSH_PACKET) {
			note_written(p->h, p->req, p->kind == PUSH_LINES, p->rest, p->rest_len);
		}
		if (p->taken == p->size && p->h->write_piece_off == p->piece_off) {
			p->h->write_piece_off = 0;
		}
		(void)fuse_reply_write(
			p->req, p->taken); /* committed, even if the caller is gone */
	} else {
		/* Nothing was pushed, but after ST_TIMEOUT and ST_LOST that is not certain. */
		(void)fuse_reply_err(
			p->req, st == ST_CANCELLED ? timeout_errno(&p->timeout) : errno_of(st));
	}
	push_free(p);
}

static void push_interrupted(struct interruption *i)
{
	struct queue_push *p = CONTAINER_OF(i, struct queue_push, interruption);
	fuse_req_t req = p->req;
	struct queue_handle *h = p->h;

	if (core_queue_interrupt(h->fs->o.core, p->core_op)) {
		return; /* push_done() answers */
	}
	if (task_is_killed(i->tid)) {
		core_queue_forget(h->fs->o.core, p->core_op);
		(void)queue_tail_step(h, /* it may only drop the text */
			&(struct tail_event){
				.kind = TAIL_WRITE_KILLED, .writer.pid = caller_of(req)});
		(void)fuse_reply_err(req, EINTR); /* the caller is being killed */
		push_free(p);
	} else {
		interruption_repeat(i);
	}
}

/* The request has waited for as long as it may: as if a signal came, unless it must end now. */
static void push_overdue(fuse_req_t req, void *data)
{
	struct queue_push *p = data;

	if (!core_queue_interrupt(p->h->fs->o.core, p->core_op) && p->timeout.is_cut_short) {
		core_queue_forget(p->h->fs->o.core, p->core_op);
		push_done(p, ST_TIMEOUT, 0);
	}
}

static struct queue_push *push_new(
	struct queue_handle *h, fuse_req_t req, enum push_kind kind, size_t size)
{
	struct queue_push *p = xcalloc(1, sizeof(*p));

	p->h = h;
	p->kind = kind;
	p->req = req;
	p->size = size;
	p->piece_off = h->write_piece_off;
	DL_APPEND(h->pushes, p);
	interruption_begin(h->fs, req, &p->interruption, push_interrupted);
	timeout_begin(h->fs, &p->timeout, p->req, push_overdue, p);
	return p;
}

static void push_ask(struct queue_push *p, const struct core_bytes *messages, size_t n, bool wait)
{
	struct queue_target target;
	struct core_push push;

	queue_target_of(p->h, &target);
	push = queue_target_push(&target, messages, n);
	push.wait = p->waits_for_room = wait;
	p->began_ms = clock_boot_ms();
	p->core_op = core_queue_push(p->h->fs->o.core, &push, push_done, p);
}

/* --- write(2) ------------------------------------------------------------------------------- */

static void write_packet(
	struct queue_handle *h, fuse_req_t req, const char *data, size_t size, int flags)
{
	const struct core_bytes message = {data, size};
	struct queue_push *p;

	if (!core_push_fits(1, size)) {
		(void)fuse_reply_err(req, EFBIG); /* nothing was pushed */
		return;
	}
	p = push_new(h, req, PUSH_PACKET, size);
	p->taken = size;
	push_ask(p, &message, 1, (flags & O_NONBLOCK) == 0);
}

static void write_lines(struct queue_handle *h, fuse_req_t req, const struct batch *b,
	const char *data, size_t size, int flags)
{
	const char *rest = data + b->taken;
	size_t rest_len = size - b->taken;
	struct queue_push *p = push_new(h, req, PUSH_LINES, size);

	p->taken = b->taken;
	if (rest_len > 0 && memchr(rest, '\n', rest_len) == NULL && core_push_fits(1, rest_len)) {
		p->rest = xmemdup(rest, rest_len);
		p->rest_len = rest_len;
		p->taken = size;
	}
	push_ask(p, b->messages, b->n, (flags & O_NONBLOCK) == 0);
}

static void write_half(
	struct queue_handle *h, fuse_req_t req, const char *data, size_t size, int flags)
{
	const bool full = queue_inode_is_full(h->fs, h->inode);
	struct queue_push *p;

	if (full && (flags & O_NONBLOCK) != 0) {
		(void)fuse_reply_err(req, EAGAIN); /* nothing was taken */
		return;
	}
	/* A push under way would empty the tail. */
	if (!full && h->pushes == NULL && clock_boot_ms() < h->fs->queue_state->trusted_until_ms) {
		note_written(h, req, false, data, size);
		(void)fuse_reply_write(req, size); /* the caller may be gone */
		return;
	}
	p = push_new(h, req, PUSH_NOTHING, size);
	p->taken = size;
	p->rest_len = size;
	p->rest = xmemdup(data, size);
	push_ask(p, NULL, 0, full);
}

static void write_text(
	struct queue_handle *h, fuse_req_t req, const char *data, size_t size, int flags)
{
	CLEANUP(batch_fini) struct batch b = {.n = 0};

	batch_lines(&b, h, data, size);
	if (h->inode->schedule.key_len > 0 && b.n > 0 && (b.n > 1 || b.taken < size)) {
		(void)fuse_reply_err(req, EINVAL); /* a key is for one line; nothing was taken */
	} else if (b.n > 0) {
		write_lines(h, req, &b, data, size, flags);
	} else if (memchr(data, '\n', size) == NULL && core_push_fits(1, h->tail.len + size)) {
		write_half(h, req, data, size, flags);
	} else {
		(void)queue_tail_step(h, /* it refuses the write */
			&(struct tail_event){.kind = TAIL_TOO_LONG,
				.data = data,
				.size = size,
				.writer.pid = caller_of(req)});
		(void)fuse_reply_err(req, EFBIG); /* nothing was taken */
	}
}

static void expect_piece(struct queue_handle *h, size_t size, off_t off)
{
	h->write_piece_off = size > QUEUE_PIECE_BYTES ? off + (off_t)size : 0;
}

/* Is a write under way that begins or ends within a line, or is short? Another one then is
 * asynchronous, as the kernel makes write(2) wait. Each write has passed this check, so only the
 * newest can be such a one. */
static bool is_within_line(const struct queue_handle *h)
{
	const struct queue_push *p = h->pushes != NULL ? h->pushes->prev : NULL;

	return p != NULL && p->kind != PUSH_PACKET &&
	       (h->tail.len > 0 || p->rest_len > 0 || p->taken < p->size);
}

/* The write under way becomes short, or its last line would stay as half a job. */
static void refuse_piece(struct queue_handle *h, fuse_req_t req, off_t end)
{
	if (h->pushes != NULL) {
		struct queue_push *p = h->pushes->prev;

		p->taken -= p->rest_len;
		p->rest_len = 0;
	}
	h->write_piece_off = end;
	(void)fuse_reply_err(req, EIO); /* nothing was taken */
}

void queue_write(struct fs *fs, fuse_req_t req, struct inode *inode, const char *data, size_t size,
	off_t off, struct fuse_file_info *fi)
{
	struct queue_handle *h = queue_handle_of(fi);
	struct tail_event e = {.kind = TAIL_WRITE, .data = data, .size = size};
	struct tail_action action;

	if (is_within_line(h) || (off != 0 && off == h->write_piece_off)) {
		refuse_piece(h, req, off + (off_t)size);
		return;
	}
	expect_piece(h, size, off); /* until all of it is taken */
	if (queue_is_packet(h, fi->flags)) {
		write_packet(h, req, data, size, fi->flags);
		return;
	}
	h->written = true;
	queue_last_line_check_writer(h);
	if (h->tail.state == TAIL_REFUSING) {
		e.writer.pid = caller_of(req);
	}
	action = queue_tail_step(h, &e);
	if (action.kind == TAIL_REFUSE) {
		guess_count(GUESS_LINE_CONTINUES);
		(void)fuse_reply_err(req, EFBIG); /* nothing was taken */
	} else if (action.kind == TAIL_SKIP) {
		guess_count(GUESS_LINE_CONTINUES);
		if (action.len == size) {
			h->write_piece_off = 0;
		}
		(void)fuse_reply_write(req, action.len); /* the caller may be gone */
	} else if (h->stopped ||
		   (fs->queue_state->stop.done != NULL && size > 0 && data[size - 1] != '\n')) {
		/* A later write would push a line that lacks this part. */
		h->stopped = true;
		(void)fuse_reply_err(req, ESHUTDOWN); /* the close would come too late */
	} else {
		write_text(h, req, data, size, fi->flags);
	}
}

void queue_write_lost(struct queue_handle *h, size_t size, off_t off)
{
	expect_piece(h, size, off);
	(void)queue_tail_step(h, &(struct tail_event){.kind = TAIL_WRITE_LOST}); /* no action */
}

bool queue_push_leaves_text(const struct queue_handle *h)
{
	const struct queue_push *p = h->pushes;

	while (p != NULL && p->rest_len == 0) {
		p = p->next;
	}
	return p != NULL;
}

void queue_push_close(struct queue_handle *h)
{
	while (h->pushes != NULL) { /* only at the end of the mount */
		core_queue_forget(h->fs->o.core, h->pushes->core_op);
		(void)fuse_reply_err(h->pushes->req, ESHUTDOWN); /* the stopped core refused it */
		push_free(h->pushes);
	}
}
