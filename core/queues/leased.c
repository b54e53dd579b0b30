/*
 * leased.c - front-ends give messages to a lease of the cluster, and end such deliveries.
 *
 * A pop keeps its message until the log has decided whether the lease gets it, so the owner gives
 * it to nobody else in between. From then on the state has the delivery
 * (core/state/queues/leased.h), and the owner forgets it.
 */
#include <utlist.h>
#include <xxhash.h>

#include "core/queues/pop.h"

/* --- taking --------------------------------------------------------------------------------- */

struct core_taking {
	struct core_pop *pop; /* borrowed from queues->pops, with those joined to it */
	uint64_t queue;
	uint64_t lease;
	core_taking_fn *done; /* NULL: the caller has gone */
	void *arg;
	struct core_taking *prev, *next; /* queues->takings */
	size_t n;
	uint64_t ids[];
};

void core_pop_for_lease(struct core_pop *pop)
{
	pop->for_lease = true;
}

static uint64_t hash_of(struct core_name name)
{
	return XXH3_64bits(name.bytes, name.len);
}

void leased_command_init(
	struct leased_command *c, const struct leased_ids *of, Wire__QueueLease__What what)
{
	wire__leased_by__init(&c->by);
	c->by.lease = of->lease;
	c->by.index = of->index;
	wire__queue_lease__init(&c->op.lease);
	c->op.lease.what = what;
	c->op.lease.queue = of->queue;
	c->op.lease.ids = of->ids;
	c->op.lease.n_ids = of->n;
	c->op.lease.by = &c->by;
	c->command = *WIRE_COMMAND(QUEUE_LEASE, queue_lease, &c->op.lease);
	c->command.format = WIRE_FORMAT_LEASES;
}

void leased_failure_init(struct leased_command *c, const struct leased_ids *of)
{
	leased_command_init(c, of, WIRE__QUEUE_LEASE__WHAT__RETURN);
	wire__queue_fail__init(&c->op.fail);
	c->op.fail.queue = of->queue;
	c->op.fail.ids = of->ids;
	c->op.fail.attempts = of->attempts;
	c->op.fail.n_ids = c->op.fail.n_attempts = of->n;
	c->op.fail.leased_by = &c->by;
	c->command.op_case = WIRE__COMMAND__OP_QUEUE_FAIL;
	c->command.queue_fail = &c->op.fail;
}

static void ack_init(struct leased_command *c, const struct leased_ids *of)
{
	leased_command_init(c, of, WIRE__QUEUE_LEASE__WHAT__RETURN);
	wire__queue_ack__init(&c->op.ack);
	c->op.ack.queue = of->queue;
	c->op.ack.ids = of->ids;
	c->op.ack.n_ids = of->n;
	c->op.ack.leased_by = &c->by;
	c->command.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	c->command.queue_ack = &c->op.ack;
}

static void give_back(struct node *n, const struct leased_ids *of)
{
	struct leased_command c;

	leased_command_init(&c, of, WIRE__QUEUE_LEASE__WHAT__RETURN);
	(void)queue_op_begin(n, &c.command, NULL, NULL); /* or the lease keeps them */
}

/* The owner must not take the messages back before it has applied the command. */
static void end_pops(struct node *n, struct core_pop *p, bool is_taken)
{
	for (struct core_pop *next; p != NULL; p = next) {
		next = core_pop_split(p);
		if (p->state == POP_HELD) {
			if (!is_taken) {
				pop_withdraw_last_run(n, p);
			}
			pop_give_back(n, p->queue, p->number, state_index(n->state));
		}
		pop_remove(n, p);
	}
}

static void taken(struct node *n, void *arg, const struct command *c)
{
	struct core_taking *t = arg;

	DL_DELETE(n->queues->takings, t);
	if (c->status != ST_TIMEOUT) { /* else the log may yet apply it; the node is stopping */
		end_pops(n, t->pop, c->status == ST_OK);
	}
	if (t->done != NULL) {
		t->done(t->arg, c->status);
	} else if (c->status == ST_OK) {
		give_back(
			n, &(struct leased_ids){t->queue, t->lease, c->result, t->ids, .n = t->n});
	}
	free(t);
}

static struct core_taking *taking_new(struct core_pop *first, uint32_t *ret_attempts)
{
	struct core_taking *t;
	struct core_pop *p;
	size_t count;

