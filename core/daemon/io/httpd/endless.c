/*
 * endless.c - a body without an end.
 *
 * With TLS, the connection is taken from libmicrohttpd, which would look for more bytes after each
 * frame. The client waits for "100 Continue", so libmicrohttpd has read nothing of the body. It
 * gets the connection back at the end, to close it.
 */
#include <sys/socket.h>

#include "core/daemon/io/httpd/internal.h"

#define RECORD_BYTES (16u << 10) /* of TLS, at most (RFC 8446, 5.1) */

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct http_request *r = poll->data;
	uint8_t data[RECORD_BYTES];
	ssize_t n;

	ahead_once(r->conn->ahead);
	do {
		n = gnutls_record_recv(r->conn->tls, data, sizeof data);
	} while (n > 0 && r->sink.data(r->sink.arg, data, (size_t)n));
	/* After an error of the socket, libuv does not watch it any more. */
	if (status < 0 || n != GNUTLS_E_AGAIN) {
		request_resume(r);
	}
}

static void on_closed(uv_handle_t *poll)
{
	free(poll);
}

void endless_stop(struct http_request *r)
{
	if (r->endless != NULL) {
		(void)shutdown(r->conn->fd, SHUT_RDWR); /* the client may have closed it already */
		uv_close((uv_handle_t *)TAKE(r->endless), on_closed);
	}
}

static void take(struct http_request *r)
{
	static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
	int rc;

	r->endless = xmalloc(sizeof *r->endless);
	request_suspend(r);
	rc = uv_poll_init(r->httpd->loop, r->endless, r->conn->fd);
	ASSERT(rc == 0);
	r->endless->data = r;
	rc = uv_poll_start(r->endless, UV_READABLE, on_readable);
	ASSERT(rc == 0);
	/* If this fails, so does the next read. */
	(void)gnutls_record_send(r->conn->tls, go_on, sizeof go_on - 1);
}

void http_receive(struct http_request *r, const struct http_sink *s)
{
	http_trust(r);
	r->sink = *s;
	if (r->conn->tls != NULL) {
		take(r);
		return;
	}
	/* Cannot fail: the option is known. */
	(void)MHD_set_connection_option(r->conn->mhd, MHD_CONNECTION_OPTION_TIMEOUT, 0u);
}
