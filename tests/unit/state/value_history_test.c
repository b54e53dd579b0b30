/*
 * value_history_test.c - the checker of the mount tests: which histories it accepts, and which not.
 *
 * Times are small numbers. A node has to write a value back before it is older than 10.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/mount/cache/value_history.h"

enum {
	VALUE,
	LOG,
	WRITEBACK = 10
};

static int setup(void **state)
{
	struct history *h = calloc(1, sizeof(*h));

	assert_non_null(h);
	h->writeback = WRITEBACK;
	history_add(h, &(struct event){.key = VALUE, .write = true, .synced = true, .end = 1});
	history_add(h, &(struct event){.key = LOG, .write = true, .synced = true, .end = 1});
	*state = h;
	return 0;
}

static int teardown(void **state)
{
	history_fini(*state);
	free(*state);
	return 0;
}

static void writes(struct history *h, unsigned node, uint64_t number, uint64_t begin, uint64_t end)
{
	history_add(h, &(struct event){.key = VALUE,
			       .node = node,
			       .write = true,
			       .number = number,
			       .begin = begin,
			       .end = end});
}

static void syncs(struct history *h, unsigned node, uint64_t number, uint64_t begin, uint64_t end)
{
	writes(h, node, number, begin, end);
	h->events[h->n - 1].synced = true;
}

static void reads(struct history *h, unsigned node, uint64_t number, uint64_t begin, uint64_t end)
{
	history_add(h,
		&(struct event){
			.key = VALUE, .node = node, .number = number, .begin = begin, .end = end});
}

static void appends(struct history *h, unsigned node, uint64_t number, uint64_t begin, uint64_t end)
{
	writes(h, node, number, begin, end);
	h->events[h->n - 1].key = LOG;
}

/* The node reads a log that ends with record `number`, and record `of` before it. */
static void sees(struct history *h, unsigned node, uint64_t number, uint64_t of, uint64_t begin)
{
	reads(h, node, number, begin, begin + 1);
	h->events[h->n - 1].key = LOG;
	if (number != 0) {
		history_add_behind(h, number, of);
	}
}

static void trouble(struct history *h, unsigned node, uint64_t begin, uint64_t end)
{
	history_add_trouble(h, &(struct trouble){.node = node, .begin = begin, .end = end});
}

static void assert_possible(struct history *h)
{
	assert_true(history_check(h, LOG));
}

static void assert_impossible(struct history *h)
{
	assert_false(history_check(h, LOG));
}

/* --- without losses --------------------------------------------------------------------------- */

static void concurrent_writes_have_some_order(void **state)
{
	writes(*state, 1, 1, 10, 30);
	writes(*state, 2, 2, 10, 30);
	reads(*state, 3, 2, 11, 15);
	reads(*state, 3, 1, 16, 20);
	assert_possible(*state);
}

static void nothing_is_read_twice_with_another_in_between(void **state)
{
	writes(*state, 1, 1, 10, 30);
	writes(*state, 2, 2, 10, 30);
	reads(*state, 3, 2, 11, 15);
	reads(*state, 3, 1, 16, 20);
	reads(*state, 3, 2, 21, 25);
	assert_impossible(*state);
}

static void what_was_answered_is_read(void **state)
{
	writes(*state, 1, 1, 10, 20);
	reads(*state, 2, 0, 21, 22);
	assert_impossible(*state);
}

static void nothing_is_read_before_it_is_written(void **state)
{
	writes(*state, 1, 1, 10, 20);
	reads(*state, 2, 1, 8, 9);
	assert_impossible(*state);
}

static void a_failed_write_may_happen_late_or_never(void **state)
{
	writes(*state, 1, 1, 10, UINT64_MAX);
	writes(*state, 1, 2, 10, UINT64_MAX);
	reads(*state, 2, 0, 40, 41);
	reads(*state, 2, 1, 50, 51);
	assert_possible(*state);
}

