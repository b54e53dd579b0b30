/*
 * transport_url.c - requests over the network, by libcurl, which is loaded at its first use.
 *
 * A host may have several addresses. libcurl begins each connection at the first, and gives that
 * half of the time. So an address that has been silent is skipped, until no other is left.
 */
#include <errno.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>

#include "include/coordfs/util.h"
#include "common/format.h"
#include "common/libcurl.h"
#include "common/transport.h"

#define KEEPALIVE_S 10L         /* as on the side of the node */
#define UNSENT_BYTES (32 << 10) /* that the kernel may hold back; arbitrary */
#define STALL_MS 1500u          /* to connect: the kernel repeats a lost SYN after a second */
#define TRIED_MAX 8u            /* arbitrary: further addresses are never skipped */

/* One run of libcurl. */
struct attempt {
	bool may_stall; /* it ends, for another attempt, if it has no connection after STALL_MS */
	bool stalled;
	unsigned n_skipped; /* silent addresses */
	uint64_t opened_ms; /* when `fd` was opened; 0: no socket was */
	int fd;             /* borrowed: libcurl may have closed it */
};

struct url_transport {
	struct transport transport;
	CURL *easy;
	const char *authority;     /* borrowed */
	struct transfer *transfer; /* borrowed during perform() */
	bool blocks_signals;
	sigset_t mask; /* with `blocks_signals`: the one to restore */
	struct attempt attempt;
	/* First the silent addresses, then those that were tried for the last connection. */
	struct sockaddr_storage tried[TRIED_MAX];
	size_t n_silent;
	size_t n_tried;
};

static uint64_t now_ms(void)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_MONOTONIC, &now); /* cannot fail */
	return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

/* CURLOPT_RESOLVER_START_FUNCTION. The thread of a lookup inherits the signal mask, and may outlive
 * the transfer. It must not take signals that the process later reads from a signalfd. */
static int on_lookup(void *resolver, void *reserved, void *arg)
{
	struct url_transport *u = arg;
	sigset_t all;

	u->transfer->in_lookup = true;
	if (!u->blocks_signals) {
		(void)sigfillset(&all);
		u->blocks_signals = pthread_sigmask(SIG_BLOCK, &all, &u->mask) == 0;
	}
	return 0;
}

static void restore_signals(struct url_transport *u)
{
	if (u->blocks_signals) {
		u->blocks_signals = false;
		(void)pthread_sigmask(SIG_SETMASK, &u->mask, NULL); /* cannot fail */
	}
}

static void note_status(const struct url_transport *u)
{
	long status = 0;

	(void)libcurl.getinfo(u->easy, CURLINFO_RESPONSE_CODE, &status);
	u->transfer->status = (unsigned)status;
}

/* CURLOPT_WRITEFUNCTION */
static size_t on_data(char *data, size_t size, size_t n, void *arg)
{
	const struct url_transport *u = arg;

	note_status(u);
	return u->transfer->on_data(u->transfer, data, n) ? n : 0;
}

/* CURLOPT_HEADERFUNCTION */
static size_t on_header(char *line, size_t size, size_t n, void *arg)
{
	struct transfer *t = arg;

	t->on_header(t, line, n);
	return n;
}

static bool has_sent(CURL *easy)
{
	long sent_bytes = 0;

	(void)libcurl.getinfo(easy, CURLINFO_REQUEST_SIZE, &sent_bytes);
	return sent_bytes > 0;
}

static bool is_stalled(const struct url_transport *u)
{
	const struct attempt *a = &u->attempt;
	struct sockaddr peer;
	socklen_t len = sizeof peer;

	return a->may_stall && a->opened_ms != 0 && now_ms() >= a->opened_ms + STALL_MS &&
	       !has_sent(u->easy) && getpeername(a->fd, &peer, &len) < 0;
}

