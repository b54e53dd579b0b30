/*
 * report.c - coordctl status, members, restart, salvage, events: reports of the node, for people.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "include/coordfs/trace.h"
#include "ctl/http/client.h"
#include "ctl/http/one_node.h"
#include "ctl/http/url_credentials.h"
#include "ctl/ctl.h"
#include "ctl/cluster/progress.h"
#include "ctl/cluster/redis_servers.h"
#include "ctl/cluster/status_rules.h"
#include "ctl/cron/title.h"
#include "ctl/table.h"

/* --- status ---------------------------------------------------------------------------- */

static const char *const reports[] = {
	"raft", "nodes", "locks", "queues", "cache", "version", "problems", "store"};
static const char *const paths[] = {"/raft/status", "/nodes", "/lock/status", "/queue/status",
	"/cache/status", "/version", "/problems", "/store/status"};

enum report {
	RAFT,
	NODES,
	LOCKS,
	QUEUES,
	CACHE,
	VERSION,
	PROBLEMS,
	STORE, /* releases up to 0.7.0 lack it */
	REPORTS
};

/* Can the asked node not reach this one? */
static bool is_cut_off(const cJSON *node)
{
	return cJSON_IsFalse(cJSON_GetObjectItemCaseSensitive(node, "reachable"));
}

/* `outdated`: the asked node is catching up, so it does not know who has a session. Releases up to
 * 0.5.0 report no state. */
static const char *state_of(const cJSON *node, bool outdated)
{
	if (cJSON_HasObjectItem(node, "state")) {
		return ctl_text(node, "state");
	}
	if (cJSON_HasObjectItem(node, "catching_up")) {
		return "catching-up";
	}
	if (outdated) {
		return "unknown";
	}
	if (!ctl_is(node, "live")) {
		return "dead";
	}
	return is_cut_off(node) ? "unreachable" : "live";
}

static void print_nodes(const cJSON *nodes, const cJSON *raft)
{
	const uint64_t leader = (uint64_t)ctl_number(raft, "leader");
	const bool outdated =
		cJSON_HasObjectItem(raft, "catching_up") && ctl_number(raft, "lease_ms") == 0;
	const cJSON *const list = cJSON_GetObjectItemCaseSensitive(nodes, "nodes");
	const cJSON *node;

	(void)printf("%4s  %-11s %-8s %-21s %s\n", "NODE", "STATE", "ROLE", "ADDRESS", "HOST");
	cJSON_ArrayForEach(node, list)
	{
		const uint64_t id = (uint64_t)ctl_number(node, "id");
		CLEANUP(freep) char *host = table_name(ctl_text(node, "host"));
		char progress[PROGRESS_TEXT_MAX];
		const bool behind = progress_text(node, progress);

		(void)printf("%4" PRIu64 "  %-11s %-8s %-21s %s%s%s%s\n", id,
			state_of(node, outdated),
			id == leader            ? "leader"
			: ctl_is(node, "voter") ? "voter"
						: "learner",
			ctl_text(node, "addr"), cJSON_HasObjectItem(node, "host") ? host : "-",
			ctl_is(node, "self") ? "  (asked)" : "", behind ? "  " : "", progress);
	}
}

static void print_worker(const cJSON *worker)
{
	CLEANUP(freep) char *command = table_text(ctl_text(worker, "command"), true);
	const char *field = cJSON_HasObjectItem(worker, "pod") ? "pod" : "host";
	CLEANUP(freep) char *host = table_name(ctl_text(worker, field));

	(void)printf("  The worker is %s", command);
	if (ctl_number(worker, "pid") != 0) {
		(void)printf(", pid %.0f", ctl_number(worker, "pid"));
	}
	if (cJSON_HasObjectItem(worker, field)) {
		(void)printf(", on %s", host);
	}
	(void)puts(".");
}

