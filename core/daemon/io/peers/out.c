/*
 * out.c - one outgoing stream: a POST whose body never ends.
 *
 * Happy path: WAIT, CONNECT, STREAM. In CONNECT libcurl connects and sends the request's header
 * with `Expect: 100-continue`; the peer admits the stream by answering "100 Continue". libcurl then
 * asks for the first bytes of the body, which starts STREAM. From then on libcurl is paused
 * (CURL_READFUNC_PAUSE) whenever the buffer is empty. A flush of a few frames writes them into the
 * TLS session itself. A longer one resumes libcurl and makes it write immediately, not when the
 * loop next finds the socket writable.
 *
 * Failures: any error, including a refusal (4xx), leads to WAIT; the buffer is dropped and a pause
 * begins, which grows with each attempt. A stalled connection is closed here (out_stalled()) long
 * before TCP would close it: after a partition heals the stream must be back soon, and by then
 * TCP's own retransmissions are seconds apart.
 *
 * Each attempt looks the host name up (resolver.h). If the answer is late, it uses the last one.
 * That address may be another node's by now, so the request says which node it is meant for.
 */
#include <errno.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <utlist.h>

#include "core/daemon/io/peers/internal.h"
#include "core/wire.h"

/* Linux retransmits a lost SYN after 1 s: a new attempt is sooner. */
#define CONNECT_MS 500
/* An attempt waits so long for a lookup if it knows an address already. Arbitrary. */
#define LOOKUP_MS 100
#define LOOKUP_POLL_MS 5
/* From connected to admitted. Long, because a stopped process answers when it continues. */
#define ADMIT_MS 10000
#define PAUSE_MIN_MS 20
#define PAUSE_MAX_MS 500
/* A stream that lived this long was healthy: the next pause is short. */
#define GOOD_STREAM_MS 1000
/* A peer that has just opened a stream to this node is reachable: restart a connection attempt that
 * is older than this and got no answer from the peer's machine. */
#define NUDGE_MS 100

#define LOOK_MS 100         /* between checks of a connection */
#define ACK_STALL_MS 800    /* unacknowledged bytes and no ack for so long: the network is cut */
#define WRITE_STALL_MS 2000 /* the kernel accepts no more bytes: the peer does not read */
#define TCP_USER_TIMEOUT_MS 3000 /* the kernel closes the connection, in case we do not */
#define KEEPALIVE_S 1

/* Connected for so long without an answer: report that, long before ADMIT_MS. */
#define MUTE_MS 1000

/* Size of libcurl's upload buffer: the most that it reads and writes in one step. */
#define UPLOAD_BUFFER_BYTES (512L << 10)
#define RECORD_BYTES_MAX 16384 /* of TLS */
#define FLUSH_WRITES_MAX 4     /* steps per flush, so that one peer does not delay the others */
/* An empty buffer larger than this is freed. */
#define BUFFER_KEEP_BYTES (1u << 20)
#define BUFFER_LEAST_BYTES (16u << 10)

#define DROP_WARN_EVERY_MS 1000

/* --- outgoing bytes ---------------------------------------------------------------------- */

static size_t buf_bytes(const struct out_buf *b)
{
	return b->len - b->head;
}

static void buf_fini(struct out_buf *b)
{
	free(b->data);
	*b = (struct out_buf){0};
}

static void buf_append(struct out_buf *b, const void *data, size_t len)
{
	if (b->cap - b->len < len && b->head > 0 && b->head >= buf_bytes(b)) {
		memmove(b->data, b->data + b->head, buf_bytes(b));
		b->len -= b->head;
		b->head = 0;
	}
	if (b->cap - b->len < len) {
		b->cap = MAX(MAX(2 * b->cap, b->len + len), BUFFER_LEAST_BYTES);
		b->data = xrealloc(b->data, b->cap);
	}
	memcpy(b->data + b->len, data, len);
	b->len += len;
}

static void buf_drop(struct out_buf *b, size_t n)
{
	b->head += n;
	if (buf_bytes(b) == 0) {
		b->head = 0;
		b->len = 0;
		if (b->cap > BUFFER_KEEP_BYTES) {
			buf_fini(b);
		}
	}
}

static size_t buf_take(struct out_buf *b, void *to, size_t max)
{
	size_t n = MIN(max, buf_bytes(b));

	if (n > 0) {
		memcpy(to, b->data + b->head, n);
	}
	buf_drop(b, n);
	return n;
}

