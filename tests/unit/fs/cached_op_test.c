/*
 * cached_op_test.c - each state of a request on cache/, with each event.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fs/cache/state/op_state.h"
#include "tests/unit/aborts.h"

/* Reaches the state by events. */
static struct op_progress in_state(enum op_state state)
{
	struct op_progress p = {.state = OP_RUNNING};

	if (state != OP_RUNNING) {
		op_wait(&p, state == OP_SLEEPING, state == OP_PARKED);
	}
	if (state == OP_RETRYING) {
		assert_true(op_retry(&p));
	}
	assert_int_equal(p.state, state);
	return p;
}

static void only_a_retry_turns_a_cancellation_into_another_run(void **state)
{
	for (enum op_state s = OP_SLEEPING; s <= OP_RETRYING; s++) {
		struct op_progress p = in_state(s);

		assert_int_equal(
			op_wake(&p, ST_CANCELLED), s == OP_RETRYING ? ST_OK : ST_CANCELLED);
		assert_int_equal(p.state, OP_RUNNING);
		p = in_state(s);
		assert_int_equal(op_wake(&p, ST_TIMEOUT), ST_TIMEOUT);
	}
}

static void only_a_question_to_the_core_is_retried(void **state)
{
	for (enum op_state s = OP_RUNNING; s <= OP_RETRYING; s++) {
		struct op_progress p = in_state(s);
		const bool asks = s == OP_ASKING || s == OP_RETRYING;

		assert_int_equal(op_retry(&p), asks);
		assert_int_equal(p.state, asks ? OP_RETRYING : s);
	}
}

static void a_request_that_is_given_up_ends_with_that_errno(void **state)
{
	for (enum op_state s = OP_SLEEPING; s <= OP_RETRYING; s++) {
		struct op_progress p = in_state(s);

		op_give_up(&p, ETIMEDOUT);
		assert_int_equal(op_wake(&p, ST_CANCELLED), ST_CANCELLED);
		assert_true(op_has_timed_out(&p, ST_CANCELLED));
		assert_int_equal(op_errno(&p, ST_CANCELLED, false), ETIMEDOUT);
	}
}

static void an_interrupted_request_may_finish_but_does_not_wait_again(void **state)
{
	struct op_progress p = in_state(OP_RUNNING);

	assert_int_equal(op_ran(&p, ST_WAITING), ST_WAITING);
	p.interrupted = true;
	assert_int_equal(op_ran(&p, ST_OK), ST_OK);
	assert_int_equal(op_ran(&p, ST_WAITING), ST_CANCELLED);
	assert_false(op_has_timed_out(&p, ST_CANCELLED));
	assert_int_equal(op_errno(&p, ST_CANCELLED, false), EINTR);
}

static void a_write_that_was_made_never_says_that_nothing_was_done(void **state)
{
	struct op_progress p = in_state(OP_ASKING);

	assert_int_equal(op_errno(&p, ST_STALE, false), ESTALE);
	assert_int_equal(op_errno(&p, ST_SHUTDOWN, false), ESHUTDOWN);
	assert_int_equal(op_errno(&p, ST_SHUTDOWN, true), ETIMEDOUT);
	op_give_up(&p, ESHUTDOWN);
	assert_int_equal(op_errno(&p, ST_CANCELLED, false), ESHUTDOWN);
	assert_int_equal(op_errno(&p, ST_CANCELLED, true), ETIMEDOUT);
}

static void waits_and_wakes_take_turns(void **state)
{
	for (enum op_state s = OP_RUNNING; s <= OP_RETRYING; s++) {
		struct op_progress p = in_state(s);

		assert_int_equal(ABORTS(op_wait(&p, false, false)), s != OP_RUNNING);
		assert_int_equal(ABORTS((void)op_wake(&p, ST_OK)), s == OP_RUNNING);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_retry_turns_a_cancellation_into_another_run),
		cmocka_unit_test(only_a_question_to_the_core_is_retried),
		cmocka_unit_test(a_request_that_is_given_up_ends_with_that_errno),
		cmocka_unit_test(an_interrupted_request_may_finish_but_does_not_wait_again),
		cmocka_unit_test(a_write_that_was_made_never_says_that_nothing_was_done),
		cmocka_unit_test(waits_and_wakes_take_turns),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
