/*
 * crontab_test.c - what the lines of a crontab mean. tests/mount/tools/cron_times.py has the times.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/files.h"
#include "common/format.h"
#include "ctl/cron/crontab.h"
#include "include/coordfs/util.h"

static struct crontab accepted(const char *text)
{
	struct crontab tab;

	if (!crontab_parse(&tab, text, strlen(text))) {
		fail_msg("%s", tab.error);
	}
	return tab;
}

static void variables_apply_to_the_jobs_below(void **state)
{
	CLEANUP(crontab_fini)
	struct crontab tab = accepted("A=1\n B = two words # kept \nC=' x '\n\"D\"=\"\"\nE=$A=b\n"
				      "* * * * * F=1 first\nA=2\n@daily second");

	assert_int_equal(tab.n_jobs, 2);
	assert_string_equal(tab.jobs[0].command, "F=1 first");
	assert_string_equal(crontab_variable(&tab, &tab.jobs[0], "A"), "1");
	assert_string_equal(crontab_variable(&tab, &tab.jobs[1], "A"), "2");
	assert_string_equal(tab.variables[1], "B=two words # kept");
	assert_string_equal(tab.variables[2], "C= x ");
	assert_string_equal(tab.variables[3], "D=");
	assert_string_equal(tab.variables[4], "E=$A=b");
}

static void a_percent_sign_begins_the_input(void **state)
{
	CLEANUP(crontab_fini)
	struct crontab tab =
		accepted("@daily date +\\%F \\\\%one%t\\%w\\o\n@daily cat%a%\n@daily x # y");

	assert_string_equal(tab.jobs[0].command, "date +%F \\");
	assert_string_equal(tab.jobs[0].input, "one\nt%w\\o\n");
	assert_string_equal(tab.jobs[1].input, "a\n");
	assert_string_equal(tab.jobs[2].command, "x # y");
	assert_string_equal(tab.jobs[2].input, "");
}

static void comments_apply_to_one_job(void **state)
{
	CLEANUP(crontab_fini)
	struct crontab tab =
		accepted("# Name: Ann <ann@example.com>\n# name: night backup\n\n#Retries:2\n"
			 "# note: any text\n# grace: 1h\n# max-time: 2h\n# retry-delay: 5\n"
			 "@daily a\n@daily b\n# name: off\n# 0 2 * * * c\n@daily d\n");

	assert_string_equal(tab.jobs[0].is.name, "night backup");
	assert_int_equal(tab.jobs[0].is.retries, 2);
	assert_int_equal(tab.jobs[0].is.grace_ms, 3600000);
	assert_int_equal(tab.jobs[0].is.max_time_ms, 7200000);
	assert_int_equal(tab.jobs[0].is.retry_delay_ms, 5000);
	assert_int_equal(tab.jobs[1].is.retries, 0);
	assert_int_equal(tab.jobs[1].is.grace_ms, 600000);
	assert_memory_equal(tab.jobs[2].is.name, "d-", 2);
	assert_int_equal(tab.unused_settings_line, 12);
}

#define BACKUP "# name: backup\n# max-time: 2h\n"

static void an_edit_keeps_the_name_above_a_former_line(void **state)
{
	static const struct {
		const char *text;
		bool is_refused;
	} edits[] = {
		{BACKUP "#@daily old\n@daily new\n", true},
		{BACKUP "#@daily old\n@hourly old\n", true},
		{BACKUP "#@daily older\n#@daily old\n# a note\nV=1\n@daily new\n", true},
		{"#@daily old\n" BACKUP "@daily new\n"},
		{BACKUP "#@daily old\n" BACKUP "@daily new\n"},
		{BACKUP "#@daily old\n@daily new\n" BACKUP "@daily old\n"},
		{BACKUP "#@daily old\n# name: new\n@daily new\n"},
		{BACKUP "#@daily old\n\n@daily new\n"},
		{BACKUP "#@daily old\n@daily other\n@daily new\n"},
		{"# name: off\n#@daily off\n@daily new\n"},
	};
	CLEANUP(crontab_fini) struct crontab was = accepted(BACKUP "@daily old\n@daily other\n");

	for (size_t i = 0; i < ARRAY_SIZE(edits); i++) {
		CLEANUP(crontab_fini) struct crontab tab = accepted(edits[i].text);

		assert_int_equal(crontab_keeps_job_names(&was, &tab), !edits[i].is_refused);
		assert_true(crontab_keeps_job_names(&tab, &tab));
	}
}

/* The cluster has these names, so no release may give others. */
static void a_name_comes_from_the_command_alone(void **state)
{
	CLEANUP(crontab_fini)
	struct crontab tab =
		accepted("@daily /usr/bin/backup.sh all\n@weekly /usr/bin/backup.sh all\n"
			 "@daily /usr/bin/backup.sh some\n@daily ( a )\n");

	assert_string_equal(tab.jobs[0].is.name, "backup.sh-e03cf980");
	assert_string_equal(tab.jobs[1].is.name, "backup.sh-e03cf980-2");
	assert_string_equal(tab.jobs[2].is.name, "backup.sh-83ab8afd");
	assert_string_equal(tab.jobs[3].is.name, "job-2317d6e0");
}

static void a_name_shows_no_variable_of_the_command(void **state)
{
	CLEANUP(crontab_fini) struct crontab tab = accepted("@daily PASSWORD=my/secret backup\n");

	assert_memory_equal(tab.jobs[0].is.name, "job-", 4);
}

