/*
 * once.c - reads and changes the record of a periodic job.
 */
#include "ctl/locks/once.h"

#include <poll.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "core/json.h"
#include "include/coordfs/cluster_time.h"
#include "ctl/http/cluster_time.h"
#include "ctl/ctl.h"
#include "ctl/http/retry.h"
#include "ctl/locks/record.h"
#include "ctl/locks/record_edit.h"
#include "ctl/run/signals.h"
#include "include/coordfs/queue.h"

#define AGAIN_MS 200u
#define OUTPUT_TTL_S (90 * 86400) /* arbitrary: a retired job's output goes in the end */

enum step {
	STEP_DONE,
	STEP_AGAIN,
	STEP_REFUSED,
};

/* --- the value ------------------------------------------------------------------------- */

static cJSON *body_of(const struct once *o, const char *suffix)
{
	cJSON *body = cJSON_CreateObject();
	char key[512];

	(void)snprintf(
		key, sizeof key, RECORD_DIR "%s/%s%s", o->period.name, o->grant->name, suffix);
	(void)cJSON_AddStringToObject(body, "key", key);
	return body;
}

/* Send a request that is safe to repeat. A lease must not run out while one node hangs. At a
 * socket, the caller begins again after a failure, and attends to signals in between. */
static struct answer ask(
	const struct once *o, struct client *c, const char *path, cJSON *body, uint64_t until_ms)
{
	return CALL(c, path, body, .is_idempotent = true, .deadline_ms = until_ms,
		.slow_ms = RETRY_BRISK_MS, .no_pause = !o->grant->caller.has_lease);
}

static enum step step_of(const struct once *o, const struct answer *a, const char *verb)
{
	if (a->status == 200 || a->status == 404) {
		return STEP_DONE;
	}
	if (answer_says(a, "write_lost")) {
		(void)fprintf(stderr,
			"coordctl: %s: this machine has lost a write to cache/ during the "
			"command\n",
			o->grant->name);
		return STEP_REFUSED;
	}
	(void)fprintf(stderr, "coordctl: cache/" RECORD_DIR "%s/%s cannot be %s: %s\n",
		o->period.name, o->grant->name, verb, answer_message(a));
	if (a->status == 403 && strcmp(ctl_text(a->json, "error"), "no_rule") != 0) {
		(void)fprintf(stderr,
			"coordctl: if another user has a job of this name, choose another name "
			"(--url and the socket are two users); "
			"otherwise let root run 'chmod 1777' on cache/" RECORD_DIR "%s\n",
			o->period.name);
	}
	return STEP_REFUSED;
}

/* With the timing of ask(). */
static enum step update(const struct once *o, struct client *c, uint64_t until_ms,
	struct record_edit e, struct answer *ret_answer)
{
	e.call = (struct call){.body = body_of(o, ""),
		.is_idempotent = true,
		.deadline_ms = until_ms,
		.slow_ms = RETRY_BRISK_MS,
		.no_pause = !o->grant->caller.has_lease};
	e.dir_mode = "1777"; /* for the jobs of all users */
	if (!record_edit(c, &e, ret_answer)) {
		return STEP_AGAIN;
	}
	return step_of(o, ret_answer, e.writes ? "written" : "read");
}

/* --- this run -------------------------------------------------------------------------- */

static const char *host_name(char ret_name[65])
{
	memset(ret_name, 0, 65);
	(void)gethostname(ret_name, 64); /* otherwise it is missing */
	return ret_name;
}

static bool is_ours(const struct once *o, const struct record *r)
{
	return strtoull(ctl_text(r->run, "token"), NULL, 10) == o->grant->token;
}

/* The time from which the job is overdue. A job that has failed stays so until it succeeds. */
static int64_t due_of(const struct once *o, const char *result, const struct record *r)
{
	const int64_t now_s = (int64_t)(cluster_time_ms() / 1000);
	const double was_s = ctl_number(r->run, "due");
	const bool has_failed = r->run != NULL && !is_ours(o, r) &&
				strcmp(ctl_text(r->run, "result"), RECORD_DONE) != 0;

	if (strcmp(result, RECORD_DONE) != 0 &&
		(has_failed || (was_s > 0 && was_s <= (double)now_s))) {
		return now_s - CLOCK_WRONG_MS / 1000;
	}
	return period_due(&o->period, now_s) + CLOCK_WRONG_MS / 1000;
}

static void describe(const struct once *o, const char *result, struct record *r)
{
	const int64_t due_s = due_of(o, result, r);
	char host[65], token[24];

	cJSON_Delete(r->run);
	r->run = cJSON_CreateObject();
	(void)snprintf(token, sizeof token, "%llu", (unsigned long long)o->grant->token);
	(void)cJSON_AddNumberToObject(r->run, "period", (double)o->period.start);
	(void)cJSON_AddNumberToObject(r->run, "due", (double)due_s);
	(void)cJSON_AddNumberToObject(r->run, "began", (double)o->began_unix_ms);
	(void)cJSON_AddNumberToObject(r->run, "node", (double)o->node);
	(void)cJSON_AddStringToObject(r->run, "host", host_name(host));
	(void)cJSON_AddStringToObject(r->run, "token", token);
	(void)cJSON_AddStringToObject(r->run, "result", result);
}

