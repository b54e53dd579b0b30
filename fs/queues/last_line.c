/*
 * last_line.c - close(2) of a written queue: pushes the unterminated last line, if tail.c says so.
 *
 * The kernel reports every close(2), also when other descriptors remain, and reports the last one
 * (RELEASE) only when nobody waits for the result. So a close after which nobody seems to have the
 * file open pushes the line and returns the result. RELEASE pushes what is left.
 *
 * Happy path: the line is given to the core, and the close is answered when it is committed.
 *
 * Failures: shells ignore the error of a close, so the line outlives it. After `timeo` or a signal
 * the close fails, and the line goes into the journal and is pushed when the cluster answers. The
 * push is `certain`, so it is repeated only if it has not happened, or if a snapshot hides that.
 * The line is dropped if a value that was closed before it is lost meanwhile, or if the program is
 * killed in the close while the push can still be cancelled.
 *
 * A close never waits for room, because the kernel also closes files at the end of a process and in
 * execve(2), where no signal ends the wait. Instead the write(2) of an unterminated line waits for
 * room. If the queue is full again at close, the line is pushed beyond the limit. Where the core
 * cannot do that, the line waits here for room.
 */
#include <errno.h>
#include <inttypes.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/push_mark.h"
#include "include/coordfs/util.h"
#include "fs/base/interruption.h"
#include "fs/base/status_errno.h"
#include "fs/base/timeout.h"
#include "fs/queues/queue.h"
#include "fs/takeover/saved.h"

#define RETRY_MS 100     /* arbitrary */
#define STOP_MAX_MS 2000 /* for a writer to close the file, and for the push; arbitrary */
#define STOP_POLL_MS 10

struct queue_last_line {
	struct fs *fs;
	struct queue_last_line *prev, *next; /* fs->queue_state->last_lines */
	uint64_t number;                     /* of its record */
	bool is_saved;
	struct queue_target target;
	char *text; /* owned */
	size_t len;
	struct core_push_mark writes; /* before the close; a successor knows of none */
	bool waits_for_room;
	struct core_queue_op *op; /* borrowed from the core; NULL between two attempts */
	uint64_t began_ms;        /* clock_boot_ms() of this attempt */
	struct due retry;
	fuse_req_t req; /* the close that waits; NULL: none */
	struct due timeo;
	struct timeout timeout;
	struct interruption interruption;
};

static void save(struct queue_last_line *l)
{
	Saved__QueueLastLine w = SAVED__QUEUE_LAST_LINE__INIT;
	const struct queue_target *to = &l->target;

	w.number = l->number;
	w.text = saved_bytes(l->text, l->len);
	w.queue = to->queue;
	w.name = saved_bytes(to->name, to->name_len);
	w.uid = to->uid;
	w.gid = to->gid;
	w.mode = to->mode;
	w.delay_ms = to->schedule.delay_ms;
	w.at_unix_ms = to->schedule.at_unix_ms;
	w.key = saved_bytes(to->schedule.key, to->schedule.key_len);
	SAVE(l->fs, QUEUE_LAST_LINE, queue_last_line, w.number, &w);
	l->is_saved = true;
}

static void answer_close(struct queue_last_line *l, int answer)
{
	fuse_req_t req = TAKE(l->req);

	if (req != NULL) {
		due_clear(&l->fs->dues, &l->timeo);
		timeout_end(l->fs, &l->timeout);
		interruption_end(&l->interruption);
		(void)fuse_reply_err(req, answer); /* the caller may be gone */
	}
}

/* The line goes on without its close. Until the answer, a successor would repeat the close. */
static void detach(struct queue_last_line *l, int answer)
{
	if (!l->is_saved) {
		save(l);
	}
	answer_close(l, answer);
}

static void line_end(struct queue_last_line *l, enum status st)
{
	if (st != ST_OK) {
		TRACE(&l->fs->o.trace, TRACE_WARN, "fs.queue_lost",
			"status=%s effect=\"the unterminated last line of a closed file was not "
			"pushed\"",
			status_name(st));
	}
	answer_close(l, errno_of(st));
	if (l->is_saved) {
		unsave_last_line(l->fs, l->number);
	}
	due_clear(&l->fs->dues, &l->retry);
	DL_DELETE(l->fs->queue_state->last_lines, l);
	free(l->text);
	free(l);
}

/* --- the push ------------------------------------------------------------------------------- */

static void pushed(void *arg, enum status st, uint64_t id);

static void push(struct queue_last_line *l)
{
	const struct core_bytes message = {l->text, l->len};
	struct core_push p = queue_target_push(&l->target, &message, 1);

	ASSERT(l->op == NULL);
	p.wait = l->waits_for_room;
	p.certain = true;
	p.last = true;
	l->began_ms = clock_boot_ms();
	l->op = core_queue_push_after(l->fs->o.core, &p, l->writes, pushed, l);
}

static void on_retry(struct due *d)
{
	struct queue_last_line *l = CONTAINER_OF(d, struct queue_last_line, retry);

	l->fs->o.begin(l->fs->o.ctx);
	push(l);
}

