/*
 * pop_end.c - ends deliveries by a command, an ack or a failure, and waits for its result.
 */
#include <utlist.h>

#include "core/queues/pop.h"
#include "core/store/store.h"

static void count_remove(struct count **set, uint64_t queue)
{
	struct count *c = TABLE_FIND(*set, queue);

	if (--c->n == 0) {
		TABLE_DROP(*set, c);
	}
}

void pops_end(struct node *n, Wire__Command *command, struct core_pop *pops)
{
	struct queue_ending *e = xcalloc(1, sizeof *e);

	e->pops = pops;
	e->seq = submit_command(n, command, NULL);
	DL_APPEND(n->queues->endings, e);
}

/* The command that ends these pops is applied, or void. */
static void ended(struct node *n, struct queue_ending *e)
{
	struct core_pop *p, *next;

	sync_soon(n); /* the list shows the owners that these pops are over */
	if (e->pops->state == POP_ENDING) {
		acks_decided(n, e->pops->queue);
	}
	DL_FOREACH_SAFE (e->pops, p, next) {
		if (p->state == POP_FAILING) {
			count_remove(&n->queues->failing, p->queue);
		}
		DL_DELETE(e->pops, p);
		pop_free(n, p);
	}
	DL_DELETE(n->queues->endings, e);
	free(e);
}

/* Commands are applied in order, so this is the oldest one or none. Report a message as missing
 * only if this node's command has ended its delivery. Otherwise, it may have been acknowledged, and
 * its bytes dropped, before this node looked for them. */
void queues_result(struct node *n, uint64_t seq, enum status st)
{
	struct queue_ending *e = n->queues->endings;
	const struct core_pop *p;

	if (e == NULL || e->seq != seq) {
		return;
	}
	DL_FOREACH (e->pops, p) {
		if (p->state == POP_ENDING && st == ST_OK) {
			confirmation_decide(p, ST_OK);
		}
		if (p->missing && p->failed_at == state_index(n->state)) {
			TRACE(&n->o.raft.trace, TRACE_ERROR, "store.missing",
				"queue=%" PRIu64 " id=%" PRIu64 " attempt=%" PRIu32, p->queue,
				p->id, p->attempt);
			store_note_missing(n);
		}
	}
	ended(n, e);
}

void endings_drop(struct node *n, uint64_t up_to)
{
	while (n->queues->endings != NULL && n->queues->endings->seq <= up_to) {
		ended(n, n->queues->endings);
	}
}

void pop_fail(struct node *n, struct core_pop *p, uint64_t delay_ms)
{
	Wire__QueueFail w = WIRE__QUEUE_FAIL__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_FAIL, queue_fail, &w);
	ProtobufCBinaryData reason = wire_name(p->reason.data, p->reason.len);
	struct core_pop *ends = NULL;

	command->format = WIRE_FORMAT_PUT_OFF;
	if (reason.len > 0) {
		w.output = wire_name(p->output.data, p->output.len);
		w.reasons = &reason;
		w.n_reasons = 1;
	}
	w.put_off = p->put_off;
	w.spare = p->spared;
	w.avoid = p->avoids;
	machine_blame(n, &p->worker, command);
	w.dead = p->buried;
	w.queue = p->queue;
	w.ids = &p->id;
	w.n_ids = 1;
	w.attempts = &p->attempt;
	w.n_attempts = 1;
	w.delay_ms = delay_ms;
	p->state = POP_FAILING;
	p->delay_ms = delay_ms;
	pop_set_finished(n, p, NULL);
	pop_save(n, p);
	leaving_end(n, p);
	TABLE_GET(n->queues->failing, queue, p->queue)->n++;
	DL_DELETE(n->queues->pops, p);
	DL_APPEND(ends, p);
	pops_end(n, command, ends);
}

