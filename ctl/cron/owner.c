/*
 * owner.c - may this process use the locks and the name of its crontab?
 */
#include <stdio.h>
#include <sys/stat.h>

#include "ctl/cron/service.h"

#define PROBE "@owner"

/* The entry of a directory, with its details. The caller frees it. NULL: there is none. */
static cJSON *entry_of(struct client *c, cJSON *dir, const char *name)
{
	CLEANUP(json_freep) cJSON *entries = NULL;
	const cJSON *entry;

	(void)cJSON_AddTrueToObject(dir, "details");
	entries = cron_entries(c, dir);
	cron_need_answer(entries != NULL ? CRON_STORED : CRON_UNANSWERED);
	cJSON_ArrayForEach(entry, entries)
	{
		if (strcmp(ctl_text(entry, "name"), name) == 0) {
			return cJSON_Duplicate(entry, true);
		}
	}
	return NULL;
}

/* The release of a lock that is not held changes nothing, but needs the token's rule. */
bool cron_may_lock(const struct cron_service *v, struct client *c, char ret_why[CRON_DETAIL_BYTES])
{
	CLEANUP(answer_fini) struct answer a = {0};
	char lock[CORE_NAME_MAX + 1];

	if (v->tab.n_jobs == 0) {
		return true;
	}
	cron_lock_name(v->tab.jobs[0].is.name, PROBE, lock);
	a = CALL(c, "/lock/release", body_add(body_with("lock_id", lock), "client_id", PROBE),
		.deadline_ms = call_in(REPORT_MAX_MS));
	(void)snprintf(ret_why, CRON_DETAIL_BYTES, "its jobs cannot take their locks: %s",
		answer_message(&a));
	return !answer_says(&a, "no_rule");
}

/* Modes do not keep root out of a directory that another user has made first. Only an own value
 * shows which user the servers take this process for. */
static bool owns(const struct cron_service *v, struct client *c, const char *key, const char *own)
{
	CLEANUP(json_freep) cJSON *probe = entry_of(c, cron_body(v->tab.prefix, NULL), own);
	CLEANUP(json_freep) cJSON *dir = entry_of(c, cJSON_CreateObject(), key);

	if (dir == NULL || probe == NULL) {
		ctl_end(CTL_FAILED); /* a listing can be late */
	}
	return ctl_number(probe, "uid") == ctl_number(dir, "uid") &&
	       (strtoul(ctl_text(dir, "mode"), NULL, 8) & S_IWOTH) == 0;
}

bool cron_may_use_name(
	const struct cron_service *v, struct client *c, char ret_why[CRON_DETAIL_BYTES])
{
	CLEANUP(json_freep) cJSON *dir = cron_body(v->tab.prefix, NULL);
	CLEANUP(answer_fini) struct answer a = {0};
	cJSON *body;
	char name[CRON_KEY_BYTES];

	(void)snprintf(name, sizeof name, "%s" PROBE, v->copy);
	if (!cron_may_lock(v, c, ret_why)) {
		return false;
	}
	/* With a mode, the write of another user's value is refused. */
	body = body_add(body_add(cron_body(name, NULL), "value", "\n"), "mode", RECORD_PRIVATE);
	cron_need_answer(cron_ask(c, "/cache/write", body_add(body, "dir_mode", "0755"), &a));
	if (a.status != 200 && (a.status != 403 || answer_says(&a, "no_rule"))) {
		(void)snprintf(ret_why, CRON_DETAIL_BYTES, "its CRONTAB_NAME cannot be used: %s",
			answer_message(&a));
		return false;
	}
	(void)snprintf(ret_why, CRON_DETAIL_BYTES,
		"cache/%s belongs to another user, or is open to all: choose another CRONTAB_NAME. "
		"If "
		"the crontab has moved to this user, give it the directory with 'chown -R'",
		ctl_text(dir, "key"));
	return a.status == 200 && owns(v, c, ctl_text(dir, "key"), cron_short_name(name));
}