static bool is_closer_killed(const struct queue_last_line *l)
{
	return l->req != NULL && task_is_killed((uint32_t)fuse_req_ctx(l->req)->pid);
}

/* core_queue_fn */
static void pushed(void *arg, enum status st, uint64_t id)
{
	struct queue_last_line *l = arg;

	l->op = NULL;
	if (st == ST_OK || st == ST_EXISTS) { /* the queue has a message with this key */
		queue_note_commit(l->fs, l->began_ms);
		line_end(l, ST_OK);
	} else if (st == ST_TIMEOUT || st == ST_LOST) {
		detach(l, errno_of(st));
		due_set(&l->fs->dues, &l->retry, RETRY_MS, on_retry);
	} else if (st == ST_CANCELLED && is_closer_killed(l)) {
		line_end(l, st);
	} else if (st == ST_CANCELLED || (st == ST_FULL && !l->waits_for_room)) {
		detach(l, st == ST_FULL ? 0 : EINTR);
		l->waits_for_room = true;
		push(l);
	} else {
		line_end(l, st);
	}
}

/* A push that is on its way into the log is decided soon, so only a killed caller leaves at once.
 */
static void close_interrupted(struct interruption *i)
{
	struct queue_last_line *l = CONTAINER_OF(i, struct queue_last_line, interruption);

	if (!core_queue_interrupt(l->fs->o.core, l->op) && is_closer_killed(l)) {
		detach(l, EINTR);
	}
}

static void close_overdue(fuse_req_t req, void *data)
{
	detach(data, ETIMEDOUT);
}

static void on_timeo(struct due *d)
{
	detach(CONTAINER_OF(d, struct queue_last_line, timeo), ETIMEDOUT);
}

static void log_unterminated(const struct queue_handle *h, size_t len)
{
	char who[QUEUE_WRITER_TEXT_MAX];

	TRACE(&h->fs->o.trace, TRACE_WARN, "queue.line_unterminated",
		"%s bytes=%zu text=\"the last line has no newline, and is pushed although it may "
		"be half a job. The setting whole_lines prevents that\"",
		queue_writer_text(h, who), len);
}

/* Takes the text of the action. `req`: the close that waits for the result, or NULL. */
static void line_begin(struct queue_handle *h, const struct tail_action *action, fuse_req_t req)
{
	struct fs *fs = h->fs;
	struct queue_last_line *l = xcalloc(1, sizeof(*l));

	guess_count(GUESS_LAST_LINE_WHOLE);
	if (h->tail.follows_lines) {
		log_unterminated(h, action->len);
	}
	l->fs = fs;
	l->number = ++fs->queue_state->last_number;
	queue_target_of(h, &l->target);
	l->text = action->text;
	l->len = action->len;
	l->writes = core_push_mark_now(fs->o.core);
	l->req = req;
	l->waits_for_room = req == NULL;
	DL_APPEND(fs->queue_state->last_lines, l);
	push(l);
	if (req == NULL) {
		detach(l, EINTR);
		return;
	}
	interruption_begin(fs, req, &l->interruption, close_interrupted);
	due_set(&fs->dues, &l->timeo, fs->o.timeo_ms, on_timeo);
	timeout_begin(fs, &l->timeout, req, close_overdue, l);
}

/* --- close(2) ------------------------------------------------------------------------------- */

static bool wants_whole_lines(struct queue_handle *h)
{
	struct core_queue_info info;

	return queue_of_last_line(h, &info) && info.attr.whole_lines;
}

/* If the writer is unknown, any process may be the writer. */
static bool is_writer(const struct tail *t, uint32_t tid)
{
	return t->writer.pid == 0 || tid == t->writer.tid || task_process(tid) == t->writer.pid;
}

static bool has_begun_text(const struct tail *t, uint32_t tid)
{
	if (!t->is_mixed) {
		return is_writer(t, tid);
	}
	return t->first_pid != 0 && task_process(tid) == t->first_pid;
}

static void drop_if_abandoned(struct queue_handle *h)
{
	const enum task_end end = queue_closer_end(&h->first_writer);

	if (end >= TASK_FAILS) {
		(void)queue_tail_step(h, /* it may only drop the text */
			&(struct tail_event){
				.kind = TAIL_ABANDONED, .end = end, .whole_lines = true});
	}
}

/* Do the writer of the text, the thread that closes the file, and its ancestors all seem to have no
 * further descriptor of the file? Tells tail.c of a close by the writer. */
static bool is_last_close(struct queue_handle *h, uint32_t tid)
{
	const bool has_left = !task_has_open(tid, h->inode->inode.st_ino, h->access);
	const bool whole_lines = wants_whole_lines(h);

	if (whole_lines && has_begun_text(&h->tail, tid)) {
		/* Many programs close their output before they exit. */
		queue_closer_is(h->fs, &h->first_writer, tid, has_left);
		drop_if_abandoned(h);
	}
	if (is_writer(&h->tail, tid)) {
		(void)queue_tail_step(h, /* it may only drop the text */
			&(struct tail_event){.kind = TAIL_WRITER_CLOSE,
				.end = task_end_of(tid),
				.has_left = has_left,
				.whole_lines = whole_lines});
	}
	return h->tail.state == TAIL_LEFT && has_left &&
	       !task_ancestor_has_open(tid, "/queues/", h->inode->name);
}

