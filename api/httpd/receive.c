/*
 * receive.c - libmicrohttpd's callbacks: bytes to requests.
 */
#include <stdio.h>
#include <strings.h>
#include <sys/epoll.h>

#include "api/httpd/internal.h"

/* Limit of the memory for all bodies together. Small bodies do not count, and are always accepted.
 * Arbitrary. */
#define BODIES_MAX (512u << 20)
/* How much of a refused body is discarded before the connection is closed without an answer. */
#define DISCARDED_MAX (16u << 20)

static const struct refusal too_big = {MHD_HTTP_CONTENT_TOO_LARGE, "too_large", NULL};
static const struct refusal two_lengths = {
	MHD_HTTP_BAD_REQUEST, "bad_request", "the request has more than one Content-Length"};
static const struct refusal too_many = {MHD_HTTP_SERVICE_UNAVAILABLE, "busy",
	"this node has too many large requests at once: ask again"};
static const struct refusal stopping = {
	MHD_HTTP_SERVICE_UNAVAILABLE, "shutdown", "this node is stopping"};

static void refuse(struct http_request *r, const struct refusal *why)
{
	char limit[64];

	(void)snprintf(limit, sizeof limit, "the body is too large: the limit is %u MiB",
		r->httpd->limits.body_mib);
	http_refuse(r, why->status, why->error, why->message != NULL ? why->message : limit);
}

static size_t body_max(const struct http_request *r)
{
	return (size_t)r->httpd->limits.body_mib << 20;
}

/* --- requests that wait ---------------------------------------------------------------- */

static void suspend(struct http_request *r)
{
	r->suspended = true;
	DL_APPEND(r->httpd->suspended, r);
	MHD_suspend_connection(r->conn->mhd);
}

void request_suspend(struct http_request *r)
{
	suspend(r);
	request_watch(r);
}

void request_watch(struct http_request *r)
{
	struct httpd *h = r->httpd;
	struct epoll_event want = {.events = EPOLLRDHUP | EPOLLONESHOT, .data.ptr = r};

	if (r->state == REQUEST_ASKED && r->gone == NULL) {
		return; /* its owner answers in any case */
	}
	if (epoll_ctl(h->gone_epoll, EPOLL_CTL_ADD, r->conn->fd, &want) < 0) {
		TRACE(&h->trace, TRACE_WARN, "http.watch",
			"error=%d, ignoring: it is noticed later", errno);
	}
}

void request_resume(struct http_request *r)
{
	struct httpd *h = r->httpd;

	if (r->suspended) {
		r->suspended = false;
		DL_DELETE(h->suspended, r);
		/* Fails if request_suspend() did not add it. */
		(void)epoll_ctl(h->gone_epoll, EPOLL_CTL_DEL, r->conn->fd, NULL);
		MHD_resume_connection(r->conn->mhd);
		httpd_wake(r->conn);
	}
}

void request_gone(struct http_request *r)
{
	enum request_state was = r->state;

	if (was == REQUEST_ASKED && r->gone == NULL) {
		refuse(r, &stopping);
		return;
	}
	r->state = REQUEST_GONE;
	if (was == REQUEST_ASKED) {
		r->gone(r->gone_arg);
	} else if (was == REQUEST_QUEUED) {
		DL_DELETE2(r->httpd->large, r, large_prev, large_next);
	}
	/* A stream is told of its end when the connection closes: see receive_completed(). */
	request_resume(r);
}

/* --- bodies ---------------------------------------------------------------------------- */

/* false: the caller has its share of the memory for bodies. Requests without one count as one
 * caller. */
static bool body_grow(struct http_request *r, size_t cap)
{
	struct httpd *h = r->httpd;

	if (cap > BODY_SMALL) {
		const size_t own = r->share != NULL ? r->share->bodies : h->bodies;
		const size_t more = cap - r->body_counted;

		if (more > share_room(share_use(own, h->bodies, BODIES_MAX))) {
			return false;
		}
		if (r->share != NULL) {
			r->share->bodies += more;
		}
		h->bodies += more;
		r->body_counted = cap;
	}
	r->body_cap = cap;
	r->body = xrealloc(r->body, cap);
	return true;
}

