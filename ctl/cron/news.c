/*
 * news.c - runs CRON_NOTIFY when a job has failed, was missed, or is well again.
 *
 * The record says what the user was told last. A lock of its own makes one machine tell the news,
 * also while the job hangs. If the command fails, or its machine dies, the news is told again.
 */
#include <stdio.h>

#include "ctl/cron/history.h"
#include "ctl/cron/mail.h"
#include "ctl/cron/record.h"

#define TELL_MAX_MS 60000u /* arbitrary */
#define NEWS_MAX 2         /* at once: a missed time, and the result of the run that has followed */

struct news {
	struct cron_command command;
	struct cron_state state;
};

/* The output of the last run. The caller frees it. */
static char *last_output(struct client *c, const struct cron_job *job, const struct cron_state *s)
{
	cJSON *runs = history_read(c, job->is.name);
	const cJSON *run;
	char *output;

	cJSON_ArrayForEach(run, runs)
	{
		if (strtoull(ctl_text(run, "token"), NULL, 10) == s->last.token) {
			break;
		}
	}
	output = xstrdup(ctl_text(run, "output"));
	cJSON_Delete(runs);
	return output;
}

/* A sentence, and the output. The caller frees it. */
static char *text_of(struct client *c, const struct cron_job *job, const struct cron_state *s,
	enum cron_health news)
{
	CLEANUP(freep)
	char *output = news != CRON_WAS_MISSED ? last_output(c, job, s) : xstrdup("");
	char time[48], *text = NULL;
	int len;

	if (news == CRON_WAS_MISSED) {
		len = asprintf(&text, "The job %s has missed its time, %s: %s.\n", job->is.name,
			zone_time_text(s->zone, s->missed, time),
			s->last.result == CRON_RUNNING && s->last.time < s->missed
				? "an earlier run has not ended"
				: "no machine has begun it within its grace time");
	} else {
		len = asprintf(&text, "The job %s %s. Its run for %s on %s: %s, status %d.\n%s%s%s",
			job->is.name, news == CRON_WELL ? "is well again" : "has failed",
			zone_time_text(s->zone, s->last.time, time), s->last.host,
			cron_result_names[s->last.result], s->last.status,
			output[0] != '\0' ? "\n" : "", output, output[0] != '\0' ? "\n" : "");
	}
	NEED_MEMORY(len >= 0);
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

/* A run that fails has a mail of its own, with all its output. */
static void mail_missed(const struct cron_command *m)
{
	const int mail = mail_begin(m->service, m->job, "was missed");

	if (mail >= 0) {
		(void)dprintf(mail, "%s", m->input); /* the subject says it too */
		(void)mail_send(m->job, mail);       /* it has said so */
	}
}

static bool is_told(struct news *n, struct client *c)
{
	struct cron_command *m = &n->command;
	CLEANUP(freep)
	char *line = xstrdup(crontab_variable(&m->service->tab, m->job, "CRON_NOTIFY"));
	CLEANUP(freep) char *text = NULL;
	enum cron_health news;
	bool told;

	if (cron_update(c, &(struct cron_edit){m->job->is.name}, NULL, &n->state) != CRON_STORED ||
		!cron_has_news(&n->state, &news)) {
		cron_command_cancel(m, c);
		return false;
	}
	m->input = text = text_of(c, m->job, &n->state, news);
	m->line = line;
	m->time = news == CRON_WAS_MISSED ? n->state.missed : n->state.last.time;
	m->reason = cron_health_names[news];
	if (line[0] != '\0') {
		told = !cron_command_run(m, c).unsettled;
	} else {
		told = record_told(n, c);
		cron_command_cancel(m, c);
	}
	if (told && news == CRON_WAS_MISSED) {
		cron_say(m->job->is.name, "has missed its time");
		mail_missed(m);
	}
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