static void the_editor_makes_no_difference(void **state)
{
	static const char *const texts[] = {"A=b\n# name: n\n1 2 * * * run it\n",
		"\357\273\277A=b\r\n# name: n\r\n1 2 * * * run it\r\n",
		"A=b\r# name: n\r1 2 * * * run it",
		"\tA=b \n  #\tname:\tn\xc2\xa0\n 1\t2  *\t* *\t run it \n\n"};

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		CLEANUP(crontab_fini) struct crontab tab = accepted(texts[i]);

		assert_int_equal(tab.n_jobs, 1);
		assert_int_equal(tab.jobs[0].line, 3);
		assert_string_equal(tab.variables[0], "A=b");
		assert_string_equal(tab.jobs[0].is.name, "n");
		assert_string_equal(tab.jobs[0].schedule.text, "1 2 * * *");
		assert_string_equal(tab.jobs[0].command, "run it");
	}
}

static void quotes_around_single_words_stay(void **state)
{
	CLEANUP(crontab_fini) struct crontab tab = accepted("CRON_NOTIFY=\"$HOME/n\" \"$A\"\n");

	assert_string_equal(tab.variables[0], "CRON_NOTIFY=\"$HOME/n\" \"$A\"");
}

static void the_system_environment_is_read_as_by_pam(void **state)
{
	assert_string_equal(cron_environment_line((char[]){" export A=\"b c\" # d\n"}), "A=b c");
	assert_null(cron_environment_line((char[]){"# A=b\n"}));
	assert_null(cron_environment_line((char[]){"=b\n"}));
}

static void a_wrong_line_is_named(void **state)
{
	static const char *const wrong[][2] = {
		{"\n", "it is empty"},
		{"@reboot x", "line 1: @reboot is"},
		{"\n@often x", "line 2: '@often' is not a schedule"},
		{"@every 0.5s x", "line 1: the time after @every is not valid"},
		{"60 * * * * x", "line 1: the minute, '60', is not valid"},
		{"1, * * * * x", "line 1: the minute, '1,', is not valid"},
		{"* 22-2 * * * x", "line 1: the hour, '22-2', has a range that runs backwards"},
		{"5/10 * * * * x", "line 1: the minute, '5/10', has a step without"},
		{"*/0 * * * * x", "line 1: the minute, '*/0', has no valid step"},
		{"* * 0 * * x", "line 1: the day of the month, '0'"},
		{"* * L * * x", "line 1: the day of the month, 'L'"},
		{"* * * mon * x", "line 1: the month, 'mon'"},
		{"* * * * backup", "line 1: the day of the week, 'backup'"},
		{"* * *", "line 1: the month is missing"},
		{"* * * * *", "line 1: the command is missing"},
		{"0 0 2 * * * x", "line 1: the schedule has six fields"},
		{"CRON_TZ=Europe/Berlim", "line 1: this machine has no time zone"},
		{"CRON_TZ=../../../etc/localtime", "line 1: this machine has no time zone"},
		{"# grace: 1h30", "line 1: 'grace' lacks a unit"},
		{"\"\"=b", "line 1: the name of the variable is missing"},
		{"CRONTAB_NAME=a.b", "line 1: CRONTAB_NAME is not valid"},
		{"@daily x\nCRONTAB_NAME=a", "line 2: CRONTAB_NAME is for the whole file"},
		{"# name: a/b", "line 1: the name is not valid"},
		{"# name: \033[1mx", "line 1: the name is not valid"},
		{"# name: a\n# name: b", "line 2: the next job is called 'a'"},
		{"# name: a\n@daily x\n# name: a\n@daily y", "line 4: the job of line 2"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		CLEANUP(crontab_fini) struct crontab tab;

		assert_false(crontab_parse(&tab, wrong[i][0], strlen(wrong[i][0])));
		tab.error[strlen(wrong[i][1])] = '\0';
		assert_string_equal(tab.error, wrong[i][1]);
	}
}

/* Each file is a comment that is cut to this size, or filled up with NUL bytes. */
static void each_fault_of_the_whole_file_is_named(void **state)
{
	static const struct {
		off_t bytes;
		const char *error;
	} wrong[] = {
		{0, "it is empty"},
		{2, "it has NUL bytes"},
		{CRONTAB_BYTES_MAX, "it has NUL bytes"},
		{CRONTAB_BYTES_MAX + 1, "it is larger than"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		CLEANUP(closep) const int fd = memfd_create("crontab", MFD_CLOEXEC);
		CLEANUP(crontab_fini) struct crontab tab = {0};

		assert_int_equal(write(fd, "#", 1), 1);
		assert_int_equal(ftruncate(fd, wrong[i].bytes), 0);
		assert_false(crontab_read(&tab, FORMAT(32, "/proc/self/fd/%d", fd)));
		tab.error[strlen(wrong[i].error)] = '\0';
		assert_string_equal(tab.error, wrong[i].error);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(variables_apply_to_the_jobs_below),
		cmocka_unit_test(a_percent_sign_begins_the_input),
		cmocka_unit_test(comments_apply_to_one_job),
		cmocka_unit_test(an_edit_keeps_the_name_above_a_former_line),
		cmocka_unit_test(a_name_comes_from_the_command_alone),
		cmocka_unit_test(a_name_shows_no_variable_of_the_command),
		cmocka_unit_test(the_editor_makes_no_difference),
		cmocka_unit_test(quotes_around_single_words_stay),
		cmocka_unit_test(the_system_environment_is_read_as_by_pam),
		cmocka_unit_test(a_wrong_line_is_named),
		cmocka_unit_test(each_fault_of_the_whole_file_is_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
