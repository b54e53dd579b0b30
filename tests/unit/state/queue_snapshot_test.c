/*
 * queue_snapshot_test.c - queues in snapshots that are taken while they change.
 */
#include "tests/unit/state/queue_state_fixture.h"

/* Write the rest of the snapshot, in slices of this size. */
static void write_rest(struct state_snapshot *snap, size_t slice_bytes, struct wire_buf *out)
{
	while (state_snapshot_next(snap, slice_bytes, out)) {
	}
	state_snapshot_free(snap);
}

static struct state *restore(const struct wire_buf *b)
{
	struct state_restore *r = state_restore_new(NULL);
	struct state *s = NULL;

	for (size_t at = 0; at < b->len; at += 1000) {
		assert_int_equal(state_restore_feed(r, b->data + at, MIN(1000, b->len - at)), 0);
	}
	assert_int_equal(state_restore_end(r, &s), 0);
	state_check(s);
	return s;
}

/* The snapshot restores to a state with this digest. */
static void assert_snapshot(const struct wire_buf *b, uint64_t digest)
{
	struct state *s = restore(b);

	assert_int_equal(state_digest(s), digest);
	state_free(s);
}

static void queues_come_back_as_they_were(void **state)
{
	struct state_fixture *f = *state;
	const struct core_queue_attr attr = {.max_deliveries = 2,
		.timeout_ms = 3,
		.max_depth = 4000,
		.uid = 5,
		.gid = 6,
		.mode = 0444,
		.forgets = true};
	struct wire_buf out = {0};
	struct message a, b;
	ProtobufCBinaryData empty = {0};

	push(f, "q", "a b c");
	push_bytes(f, "q", &empty, 1);
	set_attr(f, "q", &attr, 127);
	create(f, "nothing in it", false);
	assert_true(queue_message_from(queue_named(f, "q"), 0, &a));
	assert_true(queue_message_from(queue_named(f, "q"), a.id + 1, &b));
	fails(f, "q", a.id, 1);
	fails(f, "q", b.id, 1);
	fails(f, "q", b.id, 2);
	assert_queue(f, "q@dead", "b/2");
	write_rest(state_snapshot_begin(f->state), 1 << 20, &out);
	assert_snapshot(&out, state_digest(f->state));
	wire_buf_fini(&out);
}

static void retry_delays_come_back(void **state)
{
	struct state_fixture *f = *state;
	uint64_t first = push_one(f, "q", "a");
	uint64_t second = push_one(f, "q", "b");
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueueFail op = WIRE__QUEUE_FAIL__INIT;
	const struct queue *q = queue_named(f, "q");
	const struct retry *r;
	struct wire_buf out = {0};
	uint32_t attempt = 1;

	op.queue = q->serial;
	op.ids = &second;
	op.attempts = &attempt;
	op.n_ids = op.n_attempts = 1;
	op.delay_ms = 5000;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_FAIL;
	cmd.queue_fail = &op;
	apply(f, &cmd);
	r = queue_retry(q, second);
	assert_null(queue_retry(q, first));
	assert_int_equal(retry_left_ms(r, state_unix_ms(f->state) + 2000), 3000);
	assert_int_equal(retry_left_ms(r, 0), 5000); /* a clock that is far behind */
	write_rest(state_snapshot_begin(f->state), 1 << 20, &out);
	assert_snapshot(&out, state_digest(f->state));
	wire_buf_fini(&out);
	fails(f, "q", second, 2);
	assert_null(queue_retry(q, second));
}

/* A chunk stores the distance from one id to the next, which is limited. */
static void messages_may_be_far_apart_in_the_log(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf out = {0};

	f->unchecked = true;
	push(f, "q", "a");
	push(f, "q", "b");
	for (unsigned i = 0; i < 5000; i++) {
		create(f, "other", false);
	}
	push(f, "q", "c d");
	assert_queue(f, "q", "a b c d");
	state_check(f->state);
	write_rest(state_snapshot_begin(f->state), 1 << 20, &out);
	assert_snapshot(&out, state_digest(f->state));
	ack(f, "q", queue_last_id(queue_named(f, "q")));
	assert_queue(f, "q", "a b c");
	state_check(f->state);
	wire_buf_fini(&out);
}

