/*
 * deferred_ack.c - decides about the last message that was read from a closed description.
 *
 * Two processes count, which are often the same: the one that closed the file last, and the one
 * that read the message. The message stays in flight while closer.c waits for the end of each. It
 * is acknowledged if both succeed or go on, and fails otherwise.
 */
#include <inttypes.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/queues/queue.h"
#include "fs/takeover/saved.h"

/* Time from close(2) to the end of a process whose exit handlers clean up. Only the acknowledgement
 * is delayed. Arbitrary; coordfs(5) states it. */
#define EXIT_MS 5000
#define WARN_EVERY_MS 60000 /* arbitrary */

struct queue_deferred_ack {
	struct fs *fs;
	struct queue_deferred_ack *prev, *next; /* fs->queue_state->deferred_acks */
	struct core_pop *pop; /* owned; in flight. NULL until a takeover is over */
	uint64_t queue;
	uint64_t message; /* its id; 0: its delivery was lost */
	uint32_t attempt;
	struct core_task reader;
	uint64_t until_ms; /* uv_now(): then processes that live count as going on */
	struct queue_closer awaited;
	struct queue_closer then; /* the reader, while `awaited` is another process */
};

static void save(const struct queue_deferred_ack *a)
{
	Saved__QueueVerdict w = SAVED__QUEUE_VERDICT__INIT;
	Saved__Task reader = saved_task(&a->reader);

	w.queue = a->queue;
	w.message = a->message;
	w.reader = &reader;
	w.closer_pid = a->awaited.pid;
	w.closer_end = a->awaited.end;
	w.reader_pid = a->then.pid;
	w.reader_end = a->then.end;
	w.attempt = a->attempt;
	SAVE(a->fs, QUEUE_VERDICT, queue_verdict, w.message, &w);
}

static void ack_free(struct queue_deferred_ack *a)
{
	DL_DELETE(a->fs->queue_state->deferred_acks, a);
	unsave_verdict(a->fs, a->message);
	queue_closer_reset(&a->awaited);
	queue_closer_reset(&a->then);
	free(a);
}

static void warn_of_lost_status(const struct queue_deferred_ack *a)
{
	struct fs *fs = a->fs;

	if (uv_now(fs->loop) >= fs->queue_state->warn_ms) {
		fs->queue_state->warn_ms = uv_now(fs->loop) + WARN_EVERY_MS;
		TRACE(&fs->o.trace, TRACE_WARN, "queue.exit_status_lost",
			"message=%" PRIu64 " pid=%" PRIu32
			" text=\"the job counts as done although its worker may have failed: see "
			"coordctl status\"",
			a->message, a->awaited.pid);
	}
}

static void awaited_is_over(void *arg);

static void await(struct queue_deferred_ack *a)
{
	const uint64_t left_ms = a->until_ms - MIN(a->until_ms, uv_now(a->fs->loop));

	if (queue_closer_await(a->fs, &a->awaited, left_ms, awaited_is_over, a)) {
		core_pop_leave(a->fs->o.core, a->pop);
		save(a);
	} else {
		awaited_is_over(a);
	}
}

static void awaited_is_over(void *arg)
{
	struct queue_deferred_ack *a = arg;

	if (a->awaited.status_lost) {
		warn_of_lost_status(a);
	}
	if (a->awaited.end >= TASK_ENDS) {
		core_pop_blame(a->pop, queue_failure_text(a->awaited.end));
		core_pop_fail(a->fs->o.core, a->pop, 0);
	} else if (a->then.watch != NULL || a->then.end >= TASK_ENDS) {
		queue_closer_reset(&a->awaited);
		a->awaited = queue_closer_take(&a->then);
		await(a);
		return;
	} else {
		queue_taken_ack(a->fs, a->queue, &a->reader, a->pop);
	}
	ack_free(a);
}

const char *queue_failure_text(enum task_end end)
{
	return end == TASK_KILLED ? "was killed"
	       : end == TASK_ENDS ? "may have failed: its exit status is unknown"
				  : "has exited with an error";
}

void queue_ack_defer(struct queue_handle *h, struct core_pop *pop)
{
	struct queue_deferred_ack *a = xcalloc(1, sizeof(*a));
	struct core_message m;

	a->fs = h->fs;
	a->pop = pop;
	a->queue = h->inode->key.queue;
	a->reader = h->reader;
	a->until_ms = uv_now(h->fs->loop) + EXIT_MS;
	if (core_pop_message(h->fs->o.core, pop, &m)) {
		a->message = m.id;
		a->attempt = m.deliveries;
	}
	if (h->reader_is_last || queue_closer_end(&h->reader_closer) > TASK_ENDS) {
		a->awaited = queue_closer_take(&h->reader_closer);
	} else {
		a->awaited = queue_closer_take(&h->other_closer);
		a->then = queue_closer_take(&h->reader_closer);
	}
	DL_APPEND(h->fs->queue_state->deferred_acks, a);
	await(a);
}

/* --- a new process takes over --------------------------------------------------------------- */

void queue_deferred_acks_save(struct fs *fs)
{
	const struct queue_deferred_ack *a;

	DL_FOREACH (fs->queue_state->deferred_acks, a) {
		save(a);
	}
}

int load_queue_verdict(struct fs *fs, const Saved__QueueVerdict *w)
{
	struct queue_deferred_ack *a = xcalloc(1, sizeof(*a));

	a->fs = fs;
	a->queue = w->queue;
	a->message = w->message;
	a->attempt = w->attempt;
	a->reader = saved_task_of(w->reader);
	a->awaited = (struct queue_closer){.end = w->closer_end, .pid = w->closer_pid};
	a->then = (struct queue_closer){.end = w->reader_end, .pid = w->reader_pid};
	DL_APPEND(fs->queue_state->deferred_acks, a);
	return 0;
}

void queue_deferred_acks_taken_over(struct fs *fs)
{
	struct queue_deferred_ack *a, *next;

	DL_FOREACH_SAFE (fs->queue_state->deferred_acks, a, next) {
		a->pop = core_pop_inherited(fs->o.core, a->message, a->attempt);
		if (a->pop == NULL) {
			ack_free(a); /* its delivery was lost */
		} else {
			queue_closer_inherit(fs, &a->awaited, a->awaited.pid, a->awaited.end);
			queue_closer_inherit(fs, &a->then, a->then.pid, a->then.end);
			a->until_ms = uv_now(fs->loop) + EXIT_MS;
			await(a);
		}
	}
}
