/*
 * queue_test.c - the effects of commands on queues.
 */
#include "tests/unit/state/queue_state_fixture.h"

/* --- pushes ------------------------------------------------------------------------------- */

static void messages_stay_in_the_order_of_the_log(void **state)
{
	struct state_fixture *f = *state;

	push(f, "q", "a b");
	assert_status(f, ST_OK);
	push(f, "q", "c");
	push(f, "other", "x");
	assert_queue(f, "q", "a b c");
	assert_queue(f, "other", "x");
}

static void a_first_push_makes_the_queue(void **state)
{
	struct state_fixture *f = *state;
	const struct queue *q;

	assert_queue(f, "q", "-");
	push(f, "q", "a");
	q = queue_named(f, "q");
	assert_int_equal(q->attr.uid, 7);
	assert_int_equal(q->attr.gid, 8);
	assert_int_equal(q->attr.mode, 0640);
	assert_int_equal(q->attr.max_deliveries, 5);
	assert_int_equal(q->changed_unix_ms, f->unix_ms);
}

static void a_push_of_nothing_makes_nothing(void **state)
{
	struct state_fixture *f = *state;

	push(f, "q", NULL);
	assert_status(f, ST_OK);
	assert_queue(f, "q", "-");
}

static void an_id_says_where_in_the_log_it_was_pushed(void **state)
{
	struct state_fixture *f = *state;
	struct message m;

	push(f, "q", "a b");
	assert_int_equal(f->token, f->index << QUEUE_ID_SHIFT);
	assert_true(queue_message(queue_named(f, "q"), f->token + 1, &m));
	assert_int_equal(m.len, 1);
	assert_memory_equal(m.data, "b", 1);
	assert_false(queue_message(queue_named(f, "q"), f->token + 2, &m));
}

static void an_empty_message_is_a_message(void **state)
{
	struct state_fixture *f = *state;
	ProtobufCBinaryData empty = {0};
	struct message m;

	push_bytes(f, "q", &empty, 1);
	assert_status(f, ST_OK);
	assert_true(queue_message(queue_named(f, "q"), f->token, &m));
	assert_int_equal(m.len, 0);
	assert_int_equal(queue_named(f, "q")->messages.depth, 1);
}

static void a_push_that_is_too_big_changes_nothing(void **state)
{
	struct state_fixture *f = *state;
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	ProtobufCBinaryData big = {.len = CORE_MESSAGE_MAX + 1, .data = xcalloc(1, big.len)};
	uint8_t *bytes;

	op.name = bytes_of("q");
	op.messages = &big;
	op.n_messages = 1;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	bytes = xmalloc(wire__command__get_packed_size(&cmd));
	assert_int_equal(apply_bytes(f, bytes, wire__command__pack(&cmd, bytes)), 0);
	assert_status(f, ST_TOO_BIG);
	assert_queue(f, "q", "-");
	free(bytes);
	free(big.data);
}

static void a_push_beyond_max_depth_is_refused_as_a_whole(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr three = {.max_depth = 3};

	push(f, "q", "a b");
	set_attr(f, "q", &three, CORE_QUEUE_SET_MAX_DEPTH);
	push(f, "q", "c d");
	assert_status(f, ST_FULL);
	assert_queue(f, "q", "a b");
	push(f, "q", "c");
	assert_status(f, ST_OK);
	push(f, "q", "d");
	assert_status(f, ST_FULL);
}

/* Otherwise the batch would wait for ever. */
static void a_batch_beyond_max_depth_goes_into_an_empty_queue(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr one = {.max_depth = 1};

	create(f, "q", false);
	set_attr(f, "q", &one, CORE_QUEUE_SET_MAX_DEPTH);
	push(f, "q", "a b c");
	assert_status(f, ST_OK);
	assert_queue(f, "q", "a b c");
}

static void push_with(struct state_fixture *f, const char *name, uint64_t serial, uint64_t quota,
	const char *text)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	ProtobufCBinaryData message = bytes_of(text);

	op.queue = serial;
	op.name = bytes_of(name);
	op.messages = &message;
	op.n_messages = 1;
	op.quota = quota;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
}

