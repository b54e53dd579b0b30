/*
 * op.c - commands of front-ends that change queues, submitted in this node's session.
 *
 *   QUEUED --session live--> SUBMITTED --result--> DONE --> answered, freed
 *     ^ ^ \--> STORES --^      |   |
 *     | +---- room --- FULL <--+   |
 *     +--- the log has ended the session
 *
 * If the session is lost before the result of a command has come, the command may have been applied
 * (base/command.h). It is submitted again when the log shows that it was not. So a push is applied
 * once. Only if a snapshot replaces those entries, the outcome is unknown, and the answer is
 * ST_LOST.
 *
 * A push to a full queue waits here (FULL) until this node sees that there is room, and is then a
 * new command. Other pushes may be quicker, and smaller ones could keep it waiting for ever: after
 * BEYOND_MS, it may exceed the queue's limit if there is any room at all. A push whose caller was
 * interrupted while the log had it does not wait for room: the kernel reports an interrupt once.
 * A push without messages waits for room without asking the log first.
 *
 * The last line of a closed file does not wait for room: if the log refuses it, it is submitted
 * once more with leave to exceed the limits.
 *
 * While many bytes are on their way into the log, a push waits (THROTTLED), so that commands for
 * locks pass it.
 *
 * A push takes effect only after the values that were closed on this node before it. It waits
 * (FOLLOWS) until their write-backs are submitted, usually just for the end of the turn, and shares
 * their commit. If such a write is lost, the push is not submitted again, and fails.
 *
 * If there is a store, the bytes of a push go there first (STORES), and the command refers to them.
 * This node drops them if the log refuses the command, also if no operation waits for that any
 * more. A command can refer only to what its own session has stored: after a loss of the session,
 * the bytes are stored again under the next one. If no replica of the store confirms them, the
 * command gets the bytes after all.
 */
#include <utlist.h>
#include <xxhash.h>

#include "include/coordfs/catch_up.h"
#include "include/coordfs/push_mark.h"
#include "core/queues/internal.h"
#include "core/store/route.h"
#include "core/store/store.h"
#include "core/plant.h"

/* An election is shorter, and a person who lists a directory does not wait longer. Arbitrary. */
#define LEADERLESS_MS 500
#define BEYOND_MS 1000 /* arbitrary: long enough for other pushes to have their turns */

/* The result of a command for which no operation waits any more. */
static void left_behind(struct node *n, void *arg, const struct command *c)
{
	if (c->stored.number != 0) {
		store_drop_thing(n, &c->stored);
	}
}

/* Undo what belongs to the present state, before the state changes. */
static void leave_state(struct node *n, struct core_queue_op *op)
{
	if (op->command != NULL) {
		op->command->done = left_behind; /* the log may still apply it */
		op->command = NULL;
	}
	if (op->state == QUEUE_OP_STORES) {
		HASH_DEL(n->queues->ops_storing, op);
	}
	n->queues->n_full -= op->state == QUEUE_OP_FULL;
	n->queues->n_asking -= op->state == QUEUE_OP_ASKS;
}

static void drop_stored(struct node *n, struct core_queue_op *op)
{
	if (op->stored.number != 0) {
		store_drop_thing(n, &op->stored);
	}
	op->stored = (struct stored_thing){0};
}

static void op_free(struct node *n, struct core_queue_op *op)
{
	drop_stored(n, op);
	free(op->parts);
	free(op->packed);
	free(op);
}

static void finish(struct node *n, struct core_queue_op *op, enum status st, uint64_t result)
{
	ASSERT(op->state != QUEUE_OP_DONE);
	leave_state(n, op);
	DL_DELETE(n->queues->ops, op);
	if (op->done == NULL) {
		op_free(n, op);
		return;
	}
	op->state = QUEUE_OP_DONE;
	op->status = st;
	op->result = result;
	DL_APPEND(n->queues->op_answers, op);
}

bool queue_ops_answer(struct node *n)
{
	bool any = false;
	struct core_queue_op *op;

	while ((op = n->queues->op_answers) != NULL) {
		DL_DELETE(n->queues->op_answers, op);
		if (op->done != NULL) {
			op->done(op->arg, op->status, op->result);
		}
		op_free(n, op);
		any = true;
	}
	return any;
}

/* --- submitted ------------------------------------------------------------------------------ */

static void queued(struct node *n, struct core_queue_op *op)
{
	op->state = QUEUE_OP_QUEUED;
	n->queues->ops_queued = true;
}

static void decided(struct node *n, void *arg, const struct command *c);

static Wire__Command *unpack_push(const struct core_queue_op *op)
{
	Wire__Command *command = wire__command__unpack(NULL, op->len, op->packed);

	ASSERT(command != NULL && command->op_case == WIRE__COMMAND__OP_QUEUE_PUSH);
	return command;
}

