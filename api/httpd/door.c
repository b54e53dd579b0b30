/*
 * door.c - the listening socket, and quiet connections.
 *
 * The first byte of a connection tells whether it speaks TLS, and which daemon of libmicrohttpd
 * gets it. Listener and connections without a first byte are in one epoll set, which uv watches. In
 * that set, the listener has no struct conn.
 */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "api/httpd/internal.h"

/* In one wake-up. A handshake takes milliseconds, and heartbeats must not wait for many. */
#define HTTP_CONNS_MAX 4
#define EVENTS_MAX 64      /* the others take microseconds */
#define NO_FILES_MS 100    /* pause when the process has no more descriptors */
#define TLS_HANDSHAKE 0x16 /* the type of the first record (RFC 8446, 5.1) */
/* A connection has this long for its request before it must give up its descriptor. Otherwise the
 * clients of a burst would expel each other unheard. Arbitrary. */
#define SPARED_MS 100

/* --- connections ----------------------------------------------------------------------- */

void conn_free(struct conn *c)
{
	quiet_end(c);
	DL_DELETE2(c->httpd->conns, c, all_prev, all_next);
	c->httpd->n_conns--;
	certs_unref(c->certs);
	free(c);
}

/* Close the connection: libmicrohttpd notices the end and frees it. */
static void expel(struct conn *c)
{
	quiet_end(c);
	if (c->mhd != NULL) {
		(void)shutdown(c->fd, SHUT_RDWR); /* the client may have closed it already */
		return;
	}
	(void)close(c->fd); /* nothing was written to it */
	conn_free(c);
}

/* Bytes of a connection stay unread, so only new ones may wake the loop. */
static int watch(struct httpd *h, int fd, struct conn *c)
{
	struct epoll_event e = {
		.events = EPOLLIN | (c != NULL ? EPOLLET | EPOLLRDHUP : 0), .data.ptr = c};

	return epoll_ctl(h->door_epoll, EPOLL_CTL_ADD, fd, &e);
}

static void on_late(uv_timer_t *timer)
{
	struct httpd *h = timer->data;
	uint64_t now_ms = uv_now(h->loop);

	if (h->deaf) {
		h->deaf = watch(h, h->listener, NULL) < 0;
	}
	while (h->quiet != NULL && h->quiet->since_ms + h->limits.quiet_ms <= now_ms) {
		expel(h->quiet);
	}
	if (h->deaf || h->quiet != NULL) {
		/* These cannot fail: the timer is not closing. */
		(void)uv_timer_start(timer, on_late,
			h->deaf ? NO_FILES_MS : h->quiet->since_ms + h->limits.quiet_ms - now_ms,
			0);
	}
}

void quiet_end(struct conn *c)
{
	if (c->quiet) {
		c->quiet = false;
		DL_DELETE(c->httpd->quiet, c);
		c->httpd->n_quiet--;
	}
}

void quiet_begin(struct conn *c)
{
	struct httpd *h = c->httpd;

	if (c->quiet || c->trusted || h->closing) {
		return;
	}
	if (h->n_quiet >= h->limits.quiet_max) {
		expel(h->quiet);
	}
	c->quiet = true;
	c->since_ms = uv_now(h->loop);
	DL_APPEND(h->quiet, c);
	h->n_quiet++;
	if (!uv_is_active((uv_handle_t *)&h->late)) {
		(void)uv_timer_start(&h->late, on_late, h->limits.quiet_ms, 0);
	}
}

struct conn *conn_new(struct httpd *h, int fd, struct MHD_Connection *mhd)
{
	struct conn *c = xcalloc(1, sizeof *c);

	c->httpd = h;
	c->fd = fd;
	c->mhd = mhd;
	DL_APPEND2(h->conns, c, all_prev, all_next);
	h->n_conns++;
	quiet_begin(c);
	return c;
}

/* --- the door -------------------------------------------------------------------------- */

void door_admit(struct httpd *h, int fd)
{
	struct conn *c = conn_new(h, fd, NULL);

	if (watch(h, fd, c) < 0) {
		expel(c);
	}
}

