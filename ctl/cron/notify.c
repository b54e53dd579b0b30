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
#include "ctl/run/signals.h"

#define NOTIFY_MAX_MS 60000u /* arbitrary */
/* At once: a missed time, a failure, and a success that has followed. */
#define NOTIFICATIONS_MAX 3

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
				: "no machine has begun it within its grace time");
	} else {
		(void)fprintf(out, "The job %s %s.\n", name,
			reason == CRON_WELL ? "is well again" : "has failed");
	}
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

/* A run mails its own failure, with all its output, unless it is lost. false: that has failed. */
static bool send_mail(const struct cron_command *m, enum cron_health reason, const cJSON *run)
{
	const bool is_lost = strcmp(ctl_text(run, "result"), cron_result_names[CRON_LOST]) == 0;
	int mail;

	if (reason != CRON_WAS_MISSED && !is_lost) {
		return true;
	}
	cron_say(m->job->is.name, "%s",
		is_lost ? "has failed: its runs were lost" : "has missed its time");
	mail = mail_begin(m->service, m->job, is_lost ? "has failed" : "was missed");
	if (mail < 0) {
		return true;
	}
	(void)dprintf(mail, "%s", m->input); /* the subject says it too */
	return mail_send(m->job, mail);
}

/* Whichever of the command and the mail comes first is repeated until it succeeds. */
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
	return !end.unsettled && send_mail(m, reason, run);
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

	if (cron_update(c, &(struct cron_edit){name}, NULL, &n->state) != CRON_STORED ||
		!cron_must_notify(&n->state, &reason)) {
		cron_command_cancel(m, c);
		return false;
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

void cron_notify(const struct cron_service *v, struct client *c, const struct cron_job *job,
	struct cron_state *s)
{
	enum cron_health reason;
	bool goes_on = true;

	for (int i = 0; i < NOTIFICATIONS_MAX && goes_on && cron_must_notify(s, &reason); i++) {
		struct notification n = {
			{.service = v, .job = job, .max_time_ms = NOTIFY_MAX_MS, .ended = ended}};

		goes_on = cron_command_lock(&n.command, c, "@news", 0) && notify_once(&n, c);
		if (cron_update(c, &(struct cron_edit){job->is.name}, NULL, &n.state) ==
			CRON_STORED) {
			*s = n.state;
		}
	}
}
