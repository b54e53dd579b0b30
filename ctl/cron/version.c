/*
 * version.c - the owner and the current version of a named crontab.
 *
 * The copy that was edited or added last is current. Its machine writes current@version:
 * {"version", "names", "jobs", "predecessors"}. "names" has the job of each line, in their order:
 * a line whose command is edited keeps its job, and so its record and its lock. "predecessors" says
 * which job each one takes over that the user has renamed (handover.c). "jobs" has the traits of
 * each job's line (pairing.h).
 */
#include <stdio.h>
#include <sys/stat.h>

#include "ctl/cron/hash.h"
#include "ctl/cron/pairing.h"
#include "ctl/cron/service.h"

#define VERSION "@version"
#define PROBE "@owner"

/* --- the owner ------------------------------------------------------------------------- */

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

/* Modes do not keep root out of a directory that another user has made first. Only an own value
 * shows which user the servers take this process for. */
static bool owns(const struct cron_service *v, struct client *c, const char *key)
{
	CLEANUP(json_freep) cJSON *dir = NULL, *probe = NULL;
	char name[sizeof v->copy + sizeof PROBE];
	CLEANUP(answer_fini) struct answer a = {0};
	enum cron_stored stored;
	cJSON *body;

	(void)snprintf(name, sizeof name, "%s" PROBE, v->copy);
	/* With a mode, the write of another user's value is refused. */
	body = body_add(body_add(cron_body(name, NULL), "value", "\n"), "mode", RECORD_PRIVATE);
	stored = cron_ask(c, "/cache/write", body_add(body, "dir_mode", "0755"), &a);
	if (stored != CRON_STORED) {
		if (a.status != 403 || answer_says(&a, "no_rule")) {
			ctl_end(CTL_FAILED);
		}
		return false;
	}
	probe = entry_of(c, cron_body(v->tab.prefix, NULL), cron_short_name(name));
	dir = entry_of(c, cJSON_CreateObject(), key);
	if (dir == NULL || probe == NULL) {
		ctl_end(CTL_FAILED); /* a listing can be late */
	}
	return ctl_number(probe, "uid") == ctl_number(dir, "uid") &&
	       (strtoul(ctl_text(dir, "mode"), NULL, 8) & S_IWOTH) == 0;
}

void cron_need_ownership(const struct cron_service *v, struct client *c)
{
	CLEANUP(json_freep) cJSON *body = cron_body(v->tab.prefix, NULL);
	char text[256];

	if (owns(v, c, ctl_text(body, "key"))) {
		return;
	}
	(void)snprintf(text, sizeof text, "cache/%s belongs to another user, or is open to all",
		ctl_text(body, "key"));
	cron_mark(c, cron_short_name(v->copy), CRON_MARK_FOREIGN, text);
	ctl_fail(CTL_FAILED, "%s: choose another CRONTAB_NAME", text);
}

/* --- the version ----------------------------------------------------------------------- */

struct claim {
	const struct cron_service *service;
	const cJSON *unnamed;
	bool is_edited;
	struct client *client;
};

static cJSON *item_of(const cJSON *object, const char *name)
{
	return cJSON_GetObjectItemCaseSensitive(object, name);
}

static uint32_t hash_up_to(const char *text, const char *ends)
{
	return XXH32(text, strcspn(text, ends), 0);
}

/* The caller frees the lines. A list from before the crontab's name has only names and schedules.
 */
static struct cron_lines old_lines(const cJSON *jobs)
{
	struct cron_lines lines = {xcalloc((size_t)cJSON_GetArraySize(jobs) + 1, sizeof *lines.at)};

	for (const cJSON *job = cJSON_IsObject(jobs) ? jobs->child : NULL; job != NULL;
		job = job->next) {
		struct cron_line *line = &lines.at[lines.n++];
		const char *dash = strrchr(job->string, '-');
		const cJSON *trait = job->child;

		line->name = job->string;
		if (cJSON_IsString(job)) {
			line->traits[CRON_SCHEDULE] = hash_up_to(job->valuestring, "|");
			line->traits[CRON_COMMAND] =
				dash != NULL ? (uint32_t)strtoul(dash + 1, NULL, 16) : 0;
		}
		for (size_t i = 0; i < CRON_TRAITS && trait != NULL; i++, trait = trait->next) {
			line->traits[i] =
				(uint32_t)MIN(MAX(trait->valuedouble, 0.0), (double)UINT32_MAX);
		}
	}
	return lines;
}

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

