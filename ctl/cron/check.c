/*
 * check.c - see check.h.
 */
#include "ctl/cron/check.h"

#include <stdio.h>

#include "ctl/cron/mail.h"
#include "ctl/table.h"
#include "ctl/when.h"

static void print_json(const struct cron_job *job, int64_t time, uint64_t count)
{
	cJSON *json = body_with("name", job->is.name), *times;
	CLEANUP(freep) char *text = NULL;

	(void)cJSON_AddNumberToObject(json, "line", job->line);
	(void)body_add(json, "schedule", job->schedule.text);
	(void)body_add(json, "zone", job->zone);
	(void)body_add(json, "command", job->command);
	(void)body_add(json, "input", job->input);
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
	char *name = table_name(job->is.name), *command = table_text(job->command, true);
	char text[48];

	(void)printf("%s, line %u: %s %s\n", name, job->line, job->schedule.text, command);
	if (job->input[0] != '\0') {
		CLEANUP(freep) char *input = table_text(job->input, false);

		(void)printf("  with the input %s, since %% ends a command: \\%% is a plain one\n",
			input);
	}
	while (count-- > 0 && (time = schedule_next(&job->schedule, job->zone, time)) != 0) {
		(void)printf("  %s\n", zone_time_text(job->zone, time, text));
	}
	if (time == 0) {
		(void)puts("  never");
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
	cron_warn(tab);
	return CTL_OK;
}
