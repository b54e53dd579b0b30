/*
 * check.c - see check.h.
 */
#include "ctl/cron/check.h"

#include <ctype.h>
#include <pwd.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "ctl/cron/mail.h"
#include "ctl/cron/plan/version.h"
#include "ctl/cron/title.h"
#include "ctl/table.h"
#include "ctl/when.h"

static bool is_program(const struct crontab *tab, const struct cron_job *job, const char *word)
{
	CLEANUP(freep) char *path = xstrdup(crontab_variable(tab, job, "PATH"));
	char file[PATH_MAX], *rest = path;

	for (const char *dir; path[0] != '\0' && (dir = strsep(&rest, ":")) != NULL;) {
		if (snprintf(file, sizeof file, "%s/%s", dir, word) < PATH_MAX &&
			access(file, X_OK) == 0) {
			return true;
		}
	}
	return run_find(word, file);
}

static bool begins_with_user(const struct crontab *tab, const struct cron_job *job)
{
	CLEANUP(freep) char *word = xstrdup(job->command);
	const size_t len = strcspn(word, " \t");

	word[len] = '\0';
	return job->command[len] != '\0' && getpwnam(word) != NULL && !is_program(tab, job, word);
}

bool cron_load(struct crontab *ret_tab, const char *path)
{
	size_t i = 0;

	if (!crontab_read(ret_tab, path)) {
		return false;
	}
	while (i < ret_tab->n_jobs && begins_with_user(ret_tab, &ret_tab->jobs[i])) {
		i++;
	}
	if (i == 0 || i < ret_tab->n_jobs) {
		return true;
	}
	(void)snprintf(ret_tab->error, sizeof ret_tab->error,
		"it names a user in each line, as a crontab of the system does: remove the users. "
		"If such a name is a program, write its full path");
	return false;
}

/* Has the command a pipe outside of quotes, whose first commands may fail unnoticed? */
static bool hides_failure(const char *command)
{
	char quote = '\0';

	for (const char *at = command; *at != '\0'; at++) {
		if ((*at == '\\' && at[1] != '\0' && quote != '\'') ||
			(strchr("|>", *at) != NULL && at[1] == '|')) {
			at++;
		} else if (*at == quote) {
			quote = '\0';
		} else if (quote == '\0' && (*at == '"' || *at == '\'')) {
			quote = *at;
		} else if (quote == '\0' && *at == '|') {
			return strstr(command, "pipefail") == NULL;
		}
	}
	return false;
}

static void warn_of_command(const struct crontab *tab, const struct cron_job *job)
{
	if (hides_failure(job->command)) {
		(void)fprintf(stderr,
			"coordctl: warning: line %u has a pipe, and only its last command can fail "
			"the job: set SHELL=/bin/bash, and begin with 'set -o pipefail;'\n",
			job->line);
	}
	if (begins_with_user(tab, job)) {
		(void)fprintf(stderr,
			"coordctl: warning: line %u names a user before its command: remove that, "
			"or "
			"write the full path of the program\n",
			job->line);
	}
}

static void print_settings(const struct cron_settings *is)
{
	(void)printf("  retries: %u, retry-delay: %.10gs, grace: %.10gs, ", (unsigned)is->retries,
		(double)is->retry_delay_ms / 1000, (double)is->grace_ms / 1000);
	if (is->max_time_ms != 0) {
		(void)printf("max-time: %.10gs\n", (double)is->max_time_ms / 1000);
	} else {
		(void)puts("no max-time");
	}
}

/* In a named crontab, the job of a line without a name depends on earlier edits, which only the
 * cluster knows. NULL: this is such a line. */
static const char *known_name(const struct cron_job *job)
{
	return job->is_named || strchr(job->is.name, '/') == NULL ? job->is.name : NULL;
}

