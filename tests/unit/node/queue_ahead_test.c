/*
 * queue_ahead_test.c - readers that fetch messages ahead: no other consumer is served out of order
 * because of them.
 */
#include "tests/unit/node/queue_node_fixture.h"

#define N 4

static const char *const texts[N] = {"m1", "m2", "m3", "m4"};

static void push_all(struct world *w)
{
	for (size_t i = 0; i < N; i++) {
		push(w, 1, texts[i]);
	}
}

/* Read all messages: the first is in hand, the others are fetched ahead. */
static void read_all(struct world *w, uint64_t id, uint64_t reader, struct one *pops)
{
	push_all(w);
	for (size_t i = 0; i < N; i++) {
		read_as(w, id, reader, i == 0 ? CORE_POP_WAITS : CORE_POP_AHEAD, &pops[i]);
	}
	a_while(w);
	for (size_t i = 0; i < N; i++) {
		assert_has(w, id, &pops[i], texts[i], 1);
	}
}

static void what_was_fetched_ahead_is_not_passed(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one a[N], b;

	read_all(w, id, 1, a);
	push(w, 1, "m5");
	pop(w, owner(w), &b);
	a_while(w);
	assert_none(&b);
	for (size_t i = N; i-- > 1;) {
		give_back(w, id, &a[i]);
	}
	a_while(w);
	assert_has(w, owner(w), &b, "m2", 1); /* m1 is in hand, not ahead */
}

static void what_is_used_up_keeps_nobody_waiting(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one a[N], b;

	read_all(w, id, 1, a);
	push(w, 1, "m5");
	pop_as(w, owner(w), false, &b);
	for (size_t i = 0; i < N - 1; i++) {
		ack(w, id, &a[i]);
	}
	a_while(w);
	assert_none(&b);
	keep_pop(w, id, &a[N - 1]);
	a_while(w);
	assert_has(w, owner(w), &b, "m5", 1);
	assert_has(w, id, &a[N - 1], texts[N - 1], 1);
}

/* If the frame that reports the kept message is lost, the next list makes up for it. */
static void what_is_kept_is_told_again(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	uint64_t to = owner(w);
	struct one a[2], b;

	push_all(w);
	read_as(w, id, 1, CORE_POP_WAITS, &a[0]);
	read_as(w, id, 1, CORE_POP_AHEAD, &a[1]);
	a_while(w);
	ack(w, id, &a[0]);
	a_while(w);
	keep(w, id, to, WIRE__FRAME__BODY_QUEUE_RETURN);
	keep_pop(w, id, &a[1]);
	assert_int_equal(n_kept(w, id, to), 1);
	lose(w, id, to);
	(void)release(w, id, to);
	pop(w, to, &b);
	pass(w, 3000);
	assert_has(w, to, &b, "m3", 1);
}

static void nobody_is_ahead_of_others(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one a[2], b, c;

	push_all(w);
	pop(w, owner(w), &b);
	a_while(w);
	assert_has(w, owner(w), &b, "m1", 1);
	read_as(w, id, 1, CORE_POP_WAITS, &a[0]);
	read_as(w, id, 1, CORE_POP_AHEAD, &a[1]);
	a_while(w);
	assert_has(w, id, &a[0], "m2", 1);
	assert_answer(&a[1], ST_BUSY);
	read_as(w, id, 2, CORE_POP_WAITS, &c); /* another reader on the same node */
	a_while(w);
	assert_has(w, id, &c, "m3", 1);
}

static void who_polls_is_not_passed(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one a, b, c;

	push_all(w);
	read_as(w, id, 1, CORE_POP_POLLS, &a);
	a_while(w);
	assert_has(w, id, &a, "m1", 1);
	pop(w, owner(w), &b);
	a_while(w);
	assert_none(&b);
	give_back(w, id, &a);
	a_while(w);
	assert_has(w, owner(w), &b, "m1", 1);
	read_as(w, id, 1, CORE_POP_POLLS, &a); /* although another consumer has m1 */
	a_while(w);
	assert_has(w, id, &a, "m2", 1);
	pop(w, owner(w), &c);
	keep_pop(w, id, &a);
	a_while(w);
	assert_has(w, owner(w), &c, "m3", 1);
}

