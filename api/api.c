/*
 * api.c - see api.h. Access checks, the paths, and where the API listens.
 *
 * Browsers on this machine run pages of foreign web sites, and these pages can reach the loopback
 * address. So if no token is required, a request is refused if its Host is neither an address nor
 * localhost (a site could point its own name here), or if its Origin is another host.
 */
#include "api/api.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/format.h"
#include "include/coordfs/problem.h"
#include "api/debug.h"
#include "api/internal.h"
#include "api/leases/leases.h"
#include "api/supervisors.h"
#include "api/pages.h"
#include "core/reports/metrics.h"
#include "daemon/net/listen.h"

/* --- paths ----------------------------------------------------------------------------- */

void api_report(struct api *a, struct http_request *r, enum core_report which)
{
	char *text = core_report(a->o.core, which);

	http_answer_shared(r, "application/json", text, strlen(text), free, text);
}

static void get_report(struct api *a, struct http_request *r, const struct fields *f)
{
	api_report(a, r, api_route(r)->report);
}

/* Reports whether this node can serve requests that need the cluster. */
static void get_health(struct api *a, struct http_request *r, const struct fields *f)
{
	const struct core_health health = api_health(a);
	struct json j;

	if (a->stop_ms != 0) {
		api_refuse_status(r, ST_SHUTDOWN);
		return;
	}
	if (health.leader == 0) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_leader",
			"no leader is known: 'coordctl status' says why");
		return;
	}
	if (!health.session) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "no_session",
			"this node has no session, so it cannot grant locks or messages: ask "
			"again, or ask another node");
		return;
	}
	j = api_begin();
	json_bool(&j, "ok", true);
	json_u64(&j, "node", health.node);
	json_u64(&j, "leader", health.leader);
	json_bool(&j, "low_space", health.low_space);
	if (health.store_fault != NULL) {
		json_string(&j, "store_fault", health.store_fault);
	}
	api_answer(r, &j);
}

static void get_live(struct api *a, struct http_request *r, const struct fields *f)
{
	api_answer_flag(r, "ok", true);
}

static void get_ready(struct api *a, struct http_request *r, const struct fields *f)
{
	const char *why = core_why_unready(a->o.core);

	if (why != NULL) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "not_ready", why);
	} else {
		get_live(a, r, f);
	}
}

static const struct page *page_find(const char *path)
{
	for (size_t i = 0; i < n_pages; i++) {
		if (strcmp(pages[i].path, path) == 0) {
			return &pages[i];
		}
	}
	return NULL;
}

/* The API explorer, or a plain page if coordd was built without the explorer's files. */
static const struct page *docs_find(void)
{
	return page_find(
		page_find("/docs/swagger-ui.css") != NULL ? "/docs/explorer" : "/docs/plain");
}

/* Allow no foreign content, and no embedding in frames. */
static const char page_policy[] =
	"default-src 'self'; img-src 'self' data:; style-src 'self' 'unsafe-inline'; "
	"frame-ancestors 'none'";

static void get_page(struct api *a, struct http_request *r, const struct fields *f)
{
	const char *path = http_path(r);
	const struct page *page = strcmp(path, "/docs") == 0 ? docs_find() : page_find(path);

	http_answer_header(r, "Content-Security-Policy", page_policy);
	http_answer_header(r, "X-Content-Type-Options", "nosniff");
	http_answer_static(r, page->type, page->data, page->len);
}

static const struct route page_route = {NULL, "GET", get_page, ROLE_NONE};

#define NEEDS(what, where) .has_rule = true, .verb = VERB_##what, .folder = (where)

static api_handler get_metrics;

