/*
 * health_test.c - the problems of one machine reach the others, and leave them again.
 */
#include "tests/unit/node/node_fixture.h"

#include <cjson/cJSON.h>

#include "include/coordfs/problem.h"
#include "include/coordfs/settings.h"
#include "core/json.h"
#include "include/coordfs/problem_table.h"

static bool says(struct world *w, uint64_t id, enum core_report which, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), which);

	return strstr(report, text) != NULL;
}

/* The report and the metrics must agree. */
static bool has(struct world *w, uint64_t id, enum core_problem what)
{
	char field[64], series[64];

	(void)snprintf(field, sizeof field, "\"problem\":\"%s\"", problem_row(what)->name);
	(void)snprintf(series, sizeof series, "{problem=\"%s\"", problem_row(what)->name);
	assert_int_equal(
		says(w, id, CORE_REPORT_PROBLEMS, field), says(w, id, CORE_REPORT_METRICS, series));
	return says(w, id, CORE_REPORT_PROBLEMS, field);
}

static int setup(void **state)
{
	struct world *w = world_new(3);

	elect(w, 1);
	pass(w, 2000);
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	world_free(*state);
	return 0;
}

static void a_problem_is_reported_until_it_is_cleared_also_without_a_leader(void **state)
{
	struct world *w = *state;

	crash(w, 1);
	keep(w, 2, 3, WIRE__FRAME__BODY_RAFT);
	core_kernel_lacks(core_at(w, 2), PROBLEM_NO_DESCENDANTS);
	pass(w, 1100);
	assert_true(has(w, 3, PROBLEM_NO_DESCENDANTS));
	pass(w, 30000);
	assert_true(has(w, 3, PROBLEM_NO_MAJORITY));
	assert_true(has(w, 3, PROBLEM_NO_DESCENDANTS));
	core_problem_clear(core_at(w, 2), PROBLEM_NO_DESCENDANTS);
	pass(w, 1100);
	assert_false(has(w, 3, PROBLEM_NO_DESCENDANTS));
}

static void only_a_lasting_difference_of_running_servers_is_reported(void **state)
{
	struct world *w = *state;

	core_setting_is(core_at(w, 1), CORE_SETTING_STORE, 7);
	core_setting_is(core_at(w, 3), CORE_SETTING_STORE, 7);
	pass(w, 25000);
	assert_false(has(w, 1, PROBLEM_SETTINGS_DIFFER)); /* node 2 is like an older release */
	core_setting_is(core_at(w, 2), CORE_SETTING_STORE, 8);
	pass(w, 14000);
	assert_false(has(w, 2, PROBLEM_SETTINGS_DIFFER));
	pass(w, 6000);
	for (uint64_t id = 1; id <= 3; id++) {
		assert_true(has(w, id, PROBLEM_SETTINGS_DIFFER));
		assert_true(says(
			w, id, CORE_REPORT_PROBLEMS, "one on node 1, node 3; another on node 2\""));
	}
	crash(w, 2);
	pass(w, 14000);
	assert_false(has(w, 1, PROBLEM_SETTINGS_DIFFER));
}

static void lost_frames_only_delay_the_report_and_its_end(void **state)
{
	struct world *w = *state;

	keep(w, 2, 3, WIRE__FRAME__BODY_HEALTH);
	core_problem_set(core_at(w, 2), PROBLEM_BACKUP_FAILED, NULL);
	pass(w, 1100);
	lose(w, 2, 3);
	(void)release(w, 2, 3);
	pass(w, 3100);
	assert_true(has(w, 3, PROBLEM_BACKUP_FAILED));
	keep(w, 2, 3, WIRE__FRAME__BODY_HEALTH);
	core_problem_clear(core_at(w, 2), PROBLEM_BACKUP_FAILED);
	pass(w, 11000);
	assert_int_equal(n_kept(w, 2, 3), 1); /* a machine without problems is silent */
	assert_false(has(w, 3, PROBLEM_BACKUP_FAILED));
}

