/*
 * transport_socket.c - requests over a node's Unix socket.
 *
 * Happy path: connect unless a connection is kept, send, receive until the response is whole.
 * A node may close a kept connection at any time. If that happens before a byte of the answer has
 * come, the request is sent once more on a new connection, as libcurl does. A node may also answer
 * before it has read the whole request, so sending and receiving go on together.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/paths.h"
#include "ctl/ctl.h"
#include "ctl/http/response.h"
#include "ctl/http/starting.h"
#include "ctl/http/transport_socket.h"

#define CROWDED_MS 10u /* between tries while the node's backlog is full; arbitrary */

struct socket_transport {
	struct transport transport;
	int fd; /* -1: none */
};

/* One call of perform(). */
struct exchange {
	struct transfer *transfer;
	char *request; /* owned */
	size_t len, sent;
	struct response response;
	bool begun;         /* any byte was sent, on any connection */
	bool received;      /* any byte */
	bool closed;        /* by the node */
	uint64_t end_ms;    /* UINT64_MAX: no limit */
	uint64_t second_ms; /* when on_second() is due */
};

static void hang_up(struct socket_transport *s)
{
	if (s->fd >= 0) {
		(void)close(s->fd); /* nothing waits to be sent */
		s->fd = -1;
	}
}

/* Wait for `events` of `fd`, which may be -1, for at most `max_ms`. Returns the events that have
 * come, which may be none, or a negative errno. */
static int await(struct exchange *x, int fd, short events, uint64_t max_ms)
{
	struct transfer *t = x->transfer;
	struct pollfd p = {.fd = fd, .events = events};
	uint64_t now_ms = ctl_now_ms();

	if (now_ms >= x->second_ms) {
		if (t->on_second != NULL && !t->on_second(t)) {
			return -EIO;
		}
		if (t->outlasts_start && starting_lease_ms(t->node, SECOND_MS) != 0) {
			x->end_ms = MAX(x->end_ms, ctl_now_ms() + t->limit_ms);
		}
		now_ms = ctl_now_ms();
		x->second_ms = now_ms + SECOND_MS;
	}
	max_ms = MIN(max_ms, MIN(x->second_ms, MAX(x->end_ms, now_ms)) - now_ms);
	if (poll(&p, 1, (int)max_ms) > 0) {
		return p.revents;
	}
	return ctl_now_ms() >= x->end_ms ? -ETIMEDOUT : 0;
}

/* The descriptor is closed on exec: it may have root's rights, which a command must not inherit. */
static int dial(struct socket_transport *s, struct exchange *x)
{
	struct sockaddr_un addr = {.sun_family = AF_UNIX};
	const char *path = x->transfer->node;
	int rc = 0;

	if (strlen(path) >= sizeof addr.sun_path) {
		return -ENAMETOOLONG;
	}
	memcpy(addr.sun_path, path, strlen(path));
	s->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (s->fd < 0) {
		return -errno;
	}
	while (rc == 0 && connect(s->fd, (const struct sockaddr *)&addr, sizeof addr) < 0) {
		rc = errno == EAGAIN ? await(x, -1, 0, CROWDED_MS) : -errno;
	}
	return rc;
}

/* If the node takes no more, its answer or the end of the connection follows. */
static void send_some(int fd, struct exchange *x)
{
	const ssize_t n = send(fd, x->request + x->sent, x->len - x->sent, MSG_NOSIGNAL);

	if (n >= 0) {
		x->sent += (size_t)n;
		x->begun = true;
	} else if (errno != EAGAIN) {
		x->sent = x->len;
		(void)shutdown(fd, SHUT_WR); /* fails if the connection is gone */
	}
}

static int receive_some(int fd, struct exchange *x)
{
	struct response *r = &x->response;
	struct transfer *t = x->transfer;
	char bytes[32768];
	const ssize_t n = recv(fd, bytes, sizeof bytes, 0);

	if (n == 0 && r->step == RESPONSE_UNTIL_END) {
		r->step = RESPONSE_DONE;
		return 0;
	}
	if (n <= 0) {
		x->closed = n == 0 || errno != EAGAIN;
		return x->closed ? -EIO : 0;
	}
	x->received = true;
	for (size_t at = 0; at < (size_t)n && r->step < RESPONSE_DONE;) {
		bool is_body;
		const size_t taken = response_take(r, bytes + at, (size_t)n - at, &is_body);

		t->status = r->status;
		if (is_body && !t->on_data(t, bytes + at, taken)) {
			return -EIO;
		}
		at += taken;
	}
	return r->step == RESPONSE_MALFORMED ? -EIO : 0;
}

static int converse(int fd, struct exchange *x)
{
	int rc = 0;

	x->sent = 0;
	while (rc >= 0 && x->response.step != RESPONSE_DONE) {
		if (x->sent < x->len) {
			send_some(fd, x);
		}
		rc = await(x, fd, x->sent < x->len ? POLLIN | POLLOUT : POLLIN, SECOND_MS);
		if (rc > 0 && rc != POLLOUT) {
			rc = receive_some(fd, x);
		}
	}
	return MIN(rc, 0);
}

/* Returns the length. */
static size_t print_request(const struct transfer *t, char **ret_request)
{
	const bool has_header = t->header != NULL;
	const int len = t->body == NULL
				? asprintf(ret_request, "%s %s HTTP/1.1\r\nHost: localhost\r\n\r\n",
					  t->head_only ? "HEAD" : "GET", t->path)
				: asprintf(ret_request,
					  "POST %s HTTP/1.1\r\nHost: localhost\r\n"
					  "User-Agent: " API_SOCKET_AGENT "\r\n"
					  "%s%sContent-Length: %zu\r\n\r\n%s",
					  t->path, has_header ? t->header : "",
					  has_header ? "\r\n" : "", strlen(t->body), t->body);

	NEED_MEMORY(len >= 0);
	return (size_t)len;
}

static int try_once(struct socket_transport *s, struct exchange *x)
{
	int rc = s->fd >= 0 ? 0 : dial(s, x);

	x->transfer->unsent = rc < 0 && !x->begun;
	x->response = (struct response){.head_only = x->transfer->head_only};
	if (rc == 0) {
		rc = converse(s->fd, x);
	}
	if (rc < 0 || x->response.closes || x->sent < x->len) {
		hang_up(s);
	}
	return rc;
}

static int perform(struct transport *self, struct transfer *t)
{
	struct socket_transport *s = CONTAINER_OF(self, struct socket_transport, transport);
	const uint64_t now_ms = ctl_now_ms();
	const bool was_kept = s->fd >= 0;
	struct exchange x = {.transfer = t,
		.end_ms = t->limit_ms == 0 ? UINT64_MAX : now_ms + t->limit_ms,
		.second_ms = now_ms + SECOND_MS};
	int rc;

	t->status = 0;
	x.len = print_request(t, &x.request);
	rc = try_once(s, &x);
	if (was_kept && x.closed && !x.received) {
		t->repeated = x.begun;
		rc = try_once(s, &x);
	}
	free(x.request);
	return rc;
}

static int fd_of(struct transport *self)
{
	return CONTAINER_OF(self, struct socket_transport, transport)->fd;
}

static void destroy(struct transport *self)
{
	struct socket_transport *s = CONTAINER_OF(self, struct socket_transport, transport);

	hang_up(s);
	free(s);
}

struct transport *transport_socket_new(void)
{
	struct socket_transport *s = xmalloc(sizeof *s);

	*s = (struct socket_transport){{perform, fd_of, destroy}, -1};
	return &s->transport;
}
