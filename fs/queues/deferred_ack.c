/*
 * deferred_ack.c - keeps the last message of a closed description in flight until its outcome.
 *
 * closer.c waits for one watched process after the other, within one time limit for all.
 */
#include <errno.h>
#include <inttypes.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/queues/queue.h"
#include "fs/queues/saved_states.h"

/* Time from close(2) to the end of a process whose exit handlers clean up. Only the acknowledgement
 * is delayed. Arbitrary; coordfs(5) states it. */
#define EXIT_MS 5000

struct queue_deferred_ack {
	struct fs *fs;
	struct queue_deferred_ack *prev, *next; /* fs->queue_state->deferred_acks */
	struct core_pop *pop; /* owned; in flight. NULL until a takeover is over */
	uint64_t queue;
	uint64_t message; /* its id; 0: its delivery was lost */
	uint32_t attempt;
	struct core_task reader;
	uint64_t until_ms; /* uv_now(): then the time is up */
	struct queue_tracker tracker;
};

static void save(const struct queue_deferred_ack *a)
{
	Saved__QueueVerdict w = SAVED__QUEUE_VERDICT__INIT;
	Saved__Task reader = saved_task(&a->reader);
	struct saved_delivery delivery;

	w.queue = a->queue;
	w.message = a->message;
	w.attempt = a->attempt;
	w.reader = &reader;
	save_closed_delivery(&w, &a->tracker.delivery, &delivery);
	SAVE(a->fs, QUEUE_VERDICT, queue_verdict, w.message, &w);
}

static void ack_free(struct queue_deferred_ack *a)
{
	DL_DELETE(a->fs->queue_state->deferred_acks, a);
	unsave_verdict(a->fs, a->message);
	free(a);
}

static void warn_of_lost_status(const struct queue_deferred_ack *a)
{
	struct fs *fs = a->fs;

	if (a->tracker.status_lost_pid == 0) {
		return;
	}
	guess_count(GUESS_DONE_WITHOUT_STATUS);
	if (uv_now(fs->loop) >= fs->queue_state->warn_ms) {
		fs->queue_state->warn_ms = uv_now(fs->loop) + QUEUE_WARN_EVERY_MS;
		TRACE(&fs->o.trace, TRACE_WARN, "queue.exit_status_lost",
			"message=%" PRIu64 " pid=%" PRIu32
			" text=\"the job counts as done although its worker may have failed: see "
			"coordctl status\"",
			a->message, a->tracker.status_lost_pid);
	}
}

static void wait_is_over(void *arg);

/* Carries the outcome out and frees `a`, or waits for the next process. */
static void proceed(struct queue_deferred_ack *a, struct delivery_outcome outcome)
{
	struct fs *fs = a->fs;
	const uint64_t left_ms = a->until_ms - MIN(a->until_ms, uv_now(fs->loop));

	while (outcome.fate == DELIVERY_UNDECIDED) {
		if (queue_closer_await(
			    fs, queue_tracker_awaited(&a->tracker), left_ms, wait_is_over, a)) {
			core_pop_leave(fs->o.core, a->pop);
			save(a);
			return;
		}
		outcome = queue_track_wait_end(&a->tracker, left_ms == 0);
	}
	if (outcome.fate == DELIVERY_DONE) {
		warn_of_lost_status(a);
		queue_taken_ack(fs, a->queue, &a->reader, a->pop);
	} else {
		core_pop_blame(a->pop, outcome.reason);
		core_pop_fail(fs->o.core, a->pop, 0);
	}
	ack_free(a);
}

static void wait_is_over(void *arg)
{
	struct queue_deferred_ack *a = arg;

	proceed(a, queue_track_wait_end(&a->tracker, uv_now(a->fs->loop) >= a->until_ms));
}

void queue_ack_defer(struct queue_handle *h, struct core_pop *pop, struct delivery_outcome outcome)
{
	struct queue_deferred_ack *a = xcalloc(1, sizeof(*a));
	struct core_message m;

	a->fs = h->fs;
	a->pop = pop;
	a->queue = h->inode->key.queue;
	a->reader = h->reader;
	a->until_ms = uv_now(h->fs->loop) + EXIT_MS;
	a->tracker = h->tracker;
	h->tracker = (struct queue_tracker){.delivery.state = DELIVERY_NONE};
	if (core_pop_message(h->fs->o.core, pop, &m)) {
		a->message = m.id;
		a->attempt = m.deliveries;
	}
	DL_APPEND(h->fs->queue_state->deferred_acks, a);
	proceed(a, outcome);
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
	struct queue_deferred_ack *a;
	struct delivery delivery;

	if (!load_closed_delivery(w, &delivery)) {
		return -EPROTO;
	}
	a = xcalloc(1, sizeof(*a));
	a->fs = fs;
	a->queue = w->queue;
	a->message = w->message;
	a->attempt = w->attempt;
	a->reader = saved_task_of(w->reader);
	a->tracker.delivery = delivery;
	DL_APPEND(fs->queue_state->deferred_acks, a);
	return 0;
}

static void resume(struct queue_deferred_ack *a)
{
	struct delivery_outcome outcome = queue_tracker_inherit(a->fs, &a->tracker);

	if (outcome.fate == DELIVERY_UNDECIDED) {
		outcome = queue_track_release(&a->tracker);
	}
	a->until_ms = uv_now(a->fs->loop) + EXIT_MS;
	proceed(a, outcome);
}

void queue_deferred_acks_taken_over(struct fs *fs)
{
	struct queue_deferred_ack *a, *next;

	DL_FOREACH_SAFE (fs->queue_state->deferred_acks, a, next) {
		a->pop = core_pop_inherited(fs->o.core, a->message, a->attempt);
		if (a->pop == NULL) {
			ack_free(a); /* its delivery was lost */
		} else {
			resume(a);
		}
	}
}
