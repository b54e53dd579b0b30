/*
 * history.c - coordctl history: lists histories and their changes; sets, ends and erases one.
 */
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>

#include "include/coordfs/history/moment.h"
#include "ctl/ctl.h"
#include "ctl/history/past.h"
#include "ctl/history/restore.h"
#include "ctl/history/room.h"
#include "ctl/http/client.h"
#include "ctl/table.h"

/* Send a request about the key. Ends the process unless the status is 200. */
static struct answer ask(struct client *c, const char *path, cJSON *body, const char *key)
{
	struct answer a = CALL(c, path, body_add(body, "key", key));

	client_need_status(c, &a);
	if (a.status != 200) {
		CLEANUP(freep) char *shown = table_text(key != NULL ? key : "history", true);

		ctl_fail(answer_says(&a, "no_history") || answer_says(&a, "not_found") ? CTL_NO
										       : CTL_FAILED,
			"%s: %s", shown, answer_message(&a));
	}
	return a;
}

/* --- tables ---------------------------------------------------------------------------- */

/* A moment of an answer, in the user's zone. */
static struct moment_text local(const cJSON *of, const char *field)
{
	return past_local(past_time_of(of, field));
}

static struct quantity_text number(const cJSON *of, const char *field, enum quantity_type type)
{
	const double scale = type == QUANTITY_DURATION ? 1000 : 1;

	return quantity_print(type, (uint64_t)(ctl_number(of, field) * scale + 0.5));
}

static void add_key(struct table *t, const cJSON *row, bool is_directory)
{
	const size_t size = strlen(ctl_text(row, "key")) + sizeof "/";
	CLEANUP(freep) char *key = xmalloc(size);

	(void)snprintf(key, size, "%s%s", ctl_text(row, "key"), is_directory ? "/" : "");
	if (ctl_is(row, "not_utf8")) {
		table_restore_bytes(key);
	}
	table_add_text(t, key);
}

/* The name that this machine has for the user, or else the number. */
static void add_user(struct table *t, double uid)
{
	static char name[64];
	static double named = -1;

	if (named != uid) { /* a lookup may take long, and most rows have the same user */
		const struct passwd *user = getpwuid((uid_t)uid);

		named = uid;
		if (user != NULL) {
			(void)snprintf(name, sizeof name, "%s", user->pw_name);
		} else {
			(void)snprintf(name, sizeof name, "%.0f", uid);
		}
	}
	table_add_text(t, name);
}

static void add_author(struct table *t, const cJSON *author)
{
	const char *token = ctl_text(author, "token_name"), *host = ctl_text(author, "host");

	if (ctl_is(author, "passed_on")) { /* the machine and its token have not made the change */
		table_add(t, "unknown");
		table_add(t, "unknown");
		return;
	}
	if (cJSON_HasObjectItem(author, "uid")) {
		add_user(t, ctl_number(author, "uid"));
	} else if (token[0] != '\0') {
		table_add(t, "token:%s", token);
	} else {
		table_add(t, "-");
	}
	if (host[0] != '\0') {
		table_add_text(t, host);
	} else {
		table_add(t, "-");
	}
}

static void add_heads(struct table *t, const char *const *heads)
{
	for (size_t i = 0; i < t->columns; i++) {
		table_add(t, "%s", heads[i]);
	}
}

static void print_histories(const cJSON *histories)
{
	struct table t = {.columns = 6};
	const cJSON *h;

	if (cJSON_GetArraySize(histories) == 0) {
		(void)fputs("coordctl: no directory has a history that you may read: 'coordctl "
			    "history --keep 30d DIRECTORY' begins one\n",
			stderr);
		return;
	}
	add_heads(&t, (const char *[]){
			      "COMPLETE-SINCE", "KEEP", "ENTRIES", "BYTES", "OWNER", "DIRECTORY"});
	cJSON_ArrayForEach(h, histories)
	{
		table_add(&t, "%s", local(h, "since").text);
		table_add(&t, "%s", number(h, "keep", QUANTITY_DURATION).text);
		table_add(&t, "%.0f/%.0f", ctl_number(h, "entries"), ctl_number(h, "max_entries"));
		table_add(&t, "%.0f/%s", ctl_number(h, "bytes"),
			number(h, "max_bytes", QUANTITY_SIZE).text);
		add_user(&t, ctl_number(h, "owner"));
		add_key(&t, h, true);
	}
	table_print(&t);
}

/* If the history has dropped a part of its oldest change, it lacks the moment before that. */
static void add_before(struct table *t, const cJSON *row, const cJSON *history)
{
	if (past_time_of(row, "before") >= past_time_of(history, "since")) {
		table_add(t, "%s", local(row, "before").text);
	} else {
		table_add(t, "-");
	}
}

