/*
 * message.c - see message.h.
 */
#include "ctl/message.h"

#include <stdio.h>

#include "core/daemon/api/base64.h"
#include "ctl/ctl.h"
#include "ctl/lease.h"

#define END_MAX_MS 5000u

static void read_message(const struct answer *a, struct message *ret_message)
{
	const cJSON *text = cJSON_GetObjectItemCaseSensitive(a->json, "message");
	const char *id = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(a->json, "id"));
	struct message m = {.deliveries = (unsigned)answer_u64(a, "deliveries")};

	if (!cJSON_IsString(text) || id == NULL) {
		ctl_fail(CTL_FAILED, "the node's answer is not understood");
	}
	m.data = xstrdup(text->valuestring);
	m.len = strlen(m.data);
	if (cJSON_HasObjectItem(a->json, "encoding") && !base64_decode(m.data, m.len, &m.len)) {
		ctl_fail(CTL_FAILED, "the node's answer is not understood");
	}
	(void)snprintf(m.id, sizeof m.id, "%s", id);
	*ret_message = m;
}

cJSON *message_queue(const char *queue)
{
	cJSON *body = cJSON_CreateObject();

	(void)cJSON_AddStringToObject(body, "queue_name", queue);
	return body;
}

static cJSON *pop_body(const struct message_request *request, uint64_t wait_ms)
{
	cJSON *body = message_queue(request->queue);

	(void)cJSON_AddNumberToObject(body, "timeout", (double)MIN(wait_ms, WAIT_MAX_MS) / 1000);
	(void)cJSON_AddNumberToObject(body, "ttl", (double)request->ttl_ms / 1000);
	if (request->for_job) {
		(void)cJSON_AddTrueToObject(body, "notice");
		(void)cJSON_AddTrueToObject(body, "tentative");
		(void)cJSON_AddTrueToObject(body, "delayed");
	}
	return body;
}

enum message_result message_pop(
	struct client *c, const struct message_request *request, struct message *ret_message)
{
	const uint64_t timeout_ms = request->timeout_ms;
	const uint64_t began_ms = ctl_now_ms();

	for (;;) {
		uint64_t waited_ms = ctl_now_ms() - began_ms;
		uint64_t left_ms = timeout_ms > waited_ms ? timeout_ms - waited_ms : 0;
		struct answer a = {0};
		bool none;
		int rc;

		rc = client_ask(
			c, "/queue/pop", pop_body(request, left_ms), client_limit(left_ms), &a);
		none = rc == 0 && (a.status == 404 || a.status == 200);
		if (rc == 0 && a.status == 200 && cJSON_HasObjectItem(a.json, "id")) {
			read_message(&a, ret_message);
			answer_fini(&a);
			return MESSAGE_TAKEN;
		}
		if (rc < 0 && (!client_reached(c) || left_ms == 0)) {
			client_fail(c, rc);
		}
		if (rc == 0 && !none && (a.status != 503 || left_ms == 0)) {
			ctl_fail(CTL_FAILED, "%s: %s", request->queue, answer_message(&a));
		}
		if (none && left_ms == 0) {
			const bool delayed = ctl_number(a.json, "delayed") > 0;

			answer_fini(&a);
			return delayed ? MESSAGE_DELAYED : MESSAGE_NONE;
		}
		if (rc < 0 || a.status != 200) {
			client_pause(c, rc, &a);
		}
		answer_fini(&a);
	}
}

cJSON *message_new(const char *queue, const char *data, size_t len, const char *id)
{
	cJSON *body = message_queue(queue);
	CLEANUP(freep) char *text = xcalloc(1, BASE64_LEN(len) + 1);

	base64_encode(text, data, len);
	(void)cJSON_AddStringToObject(body, "encoding", "base64");
	(void)cJSON_AddStringToObject(body, "message", text);
	if (id != NULL) {
		(void)cJSON_AddStringToObject(body, "id", id);
	}
	return body;
}

cJSON *message_hold(const char *queue, const struct message *m)
{
	cJSON *body = message_queue(queue);

	(void)cJSON_AddStringToObject(body, "id", m->id);
	/* The number of deliveries identifies this delivery, not a later one of the same
	 * message. */
	(void)cJSON_AddNumberToObject(body, "deliveries", m->deliveries);
	return body;
}

bool message_tell(struct client *c, const char *path, cJSON *body)
{
	struct answer a = lease_send(c, path, body, END_MAX_MS);
	bool done = a.status == 200;

	answer_fini(&a);
	return done;
}

void message_return(struct client *c, const char *queue, const struct message *m)
{
	cJSON *body = message_hold(queue, m);

	(void)cJSON_AddFalseToObject(body, "failed");
	(void)message_tell(c, "/queue/nack", body);
}

bool message_none_left(struct client *c, const char *queue)
{
	cJSON *body = message_queue(queue);
	struct answer a = {0};
	bool none;

	(void)cJSON_AddNumberToObject(body, "count", 1);
	(void)client_ask(c, "/queue/peek", body, END_MAX_MS, &a); /* see the status */
	none = a.status == 404 ||
	       (a.status == 200 && cJSON_GetArraySize(cJSON_GetObjectItemCaseSensitive(
					   a.json, "messages")) == 0);
	answer_fini(&a);
	return none;
}
