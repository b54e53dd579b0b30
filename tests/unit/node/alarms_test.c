/*
 * alarms_test.c - long jobs and a replayed log raise no false alarm, and true alarms name their
 * machine and their cause.
 */
#include "tests/unit/node/queue_node_fixture.h"

#include "include/coordfs/problem.h"
#include "core/node/internal.h"
#include "core/reports/advice.h"

#define WORRY_MS UINT64_C(4000)

static bool reports(struct world *w, uint64_t id, enum core_report which, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), which);

	return strstr(report, text) != NULL;
}

static void start_again(struct world *w, uint64_t id)
{
	crash(w, id);
	restart(w, id);
	(void)settled_leader(w);
	a_while(w);
}

static void long_jobs_are_stuck_only_much_later_and_without_a_timeout(void **state)
{
	struct world *w = *state;
	struct one job;

	w->options.worry_ms = WORRY_MS;
	start_again(w, 3);
	push(w, 1, "long");
	push(w, 1, "waits");
	pop(w, 1, &job);
	pass(w, 9 * WORRY_MS);
	assert_true(reports(w, 3, CORE_REPORT_PROBLEMS, "long_job"));
	assert_false(reports(w, 3, CORE_REPORT_PROBLEMS, "queue_stuck"));
	pass(w, 2 * WORRY_MS);
	assert_true(reports(w, 3, CORE_REPORT_PROBLEMS, "queue_stuck"));
	set_attr(w, &(struct core_queue_attr){.timeout_ms = 30 * WORRY_MS}, CORE_QUEUE_SET_TIMEOUT);
	assert_true(reports(w, 3, CORE_REPORT_PROBLEMS, "\"total\":0"));
	pass(w, 21 * WORRY_MS); /* the timeout also ends a job that has begun without it */
	assert_true(reports(w, 3, CORE_REPORT_METRICS, "failed_total{queue=\"" Q "\"} 1\n"));
	assert_true(reports(w, 3, CORE_REPORT_PROBLEMS, "nobody reads it"));
	ack(w, 1, &job);
}

static void fail_and_finish_a_job(struct world *w)
{
	struct one job;

	push(w, 1, "job");
	pop(w, 1, &job);
	a_while(w);
	failed(w, 1, &job, 0);
	pop(w, 1, &job);
	a_while(w);
	assert_has(w, 1, &job, "job", 2);
	ack(w, 1, &job);
	pass(w, TTL_MS);
}

static void assert_counters(struct world *w, uint64_t id, unsigned count)
{
	static const char *const series[] = {"pushed_total", "done_total",
		"completed_total{queue=\"" Q "\"}", "failed_total{queue=\"" Q "\"}"};
	char line[128];

	for (size_t i = 0; i < ARRAY_SIZE(series); i++) {
		(void)snprintf(line, sizeof line, "\ncoordfs_queue_%s %u\n", series[i], count);
		if (!reports(w, id, CORE_REPORT_METRICS, line)) {
			fail_msg("node %" PRIu64 " lacks%s", id, line);
		}
	}
}

static void counters_begin_at_0_with_each_process(void **state)
{
	struct world *w = *state;

	fail_and_finish_a_job(w);
	start_again(w, 3);
	start_client(w, 4, 3);
	pass(w, 1000);
	for (unsigned count = 0; count < 3; count++) {
		assert_counters(w, 3, count);
		assert_counters(w, 4, count);
		fail_and_finish_a_job(w);
	}
}

static void a_dead_member_keeps_its_host_name(void **state)
{
	struct world *w = *state;

	w->options.host = "n\"3";
	start_again(w, 3);
	w->options.host = "";
	crash(w, 3);
	pass(w, 2 * TTL_MS);
	start_client(w, 4, 1); /* it has only a snapshot */
	pass(w, 1000);
	for (uint64_t id = 1; id <= 4; id += 3) {
		assert_true(reports(
			w, id, CORE_REPORT_PROBLEMS, "[{\"node\":3,\"host\":\"n\\u00223\"}"));
		assert_true(reports(w, id, CORE_REPORT_NODES, "\"host\":\"n\\u00223\""));
		assert_true(
			reports(w, id, CORE_REPORT_METRICS, "node=\"3\",node_host=\"n\\\"3\"} 1"));
		assert_true(reports(w, id, CORE_REPORT_METRICS,
			"coordfs_problem{problem=\"member_dead\",node=\"3\"} 1"));
	}
}