/* CURLOPT_XFERINFOFUNCTION */
static int on_progress(
	void *arg, curl_off_t total, curl_off_t now, curl_off_t up, curl_off_t up_now)
{
	struct url_transport *u = arg;
	struct transfer *t = u->transfer;

	restore_signals(u);
	t->sent_bytes = (uint64_t)up_now;
	if (t->on_second != NULL && !t->on_second(t)) {
		u->attempt.may_stall = u->attempt.stalled = false;
		return 1;
	}
	u->attempt.stalled = is_stalled(u);
	return u->attempt.stalled;
}

/* CURLOPT_OPENSOCKETFUNCTION. Without a socket, libcurl goes on to the next address.
 * A command run by coordctl must not inherit this connection, which may have root's rights. */
static curl_socket_t on_address(void *arg, curlsocktype purpose, struct curl_sockaddr *to)
{
	struct url_transport *u = arg;
	/* The address may be longer than the type of its field. */
	const char *address = (const char *)to + offsetof(struct curl_sockaddr, addr);

	u->transfer->in_lookup = false;
	if (u->attempt.opened_ms == 0) {
		u->n_tried = u->n_silent;
	}
	for (size_t i = 0; i < u->n_silent; i++) {
		if (memcmp(&u->tried[i], address, to->addrlen) == 0) {
			u->attempt.n_skipped++;
			return CURL_SOCKET_BAD;
		}
	}
	if (u->n_tried < TRIED_MAX) {
		memcpy(&u->tried[u->n_tried++], address, to->addrlen);
	}
	u->transfer->n_skipped = u->attempt.n_skipped;
	u->attempt.opened_ms = now_ms();
	u->attempt.fd = socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
	return u->attempt.fd;
}

/* libcurl opens a connection, perhaps to send the request again. */
static int on_socket(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	const struct url_transport *u = arg;

	if (u->transfer->only_once && has_sent(u->easy)) {
		return CURL_SOCKOPT_ERROR;
	}
	u->transfer->repeated = has_sent(u->easy);
	/* Otherwise the kernel takes a whole body at once, and `sent_bytes` shows no progress. */
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){UNSENT_BYTES}, sizeof(int));
	return CURL_SOCKOPT_OK;
}

static int errno_of(CURL *easy, CURLcode code)
{
	long error = 0;

	switch ((int)code) {
	case CURLE_OK:
		return 0;
	case CURLE_OPERATION_TIMEDOUT:
		return -ETIMEDOUT;
	case CURLE_COULDNT_RESOLVE_HOST:
		return -EADDRNOTAVAIL;
	case CURLE_PEER_FAILED_VERIFICATION:
		return -EKEYREJECTED;
	case CURLE_SSL_CACERT_BADFILE:
		return -ENOKEY;
	default:
		break;
	}
	(void)libcurl.getinfo(easy, CURLINFO_OS_ERRNO, &error);
	return code == CURLE_COULDNT_CONNECT && error != 0 ? -(int)error : -EIO;
}

/* If a kept connection breaks, libcurl sends the request again on a new one. So a failure to
 * connect does not show that nothing was sent. */
static bool is_unsent(CURL *easy, CURLcode code)
{
	return !has_sent(easy) &&
	       (code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST ||
		       code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE);
}

static struct curl_slist *headers_of(const struct transfer *t)
{
	struct curl_slist *headers = libcurl.append(NULL, "Expect:");
	char line[4096];

	if (headers != NULL && t->header != NULL) {
		headers = libcurl.append(headers, t->header);
	}
	if (headers != NULL && t->token != NULL) {
		(void)snprintf(line, sizeof line, "Authorization: Bearer %s", t->token);
		headers = libcurl.append(headers, line);
	}
	NEED_MEMORY(headers != NULL);
	return headers;
}

/* The node's URL may have a path, below which a proxy serves the API. */
static char *url_of(const struct transfer *t)
{
	size_t len = strcspn(t->node, "?#");
	char *url;

	while (len > 0 && t->node[len - 1] == '/') {
		len--;
	}
	NEED_MEMORY(asprintf(&url, "%.*s%s", (int)len, t->node, t->path) >= 0);
	return url;
}

