/*
 * cron_settings_test.c - each setting of a cron job alone, and each other part of its line. The
 * cases come from cron_setting_rows[], so a new setting must pass them too.
 */
#include "tests/unit/input/cron_world.h"

#include <sys/mman.h>
#include <unistd.h>

#include "common/format.h"
#include "ctl/cron/check.h"

#define LINE "* * * * * run\n"
#define TEXT(...) FORMAT(256, __VA_ARGS__)
#define COMMENT(s, value) TEXT("# %s: %s\n", (s)->word, quantity_print((s)->range.type, value).text)

static struct crontab accepted(const char *text)
{
	struct crontab tab;

	if (!crontab_parse(&tab, text, strlen(text))) {
		fail_msg("%s: %s", text, tab.error);
	}
	return tab;
}

static uint64_t value_of(const struct cron_job *job, const struct cron_setting *s)
{
	uint64_t value;

	memcpy(&value, (const char *)&job->is + s->offset, sizeof value);
	return value;
}

/* `changed` has `value`, and all other settings have their defaults. NULL: none has changed. */
static void assert_settings(
	const struct cron_job *job, const struct cron_setting *changed, uint64_t value)
{
	CLEANUP(crontab_fini) struct crontab plain = accepted(LINE);

	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		assert_int_equal(value_of(job, s), s == changed ? value : value_of(plain.jobs, s));
	}
}

static void each_number_of_a_job_has_a_row(void **state)
{
	size_t offset = offsetof(struct cron_settings, retries);

	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		assert_int_equal(s->offset, offset);
		offset += sizeof(uint64_t);
	}
	assert_int_equal(offset, sizeof(struct cron_settings));
}

static void each_setting_changes_one_number_of_one_job(void **state)
{
	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		CLEANUP(crontab_fini)
		struct crontab tab = accepted(TEXT("%s" LINE LINE "%s" LINE,
			COMMENT(s, s->range.max), COMMENT(s, s->range.min)));

		assert_settings(&tab.jobs[0], s, s->range.max);
		assert_settings(&tab.jobs[1], NULL, 0);
		assert_settings(&tab.jobs[2], s, s->range.min);
	}
}

static void each_setting_goes_with_a_job_that_is_commented_out(void **state)
{
	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		CLEANUP(crontab_fini)
		struct crontab tab = accepted(TEXT("%s#" LINE LINE, COMMENT(s, s->range.max)));

		assert_settings(tab.jobs, NULL, 0);
		assert_int_equal(tab.unused_settings_line, 2);
	}
}

static void each_setting_is_named_if_it_is_too_large_or_misspelt(void **state)
{
	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		const char *large = COMMENT(s, s->range.max + 1);
		CLEANUP(crontab_fini) struct crontab misspelt = accepted(TEXT("# %sx: 1", s->word));
		CLEANUP(crontab_fini) struct crontab refused;

		assert_false(crontab_parse(&refused, large, strlen(large)));
		assert_non_null(strstr(refused.error, TEXT("line 1: '%s' ", s->word)));
		assert_int_equal(misspelt.n_misspelt, 1);
		assert_string_equal(misspelt.misspelt[0].meant, s->word);
	}
}

/* Returns what `coordctl cron --check` prints. The caller frees it. */
static char *checked(const char *text, bool json)
{
	const int file = memfd_create("output", 0), before = dup(STDOUT_FILENO);
	CLEANUP(crontab_fini) struct crontab tab = accepted(text);
	char output[1024] = "";

	assert_int_equal(fflush(stdout), 0);
	assert_true(dup2(file, STDOUT_FILENO) >= 0);
	(void)cron_check(&(struct ctl){.json = json}, &tab);
	assert_true(dup2(before, STDOUT_FILENO) >= 0);
	assert_true(pread(file, output, sizeof output - 1, 0) > 0);
	(void)close(before);
	(void)close(file);
	return xstrdup(output);
}

static void the_check_shows_each_setting_under_its_name(void **state)
{
	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		const char *crontab = TEXT("# %s: 77\n" LINE, s->word);
		CLEANUP(freep) char *text = checked(crontab, false), *json = checked(crontab, true);
		CLEANUP(freep) char *field = xstrdup(s->word);

		for (char *c = field; (c = strchr(c, '-')) != NULL;) {
			*c = '_';
		}
		assert_non_null(strstr(text, TEXT(" %s: 77", s->word)));
		assert_non_null(strstr(json, TEXT("\"%s\":77,", field)));
	}
}

/* --- edits ---------------------------------------------------------------------------------- */

static void assert_record_follows_line(const struct world *w, int machine)
{
	const struct cron_job *job = w->machines[machine].tab->jobs;
	const struct cron_state s = world_record(w, world_job(w, machine, 0));

	assert_string_equal(s.schedule.text, job->schedule.text);
	assert_string_equal(s.zone, job->zone);
	assert_int_equal(s.grace_s, job->is.grace_ms / 1000);
}

