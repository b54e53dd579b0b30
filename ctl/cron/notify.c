/*
 * notify.c - runs CRON_NOTIFY when a job has failed, was missed, or is well again.
 *
 * The record has the last notification. A lock of its own makes one machine notify the user, also
 * while the job hangs. If the command fails, or its machine dies, the notification is repeated.
 */
#include <stdio.h>

#include "ctl/cron/history.h"
#include "ctl/cron/mail.h"
#include "ctl/cron/record.h"
#include "ctl/http/cluster_time.h"
#include "ctl/run/signals.h"

#define NOTIFY_MAX_MS 60000u /* arbitrary */
#define AGAIN_S 60           /* after a failure; arbitrary */
#define BUSY_S 5             /* while another machine notifies; arbitrary */
/* At once: a missed time, a failure, a success that has followed, and a repeated mail. */
#define NOTIFICATIONS_MAX 4

struct notification {
	struct cron_command command;
	struct cron_state state;
};

/* The run in the history that the notification is about; NULL: it has none. */
static const cJSON *run_of(const cJSON *runs, const struct cron_state *s, enum cron_health reason)
{
	const uint64_t failed = s->failure_to_notify != 0 ? s->failure_to_notify : s->last.token;
	const cJSON *run, *found = NULL;

	cJSON_ArrayForEach(run, runs)
	{
		if (reason == CRON_WELL
				? strcmp(ctl_text(run, "result"), cron_result_names[CRON_DONE]) == 0
				: strtoull(ctl_text(run, "token"), NULL, 10) == failed) {
			found = run;
		}
	}
	return found;
}

static void print_run(FILE *out, const struct cron_state *s, const cJSON *run)
{
	char time[48];

	if (run != NULL) {
		(void)fprintf(out, "Its run for %s on %s: %s",
			zone_time_text(s->zone, (int64_t)ctl_number(run, "time"), time),
			ctl_text(run, "host"), ctl_text(run, "result"));
		if (ctl_number(run, "status") != 0) {
			(void)fprintf(out, ", status %.0f", ctl_number(run, "status"));
		}
		(void)fputs(".\n", out);
	}
	if (ctl_text(run, "output")[0] != '\0') {
		(void)fprintf(out, "\n%s\n", ctl_text(run, "output"));
	}
}

/* A sentence about the event, and the output of its run. The caller frees it. */
static char *text_of(
	const char *name, const struct cron_state *s, enum cron_health reason, const cJSON *run)
{
	char time[48], *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	NEED_MEMORY(out != NULL);
	if (reason == CRON_WAS_MISSED) {
		(void)fprintf(out, "The job %s has missed its time, %s: %s.\n", name,
			zone_time_text(s->zone, s->missed, time),
			s->last.result == CRON_RUNNING && s->last.time < s->missed
				? "an earlier run has not ended"
				: "no machine is known to have begun it within its grace time");
	} else {
		(void)fprintf(out, "The job %s %s.\n", name,
			reason == CRON_WELL ? "is well again" : "has failed");
	}
	print_run(out, s, run);
	NEED_MEMORY(fclose(out) == 0);
	return text;
}

static bool mark_notified(void *was, struct cron_state *s)
{
	cron_notified(s, was);
	return s->schedule.text[0] != '\0';
}

static bool record_notified(struct notification *n, struct client *c)
{
	struct cron_edit edit = {n->command.job->is.name, .arg = &n->state};
	struct cron_state s;

	return cron_update(c, &edit, mark_notified, &s) == CRON_STORED;
}

/* cron_command.ended */
static bool ended(struct cron_command *m, struct client *c, const struct run_end *end)
{
	if (end->outcome != RUN_EXITED || end->status != 0) {
		cron_say(m->job->is.name,
			"CRON_NOTIFY has failed with status %d, and will be repeated", end->status);
		return false;
	}
	return record_notified(CONTAINER_OF(m, struct notification, command), c);
}

static bool set_unmailed(void *is, struct cron_state *s)
{
	s->unmailed = *(const bool *)is;
	return s->from != 0;
}

static bool record_unmailed(struct client *c, const struct cron_job *job, bool is)
{
	struct cron_state s;

	return cron_update(c, &(struct cron_edit){job->is.name, .arg = &is}, set_unmailed, &s) ==
	       CRON_STORED;
}

