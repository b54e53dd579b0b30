/*
 * requeue_test.c - dead letters and delayed messages return to their queue.
 */
#include "core/state/internal.h"

#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"

#define DELAY_MS 60000

/* Requeue the messages with these public ids or, if there are none, all dead letters. */
static void requeue(struct state_fixture *f, uint64_t *ids, size_t n)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueMove op = WIRE__QUEUE_MOVE__INIT;

	op.queue = serial_of(f, "q");
	op.requeue = op.keep = true;
	op.ids = ids;
	op.n_ids = n;
	op.up_to = UINT64_MAX;
	cmd.format = WIRE_FORMAT_RETRIES;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_MOVE;
	cmd.queue_move = &op;
	apply(f, &cmd);
}

/* Returns the public id. `key` may be empty. */
static uint64_t push_job(struct state_fixture *f, const char *text, const char *key)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	ProtobufCBinaryData message = bytes_of(text);

	op.name = bytes_of("q");
	op.messages = &message;
	op.n_messages = 1;
	op.key = bytes_of(key);
	cmd.format = WIRE_FORMAT_RETRIES;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
	assert_int_equal(f->status, ST_OK);
	return f->token;
}

enum place {
	TO_DEAD,
	TO_DELAYED,
	IN_PLACE, /* with a delay */
};

/* A delivery of the message fails. Returns `id`. */
static uint64_t fail_to(struct state_fixture *f, uint64_t id, uint32_t attempt, enum place place)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueFail op = WIRE__QUEUE_FAIL__INIT;

	op.queue = serial_of(f, "q");
	op.ids = &id;
	op.attempts = &attempt;
	op.n_ids = op.n_attempts = 1;
	op.dead = place == TO_DEAD;
	op.spare = place == TO_DELAYED;
	op.delay_ms = place != TO_DEAD ? DELAY_MS : 0;
	cmd.format = WIRE_FORMAT_RETRIES;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_FAIL;
	cmd.queue_fail = &op;
	apply(f, &cmd);
	return id;
}

/* The owner reports the end of the delay that has followed this attempt. */
static void delay_is_over(struct state_fixture *f, uint64_t id, uint32_t attempt)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueAck op = WIRE__QUEUE_ACK__INIT;

	op.queue = serial_of(f, "q");
	op.due = &id;
	op.due_attempts = &attempt;
	op.n_due = op.n_due_attempts = 1;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	cmd.queue_ack = &op;
	apply(f, &cmd);
}

static void limit_depth(struct state_fixture *f, uint64_t depth)
{
	set_attr(f, "q", &(struct core_queue_attr){.max_depth = depth}, CORE_QUEUE_SET_MAX_DEPTH);
}

static void only_dead_letters_begin_again_without_failures(void **state)
{
	struct state_fixture *f = *state;
	uint64_t ids[2];

	ids[0] = fail_to(f, push_job(f, "dead", ""), 1, TO_DEAD);
	ids[1] = fail_to(f, push_job(f, "delayed", ""), 1, TO_DELAYED);
	(void)push_job(f, "ready", "");
	requeue(f, ids, 2);
	assert_int_equal(f->token, 2);
	assert_queue(f, "q", "ready dead delayed/1");
}

static void delayed_messages_count_for_the_depth(void **state)
{
	struct state_fixture *f = *state;
	uint64_t dead = fail_to(f, push_job(f, "dead", ""), 1, TO_DEAD);
	uint64_t delayed = fail_to(f, push_job(f, "delayed", ""), 1, TO_DELAYED);

	limit_depth(f, 1);
	requeue(f, &dead, 1);
	assert_status(f, ST_FULL);
	requeue(f, NULL, 0);
	assert_status(f, ST_FULL);
	requeue(f, &delayed, 1); /* it has its room already */
	assert_status(f, ST_OK);
	assert_queue(f, "q", "delayed/1");
}

/* ST_FULL would tell the caller that nothing has changed. */
static void a_requeue_that_fills_the_queue_reports_its_count(void **state)
{
	struct state_fixture *f = *state;
	uint64_t ids[3];

	ids[0] = fail_to(f, push_job(f, "a", ""), 1, TO_DEAD);
	ids[1] = fail_to(f, push_job(f, "b", ""), 1, TO_DEAD);
	ids[2] = fail_to(f, push_job(f, "c", ""), 1, TO_DEAD);
	for (uint64_t depth = 1; depth <= 2; depth++) {
		limit_depth(f, depth);
		requeue(f, ids, depth == 1 ? ARRAY_SIZE(ids) : 0);
		assert_status(f, ST_OK);
		assert_int_equal(f->token, 1);
	}
	assert_queue(f, "q", "a b");
}