static const struct route routes[] = {
	/* A shared lock needs only VERB_SHARE. */
	{"/lock/acquire", "POST", api_lock_acquire, ROLE_WORK, ROUTE_SLOW,
		NEEDS(LOCK, FOLDER_LOCKS)},
	{"/lock/release", "POST", api_lock_release, ROLE_WORK, NEEDS(SHARE, FOLDER_LOCKS)},
	{"/lock/renew", "POST", api_lock_renew, ROLE_WORK, NEEDS(SHARE, FOLDERS_)},
	{"/lock/break", "POST", api_lock_break, ROLE_ADMIN, ROUTE_SLOW, NEEDS(WRITE, FOLDER_LOCKS)},
	{"/lock/read", "POST", api_lock_read, ROLE_READ, ROUTE_SLOW, NEEDS(READ, FOLDER_LOCKS)},
	/* The caller must hold the lock exclusively. */
	{"/lock/write", "POST", api_lock_write, ROLE_WORK, ROUTE_SLOW, NEEDS(SHARE, FOLDER_LOCKS)},
	{"/lock/status", "GET", api_lock_status, ROLE_READ},
	{"/lease/end", "POST", api_lease_end, ROLE_WORK, ROUTE_SLOW, NEEDS(SHARE, FOLDERS_)},
	{"/lease/status", "GET", api_lease_status, ROLE_READ},
	{"/raft/status", "GET", get_report, ROLE_READ, .report = CORE_REPORT_RAFT},
	{"/queue/push", "POST", api_queue_push, ROLE_WORK, ROUTE_SLOW, NEEDS(PUSH, FOLDER_QUEUES)},
	{"/queue/pop", "POST", api_queue_pop, ROLE_WORK, ROUTE_SLOW, NEEDS(TAKE, FOLDER_QUEUES)},
	{"/queue/ack", "POST", api_queue_ack, ROLE_WORK, NEEDS(TAKE, FOLDER_QUEUES)},
	{"/queue/nack", "POST", api_queue_nack, ROLE_WORK, NEEDS(TAKE, FOLDER_QUEUES)},
	{"/queue/bury", "POST", api_queue_bury, ROLE_WORK, NEEDS(TAKE, FOLDER_QUEUES)},
	{"/queue/renew", "POST", api_queue_renew, ROLE_WORK, NEEDS(TAKE, FOLDER_QUEUES)},
	{"/queue/peek", "POST", api_queue_peek, ROLE_READ, ROUTE_SLOW, NEEDS(READ, FOLDER_QUEUES)},
	{"/queue/set", "POST", api_queue_set, ROLE_ADMIN, ROUTE_SLOW, NEEDS(WRITE, FOLDER_QUEUES)},
	{"/queue/wait", "POST", api_queue_wait, ROLE_READ, ROUTE_SLOW | ROUTE_SENDER,
		NEEDS(READ, FOLDER_QUEUES)},
	{"/queue/results", "POST", api_queue_results, ROLE_READ, ROUTE_SLOW | ROUTE_SENDER,
		NEEDS(READ, FOLDER_QUEUES)},
	{"/queue/finished", "POST", api_queue_finished, ROLE_READ, ROUTE_SLOW,
		NEEDS(READ, FOLDER_QUEUES)},
	{"/queue/remove", "POST", api_queue_remove, ROLE_ADMIN, ROUTE_SLOW,
		NEEDS(WRITE, FOLDER_QUEUES)},
	{"/queue/requeue", "POST", api_queue_requeue, ROLE_ADMIN, ROUTE_SLOW,
		NEEDS(WRITE, FOLDER_QUEUES)},
	{"/queue/skip", "POST", api_queue_skip, ROLE_ADMIN, ROUTE_SLOW,
		NEEDS(WRITE, FOLDER_QUEUES)},
	{"/queue/purge", "POST", api_queue_purge, ROLE_ADMIN, ROUTE_SLOW,
		NEEDS(WRITE, FOLDER_QUEUES)},
	{"/queue/delete", "POST", api_queue_delete, ROLE_ADMIN, ROUTE_SLOW,
		NEEDS(WRITE, FOLDER_QUEUES)},
	{"/queue/show", "POST", api_queue_show, ROLE_READ, ROUTE_SLOW, NEEDS(READ, FOLDER_QUEUES)},
	{"/queue/workers", "POST", api_queue_workers, ROLE_READ, ROUTE_SLOW, NEEDS(READ, FOLDERS_)},
	{"/writable", "POST", api_writable, ROLE_READ, NEEDS(READ, FOLDERS_)},
	{"/queue/status", "GET", api_queue_status, ROLE_READ},
	/* The key is checked after its symbolic links are followed. */
	{"/cache/read", "POST", api_cache_read, ROLE_READ, ROUTE_SLOW, NEEDS(READ, FOLDERS_)},
	{"/cache/write", "POST", api_cache_write, ROLE_WORK, ROUTE_SLOW,
		NEEDS(WRITE, FOLDER_CACHE)},
	{"/cache/add", "POST", api_cache_add, ROLE_WORK, ROUTE_SLOW, NEEDS(WRITE, FOLDER_CACHE)},
	{"/cache/remove", "POST", api_cache_remove, ROLE_WORK, ROUTE_SLOW,
		NEEDS(WRITE, FOLDER_CACHE)},
	{"/cache/hold", "POST", api_cache_hold, ROLE_WORK, ROUTE_SLOW, NEEDS(WRITE, FOLDER_CACHE)},
	{"/cache/renew", "POST", api_cache_renew, ROLE_WORK, NEEDS(WRITE, FOLDER_CACHE)},
	{"/cache/release", "POST", api_cache_release, ROLE_WORK, NEEDS(WRITE, FOLDER_CACHE)},
	{"/cache/list", "POST", api_cache_list, ROLE_READ, ROUTE_SLOW, NEEDS(READ, FOLDERS_)},
	{"/cache/status", "GET", get_report, ROLE_READ, .report = CORE_REPORT_CACHE},
	{"/events", "GET", api_events, ROLE_READ, ROUTE_SLOW},
	{"/nodes", "GET", get_report, ROLE_READ, .report = CORE_REPORT_NODES},
	{"/members", "POST", api_members, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/restart", "POST", api_restart, ROLE_ADMIN, ROUTE_SLOW},
	{"/log/level", "POST", api_log_level, ROLE_ADMIN},
	{"/debug", "GET", api_debug, ROLE_ADMIN},
	{"/salvage", "POST", api_salvage, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/backup", "GET", api_backup, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/backup/failed", "POST", api_backup_failed, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/backup/saved", "POST", api_backup_saved, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/token/create", "POST", api_token_create, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/token/revoke", "POST", api_token_revoke, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/token/list", "GET", api_token_list, ROLE_ADMIN, ROUTE_SLOW | ROUTE_SERVER},
	{"/ring", "GET", get_report, ROLE_READ, .report = CORE_REPORT_RING},
	{"/sessions", "GET", get_report, ROLE_READ, .report = CORE_REPORT_SESSIONS},
	{"/clients", "GET", get_report, ROLE_READ, .report = CORE_REPORT_CLIENTS},
	{"/version", "GET", get_report, ROLE_READ, .report = CORE_REPORT_VERSION},
	{"/problems", "GET", get_report, ROLE_READ, .report = CORE_REPORT_PROBLEMS},
	{"/past", "GET", get_report, ROLE_READ, .report = CORE_REPORT_PAST},
	{"/metrics", "GET", get_metrics, ROLE_READ},
	{"/healthz", "GET", get_health, ROLE_NONE},
	{"/livez", "GET", get_live, ROLE_NONE},
	{"/readyz", "GET", get_ready, ROLE_NONE},
};

const struct route *api_route(const struct http_request *r)
{
	const char *path = http_path(r);

	for (size_t i = 0; i < ARRAY_SIZE(routes); i++) {
		if (strcmp(routes[i].path, path) == 0) {
			return &routes[i];
		}
	}
	return strcmp(path, "/docs") == 0 || page_find(path) != NULL ? &page_route : NULL;
}

/* The metrics of status/metrics, and the durations of requests, with the time spent waiting. */
static void get_metrics(struct api *a, struct http_request *r, const struct fields *f)
{
	struct metrics_path paths[ARRAY_SIZE(routes)];
	CLEANUP(freep) char *text = NULL;

	_Static_assert(ARRAY_SIZE(routes) <= METRICS_PATHS, "a place for each");
	for (size_t i = 0; i < ARRAY_SIZE(routes); i++) {
		paths[i] = (struct metrics_path){
			routes[i].path, &a->metrics[i].took, a->metrics[i].failed};
	}
	text = metrics_text(a->o.core, paths, ARRAY_SIZE(routes));
	http_answer(r, MHD_HTTP_OK, "text/plain; version=0.0.4; charset=utf-8", text, strlen(text));
}

/* HEAD works like GET: libmicrohttpd omits the body. */
static bool has_method(const struct route *route, const char *method)
{
	return strcmp(route->method, method) == 0 ||
	       (strcmp(method, "HEAD") == 0 && strcmp(route->method, "GET") == 0);
}

/* --- access ---------------------------------------------------------------------------- */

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

/* Refuses the request if it returns false. An unknown path needs a token too. */
static bool has_role(const struct api *a, struct http_request *r, const struct route *route)
{
	if (route != NULL && route->role == ROLE_NONE) {
		return true;
	}
	if (api_role(a, r) == ROLE_NONE) {
		http_answer_header(r, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer realm=\"coordfs\"");
		api_refuse(r, MHD_HTTP_UNAUTHORIZED, "unauthorized",
			api_token(a, r) != NULL
				? "your token has expired"
				: "Authorization: Bearer TOKEN is missing or wrong");
		return false;
	}
	return route == NULL || api_needs(a, r, route->role);
}

/* A probe carries no secret. The dashboard needs no token either, but would ask for one. */
static bool is_probe(const struct route *route)
{
	return route != NULL && route != &page_route && route->role == ROLE_NONE;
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
	if (a->needs_token && !has_role(a, r, route)) {
		return false;
	}
	if (!a->needs_token &&
		((host != NULL && !is_own_host(host)) || !is_from_own_page(r, host))) {
		return api_forbid(
			r, "requests for or from another host need a token (see --http-token)");
	}
	return true;
}

/* httpd_events.begin */
static bool on_begin(void *ctx, struct http_request *r)
{
	const struct route *route = api_route(r);
	struct api_user user;

	if (!is_admitted(ctx, r, route)) {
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
	if (((const struct api *)ctx)->o.is_client && (route->flags & ROUTE_SERVER) != 0) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "not_a_server",
			"this machine is a client: do this on a server, which 'coordctl members' "
			"lists");
		return true;
	}
	if (((const struct api *)ctx)->o.read_only && route->role >= ROLE_WORK &&
		!api_is_privileged(api_user(ctx, r))) {
		api_refuse(r, MHD_HTTP_FORBIDDEN, "read_only",
			"this machine has mounted the tree read-only (-o ro): use another one");
		return true;
	}
	if (strcmp(route->method, "POST") == 0 && route->answer != api_restart &&
		route->answer != api_log_level && api_health(ctx).revoked) {
		api_refuse_status(r, ST_REVOKED);
		return true;
	}
	user = api_user(ctx, r);
	if (route->role != ROLE_NONE) {
		http_charge(r, &api_share_of(ctx, user)->http);
	}
	/* Ordinary users cannot keep operators out. */
	if ((route->flags & ROUTE_SLOW) != 0 && http_is_crowded(r, api_is_privileged(user))) {
		api_refuse(r, MHD_HTTP_SERVICE_UNAVAILABLE, "busy",
			"too many of your requests wait at this node: end some, or ask another "
			"node");
		return true;
	}
	return false;
}

