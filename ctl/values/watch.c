/*
 * watch.c - coordctl watch: prints a value, or runs a command, each time the value has changed; the
 * same for the names of what has changed in a directory. A new mode or owner is a change.
 *
 * Each request names the version that was seen last, or for a directory the last cursor, and the
 * node answers when there is news. So no change is missed while a command runs or the node
 * restarts, but several may be seen as one.
 *
 * A refusal ends the watch only at its first read. Later, the watch waits until it may read again.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/core.h"
#include "ctl/ctl.h"
#include "ctl/http/pages.h"
#include "ctl/table.h"
#include "ctl/values/listing.h"
#include "ctl/values/pieces.h"
#include "ctl/run/run.h"
#include "ctl/run/signals.h"

#define WAIT_MS 3600000u /* of one request; arbitrary */
/* Editors, install(1) and tar(1) remove a name, make it again, and then fill it. So a change is
 * told when no other has followed for --debounce, or for at least BLANK_MS if the value is missing
 * or empty. A value that never rests is told after RESTLESS times as long. */
#define BLANK_MS 500u
#define RESTLESS 10u
#define TURNS_MAX 20u /* between "it is a directory" and "it is none"; arbitrary */
#define PREFIX "cache/"

/* What the key was at one moment. */
struct sight {
	struct answer answer;
	bool directory;
	char version[24]; /* "0": there is nothing */
	char access[32];  /* the key's own mode and owner; empty: none, or the node is too old */
	uint64_t access_changes; /* of the names below it */
};

struct watch {
	struct client *client;
	const char *key; /* "": all of cache/ */
	const struct ctl *ctl;
	char **command;          /* NULL: print */
	struct listing *listing; /* as of the last look; empty unless the key is a directory */
	bool names_directory;    /* the key was written with a slash at its end */
	bool told_no_directory;
	bool has_read; /* a look has found the key, or found it missing */
};

/* --- asking ---------------------------------------------------------------------------- */

/* A request that is repeated while the node is unavailable. `since` NULL: do not wait. */
static struct call call_of(
	const char *key, bool directory, const struct sight *since, uint64_t wait_ms)
{
	struct call call = {.body = body_with("key", key[0] != '\0' ? key : NULL),
		.deadline_ms = CALL_NEVER,
		.try_ms = WAIT_MS,
		.persist_until_ms = CALL_NEVER,
		.needs_contact = true};

	(void)cJSON_AddTrueToObject(call.body, directory ? "recursive" : "follow");
	if (directory) {
		(void)cJSON_AddTrueToObject(call.body, "details");
	} else {
		(void)body_add(call.body, "not_access", since != NULL ? since->access : "");
	}
	if (since != NULL) {
		(void)cJSON_AddStringToObject(call.body, "not_version", since->version);
		call.wait_until_ms = call_in(wait_ms);
	}
	return call;
}

static struct answer ask_for_value(
	const struct watch *w, const char *key, const struct sight *since, uint64_t wait_ms)
{
	struct call call = call_of(key, false, since, wait_ms);
	struct answer a;

	call.path = "/cache/read";
	a = pieces_read(w->client, &call);
	client_need_status(w->client, &a);
	return a;
}

static bool is_refusal(const struct answer *a)
{
	return a->status != 200 && !answer_says(a, status_name(ST_NOT_FOUND));
}

/* Warn once of each subdirectory that the user may not list. */
static void warn_of_closed(const struct watch *w, const cJSON *page)
{
	const cJSON *row;

	cJSON_ArrayForEach(row, cJSON_GetObjectItemCaseSensitive(page, "entries"))
	{
		if (ctl_is(row, "closed") && listing_mark(w->listing, ctl_text(row, "name"))) {
			CLEANUP(freep) char *name = table_text(ctl_text(row, "name"), true);

			(void)fprintf(stderr,
				"coordctl: warning: %s%s%s: the watch misses changes in this "
				"directory while you may not list it\n",
				w->key, w->key[0] != '\0' ? "/" : "", name);
		}
	}
}

/* Bring the listing up to date. Returns its last page. */
static struct answer ask_for_listing(
	const struct watch *w, const struct sight *since, uint64_t wait_ms)
{
	CLEANUP(pages_fini)
	struct pages p = {
		w->client, call_of(w->key, true, since, wait_ms), listing_cursor(w->listing)};
	struct answer last;

	while (pages_next(&p)) {
		client_need_status(w->client, &p.page);
		if (!is_refusal(&p.page)) {
			listing_update(w->listing, p.page.json);
			warn_of_closed(w, p.page.json);
		}
	}
	last = p.page;
	p.page = (struct answer){0};
	return last;
}

