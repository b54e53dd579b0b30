/*
 * transport_url.c - requests over the network, by libcurl, which is loaded at its first use.
 */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "common/format.h"
#include "common/libcurl.h"
#include "common/transport.h"

#define KEEPALIVE_S 10L         /* as on the side of the node */
#define UNSENT_BYTES (32 << 10) /* that the kernel may hold back; arbitrary */

struct url_transport {
	struct transport transport;
	CURL *easy;
	const char *authority;     /* borrowed */
	struct transfer *transfer; /* borrowed during perform() */
	bool has_dialled;          /* for that transfer */
};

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

/* CURLOPT_XFERINFOFUNCTION */
static int on_progress(
	void *arg, curl_off_t total, curl_off_t now, curl_off_t up, curl_off_t up_now)
{
	struct transfer *t = arg;

	t->sent_bytes = (uint64_t)up_now;
	return t->on_second != NULL && !t->on_second(t);
}

/* CURLOPT_OPENSOCKETFUNCTION. A command run by coordctl must not inherit this connection, which may
 * have root's rights. */
static curl_socket_t on_address(void *arg, curlsocktype purpose, struct curl_sockaddr *to)
{
	return socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
}

/* libcurl opens a connection, perhaps to send the request again. */
static int on_socket(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	struct url_transport *u = arg;

	u->has_dialled = true;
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
		       code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
		       code == CURLE_OPERATION_TIMEDOUT || code == CURLE_ABORTED_BY_CALLBACK);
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
	(void)libcurl.setopt(u->easy, CURLOPT_TIMEOUT_MS, (long)t->limit_ms);
	(void)libcurl.setopt(u->easy, CURLOPT_CONNECTTIMEOUT_MS, (long)t->connect_ms);
	(void)libcurl.setopt(u->easy, CURLOPT_FORBID_REUSE, (long)t->closes);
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
	(void)libcurl.setopt(u->easy, CURLOPT_XFERINFODATA, t);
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
	if (t->address == NULL) {
		return NULL;
	}
	if (strchr(t->address, ':') != NULL) {
		return libcurl.append(NULL, FORMAT(64, "::[%s]:", t->address));
	}
	return libcurl.append(NULL, FORMAT(64, "::%s:", t->address));
}

static void note_times(const struct url_transport *u)
{
	curl_off_t tcp_us = 0, tls_us = 0;

	(void)libcurl.getinfo(u->easy, CURLINFO_CONNECT_TIME_T, &tcp_us);
	(void)libcurl.getinfo(u->easy, CURLINFO_APPCONNECT_TIME_T, &tls_us);
	u->transfer->trip_ms = ((uint64_t)tcp_us + 999) / 1000;
	u->transfer->setup_ms = (uint64_t)MAX(tcp_us, tls_us) / 1000;
}

static int perform(struct transport *self, struct transfer *t)
{
	struct url_transport *u = CONTAINER_OF(self, struct url_transport, transport);
	struct curl_slist *headers = headers_of(t);
	struct curl_slist *target = target_of(t);
	CURLcode code;

	u->transfer = t;
	u->has_dialled = false;
	set_options(u, headers);
	(void)libcurl.setopt(u->easy, CURLOPT_CONNECT_TO, target);
	code = libcurl.perform(u->easy);
	note_status(u);
	if (u->has_dialled) {
		note_times(u);
	}
	t->code = (int)code;
	t->unsent = t->sent_bytes == 0 && is_unsent(u->easy, code);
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