/* The caller frees the lines. `was_unnamed`: they get the names that they had without a prefix. */
static struct cron_lines own_lines(const struct crontab *tab, bool was_unnamed)
{
	const struct cron_lines lines = {xcalloc(tab->n_jobs + 1, sizeof *lines.at), tab->n_jobs};
	uint32_t variables = 0; /* those in effect after `n` assignments, in any order */
	size_t n = 0;

	for (size_t i = 0; i < lines.n; i++) {
		const struct cron_job *job = &tab->jobs[i];
		uint32_t *traits = lines.at[i].traits;

		if (was_unnamed) {
			lines.at[i].name = cron_short_name(job->is.name);
		} else if (job->is_named) {
			lines.at[i].name = job->is.name;
		}
		traits[CRON_COMMAND] = job->hash;
		traits[CRON_PROGRAM] = hash_up_to(job->command, " \t");
		traits[CRON_SCHEDULE] = cron_hash(job->schedule.text);
		for (; n < job->n_variables; n++) {
			variables ^= cron_hash(tab->variables[n]) ^ overridden_by(tab, n);
		}
		traits[CRON_VARIABLES] = variables;
	}
	return lines;
}

/* Give the line a job in the version `next`. */
static void assign_job(const struct cron_job *job, const struct cron_line *line,
	const cJSON *current, const cJSON *next)
{
	const char *name = job->is.name, *from = line->partner != NULL ? line->partner->name : NULL;
	cJSON *jobs = item_of(next, "jobs"), *traits;
	char numbered[CRON_FULL_NAME_MAX + 16];

	if (from != NULL && (line->name == NULL || strcmp(name, from) == 0)) {
		name = from;
		from = cJSON_GetStringValue(item_of(item_of(current, "predecessors"), name));
	} else {
		for (unsigned n = 2; item_of(jobs, name) != NULL ||
				     item_of(item_of(current, "jobs"), name) != NULL;
			n++) {
			(void)snprintf(numbered, sizeof numbered, "%s-%u", job->is.name, n);
			name = numbered;
		}
	}
	(void)body_add(item_of(next, "names"), job->is.name, name);
	(void)body_add(item_of(next, "predecessors"), name, from);
	traits = cJSON_AddArrayToObject(jobs, name);
	for (size_t i = 0; i < CRON_TRAITS; i++) {
		(void)cJSON_AddItemToArray(traits, cJSON_CreateNumber(line->traits[i]));
	}
}

static enum cron_stored edit_current(const struct cron_service *v, struct client *c,
	char *(*change)(void *arg, const char *text), void *arg)
{
	char name[CORE_NAME_MAX];
	enum cron_stored stored;

	(void)snprintf(name, sizeof name, "%scurrent", v->tab.prefix);
	stored = cron_edit(c, &(struct cron_edit){name, VERSION, change, arg, RECORD_PRIVATE});
	cron_need_answer(stored);
	return stored;
}

/* cron_edit.change */
static char *parse_into(void *json, const char *text)
{
	*(cJSON **)json = cJSON_Parse(text);
	return NULL;
}

struct rename {
	const struct claim *claim;
	const cJSON *version;
	const char *predecessor;
};

/* The version is read after the record, so that this undoes nothing of a later one. */
static bool open_renamed(void *arg, struct cron_state *s)
{
	const struct rename *r = arg;
	CLEANUP(json_freep) cJSON *current = NULL;

	if ((s->from != 0 && !s->moved) || r->predecessor == NULL ||
		edit_current(r->claim->service, r->claim->client, parse_into, (void *)&current) !=
			CRON_STORED ||
		!cJSON_Compare(current, r->version, true)) {
		return false;
	}
	cron_open(s, r->predecessor, cron_now());
	return true;
}

/* The machine of the current version may not have made the records of its renames. Without them,
 * a second rename would lose the way to the job's state. */
static void record_renames(const struct claim *k, const cJSON *current)
{
	const cJSON *pair;

	cJSON_ArrayForEach(pair, item_of(current, "predecessors"))
	{
		struct rename r = {k, current, cJSON_GetStringValue(pair)};
		struct cron_state s;

		if (pair->string != NULL) {
			cron_need_answer(cron_update(k->client,
				&(struct cron_edit){pair->string, .arg = &r}, open_renamed, &s));
		}
	}
}

static bool hold(void *arg, struct cron_state *s)
{
	s->held = s->paused = true;
	return true;
}

/* A guess must neither start a paused command nor pause another in silence. So the user decides for
 * each line that may continue a paused one. */
