/*
 * httpd.c - opens, closes and runs the server: see httpd.h.
 *
 * Daemons of libmicrohttpd, each for TLS or for plain HTTP, get their connections from
 * door.c. Each has its own epoll descriptor, which uv watches. A wake-up runs the daemon until it
 * has no work left, or for RUNS_MAX rounds. While a client waits for its answer, its connection is
 * suspended and libmicrohttpd ignores it; another epoll descriptor detects clients that disconnect.
 *
 * Parsing a large body takes milliseconds, and the node's leases depend on the same loop, so only
 * one large request is handled in each turn of the loop. The others stay suspended meanwhile. For
 * the same reason, the daemons that are left after TURN_MS run in the next turns, one after
 * another.
 */
#include <gnutls/abstract.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/guesses.h"
#include "api/httpd/internal.h"

/*
 * Memory for each connection: it must hold a header, and one read uses half of it. libmicrohttpd
 * scans an incomplete header line from its start for every new byte: with 512 KiB, 200 strangers
 * that sent single bytes kept a node busy for half a second a turn. Streams are as fast with less.
 */
#define CONNECTION_BYTES (32u << 10)
#define GONE_MAX 64
#define TURN_MS 10u /* arbitrary: a small part of an election timeout */
/* To resume one connection, libmicrohttpd looks at all suspended ones of its daemon. So a daemon
 * gets only so many connections. Each daemon needs two descriptors. */
#define DAEMON_CONNS_MAX 128

#define ONLY_TLS_1_3 "NORMAL:-VERS-ALL:+VERS-TLS1.3"
/* Only its ciphers with forward secrecy and AEAD (RFC 9325, section 4.2). */
#define WITH_TLS_1_2 ONLY_TLS_1_3 ":+VERS-TLS1.2:-RSA:-DHE-RSA:-SHA1"

/* --- running the daemons --------------------------------------------------------------- */

/* During a handshake, libmicrohttpd wants to run again at once although it waits for the client.
 * So it runs once a millisecond then, unless a request makes progress. New bytes wake it in any
 * case. */
static bool is_idle(const struct httpd_daemon *d)
{
	const struct httpd *h = d->httpd;
	const struct conn *c = d->tls && !h->moved ? h->quiet : NULL;

	while (c != NULL && (c->daemon != d || gnutls_handshake_get_last_in(c->tls) ==
						       GNUTLS_HANDSHAKE_FINISHED)) {
		c = c->next;
	}
	return c != NULL;
}

static void on_turn(uv_prepare_t *turn)
{
	((struct httpd *)turn->data)->turn_ns = 0;
}

/* uv_now() does not tell when the turn began: the owner updates it for each request. */
static bool has_time(const struct httpd *h)
{
	return h->turn_ns == 0 || (uv_hrtime() - h->turn_ns) / 1000000 < TURN_MS;
}

static void on_timer(uv_timer_t *timer);

static void daemon_run(struct httpd_daemon *d)
{
	struct httpd *h = d->httpd;
	MHD_UNSIGNED_LONG_LONG wait_ms = 0;
	bool timed;
	int runs = 0;

	if (h->turn_ns == 0) {
		h->turn_ns = uv_hrtime();
	}
	do {
		d->more = h->moved = false;
		(void)MHD_run(d->mhd); /* fails only without a daemon */
		timed = MHD_get_timeout(d->mhd, &wait_ms) == MHD_YES;
		d->more |= timed && wait_ms == 0 && !is_idle(d);
	} while (d->more && ++runs < RUNS_MAX && has_time(h));
	if (d->more) {
		httpd_run_again(h);
	} else if (timed) {
		/* These cannot fail: the timer is open, or was stopped before it closed. */
		(void)uv_timer_start(&d->timer, on_timer, MAX(wait_ms, 1), 0);
	} else {
		(void)uv_timer_stop(&d->timer);
	}
}

static void daemon_run_soon(struct httpd_daemon *d)
{
	if (has_time(d->httpd)) {
		daemon_run(d);
	} else {
		d->more = true;
		httpd_run_again(d->httpd);
	}
}