/* --- states ------------------------------------------------------------------------------ */

static void out_move(struct peer_out *o, enum out_state state, uint64_t due_ms)
{
	o->state = state;
	o->since_ms = uv_now(o->peers->loop);
	o->due_ms = due_ms;
	peers_watch_at(o->peers, due_ms);
}

/* End the transfer and wait before the next attempt. Must not be called from inside a callback of
 * libcurl. */
static void out_wait(struct peer_out *o, uint32_t pause_ms)
{
	curl_loop_remove(&o->peers->curl, o->easy);
	curl_easy_cleanup(TAKE(o->easy));
	buf_fini(&o->buf); /* late frames are useless: the protocols above have resent them */
	out_move(o, OUT_WAIT, uv_now(o->peers->loop) + pause_ms);
}

static const char *refusal_text(long status)
{
	switch (status) {
	case 401:
		return "its secret is another one";
	case 409:
		return "it does not admit this node (removed, or another data directory)";
	case 426:
		return "it speaks another format";
	default:
		return "it answers as no node of ours does";
	}
}

static enum peer_fault refusal_fault(long status)
{
	switch (status) {
	case 401:
		return PEER_OTHER_SECRET;
	case 409:
		return PEER_NOT_ADMITTED;
	case 426:
		return PEER_OTHER_FORMAT;
	default:
		return PEER_NO_NODE;
	}
}

/* The node warns of a peer that it does not reach for long (core/reports/reach.c). */
static void trace_refusal(struct peer_out *o, long status)
{
	if (status == o->refused_status) {
		return;
	}
	o->refused_status = status;
	TRACE(&o->peers->trace, TRACE_INFO, "peer.refused",
		"id=%" PRIu64 " addr=%s status=%ld reason=\"%s\", retrying", o->id, o->addr, status,
		refusal_text(status));
}

static void trace_failure(const struct peer_out *o, const char *reason)
{
	TRACE(&o->peers->trace, o->state == OUT_STREAM ? TRACE_INFO : TRACE_DEBUG, "peer.down",
		"id=%" PRIu64 " addr=%s reason=\"%s\"", o->id, o->addr, reason);
}

static enum peer_fault failure_fault(const struct peer_out *o, CURLcode rc)
{
	long error = 0;

	if (rc != CURLE_COULDNT_CONNECT) {
		return PEER_BREAKS_OFF;
	}
	(void)curl_easy_getinfo(o->easy, CURLINFO_OS_ERRNO, &error); /* stays 0 if it fails */
	return error == ECONNREFUSED ? PEER_NOT_LISTENING
	       : error == ETIMEDOUT  ? PEER_TIMED_OUT
				     : PEER_NO_ROUTE;
}

/* Return the pause after a failure, and double it for the next one. */
static uint32_t out_next_pause(struct peer_out *o)
{
	uint64_t lived_ms = uv_now(o->peers->loop) - o->since_ms;
	uint32_t pause_ms;

	if (o->state == OUT_STREAM && lived_ms >= GOOD_STREAM_MS) {
		o->pause_ms = PAUSE_MIN_MS;
	}
	pause_ms = o->pause_ms;
	o->pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS);
	return pause_ms;
}

void peer_out_ended(struct peer_out *o, CURLcode rc)
{
	long status = 0;
	uint32_t pause_ms;

	(void)curl_easy_getinfo(o->easy, CURLINFO_RESPONSE_CODE, &status); /* stays 0 if it fails */
	if (rc == CURLE_PEER_FAILED_VERIFICATION) {
		status =
			MHD_HTTP_UNAUTHORIZED; /* this node refuses the peer, for the same reason */
	}
	if (status >= 200) {
		trace_refusal(o, status);
		o->fault = refusal_fault(status);
		pause_ms = PAUSE_MAX_MS;
	} else {
		o->fault = failure_fault(o, rc);
		trace_failure(o, o->error[0] != '\0' ? o->error : curl_easy_strerror(rc));
		pause_ms = out_next_pause(o);
	}
	out_wait(o, pause_ms);
}

/*
 * Track the socket of the transfer.
 *
 * libcurl reports it only after the end of a transfer (CURLINFO_ACTIVESOCKET), and does not report
 * every socket that it closes. But once there is a connection, it is the socket that libcurl has
 * started to watch last.
 *
 * While a stream is open, libcurl watches its socket for an answer. When the peer closes its side,
 * libcurl stops watching but continues to send, because some servers still read then. A coordfs
 * node does not.
 */
