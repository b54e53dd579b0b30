/*
 * version.c - the owner and the current version of a named crontab.
 *
 * The copy that was edited or added last is current. Its machine writes current@version:
 * {"version", "names", "jobs", "predecessors"}. "names" has the job of each line, in their order:
 * a line whose command is edited keeps its job, and so its record and its lock. "predecessors" says
 * which job each one takes over that the user has renamed (handover.c).
 */
#include <stdio.h>
#include <sys/stat.h>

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

/* cron_edit.change */
static char *with_text(void *wanted, const char *text)
{
	return text != NULL && strcmp(text, wanted) == 0 ? NULL : xstrdup(wanted);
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
	const cJSON *jobs, *unnamed;
	bool is_edited;
	struct client *client;
};

static cJSON *item_of(const cJSON *object, const char *name)
{
	return cJSON_GetObjectItemCaseSensitive(object, name);
}

static bool has_same_schedule(const char *line, const char *other)
{
	return strncmp(line, other, strcspn(other, "|") + 1) == 0;
}

/* A new job continues the first dropped job that has its schedule. */
static void pair_edited_lines(
	const struct claim *k, const cJSON *before, cJSON *dropped, cJSON *pairs)
{
	const cJSON *job;

	cJSON_ArrayForEach(job, k->jobs)
	{
		const char *name = job->string, *line = job->valuestring;
		cJSON *old;

		if (item_of(before, name) != NULL || item_of(pairs, name) != NULL) {
			continue;
		}
		cJSON_ArrayForEach(old, dropped)
		{
			if (cJSON_IsString(old) && has_same_schedule(old->valuestring, line)) {
				(void)body_add(pairs, name, old->string);
				cJSON_Delete(cJSON_DetachItemViaPointer(dropped, old));
				break;
			}
		}
	}
}

static cJSON *predecessors_of(const struct claim *k, const cJSON *current)
{
	const cJSON *before = current != NULL ? item_of(current, "jobs") : k->unnamed, *job;
	CLEANUP(json_freep)
	cJSON *dropped = cJSON_IsObject(before) ? cJSON_Duplicate(before, true) : NULL;
	cJSON *pairs = cJSON_CreateObject();

	cJSON_ArrayForEach(job, k->jobs)
	{
		const char *was = current != NULL ? job->string : cron_short_name(job->string);
		const cJSON *pending = item_of(item_of(current, "predecessors"), was);

		if (item_of(dropped, was) != NULL) {
			(void)body_add(pairs, job->string,
				current != NULL ? cJSON_GetStringValue(pending) : was);
			cJSON_DeleteItemFromObjectCaseSensitive(dropped, was);
		}
	}
	pair_edited_lines(k, before, dropped, pairs);
	return pairs;
}

/* The job of the first dropped line with this schedule that is not `taken`; NULL: none. */
static const char *job_of_dropped(const cJSON *current, const cJSON *taken, const char *line)
{
	const cJSON *old;

	cJSON_ArrayForEach(old, item_of(current, "jobs"))
	{
		if (old->string != NULL && cJSON_IsString(old) &&
			has_same_schedule(old->valuestring, line) &&
			item_of(taken, old->string) == NULL) {
			return old->string;
		}
	}
	return NULL;
}

/* The job of a line that has a name, or is unchanged; "": it has none yet. */
static const char *settled_job(const cJSON *current, const struct cron_job *job)
{
	return job->is_named ? job->is.name : ctl_text(item_of(current, "names"), job->is.name);
}

/* The names of lines that the user has not named are PROGRAM-HASH. */
static bool has_same_program(const char *name, const char *other)
{
	const char *dash = strrchr(name, '-');

	return dash != NULL && strlen(name) == strlen(other) &&
	       strncmp(name, other, (size_t)(dash - name) + 1) == 0;
}

/* Like job_of_dropped(), among the lines with the program of the line `name`. */
static const char *job_of_same_program(
	const cJSON *current, const cJSON *taken, const char *name, const char *line)
{
	const cJSON *old;

	cJSON_ArrayForEach(old, item_of(current, "names"))
	{
		const char *job = cJSON_GetStringValue(old);

		if (job != NULL && old->string != NULL && has_same_program(name, old->string) &&
			item_of(taken, job) == NULL &&
			has_same_schedule(ctl_text(item_of(current, "jobs"), job), line)) {
			return job;
		}
	}
	return NULL;
}

/* Edited lines choose first, so that a line which is inserted above one does not take its job and
 * its log. Returns the job of each such line, which the caller frees. */
static cJSON *take_edited_jobs(const struct claim *k, const cJSON *current, cJSON *taken)
{
	const struct crontab *tab = &k->service->tab;
	cJSON *edited = cJSON_CreateObject();

	for (size_t i = 0; i < tab->n_jobs; i++) {
		const char *own = tab->jobs[i].is.name, *job = NULL;

		if (settled_job(current, &tab->jobs[i])[0] == '\0') {
			job = job_of_same_program(current, taken, own, ctl_text(k->jobs, own));
		}
		if (job != NULL) {
			(void)cJSON_AddTrueToObject(taken, job);
			(void)body_add(edited, own, job);
		}
	}
	return edited;
}

