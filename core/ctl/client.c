/*
 * client.c - see client.h.
 */
#include "core/ctl/client.h"

#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>

#include "core/ctl/ctl.h"

#define ANSWER_MAX (64u << 20) /* arbitrary: far above the size of a report */

struct client {
	const char *socket; /* borrowed */
	bool is_url;        /* `socket` is "https://HOST:PORT" */
	CURL *curl;
	struct curl_slist *headers;
	bool reached; /* the node has accepted a request */
};

/* An answer that is being received. */
struct reading {
	struct client *client;
	bool (*piece)(void *arg, const char *data, size_t len); /* NULL: collect in `text` */
	void *arg;
	char *text;
	size_t len;
};

static void add_token(struct client *c, const char *file)
{
	char line[4096] = "Authorization: Bearer ";
	const size_t used = strlen(line);
	FILE *f = fopen(file, "re");

	if (f == NULL || fgets(line + used, (int)(sizeof line - used), f) == NULL) {
		ctl_fail(CTL_FAILED, "the token file %s cannot be read: %s", file,
			f == NULL ? strerror(errno) : "it is empty");
	}
	(void)fclose(f); /* only read from */
	line[strcspn(line, "\r\n")] = '\0';
	c->headers = curl_slist_append(c->headers, line);
}

struct client *client_new(const char *socket)
{
	struct client *c = xcalloc(1, sizeof *c);

	c->socket = socket;
	c->curl = curl_easy_init();
	ASSERT(c->curl != NULL); /* fails only without memory */
	c->headers = curl_slist_append(NULL, "Expect:");
	c->is_url = strncmp(socket, "https://", 8) == 0 || strncmp(socket, "http://", 7) == 0;
	if (c->is_url && getenv(CTL_TOKEN) != NULL) {
		add_token(c, getenv(CTL_TOKEN));
	}
	return c;
}

void client_free(struct client *c)
{
	if (c != NULL) {
		curl_easy_cleanup(c->curl);
		curl_slist_free_all(c->headers);
		free(c);
	}
}

/* --- answers --------------------------------------------------------------------------- */

void answer_fini(struct answer *a)
{
	cJSON_Delete(a->json);
	free(a->text);
	*a = (struct answer){0};
}

uint64_t answer_u64(const struct answer *a, const char *field)
{
	char key[64];
	const char *at;

	(void)snprintf(key, sizeof key, "\"%s\":", field);
	at = strstr(a->text, key);
	return at == NULL ? 0 : strtoull(at + strlen(key), NULL, 10);
}

const char *answer_message(const struct answer *a)
{
	const char *text =
		cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(a->json, "message"));

	return text != NULL ? text : "the node's answer is not understood";
}

/* --- requests -------------------------------------------------------------------------- */

static size_t on_data(char *data, size_t size, size_t n, void *arg)
{
	struct reading *r = arg;
	long status = 0;

	(void)curl_easy_getinfo(r->client->curl, CURLINFO_RESPONSE_CODE, &status);
	if (r->piece != NULL && status == 200) {
		return r->piece(r->arg, data, n) ? n : 0;
	}
	if (n > ANSWER_MAX - r->len) {
		return 0;
	}
	r->text = xrealloc(r->text, r->len + n + 1);
	memcpy(r->text + r->len, data, n);
	r->len += n;
	r->text[r->len] = '\0';
	return n;
}

/* CURLOPT_XFERINFOFUNCTION: called about once a second */
static int on_second(void *arg, curl_off_t total, curl_off_t now, curl_off_t up, curl_off_t up_now)
{
	const struct reading *r = arg;

	return !r->piece(r->arg, NULL, 0);
}

/* A command run by coordctl must not inherit this connection, which may have root's rights. */
static int on_socket(void *arg, curl_socket_t fd, curlsocktype purpose)
{
	return fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ERROR;
}

