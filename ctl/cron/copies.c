/*
 * copies.c - each machine posts what it runs, compares that with the others, and marks its
 * problems.
 *
 * MACHINE-HASH@copy is {"version", "jobs"}, with a hash of each job. It is private, because a hash
 * would confirm a guessed password. It ends soon after its machine, as the marks do.
 */
#include <stdio.h>
#include <unistd.h>

#include "ctl/cron/hash.h"
#include "ctl/cron/record.h"
#include "ctl/cron/service.h"

#define COPY "@copy"
#define NAME_VARIABLE "CRONTAB_NAME=" /* a line is the same with and without it */
#define HASH_BYTES 9                  /* of "-HASH" */
#define DETAIL_BYTES 1024

struct findings {
	char differs[DETAIL_BYTES], shared[DETAIL_BYTES]; /* "": nothing */
};

static uint32_t hash_on(uint32_t hash, const char *text)
{
	return XXH32(text, strlen(text), hash);
}

/* What the job does, but not when: its record shows differences of that. */
static uint32_t hash_of_job(const struct crontab *tab, const struct cron_job *job)
{
	uint32_t hash = hash_on(cron_hash(job->command), job->input);

	for (size_t i = 0; i < job->n_variables; i++) {
		if (strncmp(tab->variables[i], NAME_VARIABLE, strlen(NAME_VARIABLE)) != 0) {
			hash = hash_on(hash, tab->variables[i]);
		}
	}
	return hash;
}

/* The same text is a different line for another user. All callers with a URL are one user. */
static uint32_t hash_of_line(const struct cron_service *v, const struct cron_job *job)
{
	return hash_of_job(&v->tab, job) ^ (client_is_url(v->ctl->socket) ? UINT32_MAX : geteuid());
}

uint32_t cron_version_of(const struct crontab *tab)
{
	uint32_t hash = 0;
	char text[128];

	for (size_t i = 0; i < tab->n_jobs; i++) {
		const struct cron_job *job = &tab->jobs[i];

		(void)snprintf(text, sizeof text, "%x %llu %llu %llu %llu", hash_of_job(tab, job),
			(unsigned long long)job->is.retries,
			(unsigned long long)job->is.retry_delay_ms,
			(unsigned long long)job->is.grace_ms,
			(unsigned long long)job->is.max_time_ms);
		hash = hash_on(hash_on(hash_on(hash, job->is.name), job->schedule.text), text);
	}
	return MAX(hash, 1); /* 0 stands for none */
}

void cron_post_copy(const struct cron_service *v, struct client *c)
{
	CLEANUP(json_freep) cJSON *copy = cJSON_CreateObject();
	cJSON *jobs = cJSON_AddObjectToObject(copy, "jobs");
	CLEANUP(freep) char *text = NULL;

	(void)cJSON_AddNumberToObject(copy, "version", v->version);
	for (size_t i = 0; i < v->tab.n_jobs && v->tab.prefix[0] == '\0'; i++) {
		(void)cJSON_AddNumberToObject(
			jobs, v->tab.jobs[i].is.name, hash_of_line(v, &v->tab.jobs[i]));
	}
	text = cJSON_PrintUnformatted(copy);
	cron_post(c, v->copy, COPY, text);
}

static void find_shared(
	const struct cron_service *v, const cJSON *jobs, const char *host, struct findings *f)
{
	for (size_t i = 0; i < v->tab.n_jobs; i++) {
		const struct cron_job *job = &v->tab.jobs[i];
		const cJSON *other = cJSON_GetObjectItemCaseSensitive(jobs, job->is.name);

		if (other != NULL && cJSON_GetNumberValue(other) != hash_of_line(v, job)) {
			(void)snprintf(f->shared, sizeof f->shared,
				"%.400s: line %u is the job %s, and so is a different line on "
				"%.64s",
				v->path, job->line, job->is.name, host);
			return;
		}
	}
}

/* The copy of another machine that has posted this value. The caller frees it. NULL: none. */
static char *other_copy(const struct cron_service *v, const char *name)
{
	CLEANUP(freep) char *other = xstrdup(name);
	char *suffix = other + strcspn(other, "@");
	const bool is_copy = strcmp(suffix, COPY) == 0;

	*suffix = '\0';
	if (!is_copy || strlen(cron_short_name(other)) <= HASH_BYTES ||
		strcmp(other, v->copy) == 0) {
		return NULL;
	}
	return TAKE(other);
}

static bool has_same_path(const struct cron_service *v, const char *other)
{
	return strcmp(other + strlen(other) - HASH_BYTES, v->copy + strlen(v->copy) - HASH_BYTES) ==
	       0;
}