/* Frees `command`. */
static void repack(struct core_queue_op *op, Wire__Command *command)
{
	free(op->packed);
	op->len = wire__command__get_packed_size(command);
	op->packed = xmalloc(op->len);
	(void)wire__command__pack(command, op->packed); /* returns op->len */
	wire__command__free_unpacked(command, NULL);
}

/* While a push waited for room in its queue, others may have put more on disk than it allows. */
static void renew_quota(const struct node *n, struct core_queue_op *op)
{
	if (op->full_ms != 0 && op->disk_bytes != n->disk_quota.bytes) {
		Wire__Command *command = unpack_push(op);

		op->disk_bytes = n->disk_quota.bytes;
		command->queue_push->quota = quota_of_pushes(n);
		repack(op, command);
	}
}

static enum store_route route(const struct node *n, bool last, bool bulk, enum status failure)
{
	return store_route(&(struct store_facts){.kind = last ? BYTES_OF_LAST_LINE : BYTES_OF_PUSH,
		.bulk = bulk,
		.urgent = n->stopping,
		.state = store_state(n),
		.failure = failure});
}

static void submit(struct node *n, struct core_queue_op *op)
{
	if (op->parts == NULL || op->stored.number != 0) {
		renew_quota(n, op);
		op->state = QUEUE_OP_SUBMITTED;
		op->command =
			op->reserved
				? command_send_reserved(n, op->packed, op->len, decided, op)
				: command_send(n, &op->stored, op->packed, op->len, decided, op);
		op->stored = (struct stored_thing){0}; /* decided() gets it back */
		return;
	}
	op->state = QUEUE_OP_STORES;
	op->stored = store_put(n, op->parts, op->n);
	HASH_ADD(hh, n->queues->ops_storing, stored, sizeof op->stored, op);
	if (NODE_PLANTED(PLANT_STORE_UNWAITED)) {
		queue_op_stored(n, &op->stored, ST_OK);
	}
}

/* --- stored --------------------------------------------------------------------------------- */

bool queue_ops_store(const struct node *n, const struct stored_thing *thing)
{
	const struct core_queue_op *op;

	DL_FOREACH (n->queues->ops, op) {
		if (op->stored.number == thing->number &&
			op->stored.incarnation == thing->incarnation) {
			return true;
		}
	}
	return false;
}

/* Put the messages into the command, in the place of their lengths. */
static void bypass_store(struct node *n, struct core_queue_op *op)
{
	Wire__Command *command = unpack_push(op);
	Wire__QueuePush *w = command->queue_push;

	w->n_stored = 0;
	w->n_messages = op->n;
	w->messages = xcalloc(op->n, sizeof *w->messages);
	for (size_t i = 0; i < op->n; i++) {
		w->messages[i].data = xmemdup(op->parts[i].data, op->parts[i].len);
		w->messages[i].len = op->parts[i].len;
	}
	repack(op, command);
	free(TAKE(op->parts));
	drop_stored(n, op);
}

/* Ask again for the route of a push whose put is under way, or has failed. */
static void reroute(struct node *n, struct core_queue_op *op, enum status failure)
{
	const enum store_route to = route(n, op->last, true, failure);

	if (to == TO_BE_REFUSED) {
		finish(n, op, failure, 0);
	} else if (to == TO_LOG) {
		leave_state(n, op);
		bypass_store(n, op);
		queued(n, op);
	}
}

void queue_op_stored(struct node *n, const struct stored_thing *thing, enum status st)
{
	struct core_queue_op *op = TABLE_FIND(n->queues->ops_storing, *thing);

	if (op == NULL) {
		return; /* the push was given up */
	}
	if (st != ST_OK && st != ST_STALE) {
		reroute(n, op, st);
		return;
	}
	leave_state(n, op);
	if (st == ST_STALE) {
		drop_stored(n, op);
	}
	queued(n, op);
}

static void give_up(struct node *n, struct core_queue_op *op, enum status st)
{
	if (op->command != NULL && op->done == NULL) {
		return; /* without a caller, it only waits for the result */
	}
	if (op->command != NULL && NODE_PLANTED(PLANT_STORE_GIVEN_UP)) {
		left_behind(n, NULL, op->command);
	}
	finish(n, op, st, 0);
}

/* --- room ----------------------------------------------------------------------------------- */

static void wait_for_room(struct node *n, struct core_queue_op *op, uint64_t queue)
{
	leave_state(n, op);
	op->state = QUEUE_OP_FULL;
	op->writes.change = 0; /* the log has applied them before it refused the push */
	op->queue = queue;
	op->full_ms = op->full_ms != 0 ? op->full_ms : n->now_ms;
	op->deadline_ms = op->full_ms + BEYOND_MS;
	n->queues->n_full++;
	queue_ops_room(n); /* there may be room since the log refused the push */
}