/* Replace the answer of `s`. Returns NULL, or why the key cannot be read now. */
static const char *ask(
	const struct watch *w, struct sight *s, const struct sight *since, uint64_t wait_ms)
{
	for (unsigned turns = 0; turns < TURNS_MAX; turns++) {
		answer_fini(&s->answer);
		s->answer = s->directory ? ask_for_listing(w, since, wait_ms)
					 : ask_for_value(w, w->key, since, wait_ms);
		if (!answer_says(
			    &s->answer, status_name(s->directory ? ST_NOT_FOUND : ST_IS_DIR))) {
			return is_refusal(&s->answer) ? answer_message(&s->answer) : NULL;
		}
		s->directory = !s->directory;
	}
	return "it keeps changing between a value and a directory";
}

/* See what the key is, after waiting up to `wait_ms` for it to differ from `since`. A node refuses
 * without waiting, so a refused key is polled. As with a missing value, a refusal is reported only
 * if it lasts for BLANK_MS: install(1) makes each file private at first. */
static struct sight look(struct watch *w, const struct sight *since, uint64_t wait_ms)
{
	struct sight s = {.directory = w->key[0] == '\0' || (since != NULL && since->directory)};
	const char *refusal = ask(w, &s, since, wait_ms);

	for (uint64_t polls = 0; refusal != NULL; polls++) {
		if (!w->has_read || s.answer.status == 401) { /* 401 is not about the key */
			ctl_fail(CTL_FAILED, "%s: %s", w->key, refusal);
		}
		if (polls == 1) {
			(void)fprintf(
				stderr, "coordctl: %s: %s; the watch goes on\n", w->key, refusal);
		}
		(void)poll(NULL, 0, BLANK_MS);
		refusal = ask(w, &s, since, 0);
	}
	w->has_read = true;
	(void)snprintf(s.version, sizeof s.version, "%s",
		s.answer.status == 200 ? ctl_text(s.answer.json, "version") : "0");
	if (s.version[0] == '\0') {
		(void)snprintf(
			s.version, sizeof s.version, "%" PRIu64, listing_version(w->listing));
		s.access_changes = listing_access_changes(w->listing);
	}
	(void)snprintf(s.access, sizeof s.access, "%s", ctl_text(s.answer.json, "access"));
	return s;
}

static bool differ(const struct sight *a, const struct sight *b)
{
	const bool knows_access = a->access[0] != '\0' && b->access[0] != '\0';

	return strcmp(a->version, b->version) != 0 || a->access_changes != b->access_changes ||
	       (knows_access && strcmp(a->access, b->access) != 0);
}

static bool is_blank(const struct sight *s)
{
	return !s->directory && ctl_text(s->answer.json, "value")[0] == '\0';
}

static void settle(struct watch *w, struct sight *s)
{
	const uint64_t began_ms = ctl_now_ms();

	for (uint64_t changed_ms = began_ms;;) {
		const uint64_t rest_ms = MAX(w->ctl->debounce_ms, is_blank(s) ? BLANK_MS : 0);
		const uint64_t left_ms =
			ctl_left_ms(MIN(changed_ms + rest_ms, began_ms + RESTLESS * rest_ms));
		struct sight next;

		if (left_ms == 0) {
			return;
		}
		next = look(w, s, left_ms); /* a listing may come back early and the same */
		changed_ms = differ(&next, s) ? ctl_now_ms() : changed_ms;
		answer_fini(&s->answer);
		*s = next;
	}
}

/* --- telling --------------------------------------------------------------------------- */

/* A mistyped directory would otherwise look like one in which nothing changes. */
static void tell_no_directory(struct watch *w, const struct sight *s)
{
	const char *end = w->names_directory ? strchr(w->key, '\0') : strrchr(w->key, '/');
	CLEANUP(freep) char *directory = NULL;
	CLEANUP(answer_fini) struct answer a = {0};

	if (s->answer.status == 200 || w->told_no_directory || end == NULL) {
		return;
	}
	directory = xstrdup(w->key);
	directory[end - w->key] = '\0';
	a = ask_for_value(w, directory, NULL, 0);
	if (answer_says(&a, status_name(ST_NOT_FOUND))) {
		w->told_no_directory = true;
		(void)fprintf(stderr,
			"coordctl: the directory " PREFIX
			"%s does not exist; the watch waits for it\n",
			directory);
	}
}

static void print_value(
	const struct watch *w, const struct answer *a, const char *value, size_t len)
{
	if (w->ctl->json) {
		(void)fputs(a->status == 200 ? a->text : "{\"value\":null,\"version\":\"0\"}\n",
			stdout);
	} else if (a->status != 200) {
		(void)fprintf(stderr, "coordctl: %s was removed\n", w->key);
	} else {
		(void)fwrite(value, 1, len, stdout); /* fflush() reports errors */
		if (len == 0 || value[len - 1] != '\n') {
			(void)putchar('\n');
		}
	}
}

struct variables {
	const char *key;
	const char *version;
	size_t value_len; /* of the input; SIZE_MAX: there is no value */
};

