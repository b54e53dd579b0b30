/*
 * forward.c - passes a worker's receipt on to the node that has its message in flight.
 *
 * Happy path: ask all members that have a session, unless the receipt names one; each lets its
 * front-end carry out the receipt, and answers; the answer that finds the last message ends it.
 * Failures: a node is asked again on a new connection, or if it says so. A node whose session ends
 * has no messages any more. If a node stays silent, the result is unknown. A message counts as not
 * found only when this node has caught up with the log, and so knows all sessions.
 *
 * A receipt may arrive late or twice. If it gave up the next delivery of its message, the job would
 * run twice at once. So such a receipt first locates its delivery, which the node marks with the
 * number that follows that of the question, and then goes to that node under that number.
 */
#include <utlist.h>

#include "core/queues/internal.h"

struct asked_node {
	uint64_t node;
	enum {
		ASK_DUE,
		ASK_SENT,
		ASK_AGAIN, /* at the next tick */
		ASK_ANSWERED,
	} step;
};

struct core_forward {
	uint64_t number;
	enum {
		FORWARD_PLAIN,
		FORWARD_LOCATES,
		FORWARD_LOCATED,
	} phase;
	const struct core_receipt *receipt; /* borrowed, as is the next */
	struct core_receipt_result *result;
	uint64_t change; /* not 0: an ack that waits for the writes up to this one */
	uint64_t n_lost;
	bool begun;         /* the nodes may be asked */
	uint64_t question;  /* from node->ask_commit(); 0: not asked yet */
	uint64_t committed; /* its answer, or 0 */
	uint64_t deadline_ms;
	enum status status; /* ST_WAITING until only the callback is left */
	core_forward_fn *done;
	void *arg;
	struct core_forward *prev, *next; /* queues->forwards */
	size_t n_nodes;
	struct asked_node nodes[];
};

static bool gives_up(enum core_receipt_verb verb)
{
	return verb == CORE_RECEIPT_FAIL || verb == CORE_RECEIPT_BURY ||
	       verb == CORE_RECEIPT_RETURN;
}

/* --- the node that may have the messages ---------------------------------------------------- */

void core_receipts_listen(struct core *c, core_receipt_handler *handler, void *ctx)
{
	node_of_core(c)->queues->receipt_handler = handler;
	node_of_core(c)->queues->receipt_ctx = ctx;
}

static void carry_out(struct node *n, const Wire__QueueReceipt *w, struct core_receipt_result *r)
{
	struct core_receipt receipt = {.verb = (enum core_receipt_verb)w->verb,
		.queue = {w->queue.data, w->queue.len},
		.ids = w->ids,
		.n = w->n_ids,
		.deliveries = w->deliveries,
		.pop_tag = w->pop_tag,
		.delay_ms = w->delay_ms,
		.avoid = w->avoid,
		.to_end = w->to_end,
		.reason = {w->reason.data, w->reason.len},
		.output = {w->output.data, w->output.len},
		.result = {(enum core_result_state)w->result,
			{w->result_bytes.data, w->result_bytes.len}},
		.ttl_ms = w->ttl_ms,
		.uid = w->uid,
		.anonymous = w->anonymous,
		.bearer = w->bearer};

	if (receipt.verb == CORE_RECEIPT_LOCATE) {
		receipt.mark = w->number + 1;
	} else if (gives_up(receipt.verb)) {
		receipt.mark = w->number;
	}
	worker_unpack(w->worker, &receipt.worker);
	n->queues->receipt_handler(n->queues->receipt_ctx, &receipt, r);
}

void forwards_receipt(struct node *n, uint64_t from, const Wire__QueueReceipt *receipt)
{
	Wire__QueueReceiptResult w = WIRE__QUEUE_RECEIPT_RESULT__INIT;
	struct core_receipt_result r = {.spared = false};

	w.number = receipt->number;
	w.again = n->queues->receipt_handler == NULL || !node_lives(n) || n->stopping;
	if (!w.again) {
		carry_out(n, receipt, &r);
	}
	w.found = wire_name(r.found, (receipt->n_ids + 7) / 8);
	w.forbidden = r.forbidden;
	w.removed = r.removed;
	w.spared = r.spared;
	w.ttl_ms = r.promise.ttl_ms;
	w.lease_ms = r.promise.lease_ms;
	w.revoked = r.promise.revoked;
	w.has_timeout = r.promise.has_timeout;
	w.time_left_ms = r.promise.time_left_ms;
	w.survives_kill = r.promise.survives_kill;
	node_send_frame(n, from, WIRE_FRAME(QUEUE_RECEIPT_RESULT, queue_receipt_result, &w));
}