void queue_ops_room(struct node *n)
{
	n->queues->room = true;
}

/* How many messages the queue has room for. *ret_empty: it is empty, and takes any one push. */
static uint64_t room_in(const struct node *n, uint64_t queue, bool *ret_empty)
{
	const struct queue *q = state_queue_of_serial(n->state, queue);

	*ret_empty = q == NULL || queue_load(q) == 0;
	if (q == NULL || q->attr.max_depth == 0) {
		return UINT64_MAX;
	}
	return q->attr.max_depth - MIN(queue_load(q), q->attr.max_depth);
}

static void go_beyond(struct core_queue_op *op, bool last)
{
	Wire__Command *command = unpack_push(op);

	command->queue_push->beyond = true;
	command->queue_push->last = last;
	command->format = MAX(command->format, last ? WIRE_FORMAT_LAST_LINES : 0);
	repack(op, command);
}

/* Submit waiting pushes again, the oldest first, as far as there is room. Most wait for the same
 * queue, so its room is looked up once for a row of them. */
static void use_room(struct node *n)
{
	struct core_queue_op *op;
	uint64_t queue = 0;
	uint64_t room = 0;
	bool empty = false;
	bool overdue;

	if (!n->queues->room || n->queues->n_full == 0) {
		return;
	}
	n->queues->room = false;
	DL_FOREACH (n->queues->ops, op) {
		if (op->state != QUEUE_OP_FULL) {
			continue;
		}
		if (op->queue != queue) {
			queue = op->queue;
			room = room_in(n, queue, &empty);
		}
		overdue = room > 0 && n->now_ms >= op->full_ms + BEYOND_MS;
		if (op->n <= room || empty || overdue) {
			if (op->n > room && !empty) {
				go_beyond(op, false);
			}
			room -= MIN(op->n, room);
			empty = false;
			leave_state(n, op);
			op->since_ms = n->now_ms;
			op->deadline_ms = n->now_ms + n->o.timeo_ms;
			queued(n, op);
		}
	}
}

/* --- a session is live ---------------------------------------------------------------------- */

/* The first operation in the state ASKS, or NULL. They are young, and may be behind thousands of
 * pushes that wait for room. */
static struct core_queue_op *first_asking(const struct node *n)
{
	struct core_queue_op *op = n->queues->n_asking > 0 ? n->queues->ops : NULL;

	for (size_t seen = 0; op != NULL && seen < n->queues->n_asking;) {
		op = op->prev; /* that of the first is the last */
		seen += op->state == QUEUE_OP_ASKS;
	}
	return op;
}

static void answer_caught_up(struct node *n)
{
	const struct queue_ending *oldest = n->queues->endings;
	struct core_queue_op *op, *tmp;

	DL_FOREACH_SAFE (first_asking(n), op, tmp) {
		if (op->state != QUEUE_OP_ASKS) {
			continue;
		}
		if (op->question == 0) {
			op->question = n->ask_commit(n);
		}
		if ((op->committed != 0 || n->told_commit(n, op->question, &op->committed)) &&
			state_index(n->state) >= op->committed &&
			(oldest == NULL || oldest->seq > op->after_seq)) {
			finish(n, op, ST_OK, 0);
		}
	}
}

/* The last line of a closed file never waits: its writer may go on, and release a lock. */
static void submit_or_throttle(struct node *n, struct core_queue_op *op)
{
	if (op->n > 0 && op->parts == NULL && !op->last &&
		(n->queues->ops_throttled || !submit_has_room(n))) {
		op->state = QUEUE_OP_THROTTLED;
		n->queues->ops_throttled = true;
	} else {
		submit(n, op);
	}
}

static void follow(struct node *n, struct core_queue_op *op)
{
	if (op->taken_at != 0) { /* it waits for open values too, so pushes must pass it */
		queued(n, op);
		return;
	}
	op->state = QUEUE_OP_FOLLOWS;
	n->queues->ops_follow = true;
}

/* Returns as caches_send(), or ST_DENIED: see queue_op_begin_ack(). */
static enum status send_writes(struct node *n, const struct core_queue_op *op)
{
	if (op->taken_at == 0) {
		return caches_send(n, op->writes);
	}
	if (!caches_have_written(n, op->writes.change)) {
		caches_hurry(n, op->writes.change);
		return ST_WAITING;
	}
	return caches_have_lost_since(n, op->taken_at) ? ST_DENIED : ST_OK;
}

/* No push passes one that waits for writes. The bytes of a push go to the store meanwhile. */
static void submit_after_writes(struct node *n, struct core_queue_op *op)
{
	const bool is_behind = op->n > 0 && n->queues->ops_follow;
	const enum status st = is_behind ? ST_WAITING : send_writes(n, op);

	if (st == ST_OK || (st == ST_WAITING && op->parts != NULL && op->stored.number == 0)) {
		submit_or_throttle(n, op);
	} else if (st == ST_WAITING) {
		follow(n, op);
	} else {
		finish(n, op, st == ST_LOST ? ST_STALE : st, 0);
	}
}

