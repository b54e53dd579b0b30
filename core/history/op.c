/*
 * op.c - the steps of a question about histories, and of a change of one.
 *
 *   a question on a server   CATCHES_UP --> INQUIRES --> READS --> DONE
 *   a question on a client   UNASKED <--> ASKED --> DONE
 *   a change                 QUEUED --> UNSENT <--> SENT --> DONE
 *   an erasure               QUEUED --> FLUSHES --> UNSENT <--> SENT --> DONE
 *
 * A change waits in QUEUED for the permit, as it may drop a whole history. An erasure waits
 * there again if its flush has outlasted the permit.
 * A question stays in INQUIRES until its moment is final, and has this node send a seal meanwhile.
 * A client asks again on each new link, and a change is sent again if its session ended before it.
 * The deadline, a stop of the node and a revoked token lead to DONE from any step.
 */
#include <utlist.h>

#include "include/coordfs/queue.h"
#include "core/base/author.h"
#include "core/cache/permit.h"
#include "core/history/internal.h"
#include "core/state/work.h"

/* Questions that a client has open at its server, and that the server accepts: a client does not
 * wait for those that it has given up. Arbitrary; each answer may have HISTORY_READ_MAX. */
#define ASKED_MAX 4u
#define SERVED_MAX 32u
#define BYTES_PER_NAME 64u /* to read so many takes about as long as to examine a name */

enum step {
	STEP_CATCHES_UP,
	STEP_INQUIRES,
	STEP_READS,
	STEP_UNASKED,
	STEP_ASKED,
	STEP_QUEUED,
	STEP_FLUSHES,
	STEP_UNSENT,
	STEP_SENT,
	STEP_DONE,
};

struct core_history_op {
	struct node *node; /* borrowed */
	enum step step;
	uint64_t deadline_ms;
	Wire__HistoryQuestion *question; /* owned; NULL: a change */
	struct wire_buf change;          /* a packed command */
	bool gives_back;                 /* that may use the reserve of a full disk */
	struct core_name erases;         /* its bytes are owned; NULL: it is no erasure */
	bool is_flushed;
	struct permit_wait permit;
	struct core_queue_op *catching_up; /* borrowed; CATCHES_UP */
	struct history_read *read;         /* owned; READS */
	struct history_flush *flush;       /* owned; FLUSHES */
	struct command *command;           /* borrowed; SENT */
	struct wire_buf answer;            /* a packed HistoryAnswer */
	uint64_t erased;
	struct history_asker asker;
	core_history_fn *done; /* unless a client asks */
	void *arg;
	struct core_history_op *prev, *next; /* history_ops->all */
};

struct history_ops {
	struct core_history_op *all; /* utlist; owned; the oldest first */
	uint64_t last_request;
	size_t n_asked;
	size_t examined; /* by questions and erasures; each turn takes HISTORY_EXAMINED_MAX off */
	bool is_sealing;
	bool put_off; /* one of them waits for the next turn */
};

void history_ops_init(struct node *n)
{
	n->history_ops = xcalloc(1, sizeof *n->history_ops);
}

static struct core_history_op *op_new(struct node *n, enum step step)
{
	struct core_history_op *op = xcalloc(1, sizeof *op);

	op->node = n;
	op->step = step;
	op->deadline_ms = n->now_ms + n->o.timeo_ms;
	DL_APPEND(n->history_ops->all, op);
	return op;
}

/* Leave the present step, and give up what it waits for. */
static void move(struct core_history_op *op, enum step step)
{
	struct node *n = op->node;

	if (op->catching_up != NULL) {
		core_queue_forget(core_of_node(n), TAKE(op->catching_up));
	}
	if (op->command != NULL) {
		TAKE(op->command)->arg = NULL;
	}
	if (step == STEP_DONE) {
		permit_end(n, &op->permit);
	}
	history_read_free(n, TAKE(op->read));
	history_flush_free(TAKE(op->flush));
	n->history_ops->n_asked += step == STEP_ASKED;
	n->history_ops->n_asked -= op->step == STEP_ASKED;
	op->step = step;
}

/* End with an answer that has only this status. */
static void finish(struct core_history_op *op, enum status st)
{
	Wire__HistoryAnswer w = WIRE__HISTORY_ANSWER__INIT;

	w.status = st;
	op->answer.len = 0;
	history_answer_add(&op->answer, &w);
	move(op, STEP_DONE);
}

