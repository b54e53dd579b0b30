/*
 * delivery.c - the state machine of a message that a program reads: delivery.h draws it.
 */
#include "fs/queues/delivery.h"

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"

static const struct delivery_outcome undecided = {.fate = DELIVERY_UNDECIDED};

/* For TASK_ENDS or worse. */
static const char *failure_text(enum task_end end)
{
	if (end == TASK_KILLED) {
		return "was killed";
	}
	return end == TASK_ENDS ? "may have failed: its exit status is unknown"
				: "has exited with an error";
}

/* --- processes ------------------------------------------------------------------------------ */

static bool has_failed(const struct delivery_process *p)
{
	return p->end > TASK_ENDS;
}

static void forget_close(struct delivery_process *p)
{
	*p = (struct delivery_process){.pid = p->pid};
}

size_t delivery_index_of(const struct delivery *d, uint32_t pid)
{
	for (size_t i = DELIVERY_READER; i < DELIVERY_PROCESSES; i++) {
		if (d->processes[i].pid == pid && (pid != 0 || i == DELIVERY_READER)) {
			return i;
		}
	}
	return DELIVERY_OTHER;
}

size_t delivery_awaited(const struct delivery *d)
{
	if (d->processes[DELIVERY_OTHER].is_watched) {
		return DELIVERY_OTHER;
	}
	for (size_t i = DELIVERY_PROCESSES - 1; i >= DELIVERY_READER; i--) {
		if (d->processes[i].is_watched) {
			return i;
		}
	}
	return DELIVERY_PROCESSES;
}

/* The worst end of the processes from index `first` on. */
static enum task_end worst_end(const struct delivery *d, size_t first)
{
	enum task_end worst = TASK_GOES_ON;

	for (size_t i = first; i < DELIVERY_PROCESSES; i++) {
		worst = MAX(worst, d->processes[i].end);
	}
	return worst;
}

/* A process of the worker has outlived the other processes that closed the file before it. An
 * ancestor that closed earlier has only passed the file on, and need not be waited for. */
static void note_close(struct delivery *d, const struct delivery_process *closer)
{
	const size_t index = delivery_index_of(d, closer->pid);
	struct delivery_process *p = &d->processes[index];

	if (!has_failed(p)) {
		*p = *closer;
		p->is_watched = p->is_watched && d->state == DELIVERY_READ;
	}
	if (index == DELIVERY_OTHER) {
		return;
	}
	d->processes[DELIVERY_OTHER] = (struct delivery_process){.pid = 0};
	for (size_t i = index + 1; i < DELIVERY_PROCESSES; i++) {
		if (!has_failed(&d->processes[i])) {
			forget_close(&d->processes[i]);
		}
	}
}

static void note_exit(struct delivery *d, const struct delivery_process *exited)
{
	for (size_t i = 0; i < DELIVERY_PROCESSES; i++) {
		if (d->processes[i].is_watched && d->processes[i].pid == exited->pid) {
			d->processes[i] = *exited;
		}
	}
}

/* --- moves ---------------------------------------------------------------------------------- */

/* Earlier closes say nothing about the bytes that are read from now on. */
static void move(struct delivery *d, enum delivery_state state)
{
	d->state = state;
	d->processes[DELIVERY_OTHER].pid = 0;
	for (size_t i = 0; i < DELIVERY_PROCESSES; i++) {
		forget_close(&d->processes[i]);
	}
}

static struct delivery_outcome fail(struct delivery *d, const char *reason)
{
	move(d, DELIVERY_NONE);
	return (struct delivery_outcome){DELIVERY_FAILED, reason};
}

/* In doubt, a process has failed. */
static struct delivery_outcome decide(struct delivery *d, enum task_end end)
{
	if (end >= TASK_ENDS) {
		struct delivery_outcome outcome = fail(d, failure_text(end));

		outcome.is_doubtful = end == TASK_ENDS;
		return outcome;
	}
	move(d, DELIVERY_NONE);
	return (struct delivery_outcome){.fate = DELIVERY_DONE};
}

/* The file is closed: decides, unless a watched process can still change the outcome. */
static struct delivery_outcome settle(struct delivery *d)
{
	for (size_t i = 0; i < DELIVERY_PROCESSES; i++) {
		if (d->processes[i].end >= TASK_ENDS && !d->processes[i].is_watched) {
			return decide(d, worst_end(d, 0));
		}
	}
	if (delivery_awaited(d) == DELIVERY_PROCESSES) {
		return decide(d, TASK_SUCCEEDS);
	}
	d->state = DELIVERY_CLOSED;
	return undecided;
}