void queue_ops_live(struct node *n)
{
	struct core_queue_op *op, *tmp;

	if (!node_lives(n)) {
		return;
	}
	use_room(n);
	answer_caught_up(n);
	if (!n->queues->ops_queued && !n->queues->ops_follow &&
		!(n->queues->ops_throttled && submit_has_room(n))) {
		return;
	}
	n->queues->ops_queued = n->queues->ops_throttled = n->queues->ops_follow = false;
	DL_FOREACH_SAFE (n->queues->ops, op, tmp) {
		if (op->state != QUEUE_OP_QUEUED && op->state != QUEUE_OP_THROTTLED &&
			op->state != QUEUE_OP_FOLLOWS) {
			continue;
		}
		if (n->now_ms < n->no_space_ms && !op->reserved) {
			finish(n, op, ST_NO_SPACE, 0);
		} else {
			submit_after_writes(n, op);
		}
	}
}

/* Operations on names time out sooner: their callers may keep a directory locked meanwhile. */
static struct core_queue_op *impatient(const struct node *n, struct core_queue_op *op)
{
	op->deadline_ms = names_deadline(n);
	return op;
}

/* An operation without a command. */
static struct core_queue_op *op_bare(struct node *n, core_queue_fn *done, void *arg)
{
	struct core_queue_op *op = xcalloc(1, sizeof *op);

	op->since_ms = n->now_ms;
	op->done = done;
	op->arg = arg;
	DL_APPEND(n->queues->ops, op);
	return op;
}

/* Make an op that is not begun yet. `command` has its operation and nothing else. */
static struct core_queue_op *op_make(
	struct node *n, const Wire__Command *command, core_queue_fn *done, void *arg)
{
	struct core_queue_op *op = op_bare(n, done, arg);

	op->len = wire__command__get_packed_size(command);
	op->packed = xmalloc(op->len);
	(void)wire__command__pack(command, op->packed); /* returns op->len */
	op->deadline_ms = n->now_ms + n->o.timeo_ms;
	return op;
}

static struct core_queue_op *op_begin(struct node *n, struct core_queue_op *op)
{
	if (node_refusal(n) != ST_OK) {
		finish(n, op, node_refusal(n), 0);
	} else if (!node_lives(n) || n->now_ms < n->no_space_ms) {
		queued(n, op);
	} else if (op->writes.change != 0 && !op->last) {
		follow(n, op); /* the pushes of this turn share one write-back */
	} else {
		submit_after_writes(n, op);
	}
	return op;
}

static struct core_queue_op *op_new(
	struct node *n, const Wire__Command *command, core_queue_fn *done, void *arg)
{
	return op_begin(n, op_make(n, command, done, arg));
}

/* For a command that the servers report with its author. */
static struct core_queue_op *act_new(
	struct node *n, const Wire__Command *command, core_queue_fn *done, void *arg)
{
	Wire__Command stamped = *command;
	Wire__Author author;

	author_stamp(n, &stamped, &author);
	return op_new(n, &stamped, done, arg);
}

struct core_queue_op *queue_op_begin(
	struct node *n, const Wire__Command *command, core_queue_fn *done, void *arg)
{
	struct core_queue_op *op = op_make(n, command, done, arg);

	op->reserved = true;
	return op_begin(n, op);
}

struct core_queue_op *queue_op_begin_ack(struct node *n, const Wire__Command *command,
	uint64_t taken_at, core_queue_fn *done, void *arg)
{
	struct core_queue_op *op = op_make(n, command, done, arg);

	op->reserved = true;
	op->taken_at = taken_at;
	op->writes = caches_mark(n);
	if (taken_at != 0) {
		op->writes.change = caches_last_change(n);
	}
	return op_begin(n, op);
}

/* --- what becomes of it --------------------------------------------------------------------- */

static bool may_exceed(const struct node *n, const struct core_queue_op *op, enum status st)
{
	return op->last && (st == ST_FULL || st == ST_NO_SPACE) && !n->stopping;
}

static void decided(struct node *n, void *arg, const struct command *c)
{
	struct core_queue_op *op = arg;

	op->command = NULL;
	op->stored = c->stored;
	if (c->incarnation != n->lease.incarnation) {
		drop_stored(n, op);
	}
	if (c->status == ST_STALE) {
		queued(n, op);
	} else if (may_exceed(n, op, c->status)) {
		op->last = false;
		go_beyond(op, true);
		queued(n, op);
	} else if (c->status != ST_FULL || !op->wait || n->stopping) {
		finish(n, op, c->status, c->result);
	} else if (op->interrupted) {
		finish(n, op, ST_CANCELLED, 0);
	} else {
		wait_for_room(n, op, c->result);
	}
}