/* --- before the command ---------------------------------------------------------------- */

/* A period of the far future is of a machine whose clock was wrong. It must not keep the job from
 * being done until then. */
static bool counts(const struct once *o, int64_t start)
{
	return start >= o->period.start &&
	       start <= (int64_t)(cluster_time_ms() / 1000) + o->period.length_s;
}

static bool forbids_retry(const struct once *o, const char *result)
{
	if (o->retry == ONCE_RETRY_NEVER) {
		return strcmp(result, RECORD_NOT_STARTED) != 0;
	}
	return o->retry == ONCE_RETRY_CUT_SHORT &&
	       (strcmp(result, RECORD_FAILED) == 0 || strcmp(result, RECORD_MAX_TIME) == 0);
}

static enum once_verdict judge(const struct once *o, const struct record *r)
{
	if (counts(o, strtoll(r->done, NULL, 10))) {
		return ONCE_DONE;
	}
	if (is_ours(o, r) || !counts(o, (int64_t)ctl_number(r->run, "period")) ||
		!forbids_retry(o, ctl_text(r->run, "result"))) {
		return ONCE_RUNS;
	}
	if (o->grant->conflict != CTL_OK) { /* otherwise it is no failure */
		(void)fprintf(stderr,
			"coordctl: %s has run without success in this period, and is not run "
			"again: "
			"see 'coordctl lock runs'\n",
			o->grant->name);
	}
	return ONCE_TRIED;
}

/* Learn the number of the node, and the period. */
static enum step ask_node(struct once *o, struct client *c)
{
	struct answer a = {0};
	const bool known = cluster_time_ask(c, &a);

	o->node = (uint64_t)ctl_number(a.json, "id");
	period_place(&o->period, (int64_t)(cluster_time_began_ms() / 1000));
	answer_fini(&a);
	return known ? STEP_DONE : STEP_AGAIN;
}

struct beginning {
	struct once *once;
	enum once_verdict verdict;
};

/* record_edit.change */
static char *with_beginning(void *arg, const char *text)
{
	struct beginning *b = arg;
	CLEANUP(record_fini) struct record r;

	record_init(&r, text);
	b->verdict = judge(b->once, &r);
	if (b->verdict != ONCE_RUNS) {
		return NULL;
	}
	b->once->began_unix_ms = cluster_time_ms();
	b->once->began_ms = ctl_now_ms();
	describe(b->once, RECORD_RUNNING, &r);
	return record_text(&r);
}

static enum step try_begin(
	struct once *o, struct client *c, uint64_t until_ms, enum once_verdict *ret_verdict)
{
	struct beginning b = {o, ONCE_REFUSED};
	CLEANUP(answer_fini) struct answer a = {0};
	const enum step step = update(
		o, c, until_ms, (struct record_edit){.change = with_beginning, .arg = &b}, &a);

	(void)snprintf(
		o->began_version, sizeof o->began_version, "%s", ctl_text(a.json, "version"));
	*ret_verdict = b.verdict;
	return step;
}

enum once_verdict once_begin(struct once *o, struct client *c, struct grant *g)
{
	const uint64_t until_ms = ctl_now_ms() + RECORD_ASK_MAX_MS;
	enum once_verdict verdict = ONCE_REFUSED;

	o->grant = g;
	while (signals_pending_stop() == 0 && ctl_now_ms() < until_ms &&
		g->hold.state != HOLD_LOST) {
		enum step step = grant_renew(g, c, until_ms) ? ask_node(o, c) : STEP_AGAIN;

		if (step == STEP_DONE) {
			step = try_begin(o, c, until_ms, &verdict);
		}
		if (step != STEP_AGAIN) {
			return step == STEP_DONE ? verdict : ONCE_REFUSED;
		}
		(void)poll(NULL, 0, AGAIN_MS);
	}
	if (signals_pending_stop() == 0) {
		(void)fprintf(stderr,
			"coordctl: %s: the cluster does not say whether the command has succeeded "
			"in "
			"this period: try again\n",
			g->name);
	}
	return ONCE_REFUSED;
}

/* --- after the command ----------------------------------------------------------------- */

/* A command that coordctl has ended is not done, whatever its exit status. */
static const char *result_of(const struct run_end *end)
{
	switch (end->outcome) {
	case RUN_EXITED:
		return end->status == 0 ? RECORD_DONE : RECORD_FAILED;
	case RUN_NOT_STARTED:
	case RUN_NOT_HELD:
		return RECORD_NOT_STARTED;
	case RUN_MAX_TIME:
	case RUN_TIMEOUT:
		return RECORD_MAX_TIME;
	case RUN_STOPPED:
		return "stopped";
	case RUN_LOST:
		return "lost";
	case RUN_KILLED:
		return "killed";
	}
	UNREACHABLE();
}