/* Print the names that `coordctl explain` takes, each once. */
static void print_problem_names(const cJSON *problems)
{
	const char *before = "For the cause, see ";
	const cJSON *problem;

	cJSON_ArrayForEach(problem, problems)
	{
		const char *name = ctl_text(problem, "problem");
		const cJSON *first = problems->child;

		while (strcmp(ctl_text(first, "problem"), name) != 0) {
			first = first->next;
		}
		if (first == problem && name[0] != '\0') {
			(void)printf("%s'coordctl explain %s'", before, name);
			before = ", ";
		}
	}
	if (before[0] == ',') {
		(void)puts(".");
	}
}

/* The caller frees it. */
static char *title_of(const cJSON *problem)
{
	CLEANUP(freep) char *name = table_name(ctl_shown_name(problem));
	const char *kind = ctl_text(problem, "kind");
	char *title = NULL;

	if (!cJSON_HasObjectItem(problem, "name")) {
		return xstrdup(kind);
	}
	if (strcmp(kind, "cron job") == 0) {
		return cron_title(ctl_text(problem, "name"));
	}
	NEED_MEMORY(asprintf(&title, "%s %s", kind, name) >= 0);
	return title;
}

/* "Node 1 is n1, node 3 is n3." Scripts match the line of the problem, so this is another one. */
static void print_hosts(const cJSON *hosts)
{
	const cJSON *row;

	cJSON_ArrayForEach(row, hosts)
	{
		CLEANUP(freep) char *host = table_name(ctl_text(row, "host"));

		(void)printf("%s %.0f is %s%s", row == hosts->child ? "  Node" : ", node",
			ctl_number(row, "node"), host, row->next == NULL ? ".\n" : "");
	}
}

#define REASONS_MAX_MS 2000u /* for all requests about failing queues; arbitrary */

/* Everybody may read the report, so the reasons take requests of their own, which may be refused.
 */
static void add_reasons(struct client *c, cJSON *report)
{
	const uint64_t deadline_ms = call_in(REASONS_MAX_MS);
	cJSON *problem;

	cJSON_ArrayForEach(problem, cJSON_GetObjectItemCaseSensitive(report, "problems"))
	{
		CLEANUP(answer_fini) struct answer a = {0};
		cJSON *body;

		if (!cJSON_HasObjectItem(problem, "job") || ctl_left_ms(deadline_ms) == 0) {
			continue;
		}
		body = body_with("queue_name", ctl_text(problem, "name"));
		a = CALL(c, "/queue/show", body_add(body, "id", ctl_text(problem, "job")),
			.deadline_ms = deadline_ms);
		if (cJSON_HasObjectItem(a.json, "reason")) {
			(void)cJSON_AddStringToObject(
				problem, "reason", ctl_text(a.json, "reason"));
		}
	}
}

static void print_last_failure(const cJSON *problem)
{
	CLEANUP(freep) char *job = table_name(ctl_text(problem, "job"));
	CLEANUP(freep) char *reason = table_text(ctl_text(problem, "reason"), true);
	const bool fails = strcmp(ctl_text(problem, "problem"), "queue_failing") == 0;
	const char *what = fails ? "has failed" : "was given back";

	if (cJSON_HasObjectItem(problem, "reason")) {
		(void)printf("  Job %s %s last: %s\n", job, what, reason);
	} else {
		(void)printf("  Job %s %s last.\n", job, what);
	}
}