void peer_out_watching(struct peer_out *o, curl_socket_t fd, bool begins)
{
	if (begins) {
		o->fd = fd;
	} else if (fd == o->fd) {
		o->fd = CURL_SOCKET_BAD;
		o->hung_up = o->state == OUT_STREAM;
		o->peers->hung_up |= o->hung_up;
	}
}

void peer_out_settle(struct peer_out *o)
{
	if (o->hung_up && o->state == OUT_STREAM) {
		trace_failure(o, "it has closed the stream");
		o->fault = PEER_BREAKS_OFF;
		out_wait(o, out_next_pause(o));
	}
	o->hung_up = false;
}

/* --- libcurl's callbacks ----------------------------------------------------------------- */

/* CURLOPT_OPENSOCKETFUNCTION: sets CLOEXEC, so that child processes do not inherit the socket. */
static curl_socket_t out_socket_open(void *arg, curlsocktype purpose, struct curl_sockaddr *addr)
{
	static const int on = 1, keepalive_s = KEEPALIVE_S, probes = 3;
	static const int user_timeout_ms = TCP_USER_TIMEOUT_MS;
	int fd = socket(addr->family, addr->socktype | SOCK_CLOEXEC, addr->protocol);

	if (fd < 0) {
		return CURL_SOCKET_BAD;
	}
	/* Errors are ignored: these options only help to detect failures sooner. libcurl sets
	 * TCP_NODELAY. */
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &keepalive_s, sizeof keepalive_s);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &keepalive_s, sizeof keepalive_s);
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
	(void)setsockopt(
		fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_timeout_ms, sizeof user_timeout_ms);
	return fd;
}

static void out_admitted(struct peer_out *o)
{
	uint64_t now_ms = uv_now(o->peers->loop);

	o->announced = false;
	o->refused_status = 0;
	o->fault = PEER_WELL;
	o->acked_ms = now_ms;
	o->written_ms = now_ms;
	TRACE(&o->peers->trace, TRACE_INFO, "peer.up", "id=%" PRIu64 " addr=%s tls=%d", o->id,
		o->addr, !o->plain);
	out_move(o, OUT_STREAM, now_ms + LOOK_MS);
}

/* CURLOPT_READFUNCTION: the peer has admitted the stream, or the previous bytes are written. */
static size_t out_read(char *to, size_t size, size_t n, void *arg)
{
	struct peer_out *o = arg;
	size_t taken;

	o->reads++;
	if (o->state == OUT_CONNECT) {
		out_admitted(o);
	}
	taken = buf_take(&o->buf, to, size * n);
	o->taken += (curl_off_t)taken;
	if (taken == 0) {
		o->paused = true;
		return CURL_READFUNC_PAUSE;
	}
	return taken;
}

/* CURLOPT_WRITEFUNCTION: ignores the body of a refusal, which is meant for people. */
static size_t out_ignore(char *data, size_t size, size_t n, void *arg)
{
	return size * n;
}

/* --- connecting -------------------------------------------------------------------------- */

static void header_add(struct curl_slist **list, const char *fmt, ...) PRINTF_LIKE(2, 3);

static void header_add(struct curl_slist **list, const char *fmt, ...)
{
	char line[2048]; /* the longest line has the secret, which peers_open() has limited */
	struct curl_slist *longer;
	va_list ap;
	int len;

	va_start(ap, fmt);
	len = vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	ASSERT(len > 0 && (size_t)len < sizeof line);
	longer = curl_slist_append(*list, line);
	ASSERT(longer != NULL); /* fails only without memory, like xmalloc() */
	*list = longer;
}

struct curl_slist *peer_out_headers(const struct peers *p, bool plain)
{
	struct curl_slist *list = NULL;
	char hex[2 * sizeof p->uuid + 1];

	for (size_t i = 0; i < sizeof p->uuid; i++) {
		(void)snprintf(hex + 2 * i, 3, "%02x", p->uuid[i]);
	}
	if (plain) {
		header_add(&list, "Authorization: Bearer %.*s", (int)strcspn(p->secret, "\n"),
			p->secret);
		header_add(
			&list, "X-Coordfs-Tls: 1"); /* this node could, and later releases know */
		header_add(&list, "Transfer-Encoding: chunked");
	}
	header_add(&list, "X-Coordfs-Id: %" PRIu64, p->id);
	header_add(&list, "X-Coordfs-Uuid: %s", hex);
	header_add(&list, "X-Coordfs-Format: %u", WIRE_FORMAT);
	header_add(&list, "Content-Type: application/octet-stream");
	header_add(&list, "Expect: 100-continue");
	return list;
}

