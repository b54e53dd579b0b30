/*
 * request.c - what the owner asks about a request; answers.
 */
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/guesses.h"
#include "api/httpd/internal.h"

#define STREAM_BLOCK 4096u
#define URGENT_MAX 32u /* requests beyond the limit; arbitrary */

/* --- reading requests ------------------------------------------------------------------ */

const char *http_method(const struct http_request *r)
{
	return r->method;
}

void *http_context(const struct http_request *r)
{
	return r->httpd->events.ctx;
}

const char *http_path(const struct http_request *r)
{
	return r->path;
}

const char *http_host(const struct http_request *r)
{
	return r->host != NULL ? r->host : http_header(r, MHD_HTTP_HEADER_HOST);
}

const char *http_header(const struct http_request *r, const char *name)
{
	return MHD_lookup_connection_value(r->conn->mhd, MHD_HEADER_KIND, name);
}

const char *http_bearer(const struct http_request *r)
{
	static const char scheme[] = "Bearer ";
	const char *given = http_header(r, MHD_HTTP_HEADER_AUTHORIZATION);

	return given != NULL && strncasecmp(given, scheme, sizeof scheme - 1) == 0
		       ? given + sizeof scheme - 1
		       : NULL;
}

const char *http_query(const struct http_request *r, const char *name)
{
	return MHD_lookup_connection_value(r->conn->mhd, MHD_GET_ARGUMENT_KIND, name);
}

const char *http_body(const struct http_request *r, size_t *ret_len)
{
	*ret_len = r->body_len;
	return r->body;
}

void http_keep(struct http_request *r, void *made, void (*release)(void *made))
{
	ASSERT(r->made == NULL);
	r->made = made;
	r->release = release;
}

void http_charge(struct http_request *r, struct http_share *share)
{
	if (r->share != NULL) {
		r->share->bodies -= r->body_counted;
		r->share->requests--;
		r->httpd->n_charged--;
	}
	r->share = share;
	if (share != NULL) {
		share->httpd = r->httpd;
		share->bodies += r->body_counted;
		share->requests++;
		r->httpd->n_charged++;
	}
}

struct http_share *http_charged(const struct http_request *r)
{
	return r->share;
}

/* Leave room for twice `quiet_max`: all quiet connections may complete a request at once, and new
 * quiet ones must still fit. */
static size_t waiting_max(const struct httpd *h)
{
	return h->limits.conns_max - 2 * h->limits.quiet_max - 2 * URGENT_MAX;
}

struct share_use http_share_use(const struct http_share *share)
{
	const struct httpd *h = share->httpd;

	return share->requests > 0 ? share_use(share->requests, h->n_charged, waiting_max(h))
				   : (struct share_use){0};
}

bool http_is_crowded(const struct http_request *r, bool urgent)
{
	const struct share_use use = http_share_use(r->share);

	if (urgent && use.own <= URGENT_MAX) {
		return r->httpd->n_charged > waiting_max(r->httpd) + URGENT_MAX;
	}
	return use.own > use.max; /* this request is counted already */
}

static enum conn_peer ask_for_peer(int fd, struct http_peer *ret_peer)
{
	struct ucred peer;
	socklen_t len = sizeof peer;
	int domain = 0;
	socklen_t domain_len = sizeof domain;

	if (getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &domain_len) < 0 || domain != AF_UNIX ||
		getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &len) < 0) {
		return CONN_PEER_NONE;
	}
	*ret_peer = (struct http_peer){peer.uid, peer.gid, (uint32_t)peer.pid, uv_hrtime()};
	/* A stand-in of takeover.c must not have this process's rights, and its client follows. */
	return peer.pid == getpid() ? CONN_PEER_UNKNOWN : CONN_PEER_KNOWN;
}

/* The credentials of a socket are those at its connect(2), so the kernel is asked once. */
bool http_peer(const struct http_request *r, struct http_peer *ret_peer)
{
	struct conn *c = r->conn;

	if (c->peer_state == CONN_PEER_UNKNOWN) {
		c->peer_state = ask_for_peer(c->fd, &c->peer);
	}
	*ret_peer = c->peer;
	return c->peer_state == CONN_PEER_KNOWN;
}

