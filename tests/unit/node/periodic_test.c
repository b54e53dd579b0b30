/*
 * periodic_test.c - which records of periodic jobs are a problem.
 */
#include "tests/unit/node/periodic_fixture.h"

#include "core/base/base.h"

static uint64_t new_job(struct world *w)
{
	return make(w, make(w, CORE_CACHE_ROOT, "once-per-day", 01777), "dump", 0644);
}

static void record(struct world *w, uint64_t file, const char *result, uint64_t due_in_s)
{
	char text[256];

	(void)snprintf(text, sizeof text,
		"0 not done yet\n{\"period\":0,\"due\":%" PRIu64
		",\"token\":\"7\",\"result\":\"%s\"}\n",
		node_at(w, 1)->unix_ms / 1000 + due_in_s, result);
	put_synced(w, file, text);
}

static size_t count(struct world *w, uint64_t id, enum core_report which, const char *text)
{
	CLEANUP(freep) char *report = core_report(core_at(w, id), which);
	size_t n = 0;

	for (const char *at = report; (at = strstr(at, text)) != NULL; at++) {
		n++;
	}
	return n;
}

/* `text` NULL: the job is well. */
static void assert_reported(struct world *w, const char *text)
{
	for (uint64_t id = 2; id <= 3; id++) {
		assert_int_equal(count(w, id, CORE_REPORT_METRICS, "periodic_job"), text != NULL);
		assert_int_equal(
			count(w, id, CORE_REPORT_PROBLEMS, text != NULL ? text : "periodic"),
			text != NULL);
	}
}

static void a_job_is_reported_from_its_due_time(void **state)
{
	struct world *w = *state;
	const uint64_t file = new_job(w);

	record(w, file, "done", 4);
	pass(w, 2000);
	assert_reported(w, NULL);
	pass(w, 2000);
	assert_reported(w, "a whole period has passed without a run: the last one ended 4 s ago");
	record(w, file, "done", 100);
	assert_reported(w, NULL);
}

static void a_run_is_well_until_it_is_overdue_or_its_machine_dies(void **state)
{
	struct world *w = *state;
	const uint64_t file = new_job(w);
	struct ask ask;

	lock(w, 1, "dump", 1, EX, &ask);
	record(w, file, "running", 2);
	assert_reported(w, NULL);
	pass(w, 2000);
	assert_reported(w, "a successful run is overdue");
	record(w, file, "running", 100);
	assert_reported(w, NULL);
	crash(w, 1);
	pass(w, 3 * TTL_MS);
	assert_reported(w, "its last run was lost");
}

static void last_runs_are_in_snapshots(void **state)
{
	struct world *w = *state;
	const uint64_t file = new_job(w);

	record(w, file, "done", 2);
	record(w, make(w, state_value(node_at(w, 1)->state, file)->dir->file, "other", 0644),
		"lost", 100);
	assert_true(core_snapshot_take(core_at(w, 3)) > file);
	pass(w, 2000);
	assert_true(raft_snapshot_index(node_raft(node_at(w, 3))) > file);
	crash(w, 3);
	restart(w, 3);
	assert_int_equal(count(w, 3, CORE_REPORT_PROBLEMS, "its last run failed"), 1);
	pass(w, TTL_MS);
	assert_int_equal(count(w, 3, CORE_REPORT_PROBLEMS, "a whole period has passed"), 1);
}

static void only_a_record_in_its_directory_counts(void **state)
{
	static const char *const others[] = {"", "\n", "0 done", "\n[1]",
		"\n{\"result\":\"failed\"}", "\n{\"period\":0,\"token\":\"7\",\"result\":3}",
		"{\"period\":0,\"token\":\"7\",\"result\":\"failed\"}",
		"\n{\"period\":0,\"token\":\"7\",\"result\":\"done\"}",
		"\n{\"period\":0,\"token\":\"7\",\"result\":\"done\",\"due\":-1}",
		"\n{\"period\":0,\"token\":\"7\",\"result\":\"done\",\"due\":1e99}"};
	struct world *w = *state;
	const uint64_t file = new_job(w);
	const uint64_t app = make(w, CORE_CACHE_ROOT, "app", 0755);

	record(w, make(w, CORE_CACHE_ROOT, "once-per-hour", 0644), "failed", 0);
	record(w, make(w, app, "dump", 0644), "failed", 0);
	record(w, make(w, make(w, app, "once-per-day", 0755), "dump", 0644), "failed", 0);
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		assert_reported(w, NULL);
		put_synced(w, file,
			"0\n{\"period\":0,\"token\":\"7\",\"result\":\"failed\"}"); /* 0.3.0 */
		assert_reported(w, "\"name\":\"once-per-day/dump\"");
		put_synced(w, file, others[i]);
	}
	assert_reported(w, NULL);
	record(w, file, "failed", 0);
	rename_name(w, 1, "once-per-day", "retired");
	assert_reported(w, NULL);
}

