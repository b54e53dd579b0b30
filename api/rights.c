/*
 * rights.c - who has sent a request, and what that caller may do.
 *
 *   caller                                       user          file modes   operators' requests
 *   at the socket: root, or the daemon's user    its own       do not bind  yes
 *   at the socket: any other user                its own       bind         no
 *   at the port, with a token                    the daemon's  do not bind  by the token's role
 *   at the port, without a token                 nobody        bind         no
 */
#include <microhttpd.h>
#include <stdio.h>
#include <unistd.h>

#include "include/coordfs/cluster_time.h"
#include "api/internal.h"
#include "common/utf8.h"
#include "daemon/net/client_token.h"

/* --- tokens and their roles ------------------------------------------------------------ */

static bool begins_like_token(const char *text)
{
	text += strspn(text, " \t\"'");
	return strncmp(text, HTTP_TOKEN_PREFIX, strlen(HTTP_TOKEN_PREFIX)) == 0 ||
	       strncmp(text, CLIENT_TOKEN_PREFIX, strlen(CLIENT_TOKEN_PREFIX)) == 0;
}

/* Valid or not: it may be cut, quoted, a client token, or behind another scheme than Bearer. */
static bool shows_token_of_cluster(const struct http_request *r)
{
	const char *header = http_header(r, MHD_HTTP_HEADER_AUTHORIZATION);

	return header != NULL &&
	       (begins_like_token(header) || begins_like_token(header + strcspn(header, " \t")));
}

/* Even a port that needs no token holds a token of the cluster to its role and its rules. */
static bool goes_by_token(const struct api *a, const struct http_request *r)
{
	struct http_peer peer;

	return !http_peer(r, &peer) && (a->needs_token || shows_token_of_cluster(r));
}

const struct core_token *api_token(const struct api *a, const struct http_request *r)
{
	return goes_by_token(a, r) ? credentials_find(&a->credentials, http_bearer(r)) : NULL;
}

bool api_token_is_in_doubt(const struct api *a, const struct http_request *r)
{
	const struct core_token *t;
	const struct route *route;

	if (r == a->checks.checked || !goes_by_token(a, r) || a->o.is_client ||
		!http_token_has_form(http_bearer(r))) {
		return false;
	}
	route = api_route(r);
	t = api_token(a, r);
	if ((route != NULL && route->role == ROLE_NONE) ||
		(t != NULL && !bearer_is_of_cluster(t->id))) {
		return false;
	}
	return t == NULL || a->checks.with_log || !api_health(a).session ||
	       a->checks.version != core_tokens_version(a->o.core);
}

/* `t`: one of this node's credentials. */
static bool is_valid(const struct api *a, const struct core_token *t)
{
	return core_token_of_bearer(a->o.core, t->id) == t;
}

enum api_role api_role(const struct api *a, const struct http_request *r)
{
	const struct core_token *t = api_token(a, r);

	if (t != NULL && is_valid(a, t)) {
		return t->role;
	}
	return goes_by_token(a, r) ? ROLE_NONE : ROLE_ADMIN;
}

bool api_needs(const struct api *a, struct http_request *r, enum api_role role)
{
	enum api_role has = api_role(a, r);
	char message[128];

	if (has >= role) {
		return true;
	}
	(void)snprintf(message, sizeof message,
		"your token has the role %s, and this takes a token of the role %s", role_name(has),
		role_name(role));
	return api_forbid(r, message);
}

/* --- rules of tokens ------------------------------------------------------------------- */

bool api_rules_allow_path(struct api *a, struct http_request *r)
{
	const struct core_token *token = api_token(a, r);
	const struct route *route = api_route(r);

	if (token == NULL || !rights_are_limited(&token->rights) || route->has_rule ||
		(route->role <= ROLE_READ && strcmp(http_method(r), "POST") != 0)) {
		return true;
	}
	return api_forbid(r, "your token has rules or limits, and this takes one without");
}

bool api_rules_allow(struct api *a, struct http_request *r, enum verb verb, enum folder folder,
	struct core_name name)
{
	const struct core_token *token = api_token(a, r);
	char text[RIGHTS_TEXT_BYTES], message[RIGHTS_TEXT_BYTES + 64];
	const char *whose = "your token";
	struct access need;
	size_t len;

	if (!rights_allow(
		    token != NULL ? &token->rights : NULL, access_set(&need, verb, folder, name))) {
		core_report_denied(a->o.core, token->name, &need);
	} else if (core_may(a->o.core, verb, folder, name)) {
		return true;
	} else {
		whose = "the token of this machine";
	}
	for (len = access_text(&need, text); !utf8_valid(text, len);) {
		len--; /* a long name is cut */
	}
	(void)snprintf(
		message, sizeof message, "%s has no rule that allows %.*s", whose, (int)len, text);
	api_refuse(r, MHD_HTTP_FORBIDDEN, "no_rule", message);
	return false;
}

