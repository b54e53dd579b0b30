/*
 * report.c - coordctl cron list, and cron log.
 */
#include <stdio.h>

#include "common/utf8.h"
#include "ctl/cron/control.h"
#include "ctl/cron/history.h"
#include "ctl/cron/record.h"
#include "ctl/cron/service.h"
#include "ctl/cron/title.h"
#include "ctl/http/cluster_time.h"
#include "ctl/locks/holders.h"
#include "ctl/table.h"

#define COMMAND_HEAD 10 /* bytes; with the tail, they fit a column */
#define COMMAND_TAIL 29

static void add_titles(struct table *t, const char *const *titles)
{
	for (size_t i = 0; i < t->columns; i++) {
		table_add(t, "%s", titles[i]);
	}
}

static void add_time(struct table *t, double unix_s)
{
	char text[32];

	table_add(t, "%s", unix_s > 0 ? table_time_with_seconds(unix_s * 1000, text) : "-");
}

static void add_result(struct table *t, const cJSON *run)
{
	CLEANUP(freep) char *result = table_text(run != NULL ? ctl_text(run, "result") : "-", true);
	char until[32];

	if (strcmp(result, cron_result_names[CRON_FAILED]) == 0) {
		table_add(t, "%s (%.0f)", result, ctl_number(run, "status"));
	} else if (cJSON_HasObjectItem(run, "until")) {
		table_add(t, "%s until %s", ctl_is(run, "skipped") ? "skipped" : result,
			table_time_with_seconds(ctl_number(run, "until") * 1000, until));
	} else {
		table_add(t, "%s", result);
	}
}

static void add_host(struct table *t, const cJSON *run)
{
	table_add_text(t, cJSON_HasObjectItem(run, "host") ? ctl_text(run, "host") : "-");
}

static void print_json(const cJSON *json)
{
	CLEANUP(freep) char *text = cJSON_PrintUnformatted(json);

	(void)puts(text);
}

/* A run whose lock is free is lost, although no machine has recorded that yet. */
static void mark_lost(struct cron_state *s, const char *name, const struct answer *locks)
{
	char lock[CORE_NAME_MAX + 1];

	cron_lock_name(name, "", lock);
	if (s->last.result == CRON_RUNNING && holders_none(locks, lock)) {
		s->last.result = CRON_LOST;
	}
}

/* A run may have begun or ended since the report of the locks, so that is asked for afterwards. */
static enum cron_stored read_job(struct client *c, const char *name, struct cron_state *ret_state)
{
	enum cron_stored stored = cron_update(c, &(struct cron_edit){name}, NULL, ret_state);
	const uint64_t token = ret_state->last.token;
	CLEANUP(answer_fini) struct answer locks = {0};

	if (stored != CRON_STORED || ret_state->last.result != CRON_RUNNING) {
		return stored;
	}
	locks = client_report(c, "/lock/status");
	stored = cron_update(c, &(struct cron_edit){name}, NULL, ret_state);
	if (ret_state->last.token == token) {
		mark_lost(ret_state, name, &locks);
	}
	return stored;
}

/* The caller frees it. NULL: the job is another user's, or its machines run an older release. */
static char *read_command(struct client *c, const char *name)
{
	CLEANUP(freep) char *text = NULL;

	return cron_peek(c, name, CRON_COMMAND_TEXT, &text) == CRON_STORED ? TAKE(text) : NULL;
}

/* --- cron list ------------------------------------------------------------------------- */

static const char *health_of(const struct cron_state *s)
{
	if (s->paused) {
		return "paused";
	}
	if (s->retry_at != 0 && s->health == CRON_WELL) {
		return "retrying";
	}
	return cron_health_names[cron_now() >= cron_overdue_at(s) ? CRON_WAS_MISSED : s->health];
}

