/*
 * ended.c - the owner submits the failures of deliveries that have ended without their consumers.
 */
#include <utlist.h>

#include "core/queues/internal.h"

#define FAILURES_MAX 1024 /* in one command; arbitrary */

struct failures {
	size_t n;
	uint64_t ids[FAILURES_MAX];
	uint32_t attempts[FAILURES_MAX];
	ProtobufCBinaryData reasons[FAILURES_MAX]; /* their bytes are side by side in `text` */
	struct wire_buf text;
};

static void add(struct failures *f, const struct delivery *d)
{
	const size_t at = f->text.len;

	worker_blame(
		&d->worker, d->overdue ? FAILING_REASON_OVERDUE : CORE_REASON_VANISHED, &f->text);
	f->ids[f->n] = d->id;
	f->attempts[f->n] = d->attempt;
	f->reasons[f->n++].len = f->text.len - at;
}

static void submit(struct node *n, const struct owned_queue *o, struct failures *f)
{
	Wire__QueueFail w = WIRE__QUEUE_FAIL__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_FAIL, queue_fail, &w);

	for (size_t i = 0, at = 0; i < f->n; at += f->reasons[i++].len) {
		f->reasons[i].data = f->text.data + at;
	}
	command->format = WIRE_FORMAT_REASONS;
	w.reasons = f->reasons;
	w.n_reasons = f->n;
	w.queue = o->queue;
	w.epoch = state_epoch(n->state);
	w.ids = f->ids;
	w.n_ids = f->n;
	w.attempts = f->attempts;
	w.n_attempts = f->n;
	(void)submit_command(n, command, NULL); /* the result comes as an event, as on all nodes */
	f->n = 0;
	wire_buf_fini(&f->text);
}

void ended_submit(struct node *n, struct owned_queue *o)
{
	const struct queue *q = state_queue_of_serial(n->state, o->queue);
	uint64_t named = 0;
	struct failures f;
	struct delivery *d;

	f.n = 0;
	f.text = (struct wire_buf){0};
	DL_FOREACH (o->resting, d) {
		if (d->said == state_epoch(n->state) || (d->reported && !o->ready)) {
			continue;
		}
		d->said = state_epoch(n->state);
		add(&f, d);
		named += queue_named_bytes(q, d->id);
		if (f.n == FAILURES_MAX || named >= QUEUE_NAMED_BYTES) {
			submit(n, o, &f);
			named = 0;
		}
	}
	if (f.n > 0) {
		submit(n, o, &f);
	}
}
