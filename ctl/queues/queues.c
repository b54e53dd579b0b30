/*
 * queues.c - coordctl queue list, peek, dead, delayed, set: commands that take no message.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base64.h"
#include "ctl/ctl.h"
#include "ctl/queues/failure.h"
#include "ctl/queues/message.h"
#include "ctl/queues/missing.h"
#include "ctl/table.h"
#include "ctl/when.h"
#include "include/coordfs/queue.h"

struct dead_name {
	char text[CORE_NAME_MAX + sizeof CORE_QUEUE_DEAD];
};

static struct dead_name dead_of(const char *queue)
{
	struct dead_name name;

	(void)snprintf(name.text, sizeof name.text, "%s" CORE_QUEUE_DEAD, queue);
	return name;
}

/* --- list ------------------------------------------------------------------------------ */

static void add_limit(struct table *t, double limit)
{
	if (limit == 0) {
		table_add(t, "-");
	} else {
		table_add(t, "%.16g", limit);
	}
}

static void add_count(struct table *t, const cJSON *queue, const char *field)
{
	if (cJSON_HasObjectItem(queue, field)) {
		table_add(t, "%.0f", ctl_number(queue, field));
	} else {
		table_add(t, "?");
	}
}

/* Scripts may count the columns, so the delayed messages have none of their own. */
static void add_depth(struct table *t, const cJSON *queue)
{
	if (ctl_number(queue, "delayed") > 0) {
		table_add(t, "%.0f+%.0f", ctl_number(queue, "depth"), ctl_number(queue, "delayed"));
	} else {
		table_add(t, "%.0f", ctl_number(queue, "depth"));
	}
}

/* NULL: the queue has none. */
static const char *rate_of(const cJSON *queue)
{
	const char *rate = ctl_text(queue, "rate");

	return rate[0] != '\0' && strcmp(rate, "0") != 0 ? rate : NULL;
}

/* Scripts may count the columns, so only a terminal gets RATE and KEEP-RESULTS. */
static bool shows_batch_settings(const cJSON *report)
{
	const cJSON *queue;

	cJSON_ArrayForEach(queue, cJSON_GetObjectItemCaseSensitive(report, "queues"))
	{
		if (rate_of(queue) != NULL || ctl_number(queue, "keep_results_ms") != 0) {
			return isatty(STDOUT_FILENO);
		}
	}
	return false;
}

static void tell_dropped_lines(const cJSON *report)
{
	const cJSON *queue;

	(void)fflush(stdout); /* keeps the output in order */
	cJSON_ArrayForEach(queue, cJSON_GetObjectItemCaseSensitive(report, "queues"))
	{
		const double n = ctl_number(queue, "dropped_lines");

		if (n > 0) {
			CLEANUP(freep) char *name = table_text(ctl_text(queue, "name"), true);

			(void)fprintf(stderr,
				"coordctl: %s: whole_lines has dropped %.0f %s without a newline\n",
				name, n, n == 1 ? "line" : "lines");
		}
	}
}

/* Scripts may count the columns, so only a terminal gets FAILED and TO RETRY. */
static bool shows_failures(const cJSON *report)
{
	const cJSON *queue;

	cJSON_ArrayForEach(queue, cJSON_GetObjectItemCaseSensitive(report, "queues"))
	{
		if (ctl_number(queue, "failed") > 0 || ctl_number(queue, "to_retry") > 0) {
			return isatty(STDOUT_FILENO);
		}
	}
	return false;
}

int ctl_queue_list(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = client_report(c, "/queue/status");
	const bool is_wide = shows_batch_settings(a.json);
	const bool has_failures = shows_failures(a.json);
	const struct {
		const char *title;
		bool is_shown;
	} columns[] = {{"MESSAGES", true}, {"IN FLIGHT", true}, {"FAILED", has_failures},
		{"TO RETRY", has_failures}, {"READERS", true}, {"NODE", true},
		{"MAX-DELIVERIES", true}, {"TIMEOUT", true}, {"MAX-DEPTH", true}, {"RATE", is_wide},
		{"KEEP-RESULTS", is_wide}, {"QUEUE", true}};
	struct table t = {
		.columns = ARRAY_SIZE(columns) - (is_wide ? 0 : 2) - (has_failures ? 0 : 2)};
	const cJSON *queue;

	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else {
		for (size_t i = 0; i < ARRAY_SIZE(columns); i++) {
			if (columns[i].is_shown) {
				table_add(&t, "%s", columns[i].title);
			}
		}
		cJSON_ArrayForEach(queue, cJSON_GetObjectItemCaseSensitive(a.json, "queues"))
		{
			add_depth(&t, queue);
			add_count(&t, queue, "in_hand");
			if (has_failures) {
				add_count(&t, queue, "failed");
				add_count(&t, queue, "to_retry");
			}
			if (ctl_is(queue, "paused")) {
				table_add(&t, "paused");
			} else {
				add_count(&t, queue, "readers");
			}
			table_add(&t, "%.0f", ctl_number(queue, "owner"));
			add_limit(&t, ctl_number(queue, "max_deliveries"));
			add_limit(&t, ctl_number(queue, "timeout_ms") / 1000);
			add_limit(&t, ctl_number(queue, "max_depth"));
			if (is_wide) {
				table_add_text(&t, rate_of(queue) != NULL ? rate_of(queue) : "-");
				add_limit(&t, ctl_number(queue, "keep_results_ms") / 1000);
			}
			table_add_text(&t, ctl_text(queue, "name"));
		}
		table_print(&t);
		tell_dropped_lines(a.json);
	}
	ctl_tell_cut(a.json, "queues");
	return CTL_OK;
}