/* `has_two_voters` is no problem of the report, so that `status --check` accepts such a cluster. */
static void print_problems(const cJSON *report, bool has_two_voters)
{
	const cJSON *problems = cJSON_GetObjectItemCaseSensitive(report, "problems");
	const double more = ctl_number(report, "total") - cJSON_GetArraySize(problems);
	const cJSON *problem;
	bool well = status_has_no_fault(report);

	cJSON_ArrayForEach(problem, problems)
	{
		CLEANUP(freep) char *title = title_of(problem);

		(void)printf("%c %s: %s\n", ctl_is(problem, "grave") ? '!' : '-', title,
			ctl_text(problem, "text"));
		if (cJSON_HasObjectItem(problem, "worker")) {
			print_worker(cJSON_GetObjectItemCaseSensitive(problem, "worker"));
		} else {
			print_hosts(cJSON_GetObjectItemCaseSensitive(problem, "hosts"));
		}
		if (cJSON_HasObjectItem(problem, "job")) {
			print_last_failure(problem);
		}
		if (cJSON_HasObjectItem(problem, "advice")) {
			(void)printf("  Next step: %s.\n", ctl_text(problem, "advice"));
		}
	}
	if (more > 0) {
		(void)printf("- and %.0f more\n", more);
	} else if (ctl_is(report, "cut")) {
		(void)puts(
			"- and perhaps more: there are too many queues, locks or jobs to examine");
		well = false;
	}
	print_problem_names(problems);
	if (has_two_voters) {
		(void)puts("There are only two voters: the loss of either stops the cluster. Add a "
			   "third.");
	}
	if (problems != NULL) {
		(void)puts(!well ? ""
			   : cJSON_GetArraySize(problems) > 0 || has_two_voters
				   ? "All else is well.\n"
				   : "All is well.\n");
	}
}

static unsigned count_voters(const cJSON *nodes)
{
	const cJSON *node;
	unsigned voters = 0;

	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(nodes, "nodes"))
	{
		voters += ctl_is(node, "voter");
	}
	return voters;
}

static void warn_of_one_voter(const cJSON *nodes)
{
	if (count_voters(nodes) == 1 &&
		cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(nodes, "nodes")) > 1) {
		(void)puts("There is only one voter: its loss stops the cluster. See 'coordctl "
			   "members promote --help'.\n");
	}
}

/* Releases up to 0.7.0 do not report the figure. */
static void print_tolerance(const cJSON *nodes)
{
	const double tolerance = ctl_number(nodes, "failure_tolerance");

	if (tolerance > 1) {
		(void)printf("Any %.0f servers may fail now.\n", tolerance);
	} else if (cJSON_HasObjectItem(nodes, "failure_tolerance")) {
		(void)puts(tolerance == 1 ? "Any one server may fail now."
					  : "No server may fail now.");
	}
}

static void print_total(const cJSON *report, const char *field, const char *noun)
{
	const double total = ctl_number(report, field);

	(void)printf("%.0f %s%s, ", total, noun, total == 1 ? "" : "s");
}

static void print_status(const struct answer *a)
{
	const cJSON *raft = a[RAFT].json;
	const double clients = ctl_number(a[NODES].json, "clients");

	print_problems(a[PROBLEMS].json, count_voters(a[NODES].json) == 2);
	redis_servers_print(a[STORE].json, a[PROBLEMS].json);
	warn_of_one_voter(a[NODES].json);
	print_nodes(a[NODES].json, raft);
	print_tolerance(a[NODES].json);
	if (clients > 0) {
		(void)printf("%.0f %s: 'coordctl clients [PATTERN]' has the names\n", clients,
			clients == 1 ? "client" : "clients");
	}
	(void)printf("\nterm %.0f, log %.0f committed, %.0f applied here\n",
		ctl_number(raft, "term"), ctl_number(raft, "commit"), ctl_number(raft, "applied"));
	print_total(a[LOCKS].json, "total", "lock");
	print_total(a[QUEUES].json, "total", "queue");
	print_total(a[CACHE].json, "values", "value");
	(void)printf("%.1f MiB of messages and values\n",
		ctl_number(a[QUEUES].json, "store_bytes") / (1 << 20));
	if (ctl_number(raft, "disk_size") != 0) {
		(void)printf("%.1f GiB of %.1f GiB are free on the disk of this node\n",
			ctl_number(raft, "disk_free") / (1 << 30),
			ctl_number(raft, "disk_size") / (1 << 30));
	}
	(void)printf("coordfs %s\n", ctl_text(a[VERSION].json, "version"));
}