static void a_push_beyond_the_quota_finds_no_space_until_there_is_some(void **state)
{
	struct state_fixture *f = *state;
	uint64_t quota = 2 * (QUEUE_MESSAGE_OVERHEAD + 4);
	uint64_t first;

	push_with(f, "q", 0, quota, "aaaa");
	first = f->token;
	push_with(f, "other", 0, quota, "bbbb");
	assert_status(f, ST_OK);
	push_with(f, "q", 0, quota, "c");
	assert_status(f, ST_NO_SPACE);
	ack(f, "q", first);
	push_with(f, "q", 0, quota, "c");
	assert_status(f, ST_OK);
}

/* Push the last line of a file that is closed. */
static void push_last_line(
	struct state_fixture *f, const char *name, uint64_t quota, const char *text)
{
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	ProtobufCBinaryData message = bytes_of(text);

	op.name = bytes_of(name);
	op.messages = &message;
	op.n_messages = 1;
	op.quota = quota;
	op.last = true;
	cmd.format = WIRE_FORMAT_LAST_LINES;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
}

static void last_lines_of_closed_files_exceed_max_depth(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr one = {.max_depth = 1};

	push(f, "q", "a");
	set_attr(f, "q", &one, CORE_QUEUE_SET_MAX_DEPTH);
	push(f, "q", "b");
	assert_status(f, ST_FULL);
	push_last_line(f, "q", 0, "b");
	assert_status(f, ST_OK);
	push_last_line(f, "q", 0, "c"); /* of another file */
	assert_status(f, ST_OK);
	assert_queue(f, "q", "a b c");
	push(f, "q", "d");
	assert_status(f, ST_FULL);
	assert_int_equal(
		state_format(f->state), WIRE_FORMAT); /* older releases can read a snapshot */
}

static void a_last_line_exceeds_a_quota_that_has_some_room(void **state)
{
	struct state_fixture *f = *state;
	uint64_t quota = QUEUE_MESSAGE_OVERHEAD + 5;

	push_with(f, "q", 0, quota, "aaaa");
	push_with(f, "q", 0, quota, "b");
	assert_status(f, ST_NO_SPACE);
	push_last_line(f, "q", quota, "b");
	assert_status(f, ST_OK);
	push_last_line(f, "q", quota, "c");
	assert_status(f, ST_NO_SPACE);
	assert_queue(f, "q", "aaaa b");
}

static void a_push_follows_a_queue_that_was_renamed(void **state)
{
	struct state_fixture *f = *state;
	uint64_t serial;

	push(f, "q", "a");
	serial = serial_of(f, "q");
	rename_queue(f, "q", "r");
	assert_status(f, ST_OK);
	push_with(f, "q", serial, 0, "b");
	assert_queue(f, "r", "a b");
	assert_queue(f, "q", "-");
}

/* A program that had the old queue open may not write to another user's queue of the same name. */
static void a_push_to_a_queue_that_is_gone_finds_no_other(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr other = {.uid = 9, .mode = 0600};
	uint64_t serial;

	push(f, "q", "a");
	serial = serial_of(f, "q");
	remove_queue(f, "q");
	create(f, "q", true);
	set_attr(f, "q", &other, CORE_QUEUE_SET_UID | CORE_QUEUE_SET_MODE);
	push_with(f, "q", serial, 0, "b");
	assert_status(f, ST_DENIED);
	assert_queue(f, "q", "");
}

static void a_push_to_a_queue_that_is_gone_makes_it_anew(void **state)
{
	struct state_fixture *f = *state;
	uint64_t serial;

	push(f, "q", "a");
	serial = serial_of(f, "q");
	remove_queue(f, "q");
	push_with(f, "q", serial, 0, "b");
	assert_queue(f, "q", "b");
	assert_int_not_equal(serial_of(f, "q"), serial);
}

/* --- made, named, removed ----------------------------------------------------------------- */