static void a_failure_that_does_not_recur_goes(void **state)
{
	struct world *w = *state;

	core_problem_occurred(core_at(w, 2), PROBLEM_MOUNT_MOVED, NULL);
	pass(w, w->options.worry_ms - 1000);
	assert_true(has(w, 3, PROBLEM_MOUNT_MOVED));
	pass(w, 3000);
	assert_false(has(w, 3, PROBLEM_MOUNT_MOVED));
}

static void receive_condition(struct world *w, const char *name, const char *detail)
{
	Wire__Condition condition = WIRE__CONDITION__INIT, *list = &condition;
	Wire__Health health = WIRE__HEALTH__INIT;
	CLEANUP(wire_buf_fini) struct wire_buf frame = {0};

	condition.name = (char *)(uintptr_t)name;
	condition.detail = (char *)(uintptr_t)detail;
	health.node = 2;
	health.conditions = &list;
	health.n_conditions = 1;
	wire_encode_frame(WIRE_FRAME(HEALTH, health, &health), &frame);
	node_frame(node_at(w, 3), 2, frame.data + WIRE_FRAME_HEADER_BYTES,
		frame.len - WIRE_FRAME_HEADER_BYTES);
}

static void a_problem_of_a_newer_release_is_not_hidden(void **state)
{
	struct world *w = *state;

	receive_condition(w, "too_warm", "");
	assert_true(has(w, 3, PROBLEM_UNKNOWN));
	assert_true(says(w, 3, CORE_REPORT_PROBLEMS,
		"on node 2, a newer release reports a problem: too_warm"));
	pass(w, 11000);
	assert_false(has(w, 3, PROBLEM_UNKNOWN));
}

static void a_detail_stays_text(void **state)
{
	struct world *w = *state;

	receive_condition(w, "backup_failed", "a\n\033[2J\xff");
	assert_true(says(w, 3, CORE_REPORT_PROBLEMS, "has failed: a??[2J?\""));
}

static void a_node_whose_keep_alives_are_not_answered_has_no_session(void **state)
{
	struct world *w = *state;

	keep(w, 1, 3, WIRE__FRAME__BODY_KEEP_ALIVE_ACK);
	pass(w, TTL_MS);
	assert_true(has(w, 3, PROBLEM_NO_SESSION));
	(void)release(w, 1, 3);
	pass(w, 2 * TTL_MS);
	assert_false(has(w, 3, PROBLEM_NO_SESSION));
}

static void a_table_of_locks_that_fills_is_reported(void **state)
{
	struct world *w = *state;
	struct ask ask;

	w->options.limits.locks_max = 1;
	crash(w, 3);
	restart(w, 3);
	assert_false(has(w, 3, PROBLEM_LOCK_TABLE));
	lock(w, 2, "only", 1, EX, &ask);
	pass(w, 1000);
	assert_true(has(w, 3, PROBLEM_LOCK_TABLE));
	assert_true(says(w, 3, CORE_REPORT_PROBLEMS, "`coordctl lock list`"));
	assert_true(says(w, 3, CORE_REPORT_LOCKS, "\"only\""));
	unlock(w, 2, "only", 1);
	pass(w, 1000);
	assert_false(has(w, 3, PROBLEM_LOCK_TABLE));
}

static void the_longest_hold_and_wait_are_those_of_the_node(void **state)
{
	struct world *w = *state;
	struct ask held, waits;

	lock(w, 2, "x", 1, EX, &held);
	pass(w, 30500);
	lock(w, 3, "x", 2, EX, &waits);
	pass(w, 20200);
	assert_true(says(w, 2, CORE_REPORT_METRICS, "\ncoordfs_lock_longest_hold_seconds 50."));
	assert_true(says(w, 2, CORE_REPORT_METRICS, "\ncoordfs_lock_longest_wait_seconds 0\n"));
	assert_true(says(w, 3, CORE_REPORT_METRICS, "\ncoordfs_lock_longest_hold_seconds 0\n"));
	assert_true(says(w, 3, CORE_REPORT_METRICS, "\ncoordfs_lock_longest_wait_seconds 20."));
}