static void assign_jobs(const struct claim *k, const cJSON *current, cJSON *names, cJSON *jobs)
{
	const struct crontab *tab = &k->service->tab;
	CLEANUP(json_freep) cJSON *taken = cJSON_CreateObject(), *edited = NULL;
	char name[CRON_FULL_NAME_MAX + 16];

	for (size_t i = 0; i < tab->n_jobs; i++) {
		(void)cJSON_AddTrueToObject(taken, settled_job(current, &tab->jobs[i]));
	}
	edited = take_edited_jobs(k, current, taken);
	for (size_t i = 0; i < tab->n_jobs; i++) {
		const char *own = tab->jobs[i].is.name, *line = ctl_text(k->jobs, own);
		const char *job = settled_job(current, &tab->jobs[i]);

		if (job[0] == '\0') {
			job = ctl_text(edited, own);
		}
		if (job[0] == '\0' || item_of(jobs, job) != NULL) {
			job = job_of_dropped(current, taken, line);
			job = job != NULL ? job : own;
			for (unsigned n = 2; item_of(taken, job) != NULL; n++) {
				(void)snprintf(name, sizeof name, "%s-%u", own, n);
				job = name;
			}
			(void)cJSON_AddTrueToObject(taken, job);
		}
		(void)body_add(names, own, job);
		(void)body_add(jobs, job, line);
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

/* Lines are compared without their prefix, which those from before the crontab's name lack. */
static bool has_line(const struct claim *k, const cJSON *lines, const char *line)
{
	char name[CRON_FULL_NAME_MAX + 1];

	(void)snprintf(name, sizeof name, "%s%s", lines == k->unnamed ? "" : k->service->tab.prefix,
		cron_short_name(line));
	return item_of(lines, name) != NULL;
}

static void hold_new_lines(
	const struct claim *k, const cJSON *before, const cJSON *names, const char *schedule)
{
	const cJSON *line;
	struct cron_state s;

	cJSON_ArrayForEach(line, k->jobs)
	{
		if (has_same_schedule(schedule, line->valuestring) &&
			!has_line(k, before, line->string) &&
			cron_update(k->client, &(struct cron_edit){ctl_text(names, line->string)},
				hold, &s) != CRON_STORED) {
			ctl_end(CTL_FAILED);
		}
	}
}

/* The pairing of lines is a guess, which must neither start a paused command nor pause another in
 * silence. So the user decides for each new line that has the schedule of a dropped, paused one. */
static void hold_edits_of_paused(const struct claim *k, const cJSON *current, const cJSON *names)
{
	const cJSON *before = current != NULL ? item_of(current, "names") : k->unnamed, *line;
	const cJSON *schedules = current != NULL ? item_of(current, "jobs") : k->unnamed;

	cJSON_ArrayForEach(line, before)
	{
		const char *job = current != NULL ? cJSON_GetStringValue(line) : line->string;
		struct cron_state s;

		if (job == NULL || line->string == NULL || has_line(k, k->jobs, line->string)) {
			continue;
		}
		cron_need_answer(cron_update(k->client, &(struct cron_edit){job}, NULL, &s));
		if (s.moved ? s.was_paused : s.paused) {
			hold_new_lines(k, before, names, ctl_text(schedules, job));
		}
	}
}

/* cron_edit.change */
static char *with_claim(void *arg, const char *text)
{
	const struct claim *k = arg;
	CLEANUP(json_freep) cJSON *current = cJSON_Parse(text), *next = cJSON_CreateObject();
	cJSON *jobs = cJSON_AddObjectToObject(next, "jobs");

	if (current != NULL &&
		(!k->is_edited || ctl_number(current, "version") == k->service->version)) {
		return NULL;
	}
	record_renames(k, current);
	(void)cJSON_AddNumberToObject(next, "version", k->service->version);
	assign_jobs(k, current, cJSON_AddObjectToObject(next, "names"), jobs);
	(void)cJSON_AddItemToObject(next, "predecessors",
		predecessors_of(&(struct claim){k->service, jobs, k->unnamed}, current));
	hold_edits_of_paused(k, current, item_of(next, "names"));
	return cJSON_PrintUnformatted(next);
}

/* The machine's own version is written last, so that an interrupted claim is repeated. */
void cron_claim(
	const struct cron_service *v, struct client *c, const cJSON *jobs, const cJSON *unnamed)
{
	struct claim k = {v, jobs, unnamed, .client = c};
	CLEANUP(freep) char *last = NULL;
	char own[16];

	(void)snprintf(own, sizeof own, "%u", v->version);
	cron_need_answer(cron_peek(c, v->copy, VERSION, &last));
	k.is_edited = strcmp(own, last) != 0;
	if (edit_current(v, c, with_claim, &k) != CRON_STORED) {
		ctl_end(CTL_FAILED);
	}
	cron_need_answer(cron_edit(
		c, &(struct cron_edit){v->copy, VERSION, with_text, own, RECORD_PRIVATE}));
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
