/*
 * ask.c - see ask.h.
 */
#include "daemon/net/peers/ask.h"

#include <errno.h>
#include <stdio.h>

#include "common/format.h"
#include "include/coordfs/util.h"
#include "common/libcurl.h"
#include "common/transport.h"
#include "daemon/net/peers/peers.h"

#define CONNECT_MS 5000L /* with the TLS handshake, which a busy node delays */
#define TOTAL_MS 15000u
#define ANSWER_BYTES_MAX (16u << 20) /* arbitrary */

struct request {
	const struct ask *ask;
	CURL *easy; /* borrowed from the transport */
	char *text; /* of the answer; owned; ends with a NUL that `len` does not count */
	size_t len;
	char reason[CURL_ERROR_SIZE];
};

static bool on_data(struct transfer *t, const char *data, size_t len)
{
	struct request *r = t->arg;

	if (len > ANSWER_BYTES_MAX - r->len) {
		return false; /* ends the transfer with CURLE_WRITE_ERROR */
	}
	r->text = xrealloc(r->text, r->len + len + 1);
	memcpy(r->text + r->len, data, len);
	r->len += len;
	r->text[r->len] = '\0';
	return true;
}

/* Tells more errors apart than the transport does: a rotation repeats only some requests. */
static int errno_of(CURLcode code)
{
	static const struct {
		CURLcode code;
		int error;
	} known[] = {
		{CURLE_URL_MALFORMAT, -EINVAL},
		{CURLE_COULDNT_RESOLVE_HOST, -EADDRNOTAVAIL},
		{CURLE_COULDNT_CONNECT, -ECONNREFUSED},
		{CURLE_OPERATION_TIMEDOUT, -ETIMEDOUT},
		{CURLE_OUT_OF_MEMORY, -ENOMEM},
		{CURLE_WRITE_ERROR, -EFBIG},
		{CURLE_GOT_NOTHING, -ECONNRESET},
		{CURLE_SEND_ERROR, -ECONNRESET},
		{CURLE_RECV_ERROR, -ECONNRESET},
		{CURLE_WEIRD_SERVER_REPLY, -EPROTO},
		{CURLE_SSL_CONNECT_ERROR, -EPROTO},
		{CURLE_PEER_FAILED_VERIFICATION, -EACCES},
	};

	for (size_t i = 0; i < ARRAY_SIZE(known); i++) {
		if (known[i].code == code) {
			return known[i].error;
		}
	}
	return -EIO;
}

/* Only options that copy strings can fail, for lack of memory; libcurl then refuses to perform. */
static void prepare(struct transfer *t, void *easy)
{
	struct request *r = t->arg;

	r->easy = easy;
	(void)libcurl.setopt(easy, CURLOPT_REQUEST_TARGET, r->ask->path);
	(void)libcurl.setopt(easy, CURLOPT_CUSTOMREQUEST, r->ask->method);
	(void)libcurl.setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	(void)libcurl.setopt(easy, CURLOPT_ERRORBUFFER, r->reason);
	if (r->ask->tls != NULL) {
		(void)tls_use(r->ask->tls, easy); /* check_libcurl() has tried it */
		return;
	}
	(void)libcurl.setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);
	(void)libcurl.setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
}

/* What an error of TLS means here; NULL: `code` is another error. */
static const char *tls_reason(CURLcode code)
{
	if (code == CURLE_PEER_FAILED_VERIFICATION) {
		return "it has another secret";
	}
	return code == CURLE_SSL_CONNECT_ERROR
		       ? "it does not speak TLS: ask a node of this release, or upgrade that one"
		       : NULL;
}

/* Some builds of libcurl have no TLS, or take certificates only from files. */
static int check_libcurl(const struct tls *tls, char *err, size_t err_size)
{
	const char *why = libcurl_load();
	CURL *easy;
	CURLcode code;

	if (why != NULL) {
		return fail_with(-ENOTSUP, err, err_size, "install libcurl: %s", why);
	}
	if (tls == NULL) {
		return 0;
	}
	easy = libcurl.init();
	code = easy == NULL ? CURLE_OUT_OF_MEMORY : tls_use(tls, easy);
	libcurl.cleanup(easy); /* accepts NULL */
	if (code == CURLE_OK) {
		return 0;
	}
	return fail_with(-ENOTSUP, err, err_size,
		"libcurl is not built for OpenSSL (%s): install one that is",
		libcurl.explain(code));
}

int ask_node(const struct ask *ask, struct asked *ret_asked, char *err, size_t err_size)
{
	struct request r = {.ask = ask};
	char url[512];
	struct transfer t = {.node = url,
		.path = "",
		.body = ask->body,
		.token = ask->token,
		.header = "Content-Type: application/json",
		.limit_ms = TOTAL_MS,
		.on_data = on_data,
		.prepare = prepare,
		.arg = &r};
	struct transport *transport;
	const char *why, *host = NULL;
	const int rc = check_libcurl(ask->tls, err, err_size);

	if (rc < 0) {
		return rc;
	}
	if (snprintf(url, sizeof url, "https://%s", ask->host_port) >= (int)sizeof url) {
		return fail_with(-EINVAL, err, err_size, "cannot ask %s: %s", ask->host_port,
			strerror(EINVAL));
	}
	transport = transport_url_new(NULL, &why);
	ASSERT(transport != NULL); /* libcurl is loaded */
	r.text = xcalloc(1, 1);
	if (transport->perform(transport, &t) == 0) {
		(void)libcurl.getinfo(r.easy, CURLINFO_LOCAL_IP, &host); /* cannot fail now */
		(void)snprintf(ret_asked->from, sizeof ret_asked->from, "%s", host);
		ret_asked->body = r.text;
	} else {
		free(r.text);
		why = tls_reason(t.code);
		why = why != NULL ? why : r.reason[0] != '\0' ? r.reason : libcurl.explain(t.code);
		(void)snprintf(err, err_size, "cannot ask %s: %s", ask->host_port, why);
	}
	transport->destroy(transport);
	return t.code == CURLE_OK ? (int)t.status : errno_of(t.code);
}

int peers_ask(const char *host_port, const char *secret, const char *method, const char *path,
	const char *body, char **ret_body, char *err, size_t err_size)
{
	CLEANUP(tls_fini) struct tls tls = {0};
	const struct ask ask = {
		.tls = &tls, .host_port = host_port, .method = method, .path = path, .body = body};
	struct asked asked = {0};
	int rc = tls_init(&tls, secret, NULL, err, err_size);

	if (rc == 0) {
		rc = ask_node(&ask, &asked, err, err_size);
		*ret_body = asked.body;
	}
	return rc;
}