/* Refuses the request if it returns false. */
static bool has_token(struct api *a, struct http_request *r, const struct route *route)
{
	return route->role == ROLE_NONE || (has_role(a, r, route) && api_rules_allow_path(a, r));
}

/* A change that is on its way gets its answer: a refusal would hide that it takes effect. */
bool api_refuses_now(void *ctx, struct http_request *r)
{
	const struct route *route = api_route(r);

	if (route->role > ROLE_READ && route->answer != api_lock_acquire &&
		route->answer != api_queue_pop && route->answer != api_backup) {
		return false;
	}
	return !has_token(ctx, r, route) || !api_rules_still_allow(ctx, r);
}

/* httpd_events.request */
static void on_request(void *ctx, struct http_request *r)
{
	struct api *a = ctx;
	const struct route *route = api_route(r);
	struct fields f;

	a->o.begin(a->o.ctx);
	if (!has_token(a, r, route)) {
		return; /* the token has ended since the header came */
	}
	if (route->role == ROLE_NONE) {
		http_distrust(r);
	} else if (strcmp(route->method, "GET") == 0) { /* a proxy hides whose report it is */
		http_answer_header(r, "Coordfs-Node", FORMAT(24, "%" PRIu64, api_health(a).node));
	}
	if (route_fields_of(http_path(r)) == NULL) {
		route->answer(a, r, NULL);
	} else if (api_fields(a, r, &f)) {
		route->answer(a, r, &f);
	}
}

