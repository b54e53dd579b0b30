/*
 * httpd.h - an HTTP server on one listening socket, in the uv loop.
 *
 * libmicrohttpd reads and writes. The owner gets a struct http_request for each request, with its
 * whole body, and answers it once, immediately or later. A waiting client costs a few KiB and no
 * thread. The port takes plain HTTP and, with a certificate, TLS: the first byte of a connection
 * tells which it is.
 *
 *   RECEIVING --body whole--> ASKED --http_answer()--> ANSWERED --sent--> (gone)
 *                               |
 *                               +--client gone, or the server closes: `gone` is called--> (gone)
 *
 * A waiting client that closes its side of the connection counts as gone, because a killed client
 * looks the same.
 *
 * A connection is quiet while it has no complete request: between two requests, or while it sends
 * one slowly. With http_distrust(), it is also quiet while it reads the answer. It may be quiet for
 * `quiet_ms`, and there are at most `quiet_max` quiet connections: one more, and the oldest is
 * closed. So silent connections cannot keep out active clients, however many there are. Connections
 * with a complete request have no such time limit, so new requests that may wait must be refused
 * when there are too many of them: see http_is_crowded().
 *
 * If only the descriptors of `reserve` are free, a new connection replaces the oldest quiet one.
 * Without a quiet one, the new connection waits in the kernel's backlog.
 */
#ifndef COORDFS_API_HTTPD_HTTPD_H
#define COORDFS_API_HTTPD_HTTPD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "common/reserve.h"
#include "include/coordfs/share.h"
#include "include/coordfs/trace.h"
#include "api/httpd/certs.h"

struct httpd;
struct http_request;

struct httpd_limits {
	unsigned conns_max; /* connections */
	unsigned quiet_max; /* quiet connections */
	unsigned quiet_ms;
	unsigned idle_s;   /* how long a client may send nothing of its body, or read nothing of its
			      answer */
	unsigned body_mib; /* size of a request's body */
	bool tls_1_2;      /* besides TLS 1.3 */
	enum reserve reserve; /* the descriptors that connections leave free */
};

struct httpd_events {
	void *ctx;
	/* Called when the header is complete. May refuse the request with an answer before the body
	 * is read; returns whether it did. */
	bool (*begin)(void *ctx, struct http_request *r);
	/* The request is complete. Answer it exactly once. */
	void (*request)(void *ctx, struct http_request *r);
	/* The request was answered after `us` microseconds. NULL: not wanted. */
	void (*answered)(void *ctx, const struct http_request *r, unsigned status, uint64_t us);
	/* A client has broken off the TLS handshake when it saw this node's certificate. NULL: not
	 * wanted. */
	void (*distrusted)(void *ctx, const char *addr);
	/* A connection has sent its first bytes, which are still unread. 1: the owner has taken
	 * it; 0: it is HTTP; -EAGAIN: ask again after more bytes. NULL: all are HTTP. */
	int (*divert)(void *ctx, int fd);
};

/* `fd` is a listening socket, which the server owns if this succeeds. NULL: no memory, or no
 * descriptors. */
struct httpd *httpd_new(uv_loop_t *loop, int fd, const struct httpd_limits *limits,
	const struct httpd_events *events, const struct tracer *trace);

/* Take TLS too, and show this certificate from now on. Returns what is wrong with it, or NULL. */
const char *httpd_set_tls(struct httpd *h, const struct httpd_tls *tls);
/* After httpd_set_tls(): see certs_end_unix_ms(). */
uint64_t httpd_certificate_end(const struct httpd *h);
/* Only look whether it is wrong. */
const char *httpd_tls_wrong(const struct httpd_tls *tls);
/* Calls `gone` for all waiting requests, or answers them with 503 if they have none. Frees the
 * server, and then calls `closed`. */
void httpd_close(struct httpd *h, void (*closed)(void *arg), void *arg);

/* Call `refuses` for each request that waits, or whose answer with 200 is being sent. If it answers
 * and returns true, `gone` is called afterwards, or the former answer breaks off. */
void httpd_review(struct httpd *h, bool (*refuses)(void *ctx, struct http_request *r));

/* --- a new process takes over (takeover.c) ---------------------------------------------- */

/* While paused, the server accepts no connections, and holds new requests back if it can. */
void httpd_pause(struct httpd *h, bool pause);
/* Is a request under way that the next process cannot go on with? Before the pause, only requests
 * that already take long count. */
bool httpd_is_busy(const struct httpd *h);

/* A plain connection between two processes. */
struct http_connection {
	int fd;
	char *request;     /* the text of the request that waits for its answer */
	size_t len;        /* 0: none does */
	uint64_t asked_ns; /* uv_hrtime() when the owner got the request; 0: it has not */
};

/* Calls `fn` for each connection that the next process can take. `fn` owns `request`. The server
 * stays as it is. */
void httpd_hand_over(
	const struct httpd *h, void (*fn)(void *arg, const struct http_connection *c), void *arg);
/* Takes the descriptor. The owner gets the request before this returns. */
void httpd_adopt(struct httpd *h, const struct http_connection *c);

/* Until it is answered, the request has had no effect that a repetition would double: the next
 * process may be asked again. With TLS, its connection is closed instead. */
void http_repeatable(struct http_request *r);
/* That ends here: the request is about to have such an effect. */
void http_unrepeatable(struct http_request *r);
/* The request does not keep the next process from taking over, and its connection is closed then.
 */
