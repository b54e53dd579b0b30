/*
 * descendants_test.c - which children count as younger than a keeper, also when pids wrap.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/run/descendants.h"

static struct process_id child;
static int alive[2]; /* the child ends when this pipe is closed */

static int start_child(void **state)
{
	int report[2];

	assert_int_equal(pipe(alive), 0);
	assert_int_equal(pipe(report), 0);
	if (fork() == 0) {
		child = process_self();
		(void)close(alive[1]);
		(void)!write(report[1], &child, sizeof child);
		_exit((int)read(alive[0], &child, 1));
	}
	(void)close(report[1]);
	assert_int_equal(read(report[0], &child, sizeof child), sizeof child);
	return close(report[0]);
}

static int end_child(void **state)
{
	(void)close(alive[1]);
	return wait(NULL) > 0 ? 0 : -1;
}

/* The keeper is given by its distance from the child. */
static bool is_found(pid_t pids, int ticks)
{
	const struct descendants which = {{child.pid + pids, child.start_ticks + (uint64_t)ticks}};
	struct process_list *list = descendants_find(&which);
	const bool found = descendants_count(list) > 0;

	descendants_free(list);
	return found;
}

static void the_order_of_pids_counts_within_a_tick(void **state)
{
	assert_true(is_found(-1, 0));
	assert_false(is_found(1, 0));
	assert_false(is_found(-1, 1));
}

/* The pids begin again at 300 after pid_max, which is 32768 or 4194304 on most machines. Without
 * start times, as in gVisor, only the order of pids is known. */
static void pids_may_wrap_within_a_tick(void **state)
{
	static const pid_t distances[] = {32767 - 300, 4194303 - 300};
	const bool has_start = child.start_ticks != 0;

	for (size_t i = 0; i < sizeof distances / sizeof *distances; i++) {
		assert_int_equal(is_found(distances[i], 0), has_start);
		assert_int_equal(is_found(-distances[i], 0), !has_start);
		assert_true(!has_start || is_found(distances[i], -1));
		assert_false(is_found(distances[i], 1));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_order_of_pids_counts_within_a_tick),
		cmocka_unit_test(pids_may_wrap_within_a_tick),
	};

	return cmocka_run_group_tests(tests, start_child, end_child);
}
