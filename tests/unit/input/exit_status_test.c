/*
 * exit_status_test.c - each cause alone gives `coordctl status` and `coordctl queue wait` the exit
 * status that coordctl(1) names.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/format.h"
#include "ctl/cluster/status_rules.h"
#include "ctl/cron/names.h"
#include "ctl/queues/results.h"
#include "include/coordfs/problem_table.h"

#define LIVE "{\"leader\":1,\"lease_ms\":900}"
#define NO_PROBLEM "{\"problems\":[]}"

/* --- status ---------------------------------------------------------------------------- */

static bool succeeds(const char *raft_text, const char *problems_text, bool checks)
{
	CLEANUP(json_freep) cJSON *raft = cJSON_Parse(raft_text);
	CLEANUP(json_freep) cJSON *problems = cJSON_Parse(problems_text);

	assert_non_null(raft);
	assert_non_null(problems);
	return status_succeeds(raft, problems, checks);
}

static void each_obstacle_of_a_node_fails_the_status(void **state)
{
	static const struct {
		const char *raft, *problems;
		bool succeeds;
	} rows[] = {
		{LIVE, NO_PROBLEM, true},
		{"{\"leader\":0,\"lease_ms\":900}", NO_PROBLEM, false},
		{"{\"leader\":1,\"lease_ms\":0}", NO_PROBLEM, false},
		{LIVE, "{\"problems\":[],\"blocked\":true}", false},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_int_equal(succeeds(rows[i].raft, rows[i].problems, false), rows[i].succeeds);
		assert_int_equal(succeeds(rows[i].raft, rows[i].problems, true), rows[i].succeeds);
	}
}

/* A harmless problem before it in the list must not hide a fault. */
static void each_problem_but_three_fails_the_check(void **state)
{
	for (enum core_problem what = 0; what < PROBLEMS_; what++) {
		const struct problem_row *row = problem_row(what);
		const bool is_harmless = what == PROBLEM_LOCK_WAIT || what == PROBLEM_LONG_JOB ||
					 what == PROBLEM_CLIENT_GONE;
		const char *alone = FORMAT(128, "{\"problems\":[{\"kind\":\"%s\"}]}", row->kind);
		const char *second = FORMAT(
			128, "{\"problems\":[{\"kind\":\"lock\"},{\"kind\":\"%s\"}]}", row->kind);

		assert_true(succeeds(LIVE, alone, false));
		if (succeeds(LIVE, alone, true) != is_harmless ||
			succeeds(LIVE, second, true) != is_harmless) {
			fail_msg("--check must %s with %s", is_harmless ? "succeed" : "fail",
				row->name);
		}
	}
}

/* --- queue wait ------------------------------------------------------------------------ */

static const struct ctl waiting = {.operands = (char *[]){(char[]){"jobs"}, NULL}};

static void a_timeout_comes_before_a_death_and_that_before_other_fates(void **state)
{
	static const struct {
		struct fates fates;
		int status;
	} rows[] = {
		{{0}, CTL_OK},
		{{.left = 1}, CTL_OVERTIME},
		{{.died = 1}, CTL_NO},
		{{.removed = 1}, CTL_FAILED},
		{{.unknown = 1}, CTL_FAILED},
		{{.incomplete = 1}, CTL_FAILED},
		{{.left = 1, .died = 1}, CTL_OVERTIME},
		{{.left = 1, .removed = 1, .unknown = 1, .incomplete = 1}, CTL_OVERTIME},
		{{.died = 1, .removed = 1, .unknown = 1, .incomplete = 1}, CTL_NO},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const int status = wait_report(&waiting, &rows[i].fates);

		if (status != rows[i].status) {
			fail_msg("row %zu gives %d, and not %d", i, status, rows[i].status);
		}
	}
}

static void each_job_without_a_whole_result_fails_a_wait_for_results(void **state)
{
	static const struct {
		const char *job;
		int status;
	} rows[] = {
		{"{\"fate\":\"done\",\"result\":\"\"}", CTL_OK},
		{"{\"fate\":\"dead\",\"reason\":\"exit status 3\"}", CTL_NO},
		{"{\"fate\":\"removed\"}", CTL_FAILED},
		{"{\"fate\":\"unknown\"}", CTL_FAILED},
		{"{\"fate\":\"done\",\"result\":\"\",\"result_cut\":true}", CTL_FAILED},
		{"{\"fate\":\"done\",\"no_result\":\"expired\"}", CTL_FAILED},
		{"{\"fate\":\"done\",\"no_result\":\"no_room\"}", CTL_FAILED},
		{"{\"fate\":\"done\",\"no_result\":\"none\"}", CTL_FAILED},
		{"{\"fate\":\"done\",\"no_result\":\"not_kept\"}", CTL_FAILED},
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEANUP(json_freep) cJSON *job = cJSON_Parse(rows[i].job);
		struct results *r = results_new(&waiting, false);
		struct fates fates = {0};

		assert_non_null(job);
		results_print(r, job, &fates);
		results_free(r);
		if (wait_report(&waiting, &fates) != rows[i].status) {
			fail_msg("%s must give %d", rows[i].job, rows[i].status);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_obstacle_of_a_node_fails_the_status),
		cmocka_unit_test(each_problem_but_three_fails_the_check),
		cmocka_unit_test(a_timeout_comes_before_a_death_and_that_before_other_fates),
		cmocka_unit_test(each_job_without_a_whole_result_fails_a_wait_for_results),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