void http_left_behind(struct http_request *r);
/* How long the request has waited in former processes, or before http_ask_again(). */
uint64_t http_waited_ms(const struct http_request *r);

/* --- a request: all texts are borrowed until it is answered ---------------------------- */

const char *http_method(const struct http_request *r);
const char *http_path(const struct http_request *r);
/* The `ctx` of the server's events. */
void *http_context(const struct http_request *r);
/* The host that the request is for, as HOST or HOST:PORT. NULL: not given. */
const char *http_host(const struct http_request *r);
/* NULL: no such header. */
const char *http_header(const struct http_request *r, const char *name);
/* The secret of the header "Authorization: Bearer SECRET". NULL: no such header. */
const char *http_bearer(const struct http_request *r);
const char *http_query(const struct http_request *r, const char *name);
const char *http_body(const struct http_request *r, size_t *ret_len);
/* Keep an object made from the body until the request is freed, and then call `release`. May be
 * called once. */
void http_keep(struct http_request *r, void *made, void (*release)(void *made));

/* What one caller has of a server. Zeros: nothing. */
struct http_share {
	const struct httpd *httpd; /* borrowed */
	size_t requests;
	size_t bodies; /* bytes in large ones */
};

/* Count the request for `share`, which must live while it has requests, and for no former one.
 * `share` NULL: for none. */
void http_charge(struct http_request *r, struct http_share *share);
struct http_share *http_charged(const struct http_request *r);
/* Of the requests that may wait. */
struct share_use http_share_use(const struct http_share *share);
/* Has the caller so many requests that this one must be refused if it may wait? There is a little
 * more room for the first few of an `urgent` caller. */
bool http_is_crowded(const struct http_request *r, bool urgent);

/* The process at the other end of a Unix socket, as it was when it connected. */
struct http_peer {
	uint32_t uid;
	uint32_t gid;
	uint32_t pid; /* that has connected; 0: of another pid namespace */
	/* When the connection was first looked at. This tells the process from others that had its
	 * pid, as a start time would. */
	uint64_t seen_ns;
};

/* false: not a Unix socket. */
bool http_peer(const struct http_request *r, struct http_peer *ret_peer);
/* Is this one of that process's supplementary groups? */
bool http_peer_has_group(const struct http_request *r, uint32_t gid);
/* Has the client closed its side, which the server may not have noticed yet? */
bool http_is_gone(const struct http_request *r);
/* Does the client run on this machine? */
bool http_is_local(const struct http_request *r);
/* The client's address, without the port. */
void http_peer_addr(const struct http_request *r, char *ret_addr, size_t size);
/* Has the client shown a certificate of the present authority? */
bool http_is_certified(const struct http_request *r);
/* Or of the authority that there was when it connected? */
bool http_was_certified(const struct http_request *r);
/* NULL: plain HTTP. */
gnutls_session_t http_tls(const struct http_request *r);

/* From begin(): the client has proved itself. Its connection is never quiet again, and only closed
 * if nothing moves for `idle_s`. */
void http_trust(struct http_request *r);

/* Before an answer that comes at once, to a client that has not proved itself: its connection
 * counts as quiet while it reads. */
void http_distrust(struct http_request *r);

/* Before a later answer: `gone` is called if the client disconnects or the server closes. The
 * request must not be answered after that. Without this, a client that disconnects is not noticed,
 * and the request must be answered in any case, except after httpd_close(). */
void http_wait(struct http_request *r, void (*gone)(void *arg), void *arg);

/* Pass a request that waits to begin() and request() again, as if it had just arrived. */
void http_ask_again(struct http_request *r);

/* Add a header to the answer that follows. Both texts are copied. */
void http_answer_header(struct http_request *r, const char *name, const char *value);
/* Each of the functions below ends the use of `r`. http_answer() copies the body. */
void http_answer(
	struct http_request *r, unsigned status, const char *type, const void *body, size_t len);
/* Answer {"error": …, "message": …}. Neither text may contain characters that JSON escapes. */
void http_refuse(struct http_request *r, unsigned status, const char *error, const char *message);
/* `body` must stay valid until the process ends. */
void http_answer_static(struct http_request *r, const char *type, const void *body, size_t len);
/* `body` must stay valid until `release` is called, at the latest by httpd_close(). */
void http_answer_shared(struct http_request *r, const char *type, const void *body, size_t len,
	void (*release)(void *arg), void *arg);
/* Send a whole file and close `fd`. If the file shrinks meanwhile, the connection breaks. */
void http_answer_file(struct http_request *r, const char *type, int fd, uint64_t size);

#define HTTP_STREAM_END SIZE_MAX
#define HTTP_STREAM_BROKEN (SIZE_MAX - 1) /* the client sees that the answer is incomplete */

/* An answer of unknown length. `r` stays valid until ended(). */
struct http_stream {
	/* Write up to `max` bytes into `to`. 0: no data now; call http_stream_wake() when there is
	 * more. It may also return one of the two above. */
	size_t (*read)(void *arg, char *to, size_t max);
	/* The answer is over, the client has disconnected, or the server closes. */
	void (*ended)(void *arg);
	void *arg;
};

void http_answer_stream(struct http_request *r, const char *type, const struct http_stream *s);
/* Report new data. Must not be called from read(). */
void http_stream_wake(struct http_request *r);

#endif
