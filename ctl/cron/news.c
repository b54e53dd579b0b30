/*
 * news.c - runs CRON_NOTIFY when a job has failed, was missed, or is well again.
 *
 * The record has the last notification. A lock of its own makes one machine notify the user, also
 * while the job hangs. If the command fails, or its machine dies, the notification is repeated.
 */
#include <stdio.h>

#include "ctl/cron/history.h"
#include "ctl/cron/mail.h"
#include "ctl/cron/record.h"
#include "ctl/run/signals.h"

#define TELL_MAX_MS 60000u /* arbitrary */
#define NEWS_MAX 3         /* at once: a missed time, a failure, and a success that has followed */

struct news {
	struct cron_command command;
	struct cron_state state;
};

/* The run in the history that the notification is about; NULL: it has none. */
static const cJSON *run_of(const cJSON *runs, const struct cron_state *s, enum cron_health news)
{
	const uint64_t failed = s->failure_to_notify != 0 ? s->failure_to_notify : s->last.token;
	const cJSON *run, *found = NULL;

	cJSON_ArrayForEach(run, runs)
	{
		if (news == CRON_WELL
				? strcmp(ctl_text(run, "result"), cron_result_names[CRON_DONE]) == 0
				: strtoull(ctl_text(run, "token"), NULL, 10) == failed) {
			found = run;
		}
	}
	return found;
}

/* A sentence about the event, and the output of its run. The caller frees it. */
static char *text_of(
	const char *name, const struct cron_state *s, enum cron_health news, const cJSON *run)
{
	char time[48], *text = NULL;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	NEED_MEMORY(out != NULL);
	if (news == CRON_WAS_MISSED) {
		(void)fprintf(out, "The job %s has missed its time, %s: %s.\n", name,
			zone_time_text(s->zone, s->missed, time),
			s->last.result == CRON_RUNNING && s->last.time < s->missed
				? "an earlier run has not ended"
				: "no machine has begun it within its grace time");
	} else {
		(void)fprintf(out, "The job %s %s.\n", name,
			news == CRON_WELL ? "is well again" : "has failed");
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

static bool mark_told(void *was, struct cron_state *s)
{
	cron_told(s, was);
	return s->schedule.text[0] != '\0';
}

static bool record_told(struct news *n, struct client *c)
{
	struct cron_edit edit = {n->command.job->is.name, .arg = &n->state};
	struct cron_state s;

	return cron_update(c, &edit, mark_told, &s) == CRON_STORED;
}

/* cron_command.ended */
static bool ended(struct cron_command *m, struct client *c, const struct run_end *end)
{
	if (end->outcome != RUN_EXITED || end->status != 0) {
		cron_say(m->job->is.name,
			"CRON_NOTIFY has failed with status %d, and will be repeated", end->status);
		return false;
	}
	return record_told(CONTAINER_OF(m, struct news, command), c);
}

/* A run mails its own failure, with all its output, unless it is lost. false: that has failed. */
static bool mail_news(const struct cron_command *m, enum cron_health news, const cJSON *run)
{
	const bool is_lost = strcmp(ctl_text(run, "result"), cron_result_names[CRON_LOST]) == 0;
	int mail;

	if (news != CRON_WAS_MISSED && !is_lost) {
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
static bool deliver(struct news *n, struct client *c, enum cron_health news, const cJSON *run)
{
	struct cron_command *m = &n->command;
	struct run_end end;
	bool told;

	if (m->line[0] == '\0') {
		told = mail_news(m, news, run) && record_told(n, c);
		signals_defer();
		cron_command_cancel(m, c);
		return told;
	}
	end = cron_command_run(m, c);
	if (end.stop_signal != 0) {
		ctl_end(CTL_FAILED);
	}
	return !end.unsettled && mail_news(m, news, run);
}

static bool is_told(struct news *n, struct client *c)
{
	struct cron_command *m = &n->command;
	const char *name = m->job->is.name;
	CLEANUP(freep)
	char *line = xstrdup(crontab_variable(&m->service->tab, m->job, "CRON_NOTIFY"));
	CLEANUP(freep) char *text = NULL;
	enum cron_health news;
	const cJSON *run;
	cJSON *runs;
	bool told;

	if (cron_update(c, &(struct cron_edit){name}, NULL, &n->state) != CRON_STORED ||
		!cron_has_news(&n->state, &news)) {
		cron_command_cancel(m, c);
		return false;
	}
	runs = news != CRON_WAS_MISSED ? history_read(c, name) : NULL;
	run = run_of(runs, &n->state, news);
	m->input = text = text_of(name, &n->state, news, run);
	m->line = line;
	m->time = news == CRON_WAS_MISSED ? n->state.missed : (int64_t)ctl_number(run, "time");
	m->reason = cron_health_names[news];
	told = deliver(n, c, news, run);
	cJSON_Delete(runs);
	return told;
}

void cron_tell(const struct cron_service *v, struct client *c, const struct cron_job *job,
	struct cron_state *s)
{
	enum cron_health news;
	bool goes_on = true;

	for (int i = 0; i < NEWS_MAX && goes_on && cron_has_news(s, &news); i++) {
		struct news n = {
			{.service = v, .job = job, .max_time_ms = TELL_MAX_MS, .ended = ended}};

		goes_on = cron_command_lock(&n.command, c, "@news", 0) && is_told(&n, c);
		if (cron_update(c, &(struct cron_edit){job->is.name}, NULL, &n.state) ==
			CRON_STORED) {
			*s = n.state;
		}
	}
}