	LL_COUNT2(first, p, count, joined);
	ASSERT(count <= CORE_MOVE_MAX);
	t = xcalloc(1, sizeof *t + count * sizeof *t->ids);
	LL_FOREACH2(first, p, joined)
	{
		ASSERT(p->state == POP_HELD);
		ret_attempts[t->n] = p->attempt;
		t->ids[t->n++] = p->id;
	}
	t->pop = first;
	t->queue = first->queue;
	return t;
}

struct core_taking *core_pop_to_lease(struct core *c, struct core_pop *pop,
	const struct core_lease_take *take, core_taking_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	uint32_t attempts[CORE_MOVE_MAX];
	struct core_taking *t = taking_new(pop, attempts);
	struct core_worker worker = pop->worker;
	Wire__QueueWorker packed_worker;
	struct leased_command w;

	t->lease = take->lease;
	t->done = done;
	t->arg = arg;
	DL_APPEND(n->queues->takings, t);
	worker_add_host(n, n->o.raft.id, &worker);
	leased_command_init(&w, &(struct leased_ids){t->queue, t->lease, .ids = t->ids, .n = t->n},
		WIRE__QUEUE_LEASE__WHAT__TAKE);
	w.op.lease.attempts = attempts;
	w.op.lease.n_attempts = t->n;
	w.op.lease.confirm_within_ms = take->confirm_within_ms;
	w.op.lease.worker = worker_pack(&worker, &packed_worker);
	w.op.lease.name_hash = hash_of(take->queue);
	w.op.lease.wanted = (uint64_t *)(uintptr_t)take->wanted.queues; /* only read */
	w.op.lease.n_wanted = take->wanted.n;
	leased_send(n, &w.command, taken, t);
	return t;
}

void leased_send(struct node *n, const Wire__Command *command, command_fn *done, void *arg)
{
	CLEANUP(freep) uint8_t *packed = xmalloc(wire__command__get_packed_size(command));

	(void)command_send_reserved(n, packed, wire__command__pack(command, packed), done, arg);
}

void core_taking_forget(struct core_taking *t)
{
	t->done = NULL;
}

void takings_fini(struct node *n)
{
	LIST_FREE(n->queues->takings);
}

/* --- receipts ------------------------------------------------------------------------------- */

static bool is_meant(const struct node *n, const struct leased_message *m, uint64_t lease,
	const struct core_receipt *r, const struct queue *named)
{
	return m != NULL && m->lease == lease && state_lease(n->state, lease) != NULL &&
	       (m->queue == named || m->name_hash == hash_of(r->queue)) &&
	       (r->deliveries == 0 || r->deliveries == m->attempt);
}

static bool may_have(const struct queue *q, uint64_t public_id)
{
	struct message m;

	return q != NULL && (queue_message_known_as(q, public_id, &m) ||
				    !queue_is_readable(q, queue_id_of(q, public_id)));
}

/* All queues draw from one series of ids, so the range that one has used has ids of others too. */
static bool is_of_another_queue(const struct node *n, const struct queue *named, uint64_t public_id)
{
	struct message m;

	for (const struct queue *q = state_queues(n->state); q != NULL; q = q->next) {
		const bool has_ended = queue_finished_job(q, public_id) != NULL ||
				       queue_fate_of(q, public_id) == QUEUE_FATE_REMOVED;

		if (queue_message_known_as(q, public_id, &m) ||
			(has_ended && q != named && queue_dead_letters(n->state, q) != named)) {
			return true;
		}
	}
	return false;
}

static void note_fate(const struct node *n, const struct queue *q, uint64_t public_id,
	struct core_receipt_result *result)
{
	if (q != NULL && !may_have(q, public_id) && !may_have(q->delayed, public_id) &&
		!may_have(queue_dead_letters(n->state, q), public_id) &&
		!is_of_another_queue(n, q, public_id)) {
		result->removed |= queue_fate_of(q, public_id) == QUEUE_FATE_REMOVED;
		result->done |= queue_fate_of(q, public_id) == QUEUE_FATE_DONE;
	}
}

/* Returns the first message that was found, or NULL. All are of its queue. */
static const struct leased_message *find_all(const struct node *n, const struct core_receipt *r,
	struct leased_ids *found, struct core_receipt_result *result)
{
	const struct queue *named = state_queue(n->state, r->queue.bytes, r->queue.len);
	const struct leased_message *first = NULL;

