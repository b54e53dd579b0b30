/*
 * own_quota_test.c - a quota counts the bytes under the names that its token may write.
 */
#include "tests/unit/state/history_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

#include "core/state/access.h"

#define JOB (3 + QUEUE_MESSAGE_OVERHEAD)
#define RULES(...) rights_of((const char *const[]){__VA_ARGS__, NULL})

static struct rights *rights_of(const char *const *rules)
{
	static struct rights r;

	r = (struct rights){.quota = 2 * JOB};
	for (; *rules != NULL; rules++) {
		assert_null(rights_add(&r, *rules));
	}
	return &r;
}

/* A node that has started from a snapshot must count the same. */
static uint64_t used(const struct state_fixture *f, const struct rights *r)
{
	CLEANUP(wire_buf_fini) struct wire_buf bytes = {0};
	const uint64_t count = access_used(f->state, r, WIRE_FORMAT_QUOTAS);
	struct state *copy;

	take(f->state, &bytes);
	assert_int_equal(restore(bytes.data, bytes.len, &copy), 0);
	state_check(copy);
	assert_int_equal(access_used(copy, r, WIRE_FORMAT_QUOTAS), count);
	state_free(copy);
	return count;
}

/* `r` NULL: without a token. */
static enum status push_with(
	struct state_fixture *f, const struct rights *r, uint32_t format, const char *queue)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__QueuePush w = WIRE__QUEUE_PUSH__INIT;
	Wire__Bearer bearer = WIRE__BEARER__INIT;
	ProtobufCBinaryData job = bytes_of("job");
	struct rights_wire rights;
	char name[] = "team";

	w.name = bytes_of(queue);
	w.messages = &job;
	w.n_messages = 1;
	bearer.name = name;
	bearer.limits = r != NULL ? rights_to_wire(r, &rights) : NULL;
	bearer.has_rules = true;
	cmd.format = format;
	cmd.bearer = r != NULL ? &bearer : NULL;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &w;
	apply(f, &cmd);
	return f->status;
}

static void push(struct state_fixture *f, const char *queue)
{
	assert_int_equal(push_with(f, NULL, WIRE_FORMAT, queue), ST_OK);
}

static void remove_queue(struct state_fixture *f, const char *queue)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__QueueRemove w = WIRE__QUEUE_REMOVE__INIT;

	w.name = bytes_of(queue);
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_REMOVE;
	cmd.queue_remove = &w;
	apply(f, &cmd);
}

static void queues_count_under_rules_that_add_to_them(void **state)
{
	struct state_fixture *f = *state;

	push(f, "a-1");
	push(f, "a-2");
	push(f, "a");
	push(f, "b-1");
	assert_int_equal(used(f, RULES("push:queues/a-")), 2 * JOB);
	assert_int_equal(used(f, RULES("write:queues/a-", "push:queues/b-")), 3 * JOB);
	assert_int_equal(
		used(f, RULES("push:queues/a-1", "push:queues/a", "write:queues/a")), 3 * JOB);
	assert_int_equal(used(f, RULES("take:queues/a-", "read:queues/b-", "write:locks/")), 0);
	assert_int_equal(
		access_used_by_worker(f->state, RULES("take:queues/a-"), WIRE_FORMAT_QUOTAS),
		2 * JOB);
	assert_int_equal(used(f, &(struct rights){.quota = 1}), state_store_bytes(f->state));
	remove_queue(f, "a-1");
	assert_int_equal(used(f, RULES("push:queues/a-")), JOB);
}

static void values_count_where_they_are_now(void **state)
{
	struct state_fixture *f = *state;

	make_dir(f, "a");
	make_dir(f, "a/sub");
	make_dir(f, "b");
	create(f, "a/sub/v");
	create(f, "ab");
	write_at(f, "a/sub/v", "12345");
	assert_int_equal(used(f, RULES("write:cache/a/")), 2 * VALUE_OVERHEAD + 5);
	assert_int_equal(used(f, RULES("write:cache/a")), 4 * VALUE_OVERHEAD + 5);
	assert_int_equal(used(f, RULES("write:cache/a/sub/v")), VALUE_OVERHEAD + 5);
	assert_int_equal(used(f, RULES("write:cache/ab/", "write:cache/none/x")), 0);
	rename_at(f, "a/sub", "b/sub", false);
	assert_int_equal(used(f, RULES("write:cache/a/")), 0);
	assert_int_equal(used(f, RULES("write:cache/b/")), 2 * VALUE_OVERHEAD + 5);
	link_at(f, "b/sub/v", "a/link");
	assert_int_equal(used(f, RULES("write:cache/a/")), VALUE_OVERHEAD);
	remove_at(f, "b/sub/v", false, false);
	assert_int_equal(used(f, RULES("write:cache/a/")), VALUE_OVERHEAD + 5);
	exchange_at(f, "a", "b");
	assert_int_equal(used(f, RULES("write:cache/b/")), VALUE_OVERHEAD + 5);
}