/* Push a message with the longest key, and let it fail with texts beyond all limits. */
static const struct label *fail_loudly(struct state_fixture *f, uint32_t number, uint32_t format)
{
	static uint8_t text[CORE_OUTPUT_MAX + 1];
	ProtobufCBinaryData message = {QUEUE_CHUNK_BYTES / QUEUE_CHUNK_MESSAGES, text};
	ProtobufCBinaryData reason = {CORE_REASON_MAX + 1, text};
	Wire__QueuePush push = WIRE__QUEUE_PUSH__INIT;
	Wire__QueueFail fail = WIRE__QUEUE_FAIL__INIT;
	Wire__Command cmd = command_of(f, NODE);
	uint32_t attempt = 1;
	uint64_t id;

	memcpy(text, &number, sizeof number);
	push.name = bytes_of("q");
	push.messages = &message;
	push.n_messages = 1;
	push.key = (ProtobufCBinaryData){CORE_KEY_MAX, text};
	cmd.format = format;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &push;
	apply(f, &cmd);
	id = f->token;
	fail.queue = serial_of(f, "q");
	fail.ids = &id;
	fail.attempts = &attempt;
	fail.reasons = &reason;
	fail.n_ids = fail.n_attempts = fail.n_reasons = 1;
	fail.output = (ProtobufCBinaryData){sizeof text, text};
	fail.avoid = true;
	cmd = command_of(f, NODE);
	cmd.format = format;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_FAIL;
	cmd.queue_fail = &fail;
	apply(f, &cmd);
	return queue_label(queue_named(f, "q"), id);
}

/* A member of an older release would have another state. */
static void an_older_format_keeps_no_output_and_no_time(void **state)
{
	const struct label *l = fail_loudly(*state, 0, WIRE_FORMAT_REASONS);

	assert_int_equal(l->reason_len, CORE_REASON_MAX);
	assert_int_equal(l->output_len, 0);
	assert_int_equal(l->failed_unix_ms, 0);
}

static void only_format_9_notes_the_machine_of_a_failure(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf out = {0};
	const struct label *l;

	assert_false(label_has_failed_on(fail_loudly(f, 0, WIRE_FORMAT_RETRIES), NODE));
	l = fail_loudly(f, 1, WIRE_FORMAT_FAILED_ON);
	assert_true(label_has_failed_on(l, NODE));
	assert_false(label_has_failed_on(l, NODE + 1));
	write_rest(state_snapshot_begin(f->state), 1 << 20, &out);
	assert_snapshot(&out, state_digest(f->state));
	wire_buf_fini(&out);
}

static void a_full_chunk_with_the_largest_labels_is_restored(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf out = {0};

	for (uint32_t i = 0; i < QUEUE_CHUNK_MESSAGES; i++) {
		assert_int_equal(
			fail_loudly(f, i, WIRE_FORMAT_RETRIES)->output_len, CORE_OUTPUT_MAX);
	}
	assert_int_equal(queue_named(f, "q")->messages.n, 1);
	write_rest(state_snapshot_begin(f->state), 1 << 20, &out);
	assert_snapshot(&out, state_digest(f->state));
	wire_buf_fini(&out);
}

static void a_queue_that_is_removed_meanwhile_is_in_the_snapshot(void **state)
{
	struct state_fixture *f = *state;
	struct wire_buf out = {0};
	struct state_snapshot *snap;
	uint64_t digest;

	push(f, "first", "a");
	push(f, "q", "b c");
	push(f, "last", "d");
	digest = state_digest(f->state);
	snap = state_snapshot_begin(f->state);
	remove_queue(f, "last");
	push(f, "q", "e");
	remove_queue(f, "q");
	push(f, "q", "another");
	assert_true(state_snapshot_next(snap, 1, &out));
	remove_queue(f, "first");
	remove_queue(f, "q");
	write_rest(snap, 1, &out);
	assert_snapshot(&out, digest);
	assert_int_equal(state_store_bytes(f->state), 0);
	state_check(f->state);
	wire_buf_fini(&out);
}

static void a_snapshot_that_is_given_up_leaves_nothing_behind(void **state)
{
	struct state_fixture *f = *state;
	struct state_snapshot *snap;

	push(f, "q", "a b");
	snap = state_snapshot_begin(f->state);
	remove_queue(f, "q");
	state_snapshot_free(snap);
	state_check(f->state);
}

