/*
 * failure.c - see failure.h.
 */
#include "ctl/failure.h"

#include <stdio.h>
#include <unistd.h>
#include <xxhash.h>

#include "ctl/ctl.h"
#include "ctl/stderr.h"

#define KEPT_S (7 * 24 * 3600) /* arbitrary */
#define ASK_MAX_MS 3000u       /* the message is in hand meanwhile */
#define KEYS_MAX 1024u         /* of a queue; arbitrary: they share the quota of all values */
#define HASH_DIGITS 16

static cJSON *body_of(const char *queue, uint64_t hash)
{
	cJSON *body = cJSON_CreateObject();
	char key[512];

	(void)snprintf(
		key, sizeof key, "queue-failures/%s/%03x", queue, (unsigned)(hash % KEYS_MAX));
	(void)cJSON_AddStringToObject(body, "key", key);
	return body;
}

void failure_record(struct client *c, const char *queue, const struct message *m, const char *what,
	const char *line)
{
	uint64_t hash = XXH3_64bits(m->data, m->len);
	cJSON *body = body_of(queue, hash);
	char host[65] = "", text[STDERR_LINE_MAX + 128];
	struct answer a = {0};

	(void)gethostname(host, sizeof host - 1); /* otherwise it is missing */
	(void)snprintf(text, sizeof text, "%0*llx %s on %s%s%s\n", HASH_DIGITS,
		(unsigned long long)hash, what, host, line[0] != '\0' ? ": " : "", line);
	(void)cJSON_AddStringToObject(body, "value", text);
	(void)cJSON_AddStringToObject(body, "mode", "0600");     /* it may have secrets */
	(void)cJSON_AddStringToObject(body, "dir_mode", "1777"); /* for the workers of all users */
	(void)cJSON_AddNumberToObject(body, "ttl", KEPT_S);
	(void)client_ask(c, "/cache/write", body, ASK_MAX_MS, &a);
	answer_fini(&a);
}

char *failure_find(struct client *c, const char *queue, const char *data, size_t len)
{
	uint64_t hash = XXH3_64bits(data, len);
	struct answer a = {0};
	const char *value;
	char *why, *end;

	(void)client_ask(c, "/cache/read", body_of(queue, hash), ASK_MAX_MS, &a);
	value = ctl_text(a.json, "value");
	/* Another message may have the same key. */
	why = xstrdup(strtoull(value, &end, 16) == hash && *end == ' ' ? end + 1 : "");
	why[strcspn(why, "\n")] = '\0';
	answer_fini(&a);
	return why;
}
