/*
 * tracker.c - turns what the processes of a description do into events of its delivery.
 *
 * delivery.c says which processes are watched. This file keeps an exit watcher (closer.c) for
 * each of them, at the same index, and for no other.
 */
#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/queues/queue.h"

static struct delivery_outcome step(struct queue_tracker *t, const struct delivery_event *e)
{
	const struct delivery_outcome outcome = delivery_step(&t->delivery, e);

	if (outcome.is_doubtful) {
		guess_count(GUESS_FAILED_WITHOUT_STATUS);
	}
	for (size_t i = 0; i < DELIVERY_PROCESSES; i++) {
		if (t->closers[i].watch != NULL && !t->delivery.processes[i].is_watched) {
			queue_closer_reset(&t->closers[i]);
		}
	}
	return outcome;
}

struct delivery_outcome queue_track(struct queue_tracker *t, enum delivery_event_kind kind)
{
	return step(t, &(struct delivery_event){.kind = kind});
}

/* Passes on what the exit watcher at this index has found. */
static struct delivery_outcome report_exit(struct queue_tracker *t, size_t index, bool is_final)
{
	const struct queue_closer *c = &t->closers[index];
	const struct delivery_event e = {.kind = DELIVERY_EXIT,
		.process = {.pid = t->delivery.processes[index].pid,
			.end = c->end,
			.is_watched = !is_final && !task_end_is_known(c->end)}};

	if (c->status_lost) {
		t->status_lost_pid = c->pid;
	}
	return step(t, &e);
}

/* Polls the watched processes, except the one at index `except`, until the outcome is known. */
static struct delivery_outcome poll_exits(struct queue_tracker *t, size_t except)
{
	struct delivery_outcome outcome = {.fate = DELIVERY_UNDECIDED};

	for (size_t i = 0; i < DELIVERY_PROCESSES && outcome.fate == DELIVERY_UNDECIDED; i++) {
		if (i != except && t->delivery.processes[i].is_watched) {
			(void)queue_closer_end(&t->closers[i]); /* report_exit() reads the result */
			outcome = report_exit(t, i, false);
		}
	}
	return outcome;
}

/* --- while the file is open ----------------------------------------------------------------- */

/* The ancestors of the process that has opened the file do not have it, so /proc is not read. */
static void note_reader(struct queue_handle *h)
{
	uint32_t worker[DELIVERY_WORKER_MAX] = {h->reader.pid};

	if (h->opener != h->reader.tid && h->opener != h->reader.pid) {
		struct task_ancestry ancestry;

		guess_count(GUESS_SCRIPT_IS_WORKER);
		task_ancestry_of(h->reader.tid, &ancestry);
		for (size_t i = 0; i < MIN(ancestry.n, DELIVERY_WORKER_MAX - 1); i++) {
			worker[i + 1] = ancestry.ancestors[i].pid;
		}
	}
	(void)step(&h->tracker, /* decides nothing */
		&(struct delivery_event){.kind = DELIVERY_NEW_READER, .worker = worker});
}

void queue_track_read(struct queue_handle *h, bool to_end)
{
	struct queue_tracker *t = &h->tracker;

	if (!queue_needs_ack(h) && t->delivery.processes[DELIVERY_READER].pid != h->reader.pid) {
		note_reader(h);
	}
	t->status_lost_pid = 0;
	(void)queue_track(t, to_end ? DELIVERY_READ_END : DELIVERY_READ_PART); /* decides nothing */
}

struct delivery_outcome queue_track_ask(struct queue_handle *h, uint32_t tid, bool seeks_back)
{
	const struct delivery_event e = {
		.kind = DELIVERY_ASK, .by_reader = tid == h->reader.tid, .seeks_back = seeks_back};

	if (!e.by_reader) {
		(void)poll_exits(&h->tracker, DELIVERY_OTHER); /* undecided while it is open */
	}
	return step(&h->tracker, &e);
}

void queue_track_close(struct queue_handle *h, uint32_t tid)
{
	struct queue_tracker *t = &h->tracker;
	struct delivery_event e = {.kind = DELIVERY_CLOSE};
	struct queue_closer *c;

	if (t->delivery.state == DELIVERY_NONE) {
		return; /* saves a read of /proc */
	}
	e.process.pid = task_process(tid);
	c = &t->closers[delivery_index_of(&t->delivery, e.process.pid)];
	queue_closer_is(h->fs, c, tid, t->delivery.state == DELIVERY_READ);
	if (t->delivery.state == DELIVERY_READ && c->end == TASK_GOES_ON && c->watch == NULL) {
		guess_count(GUESS_DONE_UNWATCHED);
	}
	e.process.end = c->end;
	e.process.is_watched = c->watch != NULL;
	(void)step(t, &e); /* decides nothing */
}

/* --- when it is closed ---------------------------------------------------------------------- */

/* The process that closed last is not polled: it may be in an execve(2), which blocks the poll. */
struct delivery_outcome queue_track_release(struct queue_tracker *t)
{
	struct delivery_outcome outcome;

	if (t->delivery.state == DELIVERY_READ && t->delivery.processes[DELIVERY_OTHER].pid != 0) {
		guess_count(GUESS_CHILD_IS_WORKER);
	}
	outcome = poll_exits(t, delivery_awaited(&t->delivery));
	return outcome.fate != DELIVERY_UNDECIDED ? outcome : queue_track(t, DELIVERY_RELEASE);
}

struct queue_closer *queue_tracker_awaited(struct queue_tracker *t)
{
	ASSERT(t->delivery.state == DELIVERY_CLOSED);
	return &t->closers[delivery_awaited(&t->delivery)];
}

struct delivery_outcome queue_track_wait_end(struct queue_tracker *t, bool is_time_up)
{
	const size_t index = delivery_awaited(&t->delivery);
	struct delivery_outcome outcome;

	ASSERT(t->delivery.state == DELIVERY_CLOSED);
	if (t->closers[index].end != TASK_GOES_ON) {
		return report_exit(t, index, true);
	}
	if (!is_time_up) {
		guess_count(GUESS_DONE_BY_REOPEN);
		return step(t, &(struct delivery_event){.kind = DELIVERY_REOPEN,
				       .process = t->delivery.processes[index]});
	}
	outcome = poll_exits(t, index);
	if (outcome.fate == DELIVERY_UNDECIDED) {
		outcome = queue_track(t, DELIVERY_TIME_UP);
	}
	if (outcome.fate == DELIVERY_DONE) {
		guess_count(GUESS_DONE_BY_LIVING_ON);
	}
	return outcome;
}

/* --- a new process takes over --------------------------------------------------------------- */

void queue_tracker_refresh(struct queue_tracker *t)
{
	(void)poll_exits(t, DELIVERY_PROCESSES); /* undecided while the file is open */
}

struct delivery_outcome queue_tracker_inherit(struct fs *fs, struct queue_tracker *t)
{
	struct delivery_outcome outcome = {.fate = DELIVERY_UNDECIDED};

	for (size_t i = 0; i < DELIVERY_PROCESSES && outcome.fate == DELIVERY_UNDECIDED; i++) {
		const struct delivery_process *p = &t->delivery.processes[i];

		if (p->is_watched) {
			queue_closer_inherit(fs, &t->closers[i], p->pid, p->end);
			outcome = report_exit(t, i, t->closers[i].watch == NULL);
		}
	}
	return outcome;
}