static void a_message_of_the_largest_size_fits_a_record(void **state)
{
	struct state_fixture *f = *state;
	Wire__Command cmd = command_of(f, NODE);
	Wire__QueuePush op = WIRE__QUEUE_PUSH__INIT;
	ProtobufCBinaryData big = {.len = CORE_MESSAGE_MAX, .data = xcalloc(1, big.len)};
	uint8_t *bytes = xmalloc(2 * CORE_MESSAGE_MAX);
	struct wire_buf out = {0};

	push(f, "q", "small");
	op.name = bytes_of("q");
	op.messages = &big;
	op.n_messages = 1;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_PUSH;
	cmd.queue_push = &op;
	assert_in_range(wire__command__get_packed_size(&cmd), 1, RAFT_ENTRY_BYTES_MAX);
	assert_int_equal(apply_bytes(f, bytes, wire__command__pack(&cmd, bytes)), 0);
	assert_status(f, ST_OK);
	write_rest(state_snapshot_begin(f->state), 100, &out);
	assert_snapshot(&out, state_digest(f->state));
	wire_buf_fini(&out);
	free(bytes);
	free(big.data);
}

/* --- random commands ---------------------------------------------------------------------- */

static const char *const names[] = {"a", "b", "c", "d"};

static uint64_t some_id(struct state_fixture *f, const char *name, uint64_t *seed)
{
	const struct queue *q = queue_named(f, name);
	struct message m = {0};
	uint64_t steps;

	if (q == NULL || q->messages.depth == 0) {
		return 1;
	}
	steps = draw_below(seed, MIN(q->messages.depth, 40)) + 1;
	for (uint64_t i = 0; i < steps; i++) {
		assert_true(queue_message_from(q, m.id + 1, &m));
	}
	return m.id;
}

static uint32_t next_attempt(struct state_fixture *f, const char *name, uint64_t id)
{
	const struct queue *q = queue_named(f, name);
	struct message m;

	return q != NULL && queue_message(q, id, &m) ? m.deliveries + 1 : 1;
}

static void change_something(struct state_fixture *f, uint64_t *seed)
{
	const char *name = names[draw_below(seed, ARRAY_SIZE(names))];
	const struct core_queue_attr attr = {.max_deliveries = (uint32_t)draw_below(seed, 4)};
	uint64_t id = some_id(f, name, seed);

	switch (draw_below(seed, 20)) {
	case 0:
		if (draw_below(seed, 20) == 0) {
			remove_queue(f, name);
		}
		break;
	case 1:
		rename_queue(f, name, names[draw_below(seed, ARRAY_SIZE(names))]);
		break;
	case 2:
		set_attr(f, name, &attr, CORE_QUEUE_SET_MAX_DELIVERIES);
		break;
	case 3:
	case 4:
	case 5:
		fails(f, name, id, next_attempt(f, name, id));
		break;
	case 6:
	case 7:
		push(f, name, "one two three four five six seven eight nine ten eleven");
		break;
	default: /* more acks than pushes, once there are enough messages */
		ack(f, name, id);
		ack(f, name, some_id(f, name, seed));
		break;
	}
}

static void snapshots_are_of_one_moment_whatever_happens_meanwhile(void **state)
{
	struct state_fixture *f = *state;
	uint64_t seed = 7;

	f->unchecked = true;
	for (unsigned round = 0; round < 60; round++) {
		struct wire_buf out = {0};
		struct state_snapshot *snap;
		uint64_t digest;

		for (unsigned i = 0; i < 60; i++) {
			push(f, names[i % 4],
				"some more, so that there are several chunks of them");
			change_something(f, &seed);
		}
		digest = state_digest(f->state);
		snap = state_snapshot_begin(f->state);
		do {
			for (uint64_t i = draw_below(&seed, 30); i > 0; i--) {
				change_something(f, &seed);
			}
		} while (state_snapshot_next(snap, 1 + draw_below(&seed, 3000), &out));
		state_snapshot_free(snap);
		state_check(f->state);
		assert_snapshot(&out, digest);
		wire_buf_fini(&out);
	}
}

