/*
 * token.c - coordctl token --client and --http, token list and token revoke.
 */
#include "ctl/cluster/token.h"

#include <stdio.h>

#include "common/format.h"
#include "common/roles.h"
#include "core/wire.h"
#include "ctl/cluster/token_users.h"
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

void token_check_options(const struct ctl *ctl)
{
	const bool is_stored = ctl->client || ctl->http;

	if (ctl->client && ctl->http) {
		ctl_usage("--client does not go with --http: make a token of each kind");
	}
	if (ctl->name != NULL && !is_stored) {
		ctl_usage("--name needs --client or --http");
	}
	if ((ctl->allow[0] != NULL || ctl->max_ttl_ms != 0 || ctl->quota != 0) && !is_stored) {
		ctl_usage("--allow, --max-ttl and --quota need --client or --http");
	}
	if (ctl->role != ROLE_NONE && !ctl->http) {
		ctl_usage("--role needs --http");
	}
	if (ctl->replaces && ctl->name == NULL) {
		ctl_usage("--replace needs --name");
	}
	if (ctl->secret_file != NULL && is_stored) {
		ctl_usage("--secret-file does not go with %s", ctl->http ? "--http" : "--client");
	}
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
	if (ctl->role != ROLE_NONE) {
		(void)cJSON_AddStringToObject(body, "role", role_name((enum api_role)ctl->role));
	}
	if (ctl->max_ttl_ms != 0) {
		(void)cJSON_AddNumberToObject(body, "max_ttl", (double)ctl->max_ttl_ms / 1000);
	}
	if (ctl->quota != 0) {
		(void)cJSON_AddNumberToObject(body, "quota", (double)ctl->quota);
	}
}

static struct answer ask_to_revoke(struct client *c, const char *name, bool only_old)
{
	cJSON *body = cJSON_CreateObject();

	(void)cJSON_AddStringToObject(body, "name", name);
	return client_must(c, only_old ? "/token/revoke/old" : "/token/revoke", body);
}

/* The tokens that a name has in the cluster before a replacement. */
struct old_tokens {
	bool newest_expires;
	bool all_expired;
};

static struct old_tokens find_old_tokens(struct client *c, const char *name, bool http)
{
	CLEANUP(answer_fini) struct answer a = client_must(c, "/token/list", NULL);
	const cJSON *list =
		cJSON_GetObjectItemCaseSensitive(a.json, http ? "http_tokens" : "tokens");
	struct old_tokens old = {.all_expired = true};
	const cJSON *token;

	/* An older node ignores "replace", and would give a mistyped name all rights. */
	if (!cJSON_HasObjectItem(a.json, "http_tokens")) {
		ctl_fail(CTL_FAILED, "the node runs an older release: upgrade all nodes first");
	}
	cJSON_ArrayForEach(token, list)
	{
		if (strcmp(ctl_text(token, "name"), name) == 0) {
			old.newest_expires = ctl_number(token, "expires") != 0;
			old.all_expired &= ctl_is(token, "expired");
		}
	}
	return old;
}

static void each_right(const cJSON *token, void (*fn)(void *arg, const char *text), void *arg)
{
	const cJSON *allow = cJSON_GetObjectItemCaseSensitive(token, "allow"), *rule;

	if (cJSON_HasObjectItem(token, "role")) {
		fn(arg, FORMAT(64, "role=%s", ctl_text(token, "role")));
	} else if (allow == NULL) {
		fn(arg, "all");
	}
	cJSON_ArrayForEach(rule, allow)
	{
		fn(arg, cJSON_IsString(rule) ? rule->valuestring : "");
	}
	if (ctl_number(token, "max_ttl") != 0) {
		fn(arg, FORMAT(64, "max-ttl=%gs", ctl_number(token, "max_ttl")));
	}
	if (ctl_number(token, "quota") != 0) {
		fn(arg, FORMAT(64, "quota=%.0f", ctl_number(token, "quota")));
	}
}

static void print_right(void *file, const char *text)
{
	CLEANUP(freep) char *shown = table_name(text);

	(void)fprintf(file, " %s", shown);
}

static void tell_rights(const cJSON *made)
{
	const cJSON *loss;

	(void)fputs("coordctl: the rights of the new token:", stderr);
	each_right(made, print_right, stderr);
	(void)fputc('\n', stderr);
	cJSON_ArrayForEach(loss, cJSON_GetObjectItemCaseSensitive(made, "lost"))
	{
		CLEANUP(freep)
		char *shown = table_text(cJSON_IsString(loss) ? loss->valuestring : "", true);

		(void)fprintf(stderr, "coordctl: warning: the new token has lost %s\n", shown);
	}
}

