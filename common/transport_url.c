/*
 * transport_url.c - requests over the network, by libcurl, which is loaded at its first use.
 */
#include <curl/curl.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "common/transport.h"

#define LIBCURL "libcurl.so.4"

struct url_transport {
	struct transport transport;
	CURL *easy;
	const char *authority;     /* borrowed */
	struct transfer *transfer; /* borrowed during perform() */
};

/* --- the library ----------------------------------------------------------------------- */

static struct {
	CURL *(*init)(void);
	void (*reset)(CURL *easy);
	CURLcode (*setopt)(CURL *easy, CURLoption option, ...);
	CURLcode (*perform)(CURL *easy);
	CURLcode (*getinfo)(CURL *easy, CURLINFO info, ...);
	void (*cleanup)(CURL *easy);
	struct curl_slist *(*append)(struct curl_slist *list, const char *text);
	void (*free_list)(struct curl_slist *list);
	const char *missing; /* why the library cannot be used; NULL: it can */
} curl;

static void *need_loaded(void *result)
{
	if (result == NULL && curl.missing == NULL) {
		curl.missing = xstrdup(dlerror());
	}
	return result;
}

/* The cast makes the compiler compare each member with the declaration in curl.h. */
#define FUNCTION(library, name) ((__typeof__(&(name)))need_loaded(dlsym(library, #name)))

/* coordd is linked with libcurl, and must not get a second build of it. */
static void load(void)
{
	const bool is_linked = dlsym(RTLD_DEFAULT, "curl_easy_init") != NULL;
	void *library = need_loaded(dlopen(is_linked ? NULL : LIBCURL, RTLD_LAZY));

	curl.init = FUNCTION(library, curl_easy_init);
	curl.reset = FUNCTION(library, curl_easy_reset);
	curl.setopt = FUNCTION(library, curl_easy_setopt);
	curl.perform = FUNCTION(library, curl_easy_perform);
	curl.getinfo = FUNCTION(library, curl_easy_getinfo);
	curl.cleanup = FUNCTION(library, curl_easy_cleanup);
	curl.append = FUNCTION(library, curl_slist_append);
	curl.free_list = FUNCTION(library, curl_slist_free_all);
}

/* --- a transfer ------------------------------------------------------------------------ */

static void note_status(const struct url_transport *u)
{
	long status = 0;

	(void)curl.getinfo(u->easy, CURLINFO_RESPONSE_CODE, &status);
	u->transfer->status = (unsigned)status;
}

/* CURLOPT_WRITEFUNCTION */
static size_t on_data(char *data, size_t size, size_t n, void *arg)
{
	const struct url_transport *u = arg;

	note_status(u);
	return u->transfer->on_data(u->transfer, data, n) ? n : 0;
}

/* CURLOPT_XFERINFOFUNCTION */
static int on_progress(
	void *arg, curl_off_t total, curl_off_t now, curl_off_t up, curl_off_t up_now)
{
	struct transfer *t = arg;

	return !t->on_second(t);
}

static bool has_sent(CURL *easy)
{
	long sent_bytes = 0;

	(void)curl.getinfo(easy, CURLINFO_REQUEST_SIZE, &sent_bytes);
	return sent_bytes > 0;
}

/* A command run by coordctl must not inherit this connection, which may have root's rights. */
static int on_socket(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	const struct url_transport *u = arg;

	u->transfer->repeated = has_sent(u->easy);
	return fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ERROR;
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
	(void)curl.getinfo(easy, CURLINFO_OS_ERRNO, &error);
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
	struct curl_slist *headers = curl.append(NULL, "Expect:");
	char line[4096];

	if (headers != NULL && t->header != NULL) {
		headers = curl.append(headers, t->header);
	}
	if (headers != NULL && t->token != NULL) {
		(void)snprintf(line, sizeof line, "Authorization: Bearer %s", t->token);
		headers = curl.append(headers, line);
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

	curl.reset(u->easy);
	if (u->authority != NULL) {
		(void)curl.setopt(u->easy, CURLOPT_CAINFO, u->authority);
	}
	(void)curl.setopt(u->easy, CURLOPT_URL, url);
	(void)curl.setopt(u->easy, CURLOPT_PROXY, "");
	(void)curl.setopt(u->easy, CURLOPT_NOSIGNAL, 1L);
	(void)curl.setopt(u->easy, CURLOPT_HTTPHEADER, headers);
	(void)curl.setopt(u->easy, CURLOPT_SOCKOPTFUNCTION, on_socket);
	(void)curl.setopt(u->easy, CURLOPT_SOCKOPTDATA, u);
	(void)curl.setopt(u->easy, CURLOPT_TIMEOUT_MS, (long)t->limit_ms);
	(void)curl.setopt(u->easy, CURLOPT_NOBODY, (long)t->head_only);
	(void)curl.setopt(u->easy, CURLOPT_WRITEFUNCTION, on_data);
	(void)curl.setopt(u->easy, CURLOPT_WRITEDATA, u);
	if (t->body != NULL) {
		(void)curl.setopt(u->easy, CURLOPT_POSTFIELDS, t->body);
	}
	if (t->on_second != NULL) {
		(void)curl.setopt(u->easy, CURLOPT_NOPROGRESS, 0L);
		(void)curl.setopt(u->easy, CURLOPT_XFERINFOFUNCTION, on_progress);
		(void)curl.setopt(u->easy, CURLOPT_XFERINFODATA, t);
	}
	if (t->prepare != NULL) {
		t->prepare(t, u->easy);
	}
}

static int perform(struct transport *self, struct transfer *t)
{
	struct url_transport *u = CONTAINER_OF(self, struct url_transport, transport);
	struct curl_slist *headers = headers_of(t);
	CURLcode code;

	u->transfer = t;
	set_options(u, headers);
	code = curl.perform(u->easy);
	note_status(u);
	t->code = (int)code;
	t->unsent = is_unsent(u->easy, code);
	curl.free_list(headers);
	return errno_of(u->easy, code);
}

static int fd_of(struct transport *self)
{
	const struct url_transport *u = CONTAINER_OF(self, struct url_transport, transport);
	curl_socket_t fd = CURL_SOCKET_BAD;

	(void)curl.getinfo(u->easy, CURLINFO_ACTIVESOCKET, &fd);
	return fd;
}

static void destroy(struct transport *self)
{
	struct url_transport *u = CONTAINER_OF(self, struct url_transport, transport);

	curl.cleanup(u->easy);
	free(u);
}

struct transport *transport_url_new(const char *authority, const char **ret_why)
{
	static pthread_once_t loaded = PTHREAD_ONCE_INIT;
	struct url_transport *u;

	(void)pthread_once(&loaded, load); /* cannot fail */
	*ret_why = curl.missing;
	if (curl.missing != NULL) {
		return NULL;
	}
	u = xmalloc(sizeof *u);
	*u = (struct url_transport){{perform, fd_of, destroy}, curl.init(), authority};
	NEED_MEMORY(u->easy != NULL);
	return &u->transport;
}