/* httpd_events.answered */
static void on_answered(void *ctx, const struct http_request *r, unsigned status, uint64_t us)
{
	struct api *a = ctx;
	const struct route *route = api_route(r);

	if (route != NULL && route != &page_route) {
		took_add(&a->metrics[route - routes].took, us);
		a->metrics[route - routes].failed += status >= 500;
	}
}

/* --- open ------------------------------------------------------------------------------ */

static int open_port(struct api *a, int fd, struct httpd **ret_port, char *err, size_t err_size)
{
	/* A message of CORE_MESSAGE_MAX in base64 fits into a body. One caller may have 6,080
	 * requests that wait. A balancer must close an idle connection before the node does, or a
	 * request can be lost on it: Google's keeps it for 600 s, and most others for 60 s. */
	static const struct httpd_limits limits = {.conns_max = 14272,
		.quiet_max = 1024,
		.quiet_ms = 620000,
		.idle_s = 60,
		.body_mib = API_BODY_MIB,
		.tls_1_2 = true};
	const struct httpd_events events = {
		.ctx = a, .begin = on_begin, .request = on_request, .answered = on_answered};

	*ret_port = httpd_new(a->dues.loop, fd, &limits, &events, &a->o.trace);
	if (*ret_port == NULL) {
		(void)close(fd); /* only listened on */
		(void)snprintf(err, err_size,
			"cannot start the HTTP server: raise the limit for open files");
		return -ENOMEM;
	}
	a->open_parts++;
	return 0;
}