/* A reader without a message in hand would get the later message before the earlier one. */
static void nobody_is_ahead_of_nothing(void **state)
{
	struct world *w = *state;
	struct one o;

	push_all(w);
	read_as(w, consumer(w, 0), 1, CORE_POP_AHEAD, &o);
	a_while(w);
	assert_answer(&o, ST_BUSY);
}

static void jobs_with_a_single_delivery_are_not_fetched_ahead(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one a[2];

	set_attr(w, &(struct core_queue_attr){.max_deliveries = 1}, CORE_QUEUE_SET_MAX_DELIVERIES);
	push_all(w);
	read_as(w, id, 1, CORE_POP_WAITS, &a[0]);
	read_as(w, id, 1, CORE_POP_AHEAD, &a[1]);
	a_while(w);
	assert_has(w, id, &a[0], "m1", 1);
	assert_answer(&a[1], ST_BUSY);
}

static void a_new_owner_knows_who_is_ahead(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	struct one a[N], b;

	read_all(w, id, 1, a);
	push(w, 1, "m5");
	crash(w, owner(w));
	pass(w, 10000);
	assert_has(w, id, &a[1], texts[1], 1);
	pop(w, id, &b);
	a_while(w);
	assert_none(&b);
	for (size_t i = N; i-- > 1;) {
		give_back(w, id, &a[i]);
	}
	a_while(w);
	assert_has(w, id, &b, "m2", 1);
}

static void remove_first(struct world *w, uint64_t id)
{
	struct one removal = {0};
	uint64_t first = first_message(w, id, serial(w, id)).public_id;
	struct core_move move = {.queue = serial(w, id), .ids = &first, .n = 1};

	removal.op = core_queue_move(core_at(w, id), &move, on_done, &removal);
	flush(w, id);
	a_while(w);
	assert_answer(&removal, ST_OK);
}

static void a_reader_whose_next_message_is_removed_keeps_the_order(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	uint64_t from = owner(w);
	struct one a[2];

	push_all(w);
	keep(w, from, id, WIRE__FRAME__BODY_QUEUE_GIVE);
	read_as(w, id, 1, CORE_POP_WAITS, &a[0]);
	read_as(w, id, 1, CORE_POP_AHEAD, &a[1]);
	settle(w);
	remove_first(w, id);
	assert_int_not_equal(release(w, from, id), 0);
	a_while(w);
	assert_has(w, id, &a[0], "m2", 1);
}

/* The lists of its node say that the pop still waits, so the owner serves it a second time. */
static void a_reader_that_hears_late_of_a_removed_message_keeps_the_order(void **state)
{
	struct world *w = *state;
	uint64_t id = consumer(w, 0);
	uint64_t from = owner(w);
	struct one a;

	push(w, 1, "m1");
	keep(w, from, id, WIRE__FRAME__BODY_QUEUE_GIVE);
	read_as(w, id, 1, CORE_POP_WAITS, &a);
	settle(w);
	remove_first(w, id);
	pass(w, 5000);
	assert_int_not_equal(release(w, from, id), 0);
	settle(w);
	keep(w, from, id, WIRE__FRAME__BODY_QUEUE_GIVE);
	push(w, 1, "m2");
	push(w, 1, "m3");
	assert_int_not_equal(release(w, from, id), 0);
	a_while(w);
	assert_has(w, id, &a, "m2", 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(what_was_fetched_ahead_is_not_passed),
		queue_test(what_is_used_up_keeps_nobody_waiting),
		queue_test(what_is_kept_is_told_again),
		queue_test(nobody_is_ahead_of_others),
		queue_test(who_polls_is_not_passed),
		queue_test(nobody_is_ahead_of_nothing),
		queue_test(jobs_with_a_single_delivery_are_not_fetched_ahead),
		queue_test(a_new_owner_knows_who_is_ahead),
		queue_test(a_reader_whose_next_message_is_removed_keeps_the_order),
		queue_test(a_reader_that_hears_late_of_a_removed_message_keeps_the_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
