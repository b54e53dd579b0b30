/*
 * tokens.c - requests of operators about the tokens of client mounts: create, list, revoke.
 */
#include <inttypes.h>
#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/lease.h"
#include "include/coordfs/cluster_time.h"
#include "api/internal.h"
#include "daemon/net/client_token.h"
#include "daemon/server/start.h"

/* Lives until the core knows the outcome, which can be after the request's timeout. */
struct token_request {
	struct api *api;
	struct http_request *request; /* NULL: it has timed out, or the client has disconnected */
	struct due timeout;
	struct core_token token;
	char text[CLIENT_TOKEN_CHARS + 1]; /* "": the request revokes */
};

static void put_limits(struct json *j, const struct core_token *t)
{
	char text[RIGHTS_TEXT_BYTES];

	if (t->expires_unix_ms != 0) {
		json_u64(j, "expires", t->expires_unix_ms);
	}
	if (t->rights.has_rules) {
		json_open(j, "allow", '[');
		for (size_t i = 0; i < t->rights.n_rules; i++) {
			json_bytes(j, NULL, text, access_text(&t->rights.rules[i], text));
		}
		json_close(j, ']');
	}
	if (t->rights.max_ttl_ms != 0) {
		json_seconds(j, "max_ttl", t->rights.max_ttl_ms);
	}
	if (t->rights.quota != 0) {
		json_u64(j, "quota", t->rights.quota);
	}
}

static void answer(const struct token_request *t, enum status st)
{
	struct json j;

	if (st == ST_OK) {
		j = api_begin();
		json_string(&j, "name", t->token.name);
		if (t->text[0] != '\0') {
			json_string(&j, "token", t->text);
			put_limits(&j, &t->token);
		}
		api_answer(t->request, &j);
	} else if (st == ST_FULL) {
		api_refuse(t->request, MHD_HTTP_CONFLICT, status_name(st),
			"the cluster has too many client tokens, of which it takes 1,024: revoke "
			"some. One token serves any number of clients");
	} else if (st == ST_EXISTS) {
		api_refuse(t->request, MHD_HTTP_CONFLICT, status_name(st),
			"a client token has this name already: revoke it, or choose another name");
	} else if (st == ST_NOT_FOUND) {
		api_refuse(t->request, MHD_HTTP_NOT_FOUND, status_name(st),
			"no client token has this name: 'coordctl token list' has the names");
	} else {
		api_refuse_status(t->request, st);
	}
}

static void on_gone(void *arg)
{
	struct token_request *t = arg;

	due_clear(&t->api->dues, &t->timeout);
	t->request = NULL;
}

static void on_timeout(struct due *d)
{
	struct token_request *t = CONTAINER_OF(d, struct token_request, timeout);

	api_refuse_status(TAKE(t->request), ST_TIMEOUT);
}

/* core_token_fn */
static void on_done(void *arg, enum status st)
{
	struct token_request *t = arg;

	if (t->request != NULL) {
		due_clear(&t->api->dues, &t->timeout);
		answer(t, st);
	}
	free(t);
}

static void propose(struct api *a, struct http_request *r, const struct token_request *wanted)
{
	struct token_request *t = xmemdup(wanted, sizeof *wanted);
	const enum status st = t->text[0] != '\0'
				       ? core_token_add(a->o.core, &t->token, on_done, t)
				       : core_token_revoke(a->o.core, t->token.name, on_done, t);

	t->api = a;
	t->request = r;
	if (st != ST_WAITING) {
		on_done(t, st);
		return;
	}
	http_wait(r, on_gone, t);
	due_set(&a->dues, &t->timeout, a->o.timeo_ms, on_timeout);
}

