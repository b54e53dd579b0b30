/*
 * version.c - reads a stored version of a crontab, and makes the next one.
 */
#include "ctl/cron/plan/version.h"

#include <stdio.h>

#include "ctl/cron/hash.h"
#include "ctl/ctl.h"
#include "ctl/http/client.h"

static cJSON *traits_json(const struct cron_line *line)
{
	cJSON *traits = cJSON_CreateArray();

	for (size_t i = 0; i < CRON_TRAITS && cron_has_traits(line); i++) {
		(void)cJSON_AddItemToArray(traits, cJSON_CreateNumber(line->traits[i]));
	}
	return traits;
}

/* --- reading --------------------------------------------------------------------------- */

/* A list has only schedules, and names such as PROGRAM-HASH. */
static cJSON *version_of_list(const cJSON *list)
{
	cJSON *version = cJSON_CreateObject(), *jobs = cJSON_AddObjectToObject(version, "jobs");

	CRON_EACH (job, list) {
		const char *dash = strrchr(job->string, '-');
		const char *times = cJSON_IsString(job) ? job->valuestring : "";
		struct cron_line line = {0};

		line.traits[CRON_SCHEDULE] = XXH32(times, strcspn(times, "|"), 0);
		if (dash != NULL) {
			line.traits[CRON_COMMAND] = (uint32_t)strtoul(dash + 1, NULL, 16);
			line.traits[CRON_PROGRAM] =
				XXH32(job->string, (size_t)(dash - job->string), 0);
		}
		if (cron_name_is_valid(job->string)) {
			(void)cJSON_AddItemToObject(jobs, job->string, traits_json(&line));
		}
	}
	return version;
}

static struct cron_lines read_lines(const cJSON *jobs)
{
	struct cron_lines lines = {xcalloc((size_t)cJSON_GetArraySize(jobs) + 1, sizeof *lines.at)};

	CRON_EACH (job, jobs) {
		const cJSON *traits = cJSON_IsArray(job) ? job : cron_item(job, "traits");
		struct cron_line *line = &lines.at[lines.n++];

		line->name = job->string;
		for (int i = 0; i < CRON_TRAITS; i++) {
			line->traits[i] = cron_number(cJSON_GetArrayItem(traits, i));
		}
		line->gone_at = cron_number(cron_item(job, "at"));
		line->left = cron_number(cron_item(job, "left"));
		line->followed = cron_number(cron_item(job, "followed"));
	}
	return lines;
}

void cron_version_init(struct cron_version *ret_version, const cJSON *stored, const cJSON *list)
{
	cJSON *json = NULL;

	if (cJSON_IsObject(stored)) {
		json = cJSON_Duplicate(stored, true);
	} else if (list != NULL) {
		json = version_of_list(list);
	}
	*ret_version = (struct cron_version){.json = json,
		.hash = cron_number(cron_item(json, "version")),
		.serial = cron_number(cron_item(json, "serial")),
		.at = cron_number(cron_item(json, "at")),
		.since = cron_number(cron_item(json, "since")),
		.jobs = read_lines(cron_item(json, "jobs")),
		.gone = read_lines(cron_item(json, "gone"))};
}

void cron_version_fini(struct cron_version *v)
{
	cJSON_Delete(v->json);
	free(v->jobs.at);
	free(v->gone.at);
}

bool cron_version_has(const struct cron_version *v, const char *job)
{
	return cron_item(cron_item(v->json, "jobs"), job) != NULL;
}

int cron_version_age(const struct cron_version *v, uint32_t hash)
{
	const cJSON *hashes = cron_item(v->json, "versions");
	int age = hash != 0 ? 0 : CRON_VERSIONS_MAX;

	while (age < CRON_VERSIONS_MAX && cron_number(cJSON_GetArrayItem(hashes, age)) != hash) {
		age++;
	}
	return age;
}

bool cron_version_is_origin(const cJSON *stored, const char *job)
{
	CRON_EACH (origin, cron_item(stored, "origins")) {
		if (cJSON_IsString(origin) && strcmp(origin->valuestring, job) == 0) {
			return true;
		}
	}
	return false;
}

