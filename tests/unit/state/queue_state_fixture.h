/*
 * queue_state_fixture.h - commands on queues, and queues as text, for the tests of core/state.
 */
#ifndef TESTS_QUEUE_STATE_FIXTURE_H
#define TESTS_QUEUE_STATE_FIXTURE_H

#include "tests/unit/state/state_fixture.h"

#define NODE 1 /* the node whose session sends the commands */

static inline const struct queue *queue_named(struct state_fixture *f, const char *name)
{
	return state_queue(f->state, name, strlen(name));
}

static inline uint64_t serial_of(struct state_fixture *f, const char *name)
{
	const struct queue *q = queue_named(f, name);

	return q != NULL ? q->serial : 0;
}

static inline void push_bytes(
	struct state_fixture *f, const char *name, ProtobufCBinaryData *messages, size_t n)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;

	op.name = bytes_of(name);
	op.messages = messages;
	op.n_messages = n;
	op.uid = 7;
	op.gid = 8;
	op.mode = 0640;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
}

/* Push each word as a message: "a b c" are three. NULL pushes no message. */
static inline void push(struct state_fixture *f, const char *name, const char *words)
{
	ProtobufCBinaryData messages[64];
	char copy[512] = "";
	char *save = NULL;
	size_t n = 0;

	(void)snprintf(copy, sizeof copy, "%s", words != NULL ? words : "");
	for (char *w = strtok_r(copy, " ", &save); w != NULL; w = strtok_r(NULL, " ", &save)) {
		assert_true(n < ARRAY_SIZE(messages));
		messages[n++] = bytes_of(w);
	}
	push_bytes(f, name, messages, n);
}

static inline uint64_t push_one(struct state_fixture *f, const char *name, const char *text)
{
	push(f, name, text);
	assert_int_equal(f->status, ST_OK);
	return f->token;
}

static inline void create(struct state_fixture *f, const char *name, bool exclusive)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueCreate op = WIRE__QUEUE_CREATE__INIT;

	op.name = bytes_of(name);
	op.uid = 7;
	op.gid = 8;
	op.mode = 0600;
	op.exclusive = exclusive;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_CREATE;
	cmd.queue_create = &op;
	apply(f, &cmd);
}

static inline void remove_queue(struct state_fixture *f, const char *name)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueRemove op = WIRE__QUEUE_REMOVE__INIT;

	op.name = bytes_of(name);
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_REMOVE;
	cmd.queue_remove = &op;
	apply(f, &cmd);
}

static inline void rename_queue(struct state_fixture *f, const char *name, const char *to)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueRename op = WIRE__QUEUE_RENAME__INIT;

	op.name = bytes_of(name);
	op.to = bytes_of(to);
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_RENAME;
	cmd.queue_rename = &op;
	apply(f, &cmd);
}

static inline void set_attr(
	struct state_fixture *f, const char *name, const struct core_queue_attr *a, uint32_t mask)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueSetAttr op = WIRE__QUEUE_SET_ATTR__INIT;

	op.queue = serial_of(f, name);
	op.mask = mask;
	op.max_deliveries = a->max_deliveries;
	op.timeout_ms = a->timeout_ms;
	op.max_depth = a->max_depth;
	op.forgets = a->forgets;
	op.keep_results_ms = a->keep_results_ms;
	op.protect = a->protect;
	op.uid = a->uid;
	op.gid = a->gid;
	op.mode = a->mode;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_SET_ATTR;
	cmd.queue_set_attr = &op;
	apply(f, &cmd);
}

static inline void ack(struct state_fixture *f, const char *name, uint64_t id)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueAck op = WIRE__QUEUE_ACK__INIT;

	op.queue = serial_of(f, name);
	op.ids = &id;
	op.n_ids = 1;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	cmd.queue_ack = &op;
	apply(f, &cmd);
}

/* `epoch` is the one of the owner that reports the failure; 0: the consumer's node reports it. */
static inline void fails_in(
	struct state_fixture *f, const char *name, uint64_t id, uint32_t attempt, uint64_t epoch)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueFail op = WIRE__QUEUE_FAIL__INIT;

	op.queue = serial_of(f, name);
	op.ids = &id;
	op.n_ids = 1;
	op.attempts = &attempt;
	op.n_attempts = 1;
	op.epoch = epoch;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_FAIL;
	cmd.queue_fail = &op;
	apply(f, &cmd);
}

static inline void fails(struct state_fixture *f, const char *name, uint64_t id, uint32_t attempt)
{
	fails_in(f, name, id, attempt, 0);
}

/* Return the messages in order, with their numbers of failed deliveries: "a b/2 c"; "-" if there is
 * no such queue. */
static inline const char *contents(struct state_fixture *f, const char *name)
{
	static char text[512];
	const struct queue *q = queue_named(f, name);
	struct message m = {0};
	size_t used = 0;

	text[0] = '\0';
	if (q == NULL) {
		return "-";
	}
	while (queue_message_from(q, m.id + 1, &m)) {
		used += (size_t)snprintf(text + used, sizeof text - used, "%s%.*s",
			used > 0 ? " " : "", (int)m.len, (const char *)m.data);
		if (m.deliveries > 0) {
			used += (size_t)snprintf(
				text + used, sizeof text - used, "/%u", m.deliveries);
		}
	}
	return text;
}

#define assert_queue(f, name, expected) assert_string_equal(contents((f), (name)), (expected))

#endif
