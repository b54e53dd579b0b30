/*
 * token.c - coordctl token --client, token list and token revoke.
 */
#include "ctl/cluster/token.h"

#include <stdio.h>

#include "core/wire.h"
#include "ctl/table.h"

/* The addresses of the voters, with commas between them. A client learns of the others itself. */
static void list_voters(struct client *c, struct wire_buf *ret_list)
{
	CLEANUP(answer_fini) struct answer a = client_must(c, "/nodes", NULL);
	const cJSON *node;

	cJSON_ArrayForEach(node, cJSON_GetObjectItemCaseSensitive(a.json, "nodes"))
	{
		if (ctl_is(node, "voter")) {
			wire_buf_print(ret_list, "%s%s", ret_list->len > 0 ? "," : "",
				ctl_text(node, "addr"));
		}
	}
	wire_buf_append(ret_list, "", 1);
}

bool token_has_limits(const struct ctl *ctl)
{
	return ctl->allow[0] != NULL || ctl->max_ttl_ms != 0 || ctl->quota != 0;
}

static void add_limits(const struct ctl *ctl, cJSON *body)
{
	cJSON *allow = ctl->allow[0] != NULL ? cJSON_AddArrayToObject(body, "allow") : NULL;
	struct rights rights = {0};

	for (const char *const *rule = ctl->allow; *rule != NULL; rule++) {
		const char *wrong = rights_add(&rights, *rule);

		if (wrong != NULL) {
			ctl_usage("--allow '%s': %s", *rule, wrong);
		}
		(void)cJSON_AddItemToArray(allow, cJSON_CreateString(*rule));
	}
	if (ctl->max_ttl_ms != 0) {
		(void)cJSON_AddNumberToObject(body, "max_ttl", (double)ctl->max_ttl_ms / 1000);
	}
	if (ctl->quota != 0) {
		(void)cJSON_AddNumberToObject(body, "quota", (double)ctl->quota);
	}
}

static struct answer ask_to_revoke(struct client *c, const char *name)
{
	cJSON *body = cJSON_CreateObject();

	(void)cJSON_AddStringToObject(body, "name", name);
	return client_must(c, "/token/revoke", body);
}

void token_create(const struct ctl *ctl, struct client *c, const char *name, const uint64_t *ttl_ms)
{
	CLEANUP(wire_buf_fini) struct wire_buf voters = {0};
	cJSON *body = cJSON_CreateObject();
	CLEANUP(freep) char *text = NULL;
	struct answer a;

	add_limits(ctl, body);
	list_voters(c, &voters);
	if (name != NULL) {
		(void)cJSON_AddStringToObject(body, "name", name);
	}
	if (ttl_ms != NULL) {
		(void)cJSON_AddNumberToObject(body, "ttl", (double)*ttl_ms / 1000);
	}
	a = client_must(c, "/token/create", body);
	if (ctl->json) {
		(void)cJSON_AddStringToObject(a.json, "connect", (const char *)voters.data);
		text = cJSON_PrintUnformatted(a.json);
		(void)printf("%s\n", text);
	} else {
		(void)printf("coordctl join --client %s %s\n", (const char *)voters.data,
			ctl_text(a.json, "token"));
	}
	answer_fini(&a);
}

/* Each further right has a row of its own. */
static void add_right(struct table *t, const char *text)
{
	while (t->n % t->columns != t->columns - 1) {
		table_add(t, "%s", "");
	}
	table_add_text(t, text);
}

static void add_rights(struct table *t, const cJSON *token)
{
	const cJSON *allow = cJSON_GetObjectItemCaseSensitive(token, "allow"), *rule;
	char text[64];

	if (allow == NULL) {
		add_right(t, "all");
	}
	cJSON_ArrayForEach(rule, allow)
	{
		add_right(t, cJSON_IsString(rule) ? rule->valuestring : "");
	}
	if (ctl_number(token, "max_ttl") != 0) {
		(void)snprintf(text, sizeof text, "max-ttl=%gs", ctl_number(token, "max_ttl"));
		add_right(t, text);
	}
	if (ctl_number(token, "quota") != 0) {
		(void)snprintf(text, sizeof text, "quota=%.0f", ctl_number(token, "quota"));
		add_right(t, text);
	}
}

static void print_tokens(const cJSON *tokens)
{
	struct table t = {.columns = 5};
	const cJSON *token;
	char time[32];

	table_add(&t, "NAME");
	table_add(&t, "CREATED");
	table_add(&t, "EXPIRES");
	table_add(&t, "CLIENTS");
	table_add(&t, "RIGHTS");
	cJSON_ArrayForEach(token, tokens)
	{
		const double expires = ctl_number(token, "expires");

		table_add_text(&t, ctl_text(token, "name"));
		table_add(&t, "%s", table_time(ctl_number(token, "created"), time));
		table_add(&t, "%s%s", expires == 0 ? "never" : table_time(expires, time),
			ctl_is(token, "expired") ? " (expired)" : "");
		table_add(&t, "%.0f", ctl_number(token, "clients"));
		add_rights(&t, token);
	}
	table_print(&t);
}

static void warn_of_leases(const cJSON *tokens)
{
	const cJSON *token;

	(void)fflush(stdout); /* only for the order of the lines */
	cJSON_ArrayForEach(token, tokens)
	{
		const double leases = ctl_number(token, "leases");

		if (leases > 0) {
			(void)fprintf(stderr,
				"coordctl: the token %s has %.0f lease%s, which a new token cannot "
				"take over\n",
				ctl_text(token, "name"), leases, leases > 1 ? "s" : "");
		}
	}
}

int ctl_token_list(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = client_must(c, "/token/list", NULL);

	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else {
		const cJSON *tokens = cJSON_GetObjectItemCaseSensitive(a.json, "tokens");

		print_tokens(tokens);
		warn_of_leases(tokens);
	}
	return CTL_OK;
}

int ctl_token_revoke(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	const char *name = ctl->operands[0];
	CLEANUP(answer_fini) struct answer a = ask_to_revoke(c, name);

	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else {
		(void)printf("The token %s is revoked. Its clients are cut off, and lose their "
			     "locks and jobs.\n",
			name);
	}
	return CTL_OK;
}
