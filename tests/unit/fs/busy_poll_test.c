/*
 * busy_poll_test.c - when fs/ keeps the loop awake, and when it lets the loop sleep.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdbool.h>

#include "include/coordfs/util.h"
#include "fs/base/busy_poll.h"

/* Replaces the clock of libuv for busy_poll.c: a microsecond passes from one look to the next,
 * however long this process stands still. */
uint64_t uv_hrtime(void)
{
	static uint64_t now_ns = 1000000000;

	now_ns += 1000;
	return now_ns;
}

struct fixture {
	uv_loop_t loop;
	struct busy_poll busy_poll;
};

static int setup(void **state)
{
	struct fixture *f = xcalloc(1, sizeof *f);

	assert_int_equal(uv_loop_init(&f->loop), 0);
	busy_poll_init(&f->busy_poll, &f->loop);
	*state = f;
	return 0;
}

static int teardown(void **state)
{
	struct fixture *f = *state;

	uv_close((uv_handle_t *)&f->busy_poll.idle, NULL);
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(uv_loop_close(&f->loop), 0);
	free(f);
	return 0;
}

static bool is_awake(const struct fixture *f)
{
	return uv_is_active((const uv_handle_t *)&f->busy_poll.idle) != 0;
}

static void nobody_comes(struct fixture *f)
{
	assert_int_equal(uv_run(&f->loop, UV_RUN_DEFAULT), 0); /* ends when the loop may sleep */
	assert_false(is_awake(f));
}

/* Count the answered requests after which the loop does not wait for another one. */
static unsigned passes(struct fixture *f)
{
	unsigned n = 0;

	while (!is_awake(f)) {
		busy_poll_expect(&f->busy_poll, 1);
		n++;
	}
	return n - 1;
}

static void it_falls_asleep_if_nobody_comes(void **state)
{
	struct fixture *f = *state;

	assert_false(is_awake(f));
	busy_poll_expect(&f->busy_poll, 1);
	assert_true(is_awake(f));
	nobody_comes(f);
}

static void what_was_in_vain_is_tried_more_rarely(void **state)
{
	struct fixture *f = *state;
	unsigned last = passes(f);

	assert_int_equal(last, 0);
	for (unsigned i = 1; i <= 6; i++) {
		nobody_comes(f);
		last = passes(f);
		assert_int_equal(last, (1u << i) - 1);
	}
	nobody_comes(f);
	assert_int_equal(passes(f), last);
}

static void who_comes_makes_it_worth_while(void **state)
{
	struct fixture *f = *state;

	for (unsigned i = 0; i < 3; i++) {
		(void)passes(f);
		nobody_comes(f);
	}
	(void)passes(f);
	busy_poll_asked(&f->busy_poll);
	assert_false(is_awake(f));
	assert_int_equal(passes(f), 0);
}

static void several_who_ask_in_turn_do_without(void **state)
{
	struct fixture *f = *state;

	busy_poll_expect(&f->busy_poll, 1);
	busy_poll_asked(&f->busy_poll);
	busy_poll_expect(&f->busy_poll, 2);
	assert_false(is_awake(f));
	busy_poll_expect(&f->busy_poll, 2);
	assert_true(is_awake(f));
}

static void a_crowd_does_without(void **state)
{
	struct fixture *f = *state;

	for (uint32_t turn = 0; turn < 12; turn++) {
		busy_poll_asked(&f->busy_poll);
		busy_poll_expect(&f->busy_poll, 1 + turn % 4);
	}
	busy_poll_asked(&f->busy_poll);
	busy_poll_expect(&f->busy_poll, 4); /* the same caller again */
	assert_false(is_awake(f));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(it_falls_asleep_if_nobody_comes, setup, teardown),
		cmocka_unit_test_setup_teardown(
			what_was_in_vain_is_tried_more_rarely, setup, teardown),
		cmocka_unit_test_setup_teardown(
			several_who_ask_in_turn_do_without, setup, teardown),
		cmocka_unit_test_setup_teardown(a_crowd_does_without, setup, teardown),
		cmocka_unit_test_setup_teardown(who_comes_makes_it_worth_while, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