/* --- events --------------------------------------------------------------------------------- */

static void on_new_reader(struct delivery *d, const uint32_t *worker)
{
	move(d, d->state);
	for (size_t i = 0; i < DELIVERY_WORKER_MAX; i++) {
		d->processes[DELIVERY_READER + i].pid = worker[i];
	}
}

static struct delivery_outcome on_ask(struct delivery *d, const struct delivery_event *e)
{
	const enum task_end end = e->by_reader ? TASK_GOES_ON : worst_end(d, DELIVERY_READER);

	if (end < TASK_ENDS && e->seeks_back) {
		move(d, DELIVERY_PARTIAL);
		return undecided;
	}
	return decide(d, end);
}

static struct delivery_outcome on_release(struct delivery *d)
{
	const enum task_end end = worst_end(d, DELIVERY_READER);

	if (d->state != DELIVERY_PARTIAL) {
		return settle(d);
	}
	return end >= TASK_ENDS ? decide(d, end) : fail(d, "has not read the message to its end");
}

static struct delivery_outcome step(struct delivery *d, const struct delivery_event *e)
{
	const bool has_message = d->state != DELIVERY_NONE;
	const bool has_more = d->state == DELIVERY_NONE || d->state == DELIVERY_PARTIAL;
	const bool is_closed = d->state == DELIVERY_CLOSED;

	switch (e->kind) {
	case DELIVERY_NEW_READER:
		if (has_more) {
			on_new_reader(d, e->worker);
		}
		return undecided;
	case DELIVERY_READ_PART:
	case DELIVERY_READ_END:
		if (has_more) {
			move(d, e->kind == DELIVERY_READ_END ? DELIVERY_READ : DELIVERY_PARTIAL);
		}
		return undecided;
	case DELIVERY_UNREAD:
		if (d->state == DELIVERY_READ) {
			move(d, DELIVERY_PARTIAL);
		}
		return undecided;
	case DELIVERY_ASK:
		return d->state == DELIVERY_READ ? on_ask(d, e) : undecided;
	case DELIVERY_CLOSE:
		if (has_message && !is_closed) {
			note_close(d, &e->process);
		}
		return undecided;
	case DELIVERY_RELEASE:
		return has_message ? on_release(d) : undecided;
	case DELIVERY_EXIT:
		note_exit(d, &e->process);
		return is_closed ? settle(d) : undecided;
	case DELIVERY_REOPEN:
		if (!is_closed) {
			return undecided;
		}
		note_exit(d, &(struct delivery_process){.pid = e->process.pid});
		return settle(d);
	case DELIVERY_TIME_UP:
		return is_closed ? decide(d, worst_end(d, 0)) : undecided;
	case DELIVERY_NACK:
		return has_message ? fail(d, "has set user.coordfs.nack") : undecided;
	case DELIVERY_UNMOUNT:
		return has_message ? fail(d, "was interrupted by the end of the mount") : undecided;
	case DELIVERY_GONE:
		move(d, DELIVERY_NONE);
		return undecided;
	case DELIVERY_EVENTS_:
		break;
	}
	UNREACHABLE();
}

struct delivery_outcome delivery_step(struct delivery *d, const struct delivery_event *e)
{
	const struct delivery_outcome outcome = step(d, e);

	ASSERT(delivery_is_valid(d));
	ASSERT(outcome.fate == DELIVERY_UNDECIDED || d->state == DELIVERY_NONE);
	return outcome;
}

bool delivery_is_valid(const struct delivery *d)
{
	bool watches = false;

	for (size_t i = 0; i < DELIVERY_PROCESSES; i++) {
		const struct delivery_process *p = &d->processes[i];

		if (p->end > TASK_KILLED || (p->is_watched && task_end_is_known(p->end)) ||
			(d->state == DELIVERY_NONE && p->end != TASK_GOES_ON)) {
			return false;
		}
		watches = watches || p->is_watched;
	}
	if (d->state == DELIVERY_NONE || d->state == DELIVERY_PARTIAL) {
		return !watches;
	}
	return d->state == DELIVERY_READ || (d->state == DELIVERY_CLOSED && watches);
}