static void hold_edits(const struct claim *k, const struct cron_line *old, struct cron_lines after,
	const cJSON *names)
{
	struct cron_state s;

	cron_need_answer(cron_update(k->client, &(struct cron_edit){old->name}, NULL, &s));
	if (!(s.moved ? s.was_paused : s.paused)) {
		return;
	}
	for (size_t i = 0; i < after.n; i++) {
		struct cron_edit edit = {ctl_text(names, k->service->tab.jobs[i].is.name)};

		if (cron_may_continue(old, &after.at[i]) &&
			cron_update(k->client, &edit, hold, &s) != CRON_STORED) {
			ctl_end(CTL_FAILED);
		}
	}
}

/* The same if the crontab's name first reaches a machine that has not had the paused line. */
static void hold_twins(const struct claim *k, struct cron_lines after)
{
	CLEANUP(json_freep) cJSON *names = cron_names(k->client, "");
	struct cron_state s;

	cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
	for (size_t i = 0; i < after.n; i++) {
		const struct cron_job *job = &k->service->tab.jobs[i];

		if (after.at[i].partner == NULL &&
			cron_has_unnamed_twin(k->service, k->client, names, job, &s) && s.paused &&
			cron_update(k->client, &(struct cron_edit){job->is.name}, hold, &s) !=
				CRON_STORED) {
			ctl_end(CTL_FAILED);
		}
	}
}

static void assign_jobs(const struct claim *k, const cJSON *current, cJSON *next)
{
	const struct cron_lines before =
		old_lines(current != NULL ? item_of(current, "jobs") : k->unnamed);
	const struct cron_lines after = own_lines(&k->service->tab, current == NULL);
	const cJSON *names = cJSON_AddObjectToObject(next, "names");

	(void)cJSON_AddObjectToObject(next, "jobs");
	(void)cJSON_AddObjectToObject(next, "predecessors");
	cron_pair(before, after);
	for (size_t i = 0; i < after.n; i++) {
		assign_job(&k->service->tab.jobs[i], &after.at[i], current, next);
	}
	for (size_t i = 0; i < before.n; i++) {
		if (!before.at[i].is_certain) {
			hold_edits(k, &before.at[i], after, names);
		}
	}
	if (current == NULL) {
		hold_twins(k, after);
	}
	free(before.at);
	free(after.at);
}

/* cron_edit.change */
static char *with_claim(void *arg, const char *text)
{
	const struct claim *k = arg;
	CLEANUP(json_freep) cJSON *current = cJSON_Parse(text), *next = cJSON_CreateObject();

	if (current != NULL &&
		(!k->is_edited || ctl_number(current, "version") == k->service->version)) {
		return NULL;
	}
	record_renames(k, current);
	(void)cJSON_AddNumberToObject(next, "version", k->service->version);
	assign_jobs(k, current, next);
	return cJSON_PrintUnformatted(next);
}

/* The machine's own version is written last, so that an interrupted claim is repeated. */
bool cron_claim(const struct cron_service *v, struct client *c, const cJSON *unnamed)
{
	struct claim k = {v, unnamed, .client = c};
	CLEANUP(freep) char *last = NULL;
	char own[16];

	(void)snprintf(own, sizeof own, "%u", v->version);
	cron_need_answer(cron_peek(c, v->copy, VERSION, &last));
	k.is_edited = strcmp(own, last) != 0;
	if (edit_current(v, c, with_claim, &k) != CRON_STORED) {
		return false;
	}
	cron_need_answer(cron_edit(
		c, &(struct cron_edit){v->copy, VERSION, cron_with_text, own, RECORD_PRIVATE}));
	return true;
}

/* This changes the crontab of a child, once: if the names change again, another child begins. */
static void use_names(const struct crontab *tab, const cJSON *names)
{
	static bool is_done;
	const cJSON *name = names != NULL ? names->child : NULL;

	for (size_t i = 0; i < tab->n_jobs && name != NULL && cJSON_IsString(name);
		i++, name = name->next) {
		struct cron_settings *is = &tab->jobs[i].is;

		if (is_done && strcmp(is->name, name->valuestring) != 0) {
			ctl_end(CTL_FAILED);
		}
		(void)snprintf(is->name, sizeof is->name, "%s", name->valuestring);
	}
	is_done = true;
}

/* The caller frees it. NULL: this machine's version is not the current one. */
static cJSON *read_if_current(const struct cron_service *v, struct client *c)
{
	CLEANUP(json_freep) cJSON *current = NULL;

	if (edit_current(v, c, parse_into, (void *)&current) == CRON_REFUSED) {
		ctl_end(CTL_FAILED);
	}
	if (ctl_number(current, "version") != v->version) {
		return NULL;
	}
	use_names(&v->tab, item_of(current, "names"));
	return TAKE(current);
}

