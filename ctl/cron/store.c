/*
 * store.c - see store.h.
 */
#include "ctl/cron/store.h"

#include <stdio.h>

#include "ctl/cron/record.h"
#include "ctl/ctl.h"
#include "ctl/http/pages.h"
#include "ctl/table.h"

cJSON *cron_body(const char *name, const char *suffix)
{
	char key[sizeof CORE_CRON_DIR + 2 * (size_t)CORE_NAME_MAX];
	const char *rest = cron_short_name(name);
	const bool is_named = rest != name;

	(void)snprintf(key, sizeof key, "%s%.*s%s%s%s", is_named ? CRON_NAMED_DIR : CORE_CRON_DIR,
		is_named ? (int)(rest - name) - 1 : 0, name, rest[0] != '\0' ? "/" : "", rest,
		suffix != NULL ? suffix : "");
	return body_with("key", key);
}

/* `body` NULL: a refusal gets no message. */
static enum cron_stored stored_of(const cJSON *body, const struct answer *a)
{
	CLEANUP(freep) char *key = NULL;

	if (a->status == 200 || a->status == 404) {
		return a->status == 200 ? CRON_STORED : CRON_MISSING;
	}
	if (a->result != CALL_ANSWERED || answer_says(a, "stale")) {
		return CRON_UNANSWERED;
	}
	if (answer_says(a, "write_lost")) {
		return CRON_WRITE_LOST;
	}
	if (body == NULL) {
		return CRON_REFUSED;
	}
	key = table_name(ctl_text(body, "key"));
	(void)fprintf(stderr, "coordctl: cache/%s: %s%s\n", key, answer_message(a),
		a->status == 403 && !answer_says(a, "no_rule")
			? ". A job belongs to the user whose crontab had it first, and --url and "
			  "the "
			  "socket are two users"
			: "");
	return CRON_REFUSED;
}

enum cron_stored cron_ask(
	struct client *c, const char *path, cJSON *body, struct answer *ret_answer)
{
	enum cron_stored stored;

	*ret_answer = CALL(c, path, cJSON_Duplicate(body, true), .is_idempotent = true,
		.deadline_ms = call_in(RECORD_ASK_MAX_MS), .persist_until_ms = CALL_NEVER);
	if (ret_answer->result != CALL_ANSWERED) {
		client_pause(c, ret_answer);
	}
	stored = stored_of(body, ret_answer);
	cJSON_Delete(body);
	return stored;
}

enum cron_stored cron_peek(struct client *c, const char *name, const char *suffix, char **ret_text)
{
	CLEANUP(answer_fini)
	struct answer a = CALL(c, "/cache/read", cron_body(name, suffix),
		.deadline_ms = call_in(RECORD_ASK_MAX_MS), .persist_until_ms = CALL_NEVER);

	*ret_text = xstrdup(ctl_text(a.json, "value"));
	if (a.status == 200 || a.status == 404) {
		return a.status == 200 ? CRON_STORED : CRON_MISSING;
	}
	return a.result == CALL_ANSWERED ? CRON_REFUSED : CRON_UNANSWERED;
}

cJSON *cron_entries(struct client *c, cJSON *body)
{
	cJSON *entries = cJSON_CreateArray();
	CLEANUP(pages_fini)
	struct pages p = {c, {.body = body,
				     .deadline_ms = call_in(RECORD_ASK_MAX_MS),
				     .persist_until_ms = CALL_NEVER}};

	while (pages_next(&p)) {
		const cJSON *entry;

		if (p.page.result != CALL_ANSWERED || p.page.status == 401 ||
			p.page.status >= 500) {
			cJSON_Delete(entries);
			return NULL;
		}
		if (ctl_is(p.page.json, "reset")) {
			cJSON_Delete(entries);
			entries = cJSON_CreateArray();
		}
		cJSON_ArrayForEach(entry, cJSON_GetObjectItemCaseSensitive(p.page.json, "entries"))
		{
			(void)cJSON_AddItemToArray(entries, cJSON_Duplicate(entry, true));
		}
	}
	return entries;
}

