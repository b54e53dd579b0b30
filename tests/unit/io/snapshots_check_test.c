/*
 * snapshots_check_test.c - the steps of the background check, on snapshots and chunk files.
 */
#include "tests/unit/io/snapshots_fixture.h"

#include <xxhash.h>

#define TWO_STEPS 1100000 /* bytes of a snapshot */

/* Returns whether the snapshot has further parts. */
static bool check_step(struct node *n, bool first)
{
	const unsigned before = n->n_checked;

	snapshots_check(n->s, first);
	WAIT_FOR(n, n->n_checked > before);
	return n->more_to_check;
}

static void damage_is_found_by_the_step_that_reads_it(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	take_snapshot(n, 50, TWO_STEPS);
	assert_true(check_step(n, true));
	assert_false(check_step(n, false));
	overwrite(path_of(n, "50-7"), TWO_STEPS);
	assert_true(check_step(n, true));
	assert_int_equal(n->damaged_index, 0);
	assert_false(check_step(n, false));
	assert_int_equal(n->damaged_index, 50);
}

static void a_missing_snapshot_is_damaged(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	take_snapshot(n, 50, 100);
	assert_int_equal(unlink(path_of(n, "50-7")), 0);
	assert_false(check_step(n, true));
	assert_int_equal(n->damaged_index, 50);
}

static void the_check_of_a_replaced_snapshot_ends(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	take_snapshot(n, 50, TWO_STEPS + (1 << 20));
	assert_true(check_step(n, true));
	take_snapshot(n, 51, 100);
	assert_false(check_step(n, false));
	assert_int_equal(n->damaged_index, 0);
}

static void only_a_damaged_chunk_is_reported(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;
	const struct backlog_env env = snapshots_backlog_env(n->s);
	const uint64_t check = XXH3_64bits("abc", 3);
	const struct chunk_place places[] = {{1, 0, 3, check}, {1, 3, 3, check}, {1, 6, 3, check}};

	assert_true(env.write(env.ctx, 1, 0, "abcaXcabc", 9));
	snapshots_check_chunks(n->s, places, ARRAY_SIZE(places));
	WAIT_FOR(n, n->n_checked == 1);
	assert_int_equal(n->damaged_offset, 3);
}

static void a_step_that_ends_after_the_close_reports_nothing(void **state)
{
	struct node *n = &((struct fixture *)*state)->ours;

	snapshots_check_chunks(n->s, &(struct chunk_place){.file = 1, .offset = 3, .len = 3}, 1);
	snapshots_check(n->s, true);
	close_node(n);
	assert_int_equal(n->n_checked, 0);
	assert_int_equal(n->damaged_offset, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		SNAP_TEST(damage_is_found_by_the_step_that_reads_it),
		SNAP_TEST(a_missing_snapshot_is_damaged),
		SNAP_TEST(the_check_of_a_replaced_snapshot_ends),
		SNAP_TEST(only_a_damaged_chunk_is_reported),
		SNAP_TEST(a_step_that_ends_after_the_close_reports_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