/* --- damage ------------------------------------------------------------------------------- */

static void put(struct wire_buf *b, const Wire__SnapRecord *record)
{
	uint32_t len = (uint32_t)wire__snap_record__get_packed_size(record);
	uint8_t *p;

	wire_buf_append(b, &len, sizeof len);
	p = wire_buf_reserve(b, len);
	b->len += wire__snap_record__pack(record, p);
}

#define LAST_INDEX 9000u

/* Restore a header for LAST_INDEX and two queues, then these records. NULL: left out. */
static int feed(Wire__SnapQueue *queue, Wire__SnapQueue *second, Wire__SnapMessages *messages,
	Wire__SnapMessages *more)
{
	Wire__SnapQueue *const queues[] = {queue, second};
	Wire__SnapMessages *const pieces[] = {messages, more};
	Wire__SnapHeader header = WIRE__SNAP_HEADER__INIT;
	Wire__SnapRecord record = WIRE__SNAP_RECORD__INIT;
	struct state_restore *r = state_restore_new(NULL);
	struct wire_buf b = {0};
	int rc;

	header.format = WIRE_FORMAT;
	header.index = LAST_INDEX;
	header.queues_created = 2;
	record.record_case = WIRE__SNAP_RECORD__RECORD_HEADER;
	record.header = &header;
	put(&b, &record);
	for (size_t i = 0; i < ARRAY_SIZE(queues) && queues[i] != NULL; i++) {
		record.record_case = WIRE__SNAP_RECORD__RECORD_QUEUE;
		record.queue = queues[i];
		put(&b, &record);
	}
	for (size_t i = 0; i < ARRAY_SIZE(pieces) && pieces[i] != NULL; i++) {
		record.record_case = WIRE__SNAP_RECORD__RECORD_MESSAGES;
		record.messages = pieces[i];
		put(&b, &record);
	}
	rc = state_restore_feed(r, b.data, b.len);
	state_restore_free(r);
	wire_buf_fini(&b);
	return rc;
}

static Wire__SnapQueue a_queue(uint64_t serial, const char *name)
{
	Wire__SnapQueue w = WIRE__SNAP_QUEUE__INIT;

	w.serial = serial;
	w.name = bytes_of(name);
	return w;
}

static void damaged_queues_are_refused(void **state)
{
	Wire__SnapQueue good = a_queue(1, "q");
	Wire__SnapQueue second = a_queue(2, "r");
	Wire__SnapQueue bad;

	(void)state;
	assert_int_equal(feed(&good, &second, NULL, NULL), 0);
	bad = a_queue(0, "q");
	assert_int_equal(feed(&bad, NULL, NULL, NULL), -EBADMSG);
	bad = a_queue(3, "q"); /* a serial that was never given */
	assert_int_equal(feed(&bad, NULL, NULL, NULL), -EBADMSG);
	bad = a_queue(1, "q@x");
	assert_int_equal(feed(&bad, NULL, NULL, NULL), -EBADMSG);
	bad = a_queue(1, "q");
	bad.mode = 0100000;
	assert_int_equal(feed(&bad, NULL, NULL, NULL), -EBADMSG);
	bad = a_queue(1, "r"); /* the same serial twice */
	assert_int_equal(feed(&good, &bad, NULL, NULL), -EBADMSG);
	bad = a_queue(2, "q"); /* the same name twice */
	assert_int_equal(feed(&good, &bad, NULL, NULL), -EBADMSG);
}