	for (size_t i = 0; i < r->n; i++) {
		const struct leased_message *m = state_leased(n->state, r->ids[i]);

		if (is_meant(n, m, found->lease, r, named) &&
			(first == NULL || m->queue == first->queue)) {
			first = first != NULL ? first : m;
			found->queue = m->queue->serial;
			found->attempts[found->n] = m->attempt;
			found->ids[found->n++] = m->id;
			core_receipt_set_found(result, i);
		} else if (r->n == 1) {
			note_fate(n, named, r->ids[i], result);
		}
	}
	return first;
}

uint64_t leased_age_ms(const struct node *n, const struct leased_message *m)
{
	const uint64_t now_ms = log_time_steady(cluster_clock_now(n));

	return now_ms - MIN(m->since_ms, now_ms);
}

static void note_timeout(
	const struct node *n, const struct leased_message *m, struct core_promise *p)
{
	const uint64_t timeout_ms = m->queue->attr.timeout_ms;

	p->has_timeout = timeout_ms != 0;
	p->time_left_ms =
		timeout_ms - MIN(timeout_ms, leased_age_ms(n, m) + cluster_clock_error_ms(n));
	p->survives_kill = true;
}

/* Only one message is meant. The command borrows from `text`. */
static void describe_failure(const struct node *n, const struct leased_message *m,
	const struct core_receipt *r, struct wire_buf *text, Wire__QueueFail *w)
{
	if (r->reason.len > 0) {
		wire_buf_append(text, r->reason.data, reason_len(r->reason));
	} else {
		worker_blame(&m->worker, CORE_NO_REASON, text);
	}
	w->reasons[0] = wire_name(text->data, text->len);
	w->n_reasons = 1;
	if (output_fits(n, r->bearer, r->output.len)) {
		w->output = wire_name(r->output.data, r->output.len);
	}
	w->delay_ms = r->delay_ms;
	w->dead = r->verb == CORE_RECEIPT_BURY;
	w->avoid = r->avoid;
	w->spare = r->to_end && !queue_is_last_delivery(m->queue, m->attempt);
}

/* So many bytes of excerpts leave room for the rest of the longest list in one command. */
#define EXCERPTS_BYTES_MAX (256u << 10)

static struct finished_job *describe_finish(
	const struct node *n, const struct leased_message *m, const struct core_receipt *r)
{
	struct finish f = {.excerpt_max = MIN(CORE_EXCERPT_MAX, EXCERPTS_BYTES_MAX / r->n),
		.worker = &m->worker,
		.node = m->node,
		.bearer = r->bearer,
		.duration_ms = leased_age_ms(n, m),
		.result = r->result};

	if (!queue_message(m->queue, m->id, &f.message)) { /* it is damaged here */
		f.message = (struct message){.id = m->id};
	}
	return finish_describe(n, &f);
}

/* The entry that took the oldest of the messages whose workers run on this machine, or 0. Such a
 * job depends on the node's writes, as one without a lease does (ack.c). */
static uint64_t taken_here_at(
	const struct node *n, const struct queue *q, const struct leased_ids *of)
{
	uint64_t oldest = 0;

	for (size_t i = 0; i < of->n; i++) {
		const struct leased_message *m = queue_leased(q, of->ids[i]);

		if (m->node == n->o.raft.id && m->worker.machine == 0 &&
			(oldest == 0 || m->index < oldest)) {
			oldest = m->index;
		}
	}
	return oldest;
}

static struct core_queue_op *fail_for_lost_write(
	struct node *n, const struct leased_ids *of, core_queue_fn *done, void *arg)
{
	CLEANUP(freep) ProtobufCBinaryData *reasons = xcalloc(of->n, sizeof *reasons);
	static const char reason[] = "a worker " BLAME_LOST_WRITE;
	struct leased_command w;

	for (size_t i = 0; i < of->n; i++) {
		reasons[i] = wire_name(reason, strlen(reason));
	}
	leased_failure_init(&w, of);
	w.op.fail.reasons = reasons;
	w.op.fail.n_reasons = of->n;
	return queue_op_begin(n, &w.command, done, arg);
}