static void a_log_grows_at_its_end(void **state)
{
	appends(*state, 1, 1, 10, 30);
	appends(*state, 2, 2, 10, 30);
	sees(*state, 3, 2, 0, 20);
	sees(*state, 3, 1, 2, 40);
	assert_possible(*state);
}

static void no_answered_record_is_missing(void **state)
{
	appends(*state, 1, 1, 10, 20);
	sees(*state, 3, 0, 0, 40);
	assert_impossible(*state);
}

static void no_record_is_in_two_places(void **state)
{
	appends(*state, 1, 1, 10, 30);
	appends(*state, 2, 2, 10, 30);
	sees(*state, 3, 1, 0, 15);
	sees(*state, 3, 2, 1, 40);
	history_add_behind(*state, 1, 2);
	assert_impossible(*state);
}

/* --- with losses ------------------------------------------------------------------------------ */

static void what_was_new_is_lost_with_its_node(void **state)
{
	writes(*state, 1, 1, 45, 46);
	reads(*state, 1, 1, 47, 48);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 0, 51, 71);
	reads(*state, 1, 0, 80, 81);
	assert_possible(*state);
}

static void it_does_not_come_back(void **state)
{
	writes(*state, 1, 1, 45, 46);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 0, 51, 71);
	reads(*state, 1, 1, 80, 81);
	assert_impossible(*state);
}

static void other_nodes_lose_nothing(void **state)
{
	writes(*state, 2, 1, 45, 46);
	trouble(*state, 1, 50, 70);
	reads(*state, 3, 0, 71, 72);
	assert_impossible(*state);
}

static void nothing_old_is_lost(void **state)
{
	writes(*state, 1, 1, 30, 39);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 0, 71, 72);
	assert_impossible(*state);
}

static void nothing_synced_is_lost(void **state)
{
	syncs(*state, 1, 1, 45, 46);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 0, 71, 72);
	assert_impossible(*state);
}

static void nothing_synced_is_lost_below_what_may_be(void **state)
{
	syncs(*state, 1, 1, 45, 46);
	writes(*state, 1, 2, 47, 48);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 0, 71, 72);
	assert_impossible(*state);
}

static void nothing_that_others_have_seen_is_lost(void **state)
{
	writes(*state, 1, 1, 45, 46);
	reads(*state, 2, 1, 47, 48);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 0, 71, 72);
	assert_impossible(*state);
}

static void nothing_is_lost_before_there_is_trouble(void **state)
{
	writes(*state, 1, 1, 45, 46);
	reads(*state, 2, 0, 47, 48);
	trouble(*state, 1, 50, 70);
	assert_impossible(*state);
}

static void a_read_under_way_sees_a_loss_before_the_next_write(void **state)
{
	writes(*state, 1, 1, 45, 46);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 0, 51, 90);
	writes(*state, 3, 2, 60, 80);
	reads(*state, 1, 2, 81, 82);
	assert_possible(*state);
}

/* The next write is answered while the read goes on, and is lost as well. */
static void a_read_under_way_sees_a_loss_that_takes_the_next_write(void **state)
{
	struct history *h = *state;

	syncs(h, 1, 1, 10, 20);
	writes(h, 1, 2, 30, 40);
	trouble(h, 1, 45, 100);
	reads(h, 2, 1, 48, 120);
	writes(h, 1, 3, 50, 110);
	reads(h, 2, 1, 130, 140);
	assert_possible(h);
}

static void what_is_left_may_have_been_answered_after_what_was_lost(void **state)
{
	syncs(*state, 1, 1, 40, 47);
	writes(*state, 1, 2, 42, 44);
	reads(*state, 1, 2, 48, 49);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 1, 71, 72);
	assert_possible(*state);
}

/* The read on node 2 begins before the one on node 1, and takes effect after it. */
static void a_waiting_read_sees_what_is_left_of_concurrent_writes(void **state)
{
	writes(*state, 1, 1, 40, 44);
	writes(*state, 1, 2, 41, 46);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 1, 52, 71);
	reads(*state, 1, 2, 53, 54);
	assert_possible(*state);
}

