/*
 * cluster_clock_test.c - the nodes agree on the time, whatever one wall clock says.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "core/base/base.h"

#define YEARS_MS INT64_C(63072000000)
#define MINUTES_MS INT64_C(600000)

static struct core_time time_of(struct world *w, uint64_t id)
{
	notice(w, id);
	return core_time(core_at(w, id));
}

/* Every running node has the time, and it is so far ahead of the true one. */
static void assert_time(struct world *w, int64_t ahead_ms)
{
	for (uint64_t id = 1; id <= 3; id++) {
		if (w->boxes[id].node != NULL) {
			assert_true(time_of(w, id).known);
			assert_int_equal(time_of(w, id).unix_ms, w->now + ahead_ms);
		}
	}
}

static void set_all_clocks(struct world *w, int64_t ahead_ms)
{
	for (uint64_t id = 1; id <= 3; id++) {
		w->boxes[id].wall_ahead_ms = ahead_ms;
	}
}

static void reboot(struct world *w, uint64_t id)
{
	journal_model_clear(&w->boxes[id].journal);
	restart(w, id);
}

static void push_delayed(struct world *w, const char *text, uint64_t delay_ms, uint64_t at_unix_ms)
{
	const struct core_bytes message = {text, strlen(text)};
	const struct core_push push = {.name = name_of(Q),
		.messages = &message,
		.n = 1,
		.delay_ms = delay_ms,
		.at_unix_ms = at_unix_ms};
	struct one o = {0};

	notice(w, 1);
	(void)core_queue_push(core_at(w, 1), &push, on_done, &o);
	flush(w, 1);
	settle(w);
	assert_answer(&o, ST_OK);
}

static void one_wrong_clock_changes_nothing(void **state)
{
	struct world *w = *state;

	for (uint64_t id = 1; id <= 3; id++) {
		w->boxes[id].wall_ahead_ms = id % 2 != 0 ? YEARS_MS : -MINUTES_MS;
		pass(w, 2000);
		assert_time(w, 0);
		elect(w, id);
		assert_time(w, 0);
		pass(w, 2000);
		assert_time(w, 0);
		w->boxes[id].wall_ahead_ms = 0;
		pass(w, 2000);
	}
}

static void a_wrong_clock_does_not_win_against_one_right_clock(void **state)
{
	struct world *w = *state;

	elect(w, 1);
	crash(w, 3);
	w->boxes[1].wall_ahead_ms = -MINUTES_MS;
	pass(w, 10000);
	assert_time(w, 0);
}

static void late_answers_do_not_move_the_clock(void **state)
{
	struct world *w = *state;

	elect(w, 1);
	keep(w, 2, 1, WIRE__FRAME__BODY_CLOCK_ANSWER);
	keep(w, 3, 1, WIRE__FRAME__BODY_CLOCK_ANSWER);
	keep(w, 1, 2, WIRE__FRAME__BODY_KEEP_ALIVE_ACK);
	pass(w, 3500);
	assert_true(release(w, 2, 1) > 0);
	assert_true(release(w, 3, 1) > 0);
	assert_true(release(w, 1, 2) > 0);
	settle(w);
	assert_time(w, 0);
	assert_int_equal(time_of(w, 1).steady_ms, w->now);
}

static void a_successor_has_the_time_before_any_answer(void **state)
{
	struct world *w = *state;

	w->boxes[3].wall_ahead_ms = YEARS_MS;
	hand_over_node(w, 3);
	restart(w, 3);
	assert_time(w, 0);
}

static void start_two_anew(struct world *w, int64_t ahead_ms)
{
	for (uint64_t id = 1; id <= 3; id++) {
		crash(w, id);
	}
	w->boxes[1].wall_ahead_ms = ahead_ms;
	reboot(w, 1);
	assert_false(time_of(w, 1).known);
	reboot(w, 2);
	(void)settled_leader(w);
}

static void of_two_clocks_at_a_start_the_earlier_counts(void **state)
{
	start_two_anew(*state, YEARS_MS);
	assert_time(*state, 0);
}

static void a_clock_that_is_behind_the_log_does_not_count(void **state)
{
	start_two_anew(*state, -MINUTES_MS);
	assert_time(*state, 0);
}

static void a_step_of_most_clocks_moves_dates_and_not_delays(void **state)
{
	struct world *w = *state;

	push_delayed(w, "in a while", 8000, 0);
	push_delayed(w, "at a date", 0, w->now + MINUTES_MS);
	set_all_clocks(w, YEARS_MS);
	pass(w, 3000);
	assert_time(w, YEARS_MS);
	assert_int_equal(depth(w, 1), 1);
	set_all_clocks(w, -MINUTES_MS);
	pass(w, 4500);
	assert_time(w, -MINUTES_MS);
	assert_int_equal(depth(w, 1), 1);
	pass(w, 1000);
	assert_int_equal(depth(w, 1), 2);
}

static void a_step_of_an_idle_cluster_outlives_all_its_nodes(void **state)
{
	struct world *w = *state;

	set_all_clocks(w, YEARS_MS);
	pass(w, 3000);
	start_two_anew(w, YEARS_MS);
	assert_time(w, YEARS_MS);
	assert_int_equal(time_of(w, 1).steady_ms, w->now);
}

/* The command of the fixture has no time. */
static void the_leader_corrects_the_time_of_a_command(void **state)
{
	struct world *w = *state;
	uint64_t then;

	elect(w, 1);
	crash(w, 3);
	then = w->now;
	opens_as_older_release(w, 3, 1, WIRE_FORMAT_OLDEST_PEER);
	assert_int_equal(state_session_of_node(node_state(node_at(w, 1)), 3)->opened_unix_ms, then);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(one_wrong_clock_changes_nothing),
		queue_test(a_wrong_clock_does_not_win_against_one_right_clock),
		queue_test(late_answers_do_not_move_the_clock),
		queue_test(a_successor_has_the_time_before_any_answer),
		queue_test(of_two_clocks_at_a_start_the_earlier_counts),
		queue_test(a_clock_that_is_behind_the_log_does_not_count),
		queue_test(a_step_of_most_clocks_moves_dates_and_not_delays),
		queue_test(a_step_of_an_idle_cluster_outlives_all_its_nodes),
		queue_test(the_leader_corrects_the_time_of_a_command),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