static void jobs_in_private_directories_are_one_problem_without_a_name(void **state)
{
	struct world *w = *state;
	const uint64_t dir = make(w, CORE_CACHE_ROOT, "once-per-day", 0700);

	record(w, make(w, dir, "secret1", 0644), "failed", 0);
	record(w, make(w, dir, "secret2", 0644), "failed", 0);
	assert_reported(w, "its last run failed");
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "secret"), 0);
	assert_int_equal(count(w, 2, CORE_REPORT_METRICS, "secret"), 0);
}

static void many_jobs_are_counted_and_the_first_ones_listed(void **state)
{
	struct world *w = *state;
	const uint64_t dir = make(w, CORE_CACHE_ROOT, "once-per-day", 0755);
	char name[16];

	for (unsigned i = 0; i < 103; i++) {
		(void)snprintf(name, sizeof name, "job%u", i);
		record(w, make(w, dir, name, 0644), "failed", 0);
	}
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "\"total\":103"), 1);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "periodic_job"), 100);
	assert_int_equal(count(w, 2, CORE_REPORT_METRICS, "periodic_job"), 100);
}

static void a_lost_write_of_a_record_is_no_problem(void **state)
{
	struct world *w = *state;
	const uint64_t files[] = {new_job(w), make(w, CORE_CACHE_ROOT, "limit", 0644)};

	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		put_synced(w, files[i], "old");
		isolate(w, 1);
		put(w, 1, files[i], "lost");
		pass(w, 3 * TTL_MS);
		heal(w);
		pass(w, 3000);
		assert_true(core_cache_report_loss(core_at(w, 1), files[i]));
		assert_int_equal(count(w, 1, CORE_REPORT_PROBLEMS, "\"writes_lost\""), i);
	}
}

/* A missed time and a notification are recorded during the run. */
static void the_record_of_a_cron_job_does_not_say_when_its_run_began(void **state)
{
	struct world *w = *state;
	const uint64_t dir = make(w, CORE_CACHE_ROOT, "once-per-cron.shop", 0755);
	struct ask ask;

	record(w, make(w, dir, "dump", 0644), "running", 0);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "its last run was lost"), 1);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "began"), 0);
	lock(w, 1, "cron.shop.dump", 1, EX, &ask);
	a_while(w);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "a successful run is overdue"), 1);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "began"), 0);
}

static void an_outdated_machine_is_not_named_as_current(void **state)
{
	static const char mark[] =
		"\n{\"period\":0,\"token\":\"\",\"result\":\"done\",\"differs\":\"\"}\n";
	struct world *w = *state;
	const uint64_t dir = make(w, CORE_CACHE_ROOT, "once-per-cron.shop", 0755);

	put_synced(w, make(w, dir, "n2@current", 0600), "\n");
	put_synced(w, make(w, dir, "n2-b-0123abcd@outdated", 0600), mark);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "that is the copy on"), 1);
	put_synced(w, make(w, dir, "n2-0123abcd@outdated", 0600), mark);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "the copies differ"), 2);
	assert_int_equal(count(w, 2, CORE_REPORT_PROBLEMS, "that is the copy on"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cache_test(a_job_is_reported_from_its_due_time),
		cache_test(a_run_is_well_until_it_is_overdue_or_its_machine_dies),
		cache_test(last_runs_are_in_snapshots),
		cache_test(only_a_record_in_its_directory_counts),
		cache_test(jobs_in_private_directories_are_one_problem_without_a_name),
		cache_test(many_jobs_are_counted_and_the_first_ones_listed),
		cache_test(a_lost_write_of_a_record_is_no_problem),
		cache_test(the_record_of_a_cron_job_does_not_say_when_its_run_began),
		cache_test(an_outdated_machine_is_not_named_as_current),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
