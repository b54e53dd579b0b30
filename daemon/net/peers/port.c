/*
 * port.c - who may come in at the node's port: requests, and channels by their Hello.
 *
 * Failures: an error in the header of a request is answered before the body is read, and the
 * connection is closed. Plain HTTP is only for programs on the same machine.
 */
#include <errno.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

#include "common/format.h"
#include "daemon/net/clients/clients.h"
#include "daemon/net/listen.h"
#include "daemon/net/peers/handshakes.h"
#include "daemon/net/peers/internal.h"
#include "daemon/net/secret.h"

/* Strangers have `quiet_ms` for their first byte, and as long for the rest of the header. */
static const struct httpd_limits limits = {.conns_max = 1024,
	.quiet_max = 256,
	.quiet_ms = 10000,
	.idle_s = 10,
	.body_mib = 1,
	.reserve = RESERVE_OWN_WORK};

#define DENIAL_EVERY_MS 1000
#define DENIED_PATH_MAX 64u
#define DENIALS_MAX 256u /* addresses remembered; if there are more, they are not traced */

struct in_denial {
	char addr[INET6_ADDRSTRLEN]; /* without the port: an attacker can use many */
	uint64_t traced_ms;
	UT_hash_handle hh;
};

static const struct refusal no_secret = {
	MHD_HTTP_UNAUTHORIZED, "unauthorized", "Authorization: Bearer SECRET is missing or wrong"};
static const struct refusal no_trust = {MHD_HTTP_UNAUTHORIZED, "unauthorized",
	"it has broken off the TLS handshake: its secret may be another one"};
static const struct refusal no_certificate = {
	MHD_HTTP_UNAUTHORIZED, "unauthorized", "it has no certificate of this cluster"};
static const struct refusal not_encrypted = {MHD_HTTP_UPGRADE_REQUIRED, "not_encrypted",
	"plain HTTP is only for programs on the same machine: use https"};
static const struct refusal bad_identity = {MHD_HTTP_BAD_REQUEST, "bad_request",
	"the id or the uuid of the node is missing or malformed"};
static const struct refusal other_format = {
	MHD_HTTP_UPGRADE_REQUIRED, "format", "the format is missing or not the one of this node"};
static const struct refusal too_old = {MHD_HTTP_UPGRADE_REQUIRED, "format",
	"a release before 0.5.0 cannot connect: " WIRE_UPGRADE_ADVICE};
static const struct refusal knows_no_moves = {MHD_HTTP_UPGRADE_REQUIRED, "format",
	"a member has moved, which a release up to 0.7.0 cannot follow: upgrade that node"};
static const struct refusal not_admitted = {MHD_HTTP_CONFLICT, "not_admitted",
	"this id and data directory are not a member of the cluster"};
static const struct refusal misdirected = {MHD_HTTP_MISDIRECTED_REQUEST, "misdirected",
	"the channel is meant for another node, whose address this is not"};
static const struct refusal stopping = {
	MHD_HTTP_SERVICE_UNAVAILABLE, "shutdown", "this node is stopping"};

/* --- denials ----------------------------------------------------------------------------- */

static void denials_forget(struct port *in, uint64_t older_than_ms)
{
	struct in_denial *d, *next;

	HASH_ITER (hh, in->denials, d, next) {
		if (d->traced_ms <= older_than_ms) {
			TABLE_DROP(in->denials, d);
		}
	}
}

/* Trace one denial per second and address: a wrong secret must be visible, but must not fill the
 * disk. */
static bool denial_is_news(struct port *in, const char *addr, uint64_t now_ms)
{
	struct in_denial *d;

	HASH_FIND_STR(in->denials, addr, d);
	if (d == NULL) {
		if (HASH_COUNT(in->denials) >= DENIALS_MAX) {
			denials_forget(in, now_ms - MIN(now_ms, DENIAL_EVERY_MS));
		}
		if (HASH_COUNT(in->denials) >= DENIALS_MAX) {
			return false;
		}
		d = xcalloc(1, sizeof *d);
		(void)snprintf(d->addr, sizeof d->addr, "%s", addr);
		HASH_ADD_STR(in->denials, addr, d);
	} else if (now_ms - d->traced_ms < DENIAL_EVERY_MS) {
		return false;
	}
	d->traced_ms = now_ms;
	return true;
}

static void trace_denial(
	struct peers *p, const char *addr, const char *path, const struct refusal *why)
{
	char name[TRACE_NAME_BYTES(DENIED_PATH_MAX)];

