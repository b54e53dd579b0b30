/*
 * last_run_test.c - the log knows which sessions run a job for the last time.
 */
#include "core/state/internal.h"

#include "core/state/queues/last_run.h"
#include "tests/unit/state/command_fixture.h"
#include "tests/unit/state/queue_state_fixture.h"

static void begin_run(struct state_fixture *f, uint64_t id)
{
	assert_ok(SUBMIT(f, QUEUE_ACK, QueueAck, queue_ack, serial_of(f, "q"), .last_run = id,
		.last_attempt = 1));
	assert_true(last_run_is_logged(queue_named(f, "q"), id));
}

/* Otherwise a job that has killed its machine would run once more. */
static void only_the_session_of_a_run_withdraws_it(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t id = push_one(f, "q", "a");
	Wire__Command cmd = command_of(f, 2);

	begin_run(f, id);
	cmd.format = WIRE_FORMAT_LAST_RUNS;
	cmd.op_case = WIRE__COMMAND__OP_QUEUE_ACK;
	cmd.queue_ack = MESSAGE(QueueAck, queue_ack, serial_of(f, "q"), .returned_run = id);
	apply(f, &cmd);
	assert_status(f, ST_OK);
	assert_true(last_run_is_logged(queue_named(f, "q"), id));
	assert_ok(submit(f, &cmd));
	assert_false(last_run_is_logged(queue_named(f, "q"), id));
}

static void runs_go_with_their_messages(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "a b c");
	struct queue *q = queue_of_serial(f->state, serial_of(f, "q"));

	for (uint64_t i = 0; i < 3; i++) {
		begin_run(f, first + i);
	}
	last_runs_clear_range(f->state, q, first + 1, first + 1);
	for (uint64_t i = 0; i < 3; i++) {
		assert_int_equal(last_run_is_logged(q, first + i), i != 1);
	}
	remove_queue(f, "q");
	assert_null(f->state->last_runs);
}

/* The restore of a backup ends all sessions, which is no fault of their jobs. */
static void an_excused_run_is_not_lost_with_its_session(void **state)
{
	struct state_fixture *f = *state;
	const uint64_t first = push_one(f, "q", "lost excused");

	begin_run(f, first);
	end_session(f, NODE, true);
	open_session(f, NODE, false);
	begin_run(f, first + 1);
	last_runs_excuse(f->state);
	end_session(f, NODE, true);
	assert_true(last_run_is_lost(queue_named(f, "q"), first));
	assert_false(last_run_is_logged(queue_named(f, "q"), first + 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		unit_test_with_state(only_the_session_of_a_run_withdraws_it),
		unit_test_with_state(runs_go_with_their_messages),
		unit_test_with_state(an_excused_run_is_not_lost_with_its_session),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