/* Two machines have LINE, and only the second one gets `lines` in its place. */
static void check_edit(const char *lines, bool is_new_version)
{
	CLEANUP(world_fini) struct world w = world_new();

	world_load(&w, 0, SHOP LINE);
	world_load(&w, 1, SHOP LINE);
	world_settle(&w);
	world_load(&w, 1, TEXT(SHOP "%s", lines));
	world_settle(&w);
	if ((world_job(&w, 0, 0) == NULL) != is_new_version) {
		fail_msg("the old copy %s after this edit:\n%s",
			is_new_version ? "still starts jobs" : "stops", lines);
	}
	assert_int_equal(w.machines[0].warnings, is_new_version ? 1u << CRON_WARN_OUTDATED : 0);
	assert_int_equal(w.machines[1].warnings, 0);
	assert_record_follows_line(&w, 1);
}

static void an_edit_of_each_setting_alone_is_a_new_version(void **state)
{
	CLEANUP(crontab_fini) struct crontab plain = accepted(LINE);

	for (const struct cron_setting *s = cron_setting_rows; s->word != NULL; s++) {
		check_edit(TEXT("%s" LINE, COMMENT(s, s->range.max)), true);
		check_edit(TEXT("%s" LINE, COMMENT(s, value_of(plain.jobs, s))), false);
	}
}

static void an_edit_of_each_field_of_the_schedule_alone_is_a_new_version(void **state)
{
	for (size_t field = 0; field < SCHEDULE_FIELDS; field++) {
		char line[] = LINE;

		line[2 * field] = '2';
		check_edit(line, true);
	}
}

/* The code has no list of variables: all count, whether coordctl reads them or not. */
static void an_edit_of_each_other_part_alone_is_a_new_version(void **state)
{
	static const char *const edits[] = {"# name: other\n" LINE, "* * * * * run more\n",
		"* * * * * run%input\n", LINE "@daily second\n", "ANY=1\n" LINE, "SHELL=sh\n" LINE,
		"PATH=/opt\n" LINE, "MAILTO=ann\n" LINE, "MAILFROM=bob\n" LINE,
		"CRON_NOTIFY=page\n" LINE, "CRON_TZ=Asia/Tokyo\n" LINE};

	for (size_t i = 0; i < ARRAY_SIZE(edits); i++) {
		check_edit(edits[i], true);
	}
	check_edit("# a remark\n\n" LINE, false);
}

/* Otherwise an upgrade would stop the machines of the older release. */
static void the_version_is_that_of_0_7_0(void **state)
{
	CLEANUP(crontab_fini)
	struct crontab tab = accepted(SHOP "A=b\n# retries: 1\n# retry-delay: 2\n# grace: 3\n"
					   "# max-time: 4\n" LINE);

	assert_int_equal(cron_version_of(&tab), 0x675ff568);
}

/* The first machine misses all edits, and its version leaves the list of the latest ones. */
static void the_list_of_versions_is_used_again(void **state)
{
	CLEANUP(world_fini) struct world w = world_new();

	world_load(&w, 0, SHOP LINE);
	world_settle(&w);
	for (int edit = 1; edit <= 3 * CRON_VERSIONS_MAX; edit++) {
		world_load(&w, 1 + edit % 2, TEXT(SHOP "EDIT=%d\n" LINE, edit));
		world_settle(&w);
		for (int machine = 0; machine < MACHINES && edit > 1; machine++) {
			assert_int_equal(
				world_job(&w, machine, 0) != NULL, machine == 1 + edit % 2);
		}
	}
	world_stop(&w, 1);
	world_settle(&w);
	w.now += CRON_RESTART_S;
	world_settle(&w);
	assert_null(world_job(&w, 0, 0));
	assert_non_null(world_job(&w, 2, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_number_of_a_job_has_a_row),
		cmocka_unit_test(each_setting_changes_one_number_of_one_job),
		cmocka_unit_test(each_setting_goes_with_a_job_that_is_commented_out),
		cmocka_unit_test(each_setting_is_named_if_it_is_too_large_or_misspelt),
		cmocka_unit_test(the_check_shows_each_setting_under_its_name),
		cmocka_unit_test(an_edit_of_each_setting_alone_is_a_new_version),
		cmocka_unit_test(an_edit_of_each_field_of_the_schedule_alone_is_a_new_version),
		cmocka_unit_test(an_edit_of_each_other_part_alone_is_a_new_version),
		cmocka_unit_test(the_version_is_that_of_0_7_0),
		cmocka_unit_test(the_list_of_versions_is_used_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