/* Beyond a limit, read and discard: libmicrohttpd can answer only after the body. */
static enum MHD_Result gather(struct http_request *r, const char *data, size_t len)
{
	if (r->refusal == NULL && len > body_max(r) - r->body_len) {
		r->refusal = &too_big;
	} else if (r->refusal == NULL && r->body_cap - r->body_len < len &&
		   !body_grow(r, MAX(2 * r->body_cap, r->body_len + len))) {
		r->refusal = &too_many;
	}
	if (r->refusal != NULL) {
		r->discarded += len;
		return r->discarded <= DISCARDED_MAX ? MHD_YES : MHD_NO;
	}
	memcpy(r->body + r->body_len, data, len);
	r->body_len += len;
	return MHD_YES;
}

/* --- requests -------------------------------------------------------------------------- */

static enum MHD_Result give_answer(struct http_request *r)
{
	return MHD_queue_response(r->conn->mhd, r->status, r->answer);
}

void request_queue(struct http_request *r)
{
	r->state = REQUEST_QUEUED;
	DL_APPEND2(r->httpd->large, r, large_prev, large_next);
	httpd_run_again(r->httpd);
}

static bool is_replayed(const struct http_request *r)
{
	return r->httpd->replay != NULL && r->httpd->replay->stand_in == r->conn->fd;
}

void request_ask(struct http_request *r)
{
	struct httpd *h = r->httpd;

	r->state = REQUEST_ASKED;
	if (r->refusal != NULL) {
		refuse(r, r->refusal);
	} else {
		h->events.request(h->events.ctx, r);
	}
}

void http_ask_again(struct http_request *r)
{
	struct httpd *h = r->httpd;

	ASSERT(r->state == REQUEST_ASKED);
	/* Fails if request_watch() could not add it. */
	(void)epoll_ctl(h->gone_epoll, EPOLL_CTL_DEL, r->conn->fd, NULL);
	r->gone = NULL;
	r->repeatable = false;
	r->waited_ms = (uv_hrtime() - r->asked_ns) / 1000000;
	http_charge(r, NULL);
	if (!h->events.begin(h->events.ctx, r)) {
		request_ask(r);
	}
	if (r->suspended) {
		request_watch(r);
	}
}

/* Called when the body is complete, and when the request is resumed. */
static enum MHD_Result whole(struct http_request *r)
{
	struct httpd *h = r->httpd;

	if (r->replayed && !is_replayed(r)) {
		return MHD_NO; /* too late: its client's socket is closed */
	}
	if (r->replayed) {
		r->replayed = false;
		h->replay->request = r;
		suspend(r);
		return MHD_YES;
	}
	if (r->state == REQUEST_RECEIVING && !h->closing) {
		r->asked_ns = uv_hrtime();
		quiet_end(r->conn);
		if (r->body_len > BODY_SMALL) {
			request_queue(r);
		} else if (h->paused && request_is_portable(r)) {
			r->state = REQUEST_PARKED;
		} else {
			request_ask(r);
		}
	}
	if (r->state == REQUEST_ANSWERED) {
		return give_answer(r);
	}
	if (r->state == REQUEST_GONE || h->closing) {
		return MHD_NO;
	}
	request_suspend(r);
	return MHD_YES;
}

static bool says_too_big(const struct http_request *r)
{
	const char *length = http_header(r, MHD_HTTP_HEADER_CONTENT_LENGTH);

	return length != NULL && strtoull(length, NULL, 10) > body_max(r);
}

/* MHD_KeyValueIterator */
static enum MHD_Result count_length(
	void *count, enum MHD_ValueKind kind, const char *name, const char *value)
{
	*(int *)count += strcasecmp(name, MHD_HTTP_HEADER_CONTENT_LENGTH) == 0;
	return MHD_YES;
}

/* Refuse two lengths: a proxy that uses the other one could take the rest of the body for another
 * request. */