/* The operation is in DONE, and on no list. */
static void op_free(struct core_history_op *op)
{
	wire__history_question__free_unpacked(op->question, NULL);
	free((void *)(uintptr_t)op->erases.bytes);
	wire_buf_fini(&op->change);
	wire_buf_fini(&op->answer);
	free(op);
}

void core_history_cancel(struct core *c, struct core_history_op *op)
{
	move(op, STEP_DONE);
	DL_DELETE(node_of_core(c)->history_ops->all, op);
	op_free(op);
}

void history_ops_fini(struct node *n)
{
	while (n->history_ops->all != NULL) {
		n->history_ops->all->command = NULL; /* commands_fini() has freed it */
		core_history_cancel(core_of_node(n), n->history_ops->all);
	}
	free(n->history_ops);
}

/* --- questions on a server -------------------------------------------------------------------- */

/* core_queue_fn */
static void caught_up(void *arg, enum status st, uint64_t result)
{
	struct core_history_op *op = arg;

	op->catching_up = NULL;
	if (st == ST_OK) {
		move(op, STEP_INQUIRES);
	} else {
		finish(op, st);
	}
}

static struct core_history_op *question_new(struct node *n, const Wire__HistoryQuestion *w)
{
	struct core_history_op *op = op_new(n, n->o.client ? STEP_UNASKED : STEP_CATCHES_UP);
	const size_t len = wire__history_question__get_packed_size(w);
	CLEANUP(freep) uint8_t *packed = xmalloc(len);

	op->question = wire__history_question__unpack(
		NULL, wire__history_question__pack(w, packed), packed);
	NEED_MEMORY(op->question != NULL);
	if (!n->o.client) {
		op->catching_up = core_queue_catch_up(core_of_node(n), caught_up, op);
	}
	return op;
}

struct core_history_op *core_history_ask(
	struct core *c, const struct history_question *q, core_history_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	Wire__HistoryQuestion w = history_question_to_wire(q);
	struct core_history_op *op;

	w.request = ++n->history_ops->last_request;
	op = question_new(n, &w);
	op->done = done;
	op->arg = arg;
	return op;
}

void history_ops_serve(
	struct node *n, const struct history_asker *asker, const Wire__HistoryQuestion *w)
{
	const struct core_history_op *op;
	size_t open = 0;

	DL_FOREACH (n->history_ops->all, op) {
		open += op->asker.client == asker->client;
	}
	if (open < SERVED_MAX) { /* else the question runs into the client's deadline */
		question_new(n, w)->asker = *asker;
	}
}

void history_ops_link_ended(struct node *n, uint64_t client)
{
	struct core_history_op *op, *next;

	DL_FOREACH_SAFE (n->history_ops->all, op, next) {
		if (op->asker.reply != NULL && op->asker.client == client) {
			core_history_cancel(core_of_node(n), op);
		}
	}
}

/* command_fn. Questions that still lack their moment send another seal. */
static void sealed(struct node *n, void *arg, const struct command *c)
{
	n->history_ops->is_sealing = false;
}

static void seal(struct node *n)
{
	Wire__HistorySeal w = WIRE__HISTORY_SEAL__INIT;
	Wire__Command *command = WIRE_COMMAND(HISTORY_SEAL, history_seal, &w);
	uint8_t packed[16];

	if (n->history_ops->is_sealing || !node_lives(n)) {
		return;
	}
	command->format = WIRE_FORMAT_HISTORY;
	ASSERT(wire__command__get_packed_size(command) <= sizeof packed);
	n->history_ops->is_sealing = true;
	(void)command_send_reserved(n, packed, wire__command__pack(command, packed), sealed, NULL);
}

static void collect(struct core_history_op *op)
{
	const enum status st = history_read_result(op->read, &op->answer);

	if (st == ST_OK) {
		move(op, STEP_DONE);
	} else if (st != ST_WAITING) {
		finish(op, st);
	}
}