bool http_peer_has_group(const struct http_request *r, uint32_t gid)
{
	CLEANUP(freep) gid_t *groups = NULL;
	socklen_t len = 0;
	bool found = false;

	/* The first call asks for the size. It succeeds if there are no groups. */
	if (getsockopt(r->conn->fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &len) == 0 ||
		errno != ERANGE) {
		return false;
	}
	groups = xmalloc(len);
	if (getsockopt(r->conn->fd, SOL_SOCKET, SO_PEERGROUPS, groups, &len) < 0) {
		return false;
	}
	for (size_t i = 0; i < len / sizeof *groups; i++) {
		found = found || groups[i] == gid;
	}
	return found;
}

bool http_is_gone(const struct http_request *r)
{
	struct pollfd p = {.fd = r->conn->fd, .events = POLLRDHUP};

	if (poll(&p, 1, 0) <= 0) {
		return false;
	}
	guess_count(GUESS_HTTP_CLIENT_GONE);
	return true;
}

/* A socket at [::] shows an address of IPv4 as one of IPv6. Name it as a socket at 0.0.0.0 does. */
static int name_addr(const struct sockaddr *addr, char *ret_text, size_t size)
{
	if (addr->sa_family == AF_INET6) {
		const struct in6_addr *ip = &((const struct sockaddr_in6 *)addr)->sin6_addr;

		if (IN6_IS_ADDR_V4MAPPED(ip)) {
			return uv_inet_ntop(AF_INET, &ip->s6_addr[12], ret_text, size);
		}
	}
	return uv_ip_name(addr, ret_text, size);
}

void conn_addr(const struct conn *c, char *ret_addr, size_t size)
{
	const union MHD_ConnectionInfo *info =
		MHD_get_connection_info(c->mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS);

	if (info == NULL || name_addr(info->client_addr, ret_addr, size) < 0) {
		(void)snprintf(ret_addr, size, "unknown");
	}
}

void http_peer_addr(const struct http_request *r, char *ret_addr, size_t size)
{
	conn_addr(r->conn, ret_addr, size);
}

/* The client then has one of the machine's own addresses. */
bool http_is_local(const struct http_request *r)
{
	char from[INET6_ADDRSTRLEN], to[INET6_ADDRSTRLEN];
	struct sockaddr_storage own = {0};
	socklen_t len = sizeof own;

	conn_addr(r->conn, from, sizeof from);
	if (strncmp(from, "127.", 4) == 0) {
		return true;
	}
	return getsockname(r->conn->fd, (struct sockaddr *)&own, &len) == 0 &&
	       name_addr((struct sockaddr *)&own, to, sizeof to) == 0 && strcmp(from, to) == 0;
}

bool http_is_certified(const struct http_request *r)
{
	return r->conn->certs == r->httpd->certs && http_was_certified(r);
}

bool http_was_certified(const struct http_request *r)
{
	return r->conn->tls != NULL && certs_verify(r->conn->tls);
}

gnutls_session_t http_tls(const struct http_request *r)
{
	return r->conn->tls;
}

void http_trust(struct http_request *r)
{
	quiet_end(r->conn);
	r->conn->trusted = true;
}

void http_distrust(struct http_request *r)
{
	quiet_begin(r->conn);
}

/* --- answers --------------------------------------------------------------------------- */

void http_wait(struct http_request *r, void (*gone)(void *arg), void *arg)
{
	r->gone = gone;
	r->gone_arg = arg;
}

void http_answer_header(struct http_request *r, const char *name, const char *value)
{
	struct header *h = xcalloc(1, sizeof *h);

	h->name = xstrdup(name);
	h->value = xstrdup(value);
	LL_PREPEND(r->headers, h);
}

static void add_header(struct MHD_Response *response, const char *name, const char *value)
{
	enum MHD_Result rc = MHD_add_response_header(response, name, value);

	NEED_MEMORY(rc == MHD_YES);
}

static void answer(
	struct http_request *r, unsigned status, const char *type, struct MHD_Response *response)
{
	const struct httpd_events *events = &r->httpd->events;