static bool add_names(struct client *c, const char *prefix, bool readable, cJSON *names)
{
	CLEANUP(json_freep) cJSON *entries = NULL;
	cJSON *body = cron_body(prefix, NULL);
	const cJSON *entry;

	if (readable) {
		(void)cJSON_AddTrueToObject(body, "details");
	}
	entries = cron_entries(c, body);
	cJSON_ArrayForEach(entry, entries)
	{
		CLEANUP(freep) char *name = NULL;

		if (!readable || cron_item(entry, "mode") != NULL) {
			NEED_MEMORY(asprintf(&name, "%s%s", prefix, ctl_text(entry, "name")) >= 0);
			(void)cJSON_AddNullToObject(names, name);
		}
	}
	return entries != NULL;
}

cJSON *cron_names(struct client *c, const char *prefix, bool readable)
{
	CLEANUP(json_freep) cJSON *names = cJSON_CreateObject();

	return add_names(c, prefix, readable, names) ? TAKE(names) : NULL;
}

/* A cluster without a named crontab may have nodes that are older than 0.6.0. */
cJSON *cron_all_names(struct client *c)
{
	CLEANUP(json_freep) cJSON *dirs = cron_entries(c, cJSON_CreateObject());
	CLEANUP(json_freep) cJSON *prefixes = cJSON_CreateObject(), *names = cJSON_CreateObject();
	const size_t len = strlen(CRON_NAMED_DIR);
	char prefix[CRONTAB_NAME_MAX + 2];
	const cJSON *dir;
	bool is_whole;

	cJSON_ArrayForEach(dir, dirs)
	{
		const char *name = ctl_text(dir, "name");

		if (strncmp(name, CRON_NAMED_DIR, len) == 0 &&
			crontab_name_is_valid(name + len, strlen(name + len))) {
			memcpy(stpcpy(prefix, name + len), "/", 2);
			(void)cJSON_AddNullToObject(prefixes, prefix);
		}
	}
	is_whole = dirs != NULL && add_names(c, "", prefixes->child != NULL, names);
	CRON_EACH (each, prefixes) {
		is_whole = is_whole && add_names(c, each->string, true, names);
	}
	return is_whole ? TAKE(names) : NULL;
}

/* --- changes --------------------------------------------------------------------------- */

/* The crontabs without a name, of all users, share their directory. */
static const char *dir_mode_of(const char *name)
{
	return cron_short_name(name) == name ? "1777" : "0755";
}

void cron_post_for(
	struct client *c, const char *name, const char *suffix, const char *text, int64_t ttl_s)
{
	cJSON *body = cron_body(name, suffix);
	struct answer a;

	if (text != NULL) {
		(void)body_add(body_add(body, "value", text), "mode", RECORD_PRIVATE);
		(void)body_add(body, "dir_mode", dir_mode_of(name));
		(void)cJSON_AddNumberToObject(body, "ttl", (double)ttl_s);
	}
	a = CALL(c, text != NULL ? "/cache/write" : "/cache/remove", body, .is_idempotent = true,
		.deadline_ms = call_in(RECORD_ASK_MAX_MS), .persist_until_ms = CALL_NEVER);
	answer_fini(&a);
}

void cron_post(struct client *c, const char *name, const char *suffix, const char *text)
{
	cron_post_for(c, name, suffix, text, CRON_POST_TTL_S);
}

/* It has the form of a record, so that nodes summarise it. */
void cron_mark(struct client *c, const char *name, const char *suffix, const char *detail)
{
	static const char summary[] =
		"{\"period\":0,\"token\":\"\",\"result\":\"done\",\"differs\":\"\"}";
	CLEANUP(freep) char *text = NULL;

	if (detail[0] != '\0') {
		NEED_MEMORY(asprintf(&text, "%.*s\n%s\n", (int)strcspn(detail, "\n"), detail,
				    summary) >= 0);
	}
	cron_post(c, name, suffix, text);
}