/* Entries that 0.4.0 has applied must have the same result here. */
static void the_format_of_the_command_decides_what_counts(void **state)
{
	struct state_fixture *f = *state;
	const struct rights *r = RULES("push:queues/b-");

	for (int i = 0; i < 10; i++) {
		push(f, "a-jobs");
	}
	assert_int_equal(push_with(f, r, WIRE_FORMAT_SHARES, "b-jobs"), ST_NO_SPACE);
	assert_int_equal(push_with(f, r, WIRE_FORMAT_QUOTAS, "b-jobs"), ST_OK);
	assert_int_equal(push_with(f, r, WIRE_FORMAT_QUOTAS, "b-jobs"), ST_OK);
	assert_int_equal(push_with(f, r, WIRE_FORMAT_QUOTAS, "b-jobs"), ST_NO_SPACE);
}

#define MIB (UINT64_C(1) << 20)

static enum status keep_as(struct state_fixture *f, const struct rights *r, uint32_t format,
	const char *dir, uint64_t max_bytes)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__HistorySet w = WIRE__HISTORY_SET__INIT;
	Wire__Bearer bearer = WIRE__BEARER__INIT;
	struct rights_wire rights;
	char name[] = "team";

	w.dir = bytes_of(dir);
	w.privileged = true;
	w.keep_ms = 1000;
	w.max_bytes = max_bytes;
	bearer.name = name;
	bearer.limits = rights_to_wire(r, &rights);
	bearer.has_rules = true;
	cmd.format = format;
	cmd.bearer = &bearer;
	cmd.op_case = WIRE__COMMAND__OP_HISTORY_SET;
	cmd.history_set = &w;
	apply(f, &cmd);
	return f->status;
}

/* Checks V36. */
static void the_limits_of_a_tokens_histories_together_stay_within_its_quota(void **state)
{
	static const char *const dirs[] = {"a1", "a2", "a3", "b"};
	const uint32_t format = WIRE_FORMAT_HISTORY_QUOTAS;
	struct rights *r = RULES("write:cache/a");
	struct state_fixture *f = *state;

	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
		make_dir(f, dirs[i]);
	}
	KEEP(f, "b", .keep_ms = 1000);
	r->quota = 10 * MIB;
	assert_int_equal(keep_as(f, r, format, "a1", 10 * MIB + 1), ST_NO_SPACE);
	assert_int_equal(keep_as(f, r, format, "a1", 4 * MIB), ST_OK);
	assert_int_equal(keep_as(f, r, format, "a2", 0), ST_OK);
	assert_int_equal(history_at(f, "a2")->setting.max_bytes, 6 * MIB);
	assert_int_equal(keep_as(f, r, format, "a3", 0), ST_NO_SPACE);
	assert_int_equal(keep_as(f, r, format, "a1", 4 * MIB + 1), ST_NO_SPACE);

	/* An entry of an older log leads to the same state as it did. */
	assert_int_equal(keep_as(f, r, WIRE_FORMAT_HISTORY, "a3", 0), ST_OK);
	assert_int_equal(history_at(f, "a3")->setting.max_bytes, HISTORY_BYTES_DEFAULT);
	assert_int_equal(keep_as(f, r, format, "a3", 0), ST_OK); /* it reserves no more */
	assert_int_equal(keep_as(f, r, format, "a3", 20 * MIB), ST_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(
			the_limits_of_a_tokens_histories_together_stay_within_its_quota),
		unit_test_with_state(queues_count_under_rules_that_add_to_them),
		unit_test_with_state(values_count_where_they_are_now),
		unit_test_with_state(the_format_of_the_command_decides_what_counts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