/* `other` is as cron_service.copy. Without a name, a crontab is known by its path. */
static void compare_with(
	const struct cron_service *v, struct client *c, const char *other, struct findings *f)
{
	const bool is_same_crontab = v->tab.prefix[0] != '\0' || has_same_path(v, other);
	CLEANUP(freep) char *text = NULL, *list = NULL, *host = xstrdup(cron_short_name(other));
	const enum cron_stored stored = cron_peek(c, other, COPY, &text);
	CLEANUP(json_freep) cJSON *json = NULL;

	cron_need_answer(stored);
	host[strlen(host) - HASH_BYTES] = '\0';
	if (stored == CRON_REFUSED) { /* it is another user's, whose list has the names */
		cron_need_answer(cron_peek(c, "@", other, &list));
		json = cJSON_Parse(list);
		find_shared(v, json, host, f);
		return;
	}
	json = cJSON_Parse(text);
	if (!is_same_crontab) {
		find_shared(v, cJSON_GetObjectItemCaseSensitive(json, "jobs"), host, f);
	} else if (json != NULL && ctl_number(json, "version") != v->version) {
		(void)snprintf(f->differs, sizeof f->differs,
			"%.400s differs from the copy on %.64s", v->path, host);
	}
}

bool cron_compare_copies(const struct cron_service *v, struct client *c, const cJSON *names)
{
	struct findings f = {0};
	const cJSON *name;

	cJSON_ArrayForEach(name, names)
	{
		CLEANUP(freep) char *other = other_copy(v, name->valuestring);

		if (other != NULL) {
			compare_with(v, c, other, &f);
		}
	}
	cron_mark(c, v->copy, CRON_MARK_UNREADABLE, v->refusal);
	if (v->tab.prefix[0] == '\0') {
		cron_mark(c, v->copy, CRON_MARK_DIFFERS, f.differs);
		cron_mark(c, v->copy, CRON_MARK_SHARED, f.shared);
	} else if (cron_is_current(v, c)) {
		cron_mark(c, v->copy, CRON_MARK_OUTDATED, "");
	} else {
		cron_mark(c, v->copy, CRON_MARK_OUTDATED,
			f.differs[0] != '\0' ? f.differs
					     : "no running machine has the current version: change "
					       "a job or a variable here");
	}
	return f.differs[0] == '\0';
}

/* The hash that a copy has posted for the job; 0: none that this user can read. */
static double posted_line(struct client *c, const char *copy, const char *job)
{
	CLEANUP(freep) char *text = NULL;
	CLEANUP(json_freep) cJSON *json = NULL;

	cron_need_answer(cron_peek(c, copy, COPY, &text));
	json = cJSON_Parse(text);
	return ctl_number(cJSON_GetObjectItemCaseSensitive(json, "jobs"), job);
}

bool cron_was_shared(const struct cron_service *v, struct client *c, const char *job)
{
	CLEANUP(json_freep) cJSON *names = cron_names(c, "");
	const double own = posted_line(c, cron_short_name(v->copy), job);
	bool was_shared = false;
	const cJSON *name;

	cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
	cJSON_ArrayForEach(name, names)
	{
		CLEANUP(freep) char *other = other_copy(v, name->valuestring);
		const double line =
			other != NULL && !has_same_path(v, other) ? posted_line(c, other, job) : 0;

		if (line != 0 && (own == 0 || line == own)) {
			return false; /* it may be a copy of this crontab, which must stop */
		}
		was_shared |= line != 0;
	}
	return was_shared;
}

/* Is this value the list (enrol.c) of another copy, with the job at the same path or as the same
 * line? */
static bool lists_line(const struct cron_service *v, struct client *c, const char *value,
	const struct cron_job *job)
{
	const char *other = value + 1, *name = cron_short_name(job->is.name);
	CLEANUP(json_freep) cJSON *list = NULL;
	CLEANUP(freep) char *text = NULL;

	if (value[0] != '@' || strlen(other) <= HASH_BYTES ||
		strcmp(other, cron_short_name(v->copy)) == 0) {
		return false;
	}
	if (!has_same_path(v, other)) {
		return posted_line(c, other, name) == hash_of_line(v, job);
	}
	cron_need_answer(cron_peek(c, value, NULL, &text));
	list = cJSON_Parse(text);
	return cJSON_IsString(cJSON_GetObjectItemCaseSensitive(list, name));
}

bool cron_has_unnamed_twin(const struct cron_service *v, struct client *c, const cJSON *names,
	const struct cron_job *job, struct cron_state *ret_twin)
{
	const cJSON *name = names->child;
	CLEANUP(freep) char *text = NULL;

	while (name != NULL && strcmp(name->valuestring, cron_short_name(job->is.name)) != 0) {
		name = name->next;
	}
	if (name == NULL) {
		return false;
	}
	cron_need_answer(cron_peek(c, name->valuestring, NULL, &text));
	cron_record_parse(ret_twin, text);
	if (ret_twin->from == 0 || cron_has_lost(v, ret_twin)) {
		return false;
	}
	cJSON_ArrayForEach(name, names)
	{
		if (lists_line(v, c, name->valuestring, job)) {
			return true;
		}
	}
	return false;
}

bool cron_has_lost(const struct cron_service *v, const struct cron_state *s)
{
	return s->moved || s->left_by == cron_hash(v->path);
}

void cron_withdraw_unnamed(const struct cron_service *v, struct client *c)
{
	static const char *const suffixes[] = {COPY, CRON_MARK_UNREADABLE, CRON_MARK_DIFFERS,
		CRON_MARK_SHARED, CRON_MARK_MOVED, CRON_MARK_FOREIGN, CRON_MARK_RENAMED,
		CRON_MARK_REFUSED};

	for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
		cron_post(c, cron_short_name(v->copy), suffixes[i], NULL);
	}
}
