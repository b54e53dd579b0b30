/*
 * ls.c - coordctl ls: the names below cache/.
 *
 * Entries come in no order, and a page repeats the directories that it begins in. So they are
 * collected and sorted before they are printed.
 */
#include <stdio.h>

#include "ctl/ctl.h"
#include "ctl/history/past.h"
#include "ctl/http/pages.h"
#include "ctl/table.h"

#define FOLDER "cache/"

struct entry {
	char *name; /* owned: the path from the listed directory on */
	char type[16];
	char version[24];
	bool not_utf8;
};

struct directory {
	char *key;             /* owned; "": cache/ itself */
	struct entry *entries; /* owned */
	size_t n;
};

/* --- asking ---------------------------------------------------------------------------- */

static void drop_entries(struct directory *d)
{
	while (d->n > 0) {
		free(d->entries[--d->n].name);
	}
}

static void directory_fini(struct directory *d)
{
	drop_entries(d);
	free(d->entries);
	free(d->key);
}

/* "DIR/NAME", or one of the two if the other is "". The caller frees it. */
static char *joined(const char *dir, const char *name)
{
	const size_t size = strlen(dir) + strlen(name) + sizeof "/";
	char *path = xmalloc(size);

	(void)snprintf(
		path, size, "%s%s%s", dir, dir[0] != '\0' && name[0] != '\0' ? "/" : "", name);
	return path;
}

/* `below`: the path of the page's directory from the listed one on. */
static void add_page(struct directory *d, const cJSON *page, const char *below)
{
	const cJSON *rows = cJSON_GetObjectItemCaseSensitive(page, "entries");
	const size_t room = d->n + (size_t)cJSON_GetArraySize(rows) + 1;
	const cJSON *row;

	if (ctl_is(page, "reset")) {
		drop_entries(d);
	}
	d->entries = xrealloc(d->entries, room * sizeof *d->entries);
	cJSON_ArrayForEach(row, rows)
	{
		struct entry *e = &d->entries[d->n++];
		CLEANUP(freep) char *name = xstrdup(ctl_text(row, "name"));

		e->not_utf8 = ctl_is(row, "not_utf8");
		if (e->not_utf8) {
			table_restore_bytes(name);
		}
		e->name = joined(below, name);
		(void)snprintf(e->type, sizeof e->type, "%s", ctl_text(row, "type"));
		(void)snprintf(e->version, sizeof e->version, "%s", ctl_text(row, "version"));
	}
}

