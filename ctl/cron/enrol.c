/*
 * enrol.c - makes the jobs of a crontab known, retires those that it has lost, and follows changes.
 *
 * Each crontab without a name has a list for each machine in the cluster: a JSON object with the
 * schedule, zone and grace time of each job. So a line that was edited or dropped is noticed, also
 * while coordctl was not running. The list is written twice:
 *
 *   1. New jobs are "", and dropped ones null. Of two machines that drop a line at the same time,
 *      at least one then sees that the other has dropped it.
 *   2. After the records are up to date, it has the crontab. Until then, a new start repeats all.
 *
 * A named crontab has one list, that of its current version (version.c).
 */
#include <stdio.h>

#include "ctl/cron/hash.h"
#include "ctl/cron/service.h"
#include "ctl/http/cluster_time.h"

#define WAIT_MS 50000u  /* for an announcement, between two reads of the cluster's time */
#define SETTLE_MS 2000u /* the same after a change: a listing can be a second late */
#define ZONE "@zone"
#define STEP_MS 1000 /* after a larger step of that time, all jobs are checked again */

struct follower {
	const struct cron_service *service;
	struct client *client; /* owned */
	char list[CORE_NAME_MAX], changes[CORE_NAME_MAX];
	bool awaits_handover; /* of a job of this version, as of the last reading of the records */
	const char *moved;    /* borrowed: a job that a named crontab has taken over; or NULL */
	const char *held;     /* borrowed: a job that waits for the user's decision; or NULL */
	cJSON *jobs;          /* owned: the list that the crontab gives */
	cJSON *interim;       /* owned: the list after its first write */
	bool has_new_zone;    /* see enrol_named() */
	bool has_withdrawn;   /* see cron_withdraw_unnamed() */
	cJSON *former;        /* owned: see cron_former_prefixes() */
};

/* --- records --------------------------------------------------------------------------- */

struct comparison {
	const struct cron_service *service;
	struct client *client;
	const struct cron_job *job;
	bool is_edited;
};

static bool compare(void *arg, struct cron_state *s)
{
	const struct comparison *k = arg;

	return !cron_has_lost(k->service, s) &&
	       cron_compare(s, k->job, k->service->host, k->is_edited, cron_now());
}

/* The version is read after the record, so that an outdated machine undoes no change. */
static bool compare_named(void *arg, struct cron_state *s)
{
	const struct comparison *k = arg;
	char text[SCHEDULE_TEXT_MAX + ZONE_NAME_MAX + 32], predecessor[CRON_FULL_NAME_MAX + 1];

	(void)snprintf(text, sizeof text, "%s|%s|%llu", k->job->schedule.text,
		crontab_variable(&k->service->tab, k->job, "CRON_TZ"),
		(unsigned long long)k->job->is.grace_ms);
	if (s->line == cron_hash(text) && !s->moved) {
		return compare(arg, s);
	}
	if (!cron_find_predecessor(k->service, k->client, k->job, predecessor)) {
		return false;
	}
	if (s->from == 0 || s->moved) {
		cron_open(s, predecessor, cron_now());
	}
	s->line = cron_hash(text);
	return cron_compare(s, k->job, k->service->host, true, cron_now());
}

enum cron_stored cron_enrol(const struct cron_service *v, struct client *c,
	const struct cron_job *job, bool is_edited, struct cron_state *ret_state)
{
	struct comparison k = {v, c, job, is_edited};
	const enum cron_stored stored = cron_update(c, &(struct cron_edit){job->is.name, .arg = &k},
		v->tab.prefix[0] != '\0' ? compare_named : compare, ret_state);

	ret_state->moved = cron_has_lost(v, ret_state);
	return stored;
}

static bool drop(void *arg, struct cron_state *s)
{
	return cron_drop(s);
}

/* --- lists ----------------------------------------------------------------------------- */

static cJSON *list_of(const struct crontab *tab)
{
	cJSON *list = cJSON_CreateObject();
	char line[SCHEDULE_TEXT_MAX + ZONE_NAME_MAX + 32];

	for (size_t i = 0; i < tab->n_jobs; i++) {
		const struct cron_job *job = &tab->jobs[i];

		(void)snprintf(line, sizeof line, "%s|%s|%llu", job->schedule.text, job->zone,
			(unsigned long long)job->is.grace_ms / 1000);
		(void)body_add(list, job->is.name, line);
	}
	return list;
}

