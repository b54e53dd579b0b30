/*
 * debug.c - coordctl debug: asks the node for its reports, and writes the file for a bug report.
 *
 * A part that cannot be had is listed as missing, and never ends the command. A node that does not
 * answer is not asked again. At a URL, each part can come from another node, so its heading names
 * the node. Every text passes a filter of redact.h, except for the metrics, whose labels are names.
 */
#include <inttypes.h>
#include <signal.h>
#include <time.h>

#include "common/files.h"
#include "common/format.h"
#include "ctl/debug/bug_report.h"
#include "ctl/debug/capture.h"
#include "ctl/debug/redact.h"
#include "ctl/http/client.h"
#include "include/coordfs/version.h"

#define CONTENTS                                                                                   \
	"It has versions, options, the kernel, reports, metrics and the end of the log.\n"         \
	"They show addresses, paths, and the names of machines, users, tokens, locks, queues, "    \
	"values and cron jobs.\n"                                                                  \
	"Secrets, lease ids, messages, values, commands and their output are left out.\n"
#define MIXED                                                                                      \
	"parts of this report are from different nodes, which their headings name: "               \
	"for a report of one node, give --url the address of that node"

/* Requests in a row without an answer. Behind a proxy, the next one may reach another node. */
#define URL_SILENCES_MAX 2u

static const char *const reports[] = {"/version", "/problems", "/raft/status", "/nodes", "/ring",
	"/sessions", "/clients", "/lock/status", "/queue/status", "/cache/status", "/store/status",
	"/past"};

/* --- the node --------------------------------------------------------------------------------- */

struct node {
	struct client *client; /* borrowed */
	unsigned silences_max;
	unsigned silences; /* requests in a row without an answer */
	uint64_t id;       /* of the node that has sent the first part; 0: not known */
};

/* Begins a part that is made of this answer. */
static void add_heading(
	struct bug_report *r, struct node *n, const struct answer *a, const char *title)
{
	if (a->node == 0) {
		bug_report_section(r, "%s", title);
		return;
	}
	if (n->id == 0) {
		n->id = a->node;
	}
	r->is_mixed |= a->node != n->id;
	bug_report_section(r, "%s (%s %" PRIu64 ")", title,
		ctl_is_client((double)a->node) ? "client" : "node", a->node);
}

static void note_failure(
	struct bug_report *r, struct node *n, const char *path, const struct answer *a)
{
	const int rc = a->error;
	const char *later;

	if (a->broke_off) {
		n->silences = 0;
		bug_report_lacks(r, "%s: the answer broke off (%s)", path, strerror(-rc));
		return;
	}
	later = ++n->silences == n->silences_max ? " and all later reports" : "";
	if (rc == -EREMOTEIO) {
		bug_report_lacks(r, "%s%s: the proxy has got no answer from a node", path, later);
	} else {
		bug_report_lacks(
			r, "%s%s: coordd does not answer (%s)", path, later, strerror(-rc));
	}
}

static const char *refusal_text(unsigned status)
{
	switch (status) {
	case 401:
		return "the node needs a valid --token-file";
	case 403:
		return "this needs root on the node, or a token of the role admin without rules or "
		       "limits";
	case 404:
		return "this coordd is too old to have it";
	default:
		return "the node has refused the request";
	}
}

/* Returns whether the status is 200. The caller frees the answer in any case. */
static bool ask(struct bug_report *r, struct node *n, const char *path, struct answer *ret_answer)
{
	if (n->silences == n->silences_max) {
		return false;
	}
	*ret_answer = CALL(n->client, path, .deadline_ms = call_in(CAPTURE_MAX_MS),
		.may_trickle = true, .no_pause = !client_is_url(client_node(n->client)));
	if (ret_answer->status == 0) {
		note_failure(r, n, path, ret_answer);
		return false;
	}
	n->silences = 0;
	if (ret_answer->status != 200) {
		bug_report_lacks(r, "%s: %s (HTTP %u)", path, refusal_text(ret_answer->status),
			ret_answer->status);
	}
	return ret_answer->status == 200;
}

static void add_report(struct bug_report *r, struct node *n, const char *path)
{
	CLEANUP(answer_fini) struct answer a = {0};
	cJSON *whole;

	if (!ask(r, n, path, &a)) {
		return;
	}
	whole = cJSON_ParseWithOpts(a.text, NULL, true); /* `a.json` may have text behind it */
	if (whole == NULL) {
		bug_report_lacks(r, "%s: the answer is not JSON", path);
		return;
	}
	cJSON_Delete(whole);
	add_heading(r, n, &a, path);
	redact_report(r->out, a.text);
}

static void add_metrics(struct bug_report *r, struct node *n)
{
	CLEANUP(answer_fini) struct answer a = {0};

	if (ask(r, n, "/metrics", &a)) {
		add_heading(r, n, &a, "/metrics");
		(void)fputs(a.text, r->out);
	}
}

/* `a`: the answer of /debug. */
static void add_settings(struct bug_report *r, struct node *node, const struct answer *a)
{
	const cJSON *debug = a->json;
	const cJSON *options = cJSON_GetObjectItemCaseSensitive(debug, "options"), *word;
	CLEANUP(freep)
	char **words = xcalloc((size_t)cJSON_GetArraySize(options) + 1, sizeof *words);
	size_t n = 0;

	cJSON_ArrayForEach(word, options)
	{
		words[n++] = cJSON_GetStringValue(word);
	}
	add_heading(r, node, a, "the machine of coordd");
	(void)fprintf(r->out, "%s\n", ctl_text(debug, "kernel"));
	add_heading(r, node, a, "options, from coordd");
	redact_options(r->out, words);
	(void)fprintf(r->out, "The log level is %s now.\n", ctl_text(debug, "log_level"));
	r->has_options = true;
}

