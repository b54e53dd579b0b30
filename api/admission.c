/*
 * admission.c - refuses a request by its header: its host, token, path and method.
 *
 * Browsers on this machine run pages of foreign web sites, and these pages can reach the loopback
 * address. So if no token is required, a request is refused if its Host is neither an address nor
 * localhost (a site could point its own name here), or if its Origin is another host.
 */
#include <arpa/inet.h>
#include <inttypes.h>
#include <microhttpd.h>

#include "common/format.h"
#include "api/internal.h"

/* HEAD works like GET: libmicrohttpd omits the body. */
static bool has_method(const struct route *route, const char *method)
{
	return strcmp(route->method, method) == 0 ||
	       (strcmp(method, "HEAD") == 0 && strcmp(route->method, "GET") == 0);
}

/* Is the host an address, or localhost? Accepts "HOST", "HOST:PORT", "[HOST]", "[HOST]:PORT". */
static bool is_own_host(const char *host)
{
	char name[64];
	size_t len = host[0] == '[' ? strcspn(host, "]") : strcspn(host, ":");
	const char *from = host[0] == '[' ? host + 1 : host;
	struct in6_addr addr;

	len -= from != host && len > 0;
	if (len == 0 || len >= sizeof name) {
		return false;
	}
	memcpy(name, from, len);
	name[len] = '\0';
	return strcasecmp(name, "localhost") == 0 || inet_pton(AF_INET, name, &addr) == 1 ||
	       inet_pton(AF_INET6, name, &addr) == 1;
}

static bool is_from_own_page(const struct http_request *r, const char *host)
{
	const char *origin = http_header(r, MHD_HTTP_HEADER_ORIGIN);
	const char *from = origin == NULL ? NULL : strstr(origin, "://");

	return origin == NULL || (from != NULL && host != NULL && strcasecmp(from + 3, host) == 0);
}

static const char *why_unauthorized(const struct api *a, const struct http_request *r)
{
	if (api_token(a, r) != NULL) {
		return "your token has expired";
	}
	if (a->o.is_client && http_token_has_form(http_bearer(r))) {
		return "this machine is a client, whose port takes no token of the cluster: ask a "
		       "server";
	}
	return "Authorization: Bearer TOKEN is missing or wrong";
}

/* Refuses the request if it returns false. An unknown path needs a token too. */
static bool has_role(const struct api *a, struct http_request *r, const struct route *route)
{
	if (route != NULL && route->role == ROLE_NONE) {
		return true;
	}
	if (api_role(a, r) == ROLE_NONE) {
		http_answer_header(r, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer realm=\"coordfs\"");
		api_refuse(r, MHD_HTTP_UNAUTHORIZED, "unauthorized", why_unauthorized(a, r));
		return false;
	}
	return route == NULL || api_needs(a, r, route->role);
}

/* A probe carries no secret. The dashboard needs no token either, but would ask for one. */
static bool is_probe(const struct route *route)
{
	return route != NULL && route->path != NULL && route->role == ROLE_NONE;
}

/* Refuses the request if it returns false. */
static bool is_admitted(const struct api *a, struct http_request *r, const struct route *route)
{
	const char *host = http_host(r);
	struct http_peer peer;

	if (http_peer(r, &peer)) {
		return true; /* each path checks the rights of this user */
	}
	if (a->credentials.certificate != NULL && http_tls(r) == NULL && !http_is_local(r) &&
		!is_probe(route)) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "not_encrypted",
			"plain HTTP is only for programs on the same machine: use https");
		return false;
	}
	if (!a->needs_token &&
		((host != NULL && !is_own_host(host)) || !is_from_own_page(r, host))) {
		return api_forbid(r, "requests for or from another host need a token (see "
				     "--http-require-token)");
	}
	return true;
}

bool api_refuses_header(void *ctx, struct http_request *r)
{
	struct api *a = ctx;
	const struct route *route = api_route(r);
	struct api_user user;

	/* A proxy hides whose answer it is. A request that is asked again has the header. */
	if (route != NULL && route->role != ROLE_NONE && r != a->checks.checked &&
		!a->is_resuming) {
		http_answer_header(r, "Coordfs-Node", FORMAT(24, "%" PRIu64, api_health(ctx).node));
	}
	if (!is_admitted(ctx, r, route)) {
		return true;
	}
	if (api_token_is_in_doubt(a, r)) {
		http_charge(r, &a->checks.share);
		return false; /* it comes here again after api_await_check() */
	}
	if (!has_role(a, r, route)) {
		return true;
	}
	if (route == NULL) {
		api_refuse(r, MHD_HTTP_NOT_FOUND, "no_path",
			"there is no such path: /openapi.json has them all");
		return true;
	}
	if (!has_method(route, http_method(r))) {
		http_answer_header(r, MHD_HTTP_HEADER_ALLOW, route->method);
		api_refuse(r, MHD_HTTP_METHOD_NOT_ALLOWED, "method_not_allowed",
			"this path takes another method: see the header Allow");
		return true;
	}
	if (!api_rules_allow_path(ctx, r)) {
		return true;
	}
	if (a->o.is_client && route->on_server) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "not_a_server",
			"this machine is a client: do this on a server, which 'coordctl members' "
			"lists");
		return true;
	}
	if (a->o.read_only && route->role >= ROLE_WORK && !api_is_privileged(api_user(ctx, r))) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "read_only",
			"this machine has mounted the tree read-only (-o ro): use another one");
		return true;
	}
	if (strcmp(route->method, "POST") == 0 && !route->of_process && api_health(ctx).revoked) {
		api_refuse_status(r, ST_REVOKED);
		return true;
	}
	user = api_user(ctx, r);
	if (route->role != ROLE_NONE) {
		http_charge(r, &api_share_of(ctx, user)->http);
	}
	/* Ordinary users cannot keep operators out. */
	if (route->slow && http_is_crowded(r, api_is_privileged(user))) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "busy",
			"too many of your requests wait at this node: end some, or ask another "
			"node");
		return true;
	}
	return false;
}

bool api_token_allows(struct api *a, struct http_request *r, const struct route *route)
{
	return route->role == ROLE_NONE || (has_role(a, r, route) && api_rules_allow_path(a, r));
}

/* A change that is on its way gets its answer: a refusal would hide that it takes effect. */
bool api_refuses_now(void *ctx, struct http_request *r)
{
	const struct api *a = ctx;
	const struct route *route = api_route(r);

	if (http_charged(r) == &a->checks.share || (route->role > ROLE_READ && !route->abortable)) {
		return false;
	}
	return !api_token_allows(ctx, r, route) || !api_rules_still_allow(ctx, r);
}