static void print_reports(const struct answer *a, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		(void)printf("%s\"%s\":%.*s", i == 0 ? "{" : ",", reports[i],
			(int)strcspn(a[i].text, "\n"), a[i].text);
	}
	(void)printf("}\n");
}

#define PENDING_PAUSE_MS 50 /* arbitrary */

int ctl_status(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	struct answer a[REPORTS];
	size_t n;
	bool well;

	for (size_t i = 0; i < STORE; i++) {
		a[i] = client_must(c, paths[i], NULL);
	}
	while (ctl_is(a[PROBLEMS].json, "pending")) { /* on a client, for a second at most */
		answer_fini(&a[PROBLEMS]);
		(void)poll(NULL, 0, PENDING_PAUSE_MS);
		a[PROBLEMS] = client_must(c, paths[PROBLEMS], NULL);
	}
	a[STORE] = CALL(c, paths[STORE], .deadline_ms = call_in(REPORT_MAX_MS));
	n = a[STORE].status == 200 ? REPORTS : STORE;
	one_node_align(c, paths, a, n);
	if (ctl->json) {
		print_reports(a, n);
	} else {
		add_reasons(c, a[PROBLEMS].json);
		print_status(a);
	}
	client_warn_if_behind(a[RAFT].json);
	well = status_succeeds(a[RAFT].json, a[PROBLEMS].json, ctl->checks);
	for (size_t i = 0; i < REPORTS; i++) {
		answer_fini(&a[i]);
	}
	return well ? CTL_OK : CTL_NO;
}

/* --- members --------------------------------------------------------------------------- */

int ctl_members(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	struct answer a[NODES + 1];

	a[RAFT] = client_must(c, paths[RAFT], NULL);
	client_need_members(a[RAFT].json); /* a server knows them from its start */
	a[NODES] = client_must(c, paths[NODES], NULL);
	if (ctl->json) {
		(void)fputs(a[NODES].text, stdout);
	} else {
		one_node_align(c, paths, a, ARRAY_SIZE(a));
		print_nodes(a[NODES].json, a[RAFT].json);
		print_tolerance(a[NODES].json);
	}
	client_warn_if_behind(a[RAFT].json);
	answer_fini(&a[RAFT]);
	answer_fini(&a[NODES]);
	return CTL_OK;
}

/* Say which machine the number has meant. `nodes`: the report from before the change, or NULL. */
static void print_changed(const cJSON *nodes, double id, const char *op)
{
	const cJSON *node;

	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(nodes, "nodes"))
	{
		CLEANUP(freep) char *host = table_name(ctl_text(node, "host"));
		const bool has_host = cJSON_HasObjectItem(node, "host");

		if (ctl_number(node, "id") == id) {
			(void)printf("node %.0f (%s%s%s) is %sd\n", id, ctl_text(node, "addr"),
				has_host ? ", host " : "", has_host ? host : "", op);
		}
	}
}

/* Returns the number of the member that has this address, with or without the port. A name is for
 * a node that is gone, so the removal of a live one is taken for a mistake while a voter is down.
 */
static double member_at(const cJSON *nodes, const char *name, bool remove)
{
	const size_t len = strlen(name);
	const cJSON *node, *found = NULL, *down = NULL;
	unsigned matches = 0;

	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(nodes, "nodes"))
	{
		const char *addr = ctl_text(node, "addr");

		if (strncmp(addr, name, len) == 0 && (addr[len] == '\0' || addr[len] == ':')) {
			found = node;
			matches++;
		} else if (ctl_is(node, "voter") && (!ctl_is(node, "live") || is_cut_off(node))) {
			down = node;
		}
	}
	if (matches != 1) {
		ctl_fail(CTL_FAILED, "%s the address '%s': 'coordctl members' lists them",
			matches == 0 ? "no member has" : "several members have", name);
	}
	if (remove && down != NULL && ctl_is(found, "live") && !is_cut_off(found)) {
		ctl_fail(CTL_FAILED,
			"%s stays, because it runs and %s is down: start or remove "
			"that one first",
			name, ctl_text(down, "addr"));
	}
	return ctl_number(found, "id");
}

