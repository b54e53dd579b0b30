/*
 * transport.h - carries one HTTP request at a time to a node, and keeps the connection for the
 * next one.
 */
#ifndef COORDFS_COMMON_TRANSPORT_H
#define COORDFS_COMMON_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct transfer {
	const char *node; /* the path of a socket, or a URL */
	const char *path;
	const char *body;    /* NULL: a GET */
	bool head_only;      /* a HEAD instead */
	const char *token;   /* NULL: none. Only for a URL */
	const char *header;  /* a further one; NULL: none. On a socket, only for a POST */
	uint64_t limit_ms;   /* 0: none */
	bool outlasts_start; /* on a socket: `limit_ms` does not run while coordd takes over */
	bool only_once; /* at a URL: fail if a kept connection breaks, and send no second copy */
	/* Both return false to end the transfer. The second is called about once a second, and may
	 * be NULL. */
	bool (*on_data)(struct transfer *t, const char *data, size_t len);
	bool (*on_second)(struct transfer *t);
	/* Only for a URL: gets each line of the answer's header, without a NUL. May be NULL. */
	void (*on_header)(struct transfer *t, const char *line, size_t len);
	/* Only for a URL: sets further options of libcurl's handle. May be NULL. */
	void (*prepare)(struct transfer *t, void *easy);
	void *arg;
	/* These three are only for a URL. */
	const char *address; /* the IP address to connect to; NULL: libcurl finds one */
	uint64_t connect_ms; /* the limit for a new connection, with TLS; 0: none of its own */
	bool closes;         /* the connection is not kept */

	unsigned status;     /* of the answer, set before on_data(); 0: none has come */
	uint64_t sent_bytes; /* of the body, so far. Only for a URL */
	bool unsent;         /* the node cannot have got the request */
	bool repeated;       /* a connection broke, so the node may have got the request twice */
	uint64_t trip_ms;    /* that TCP has needed to connect; 0: it has not. Only for a URL */
	uint64_t setup_ms;   /* the same with TLS: the request was sent no sooner */
	int code;            /* the CURLcode. Only for a URL */
};

struct transport {
	/* Returns 0, or
	 * -ETIMEDOUT      `limit_ms` or `connect_ms` is over
	 * -EADDRNOTAVAIL  there is no such host
	 * -EKEYREJECTED   the node's certificate is not accepted
	 * -ENOKEY         the file of the authority cannot be read
	 * -EIO            the connection broke, or a callback has ended the transfer
	 * or the error of connect(2). */
	int (*perform)(struct transport *self, struct transfer *t);
	/* The connection that is kept; -1: none. */
	int (*fd)(struct transport *self);
	void (*destroy)(struct transport *self);
};

/* `authority` is a file, and is borrowed; NULL: those that the system trusts. Returns NULL, with
 * the reason in `ret_why`, if libcurl cannot be loaded. */
struct transport *transport_url_new(const char *authority, const char **ret_why);

#endif
