/*
 * cron_plan_test.c - the rules for edits of a crontab. Most cases run with and without
 * CRONTAB_NAME.
 */
#include "tests/unit/input/cron_world.h"

#include "common/format.h"

#define HOUR 3600
#define X(arg) "@every 1h x " #arg "\n"
#define A "# name: a\n"
#define B "# name: b\n"

static struct world w;
static const char *head; /* of each crontab */

static int begin(void **state)
{
	w = world_new();
	head = *state != NULL ? SHOP : "#\n";
	return 0;
}

static int end(void **state)
{
	world_fini(&w);
	return 0;
}

static void load(int machine, const char *lines)
{
	char text[1024];

	(void)snprintf(text, sizeof text, "%s%s", head, lines);
	world_load(&w, machine, text);
}

static void deploy(int machine, const char *lines)
{
	load(machine, lines);
	world_settle(&w);
}

static void pass(int64_t seconds)
{
	world_settle(&w);
	w.now += seconds;
	world_settle(&w);
}

/* These three are about a line of the first machine. */
static const char *job(size_t line)
{
	return world_job(&w, 0, line);
}

static struct cron_state record(size_t line)
{
	return world_record(&w, job(line));
}

static const char *value(size_t line, const char *suffix)
{
	char name[2 * CRON_KEY_BYTES];

	(void)snprintf(name, sizeof name, "%s%s", job(line), suffix);
	return ctl_text(w.values, name);
}

static bool runs(int machine)
{
	const char *name = world_job(&w, machine, 0);
	const struct cron_state s = world_record(&w, name != NULL ? name : "");

	return cron_is_active(&s) && !s.paused;
}

/* The first line gets a log and a pause. */
static void deploy_used(const char *lines)
{
	deploy(0, lines);
	world_begin_run(&w, job(0));
	world_end_run(&w, job(0), CRON_DONE);
	world_pause(&w, job(0), true);
}

static void assert_used(void)
{
	assert_true(record(0).paused && !record(0).held);
	assert_int_equal(record(0).notices & ~(unsigned)CRON_NOTICE_REVERTED, 0);
	assert_int_equal(record(0).last.result, CRON_DONE);
	assert_string_equal(value(0, CRON_RUNS), "done");
	assert_int_equal(w.machines[0].warnings, 0);
}

static void a_program_is_the_same_in_the_directory_of_another_release(void **state)
{
	deploy_used("@daily /srv/41/x mail\n@hourly /srv/41/x orders\n");
	deploy(0, "@daily /srv/42/x mail\n@hourly /srv/42/x orders\n");
	assert_used();
	assert_false(record(1).paused);
	assert_string_equal(value(1, CRON_COMMAND_TEXT), "/srv/42/x orders");
}

static void a_job_is_kept_for_a_week(void **state)
{
	deploy_used(X(0));
	deploy(0, "");
	assert_int_equal(w.machines[0].warnings, 1 << CRON_WARN_DROPPED);
	assert_int_equal(w.machines[0].n_unattended, 1);
	pass(CRON_KEEP_S - 1);
	assert_int_equal(w.machines[0].warnings, 0);
	deploy(0, X(0));
	assert_used();
	assert_true(record(0).next > w.now);
	deploy(0, "");
	pass(CRON_KEEP_S);
	CRON_EACH (each, w.values) {
		assert_null(strstr(each->string, "x-"));
		assert_null(strstr(each->valuestring, "\"x-"));
		assert_null(strstr(each->valuestring, "\"shop/x-"));
	}
}

static void a_pause_passes_to_similar_lines_once(void **state)
{
	deploy_used(X(0) X(old));
	deploy(0, X(1) X(2) X(old) "@daily x 3\n@every 1h y\n");
	for (size_t line = 0; line < 5; line++) {
		assert_int_equal(record(line).paused, line < 2);
		assert_int_equal(record(line).notices, line < 2 ? CRON_NOTICE_HELD : 0);
		assert_string_equal(value(line, CRON_RUNS), "");
		world_pause(&w, job(line), false);
	}
	assert_int_equal(w.machines[0].warnings, 1 << CRON_WARN_HELD);
	deploy(0, X(4) X(5));
	assert_false(record(0).paused || record(1).paused);
}