/* --- the node that the worker has asked ----------------------------------------------------- */

static bool may_have_messages(const struct node *n, uint64_t node)
{
	return state_session_of_node(n->state, node) != NULL;
}

struct core_forward *core_receipt_forward(struct core *c, uint64_t node,
	const struct core_receipt *receipt, struct core_receipt_result *result,
	core_forward_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	const struct raft_config *members = node_members(n);
	struct core_forward *f;

	if (n->o.client || node == n->o.raft.id) {
		return NULL;
	}
	f = xcalloc(1, sizeof *f + members->n * sizeof *f->nodes);
	for (size_t i = 0; i < members->n; i++) {
		const uint64_t id = members->servers[i].id;

		if ((node == 0 || node == id) && id != n->o.raft.id) {
			f->nodes[f->n_nodes++].node = id;
		}
	}
	f->number = node_draw(n); /* answers to the predecessor may still come */
	f->phase = gives_up(receipt->verb) ? FORWARD_LOCATES : FORWARD_PLAIN;
	f->receipt = receipt;
	f->result = result;
	f->change = receipt->verb == CORE_RECEIPT_ACK ? caches_last_change(n) : 0;
	f->n_lost = caches_mark(n).n_lost;
	f->deadline_ms = n->now_ms + MIN(n->o.timeo_ms, CORE_NAME_TIMEO_MS);
	f->status = n->lease.session != 0 && !n->stopping ? ST_WAITING : ST_LOST;
	f->done = done;
	f->arg = arg;
	DL_APPEND(n->queues->forwards, f);
	return f;
}

void core_forward_forget(struct core *c, struct core_forward *f)
{
	DL_DELETE(node_of_core(c)->queues->forwards, f);
	free(f);
}

static void ask(struct node *n, const struct core_forward *f, struct asked_node *to)
{
	const struct core_receipt *r = f->receipt;
	Wire__QueueReceipt w = WIRE__QUEUE_RECEIPT__INIT;
	Wire__QueueWorker worker;

	w.number = f->number;
	w.verb = f->phase == FORWARD_LOCATES ? CORE_RECEIPT_LOCATE : r->verb;
	w.queue = wire_name(r->queue.bytes, r->queue.len);
	w.ids = (uint64_t *)(uintptr_t)r->ids; /* only read */
	w.n_ids = r->n;
	w.deliveries = r->deliveries;
	w.pop_tag = r->pop_tag;
	w.delay_ms = r->delay_ms;
	w.avoid = r->avoid;
	w.to_end = r->to_end;
	w.reason = wire_name(r->reason.data, reason_len(r->reason));
	w.output = wire_name(r->output.data, r->output.len);
	w.result = r->result.state;
	w.result_bytes = wire_name(r->result.bytes.data, r->result.bytes.len);
	w.ttl_ms = r->ttl_ms;
	w.worker = worker_to_wire(&r->worker, &worker);
	w.uid = r->uid;
	w.anonymous = r->anonymous;
	w.bearer = r->bearer;
	to->step = ASK_SENT;
	node_send_frame(n, to->node, WIRE_FRAME(QUEUE_RECEIPT, queue_receipt, &w));
}

static bool has_found_all(const struct core_forward *f)
{
	size_t i = 0;

	while (i < f->receipt->n && core_receipt_found(f->result, i)) {
		i++;
	}
	return i == f->receipt->n;
}

static void add_result(struct core_receipt_result *r, const Wire__QueueReceiptResult *w)
{
	for (size_t i = 0; i < w->found.len; i++) {
		r->found[i] |= w->found.data[i];
	}
	r->forbidden |= w->forbidden;
	r->removed |= w->removed;
	r->spared |= w->spared;
	if (w->ttl_ms != 0) {
		r->promise = (struct core_promise){w->ttl_ms, w->lease_ms, w->revoked,
			w->has_timeout, w->time_left_ms, w->survives_kill};
	}
}

static struct asked_node *node_in(struct core_forward *f, uint64_t node)
{
	for (size_t i = 0; i < f->n_nodes; i++) {
		if (f->nodes[i].node == node) {
			return &f->nodes[i];
		}
	}
	return NULL;
}