cJSON *cron_current_names(const struct cron_service *v, struct client *c)
{
	CLEANUP(json_freep) cJSON *current = NULL;

	(void)edit_current(v, c, parse_into, (void *)&current); /* otherwise it stays NULL */
	return cJSON_DetachItemFromObjectCaseSensitive(current, "names");
}

void cron_need_version(const struct cron_service *v, struct client *c)
{
	CLEANUP(json_freep) cJSON *current = NULL;

	if (edit_current(v, c, parse_into, (void *)&current) != CRON_STORED || current == NULL) {
		ctl_end(CTL_FAILED);
	}
}

bool cron_is_current(const struct cron_service *v, struct client *c)
{
	const bool is_named = v->tab.prefix[0] != '\0';
	CLEANUP(json_freep) cJSON *current = is_named ? read_if_current(v, c) : NULL;

	return !is_named || current != NULL;
}

bool cron_find_predecessor(const struct cron_service *v, struct client *c,
	const struct cron_job *job, char ret_name[CRON_FULL_NAME_MAX + 1])
{
	CLEANUP(json_freep) cJSON *current = read_if_current(v, c);

	(void)snprintf(ret_name, CRON_FULL_NAME_MAX + 1, "%s",
		ctl_text(item_of(current, "predecessors"), job->is.name));
	return current != NULL;
}

/* cron_edit.change */
static char *without_predecessors(void *version, const char *text)
{
	CLEANUP(json_freep) cJSON *current = cJSON_Parse(text);

	if (ctl_number(current, "version") != *(const uint32_t *)version ||
		cJSON_GetArraySize(item_of(current, "predecessors")) == 0) {
		return NULL;
	}
	cJSON_DeleteItemFromObjectCaseSensitive(current, "predecessors");
	return cJSON_PrintUnformatted(current);
}

void cron_forget_predecessors(const struct cron_service *v, struct client *c)
{
	uint32_t version = v->version;

	(void)edit_current(v, c, without_predecessors, &version); /* the next round repeats it */
}

/* --- former names ---------------------------------------------------------------------- */

cJSON *cron_former_prefixes(const struct cron_service *v, struct client *c)
{
	CLEANUP(json_freep) cJSON *names = cron_names(c, NULL);
	char own[sizeof v->copy + sizeof VERSION];
	cJSON *prefixes = cJSON_CreateArray(), *each;

	cron_need_answer(names != NULL ? CRON_STORED : CRON_UNANSWERED);
	(void)snprintf(own, sizeof own, "%s" VERSION, v->copy);
	cJSON_ArrayForEach(each, names)
	{
		char *name = each->valuestring;
		const char *rest = cron_short_name(name);

		if (strcmp(name, own) != 0 && strcmp(rest, cron_short_name(own)) == 0) {
			name[rest - name] = '\0';
			(void)cJSON_AddItemToArray(prefixes, cJSON_CreateString(name));
		}
	}
	return prefixes;
}

/* A job that one of these lines still has in that crontab. The caller frees it. NULL: none. */
static char *former_job(struct client *c, const char *prefix, const cJSON *lines)
{
	CLEANUP(json_freep) cJSON *version = NULL;
	CLEANUP(freep) char *text = NULL;
	char name[CRON_FULL_NAME_MAX + 1];
	const cJSON *line;

	(void)snprintf(name, sizeof name, "%scurrent", prefix);
	cron_need_answer(cron_peek(c, name, VERSION, &text));
	version = cJSON_Parse(text);
	cJSON_ArrayForEach(line, lines)
	{
		CLEANUP(freep) char *record = NULL;
		const char *job;

		(void)snprintf(name, sizeof name, "%s%s", prefix, cron_short_name(line->string));
		job = ctl_text(item_of(version, "names"), name);
		if (job[0] != '\0' && cron_peek(c, job, NULL, &record) == CRON_STORED) {
			return xstrdup(job);
		}
	}
	return NULL;
}

void cron_mark_former(
	const struct cron_service *v, struct client *c, const cJSON *prefixes, const cJSON *jobs)
{
	char detail[CRON_FULL_NAME_MAX + 64] = "";
	const cJSON *prefix;

	cJSON_ArrayForEach(prefix, prefixes)
	{
		CLEANUP(freep) char *job = former_job(c, prefix->valuestring, jobs);

		if (job != NULL) {
			(void)snprintf(
				detail, sizeof detail, "one of its lines is also the job %s", job);
		}
	}
	cron_mark(c, v->copy, CRON_MARK_RENAMED, detail);
}