static void a_name_continues_only_its_own_job_or_a_plain_rename(void **state)
{
	static const struct {
		const char *before, *between, *after;
		bool continues, is_similar;
	} edits[] = {
		{A X(0), NULL, "V=1\n" A "@daily y\n", true},
		{A X(0), "", A X(1), true},
		{A X(0), NULL, B X(0), true},
		{A X(0), NULL, B "@daily x 0\n", true},
		{X(0), NULL, B X(0), true},
		{A X(0), NULL, X(1), true},
		{A X(0), NULL, B X(1), false, true},
		{X(0), NULL, B X(1), false, true},
		{A X(0), NULL, "V=1\n" B X(0), false, true},
		{A X(0), "", B X(0), false, true},
		{A X(0), NULL, "V=1\n" B "@daily x 0\n"},
		{A X(0), NULL, B "@every 1h y\n"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(edits); i++) {
		world_fini(&w);
		w = world_new();
		deploy_used(edits[i].before);
		if (edits[i].between != NULL) {
			deploy(0, edits[i].between);
		}
		deploy(0, edits[i].after);
		if (!edits[i].continues) {
			assert_int_equal(record(0).paused, edits[i].is_similar);
			assert_int_equal(
				record(0).notices, edits[i].is_similar ? CRON_NOTICE_HELD : 0);
			assert_int_equal(record(0).last.result, CRON_NO_RUN);
			assert_string_equal(value(0, CRON_RUNS), "");
			world_pause(&w, job(0), false);
			deploy(0, edits[i].before);
		}
		assert_used();
	}
}

#define Y "@daily y\n"

static void a_pause_follows_its_command_to_another_job(void **state)
{
	static const struct {
		const char *before, *between, *after;
		bool is_held;
	} edits[] = {
		{A X(0), NULL, B X(0) A Y, true},
		{A X(0), NULL, X(0) A Y, true},
		{A X(0), NULL, B "@daily x 0\n" A Y, true},
		{A X(0), NULL, "V=1\n" B X(0) A Y, true},
		{A X(0), "", B "@daily x 0\n" A Y, true},
		{A X(0) B Y, NULL, B X(0) A Y, true},
		{A X(0) B Y, NULL, B X(0), true},
		{A X(0) B Y, B Y, B X(0), true},
		{"V=1\n" A X(0) "V=2\n" B X(0), NULL, "V=1\n" B X(0) "V=2\n" A X(0), true},
		{A X(0), NULL, B X(0) A X(0)},
		{A X(0) B X(0), NULL, B X(0) A Y},
		{A X(0), NULL, "V=1\n" B "@daily x 0\n" A Y},
	};

	for (size_t i = 0; i < ARRAY_SIZE(edits); i++) {
		world_fini(&w);
		w = world_new();
		deploy_used(edits[i].before);
		if (edits[i].between != NULL) {
			deploy(0, edits[i].between);
		}
		deploy(0, edits[i].after);
		assert_int_equal(record(0).paused, edits[i].is_held);
		assert_int_equal(record(0).notices, edits[i].is_held ? CRON_NOTICE_HELD : 0);
		assert_int_equal(w.machines[0].warnings, edits[i].is_held << CRON_WARN_HELD);
		world_pause(&w, job(0), false);
		deploy(0, edits[i].after);
		assert_true(runs(0));
	}
}

static void a_new_job_waits_for_the_run_of_its_command(void **state)
{
	deploy(0, A X(0));
	world_begin_run(&w, job(0));
	deploy(0, B X(0) A Y);
	assert_false(record(0).paused);
	assert_string_equal(cron_short_name(record(0).awaited), "a");
	world_end_run(&w, job(1), CRON_DONE);
	pass(1);
	assert_int_equal(record(0).awaited_token, 0);
}

#define C "# name: c\n"

static void a_pause_passes_no_further_than_its_command(void **state)
{
	deploy_used(A X(0) B Y);
	deploy(0, B X(0) C Y);
	assert_true(record(0).held);
	assert_false(record(1).paused);
}

static void a_pause_follows_its_command_back_to_a_closed_name(void **state)
{
	deploy(0, A X(0));
	deploy_used(B X(0));
	deploy(0, A X(0) B Y);
	assert_true(record(0).held);
}

/* Both jobs run. Then a becomes b, and c becomes a. */
static void rename_onto_a_run(char ret_jobs[2][CRON_KEY_BYTES])
{
	deploy(0, A X(0) C Y);
	for (size_t line = 0; line < 2; line++) {
		(void)snprintf(ret_jobs[line], CRON_KEY_BYTES, "%s", job(line));
		world_begin_run(&w, job(line));
	}
	deploy(0, B X(0) C Y);
	deploy(0, B X(0) A Y);
}

/* Checks L11. */
static void a_run_outlasts_the_rename_of_another_job_to_its_name(void **state)
{
	char jobs[2][CRON_KEY_BYTES];

	rename_onto_a_run(jobs);
	assert_string_equal(record(0).awaited, jobs[0]);
	assert_string_equal(record(1).awaited, jobs[1]);
	world_end_run(&w, jobs[1], CRON_FAILED);
	pass(1);
	assert_int_not_equal(record(1).failure_to_notify, 0);
	assert_string_equal(record(0).awaited, jobs[0]);
	world_end_run(&w, jobs[0], CRON_DONE);
	pass(1);
	assert_int_equal(record(0).awaited_token | record(1).awaited_token, 0);
}

static void a_job_leaves_the_run_of_another_behind_when_it_is_renamed(void **state)
{
	char jobs[2][CRON_KEY_BYTES];

	rename_onto_a_run(jobs);
	deploy(0, B X(0) "# name: d\n" Y);
	assert_string_equal(record(0).awaited, jobs[0]);
	assert_string_equal(record(1).awaited, jobs[1]);
	world_end_run(&w, jobs[0], CRON_FAILED);
	world_end_run(&w, jobs[1], CRON_DONE);
	pass(1);
	assert_int_equal(record(0).last.result, CRON_FAILED);
	assert_int_equal(record(1).last.result, CRON_DONE);
}

/* Checks L11. */
static void a_failure_is_taken_before_another_job_gets_its_record(void **state)
{
	deploy(0, A X(0) C Y);
	world_begin_run(&w, "shop/a");
	deploy(0, B X(0) C Y);
	load(0, B X(0) A Y);
	while (job(0) == NULL) {
		assert_true(world_step(&w, 0));
	}
	world_end_run(&w, "shop/a", CRON_FAILED);
	world_settle(&w);
	assert_int_not_equal(record(0).failure_to_notify, 0);
}

/* The run of the job ends, and its line has allowed a retry. */
static void end_with_retry(const char *name, enum cron_result result)
{
	struct cron_state s = world_record(&w, name);

	cron_end(&s, &(struct cron_settings){.retries = 1}, result, w.now);
	world_save(&w, name, &s);
}

enum debt {
	DUE_TIME,
	REQUEST,
	RETRY,
	RUN_THAT_FAILS,
	RUN_THAT_IS_LOST,
	DEBTS
};

static void incur(enum debt debt)
{
	struct cron_state s = record(0);

	if (debt == DUE_TIME) {
		w.now += HOUR;
	} else if (debt == REQUEST) {
		s.requested = true;
		world_save(&w, job(0), &s);
	} else {
		world_begin_run(&w, job(0));
	}
	if (debt == RETRY) {
		end_with_retry(job(0), CRON_FAILED);
	}
}

/* Checks L11. */
static void a_name_that_loses_its_command_reports_the_runs_that_it_owes(void **state)
{
	for (int i = 0; i < 2 * DEBTS; i++) {
		const enum debt debt = i / 2;

		world_fini(&w);
		w = world_new();
		deploy(0, i % 2 == 0 ? A X(0) : A X(0) B Y);
		incur(debt);
		deploy(0, A Y B X(0));
		if (debt > RETRY) {
			end_with_retry(job(0), debt == RUN_THAT_FAILS ? CRON_FAILED : CRON_LOST);
		}
		assert_int_equal(record(0).missed != 0, debt < RETRY);
		assert_int_equal(record(0).failure_to_notify != 0, debt >= RETRY);
		assert_false(world_turn(&w, 0));
		assert_int_equal(record(0).next, START - 1 + 24 * HOUR);
	}
}

static void no_turn_takes_the_retry_before_it_is_given_up(void **state)
{
	deploy(0, A X(0));
	incur(RETRY);
	load(0, A Y B X(0));
	while (world_step(&w, 0)) {
		assert_true(job(0) == NULL || record(0).retry_at == 0);
	}
}

static void an_edited_command_takes_the_retry_of_its_job(void **state)
{
	deploy(0, A X(0));
	incur(RETRY);
	deploy(0, A X(1) B Y);
	assert_true(world_turn(&w, 0));
}

/* Checks L11. */
static void a_line_does_not_retry_the_run_of_the_job_that_has_had_its_name(void **state)
{
	for (int is_new = 0; is_new < 2; is_new++) {
		world_fini(&w);
		w = world_new();
		deploy(0, is_new ? A X(0) : A X(0) C Y);
		world_begin_run(&w, job(0));
		deploy(0, is_new ? B X(0) : B X(0) C Y);
		deploy(0, A Y B X(0));
		end_with_retry(job(0), CRON_FAILED);
		assert_int_not_equal(record(0).failure_to_notify, 0);
		assert_false(world_turn(&w, 0));
	}
}

/* The command y passes from the job b to the job a, which is the first line before and after. */
static const struct handover {
	const char *between, *after;
} handovers[] = {{B Y, A Y}, {NULL, A Y}, {NULL, A Y B X(0)}, {NULL, A Y B "@daily z\n"},
	{B Y, A "@hourly y\n"}, {B Y, "V=1\n" A Y}};

static void begin_handover(void)
{
	world_fini(&w);
	w = world_new();
	deploy(0, A X(0) B Y);
}

static void end_handover(const struct handover *h)
{
	if (h->between != NULL) {
		deploy(0, h->between);
	}
	deploy(0, h->after);
}

static void a_command_that_passes_to_a_paused_job_is_notified(void **state)
{
	for (size_t i = 0; i < 2 * ARRAY_SIZE(handovers); i++) {
		const bool has_run = i % 2 == 0;

		begin_handover();
		world_pause(&w, job(0), true);
		world_pause(&w, job(1), !has_run);
		end_handover(&handovers[i / 2]);
		assert_true(record(0).paused);
		assert_int_equal(record(0).notices, has_run ? CRON_NOTICE_HELD : 0);
		assert_int_equal(record(0).held, has_run);
		assert_true(!has_run || (w.machines[0].warnings & 1 << CRON_WARN_HELD) != 0);
		world_pause(&w, job(0), false);
		deploy(0, handovers[i / 2].after);
		assert_true(runs(0));
	}
}

/* Deliver the notifications of the first line. Returns how many are of a failure. */
static int notify_of_failures(void)
{
	struct cron_state s = record(0);
	int count = 0;

	for (enum cron_health reason; cron_must_notify(&s, &reason);) {
		const struct cron_state was = s;

		count += was.notices == 0 && reason == CRON_HAS_FAILED;
		cron_notified(&s, &was);
	}
	world_save(&w, job(0), &s);
	return count;
}

static int fail_and_notify(void)
{
	world_begin_run(&w, job(0));
	world_end_run(&w, job(0), CRON_FAILED);
	return notify_of_failures();
}

static void the_failure_of_a_former_command_hides_none_of_the_next(void **state)
{
	static const struct handover loss = {NULL, A "@daily z\n" B Y C X(0)};

	for (size_t i = 0; i <= ARRAY_SIZE(handovers); i++) {
		const struct handover *h = i < ARRAY_SIZE(handovers) ? &handovers[i] : &loss;

		begin_handover();
		assert_int_equal(fail_and_notify(), 1);
		end_handover(h);
		assert_int_equal(notify_of_failures(), 0);
		assert_int_equal(fail_and_notify(), 1);
		assert_int_equal(fail_and_notify(), 0);

		begin_handover();
		world_begin_run(&w, job(0));
		end_handover(h);
		world_end_run(&w, job(0), CRON_FAILED);
		assert_int_equal(notify_of_failures(), 1);
		assert_int_equal(fail_and_notify(), 1);
		assert_int_equal(fail_and_notify(), 0);
	}
}

static void a_rename_leaves_no_mark_of_a_failed_notification(void **state)
{
	char mark[2 * CRON_KEY_BYTES];

	deploy(0, A X(0));
	(void)snprintf(mark, sizeof mark, "%s" CRON_MARK_UNSENT, job(0));
	world_put(&w, mark, "a notification has failed");
	deploy(0, B X(0));
	assert_null(cron_item(w.values, mark));
}

static void a_job_and_its_crontab_can_get_their_names_at_once(void **state)
{
	deploy_used("V=1\n" X(0));
	head = SHOP;
	deploy(0, "V=1\n" A X(0));
	assert_used();
}

static void another_name_waits_for_the_run_and_inherits_no_failure_or_request(void **state)
{
	char old[CRON_KEY_BYTES];
	struct cron_state s;

	deploy(0, A X(0));
	(void)snprintf(old, sizeof old, "%s", job(0));
	world_begin_run(&w, old);
	world_end_run(&w, old, CRON_FAILED);
	world_begin_run(&w, old);
	s = record(0);
	s.requested = true;
	world_save(&w, old, &s);
	deploy(0, B X(1));
	assert_string_equal(record(0).awaited, old);
	assert_int_equal(world_record(&w, old).missed, w.now);
	world_end_run(&w, old, CRON_FAILED);
	pass(1);
	s = record(0);
	assert_false(s.requested || cron_has_news(&s));
	assert_int_equal(s.health, CRON_WELL);
	assert_int_equal(cron_wake(&s), START - 1 + HOUR);
}

static void assert_rollback(const char *notifier, const char *text)
{
	CLEANUP(json_freep) cJSON *version = cJSON_Parse(ctl_text(w.values, "shop/" CRON_CURRENT));

	assert_int_equal(world_record(&w, notifier).notices, CRON_NOTICE_REVERTED);
	assert_string_equal(ctl_text(version, "rollback"), text);
}

static void a_return_to_an_earlier_version_is_notified(void **state)
{
	for (int machine = 0; machine < 2; machine++) { /* by an edit, and by a new machine */
		char text[128];

		world_fini(&w);
		w = world_new();
		deploy(0, X(0) A "@daily mail\n");
		deploy(0, X(0) B "@daily save\n# name: c\n@daily prune\n");
		assert_int_equal(record(0).notices, 0);
		deploy(machine, X(0) A "@daily mail\n");
		assert_true(runs(machine));
		(void)snprintf(text, sizeof text,
			"the copy on n%d.\nJobs that stop: shop/b, shop/c.\nJobs that start: "
			"shop/a",
			machine);
		assert_rollback("shop/b", text);
	}
}

static void a_rollback_names_the_jobs_that_change_or_are_paused(void **state)
{
	static const struct {
		const char *newer, *text;
	} edits[] = {
		{A X(1) B Y,
			"Jobs that change: shop/a.\nJobs that stop: none.\nJobs that start: none"},
		{C X(0) B Y, "Jobs that change: shop/c (now shop/a).\nJobs that stop: none.\nJobs "
			     "that start: none"},
		{"# retries: 1\n" A X(0) B Y,
			"Only settings such as '# grace:' change, or the order of lines.\nJobs "
			"that stop: none.\nJobs that start: none"},
		{"", "Jobs that stop: none.\nJobs that start: shop/b.\nJobs that come back paused: "
		     "shop/a"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(edits); i++) {
		char text[256];

		world_fini(&w);
		w = world_new();
		deploy_used(A X(0) B Y);
		deploy(0, edits[i].newer);
		deploy(0, A X(0) B Y);
		(void)snprintf(text, sizeof text, "the copy on n0.\n%s", edits[i].text);
		assert_rollback("shop/a", text);
	}
}

/* Checks L24. */
static void a_canary_is_notified_when_it_leaves_and_when_it_returns(void **state)
{
	deploy(0, X(0));
	deploy(1, X(0) A "@daily mail\n");
	world_stop(&w, 1);
	pass(CRON_RESTART_S);
	assert_rollback(
		"shop/a", "the copy on n0.\nJobs that stop: shop/a.\nJobs that start: none");
	assert_int_equal(record(0).notices, 0);
	deploy(1, X(0) A "@daily mail\n");
	assert_rollback(world_job(&w, 1, 0),
		"the copy on n1.\nJobs that stop: none.\nJobs that start: shop/a");
}

static void a_return_to_a_version_without_jobs_is_notified(void **state)
{
	deploy(0, "");
	deploy(0, A X(0));
	deploy(1, "");
	assert_rollback(
		"shop/a", "the copy on n1.\nJobs that stop: shop/a.\nJobs that start: none");
	assert_int_equal(w.machines[1].n_unattended, 1);
}

static void a_copy_that_stays_outdated_is_an_obstacle(void **state)
{
	deploy(0, X(0));
	deploy(1, X(1));
	pass(CRON_OUTDATED_MINUTES * 60 - 1);
	deploy(2, X(2)); /* a further deploy does not begin the time anew */
	assert_false(w.machines[0].has_obstacle);
	assert_string_equal(w.machines[0].current_on, "n2");
	assert_string_equal(w.machines[1].current_on, "n2");
	pass(1);
	assert_true(w.machines[0].has_obstacle);
	assert_false(w.machines[1].has_obstacle || w.machines[2].has_obstacle);
	deploy(0, X(2));
	assert_false(w.machines[0].has_obstacle);
}

static void a_run_without_a_line_is_watched_until_it_ends(void **state)
{
	char first[CRON_KEY_BYTES];

	deploy(0, A X(0));
	(void)snprintf(first, sizeof first, "%s", job(0));
	world_begin_run(&w, first);
	deploy(0, "# name: b\n" X(0));
	deploy(0, "");
	assert_int_equal(w.machines[0].n_unattended, 1);
	world_end_run(&w, first, CRON_DONE);
	pass(1);
	assert_int_equal(w.machines[0].n_unattended, 0);
}

static void a_new_line_waits_for_each_similar_run(void **state)
{
	deploy(0, X(0) X(1));
	world_begin_run(&w, job(0));
	world_begin_run(&w, job(1));
	deploy(0, X(2) "@every 1h y\n");
	assert_int_equal(record(1).awaited_token, 0);
	for (int i = 0; i < 2; i++) {
		const struct cron_state s = record(0);

		assert_int_not_equal(s.awaited_token, 0);
		world_end_run(&w, s.awaited, CRON_FAILED);
		pass(1);
		assert_int_not_equal(world_record(&w, s.awaited).failure_to_notify, 0);
		assert_int_equal(w.machines[0].n_unattended, 2);
	}
	assert_int_equal(record(0).awaited_token, 0);
	assert_int_equal(record(0).health, CRON_WELL);
}

/* Checks L11. */
static void a_due_time_is_taken_over_or_reported(void **state)
{
	deploy(0, X(0));
	w.now += HOUR;
	deploy(0, X(1));
	assert_int_equal(record(0).next, START - 1 + HOUR);
	assert_int_equal(w.machines[0].warnings, 0);
	deploy(0, X(2) X(3));
	assert_int_equal(record(0).next, START - 1 + HOUR + HOUR);
	assert_int_equal(w.machines[0].warnings, 1 << CRON_WARN_DROPPED);
	assert_int_equal(w.machines[0].n_unattended, 1);
}

/* Returns the time that a turn finds missed; 0: none. It must begin no run. */
static int64_t missed_at_turn(size_t line)
{
	const struct cron_run run = {.token = 1, .began_ms = (uint64_t)w.now * 1000};
	struct cron_state s = record(line);

	assert_false(cron_begin(&s, &run, w.restored, &(struct cron_gap){0}));
	return s.missed;
}

enum timing {
	BEFORE_RESTORE,
	AFTER_RESTORE,
	IN_OUTAGE,
	TIMINGS
};

/* The cluster has seen the first two crontabs. The third is hourly, and reaches it two hours after
 * its deploy, or at once. */
static void check_late_edit(const char *const crontabs[3], enum timing timing)
{
	CLEANUP(json_freep) cJSON *backup = NULL;

	world_fini(&w);
	w = world_new();
	deploy(0, crontabs[0]);
	deploy(0, crontabs[1]);
	backup = cJSON_Duplicate(w.values, true);
	w.now += HOUR + 60;
	load(0, crontabs[timing == AFTER_RESTORE ? 1 : 2]);
	if (timing < IN_OUTAGE) {
		world_settle(&w);
	}
	w.now += HOUR + HOUR;
	if (timing < IN_OUTAGE) {
		world_restore(&w, backup);
	}
	pass(1);
	deploy(0, crontabs[2]);
	assert_int_equal(missed_at_turn(0), timing == AFTER_RESTORE ? 0 : START - 1 + HOUR + HOUR);

	/* Forgotten just after a run, it is a new job. */
	pass(HOUR);
	world_put(&w, job(0), NULL);
	pass(1);
	assert_int_equal(missed_at_turn(0), 0);
}

/* Checks L29. */
static void a_start_from_an_image_reports_no_past_time(void **state)
{
	static const char *const images[] = {A X(0) B "@daily y\n", A X(0) B "@every 1h y\n"
									     "@every 1h z\n"};

	for (size_t i = 0; i < ARRAY_SIZE(images); i++) {
		char text[128];

		(void)snprintf(text, sizeof text, "%s%s", head, images[i]);
		world_boot(&w, 0, text, w.now - HOUR - HOUR);
		world_settle(&w);
		for (size_t line = 0; line < 2 + i; line++) {
			assert_int_equal(missed_at_turn(line), 0);
		}
	}
}

/* The lost cluster may have run that time, although it is within its grace. */
static void an_edit_runs_no_time_from_before_the_restore(void **state)
{
	CLEANUP(json_freep) cJSON *empty = cJSON_CreateObject();

	deploy(0, X(0));
	w.now += HOUR;
	world_restore(&w, empty);
	world_settle(&w);
	assert_int_equal(missed_at_turn(0), START - 1 + HOUR);
}

static void an_image_from_before_a_restore_has_no_past_time_on_a_running_machine(void **state)
{
	CLEANUP(json_freep) cJSON *backup = NULL;
	char text[128];

	deploy(0, A "@daily y\n");
	backup = cJSON_Duplicate(w.values, true);
	w.now += HOUR;
	world_restore(&w, backup);
	pass(HOUR);
	(void)snprintf(text, sizeof text, "%s" A "@daily y\n" B X(0), head);
	world_boot(&w, 0, text, START);
	world_settle(&w);
	assert_int_equal(missed_at_turn(1), 0);
}

/* Checks L11, L28. */
static void a_late_edit_has_its_times_reported(void **state)
{
	static const char *const before[] = {
		"", A "@daily x\n", A "@every 1h x\n", "@daily x\n", "# name: b\n@daily x\n"};
	static const char *const edits[] = {
		A "@every 1h x\n", "@every 1h x\n", A "@every 1h y\n", "@every 1h y\n", X(1)};
	const size_t n = ARRAY_SIZE(before);

	for (size_t i = 0; i < n * n * ARRAY_SIZE(edits); i++) {
		const char *const crontabs[] = {before[i % n], before[i / n % n], edits[i / n / n]};

		for (enum timing t = 0; t < TIMINGS && strstr(crontabs[1], "@every") == NULL; t++) {
			check_late_edit(crontabs, t);
		}
	}
}

static void boot(int machine, const char *lines, int64_t written)
{
	world_boot(&w, machine, FORMAT(1024, "%s%s", head, lines), written);
	world_settle(&w);
}

/* The second machine stands in for the first until its own stop, and its post outlasts that. */
/* Checks L11, L29. */
static void an_edit_waits_since_the_last_service_has_stopped(void **state)
{
	deploy(0, A "@daily y\n");
	deploy(1, A "@daily y\n");
	world_stop(&w, 0);
	pass(HOUR + HOUR - 60);
	world_stop(&w, 1);
	pass(120);
	boot(0, A X(0) B X(1), START);
	boot(1, A X(0) B X(1), START);
	assert_int_equal(missed_at_turn(0), START - 1 + HOUR + HOUR);
	assert_int_equal(missed_at_turn(1), START - 1 + HOUR + HOUR);
}

/* The second machine reads the edit at once, but is without the cluster until end_slow_deploy().
 * The first reads it an hour later. */
static void begin_slow_deploy(const char *before, const char *after)
{
	deploy(0, before);
	deploy(1, before);
	w.machines[1].tab = NULL;
	pass(HOUR + 60);
	load(0, after);
}

static void end_slow_deploy(const char *after)
{
	load(1, after);
	w.machines[1].unsent = w.machines[1].written = START;
	world_settle(&w);
}

/* Checks L11. */
static void a_late_edit_has_its_times_reported_if_another_machine_brings_it_first(void **state)
{
	static const char edit[] = A X(0) B X(1) "@every 1h y\n";

	begin_slow_deploy(A "@daily x\n@every 1h y\n", edit);
	world_settle(&w);
	assert_int_equal(record(0).missed + record(1).missed, 0);
	pass(HOUR);
	assert_true(world_turn(&w, 0));
	end_slow_deploy(edit);
	for (size_t line = 0; line < 2; line++) {
		assert_int_equal(record(line).missed, START - 1 + HOUR);
		assert_int_equal(record(line).skipped.until, START + HOUR + 61);
	}
	assert_int_equal(record(2).missed, 0);
}

/* Checks L11. */
static void two_late_machines_report_each_time_once(void **state)
{
	struct cron_state s;

	begin_slow_deploy("", X(0));
	w.now += HOUR;
	world_settle(&w);
	s = record(0);
	assert_int_equal(s.missed, START - 1 + HOUR + HOUR);
	s.skipped = (struct cron_gap){0};
	world_save(&w, job(0), &s);
	end_slow_deploy(X(0));
	s = record(0);
	assert_int_equal(s.missed, START - 1 + HOUR);
	assert_true(s.skipped.until < START - 1 + HOUR + HOUR);
	s.missed = 0;
	world_save(&w, job(0), &s);
	end_slow_deploy(X(0));
	assert_int_equal(record(0).missed, 0);
}

static void the_second_machine_reports_no_time_of_a_pause_or_of_a_former_line(void **state)
{
	static const char edit[] = A "@every 1h y\n" X(1) X(2);

	deploy(0, A "@daily y\n" X(0));
	world_pause(&w, job(0), true);
	begin_slow_deploy(A "@daily y\n" X(0), edit);
	pass(60);
	world_pause(&w, job(0), false);
	end_slow_deploy(edit);
	for (size_t line = 0; line < 3; line++) {
		assert_int_equal(record(line).missed, 0);
	}
}

/* Checks L24. */
static void a_version_goes_with_its_last_machine_but_not_in_a_restart(void **state)
{
	deploy(0, X(0));
	deploy(1, X(0));
	deploy(1, X(1));
	world_stop(&w, 1);
	pass(CRON_RESTART_S - 1);
	assert_false(runs(0));
	deploy(1, X(1));
	pass(HOUR);
	assert_true(runs(1) && !runs(0));
	world_stop(&w, 1);
	pass(CRON_RESTART_S);
	assert_true(runs(0));
	assert_int_equal(record(0).notices, CRON_NOTICE_REVERTED);
	assert_int_equal(record(0).next, START - 1 + HOUR);
	assert_int_equal(w.machines[0].warnings, 0);
	deploy(1, X(1));
	assert_true(runs(0) != runs(1));
}

static void the_newest_version_of_a_running_machine_is_current(void **state)
{
	deploy(0, X(0));
	deploy(1, X(1));
	deploy(2, X(2));
	world_stop(&w, 2);
	pass(CRON_RESTART_S);
	assert_true(runs(1) && !runs(0));
	deploy(2, X(2));
	assert_true(runs(2) && !runs(1));
	deploy(0, X(0));
	assert_true(runs(2) && !runs(0));
}

static void an_edit_takes_no_job_from_a_different_crontab(void **state)
{
	w.machines[1].path = "/other";
	deploy(1, X(0));
	deploy(2, "@daily y 0\n@daily z\n");
	deploy(0, X(0) "@daily y 0\n");
	deploy(0, X(1) "@daily y 1\n");
	assert_true(runs(0) && runs(1) && runs(2));
}

static void an_old_command_can_return_beside_its_edit(void **state)
{
	deploy(0, X(0));
	deploy(0, X(1));
	deploy(0, X(0) X(1));
	assert_true(runs(0) && !record(1).paused);
}

static void a_crontab_without_a_name_is_edited_in_a_full_store(void **state)
{
	deploy_used(X(0) X(1) X(2) X(3) X(4) X(5));
	w.longest = 512;
	deploy(0, X(6) X(1) X(2) X(3) X(4) X(5));
	assert_used();
	deploy(0, X(7) X(1) X(2) X(3) X(4) X(5));
	assert_used();
	deploy(0, X(0) X(1) X(2) X(3) X(4) X(5));
	assert_used();
}

static void a_late_edit_is_not_held_up_by_a_job_that_is_refused(void **state)
{
	w.refused = "b";
	load(0, A X(0) "# name: b\n" X(1));
	w.now += HOUR;
	world_settle(&w);
	assert_true(runs(0));
}

static void a_crontab_without_a_name_touches_no_named_job(void **state)
{
	deploy(0, A X(0));
	world_put(&w, "n1-10ee626f" CRON_LINES,
		"{\"jobs\":{\"b\":[]},\"predecessors\":{\"b\":\"shop/a\"}}");
	head = "";
	deploy(1, X(1));
	assert_non_null(strstr(ctl_text(w.values, "n1-10ee626f" CRON_LINES), "x-"));
	assert_null(cron_item(w.values, "b"));
}

/* In 0.6.0, a new name waits for the state, and may have been renamed again, also in a cycle. */
static void unfinished_renames_of_0_6_0_are_finished(void **state)
{
	struct cron_state first;

	deploy_used(A X(0));
	first = record(0);
	first.was_paused = true;
	first.paused = false;
	memcpy(first.predecessor, "shop/c", sizeof "shop/c");
	world_save(&w, "shop/a", &first);
	world_put(&w, "shop/b", "\n{\"from\":1,\"predecessor\":\"shop/a\"}");
	world_put(&w, "shop/c", "\n{\"from\":1,\"predecessor\":\"shop/b\"}");
	pass(1);
	assert_used();

	world_pause(&w, "shop/a", false);
	first = record(0);
	world_save(&w, "shop/c", &first);
	world_put(&w, "shop/b",
		"\n{\"from\":1,\"predecessor\":\"shop/c\",\"paused\":true,\"decided\":9}");
	world_put(&w, "shop/a", "\n{\"from\":1,\"predecessor\":\"shop/b\"}");
	pass(1);
	assert_used();
	assert_true(world_record(&w, "shop/c").moved);
}

#define UNNAMED(test) cmocka_unit_test_setup_teardown(test, begin, end)
#define NAMED(test) cmocka_unit_test_prestate_setup_teardown(test, begin, end, &w)
#define BOTH(test) NAMED(test), UNNAMED(test)

int main(void)
{
	const struct CMUnitTest tests[] = {
		BOTH(a_program_is_the_same_in_the_directory_of_another_release),
		BOTH(a_job_is_kept_for_a_week),
		BOTH(a_pause_passes_to_similar_lines_once),
		BOTH(a_name_continues_only_its_own_job_or_a_plain_rename),
		BOTH(another_name_waits_for_the_run_and_inherits_no_failure_or_request),
		BOTH(a_start_from_an_image_reports_no_past_time),
		BOTH(a_pause_follows_its_command_to_another_job),
		BOTH(a_new_job_waits_for_the_run_of_its_command),
		BOTH(a_pause_passes_no_further_than_its_command),
		BOTH(a_pause_follows_its_command_back_to_a_closed_name),
		BOTH(a_run_outlasts_the_rename_of_another_job_to_its_name),
		BOTH(a_job_leaves_the_run_of_another_behind_when_it_is_renamed),
		NAMED(a_failure_is_taken_before_another_job_gets_its_record),
		BOTH(a_name_that_loses_its_command_reports_the_runs_that_it_owes),
		NAMED(no_turn_takes_the_retry_before_it_is_given_up),
		BOTH(an_edited_command_takes_the_retry_of_its_job),
		NAMED(a_line_does_not_retry_the_run_of_the_job_that_has_had_its_name),
		BOTH(a_command_that_passes_to_a_paused_job_is_notified),
		BOTH(the_failure_of_a_former_command_hides_none_of_the_next),
		BOTH(a_rename_leaves_no_mark_of_a_failed_notification),
		UNNAMED(a_job_and_its_crontab_can_get_their_names_at_once),
		NAMED(a_return_to_an_earlier_version_is_notified),
		NAMED(a_rollback_names_the_jobs_that_change_or_are_paused),
		NAMED(a_canary_is_notified_when_it_leaves_and_when_it_returns),
		NAMED(a_return_to_a_version_without_jobs_is_notified),
		NAMED(a_copy_that_stays_outdated_is_an_obstacle),
		BOTH(a_run_without_a_line_is_watched_until_it_ends),
		BOTH(a_new_line_waits_for_each_similar_run),
		BOTH(a_due_time_is_taken_over_or_reported),
		BOTH(a_late_edit_has_its_times_reported),
		BOTH(an_edit_waits_since_the_last_service_has_stopped),
		BOTH(a_late_edit_has_its_times_reported_if_another_machine_brings_it_first),
		BOTH(two_late_machines_report_each_time_once),
		BOTH(the_second_machine_reports_no_time_of_a_pause_or_of_a_former_line),
		BOTH(an_edit_runs_no_time_from_before_the_restore),
		BOTH(an_image_from_before_a_restore_has_no_past_time_on_a_running_machine),
		BOTH(a_version_goes_with_its_last_machine_but_not_in_a_restart),
		BOTH(an_old_command_can_return_beside_its_edit),
		NAMED(the_newest_version_of_a_running_machine_is_current),
		NAMED(a_crontab_without_a_name_touches_no_named_job),
		NAMED(unfinished_renames_of_0_6_0_are_finished),
		UNNAMED(an_edit_takes_no_job_from_a_different_crontab),
		UNNAMED(a_crontab_without_a_name_is_edited_in_a_full_store),
		UNNAMED(a_late_edit_is_not_held_up_by_a_job_that_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