void queue_ops_session_lost(struct node *n)
{
	struct core_queue_op *op, *tmp;

	DL_FOREACH_SAFE (n->queues->ops, op, tmp) {
		bool again = op->state == QUEUE_OP_STORES || op->state == QUEUE_OP_FOLLOWS ||
			     (op->command != NULL && NODE_PLANTED(PLANT_QUEUE_PUSH_TWICE));

		if (again) {
			leave_state(n, op);
			queued(n, op);
		}
		drop_stored(n, op);
		op->question = 0; /* asked in the next session */
	}
}

static void time_is_over(struct node *n, struct core_queue_op *op)
{
	bool on_its_way = op->command != NULL || (op->state == QUEUE_OP_THROTTLED && node_lives(n));

	if (op->state == QUEUE_OP_FULL) {
		op->deadline_ms = UINT64_MAX;
		queue_ops_room(n); /* from now on, less room may be enough for this push */
	} else if (!op->certain || !on_its_way) {
		give_up(n, op, ST_TIMEOUT);
	}
}

/* Has this node known no leader for `for_ms`, or been without a session for long? The silence of
 * one server says nothing about the others, so a client hopes for as long as its lease lasts. */
static bool is_cut_off(const struct node *n, uint64_t for_ms)
{
	const uint64_t since_ms = n->queues->leaderless_ms;

	if (n->o.client && (node_lives(n) || n->taking_over)) {
		return false;
	}
	return (since_ms != 0 && node_leader(n) == 0 && n->now_ms >= since_ms + for_ms) ||
	       (!node_lives(n) && n->now_ms >= n->lease.lost_ms + CORE_NAME_TIMEO_MS);
}

static void stop_asking_if_cut_off(struct node *n, struct core_queue_op *op)
{
	if (op->if_connected && is_cut_off(n, LEADERLESS_MS)) {
		finish(n, op, ST_OK, CORE_IS_BEHIND);
	} else if (is_cut_off(n, CORE_NAME_TIMEO_MS)) {
		finish(n, op, ST_TIMEOUT, 0);
	}
}

void queue_ops_tick(struct node *n)
{
	struct core_queue_op *op, *tmp;

	if (node_leader(n) != 0) {
		n->queues->leaderless_ms = 0;
	} else if (n->queues->leaderless_ms == 0) {
		n->queues->leaderless_ms = n->now_ms;
	}
	DL_FOREACH_SAFE (n->queues->ops, op, tmp) {
		/* A node that stops would refuse another attempt at a last line. */
		const bool is_late = n->now_ms >= op->deadline_ms && !(n->stopping && op->last);

		if (n->link.revoked && op->command == NULL) {
			finish(n, op, op->if_connected ? ST_OK : ST_REVOKED,
				op->if_connected ? CORE_IS_BEHIND : 0);
		} else if (is_late || n->link.revoked) {
			time_is_over(n, op);
		} else if (op->state == QUEUE_OP_ASKS) {
			stop_asking_if_cut_off(n, op);
		} else if (op->state == QUEUE_OP_STORES) {
			reroute(n, op, ST_OK);
		}
	}
}

bool queues_have_last_lines(const struct node *n)
{
	const struct core_queue_op *op = n->queues->ops;

	while (op != NULL && (!op->last || op->state == QUEUE_OP_FULL)) {
		op = op->next;
	}
	return op != NULL;
}

void queue_ops_shutdown(struct node *n)
{
	struct core_queue_op *op, *tmp;

	DL_FOREACH_SAFE (n->queues->ops, op, tmp) {
		give_up(n, op, op->command != NULL ? ST_TIMEOUT : ST_SHUTDOWN);
	}
}

void queue_ops_fini(struct node *n)
{
	struct core_queue_op *op, *tmp;

	HASH_CLEAR(hh, n->queues->ops_storing);
	DL_CONCAT(n->queues->ops, n->queues->op_answers);
	DL_FOREACH_SAFE (n->queues->ops, op, tmp) {
		op->stored = (struct stored_thing){0}; /* the env is gone, and cannot drop it */
		op_free(n, op);
	}
}

/* --- what a front-end asks ------------------------------------------------------------------ */

bool core_queue_interrupt(struct core *c, struct core_queue_op *op)
{
	struct node *n = node_of_core(c);

	if (op->state != QUEUE_OP_QUEUED && op->state != QUEUE_OP_STORES &&
		op->state != QUEUE_OP_FULL && op->state != QUEUE_OP_ASKS) {
		op->interrupted = true;
		return false;
	}
	leave_state(n, op);
	DL_DELETE(n->queues->ops, op);
	op->done(op->arg, ST_CANCELLED, 0);
	op_free(n, op);
	return true;
}