/* The next daemon after `d` in a circle; the first one after NULL. */
static struct httpd_daemon *daemon_after(const struct httpd *h, const struct httpd_daemon *d)
{
	return d != NULL && d->next != NULL ? d->next : h->daemons;
}

void httpd_run(struct httpd *h)
{
	struct httpd_daemon *const first = daemon_after(h, h->ran_last), *d = first;
	bool any = false;

	while (d != NULL) {
		if (d->more && any && !has_time(h)) {
			httpd_run_again(h);
			return;
		}
		if (d->more) {
			any = true;
			h->ran_last = d;
			daemon_run(d);
		}
		d = daemon_after(h, d) != first ? daemon_after(h, d) : NULL;
	}
}

static void on_timer(uv_timer_t *timer)
{
	daemon_run_soon(timer->data);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
	daemon_run_soon(poll->data);
}

/* Runs once in each turn of the loop, and handles one large request. */
static void on_again(uv_idle_t *idle)
{
	struct httpd *h = idle->data;
	struct http_request *r = h->large;

	(void)uv_idle_stop(idle); /* cannot fail */
	if (r != NULL) {
		DL_DELETE2(h->large, r, large_prev, large_next);
		request_ask(r);
	}
	httpd_run(h);
	if (h->large != NULL) {
		httpd_run_again(h);
	}
}

void httpd_run_again(struct httpd *h)
{
	if (!h->closing) {
		(void)uv_idle_start(&h->again, on_again); /* fails only for a NULL callback */
	}
}

void httpd_wake(struct conn *c)
{
	c->daemon->more = true;
	httpd_run_again(c->httpd); /* without threads, nothing wakes the daemon up */
}

static void on_gone(uv_poll_t *poll, int status, int events)
{
	struct httpd *h = poll->data;
	struct epoll_event gone[GONE_MAX];
	int n = epoll_wait(h->gone_epoll, gone, GONE_MAX, 0);

	/* request_gone() affects only its own request, so the others in the list stay valid. */
	for (int i = 0; i < n; i++) {
		guess_count(GUESS_HTTP_CLIENT_GONE);
		request_gone(gone[i].data.ptr);
	}
}

/* --- libmicrohttpd's callbacks --------------------------------------------------------- */

/* MHD_OPTION_NOTIFY_CONNECTION */
static void conn_notified(void *arg, struct MHD_Connection *mhd, void **context,
	enum MHD_ConnectionNotificationCode code)
{
	struct httpd_daemon *d = arg;
	struct httpd *h = d->httpd;
	struct conn *c = *context;
	const union MHD_ConnectionInfo *tls;
	char addr[INET6_ADDRSTRLEN];

	if (code == MHD_CONNECTION_NOTIFY_CLOSED) {
		if (c->quiet && c->doubts && h->events.distrusted != NULL) {
			conn_addr(c, addr, sizeof addr);
			h->events.distrusted(h->events.ctx, addr);
		}
		d->n_conns--;
		conn_free(c);
		*context = NULL;
		return;
	}
	c = conn_new(h, MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd,
		mhd);
	c->daemon = d;
	d->n_conns++;
	tls = MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION);
	c->tls = tls == NULL ? NULL : tls->tls_session;
	if (c->tls != NULL) {
		c->certs = certs_ref(h->certs);
		certs_use(c->certs, c->tls, false);
	}
	*context = c;
}

/* A handshake has failed, and libmicrohttpd does not say which. Mark the connections whose client
 * has seen this node's certificate and has not gone on: if one of them ends now, it is reported. */
static void mark_doubts(struct httpd *h)
{
	struct conn *c;

	DL_FOREACH (h->quiet, c) {
		c->doubts = c->tls != NULL &&
			    gnutls_handshake_get_last_out(c->tls) == GNUTLS_HANDSHAKE_FINISHED &&
			    gnutls_handshake_get_last_in(c->tls) == GNUTLS_HANDSHAKE_CLIENT_HELLO;
	}
}