int ctl_members_change(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	const char *op = ctl->command + strlen("members "), *whom = ctl->operands[0];
	cJSON *body = cJSON_CreateObject();
	CLEANUP(answer_fini) struct answer before = {0};
	struct answer a;

	(void)cJSON_AddStringToObject(body, "op", op);
	if (strcmp(op, "add") == 0 || whom[strspn(whom, "0123456789")] == '\0') {
		before = CALL(
			c, "/nodes", .deadline_ms = call_in(REPORT_MAX_MS)); /* for the names */
		(void)cJSON_AddStringToObject(body, strcmp(op, "add") == 0 ? "addr" : "id", whom);
	} else {
		before = client_must(c, "/nodes", NULL);
		(void)cJSON_AddNumberToObject(
			body, "id", member_at(before.json, whom, strcmp(op, "remove") == 0));
	}
	a = client_must(c, "/members", body);
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else if (strcmp(op, "add") == 0) {
		(void)printf("%s is node %.0f: start it with --join and --listen %s\n", whom,
			ctl_number(a.json, "id"), whom);
	} else {
		print_changed(before.json, ctl_number(a.json, "id"), op);
	}
	answer_fini(&a);
	return CTL_OK;
}

/* Two members have one address while they swap. At any other time, that is a mistake. */
static void warn_of_shared_address(const cJSON *nodes, double id, const char *addr)
{
	const cJSON *node;

	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(nodes, "nodes"))
	{
		if (ctl_number(node, "id") != id && strcmp(ctl_text(node, "addr"), addr) == 0) {
			(void)fprintf(stderr,
				"coordctl: warning: node %.0f has this address too: move one of "
				"the two\n",
				ctl_number(node, "id"));
		}
	}
}

int ctl_members_move(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	const char *whom = ctl->operands[0], *addr = ctl->operands[1];
	CLEANUP(answer_fini) struct answer before = client_must(c, "/nodes", NULL);
	CLEANUP(answer_fini) struct answer a = {0};
	cJSON *body = cJSON_CreateObject();

	(void)cJSON_AddStringToObject(body, "op", "move");
	(void)cJSON_AddStringToObject(body, "addr", addr);
	if (whom[strspn(whom, "0123456789")] == '\0') {
		(void)cJSON_AddStringToObject(body, "id", whom);
	} else {
		(void)cJSON_AddNumberToObject(body, "id", member_at(before.json, whom, false));
	}
	a = client_must(c, "/members", body);
	warn_of_shared_address(before.json, ctl_number(a.json, "id"), addr);
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else {
		(void)printf("node %.0f is moved to %s%s\n", ctl_number(a.json, "id"), addr,
			ctl_is(a.json, "pending") ? " on this server only, until a majority works: "
						    "run the command on "
						    "the other servers too"
						  : "");
	}
	return CTL_OK;
}

/* --- restart --------------------------------------------------------------------------- */

/* It takes some milliseconds after the answer, unless something new gets in the way
 * (daemon/supervision/restart.h).
 */
#define REPLACED_MS 12000

#define SAME_NODE_CHECKS 3 /* a proxy with round robin fails the first; arbitrary */

/* Ends the process if `a` is from another node than `first`. */
static void expect_same_node(const struct answer *first, const struct answer *a)
{
	if (one_node_differs(first, a)) {
		ctl_fail(CTL_FAILED,
			"--url leads to several nodes (%" PRIu64 " and %" PRIu64
			"): give the address of one node, or run this command there",
			first->node, a->node);
	}
}

/* client_must() for a report that has to come from the node of `first`. */
static struct answer report_of(struct client *c, const struct answer *first, const char *path)
{
	const struct answer a = client_must(c, path, NULL);

	expect_same_node(first, &a);
	return a;
}

