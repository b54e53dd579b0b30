/*
 * ahead.c - reads from the socket for GnuTLS.
 *
 * GnuTLS asks for the header of a record, and then for the rest. Reading ahead saves a system call
 * for each frame, and shows when nothing is left to read: see is_idle() in httpd.c.
 */
#include <sys/socket.h>

#include "core/daemon/io/httpd/internal.h"

#define AHEAD_BYTES (32u << 10) /* two records of TLS */

/* Bytes that were received and that GnuTLS has not asked for yet. */
struct ahead {
	struct httpd *httpd; /* borrowed */
	int fd;
	bool more; /* counted in `httpd->n_more` */
	bool once; /* ahead_once() was called */
	bool dry;  /* nothing more may be read from the socket until it is called again */
	size_t head;
	size_t len;
	uint8_t data[AHEAD_BYTES];
};

/* There may be more to read without waiting: in the buffer, or in the kernel. */
static void ahead_count(struct ahead *a)
{
	bool more = !a->once && (a->head < a->len || a->len == sizeof a->data);

	if (more != a->more) {
		a->more = more;
		a->httpd->n_more += more ? 1 : -1;
	}
}

static ssize_t ahead_pull(gnutls_transport_ptr_t ptr, void *to, size_t len)
{
	struct ahead *a = ptr;

	if (a->head == a->len && a->dry) {
		errno = EAGAIN;
		return -1;
	}
	if (a->head == a->len) {
		ssize_t n = recv(a->fd, a->data, sizeof a->data, 0);

		a->dry = a->once;
		a->head = 0;
		a->len = n > 0 ? (size_t)n : 0;
		if (n <= 0) {
			ahead_count(a);
			return n; /* GnuTLS looks at errno */
		}
		a->httpd->moved = true;
	}
	len = MIN(len, a->len - a->head);
	memcpy(to, a->data + a->head, len);
	a->head += len;
	ahead_count(a);
	return (ssize_t)len;
}

static ssize_t ahead_push(gnutls_transport_ptr_t ptr, const giovec_t *from, int count)
{
	struct ahead *a = ptr;
	const struct msghdr message = {
		.msg_iov = (struct iovec *)(uintptr_t)from, .msg_iovlen = (size_t)count};
	ssize_t n = sendmsg(a->fd, &message, MSG_NOSIGNAL);

	a->httpd->moved |= n > 0;
	return n;
}

struct ahead *ahead_new(struct conn *c)
{
	struct ahead *a = xmalloc(sizeof *a);

	*a = (struct ahead){.httpd = c->httpd, .fd = c->fd};
	gnutls_transport_set_ptr(c->tls, a);
	gnutls_transport_set_pull_function(c->tls, ahead_pull);
	gnutls_transport_set_vec_push_function(c->tls, ahead_push);
	return a;
}

void ahead_once(struct ahead *a)
{
	a->once = true;
	a->dry = false;
}

void ahead_free(struct ahead *a)
{
	if (a != NULL) {
		a->httpd->n_more -= a->more;
		free(a);
	}
}