/* --- peek, dead, delayed --------------------------------------------------------------- */

/* Which messages to show. A queue that does not exist has none. */
struct listing {
	const char *queue;
	const char *of; /* the queue whose dead letters they are, or NULL */
	bool delayed;
	uint64_t count;
};

static cJSON *peek_body(const struct listing *l, const char *after, uint64_t count)
{
	cJSON *body = message_queue(l->queue);

	(void)cJSON_AddStringToObject(body, "after", after);
	(void)cJSON_AddNumberToObject(body, "count", (double)count);
	(void)cJSON_AddBoolToObject(body, "delayed", l->delayed);
	return body;
}

static void add_reason(struct table *t, cJSON *message, struct client *c, const char *queue)
{
	CLEANUP(freep) char *shown = NULL;
	const char *why;

	failure_add_reason(c, queue, message);
	why = ctl_text(message, "reason");
	shown = table_text(why, true);
	table_add(t, "%s", why[0] != '\0' ? shown : "-");
	(void)cJSON_AddStringToObject(message, "why", why);
}

/* Add the bytes of the message to a row, and why it has failed or when it is due. */
static void add_message(struct table *t, cJSON *message, struct client *c, const struct listing *l)
{
	const char *text = ctl_text(message, "message");
	CLEANUP(freep) char *data = xstrdup(text);
	size_t len = strlen(data);
	bool binary = cJSON_HasObjectItem(message, "encoding") && base64_decode(data, len, &len);

	table_add(t, "%s", ctl_text(message, "id"));
	table_add(t, "%.0f", ctl_number(message, "deliveries"));
	table_add(t, "%zu", len);
	if (l->delayed) {
		char when[32];

		table_add(t, "%s", table_time(ctl_number(message, "due") * 1000, when));
	}
	if (cJSON_HasObjectItem(message, "bytes_lost")) {
		table_add(t, "%s", "(Redis has lost the bytes)");
	} else if (binary) {
		table_add(t, "base64:%s", text);
	} else {
		table_add_text(t, text);
	}
	if (l->of != NULL) {
		add_reason(t, message, c, l->of);
	}
}

static void print_json(const cJSON *json)
{
	CLEANUP(freep) char *text = ctl_json(json);

	(void)puts(text);
}

/* Say so if the queue has a message behind the one with the id `after`. */
static void tell_more(struct client *c, const struct listing *l, const char *after, uint64_t shown)
{
	CLEANUP(answer_fini) struct answer a = {0};

	/* If this fails, it is unknown. */
	a = CALL(c, "/queue/peek", peek_body(l, after, 1));
	if (cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(a.json, "messages")) > 0) {
		(void)fflush(stdout); /* keeps the output in order */
		(void)fprintf(stderr, "coordctl: only the first %llu %s listed: see --count\n",
			(unsigned long long)shown, shown == 1 ? "message is" : "messages are");
	}
}

