/*
 * cached_inode_test.c - each state of a value's inode with each event, and the kernel's size.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "fs/cache/state/inode_state.h"
#include "fs/cache/state/kernel_size.h"
#include "tests/unit/aborts.h"

static const struct row {
	enum inode_state from, refreshed, recalled;
	bool is_running, is_recalled;
} rows[] = {
	{INODE_IDLE, INODE_REFRESHING, INODE_RECALLED, false, false},
	{INODE_RECALLED, INODE_REFRESHING_RECALLED, INODE_RECALLED, false, true},
	{INODE_REFRESHING, INODE_REFRESHING, INODE_REFRESHING_RECALLED, true, false},
	{INODE_REFRESHING_RECALLED, INODE_REFRESHING_RECALLED, INODE_REFRESHING_RECALLED, true,
		true},
	{INODE_RECALLING, INODE_RECALLING, INODE_RECALLING, true, true},
};

static void a_refresh_and_a_recall_may_come_in_any_state(void **state)
{
	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		struct invalidation i = {.state = r->from};

		assert_int_equal(invalidation_is_running(&i), r->is_running);
		assert_int_equal(invalidation_is_recalled(&i), r->is_recalled);
		assert_int_equal(invalidation_refresh(&i), !r->is_running);
		assert_int_equal(i.state, r->refreshed);
		assert_int_equal(i.again, r->is_running);
		i = (struct invalidation){.state = r->from};
		invalidation_recall(&i, false);
		assert_int_equal(i.state, r->recalled);
	}
}

static void the_notifier_repeats_its_work_once_for_each_reason(void **state)
{
	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		struct invalidation i = {.state = r->from, .again = true};

		if (r->is_running) {
			assert_int_equal(invalidation_done(&i, false), INVALIDATION_REPEAT);
			assert_int_equal(invalidation_done(&i, true), INVALIDATION_REPEAT);
			assert_int_equal(i.state, r->from);
			assert_int_not_equal(invalidation_done(&i, false), INVALIDATION_REPEAT);
			assert_int_equal(i.state, r->is_recalled ? INODE_RECALLED : INODE_IDLE);
		}
	}
}

/* A page may have been given after the refresh had dropped the others. */
static void a_refresh_does_not_end_a_recall(void **state)
{
	struct invalidation i = {.state = INODE_IDLE};

	assert_true(invalidation_refresh(&i));
	invalidation_recall(&i, true);
	invalidation_recall(&i, false);
	assert_int_equal(invalidation_done(&i, false), INVALIDATION_REFRESHED);
	invalidation_begin_recall(&i);
	assert_int_equal(invalidation_done(&i, false), INVALIDATION_DROPPED);
	assert_true(invalidation_dropped(&i));
	assert_int_equal(i.state, INODE_IDLE);
	assert_false(invalidation_dropped(&i));
}

static void events_that_a_state_cannot_have_are_found(void **state)
{
	for (const struct row *r = rows; r < rows + ARRAY_SIZE(rows); r++) {
		struct invalidation i = {.state = r->from};
		const struct invalidation again = {.state = r->from, .again = true};
		const struct invalidation inherited = {.state = r->from, .inherited = true};

		assert_int_equal(ABORTS(invalidation_begin_recall(&i)), r->from != INODE_RECALLED);
		assert_int_equal(ABORTS((void)invalidation_done(&i, false)), !r->is_running);
		assert_int_equal(ABORTS((void)invalidation_dropped(&i)), r->is_running);
		assert_int_equal(ABORTS(invalidation_check(&again)), !r->is_running);
		assert_int_equal(ABORTS(invalidation_check(&inherited)), !r->is_recalled);
	}
}

static struct kernel_size certainly(uint64_t size)
{
	return (struct kernel_size){.told = size, .least = size, .most = size};
}

static void an_answer_widens_the_bounds_and_a_write_narrows_them(void **state)
{
	struct kernel_size s = certainly(10);

	assert_false(kernel_size_may_be(&s, 10));
	assert_false(kernel_size_may_differ(&s));
	s.told = 20;
	assert_true(kernel_size_may_be(&s, 20));
	assert_false(kernel_size_written(&s, 15));
	assert_false(kernel_size_is_certain(&s));
	assert_false(kernel_size_written(&s, 20));
	assert_true(kernel_size_is_certain(&s));
	kernel_size_is(&s, 0);
	assert_true(kernel_size_written(&s, 5));
	assert_int_equal(s.least, 5);
	assert_int_equal(s.most, 5);
}

static void a_late_answer_counts_until_the_kernel_has_used_it(void **state)
{
	for (int proof = 0; proof < 2; proof++) {
		struct kernel_size s = certainly(10);

		kernel_size_late_used(&s);
		assert_int_equal(s.answer, LATE_NONE);
		kernel_size_set_late(&s, 10);
		s.told = 4;
		kernel_size_is(&s, 4); /* by the notifier */
		assert_true(kernel_size_may_go_back(&s));
		assert_true(kernel_size_count_late(&s, false));
		assert_int_equal(s.answer, LATE_PENDING);
		kernel_size_is(&s, 4);
		if (proof == 0) {
			kernel_size_late_used(&s);
			assert_false(kernel_size_may_go_back(&s));
		}
		assert_true(kernel_size_may_differ(&s));
		assert_true(kernel_size_count_late(&s, proof == 1));
		assert_int_equal(s.most, 10);
		kernel_size_is(&s, 4);
		assert_false(kernel_size_count_late(&s, true));
		assert_false(kernel_size_may_differ(&s));
	}
}

static void the_step_fits_the_bounds_and_the_caller(void **state)
{
	static const struct {
		uint64_t least, most;
		struct size_facts facts;
		enum size_step step;
	} steps[] = {
		{5, 5, {.error = -EIO, .has_handle = true}, SIZE_READY},
		{0, 9, {.error = -EBUSY}, SIZE_WAITS},
		{0, 9, {.error = -EIO}, SIZE_READY},
		{0, 9, {.error = -EIO, .has_handle = true}, SIZE_FAILS},
		{5, 9, {.has_bytes = true, .has_handle = true}, SIZE_SET},
		{0, 5, {.has_bytes = true}, SIZE_RAISE},
		{0, 5, {.has_handle = true}, SIZE_FETCH},
		{0, 5, {.has_handle = false}, SIZE_SET},
	};

	for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
		const struct kernel_size s = {
			.told = 5, .least = steps[i].least, .most = steps[i].most};

		assert_int_equal(kernel_size_step(&s, steps[i].facts), steps[i].step);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_refresh_and_a_recall_may_come_in_any_state),
		cmocka_unit_test(the_notifier_repeats_its_work_once_for_each_reason),
		cmocka_unit_test(a_refresh_does_not_end_a_recall),
		cmocka_unit_test(events_that_a_state_cannot_have_are_found),
		cmocka_unit_test(an_answer_widens_the_bounds_and_a_write_narrows_them),
		cmocka_unit_test(a_late_answer_counts_until_the_kernel_has_used_it),
		cmocka_unit_test(the_step_fits_the_bounds_and_the_caller),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