/* For options that fail only without memory, like xmalloc(). */
#define SET(easy, option, value)                                                                   \
	do {                                                                                       \
		CURLcode set_ = curl_easy_setopt((easy), (option), (value));                       \
		ASSERT(set_ == CURLE_OK);                                                          \
	} while (0)

static CURL *out_easy(struct peer_out *o)
{
	CURL *easy = curl_easy_init();
	char url[RAFT_ADDR_MAX + 48];
	CURLcode code;

	ASSERT(easy != NULL);
	if (o->plain) {
		(void)snprintf(url, sizeof url, "http://%s/peer", o->addr);
	} else {
		(void)snprintf(url, sizeof url, "https://%s/peer?to=%" PRIu64, o->addr, o->id);
	}
	SET(easy, CURLOPT_URL, url);
	SET(easy, CURLOPT_PROTOCOLS_STR, o->plain ? "http" : "https");
	SET(easy, CURLOPT_PROXY, ""); /* ignore proxies from the environment */
	SET(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	SET(easy, CURLOPT_HTTPHEADER, o->plain ? o->peers->plain_headers : o->peers->headers);
	SET(easy, CURLOPT_POST, 1L);
	if (!o->plain) {
		SET(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)INT64_MAX);
	}
	SET(easy, CURLOPT_READFUNCTION, out_read);
	SET(easy, CURLOPT_READDATA, o);
	SET(easy, CURLOPT_WRITEFUNCTION, out_ignore);
	SET(easy, CURLOPT_OPENSOCKETFUNCTION, out_socket_open);
	SET(easy, CURLOPT_UPLOAD_BUFFERSIZE, UPLOAD_BUFFER_BYTES);
	SET(easy, CURLOPT_TCP_NODELAY, 1L);
	SET(easy, CURLOPT_CONNECTTIMEOUT_MS, 2L * ADMIT_MS); /* never: out_stalled() is sooner */
	SET(easy, CURLOPT_EXPECT_100_TIMEOUT_MS, 2L * ADMIT_MS); /* never: ADMIT_MS is shorter */
	SET(easy, CURLOPT_RESOLVE, o->resolved);
	SET(easy, CURLOPT_FORBID_REUSE, 1L);
	SET(easy, CURLOPT_NOSIGNAL, 1L);
	SET(easy, CURLOPT_ERRORBUFFER, o->error);
	SET(easy, CURLOPT_PRIVATE, o);
	code = tls_use(&o->peers->tls, easy);
	ASSERT(code == CURLE_OK); /* tls_init() has tried it */
	return easy;
}

/* Find the addresses for the next attempt. False: there are none yet, and the stream waits. Plain
 * HTTP sends the secret, and so never goes to an address while a lookup may replace it. */
static bool out_resolve(struct peer_out *o, uint64_t now_ms)
{
	struct resolved known;
	bool pending, usable;

	if (o->lookup_ms == 0) {
		o->lookup_ms = now_ms;
		resolver_start(o->resolver);
	}
	pending = resolver_get(o->resolver, &known);
	usable = known.text[0] != '\0' && !(pending && o->plain);
	if (!usable && (!pending || now_ms - o->lookup_ms >= MUTE_MS)) {
		o->fault = PEER_UNKNOWN_NAME;
	}
	if (pending && (!usable || now_ms - o->lookup_ms < LOOKUP_MS)) {
		out_move(o, OUT_WAIT, now_ms + LOOKUP_POLL_MS);
		return false;
	}
	o->lookup_ms = 0;
	if (!usable) {
		trace_failure(o, "its name is unknown");
		out_move(o, OUT_WAIT, now_ms + out_next_pause(o));
		return false;
	}
	curl_slist_free_all(TAKE(o->resolved));
	header_add(&o->resolved, "%s", known.text);
	return true;
}

static void out_connect(struct peer_out *o)
{
	uint64_t now_ms = uv_now(o->peers->loop);
	int rc;

	o->plain = peers_lacks_tls(o->peers, o->id);
	if (o->resolver != NULL && !out_resolve(o, now_ms)) {
		return;
	}
	o->error[0] = '\0';
	o->fd = CURL_SOCKET_BAD;
	o->hung_up = false;
	o->paused = false;
	o->announced = false;
	o->taken = 0;
	o->written = 0;
	o->acked_ms = now_ms;
	o->easy = out_easy(o);
	rc = curl_loop_add(&o->peers->curl, o->easy);
	ASSERT(rc == 0); /* fails only without memory, like xmalloc() */
	out_move(o, OUT_CONNECT, now_ms + LOOK_MS);
}