static void names_are_checked(void **state)
{
	static const char *const bad[] = {"", ".", "..", "a/b", "q@", "@dead", "q@peek",
		"q@dead@dead", "q@@dead", "a@b@dead"};
	static const char *const good[] = {"q", "...", "a b", "q@dead", "-"};
	struct state_fixture *f = *state;
	char name[CORE_NAME_MAX + 2];

	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		create(f, bad[i], false);
		assert_status(f, ST_DENIED);
		push(f, bad[i], "a");
		assert_status(f, ST_DENIED);
	}
	for (size_t i = 0; i < ARRAY_SIZE(good); i++) {
		create(f, good[i], true);
		assert_status(f, ST_OK);
	}
	memset(name, 'n', sizeof name);
	name[CORE_NAME_MAX + 1] = '\0';
	create(f, name, false);
	assert_status(f, ST_DENIED);
	name[CORE_NAME_MAX] = '\0';
	create(f, name, false);
	assert_status(f, ST_OK);
}

static void create_finds_what_is_there_unless_it_must_not_be(void **state)
{
	struct state_fixture *f = *state;
	uint64_t serial;

	create(f, "q", true);
	assert_status(f, ST_OK);
	serial = f->token;
	assert_int_equal(serial, serial_of(f, "q"));
	create(f, "q", false);
	assert_status(f, ST_OK);
	assert_int_equal(f->token, serial);
	create(f, "q", true);
	assert_status(f, ST_EXISTS);
}

static void rename_replaces_nothing(void **state)
{
	struct state_fixture *f = *state;

	push(f, "a", "1");
	push(f, "b", "2");
	rename_queue(f, "a", "b");
	assert_status(f, ST_EXISTS);
	rename_queue(f, "a", "a");
	assert_status(f, ST_OK);
	rename_queue(f, "c", "d");
	assert_status(f, ST_NOT_FOUND);
	rename_queue(f, "a", "x/y");
	assert_status(f, ST_DENIED);
	rename_queue(f, "a", "c");
	assert_status(f, ST_OK);
	assert_queue(f, "c", "1");
	assert_queue(f, "a", "-");
}

static void remove_takes_the_messages_along(void **state)
{
	struct state_fixture *f = *state;

	push(f, "q", "a b");
	remove_queue(f, "q");
	assert_status(f, ST_OK);
	assert_queue(f, "q", "-");
	assert_int_equal(state_store_bytes(f->state), 0);
	remove_queue(f, "q");
	assert_status(f, ST_NOT_FOUND);
}

/* The commands are those that a mount of any release sends. */
static void a_protected_queue_and_its_dead_letters_stay(void **state)
{
	static const char *const names[] = {"q", "q@dead"};
	struct state_fixture *f = *state;
	Wire__QueueRemove op = WIRE__QUEUE_REMOVE__INIT;

	op.name = bytes_of("q");
	op.despite_protect = true;
	for (size_t with = 0; with < ARRAY_SIZE(names); with++) {
		Wire__Command cmd;

		push(f, "q", "a");
		push(f, "q@dead", "b");
		set_attr(f, names[with], &(struct core_queue_attr){.protect = true},
			CORE_QUEUE_SET_PROTECT);
		for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
			remove_queue(f, names[i]);
			assert_int_equal(f->status, ST_DENIED);
			rename_queue(f, names[i], "other");
			assert_int_equal(f->status, ST_DENIED);
			assert_int_equal(queue_named(f, names[i])->messages.depth, 1);
		}
		cmd = command_of(f, NODE);
		cmd.op_case = WIRE__COMMAND__OP_QUEUE_REMOVE;
		cmd.queue_remove = &op;
		apply(f, &cmd);
		assert_int_equal(state_n_queues(f->state), 0);
	}
}

/* Restore two jobs to `name`; the first has the key "k". */
static void restore_two(
	struct state_fixture *f, const char *name, uint64_t first_due_ms, uint64_t second_due_ms)
{
	ProtobufCBinaryData messages[] = {bytes_of("a"), bytes_of("b")};
	Wire__RestoredJob first = WIRE__RESTORED_JOB__INIT, second = WIRE__RESTORED_JOB__INIT;
	Wire__RestoredJob *jobs[] = {&first, &second};
	Wire__QueueSetAttr settings = WIRE__QUEUE_SET_ATTR__INIT;
	Wire__QueueRestore restore = WIRE__QUEUE_RESTORE__INIT;
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	Wire__Command cmd = command_of(f, NODE);

