/*
 * closer.c - finds out how a process ends that has closed a queue.
 *
 * The kernel closes the files of an exiting process after it has noted the status, so such a close
 * shows the status. But a shell that leaves `while read -r job; do …; done < queue` by `exit 1`
 * first undoes the redirection, then runs its EXIT trap, and only then exits. Many runtimes do the
 * like. So a process that goes on after its close is watched until it ends, opens a queue to take
 * messages, or has outlived a limit. Writing to a queue proves nothing: a trap may do that on the
 * way to `exit 1`.
 *
 * In doubt the process may have failed (TASK_ENDS): if its status does not arrive in time, or
 * resources are lacking to watch it. But if this machine has no source for the status of a reaped
 * process (fs/proc/exits.h), a process that closed the file before its exit counts as successful.
 * Otherwise head(1) would consume nothing.
 */
#include <errno.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/util.h"
#include "fs/base/policy.h"
#include "fs/queues/queue.h"

/* Each wait needs a file descriptor. At the limit, the oldest wait ends early. More than the
 * workers of one machine need. */
#define WAITS_MAX 4096
#define STATUS_POLL_MS 100 /* for a status that arrives after the process has ended; arbitrary */

struct queue_exit_wait {
	struct fs *fs;
	struct queue_exit_wait *prev, *next; /* fs->queue_state->exit_waits */
	struct queue_closer *closer;         /* borrowed */
	uint64_t until_ms;                   /* uv_now() */
	struct due timer;
	uv_poll_t poll; /* of closer->watch */
	void (*done)(void *arg);
	void *arg;
};

void queue_closer_reset(struct queue_closer *c)
{
	exit_watch_free(c->watch);
	*c = (struct queue_closer){.end = TASK_GOES_ON};
}

void queue_closer_is(struct fs *fs, struct queue_closer *c, uint32_t tid, bool watch)
{
	queue_closer_reset(c);
	c->end = task_end_of(tid);
	/* If no such process can ever be watched, it has to count as successful. */
	if (c->end == TASK_ENDS && task_is_hidden(tid)) {
		c->end = TASK_GOES_ON;
	}
	if (!task_end_is_known(c->end) && watch) {
		c->watch = exit_watch_new(fs->queue_state->exits, tid);
		c->pid = c->watch != NULL ? c->watch->pid : 0;
		if (c->watch == NULL && errno != ENOSYS && errno != EPERM && !task_is_hidden(tid)) {
			c->end = TASK_ENDS;
		}
	}
}

void queue_closer_inherit(struct fs *fs, struct queue_closer *c, uint32_t pid, enum task_end end)
{
	*c = (struct queue_closer){.end = end, .pid = pid};
	c->watch = exit_watch_new(fs->queue_state->exits, pid);
	if (c->watch == NULL) {
		c->end = TASK_ENDS; /* it has ended, and its status is lost */
	}
}

enum task_end queue_closer_end(struct queue_closer *c)
{
	enum task_end end;

	if (c->watch == NULL || task_end_is_known(c->end)) {
		return c->end;
	}
	if (!exit_watch_end(c->watch, &end)) {
		c->status_lost = c->end == TASK_GOES_ON;
		c->end = c->status_lost ? TASK_SUCCEEDS : TASK_FAILS;
		if (!c->status_lost) {
			guess_count(GUESS_FAILED_WITHOUT_STATUS);
		}
	} else if (end != TASK_GOES_ON) {
		c->end = end;
	}
	return c->end;
}

/* --- waiting for the end -------------------------------------------------------------------- */

static void on_closed(uv_handle_t *handle)
{
	free(handle->data);
}

static void wait_end(struct queue_exit_wait *w)
{
	struct queue_state *s = w->fs->queue_state;

	DL_DELETE(s->exit_waits, w);
	s->n_exit_waits--;
	due_clear(&w->fs->dues, &w->timer);
	uv_close((uv_handle_t *)&w->poll, on_closed); /* stops polling before the pidfd is closed */
	w->done(w->arg);
}

/* Ends the wait early. A process that still runs may be on its way to `exit 1`. */
static void wait_abort(struct queue_exit_wait *w)
{
	if (queue_closer_end(w->closer) == TASK_GOES_ON) {
		w->closer->end = TASK_ENDS;
	}
	wait_end(w);
}

static void on_timer(struct due *d)
{
	struct queue_exit_wait *w = CONTAINER_OF(d, struct queue_exit_wait, timer);
	struct fs *fs = w->fs;

	fs->o.begin(fs->o.ctx);
	if (task_end_is_known(queue_closer_end(w->closer)) || uv_now(fs->loop) >= w->until_ms) {
		wait_end(w);
	} else {
		due_set(&fs->dues, d, STATUS_POLL_MS, on_timer);
	}
}

static void on_ended(uv_poll_t *poll, int status, int events)
{
	struct queue_exit_wait *w = poll->data;

	(void)uv_poll_stop(poll); /* cannot fail */
	on_timer(&w->timer);
}

bool queue_closer_await(struct fs *fs, struct queue_closer *c, uint64_t limit_ms,
	void (*done)(void *arg), void *arg)
{
	struct queue_state *s = fs->queue_state;
	struct queue_exit_wait *w;

	if (c->watch == NULL || task_end_is_known(c->end)) {
		return false;
	}
	w = xcalloc(1, sizeof(*w));
	if (fs->closing || uv_poll_init(fs->loop, &w->poll, c->watch->pidfd) < 0) {
		free(w);
		c->end = TASK_ENDS;
		return false;
	}
	while (s->n_exit_waits >= WAITS_MAX) {
		wait_abort(s->exit_waits);
	}
	w->fs = fs;
	w->closer = c;
	w->until_ms = uv_now(fs->loop) + limit_ms;
	w->done = done;
	w->arg = arg;
	w->poll.data = w;
	(void)uv_poll_start(&w->poll, UV_READABLE, on_ended); /* if it fails, the timer decides */
	due_set(&fs->dues, &w->timer, limit_ms, on_timer);
	DL_APPEND(s->exit_waits, w);
	s->n_exit_waits++;
	return true;
}

void queue_closers_reopen(struct fs *fs, uint32_t tid)
{
	struct queue_exit_wait *w, *next;
	uint32_t pid = fs->queue_state->exit_waits == NULL || tid == 0 ? 0 : task_process(tid);

	DL_FOREACH_SAFE (fs->queue_state->exit_waits, w, next) {
		if (w->closer->pid == pid) {
			wait_end(w);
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

	s->exits = exits_new(EXITS_PIDFD);
	if (exits_source(s->exits) == EXITS_ZOMBIES && !fs->o.read_only) {
		core_kernel_denies(fs->o.core, PROBLEM_NO_EXIT_STATUS, policy_against_events());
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

	while (s->exit_waits != NULL) {
		wait_abort(s->exit_waits);
	}
	if (exits_fd(s->exits) >= 0) {
		uv_close((uv_handle_t *)&s->exits_poll, fs_handle_closed);
	}
	exits_free(TAKE(s->exits));
}