void cron_note_unmailed(struct client *c, const struct cron_job *job)
{
	(void)record_unmailed(c, job, true); /* the log has the failure in any case */
}

static bool mail_text(const struct cron_command *m, const char *subject, const char *text)
{
	const struct crontab *tab = &m->service->tab;

	return !mail_is_possible(tab, m->job) ||
	       mail_send(tab, m->job, subject, run_input(text, strlen(text), false));
}

/* One mail with the job's log makes up for all that have failed. */
static bool mail_log(struct notification *n, struct client *c)
{
	static const char *const subjects[CRON_HEALTHS] = {[CRON_WELL] = "has run",
		[CRON_HAS_FAILED] = "has failed",
		[CRON_WAS_MISSED] = "was missed"};
	struct cron_command *m = &n->command;
	CLEANUP(json_freep) cJSON *runs = history_read(c, m->job->is.name);
	CLEANUP(freep) char *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);
	const cJSON *run;
	bool is_sent;

	NEED_MEMORY(out != NULL);
	(void)fputs("A mail about this job could not be sent in full. This is its log.\n\n", out);
	cJSON_ArrayForEach(run, runs)
	{
		print_run(out, &n->state, run);
	}
	NEED_MEMORY(fclose(out) == 0);
	is_sent = runs != NULL && mail_text(m, subjects[n->state.health], text) &&
		  record_unmailed(c, m->job, false);
	signals_defer();
	cron_command_cancel(m, c);
	return is_sent;
}

/* A run mails its own failure, with all its output, unless it is lost. false: that has failed. */
static bool send_mail(const struct cron_command *m, enum cron_health reason, const cJSON *run)
{
	const bool is_lost = strcmp(ctl_text(run, "result"), cron_result_names[CRON_LOST]) == 0;

	if (reason != CRON_WAS_MISSED && !is_lost) {
		return true;
	}
	cron_say(m->job->is.name, "%s",
		is_lost ? "has failed: its runs were lost" : "has missed its time");
	return mail_text(m, is_lost ? "has failed" : "was missed", m->input);
}

/* A mail that fails after the command does not repeat the command. */
static bool deliver(
	struct notification *n, struct client *c, enum cron_health reason, const cJSON *run)
{
	struct cron_command *m = &n->command;
	struct run_end end;
	bool is_delivered;

	if (m->line[0] == '\0') {
		is_delivered = send_mail(m, reason, run) && record_notified(n, c);
		signals_defer();
		cron_command_cancel(m, c);
		return is_delivered;
	}
	end = cron_command_run(m, c);
	if (end.stop_signal != 0) {
		ctl_end(CTL_FAILED);
	}
	if (!end.unsettled && !send_mail(m, reason, run)) {
		cron_note_unmailed(c, m->job);
		return false;
	}
	return !end.unsettled;
}

static bool is_pending(const struct cron_state *s)
{
	enum cron_health reason;

	return !s->moved && (s->unmailed || cron_must_notify(s, &reason));
}

static bool notify_once(struct notification *n, struct client *c)
{
	struct cron_command *m = &n->command;
	const char *name = m->job->is.name;
	CLEANUP(freep)
	char *line = xstrdup(crontab_variable(&m->service->tab, m->job, "CRON_NOTIFY"));
	CLEANUP(freep) char *text = NULL;
	enum cron_health reason;
	const cJSON *run;
	cJSON *runs;
	bool is_delivered;

	if (!cron_must_notify(&n->state, &reason)) {
		return mail_log(n, c);
	}
	runs = reason != CRON_WAS_MISSED ? history_read(c, name) : NULL;
	run = run_of(runs, &n->state, reason);
	m->input = text = text_of(name, &n->state, reason, run);
	m->line = line;
	m->time = reason == CRON_WAS_MISSED ? n->state.missed : (int64_t)ctl_number(run, "time");
	m->reason = cron_health_names[reason];
	is_delivered = deliver(n, c, reason, run);
	cJSON_Delete(runs);
	return is_delivered;
}

/* cron_command.ended */
static bool ended_unrecorded(struct cron_command *m, struct client *c, const struct run_end *end)
{
	if (end->outcome != RUN_EXITED || end->status != 0) {
		cron_say(m->job->is.name, "CRON_NOTIFY has failed with status %d", end->status);
	}
	return true;
}