void forwards_result(struct node *n, uint64_t from, const Wire__QueueReceiptResult *w)
{
	struct core_forward *f;
	struct asked_node *asked;

	DL_SEARCH_SCALAR(n->queues->forwards, f, number, w->number);
	asked = f != NULL && f->status == ST_WAITING ? node_in(f, from) : NULL;
	if (asked == NULL) {
		return;
	}
	if (f->phase == FORWARD_LOCATES && w->found.len > 0 && w->found.data[0] != 0) {
		f->phase = FORWARD_LOCATED;
		f->number++;
		f->nodes[0] = (struct asked_node){from, ASK_DUE};
		f->n_nodes = 1;
		return;
	}
	if (asked->step != ASK_ANSWERED) {
		asked->step = w->again ? ASK_AGAIN : ASK_ANSWERED;
	}
	add_result(f->result, w);
	if (has_found_all(f)) {
		f->status = ST_OK;
	} else if (f->phase == FORWARD_LOCATED && !w->again && !w->removed) {
		/* An earlier copy may have been carried out, or a takeover has lost the mark. */
		f->status = ST_TIMEOUT;
	}
}

void forwards_peer_up(struct node *n, uint64_t node)
{
	struct core_forward *f;

	DL_FOREACH (n->queues->forwards, f) {
		struct asked_node *asked = node_in(f, node);

		if (asked != NULL && asked->step == ASK_SENT) {
			asked->step = ASK_AGAIN;
		}
	}
}

/* Returns whether the receipt may be passed on. */
static bool follows_writes(struct node *n, struct core_forward *f)
{
	if (f->change != 0 && !caches_have_written(n, f->change)) {
		caches_hurry(n, f->change);
		return false;
	}
	if (f->change != 0 && caches_mark(n).n_lost != f->n_lost) {
		f->status = ST_STALE;
		return false;
	}
	return true;
}

/* Returns whether an answer is awaited. */
static bool ask_due(struct node *n, struct core_forward *f)
{
	bool awaited = false;

	for (struct asked_node *to = f->nodes; to < f->nodes + f->n_nodes; to++) {
		if (to->step == ASK_ANSWERED || !may_have_messages(n, to->node)) {
			continue;
		}
		if (to->step == ASK_DUE) {
			ask(n, f, to);
		}
		awaited = true;
	}
	return awaited;
}

static bool has_caught_up(struct node *n, struct core_forward *f)
{
	if (f->question == 0) {
		f->question = n->ask_commit(n);
	}
	return (f->committed != 0 || n->told_commit(n, f->question, &f->committed)) &&
	       state_index(n->state) >= f->committed;
}

void forwards_turn(struct node *n)
{
	struct core_forward *f;

	DL_FOREACH (node_lives(n) ? n->queues->forwards : NULL, f) {
		if (f->status != ST_WAITING) {
			continue;
		}
		f->begun = f->begun || follows_writes(n, f);
		if (f->begun && !ask_due(n, f) && has_caught_up(n, f)) {
			f->status = ST_OK;
		}
	}
}

void forwards_tick(struct node *n)
{
	struct core_forward *f;

	DL_FOREACH (n->queues->forwards, f) {
		if (f->status == ST_WAITING && n->now_ms >= f->deadline_ms) {
			f->status = ST_TIMEOUT;
		}
		for (size_t i = 0; i < f->n_nodes; i++) {
			if (f->nodes[i].step == ASK_AGAIN) {
				f->nodes[i].step = ASK_DUE;
			}
		}
	}
}

void forwards_give_up(struct node *n)
{
	struct core_forward *f;

	DL_FOREACH (n->queues->forwards, f) {
		if (f->status == ST_WAITING) {
			f->status = f->begun ? ST_TIMEOUT : ST_LOST;
		}
	}
}

bool forwards_answer(struct node *n)
{
	struct core_forward *f = n->queues->forwards;
	bool any = false;

	while (f != NULL) {
		if (f->status == ST_WAITING) {
			f = f->next;
			continue;
		}
		DL_DELETE(n->queues->forwards, f);
		f->done(f->arg, f->status);
		free(f);
		f = n->queues->forwards; /* the callback may have ended others */
		any = true;
	}
	return any;
}

void forwards_fini(struct node *n)
{
	LIST_FREE(n->queues->forwards);
}
