/*
 * show.c - coordctl queue show: what has become of one message.
 */
#include <stdio.h>

#include "ctl/ctl.h"
#include "ctl/queues/failure.h"
#include "ctl/queues/message.h"
#include "ctl/table.h"

/* Users' texts are quoted if a terminal would obey them. */
static void print_text(const char *before, const char *text)
{
	CLEANUP(freep) char *shown = table_text(text, true);

	(void)printf("%s%s", before, shown);
}

static void print_worker(const cJSON *worker)
{
	(void)printf("in flight for %.1f s", ctl_number(worker, "age"));
	if (cJSON_HasObjectItem(worker, "command")) {
		print_text(": ", ctl_text(worker, "command"));
	}
	if (ctl_number(worker, "pid") != 0) {
		(void)printf(" %.0f", ctl_number(worker, "pid"));
	}
	if (cJSON_HasObjectItem(worker, "pod")) {
		print_text(" in ", ctl_text(worker, "pod"));
	}
	print_text(" on ", ctl_text(worker, "host"));
}

static void print_state(const cJSON *m)
{
	const char *state = ctl_text(m, "state");
	char when[32];

	(void)printf("state:    ");
	if (strcmp(state, "in_flight") == 0) {
		print_worker(cJSON_GetObjectItemCaseSensitive(m, "worker"));
	} else if (strcmp(state, "delayed") == 0) {
		(void)printf("delayed until %s", table_time(ctl_number(m, "due") * 1000, when));
	} else if (ctl_is(m, "removed")) {
		(void)printf("gone: removed before it was done");
	} else {
		(void)printf("%s", strcmp(state, "gone") == 0
					   ? "gone: done, removed, or never in this queue"
					   : state);
	}
	(void)putchar('\n');
}

static void print_message(const cJSON *m)
{
	const char *text = ctl_text(m, "message");

	(void)printf("failures: %.0f\n", ctl_number(m, "deliveries"));
	if (ctl_text(m, "reason")[0] != '\0') {
		print_text("reason:   ", ctl_text(m, "reason"));
		(void)putchar('\n');
	}
	if (cJSON_HasObjectItem(m, "unique")) {
		print_text("key:      ", ctl_text(m, "unique"));
		(void)putchar('\n');
	}
	print_text(cJSON_HasObjectItem(m, "encoding") ? "message:  base64:" : "message:  ", text);
	(void)putchar('\n');
}

int ctl_queue_show(const struct ctl *ctl)
{
	const char *queue = ctl->operands[0];
	struct client *c = client_new(ctl->socket);
	cJSON *body = message_queue(queue);
	struct answer a;
	bool gone;

	message_check_id(ctl->operands[1]);
	(void)cJSON_AddStringToObject(body, "id", ctl->operands[1]);
	a = message_ask(c, "/queue/show", body, queue);
	gone = strcmp(ctl_text(a.json, "state"), "gone") == 0;
	if (strcmp(ctl_text(a.json, "state"), "dead") == 0) {
		failure_add_reason(c, queue, a.json);
	}
	if (ctl->json) {
		CLEANUP(freep) char *text = cJSON_PrintUnformatted(a.json);

		(void)puts(text);
	} else {
		print_state(a.json);
		if (!gone) {
			print_message(a.json);
		}
	}
	answer_fini(&a);
	client_free(c);
	return gone ? CTL_NO : CTL_OK;
}