	NEED_MEMORY(response != NULL);
	if (r->state == REQUEST_ANSWERED && r->httpd->reviewing) {
		MHD_destroy_response(response);
		(void)shutdown(r->conn->fd, SHUT_RDWR); /* fails only if the client is gone */
		request_gone(r);
		return;
	}
	ASSERT(r->state == REQUEST_ASKED || r->state == REQUEST_RECEIVING);
	if (r->state == REQUEST_ASKED && events->answered != NULL) {
		events->answered(events->ctx, r, status, (uv_hrtime() - r->asked_ns) / 1000);
	}
	r->state = REQUEST_ANSWERED;
	r->status = status;
	r->answer = response;
	if (type != NULL) {
		add_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type);
	}
	for (const struct header *h = r->headers; h != NULL; h = h->next) {
		add_header(response, h->name, h->value);
	}
	request_resume(r);
}

void httpd_review(struct httpd *h, bool (*refuses)(void *ctx, struct http_request *r))
{
	h->reviewing = true;
	for (const struct conn *c = h->conns; c != NULL; c = c->all_next) {
		struct http_request *r = c->request;
		const bool waits = r != NULL && r->state == REQUEST_ASKED && r->gone != NULL;
		const bool sends =
			r != NULL && r->state == REQUEST_ANSWERED && r->status == MHD_HTTP_OK;

		if ((waits || sends) && refuses(h->events.ctx, r) && waits) {
			r->gone(r->gone_arg);
		}
	}
	h->reviewing = false;
}

void http_answer(
	struct http_request *r, unsigned status, const char *type, const void *body, size_t len)
{
	/* The cast is safe: with MUST_COPY the library does not write to the body. */
	answer(r, status, type,
		MHD_create_response_from_buffer(
			len, (void *)(uintptr_t)body, MHD_RESPMEM_MUST_COPY));
}

void http_refuse(struct http_request *r, unsigned status, const char *error, const char *message)
{
	char json[512];
	int len = snprintf(
		json, sizeof json, "{\"error\":\"%s\",\"message\":\"%s\"}\n", error, message);

	ASSERT(len > 0 && (size_t)len < sizeof json);
	http_answer(r, status, "application/json", json, (size_t)len);
}

void http_answer_static(struct http_request *r, const char *type, const void *body, size_t len)
{
	answer(r, MHD_HTTP_OK, type,
		MHD_create_response_from_buffer(
			len, (void *)(uintptr_t)body, MHD_RESPMEM_PERSISTENT));
}

void http_answer_shared(struct http_request *r, const char *type, const void *body, size_t len,
	void (*release)(void *arg), void *arg)
{
	/* The cast is safe: the library does not write to the body. */
	answer(r, MHD_HTTP_OK, type,
		MHD_create_response_from_buffer_with_free_callback_cls(
			len, (void *)(uintptr_t)body, release, arg));
}

void http_answer_file(struct http_request *r, const char *type, int fd, uint64_t size)
{
	answer(r, MHD_HTTP_OK, type, MHD_create_response_from_fd64(size, fd));
}

/* MHD_ContentReaderCallback */
static ssize_t stream_read(void *arg, uint64_t pos, char *buf, size_t max)
{
	struct http_request *r = arg;
	size_t n = r->state == REQUEST_GONE ? 0 : r->stream.read(r->stream.arg, buf, max);

	if (r->state == REQUEST_GONE || n == HTTP_STREAM_BROKEN) {
		return MHD_CONTENT_READER_END_WITH_ERROR;
	}
	if (n == HTTP_STREAM_END || (n == 0 && r->httpd->closing)) { /* nobody would resume it */
		return MHD_CONTENT_READER_END_OF_STREAM;
	}
	if (n == 0) {
		request_suspend(r);
	}
	return (ssize_t)n;
}

void http_answer_stream(struct http_request *r, const char *type, const struct http_stream *s)
{
	r->stream = *s;
	answer(r, MHD_HTTP_OK, type,
		MHD_create_response_from_callback(
			MHD_SIZE_UNKNOWN, STREAM_BLOCK, stream_read, r, NULL));
}

void http_stream_wake(struct http_request *r)
{
	request_resume(r);
}
