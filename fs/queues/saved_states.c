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

void save_open_delivery(
	Saved__QueueHandle *w, const struct delivery *d, struct saved_delivery *memory)
{
	w->delivery = save_delivery(d, memory);
	w->finished = d->state == DELIVERY_READ;
}

void save_closed_delivery(
	Saved__QueueVerdict *w, const struct delivery *d, struct saved_delivery *memory)
{
	w->delivery = save_delivery(d, memory);
}

bool load_open_delivery(const Saved__QueueHandle *w, struct delivery *ret_delivery)
{
	if (w->delivery == NULL) {
		return false;
	}
	*ret_delivery = load_delivery(w->delivery);
	return delivery_is_valid(ret_delivery) && ret_delivery->state != DELIVERY_CLOSED;
}

bool load_closed_delivery(const Saved__QueueVerdict *w, struct delivery *ret_delivery)
{
	if (w->delivery == NULL) {
		return false;
	}
	*ret_delivery = load_delivery(w->delivery);
	return delivery_is_valid(ret_delivery) && ret_delivery->state == DELIVERY_CLOSED;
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
	w->first_pid = t->first_pid;
}

bool load_tail(const Saved__QueueHandle *w, struct tail *ret_tail)
{
	const enum tail_state state = w->tail_state != 0 ? w->tail_state - 1 : TAIL_STATES_;

	*ret_tail = (struct tail){state, NULL, w->tail.len, w->tail.len, w->follows_lines != 0,
		saved_task_of(w->writer), w->is_mixed != 0, w->writer_end,
		state == TAIL_REFUSING ? w->refused : 0, w->first_pid};
	if (!tail_is_valid(ret_tail)) {
		return false;
	}
	if (w->tail.len > 0) {
		ret_tail->text = xmemdup(w->tail.data, w->tail.len);
	}
	return true;
}