/* run.prepare */
static void export_variables(void *arg)
{
	const struct variables *v = arg;

	(void)setenv("COORDFS_KEY", v->key, 1); /* fails only without memory */
	(void)setenv("COORDFS_VERSION", v->version, 1);
	run_export_input("COORDFS_VALUE", v->value_len);
}

/* Returns the command's exit status. Ends the process if the command cannot be run, or if coordctl
 * was asked to end. */
static int run(const struct watch *w, const struct sight *s, const char *input, size_t len)
{
	const size_t value_len = len - (len > 0 && input[len - 1] == '\n'); /* as $(cat) would */
	const struct run run = {.argv = w->command,
		.input = run_input(input != NULL ? input : "", len, false),
		.max_time_ms = w->ctl->max_time_ms,
		.prepare = export_variables,
		.arg = &(struct variables){
			w->key, s->version, s->directory || input == NULL ? SIZE_MAX : value_len}};
	const struct run_end end = run_command(&run);
	const int status = end.outcome == RUN_MAX_TIME ? CTL_OVERTIME : end.status;

	(void)close(run.input); /* only read from */
	if (end.stop_signal != 0) {
		(void)raise(end.stop_signal); /* as between two commands */
	}
	signals_resume();
	if (end.outcome == RUN_NOT_STARTED) {
		_exit(end.status); /* a message has said why */
	}
	if (status != 0) {
		(void)fprintf(stderr,
			"coordctl: %s: the command has failed with exit status %d%s\n", w->key,
			status, end.outcome == RUN_MAX_TIME ? " (--max-time)" : "");
	}
	return status;
}

/* `listed`: the key is a directory, or was one before it was removed. */
static int tell(const struct watch *w, const struct sight *now, bool listed)
{
	CLEANUP(freep)
	char *names = listing_changes(w->listing, w->ctl->json && w->command == NULL);
	size_t len = strlen(names);
	const char *input = listed ? names : answer_bytes(&now->answer, "value", &len);

	if (w->command != NULL) {
		return run(w, now, input, len);
	}
	if (listed) {
		(void)fputs(names, stdout);
	} else {
		print_value(w, &now->answer, input, len);
	}
	if (fflush(stdout) != 0) {
		ctl_fail(CTL_FAILED, "the value cannot be written: %s", strerror(errno));
	}
	return CTL_OK;
}

/* --- the command line ------------------------------------------------------------------ */

/* The key may be written as a path from the mount point, unless there is a directory cache/cache.
 */
static const char *key_of(struct watch *w, char *text)
{
	const size_t len = strlen(text);
	bool prefixed = strncmp(text, PREFIX, strlen(PREFIX)) == 0;

	if (len == 0) {
		ctl_usage("KEY is empty: write cache/ to watch all values");
	}
	if (prefixed) {
		struct answer a = ask_for_value(w, "cache", NULL, 0);

		prefixed = !answer_says(&a, status_name(ST_IS_DIR));
		answer_fini(&a);
	}
	if (len > 1 && text[len - 1] == '/') {
		text[len - 1] = '\0';
		w->names_directory = true;
	}
	return prefixed ? text + MIN(strlen(PREFIX), strlen(text)) : text;
}

int ctl_watch(const struct ctl *ctl)
{
	struct watch w = {.client = client_new(ctl->socket), .ctl = ctl, .listing = listing_new()};
	struct sight told = {.version = "0"};
	uint64_t retry_at_ms = 0; /* 0: no retry is pending */

	w.key = key_of(&w, ctl->operands[0]);
	w.command = ctl->operands[1] != NULL ? ctl->operands + 1 : NULL;
	if (!ctl->current) {
		told = look(&w, NULL, 0);
		tell_no_directory(&w, &told);
	}
	for (bool listed = told.directory;;) {
		struct sight now;

		if (retry_at_ms == 0) {
			listing_forget_changes(w.listing);
		}
		now = look(&w, w.has_read ? &told : NULL,
			retry_at_ms != 0 ? ctl_left_ms(retry_at_ms) : WAIT_MS);
		if (differ(&now, &told)) {
			settle(&w, &now);
		}
		tell_no_directory(&w, &now);
		listed = now.directory || (listed && now.answer.status != 200);
		if (ctl->skip_empty && !listed && is_blank(&now)) {
			retry_at_ms = 0;
		} else if (differ(&now, &told) ||
			   (retry_at_ms != 0 && ctl_left_ms(retry_at_ms) == 0)) {
			const int status = tell(&w, &now, listed);

			retry_at_ms = status != 0 && ctl->retry_ms != 0
					      ? ctl_now_ms() + ctl->retry_ms
					      : 0;
			if (ctl->once && retry_at_ms == 0) {
				return status;
			}
		}
		answer_fini(&told.answer);
		told = now;
	}
}
