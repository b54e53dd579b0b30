/*
 * copies.c - the post of this machine's copy, and questions about the posts and lists of others.
 */
#include "ctl/cron/plan/copies.h"

#include <stdio.h>

#include "ctl/cron/hash.h"
#include "ctl/ctl.h"

#define NAME_VARIABLE "CRONTAB_NAME=" /* a line is the same with and without it */
#define HASH_BYTES 9                  /* of "-HASH" */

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

/* The same text is a different line for another user. */
uint32_t cron_hash_of_line(const struct cron_copy *own, const struct cron_job *job)
{
	return hash_of_job(own->tab, job) ^ own->user;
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

char *cron_post_text(const struct cron_copy *own, bool is_running)
{
	CLEANUP(json_freep) cJSON *post = cJSON_CreateObject();
	cJSON *jobs = cJSON_AddObjectToObject(post, "jobs");
	const struct crontab *tab = own->tab;

	(void)cJSON_AddNumberToObject(post, "version", own->version);
	(void)cJSON_AddBoolToObject(post, "running", is_running);
	for (size_t i = 0; i < tab->n_jobs && tab->prefix[0] == '\0'; i++) {
		(void)cJSON_AddNumberToObject(
			jobs, tab->jobs[i].is.name, cron_hash_of_line(own, &tab->jobs[i]));
	}
	return cJSON_PrintUnformatted(post);
}

char *cron_seen_text(int64_t now, bool is_running)
{
	CLEANUP(json_freep) cJSON *seen = cJSON_CreateObject();

	(void)cJSON_AddNumberToObject(seen, "at", (double)now);
	(void)cJSON_AddBoolToObject(seen, "running", is_running);
	return cJSON_PrintUnformatted(seen);
}

/* A copy without a name is found by its list, and one with a name by its post. */
static bool read_other(const struct planner *p, struct cron_other *o)
{
	const char *name = o->entry->string, *own = cron_short_name(p->own->name), *rest;
	const char *suffix = strchrnul(name, '@');
	const bool is_named = o->prefix[0] != '\0';
	size_t len;

	if (is_named ? strcmp(suffix, CRON_COPY) != 0 : name[0] != '@') {
		return false;
	}
	name += !is_named;
	(void)snprintf(o->name, sizeof o->name, "%.*s", (int)strcspn(name, "@"), name);
	rest = cron_short_name(o->name);
	len = strlen(rest);
	if (len <= HASH_BYTES || strcmp(rest, own) == 0) {
		return false;
	}
	(void)snprintf(
		o->host, sizeof o->host, "%.*s", (int)MIN(len - HASH_BYTES, CRON_HOST_MAX), rest);
	o->has_same_path = strcmp(rest + len - HASH_BYTES, own + strlen(own) - HASH_BYTES) == 0;
	o->list = is_named ? NULL : planner_value(p, "@", o->name)->json;
	o->post = planner_value(p, o->name, CRON_COPY);
	o->version = cron_number(cron_item(o->post->json, "version"));
	o->is_running =
		o->post->is_unreadable ||
		(o->post->json != NULL && !cJSON_IsFalse(cron_item(o->post->json, "running")));
	return true;
}

bool cron_next_other(const struct planner *p, struct cron_other *o)
{
	do {
		o->entry = o->entry != NULL
				   ? o->entry->next
				   : cron_first(planner_value(p, o->prefix, CRON_LISTING)->json);
	} while (o->entry != NULL && !read_other(p, o));
	return o->entry != NULL;
}

/* A machine of 0.8.0 does not say when it has stopped. */
static int64_t has_run_until(const struct planner *p, const struct cron_other *o)
{
	const cJSON *seen = o->is_running ? NULL : planner_value(p, o->name, CRON_SEEN)->json;

	return seen != NULL ? cron_number(cron_item(seen, "at")) : p->view->now;
}

int64_t cron_posted_until(const struct planner *p)
{
	int64_t until = 0;

	for (struct cron_other o = {p->own->tab->prefix}; cron_next_other(p, &o);) {
		if (o.version != 0 && o.version == p->version.hash) {
			const int64_t own = has_run_until(p, &o);

			until = MAX(until, own);
		}
	}
	return until;
}

static bool lists(const cJSON *list, const char *job)
{
	return cJSON_IsString(cron_item(list, job));
}

bool cron_lists_version(const struct planner *p, const cJSON *list)
{
	const struct cron_lines jobs = p->version.jobs;
	size_t n = 0;

	CRON_EACH (job, list) {
		if (n == jobs.n || !cJSON_IsString(job) ||
			strcmp(job->string, jobs.at[n++].name) != 0) {
			return false;
		}
	}
	return n == jobs.n;
}

bool cron_is_listed(const struct planner *p, const char *job, bool running)
{
	for (struct cron_other o = {""}; cron_next_other(p, &o);) {
		if ((o.is_running || !running) && lists(o.list, job)) {
			return true;
		}
	}
	return false;
}

/* Another copy of this crontab has one of the versions that this copy has had. */
bool cron_is_shared(const struct planner *p, const char *job)
{
	for (struct cron_other o = {""}; cron_next_other(p, &o);) {
		const bool is_known = !o.is_running || o.version == p->own->version ||
				      cron_version_age(&p->version, o.version) < CRON_VERSIONS_MAX;

		if (lists(o.list, job) &&
			(!o.has_same_path || (!is_known && !cron_lists_version(p, o.list)))) {
			return true;
		}
	}
	return false;
}

/* The hash that a copy has posted for the job; 0: none that this user can read. */
static uint32_t posted_line(const struct cron_value *post, const char *job)
{
	return cron_number(cron_item(cron_item(post->json, "jobs"), job));
}

bool cron_was_shared(const struct planner *p, const char *job)
{
	const uint32_t own =
		posted_line(planner_value(p, cron_short_name(p->own->name), CRON_COPY), job);
	bool was_shared = false;

	for (struct cron_other o = {""}; cron_next_other(p, &o);) {
		const uint32_t line = o.has_same_path ? 0 : posted_line(o.post, job);

		if (line != 0 && (own == 0 || line == own)) {
			return false; /* it may be a copy of this crontab, which must stop */
		}
		was_shared |= line != 0;
	}
	return was_shared;
}

const struct cron_state *cron_unnamed_twin(const struct planner *p, const struct cron_job *job)
{
	const char *name = cron_short_name(job->is.name);
	const struct cron_state *twin = planner_gone_record(p, name);

	if (!cron_is_active(twin) || cron_has_left(twin, cron_hash(p->own->path))) {
		return NULL;
	}
	for (struct cron_other o = {""}; cron_next_other(p, &o);) {
		if (o.has_same_path ? lists(o.list, name)
				    : posted_line(o.post, name) == cron_hash_of_line(p->own, job)) {
			return twin;
		}
	}
	return NULL;
}