	if (denial_is_news(&p->port, addr, uv_now(p->loop))) {
		TRACE(&p->trace, TRACE_WARN, "http.denied",
			"addr=%s path=%s status=%u reason=\"%s\"", addr,
			trace_name(name, path, strnlen(path, DENIED_PATH_MAX)), why->status,
			why->message);
	}
}

static void refuse(struct http_request *r, const struct refusal *why)
{
	http_refuse(r, why->status, why->error, why->message);
}

static void deny(struct peers *p, struct http_request *r, const struct refusal *why)
{
	char addr[INET6_ADDRSTRLEN];

	http_peer_addr(r, addr, sizeof addr);
	trace_denial(p, addr, http_path(r), why);
	refuse(r, why);
}

/* httpd_events.distrusted */
static void on_distrusted(void *ctx, const char *addr)
{
	trace_denial(ctx, addr, "", &no_trust);
}

/* --- other nodes ------------------------------------------------------------------------- */

/* Returns why a node that has shown its certificate is refused, or NULL. */
static const struct refusal *check_node(struct peers *p, const Channel__Hello *hello)
{
	if (hello->format != WIRE_FORMAT) {
		return &other_format;
	}
	if (!hello->lanes) {
		return &too_old;
	}
	if (hello->id == 0 || hello->uuid.len != sizeof p->uuid) {
		return &bad_identity;
	}
	if (hello->to != p->id && hello->via != p->id) {
		return &misdirected;
	}
	if (hello->id == p->id || !p->events.admit(p->events.ctx, hello->id, hello->uuid.data)) {
		return &not_admitted;
	}
	return p->has_moves && !hello->knows_moves ? &knows_no_moves : NULL;
}

void port_turn_away(struct channel *c, unsigned status, const char *reason)
{
	Channel__Welcome refusal = CHANNEL__WELCOME__INIT;

	refusal.status = status;
	refusal.reason = (char *)(uintptr_t)reason; /* packed, not written to */
	channel_send_message(c, &refusal.base);
	channel_flush(c);
	channel_close(c);
}

static void turn_away(
	struct peers *p, struct channel *c, const char *path, const struct refusal *why)
{
	/* After a replacement, nodes dial the former member at this address for a while. */
	if (why != &misdirected) {
		trace_denial(p, channel_addr(c), path, why);
	}
	port_turn_away(c, why->status, why->message);
}

static void greet_client(struct peers *p, struct channel *c, const Channel__Hello *hello)
{
	struct refusal why = hello->lanes ? other_format : too_old;

	if (hello->format == WIRE_FORMAT && hello->lanes) {
		why.message = clients_accept(p->clients, c, hello, &why.status);
	}
	if (why.message != NULL) {
		turn_away(p, c, "/client", &why);
	}
}

static void greet_node(struct peers *p, struct channel *c, const Channel__Hello *hello)
{
	moved_hear(p, hello->id, hello->own_move, false);
	moved_hear(p, p->id, hello->move,
		hello->via == 0 && (hello->to_process == 0 || hello->to_process == p->process));
	if (p->closing) {
		channel_close(c);
	} else if (hello->trial) {
		port_turn_away(c, MHD_HTTP_NO_CONTENT, "the secret is accepted");
	} else {
		peer_accept(peer_get(p, hello->id), c, hello);
	}
}

static void on_hello(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct peers *p = ctx;
	Channel__Hello *hello = channel__hello__unpack(NULL, len, body);
	const struct refusal *why = hello == NULL ? &bad_identity : &no_certificate;

	if (p->closing) {
		channel_close(c);
	} else if (hello != NULL && hello->token != 0 && p->clients != NULL) {
		greet_client(p, c, hello);
	} else if (hello == NULL || !channel_is_certified(c, p->certs) ||
		   (why = check_node(p, hello)) != NULL) {
		turn_away(p, c, "/peer", why);
	} else if (hello->to == p->id) {
		greet_node(p, c, hello);
	} else {
		forward_begin(p, c, &hello);
	}
	channel__hello__free_unpacked(hello, NULL);
}

/* httpd_events.divert */
static int on_divert(void *ctx, int fd)
{
	return handshakes_offer(((struct peers *)ctx)->port.handshakes, fd);
}

/* --- requests ---------------------------------------------------------------------------- */

/* From a machine that has a token instead of the secret. */
static void answer_guest(struct peers *p, struct http_request *r)
{
	const char *text = NULL, *token = http_bearer(r);
	const struct refusal *why =
		http_tls(r) == NULL ? &not_encrypted
				    : guest_ask(p, http_path(r), token == NULL ? "" : token, &text);
	char addr[INET6_ADDRSTRLEN];

	if (why != NULL) {
		deny(p, r, why);
		return;
	}
	http_peer_addr(r, addr, sizeof addr);
	TRACE(&p->trace, text == p->secret ? TRACE_INFO : TRACE_DEBUG, "guest.answered",
		"addr=%s path=%s", addr, http_path(r));
	http_answer(r, MHD_HTTP_OK, "text/plain", text, strlen(text));
}

