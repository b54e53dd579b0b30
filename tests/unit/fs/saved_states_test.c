/*
 * saved_states_test.c - the states of queues/ survive a takeover.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "fs/queues/saved_states.h"

/* The reader is watched, its parent has failed, and another process has closed the file. */
static const struct delivery busy = {DELIVERY_READ,
	{{40, TASK_ENDS, true}, {30, TASK_GOES_ON, true}, {20, TASK_FAILS}, {10, TASK_SUCCEEDS}}};

static void assert_process(struct delivery_process got, struct delivery_process expected)
{
	assert_int_equal(got.pid, expected.pid);
	assert_int_equal(got.end, expected.end);
	assert_int_equal(got.is_watched, expected.is_watched);
}

static void assert_delivery(const struct delivery *got, const struct delivery *expected)
{
	assert_int_equal(got->state, expected->state);
	for (size_t i = 0; i < DELIVERY_PROCESSES; i++) {
		assert_process(got->processes[i], expected->processes[i]);
	}
}

static void a_delivery_is_saved_whole(void **state)
{
	Saved__QueueHandle handle = SAVED__QUEUE_HANDLE__INIT;
	Saved__QueueVerdict verdict = SAVED__QUEUE_VERDICT__INIT;
	struct saved_delivery memory;
	struct delivery closed = busy, got;

	save_open_delivery(&handle, &busy, &memory);
	assert_true(load_open_delivery(&handle, &got));
	assert_delivery(&got, &busy);
	closed.state = DELIVERY_CLOSED;
	closed.processes[DELIVERY_PROCESSES - 1].pid = 1;
	save_closed_delivery(&verdict, &closed, &memory);
	assert_true(load_closed_delivery(&verdict, &got));
	assert_delivery(&got, &closed);
}

static void an_invalid_delivery_is_refused(void **state)
{
	Saved__QueueHandle handle = SAVED__QUEUE_HANDLE__INIT;
	Saved__QueueVerdict verdict = SAVED__QUEUE_VERDICT__INIT;
	struct saved_delivery memory;
	struct delivery got;

	assert_false(load_open_delivery(&handle, &got));
	assert_false(load_closed_delivery(&verdict, &got));
	save_closed_delivery(&verdict, &busy, &memory);
	assert_false(load_closed_delivery(&verdict, &got));
	save_open_delivery(&handle, &busy, &memory);
	handle.delivery->state = DELIVERY_STATES_;
	assert_false(load_open_delivery(&handle, &got));
}

static void a_tail_is_saved_whole_in_each_state(void **state)
{
	char text[] = "hal";

	for (unsigned s = 0; s < TAIL_STATES_; s++) {
		const bool has_text = s >= TAIL_OPEN && s <= TAIL_UNENDED;
		const struct tail t = {s, text, has_text ? 3 : 0, 3, true, {.pid = 7}, has_text,
			TASK_FAILS, s == TAIL_REFUSING ? 9 : 0, 5};
		Saved__QueueHandle w = SAVED__QUEUE_HANDLE__INIT;
		Saved__Task writer;
		struct tail got;

		save_tail(&w, &t, &writer);
		assert_true(load_tail(&w, &got));
		assert_int_equal(got.state, s);
		assert_int_equal(got.len, t.len);
		assert_true(!has_text || (memcmp(got.text, text, 3) == 0 && got.writer.pid == 7));
		assert_true(got.follows_lines);
		assert_int_equal(got.is_mixed, t.is_mixed);
		assert_int_equal(got.writer_end, t.writer_end);
		assert_int_equal(got.refused, t.refused);
		assert_int_equal(got.first_pid, t.first_pid);
		free(got.text);
		w.tail_state = 0;
		assert_false(load_tail(&w, &got));
		w.tail_state = TAIL_STATES_ + 1;
		assert_false(load_tail(&w, &got));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_delivery_is_saved_whole),
		cmocka_unit_test(an_invalid_delivery_is_refused),
		cmocka_unit_test(a_tail_is_saved_whole_in_each_state),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