void queue_last_line_flush(struct queue_handle *h, fuse_req_t req)
{
	struct tail_action action = {.kind = TAIL_GO_ON};

	if (h->tail.len > 0 && is_last_close(h, (uint32_t)fuse_req_ctx(req)->pid)) {
		guess_count(GUESS_LAST_CLOSE);
		action = queue_tail_step(h, &(struct tail_event){.kind = TAIL_LAST_CLOSE,
						    .whole_lines = wants_whole_lines(h)});
	}
	if (action.kind == TAIL_PUSH) {
		line_begin(h, &action, req);
	} else {
		(void)fuse_reply_err(req, action.kind == TAIL_DROP ? EIO : 0); /* may be gone */
	}
}

void queue_last_line_check_writer(struct queue_handle *h)
{
	drop_if_abandoned(h);
	queue_closer_reset(&h->first_writer);
}

void queue_last_line_release(struct queue_handle *h)
{
	const struct tail_action action =
		queue_tail_step(h, &(struct tail_event){.kind = TAIL_RELEASE,
					   .whole_lines = h->tail.len > 0 && wants_whole_lines(h)});

	queue_closer_reset(&h->first_writer);
	if (action.kind == TAIL_PUSH) {
		line_begin(h, &action, NULL);
	}
}

/* --- coordd stops --------------------------------------------------------------------------- */

static bool has_text_to_push(const struct queue_state *s)
{
	for (const struct queue_inode *q = s->inodes; q != NULL; q = q->next) {
		for (const struct queue_handle *h = q->handles; h != NULL; h = h->next) {
			if (h->tail.len > 0 || queue_push_leaves_text(h)) {
				return true;
			}
		}
	}
	return s->last_lines != NULL;
}

/* A node that stops finishes the pushes that it has, and takes no new one. */
static void retry_now(struct fs *fs)
{
	struct queue_last_line *l;

	DL_FOREACH (fs->queue_state->last_lines, l) {
		if (l->retry.fn != NULL) {
			due_clear(&fs->dues, &l->retry);
			on_retry(&l->retry);
		}
	}
}

static void on_stop_poll(struct due *d)
{
	struct queue_state *s = CONTAINER_OF(d, struct queue_state, stop.poll);
	struct fs *fs = s->stock.data;

	if (has_text_to_push(s) && uv_now(fs->loop) < s->stop.until_ms) {
		due_set(&fs->dues, d, STOP_POLL_MS, on_stop_poll);
	} else {
		retry_now(fs);
		s->stop.done(fs->o.ctx);
	}
}

void fs_finish_lines(struct fs *fs, void (*done)(void *ctx))
{
	struct queue_state *s = fs->queue_state;

	s->stop.done = done;
	s->stop.until_ms = uv_now(fs->loop) + STOP_MAX_MS;
	on_stop_poll(&s->stop.poll);
}

void queue_last_lines_shutdown(struct fs *fs)
{
	struct queue_last_line *l;

	due_clear(&fs->dues, &fs->queue_state->stop.poll);
	while ((l = fs->queue_state->last_lines) != NULL) {
		if (l->op != NULL) {
			core_queue_forget(fs->o.core, l->op);
		}
		line_end(l, ST_SHUTDOWN);
	}
}

/* --- a new process takes over --------------------------------------------------------------- */

void queue_last_lines_save(struct fs *fs)
{
	struct queue_last_line *l;

	DL_FOREACH (fs->queue_state->last_lines, l) {
		save(l);
	}
}

static int by_number(const struct queue_last_line *a, const struct queue_last_line *b)
{
	return (a->number > b->number) - (a->number < b->number);
}

int load_queue_last_line(struct fs *fs, const Saved__QueueLastLine *w)
{
	struct queue_last_line *l;

	if (w->text.len == 0 || w->name.len > QUEUE_FILE_NAME_MAX || w->key.len > CORE_KEY_MAX) {
		return -EPROTO;
	}
	l = xcalloc(1, sizeof(*l));
	l->fs = fs;
	l->number = w->number;
	l->is_saved = true;
	l->text = xmemdup(w->text.data, w->text.len);
	l->len = w->text.len;
	l->waits_for_room = true;
	l->target = (struct queue_target){.queue = w->queue,
		.name_len = w->name.len,
		.uid = w->uid,
		.gid = w->gid,
		.mode = w->mode,
		.schedule = {w->delay_ms, w->at_unix_ms, w->key.len}};
	saved_copy(l->target.name, w->name, sizeof(l->target.name));
	saved_copy(l->target.schedule.key, w->key, sizeof(l->target.schedule.key));
	DL_INSERT_INORDER(fs->queue_state->last_lines, l, by_number);
	return 0;
}

void queue_last_lines_taken_over(struct fs *fs)
{
	struct queue_last_line *l;

	DL_FOREACH (fs->queue_state->last_lines, l) {
		push(l);
	}
}