/* Restart the node that has sent `before`. */
static void ask_to_restart(struct client *c, const struct answer *before)
{
	struct answer a;

	ctl_progress("no node was restarted");
	for (int i = 0; before->node != 0 && i < SAME_NODE_CHECKS; i++) {
		a = report_of(c, before, paths[VERSION]);
		answer_fini(&a);
	}
	ctl_progress("%s", "");
	a = client_must(c, "/restart", cJSON_CreateObject());
	if (a.node != 0) {
		ctl_progress("node %" PRIu64 " has accepted the request to restart", a.node);
	}
	expect_same_node(before, &a);
	answer_fini(&a);
}

/* The predecessor closes its connections when the new one begins. */
static bool is_replaced(struct client *c)
{
	struct pollfd p = {.fd = client_fd(c), .events = POLLIN | POLLRDHUP};

	return p.fd < 0 || poll(&p, 1, REPLACED_MS) > 0;
}

/* Fails unless the new coordd has the session of `first` with all that it held. */
static void expect_same_session(struct client *c, const struct answer *first)
{
	CLEANUP(answer_fini) struct answer a = report_of(c, first, paths[RAFT]);
	const cJSON *before = first->json;
	const char *how = ctl_text(a.json, "takeover");
	const bool has_taken_over = strcmp(how, "taken-over") == 0;
	/* The old one may have been without a session, and have waited for one. */
	const bool is_same =
		ctl_number(before, "session") == ctl_number(a.json, "session") ||
		(ctl_number(before, "session") == 0 && ctl_number(a.json, "session") != 0);

	if (is_same && strcmp(how, "leases-lapsed") == 0) {
		ctl_fail(CTL_FAILED,
			"the new coordd runs, but its start was too slow for commands of 'lock "
			"run', "
			"'queue run' or 'cron', which have lost their locks or jobs: see its log");
	}
	if (!has_taken_over || !is_same) {
		ctl_fail(CTL_FAILED,
			"the new coordd runs, but the locks and jobs of this machine are lost "
			"(%s), "
			"and their holders were signalled: see its log",
			has_taken_over || strcmp(how, "none") == 0 ? "its session has ended" : how);
	}
}

int ctl_restart(const struct ctl *ctl)
{
	struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer before = client_must(c, paths[RAFT], NULL);
	struct answer a;

	client_stay(c);
	ask_to_restart(c, &before);
	if (!is_replaced(c)) {
		ctl_fail(CTL_FAILED, "the old coordd goes on%s: its log says why",
			client_is_url(ctl->socket) ? ", unless a proxy hides its end" : "");
	}
	client_free(c);
	c = client_new(ctl->socket);
	client_stay(c);
	/* It first loads its state, which may be large, or come over a slow link. */
	a = CALL(c, "/version");
	if (a.error == -ETIMEDOUT) {
		ctl_fail(CTL_FAILED, "the new coordd has not taken over yet: see its log");
	}
	answer_fini(&a);
	expect_same_session(c, &before);
	a = report_of(c, &before, paths[VERSION]);
	if (ctl->json) {
		(void)printf("%s", a.text);
	} else {
		(void)printf("coordd %s has taken over\n", ctl_text(a.json, "version"));
	}
	answer_fini(&a);
	client_free(c);
	return CTL_OK;
}

/* --- salvage --------------------------------------------------------------------------- */

int ctl_salvage(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = client_must(c, "/salvage", cJSON_CreateObject());
	const cJSON *queues = cJSON_GetObjectItemCaseSensitive(a.json, "given_up");

	for (const cJSON *q = queues != NULL && !ctl->json ? queues->child : NULL; q != NULL;
		q = q->next) {
		CLEANUP(freep) char *name = table_name(ctl_text(q, "queue_name"));
		const double count = ctl_number(q, "count");

		(void)printf("%s: %.0f %s given up; 'coordctl queue skip' removes %s\n", name,
			count, count == 1 ? "message is" : "messages are",
			count == 1 ? "it" : "them");
	}
	if (a.node != 0) {
		(void)fprintf(stderr, "coordctl: node %" PRIu64 " has answered\n", a.node);
	}
	(void)fputs(ctl->json ? a.text : "The node applies the log again.\n", stdout);
	return CTL_OK;
}