const char *cron_version_job(const cJSON *stored, uint32_t hash, size_t line)
{
	const char *job =
		cJSON_GetStringValue(cJSON_GetArrayItem(cron_item(stored, "names"), (int)line));

	if (cron_number(cron_item(stored, "version")) != hash || job == NULL ||
		cron_item(cron_item(stored, "origins"), job) != NULL ||
		cron_version_is_origin(stored, job)) {
		return NULL;
	}
	return job;
}

/* --- the lines of a crontab ------------------------------------------------------------ */

/* The hash of the assignment that the one at `n` overrides; 0: none. */
static uint32_t overridden_by(const struct crontab *tab, size_t n)
{
	const size_t len = strcspn(tab->variables[n], "=") + 1;

	for (size_t i = n; i-- > 0;) {
		if (strncmp(tab->variables[i], tab->variables[n], len) == 0) {
			return cron_hash(tab->variables[i]);
		}
	}
	return 0;
}

static uint32_t hash_of_word(const char *text)
{
	return XXH32(text, strcspn(text, " \t"), 0);
}

struct cron_lines cron_lines_of(const struct crontab *tab)
{
	const struct cron_lines lines = {xcalloc(tab->n_jobs + 1, sizeof *lines.at), tab->n_jobs};
	uint32_t variables = 0; /* those in effect after `n` assignments, in any order */
	size_t n = 0;

	for (size_t i = 0; i < lines.n; i++) {
		const struct cron_job *job = &tab->jobs[i];
		const char *slash = memrchr(job->command, '/', strcspn(job->command, " \t"));
		uint32_t *traits = lines.at[i].traits;

		for (; n < job->n_variables; n++) {
			variables ^= cron_hash(tab->variables[n]) ^ overridden_by(tab, n);
		}
		lines.at[i].name = job->is_named ? job->is.name : NULL;
		lines.at[i].is_named = job->is_named;
		traits[CRON_COMMAND] = job->hash;
		traits[CRON_FIRST_WORD] = hash_of_word(job->command);
		traits[CRON_SCHEDULE] = cron_hash(job->schedule.text);
		traits[CRON_VARIABLES] = variables;
		traits[CRON_PROGRAM] = hash_of_word(slash != NULL ? slash + 1 : job->command);
	}
	return lines;
}

/* --- the next version ------------------------------------------------------------------ */

static void add_hashes(cJSON *next, const struct cron_version *v, const struct cron_claim *claim)
{
	cJSON *hashes = cJSON_AddArrayToObject(next, "versions");
	const cJSON *old = claim->gets_name ? NULL : cron_item(v->json, "versions");

	if (claim->is_edit) {
		(void)cJSON_AddItemToArray(hashes, cJSON_CreateNumber(claim->hash));
	}
	for (int i = 0; cJSON_GetArraySize(hashes) < CRON_VERSIONS_MAX && i < CRON_VERSIONS_MAX;
		i++) {
		uint32_t hash = cron_number(cJSON_GetArrayItem(old, i));

		if (i == 0 && old == NULL && !claim->gets_name) {
			hash = v->hash;
		}
		if (hash != 0 && (hash != claim->hash || !claim->is_edit)) {
			(void)cJSON_AddItemToArray(hashes, cJSON_CreateNumber(hash));
		}
	}
}

static bool is_taken(const cJSON *next, const struct cron_version *v, const char *name)
{
	return cron_item(cron_item(next, "jobs"), name) != NULL || cron_version_has(v, name) ||
	       cron_item(cron_item(v->json, "gone"), name) != NULL;
}

/* A line without a name of its own keeps that of the job which it continues, unless that is from
 * before the crontab's name. */