static void inquire(struct node *n, struct core_history_op *op)
{
	const Wire__HistoryQuestion *w = op->question;
	struct history_inquiry q = {.state = n->state,
		.rights = state_rights(n->state, op->asker.limited_by),
		.now_us = n->unix_ms * 1000 + 999,
		.question = w,
		.answer = &op->answer,
		.examined = &n->history_ops->examined};
	struct access lacks;

	if (members_lacking(n, WIRE_FORMAT_HISTORY) != 0) {
		finish(op, ST_TOO_OLD);
		return;
	}
	if (state_is_unfinished(n->state) || n->history_ops->examined >= HISTORY_EXAMINED_MAX) {
		n->history_ops->put_off = true;
		return;
	}
	if (!history_inquire(&q)) {
		if (w->at_us <= q.now_us) {
			seal(n);
		}
		return;
	}
	if (q.is_forbidden) {
		n->denied(n, op->asker.client,
			history_access((struct core_name){w->path.data, w->path.len}, &lacks));
	}
	move(op, q.data != NULL ? STEP_READS : STEP_DONE);
	if (q.data != NULL) {
		n->history_ops->examined += MIN(w->len, core_data_size(q.data)) / BYTES_PER_NAME;
		op->read = history_read_begin(n, q.data, w->offset, w->len);
		collect(op);
	}
}

/* --- questions on a client -------------------------------------------------------------------- */

/* A server of an older release would skip the frame. */
static void ask_server(struct node *n, struct core_history_op *op)
{
	if (!n->link.synced || n->history_ops->n_asked == ASKED_MAX) {
		return;
	}
	if (members_lacking(n, WIRE_FORMAT_HISTORY) != 0) {
		finish(op, ST_TOO_OLD);
		return;
	}
	node_send_to_server(n, WIRE_FRAME(HISTORY_QUESTION, history_question, op->question));
	move(op, STEP_ASKED);
}

void history_ops_server_synced(struct node *n)
{
	struct core_history_op *op;

	DL_FOREACH (n->history_ops->all, op) {
		if (op->step == STEP_ASKED) {
			move(op, STEP_UNASKED);
		}
	}
}

void history_ops_answered(struct node *n, const Wire__HistoryAnswer *w)
{
	struct core_history_op *op;

	DL_FOREACH (n->history_ops->all, op) {
		if (op->step == STEP_ASKED && op->question->request == w->request) {
			history_answer_add(&op->answer, w);
			move(op, STEP_DONE);
		}
	}
}

/* --- changes ---------------------------------------------------------------------------------- */

/* An erasure flushes first: a later write-back would put the replaced bytes into an entry. */
static void admitted(void *arg)
{
	struct core_history_op *op = arg;
	const bool flushes = op->erases.bytes != NULL && !op->is_flushed;

	move(op, flushes ? STEP_FLUSHES : STEP_UNSENT);
	if (flushes) {
		op->flush = history_flush_begin(op->node, op->erases);
	}
}

static struct core_history_op *change_new(
	struct node *n, Wire__Command *command, uint64_t bearer, core_history_fn *done, void *arg)
{
	struct core_history_op *op = op_new(n, STEP_QUEUED);
	struct bearer_wire bearer_wire;
	Wire__Author author;

	permit_want(n, &op->permit, admitted, op);
	command->format = WIRE_FORMAT_HISTORY;
	author_stamp(n, command, &author);
	bearer_stamp(n, bearer, command, &bearer_wire);
	op->change.len = wire__command__pack(
		command, wire_buf_reserve(&op->change, wire__command__get_packed_size(command)));
	op->done = done;
	op->arg = arg;
	return op;
}

struct core_history_op *core_history_set(struct core *c, const struct history_setting *to,
	struct history_user user, core_history_fn *done, void *arg)
{
	Wire__HistorySet w = WIRE__HISTORY_SET__INIT;
	struct core_history_op *op;

	w.dir = wire_name(to->dir.bytes, to->dir.len);
	w.uid = user.uid;
	w.privileged = user.privileged;
	w.keep_ms = to->keep_ms;
	w.max_bytes = to->max_bytes;
	w.max_entries = to->max_entries;
	op = change_new(node_of_core(c), WIRE_COMMAND(HISTORY_SET, history_set, &w), user.bearer,
		done, arg);
	op->gives_back = to->keep_ms == 0;
	return op;
}

struct core_history_op *core_history_erase(struct core *c, struct core_name path,
	struct history_user user, core_history_fn *done, void *arg)
{
	Wire__HistoryErase w = WIRE__HISTORY_ERASE__INIT;
	struct core_history_op *op;