static cJSON *item_of(const cJSON *list, const char *name)
{
	return cJSON_GetObjectItemCaseSensitive(list, name);
}

/* cron_edit.change: the first write. */
static char *with_intent(void *arg, const char *text)
{
	struct follower *f = arg;
	cJSON *stored = cJSON_Parse(text != NULL ? text : "{}");
	const cJSON *item;
	bool is_same;

	cJSON_Delete(f->interim);
	f->interim = cJSON_CreateObject();
	cJSON_ArrayForEach(item, f->jobs)
	{
		(void)body_add(f->interim, item->string, ctl_text(stored, item->string));
	}
	for (item = cJSON_IsObject(stored) ? stored->child : NULL; item != NULL;
		item = item->next) {
		if (item_of(f->jobs, item->string) == NULL && cron_name_is_valid(item->string)) {
			(void)cJSON_AddNullToObject(f->interim, item->string);
		}
	}
	is_same = cJSON_Compare(f->interim, f->jobs, true);
	cJSON_Delete(stored);
	return is_same ? NULL : cJSON_PrintUnformatted(f->interim);
}

/* cron_edit.change: the second write. */
static char *with_jobs(void *arg, const char *text)
{
	return cJSON_PrintUnformatted(((const struct follower *)arg)->jobs);
}

/* The lists of all crontabs, in an array. */
static cJSON *all_lists(struct client *c)
{
	cJSON *lists = cJSON_CreateArray(), *names = cron_names(c, "");
	const cJSON *name;

	cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
	cJSON_ArrayForEach(name, names)
	{
		CLEANUP(answer_fini) struct answer a = {0};

		if (name->valuestring[0] != '@' || strcmp(name->valuestring, CRON_CHANGES) == 0) {
			continue;
		}
		cron_need_answer(
			cron_ask(c, "/cache/read", cron_body(name->valuestring, NULL), &a));
		(void)cJSON_AddItemToArray(lists, cJSON_Parse(ctl_text(a.json, "value")));
	}
	cJSON_Delete(names);
	return lists;
}

/* A job that is another user's stays, and a message says so. */
static void retire(struct client *c, const char *name, const cJSON *lists)
{
	const cJSON *list = lists->child;
	enum cron_stored stored;
	struct cron_state s;

	while (list != NULL && !cJSON_IsString(item_of(list, name))) {
		list = list->next;
	}
	stored = list != NULL ? cron_update(c, &(struct cron_edit){name}, drop, &s)
			      : cron_remove(c, name);
	cron_need_answer(stored);
	if (list == NULL && stored == CRON_STORED) {
		cron_say(name, "is retired: no crontab has it any more");
	}
}

static void retire_dropped(const struct follower *f)
{
	cJSON *lists = NULL;
	const cJSON *item;

	cJSON_ArrayForEach(item, f->interim)
	{
		if (cJSON_IsNull(item)) {
			lists = lists != NULL ? lists : all_lists(f->client);
			retire(f->client, item->string, lists);
		}
	}
	cJSON_Delete(lists);
}

/* --- the follower ---------------------------------------------------------------------- */

/* Read the record of each job, and schedule its next check. A job that is refused is checked at
 * once: that turn says why, and is repeated. */
static void read_records(struct follower *f)
{
	const struct cron_service *v = f->service;

	f->moved = f->held = NULL;
	f->awaits_handover = !cron_is_current(v, f->client);
	if (f->awaits_handover) {
		if (v->tab.n_jobs > 0) {
			cron_wish_notifier(v, &v->tab.jobs[0], 0); /* it watches all jobs */
		}
		return;
	}
	for (size_t i = 0; i < v->tab.n_jobs; i++) {
		const struct cron_job *job = &v->tab.jobs[i];
		const char *name = job->is.name;
		const bool is_edited =
			f->has_new_zone ||
			(f->interim != NULL &&
				strcmp(ctl_text(f->interim, name), ctl_text(f->jobs, name)) != 0);
		struct cron_state s;
		const enum cron_stored stored = cron_enrol(v, f->client, job, is_edited, &s);

		cron_need_answer(stored);
		if (strcmp(s.differs, v->host) == 0) {
			cron_say(name, "another machine has '%s' in the zone '%s', which counts",
				s.schedule.text, s.zone);
		}
		f->awaits_handover |= stored != CRON_STORED || s.predecessor[0] != '\0';
		f->moved = s.moved ? name : f->moved;
		f->held = s.held ? name : f->held;
		cron_wish(v, job, stored == CRON_REFUSED ? 0 : cron_wake(&s));
		cron_notify_soon(v, job, &s);
	}
}