static void add_job(cJSON *next, const struct cron_version *v, const struct cron_job *job,
	const struct cron_line *line)
{
	const char *own = job->is.name;
	const struct cron_line *old = line->partner;
	const bool keeps = line->name == NULL && old != NULL && strchr(old->name, '/') != NULL;
	const char *name = keeps ? old->name : own;
	char numbered[CRON_KEY_BYTES];

	for (unsigned n = 2; line->name == NULL && !keeps && is_taken(next, v, name); n++) {
		(void)snprintf(numbered, sizeof numbered, "%s-%u", own, n);
		name = numbered;
	}
	(void)cJSON_AddStringToObject(cron_item(next, "names"), own, name);
	(void)cJSON_AddItemToObject(cron_item(next, "jobs"), name, traits_json(line));
	if (old != NULL && strcmp(old->name, name) != 0) {
		(void)cJSON_AddStringToObject(cron_item(next, "predecessors"), name, old->name);
	}
	if (old == NULL || old->left != 0) {
		(void)cJSON_AddBoolToObject(cron_item(next, "added"), name, old == NULL);
	}
}

static const char *job_of(const cJSON *next, struct cron_lines after, const struct cron_line *line)
{
	return cJSON_GetArrayItem(cron_item(next, "jobs"), (int)(line - after.at))->string;
}

static void add_origins(cJSON *next, struct cron_lines after)
{
	for (const struct cron_line *line = after.at; line < after.at + after.n; line++) {
		const struct cron_line *old = line->origin;

		if (old != NULL) {
			(void)cJSON_AddStringToObject(cron_item(next, "origins"),
				job_of(next, after, line),
				old->partner != NULL ? job_of(next, after, old->partner)
						     : old->name);
		}
	}
}

void cron_version_add_gone(cJSON *version, const struct cron_line *line)
{
	cJSON *all = cron_item(version, "gone"), *gone;

	all = all != NULL ? all : cJSON_AddObjectToObject(version, "gone");
	gone = cJSON_AddObjectToObject(all, line->name);
	(void)cJSON_AddItemToObject(gone, "traits", traits_json(line));
	(void)cJSON_AddNumberToObject(gone, "at", (double)line->gone_at);
	(void)cJSON_AddNumberToObject(gone, "left", line->left);
	(void)cJSON_AddNumberToObject(gone, "followed", line->followed);
}

/* A line that returns follows only those that go in the same edit, as in a rollback. */
static bool is_followed(const struct cron_line *old, struct cron_lines after)
{
	for (const struct cron_line *line = after.at; line < after.at + after.n; line++) {
		const bool has_come =
			line->partner == NULL || (line->partner->left != 0 && old->left == 0);

		if (line->origin == old || (has_come && cron_are_similar(old, line))) {
			return true;
		}
	}
	return false;
}

static void add_gone(cJSON *next, struct cron_lines before, struct cron_lines after)
{
	const uint32_t serial = cron_number(cron_item(next, "serial"));

	for (size_t i = 0; i < before.n; i++) {
		struct cron_line line = before.at[i];

		if (cron_item(cron_item(next, "jobs"), line.name) != NULL) {
			continue;
		}
		if (line.partner != NULL) {
			line = (struct cron_line){line.name};
		} else if (line.followed == 0 && is_followed(&before.at[i], after)) {
			line.followed = serial;
		}
		if (line.left == 0) {
			line.left = serial;
			line.gone_at = cron_number(cron_item(next, "at"));
		}
		cron_version_add_gone(next, &line);
	}
}

static uint32_t hash_of_name(const struct crontab *tab)
{
	char variable[sizeof "CRONTAB_NAME=" + sizeof tab->prefix];

	return XXH32(variable, (size_t)sprintf(variable, "CRONTAB_NAME=%s", tab->prefix) - 1, 0);
}