static struct core_queue_op *begin_ack(struct node *n, const struct leased_ids *of,
	const struct core_receipt *r, core_queue_fn *done, void *arg)
{
	const struct queue *q = state_queue_of_serial(n->state, of->queue);
	const uint64_t taken_at = taken_here_at(n, q, of);
	size_t n_finished = 0;
	Wire__EndedJob *finished[CORE_MOVE_MAX];
	struct core_queue_op *op;
	struct leased_command w;

	if (taken_at != 0 && caches_have_lost_since(n, taken_at)) {
		return fail_for_lost_write(n, of, done, arg);
	}
	for (size_t i = 0; finish_is_kept(q) && i < of->n; i++) {
		struct finished_job *job = describe_finish(n, queue_leased(q, of->ids[i]), r);

		if (job != NULL) {
			finished[n_finished++] = &job->wire;
		}
	}
	ack_init(&w, of);
	w.op.ack.finished = finished;
	w.op.ack.n_finished = n_finished;
	finish_complete(n, &w.command);
	op = queue_op_begin_ack(n, &w.command, taken_at, done, arg);
	for (size_t i = 0; i < n_finished; i++) {
		free(CONTAINER_OF(finished[i], struct finished_job, wire));
	}
	return op;
}

struct core_queue_op *core_lease_receipt(struct core *c, uint64_t lease,
	const struct core_receipt *receipt, struct core_receipt_result *ret_result,
	core_queue_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	uint64_t ids[CORE_MOVE_MAX];
	uint32_t attempts[CORE_MOVE_MAX];
	struct leased_ids found = {
		.lease = lease, .index = state_index(n->state), .ids = ids, .attempts = attempts};
	CLEANUP(wire_buf_fini) struct wire_buf text = {0};
	const struct leased_message *m;
	ProtobufCBinaryData reason;
	struct leased_command w;

	*ret_result = (struct core_receipt_result){.spared = false};
	m = find_all(n, receipt, &found, ret_result);
	if (m == NULL) {
		return NULL;
	}
	switch (receipt->verb) {
	case CORE_RECEIPT_RENEW:
		note_timeout(n, m, &ret_result->promise);
		core_queue_expect_worker(c, found.queue, m->worker.machine);
		if (m->confirm_ms == 0) {
			return NULL;
		}
		leased_command_init(&w, &found, WIRE__QUEUE_LEASE__WHAT__CONFIRM);
		break;
	case CORE_RECEIPT_ACK:
		return begin_ack(n, &found, receipt, done, arg);
	case CORE_RECEIPT_FAIL:
	case CORE_RECEIPT_BURY:
		leased_failure_init(&w, &found);
		w.op.fail.reasons = &reason;
		describe_failure(n, m, receipt, &text, &w.op.fail);
		machine_blame(n, &m->worker, &w.command);
		ret_result->spared = w.op.fail.spare;
		break;
	case CORE_RECEIPT_RETURN:
		core_queue_note_return(c, found.queue, m->public_id, receipt->reason);
		if (receipt->delay_ms == 0) {
			leased_command_init(&w, &found, WIRE__QUEUE_LEASE__WHAT__RETURN);
			break;
		}
		leased_failure_init(&w, &found);
		w.op.fail.put_off = true;
		w.op.fail.delay_ms = receipt->delay_ms;
		break;
	case CORE_RECEIPT_LOCATE:
		return NULL;
	}
	return queue_op_begin(n, &w.command, done, arg);
}

/* Each node has its own token file. For such a token, the node that has served a lease last
 * decides. */
void core_leased_messages_review(struct core *c,
	bool (*is_refused)(void *arg, uint64_t bearer, struct core_name queue), void *arg)
{
	struct node *n = node_of_core(c);

	for (const struct leased_message *m = state_all_leased(n->state); m != NULL;
		m = m->hh_public.next) {
		const struct cluster_lease *l = state_lease(n->state, m->lease);
		uint64_t id = m->id;

		if (l != NULL &&
			(l->session.node == n->o.raft.id || bearer_is_of_cluster(l->bearer)) &&
			is_refused(arg, l->bearer,
				(struct core_name){m->queue->name, m->queue->name_len})) {
			give_back(n, &(struct leased_ids){
					     m->queue->serial, m->lease, m->index, &id, .n = 1});
		}
	}
}