	first.key = bytes_of("k");
	first.due_unix_ms = first_due_ms;
	second.due_unix_ms = second_due_ms;
	settings.max_depth = 1;
	restore.settings = &settings;
	restore.jobs = jobs;
	op.name = bytes_of(name);
	op.messages = messages;
	op.n_messages = restore.n_jobs = 2;
	op.restore = &restore;
	cmd.format = WIRE_FORMAT_RESTORED_JOBS;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	apply(f, &cmd);
}

static void restored_jobs_go_to_one_place_and_take_no_key_twice(void **state)
{
	struct state_fixture *f = *state;

	restore_two(f, "q", 0, 5);
	assert_int_equal(f->status, ST_DENIED);
	restore_two(f, "q@dead", 0, 0);
	assert_int_equal(f->status, ST_NOT_FOUND);
	assert_int_equal(state_n_queues(f->state), 0);
	restore_two(f, "q", 5, 6);
	assert_int_equal(f->token, 2);
	assert_int_equal(queue_named(f, "q")->attr.max_depth, 1);
	assert_int_equal(queue_named(f, "q@delayed")->messages.depth, 2);
	restore_two(f, "q", 0, 0);
	assert_int_equal(f->token, 1 + RESTORED_KEY_TAKEN);
	assert_int_equal(queue_named(f, "q")->messages.depth, 1);
	restore_two(f, "q@dead", 5, 6);
	assert_int_equal(f->status, ST_DENIED);
	restore_two(f, "q@dead", 0, 0);
	assert_int_equal(f->token, 2);
}

static void attributes_are_set_one_by_one(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr all = {.max_deliveries = 1,
		.timeout_ms = 2,
		.max_depth = 3,
		.uid = 4,
		.gid = 5,
		.mode = 07777,
		.forgets = true};
	const struct core_queue_attr *a;

	create(f, "q", false);
	set_attr(f, "q", &all, CORE_QUEUE_SET_TIMEOUT | CORE_QUEUE_SET_UID);
	a = &queue_named(f, "q")->attr;
	assert_int_equal(a->max_deliveries, 5);
	assert_int_equal(a->timeout_ms, 2);
	assert_int_equal(a->max_depth, 0);
	assert_int_equal(a->uid, 4);
	assert_int_equal(a->gid, 8);
	assert_int_equal(a->mode, 0600);
	assert_false(a->forgets);
	set_attr(f, "q", &all, 127);
	assert_int_equal(a->max_deliveries, 1);
	assert_int_equal(a->timeout_ms, 2);
	assert_int_equal(a->max_depth, 3);
	assert_int_equal(a->uid, 4);
	assert_int_equal(a->gid, 5);
	assert_int_equal(a->mode, 07777);
	assert_true(a->forgets);
	set_attr(f, "none", &all, 63);
	assert_status(f, ST_NOT_FOUND);
}

static void queues_are_limited(void **state)
{
	const struct state_limits limits = {
		.locks_max = 1, .waiters_max = 1, .session_claims_max = 1, .queues_max = 2};
	struct state_fixture *f = fixture_new(&limits, 1);

	(void)state;
	create(f, "a", false);
	push(f, "b", "x");
	create(f, "c", false);
	assert_status(f, ST_NO_SPACE);
	push(f, "c", "x");
	assert_status(f, ST_NO_SPACE);
	push(f, "a", "x");
	assert_status(f, ST_OK);
	fixture_free(f);
}

/* --- finished and failed messages --------------------------------------------------------- */

static void an_acknowledged_message_is_gone(void **state)
{
	struct state_fixture *f = *state;
	uint64_t b;

	push(f, "q", "a");
	b = push_one(f, "q", "b");
	push(f, "q", "c");
	ack(f, "q", b);
	assert_status(f, ST_OK);
	assert_queue(f, "q", "a c");
	ack(f, "q", b);
	assert_status(f, ST_OK);
	assert_queue(f, "q", "a c");
	ack(f, "none", b);
	assert_status(f, ST_NOT_FOUND);
}

