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

static _Noreturn void refuse_choice(const char *one, const char *other)
{
	ctl_fail(CTL_USAGE, "several crontabs have this job: write %s or %s", one, other);
}

static bool is_in_use(struct client *c, const char *name)
{
	CLEANUP(freep) char *text = NULL;
	struct cron_state s;

	if (cron_peek(c, name, NULL, &text) == CRON_UNANSWERED) {
		cron_need_job(name, CRON_UNANSWERED);
	}
	cron_record_parse(&s, text);
	return cron_is_active(&s);
}

/* The word is the full name of a job of a crontab without a name, which comes first. A job whose
 * line has gone counts only if no other fits. */
static char *find_in_crontabs(struct client *c, const char *word)
{
	CLEANUP(json_freep) cJSON *names = cron_all_names(c);
	const char *found = NULL, *gone = NULL, *also_gone = NULL;

	cron_need_job(word, names != NULL ? CRON_STORED : CRON_UNANSWERED);
	CRON_EACH (each, names) {
		const char *name = each->string;

		if (strcmp(cron_short_name(name), word) != 0) {
			continue;
		}
		if (!is_in_use(c, name)) {
			also_gone = gone;
			gone = name;
		} else if (found == NULL) {
			found = name;
		} else if (strcmp(found, word) == 0) {
			cron_say(word,
				"this is the job of a crontab without a name: for the other one, "
				"write %s",
				name);
		} else {
			refuse_choice(found, name);
		}
	}
	if (found == NULL && also_gone != NULL && cron_item(names, word) == NULL) {
		refuse_choice(also_gone, gone);
	}
	if (found == NULL) {
		found = gone != NULL && also_gone == NULL ? gone : word;
	}
	return xstrdup(found);
}

char *cron_need_name(struct client *c, const char *word)
{
	const char *name = cron_name_of_key(word), *rest = cron_short_name(name);

	if (!cron_name_is_valid(rest) ||
		(rest != name && !crontab_name_is_valid(name, (size_t)(rest - name) - 1))) {
		refuse_name(name);
	}
	cluster_time_need(c); /* says why the node cannot be reached */
	return rest != word ? xstrdup(name) : find_in_crontabs(c, name);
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

/* These write also what the record has already, which checks the caller's right. */
static bool request(void *arg, struct cron_state *s)
{
	s->requested = true;
	s->requested_at = MAX(cron_now(), cron_restored() + 1);
	return cron_is_active(s);
}

static bool pause_job(void *arg, struct cron_state *s)
{
	cron_pause(s, true, cron_now());
	return cron_is_active(s);
}

static bool resume_job(void *arg, struct cron_state *s)
{
	/* Only a crontab without a name can take back a job that was renamed. */
	if (s->moved && s->successor[0] != '\0' && s->left_by == 0) {
		return false;
	}
	cron_pause(s, false, cron_now());
	return cron_is_active(s);
}

static int change_job(const struct ctl *ctl, bool (*change)(void *arg, struct cron_state *s))
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(freep) char *name = cron_need_name(c, ctl->operands[0]);
	struct cron_state s;

	cron_need_job(name, cron_update(c, &(struct cron_edit){name}, change, &s));
	if (!cron_is_active(&s)) {
		refuse_name(name);
	}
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
