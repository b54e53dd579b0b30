/*
 * tokens.c - requests of operators about the tokens of the cluster: create, replace, list, revoke.
 */
#include <inttypes.h>
#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/lease.h"
#include "include/coordfs/cluster_time.h"
#include "include/coordfs/lease_report.h"
#include "include/coordfs/token_use.h"
#include "api/internal.h"
#include "api/token_losses.h"
#include "common/format.h"
#include "daemon/net/client_token.h"
#include "daemon/server/start.h"

_Static_assert(HTTP_TOKEN_CHARS <= CLIENT_TOKEN_CHARS, "one buffer serves both");
_Static_assert(HTTP_TOKEN_RANDOM_BYTES <= CLIENT_TOKEN_RANDOM_BYTES, "likewise");

enum token_change {
	TOKEN_ADD,
	TOKEN_REPLACE,
	TOKEN_REVOKE,
	TOKEN_REVOKE_OLD,
};

/* Lives until the core knows the outcome, which can be after the request's timeout. */
struct token_request {
	struct api *api;
	struct http_request *request; /* NULL: it has timed out, or the client has disconnected */
	struct due timeout;
	enum token_change change;
	struct core_token token;
	char text[CLIENT_TOKEN_CHARS + 1]; /* "": the request revokes */
	struct core_token former; /* the newest of the name before a replacement; id 0: none */
	bool leaves_leases;       /* it revokes a token whose leases belong to no token */
	uint64_t *clients;        /* owned: those that were connected with that token */
	size_t n_clients;
};