/* Both the consumer's node and the owner may report the same failure. */
static void one_attempt_fails_once(void **state)
{
	struct state_fixture *f = *state;
	uint64_t a = push_one(f, "q", "a");

	fails(f, "q", a, 1);
	assert_queue(f, "q", "a/1");
	fails(f, "q", a, 1);
	assert_queue(f, "q", "a/1");
	fails(f, "q", a, 3);
	assert_queue(f, "q", "a/1");
	fails(f, "q", a, 0);
	assert_queue(f, "q", "a/1");
	fails(f, "q", a, 2);
	assert_queue(f, "q", "a/2");
}

static void what_fails_too_often_goes_to_the_dead_letters(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr two = {.max_deliveries = 2};
	uint64_t a = push_one(f, "q", "a");

	push(f, "q", "b");
	set_attr(f, "q", &two, CORE_QUEUE_SET_MAX_DELIVERIES);
	fails(f, "q", a, 1);
	assert_queue(f, "q", "a/1 b");
	fails(f, "q", a, 2);
	assert_queue(f, "q", "b");
	assert_queue(f, "q@dead", "a/2");
	assert_int_equal(queue_named(f, "q@dead")->attr.mode, 0640);
	assert_int_equal(queue_named(f, "q@dead")->attr.max_deliveries, 0);
}

/* The next owner may have given the message to another consumer by then. */
static void a_failure_that_a_former_owner_says_does_not_count(void **state)
{
	struct state_fixture *f = *state;
	uint64_t a = push_one(f, "q", "a");
	uint64_t epoch = state_epoch(f->state);

	open_session(f, 5, false);
	fails_in(f, "q", a, 1, epoch);
	assert_status(f, ST_STALE);
	assert_queue(f, "q", "a");
	fails_in(f, "q", a, 1, state_epoch(f->state));
	assert_status(f, ST_OK);
	assert_queue(f, "q", "a/1");
}

static void without_a_limit_nothing_dies(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr none = {.max_deliveries = 0};
	uint64_t a = push_one(f, "q", "a");

	set_attr(f, "q", &none, CORE_QUEUE_SET_MAX_DELIVERIES);
	for (uint32_t i = 1; i <= 20; i++) {
		fails(f, "q", a, i);
	}
	assert_queue(f, "q", "a/20");
	assert_queue(f, "q@dead", "-");
}

static void dead_letters_do_not_die_again(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr one = {.max_deliveries = 1};
	struct message m;
	uint64_t a = push_one(f, "q", "a");

	set_attr(f, "q", &one, CORE_QUEUE_SET_MAX_DELIVERIES);
	fails(f, "q", a, 1);
	set_attr(f, "q@dead", &one, CORE_QUEUE_SET_MAX_DELIVERIES);
	assert_true(queue_message_from(queue_named(f, "q@dead"), 0, &m));
	fails(f, "q@dead", m.id, m.deliveries + 1);
	assert_queue(f, "q@dead", "a/2");
}

/* Otherwise another user could make that queue first, and read what fails in a private queue. */
static void dead_letters_are_their_queues(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr one = {.max_deliveries = 1};
	const struct core_queue_attr secret = {.uid = 9, .mode = 0600};

	push(f, "q@dead", "bait");
	assert_status(f, ST_NOT_FOUND);
	create(f, "q@dead", false);
	assert_status(f, ST_NOT_FOUND);
	push(f, "mine", "bait");
	rename_queue(f, "mine", "q@dead");
	assert_status(f, ST_DENIED);
	create(f, "q", false);
	set_attr(f, "q", &secret, CORE_QUEUE_SET_UID | CORE_QUEUE_SET_MODE);
	create(f, "q@dead", false);
	assert_int_equal(queue_named(f, "q@dead")->attr.uid, 9);
	assert_int_equal(queue_named(f, "q@dead")->attr.mode, 0600);
	set_attr(f, "q", &one, CORE_QUEUE_SET_UID);
	assert_int_equal(queue_named(f, "q@dead")->attr.uid, 0);
}

