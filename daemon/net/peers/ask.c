/*
 * ask.c - see ask.h.
 */
#include "daemon/net/peers/ask.h"

#include <errno.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "daemon/net/peers/peers.h"

#define CONNECT_MS 5000L /* with the TLS handshake, which a busy node delays */
#define TOTAL_MS 15000L
#define ANSWER_BYTES_MAX (16u << 20) /* arbitrary */

struct answer {
	char *text; /* owned; ends with a NUL that `len` does not count */
	size_t len;
};

/* CURLOPT_WRITEFUNCTION */
static size_t answer_append(char *data, size_t size, size_t n, void *arg)
{
	struct answer *a = arg;
	size_t bytes = size * n;

	if (bytes > ANSWER_BYTES_MAX - a->len) {
		return 0; /* ends the transfer with CURLE_WRITE_ERROR */
	}
	a->text = xrealloc(a->text, a->len + bytes + 1);
	memcpy(a->text + a->len, data, bytes);
	a->len += bytes;
	a->text[a->len] = '\0';
	return bytes;
}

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

static void easy_cleanup(CURL **easy)
{
	curl_easy_cleanup(*easy); /* accepts NULL */
}

static void slist_free(struct curl_slist **list)
{
	curl_slist_free_all(*list); /* accepts NULL */
}

static bool add_header(struct curl_slist **headers, const char *text)
{
	struct curl_slist *longer = curl_slist_append(*headers, text);

	if (longer == NULL) {
		return false;
	}
	*headers = longer;
	return true;
}

/* -ENOMEM; -EINVAL: the address is too long. */
static int ask_setup(const struct ask *ask, CURL *easy, struct curl_slist **headers)
{
	char url[512], token[1200];

	if (snprintf(url, sizeof url, "https://%s", ask->host_port) >= (int)sizeof url) {
		return -EINVAL;
	}
	(void)snprintf(token, sizeof token, "Authorization: Bearer %s",
		ask->token != NULL ? ask->token : "");
	return add_header(headers, "Content-Type: application/json") &&
			       add_header(headers, "Expect:") &&
			       (ask->token == NULL || add_header(headers, token)) &&
			       curl_easy_setopt(easy, CURLOPT_URL, url) == CURLE_OK
		       ? 0
		       : -ENOMEM;
}

static void ask_trust(const struct ask *ask, CURL *easy)
{
	if (ask->tls != NULL) {
		(void)tls_use(ask->tls, easy); /* tls_init() has tried it */
		return;
	}
	(void)curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);
	(void)curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
}

static CURLcode ask_perform(
	const struct ask *ask, CURL *easy, const struct curl_slist *headers, struct answer *a)
{
	/* Only options that copy strings can fail, for lack of memory; libcurl then refuses to
	 * perform. */
	(void)curl_easy_setopt(easy, CURLOPT_REQUEST_TARGET, ask->path);
	(void)curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, ask->method);
	if (ask->body != NULL) {
		(void)curl_easy_setopt(
			easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)strlen(ask->body));
		(void)curl_easy_setopt(easy, CURLOPT_POSTFIELDS, ask->body);
	}
	(void)curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "https");
	(void)curl_easy_setopt(easy, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
	(void)curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, answer_append);
	(void)curl_easy_setopt(easy, CURLOPT_WRITEDATA, a);
	(void)curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
	(void)curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, TOTAL_MS);
	(void)curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
	ask_trust(ask, easy);
	return curl_easy_perform(easy);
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

int ask_node(const struct ask *ask, struct asked *ret_asked, char *err, size_t err_size)
{
	CLEANUP(easy_cleanup) CURL *easy = curl_easy_init(); /* also initialises the library */
	CLEANUP(slist_free) struct curl_slist *headers = NULL;
	char reason[CURL_ERROR_SIZE] = "";
	struct answer a = {0};
	const char *why, *host = NULL;
	long status = 0;
	CURLcode code;
	int rc = easy == NULL ? -ENOMEM : ask_setup(ask, easy, &headers);

	if (rc < 0) {
		(void)snprintf(err, err_size, "cannot ask %s: %s", ask->host_port, strerror(-rc));
		return rc;
	}
	a.text = xcalloc(1, 1);
	(void)curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, reason);
	code = ask_perform(ask, easy, headers, &a);
	if (code != CURLE_OK) {
		free(a.text);
		why = tls_reason(code);
		why = why != NULL ? why : reason[0] != '\0' ? reason : curl_easy_strerror(code);
		(void)snprintf(err, err_size, "cannot ask %s: %s", ask->host_port, why);
		return errno_of(code);
	}
	/* These cannot fail: the transfer is over. */
	(void)curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
	(void)curl_easy_getinfo(easy, CURLINFO_LOCAL_IP, &host);
	(void)snprintf(ret_asked->from, sizeof ret_asked->from, "%s", host);
	ret_asked->body = a.text;
	return (int)status;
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