static void print_json(const struct cron_job *job, int64_t time, uint64_t count)
{
	cJSON *json = body_add(cJSON_CreateObject(), "name", known_name(job)), *times;
	CLEANUP(freep) char *text = NULL;

	(void)cJSON_AddNumberToObject(json, "line", job->line);
	(void)body_add(json, "schedule", job->schedule.text);
	(void)body_add(json, "zone", job->zone);
	(void)body_add(json, "command", job->command);
	(void)body_add(json, "input", job->input);
	(void)cJSON_AddNumberToObject(json, "retries", (double)job->is.retries);
	(void)cJSON_AddNumberToObject(json, "retry_delay", (double)job->is.retry_delay_ms / 1000);
	(void)cJSON_AddNumberToObject(json, "grace", (double)job->is.grace_ms / 1000);
	(void)cJSON_AddNumberToObject(json, "max_time", (double)job->is.max_time_ms / 1000);
	times = cJSON_AddArrayToObject(json, "times");
	while (count-- > 0 && (time = schedule_next(&job->schedule, job->zone, time)) != 0) {
		(void)cJSON_AddItemToArray(times, cJSON_CreateNumber((double)time));
	}
	text = cJSON_PrintUnformatted(json);
	(void)puts(text);
	cJSON_Delete(json);
}

static void print_text(const struct cron_job *job, int64_t time, uint64_t count)
{
	CLEANUP(freep)
	char *name = table_name(job->is.name), *command = cron_one_line(job->command);
	char text[48];

	if (known_name(job) != NULL) {
		(void)printf("%s, ", name);
	}
	(void)printf("line %u: %s %s\n", job->line, job->schedule.text, command);
	print_settings(&job->is);
	if (job->input[0] != '\0') {
		(void)puts("  with the input below, since % ends a command: \\% is a plain one");
		table_print_output(job->input);
	}
	while (count-- > 0 && (time = schedule_next(&job->schedule, job->zone, time)) != 0) {
		(void)printf("  %s\n", zone_time_text(job->zone, time, text));
	}
	if (time == 0) {
		(void)puts("  never");
	}
}

/* Without any name, the jobs of equal commands are numbered. */
static void warn_of_repeat(const struct crontab *tab, const struct cron_job *job)
{
	for (const struct cron_job *above = tab->jobs; above != job; above++) {
		if (above->hash == job->hash && !above->is_named && !job->is_named) {
			(void)fprintf(stderr,
				"coordctl: warning: lines %u and %u have the same command, so an "
				"edit can swap their pauses and logs: set CRONTAB_NAME\n",
				above->line, job->line);
			return;
		}
	}
}

static void advise_names(const struct crontab *tab)
{
	const struct cron_lines lines = cron_lines_of(tab);

	for (size_t i = 0; i < lines.n; i++) {
		for (size_t k = 0; k < lines.n && lines.at[i].name == NULL; k++) {
			if (k != i && cron_are_similar(&lines.at[k], &lines.at[i])) {
				(void)fprintf(stderr,
					"coordctl: warning: line %u has the schedule and program "
					"of line %u, so an "
					"edit can make it a new job: put '# name: NAME' above it\n",
					tab->jobs[i].line, tab->jobs[k].line);
				break;
			}
		}
	}
	free(lines.at);
}

/* Does a command or a variable of the crontab use this variable? */
static bool is_used(const struct crontab *tab, const char *name)
{
	bool is = false;

	for (size_t i = 0; i < tab->n_jobs; i++) {
		is |= strstr(tab->jobs[i].command, name) != NULL;
	}
	for (size_t i = 0; i < tab->n_variables; i++) {
		is |= strstr(tab->variables[i] + strcspn(tab->variables[i], "="), name) != NULL;
	}
	return is;
}

static bool is_misspelt(const char *name)
{
	static const char *const known[] = {"CRON_NOTIFY", "CRON_TZ", "CRONTAB_NAME"};
	bool is = false;

	for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
		if (strcmp(name, known[i]) == 0) {
			return false;
		}
		is |= cron_resembles(name, known[i]) ||
		      strncasecmp(name, known[i], strcspn(known[i], "_") + 1) == 0;
	}
	return is;
}