static int by_name(const void *a, const void *b)
{
	return strcmp(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

static bool is_directory(const struct entry *e)
{
	return strcmp(e->type, "directory") == 0;
}

/* Returns CTL_NO if there is no such directory, and CTL_FAILED after it has printed another
 * refusal, with the user's `word`. */
static int status_of(const struct answer *page, const char *word)
{
	if (page->status == 200) {
		return CTL_OK;
	}
	if (answer_says(page, "not_found")) {
		return CTL_NO;
	}
	(void)fflush(stdout); /* keeps the output in order */
	(void)fprintf(stderr, "coordctl: %s: %s\n", word, answer_message(page));
	return CTL_FAILED;
}

static int fetch_present(struct client *c, struct directory *d, bool recursive, const char *word)
{
	CLEANUP(pages_fini)
	struct pages p = {c, {.body = body_with("key", d->key[0] != '\0' ? d->key : NULL)}};
	int status = CTL_OK;

	(void)cJSON_AddBoolToObject(p.call.body, "recursive", recursive);
	while (status == CTL_OK && pages_next(&p)) {
		client_need_status(c, &p.page);
		status = status_of(&p.page, word);
		add_page(d, p.page.json, "");
	}
	return status;
}

/* Add the names that the directory `below` the listed one had at --at. As in the present, a
 * directory below that the user may not list shows nothing. */
static int fetch_past(const struct ctl *ctl, struct client *c, struct directory *d,
	const char *below, const char *word)
{
	CLEANUP(freep) char *key = joined(d->key, below);
	CLEANUP(answer_fini) struct answer page = {0};

	while (past_next_page(c, key, past_moment(ctl, "--at"), &page)) {
		add_page(d, page.json, below);
	}
	if (below[0] != '\0' && answer_says(&page, "forbidden")) {
		return CTL_OK;
	}
	return answer_says(&page, "not_dir") ? CTL_NO : status_of(&page, word);
}

/* Fetch and sort the entries. Returns as status_of(). HTTP cannot name a directory that is not
 * UTF-8, so its past is not listed. */
static int fetch(const struct ctl *ctl, struct client *c, struct directory *d, bool recursive,
	const char *word)
{
	int status = ctl->at != NULL ? fetch_past(ctl, c, d, "", word)
				     : fetch_present(c, d, recursive, word);

	for (size_t i = 0; ctl->at != NULL && recursive && status == CTL_OK && i < d->n; i++) {
		if (is_directory(&d->entries[i]) && !d->entries[i].not_utf8) {
			status = fetch_past(ctl, c, d, d->entries[i].name, word);
		}
	}
	qsort(d->entries, d->n, sizeof *d->entries, by_name);
	return status;
}

/* --- printing -------------------------------------------------------------------------- */

static bool is_repeated(const struct directory *d, size_t i)
{
	return i > 0 && strcmp(d->entries[i - 1].name, d->entries[i].name) == 0;
}

/* Print the entry, with the key of its directory `dir` before it unless that is "". Commands take
 * FOLDER off a key, so a key that begins with it gets another one. */
static void print_entry(const struct ctl *ctl, const char *dir, const struct entry *e)
{
	const size_t size = strlen(dir) + strlen(e->name) + sizeof FOLDER "//";
	const char *mark = is_directory(e) && !ctl->json ? "/" : "";
	CLEANUP(freep) char *key = xmalloc(size);
	CLEANUP(freep) char *shown = NULL;
	size_t skipped = strlen(FOLDER);

	(void)snprintf(key, size, FOLDER "%s%s%s", dir, dir[0] != '\0' ? "/" : "", e->name);
	if (strncmp(key + skipped, FOLDER, strlen(FOLDER)) == 0) {
		skipped = 0;
	}
	(void)snprintf(key + strlen(key), size - strlen(key), "%s", mark);
	shown = table_text(key + skipped, !ctl->json);
	if (ctl->json) {
		(void)printf("{\"key\":%s,\"type\":\"%s\"", shown, e->type);
		if (ctl->at == NULL) {
			(void)printf(",\"version\":\"%s\"", e->version);
		}
		(void)printf("%s}\n", e->not_utf8 ? ",\"not_utf8\":true" : "");
	} else {
		(void)puts(shown);
	}
}

/* --- the three kinds of listing -------------------------------------------------------- */

static int list_directory(
	const struct ctl *ctl, struct client *c, const char *key, const char *word)
{
	const bool several = ctl->operands[0] != NULL && ctl->operands[1] != NULL;
	const bool whole_keys = ctl->json || ctl->recursive || several;
	CLEANUP(directory_fini) struct directory d = {.key = xstrdup(key)};
	const int status = fetch(ctl, c, &d, ctl->recursive, word);

	for (size_t i = 0; status == CTL_OK && i < d.n; i++) {
		if (!is_repeated(&d, i)) {
			print_entry(ctl, whole_keys ? key : "", &d.entries[i]);
		}
	}
	return status;
}

/* With --prefix, list the values whose keys begin with `key`; otherwise the one that has it. */
static int list_matches(const struct ctl *ctl, struct client *c, const char *key, const char *word)
{
	const char *slash = strrchr(key, '/');
	const char *name = slash != NULL ? slash + 1 : key;
	const size_t compared = strlen(name) + (ctl->prefix ? 0 : 1); /* with the NUL: all of it */
	CLEANUP(directory_fini) struct directory d = {.key = xstrdup(key)};
	size_t found = 0;
	int status;

	d.key[slash != NULL ? slash - key : 0] = '\0';
	status = fetch(ctl, c, &d, ctl->prefix, word);
	if (status != CTL_OK) {
		return status;
	}
	for (size_t i = 0; i < d.n; i++) {
		const struct entry *e = &d.entries[i];

		if (!is_directory(e) && !is_repeated(&d, i) &&
			strncmp(e->name, name, compared) == 0) {
			print_entry(ctl, d.key, e);
			found++;
		}
	}
	return found > 0 ? CTL_OK : CTL_NO;
}

static int list(const struct ctl *ctl, struct client *c, const char *word)
{
	const size_t skipped = strncmp(word, FOLDER, strlen(FOLDER)) == 0 ? strlen(FOLDER) : 0;
	CLEANUP(freep) char *key = xstrdup(word + skipped);
	const size_t len = strlen(key);
	CLEANUP(freep) char *named = table_text(word[0] != '\0' ? word : FOLDER, true);
	int status;

	if (ctl->prefix) {
		return list_matches(ctl, c, key, named);
	}
	if (len > 0 && key[len - 1] == '/') {
		key[len - 1] = '\0';
	}
	status = list_directory(ctl, c, key, named);
	if (status == CTL_NO) {
		status = list_matches(ctl, c, key, named);
	}
	if (status == CTL_NO) {
		(void)fflush(stdout); /* keeps the output in order */
		(void)fprintf(stderr,
			"coordctl: %s: there %s no value or directory of that name in cache/\n",
			named, ctl->at != NULL ? "was" : "is");
	}
	return status;
}

int ctl_ls(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	int worst = CTL_OK;

	if (ctl->operands[0] == NULL) {
		return list(ctl, c, "");
	}
	for (char **word = ctl->operands; *word != NULL; word++) {
		const int status = list(ctl, c, *word);

		worst = MAX(worst, status);
	}
	return worst;
}