static int open_unix(struct api *a, char *err, size_t err_size)
{
	int fd = api_socket_listen(a, err, err_size);

	if (fd == -ENAMETOOLONG && a->o.socket == NULL) {
		TRACE(&a->o.trace, TRACE_WARN, "api.no_socket",
			"text=\"the name of the directory is too long for a socket in it\"");
		return 0;
	}
	return fd < 0 ? fd : open_port(a, fd, &a->socket, err, err_size);
}

/* Is the socket reachable only from this machine? */
static bool is_loopback(int fd)
{
	struct sockaddr_storage addr = {0};
	socklen_t len = sizeof addr;

	if (getsockname(fd, (struct sockaddr *)&addr, &len) < 0) {
		return false;
	}
	if (addr.ss_family == AF_INET) {
		const struct sockaddr_in *in = (const struct sockaddr_in *)&addr;

		return ntohl(in->sin_addr.s_addr) >> 24 == 127;
	}
	return addr.ss_family == AF_INET6 &&
	       IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)&addr)->sin6_addr);
}

/* Show the administrator's certificate, or the node's own. */
static int use_tls(struct api *a, char *err, size_t err_size)
{
	const struct credentials *c = &a->credentials;
	/* Clients prove themselves by tokens, not by certificates. */
	const struct httpd_tls tls = {
		c->certificate != NULL ? c->certificate : a->o.tls.certificate,
		c->certificate != NULL ? c->key : a->o.tls.key, NULL,
		c->certificate != NULL ? NULL : a->o.tls.browser_certificate, a->o.tls.browser_key};
	const char *wrong = httpd_set_tls(a->tcp, &tls);

	if (wrong != NULL) {
		(void)snprintf(err, err_size, "the HTTP API cannot use TLS: %s", wrong);
		return -EINVAL;
	}
	core_certificate_expires(a->o.core, CORE_CERTIFICATE_HTTP, httpd_certificate_end(a->tcp));
	return 0;
}

static int open_tcp(struct api *a, char *err, size_t err_size)
{
	const char *addr = a->o.addr != NULL ? a->o.addr : API_DEFAULT_ADDR;
	int fd, rc;

	if (strcmp(addr, "off") == 0) {
		return 0;
	}
	fd = listen_open(addr, err, err_size);
	if (fd == -EADDRINUSE && a->o.addr == NULL) {
		TRACE(&a->o.trace, TRACE_WARN, "api.no_port",
			"text=\"%s; the HTTP API is served only at the socket (see --http)\"", err);
		return 0;
	}
	if (fd < 0) {
		return fd;
	}
	if (!a->needs_token && !is_loopback(fd)) {
		(void)close(fd); /* only listened on */
		(void)snprintf(err, err_size,
			"--http %s is reached by other machines: give a token (--http-token FILE)",
			addr);
		return -EPERM;
	}
	TRACE(&a->o.trace, TRACE_INFO, "api.listen", "addr=%s token=%d", addr, a->needs_token);
	rc = open_port(a, fd, &a->tcp, err, err_size);
	return rc < 0 ? rc : use_tls(a, err, err_size);
}