/* libmicrohttpd takes every connection that it is given for one of TCP. On a Unix socket, it
 * complains three times for each answer that TCP_CORK and TCP_NODELAY cannot be set. */
static bool is_about_tcp_options(const char *line)
{
	return strstr(line, "Setting TCP_") == line ||
	       strstr(line, "Failed to push the data from buffers") == line;
}

/* MHD_OPTION_EXTERNAL_LOGGER: mostly reports errors of clients. libmicrohttpd tells of a failed
 * handshake in no other way. */
static void PRINTF_LIKE(2, 0) logged(void *arg, const char *fmt, va_list ap)
{
	const struct httpd_daemon *d = arg;
	char line[256];

	(void)vsnprintf(line, sizeof line, fmt, ap);
	if (is_about_tcp_options(line)) {
		return;
	}
	line[strcspn(line, "\r\n")] = '\0';
	TRACE(&d->httpd->trace, TRACE_DEBUG, "http.log", "text=\"%s\"", line);
	if (d->tls) {
		mark_doubts(d->httpd);
	}
}

/* --- open and close -------------------------------------------------------------------- */

/* libmicrohttpd wants a certificate, or this function. It is never called, because each connection
 * has its own credentials: see conn_notified(). */
static int no_certificate(gnutls_session_t tls, const gnutls_datum_t *authorities, int n,
	const gnutls_pk_algorithm_t *algorithms, int n_algorithms, gnutls_pcert_st **certificates,
	unsigned *n_certificates, gnutls_privkey_t *key)
{
	return -1;
}

static struct MHD_Daemon *daemon_start(struct httpd_daemon *d)
{
	struct httpd *h = d->httpd;
	const struct MHD_OptionItem tls[] = {
		{MHD_OPTION_HTTPS_CERT_CALLBACK, 0, (void *)(uintptr_t)no_certificate},
		{MHD_OPTION_HTTPS_PRIORITIES, 0,
			(void *)(uintptr_t)(h->limits.tls_1_2 ? WITH_TLS_1_2 : ONLY_TLS_1_3)},
		{MHD_OPTION_END, 0, NULL},
	};
	unsigned flags = MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME |
			 MHD_USE_ERROR_LOG | (d->tls ? MHD_USE_TLS : 0);

	return MHD_start_daemon(flags, 0, NULL, NULL, receive_called, h,
		/* First, so that it reports problems with the other options. */
		MHD_OPTION_EXTERNAL_LOGGER, logged, d, MHD_OPTION_CONNECTION_LIMIT,
		h->limits.conns_max, MHD_OPTION_CONNECTION_TIMEOUT, httpd_between_s(h),
		MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES,
		MHD_OPTION_NOTIFY_COMPLETED, receive_completed, h, MHD_OPTION_NOTIFY_CONNECTION,
		conn_notified, d, MHD_OPTION_STRICT_FOR_CLIENT, 1, MHD_OPTION_ARRAY,
		d->tls ? tls : &tls[ARRAY_SIZE(tls) - 1], MHD_OPTION_END);
}

static void watch(struct httpd *h, uv_poll_t *poll, int fd, uv_poll_cb fn, void *data)
{
	int rc = uv_poll_init(h->loop, poll, fd);

	ASSERT(rc == 0);
	poll->data = data;
	rc = uv_poll_start(poll, UV_READABLE, fn);
	ASSERT(rc == 0);
}

/* NULL: libmicrohttpd cannot start. */
static struct httpd_daemon *daemon_new(struct httpd *h, bool tls)
{
	struct httpd_daemon *d = xmemdup(&(struct httpd_daemon){.httpd = h, .tls = tls}, sizeof *d);

	d->mhd = daemon_start(d);
	if (d->mhd == NULL) {
		free(d);
		return NULL;
	}
	(void)uv_timer_init(h->loop, &d->timer); /* cannot fail */
	d->timer.data = d;
	watch(h, &d->poll, MHD_get_daemon_info(d->mhd, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, on_poll,
		d);
	LL_APPEND(h->daemons, d);
	return d;
}

static bool has_room(const struct httpd_daemon *d)
{
	return d != NULL && d->n_conns < DAEMON_CONNS_MAX;
}

struct httpd_daemon *httpd_daemon(struct httpd *h, bool tls)
{
	struct httpd_daemon *found = NULL, *added;
	size_t n_conns = 0;

