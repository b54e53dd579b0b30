/*
 * record.c - see record.h. Fields that are 0 or empty are left out: a full store takes only small
 * values.
 */
#include "ctl/cron/record.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/util.h"

#define NUMBER_MAX 1e14  /* beyond the milliseconds of any date; sums of such numbers fit */
#define OFFSET_MAX_S 1e6 /* beyond that of any zone */

const char *const cron_result_names[CRON_RESULTS] = {
	[CRON_NO_RUN] = "",
	[CRON_RUNNING] = "running",
	[CRON_DONE] = "done",
	[CRON_FAILED] = "failed",
	[CRON_MAX_TIME] = "max-time",
	[CRON_NOT_STARTED] = "not started",
	[CRON_STOPPED] = "stopped",
	[CRON_LOST] = "lost",
};

const char *const cron_health_names[CRON_HEALTHS] = {
	[CRON_WELL] = "well", [CRON_HAS_FAILED] = "failed", [CRON_WAS_MISSED] = "missed"};

/* --- reading --------------------------------------------------------------------------- */

static int64_t number(const cJSON *json, const char *field)
{
	const double value = cJSON_GetNumberValue(cJSON_GetObjectItemCaseSensitive(json, field));

	return value > 0 && value < NUMBER_MAX ? (int64_t)value : 0;
}

static const char *text_of(const cJSON *json, const char *field)
{
	const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(json, field));

	return text != NULL ? text : "";
}

/* 0 if it is none of the names. */
static unsigned choice(const char *text, const char *const *names, unsigned n)
{
	while (--n > 0 && strcmp(text, names[n]) != 0) {
	}
	return n;
}

static void parse_run(struct cron_run *run, const cJSON *json)
{
	run->result = choice(text_of(json, "result"), cron_result_names, CRON_RESULTS);
	if (run->result == CRON_NO_RUN) {
		return;
	}
	run->time = number(json, "time");
	run->token = strtoull(text_of(json, "token"), NULL, 10);
	run->began_ms = (uint64_t)number(json, "began");
	run->duration_ms = run->result != CRON_LOST ? (uint64_t)number(json, "duration_ms") : 0;
	run->status = (int)MIN(number(json, "status"), 255);
	(void)snprintf(run->host, sizeof run->host, "%s", text_of(json, "host"));
}

static void parse_offset(struct cron_state *s, const cJSON *json)
{
	const double value = cJSON_GetNumberValue(cJSON_GetObjectItemCaseSensitive(json, "offset"));

	s->has_offset = s->next != 0 && value > -OFFSET_MAX_S && value < OFFSET_MAX_S;
	s->offset_s = s->has_offset ? (int64_t)value : 0;
}

void cron_record_parse(struct cron_state *ret_state, const char *text)
{
	cJSON *json = cJSON_Parse(text + strcspn(text, "\n"));
	struct cron_state *s = memset(ret_state, 0, sizeof *s);
	char error[SCHEDULE_ERROR_MAX + 1];

	if (schedule_parse(&s->schedule, text_of(json, "schedule"), error) == NULL) {
		s->schedule = (struct schedule){0};
	}
	(void)snprintf(s->zone, sizeof s->zone, "%s", text_of(json, "zone"));
	(void)snprintf(s->differs, sizeof s->differs, "%s", text_of(json, "differs"));
	(void)snprintf(s->predecessor, sizeof s->predecessor, "%s", text_of(json, "predecessor"));
	(void)snprintf(s->successor, sizeof s->successor, "%s", text_of(json, "successor"));
	(void)snprintf(s->awaited, sizeof s->awaited, "%s",
		text_of(json, s->predecessor[0] != '\0' ? "predecessor" : "awaited"));
	s->awaited_token = strtoull(text_of(json, "awaited_token"), NULL, 10);
	s->moves = (unsigned)number(json, "moves");
	s->notices = (unsigned)number(json, "notices") & CRON_NOTICES;
	s->line = (uint32_t)number(json, "line");
	s->left_by = (uint32_t)number(json, "left_by");
	s->moved = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(json, "moved"));
	s->was_paused = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(json, "was_paused"));
	s->unmailed = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(json, "unmailed"));
	s->grace_s = number(json, "grace");
	s->from = number(json, "from");
	s->next = number(json, "next");
	parse_offset(s, json);
	s->skipped = (struct cron_gap){number(json, "skipped"), number(json, "until")};
	s->early_after = number(json, "early_after");
	s->early_until = number(json, "early_until");
	s->paused = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(json, "paused"));
	s->decided = number(json, "decided");
	s->held = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(json, "held"));
	s->requested = cJSON_IsTrue(cJSON_GetObjectItemCaseSensitive(json, "requested"));
	s->requested_at = number(json, "requested_at");
	parse_run(&s->last, cJSON_GetObjectItemCaseSensitive(json, "last"));
	s->failures = (unsigned)number(json, "failures");
	s->losses = (unsigned)number(json, "losses");
	s->retry_at = number(json, "retry");
	s->succeeded = number(json, "succeeded");
	s->health = choice(text_of(json, "health"), cron_health_names, CRON_HEALTHS);
	s->notified_health = choice(text_of(json, "told"), cron_health_names, CRON_HEALTHS);
	s->notify_at = number(json, "notify_at");
	s->missed = number(json, "missed");
	s->notified_missed = cJSON_HasObjectItem(json, "must_notify") ? 0 : s->missed;
	s->failure_to_notify = strtoull(text_of(json, "failure"), NULL, 10);
	s->former_token = strtoull(text_of(json, "former_token"), NULL, 10);
	cJSON_Delete(json);
}

