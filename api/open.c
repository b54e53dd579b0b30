/*
 * open.c - opens and closes the API: its socket, its port, and the files with its credentials.
 */
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "include/coordfs/problem.h"
#include "include/coordfs/settings.h"
#include "api/internal.h"
#include "api/leases/leases.h"
#include "api/supervisors.h"
#include "daemon/server/digests.h"
#include "daemon/net/listen.h"

/* --- open ------------------------------------------------------------------------------ */

static int open_port(struct api *a, int fd, struct httpd **ret_port, char *err, size_t err_size)
{
	/* A message of CORE_MESSAGE_MAX in base64 fits into a body. One caller may have 6,080
	 * requests that wait. A balancer must close an idle connection before the node does, or a
	 * request can be lost on it: Google's keeps it for 600 s, and most others for 60 s. */
	static const struct httpd_limits limits = {.conns_max = 14272,
		.quiet_max = 1024,
		.quiet_ms = 620000,
		.idle_s = 60,
		.body_mib = API_BODY_MIB,
		.tls_1_2 = true,
		.reserve = RESERVE_CLUSTER};
	const struct httpd_events events = api_dispatcher(a);

	*ret_port = httpd_new(a->dues.loop, fd, &limits, &events, &a->o.trace);
	if (*ret_port == NULL) {
		(void)close(fd); /* only listened on */
		(void)snprintf(err, err_size,
			"cannot start the HTTP server: raise the limit for open files");
		return -ENOMEM;
	}
	a->open_parts++;
	return 0;
}

static int open_unix(struct api *a, char *err, size_t err_size)
{
	int fd = api_socket_listen(a, err, err_size);

	if (fd == -ENAMETOOLONG && a->o.socket == NULL) {
		TRACE(&a->o.trace, TRACE_WARN, "api.no_socket",
			"text=\"the name of the directory is too long for a socket in it\"");
		return 0;
	}
	return fd < 0 ? fd : open_port(a, fd, &a->socket, err, err_size);
}

/* Is the socket reachable only from this machine? */
static bool is_loopback(int fd)
{
	struct sockaddr_storage addr = {0};
	socklen_t len = sizeof addr;

	if (getsockname(fd, (struct sockaddr *)&addr, &len) < 0) {
		return false;
	}
	if (addr.ss_family == AF_INET) {
		const struct sockaddr_in *in = (const struct sockaddr_in *)&addr;

		return ntohl(in->sin_addr.s_addr) >> 24 == 127;
	}
	return addr.ss_family == AF_INET6 &&
	       IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)&addr)->sin6_addr);
}

/* Show the administrator's certificate, or the node's own. */
static int use_tls(struct api *a, char *err, size_t err_size)
{
	const struct credentials *c = &a->credentials;
	/* Clients prove themselves by tokens, not by certificates. */
	const struct httpd_tls tls = {
		c->certificate != NULL ? c->certificate : a->o.tls.certificate,
		c->certificate != NULL ? c->key : a->o.tls.key, NULL,
		c->certificate != NULL ? NULL : a->o.tls.browser_certificate, a->o.tls.browser_key};
	const char *wrong = httpd_set_tls(a->tcp, &tls);

	if (wrong != NULL) {
		(void)snprintf(err, err_size, "the HTTP API cannot use TLS: %s", wrong);
		return -EINVAL;
	}
	core_certificate_expires(a->o.core, CORE_CERTIFICATE_HTTP, httpd_certificate_end(a->tcp));
	return 0;
}

static int open_tcp(struct api *a, char *err, size_t err_size)
{
	const char *addr = a->o.addr != NULL ? a->o.addr : API_DEFAULT_ADDR;
	int fd, rc;

	if (strcmp(addr, "off") == 0) {
		return 0;
	}
	fd = listen_open(addr, err, err_size);
	if (fd == -EADDRINUSE && a->o.addr == NULL) {
		TRACE(&a->o.trace, TRACE_WARN, "api.no_port",
			"text=\"%s; the HTTP API is served only at the socket (see --http)\"", err);
		return 0;
	}
	if (fd < 0) {
		return fd;
	}
	if (!a->needs_token && !is_loopback(fd)) {
		(void)close(fd); /* only listened on */
		(void)snprintf(err, err_size,
			"--http %s is reached by other machines: give a token to each program, and "
			"add --http-require-token",
			addr);
		return -EPERM;
	}
	TRACE(&a->o.trace, TRACE_INFO, "api.listen", "addr=%s token=%d", addr, a->needs_token);
	rc = open_port(a, fd, &a->tcp, err, err_size);
	return rc < 0 ? rc : use_tls(a, err, err_size);
}

