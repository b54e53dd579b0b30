/*
 * push_keys_test.c - the log takes a push with a key once.
 */
#include "core/state/internal.h"

#include "core/state/queues/push_keys.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

#define ANN 1
#define BOB 2

static enum status push_keyed(
	struct state_fixture *f, uint64_t account, uint64_t key, const char *text)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	Wire__PushKey once = WIRE__PUSH_KEY__INIT;
	ProtobufCBinaryData message = bytes_of(text);

	once.account = once.high = account;
	once.low = key;
	once.content = (uint64_t)text[0];
	op.name = bytes_of("q");
	op.messages = &message;
	op.n_messages = 1;
	op.once = &once;
	cmd.format = WIRE_FORMAT_PUSH_KEYS;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
	return f->status;
}

static void a_key_outlasts_its_message_for_an_hour(void **state)
{
	struct state_fixture *f = *state;
	uint64_t id;

	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_OK);
	id = f->token;
	ack(f, "q", id);
	f->unix_ms += PUSH_KEY_MS - 10;
	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_EXISTS);
	assert_int_equal(f->token, id);
	assert_int_equal(push_keyed(f, ANN, 1, "other"), ST_BUSY);
	assert_queue(f, "q", "");
	f->unix_ms += 10;
	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_OK);
}

static void a_refused_push_leaves_its_key_free(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "first");

	set_attr(f, "q", &(struct core_queue_attr){.max_depth = 1}, CORE_QUEUE_SET_MAX_DEPTH);
	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_FULL);
	ack(f, "q", first);
	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_OK);
	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_EXISTS); /* although the queue is full */
}

static void a_full_table_costs_the_busiest_account_its_oldest_key(void **state)
{
	struct state_fixture *f = *state;

	f->state->limits.push_keys_max = 4;
	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_OK);
	for (uint64_t key = 1; key <= 10; key++) {
		assert_int_equal(push_keyed(f, BOB, key, "b"), ST_OK);
	}
	assert_int_equal(HASH_COUNT(f->state->push_keys), 4);
	assert_int_equal(push_keyed(f, ANN, 1, "a"), ST_EXISTS);
	assert_int_equal(push_keyed(f, BOB, 8, "b"), ST_EXISTS);
	assert_int_equal(push_keyed(f, BOB, 7, "b"), ST_OK);
}

static void a_snapshot_has_the_keys(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf bytes = {0};
	struct state *restored = NULL;

	for (uint64_t key = 0; key < 1030; key++) { /* more than one record has */
		assert_int_equal(push_keyed(f, key % 3, key, "a"), ST_OK);
	}
	take(f->state, &bytes);
	assert_int_equal(restore(bytes.data, bytes.len, &restored), 0);
	assert_int_equal(HASH_COUNT(restored->push_keys), 1030);
	assert_int_equal(state_digest(restored), state_digest(f->state));
	state_free(restored);
	wire_buf_fini(&bytes);
}

static enum status push_to_queue(struct state_fixture *f)
{
	ProtobufCBinaryData message = bytes_of("a");

	return SUBMIT(f, QUEUE_PUSH, QueuePush, queue_push, .name = bytes_of("q"), .n_messages = 1,
		.messages = &message, .once = MESSAGE(PushKey, push_key, .low = 1));
}

static void a_key_of_a_removed_queue_is_taken_once_more(void **state)
{
	struct state_fixture *f = *state;

	assert_ok(push_to_queue(f));
	remove_queue(f, "q");
	assert_ok(push_to_queue(f));
	assert_int_equal(push_to_queue(f), ST_EXISTS);
	assert_queue(f, "q", "a");
	assert_int_equal(HASH_COUNT(f->state->push_keys), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_key_outlasts_its_message_for_an_hour, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_refused_push_leaves_its_key_free, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_full_table_costs_the_busiest_account_its_oldest_key, setup, teardown),
		cmocka_unit_test_setup_teardown(a_snapshot_has_the_keys, setup, teardown),
		unit_test_with_state(a_key_of_a_removed_queue_is_taken_once_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