/* --- writing --------------------------------------------------------------------------- */

static void add_number(cJSON *json, const char *field, int64_t value)
{
	if (value != 0) {
		(void)cJSON_AddNumberToObject(json, field, (double)value);
	}
}

static void add_text(cJSON *json, const char *field, const char *text)
{
	if (text[0] != '\0') {
		(void)cJSON_AddStringToObject(json, field, text);
	}
}

static void add_token(cJSON *json, const char *field, uint64_t token)
{
	char text[24];

	(void)snprintf(text, sizeof text, "%" PRIu64, token);
	add_text(json, field, token != 0 ? text : "");
}

static void add_flag(cJSON *json, const char *field, bool is)
{
	if (is) {
		(void)cJSON_AddTrueToObject(json, field);
	}
}

static void add_health(cJSON *json, const char *field, enum cron_health health)
{
	add_text(json, field, health != CRON_WELL ? cron_health_names[health] : "");
}

cJSON *cron_run_json(const struct cron_run *run)
{
	cJSON *json = cJSON_CreateObject();

	add_number(json, "time", run->time);
	add_text(json, "result", cron_result_names[run->result]);
	add_token(json, "token", run->token);
	add_text(json, "host", run->host);
	add_number(json, "began", (int64_t)run->began_ms);
	if (run->result != CRON_RUNNING && run->result != CRON_LOST) {
		(void)cJSON_AddNumberToObject(json, "duration_ms", (double)run->duration_ms);
		(void)cJSON_AddNumberToObject(json, "status", run->status);
	}
	return json;
}

/* A job that is not well stays a problem while it runs again. A paused job is none. */
static void add_summary(cJSON *json, const struct cron_state *s)
{
	const bool has_failed = !s->paused && (s->health == CRON_HAS_FAILED || s->retry_at != 0);
	int64_t due = cron_overdue_at(s);
	enum cron_result result = has_failed ? CRON_FAILED : CRON_DONE;

	if (!s->paused && s->health != CRON_WELL) {
		due = s->from;
	}
	if (s->last.result == CRON_RUNNING) {
		result = CRON_RUNNING;
	} else if (has_failed) { /* the status takes the age of the failure from this */
		due = (int64_t)((s->last.began_ms + s->last.duration_ms) / 1000);
	}
	(void)cJSON_AddNumberToObject(json, "period", 0);
	(void)cJSON_AddStringToObject(json, "token", "");
	add_text(json, "result", cron_result_names[result]);
	add_number(json, "due", due != CRON_NEVER ? due : 0);
}

char *cron_record_text(const struct cron_state *s)
{
	cJSON *json = cJSON_CreateObject();
	CLEANUP(freep) char *line = NULL;
	char *text = NULL;

	if (cron_is_active(s)) { /* nodes report no other job */
		add_summary(json, s);
	}
	add_text(json, "schedule", s->schedule.text);
	add_text(json, "zone", s->zone);
	add_text(json, "differs", s->differs);
	add_text(json, "predecessor", s->predecessor);
	add_text(json, "successor", s->moved ? s->successor : "");
	add_text(json, "awaited",
		s->awaited_token != 0 && s->predecessor[0] == '\0' ? s->awaited : "");
	add_token(json, "awaited_token", s->awaited_token);
	add_number(json, "moves", s->moves);
	add_number(json, "notices", s->notices);
	add_number(json, "line", s->line);
	add_number(json, "left_by", s->left_by);
	add_flag(json, "moved", s->moved);
	add_flag(json, "was_paused", s->was_paused);
	add_flag(json, "unmailed", s->unmailed);
	add_number(json, "grace", s->grace_s);
	add_number(json, "from", s->from);
	add_number(json, "next", s->next);
	if (s->has_offset) {
		(void)cJSON_AddNumberToObject(json, "offset", (double)s->offset_s);
	}
	add_number(json, "skipped", s->skipped.first);
	add_number(json, "until", s->skipped.until);
	add_number(json, "early_after", s->early_after);
	add_number(json, "early_until", s->early_until);
	add_flag(json, "paused", s->paused);
	add_number(json, "decided", s->paused || s->predecessor[0] != '\0' ? s->decided : 0);
	add_flag(json, "held", s->held);
	add_flag(json, "requested", s->requested);
	add_number(json, "requested_at", s->requested ? s->requested_at : 0);
	if (s->last.result != CRON_NO_RUN) {
		(void)cJSON_AddItemToObject(json, "last", cron_run_json(&s->last));
	}
	add_number(json, "failures", s->failures);
	add_number(json, "losses", s->losses);
	add_number(json, "retry", s->retry_at);
	add_number(json, "succeeded", s->succeeded);
	add_health(json, "health", s->health);
	add_health(json, "told", s->notified_health);
	add_number(json, "missed", s->missed);
	add_flag(json, "must_notify", s->missed != s->notified_missed);
	add_number(json, "notify_at", s->notify_at);
	add_token(json, "failure", s->failure_to_notify);
	add_token(json, "former_token", s->former_token);
	line = cJSON_PrintUnformatted(json);
	cJSON_Delete(json);
	NEED_MEMORY(line != NULL && asprintf(&text, "0 coordctl cron\n%s\n", line) >= 0);
	return text;
}