static void a_wait_for_the_lock_of_a_leader_is_no_problem(void **state)
{
	static const char *const names[] = {
		"leader", "db-leader", "db.leader", "db_leader", "cheerleader", "leader2", "lead"};
	struct ask held[ARRAY_SIZE(names)], waits[ARRAY_SIZE(names)];
	struct world *w = *state;
	char field[32];

	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		lock(w, 2, names[i], 1 + i, EX, &held[i]);
		lock(w, 3, names[i], 101 + i, EX, &waits[i]);
	}
	pass(w, w->options.worry_ms + 1000);
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		(void)snprintf(field, sizeof field, "\"name\":\"%s\"", names[i]);
		assert_int_equal(says(w, 1, CORE_REPORT_PROBLEMS, field), i >= 4);
	}
}

static void a_scrape_looks_only_at_locks_with_waiters(void **state)
{
	struct world *w = *state;
	struct ask held[3], waits;
	const struct lock *l;

	lock(w, 2, "a", 1, EX, &held[0]);
	lock(w, 2, "b", 2, EX, &held[1]);
	lock(w, 2, "c", 3, EX, &held[2]);
	lock(w, 3, "b", 4, EX, &waits);
	pass(w, w->options.worry_ms + 1000);
	l = state_awaited_locks(node_state(node_at(w, 1)));
	assert_string_equal(l->name, "b");
	assert_null(l->awaited_next);
	assert_true(has(w, 1, PROBLEM_LOCK_WAIT));
	unlock(w, 2, "b", 2);
	pass(w, 1000);
	assert_null(state_awaited_locks(node_state(node_at(w, 1))));
}

static size_t json_parts; /* a report is written directly, or made with cJSON */

void __real_json_open(struct json *j, const char *key, char bracket);
void __wrap_json_open(struct json *j, const char *key, char bracket);
void __wrap_json_open(struct json *j, const char *key, char bracket)
{
	json_parts++;
	__real_json_open(j, key, bracket);
}

static void *count_allocation(size_t bytes)
{
	json_parts++;
	return malloc(bytes);
}

static size_t json_parts_of(struct world *w, enum core_report which, const char *text)
{
	json_parts = 0;
	assert_true(says(w, 1, which, text));
	return json_parts;
}

/* A report has a row for each value, lock and queue. */
static void a_scrape_builds_no_report(void **state)
{
	struct world *w = *state;

	cJSON_InitHooks(&(cJSON_Hooks){count_allocation, free});
	assert_int_equal(json_parts_of(w, CORE_REPORT_METRICS, "\ncoordfs_cache_values 0\n"), 0);
	assert_int_not_equal(json_parts_of(w, CORE_REPORT_CACHE, "\"values\":0"), 0);
	assert_int_not_equal(json_parts_of(w, CORE_REPORT_PROBLEMS, "\"problems\""), 0);
	cJSON_InitHooks(NULL);
}

#define health_test(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		health_test(a_problem_is_reported_until_it_is_cleared_also_without_a_leader),
		health_test(only_a_lasting_difference_of_running_servers_is_reported),
		health_test(lost_frames_only_delay_the_report_and_its_end),
		health_test(a_failure_that_does_not_recur_goes),
		health_test(a_problem_of_a_newer_release_is_not_hidden),
		health_test(a_detail_stays_text),
		health_test(a_node_whose_keep_alives_are_not_answered_has_no_session),
		health_test(a_table_of_locks_that_fills_is_reported),
		health_test(the_longest_hold_and_wait_are_those_of_the_node),
		health_test(a_wait_for_the_lock_of_a_leader_is_no_problem),
		health_test(a_scrape_looks_only_at_locks_with_waiters),
		health_test(a_scrape_builds_no_report),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
