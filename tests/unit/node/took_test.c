/*
 * took_test.c - histograms of durations, and the durations of commits.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "daemon/server/commits.h"
#include "core/reports/took.h"

#define MS UINT64_C(1000000) /* in ns */

static uint64_t count(const struct took *t)
{
	uint64_t n = 0;

	for (unsigned i = 0; i <= TOOK_BUCKETS; i++) {
		n += t->buckets[i];
	}
	return n;
}

static void a_time_is_in_the_first_bucket_that_has_room_for_it(void **state)
{
	struct took t = {0};

	took_add(&t, 0);
	took_add(&t, 50);
	took_add(&t, 51);
	took_add(&t, UINT64_C(1) << 40);
	assert_int_equal(2, t.buckets[0]);
	assert_int_equal(1, t.buckets[1]);
	assert_int_equal(1, t.buckets[TOOK_BUCKETS]);
}

/* Otherwise a rate that is computed from them is wrong. */
static void what_is_printed_adds_up(void **state)
{
	struct wire_buf text = {0};
	struct took t = {0};

	took_add(&t, 80);
	took_add(&t, 700000);
	took_print(&text, "x_seconds", "op=\"a\"", &t);
	wire_buf_append(&text, "", 1);
	assert_non_null(strstr((char *)text.data, "x_seconds_bucket{op=\"a\",le=\"5e-05\"} 0\n"));
	assert_non_null(strstr((char *)text.data, "x_seconds_bucket{op=\"a\",le=\"0.0001\"} 1\n"));
	assert_non_null(strstr((char *)text.data, "x_seconds_bucket{op=\"a\",le=\"+Inf\"} 2\n"));
	assert_non_null(strstr((char *)text.data, "x_seconds_sum{op=\"a\"} 0.700080\n"));
	assert_non_null(strstr((char *)text.data, "x_seconds_count{op=\"a\"} 2\n"));
	wire_buf_fini(&text);
}

static void a_commit_takes_from_the_log_to_the_majority(void **state)
{
	struct commits c = {0};
	struct took t = {0};

	commits_look(&c, 5, 3, 10 * MS, &t);
	commits_look(&c, 7, 3, 11 * MS, &t);
	assert_int_equal(0, count(&t));
	commits_look(&c, 7, 6, 12 * MS, &t); /* 5 is committed, 7 is not */
	assert_int_equal(1, count(&t));
	assert_int_equal(2000, t.us);
	commits_look(&c, 7, 7, 14 * MS, &t);
	assert_int_equal(2, count(&t));
	assert_int_equal(5000, t.us);
}

static void what_another_leader_has_replaced_was_never_committed(void **state)
{
	struct commits c = {0};
	struct took t = {0};

	commits_look(&c, 9, 3, 10 * MS, &t);
	commits_look(&c, 4, 3, 11 * MS, &t);
	commits_look(&c, 9, 9, 500 * MS, &t);
	assert_int_equal(0, count(&t));
}

static void more_than_there_is_room_for_is_not_measured(void **state)
{
	struct commits c = {0};
	struct took t = {0};

	for (uint64_t i = 1; i <= 2 * COMMITS_MAX; i++) {
		commits_look(&c, i, 0, i * MS, &t);
	}
	commits_look(&c, 2 * COMMITS_MAX, 2 * COMMITS_MAX, 1000 * MS, &t);
	assert_int_equal(COMMITS_MAX, count(&t));
}

static void the_slots_of_commits_are_used_again(void **state)
{
	const uint64_t under_way = COMMITS_MAX - 1, n = 4 * (uint64_t)COMMITS_MAX;
	struct commits c = {0};
	struct took t = {0};

	for (uint64_t i = 1; i <= n + under_way; i++) {
		commits_look(&c, i, i - MIN(i, under_way), i * MS, &t);
	}
	assert_int_equal(n, count(&t));
	assert_int_equal(n * under_way * 1000, t.us);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_time_is_in_the_first_bucket_that_has_room_for_it),
		cmocka_unit_test(what_is_printed_adds_up),
		cmocka_unit_test(a_commit_takes_from_the_log_to_the_majority),
		cmocka_unit_test(what_another_leader_has_replaced_was_never_committed),
		cmocka_unit_test(more_than_there_is_room_for_is_not_measured),
		cmocka_unit_test(the_slots_of_commits_are_used_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
