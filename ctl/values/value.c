/*
 * value.c - coordctl get, put and rm; the same for the value of a lock; and queue delete.
 */
#include <errno.h>
#include <stdio.h>

#include "common/base64.h"
#include "ctl/ctl.h"
#include "ctl/history/past.h"
#include "ctl/http/client.h"
#include "ctl/locks/record.h"
#include "ctl/values/pieces.h"

#define PUT_MAX (1500u << 10) /* in base64, that fits into the body of a request */

/* Add `value` to the body, or standard input if that is NULL. */
static cJSON *with_value(cJSON *body, const char *value)
{
	static char input[PUT_MAX + 1];
	const size_t len = value != NULL ? strlen(value) : fread(input, 1, sizeof input, stdin);
	CLEANUP(freep) char *text = xcalloc(1, BASE64_LEN(len) + 1);

	if (ferror(stdin) || len > PUT_MAX) {
		ctl_fail(CTL_FAILED, "standard input: %s",
			len > PUT_MAX ? "the value has more than 1500 KiB: write it through a mount"
				      : strerror(errno));
	}
	if (value == NULL && len == 0) {
		(void)fputs("coordctl: warning: standard input had no bytes, so the new value is "
			    "empty. Has the command before the pipe failed?\n",
			stderr);
	}
	base64_encode(text, value != NULL ? value : input, len);
	return body_add(body_add(body, "value", text), "encoding", "base64");
}

/* Send a request about the name in its first field, and print the result. */
static int ask_by(struct answer (*send)(struct client *, const struct call *),
	const struct ctl *ctl, const char *node, const char *path, cJSON *body)
{
	CLEANUP(freep) char *name = xstrdup(body->child->valuestring);
	struct client *c = client_new(node);
	CLEANUP(answer_fini) struct answer a = {0};
	const char *value;
	size_t len;

	(void)body_add(body, "version", ctl->if_version);
	/* Only its own node can serve a client, while any node serves a lease. */
	a = send(
		c, &(struct call){path, body, .only_once = cJSON_HasObjectItem(body, "client_id")});
	client_need_status(c, &a);
	if (ctl->replaces_file && answer_says(&a, "no_path")) {
		ctl_fail(CTL_FAILED,
			"%s: nothing was written, because this node's coordd is too old for "
			"--replace: upgrade it, or use mv on a mount",
			name);
	}
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else if (ctl->print_version && cJSON_HasObjectItem(a.json, "version")) {
		(void)puts(ctl_text(a.json, "version"));
	} else if ((value = answer_bytes(&a, "value", &len)) != NULL) {
		(void)fwrite(value, 1, len, stdout); /* ctl_end() reports errors */
	}
	if (a.status != 200) {
		const bool is_stale = a.status == 409 && answer_says(&a, "stale");

		ctl_fail(is_stale                       ? CTL_STALE
			 : answer_says(&a, "not_found") ? CTL_NO
							: CTL_FAILED,
			"%s: %s", name[0] != '\0' ? name : "''", answer_message(&a));
	}
	client_free(c);
	return CTL_OK;
}

static int ask(const struct ctl *ctl, const char *node, const char *path, cJSON *body)
{
	return ask_by(client_call, ctl, node, path, body);
}

int ctl_get(const struct ctl *ctl)
{
	cJSON *body = body_with("key", ctl_key(ctl));

	if (ctl->at != NULL && ctl->print_version) {
		ctl_usage("a history has no versions: give either --at or --print-version");
	}
	if (ctl->at != NULL) {
		return ask_by(pieces_read, ctl, ctl->socket, "/history/read",
			body_add(body, "at", past_moment(ctl, "--at")));
	}
	(void)cJSON_AddTrueToObject(body, "follow");
	return ask_by(pieces_read, ctl, ctl->socket, "/cache/read", body);
}

int ctl_put(const struct ctl *ctl)
{
	cJSON *body = with_value(body_with("key", ctl_key(ctl)), ctl->operands[1]);

	if (ctl->replaces_file) {
		return ask(ctl, ctl->socket, "/cache/replace", body);
	}
	(void)cJSON_AddTrueToObject(body, "sync");
	return ask(ctl, ctl->socket, "/cache/write", body);
}

static bool is_record(const char *key)
{
	const char *slash = strchr(key, '/');

	return strncmp(key, RECORD_DIR, strlen(RECORD_DIR)) == 0 && slash != NULL &&
	       strchr(slash + 1, '/') == NULL && strstr(slash, RECORD_OUTPUT) == NULL;
}

/* The output of a periodic job's last failure belongs to its record. Most jobs have none. */
static void remove_output(const struct ctl *ctl, const char *record)
{
	const size_t size = strlen(record) + sizeof RECORD_OUTPUT;
	CLEANUP(freep) char *key = xmalloc(size);
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = {0};

	(void)snprintf(key, size, "%s" RECORD_OUTPUT, record);
	a = CALL(c, "/cache/remove", body_with("key", key));
	client_need_status(c, &a);
	if (a.status >= 500) { /* else it is gone, cannot exist, or is not the caller's */
		ctl_fail(CTL_FAILED, "%s: %s", key, answer_message(&a));
	}
}

int ctl_rm(const struct ctl *ctl)
{
	const char *key = ctl_key(ctl);
	const int status = ask(ctl, ctl->socket, "/cache/remove", body_with("key", key));

	if (is_record(key)) {
		remove_output(ctl, key);
	}
	return status;
}

int ctl_queue_delete(const struct ctl *ctl)
{
	return ask(ctl, ctl->socket, "/queue/delete", body_with("queue_name", ctl->operands[0]));
}

int ctl_lock_read(const struct ctl *ctl)
{
	return ask(ctl, ctl->socket, "/lock/read", body_with("lock_id", ctl->operands[0]));
}

int ctl_lock_write(const struct ctl *ctl)
{
	const char *name = getenv("COORDFS_LOCK"), *node = getenv("COORDFS_LOCK_NODE");
	const char *client = getenv("COORDFS_LOCK_CLIENT"), *lease = getenv("COORDFS_LOCK_LEASE");
	cJSON *body;

	if (name == NULL || node == NULL || (client == NULL && lease == NULL)) {
		ctl_usage("only the command of 'lock run' can write the value of its lock");
	}
	body = body_add(
		body_add(body_with("lock_id", name), "client_id", client), "lease_id", lease);
	return ask(ctl, node, "/lock/write", with_value(body, ctl->operands[0]));
}