/* A connection that stays in the backlog would wake the loop all the time. */
static void stop_accepting(struct httpd *h)
{
	(void)epoll_ctl(h->door_epoll, EPOLL_CTL_DEL, h->listener, NULL);
	h->deaf = true;
	(void)uv_timer_start(&h->late, on_late, NO_FILES_MS, 0);
}

static void accept_one(struct httpd *h)
{
	int fd = accept4(h->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

	if (fd >= 0) {
		door_admit(h, fd);
	} else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
		stop_accepting(h);
	}
}

/* Free a descriptor for the first connection of the backlog, or let that connection wait. */
static void make_room(struct httpd *h)
{
	struct conn *oldest = h->quiet;

	if (oldest == NULL || uv_now(h->loop) < oldest->since_ms + SPARED_MS) {
		stop_accepting(h);
		return;
	}
	if (oldest->mhd != NULL) {
		httpd_wake(oldest);
	}
	expel(oldest);
}

/* Give the connection to the daemon for its kind. A client that has hung up in the backlog gets no
 * handshake: the next one would give up meanwhile. Returns whether a daemon has got it. */
static bool hand_over(struct httpd *h, struct conn *c, bool hung_up)
{
	struct httpd_daemon *d;
	struct sockaddr_storage addr;
	socklen_t len = sizeof addr;
	uint8_t first;
	ssize_t n = recv(c->fd, &first, 1, MSG_PEEK);
	int fd = c->fd;
	int taken;

	if (n < 0 && errno == EAGAIN) {
		return false;
	}
	if (n != 1 || (hung_up && first == TLS_HANDSHAKE) ||
		getpeername(fd, (struct sockaddr *)&addr, &len) < 0) {
		expel(c);
		return false;
	}
	taken = h->events.divert != NULL ? h->events.divert(h->events.ctx, fd) : 0;
	if (taken == -EAGAIN) {
		return false;
	}
	(void)epoll_ctl(h->door_epoll, EPOLL_CTL_DEL, fd, NULL); /* cannot fail: it was added */
	conn_free(c);
	if (taken) {
		return false;
	}
	d = httpd_daemon(h, first == TLS_HANDSHAKE && h->certs != NULL);
	if (d == NULL) {
		(void)close(fd); /* nothing was written to it */
		return false;
	}
	/* If it fails, it closes the connection. */
	(void)MHD_add_connection(d->mhd, fd, (struct sockaddr *)&addr, len);
	d->more = true;
	return true;
}

static void on_door(uv_poll_t *poll, int status, int events)
{
	struct httpd *h = poll->data;
	struct epoll_event e;
	unsigned conns = 0;

	/* One at a time: an event may expel the connection of the next one. */
	for (int i = 0; i < EVENTS_MAX && conns < HTTP_CONNS_MAX &&
			epoll_wait(h->door_epoll, &e, 1, 0) == 1;
		i++) {
		if (e.data.ptr != NULL) {
			conns += hand_over(h, e.data.ptr, (e.events & EPOLLRDHUP) != 0);
		} else if (reserve_has_room(h->limits.reserve)) {
			accept_one(h);
		} else {
			make_room(h);
			break; /* libmicrohttpd closes a descriptor only when it runs */
		}
	}
	httpd_run(h);
}

void door_pause(struct httpd *h, bool pause)
{
	int rc = pause ? uv_poll_stop(&h->door) : uv_poll_start(&h->door, UV_READABLE, on_door);

	ASSERT(rc == 0);
}

int door_open(struct httpd *h, int fd)
{
	int rc;

	h->listener = fd;
	h->door_epoll = epoll_create1(EPOLL_CLOEXEC);
	if (h->door_epoll < 0 || watch(h, fd, NULL) < 0) {
		rc = -errno;
		(void)close(h->door_epoll); /* was not written to; may be -1 */
		return rc;
	}
	rc = uv_poll_init(h->loop, &h->door, h->door_epoll);
	ASSERT(rc == 0);
	h->door.data = h;
	door_pause(h, false);
	return 0;
}

void door_close(struct httpd *h)
{
	struct conn *c, *next;

	DL_FOREACH_SAFE (h->quiet, c, next) {
		if (c->mhd == NULL) {
			expel(c);
		}
	}
	(void)close(h->door_epoll); /* these were not written to */
	(void)close(h->listener);
}
