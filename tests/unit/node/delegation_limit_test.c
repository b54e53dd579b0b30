/*
 * delegation_limit_test.c - limits of delegations: beyond them, locks go through the log.
 */
#include "tests/unit/node/delegation_fixture.h"

#include <stdio.h>

#include "core/wire.h"

static void the_longest_unused_goes_over_the_limit(void **state)
{
	struct world *w = world_new_with(3, true);

	(void)state;
	w->options.delegations_idle_max = 2;
	crash(w, 2);
	restart(w, 2);
	elect(w, 1);
	delegate_to_2(w, "x");
	delegate_to_2(w, "y");
	now(w, 2, "x", 7, EX, ST_OK);
	unlock(w, 2, "x", 7);
	delegate_to_2(w, "z");
	assert_null(lock_in_state(w, 1, "y"));
	assert_int_equal(delegate(w, "x"), 2);
	world_free(w);
}

static void the_limit_of_holders_of_one_lock(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	for (uint64_t owner = 1; owner <= 300; owner++) {
		lock(w, 2, "x", owner, SH, &ask);
		settle(w);
		assert_answer(&ask, ST_OK);
	}
	assert_int_equal(delegate(w, "x"), 0);
	assert_lock(w, "x", 300, 0);
}

/* A release in the middle of a range leaves two ranges. */
static void the_limit_counts_what_releases_leave(void **state)
{
	struct world *w = *state;
	struct ask ask;

	delegate_to_2(w, "x");
	lock_range(w, 2, "x", 7, EX_NB, CORE_RANGE_WHOLE, &ask);
	assert_answer(&ask, ST_OK);
	for (uint64_t byte = 1; byte < 600; byte += 2) {
		unlock_range(w, 2, "x", 7, R(byte, byte));
	}
	settle(w);
	assert_int_equal(delegate(w, "x"), 0);
	assert_lock(w, "x", 301, 0);
}

#define with_world(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_longest_unused_goes_over_the_limit),
		with_world(the_limit_of_holders_of_one_lock),
		with_world(the_limit_counts_what_releases_leave),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