static enum cron_stored begin_list(struct follower *f)
{
	const enum cron_stored listed =
		cron_edit(f->client, &(struct cron_edit){f->list, NULL, with_intent, f});

	cron_need_answer(listed);
	return listed;
}

static void finish_list(struct follower *f, enum cron_stored listed)
{
	if (listed != CRON_REFUSED && !cJSON_Compare(f->interim, f->jobs, true)) {
		retire_dropped(f);
		cron_need_answer(cron_announce(f->client, f->list));
		cron_need_answer(
			cron_edit(f->client, &(struct cron_edit){f->list, NULL, with_jobs, f}));
	}
	cJSON_Delete(TAKE(f->interim));
}

/* The list that a named crontab has from before its name. The caller frees it. NULL: none. */
static cJSON *unnamed_list(const struct follower *f)
{
	CLEANUP(freep) char *text = NULL;

	cron_need_answer(cron_peek(f->client, f->list, NULL, &text));
	return cJSON_Parse(text);
}

/* As without a name, a time zone that is new on this machine counts as an edit of each line. */
static void enrol_named(struct follower *f)
{
	const struct cron_service *v = f->service;
	CLEANUP(json_freep) cJSON *unnamed = unnamed_list(f);
	const bool is_claimed = cron_claim(v, f->client, unnamed);
	CLEANUP(freep) char *last = NULL;
	char zone[ZONE_NAME_MAX + 1];

	memcpy(zone, v->tab.local_zone, sizeof zone);
	cron_need_answer(cron_peek(f->client, v->copy, ZONE, &last));
	f->has_new_zone = strcmp(zone, last) != 0 && cron_is_current(v, f->client);
	read_records(f);
	if (!is_claimed) {
		ctl_end(CTL_FAILED);
	}
	if (f->has_new_zone) {
		cron_need_answer(cron_edit(
			f->client, &(struct cron_edit){v->copy, ZONE, cron_with_text, zone}));
		f->has_new_zone = false;
	}
}

static void enrol_all(struct follower *f)
{
	const struct cron_service *v = f->service;

	if (v->tab.prefix[0] != '\0') {
		enrol_named(f);
	} else {
		const enum cron_stored listed = begin_list(f);

		read_records(f);
		finish_list(f, listed);
	}
	cron_mark(f->client, v->copy, CRON_MARK_REFUSED, "");
	cron_post_copy(v, f->client);
	cron_need_answer(cron_announce(f->client, v->copy));
}

/* Retire the jobs of earlier versions, and those from before the crontab had its name. */
static void retire_superseded(const struct follower *f, const cJSON *names)
{
	CLEANUP(json_freep) cJSON *unnamed = unnamed_list(f), *none = cJSON_CreateObject();
	CLEANUP(json_freep) cJSON *jobs = list_of(&f->service->tab);
	const cJSON *name;

	cron_forget_predecessors(f->service, f->client);
	cJSON_ArrayForEach(name, names)
	{
		if (cron_name_is_valid(cron_short_name(name->valuestring)) &&
			item_of(jobs, name->valuestring) == NULL &&
			cron_is_current(f->service, f->client)) {
			retire(f->client, name->valuestring, none);
		}
	}
	if (cJSON_GetArraySize(unnamed) > 0) {
		struct follower emptied = *f;

		emptied.jobs = none;
		finish_list(&emptied, begin_list(&emptied));
	}
}

/* `job` NULL: remove the mark. */
static void mark_job(const struct follower *f, const char *mark, const char *text, const char *job)
{
	char detail[CRON_FULL_NAME_MAX + 128] = "";

	if (job != NULL) {
		(void)snprintf(detail, sizeof detail, "%s%s", text, job);
	}
	cron_mark(f->client, f->service->copy, mark, detail);
}

static void mark_twin(const struct follower *f)
{
	const struct cron_service *v = f->service;
	CLEANUP(json_freep) cJSON *names = cron_names(f->client, "");
	const char *twin = NULL;
	struct cron_state s;

	cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
	for (size_t i = 0; i < v->tab.n_jobs && twin == NULL && !f->awaits_handover; i++) {
		if (cron_has_unnamed_twin(v, f->client, names, &v->tab.jobs[i], &s)) {
			twin = cron_short_name(v->tab.jobs[i].is.name);
		}
	}
	mark_job(f, CRON_MARK_UNNAMED,
		"a crontab without a name has its line too. If that is gone for good: coordctl "
		"cron forget " CORE_CRON_DIR "/",
		twin);
}