static void a_requeue_of_all_passes_a_kept_dead_letter_once(void **state)
{
	struct state_fixture *f = *state;

	(void)fail_to(f, push_job(f, "old", "key"), 1, TO_DEAD);
	(void)fail_to(f, push_job(f, "other", ""), 1, TO_DEAD);
	(void)push_job(f, "new", "key");
	requeue(f, NULL, 0);
	assert_int_equal(f->token, 2 + CORE_MOVE_KEPT);
	assert_queue(f, "q", "new other");
	assert_int_equal(queue_named(f, "q@dead")->messages.depth, 1);
}

/* An owner may report the end of a delay twice. */
static void the_end_of_an_earlier_delay_does_not_end_the_next(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t id = fail_to(f, push_job(f, "m", ""), 1, IN_PLACE);

	delay_is_over(f, id, 1);
	(void)fail_to(f, id, 2, IN_PLACE);
	delay_is_over(f, id, 1);
	assert_non_null(queue_retry(queue_named(f, "q"), id));
	delay_is_over(f, id, 2);
	assert_null(queue_retry(queue_named(f, "q"), id));
}

static void finish_snapshot(struct state_snapshot *snap, struct wire_buf *out)
{
	assert_false(state_snapshot_next(snap, SIZE_MAX, out));
	state_snapshot_free(snap);
}

static void a_snapshot_for_clients_does_not_count_a_delay_that_ends_meanwhile(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t id = fail_to(f, push_job(f, "m", ""), 1, IN_PLACE);
	struct wire_buf before = {0}, meanwhile = {0};
	struct state_snapshot *snap;

	finish_snapshot(state_snapshot_begin_thin(f->state), &before);
	snap = state_snapshot_begin_thin(f->state);
	delay_is_over(f, id, 1);
	finish_snapshot(snap, &meanwhile);
	assert_int_equal(meanwhile.len, before.len);
	assert_memory_equal(meanwhile.data, before.data, before.len);
	wire_buf_fini(&before);
	wire_buf_fini(&meanwhile);
}

static void a_requeue_of_too_many_ids_moves_none(void **state)
{
	struct state_fixture *f = *state;
	uint64_t ids[CORE_MOVE_MAX + 1] = {fail_to(f, push_job(f, "dead", ""), 1, TO_DEAD)};

	requeue(f, ids, CORE_MOVE_MAX + 1);
	assert_status(f, ST_TOO_BIG);
	assert_queue(f, "q", "");
	requeue(f, ids, CORE_MOVE_MAX);
	assert_queue(f, "q", "dead");
}

/* Only callers of older releases leave out `keep`. */
static void without_keep_a_dead_letter_whose_key_is_taken_is_dropped(void **state)
{
	struct state_fixture *f = *state;
	uint64_t id = fail_to(f, push_job(f, "dead", "key"), 1, TO_DEAD);

	(void)push_job(f, "twin", "key");
	assert_ok(SUBMIT(f, QUEUE_MOVE, QueueMove, queue_move, serial_of(f, "q"), .requeue = true,
		.n_ids = 1, .ids = &id));
	assert_int_equal(f->token, 1 + CORE_MOVE_DROPPED);
	assert_queue(f, "q", "twin");
	assert_queue(f, "q@dead", "");
	assert_int_equal(queue_fate_of(queue_named(f, "q"), id), QUEUE_FATE_REMOVED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(only_dead_letters_begin_again_without_failures),
		unit_test_with_state(delayed_messages_count_for_the_depth),
		unit_test_with_state(a_requeue_that_fills_the_queue_reports_its_count),
		unit_test_with_state(a_requeue_of_all_passes_a_kept_dead_letter_once),
		unit_test_with_state(the_end_of_an_earlier_delay_does_not_end_the_next),
		unit_test_with_state(
			a_snapshot_for_clients_does_not_count_a_delay_that_ends_meanwhile),
		unit_test_with_state(a_requeue_of_too_many_ids_moves_none),
		unit_test_with_state(without_keep_a_dead_letter_whose_key_is_taken_is_dropped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
