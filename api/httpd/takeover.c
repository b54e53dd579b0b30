/*
 * takeover.c - passes connections on to the next process, with the requests that wait on them.
 *
 * The old process pauses, lets requests finish that cannot be repeated, and writes each other one
 * down as text. libmicrohttpd takes requests only from sockets, so the new process feeds the text
 * through a socket pair. When the request is complete and suspended, libmicrohttpd does not watch
 * the descriptor, and dup3(2) puts the client's socket in its place.
 *
 * The old libmicrohttpd may have read further requests behind the one that waits, and does not
 * tell. So the answer to that request closes the connection, and the client sends them again
 * (RFC 9112, section 9.3.2).
 *
 * Connections with TLS cannot be passed on, because their keys are inside GnuTLS.
 */
#include <fcntl.h>
#include <stdio.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "api/httpd/internal.h"

/* A request that is older than this is slow; arbitrary. */
#define SLOW_MS 500u

void http_repeatable(struct http_request *r)
{
	r->repeatable = true;
}

void http_unrepeatable(struct http_request *r)
{
	r->repeatable = false;
}

void http_left_behind(struct http_request *r)
{
	r->conn->left_behind = true;
}

uint64_t http_waited_ms(const struct http_request *r)
{
	return r->waited_ms;
}

/* --- the old process ------------------------------------------------------------------- */

bool request_is_portable(const struct http_request *r)
{
	return r->conn->tls == NULL && r->refusal == NULL && r->body_len <= BODY_SMALL &&
	       MHD_get_connection_values(r->conn->mhd, MHD_GET_ARGUMENT_KIND, NULL, NULL) == 0;
}

void httpd_pause(struct httpd *h, bool pause)
{
	struct http_request *r;

	h->paused = pause;
	door_pause(h, pause);
	DL_FOREACH (h->suspended, r) {
		if (!pause && r->state == REQUEST_PARKED) {
			request_queue(r);
		}
	}
}

static bool can_wait(const struct http_request *r)
{
	return r->state == REQUEST_PARKED || (r->state == REQUEST_ASKED && r->repeatable);
}

static bool is_in_the_way(const struct http_request *r)
{
	const struct httpd *h = r->httpd;
	bool slow = uv_now(h->loop) >= r->began_ms + SLOW_MS;

	if (can_wait(r) || r->stream.read != NULL ||
		(r->conn->left_behind && r->state == REQUEST_ASKED)) {
		return false;
	}
	/* A quiet connection may be closed at any time, so a slow one is not waited for. */
	return r->conn->quiet ? h->paused && !slow : h->paused || slow;
}

bool httpd_is_busy(const struct httpd *h)
{
	for (const struct conn *c = h->conns; c != NULL; c = c->all_next) {
		if (c->request != NULL && is_in_the_way(c->request)) {
			return true;
		}
	}
	return false;
}

/* MHD_KeyValueIterator. Leaves out the headers about how the body was sent. */
static enum MHD_Result put_header(
	void *text, enum MHD_ValueKind kind, const char *name, const char *value)
{
	if (strcasecmp(name, MHD_HTTP_HEADER_CONTENT_LENGTH) != 0 &&
		strcasecmp(name, MHD_HTTP_HEADER_TRANSFER_ENCODING) != 0 &&
		strcasecmp(name, MHD_HTTP_HEADER_EXPECT) != 0) {
		(void)fprintf(text, "%s: %s\r\n", name, value); /* fclose() reports errors */
	}
	return MHD_YES;
}