	w.path = wire_name(path.bytes, path.len);
	w.uid = user.uid;
	w.privileged = user.privileged;
	op = change_new(
		node_of_core(c), WIRE_COMMAND(HISTORY_ERASE, history_erase, &w), 0, done, arg);
	op->gives_back = true;
	op->erases = (struct core_name){xmemdup(path.bytes, path.len), path.len};
	return op;
}

/* command_fn. `arg` NULL: the operation has ended. */
static void decided(struct node *n, void *arg, const struct command *c)
{
	struct core_history_op *op = arg;

	if (op != NULL && c->status == ST_STALE) {
		move(op, STEP_UNSENT);
	} else if (op != NULL) {
		op->erased = c->result;
		finish(op, c->status);
	}
}

static void send_change(struct node *n, struct core_history_op *op)
{
	const struct wire_buf *c = &op->change;

	if (!node_lives(n)) {
		return;
	}
	if (members_lacking(n, WIRE_FORMAT_HISTORY) != 0) {
		finish(op, ST_TOO_OLD);
		return;
	}
	move(op, STEP_SENT);
	op->command = op->gives_back ? command_send_reserved(n, c->data, c->len, decided, op)
				     : command_send(n, NULL, c->data, c->len, decided, op);
	permit_spend(n, &op->permit, op->command);
}

static void send_if_flushed(struct node *n, struct core_history_op *op)
{
	enum status st;

	n->history_ops->put_off |= !history_flush_list(op->flush, &n->history_ops->examined);
	st = history_flush_result(op->flush);
	if (st == ST_OK && permit_has_lapsed(n, &op->permit)) {
		move(op, STEP_QUEUED);
		op->is_flushed = true;
	} else if (st == ST_OK) {
		move(op, STEP_UNSENT);
		send_change(n, op);
	} else if (st != ST_WAITING) {
		finish(op, st);
	}
}

/* --- turns ------------------------------------------------------------------------------------ */

/* ST_SHUTDOWN would promise that nothing was done, so a command that is sent gets its result. */
static void advance(struct node *n, struct core_history_op *op)
{
	if (op->step == STEP_DONE) {
		return;
	}
	if (node_refusal(n) != ST_OK && op->step != STEP_SENT) {
		finish(op, node_refusal(n));
	} else if (n->now_ms >= op->deadline_ms) {
		finish(op, ST_TIMEOUT);
	} else if (op->step == STEP_INQUIRES) {
		inquire(n, op);
	} else if (op->step == STEP_READS) {
		collect(op);
	} else if (op->step == STEP_UNASKED) {
		ask_server(n, op);
	} else if (op->step == STEP_FLUSHES) {
		send_if_flushed(n, op);
	} else if (op->step == STEP_UNSENT) {
		send_change(n, op);
	}
}

/* A server that stops leaves a client's question to the next server. */
static void answer(struct node *n, struct core_history_op *op)
{
	Wire__HistoryAnswer *w =
		wire__history_answer__unpack(NULL, op->answer.len, op->answer.data);

	NEED_MEMORY(w != NULL);
	DL_DELETE(n->history_ops->all, op);
	if (op->asker.reply == NULL) {
		history_deliver(w, op->erased, op->done, op->arg);
	} else if (w->status != ST_SHUTDOWN) {
		w->request = op->question->request;
		op->asker.reply(n, op->asker.client, w);
	}
	wire__history_answer__free_unpacked(w, NULL);
	op_free(op);
}

/* A callback may end other operations and begin new ones, so start over after each. */
bool history_ops_turn(struct node *n)
{
	struct core_history_op *op;
	bool any = false;

	DL_FOREACH (n->history_ops->all, op) {
		advance(n, op);
	}
	for (;;) {
		DL_SEARCH_SCALAR(n->history_ops->all, op, step, STEP_DONE);
		if (op == NULL) {
			return any;
		}
		answer(n, op);
		any = true;
	}
}

void history_ops_begin_turn(struct node *n)
{
	n->history_ops->examined -= MIN(n->history_ops->examined, HISTORY_EXAMINED_MAX);
	n->history_ops->put_off = false;
}

bool history_ops_want_turn(const struct node *n)
{
	return n->history_ops->put_off;
}