/* A push that waits for room is dropped: later, it might come after its caller's next one. */
void core_queue_forget(struct core *c, struct core_queue_op *op)
{
	struct node *n = node_of_core(c);

	if (op->state == QUEUE_OP_FULL) {
		leave_state(n, op);
		DL_DELETE(n->queues->ops, op);
		op_free(n, op);
		return;
	}
	if (op->state == QUEUE_OP_THROTTLED && node_lives(n)) {
		submit(n, op); /* before its caller's next one */
	}
	op->done = NULL;
	op->wait = false;
}

/* Answer an operation without asking the log. */
static struct core_queue_op *refuse(struct node *n, enum status st, core_queue_fn *done, void *arg)
{
	struct core_queue_op *op = op_bare(n, done, arg);

	finish(n, op, st, 0);
	return op;
}

static struct core_queue_op *catch_up(
	struct node *n, bool if_connected, core_queue_fn *done, void *arg)
{
	struct core_queue_op *op;

	if (n->stopping) {
		return refuse(n, ST_SHUTDOWN, done, arg);
	}
	op = op_bare(n, done, arg);
	op->state = QUEUE_OP_ASKS; /* the end of the turn asks */
	op->if_connected = if_connected;
	/* A nack is answered before it is committed, and its sender may look for the retry. */
	op->after_seq = n->queues->failing != NULL ? n->queues->endings->prev->seq : 0;
	/* Whatever `timeo` is, a listing must not fail before the node counts as cut off. */
	op->deadline_ms =
		n->now_ms + MAX(n->o.timeo_ms, if_connected ? n->o.ttl_ms + CORE_NAME_TIMEO_MS : 0);
	n->queues->n_asking++;
	stop_asking_if_cut_off(n, op);
	return op;
}

struct core_queue_op *core_queue_catch_up(struct core *c, core_queue_fn *done, void *arg)
{
	return catch_up(node_of_core(c), false, done, arg);
}

bool core_has_caught_up(struct core *c)
{
	return node_of_core(c)->lease.opened != 0;
}

struct core_queue_op *core_queue_catch_up_if_connected(
	struct core *c, core_queue_fn *done, void *arg)
{
	return catch_up(node_of_core(c), core_has_caught_up(c), done, arg);
}

/* The entry must also have room for the tag and the length of each message: at most 5 bytes. */
bool core_push_fits(size_t n, size_t bytes)
{
	return n <= CORE_PUSH_MESSAGES_MAX && bytes <= CORE_MESSAGE_MAX &&
	       bytes + n * 5 + CORE_NAME_MAX + 256 <= RAFT_ENTRY_BYTES_MAX;
}

static bool push_fits(const struct core_push *push)
{
	size_t bytes = 0;

	for (size_t i = 0; i < push->n; i++) {
		if (push->messages[i].len > CORE_MESSAGE_MAX - bytes) {
			return false;
		}
		bytes += push->messages[i].len;
	}
	return core_push_fits(push->n, bytes);
}

static size_t push_bytes(const struct core_push *push)
{
	size_t bytes = 0;

	for (size_t i = 0; i < push->n; i++) {
		bytes += push->messages[i].len;
	}
	return bytes;
}

static void put_messages(const struct core_push *push, Wire__QueuePush *w)
{
	w->n_messages = push->n;
	w->messages = xcalloc(push->n, sizeof *w->messages);
	for (size_t i = 0; i < push->n; i++) {
		w->messages[i].data = (uint8_t *)(uintptr_t)push->messages[i].data;
		w->messages[i].len = push->messages[i].len;
	}
}

/* The log gets only the lengths of messages that are in the store. */
static void put_lengths(const struct core_push *push, Wire__QueuePush *w)
{
	w->n_stored = push->n;
	w->stored = xcalloc(push->n, sizeof *w->stored);
	for (size_t i = 0; i < push->n; i++) {
		w->stored[i] = (uint32_t)push->messages[i].len; /* at most CORE_MESSAGE_MAX */
	}
}

static struct core_bytes *copy_parts(const struct core_push *push)
{
	struct core_bytes *parts = xmalloc(push->n * sizeof *parts + push_bytes(push));
	uint8_t *to = (uint8_t *)(parts + push->n);

	for (size_t i = 0; i < push->n; i++) {
		parts[i] = (struct core_bytes){to, push->messages[i].len};
		if (parts[i].len > 0) {
			memcpy(to, push->messages[i].data, parts[i].len);
			to += parts[i].len;
		}
	}
	return parts;
}

static void put_key(const struct core_push *push, Wire__PushKey *w)
{
	const XXH128_hash_t hash = XXH3_128bits_withSeed(push->once.data, push->once.len,
		XXH3_64bits_withSeed(push->name.bytes, push->name.len, push->account));

	w->account = push->account;
	w->low = hash.low64;
	w->high = hash.high64;
}