static int errno_of(struct client *c, CURLcode code)
{
	long error = 0;

	switch ((int)code) {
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
	(void)curl_easy_getinfo(c->curl, CURLINFO_OS_ERRNO, &error);
	return code == CURLE_COULDNT_CONNECT && error != 0 ? -(int)error : -EIO;
}

static void prepare(
	struct client *c, const char *path, const char *body, uint64_t limit_ms, struct reading *r)
{
	char url[512];

	r->client = c;
	r->text = xstrdup("");
	(void)snprintf(url, sizeof url, "%.*s%s",
		c->is_url ? (int)strcspn(c->socket + 8, "/") + 8 : INT_MAX,
		c->is_url ? c->socket : "http://localhost", path);
	curl_easy_reset(c->curl);
	/* These fail only without memory. */
	(void)curl_easy_setopt(c->curl, CURLOPT_UNIX_SOCKET_PATH, c->is_url ? NULL : c->socket);
	if (c->is_url && getenv(CTL_CA) != NULL) {
		(void)curl_easy_setopt(c->curl, CURLOPT_CAINFO, getenv(CTL_CA));
	}
	(void)curl_easy_setopt(c->curl, CURLOPT_URL, url);
	(void)curl_easy_setopt(c->curl, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(c->curl, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(c->curl, CURLOPT_HTTPHEADER, c->headers);
	(void)curl_easy_setopt(c->curl, CURLOPT_SOCKOPTFUNCTION, on_socket);
	(void)curl_easy_setopt(c->curl, CURLOPT_TIMEOUT_MS, (long)limit_ms);
	(void)curl_easy_setopt(c->curl, CURLOPT_WRITEFUNCTION, on_data);
	(void)curl_easy_setopt(c->curl, CURLOPT_WRITEDATA, r);
	if (body != NULL) {
		(void)curl_easy_setopt(c->curl, CURLOPT_POSTFIELDS, body);
	}
	if (r->piece != NULL) {
		(void)curl_easy_setopt(c->curl, CURLOPT_NOPROGRESS, 0L);
		(void)curl_easy_setopt(c->curl, CURLOPT_XFERINFOFUNCTION, on_second);
		(void)curl_easy_setopt(c->curl, CURLOPT_XFERINFODATA, r);
	}
}

static int ended(struct client *c, CURLcode code)
{
	c->reached |= code != CURLE_COULDNT_CONNECT;
	return code == CURLE_OK ? 0 : errno_of(c, code);
}

static int perform(
	struct client *c, const char *path, const char *body, uint64_t limit_ms, struct reading *r)
{
	prepare(c, path, body, limit_ms, r);
	return ended(c, curl_easy_perform(c->curl));
}

static void take_answer(struct client *c, struct reading *r, struct answer *ret_answer)
{
	long status = 0;

	(void)curl_easy_getinfo(c->curl, CURLINFO_RESPONSE_CODE, &status);
	*ret_answer = (struct answer){.status = (unsigned)status, .json = cJSON_Parse(r->text)};
	ret_answer->text = TAKE(r->text);
}

uint64_t client_limit(uint64_t wait_ms)
{
	return wait_ms > WAIT_MAX_MS ? 0 : wait_ms + CLIENT_PATIENCE_MS;
}

int client_ask(struct client *c, const char *path, cJSON *body, uint64_t limit_ms,
	struct answer *ret_answer)
{
	CLEANUP(freep) char *text = body == NULL ? NULL : cJSON_PrintUnformatted(body);
	struct reading r = {0};
	int rc;

	cJSON_Delete(body);
	rc = perform(c, path, text, limit_ms, &r);
	if (rc == 0) {
		take_answer(c, &r, ret_answer);
	}
	free(r.text);
	return rc;
}

bool client_reached(const struct client *c)
{
	return c->reached;
}

struct answer client_must(struct client *c, const char *path, cJSON *body)
{
	struct answer a = {0};
	int rc = client_ask(c, path, body, body == NULL ? REPORT_MAX_MS : CLIENT_PATIENCE_MS, &a);

	if (rc < 0) {
		client_fail(c, rc);
	}
	if (a.status != 200) {
		ctl_fail(CTL_FAILED, "%s", answer_message(&a));
	}
	return a;
}

int client_read(struct client *c, const char *path,
	bool (*piece)(void *arg, const char *data, size_t len), void *arg,
	struct answer *ret_refusal)
{
	struct reading r = {.piece = piece, .arg = arg};
	int rc = perform(c, path, NULL, 0, &r);

	if (rc == 0) {
		take_answer(c, &r, ret_refusal);
	}
	free(r.text);
	return rc;
}

int client_fd(struct client *c)
{
	curl_socket_t fd = CURL_SOCKET_BAD;

	(void)curl_easy_getinfo(c->curl, CURLINFO_ACTIVESOCKET, &fd);
	return fd;
}

/* For a node that is reached over the network. */
static _Noreturn void fail_far(const struct client *c, int error)
{
	switch (error) {
	case -EKEYREJECTED:
		ctl_fail(CTL_FAILED,
			"%s does not prove itself: --ca needs what 'coordctl ca' prints on a node, "
			"and "
			"the URL a name or address of its certificate",
			c->socket);
	case -ENOKEY:
		ctl_fail(
			CTL_FAILED, "--ca: %s has no certificate that can be read", getenv(CTL_CA));
	case -EADDRNOTAVAIL:
		ctl_fail(CTL_FAILED, "%s: there is no host of that name", c->socket);
	default:
		ctl_fail(CTL_FAILED, "%s does not answer: %s", c->socket,
			error == -EIO ? "the connection broke" : strerror(-error));
	}
}

void client_fail(const struct client *c, int error)
{
	if (c->is_url) {
		fail_far(c, error);
	}
	switch (error) {
	case -ENOENT:
		ctl_fail(CTL_FAILED,
			"no node at %s: start coordd, or name the socket of another node with "
			"--socket",
			c->socket);
	case -ECONNREFUSED:
		ctl_fail(CTL_FAILED, "the node at %s has died: start coordd again", c->socket);
	case -EACCES:
		ctl_fail(CTL_FAILED,
			"%s is closed to you: all directories on its path must let you pass, and "
			"an older coordd admits only root and its own user",
			c->socket);
	default:
		ctl_fail(CTL_FAILED, "the node at %s does not answer: %s", c->socket,
			error == -EIO ? "the connection broke" : strerror(-error));
	}
}
