/*
 * closer.c - decides about the last message that was read, by how the process that closed the queue
 * ended.
 *
 * The kernel closes the files of a process that exits after noting its status. But a shell that
 * ends `while read -r job; do …; done < queue` by `exit 1` first undoes the redirection, and so
 * closes the file like a process that goes on; so do many runtimes that close all files at the end.
 * The difference shows a moment later. So if the process seems to go on, the message stays in hand
 * and the process is watched:
 *
 *    closed --ended well, is asleep after JUDGE_MS, or opens a queue to read it--> acknowledged
 *           --ended with another status, or by a signal--------------------------> has failed
 *
 * A process that is not asleep after JUDGE_MS may be waiting for a processor, and is given that
 * time again, and so is a process whose exit status is on its way (fs/proc/exits.h). A status that
 * never comes counts as a failure. But if this machine has no source for the status of a reaped
 * process, a process that closed the file before its exit counts as successful: otherwise head(1)
 * would consume nothing. The log and status/problems then say so.
 * The message also fails if the process cannot be watched for lack of resources, or for long
 * enough. Writing to queues proves nothing: a trap of the shell may do that on the way to `exit 1`.
 */
#include <errno.h>
#include <inttypes.h>
#include <utlist.h>

#include "coordfs/problem.h"
#include "coordfs/util.h"
#include "fs/queues/queue.h"
#include "fs/takeover/saved.h"

/* Time from close(2) to the end of the process, for a runtime that cleans up on a busy machine.
 * Only the acknowledgement is delayed. Arbitrary. */
#define JUDGE_MS 100
#define JUDGE_TIMES 50 /* after that the process is taken to go on */
/* Each verdict needs a file descriptor. At the limit, the oldest is decided early. More than the
 * workers of one machine need. */
#define VERDICTS_MAX 4096
#define WARN_EVERY_MS 60000 /* arbitrary */

struct queue_verdict {
	struct fs *fs;
	struct queue_verdict *prev, *next; /* fs->queue_state->verdicts */
	struct core_pop *pop;              /* owned; in hand */
	uint64_t queue;
	uint64_t message; /* its id; 0: its delivery was lost */
	uint32_t attempt;
	struct core_task reader;
	struct queue_closer closer;
	uint64_t at_ms; /* uv_now(): time of the next check */
	unsigned times; /* number of checks */
	uv_poll_t poll; /* of closer.watch */
};

void queue_closer_init(struct queue_closer *c)
{
	*c = (struct queue_closer){.end = TASK_GOES_ON};
}

void queue_closer_fini(struct queue_closer *c)
{
	exit_watch_free(TAKE(c->watch));
}

static bool is_known(enum task_end end)
{
	return end != TASK_GOES_ON && end != TASK_ENDS;
}

/* After exit_watch_new() has failed: is the cause permanent? Then the process counts as successful,
 * or no such reader could finish a message. */
static bool is_never_watched(uint32_t tid)
{
	return errno == ENOSYS || errno == EPERM || task_is_hidden(tid);
}

void queue_closer_is(struct fs *fs, struct queue_closer *c, uint32_t tid, bool watch)
{
	queue_closer_fini(c);
	c->end = task_end_of(tid);
	if (!is_known(c->end) && watch) {
		c->watch = exit_watch_new(fs->queue_state->exits, tid);
		c->pid = c->watch != NULL ? c->watch->pid : 0;
		if (c->watch == NULL && !is_never_watched(tid)) {
			c->end = TASK_ENDS;
		}
	}
}

static void on_closed(uv_handle_t *handle)
{
	free(handle->data);
}

static void decide(struct fs *fs, enum task_end end, uint64_t queue, const struct core_task *reader,
	struct core_pop *pop)
{
	if (end != TASK_GOES_ON && end != TASK_SUCCEEDS) {
		core_pop_blame(pop, end == TASK_KILLED ? "was killed"
				    : end == TASK_ENDS
					    ? "may have failed: its exit status is unknown"
					    : "has exited with an error");
		core_pop_fail(fs->o.core, pop, 0);
	} else {
		queue_taken_ack(fs, queue, reader, pop);
	}
}

static void verdict_is(struct queue_verdict *v, enum task_end end)
{
	DL_DELETE(v->fs->queue_state->verdicts, v);
	unsave_verdict(v->fs, v->message);
	decide(v->fs, end, v->queue, &v->reader, TAKE(v->pop));
	uv_close((uv_handle_t *)&v->poll, on_closed);
	queue_closer_fini(&v->closer); /* uv_close() has stopped polling */
}