static uint64_t content_of(const struct core_push *push)
{
	uint64_t hash = 0;

	for (size_t i = 0; i < push->n; i++) {
		hash = XXH3_64bits_withSeed(push->messages[i].data, push->messages[i].len, hash);
	}
	return hash;
}

struct core_push_mark core_push_mark_now(struct core *c)
{
	const struct cache_mark now = caches_mark(node_of_core(c));

	return (struct core_push_mark){now.change, now.n_lost};
}

struct core_queue_op *core_queue_push(
	struct core *c, const struct core_push *push, core_queue_fn *done, void *arg)
{
	return core_queue_push_after(c, push, core_push_mark_now(c), done, arg);
}

struct core_queue_op *core_queue_push_after(struct core *c, const struct core_push *push,
	struct core_push_mark mark, core_queue_fn *done, void *arg)
{
	return queue_op_push(node_of_core(c), push, (struct cache_mark){mark.change, mark.n_lost},
		NULL, done, arg);
}

struct core_queue_op *queue_op_push(struct node *n, const struct core_push *push,
	struct cache_mark writes, Wire__QueueRestore *restore, core_queue_fn *done, void *arg)
{
	Wire__QueuePush w = WIRE__QUEUE_PUSH__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_PUSH, queue_push, &w);
	Wire__PushKey once = WIRE__PUSH_KEY__INIT;
	Wire__Author author;
	struct bearer_wire bearer;
	struct core_queue_op *op;
	bool stores;

	if (!push_fits(push)) {
		return refuse(n, ST_TOO_BIG, done, arg);
	}
	if (push->delay_ms != 0 || push->at_unix_ms != 0 || push->key.len != 0) {
		if (push->key.len > CORE_KEY_MAX || (push->key.len > 0 && push->n > 1)) {
			return refuse(n, ST_DENIED, done, arg);
		}
		command->format = WIRE_FORMAT_JOBS;
	}
	if (push->once.len > 0 && (push->n > 0 || restore != NULL)) {
		command->format = members_lacking(n, WIRE_FORMAT_KEYS_OF_QUEUES) == 0
					  ? WIRE_FORMAT_KEYS_OF_QUEUES
					  : WIRE_FORMAT_PUSH_KEYS;
		put_key(push, &once);
		once.content = restore == NULL ? content_of(push) : 0; /* the store may lose jobs */
		w.once = &once;
	}
	if (restore != NULL) {
		if (members_lacking(n, WIRE_FORMAT_RESTORED_JOBS) != 0) {
			return refuse(n, ST_TOO_OLD, done, arg);
		}
		command->format = WIRE_FORMAT_RESTORED_JOBS;
		w.restore = restore;
		author_stamp(n, command, &author);
	}
	stores = route(n, push->last, store_takes(n, push->n, push_bytes(push)), ST_OK) != TO_LOG;
	(stores ? put_lengths : put_messages)(push, &w);
	w.queue = push->queue;
	w.name = wire_name(push->name.bytes, push->name.len);
	w.uid = push->uid;
	w.gid = push->gid;
	w.mode = push->mode;
	w.quota = bearer_quota(n, push->bearer, quota_of_pushes(n));
	w.delay_ms = push->delay_ms;
	w.at_unix_ms = push->at_unix_ms;
	w.key = wire_name(push->key.data, push->key.len);
	bearer_stamp(n, push->bearer, command, &bearer);
	op = op_make(n, command, done, arg);
	free(w.messages);
	free(w.stored);
	op->disk_bytes = n->disk_quota.bytes;
	op->wait = push->wait;
	op->certain = push->certain;
	op->last = push->last;
	op->n = MAX(push->n, 1);
	op->writes = writes;
	op->parts = stores ? copy_parts(push) : NULL;
	if (push->n == 0 && push->wait && !n->stopping) {
		wait_for_room(n, op, push->queue);
		return op;
	}
	return op_begin(n, op);
}

static struct core_queue_op *create(
	struct node *n, const struct core_push *as, bool exclusive, core_queue_fn *done, void *arg)
{
	Wire__QueueCreate w = WIRE__QUEUE_CREATE__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_CREATE, queue_create, &w);
	struct bearer_wire bearer;

	w.name = wire_name(as->name.bytes, as->name.len);
	w.uid = as->uid;
	w.gid = as->gid;
	w.mode = as->mode;
	w.exclusive = exclusive;
	bearer_stamp(n, as->bearer, command, &bearer);
	return impatient(n, op_new(n, command, done, arg));
}

struct core_queue_op *core_queue_create(struct core *c, struct core_name name,
	const struct core_queue_attr *attr, bool exclusive, core_queue_fn *done, void *arg)
{
	const struct core_push as = {
		.name = name, .uid = attr->uid, .gid = attr->gid, .mode = attr->mode};

	return create(node_of_core(c), &as, exclusive, done, arg);
}