static cJSON *job_json(struct client *c, const char *name, const struct cron_state *s)
{
	CLEANUP(freep) char *command = read_command(c, name);
	cJSON *job = body_with("name", name);
	const int64_t next = s->retry_at != 0 ? cron_wake(s) : s->next;

	(void)body_add(job, "schedule", s->schedule.text);
	(void)body_add(job, "zone", s->zone);
	(void)body_add(job, "state", health_of(s));
	(void)body_add(job, "differs", s->differs[0] != '\0' ? s->differs : NULL);
	if (!s->paused && next != 0) {
		(void)cJSON_AddNumberToObject(job, "next", (double)next);
	}
	if (s->succeeded != 0) {
		(void)cJSON_AddNumberToObject(job, "succeeded", (double)s->succeeded);
	}
	if (s->last.result != CRON_NO_RUN) {
		(void)cJSON_AddItemToObject(job, "last", cron_run_json(&s->last));
	}
	return body_add(job, "command", command);
}

/* Commands tend to differ at their ends, so a long one loses its middle. */
static void add_command(struct table *t, const char *text)
{
	CLEANUP(freep) char *command = cron_one_line(text[0] != '\0' ? text : "-");
	const size_t len = strlen(command);
	size_t head = COMMAND_HEAD, tail;

	if (len <= COMMAND_HEAD + 1 + COMMAND_TAIL) {
		table_add(t, "%s", command);
		return;
	}
	while (!utf8_valid(command, head)) {
		head--;
	}
	for (tail = len - COMMAND_TAIL; !utf8_valid(command, tail);) {
		tail++;
	}
	table_add(t, "%.*s…%s", (int)head, command, command + tail);
}

static void add_job(struct table *t, const cJSON *job)
{
	const cJSON *last = cJSON_GetObjectItemCaseSensitive(job, "last");
	CLEANUP(freep) char *schedule = table_text(ctl_text(job, "schedule"), true);
	CLEANUP(freep) char *zone = table_text(ctl_text(job, "zone"), true);

	table_add(t, "%s%s%s", schedule, ctl_text(job, "zone")[0] != '\0' ? " " : "",
		ctl_text(job, "zone")[0] != '\0' ? zone : "");
	add_command(t, ctl_text(job, "command"));
	add_time(t, ctl_number(last, "began") / 1000);
	add_host(t, last);
	add_result(t, last);
	add_time(t, ctl_number(job, "next"));
	table_add(t, "%s", ctl_text(job, "state"));
	table_add_text(t, ctl_text(job, "name"));
}

static void print_difference(const cJSON *job)
{
	CLEANUP(freep) char *name = table_name(ctl_text(job, "name"));
	CLEANUP(freep) char *host = table_name(ctl_text(job, "differs"));

	if (cJSON_HasObjectItem(job, "differs")) {
		(void)printf(
			"\n%s: the crontab or the time zone of %s gives other times, which do not "
			"count.\n",
			name, host);
	}
}

/* Only the user of the crontab and operators can read the detail of a mark. */
static void print_if_mark(struct client *c, const char *name)
{
	const char *suffix = name + strcspn(name, "@");
	bool is_mark = strcmp(suffix, CRON_MARK_UNSENT) == 0;
	CLEANUP(freep) char *text = NULL, *title = NULL;

	for (size_t i = 0; i < CRON_WARNINGS; i++) {
		is_mark |= strcmp(suffix, cron_warning_marks[i]) == 0;
	}
	if (is_mark && cron_peek(c, name, NULL, &text) == CRON_STORED) {
		title = cron_title(name);
		table_clean(text, strcspn(text, "\n"));
		(void)printf("\n%s: %s.\n", title, text);
	}
}