static bool has_rule(struct api *a, const struct http_request *r, const struct access *need)
{
	const struct core_token *token = api_token(a, r);

	return rights_allow(token != NULL ? &token->rights : NULL, need) &&
	       rights_allow(core_rights(a->o.core), need);
}

static bool may_push(struct api *a, const struct http_request *r, struct core_name queue)
{
	struct access push;

	return has_rule(a, r, access_set(&push, VERB_PUSH, FOLDER_QUEUES, queue));
}

bool api_rules_allow_lookup(struct api *a, struct http_request *r, struct core_name key)
{
	struct access below;

	(void)access_set(&below, VERB_READ, FOLDER_CACHE, key);
	if (below.len < sizeof below.name) {
		below.name[below.len++] = '/';
	}
	return has_rule(a, r, &below) || api_rules_allow(a, r, VERB_READ, FOLDER_CACHE, key);
}

/* The handler refuses a name that is missing, or no text. */
static bool allows_field(struct api *a, struct http_request *r, enum verb verb, enum folder folder,
	const struct field *name)
{
	struct core_name text;

	if (name == NULL || name->kind != FIELD_TEXT) {
		return true;
	}
	if (strcmp(http_path(r), "/lock/break") == 0 && api_is_value_lock(name)) {
		return true; /* the handler finds the value, and checks the right to it */
	}
	text = (struct core_name){name->text, name->len};
	if (api_route(r)->for_sender && may_push(a, r, text)) {
		return true;
	}
	return api_rules_allow(a, r, verb, folder, text) &&
	       (strcmp(http_path(r), "/queue/pop") != 0 || !api_queue_is_dead(text) ||
		       api_needs(a, r, ROLE_ADMIN));
}

bool api_rules_allow_fields(struct api *a, struct http_request *r, const struct fields *f)
{
	static const char *const names[FOLDERS_] = {
		[FOLDER_QUEUES] = "queue_name", [FOLDER_LOCKS] = "lock_id", [FOLDER_CACHE] = "key"};
	const struct route *need = a->o.is_client || goes_by_token(a, r) ? api_route(r) : NULL;
	const struct field *list;

	if (need == NULL || !need->has_rule || need->folder == FOLDERS_) {
		return true;
	}
	list = strcmp(need->path, "/queue/pop") == 0 ? fields_get(f, "queue_names") : NULL;
	for (const cJSON *e = list != NULL ? list->list : NULL; e != NULL; e = e->next) {
		const struct field name = field_of(e);

		if (!allows_field(a, r, need->verb, need->folder, &name)) {
			return false;
		}
	}
	return allows_field(a, r,
		need->verb == VERB_LOCK && fields_value(f, "type") ? VERB_SHARE : need->verb,
		need->folder, fields_get(f, names[need->folder]));
}

/* A read that follows links is checked by the path that it leads to. */
static bool allows_key(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct field *key = fields_get(f, "key");
	struct core_name name = {key->text, key->len};
	struct api_resolved path;

	if (fields_value(f, "follow")) {
		if (!api_resolve(a, r, name, &path)) {
			return false;
		}
		name = (struct core_name){path.text, path.len};
	}
	return api_rules_allow_lookup(a, r, name);
}

bool api_rules_still_allow(struct api *a, struct http_request *r)
{
	size_t len;
	const char *body = http_body(r, &len);
	struct fields f;
	bool allowed;

	if (api_token(a, r) == NULL || !api_route(r)->has_rule) {
		return true;
	}
	/* If either fails, the handler is yet to read the body, and refuses it. */
	(void)fields_read(&f, body, len);
	(void)rules_check(route_fields_of(http_path(r)), &f, 0);
	allowed = strcmp(http_path(r), "/cache/read") == 0 ? allows_key(a, r, &f)
							   : api_rules_allow_fields(a, r, &f);
	cJSON_Delete(f.tree);
	return allowed;
}

bool api_lease_is_allowed(const struct api *a, uint64_t bearer, enum verb verb, enum folder folder,
	struct core_name name)
{
	const struct core_token *t = core_token_of_bearer(a->o.core, bearer);
	struct access need;