static bool is_later(const struct once *o, int64_t start)
{
	return start > o->period.start && counts(o, start);
}

static void mark_done(const struct once *o, struct record *r)
{
	const time_t now = (time_t)(cluster_time_ms() / 1000);
	char host[65], when[32];
	struct tm tm;

	(void)localtime_r(&now, &tm);
	(void)strftime(when, sizeof when, "%F %T", &tm);
	(void)snprintf(r->done, sizeof r->done, "%lld done %s on %s", (long long)o->period.start,
		when, host_name(host));
}

struct ending {
	const struct once *once;
	const struct run_end *end;
	uint64_t duration_ms;
};

/* A success is written whoever has the lock by now, unless its results may be lost. It is also
 * written if the record has it already: an earlier try may have left it on this node only.
 * What the record says of a later period stays. */
static char *with_end(void *arg, const char *text)
{
	const struct ending *e = arg;
	const struct once *o = e->once;
	const struct run_end *end = e->end;
	const char *result = result_of(end);
	CLEANUP(record_fini) struct record r;

	record_init(&r, text);
	if (strcmp(result, RECORD_DONE) != 0 && !is_ours(o, &r)) {
		return NULL; /* a later run has begun */
	}
	if (strcmp(result, RECORD_DONE) == 0 && !is_later(o, strtoll(r.done, NULL, 10))) {
		mark_done(o, &r);
	}
	if (is_later(o, (int64_t)ctl_number(r.run, "period"))) {
		return record_text(&r);
	}
	describe(o, result, &r);
	(void)cJSON_AddNumberToObject(r.run, "status", end->status);
	(void)cJSON_AddNumberToObject(r.run, "duration_ms", (double)e->duration_ms);
	if (end->killer[0] != '\0') {
		(void)cJSON_AddStringToObject(r.run, "killed_by", end->killer);
	}
	return record_text(&r);
}

/* A success follows what the command has written through this node. */
static enum step try_end(const struct once *o, struct client *c, uint64_t until_ms,
	const struct run_end *end, uint64_t duration_ms)
{
	struct ending ending = {o, end, duration_ms};
	struct record_edit edit = {.change = with_end, .arg = &ending};
	CLEANUP(answer_fini) struct answer a = {0};

	if (strcmp(result_of(end), RECORD_DONE) == 0) {
		edit.after = o->began_version;
	}
	return update(o, c, until_ms, edit, &a);
}

/* If this is refused, as by a full store, the record has the result all the same. The last output
 * goes first, because it may be another user's. */
static void store_output(const struct once *o, struct client *c)
{
	CLEANUP(freep) char *output = stderr_copy_tail(o->errors);
	CLEANUP(answer_fini) struct answer a = {0};
	char text[64 + JSON_QUOTED_MAX(CORE_OUTPUT_MAX)];
	cJSON *body;
	int len;

	if (output[0] == '\0') {
		return;
	}
	len = snprintf(text, sizeof text,
		"{\"token\":\"%llu\",\"output\":", (unsigned long long)o->grant->token);
	memcpy(json_quote(text + len, output, strlen(output)), "}\n", 3);
	a = ask(o, c, "/cache/remove", body_of(o, RECORD_OUTPUT), call_in(RECORD_ASK_MAX_MS));
	answer_fini(&a);
	body = body_of(o, RECORD_OUTPUT);
	(void)cJSON_AddStringToObject(body, "value", text);
	(void)cJSON_AddStringToObject(body, "mode", "0600");
	(void)cJSON_AddNumberToObject(body, "ttl", OUTPUT_TTL_S);
	a = ask(o, c, "/cache/write", body, call_in(RECORD_ASK_MAX_MS));
	if (a.status == 403) {
		(void)fprintf(stderr, "coordctl: %s: the output is not kept: %s\n", o->grant->name,
			answer_message(&a));
	}
}

bool once_end(const struct once *o, struct client *c, const struct run_end *end)
{
	const uint64_t now_ms = ctl_now_ms();
	const uint64_t until_ms =
		now_ms + (end->outcome == RUN_EXITED ? RECORD_ASK_MAX_MS : RECORD_LOST_MAX_MS);
	const bool succeeded = strcmp(result_of(end), RECORD_DONE) == 0;
	enum step step;

	while ((step = try_end(o, c, until_ms, end, now_ms - o->began_ms)) == STEP_AGAIN &&
		ctl_now_ms() < until_ms) {
		(void)poll(NULL, 0, AGAIN_MS);
	}
	if (step == STEP_DONE && !succeeded) {
		store_output(o, c);
	}
	if (step == STEP_DONE || !succeeded) {
		return true;
	}
	(void)fprintf(stderr,
		"coordctl: %s: the command has succeeded, but the cluster does not know: it may "
		"run "
		"again in this period\n",
		o->grant->name);
	return false;
}
