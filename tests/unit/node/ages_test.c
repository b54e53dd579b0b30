/*
 * ages_test.c - when messages were pushed, as far as a node remembers.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/ages.h"

static void a_time_is_right_to_the_second(void **state)
{
	struct ages a;

	(void)state;
	ages_begin(&a, 5, 1000000);
	for (uint64_t i = 6; i < 500; i++) {
		ages_note(&a, i, 1000000 + 100 * i);
	}
	assert_int_equal(ages_time(&a, 3), 1000000); /* only a snapshot had it */
	for (uint64_t i = 20; i < 500; i++) {
		assert_in_range(ages_time(&a, i), 1000000 + 100 * i - 1000, 1000000 + 100 * i);
	}
}

/* Otherwise a message would seem to be as old as the one before the pause. */
static void a_pause_makes_no_message_older(void **state)
{
	const uint64_t pause_ms = 100000000;
	struct ages a;

	(void)state;
	ages_begin(&a, 0, 0);
	ages_note(&a, 1, 2000);
	ages_note(&a, 2, pause_ms);
	for (uint64_t i = 3; i < 20 * AGES_MAX; i++) {
		ages_note(&a, i, pause_ms + 1000 * i);
	}
	assert_int_equal(ages_time(&a, 2), pause_ms);
	for (uint64_t i = 3; i < 20 * AGES_MAX; i++) {
		uint64_t true_ms = pause_ms + 1000 * i;

		assert_in_range(ages_time(&a, i), true_ms - a.every_ms, true_ms);
	}
	assert_in_range(a.n, AGES_MAX / 4, AGES_MAX);
}

static void a_clock_that_is_set_back_does_no_harm(void **state)
{
	struct ages a;

	(void)state;
	ages_begin(&a, 0, 50000);
	ages_note(&a, 1, 100000);
	ages_note(&a, 2, 10);
	ages_note(&a, 3, 100999);
	ages_note(&a, 4, 101000);
	assert_int_equal(ages_time(&a, 2), 100000);
	assert_int_equal(ages_time(&a, 4), 101000);
}

static void what_only_a_snapshot_has_is_as_old_as_the_first_known_time(void **state)
{
	static struct ages a;

	(void)state;
	ages_begin(&a, 5, 0);
	ages_note(&a, 5, 900000); /* the start of the node */
	ages_note(&a, 5, 0);
	assert_int_equal(ages_time(&a, 3), 900000);
	ages_note(&a, 6, 500000); /* its log is replayed */
	ages_note(&a, 7, 600000);
	assert_int_equal(ages_time(&a, 3), 500000);
	assert_int_equal(ages_time(&a, 7), 600000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_only_a_snapshot_has_is_as_old_as_the_first_known_time),
		cmocka_unit_test(a_time_is_right_to_the_second),
		cmocka_unit_test(a_pause_makes_no_message_older),
		cmocka_unit_test(a_clock_that_is_set_back_does_no_harm),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