	if (t == NULL) {
		/* A server without a session may not know the token yet, and reviews again with
		 * one. */
		return bearer == 0 || bearer == BEARER_UNKNOWN ||
		       (!a->o.is_client && !a->checks.has_session);
	}
	if (t->role < ROLE_WORK) {
		return false;
	}
	if (rights_allow(&t->rights, access_set(&need, verb, folder, name))) {
		return true;
	}
	/* Tokens of one name share their leases, and `bearer` is only the last that was used. */
	for (size_t i = 0; i < a->credentials.n_tokens; i++) {
		const struct core_token *other = &a->credentials.tokens[i];

		if (other->role >= ROLE_WORK && strcmp(other->name, t->name) == 0 &&
			is_valid(a, other) && rights_allow(&other->rights, &need)) {
			return true;
		}
	}
	return false;
}

uint64_t api_cap_ttl(const struct api *a, uint64_t bearer, uint64_t ttl_ms)
{
	const struct core_token *t = core_token_of_bearer(a->o.core, bearer);

	return t != NULL && t->rights.max_ttl_ms != 0 ? MIN(ttl_ms, t->rights.max_ttl_ms) : ttl_ms;
}

uint64_t api_until_expiry(const struct api *a, uint64_t bearer, uint64_t ms)
{
	const struct core_token *t = core_token_of_bearer(a->o.core, bearer);

	return t != NULL && t->expires_unix_ms != 0
		       ? MIN(ms, t->expires_unix_ms - core_time(a->o.core).unix_ms)
		       : ms;
}

/* --- users ----------------------------------------------------------------------------- */

struct api_user api_user(const struct api *a, const struct http_request *r)
{
	const struct core_token *token = api_token(a, r);
	struct http_peer peer;

	if (http_peer(r, &peer)) {
		return (struct api_user){peer.uid, peer.gid, .anonymous = false};
	}
	return token != NULL ? (struct api_user){geteuid(), getegid(), .bearer = token->id}
			     : (struct api_user){API_NOBODY, API_NOBODY, .anonymous = true};
}

struct core_author api_author(const struct api *a, const struct http_request *r)
{
	const struct core_token *token = api_token(a, r);
	struct core_author author = {0};
	struct http_peer peer;

	if (http_peer(r, &peer)) {
		return (struct core_author){.has_uid = true, .uid = peer.uid};
	}
	if (token != NULL) {
		memcpy(author.token, token->name, sizeof author.token);
	} else {
		author.has_uid = true;
		author.uid = API_NOBODY;
	}
	http_peer_addr(r, author.from, sizeof author.from);
	return author;
}

void api_report_act(
	struct api *a, const struct http_request *r, const char *field, const char *text)
{
	const struct core_author author = api_author(a, r);
	CORE_ACT_AS(a->o.core, &author);

	core_report_act(a->o.core, api_route(r)->act, field, text);
}

bool api_is_privileged(struct api_user user)
{
	return !user.anonymous && (user.uid == 0 || user.uid == geteuid());
}

static bool token_acts_for(const struct api *a, uint64_t bearer, uint64_t holder)
{
	const struct core_token *own = core_token_of_bearer(a->o.core, bearer);
	const struct core_token *other = core_token_of_bearer(a->o.core, holder);

	if (own == NULL) {
		return false;
	}
	if (holder == 0) { /* a user of the socket */
		return own->role == ROLE_ADMIN && !rights_are_limited(&own->rights);
	}
	return holder == BEARER_UNKNOWN || (other != NULL && strcmp(own->name, other->name) == 0);
}

bool api_acts_for(const struct api *a, struct api_user user, struct api_user holder)
{
	if (user.bearer != 0) {
		return token_acts_for(a, user.bearer, holder.bearer);
	}
	return api_is_privileged(user) ||
	       (user.uid == holder.uid && user.anonymous == holder.anonymous);
}

bool api_is_operator(struct api *a, struct http_request *r)
{
	const struct api_user user = api_user(a, r);

	if (api_is_privileged(user)) {
		return true;
	}
	return api_forbid(r,
		user.anonymous ? "you have no token: this takes a token ('coordctl token --http'), "
				 "or root at the socket in the node's directory"
			       : "only root and the user of coordd may do this: use sudo");
}

uint32_t api_file_mode(struct api_user user)
{
	return user.anonymous ? 0666 : 0644;
}

bool api_may(const struct api *a, const struct http_request *r, struct api_owner owner,
	uint32_t mode, uint32_t right)
{
	const struct api_user user = api_user(a, r);

	if (api_is_privileged(user)) {
		return true;
	}
	if (user.uid == owner.uid) {
		mode >>= 6;
	} else if (user.gid == owner.gid || http_peer_has_group(r, owner.gid)) {
		mode >>= 3;
	}
	return (mode & right) == right;
}