static void print_changes(const cJSON *changes, const cJSON *history)
{
	struct table t = {.columns = 7};
	const cJSON *row;

	add_heads(
		&t, (const char *[]){"TIME", "USER", "MACHINE", "CHANGE", "SIZE", "BEFORE", "KEY"});
	cJSON_ArrayForEach(row, changes)
	{
		const bool is_directory = !cJSON_HasObjectItem(row, "size");

		table_add(&t, "%s", local(row, "time").text);
		add_author(&t, cJSON_GetObjectItemCaseSensitive(row, "author"));
		table_add_text(&t, ctl_text(row, "change"));
		if (is_directory) {
			table_add(&t, "-");
		} else {
			table_add(&t, "%.0f", ctl_number(row, "size"));
		}
		add_before(&t, row, history);
		add_key(&t, row, is_directory);
	}
	table_print(&t);
	(void)printf("The history is complete since %s.\n", local(history, "since").text);
}

/* --- the command ----------------------------------------------------------------------- */

/* The last page has the latest "since", so the list is complete from then on. */
static int list(const struct ctl *ctl, struct client *c, const char *key)
{
	CLEANUP(answer_fini) struct answer a = {0};
	cJSON *changes = cJSON_CreateArray(), *histories;

	do {
		cJSON *body =
			body_with("cursor", a.json != NULL ? ctl_text(a.json, "cursor") : NULL);
		cJSON *page;

		answer_fini(&a);
		a = ask(c, "/history/changes", body, key);
		page = cJSON_GetObjectItemCaseSensitive(a.json, "changes");
		while (page != NULL && page->child != NULL) {
			(void)cJSON_AddItemToArray(changes, cJSON_DetachItemFromArray(page, 0));
		}
	} while (ctl_is(a.json, "more"));
	histories = cJSON_GetObjectItemCaseSensitive(a.json, "histories");
	if (!cJSON_ReplaceItemInObjectCaseSensitive(a.json, "changes", changes)) {
		ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
	}
	if (ctl->json) {
		CLEANUP(freep) char *text = ctl_json(a.json);

		(void)puts(text);
	} else if (key == NULL) {
		print_histories(histories);
	} else {
		print_changes(changes, cJSON_GetArrayItem(histories, 0));
	}
	return CTL_OK;
}

static void add_limit(cJSON *body, const char *field, uint64_t limit)
{
	if (limit != CTL_UNSET) {
		(void)cJSON_AddNumberToObject(body, field, (double)limit);
	}
}

static int change(const struct ctl *ctl, struct client *c, const char *key)
{
	CLEANUP(answer_fini) struct answer a = {0};
	cJSON *body = cJSON_CreateObject();

	if (!ctl->forgets) {
		(void)cJSON_AddNumberToObject(body, "keep", (double)ctl->keep_ms / 1000);
		add_limit(body, "max_bytes", ctl->max_bytes);
		add_limit(body, "max_entries", ctl->max_entries);
	}
	a = ask(c, ctl->forgets ? "/history/forget" : "/history/set", body, key);
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else if (ctl->forgets) {
		(void)printf("former versions erased: %" PRIu64 "\n", answer_u64(&a, "erased"));
	}
	if (!ctl->forgets && ctl->keep_ms != 0) {
		room_warn(c, key);
	}
	if (ctl->forgets && answer_u64(&a, "erased") == 0) {
		CLEANUP(freep) char *shown = table_text(key, true);

		(void)fprintf(stderr,
			"coordctl: %s: no entry has former bytes of that key: check its name, give "
			"the target of a symbolic link, and replace a secret before you erase it\n",
			shown);
	}
	return CTL_OK;
}

int ctl_history(const struct ctl *ctl)
{
	const bool sets = ctl->keep_ms != CTL_UNSET;
	CLEANUP(freep) char *key = ctl->operands[0] != NULL ? xstrdup(ctl_key(ctl)) : NULL;
	CLEANUP(client_freep) struct client *c = NULL;

	if (sets + ctl->forgets + (ctl->at != NULL) > 1) {
		ctl_usage("give only one of --keep, --forget and --restore");
	}
	if (ctl->dry_run && ctl->at == NULL) {
		ctl_usage("--dry-run needs --restore");
	}
	if (!sets && (ctl->max_bytes != CTL_UNSET || ctl->max_entries != CTL_UNSET)) {
		ctl_usage("--max-bytes and --max-entries need --keep");
	}
	if (key == NULL && (sets || ctl->forgets)) {
		ctl_usage(sets ? "--keep needs a directory, such as app/"
			       : "--forget needs a key, such as app/password");
	}
	if (ctl->at != NULL && key == NULL) {
		ctl_usage("--restore needs a time and a key, as in --restore '1 hour ago' app/");
	}
	if (ctl->at != NULL) {
		return restore_run(ctl);
	}
	if (key != NULL && key[0] != '\0' && key[strlen(key) - 1] == '/') {
		key[strlen(key) - 1] = '\0';
	}
	c = client_new(ctl->socket);
	return (sets || ctl->forgets ? change : list)(ctl, c, key);
}