static void put_limits(struct json *j, const struct core_token *t)
{
	char text[RIGHTS_TEXT_BYTES];

	if (t->http) {
		json_string(j, "role", role_name(t->role));
	}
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

/* The next token of this name in this node's file. `after` NULL: the first. */
static const struct core_token *next_in_file(
	const struct api *a, const char *name, const struct core_token *after)
{
	const struct credentials *c = &a->credentials;

	for (size_t i = after != NULL ? (size_t)(after - c->tokens) + 1 : 0; i < c->n_tokens; i++) {
		if (!bearer_is_of_cluster(c->tokens[i].id) &&
			strcmp(c->tokens[i].name, name) == 0) {
			return &c->tokens[i];
		}
	}
	return NULL;
}

/* The same among the tokens of the cluster. */
static const struct core_token *next_in_cluster(
	const struct api *a, const char *name, const struct core_token *after)
{
	do {
		after = core_token_after(a->o.core, after);
	} while (after != NULL && strcmp(after->name, name) != 0);
	return after;
}

/* The name may have more tokens than `former`, which is gone if it had expired. */
static void put_losses(struct json *j, const struct token_request *t, const struct core_token *made)
{
	CLEANUP(token_losses_fini) struct token_losses losses = {.successor = made};
	const struct core_token *old = NULL;

	if (t->former.id != 0) {
		token_losses_add(&losses, &t->former);
	}
	while ((old = next_in_cluster(t->api, made->name, old)) != NULL && old != made) {
		token_losses_add(&losses, old);
	}
	for (old = NULL; made->http && (old = next_in_file(t->api, made->name, old)) != NULL;) {
		token_losses_add(&losses, old);
	}
	token_losses_json(&losses, j);
}

static void answer_done(const struct token_request *t)
{
	const struct core_token *made = NULL;
	struct json j = api_begin();

	json_string(&j, "name", t->token.name);
	if (t->text[0] != '\0') {
		do {
			made = next_in_cluster(t->api, t->token.name, made);
		} while (made != NULL && made->id != t->token.id);
		json_string(&j, "token", t->text);
		put_limits(&j, made != NULL ? made : &t->token); /* with what it has inherited */
	}
	if (made != NULL && t->change == TOKEN_REPLACE) {
		put_losses(&j, t, made);
	}
	if (t->leaves_leases) {
		core_report_left_leases(t->api->o.core, t->clients, t->n_clients, &j);
	}
	if (t->token.http) {
		json_bool(&j, "http", true);
	}
	if (t->token.http && next_in_file(t->api, t->token.name, NULL) != NULL) {
		json_bool(&j, "in_file", true);
	}
	api_answer(t->request, &j);
}

static void answer(const struct token_request *t, enum status st)
{
	if (st == ST_OK) {
		answer_done(t);
	} else if (st == ST_FULL) {
		api_refuse(t->request, MHD_HTTP_CONFLICT, status_name(st),
			"the cluster has too many tokens, of which it takes 1,024: revoke "
			"some. One token serves any number of clients");
	} else if (st == ST_EXISTS && t->change == TOKEN_REPLACE) {
		api_refuse(t->request, MHD_HTTP_CONFLICT, status_name(st),
			"a client token and an HTTP token cannot replace each other: choose "
			"another name");
	} else if (st == ST_EXISTS) {
		api_refuse(t->request, MHD_HTTP_CONFLICT, status_name(st),
			"a token has this name already: give --replace, or choose another name");
	} else if (st == ST_DENIED && t->change == TOKEN_REVOKE_OLD) {
		api_refuse(t->request, MHD_HTTP_CONFLICT, "expired",
			"the newest token of this name has expired, so none would be valid: make "
			"another with --replace, or revoke the name without --old");
	} else if (st == ST_NOT_FOUND && next_in_file(t->api, t->token.name, NULL) != NULL) {
		api_refuse(t->request, MHD_HTTP_NOT_FOUND, status_name(st),
			"only a token in the file of --http-token has this name: change that file "
			"on each server");
	} else if (st == ST_NOT_FOUND) {
		api_refuse(t->request, MHD_HTTP_NOT_FOUND, status_name(st),
			"no token has this name: 'coordctl token list' has the names");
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
	free(t->clients);
	free(t);
}

static enum status submit(struct core *core, struct token_request *t)
{
	switch (t->change) {
	case TOKEN_ADD:
		return core_token_add(core, &t->token, on_done, t);
	case TOKEN_REPLACE:
		return core_token_replace(core, &t->token, on_done, t);
	case TOKEN_REVOKE:
		return core_token_revoke(core, t->token.name, on_done, t);
	case TOKEN_REVOKE_OLD:
		return core_token_revoke_old(core, t->token.name, on_done, t);
	}
	UNREACHABLE();
}

/* Takes `wanted->clients`. */
static void propose(struct api *a, struct http_request *r, const struct token_request *wanted)
{
	struct token_request *t = xmemdup(wanted, sizeof *wanted);
	const enum status st = submit(a->o.core, t);

	t->api = a;
	t->request = r;
	if (st != ST_WAITING) {
		on_done(t, st);
		return;
	}
	http_wait(r, on_gone, t);
	due_set(&a->dues, &t->timeout, a->o.timeo_ms, on_timeout);
}

/* Other unknown fields are ignored. But one of these shows that the caller means the sibling of the
 * route, and would get more rights, or revoke more, than it asks for. Refuses the request if it
 * returns false. */
static bool fits_route(struct http_request *r, const struct fields *f)
{
	static const struct {
		const char *path, *field;
		enum field_kind fits; /* the value that says what the route does anyway */
		const char *sibling;
	} foreign[] = {
		{"/token/create", "role", FIELD_NULL, "/token/create/http"},
		{"/token/create", "http", FIELD_FALSE, "/token/create/http"},
		{"/token/create", "client", FIELD_TRUE, "/token/create/http"},
		{"/token/create/http", "http", FIELD_TRUE, "/token/create"},
		{"/token/create/http", "client", FIELD_FALSE, "/token/create"},
		{"/token/revoke", "old", FIELD_FALSE, "/token/revoke/old"},
		{"/token/revoke/old", "old", FIELD_TRUE, "/token/revoke"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(foreign); i++) {
		const struct field *given = fields_get(f, foreign[i].field);

		if (given != NULL && given->kind != foreign[i].fits &&
			strcmp(foreign[i].path, http_path(r)) == 0) {
			api_refuse_field(r, "unknown_field", foreign[i].field,
				FORMAT(128, "%s has no field '%s': send the request to %s",
					foreign[i].path, foreign[i].field, foreign[i].sibling));
			return false;
		}
	}
	return true;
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

/* Refuses the request if it returns false. `role` may be NULL. */
static bool read_role(struct http_request *r, const struct field *role, enum api_role *ret_role)
{
	for (enum api_role each = ROLE_READ; role != NULL && each < ROLES; each++) {
		if (strcmp(role->text, role_name(each)) == 0) {
			*ret_role = each;
			return true;
		}
	}
	return role == NULL || api_bad_field(r, "role", "'role' must be read, work or admin");
}

/* Let a new HTTP token replace those of its name in this node's file. Refuses the request if it
 * returns false. */
static bool replace_in_file(struct api *a, struct http_request *r, struct token_request *t)
{
	struct core_token *token = &t->token;
	const struct core_token *first = next_in_file(a, token->name, NULL);

	if (first != NULL && t->change != TOKEN_REPLACE) {
		api_refuse(r, MHD_HTTP_CONFLICT, status_name(ST_EXISTS),
			"a token in the file of --http-token has this name already: give "
			"--replace, or choose another name");
		return false;
	}
	for (const struct core_token *old = first;
		old != NULL && token->n_replaced < TOKEN_REPLACED_MAX / 2;
		old = next_in_file(a, token->name, old)) {
		token->replaced[token->n_replaced++] = old->id;
	}
	if (first == NULL || next_in_cluster(a, token->name, NULL) != NULL) {
		return true;
	}
	/* The token of --http-metrics-token has an empty list of rules, which the log cannot hold.
	 */
	if ((token->n_replaced > 1 || (first->rights.has_rules && first->rights.n_rules == 0)) &&
		(token->role == ROLE_NONE || !token->rights.has_rules)) {
		return api_bad_field(r, "allow",
			"this name has several tokens in the file, or is that of the token for "
			"metrics: give the role and the rules of the new token");
	}
	token_inherit_rights(token, first);
	return true;
}

/* Refuses the request if it returns false. */
static bool read_token(
	struct api *a, struct http_request *r, const struct fields *f, struct token_request *t)
{
	const struct field *name = fields_get(f, "name"), *ttl = fields_get(f, "ttl");

	t->change = fields_value(f, "replace") ? TOKEN_REPLACE : TOKEN_ADD;
	t->token.expires_unix_ms = ttl != NULL ? core_time(a->o.core).unix_ms + ttl->value : 0;
	if (name == NULL && t->change == TOKEN_REPLACE) {
		return api_bad_field(r, "name", "'name' is missing, which 'replace' needs");
	}
	if ((name != NULL && !read_name(r, name, &t->token)) ||
		!read_rights(r, f, &t->token.rights)) {
		return false;
	}
	return !t->token.http ||
	       (read_role(r, fields_get(f, "role"), &t->token.role) && replace_in_file(a, r, t));
}

static void create(struct api *a, struct http_request *r, const struct fields *f, bool http)
{
	struct token_request t = {.token.http = http};
	const struct core_token *former = NULL;
	struct {
		uint8_t secret[CLIENT_TOKEN_RANDOM_BYTES];
		uint32_t name;
	} random;

	if (!api_is_operator(a, r) || !fits_route(r, f) || !read_token(a, r, f, &t)) {
		return;
	}
	while ((former = next_in_cluster(a, t.token.name, former)) != NULL) {
		t.former = *former;
	}
	if (start_draw(&random, sizeof random) < 0) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_random",
			"the system has no random numbers");
		return;
	}
	if (http) {
		http_token_make(random.secret, t.text, &t.token);
	} else {
		client_token_make(random.secret, t.text, &t.token);
	}
	if (t.token.name[0] == '\0') {
		(void)snprintf(t.token.name, sizeof t.token.name, "token-%08" PRIx32, random.name);
	}
	propose(a, r, &t);
}

void api_token_create(struct api *a, struct http_request *r, const struct fields *f)
{
	create(a, r, f, false);
}

void api_token_create_http(struct api *a, struct http_request *r, const struct fields *f)
{
	create(a, r, f, true);
}

/* core_token_client_fn */
static void collect_client(
	void *request, const struct core_token *token, uint64_t client, const char *host)
{
	struct token_request *t = request;

	if (strcmp(token->name, t->token.name) == 0) {
		t->clients = xrealloc(t->clients, (t->n_clients + 1) * sizeof *t->clients);
		t->clients[t->n_clients++] = client;
	}
}

/* After the revocation, nobody knows any more which clients had the token. */
static void prepare_for_left_leases(struct api *a, struct token_request *t)
{
	const struct core_token *token = NULL;

	while ((token = next_in_cluster(a, t->token.name, token)) != NULL) {
		t->leaves_leases |= token->was_unlimited || !rights_are_limited(&token->rights);
	}
	if (t->leaves_leases) {
		core_token_clients(a->o.core, collect_client, t);
	}
}

static void revoke_name(
	struct api *a, struct http_request *r, const struct fields *f, enum token_change change)
{
	struct token_request t = {.change = change};

	if (api_is_operator(a, r) && fits_route(r, f) &&
		read_name(r, fields_get(f, "name"), &t.token)) {
		const struct core_token *known = next_in_cluster(a, t.token.name, NULL);

		t.token.http = known != NULL && known->http;
		if (change == TOKEN_REVOKE && !t.token.http) {
			prepare_for_left_leases(a, &t);
		}
		propose(a, r, &t);
	}
}

void api_token_revoke(struct api *a, struct http_request *r, const struct fields *f)
{
	revoke_name(a, r, f, TOKEN_REVOKE);
}

void api_token_revoke_old(struct api *a, struct http_request *r, const struct fields *f)
{
	revoke_name(a, r, f, TOKEN_REVOKE_OLD);
}

/* The clients and leases of one token. */
struct token_holders {
	uint64_t id;
	size_t clients;
	struct wire_buf hosts; /* of the clients; each ends with a NUL */
	size_t leases;
	UT_hash_handle hh;
};

/* core_token_client_fn */
static void count_client(void *table, const struct core_token *t, uint64_t client, const char *host)
{
	struct token_holders **holders = table;
	struct token_holders *of = TABLE_GET(*holders, id, t->id);

	of->clients++;
	wire_buf_append(&of->hosts, host, strlen(host) + 1);
}

static void count_lease(void *table, uint64_t id)
{
	struct token_holders **holders = table;

	TABLE_GET(*holders, id, id)->leases++;
}

/* `of` NULL: there are none. */
static void put_clients(struct json *j, const struct token_holders *of)
{
	json_u64(j, "clients", of != NULL ? of->clients : 0);
	json_open(j, "hosts", '[');
	for (size_t at = 0; of != NULL && at < of->hosts.len;) {
		const char *host = (const char *)of->hosts.data + at;

		json_string(j, NULL, host);
		at += strlen(host) + 1;
	}
	json_close(j, ']');
}

static void put_uses(struct api *a, struct json *j, uint64_t token)
{
	const struct token_use *uses;
	const size_t n = core_token_uses(a->o.core, token, &uses);

	json_open(j, "used_by", '[');
	for (size_t i = 0; i < n; i++) {
		json_open(j, NULL, '{');
		json_string(j, "host", uses[i].host);
		json_u64(j, "at", uses[i].unix_ms);
		json_close(j, '}');
	}
	json_close(j, ']');
}

static void put_token(
	struct api *a, struct json *j, const struct core_token *t, struct token_holders *holders)
{
	const uint64_t scope = token_scope(t);
	const struct token_holders *own = TABLE_FIND(holders, t->id),
				   *of_scope = TABLE_FIND(holders, scope);
	const struct core_time now = core_time(a->o.core);

	json_open(j, NULL, '{');
	json_string(j, "name", t->name);
	json_u64(j, "created", t->created_unix_ms);
	put_limits(j, t);
	if (!t->http) {
		put_clients(j, own);
	}
	put_uses(a, j, t->id);
	json_u64(j, "leases", of_scope != NULL ? of_scope->leases : 0);
	json_bool(j, "expired",
		now.known && t->expires_unix_ms != 0 && now.unix_ms >= t->expires_unix_ms);
	if (next_in_cluster(a, t->name, t) != NULL) {
		json_bool(j, "old", true);
	}
	json_close(j, '}');
}

/* Each kind has its own list: released programs take all of "tokens" for client tokens. */
static void put_tokens(struct api *a, struct json *j, bool http, struct token_holders *holders)
{
	const struct core_token *t = NULL;

	json_open(j, http ? "http_tokens" : "tokens", '[');
	while ((t = core_token_after(a->o.core, t)) != NULL) {
		if (t->http == http) {
			put_token(a, j, t, holders);
		}
	}
	json_close(j, ']');
}

static void answer_list(struct api *a, struct http_request *r, const struct fields *f)
{
	struct token_holders *holders = NULL;
	struct json j = api_begin();

	core_token_clients(a->o.core, count_client, &holders);
	core_leases_tokens(a->o.core, count_lease, &holders);
	put_tokens(a, &j, false, holders);
	put_tokens(a, &j, true, holders);
	json_u64(&j, "now", core_time(a->o.core).unix_ms);
	for (struct token_holders *of = holders; of != NULL; of = of->hh.next) {
		wire_buf_fini(&of->hosts);
	}
	TABLE_FREE(holders);
	api_answer(r, &j);
}

void api_token_list(struct api *a, struct http_request *r, const struct fields *f)
{
	if (api_is_operator(a, r)) {
		api_catch_up(a, r, f, answer_list);
	}
}