static void warn_of_lost_status(const struct queue_verdict *v)
{
	struct fs *fs = v->fs;

	if (uv_now(fs->loop) >= fs->queue_state->warn_ms) {
		fs->queue_state->warn_ms = uv_now(fs->loop) + WARN_EVERY_MS;
		TRACE(&fs->o.trace, TRACE_WARN, "queue.exit_status_lost",
			"message=%" PRIu64 " pid=%" PRIu32
			" text=\"the job counts as done although its worker may have failed: see "
			"coordctl status\"",
			v->message, v->closer.pid);
	}
}

/* The end of the process as far as it is known now. Never returns less than it did before. */
static enum task_end end_now(struct queue_verdict *v)
{
	enum task_end end;

	if (!exit_watch_end(v->closer.watch, &end)) {
		if (v->closer.end == TASK_ENDS) {
			return TASK_FAILS;
		}
		warn_of_lost_status(v);
		return TASK_SUCCEEDS;
	}
	if (end != TASK_GOES_ON) {
		v->closer.end = end;
	}
	return v->closer.end;
}

/* Decides early. A process that still runs may be on its way to `exit 1`. */
static void verdict_now(struct queue_verdict *v)
{
	const enum task_end end = end_now(v);

	verdict_is(v, end == TASK_GOES_ON ? TASK_ENDS : end);
}

static void on_ended(uv_poll_t *poll, int status, int events)
{
	struct queue_verdict *v = poll->data;
	struct fs *fs = v->fs;
	enum task_end end;

	fs->o.begin(fs->o.ctx);
	end = end_now(v);
	if (end == TASK_ENDS) {
		(void)uv_poll_stop(poll); /* cannot fail; the timer decides */
	} else {
		verdict_is(v, end);
	}
}

static void on_judge(uv_timer_t *timer);

/* All wait for the same time, so the oldest is the first. */
static void judge_start(struct fs *fs)
{
	const struct queue_verdict *first = fs->queue_state->verdicts;
	uint64_t now_ms = uv_now(fs->loop);

	if (first != NULL) {
		/* Fails only while the timer is closing. */
		(void)uv_timer_start(
			&fs->queue_state->judge, on_judge, MAX(first->at_ms, now_ms) - now_ms, 0);
	}
}

static void on_judge(uv_timer_t *timer)
{
	struct fs *fs = timer->data;
	struct queue_verdict *v;

	fs->o.begin(fs->o.ctx);
	while ((v = fs->queue_state->verdicts) != NULL && v->at_ms <= uv_now(fs->loop)) {
		bool busy = task_is_busy(
			v->closer.pid); /* before end_now(), as it may end in between */
		enum task_end end = end_now(v);

		if ((end == TASK_ENDS || (end == TASK_GOES_ON && busy)) &&
			++v->times < JUDGE_TIMES) {
			DL_DELETE(fs->queue_state->verdicts, v);
			v->at_ms = uv_now(fs->loop) + JUDGE_MS;
			DL_APPEND(fs->queue_state->verdicts, v);
		} else {
			verdict_is(v, end);
		}
	}
	judge_start(fs);
}

static struct queue_verdict *verdict_new(struct queue_handle *h)
{
	struct fs *fs = h->fs;
	struct queue_closer *c = &h->closer;
	struct queue_verdict *v = xcalloc(1, sizeof(*v));

	if (uv_poll_init(fs->loop, &v->poll, c->watch->pidfd) < 0) {
		free(v);
		return NULL;
	}
	v->fs = fs;
	v->poll.data = v;
	v->queue = h->inode->key.queue;
	v->reader = h->reader;
	v->closer = *c;
	c->watch = NULL;
	(void)uv_poll_start(&v->poll, UV_READABLE, on_ended); /* if it fails, the timer decides */
	return v;
}

/* --- a new process takes over --------------------------------------------------------------- */

static void put(struct fs *fs, const struct queue_verdict *v)
{
	Saved__QueueVerdict w = SAVED__QUEUE_VERDICT__INIT;
	Saved__Task reader = saved_task(&v->reader);

	w.queue = v->queue;
	w.message = v->message;
	w.reader = &reader;
	w.closer_pid = v->closer.pid;
	w.closer_end = v->closer.end;
	w.times = v->times;
	w.attempt = v->attempt;
	SAVE(fs, QUEUE_VERDICT, queue_verdict, w.message, &w);
}

void queue_closers_save(struct fs *fs)
{
	const struct queue_verdict *v;

	DL_FOREACH (fs->queue_state->verdicts, v) {
		put(fs, v);
	}
}

int load_queue_verdict(struct fs *fs, const Saved__QueueVerdict *w)
{
	struct queue_verdict *v = xcalloc(1, sizeof(*v));

	v->fs = fs;
	v->queue = w->queue;
	v->message = w->message;
	v->attempt = w->attempt;
	v->reader = saved_task_of(w->reader);
	v->closer = (struct queue_closer){.end = w->closer_end, .pid = w->closer_pid};
	v->times = w->times;
	DL_APPEND(fs->queue_state->inherited, v);
	return 0;
}

