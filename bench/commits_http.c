/*
 * commits_http.c - commits over the HTTP API of coordfs, with libcurl as for etcd: see backend.h.
 */
#include <curl/curl.h>

#include "bench/backend.h"
#include "bench/samples.h"
#include "common/format.h"

#define CALL_LIMIT_S 60 /* arbitrary */

const char backend_place[] = "the HTTP port of a node on this machine";

struct connection {
	CURL *curl;       /* owned */
	const char *port; /* borrowed */
	unsigned client;
	unsigned count;   /* of requests; each value has it, so that its bytes change */
	char answer[256]; /* its beginning */
};

/* Older versions of libcurl need this call before there are threads. */
__attribute__((constructor)) static void init_curl(void)
{
	(void)curl_global_init(CURL_GLOBAL_DEFAULT); /* if it fails, so does curl_easy_init() */
}

static size_t on_bytes(char *data, size_t one, size_t len, void *arg)
{
	struct connection *c = arg;

	(void)snprintf(c->answer, sizeof c->answer, "%.*s", (int)len, data);
	return len;
}

struct connection *commit_open(const char *place, unsigned client)
{
	struct connection *c = xcalloc(1, sizeof *c);

	*c = (struct connection){curl_easy_init(), place, client};
	NEED_MEMORY(c->curl != NULL);
	/* These fail only without memory, and then the first call fails too. */
	(void)curl_easy_setopt(c->curl, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(c->curl, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(c->curl, CURLOPT_TIMEOUT, (long)CALL_LIMIT_S);
	(void)curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, on_bytes);
	(void)curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, c);
	return c;
}

void backend_close(struct connection *c)
{
	curl_easy_cleanup(c->curl);
	free(c);
}

static void call(struct connection *c, const char *path, const char *body)
{
	const char *url = FORMAT(128, "http://127.0.0.1:%d%s", atoi(c->port), path);
	long status = 0;
	CURLcode rc;

	(void)curl_easy_setopt(c->curl, CURLOPT_URL, url); /* see commit_open() */
	(void)curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body);
	rc = curl_easy_perform(c->curl);
	(void)curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status); /* it stays 0 */
	if (rc != CURLE_OK || status != 200) {
		bench_fail(url, rc != CURLE_OK ? curl_easy_strerror(rc) : c->answer);
	}
	c->count++;
}

/* Returns the end of the text. */
static char *print_value(const struct connection *c, char *to, unsigned value)
{
	return to + sprintf(to, "{\"key\":\"commit-%u/%u\",\"value\":\"%0*u\"}", c->client, value,
			    COMMIT_VALUE_BYTES, c->count);
}

void commit_values(struct connection *c)
{
	char body[COMMIT_VALUES * (COMMIT_VALUE_BYTES + 64)];
	char *end = stpcpy(body, "{\"write\":[");

	for (unsigned i = 0; i < COMMIT_VALUES; i++) {
		end = stpcpy(print_value(c, end, i), i + 1 < COMMIT_VALUES ? "," : "]}");
	}
	call(c, "/cache/commit", body);
}

void commit_one_value(struct connection *c)
{
	char body[COMMIT_VALUE_BYTES + 64];

	(void)print_value(c, body, 0);
	call(c, "/cache/replace", body);
}