int ctl_cron_list(const struct ctl *ctl)
{
	static const char *const titles[] = {
		"SCHEDULE", "COMMAND", "LAST RUN", "HOST", "RESULT", "NEXT RUN", "STATE", "JOB"};
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	struct table table = {.columns = ARRAY_SIZE(titles)};
	cJSON *names, *jobs = cJSON_CreateArray();
	const cJSON *each;

	cluster_time_need(c);
	names = cron_all_names(c);
	cron_need_job("", names != NULL ? CRON_STORED : CRON_UNANSWERED);
	cJSON_ArrayForEach(each, names)
	{
		struct cron_state s;
		const enum cron_stored stored = cron_name_is_valid(cron_short_name(each->string))
							? read_job(c, each->string, &s)
							: CRON_MISSING;

		cron_need_job("", stored == CRON_UNANSWERED ? stored : CRON_STORED);
		if (stored == CRON_STORED && cron_is_active(&s)) {
			(void)cJSON_AddItemToArray(jobs, job_json(c, each->string, &s));
		}
	}
	if (!ctl->json) {
		add_titles(&table, titles);
	}
	cJSON_ArrayForEach(each, jobs)
	{
		ctl->json ? print_json(each) : add_job(&table, each);
	}
	table_print(&table);
	for (each = jobs->child; each != NULL && !ctl->json; each = each->next) {
		print_difference(each);
	}
	cJSON_ArrayForEach(each, names)
	{
		if (!ctl->json) {
			print_if_mark(c, each->string);
		}
	}
	cJSON_Delete(jobs);
	cJSON_Delete(names);
	return CTL_OK;
}

/* --- cron log -------------------------------------------------------------------------- */

static void print_runs(const cJSON *runs, const char *command)
{
	static const char *const titles[] = {"TIME", "BEGAN", "HOST", "DURATION", "RESULT"};
	struct table table = {.columns = ARRAY_SIZE(titles)};
	const cJSON *run;
	char began[32];

	add_titles(&table, titles);
	cJSON_ArrayForEach(run, runs)
	{
		add_time(&table, ctl_number(run, "time"));
		add_time(&table, ctl_number(run, "began") / 1000);
		add_host(&table, run);
		table_add_duration(&table, run);
		add_result(&table, run);
	}
	table_print(&table);
	if (command != NULL) {
		CLEANUP(freep) char *line = cron_one_line(command);

		(void)printf("\nCommand: %s\n", line);
	}
	cJSON_ArrayForEach(run, runs)
	{
		if (cJSON_HasObjectItem(run, "output")) {
			(void)printf("\nThe run that began at %s wrote:\n",
				table_time_with_seconds(ctl_number(run, "began"), began));
			table_print_output(ctl_text(run, "output"));
		}
	}
}

/* The history has a run only when it has ended. */
static void add_present_run(cJSON *runs, const struct cron_run *last)
{
	const cJSON *run;

	cJSON_ArrayForEach(run, runs)
	{
		if (strtoull(ctl_text(run, "token"), NULL, 10) == last->token) {
			return;
		}
	}
	if (last->result != CRON_NO_RUN) {
		(void)cJSON_AddItemToArray(runs, cron_run_json(last));
	}
}

int ctl_cron_log(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(freep) char *name = cron_need_name(c, ctl->operands[0]);
	struct cron_state s;
	const cJSON *run;
	cJSON *runs;

	cron_need_job(name, read_job(c, name, &s));
	runs = history_read(c, name);
	cron_need_job(name, runs != NULL ? CRON_STORED : CRON_UNANSWERED);
	add_present_run(runs, &s.last);
	if (!cron_is_active(&s) && s.skipped.first != 0) {
		(void)cJSON_AddItemToArray(runs, history_gap_json(&s.skipped, s.missed));
	}
	for (run = runs->child; run != NULL && ctl->json; run = run->next) {
		print_json(run);
	}
	if (!ctl->json) {
		CLEANUP(freep) char *command = read_command(c, name);

		print_runs(runs, command);
	}
	cJSON_Delete(runs);
	if (!cron_is_active(&s)) {
		cron_say(name, "%s", s.moved ? "has another name now" : "has no line any more");
		return CTL_NO;
	}
	return CTL_OK;
}