/* These options fail only without memory. libcurl reads each number as a long. */
static void set_options(struct url_transport *u, struct curl_slist *headers)
{
	struct transfer *t = u->transfer;
	CLEANUP(freep) char *url = url_of(t);

	libcurl.reset(u->easy);
	if (u->authority != NULL) {
		(void)libcurl.setopt(u->easy, CURLOPT_CAINFO, u->authority);
	}
	(void)libcurl.setopt(u->easy, CURLOPT_URL, url);
	(void)libcurl.setopt(u->easy, CURLOPT_PROXY, "");
	(void)libcurl.setopt(u->easy, CURLOPT_NOSIGNAL, 1L);
	/* With HTTP/2, a timeout ends only the stream, and a dead connection is used again. */
	(void)libcurl.setopt(u->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	/* A machine that resets closes no connection, and a request may wait without a limit. */
	(void)libcurl.setopt(u->easy, CURLOPT_TCP_KEEPALIVE, 1L);
	(void)libcurl.setopt(u->easy, CURLOPT_TCP_KEEPIDLE, KEEPALIVE_S);
	(void)libcurl.setopt(u->easy, CURLOPT_TCP_KEEPINTVL, KEEPALIVE_S);
	(void)libcurl.setopt(u->easy, CURLOPT_HTTPHEADER, headers);
	(void)libcurl.setopt(u->easy, CURLOPT_SOCKOPTFUNCTION, on_socket);
	(void)libcurl.setopt(u->easy, CURLOPT_SOCKOPTDATA, u);
	(void)libcurl.setopt(u->easy, CURLOPT_OPENSOCKETFUNCTION, on_address);
	(void)libcurl.setopt(u->easy, CURLOPT_OPENSOCKETDATA, u);
	(void)libcurl.setopt(u->easy, CURLOPT_NOBODY, (long)t->head_only);
	(void)libcurl.setopt(u->easy, CURLOPT_WRITEFUNCTION, on_data);
	(void)libcurl.setopt(u->easy, CURLOPT_WRITEDATA, u);
	if (t->body != NULL) {
		(void)libcurl.setopt(u->easy, CURLOPT_POSTFIELDS, t->body);
	}
	if (t->on_header != NULL) {
		(void)libcurl.setopt(u->easy, CURLOPT_HEADERFUNCTION, on_header);
		(void)libcurl.setopt(u->easy, CURLOPT_HEADERDATA, t);
	}
	(void)libcurl.setopt(u->easy, CURLOPT_NOPROGRESS, 0L);
	(void)libcurl.setopt(u->easy, CURLOPT_XFERINFOFUNCTION, on_progress);
	(void)libcurl.setopt(u->easy, CURLOPT_XFERINFODATA, u);
	(void)libcurl.setopt(u->easy, CURLOPT_RESOLVER_START_FUNCTION, on_lookup);
	(void)libcurl.setopt(u->easy, CURLOPT_RESOLVER_START_DATA, u);
#if CURL_AT_LEAST_VERSION(7, 87, 0)
	/* Otherwise libcurl waits for the end of a lookup, whatever the limit is. */
	(void)libcurl.setopt(u->easy, CURLOPT_QUICK_EXIT, 1L);
#endif
	if (t->prepare != NULL) {
		t->prepare(t, u->easy);
	}
}

/* For CURLOPT_CONNECT_TO, with which the certificate must still have the host of the URL. */
static struct curl_slist *target_of(const struct transfer *t)
{
	if (t->address[0] == '\0') {
		return NULL;
	}
	if (strchr(t->address, ':') != NULL) {
		return libcurl.append(NULL, FORMAT(64, "::[%s]:", t->address));
	}
	return libcurl.append(NULL, FORMAT(64, "::%s:", t->address));
}

static void note_address(const struct url_transport *u)
{
	struct transfer *t = u->transfer;
	const char *address = NULL;

	(void)libcurl.getinfo(u->easy, CURLINFO_PRIMARY_IP, &address);
	if (t->status != 0 && address != NULL) {
		(void)snprintf(t->address, sizeof t->address, "%s", address);
	}
}

/* If libcurl has only just gone on to the last address, that one has not had its time. */
static void note_silence(struct url_transport *u)
{
	const bool spares_last =
		u->n_tried > u->n_silent + 1 && now_ms() < u->attempt.opened_ms + STALL_MS;

	u->n_silent = u->n_tried - spares_last;
}

static CURLcode try_once(struct url_transport *u, uint64_t began_ms, bool may_stall)
{
	const uint64_t limit_ms = u->transfer->limit_ms;
	const uint64_t spent_ms = now_ms() - began_ms;
	CURLcode code;

	if (limit_ms != 0) {
		(void)libcurl.setopt(u->easy, CURLOPT_TIMEOUT_MS,
			(long)(limit_ms - MIN(spent_ms, limit_ms - 1)));
	}
	u->attempt = (struct attempt){.may_stall = may_stall};
	code = libcurl.perform(u->easy);
	if (code == CURLE_OPERATION_TIMEDOUT && u->attempt.n_skipped > 0 &&
		u->attempt.opened_ms == 0) {
		/* libcurl reports either if all addresses are skipped. */
		code = CURLE_COULDNT_CONNECT;
	}
	if ((code == CURLE_OPERATION_TIMEDOUT || code == CURLE_ABORTED_BY_CALLBACK) &&
		u->n_silent < TRIED_MAX) {
		note_silence(u);
	} else if (code != CURLE_OK) {
		u->n_silent = u->n_tried = 0;
	}
	return code;
}

/* Another attempt follows only if nothing has been sent. The last one skips no address and does
 * not stall, because the network may only be slow. */
static CURLcode try_addresses(struct url_transport *u)
{
	const struct attempt *a = &u->attempt;
	const uint64_t began_ms = now_ms();
	CURLcode code = try_once(u, began_ms, true);
	/* Earlier requests have used up all addresses, so this one begins a new round. */
	bool is_new_round = a->opened_ms == 0 && a->n_skipped > 1;

	while (code != CURLE_OK && !has_sent(u->easy) &&
		(a->stalled || (code == CURLE_COULDNT_CONNECT && a->n_skipped > 0))) {
		code = try_once(u, began_ms, u->n_silent > 0 || is_new_round);
		is_new_round = false;
	}
	return code;
}

static int perform(struct transport *self, struct transfer *t)
{
	struct url_transport *u = CONTAINER_OF(self, struct url_transport, transport);
	struct curl_slist *headers = headers_of(t);
	struct curl_slist *target = target_of(t);
	CURLcode code;

	u->transfer = t;
	set_options(u, headers);
	(void)libcurl.setopt(u->easy, CURLOPT_CONNECT_TO, target);
	code = try_addresses(u);
	restore_signals(u);
	note_status(u);
	note_address(u);
	t->code = (int)code;
	t->unsent = is_unsent(u->easy, code);
	libcurl.free_list(headers);
	libcurl.free_list(target);
	return errno_of(u->easy, code);
}

static int fd_of(struct transport *self)
{
	const struct url_transport *u = CONTAINER_OF(self, struct url_transport, transport);
	curl_socket_t fd = CURL_SOCKET_BAD;

	(void)libcurl.getinfo(u->easy, CURLINFO_ACTIVESOCKET, &fd);
	return fd;
}

static void destroy(struct transport *self)
{
	struct url_transport *u = CONTAINER_OF(self, struct url_transport, transport);

	libcurl.cleanup(u->easy);
	free(u);
}

struct transport *transport_url_new(const char *authority, const char **ret_why)
{
	struct url_transport *u;

	*ret_why = libcurl_load();
	if (*ret_why != NULL) {
		return NULL;
	}
	u = xmalloc(sizeof *u);
	*u = (struct url_transport){{perform, fd_of, destroy}, libcurl.init(), authority};
	NEED_MEMORY(u->easy != NULL);
	return &u->transport;
}