/* Early releases wrote single messages instead of chunks. */
static void damaged_single_messages_are_refused(void **state)
{
	Wire__SnapQueue q = a_queue(1, "q");
	Wire__SnapMessage m[2] = {WIRE__SNAP_MESSAGE__INIT, WIRE__SNAP_MESSAGE__INIT};
	Wire__SnapMessage *refs[2] = {&m[0], &m[1]};
	Wire__SnapMessages w = WIRE__SNAP_MESSAGES__INIT;

	(void)state;
	w.queue = 1;
	w.messages = refs;
	w.n_messages = 2;
	m[0].id = UINT64_C(5) << QUEUE_ID_SHIFT;
	m[1].id = (uint64_t)LAST_INDEX << QUEUE_ID_SHIFT;
	assert_int_equal(feed(&q, NULL, &w, NULL), 0);
	assert_int_equal(feed(&q, NULL, &w, &w), -EBADMSG);     /* the same messages again */
	m[1].id = (LAST_INDEX + UINT64_C(1)) << QUEUE_ID_SHIFT; /* not applied yet */
	assert_int_equal(feed(&q, NULL, &w, NULL), -EBADMSG);
	m[1].id = 7;
	assert_int_equal(feed(&q, NULL, &w, NULL), -EBADMSG);
	m[1].id = m[0].id; /* not larger than the one before */
	assert_int_equal(feed(&q, NULL, &w, NULL), -EBADMSG);
	m[1].id = m[0].id + 1;
	w.queue = 2; /* no such queue */
	assert_int_equal(feed(&q, NULL, &w, NULL), -EBADMSG);
	w.queue = 1;
	w.n_messages = 0;
	assert_int_equal(feed(&q, NULL, &w, NULL), -EBADMSG);
}

static void damaged_messages_are_refused(void **state)
{
	const uint64_t first = UINT64_C(5) << QUEUE_ID_SHIFT;
	Wire__SnapQueue q = a_queue(1, "q");
	Wire__SnapMessages good = WIRE__SNAP_MESSAGES__INIT;
	Wire__SnapMessages bad;
	uint64_t steps[2] = {first, 1};
	uint32_t lens[2] = {2, 1};
	uint32_t deliveries[2] = {0, 3};

	(void)state;
	good.queue = 1;
	good.steps = steps;
	good.lens = lens;
	good.deliveries = deliveries;
	good.n_steps = good.n_lens = good.n_deliveries = 2;
	good.data = bytes_of("abc");
	assert_int_equal(feed(&q, NULL, &good, NULL), 0);
	assert_int_equal(feed(&q, NULL, &good, &good), -EBADMSG); /* the same messages again */
	bad = good;
	bad.n_deliveries = 0;
	assert_int_equal(feed(&q, NULL, &bad, NULL), 0);
	bad.n_deliveries = 1;
	assert_int_equal(feed(&q, NULL, &bad, NULL), -EBADMSG);
	bad = good;
	bad.n_lens = 1;
	assert_int_equal(feed(&q, NULL, &bad, NULL), -EBADMSG);
	bad = good;
	bad.data = bytes_of("ab");
	assert_int_equal(feed(&q, NULL, &bad, NULL), -EBADMSG);
	bad.data = bytes_of("abcd");
	assert_int_equal(feed(&q, NULL, &bad, NULL), -EBADMSG);
	steps[1] = 0; /* not larger than the one before */
	assert_int_equal(feed(&q, NULL, &good, NULL), -EBADMSG);
	steps[1] = UINT64_MAX; /* wraps around to a smaller id */
	assert_int_equal(feed(&q, NULL, &good, NULL), -EBADMSG);
	steps[1] = (uint64_t)LAST_INDEX << QUEUE_ID_SHIFT; /* not applied yet */
	assert_int_equal(feed(&q, NULL, &good, NULL), -EBADMSG);
	steps[1] -= first;
	assert_int_equal(feed(&q, NULL, &good, NULL), 0);
	steps[0] = 7;
	assert_int_equal(feed(&q, NULL, &good, NULL), -EBADMSG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(queues_come_back_as_they_were),
		unit_test_with_state(retry_delays_come_back),
		unit_test_with_state(messages_may_be_far_apart_in_the_log),
		unit_test_with_state(an_older_format_keeps_no_output_and_no_time),
		unit_test_with_state(only_format_9_notes_the_machine_of_a_failure),
		unit_test_with_state(a_full_chunk_with_the_largest_labels_is_restored),
		unit_test_with_state(a_queue_that_is_removed_meanwhile_is_in_the_snapshot),
		unit_test_with_state(a_snapshot_that_is_given_up_leaves_nothing_behind),
		unit_test_with_state(a_message_of_the_largest_size_fits_a_record),
		unit_test_with_state(snapshots_are_of_one_moment_whatever_happens_meanwhile),
		cmocka_unit_test(damaged_queues_are_refused),
		cmocka_unit_test(damaged_single_messages_are_refused),
		cmocka_unit_test(damaged_messages_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