void core_pop_fail(struct core *c, struct core_pop *p, uint64_t delay_ms)
{
	struct node *n = node_of_core(c);

	for (struct core_pop *next; p != NULL; p = next) {
		next = core_pop_split(p);
		pop_assert_held(p);
		if (p->state == POP_LOST) {
			pop_remove(n, p);
		} else {
			pop_fail(n, p, delay_ms);
		}
	}
}

void core_pop_avoid_machine(struct core *c, struct core_pop *p)
{
	p->avoids = true;
}

bool core_pop_send_to_end(struct core *c, struct core_pop *p)
{
	const struct node *n = node_of_core(c);
	const struct queue *q = state_queue_of_serial(n->state, p->queue);

	p->spared = q != NULL && !queue_is_last_delivery(q, p->attempt);
	return p->spared;
}

void core_pop_bury(struct core *c, struct core_pop *p)
{
	p->buried = true;
	core_pop_fail(c, p, 0);
}

void core_pop_put_off(struct core *c, struct core_pop *p, uint64_t delay_ms)
{
	for (struct core_pop *each = p; each != NULL; each = each->joined) {
		each->put_off = true;
	}
	core_pop_fail(c, p, delay_ms);
}

static void fail_for_lost_write(struct node *n, struct core_pop *p)
{
	core_pop_blame(p, BLAME_LOST_WRITE);
	pop_fail(n, p, 0);
}

void queues_write_lost(struct node *n)
{
	struct core_pop *p, *next;

	DL_FOREACH_SAFE (n->queues->pops, p, next) {
		if (p->state == POP_ENDING) {
			acks_remove(n, p);
			fail_for_lost_write(n, p);
		} else if (p->state == POP_HELD && !p->answering && !p->write_lost) {
			p->write_lost = true;
			pop_save(n, p);
		}
	}
}

/* A pop of the predecessor may have its description already. */
static void describe(struct node *n, struct core_pop *p, const struct core_result *result)
{
	struct finished_job *job;
	struct finish f;

	if (p->finished != NULL || !finish_is_kept(state_queue_of_serial(n->state, p->queue))) {
		return;
	}
	f = (struct finish){.excerpt_max = CORE_EXCERPT_MAX,
		.worker = &p->worker,
		.node = n->o.raft.id,
		.bearer = p->lease.bearer,
		.duration_ms = n->now_ms - p->given_ms,
		.result = *result};
	if (!pop_message(n, p, &f.message)) { /* it may be damaged here */
		f.message = (struct message){.id = p->id};
	} else if (p->bytes != NULL) {
		f.message.data = p->bytes;
	}
	job = finish_describe(n, &f);
	if (job != NULL) {
		pop_set_finished(n, p, job);
	}
}

void pop_ack(struct node *n, struct core_pop *p, const struct core_result *result)
{
	pop_assert_held(p);
	if (p->state == POP_LOST || p->unread) {
		pop_withdraw(n, p);
		pop_remove(n, p);
		return;
	}
	if (p->write_lost) {
		fail_for_lost_write(n, p);
		return;
	}
	if (result != NULL) {
		describe(n, p, result);
	}
	p->state = POP_ENDING;
	pop_save(n, p);
	leaving_begin(n, p);
	acks_add(n, p);
}

void core_pop_ack(struct core *c, struct core_pop *p)
{
	for (struct core_pop *next; p != NULL; p = next) {
		next = core_pop_split(p);
		pop_ack(node_of_core(c), p, &(struct core_result){CORE_RESULT_NONE});
	}
}

void core_pop_ack_with(struct core *c, struct core_pop *p, const struct core_result *result)
{
	ASSERT(p->joined == NULL);
	pop_ack(node_of_core(c), p, result);
}

void core_pop_leave(struct core *c, struct core_pop *p)
{
	for (; p != NULL; p = p->joined) {
		pop_assert_held(p);
		if (p->state == POP_HELD) {
			leaving_begin(node_of_core(c), p);
		}
	}
}
