/*
 * control.c - coordctl cron run, pause, resume and forget. They change the record of a job, and the
 * machines that have its line act on that.
 */
#include "ctl/cron/control.h"

#include <stdio.h>

#include "ctl/cron/service.h"
#include "ctl/http/cluster_time.h"
#include "ctl/table.h"

static _Noreturn void refuse_name(const char *name)
{
	ctl_fail(
		CTL_NO, "there is no job %s: 'coordctl cron list' has the names", table_name(name));
}

const char *cron_need_name(const char *word)
{
	if (strncmp(word, CORE_CRON_DIR "/", strlen(CORE_CRON_DIR "/")) == 0) {
		word += strlen(CORE_CRON_DIR "/"); /* as the status names it */
	}
	if (!cron_name_is_valid(word)) {
		refuse_name(word);
	}
	return word;
}

void cron_need_job(const char *name, enum cron_stored stored)
{
	if (stored == CRON_MISSING) {
		refuse_name(name);
	}
	if (stored == CRON_REFUSED) {
		ctl_end(CTL_FAILED);
	}
	if (stored != CRON_STORED) {
		ctl_fail(CTL_FAILED, "the cluster does not answer: see 'coordctl status'");
	}
}

static bool is_known(const struct cron_state *s)
{
	return s->from != 0;
}

/* These write also what the record has already, which checks the caller's right. */
static bool request(void *arg, struct cron_state *s)
{
	s->requested = true;
	return is_known(s);
}

static bool pause_job(void *arg, struct cron_state *s)
{
	cron_pause(s, true, cron_now());
	return is_known(s);
}

static bool resume_job(void *arg, struct cron_state *s)
{
	cron_pause(s, false, cron_now());
	return is_known(s);
}

static int change_job(const struct ctl *ctl, bool (*change)(void *arg, struct cron_state *s))
{
	const char *name = cron_need_name(ctl->operands[0]);
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	struct cron_state s;

	cluster_time_need(c);
	cron_need_job(name, cron_update(c, &(struct cron_edit){name}, change, &s));
	cron_need_job(name, cron_announce(c, name));
	if (s.last.result == CRON_RUNNING && change != resume_job) {
		CLEANUP(freep) char *host = table_name(s.last.host);

		cron_say(name, "its run on %s goes on%s", host,
			change == request ? ", and the new one follows it" : "");
	}
	return CTL_OK;
}

int ctl_cron_run(const struct ctl *ctl)
{
	return change_job(ctl, request);
}

int ctl_cron_pause(const struct ctl *ctl)
{
	return change_job(ctl, pause_job);
}

int ctl_cron_resume(const struct ctl *ctl)
{
	return change_job(ctl, resume_job);
}

int ctl_cron_forget(const struct ctl *ctl)
{
	const char *name = cron_need_name(ctl->operands[0]);
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);

	cluster_time_need(c); /* says why the node cannot be reached */
	cron_need_job(name, cron_remove(c, name));
	cron_need_job(name, cron_announce(c, name));
	return CTL_OK;
}