void cron_notify_of_retired(
	const struct cron_command *failed, struct client *c, const struct cron_state *s)
{
	const struct cron_service *v = failed->service;
	CLEANUP(freep) char *line = xstrdup(crontab_variable(&v->tab, failed->job, "CRON_NOTIFY"));
	CLEANUP(freep) char *output = stderr_copy_tail(failed->output);
	CLEANUP(json_freep) cJSON *run = body_add(cron_run_json(&s->last), "output", output);
	CLEANUP(freep) char *text = text_of(failed->job->is.name, s, CRON_HAS_FAILED, run);
	struct cron_command m = {.service = v,
		.job = failed->job,
		.line = line,
		.input = text,
		.time = s->last.time,
		.reason = cron_health_names[CRON_HAS_FAILED],
		.max_time_ms = NOTIFY_MAX_MS,
		.ended = ended_unrecorded};

	if (line[0] != '\0' && cron_command_lock(&m, c, "@news", NOTIFY_MAX_MS) &&
		cron_command_run(&m, c).stop_signal != 0) {
		ctl_end(CTL_FAILED);
	}
}

void cron_notify_soon(
	const struct cron_service *v, const struct cron_job *job, const struct cron_state *s)
{
	if (is_pending(s)) {
		cron_wish_notifier(v, job, 0);
	}
}

/* Returns when to try again. */
static int64_t notify_all(
	const struct cron_service *v, struct client *c, const struct cron_job *job)
{
	for (int i = 0; i < NOTIFICATIONS_MAX; i++) {
		struct notification n = {
			{.service = v, .job = job, .max_time_ms = NOTIFY_MAX_MS, .ended = ended}};

		if (!cron_command_lock(&n.command, c, "@news", 0)) {
			break;
		}
		cron_need_answer(cron_update(c, &(struct cron_edit){job->is.name}, NULL, &n.state));
		if (!is_pending(&n.state)) {
			cron_mark(c, job->is.name, CRON_MARK_UNSENT, "");
			cron_command_cancel(&n.command, c);
			return CRON_NEVER;
		}
		if (!notify_once(&n, c)) {
			char detail[CRON_HOST_MAX + 64];

			(void)snprintf(detail, sizeof detail,
				"a notification has failed: see the log of %s", v->host);
			cron_mark(c, job->is.name, CRON_MARK_UNSENT, detail);
			return cron_now() + AGAIN_S;
		}
	}
	return cron_now() + BUSY_S;
}

static bool note_overdue(void *arg, struct cron_state *s)
{
	return s->predecessor[0] == '\0' && cron_note_overdue(s, cron_now());
}

/* An outdated machine starts no job, but it may be the only one that can report their misses. A
 * line that it lacks gets the variables of its last one. */
static void notify_of_misses(const struct cron_service *v, struct client *c)
{
	CLEANUP(json_freep) cJSON *names = cron_current_names(v, c);

	for (const cJSON *name = cJSON_IsObject(names) ? names->child : NULL; name != NULL;
		name = name->next) {
		struct cron_job job = v->tab.jobs[0];
		struct cron_state s;

		for (size_t i = 1; i < v->tab.n_jobs && strcmp(job.is.name, name->string) != 0;
			i++) {
			job = v->tab.jobs[i];
		}
		if (!cJSON_IsString(name) ||
			(crontab_variable(&v->tab, &job, "CRON_NOTIFY")[0] == '\0' &&
				!mail_is_possible(&v->tab, &job))) {
			continue;
		}
		(void)snprintf(job.is.name, sizeof job.is.name, "%s", name->valuestring);
		cron_need_answer(
			cron_update(c, &(struct cron_edit){job.is.name}, note_overdue, &s));
		if (cron_now() >= cron_overdue_at(&s) && is_pending(&s)) {
			(void)notify_all(v, c, &job); /* the follower asks again within a minute */
		}
	}
}

void cron_notifier(const struct cron_service *v, const struct cron_job *job)
{
	struct client *c = client_new(v->ctl->socket);

	if (cron_is_current(v, c)) {
		cron_wish_notifier(v, job, notify_all(v, c, job));
	} else {
		cluster_time_need(c);
		notify_of_misses(v, c);
		cron_wish_notifier(v, job, CRON_NEVER);
	}
	ctl_end(CTL_OK);
}
