/*
 * handover.c - a line stays one job when its name changes: when its crontab gets a name, or when
 * the user renames it in a named crontab.
 *
 * The new record names its predecessor, and begins no run until this has happened, under the lock
 * of the predecessor. Each step may be repeated:
 *
 *   1. The old record is closed, so it begins no further run. If a different line shares it, it is
 *      closed only for the copies of this crontab.
 *   2. Its log is copied.
 *   3. The new record gets the old state, with the next time.
 *   4. Within one crontab, the old record names the new one: another may still wait for its state.
 */
#include <stdio.h>

#include "ctl/cron/hash.h"
#include "ctl/cron/history.h"
#include "ctl/cron/service.h"

#define WAIT_MS 60000u /* for the end of the predecessor's run, before the next turn; arbitrary */

struct handover {
	const struct cron_job *job;
	const char *predecessor;
	struct cron_state closed;
	uint32_t left_by; /* as in the state; 0: the record is closed for all */
};

static bool is_pending(const struct handover *h, const struct cron_state *s)
{
	return !s->moved && strcmp(s->predecessor, h->predecessor) == 0;
}

static bool close_old(void *arg, struct cron_state *s)
{
	const struct handover *h = arg;

	if (h->left_by != 0 && (s->left_by == 0 || s->left_by == h->left_by)) {
		s->left_by = h->left_by;
		return s->from != 0;
	}
	return cron_close(s, &h->job->is, cron_now());
}

static bool inherit(void *arg, struct cron_state *s)
{
	const struct handover *h = arg;

	if (!is_pending(h, s)) {
		return false;
	}
	cron_inherit(s, &h->closed, h->job, cron_now());
	return true;
}

static bool forward(void *arg, struct cron_state *s)
{
	const struct handover *h = arg;

	memcpy(s->predecessor, h->job->is.name, sizeof s->predecessor);
	s->decided = 0;
	return s->moved && h->closed.predecessor[0] == '\0';
}

/* cron_edit.change */
static char *with_log(void *log, const char *text)
{
	return xstrdup(log);
}

static void copy_log(
	const struct handover *h, struct client *c, const char *suffix, const char *mode)
{
	CLEANUP(freep) char *log = NULL;

	cron_need_answer(cron_peek(c, h->predecessor, suffix, &log));
	if (log[0] != '\0') {
		cron_need_answer(cron_edit(
			c, &(struct cron_edit){h->job->is.name, suffix, with_log, log, mode}));
	}
}

static void move(struct handover *h, struct client *c)
{
	struct cron_edit old = {h->predecessor, .arg = h}, own = {h->job->is.name, .arg = h};
	const enum cron_stored stored = cron_update(c, &old, close_old, &h->closed);
	struct cron_state s;

	if (stored == CRON_STORED) {
		if (h->closed.predecessor[0] == '\0') {
			copy_log(h, c, CRON_OUTPUT, RECORD_PRIVATE);
			copy_log(h, c, CRON_RUNS, NULL);
			if (h->closed.last.result == CRON_LOST && h->closed.retry_at != 0) {
				history_add_run(c, own.name, &h->closed.last, "", 0);
			}
		}
		cron_say(own.name, "takes over the job %s", old.name);
	} else if (stored == CRON_MISSING || old.is_foreign) {
		h->closed = (struct cron_state){0};
	} else {
		ctl_end(CTL_FAILED);
	}
	if (cron_update(c, &own, inherit, &s) != CRON_STORED) {
		ctl_end(CTL_FAILED);
	}
	if (cron_short_name(old.name) != old.name && s.predecessor[0] == '\0') {
		cron_need_answer(cron_update(c, &old, forward, &s));
	}
	cron_need_answer(cron_announce(c, own.name));
	if (cron_short_name(old.name) == old.name) {
		cron_need_answer(cron_announce(c, old.name));
	}
}

bool cron_take_over(const struct cron_service *v, struct client *c, const struct cron_job *job,
	const char *predecessor)
{
	struct handover h = {job, predecessor};
	struct cron_job old = *job;
	struct cron_command m = {.service = v, .job = &old};
	struct cron_state s;

	(void)snprintf(old.is.name, sizeof old.is.name, "%s", predecessor);
	if (!cron_command_lock(&m, c, "", WAIT_MS)) {
		return false;
	}
	cron_need_answer(cron_update(c, &(struct cron_edit){job->is.name}, NULL, &s));
	if (is_pending(&h, &s) && cron_is_current(v, c)) {
		if (cron_short_name(predecessor) == predecessor &&
			cron_was_shared(v, c, predecessor)) {
			h.left_by = cron_hash(v->path);
		}
		move(&h, c);
	}
	cron_command_cancel(&m, c);
	return true;
}
