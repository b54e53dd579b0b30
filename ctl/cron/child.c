/*
 * child.c - what all children of `coordctl cron FILE` need: the time, their job, and the way back
 * to the first process.
 */
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "ctl/cron/plan/version.h"
#include "ctl/cron/service.h"
#include "ctl/http/cluster_time.h"

int64_t cron_now(void)
{
	return (int64_t)(cluster_time_ms() / 1000);
}

int64_t cron_restored(void)
{
	return (int64_t)(cluster_time_restored_ms() / 1000);
}

static void send_wish(
	const struct cron_service *v, size_t task, enum cron_wish_kind kind, int64_t time)
{
	const uint64_t now_ms = cluster_time_ms();
	struct cron_wish wish;

	memset(&wish, 0, sizeof wish);
	wish.pid = getpid();
	wish.edition = v->edition;
	wish.task = task;
	wish.kind = kind;
	wish.time = time;
	wish.at_ms = UINT64_MAX;
	if (time != CRON_NEVER) {
		wish.at_ms = ctl_now_ms() + MAX((uint64_t)time * 1000, now_ms) - now_ms;
	}
	(void)!write(v->wishes, &wish, sizeof wish); /* fails only if nobody reads it any more */
}

void cron_wish(const struct cron_service *v, const struct cron_job *job, int64_t time)
{
	send_wish(v, (size_t)(job - v->tab.jobs), CRON_START, time);
}

void cron_wish_notifier(const struct cron_service *v, const struct cron_job *job, int64_t time)
{
	send_wish(v, v->tab.n_jobs + (size_t)(job - v->tab.jobs), CRON_START, time);
}

void cron_watch(const struct cron_service *v, const struct cron_job *job, enum cron_wish_kind kind,
	int64_t deadline)
{
	send_wish(v, (size_t)(job - v->tab.jobs), kind, deadline);
}

void cron_need_answer(enum cron_stored stored)
{
	if (stored == CRON_UNANSWERED) {
		ctl_end(CTL_FAILED);
	}
	cron_note_answer();
}

void cron_say(const char *name, const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	(void)fprintf(stderr, "coordctl: job %s: %s\n", name, text);
}

cJSON *cron_current_version(const struct cron_service *v, struct client *c)
{
	CLEANUP(freep) char *text = NULL;
	char key[CRON_KEY_BYTES];

	(void)snprintf(key, sizeof key, "%s" CRON_CURRENT, v->tab.prefix);
	if (cron_peek(c, key, NULL, &text) > CRON_MISSING) {
		ctl_end(CTL_FAILED);
	}
	return cJSON_Parse(text);
}

bool cron_is_current(const struct cron_service *v, struct client *c, const struct cron_job *job)
{
	static bool has_name;
	const size_t line = (size_t)(job - v->tab.jobs);
	CLEANUP(json_freep) cJSON *current = NULL;
	const char *name;

	if (v->tab.prefix[0] == '\0') {
		return true;
	}
	current = cron_current_version(v, c);
	name = cron_version_job(current, v->version, line);
	if (name == NULL || (has_name && strcmp(name, job->is.name) != 0)) {
		return false;
	}
	(void)snprintf(v->tab.jobs[line].is.name, sizeof job->is.name, "%s", name);
	has_name = true;
	return true;
}