/* The process may have ended since. Then nothing is known of its end, unless it ended well before.
 */
static void watch_inherited(struct fs *fs, struct queue_verdict *v)
{
	v->closer.watch = exit_watch_new(fs->queue_state->exits, v->closer.pid);
	if (v->closer.watch == NULL ||
		uv_poll_init(fs->loop, &v->poll, v->closer.watch->pidfd) < 0) {
		decide(fs, TASK_FAILS, v->queue, &v->reader, v->pop);
		queue_closer_fini(&v->closer);
		free(v);
		return;
	}
	v->poll.data = v;
	(void)uv_poll_start(&v->poll, UV_READABLE, on_ended); /* if it fails, the timer decides */
	v->at_ms = uv_now(fs->loop) + JUDGE_MS;
	DL_APPEND(fs->queue_state->verdicts, v);
}

void queue_closers_taken_over(struct fs *fs)
{
	struct queue_verdict *v;

	while ((v = fs->queue_state->inherited) != NULL) {
		DL_DELETE(fs->queue_state->inherited, v);
		v->pop = core_pop_inherited(fs->o.core, v->message, v->attempt);
		if (v->pop == NULL) {
			free(v); /* its delivery was lost */
		} else {
			core_pop_leave(fs->o.core, v->pop);
			watch_inherited(fs, v);
		}
	}
	judge_start(fs);
}

/* --- a description is closed ---------------------------------------------------------------- */

void queue_closer_judge(struct queue_handle *h, struct core_pop *pop)
{
	struct fs *fs = h->fs;
	const struct queue_closer *c = &h->closer;
	struct queue_verdict *v = NULL;
	struct core_message m;
	int n;

	if (!is_known(c->end) && c->watch != NULL && !fs->closing) {
		DL_COUNT(fs->queue_state->verdicts, v, n);
		if (n >= VERDICTS_MAX) {
			verdict_now(fs->queue_state->verdicts);
		}
		v = verdict_new(h);
	}
	if (v == NULL) {
		decide(fs, c->watch != NULL ? TASK_ENDS : c->end, h->inode->key.queue, &h->reader,
			pop);
		return;
	}
	v->pop = pop;
	if (core_pop_message(fs->o.core, pop, &m)) {
		v->message = m.id;
		v->attempt = m.deliveries;
	}
	core_pop_leave(fs->o.core, pop);
	v->at_ms = uv_now(fs->loop) + JUDGE_MS;
	DL_APPEND(fs->queue_state->verdicts, v);
	put(fs, v);
	judge_start(fs);
}

void queue_closers_heard(struct fs *fs, uint32_t tid)
{
	struct queue_verdict *v, *next;
	uint32_t pid = fs->queue_state->verdicts == NULL || tid == 0 ? 0 : task_process(tid);

	DL_FOREACH_SAFE (fs->queue_state->verdicts, v, next) {
		if (pid != 0 && v->closer.pid == pid) {
			verdict_is(v, TASK_GOES_ON);
		}
	}
}

/* --- begin, end ----------------------------------------------------------------------------- */

/* libuv stops polling when the socket reports that its buffer has overflowed. */
static void on_exits(uv_poll_t *poll, int status, int events)
{
	struct fs *fs = poll->data;

	exits_read(fs->queue_state->exits);
	if (status < 0) {
		(void)uv_poll_start(poll, UV_READABLE, on_exits); /* it has worked before */
	}
}

void queue_closers_open(struct fs *fs)
{
	struct queue_state *s = fs->queue_state;
	int rc;

	fs_add_timer(fs, &s->judge);
	s->exits = exits_new(EXITS_PIDFD);
	if (exits_source(s->exits) == EXITS_ZOMBIES && !fs->o.read_only) {
		core_kernel_lacks(fs->o.core, PROBLEM_NO_EXIT_STATUS);
	}
	if (exits_fd(s->exits) >= 0) {
		rc = uv_poll_init(fs->loop, &s->exits_poll, exits_fd(s->exits));
		NEED_MEMORY(rc == 0);
		fs_add_handle(fs, (uv_handle_t *)&s->exits_poll);
		(void)uv_poll_start(&s->exits_poll, UV_READABLE, on_exits); /* cannot fail */
	}
}

void queue_closers_shutdown(struct fs *fs)
{
	struct queue_state *s = fs->queue_state;

	while (s->verdicts != NULL) {
		verdict_now(s->verdicts);
	}
	if (exits_fd(s->exits) >= 0) {
		uv_close((uv_handle_t *)&s->exits_poll, fs_handle_closed);
	}
	exits_free(TAKE(s->exits));
	uv_close((uv_handle_t *)&s->judge, fs_handle_closed);
}