/* --- the file --------------------------------------------------------------------------------- */

static const char *log_advice(const char *socket)
{
	if (client_is_url(socket) || geteuid() != 0) {
		return "run this as root on the node, or give --log FILE";
	}
	return "it was not found in the journal or in the node's directory: give --log FILE";
}

static void add_all(struct bug_report *r, struct node *n, const char *socket, const char *log_file)
{
	CLEANUP(answer_fini) struct answer debug = {0};
	const bool has_debug = ask(r, n, "/debug", &debug) && debug.json != NULL;

	bug_report_add_system(r);
	if (has_debug) {
		add_settings(r, n, &debug);
	}
	for (size_t i = 0; i < ARRAY_SIZE(reports); i++) {
		add_report(r, n, reports[i]);
	}
	add_metrics(r, n);
	if (log_file != NULL) {
		bug_report_add_log_file(r, log_file);
	}
	if (!client_is_url(socket)) {
		bug_report_add_process(r, socket);
	}
	if (!r->has_log && has_debug) {
		add_heading(
			r, n, &debug, "log, from the memory of coordd: only since its last start");
		redact_log(r->out, ctl_text(debug.json, "log"));
	} else if (!r->has_log) {
		bug_report_lacks(r, "the log: %s", log_advice(socket));
	}
	if (!r->has_options) {
		bug_report_lacks(r, "the options: they were not found");
	}
}

static void print_missing(FILE *out, const char *before, const cJSON *missing)
{
	const cJSON *part;

	cJSON_ArrayForEach(part, missing)
	{
		(void)fprintf(out, "%s%s\n", before, part->valuestring);
	}
}

static FILE *create(const char *path)
{
	const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	FILE *f;

	if (fd < 0 && errno == EEXIST) {
		ctl_fail(CTL_FAILED, "%s exists already: give another name", path);
	}
	if (fd < 0) {
		ctl_fail(CTL_FAILED, "cannot create %s: %s", path, strerror(errno));
	}
	f = fdopen(fd, "w");
	NEED_MEMORY(f != NULL);
	return f;
}

static void finish(FILE *f, const char *path)
{
	const bool has_failed = ferror(f) != 0;

	errno = EIO; /* for an earlier failure */
	if (fclose(f) != 0 || has_failed) {
		const int error = errno;

		(void)unlink(path); /* half a file is of no use */
		ctl_fail(CTL_FAILED, "cannot write %s: %s", path, strerror(error));
	}
}

static void print_json(const char *path, cJSON *missing)
{
	cJSON *json = body_with("file", path);
	CLEANUP(freep) char *text = NULL;

	(void)cJSON_AddItemReferenceToObject(json, "missing", missing);
	text = ctl_json(json);
	NEED_MEMORY(text != NULL);
	(void)puts(text);
	cJSON_Delete(json);
}

static void tell_user(const struct ctl *ctl, const char *path, cJSON *missing)
{
	if (strcmp(path, "-") == 0) {
		print_missing(stderr, "coordctl: missing: ", missing);
	} else if (ctl->json) {
		print_json(path, missing);
	} else {
		(void)printf("Wrote %s. Read it before you send it.\n" CONTENTS, path);
		print_missing(stdout, "Missing: ", missing);
	}
}

int ctl_debug(const struct ctl *ctl)
{
	CLEANUP(freep)
	char *socket = ctl->socket != NULL ? xstrdup(ctl->socket) : ctl_find_socket_or_usual(ctl);
	CLEANUP(client_freep) struct client *c = client_new(socket);
	struct bug_report r = {.missing = cJSON_CreateArray()};
	struct node n = {.client = c, .silences_max = client_is_url(socket) ? URL_SILENCES_MAX : 1};
	const time_t now = time(NULL);
	const char *path = ctl->operands[0];
	char when[32], usual_path[64];

	(void)strftime(when, sizeof when, "%Y%m%dT%H%M%SZ", gmtime(&now)); /* both fit */
	(void)snprintf(usual_path, sizeof usual_path, "coordfs-debug-%s.txt", when);
	path = path != NULL ? path : usual_path;
	(void)signal(SIGXFSZ, SIG_IGN); /* a file at its limit is an error of the write */
	r.out = strcmp(path, "-") == 0 ? stdout : create(path);
	(void)fprintf(r.out, "A report of coordctl %s (%s), from %s.\n" CONTENTS, coordfs_version,
		coordfs_commit, when);
	add_all(&r, &n, socket, ctl->log_file);
	if (r.is_mixed) {
		bug_report_section(&r, "warning");
		(void)fputs(MIXED "\n", r.out);
		(void)fputs("coordctl: " MIXED "\n", stderr);
	}
	bug_report_section(&r, "missing");
	print_missing(r.out, "", r.missing);
	if (r.out != stdout) {
		finish(r.out, path);
	}
	tell_user(ctl, path, r.missing);
	cJSON_Delete(r.missing);
	return CTL_OK;
}