static void a_client_that_has_just_gone_keeps_its_host_name(void **state)
{
	struct world *w = *state;

	w->options.host = "worker";
	start_client(w, 4, 1);
	core_problem_set(core_at(w, 4), PROBLEM_NO_GUARD, NULL);
	pass(w, 4000);
	crash(w, 4);
	pass(w, TTL_MS + 1000);
	assert_true(reports(w, 2, CORE_REPORT_CLIENTS, "\"total\":0"));
	assert_true(reports(w, 2, CORE_REPORT_PROBLEMS, "on worker, the guard"));
	assert_true(reports(w, 2, CORE_REPORT_METRICS, "node_host=\"worker\""));
}

static void advice_has_room_for_the_longest_quoted_name(void **state)
{
	char name[CORE_NAME_MAX + 1] = "";
	CLEANUP(freep) char *advice = NULL;

	memset(name, '\1', CORE_NAME_MAX);
	advice = advice_for(
		&(struct problem){.what = PROBLEM_LOCK_WAIT, .name = {name, CORE_NAME_MAX}});
	assert_true(strlen(advice) > CORE_NAME_MAX * strlen("\\001"));
	assert_non_null(strstr(advice, "\\001'`"));
}

static void advice_has_each_name_as_its_command_takes_it(void **state)
{
	static const struct {
		enum core_problem what;
		const char *name, *command;
	} rows[] = {
		{PROBLEM_MESSAGES_LOST, "jobs", "`coordctl queue skip jobs`"},
		{PROBLEM_MESSAGES_LOST, "jobs@delayed", "`coordctl queue skip jobs`"},
		{PROBLEM_TOKEN_EXPIRES, "-x", " --replace --name -x`"},
		{PROBLEM_TOKEN_EXPIRES, "-x", " revoke --old -- -x`"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const struct problem p = {.what = rows[i].what, .name = name_of(rows[i].name)};
		CLEANUP(freep) char *advice = advice_for(&p);

		assert_non_null(strstr(advice, rows[i].command));
	}
}

/* The first number of a field in the line that node 3 would log. */
static uint64_t lag_ms(struct world *w, const char *field)
{
	const struct node *n = node_at(w, 3);
	CLEANUP(freep) char *text = lag_text(&n->own->lag, n);
	const char *at = strstr(text, field);

	assert_non_null(at);
	return strtoull(at + strlen(field), NULL, 10);
}

static void each_kind_of_lag_shows_in_its_own_field_for_a_while(void **state)
{
	struct world *w = *state;
	const uint64_t leader = leader_of(w);
	struct one pushed;

	keep(w, leader, 3, WIRE__FRAME__BODY_KEEP_ALIVE_ACK);
	pass(w, 3000);
	(void)release(w, leader, 3);
	settle(w);
	assert_in_range(lag_ms(w, "round_trips_ms="), 1500, 3000);

	push_begin(w, leader, "job", &pushed);
	hand_over(w, 3);
	flush(w, 3);
	for (unsigned i = 0; i <= 10; i++) { /* no disk works meanwhile */
		sleep_ms(w, 20);
		tick(w, 3);
	}
	assert_int_equal(lag_ms(w, "disk_stall_ms="), 200);
	assert_in_range(lag_ms(w, "loop_stall_ms="), 20, 100);

	pass(w, 1000);
	sleep_ms(w, 2000);
	notice(w, 3);
	assert_int_equal(lag_ms(w, "loop_stall_ms="), 2000);
	pass(w, TTL_MS);
	assert_in_range(lag_ms(w, "loop_stall_ms="), 2000, 2100);
	pass(w, 2 * TTL_MS);
	assert_in_range(lag_ms(w, "loop_stall_ms="), 0, 100);
	assert_int_equal(lag_ms(w, "disk_stall_ms="), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		queue_test(long_jobs_are_stuck_only_much_later_and_without_a_timeout),
		queue_test(counters_begin_at_0_with_each_process),
		queue_test(a_dead_member_keeps_its_host_name),
		queue_test(a_client_that_has_just_gone_keeps_its_host_name),
		cmocka_unit_test(advice_has_room_for_the_longest_quoted_name),
		cmocka_unit_test(advice_has_each_name_as_its_command_takes_it),
		queue_test(each_kind_of_lag_shows_in_its_own_field_for_a_while),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
