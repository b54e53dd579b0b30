/*
 * http_in.c - requests that come in: authentication and streams.
 *
 * Failures: an error in the header is answered before the body is read, and the connection is
 * closed.
 *
 * Nodes of releases without TLS send plain HTTP with the secret. When all members speak TLS, plain
 * HTTP is left to programs on the same machine (peers_require_tls()).
 */
#include <errno.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdio.h>
#include <unistd.h>

#include "core/daemon/io/listen.h"
#include "core/daemon/io/peers/internal.h"
#include "core/daemon/io/secret.h"
#include "core/wire.h"

/* Strangers have `quiet_ms` for their first byte, and as long for the rest of the header. */
static const struct httpd_limits limits = {
	.conns_max = 1024, .quiet_max = 256, .quiet_ms = 10000, .idle_s = 10, .body_mib = 1};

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
static const struct refusal not_encrypted = {MHD_HTTP_UPGRADE_REQUIRED, "not_encrypted",
	"plain HTTP is only for programs on the same machine: use https"};
static const struct refusal bad_identity = {MHD_HTTP_BAD_REQUEST, "bad_request",
	"X-Coordfs-Id or X-Coordfs-Uuid is missing or malformed"};
static const struct refusal other_format = {MHD_HTTP_UPGRADE_REQUIRED, "format",
	"X-Coordfs-Format is missing or not the one of this node"};
static const struct refusal not_admitted = {MHD_HTTP_CONFLICT, "not_admitted",
	"this id and data directory are not a member of the cluster"};
static const struct refusal misdirected = {MHD_HTTP_MISDIRECTED_REQUEST, "misdirected",
	"the stream is meant for another node, whose address this is not"};
static const struct refusal not_post = {
	MHD_HTTP_METHOD_NOT_ALLOWED, "method_not_allowed", "/peer takes POST only"};
static const struct refusal stopping = {
	MHD_HTTP_SERVICE_UNAVAILABLE, "shutdown", "this node is stopping"};

/* --- denials ----------------------------------------------------------------------------- */

static void denials_forget(struct http_in *in, uint64_t older_than_ms)
{
	struct in_denial *d, *next;

	HASH_ITER (hh, in->denials, d, next) {
		if (d->traced_ms <= older_than_ms) {
			HASH_DELETE(hh, in->denials, d);
			free(d);
		}
	}
}

/* Trace one denial per second and address: a wrong secret must be visible, but must not fill the
 * disk. */
static bool denial_is_news(struct http_in *in, const char *addr, uint64_t now_ms)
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

	if (denial_is_news(&p->in, addr, uv_now(p->loop))) {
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

/* --- requests ---------------------------------------------------------------------------- */

static bool parse_number(const char *text, uint64_t *ret_value)
{
	char *end;

	if (text == NULL || text[0] < '0' || text[0] > '9') {
		return false;
	}
	errno = 0;
	*ret_value = strtoull(text, &end, 10);
	return errno == 0 && *end == '\0';
}

static int hex_digit(char c)
{
	static const char digits[] = "0123456789abcdef";
	const char *at = c == '\0' ? NULL : strchr(digits, c);

	return at == NULL ? -1 : (int)(at - digits);
}

static bool parse_uuid(const char *text, uint8_t ret_uuid[16])
{
	if (text == NULL || strlen(text) != 32) {
		return false;
	}
	for (size_t i = 0; i < 16; i++) {
		int high = hex_digit(text[2 * i]);
		int low = hex_digit(text[2 * i + 1]);

		if (high < 0 || low < 0) {
			return false;
		}
		ret_uuid[i] = (uint8_t)(high << 4 | low);
	}
	return true;
}

static bool has_certificate(const struct http_request *r)
{
	gnutls_session_t tls = http_tls(r);
	unsigned problems;

	return tls != NULL && http_is_current(r) &&
	       gnutls_certificate_verify_peers2(tls, &problems) == 0 && problems == 0;
}

static void stream_begin(struct peers *p, struct http_request *r)
{
	uint64_t id, format, to;
	uint8_t uuid[16];

	if (strcmp(http_method(r), MHD_HTTP_METHOD_POST) != 0) {
		refuse(r, &not_post);
	} else if (!parse_number(http_header(r, "X-Coordfs-Format"), &format) ||
		   format != WIRE_FORMAT) {
		deny(p, r, &other_format);
	} else if (!parse_number(http_header(r, "X-Coordfs-Id"), &id) || id == 0 ||
		   !parse_uuid(http_header(r, "X-Coordfs-Uuid"), uuid)) {
		deny(p, r, &bad_identity);
	} else if (id == p->id || !p->events.admit(p->events.ctx, id, uuid)) {
		deny(p, r, &not_admitted);
	} else if (parse_number(http_query(r, "to"), &to) && to != p->id) {
		deny(p, r, &misdirected);
	} else {
		stream_in_new(p, id, r);
		TRACE(&p->trace, TRACE_DEBUG, "stream.open", "from=%" PRIu64, id);
		peers_nudge(p, id);
	}
}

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

/* httpd_events.begin. A stream is not answered. */
static bool on_begin(void *ctx, struct http_request *r)
{
	struct peers *p = ctx;

	if (p->closing) {
		refuse(r, &stopping);
	} else if (p->requires_tls && http_tls(r) == NULL && !http_is_local(r)) {
		deny(p, r, &not_encrypted);
	} else if (guest_may_ask(http_path(r))) {
		answer_guest(p, r);
	} else if (!has_certificate(r) && !secret_among(p->secret, http_bearer(r))) {
		http_answer_header(r, MHD_HTTP_HEADER_WWW_AUTHENTICATE, "Bearer");
		deny(p, r, &no_secret);
	} else {
		http_trust(r);
		if (strcmp(http_path(r), "/peer") != 0) {
			return false;
		}
		stream_begin(p, r);
	}
	return true;
}

/* httpd_events.request */
static void on_request(void *ctx, struct http_request *r)
{
	struct peers *p = ctx;
	size_t len;
	const char *body = http_body(r, &len);

	if (p->closing) {
		refuse(r, &stopping);
	} else {
		p->events.request(p->events.ctx, r, http_method(r), http_path(r), body, len);
	}
}

/* httpd_events.ran */
static void on_ran(void *ctx)
{
	peers_announce(ctx);
}

/* --- open and close ---------------------------------------------------------------------- */

const char *http_in_use_tls(struct peers *p)
{
	const struct httpd_tls tls = tls_shown(&p->tls);

	return httpd_set_tls(p->in.httpd, &tls);
}

int http_in_open(struct peers *p, const char *listen_addr, char *err, size_t err_size)
{
	const struct httpd_events events = {.ctx = p,
		.begin = on_begin,
		.request = on_request,
		.distrusted = on_distrusted,
		.ran = on_ran};
	int fd = listen_open(listen_addr, err, err_size);
	const char *wrong;

	if (fd < 0) {
		return fd;
	}
	p->in.httpd = httpd_new(p->loop, fd, &limits, &events, &p->trace);
	if (p->in.httpd == NULL) {
		(void)close(fd); /* only listened on */
		(void)snprintf(err, err_size, "cannot start the HTTP server");
		return -ENOMEM;
	}
	wrong = http_in_use_tls(p);
	if (wrong != NULL) {
		(void)snprintf(err, err_size, "cannot use TLS: %s", wrong);
		return -ENOTSUP;
	}
	return 0;
}

void http_in_close(struct peers *p, void (*closed)(void *arg))
{
	httpd_close(p->in.httpd, closed, p);
	denials_forget(&p->in, NEVER);
}