static void advise_to_revoke(const cJSON *made)
{
	(void)fputs("coordctl: the old token is still valid. When all its users have the new one, ",
		stderr);
	if (ctl_is(made, "in_file")) {
		(void)fputs("remove it from the file of --http-token on each server\n", stderr);
	} else {
		(void)fprintf(
			stderr, "run: coordctl token revoke --old %s\n", ctl_text(made, "name"));
	}
}

void token_create(const struct ctl *ctl, struct client *c, const char *name, const uint64_t *ttl_ms)
{
	CLEANUP(wire_buf_fini) struct wire_buf voters = {0};
	cJSON *body = cJSON_CreateObject();
	CLEANUP(freep) char *text = NULL;
	struct old_tokens old = {0};
	struct answer a;

	add_limits(ctl, body);
	if (ctl->client) {
		list_voters(c, &voters);
	}
	if (ctl->replaces) {
		old = find_old_tokens(c, ctl->name, ctl->http);
		(void)cJSON_AddTrueToObject(body, "replace");
	}
	if (name != NULL) {
		(void)cJSON_AddStringToObject(body, "name", name);
	}
	if (ttl_ms != NULL) {
		(void)cJSON_AddNumberToObject(body, "ttl", (double)*ttl_ms / 1000);
	}
	a = client_must(c, ctl->http ? "/token/create/http" : "/token/create", body);
	if (ctl->replaces && !ctl->json) {
		tell_rights(a.json);
	}
	if (old.newest_expires && ttl_ms == NULL && !ctl->json) {
		(void)fputs("coordctl: warning: unlike the old token, the new one never expires. "
			    "If it should, repeat the command with --ttl\n",
			stderr);
	}
	if (ctl->replaces && !ctl->json && (!old.all_expired || ctl_is(a.json, "in_file"))) {
		advise_to_revoke(a.json);
	}
	if (ctl->http && ctl->json) {
		(void)fputs(a.text, stdout);
	} else if (ctl->http) {
		(void)printf("%s\n", ctl_text(a.json, "token"));
	} else if (ctl->json) {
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
static void add_right(void *table, const char *text)
{
	struct table *t = table;

	while (t->n % t->columns != t->columns - 1) {
		table_add(t, "%s", "");
	}
	table_add_text(t, text);
}

static void add_tokens(struct table *t, const cJSON *tokens)
{
	const cJSON *token;
	char time[32];

	cJSON_ArrayForEach(token, tokens)
	{
		const double expires = ctl_number(token, "expires");

		table_add_text(t, ctl_text(token, "name"));
		token_add_created(t, token);
		token_add_last_use(t, token);
		table_add(t, "%s%s", expires == 0 ? "never" : table_time(expires, time),
			ctl_is(token, "expired") ? " (expired)" : "");
		if (cJSON_HasObjectItem(token, "role")) {
			table_add(t, "HTTP");
		} else {
			table_add(t, "%.0f", ctl_number(token, "clients"));
		}
		each_right(token, add_right, t);
	}
}

static void print_tokens(const cJSON *list)
{
	struct table t = {.columns = 6};

	table_add(&t, "NAME");
	table_add(&t, "CREATED");
	table_add(&t, "USED");
	table_add(&t, "EXPIRES");
	table_add(&t, "CLIENTS");
	table_add(&t, "RIGHTS");
	add_tokens(&t, cJSON_GetObjectItemCaseSensitive(list, "tokens"));
	add_tokens(&t, cJSON_GetObjectItemCaseSensitive(list, "http_tokens"));
	table_print(&t);
	token_print_clients(list);
}

int ctl_token_list(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	CLEANUP(answer_fini) struct answer a = client_must(c, "/token/list", NULL);

	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else {
		print_tokens(a.json);
	}
	return CTL_OK;
}

int ctl_token_revoke(const struct ctl *ctl)
{
	CLEANUP(client_freep) struct client *c = client_new(ctl->socket);
	const char *name = ctl->operands[0];
	CLEANUP(answer_fini) struct answer before = {0};
	CLEANUP(answer_fini) struct answer a = {0};
	bool in_file;

	if (ctl->only_old && !ctl->json) {
		before = client_must(c, "/token/list", NULL);
	}
	a = ask_to_revoke(c, name, ctl->only_old);
	in_file = ctl_is(a.json, "in_file");
	token_warn_of_old_users(before.json, name);
	if (ctl->json) {
		(void)fputs(a.text, stdout);
	} else if (in_file) {
		(void)fprintf(stderr,
			"coordctl: revoked in the cluster, but a token %s in the file of "
			"--http-token is still valid: remove it on each server\n",
			name);
	} else if (ctl->only_old) {
		(void)printf("Only the newest token of %s is valid now.\n", name);
	} else {
		(void)printf("The token %s is revoked. Its %s, and lose their locks and jobs.\n",
			name,
			ctl_is(a.json, "http") ? "programs are refused" : "clients are cut off");
		token_print_left_leases(ctl, a.json);
	}
	return in_file ? CTL_NO : CTL_OK;
}
