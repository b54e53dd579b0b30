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
#define BUSY_S 5             /* while another machine notifies; arbitrary */
/* At once: notices, a missed time, a failure, a success that has followed, and a repeated mail. */
#define NOTIFICATIONS_MAX 5

struct notification {
	struct cron_command command;
	struct cron_state state;
	const char *rollback; /* borrowed: see version.h; NULL: unknown */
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

static void print_notices(FILE *out, const char *name, unsigned notices, const char *rollback)
{
	if ((notices & CRON_NOTICE_HELD) != 0) {
		(void)fprintf(out,
			"The job %s is paused, because its line may be the edit of a paused one. "
			"Decide with 'coordctl cron resume' or 'coordctl cron pause'.\n",
			name);
	}
	if ((notices & CRON_NOTICE_PAUSE_LEFT) != 0) {
		(void)fprintf(out,
			"The line of the paused job %s has gone, and no other line has its "
			"pause.\n",
			name);
	}
	if ((notices & CRON_NOTICE_REVERTED) != 0) {
		(void)fprintf(out,
			"The crontab of the job %s repeats an earlier deploy, or goes on with an "
			"older version: %s.\n",
			name,
			rollback != NULL ? rollback
					 : "the last machine with the newer one has gone");
	}
}

static const char *cause_of_miss(const struct cron_state *s)
{
	if (!cron_is_active(s)) {
		return "its line has gone";
	}
	if (cron_now() < s->missed + s->grace_s) {
		return "the cluster got its line only after that time, or has been restored since";
	}
	if (s->awaited_token != 0 || (s->last.result == CRON_RUNNING && s->last.time < s->missed)) {
		return "an earlier run has not ended";
	}
	return "no machine is known to have begun it within its grace time";
}

/* A sentence about the event, and the output of its run. The caller frees it. */
static char *text_of(const struct notification *n, enum cron_health reason, const cJSON *run)
{
	const char *name = n->command.job->is.name;
	const struct cron_state *s = &n->state;
	char time[48], *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	NEED_MEMORY(out != NULL);
	if (reason == CRON_WAS_MISSED && s->notices != 0) {
		print_notices(out, name, s->notices, n->rollback);
	} else if (reason == CRON_WAS_MISSED) {
		(void)fprintf(out, "The job %s has missed its time, %s: %s.\n", name,
			zone_time_text(s->zone, s->missed, time), cause_of_miss(s));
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
	return s->from != 0;
}

static bool record_notified(struct notification *n, struct client *c)
{
	struct cron_edit edit = {n->command.job->is.name, .arg = &n->state};
	struct cron_state s;

	return cron_update(c, &edit, mark_notified, &s) == CRON_STORED;
}

static bool postpone(void *arg, struct cron_state *s)
{
	s->notify_at = cron_now() + CRON_NOTIFY_AGAIN_S;
	return s->from != 0;
}

/* cron_command.ended. The record makes all machines wait after a failure. */
static bool ended(struct cron_command *m, struct client *c, const struct run_end *end)
{
	if (end->outcome != RUN_EXITED || end->status != 0) {
		cron_say(m->job->is.name,
			"CRON_NOTIFY has failed with status %d, and will be repeated", end->status);
		if (end->outcome != RUN_STOPPED && end->outcome != RUN_LOST) {
			/* If this fails, the command is only repeated sooner. */
			(void)cron_update(c, &(struct cron_edit){m->job->is.name}, postpone,
				&(struct cron_state){0});
		}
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
static bool send_mail(const struct notification *n, enum cron_health reason, const cJSON *run)
{
	const struct cron_command *m = &n->command;
	const bool is_lost = strcmp(ctl_text(run, "result"), cron_result_names[CRON_LOST]) == 0;

	if (reason != CRON_WAS_MISSED && !is_lost) {
		return true;
	}
	if (n->state.notices != 0) {
		(void)fprintf(stderr, "coordctl: %s", m->input);
		return mail_text(m, "needs attention", m->input);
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
		is_delivered = send_mail(n, reason, run) && record_notified(n, c);
		signals_defer();
		cron_command_cancel(m, c);
		return is_delivered;
	}
	end = cron_command_run(m, c);
	if (end.stop_signal != 0) {
		ctl_end(CTL_FAILED);
	}
	if (!end.unsettled && !send_mail(n, reason, run)) {
		cron_note_unmailed(c, m->job);
		return false;
	}
	return !end.unsettled;
}

static bool notify_once(struct notification *n, struct client *c)
{
	struct cron_command *m = &n->command;
	const char *name = m->job->is.name;
	CLEANUP(freep)
	char *line = xstrdup(crontab_variable(&m->service->tab, m->job, "CRON_NOTIFY"));
	CLEANUP(freep) char *text = NULL;
	CLEANUP(json_freep) cJSON *version = NULL;
	enum cron_health reason = CRON_WAS_MISSED;
	const cJSON *run;
	cJSON *runs;
	bool is_delivered;

	if (n->state.notices == 0 && !cron_must_notify(&n->state, &reason)) {
		return mail_log(n, c);
	}
	if ((n->state.notices & CRON_NOTICE_REVERTED) != 0 && m->service->tab.prefix[0] != '\0') {
		version = cron_current_version(m->service, c);
		n->rollback = cJSON_GetStringValue(cron_item(version, "rollback"));
	}
	runs = reason != CRON_WAS_MISSED ? history_read(c, name) : NULL;
	run = run_of(runs, &n->state, reason);
	m->input = text = text_of(n, reason, run);
	m->line = line;
	m->time = reason == CRON_WAS_MISSED ? n->state.missed : (int64_t)ctl_number(run, "time");
	if (n->state.notices != 0) {
		m->time = cron_now();
	}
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

void cron_notify_of_forgotten(
	const struct cron_command *failed, struct client *c, const struct cron_state *s)
{
	const struct cron_service *v = failed->service;
	CLEANUP(freep) char *line = xstrdup(crontab_variable(&v->tab, failed->job, "CRON_NOTIFY"));
	CLEANUP(freep) char *output = stderr_copy_tail(failed->output);
	CLEANUP(json_freep) cJSON *run = body_add(cron_run_json(&s->last), "output", output);
	CLEANUP(freep)
	char *text = text_of(&(struct notification){*failed, *s}, CRON_HAS_FAILED, run);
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
	const int64_t at = cron_notify_at(s, cron_now());

	if (at != 0 && s->missed != s->notified_missed) {
		cron_watch(v, job, CRON_NOTIFYING, cron_deadline(s)); /* an alarm would fail too */
	}
	if (cron_has_news(s)) {
		cron_wish_notifier(v, job, at);
	}
}

/* Returns when to try again. */
static int64_t notify_all(
	const struct cron_service *v, struct client *c, const struct cron_job *job)
{
	for (int i = 0; i < NOTIFICATIONS_MAX; i++) {
		struct notification n = {
			{.service = v, .job = job, .max_time_ms = NOTIFY_MAX_MS, .ended = ended}};
		const bool has_lock = cron_command_lock(&n.command, c, "@news", 0);

		cron_need_answer(cron_update(c, &(struct cron_edit){job->is.name}, NULL, &n.state));
		if (job->line != 0 && cron_is_active(&n.state)) {
			cron_watch(v, job,
				n.state.missed != n.state.notified_missed ? CRON_NOTIFYING
									  : CRON_RECORDED,
				cron_deadline(&n.state));
		}
		if (!has_lock) {
			break;
		}
		if (!cron_has_news(&n.state)) {
			cron_mark(c, job->is.name, CRON_MARK_UNSENT, "");
			cron_command_cancel(&n.command, c);
			return CRON_NEVER;
		}
		if (cron_notify_at(&n.state, cron_now()) > cron_now()) {
			cron_command_cancel(&n.command, c);
			return n.state.notify_at;
		}
		if (!notify_once(&n, c)) {
			char detail[CRON_HOST_MAX + 64];

			(void)snprintf(detail, sizeof detail,
				"a notification has failed: see the log of %s", v->host);
			cron_mark(c, job->is.name, CRON_MARK_UNSENT, detail);
			return cron_now() + CRON_NOTIFY_AGAIN_S;
		}
	}
	return cron_now() + BUSY_S;
}

static bool can_notify(const struct crontab *tab, const struct cron_job *job)
{
	return crontab_variable(tab, job, "CRON_NOTIFY")[0] != '\0' || mail_is_possible(tab, job);
}

bool cron_notify_now(const struct cron_service *v, struct client *c, const struct cron_job *job)
{
	int64_t again = CRON_NEVER;

	if (can_notify(&v->tab, job)) {
		again = notify_all(v, c, job);
	}
	return again == CRON_NEVER || again <= cron_now() + BUSY_S;
}

/* A job with this name, and the variables of its line. Without a line, it has the crontab's. */
static struct cron_job job_called(const struct crontab *tab, const char *name)
{
	const struct cron_job *line = crontab_notifying_job(tab);
	struct cron_job job = {.n_variables = tab->n_variables};

	if (line != NULL && can_notify(tab, line)) {
		job.n_variables = line->n_variables;
	}
	for (size_t i = 0; i < tab->n_jobs; i++) {
		if (strcmp(tab->jobs[i].is.name, name) == 0) {
			job.n_variables = tab->jobs[i].n_variables;
		}
	}
	(void)snprintf(job.is.name, sizeof job.is.name, "%.*s", (int)strcspn(name, "\r\n"), name);
	return job;
}

static bool note_overdue(void *arg, struct cron_state *s)
{
	return cron_note_overdue(s, cron_now());
}

bool cron_notify_of_unattended(const struct cron_service *v, struct client *c, const char *name)
{
	const struct cron_job job = job_called(&v->tab, name);
	struct cron_state s;

	cron_need_answer(cron_update(c, &(struct cron_edit){name}, note_overdue, &s));
	if (!cron_is_active(&s) && s.last.result == CRON_RUNNING) {
		/* No turn would find this run lost. If it goes on, the next round checks again. */
		(void)cron_await_run(v, c, &job, s.last.token, 0, &s);
	}
	return !cron_has_news(&s) || cron_notify_now(v, c, &job);
}

bool cron_notify_of_obstacle(const struct cron_service *v, const char *obstacle)
{
	const struct cron_job job = job_called(&v->tab, v->path);
	CLEANUP(freep) char *line = xstrdup(crontab_variable(&v->tab, &job, "CRON_NOTIFY"));
	CLEANUP(freep) char *text = NULL;
	struct cron_command m = {.service = v,
		.job = &job,
		.line = line,
		.time = cron_now(),
		.reason = cron_health_names[CRON_WAS_MISSED],
		.max_time_ms = NOTIFY_MAX_MS};
	struct run_end end = {.outcome = RUN_EXITED};

	NEED_MEMORY(asprintf(&text, "The crontab %s on %s does not run as written: %s.\n", v->path,
			    v->host, obstacle) >= 0);
	m.input = text;
	if (line[0] != '\0') {
		end = cron_command_run(&m, NULL);
	}
	if (end.stop_signal != 0) {
		ctl_end(CTL_FAILED);
	}
	/* A mail that fails after the command does not repeat the command. */
	return end.outcome == RUN_EXITED && end.status == 0 &&
	       (mail_text(&m, "needs attention", text) || line[0] != '\0');
}

void cron_notifier(const struct cron_service *v, const struct cron_job *job)
{
	struct client *c = client_new(v->ctl->socket);

	cron_wish_notifier(v, job, cron_is_current(v, c, job) ? notify_all(v, c, job) : CRON_NEVER);
	ctl_end(CTL_OK);
}