static enum cron_stored try_edit(struct client *c, struct cron_edit *e, uint64_t until_ms)
{
	cJSON *body = cron_body(e->name, e->suffix);
	struct record_edit edit = {.call = {.body = cJSON_Duplicate(body, true),
					   .deadline_ms = until_ms,
					   .persist_until_ms = CALL_NEVER},
		.change = e->change,
		.arg = e->arg,
		.mode = e->mode,
		.dir_mode = dir_mode_of(e->name),
		.after = e->after};
	CLEANUP(answer_fini) struct answer a = {0};
	const enum cron_stored stored = record_edit(c, &edit, &a)
						? stored_of(e->is_quiet ? NULL : body, &a)
						: CRON_UNANSWERED;

	cJSON_Delete(body);
	if (a.result != CALL_ANSWERED) {
		client_pause(c, &a);
	}
	e->is_foreign = a.status == 403 && !answer_says(&a, "no_rule");
	(void)snprintf(e->version, sizeof e->version, "%s", ctl_text(a.json, "version"));
	return stored;
}

enum cron_stored cron_edit(struct client *c, struct cron_edit *e)
{
	const uint64_t until_ms =
		ctl_now_ms() + (e->limit_ms != 0 ? e->limit_ms : RECORD_ASK_MAX_MS);
	enum cron_stored stored;

	while ((stored = try_edit(c, e, until_ms)) == CRON_UNANSWERED && ctl_now_ms() < until_ms) {
	}
	return stored;
}

struct update {
	bool (*change)(void *arg, struct cron_state *s);
	void *arg;
	struct cron_state *state;
};

/* cron_edit.change */
static char *change_record(void *arg, const char *text)
{
	const struct update *u = arg;

	cron_record_parse(u->state, text != NULL ? text : "");
	return u->change != NULL && u->change(u->arg, u->state) ? cron_record_text(u->state) : NULL;
}

enum cron_stored cron_update(struct client *c, struct cron_edit *e,
	bool (*change)(void *arg, struct cron_state *s), struct cron_state *ret_state)
{
	struct update u = {change, e->arg, ret_state};
	struct cron_edit own = *e;
	enum cron_stored stored;

	*ret_state = (struct cron_state){0};
	own.change = change_record;
	own.arg = &u;
	stored = cron_edit(c, &own);
	e->is_foreign = own.is_foreign;
	memcpy(e->version, own.version, sizeof e->version);
	return stored;
}

enum cron_stored cron_remove_if(
	struct client *c, const char *name, const char *text, bool *ret_is_stale)
{
	CLEANUP(answer_fini) struct answer read = {0}, removal = {0};
	enum cron_stored stored = cron_ask(c, "/cache/read", cron_body(name, NULL), &read);

	*ret_is_stale = stored == CRON_STORED && strcmp(ctl_text(read.json, "value"), text) != 0;
	if (stored != CRON_STORED || *ret_is_stale) {
		return stored;
	}
	stored = cron_ask(c, "/cache/remove",
		body_add(cron_body(name, NULL), "version", ctl_text(read.json, "version")),
		&removal);
	*ret_is_stale = answer_says(&removal, "stale");
	return *ret_is_stale ? CRON_STORED : stored;
}

enum cron_stored cron_remove(struct client *c, const char *name)
{
	static const char *const suffixes[] = {CRON_JOB_SUFFIXES};
	enum cron_stored stored = CRON_STORED;

	for (size_t i = 0; i < ARRAY_SIZE(suffixes) && stored <= CRON_MISSING; i++) {
		CLEANUP(answer_fini) struct answer a = {0};

		stored = cron_ask(c, "/cache/remove", cron_body(name, suffixes[i]), &a);
	}
	return stored;
}

/* cron_edit.change */
static char *with_name(void *name, const char *text)
{
	return xstrdup(name);
}

enum cron_stored cron_announce(struct client *c, const char *name)
{
	CLEANUP(freep) char *text = xstrdup(name);
	const int len = (int)(cron_short_name(name) - name);
	char changes[CORE_NAME_MAX];

	(void)snprintf(changes, sizeof changes, "%.*s" CRON_CHANGES, len, name);
	return cron_edit(c, &(struct cron_edit){.name = changes,
				    .change = with_name,
				    .arg = text,
				    .mode = len == 0 ? "0666" : NULL});
}
