/*
 * worker_list.c - coordctl queue workers: who works on a queue, waits for it, or pauses.
 */
#include <stdio.h>
#include <time.h>

#include "ctl/ctl.h"
#include "ctl/queues/message.h"
#include "ctl/table.h"

static void add_text(struct table *t, const cJSON *worker, const char *field)
{
	if (cJSON_HasObjectItem(worker, field)) {
		table_add_text(t, ctl_text(worker, field));
	} else {
		table_add(t, "-");
	}
}

static void add_pause(struct table *t, double seconds)
{
	const time_t end = time(NULL) + (time_t)MIN(seconds + 0.5, UINT32_MAX);
	char text[16] = "?";
	struct tm tm;

	if (localtime_r(&end, &tm) != NULL) {
		(void)strftime(text, sizeof text, "%T", &tm); /* it fits */
	}
	table_add(t, "pause until %s", text);
}

static void add_worker(struct table *t, const char *queue, const cJSON *worker)
{
	add_text(t, worker, "host");
	add_text(t, worker, "pod");
	if (ctl_number(worker, "pid") != 0) {
		table_add(t, "%.0f", ctl_number(worker, "pid"));
	} else {
		table_add(t, "-");
	}
	add_text(t, worker, "command");
	add_text(t, worker, "id");
	if (ctl_number(worker, "pause") > 0) {
		add_pause(t, ctl_number(worker, "pause"));
	} else {
		table_add_ms(t, ctl_number(worker, "age") * 1000);
	}
	table_add_text(t, queue);
}

/* Add the answer of /queue/workers to the table, or print it as JSON. */
static void add_answer(
	const struct ctl *ctl, struct table *t, const char *queue, const struct answer *a)
{
	const cJSON *workers = cJSON_GetObjectItemCaseSensitive(a->json, "workers");
	const cJSON *worker;

	if (workers == NULL || a->text[0] != '{') {
		ctl_fail(CTL_FAILED, ANSWER_UNKNOWN);
	}
	if (ctl->json) { /* cJSON would write the number of a client with an exponent */
		CLEANUP(freep) char *name = table_text(queue, false);

		(void)printf("{\"queue\":%s,%s", name, a->text + 1);
	} else {
		cJSON_ArrayForEach(worker, workers)
		{
			add_worker(t, queue, worker);
		}
	}
	ctl_tell_cut(a->json, "workers");
}

/* The report lacks the counts of a queue whose owner has not answered. */
static bool may_have_workers(const cJSON *queue)
{
	return !cJSON_HasObjectItem(queue, "readers") || ctl_number(queue, "readers") > 0 ||
	       ctl_number(queue, "in_hand") > 0 || ctl_number(queue, "pausing") > 0;
}

/* A queue that refuses is named and left out, so that it does not hide the others. */
static int add_all_queues(const struct ctl *ctl, struct table *t, struct client *c)
{
	CLEANUP(answer_fini) struct answer report = client_report(c, "/queue/status");
	const cJSON *queue;
	int status = CTL_OK;

	cJSON_ArrayForEach(queue, cJSON_GetObjectItemCaseSensitive(report.json, "queues"))
	{
		const char *name = ctl_text(queue, "name");
		CLEANUP(answer_fini) struct answer a = {0};

		if (!may_have_workers(queue)) {
			continue;
		}
		a = CALL(c, "/queue/workers", message_queue(name));
		client_need_status(c, &a);
		if (a.status == 200) {
			add_answer(ctl, t, name, &a);
		} else if (a.status >= 500) { /* each further queue would wait as long */
			ctl_fail(CTL_FAILED, "%s", answer_message(&a));
		} else if (a.status != 404) { /* 404: it was just removed */
			CLEANUP(freep) char *shown = table_name(name);

			(void)fprintf(stderr, "coordctl: %s is left out: %s\n", shown,
				answer_message(&a));
			status = CTL_FAILED;
		}
	}
	ctl_tell_cut(report.json, "queues");
	return status;
}

int ctl_queue_workers(const struct ctl *ctl)
{
	static const char *const titles[] = {
		"HOST", "POD", "PID", "COMMAND", "JOB", "FOR", "QUEUE"};
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	struct table t = {.columns = ARRAY_SIZE(titles)};
	const char *queue = ctl->operands[0];
	int status = CTL_OK;

	for (size_t i = 0; !ctl->json && i < ARRAY_SIZE(titles); i++) {
		table_add(&t, "%s", titles[i]);
	}
	if (queue != NULL) {
		struct answer a = message_ask(c, "/queue/workers", message_queue(queue), queue);

		add_answer(ctl, &t, queue, &a);
		answer_fini(&a);
	} else {
		status = add_all_queues(ctl, &t, c);
	}
	table_print(&t);
	return status;
}