static void dead_letters_go_with_their_queue(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr one = {.max_deliveries = 1};
	uint64_t a = push_one(f, "q", "a");

	set_attr(f, "q", &one, CORE_QUEUE_SET_MAX_DELIVERIES);
	fails(f, "q", a, 1);
	rename_queue(f, "q", "r");
	assert_queue(f, "q@dead", "-");
	assert_queue(f, "r@dead", "a/1");
	remove_queue(f, "r");
	assert_queue(f, "r@dead", "-");
	assert_int_equal(state_store_bytes(f->state), 0);
}

/* A full table of queues must not make a failed message disappear. */
static void dead_letters_find_a_queue_beyond_the_limit(void **state)
{
	const struct state_limits limits = {
		.locks_max = 1, .waiters_max = 1, .session_claims_max = 1, .queues_max = 1};
	struct state_fixture *f = fixture_new(&limits, 1);
	const struct core_queue_attr one = {.max_deliveries = 1};
	uint64_t a = push_one(f, "q", "a");

	(void)state;
	set_attr(f, "q", &one, CORE_QUEUE_SET_MAX_DELIVERIES);
	fails(f, "q", a, 1);
	assert_queue(f, "q@dead", "a/1");
	fixture_free(f);
}

/* --- offsets, and random commands --------------------------------------------------------- */

#define MODEL_MAX 4000

/* Read as text, each message is followed by a newline. */
static void offsets_are_of_lines(void **state)
{
	struct state_fixture *f = *state;
	const struct queue *q;
	uint64_t id = 0;
	size_t at = 0;

	create(f, "q", false);
	q = queue_named(f, "q");
	assert_int_equal(queue_last_id(q), 0);
	assert_false(queue_line_at(q, 0, &id, &at));
	push(f, "q", "ab c");
	assert_int_equal(queue_last_id(q), f->token + 1);
	assert_true(queue_line_at(q, 2, &id, &at)); /* the newline */
	assert_int_equal(id, f->token);
	assert_int_equal(at, 2);
	assert_true(queue_line_at(q, 3, &id, &at));
	assert_int_equal(id, f->token + 1);
	assert_int_equal(at, 0);
	assert_true(queue_line_at(q, 4, &id, &at));
	assert_false(queue_line_at(q, 5, &id, &at));
}

/* The messages that must be in the queue, in order. */
struct model {
	uint64_t ids[MODEL_MAX];
	size_t lens[MODEL_MAX];
	size_t n;
};

static void assert_model(struct state_fixture *f, const struct model *model)
{
	const struct queue *q = queue_named(f, "q");
	struct message m = {0};
	uint64_t bytes = 0;
	uint64_t id = 0;
	size_t at = 0;

	for (size_t i = 0; i < model->n; i++) {
		assert_true(queue_line_at(q, bytes + i + model->lens[i], &id, &at));
		assert_int_equal(id, model->ids[i]);
		assert_int_equal(at, model->lens[i]);
		assert_true(queue_message_from(q, m.id + 1, &m));
		assert_int_equal(m.id, model->ids[i]);
		assert_int_equal(m.len, model->lens[i]);
		for (size_t k = 0; k < m.len; k += 97) {
			assert_int_equal(m.data[k], (uint8_t)m.id ^ (uint8_t)(m.id >> 20));
		}
		bytes += m.len;
	}
	assert_false(queue_message_from(q, m.id + 1, &m));
	assert_false(queue_line_at(q, bytes + model->n, &id, &at));
	assert_int_equal(queue_last_id(q), model->n > 0 ? model->ids[model->n - 1] : 0);
	assert_int_equal(q->messages.bytes, bytes);
}

static void model_push(struct state_fixture *f, struct model *model, uint64_t *seed)
{
	ProtobufCBinaryData messages[16];
	uint64_t next = (f->index + 1) << QUEUE_ID_SHIFT;
	size_t n = 1 + draw_below(seed, ARRAY_SIZE(messages));

	for (size_t i = 0; i < n && model->n < MODEL_MAX; i++) {
		size_t len =
			draw_below(seed, 20) == 0 ? draw_below(seed, 500) : draw_below(seed, 20);

		messages[i] = (ProtobufCBinaryData){.len = len, .data = xmalloc(len)};
		memset(messages[i].data, (uint8_t)(next + i) ^ (uint8_t)(next >> 20), len);
		model->ids[model->n] = next + i;
		model->lens[model->n++] = len;
	}
	push_bytes(f, "q", messages, n);
	for (size_t i = 0; i < n; i++) {
		free(messages[i].data);
	}
}