/* --- health checks ----------------------------------------------------------------------- */

/* Has the peer's machine accepted the connection? */
static bool out_connected(const struct peer_out *o, struct tcp_info *ret_tcp)
{
	socklen_t len = sizeof *ret_tcp;

	return o->fd != CURL_SOCKET_BAD &&
	       getsockopt(o->fd, IPPROTO_TCP, TCP_INFO, ret_tcp, &len) == 0 &&
	       ret_tcp->tcpi_state != TCP_SYN_SENT;
}

/* Returns why the connection should be closed, or NULL. */
static const char *out_stalled(struct peer_out *o, uint64_t now_ms)
{
	struct tcp_info tcp = {0};
	curl_off_t written = 0;

	if (!out_connected(o, &tcp)) {
		if (o->state != OUT_CONNECT || now_ms - o->since_ms < CONNECT_MS) {
			return NULL;
		}
		o->fault = PEER_TIMED_OUT;
		return "it cannot be reached";
	}
	/* A full receive window does not count here: it leaves nothing unacknowledged, and its
	 * probes are answered. */
	if (tcp.tcpi_unacked == 0 || tcp.tcpi_last_ack_recv < LOOK_MS) {
		o->acked_ms = now_ms;
	}
	/* If this fails, `written` stays 0. */
	(void)curl_easy_getinfo(o->easy, CURLINFO_SIZE_UPLOAD_T, &written);
	/* On a slow link, libcurl counts a large TLS write only when all of it is written. */
	if (o->state != OUT_STREAM || o->paused || written != o->written ||
		(tcp.tcpi_unacked > 0 && tcp.tcpi_last_ack_recv < LOOK_MS)) {
		o->written = written;
		o->written_ms = now_ms;
	}
	if (now_ms - o->acked_ms >= ACK_STALL_MS) {
		o->fault = PEER_TIMED_OUT;
		return "what was sent is not acknowledged";
	}
	if (now_ms - o->written_ms >= WRITE_STALL_MS) {
		o->fault = PEER_MUTE;
		return "it does not read";
	}
	if (o->state == OUT_CONNECT && now_ms - o->since_ms >= MUTE_MS) {
		o->fault = PEER_MUTE;
		return now_ms - o->since_ms >= ADMIT_MS ? "it does not answer" : NULL;
	}
	return NULL;
}

void peer_out_due(struct peer_out *o, uint64_t now_ms)
{
	const char *stalled;

	if (o->state == OUT_WAIT) {
		out_connect(o);
		return;
	}
	stalled = out_stalled(o, now_ms);
	if (stalled != NULL) {
		trace_failure(o, stalled);
		out_wait(o, PAUSE_MIN_MS);
	} else {
		o->due_ms = now_ms + LOOK_MS;
	}
}

void peer_out_renew(struct peer_out *o)
{
	if (o->state != OUT_WAIT && o->plain) {
		out_wait(o, 0);
	}
}

/* Has the attempt to connect sent anything, the SYN included, that is not acknowledged? */
static bool out_unheard(const struct peer_out *o)
{
	struct tcp_info tcp = {0};

	return !out_connected(o, &tcp) || tcp.tcpi_unacked > 0;
}

void peer_out_nudge(struct peer_out *o)
{
	uint64_t now_ms = uv_now(o->peers->loop);

	if (o->state != OUT_WAIT && o->plain != peers_lacks_tls(o->peers, o->id)) {
		out_wait(o, 0); /* the peer was upgraded, or is known now to lack TLS */
	} else if (o->state == OUT_CONNECT && now_ms - o->since_ms >= NUDGE_MS && out_unheard(o)) {
		out_wait(o, 0);
	} else if (o->state == OUT_WAIT && o->refused_status == 0) {
		out_move(o, OUT_WAIT, now_ms);
	}
}

/* --- frames ------------------------------------------------------------------------------ */

