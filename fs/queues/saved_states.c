/*
 * saved_states.c - converts the state machines of queues/ to and from the journal's records.
 */
#include "fs/queues/saved_states.h"

#include "include/coordfs/util.h"

/* States are loaded by initializers without names. So a new member stops the build here. */
#pragma GCC diagnostic error "-Wmissing-field-initializers"

/* --- a delivery ----------------------------------------------------------------------------- */

static Saved__QueueDelivery *save_delivery(const struct delivery *d, struct saved_delivery *memory)
{
	size_t n = DELIVERY_PROCESSES;

	while (n > DELIVERY_READER + 1 && d->processes[n - 1].pid == 0) {
		n--; /* an ancestor that does not exist */
	}
	for (size_t i = 0; i < n; i++) {
		Saved__QueueProcess *w = memory->pointers[i] = &memory->processes[i];

		*w = (Saved__QueueProcess)SAVED__QUEUE_PROCESS__INIT;
		w->pid = d->processes[i].pid;
		w->end = d->processes[i].end;
		w->is_watched = d->processes[i].is_watched;
	}
	memory->whole = (Saved__QueueDelivery)SAVED__QUEUE_DELIVERY__INIT;
	memory->whole.state = d->state;
	memory->whole.processes = memory->pointers;
	memory->whole.n_processes = n;
	return &memory->whole;
}

static struct delivery load_delivery(const Saved__QueueDelivery *w)
{
	struct delivery d = {w->state, {{.pid = 0}}};

	for (size_t i = 0; i < MIN(w->n_processes, DELIVERY_PROCESSES); i++) {
		const Saved__QueueProcess *p = w->processes[i];

		d.processes[i] = (struct delivery_process){p->pid, p->end, p->is_watched != 0};
	}
	return d;
}

/* 0.4.0 knows the reader and one more process. Returns that one: the worst, or a watched one. */
static struct delivery_process closer_for_0_4(const struct delivery *d)
{
	struct delivery_process closer = d->processes[DELIVERY_OTHER];

	for (size_t i = DELIVERY_READER + 1; i < DELIVERY_PROCESSES; i++) {
		const struct delivery_process *p = &d->processes[i];

		if (p->end >= TASK_ENDS
				? p->end > closer.end
				: p->is_watched && !closer.is_watched && closer.end < TASK_ENDS) {
			closer = *p;
		}
	}
	return closer;
}

/* 0.4.0 has the pid only of a process that is watched. */
static uint32_t pid_for_0_4(const struct delivery_process *p)
{
	return p->is_watched ? p->pid : 0;
}

static struct delivery_process process_of_0_4(uint32_t pid, enum task_end end)
{
	return (struct delivery_process){pid, end, pid != 0 && !task_end_is_known(end)};
}

void save_open_delivery(
	Saved__QueueHandle *w, const struct delivery *d, struct saved_delivery *memory)
{
	const struct delivery_process closer = closer_for_0_4(d);

	w->delivery = save_delivery(d, memory);
	w->finished = d->state == DELIVERY_READ;
	w->reader_pid = pid_for_0_4(&d->processes[DELIVERY_READER]);
	w->reader_end = d->processes[DELIVERY_READER].end;
	w->closer_pid = pid_for_0_4(&closer);
	w->closer_end = closer.end;
}

void save_closed_delivery(
	Saved__QueueVerdict *w, const struct delivery *d, struct saved_delivery *memory)
{
	const struct delivery_process closer = closer_for_0_4(d);

	w->delivery = save_delivery(d, memory);
	w->reader_pid = pid_for_0_4(&d->processes[DELIVERY_READER]);
	w->reader_end = d->processes[DELIVERY_READER].end;
	w->closer_pid = pid_for_0_4(&closer);
	w->closer_end = closer.end;
}

static struct delivery open_delivery_of_0_4(const Saved__QueueHandle *w)
{
	struct delivery d = {.state = DELIVERY_NONE};
	struct delivery_process *reader = &d.processes[DELIVERY_READER];

	if (w->message == 0) {
		return d;
	}
	d.state = w->finished ? DELIVERY_READ : DELIVERY_PARTIAL;
	*reader = process_of_0_4(w->finished ? w->reader_pid : 0,
		w->reader_failed != 0 ? MAX(w->reader_end, TASK_FAILS) : w->reader_end);
	reader->pid = saved_task_of(w->reader).pid;
	if (w->finished && !w->reader_is_last) {
		d.processes[DELIVERY_OTHER] = process_of_0_4(w->closer_pid, w->closer_end);
	}
	return d;
}

bool load_open_delivery(const Saved__QueueHandle *w, struct delivery *ret_delivery)
{
	*ret_delivery = w->delivery != NULL ? load_delivery(w->delivery) : open_delivery_of_0_4(w);
	return delivery_is_valid(ret_delivery) && ret_delivery->state != DELIVERY_CLOSED;
}

bool load_closed_delivery(const Saved__QueueVerdict *w, struct delivery *ret_delivery)
{
	if (w->delivery != NULL) {
		*ret_delivery = load_delivery(w->delivery);
		return delivery_is_valid(ret_delivery) && ret_delivery->state == DELIVERY_CLOSED;
	}
	*ret_delivery = (struct delivery){.state = DELIVERY_READ};
	ret_delivery->processes[DELIVERY_OTHER] = process_of_0_4(w->closer_pid, w->closer_end);
	ret_delivery->processes[DELIVERY_READER] = process_of_0_4(w->reader_pid, w->reader_end);
	return delivery_is_valid(ret_delivery);
}

/* --- a tail --------------------------------------------------------------------------------- */

void save_tail(Saved__QueueHandle *w, const struct tail *t, Saved__Task *writer)
{
	*writer = saved_task(&t->writer);
	w->tail_state = t->state + 1;
	w->tail = saved_bytes(t->text, t->len);
	w->follows_lines = t->follows_lines;
	w->writer = t->len > 0 ? writer : NULL;
	w->is_mixed = t->is_mixed;
	w->writer_end = t->writer_end;
	w->refused = t->refused;
	w->cut = t->state == TAIL_CUT || t->state == TAIL_UNENDED;
	w->skips = t->state == TAIL_SKIPPING;
}

static enum tail_state tail_state_of_0_4(const Saved__QueueHandle *w)
{
	if (w->tail.len > 0) {
		/* A record of 0.3.0 names no writer, and says only how the process that closed last
		 * has ended. */
		const bool was_killed = w->writer == NULL && w->closer_end == TASK_KILLED;

		return w->cut || was_killed ? TAIL_CUT : TAIL_OPEN;
	}
	if (w->refused != 0) {
		return TAIL_REFUSING;
	}
	return w->skips ? TAIL_SKIPPING : TAIL_EMPTY;
}

bool load_tail(const Saved__QueueHandle *w, struct tail *ret_tail)
{
	const enum tail_state state = w->tail_state != 0 ? w->tail_state - 1 : tail_state_of_0_4(w);

	*ret_tail = (struct tail){state, NULL, w->tail.len, w->tail.len, w->follows_lines != 0,
		saved_task_of(w->writer), w->is_mixed != 0, w->writer_end,
		state == TAIL_REFUSING ? w->refused : 0};
	if (!tail_is_valid(ret_tail)) {
		return false;
	}
	if (w->tail.len > 0) {
		ret_tail->text = xmemdup(w->tail.data, w->tail.len);
	}
	return true;
}