/* A file that is wrong, or only half written, changes nothing. */
static void on_files_changed(void *arg)
{
	struct api *a = arg;
	struct credentials fresh;
	char err[512];

	if (credentials_read(&a->o.files, &fresh, err, sizeof err) < 0) {
		TRACE(&a->o.trace, TRACE_WARN, "api.credentials",
			"text=\"%s; the former ones stay valid\"", err);
		core_problem_set(a->o.core, PROBLEM_CREDENTIALS_REFUSED, NULL);
		return;
	}
	core_problem_clear(a->o.core, PROBLEM_CREDENTIALS_REFUSED);
	credentials_fini(&a->credentials);
	a->credentials = fresh;
	core_set_bearers(a->o.core, fresh.tokens, fresh.n_tokens);
	TRACE(&a->o.trace, TRACE_INFO, "api.credentials", "text=\"read again\"");
	api_set_tls(a, &a->o.tls);
	a->o.begin(a->o.ctx);
	api_review(a);
}

void api_set_tls(struct api *a, const struct httpd_tls *tls)
{
	char err[512];

	a->o.tls = *tls;
	if (a->tcp != NULL && use_tls(a, err, sizeof err) < 0) {
		TRACE(&a->o.trace, TRACE_WARN, "api.credentials", "text=\"%s\"", err);
	}
}

int api_open(uv_loop_t *loop, const struct api_options *o, struct api **ret_api, char *err,
	size_t err_size)
{
	struct api *a = xcalloc(1, sizeof *a);
	int rc;

	a->o = *o;
	a->credentials = *o->credentials;
	*o->credentials = (struct credentials){0};
	a->needs_token = o->files.tokens != NULL;
	core_set_bearers(o->core, a->credentials.tokens, a->credentials.n_tokens);
	dues_init(&a->dues, loop);
	a->pace = (struct pace){.dues = &a->dues, .begin = o->begin, .ctx = o->ctx};
	a->open_parts = 1;
	rc = open_unix(a, err, err_size);
	if (rc == 0) {
		rc = open_tcp(a, err, err_size);
	}
	if (rc == 0) {
		supervisors_open(a);
		api_locks_open(a);
		api_queues_open(a);
		api_pushes_open(a);
		changes_watch(&a->changes, loop,
			(const char *[]){o->files.tokens, o->files.metrics_token,
				o->files.certificate, o->files.key},
			4, on_files_changed, a);
		if (a->changes.n > 0) {
			on_files_changed(a); /* they were read before the node joined */
		}
		api_review_at(a, 0); /* also if the files are refused, or there are none */
		a->open_parts++;
		*ret_api = a;
	}
	return rc; /* after an error the process ends, which closes everything */
}

/* --- close ----------------------------------------------------------------------------- */

static void part_closed(void *arg)
{
	struct api *a = arg;
	void (*closed)(void *ctx) = a->closed;
	void *ctx = a->closed_ctx;

	if (--a->open_parts == 0) {
		credentials_fini(&a->credentials);
		free(a);
		closed(ctx);
	}
}

static void dues_closed(uv_handle_t *handle)
{
	part_closed(CONTAINER_OF(handle, struct api, dues.timer));
}

void api_close(struct api *a, void (*closed)(void *ctx), void *ctx)
{
	a->closed = closed;
	a->closed_ctx = ctx;
	if (a->tcp != NULL) {
		httpd_close(a->tcp, part_closed, a);
	}
	if (a->socket != NULL) {
		api_socket_remove(a);
		httpd_close(a->socket, part_closed, a);
	}
	changes_close(&a->changes, part_closed);
	supervisors_close(a);
	api_locks_close(a);
	api_leases_close(a);
	api_queues_close(a);
	api_shares_close(a);
	api_pushes_close(a);
	core_set_bearers(a->o.core, NULL, 0);
	due_clear(&a->dues, &a->stop);
	due_clear(&a->dues, &a->review);
	dues_close(&a->dues, dues_closed);
}