static void a_waiting_read_does_not_see_what_is_lost(void **state)
{
	writes(*state, 1, 1, 40, 44);
	trouble(*state, 1, 50, 70);
	reads(*state, 2, 1, 52, 75);
	reads(*state, 3, 0, 53, 71);
	assert_impossible(*state);
}

static void a_log_goes_on_where_a_loss_has_left_it(void **state)
{
	appends(*state, 1, 1, 41, 42);
	appends(*state, 1, 2, 43, 44);
	appends(*state, 1, 3, 45, 46); /* seen by nobody */
	sees(*state, 1, 2, 1, 44);
	history_add_behind(*state, 1, 0);
	trouble(*state, 1, 50, 70);
	appends(*state, 2, 4, 60, 75);
	sees(*state, 3, 4, 1, 80);
	assert_possible(*state);
}

static void an_old_record_is_not_lost(void **state)
{
	appends(*state, 1, 1, 30, 39);
	trouble(*state, 1, 50, 70);
	sees(*state, 3, 0, 0, 80);
	assert_impossible(*state);
}

/* All losses are from one write-back time, even if the node goes on when it is cut off. */
static void no_more_is_lost_than_of_so_long(void **state)
{
	appends(*state, 1, 1, 45, 46);
	appends(*state, 1, 2, 58, 59);
	trouble(*state, 1, 50, 70);
	sees(*state, 3, 0, 0, 80);
	assert_impossible(*state);
}

static void no_more_of_a_value_is_lost_than_of_so_long(void **state)
{
	writes(*state, 1, 1, 30, UINT64_MAX);
	reads(*state, 1, 1, 32, 33);
	writes(*state, 1, 2, 45, 46);
	writes(*state, 1, 3, 58, 59);
	trouble(*state, 1, 50, 70);
	reads(*state, 3, 1, 80, 81);
	assert_impossible(*state);
}

static void no_more_is_lost_of_records_that_were_read(void **state)
{
	appends(*state, 1, 1, 45, 46);
	appends(*state, 1, 2, 58, 59);
	sees(*state, 1, 2, 1, 60);
	history_add_behind(*state, 1, 0);
	trouble(*state, 1, 50, 70);
	appends(*state, 2, 3, 80, 81);
	sees(*state, 2, 3, 0, 82);
	assert_impossible(*state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(concurrent_writes_have_some_order),
		TEST(nothing_is_read_twice_with_another_in_between),
		TEST(what_was_answered_is_read),
		TEST(nothing_is_read_before_it_is_written),
		TEST(a_failed_write_may_happen_late_or_never),
		TEST(a_log_grows_at_its_end),
		TEST(no_answered_record_is_missing),
		TEST(no_record_is_in_two_places),
		TEST(what_was_new_is_lost_with_its_node),
		TEST(it_does_not_come_back),
		TEST(other_nodes_lose_nothing),
		TEST(nothing_old_is_lost),
		TEST(nothing_synced_is_lost),
		TEST(nothing_synced_is_lost_below_what_may_be),
		TEST(nothing_that_others_have_seen_is_lost),
		TEST(nothing_is_lost_before_there_is_trouble),
		TEST(a_read_under_way_sees_a_loss_before_the_next_write),
		TEST(a_read_under_way_sees_a_loss_that_takes_the_next_write),
		TEST(what_is_left_may_have_been_answered_after_what_was_lost),
		TEST(a_waiting_read_sees_what_is_left_of_concurrent_writes),
		TEST(a_waiting_read_does_not_see_what_is_lost),
		TEST(a_log_goes_on_where_a_loss_has_left_it),
		TEST(an_old_record_is_not_lost),
		TEST(no_more_is_lost_than_of_so_long),
		TEST(no_more_of_a_value_is_lost_than_of_so_long),
		TEST(no_more_is_lost_of_records_that_were_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