/* httpd_events.begin */
static bool on_begin(void *ctx, struct http_request *r)
{
	struct peers *p = ctx;

	if (p->closing) {
		refuse(r, &stopping);
	} else if (http_tls(r) == NULL && !http_is_local(r)) {
		deny(p, r, &not_encrypted);
	} else if (guest_may_ask(http_path(r))) {
		answer_guest(p, r);
	} else if (!http_is_certified(r) && !secret_among(p->secret, http_bearer(r))) {
		http_answer_header(r, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer");
		if (http_was_certified(r)) {
			refuse(r, &no_secret); /* the keys have changed: it will connect again */
		} else {
			deny(p, r, &no_secret);
		}
	} else {
		http_trust(r);
		return false;
	}
	return true;
}

/* httpd_events.request */
static void on_request(void *ctx, struct http_request *r)
{
	struct peers *p = ctx;

	if (p->closing) {
		refuse(r, &stopping);
	} else {
		p->events.request(p->events.ctx, r);
	}
}

/* --- open and close ---------------------------------------------------------------------- */

const char *port_use_tls(struct peers *p)
{
	const struct httpd_tls tls = tls_shown(&p->tls);
	int rc;

	certs_unref(TAKE(p->certs));
	rc = certs_new(&tls, &p->certs);
	if (rc < 0) {
		return gnutls_strerror(rc);
	}
	return p->port.httpd != NULL ? httpd_set_tls(p->port.httpd, &tls) : NULL;
}

static uint16_t number_of(const char *addr)
{
	return (uint16_t)strtoul(strrchr(addr, ':') + 1, NULL, 10);
}

/* Takes `fd`, the result of listen_open() for `addr`. */
static int start_httpd(struct peers *p, const char *addr, int fd, char *err, size_t err_size)
{
	const struct httpd_events events = {.ctx = p,
		.begin = on_begin,
		.request = on_request,
		.distrusted = on_distrusted,
		.divert = on_divert};

	if (fd < 0) {
		return fd;
	}
	p->port.httpd = httpd_new(p->loop, fd, &limits, &events, &p->trace);
	if (p->port.httpd == NULL) {
		listen_forget(fd);
		(void)close(fd); /* only listened on */
		return fail_with(-ENOMEM, err, err_size, "cannot start the HTTP server");
	}
	p->port.listener = fd;
	p->port.number = number_of(addr);
	p->port.handshakes = handshakes_new(
		p->loop, &p->certs, &(struct handshake_events){p, on_hello, on_distrusted});
	return 0;
}

static int start_tls(struct peers *p, char *err, size_t err_size)
{
	const char *wrong = port_use_tls(p);

	if (wrong != NULL) {
		return fail_with(-ENOTSUP, err, err_size, "cannot use TLS: %s", wrong);
	}
	return 0;
}

int port_open(struct peers *p, const char *listen_addr, char *err, size_t err_size)
{
	int rc = 0;

	if (listen_addr != NULL) {
		rc = start_httpd(
			p, listen_addr, listen_open(listen_addr, err, err_size), err, err_size);
	}
	return rc < 0 ? rc : start_tls(p, err, err_size);
}

static void on_left(void *ctx)
{
	((struct peers *)ctx)->port.is_closing = false;
}

static void leave(struct peers *p)
{
	if (p->port.httpd != NULL) {
		p->port.is_closing = true;
		listen_forget(p->port.listener);
		port_close(p, on_left);
		p->port.httpd = NULL;
	}
}

int port_move(struct peers *p, const char *listen_addr, char *err, size_t err_size)
{
	int rc = listen_open(listen_addr, err, err_size);

	if (rc == -EADDRINUSE && number_of(listen_addr) == p->port.number) {
		leave(p); /* the present socket may be in the way */
		rc = listen_open(listen_addr, err, err_size);
	}
	if (rc < 0) {
		return rc;
	}
	leave(p);
	rc = start_httpd(p, listen_addr, rc, err, err_size);
	return rc < 0 ? rc : start_tls(p, err, err_size);
}

void port_close(struct peers *p, void (*closed)(void *arg))
{
	httpd_close(p->port.httpd, closed, p);
	handshakes_close(p->port.handshakes);
	denials_forget(&p->port, UINT64_MAX);
}