static bool refers_to_path(const char *value)
{
	for (const char *at = value; (at = strstr(at, "$PATH")) != NULL;) {
		at += strlen("$PATH");
		if (!isalnum((unsigned char)*at) && *at != '_') {
			return true;
		}
	}
	return strstr(value, "${PATH}") != NULL;
}

static void warn_of_variable(const struct crontab *tab, size_t i)
{
	CLEANUP(freep) char *name = xstrdup(tab->variables[i]), *shown = NULL;
	const bool is_last = tab->n_jobs > 0 && i >= tab->jobs[tab->n_jobs - 1].n_variables;
	bool is_command;

	name[strcspn(name, "=")] = '\0';
	shown = table_name(name);
	is_command = strcmp(name, "CRON_NOTIFY") == 0;
	if (is_last && (is_command || strcmp(name, "CRON_TZ") == 0)) {
		(void)fprintf(stderr,
			"coordctl: warning: %s is below all jobs, and counts only for jobs below "
			"it: move it to the top\n",
			shown);
	}
	if (is_misspelt(name) && !is_used(tab, name)) {
		(void)fprintf(stderr,
			"coordctl: warning: %s is only passed on to the jobs: is CRON_NOTIFY, "
			"CRON_TZ or CRONTAB_NAME meant?\n",
			shown);
	}
	if (!is_command && refers_to_path(tab->variables[i])) {
		(void)fprintf(stderr,
			"coordctl: warning: %s has $PATH, which a crontab does not expand: write "
			"the directories out\n",
			shown);
	}
}

static void warn_of_zone(const struct crontab *tab)
{
	for (size_t i = 0; i < tab->n_jobs; i++) {
		const struct cron_job *job = &tab->jobs[i];

		if (crontab_variable(tab, job, "TZ")[0] != '\0' &&
			crontab_variable(tab, job, "CRON_TZ")[0] == '\0') {
			(void)fprintf(stderr,
				"coordctl: warning: line %u has TZ, which does not change its "
				"times: set CRON_TZ too\n",
				job->line);
			return;
		}
	}
}

void cron_warn(const struct crontab *tab)
{
	if (tab->unused_settings_line != 0) {
		(void)fprintf(stderr,
			"coordctl: warning: line %u looks like a job that is commented out, so the "
			"name "
			"and settings above it are not used\n",
			tab->unused_settings_line);
	}
	if (tab->unfinished_line != 0) {
		(void)fprintf(stderr,
			"coordctl: warning: line %u ends without a newline: is the file cut "
			"short?\n",
			tab->unfinished_line);
	}
	for (size_t i = 0; i < tab->n_misspelt; i++) {
		(void)fprintf(stderr,
			"coordctl: warning: line %u sets nothing: is '# %s:' meant?\n",
			tab->misspelt[i].line, tab->misspelt[i].meant);
	}
	for (size_t i = 0; i < tab->n_jobs && tab->prefix[0] == '\0'; i++) {
		warn_of_repeat(tab, &tab->jobs[i]);
	}
	mail_check(tab);
}

int cron_check(const struct ctl *ctl, const struct crontab *tab)
{
	const int64_t from =
		(int64_t)(when_parse_here("--from", ctl->at != NULL ? ctl->at : "now") / 1000);

	for (size_t i = 0; i < tab->n_jobs; i++) {
		(ctl->json ? print_json : print_text)(&tab->jobs[i], from, ctl->count);
	}
	(void)fflush(stdout); /* keeps the output in order */
	for (size_t i = 0; i < tab->n_jobs; i++) {
		warn_of_command(tab, &tab->jobs[i]);
	}
	for (size_t i = 0; i < tab->n_variables; i++) {
		warn_of_variable(tab, i);
	}
	warn_of_zone(tab);
	advise_names(tab);
	cron_warn(tab);
	return CTL_OK;
}