static void out_dropped(struct peer_out *o)
{
	uint64_t now_ms = uv_now(o->peers->loop);

	o->dropped++;
	if (now_ms - o->dropped_ms >= DROP_WARN_EVERY_MS) {
		TRACE(&o->peers->trace, TRACE_WARN, "peer.overflow",
			"id=%" PRIu64 " waiting_bytes=%zu dropped_frames=%" PRIu64, o->id,
			buf_bytes(&o->buf), o->dropped);
		o->dropped_ms = now_ms;
		o->dropped = 0;
	}
}

void peer_out_send(struct peer_out *o, const void *frame, size_t len)
{
	if (buf_bytes(&o->buf) + len > o->peers->buffer_bytes_max) {
		out_dropped(o);
		return;
	}
	buf_append(&o->buf, frame, len);
}

/* The TLS session of libcurl, if libcurl has written all that it has taken. Otherwise, or with
 * plain HTTP, NULL. */
static SSL *out_session(const struct peer_out *o)
{
	struct curl_tlssessioninfo *info = NULL;
	curl_off_t written = 0;

	if (o->fd == CURL_SOCKET_BAD ||
		curl_easy_getinfo(o->easy, CURLINFO_SIZE_UPLOAD_T, &written) != CURLE_OK ||
		written != o->taken ||
		curl_easy_getinfo(o->easy, CURLINFO_TLS_SSL_PTR, &info) != CURLE_OK ||
		info->backend != CURLSSLBACKEND_OPENSSL) {
		return NULL;
	}
	return info->internals;
}

/* libcurl's BIO reports errors to the running call of libcurl. No such call is running here, so
 * write through a separate BIO for the same socket. */
static bool write_past(SSL *tls, int fd, const void *data, size_t len)
{
	BIO *theirs = SSL_get_wbio(tls);
	BIO *ours = BIO_new_socket(fd, BIO_NOCLOSE);
	bool written;

	ASSERT(theirs != NULL && ours != NULL); /* the latter fails only without memory */
	(void)BIO_up_ref(theirs);               /* cannot fail */
	SSL_set0_wbio(tls, ours);
	written = SSL_write(tls, data, (int)len) > 0;
	SSL_set0_wbio(tls, theirs); /* frees `ours` */
	return written;
}

/* Write one TLS record directly, while libcurl is paused. To resume libcurl, write through it and
 * pause it again takes several times as long. If the socket has no room, libcurl writes the same
 * bytes again, from its own buffer. */
static bool out_write(struct peer_out *o)
{
	size_t len = buf_bytes(&o->buf);
	SSL *tls = len <= RECORD_BYTES_MAX ? out_session(o) : NULL;

	if (tls == NULL) {
		return false;
	}
	(void)SSL_set_mode(tls, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	if (!write_past(tls, o->fd, o->buf.data + o->buf.head, len)) {
		return false;
	}
	buf_drop(&o->buf, len);
	return true;
}

void peer_out_flush(struct peer_out *o)
{
	if (o->state != OUT_STREAM || !o->paused) {
		return; /* the socket buffer is full: libcurl continues when it has room */
	}
	if (out_write(o)) {
		return;
	}
	o->paused = false;
	if (curl_easy_pause(o->easy, CURLPAUSE_CONT) != CURLE_OK) {
		return; /* the transfer is broken; libcurl reports its end */
	}
	/* Each call reads and writes once. The last one finds the buffer empty and pauses, so that
	 * the loop does not have to wait for the socket to become writable. */
	for (int i = 0; i <= FLUSH_WRITES_MAX && !o->paused; i++) {
		uint64_t reads = o->reads;

		curl_loop_write(&o->peers->curl, o->fd);
		if (o->reads == reads) {
			return;
		}
	}
}

/* --- life -------------------------------------------------------------------------------- */

struct peer_out *peer_out_new(struct peers *p, uint64_t id, const char *addr)
{
	struct peer_out *o = xcalloc(1, sizeof *o);

	o->peers = p;
	o->id = id;
	(void)snprintf(o->addr, sizeof o->addr, "%s", addr);
	o->resolver = resolver_new(p->dir, id, addr);
	o->pause_ms = PAUSE_MIN_MS;
	out_move(o, OUT_WAIT, uv_now(p->loop));
	return o;
}

void peer_out_free(struct peer_out *o)
{
	if (o == NULL) {
		return;
	}
	if (o->easy != NULL) {
		curl_loop_remove(&o->peers->curl, o->easy);
		curl_easy_cleanup(o->easy);
	}
	resolver_unref(o->resolver);
	curl_slist_free_all(o->resolved);
	buf_fini(&o->buf);
	free(o);
}
