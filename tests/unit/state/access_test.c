/*
 * access_test.c - the exact right that a command needs: each weaker rule is refused.
 */
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"

#include "core/state/access.h"

/* The token has this rule, and may do anything with the queue or lock "own". */
static bool allows(struct state_fixture *f, const char *rule, const Wire__Command *cmd)
{
	struct rights r = {0};
	struct access lacks;

	assert_null(rights_add(&r, "write:queues/own"));
	assert_null(rights_add(&r, "write:locks/own"));
	return rights_add(&r, rule) == NULL && access_command(f->state, &r, cmd, &lacks) == ST_OK;
}

/* Returns the verbs with which a rule for `prefix` allows the command. */
static const char *verbs_for(struct state_fixture *f, const char *prefix, const Wire__Command *cmd)
{
	static const char *const verbs[] = {"read", "push", "take", "share", "lock", "write"};
	static char text[64];
	size_t used = 0;

	text[0] = '\0';
	for (size_t i = 0; i < ARRAY_SIZE(verbs); i++) {
		char rule[64];

		(void)snprintf(rule, sizeof rule, "%s:%s", verbs[i], prefix);
		if (allows(f, rule, cmd)) {
			used += (size_t)snprintf(text + used, sizeof text - used, "%s%s",
				used > 0 ? " " : "", verbs[i]);
		}
	}
	return text;
}

#define assert_verbs(verbs, prefix, ...)                                                           \
	assert_string_equal(verbs_for(*state, (prefix), COMMAND(__VA_ARGS__)), (verbs))

static void commands_on_queues_need_their_verbs(void **state)
{
	ProtobufCBinaryData q = bytes_of("q"), own = bytes_of("own");
	uint64_t serial;

	create(*state, "q", false);
	serial = serial_of(*state, "q");
	assert_verbs("push write", "queues/q", QUEUE_CREATE, QueueCreate, queue_create, q);
	assert_verbs("push write", "queues/q", QUEUE_PUSH, QueuePush, queue_push, 0, q, 1, &own);
	assert_verbs(
		"push write", "queues/q", QUEUE_PUSH, QueuePush, queue_push, serial, own, 1, &own);
	assert_verbs("take write", "queues/q", QUEUE_ACK, QueueAck, queue_ack, serial);
	assert_verbs("take write", "queues/q", QUEUE_FAIL, QueueFail, queue_fail, serial);
	assert_verbs("write", "queues/q", QUEUE_MOVE, QueueMove, queue_move, serial);
	assert_verbs("write", "queues/q", QUEUE_SET_ATTR, QueueSetAttr, queue_set_attr, serial);
	assert_verbs("write", "queues/q", QUEUE_REMOVE, QueueRemove, queue_remove, q);
	assert_verbs("write", "queues/q", QUEUE_RENAME, QueueRename, queue_rename, q, own);
	assert_verbs("write", "queues/q", QUEUE_RENAME, QueueRename, queue_rename, own, q);
}

#define assert_verbs_to_set(verbs, what)                                                           \
	assert_verbs((verbs), "locks/l", LOCK_SET_ATTR, LockSetAttr, lock_set_attr, l, .what = true)

static void commands_on_locks_need_their_verbs(void **state)
{
	const ProtobufCBinaryData l = bytes_of("l"), own = bytes_of("own");

	assert_verbs("lock write", "locks/l", LOCK_ACQUIRE, LockAcquire, lock_acquire, l);
	assert_verbs("lock write", "locks/l", LOCK_SET_VALUE, LockSetValue, lock_set_value, l);
	assert_verbs("lock write", "locks/l", LOCK_LINK, LockLink, lock_link, l, own);
	assert_verbs("lock write", "locks/l", LOCK_LINK, LockLink, lock_link, own, l);
	assert_verbs("write", "locks/l", LOCK_BREAK, LockBreak, lock_break, l);
	assert_verbs_to_set("lock write", set_mtime);
	assert_verbs_to_set("write", set_mode);
	assert_verbs_to_set("write", set_uid);
	assert_verbs_to_set("write", set_gid);
	assert_verbs_to_set("write", end);
}

#define assert_verbs_to_acquire(verbs, ...)                                                        \
	assert_verbs((verbs), "locks/l", LOCK_ACQUIRE, LockAcquire, lock_acquire, l, __VA_ARGS__)

static void share_allows_no_acquire_that_excludes_readers(void **state)
{
	const ProtobufCBinaryData l = bytes_of("l");

	assert_verbs_to_acquire("share lock write", .shared = true);
	assert_verbs_to_acquire("share lock write", .kind = WIRE__LOCK_KIND__RECORD, .test = true);
	assert_verbs_to_acquire("lock write", .kind = WIRE__LOCK_KIND__RECORD);
	assert_verbs_to_acquire("lock write", .test = true);
	assert_verbs_to_acquire("lock write", .shared = true, .kind = WIRE__LOCK_KIND__NAME);
	assert_verbs_to_acquire("lock write", .shared = true, .from_name = 1);
}

static void a_reader_of_0_3_0_takes_share_for_read(void **state)
{
	struct rights r = {0}, back;
	struct rights_wire wire;
	const Wire__Rights *w;

	assert_null(rights_add(&r, "read:cache/a"));
	assert_null(rights_add(&r, "share:cache/b"));
	w = rights_to_wire(&r, &wire);
	assert_string_equal(w->rules[1], "read:cache/b");
	assert_true(rights_from_wire(w, &back));
	assert_int_equal(back.rules[0].verb, VERB_READ);
	assert_int_equal(back.rules[1].verb, VERB_SHARE);
}

#define assert_verbs_to_create(verbs, name, is_directory)                                          \
	assert_verbs((verbs), "cache/app/x/", VALUE_CREATE, ValueCreate, value_create,             \
		CORE_CACHE_ROOT, bytes_of(name), .directory = (is_directory))

static void only_directories_on_the_way_to_a_prefix_may_be_made(void **state)
{
	assert_verbs_to_create("write", "app", true);
	assert_verbs_to_create("", "app", false);
	assert_verbs_to_create("", "ap", true);
	assert_verbs_to_create("", "apps", true);
}

static void a_session_needs_no_right_to_end(void **state)
{
	assert_true(
		allows(*state, "read:locks/l", COMMAND(SESSION_END, SessionEnd, session_end, 1)));
}

static void rights_with_an_invalid_rule_are_refused(void **state)
{
	char good[] = "read:cache/a", bad[] = "fly:cache/a";
	char *rules[] = {good, bad};
	struct rights r;

	assert_true(rights_from_wire(MESSAGE(Rights, rights, 1, rules), &r));
	assert_false(rights_from_wire(MESSAGE(Rights, rights, 2, rules), &r));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(commands_on_queues_need_their_verbs),
		unit_test_with_state(commands_on_locks_need_their_verbs),
		unit_test_with_state(share_allows_no_acquire_that_excludes_readers),
		cmocka_unit_test(a_reader_of_0_3_0_takes_share_for_read),
		unit_test_with_state(only_directories_on_the_way_to_a_prefix_may_be_made),
		unit_test_with_state(a_session_needs_no_right_to_end),
		cmocka_unit_test(rights_with_an_invalid_rule_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