/* Acknowledge a message, mostly one near the front, as consumers do. */
static void model_ack(struct state_fixture *f, struct model *model, uint64_t *seed)
{
	size_t i = draw_below(seed, 3) > 0 ? draw_below(seed, MIN(model->n, 3))
					   : draw_below(seed, model->n);

	ack(f, "q", model->ids[i]);
	memmove(&model->ids[i], &model->ids[i + 1], (model->n - i - 1) * sizeof(uint64_t));
	memmove(&model->lens[i], &model->lens[i + 1], (model->n - i - 1) * sizeof(size_t));
	model->n--;
}

static void chunks_behave_as_a_plain_row_would(void **state)
{
	struct state_fixture *f = *state;
	struct model model = {0};
	uint64_t seed = 42;

	create(f, "q", false);
	f->unchecked = true;
	for (unsigned round = 0; round < 6; round++) {
		while (model.n < 3000) {
			model_push(f, &model, &seed);
		}
		state_check(f->state);
		assert_model(f, &model);
		while (model.n > 100 * round) {
			model_ack(f, &model, &seed);
			if (model.n % 100 == 0) {
				state_check(f->state);
				assert_model(f, &model);
			}
		}
	}
	assert_true(queue_named(f, "q")->messages.n < 60);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(messages_stay_in_the_order_of_the_log),
		unit_test_with_state(a_first_push_makes_the_queue),
		unit_test_with_state(a_push_of_nothing_makes_nothing),
		unit_test_with_state(an_id_says_where_in_the_log_it_was_pushed),
		unit_test_with_state(an_empty_message_is_a_message),
		unit_test_with_state(a_push_that_is_too_big_changes_nothing),
		unit_test_with_state(a_push_beyond_max_depth_is_refused_as_a_whole),
		unit_test_with_state(a_batch_beyond_max_depth_goes_into_an_empty_queue),
		unit_test_with_state(a_push_beyond_the_quota_finds_no_space_until_there_is_some),
		unit_test_with_state(last_lines_of_closed_files_exceed_max_depth),
		unit_test_with_state(a_last_line_exceeds_a_quota_that_has_some_room),
		unit_test_with_state(a_push_follows_a_queue_that_was_renamed),
		unit_test_with_state(a_push_to_a_queue_that_is_gone_makes_it_anew),
		unit_test_with_state(a_push_to_a_queue_that_is_gone_finds_no_other),
		unit_test_with_state(names_are_checked),
		unit_test_with_state(create_finds_what_is_there_unless_it_must_not_be),
		unit_test_with_state(rename_replaces_nothing),
		unit_test_with_state(remove_takes_the_messages_along),
		unit_test_with_state(a_protected_queue_and_its_dead_letters_stay),
		unit_test_with_state(restored_jobs_go_to_one_place_and_take_no_key_twice),
		unit_test_with_state(attributes_are_set_one_by_one),
		cmocka_unit_test(queues_are_limited),
		unit_test_with_state(an_acknowledged_message_is_gone),
		unit_test_with_state(one_attempt_fails_once),
		unit_test_with_state(what_fails_too_often_goes_to_the_dead_letters),
		unit_test_with_state(a_failure_that_a_former_owner_says_does_not_count),
		unit_test_with_state(without_a_limit_nothing_dies),
		unit_test_with_state(dead_letters_do_not_die_again),
		unit_test_with_state(dead_letters_are_their_queues),
		unit_test_with_state(dead_letters_go_with_their_queue),
		cmocka_unit_test(dead_letters_find_a_queue_beyond_the_limit),
		unit_test_with_state(offsets_are_of_lines),
		unit_test_with_state(chunks_behave_as_a_plain_row_would),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