static void write_request(const struct http_request *r, struct http_connection *to)
{
	FILE *text = open_memstream(&to->request, &to->len);
	int rc;

	NEED_MEMORY(text != NULL);
	(void)fprintf(text, "%s %s %s\r\n", r->method, r->path,
		r->is_1_0 ? MHD_HTTP_VERSION_1_0 : MHD_HTTP_VERSION_1_1);
	(void)MHD_get_connection_values(r->conn->mhd, MHD_HEADER_KIND, put_header, text);
	(void)fprintf(text, "Content-Length: %zu\r\n\r\n", r->body_len);
	if (r->body_len > 0) {
		(void)fwrite(r->body, 1, r->body_len, text);
	}
	rc = fclose(text);
	NEED_MEMORY(rc == 0);
	to->asked_ns = r->state == REQUEST_ASKED ? r->asked_ns : 0;
}

/* Has libmicrohttpd read nothing of the next request, as far as that can be known? */
static bool is_idle(const struct conn *c)
{
	return c->quiet && c->request == NULL && c->tls == NULL && (c->mhd == NULL || c->served);
}

void httpd_hand_over(
	const struct httpd *h, void (*fn)(void *arg, const struct http_connection *c), void *arg)
{
	/* Requests first, in the order in which they came. */
	for (const struct http_request *r = h->suspended; r != NULL; r = r->next) {
		struct http_connection passed = {.fd = r->conn->fd};

		if (can_wait(r) && request_is_portable(r)) {
			write_request(r, &passed);
			fn(arg, &passed);
		}
	}
	for (const struct conn *c = h->conns; c != NULL; c = c->all_next) {
		if (is_idle(c) && !c->left_behind) {
			fn(arg, &(struct http_connection){.fd = c->fd});
		}
	}
}

/* --- the new process ------------------------------------------------------------------- */

/* Let libmicrohttpd read the request from `pair`, whose first descriptor it takes. NULL: that has
 * failed. */
static struct http_request *replay(
	struct httpd *h, const struct http_connection *c, const int pair[2])
{
	struct httpd_daemon *d = httpd_daemon(h, false);
	struct replay now = {.stand_in = pair[0]};
	struct sockaddr_storage addr;
	socklen_t len = sizeof addr;

	if (d == NULL || getpeername(c->fd, (struct sockaddr *)&addr, &len) < 0 ||
		write(pair[1], c->request, c->len) != (ssize_t)c->len) {
		(void)close(pair[0]); /* nothing was written to it */
		return NULL;
	}
	h->replay = &now;
	if (MHD_add_connection(d->mhd, pair[0], (struct sockaddr *)&addr, len) == MHD_YES) {
		/* A round reads at least some KiB of it. */
		for (size_t i = 0; i < RUNS_MAX + c->len / 1024 && now.request == NULL; i++) {
			(void)MHD_run(d->mhd); /* fails only without a daemon */
		}
	}
	h->replay = NULL;
	d->more = true;
	httpd_run_again(h);
	return now.request;
}

static void ask_again(struct http_request *r, const struct http_connection *c)
{
	struct httpd *h = r->httpd;
	uint64_t now_ns = uv_hrtime();

	if (dup3(c->fd, r->conn->fd, O_CLOEXEC) < 0) {
		request_gone(r);
		return;
	}
	http_answer_header(r, MHD_HTTP_HEADER_CONNECTION, "close");
	r->asked_ns = c->asked_ns != 0 ? MIN(c->asked_ns, now_ns) : now_ns;
	r->waited_ms = (now_ns - r->asked_ns) / 1000000;
	if (!h->events.begin(h->events.ctx, r)) {
		quiet_end(r->conn);
		request_ask(r);
	}
	if (r->suspended) {
		request_watch(r);
	}
}

/* If anything fails, the client finds its connection closed. */
void httpd_adopt(struct httpd *h, const struct http_connection *c)
{
	int pair[2];

	if (c->len == 0) {
		door_admit(h, c->fd);
		return;
	}
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) == 0) {
		struct http_request *r = replay(h, c, pair);

		if (r != NULL) {
			ask_again(r, c);
		}
		(void)close(pair[1]); /* all was read, or nobody reads it */
	}
	(void)close(c->fd); /* a duplicate by now, or given up */
}