/* Show the messages, with as many requests as that takes. */
static int show(const struct ctl *ctl, const struct listing *l)
{
	const char *titles[] = {"ID", "FAILED", "BYTES", l->delayed ? "DUE" : "MESSAGE",
		l->delayed ? "MESSAGE" : "WHY"};
	struct table t = {.columns = ARRAY_SIZE(titles) - (l->of == NULL && !l->delayed)};
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	char after[24] = "0";
	uint64_t shown = 0;
	int n = 1;

	for (size_t i = 0; i < t.columns; i++) {
		table_add(&t, "%s", titles[i]);
	}
	while (n > 0 && shown < l->count) {
		cJSON *body = peek_body(l, after, l->count - shown);
		cJSON *messages, *message;
		CLEANUP(answer_fini) struct answer a = {0};

		a = CALL(c, "/queue/peek", body);
		client_need_status(c, &a);
		if (a.status != 200 && a.status != 404) {
			ctl_fail(CTL_FAILED, "%s: %s", l->queue, answer_message(&a));
		}
		messages = cJSON_GetObjectItemCaseSensitive(a.json, "messages");
		cJSON_ArrayForEach(message, messages)
		{
			add_message(&t, message, c, l);
			(void)snprintf(after, sizeof after, "%s", ctl_text(message, "id"));
		}
		if (cJSON_HasObjectItem(a.json, "next")) {
			(void)snprintf(after, sizeof after, "%s", ctl_text(a.json, "next"));
		}
		n = cJSON_GetArraySize(messages);
		shown += (uint64_t)n;
		if (ctl->json && n > 0) {
			print_json(a.json);
		}
	}
	if (!ctl->json && shown > 0) {
		table_print(&t);
	}
	if (shown == 0) {
		(void)missing_tell(c, l->of != NULL ? l->of : l->queue);
	}
	if (shown == l->count) {
		tell_more(c, l, after, shown);
	}
	return shown > 0 ? CTL_OK : CTL_NO;
}

int ctl_queue_peek(const struct ctl *ctl)
{
	return show(ctl, &(struct listing){.queue = ctl->operands[0], .count = ctl->count});
}

int ctl_queue_dead(const struct ctl *ctl)
{
	const char *of = ctl->operands[0];
	const struct dead_name dead = dead_of(of);

	return show(ctl, &(struct listing){.queue = dead.text, .of = of, .count = ctl->count});
}

int ctl_queue_delayed(const struct ctl *ctl)
{
	return show(ctl,
		&(struct listing){.queue = ctl->operands[0], .delayed = true, .count = ctl->count});
}

/* --- set ------------------------------------------------------------------------------- */

static void add_setting(cJSON *body, const struct queue_setting *s, uint64_t value)
{
	if (s->range.type == QUANTITY_FLAG) {
		(void)cJSON_AddBoolToObject(body, s->name, value != 0);
	} else if (s->range.type == QUANTITY_RATE) {
		(void)cJSON_AddStringToObject(
			body, s->name, quantity_print(QUANTITY_RATE, value).text);
	} else { /* cJSON would round a number of 16 digits */
		(void)cJSON_AddRawToObject(
			body, s->name, quantity_print_plain(s->range.type, value).text);
	}
}

/* Gives a setting in a request of its own, which an older node refuses. Beside other settings, that
 * node would ignore it. Its /version does not help: a proxy may pass the next request elsewhere. */
static struct answer set_alone(const struct ctl *ctl, struct client *c, size_t setting)
{
	const struct queue_setting *s = &queue_settings[setting];
	cJSON *body = message_queue(ctl->operands[0]);
	struct answer a;
	const char *field;

	add_setting(body, s, ctl->settings[setting]);
	a = CALL(c, "/queue/set", body);
	client_need_status(c, &a);
	field = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(a.json, "field"));
	if (a.status == 400 && field != NULL && strcmp(field, s->name) == 0) {
		ctl_fail(CTL_FAILED,
			"the node runs an older release, without the setting %s: upgrade that node "
			"first",
			s->name);
	}
	if (a.status != 200) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	return a;
}

int ctl_queue_set(const struct ctl *ctl)
{
	cJSON *body = message_queue(ctl->operands[0]);
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = {0};
	const bool has_protect = ctl->settings[QUEUE_SETTING_PROTECT] != CTL_UNSET;
	bool has_others;

	for (size_t i = 0; i < QUEUE_SETTINGS_N; i++) {
		if (ctl->settings[i] != CTL_UNSET && i != QUEUE_SETTING_PROTECT) {
			add_setting(body, &queue_settings[i], ctl->settings[i]);
		}
	}
	has_others = cJSON_GetArraySize(body) > 1;
	if (!has_protect && !has_others) {
		ctl_usage("an option is missing: name a setting, such as --max-depth 1000");
	}
	when_check_queue(ctl, c);
	if (has_protect) {
		a = set_alone(ctl, c, QUEUE_SETTING_PROTECT);
	}
	if (has_others) {
		answer_fini(&a);
		a = client_must(c, "/queue/set", body);
	} else {
		cJSON_Delete(body);
	}
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	}
	return CTL_OK;
}
