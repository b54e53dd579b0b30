/*
 * queue_full_test.c - pushes that wait for room in a full queue, or on the way to the leader.
 */
#include "tests/unit/node/queue_node_fixture.h"

static void a_push_waits_for_room_for_as_long_as_it_takes(void **state)
{
	const struct core_queue_attr one_only = {.max_depth = 1};
	struct world *w = *state;
	struct one waits[2], refused, has;

	set_attr(w, &one_only, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	push_begin(w, 2, "no", &refused);
	push_as(w, 3, "m2", true, &waits[0]);
	a_while(w);
	push_as(w, 3, "m3", true, &waits[1]);
	pass(w, 60000);
	assert_answer(&refused, ST_FULL);
	assert_none(&waits[0]);
	assert_none(&waits[1]);
	pop(w, 1, &has);
	a_while(w);
	assert_has(w, 1, &has, "m1", 1);
	ack(w, 1, &has);
	a_while(w);
	assert_answer(&waits[0], ST_OK);
	assert_none(&waits[1]);
	set_attr(w, &(struct core_queue_attr){.max_depth = 2}, CORE_QUEUE_SET_MAX_DEPTH);
	assert_answer(&waits[1], ST_OK);
	assert_int_equal(depth(w, 1), 2);
}

/* Otherwise each message costs as many commands as there are producers. */
static void room_for_one_is_tried_by_one(void **state)
{
	const struct core_queue_attr one_only = {.max_depth = 1};
	struct world *w = *state;
	struct one waits[20], has;
	uint64_t before;

	set_attr(w, &one_only, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	for (size_t i = 0; i < ARRAY_SIZE(waits); i++) {
		push_as(w, 2, "m2", true, &waits[i]);
	}
	pop(w, 1, &has);
	a_while(w);
	before = state_index(node_state(node_at(w, 1)));
	ack(w, 1, &has);
	a_while(w);
	assert_answer(&waits[0], ST_OK);
	assert_none(&waits[1]);
	assert_int_equal(state_index(node_state(node_at(w, 1))), before + 2);
}

/* Otherwise small pushes take each place as it becomes free. */
static void a_batch_is_not_passed_for_ever(void **state)
{
	const struct core_queue_attr three = {.max_depth = 3};
	const struct core_bytes messages[3] = {{"b1", 2}, {"b2", 2}, {"b3", 2}};
	const struct core_push batch = {
		.name = name_of(Q), .messages = messages, .n = 3, .wait = true, .mode = 0600};
	struct world *w = *state;
	struct one big = {0};
	struct one has;

	set_attr(w, &three, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	push(w, 1, "m2");
	push(w, 1, "m3");
	notice(w, 2);
	big.op = core_queue_push(core_at(w, 2), &batch, on_done, &big);
	flush(w, 2);
	for (unsigned i = 0; i < 10; i++) {
		pop(w, 1, &has);
		a_while(w);
		ack(w, 1, &has);
		a_while(w);
		if (big.answers > 0) {
			break;
		}
		push(w, 1, "small");
	}
	assert_answer(&big, ST_OK);
	assert_int_equal(depth(w, 1), 5);
}

/* Push the last line of a file that is closed on node `id`, while the queue is full. */
static void close_half_a_line(struct world *w, uint64_t id, struct one *ret_one)
{
	const struct core_bytes line = {"half", 4};
	const struct core_push last = {
		.name = name_of(Q), .messages = &line, .n = 1, .last = true, .mode = 0600};

	*ret_one = (struct one){0};
	notice(w, id);
	ret_one->op = core_queue_push(core_at(w, id), &last, on_done, ret_one);
	flush(w, id);
	a_while(w);
}

/* A line that close(2) has acknowledged must survive the node. */
static void the_last_line_of_a_closed_file_is_safe_in_a_full_queue(void **state)
{
	const struct core_queue_attr one_only = {.max_depth = 1};
	struct world *w = *state;
	uint64_t id = leader_of(w) % 3 + 1;
	struct one o;

	set_attr(w, &one_only, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	close_half_a_line(w, id, &o);
	assert_answer(&o, ST_OK);
	crash(w, id);
	(void)settled_leader(w);
	assert_int_equal(depth(w, id % 3 + 1), 2);
	assert_int_equal(depth(w, (id + 1) % 3 + 1), 2);
}

static void a_push_of_nothing_waits_for_room(void **state)
{
	const struct core_queue_attr one_only = {.max_depth = 1};
	struct core_push nothing = {.name = name_of(Q), .wait = true};
	struct core_queue_info info;
	struct world *w = *state;
	struct one o = {0};
	struct one has;

	set_attr(w, &one_only, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	notice(w, 2);
	assert_true(core_queue_find(core_at(w, 2), name_of(Q), &info));
	nothing.queue = info.queue;
	o.op = core_queue_push(core_at(w, 2), &nothing, on_done, &o);
	flush(w, 2);
	pass(w, 2000);
	assert_none(&o);
	pop(w, 1, &has);
	a_while(w);
	ack(w, 1, &has);
	a_while(w);
	assert_answer(&o, ST_OK);
	assert_int_equal(depth(w, 1), 0);
}

/* Perhaps no other push or pop ever comes that would end the wait. */
static void a_batch_that_is_due_takes_the_room_there_is(void **state)
{
	const struct core_queue_attr three = {.max_depth = 3};
	const struct core_bytes messages[3] = {{"b1", 2}, {"b2", 2}, {"b3", 2}};
	const struct core_push batch = {
		.name = name_of(Q), .messages = messages, .n = 3, .wait = true, .mode = 0600};
	struct world *w = *state;
	struct one big = {0};

	set_attr(w, &three, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	push(w, 1, "m2");
	notice(w, 2);
	big.op = core_queue_push(core_at(w, 2), &batch, on_done, &big);
	flush(w, 2);
	pass(w, 800);
	assert_none(&big);
	pass(w, 800);
	assert_answer(&big, ST_OK);
	assert_int_equal(depth(w, 1), 5);
}

/* Start a push on node 2 that waits for room. */
static void push_without_room(struct world *w, struct one *ret_one)
{
	const struct core_queue_attr one_only = {.max_depth = 1};

	set_attr(w, &one_only, CORE_QUEUE_SET_MAX_DEPTH);
	push(w, 1, "m1");
	push_as(w, 2, "m2", true, ret_one);
}

static void a_push_that_waits_for_room_can_be_given_up(void **state)
{
	struct world *w = *state;
	struct one o;

	push_without_room(w, &o);
	a_while(w);
	notice(w, 2);
	assert_true(core_queue_interrupt(core_at(w, 2), o.op));
	assert_answer(&o, ST_CANCELLED);
	set_attr(w, &(struct core_queue_attr){.max_depth = 0}, CORE_QUEUE_SET_MAX_DEPTH);
	assert_int_equal(depth(w, 2), 1);
}

/* The kernel reports an interrupt only once: a push that waited after it would wait for ever. */
static void who_was_interrupted_before_does_not_wait_for_room(void **state)
{
	struct world *w = *state;
	struct one o;

	push_without_room(w, &o);
	notice(w, 2);
	assert_false(core_queue_interrupt(core_at(w, 2), o.op));
	assert_none(&o);
	a_while(w);
	assert_answer(&o, ST_CANCELLED);
	set_attr(w, &(struct core_queue_attr){.max_depth = 0}, CORE_QUEUE_SET_MAX_DEPTH);
	assert_int_equal(depth(w, 2), 1);
}

static void what_nobody_asks_for_any_more_does_not_wait_for_room(void **state)
{
	struct world *w = *state;
	struct one o;

	push_without_room(w, &o);
	notice(w, 2);
	core_queue_forget(core_at(w, 2), o.op);
	a_while(w);
	set_attr(w, &(struct core_queue_attr){.max_depth = 0}, CORE_QUEUE_SET_MAX_DEPTH);
	a_while(w);
	assert_none(&o);
	assert_int_equal(depth(w, 2), 1);
}

/* Otherwise the message would come behind later ones of its caller. */
static void what_waits_for_room_and_is_forgotten_is_not_pushed(void **state)
{
	struct world *w = *state;
	struct one o;

	push_without_room(w, &o);
	a_while(w);
	notice(w, 2);
	core_queue_forget(core_at(w, 2), o.op);
	set_attr(w, &(struct core_queue_attr){.max_depth = 0}, CORE_QUEUE_SET_MAX_DEPTH);
	a_while(w);
	assert_none(&o);
	assert_int_equal(depth(w, 2), 1);
}

/* Node 2's commands do not arrive yet. Its first two pushes fill the way. */
static void push_large_jobs(struct world *w, struct one *pushes, size_t n)
{
	static char job[100000];

	memset(job, 'x', sizeof job - 1);
	push(w, 1, "m1");
	keep(w, 2, 1, WIRE__FRAME__BODY_PROPOSE);
	for (size_t i = 0; i < n; i++) {
		push_begin(w, 2, job, &pushes[i]);
	}
}

static void a_lock_passes_pushes_that_have_not_left(void **state)
{
	struct world *w = *state;
	struct one pushes[4];
	struct ask ask;

	push_large_jobs(w, pushes, ARRAY_SIZE(pushes));
	lock(w, 2, "x", 7, EX, &ask);
	assert_int_equal(n_kept(w, 2, 1), 3);
	(void)release(w, 2, 1);
	a_while(w);
	assert_answer(&ask, ST_OK);
	for (size_t i = 0; i < ARRAY_SIZE(pushes); i++) {
		assert_answer(&pushes[i], ST_OK);
	}
	assert_int_equal(depth(w, 1), 1 + ARRAY_SIZE(pushes));
}

/* Programs do not expect EINTR from a write to a queue that has room. */
static void a_signal_does_not_cancel_a_push_that_has_not_left(void **state)
{
	struct world *w = *state;
	struct one pushes[3];

	push_large_jobs(w, pushes, ARRAY_SIZE(pushes));
	assert_false(core_queue_interrupt(core_at(w, 2), pushes[2].op));
	(void)release(w, 2, 1);
	a_while(w);
	assert_answer(&pushes[2], ST_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(a_push_waits_for_room_for_as_long_as_it_takes),
		queue_test(room_for_one_is_tried_by_one),
		queue_test(the_last_line_of_a_closed_file_is_safe_in_a_full_queue),
		queue_test(a_push_of_nothing_waits_for_room),
		queue_test(a_batch_is_not_passed_for_ever),
		queue_test(a_batch_that_is_due_takes_the_room_there_is),
		queue_test(a_push_that_waits_for_room_can_be_given_up),
		queue_test(who_was_interrupted_before_does_not_wait_for_room),
		queue_test(what_nobody_asks_for_any_more_does_not_wait_for_room),
		queue_test(what_waits_for_room_and_is_forgotten_is_not_pushed),
		queue_test(a_lock_passes_pushes_that_have_not_left),
		queue_test(a_signal_does_not_cancel_a_push_that_has_not_left),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