static bool has_two_lengths(const struct http_request *r)
{
	int count = 0;

	(void)MHD_get_connection_values(r->conn->mhd, MHD_HEADER_KIND, count_length, &count);
	return count > 1;
}

/* The target is a path, or "http://HOST/PATH" (RFC 9112, section 3.2.2). */
static void read_target(struct http_request *r, const char *target)
{
	const char *scheme = r->conn->tls != NULL ? "https://" : "http://";
	const char *path = target;

	if (strncasecmp(target, scheme, strlen(scheme)) == 0) {
		target += strlen(scheme);
		path = target + strcspn(target, "/");
		r->host = strndup(target, (size_t)(path - target));
		NEED_MEMORY(r->host != NULL);
	}
	r->path = xstrdup(*path != '\0' ? path : "/");
}

static void set_timeout(struct MHD_Connection *conn, unsigned seconds)
{
	/* Fails only for an unknown option. */
	(void)MHD_set_connection_option(conn, MHD_CONNECTION_OPTION_TIMEOUT, seconds);
}

/* The header is complete; the body has not been read. */
static enum MHD_Result begin(struct httpd *h, struct MHD_Connection *conn, const char *path,
	const char *method, const char *version, void **ret_request)
{
	struct http_request *r = xcalloc(1, sizeof *r);

	r->httpd = h;
	r->conn = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
	r->conn->request = r;
	r->method = xstrdup(method);
	r->is_1_0 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0;
	r->began_ms = uv_now(h->loop);
	read_target(r, path);
	set_timeout(conn, h->limits.idle_s);
	*ret_request = r;
	r->replayed = is_replayed(r);
	if (r->replayed) {
		return MHD_YES; /* the owner sees it when it has its own socket again */
	}
	if (has_two_lengths(r)) {
		refuse(r, &two_lengths);
	} else if (!h->events.begin(h->events.ctx, r) && says_too_big(r)) {
		refuse(r, &too_big);
	}
	return r->state == REQUEST_ANSWERED ? give_answer(r) : MHD_YES;
}

/* MHD_AccessHandlerCallback */
enum MHD_Result receive_called(void *arg, struct MHD_Connection *conn, const char *path,
	const char *method, const char *version, const char *data, size_t *len, void **request)
{
	struct http_request *r = *request;
	size_t n = *len;

	((struct httpd *)arg)->moved = true;
	if (r == NULL) {
		return begin(arg, conn, path, method, version, request);
	}
	*len = 0;
	return n == 0 ? whole(r) : gather(r, data, n);
}

static void request_free(struct http_request *r)
{
	struct header *h, *next;

	LL_FOREACH_SAFE (r->headers, h, next) {
		free(h->name);
		free(h->value);
		free(h);
	}
	if (r->answer != NULL) {
		MHD_destroy_response(r->answer);
	}
	free(r->method);
	free(r->path);
	free(r->host);
	if (r->made != NULL) {
		r->release(r->made);
	}
	free(r->body);
	r->httpd->bodies -= r->body_counted;
	http_charge(r, NULL);
	free(r);
}

/* MHD_OPTION_NOTIFY_COMPLETED */
void receive_completed(void *arg, struct MHD_Connection *conn, void **request,
	enum MHD_RequestTerminationCode code)
{
	struct http_request *r = TAKE(*request);
	struct conn *c;

	if (r == NULL) {
		return;
	}
	c = r->conn;
	ASSERT(!r->suspended);
	if (r->state == REQUEST_QUEUED) {
		DL_DELETE2(r->httpd->large, r, large_prev, large_next);
	}
	if (r->state == REQUEST_ASKED && r->gone != NULL) {
		r->gone(r->gone_arg);
	}
	if (r->stream.read != NULL) {
		r->stream.ended(r->stream.arg);
	}
	request_free(r);
	c->request = NULL;
	c->served = true;
	if (code == MHD_REQUEST_TERMINATED_COMPLETED_OK) {
		set_timeout(conn, httpd_between_s(c->httpd));
	}
	quiet_begin(c);
}