struct core_queue_op *core_queue_create_for(
	struct core *c, const struct core_push *push, core_queue_fn *done, void *arg)
{
	return create(node_of_core(c), push, false, done, arg);
}

void core_queue_count_dropped_line(struct core *c, uint64_t queue)
{
	Wire__QueuePush w = WIRE__QUEUE_PUSH__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_PUSH, queue_push, &w);

	command->format = WIRE_FORMAT_DROPPED_LINES;
	w.queue = queue;
	w.line_dropped = true;
	if (members_lacking(node_of_core(c), command->format) == 0) {
		(void)op_new(node_of_core(c), command, NULL, NULL); /* it frees itself */
	}
}

static struct core_queue_op *remove_queue(struct node *n, struct core_name name, uint64_t queue,
	bool despite_protect, core_queue_fn *done, void *arg)
{
	Wire__QueueRemove w = WIRE__QUEUE_REMOVE__INIT;

	w.name = wire_name(name.bytes, name.len);
	w.queue = queue;
	w.despite_protect = despite_protect;
	return impatient(n, act_new(n, WIRE_COMMAND(QUEUE_REMOVE, queue_remove, &w), done, arg));
}

struct core_queue_op *core_queue_remove(
	struct core *c, struct core_name name, uint64_t queue, core_queue_fn *done, void *arg)
{
	return remove_queue(node_of_core(c), name, queue, false, done, arg);
}

struct core_queue_op *core_queue_delete(
	struct core *c, struct core_name name, uint64_t queue, core_queue_fn *done, void *arg)
{
	return remove_queue(node_of_core(c), name, queue, true, done, arg);
}

struct core_queue_op *core_queue_rename(struct core *c, struct core_name name, uint64_t queue,
	struct core_name to, core_queue_fn *done, void *arg)
{
	Wire__QueueRename w = WIRE__QUEUE_RENAME__INIT;

	w.name = wire_name(name.bytes, name.len);
	w.queue = queue;
	w.to = wire_name(to.bytes, to.len);
	return impatient(node_of_core(c),
		op_new(node_of_core(c), WIRE_COMMAND(QUEUE_RENAME, queue_rename, &w), done, arg));
}

#define NEED_FORMAT(id, bit, name, type, member, range, otherwise, format, fields, help)           \
	needed = MAX(needed, (mask & (bit)) != 0 ? (format) : 0u);

/* The command format that a change of these settings needs. */
static uint32_t format_of(uint32_t mask)
{
	uint32_t needed = 0;

	QUEUE_SETTINGS(NEED_FORMAT)
	return needed;
}

struct core_queue_op *core_queue_set_attr(struct core *c, uint64_t queue,
	const struct core_queue_attr *attr, uint32_t mask, core_queue_fn *done, void *arg)
{
	Wire__QueueSetAttr w = WIRE__QUEUE_SET_ATTR__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_SET_ATTR, queue_set_attr, &w);

	command->format = format_of(mask);
	if ((mask & CORE_QUEUE_SET_RATE) != 0 && (attr->rate & RATE_DAILY) != 0) {
		command->format = MAX(command->format, WIRE_FORMAT_DAILY_RATE);
	}
	if (command->format > WIRE_FORMAT_OLDEST_PEER &&
		members_lacking(node_of_core(c), command->format) != 0) {
		return refuse(node_of_core(c), ST_TOO_OLD, done, arg);
	}
	w.queue = queue;
	w.mask = mask;
	w.uid = attr->uid;
	w.gid = attr->gid;
	w.mode = attr->mode;
	QUEUE_SETTINGS_COPY(&w, attr);
	return act_new(node_of_core(c), command, done, arg);
}

struct core_queue_op *core_queue_move(
	struct core *c, const struct core_move *move, core_queue_fn *done, void *arg)
{
	struct node *n = node_of_core(c);
	Wire__QueueMove w = WIRE__QUEUE_MOVE__INIT;
	Wire__Command *command = WIRE_COMMAND(QUEUE_MOVE, queue_move, &w);

	if (move->n > CORE_MOVE_MAX) {
		return refuse(n, ST_TOO_BIG, done, arg);
	}
	command->format = move->skip ? WIRE_FORMAT_REPAIR : WIRE_FORMAT_JOBS;
	if (move->requeue) {
		command->format = WIRE_FORMAT_REASONS;
		w.keep = true;
	}
	if (move->requeue && move->n > 0) {
		command->format = WIRE_FORMAT_RETRIES;
		w.retries = true;
	}
	w.queue = move->queue;
	w.skip = move->skip;
	w.requeue = move->requeue;
	w.ids = (uint64_t *)(uintptr_t)move->ids; /* only read */
	w.n_ids = move->n;
	w.up_to = move->skip ? 0 : move->up_to;
	return act_new(n, command, done, arg);
}