cJSON *cron_version_next(const struct cron_version *v, const struct cron_claim *claim)
{
	static const char *const objects[] = {"names", "jobs", "predecessors", "added", "origins"};
	const struct crontab *tab = claim->tab;
	const struct cron_lines after = cron_lines_of(tab);
	cJSON *next = cJSON_CreateObject();

	(void)cJSON_AddNumberToObject(next, "version", claim->hash);
	(void)cJSON_AddNumberToObject(next, "serial", v->serial + 1);
	(void)cJSON_AddNumberToObject(next, "at", (double)claim->now);
	if (claim->is_edit && claim->since != 0) {
		(void)cJSON_AddNumberToObject(next, "since", (double)claim->since);
	}
	(void)body_add(next, "rollback", cJSON_GetStringValue(cron_item(v->json, "rollback")));
	add_hashes(next, v, claim);
	for (size_t i = 0; i < ARRAY_SIZE(objects); i++) {
		(void)cJSON_AddObjectToObject(next, objects[i]);
	}
	/* Copies without a name share no version, so the line alone must give the job's name. */
	for (size_t i = 0; i < after.n && (claim->gets_name || tab->prefix[0] == '\0'); i++) {
		after.at[i].name = cron_short_name(tab->jobs[i].is.name);
	}
	/* The name of the crontab is no edit of a line's variables. */
	for (size_t i = 0; i < v->jobs.n && claim->gets_name; i++) {
		v->jobs.at[i].traits[CRON_VARIABLES] ^= hash_of_name(tab);
	}
	cron_pair(v->jobs, v->gone, after);
	for (size_t i = 0; i < after.n; i++) {
		add_job(next, v, &tab->jobs[i], &after.at[i]);
	}
	add_origins(next, after);
	add_gone(next, v->gone, after);
	add_gone(next, v->jobs, after);
	free(after.at);
	return next;
}

/* --- rollbacks ------------------------------------------------------------------------- */

#define STARTS "\nJobs that start: "

/* Takes `text`. */
static void set_rollback(cJSON *version, char *text)
{
	cJSON_DeleteItemFromObjectCaseSensitive(version, "rollback");
	(void)body_add(version, "rollback", text);
	free(text);
}

/* The jobs that go on with another name, command, schedule or variables. */
static struct cron_name_list changed_jobs(const cJSON *next, const struct cron_version *v)
{
	struct cron_name_list list = {""};
	char text[2 * CRON_KEY_BYTES];

	CRON_EACH (job, cron_item(next, "jobs")) {
		const char *former = ctl_text(cron_item(next, "predecessors"), job->string);
		const cJSON *traits = cron_item(cron_item(v->json, "jobs"), job->string);

		if (cron_version_has(v, former)) {
			(void)snprintf(text, sizeof text, "%s (now %s)", former, job->string);
			cron_list_name(&list, text);
		} else if (traits != NULL && !cJSON_Compare(traits, job, true)) {
			cron_list_name(&list, job->string);
		}
	}
	return list;
}

/* A job that stops notifies, since any machine does that for it, and the older version may have no
 * CRON_NOTIFY. */
void cron_version_note_rollback(
	cJSON *next, const struct cron_version *v, const struct crontab *tab, const char *host)
{
	const struct cron_job *job = crontab_notifying_job(tab);
	const char *notifier =
		job != NULL ? ctl_text(cron_item(next, "names"), job->is.name) : NULL;
	const struct cron_name_list change = changed_jobs(next, v);
	struct cron_name_list stop = {"none"}, start = {"none"};
	const char *changes = change.len > 0 ? ".\nJobs that change: " : "";
	char *text = NULL;

	for (size_t i = 0; i < v->jobs.n; i++) {
		if (v->jobs.at[i].partner == NULL) {
			notifier = stop.len == 0 ? v->jobs.at[i].name : notifier;
			cron_list_name(&stop, v->jobs.at[i].name);
		}
	}
	CRON_EACH (added, cron_item(next, "added")) {
		cron_list_name(&start, added->string);
	}
	if (change.len + stop.len + start.len == 0) {
		changes = ".\nOnly settings such as '# grace:' change, or the order of lines";
	}
	NEED_MEMORY(asprintf(&text, "the copy on %s%s%s.\nJobs that stop: %s." STARTS "%s", host,
			    changes, change.text, stop.text, start.text) >= 0);
	set_rollback(next, text);
	(void)body_add(next, "reverted", notifier);
}

void cron_version_note_starts(
	cJSON *version, const struct cron_name_list *start, const struct cron_name_list *paused)
{
	const char *note = ctl_text(version, "rollback"), *end = strstr(note, STARTS);
	char *text = NULL;

	if (end != NULL) {
		NEED_MEMORY(asprintf(&text, "%.*s" STARTS "%s.\nJobs that come back paused: %s",
				    (int)(end - note), note, start->text, paused->text) >= 0);
		set_rollback(version, text);
	}
}
