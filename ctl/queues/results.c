/*
 * results.c - writes results to standard output, and names each job that has none.
 */
#include "ctl/queues/results.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/utf8.h"
#include "core/json.h"
#include "ctl/queues/resume.h"
#include "ctl/table.h"
#include "include/coordfs/queue.h"

struct results {
	const struct ctl *ctl;
	bool has_list;
	bool on_terminal;
	uint64_t printed;
	FILE *list;    /* for --json: the length and the bytes of each job; or NULL */
	off_t list_at; /* of the next job to print */
};

/* --- the texts of the jobs ------------------------------------------------------------- */

static _Noreturn void fail_list(void)
{
	ctl_fail(CTL_FAILED, "the list cannot be kept in a temporary file: %s: set TMPDIR",
		strerror(errno));
}

/* tmpfile(3) ignores TMPDIR. */
static FILE *open_list(void)
{
	const char *dir = getenv("TMPDIR");
	CLEANUP(freep) char *path = NULL;
	FILE *f;
	int fd;

	dir = dir != NULL && dir[0] != '\0' ? dir : "/tmp";
	NEED_MEMORY(asprintf(&path, "%s/coordctl-XXXXXX", dir) >= 0);
	fd = mkostemp(path, O_CLOEXEC);
	if (fd < 0 || unlink(path) < 0 || (f = fdopen(fd, "w")) == NULL) {
		fail_list();
	}
	return f;
}

struct results *results_new(const struct ctl *ctl, bool has_list)
{
	const struct results r = {.ctl = ctl,
		.has_list = has_list,
		.on_terminal = isatty(STDOUT_FILENO),
		.list = has_list && ctl->json ? open_list() : NULL};

	return xmemdup(&r, sizeof r);
}

void results_free(struct results *r)
{
	if (r != NULL && r->list != NULL) {
		(void)fclose(r->list); /* its bytes are no longer needed */
	}
	free(r);
}

void results_note_job(struct results *r, const char *data, size_t len)
{
	if (r->list != NULL && (fwrite(&len, sizeof len, 1, r->list) != 1 ||
				       fwrite(data, 1, len, r->list) != len)) {
		fail_list();
	}
}

static void read_list(struct results *r, void *into, size_t len)
{
	if (fflush(r->list) != 0 || pread(fileno(r->list), into, len, r->list_at) != (ssize_t)len) {
		fail_list();
	}
	r->list_at += (off_t)len;
}

static void add_message(struct results *r, cJSON *job)
{
	CLEANUP(freep) char *data = NULL;
	CLEANUP(freep) char *encoded = NULL;
	size_t len;

	read_list(r, &len, sizeof len);
	data = xcalloc(1, len + 1);
	read_list(r, data, len);
	if (strlen(data) == len && utf8_valid(data, len)) {
		(void)cJSON_AddStringToObject(job, "message", data);
		return;
	}
	encoded = xcalloc(1, BASE64_LEN(len) + 1);
	base64_encode(encoded, data, len);
	(void)cJSON_AddStringToObject(job, "message", encoded);
	(void)cJSON_AddStringToObject(job, "message_encoding", "base64");
}

/* --- standard output ------------------------------------------------------------------- */

/* cJSON would leave some characters as they are that a terminal obeys. */
static void print_value(const cJSON *value)
{
	const char *text = cJSON_GetStringValue(value);
	CLEANUP(freep) char *json = NULL;

	if (text != NULL) {
		json = xmalloc(JSON_QUOTED_MAX(strlen(text)) + 1);
		*json_quote(json, text, strlen(text)) = '\0';
	} else {
		json = ctl_json(value);
	}
	(void)fputs(json, stdout);
}

static void print_json(struct results *r, cJSON *job)
{
	const cJSON *field;

	if (r->list != NULL) {
		add_message(r, job);
	}
	cJSON_ArrayForEach(field, job)
	{
		(void)printf("%c\"%s\":", field == job->child ? '{' : ',', field->string);
		print_value(field);
	}
	(void)puts("}");
}

static void print_result(const struct results *r, cJSON *job)
{
	size_t len;
	char *result = answer_bytes(&(struct answer){.json = job}, "result", &len);

	if (len == 0) {
		return;
	}
	if (r->on_terminal) {
		table_clean(result, len);
		len = strlen(result);
	}
	(void)fwrite(result, 1, len, stdout);
	if (r->on_terminal && len > 0 && result[len - 1] != '\n') {
		(void)putchar('\n');
	}
}

/* --- jobs without a result ------------------------------------------------------------- */

static void report_job(
	const struct results *r, const cJSON *job, const char *what, const char *more)
{
	char place[48] = "";

	if (r->has_list) {
		(void)snprintf(place, sizeof place, " (job %" PRIu64 " of the list)", r->printed);
	}
	(void)fprintf(stderr, "coordctl: %s: message %s%s %s%s\n", r->ctl->operands[0],
		ctl_text(job, "id"), place, what, more);
}

/* NULL: the result is whole. */
static const char *flaw_of(const cJSON *job)
{
	static const char *const reasons[][2] = {
		{"expired", "its result has expired: raise keep_results"},
		{"no_room", "its result was dropped, because the store was full"},
		{"none", "its worker has given no result: only 'coordctl queue run' and workers "
			 "over HTTP can give one"},
	};

	if (cJSON_HasObjectItem(job, "result")) {
		return ctl_is(job, "result_cut")
			       ? "its result was too long or unfinished, and is cut"
			       : NULL;
	}
	for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
		if (strcmp(ctl_text(job, "no_result"), reasons[i][0]) == 0) {
			return reasons[i][1];
		}
	}
	return "its result was not kept, or has expired";
}

static void count_fate(const struct results *r, const cJSON *job, struct fates *fates)
{
	const char *fate = ctl_text(job, "fate");

	if (strcmp(fate, "dead") == 0) {
		CLEANUP(freep) char *why = table_text(ctl_text(job, "reason"), true);

		report_job(r, job, "is dead: ", why);
		fates->died++;
	} else if (strcmp(fate, "removed") == 0) {
		report_job(r, job, "was removed or purged", "");
		fates->removed++;
	} else if (strcmp(fate, "done") != 0) {
		report_job(r, job, "is gone or was never in this queue: its fate is unknown", "");
		fates->unknown++;
	} else if (flaw_of(job) != NULL) {
		report_job(r, job, "is done, but ", flaw_of(job));
		fates->incomplete++;
	}
}

void results_print(struct results *r, cJSON *job, struct fates *fates)
{
	if (r->ctl->json) {
		print_json(r, job);
	} else {
		print_result(r, job);
	}
	if (fflush(stdout) != 0 || ferror(stdout)) {
		resume_release(); /* Ctrl-C may have ended the reader too */
		ctl_fail(CTL_FAILED, "the results cannot be written: %s", strerror(errno));
	}
	r->printed++;
	count_fate(r, job, fates);
}
