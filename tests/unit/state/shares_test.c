/*
 * shares_test.c - a token gets half of what others leave of each table, and its count survives a
 * snapshot.
 */
#include "tests/unit/state/queue_state_fixture.h"
#include "tests/unit/state/snapshot_state_fixture.h"

#include "core/reports/turns.h"
#include "core/state/access.h"

#define TABLE 256u /* tokens together get 64, and the first one 32 */

#define OP(Type, field, ...)                                                                       \
	(&(Wire__##Type){                                                                          \
		.base = PROTOBUF_C_MESSAGE_INIT(&wire__##field##__descriptor), __VA_ARGS__})
#define COMMAND(KIND, Type, field, ...) WIRE_COMMAND(KIND, field, OP(Type, field, __VA_ARGS__))

struct sender {
	const char *http; /* the name of an HTTP token; */
	uint64_t client;  /* or the id of a client token; or neither */
	uint64_t quota;
	uint32_t format; /* 0: WIRE_FORMAT_SHARES */
};

static const struct sender a = {"a"}, b = {"b"}, root = {0};

static enum status send(struct state_fixture *f, struct sender by, Wire__Command *cmd)
{
	const Wire__Command head = command_of(f, 1);

	cmd->format = by.format != 0 ? by.format : WIRE_FORMAT_SHARES;
	cmd->session = head.session;
	cmd->incarnation = head.incarnation;
	cmd->seq = head.seq;
	cmd->seen = head.seen;
	cmd->unix_ms = head.unix_ms;
	cmd->limited_by = by.client;
	cmd->bearer = OP(Bearer, bearer, (char *)(uintptr_t)by.http,
		OP(Rights, rights, .quota = by.quota), true);
	cmd->bearer = by.http != NULL ? cmd->bearer : NULL;
	apply(f, cmd);
	cmd->bearer = NULL;
	return f->status;
}

/* Each call has a new one. */
static ProtobufCBinaryData new_name(const struct state_fixture *f)
{
	static char name[32];

	(void)snprintf(name, sizeof name, "n%llu", (unsigned long long)f->index);
	return bytes_of(name);
}

typedef enum status make_fn(struct state_fixture *f, struct sender by);

static enum status empty_queue(struct state_fixture *f, struct sender by)
{
	return send(f, by, COMMAND(QUEUE_CREATE, QueueCreate, queue_create, new_name(f)));
}

static enum status pushed_queue(struct state_fixture *f, struct sender by)
{
	ProtobufCBinaryData m = bytes_of("m");

	return send(f, by, COMMAND(QUEUE_PUSH, QueuePush, queue_push, 0, new_name(f), 1, &m));
}

static enum status value(struct state_fixture *f, struct sender by)
{
	return send(f, by,
		COMMAND(VALUE_CREATE, ValueCreate, value_create, CORE_CACHE_ROOT, new_name(f)));
}

static enum status ask(struct state_fixture *f, struct sender by, ProtobufCBinaryData name)
{
	const enum status st = send(f, by,
		COMMAND(LOCK_ACQUIRE, LockAcquire, lock_acquire, name, .owner = f->index + 100,
			.wait = true));

	return st == ST_WAITING ? ST_OK : st;
}

static enum status lock(struct state_fixture *f, struct sender by)
{
	return ask(f, by, new_name(f));
}

static enum status waiter(struct state_fixture *f, struct sender by)
{
	return ask(f, by, bytes_of("held"));
}

static enum status permanent_lock(struct state_fixture *f, struct sender by)
{
	return send(f, by,
		COMMAND(LOCK_SET_ATTR, LockSetAttr, lock_set_attr, new_name(f), .set_mode = true,
			.file = OP(LockFile, lock_file, .mode = 0600)));
}

static enum status lock_value(struct state_fixture *f, struct sender by)
{
	static uint8_t bytes[1024];
	const ProtobufCBinaryData name = new_name(f);
	const uint64_t owner = f->index + 100;

	assert_int_equal(ask(f, by, name), ST_OK);
	return send(f, by,
		COMMAND(LOCK_SET_VALUE, LockSetValue, lock_set_value, name, owner,
			.value = {sizeof bytes, bytes}));
}

static size_t fill(struct state_fixture *f, struct sender by, make_fn *make)
{
	size_t n = 0;

	while (make(f, by) == ST_OK) {
		n++;
	}
	assert_status(f, ST_NO_SPACE);
	return n;
}

static struct state_fixture *small_fixture(void)
{
	struct state_limits limits;
	struct state_fixture *f;

	state_limits_default(&limits);
	limits.locks_max = limits.queues_max = limits.values_max = TABLE;
	f = fixture_new(&limits, 2);
	acquire(f, bob, "held", EX);
	return f;
}

static void assert_survives_a_snapshot(struct state_fixture *f)
{
	struct wire_buf bytes = {0};
	struct state *copy;

	take(f->state, &bytes);
	assert_int_equal(restore(bytes.data, bytes.len, &copy), 0);
	state_check(copy);
	assert_int_equal(state_digest(copy), state_digest(f->state));
	state_free(copy);
	wire_buf_fini(&bytes);
}

static size_t n_shares(const struct state_fixture *f)
{
	const struct share *of = state_share_after(f->state, NULL);
	size_t n = 0;

	while ((of = state_share_after(f->state, of)) != NULL) {
		n++;
	}
	return n;
}

static void each_token_gets_half_of_what_the_others_leave(void **state)
{
	static const struct {
		make_fn *make;
		size_t first;
	} kinds[] = {{empty_queue, 32}, {pushed_queue, 32}, {value, 32}, {waiter, 32},
		{permanent_lock, 32}, {lock, 16}, {lock_value, 2}};

	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct state_fixture *f = small_fixture();

		assert_int_equal(fill(f, a, kinds[i].make), kinds[i].first);
		assert_int_equal(fill(f, b, kinds[i].make), kinds[i].first / 2);
		assert_int_equal(kinds[i].make(f, root), ST_OK);
		assert_survives_a_snapshot(f);
		fixture_free(f);
	}
}

static void a_quota_limits_queues_and_values_of_locks(void **state)
{
	assert_int_equal(fill(*state, (struct sender){"a", .quota = 5 << 10}, empty_queue), 5);
	assert_int_equal(fill(*state, (struct sender){"a", .quota = 5 << 10}, lock_value), 5);
	assert_int_equal(fill(*state, (struct sender){"b", .quota = 3 << 10}, empty_queue), 3);
}

static void a_token_at_its_share_uses_what_it_has_and_gets_back_what_goes(void **state)
{
	struct state_fixture *f = small_fixture();
	ProtobufCBinaryData q = bytes_of("q");

	assert_int_equal(send(f, a, COMMAND(QUEUE_CREATE, QueueCreate, queue_create, q)), ST_OK);
	set_attr(f, "q", &(struct core_queue_attr){.max_deliveries = 1},
		CORE_QUEUE_SET_MAX_DELIVERIES);
	fails(f, "q", push_one(f, "q", "m"), 1);
	assert_int_equal(fill(f, a, empty_queue), 30); /* q@dead counts, too */
	assert_int_equal(send(f, a, COMMAND(QUEUE_CREATE, QueueCreate, queue_create, q)), ST_OK);
	assert_int_equal(
		send(f, a, COMMAND(QUEUE_PUSH, QueuePush, queue_push, 0, q, 1, &q)), ST_OK);
	remove_queue(f, "q");
	assert_int_equal(fill(f, a, empty_queue), 2);
	assert_int_equal(fill(f, b, lock_value), 2);
	assert_int_equal(n_shares(f), 2);
	end_session(f, 1, true);
	assert_int_equal(n_shares(f), 1);
	fixture_free(f);
}

static void add_client_token(struct state_fixture *f, uint64_t id, const char *name)
{
	struct core_token token = {.id = id};
	struct rights_wire rights;
	Wire__ClientToken w;

	(void)snprintf(token.name, sizeof token.name, "%s", name);
	assert_null(rights_add(&token.rights, "write:queues/n"));
	token_to_wire(&token, &w, &rights);
	assert_int_equal(send(f, (struct sender){.format = WIRE_FORMAT_RIGHTS},
				 WIRE_COMMAND(TOKEN_ADD, token_add, &w)),
		ST_OK);
}

static void tokens_of_one_name_have_one_share_and_a_client_cannot_name_another(void **state)
{
	struct state_fixture *f = small_fixture();

	add_client_token(f, 7, "a");
	assert_int_equal(empty_queue(f, a), ST_OK);
	assert_int_equal(fill(f, (struct sender){"b", .client = 7}, empty_queue), 31);
	assert_int_equal(fill(f, b, empty_queue), 16);
	fixture_free(f);
}

/* As release 0.3.0 decides: clients with rules together get a quarter of the queues. */
static void commands_of_an_older_format_count_for_nobody(void **state)
{
	const struct sender old = {.client = 7, .format = WIRE_FORMAT_RIGHTS};
	struct state_fixture *f = small_fixture();

	add_client_token(f, 7, "a");
	assert_int_equal(fill(f, old, empty_queue), TABLE / 4);
	assert_int_equal(n_shares(f), 0);
	assert_int_equal(state_format(f->state), WIRE_FORMAT_RIGHTS);
	assert_int_equal(fill(f, (struct sender){.client = 7}, empty_queue), 32);
	fixture_free(f);
}

/* turns_filter_fn */
static bool has_messages(const void *arg, const void *queue)
{
	return ((const struct queue *)queue)->messages.depth > 0;
}

static void the_queues_of_one_token_do_not_keep_others_from_being_examined(void **state)
{
	struct state_fixture *f = *state;
	CLEANUP(turns_fini) struct turns found = {0};

	for (size_t i = 0; i < 20; i++) {
		assert_int_equal(empty_queue(f, a), ST_OK);
	}
	assert_int_equal(pushed_queue(f, b), ST_OK);
	assert_int_equal(pushed_queue(f, root), ST_OK);
	turns_add_queues(&found, f->state, 10, has_messages, NULL);
	assert_int_equal(found.n, 2);
	assert_true(found.cut);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_token_gets_half_of_what_the_others_leave),
		unit_test_with_state(a_quota_limits_queues_and_values_of_locks),
		cmocka_unit_test(a_token_at_its_share_uses_what_it_has_and_gets_back_what_goes),
		cmocka_unit_test(
			tokens_of_one_name_have_one_share_and_a_client_cannot_name_another),
		cmocka_unit_test(commands_of_an_older_format_count_for_nobody),
		unit_test_with_state(
			the_queues_of_one_token_do_not_keep_others_from_being_examined),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