static void check_copies(struct follower *f)
{
	const struct cron_service *v = f->service;
	CLEANUP(json_freep) cJSON *names = cron_names(f->client, v->tab.prefix);
	bool are_equal;

	cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
	cron_mark_former(v, f->client, f->former, f->jobs);
	are_equal = cron_compare_copies(v, f->client, names);
	if (v->tab.prefix[0] == '\0') {
		mark_job(f, CRON_MARK_MOVED,
			"a named crontab has its job. If that is gone for good: coordctl cron "
			"resume " CORE_CRON_DIR "/",
			f->moved);
		return;
	}
	mark_job(f, CRON_MARK_HELD, "resume or pause the job ", f->held);
	if (!f->awaits_handover && !f->has_withdrawn) { /* a handover reads the old copy */
		cron_withdraw_unnamed(v, f->client);
		f->has_withdrawn = true;
	}
	if (are_equal && !f->awaits_handover) {
		retire_superseded(f, names);
	}
	mark_twin(f);
}

/* Wait for a while until the announcements have another version; "": do not wait. */
static void await_version(
	const struct follower *f, uint64_t wait_ms, char version[CRON_VERSION_BYTES])
{
	const bool waits = version[0] != '\0';
	cJSON *body = body_add(cron_body(f->changes, NULL), "not_version", waits ? version : NULL);
	CLEANUP(answer_fini)
	struct answer a = CALL(f->client, "/cache/read", body, .deadline_ms = CALL_NEVER,
		.try_ms = CALL_PATIENCE_MS, .wait_until_ms = waits ? call_in(wait_ms) : 0,
		.persist_until_ms = CALL_NEVER);

	if (a.status != 200 && a.status != 404) {
		CLEANUP(json_freep) cJSON *asked = cron_body(f->changes, NULL);

		ctl_fail(CTL_FAILED, "cache/%s: %s", ctl_text(asked, "key"), answer_message(&a));
	}
	(void)snprintf(version, CRON_VERSION_BYTES, "%s",
		a.status == 200 ? ctl_text(a.json, "version") : "0");
}

/* The cluster's time minus the time since the boot, by which the first process sleeps. */
static int64_t learn_time(struct client *c)
{
	for (;;) {
		CLEANUP(answer_fini) struct answer status = {0};

		if (cluster_time_ask(c, &status)) {
			return (int64_t)(cluster_time_ms() - ctl_now_ms());
		}
		client_pause(c, &status);
	}
}

void cron_follow(const struct cron_service *v)
{
	struct follower f = {v, client_new(v->ctl->socket), .jobs = list_of(&v->tab)};
	char version[CRON_VERSION_BYTES] = "", seen[CRON_VERSION_BYTES];
	int64_t offset_ms = learn_time(f.client), now_ms;
	const uint64_t restored_ms = cluster_time_restored_ms();
	uint64_t wait_ms = SETTLE_MS, post_ms = call_in(WAIT_MS);

	(void)snprintf(f.list, sizeof f.list, "@%s", cron_short_name(v->copy));
	(void)snprintf(f.changes, sizeof f.changes, "%s" CRON_CHANGES, v->tab.prefix);
	if (v->tab.prefix[0] != '\0') {
		cron_need_ownership(v, f.client);
	}
	await_version(&f, 0, version);
	enrol_all(&f);
	f.former = cron_former_prefixes(v, f.client);
	for (;;) {
		memcpy(seen, version, sizeof seen);
		await_version(&f, wait_ms, version);
		wait_ms = strcmp(seen, version) != 0 ? SETTLE_MS : WAIT_MS;
		now_ms = learn_time(f.client);
		if (cluster_time_restored_ms() != restored_ms) {
			ctl_end(CTL_OK); /* the next follower repeats the edits since the backup */
		}
		if (strcmp(seen, version) != 0 || llabs(now_ms - offset_ms) > STEP_MS ||
			f.awaits_handover) {
			offset_ms = now_ms;
			read_records(&f);
		}
		if (ctl_now_ms() >= post_ms) {
			post_ms = call_in(WAIT_MS);
			cron_post_copy(v, f.client);
		}
		if (v->tab.prefix[0] != '\0') {
			cron_need_version(v, f.client);
		}
		check_copies(&f);
	}
}