/* Leases belong to the name. The file is not refused for that, as it may also revoke a token. */
static void warn_of_new_names(struct api *a, const struct credentials *fresh)
{
	for (size_t i = 0; i < fresh->n_tokens; i++) {
		const struct core_token *now = &fresh->tokens[i];
		const struct core_token *before = core_token_of_bearer(a->o.core, now->id);

		if (before != NULL && strcmp(before->name, now->name) != 0) {
			TRACE(&a->o.trace, TRACE_WARN, "api.token_renamed",
				"from=%s to=%s effect=\"%s\"", before->name, now->name,
				"the token cannot renew or release the leases of its former name");
		}
	}
}

/* Only servers whose port demands tokens need the same files. */
static void compare_files(struct api *a)
{
	if (a->tcp != NULL && a->needs_token) {
		core_setting_is(a->o.core, CORE_SETTING_HTTP_TOKENS,
			digest_of_tokens(a->credentials.tokens, a->credentials.n_tokens));
	}
}

/* A file that is wrong, or only half written, changes nothing. */
static void on_files_changed(void *arg)
{
	struct api *a = arg;
	struct credentials fresh;
	char err[512];

	if (credentials_read(&a->o.files, &fresh, err, sizeof err) < 0) {
		TRACE(&a->o.trace, TRACE_WARN, "api.credentials",
			"text=\"%s; the former ones stay valid\"", err);
		core_problem_set(a->o.core, PROBLEM_CREDENTIALS_REFUSED, NULL);
		return;
	}
	core_problem_clear(a->o.core, PROBLEM_CREDENTIALS_REFUSED);
	warn_of_new_names(a, &fresh);
	api_leases_keep_replaced(a);
	api_leases_keep_former(a, a->credentials);
	a->credentials = fresh;
	compare_files(a);
	api_tokens_copy(a);
	TRACE(&a->o.trace, TRACE_INFO, "api.credentials", "text=\"read again\"");
	api_set_tls(a, &a->o.tls);
	a->o.begin(a->o.ctx);
	api_review(a);
}

void api_set_tls(struct api *a, const struct httpd_tls *tls)
{
	char err[512];

	a->o.tls = *tls;
	if (a->tcp != NULL && use_tls(a, err, sizeof err) < 0) {
		TRACE(&a->o.trace, TRACE_WARN, "api.credentials", "text=\"%s\"", err);
	}
}

int api_open(uv_loop_t *loop, const struct api_options *o, struct api **ret_api, char *err,
	size_t err_size)
{
	struct api *a = xcalloc(1, sizeof *a);
	int rc;

	a->o = *o;
	a->credentials = *o->credentials;
	*o->credentials = (struct credentials){0};
	a->needs_token = o->requires_token || o->files.tokens != NULL;
	api_tokens_copy(a);
	dues_init(&a->dues, loop);
	a->pace = a->handlers =
		(struct pace){.dues = &a->dues, .begin = o->begin, .ctx = o->ctx, .is_timed = true};
	a->open_parts = 1;
	rc = open_unix(a, err, err_size);
	if (rc == 0) {
		rc = open_tcp(a, err, err_size);
	}
	if (rc == 0) {
		compare_files(a);
		supervisors_open(a);
		api_locks_open(a);
		api_queues_open(a);
		api_pushes_open(a);
		changes_watch(&a->changes, loop,
			(const char *[]){o->files.tokens, o->files.metrics_token,
				o->files.certificate, o->files.key},
			4, on_files_changed, a);
		if (a->changes.n > 0) {
			on_files_changed(a); /* they were read before the node joined */
		}
		api_review_at(a, 0); /* also if the files are refused, or there are none */
		a->open_parts++;
		*ret_api = a;
	}
	return rc; /* after an error the process ends, which closes everything */
}

/* --- close ----------------------------------------------------------------------------- */

static void part_closed(void *arg)
{
	struct api *a = arg;
	void (*closed)(void *ctx) = a->closed;
	void *ctx = a->closed_ctx;

	if (--a->open_parts == 0) {
		credentials_fini(&a->credentials);
		free(a);
		closed(ctx);
	}
}

static void dues_closed(uv_handle_t *handle)
{
	part_closed(CONTAINER_OF(handle, struct api, dues.timer));
}

void api_close(struct api *a, void (*closed)(void *ctx), void *ctx)
{
	a->closed = closed;
	a->closed_ctx = ctx;
	if (a->tcp != NULL) {
		httpd_close(a->tcp, part_closed, a);
	}
	if (a->socket != NULL) {
		api_socket_remove(a);
		httpd_close(a->socket, part_closed, a);
	}
	changes_close(&a->changes, part_closed);
	api_checks_close(a);
	supervisors_close(a);
	api_locks_close(a);
	api_leases_close(a);
	api_queues_close(a);
	api_commits_close(a);
	api_shares_close(a);
	api_pushes_close(a);
	core_set_bearers(a->o.core, NULL, 0);
	due_clear(&a->dues, &a->stop);
	due_clear(&a->dues, &a->review);
	dues_close(&a->dues, dues_closed);
}