/* --- events ---------------------------------------------------------------------------- */

struct lines {
	bool json;
	char *rest; /* owned; an incomplete line */
	size_t len;
};

static void print_time(double unix_ms)
{
	time_t seconds = (time_t)(unix_ms / 1000);
	struct tm tm;
	char when[32];

	(void)localtime_r(&seconds, &tm);
	(void)strftime(when, sizeof when, "%F %T", &tm);
	(void)printf("%s", when);
}

/* Quote strings: a name may look like another field, or contain a terminal escape sequence. */
static void print_value(const cJSON *field)
{
	CLEANUP(freep) char *value = NULL;
	size_t len;

	if (!cJSON_IsString(field)) {
		value = ctl_json(field);
		(void)printf(" %s=%s", field->string, value);
		return;
	}
	len = strlen(field->valuestring);
	value = xmalloc(TRACE_NAME_BYTES(len));
	(void)printf(" %s=%s", field->string, trace_name(value, field->valuestring, len));
}

static void print_event(const char *line)
{
	cJSON *event = cJSON_Parse(line);
	const cJSON *field;

	print_time(ctl_number(event, "time"));
	(void)printf("  %-18s", ctl_text(event, "event"));
	cJSON_ArrayForEach(field, event)
	{
		if (strcmp(field->string, "n") != 0 && strcmp(field->string, "time") != 0 &&
			strcmp(field->string, "event") != 0) {
			print_value(field);
		}
	}
	(void)putchar('\n');
	cJSON_Delete(event);
}

/* Detect a closed pipe without writing: head(1) may have exited. Raises SIGPIPE, as a write
 * would. */
static bool is_read(void)
{
	struct pollfd out = {.fd = STDOUT_FILENO};

	if (poll(&out, 1, 0) > 0 && (out.revents & POLLERR) != 0) {
		(void)raise(SIGPIPE);
		return false;
	}
	return true;
}

static bool on_piece(void *arg, const char *data, size_t len)
{
	struct lines *l = arg;
	char *line, *end;

	if (len == 0) {
		return is_read();
	}
	l->rest = xrealloc(l->rest, l->len + len + 1);
	memcpy(l->rest + l->len, data, len);
	l->len += len;
	l->rest[l->len] = '\0';
	for (line = l->rest; (end = strchr(line, '\n')) != NULL; line = end + 1) {
		*end = '\0';
		if (strcmp(line, "{\"event\":\"events.idle\"}") == 0) {
			continue; /* it only keeps a proxy from closing the stream */
		}
		if (l->json) {
			(void)puts(line);
		} else {
			print_event(line);
		}
	}
	l->len -= (size_t)(line - l->rest);
	memmove(l->rest, line, l->len + 1);
	return fflush(stdout) == 0;
}

/* Print a stream, which ends with its token at the latest. Ends the process then, unless the token
 * file has another token. */
static void follow_events(const struct ctl *ctl, const char *path)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(freep) char *token = client_is_url(client_node(c)) ? url_token() : NULL;
	struct lines l = {.json = ctl->json};
	CLEANUP(answer_fini)
	struct answer a = CALL(c, path, .deadline_ms = CALL_NEVER, .piece = on_piece, .arg = &l);

	free(l.rest);
	if (token == NULL || ferror(stdout) || !url_token_refused(token, false)) {
		client_need_status(c, &a);
		ctl_fail(CTL_FAILED, "%s",
			a.status == 200 ? "the node has ended" : answer_message(&a));
	}
}

int ctl_events(const struct ctl *ctl)
{
	follow_events(ctl, "/events?kept=1");
	for (;;) {
		(void)fputs("coordctl: reconnecting with the new token: events may be missing\n",
			stderr);
		follow_events(ctl, "/events");
	}
}
