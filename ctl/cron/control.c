/*
 * control.c - coordctl cron run, pause, resume and forget. They change the record of a job, and the
 * machines that have its line act on that.
 */
#include "ctl/cron/control.h"

#include <stdio.h>

#include "ctl/cron/record.h"
#include "ctl/cron/service.h"
#include "ctl/cron/title.h"
#include "ctl/http/cluster_time.h"
#include "ctl/table.h"

static _Noreturn void refuse_name(const char *name)
{
	ctl_fail(
		CTL_NO, "there is no job %s: 'coordctl cron list' has the names", table_name(name));
}

static bool is_in_use(struct client *c, const char *name)
{
	CLEANUP(freep) char *text = NULL;
	struct cron_state s;

	if (cron_peek(c, name, NULL, &text) == CRON_UNANSWERED) {
		cron_need_job(name, CRON_UNANSWERED);
	}
	cron_record_parse(&s, text);
	return s.from != 0 && !s.moved;
}

static char *find_in_crontabs(struct client *c, const char *word)
{
	CLEANUP(json_freep) cJSON *names = cron_names(c, NULL);
	const char *found = NULL;
	const cJSON *each;

	cron_need_job(word, names != NULL ? CRON_STORED : CRON_UNANSWERED);
	cJSON_ArrayForEach(each, names)
	{
		if (strcmp(cron_short_name(each->valuestring), word) != 0 ||
			!is_in_use(c, each->valuestring)) {
			continue;
		}
		if (found != NULL) {
			ctl_fail(CTL_USAGE, "several crontabs have this job: write %s or %s", found,
				each->valuestring);
		}
		found = each->valuestring;
	}
	return xstrdup(found != NULL ? found : word);
}

char *cron_need_name(struct client *c, const char *word)
{
	const char *name = cron_name_of_key(word), *rest = cron_short_name(name);

	if (!cron_name_is_valid(rest) ||
		(rest != name && !crontab_name_is_valid(name, (size_t)(rest - name) - 1))) {
		refuse_name(name);
	}
	cluster_time_need(c); /* says why the node cannot be reached */
	return rest != word || is_in_use(c, name) ? xstrdup(name) : find_in_crontabs(c, name);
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
	s->requested_at = MAX(cron_now(), cron_restored() + 1);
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
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(freep) char *name = cron_need_name(c, ctl->operands[0]);
	struct cron_state s;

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
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(freep) char *name = cron_need_name(c, ctl->operands[0]);

	cron_need_job(name, cron_remove(c, name));
	cron_need_job(name, cron_announce(c, name));
	return CTL_OK;
}