	for (struct httpd_daemon *d = h->daemons; d != NULL; d = d->next) {
		if (d->tls == tls) {
			n_conns += d->n_conns;
			found = has_room(found) ? found : d;
		}
	}
	if (n_conns >= h->limits.conns_max) {
		return NULL;
	}
	added = has_room(found) ? NULL : daemon_new(h, tls);
	return added != NULL ? added : found; /* without descriptors, a full one will do */
}

struct httpd *httpd_new(uv_loop_t *loop, int fd, const struct httpd_limits *limits,
	const struct httpd_events *events, const struct tracer *trace)
{
	struct httpd *h = xcalloc(1, sizeof *h);

	h->loop = loop;
	h->limits = *limits;
	h->events = *events;
	h->trace = *trace;
	h->gone_epoll = epoll_create1(EPOLL_CLOEXEC);
	if (h->gone_epoll < 0 || door_open(h, fd) < 0) {
		(void)close(h->gone_epoll); /* empty; may be -1 */
		free(h);
		return NULL;
	}
	watch(h, &h->gone_poll, h->gone_epoll, on_gone, h);
	(void)uv_timer_init(loop, &h->late); /* these four cannot fail */
	(void)uv_idle_init(loop, &h->again);
	(void)uv_prepare_init(loop, &h->turn);
	(void)uv_prepare_start(&h->turn, on_turn);
	h->turn.data = h;
	h->late.data = h;
	h->again.data = h;
	(void)httpd_daemon(h, false); /* while there are descriptors; a connection tries again */
	return h;
}

const char *httpd_set_tls(struct httpd *h, const struct httpd_tls *tls)
{
	struct certs *certs;
	int rc = certs_new(tls, &certs);

	if (rc < 0) {
		return gnutls_strerror(rc);
	}
	if (h->certs == NULL && httpd_daemon(h, true) == NULL) {
		certs_unref(certs);
		return "libmicrohttpd cannot start: the system's policy for GnuTLS forbids "
		       "TLS 1.3, or there are too many open files";
	}
	certs_unref(h->certs);
	h->certs = certs;
	return NULL;
}

static void on_handle_closed(uv_handle_t *handle)
{
	struct httpd *h = handle->data;

	if (--h->open_handles == 0) {
		void (*closed)(void *arg) = h->closed;
		void *arg = h->closed_arg;

		for (struct httpd_daemon *d; (d = h->daemons) != NULL; free(d)) {
			h->daemons = d->next;
		}
		free(h);
		closed(arg);
	}
}

/* Before its descriptor is closed. */
static void handle_close(struct httpd *h, void *handle)
{
	((uv_handle_t *)handle)->data = h;
	h->open_handles++;
	uv_close(handle, on_handle_closed);
}

static void daemon_close(struct httpd_daemon *d)
{
	for (int i = 0; i < RUNS_MAX; i++) {
		(void)MHD_run(d->mhd); /* send answers as far as possible without waiting */
	}
	handle_close(d->httpd, &d->poll);
	handle_close(d->httpd, &d->timer);
	MHD_stop_daemon(d->mhd);
}

void httpd_close(struct httpd *h, void (*closed)(void *arg), void *arg)
{
	h->closing = true;
	h->closed = closed;
	h->closed_arg = arg;
	while (h->suspended != NULL) {
		request_gone(h->suspended);
	}
	handle_close(h, &h->door);
	door_close(h);
	for (struct httpd_daemon *d = h->daemons; d != NULL; d = d->next) {
		daemon_close(d);
	}
	handle_close(h, &h->gone_poll);
	handle_close(h, &h->late);
	handle_close(h, &h->again);
	handle_close(h, &h->turn);
	(void)close(h->gone_epoll); /* nothing was written to it */
	certs_unref(TAKE(h->certs));
}