/* Refuses the request if it returns false. */
static bool read_name(
	struct http_request *r, const struct field *name, struct core_token *ret_token)
{
	if (!core_token_name_is_valid(name->text)) {
		return api_bad_field(r, "name",
			"'name' is not valid for a token: it takes 1 to 63 "
			"letters, digits, '.', '_' and '-', and "
			"begins with a letter or digit");
	}
	(void)snprintf(ret_token->name, sizeof ret_token->name, "%s", name->text);
	return true;
}

/* Refuses the request if it returns false. */
static bool read_rights(struct http_request *r, const struct fields *f, struct rights *ret_rights)
{
	const struct field *allow = fields_get(f, "allow");

	for (const cJSON *e = allow != NULL ? allow->list : NULL; e != NULL; e = e->next) {
		const struct field rule = field_of(e);
		const char *wrong =
			rights_add(ret_rights, rule.kind == FIELD_TEXT ? rule.text : "");

		if (wrong != NULL) {
			return api_bad_field(r, "allow", wrong);
		}
	}
	ret_rights->max_ttl_ms = fields_value(f, "max_ttl");
	ret_rights->quota = fields_value(f, "quota");
	return true;
}

void api_token_create(struct api *a, struct http_request *r, const struct fields *f)
{
	uint8_t random[CLIENT_TOKEN_RANDOM_BYTES];
	struct token_request t = {0};
	const struct field *name, *ttl;

	if (!api_is_operator(a, r)) {
		return;
	}
	name = fields_get(f, "name");
	ttl = fields_get(f, "ttl");
	if ((name != NULL && !read_name(r, name, &t.token)) ||
		!read_rights(r, f, &t.token.rights)) {
		return;
	}
	t.token.expires_unix_ms = ttl != NULL ? core_time(a->o.core).unix_ms + ttl->value : 0;
	if (start_draw(random, sizeof random) < 0) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_random",
			"the system has no random numbers");
		return;
	}
	client_token_make(random, t.text, &t.token);
	if (name == NULL) {
		(void)snprintf(t.token.name, sizeof t.token.name, "token-%08" PRIx32,
			(uint32_t)t.token.id);
	}
	propose(a, r, &t);
}

void api_token_revoke(struct api *a, struct http_request *r, const struct fields *f)
{
	struct token_request t = {0};

	if (api_is_operator(a, r) && read_name(r, fields_get(f, "name"), &t.token)) {
		propose(a, r, &t);
	}
}

/* The clients and leases of one token. */
struct token_use {
	uint64_t id;
	size_t clients;
	size_t leases;
	UT_hash_handle hh;
};

static void count_client(void *table, uint64_t id)
{
	struct token_use **uses = table;

	TABLE_GET(*uses, id, id)->clients++;
}

static void count_lease(void *table, uint64_t id)
{
	struct token_use **uses = table;

	TABLE_GET(*uses, id, id)->leases++;
}

static void answer_list(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct core_token *t = NULL;
	struct token_use *uses = NULL;
	struct json j = api_begin();

	core_token_clients(a->o.core, count_client, &uses);
	core_leases_tokens(a->o.core, count_lease, &uses);
	json_open(&j, "tokens", '[');
	while ((t = core_token_after(a->o.core, t)) != NULL) {
		const struct token_use *use = TABLE_FIND(uses, t->id);

		json_open(&j, NULL, '{');
		json_string(&j, "name", t->name);
		json_u64(&j, "created", t->created_unix_ms);
		put_limits(&j, t);
		json_u64(&j, "clients", use != NULL ? use->clients : 0);
		json_u64(&j, "leases", use != NULL ? use->leases : 0);
		json_bool(&j, "expired",
			core_time(a->o.core).known && core_token_find(a->o.core, t->id) == NULL);
		json_close(&j, '}');
	}
	json_close(&j, ']');
	TABLE_FREE(uses);
	api_answer(r, &j);
}

void api_token_list(struct api *a, struct http_request *r, const struct fields *f)
{
	if (api_is_operator(a, r)) {
		api_catch_up(a, r, f, answer_list);
	}
}
