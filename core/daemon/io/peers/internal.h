/*
 * internal.h - what the files behind peers.h share.
 *
 *   peers.c      open, close, the set of peers, their new streams, the timer
 *   peers/out.c   one outgoing stream: libcurl's side
 *   http_in.c    authentication and requests, behind httpd/
 *   stream_in.c  incoming streams: bytes to frames
 *   renewal.c    changes the secret while everything runs
 *
 * Callbacks of the owner (peers_events) are called from uv callbacks only, never with libcurl on
 * the stack, so functions that the owner calls from them may call libcurl. libmicrohttpd may be on
 * the stack: functions that the owner calls may only queue an answer or resume a request.
 */
#ifndef COORDFS_IO_PEERS_INTERNAL_H
#define COORDFS_IO_PEERS_INTERNAL_H

#include <curl/curl.h>
#include <uthash.h>

#include "core/daemon/io/httpd/httpd.h"
#include "core/daemon/io/peers/curl_loop.h"
#include "core/daemon/io/peers/peers.h"
#include "core/daemon/io/peers/resolver.h"
#include "core/daemon/io/peers/tls.h"

#define NEVER UINT64_MAX

/* --- outgoing streams (peers/out.c) ------------------------------------------------------- */

/*
 *   state    easy  buffer   leaves it
 *   WAIT     none  empty    at due_ms: CONNECT
 *   CONNECT  one   empty    the peer has admitted the stream: STREAM; any error: WAIT
 *   STREAM   one   frames   any error: WAIT
 */
enum out_state {
	OUT_WAIT,
	OUT_CONNECT,
	OUT_STREAM,
};

/* Outgoing bytes, first in, first out. */
struct out_buf {
	uint8_t *data; /* owned */
	size_t head;   /* start of the unsent bytes */
	size_t len;    /* end of the unsent bytes */
	size_t cap;
};

struct peer_out {
	struct peers *peers; /* borrowed */
	uint64_t id;
	char addr[RAFT_ADDR_MAX];
	struct resolver *resolver;   /* owned; NULL: `addr` has no name */
	struct curl_slist *resolved; /* owned: the addresses for `easy`; or NULL */
	uint64_t lookup_ms; /* WAIT: since when the next attempt waits for a lookup; 0: it does not
			     */
	enum out_state state;
	CURL *easy; /* owned */
	bool plain; /* `easy` sends plain HTTP, to a node of a release without TLS */
	char error[CURL_ERROR_SIZE];
	curl_socket_t fd; /* the socket of `easy`, once it has one; in STREAM: the connection */
	struct out_buf buf;
	bool paused;      /* libcurl has taken all bytes and must be woken for more */
	bool queued;      /* on peers->queued: has frames since the last flush */
	bool announced;   /* events.up has been called for this stream */
	bool hung_up;     /* the peer seems to have closed the stream */
	uint64_t reads;   /* how often libcurl has asked for bytes */
	curl_off_t taken; /* bytes that libcurl has got */

	uint64_t due_ms;     /* WAIT: when to connect; otherwise: when to check the connection */
	uint64_t since_ms;   /* when `state` was entered */
	uint32_t pause_ms;   /* pause before the next attempt */
	curl_off_t written;  /* bytes that the kernel had accepted at the last check */
	uint64_t written_ms; /* when `written` last grew, or nothing was left to write */
	uint64_t acked_ms;   /* the last check that found all bytes acknowledged, or a recent ack */

	long refused_status;   /* HTTP status that refused the last attempt; 0: none */
	enum peer_fault fault; /* of the last attempt; in STREAM: PEER_WELL */
	uint64_t dropped;      /* frames dropped over the limit, since last traced */
	uint64_t dropped_ms;   /* when drops were last traced */

	struct peer_out *prev; /* on peers->queued */
	struct peer_out *next;
	UT_hash_handle hh; /* in peers->outs, by id */
};

struct peer_out *peer_out_new(struct peers *p, uint64_t id, const char *addr);
void peer_out_free(struct peer_out *o);
void peer_out_send(struct peer_out *o, const void *frame, size_t len);
/* Write queued frames to the kernel, as far as it accepts them. Then call peers_settle(). */
void peer_out_flush(struct peer_out *o);
/* Called when due_ms has come. */
void peer_out_due(struct peer_out *o, uint64_t now_ms);
/* The peer is alive: it has just opened a stream to this node. This also tells whether it speaks
 * TLS. */
void peer_out_nudge(struct peer_out *o);
/* The headers of plain HTTP change: connect again if this stream has them. */
void peer_out_renew(struct peer_out *o);
void peer_out_ended(struct peer_out *o, CURLcode rc);
/* Called from inside libcurl, so peer_out_watching() only records the change; peer_out_settle(),
 * called from outside, acts on it. */
void peer_out_watching(struct peer_out *o, curl_socket_t fd, bool begins);
void peer_out_settle(struct peer_out *o);
/* The HTTP headers that identify this node in every stream. With plain HTTP, they have the secret.
 */
struct curl_slist *peer_out_headers(const struct peers *p, bool plain);

/* --- incoming streams (stream_in.c) ------------------------------------------------------ */

struct stream_in {
	struct peers *peers; /* borrowed */
	uint64_t from;
	int fd;
	bool speaks_tls;   /* the sender, even if this stream is plain HTTP */
	uint64_t heard_ms; /* when its last frame was delivered; at first, when it began */
	bool ended;        /* replaced or broken: further bytes are discarded */
	/* A partly received frame: first its header, then its body. */
	uint8_t header[4];
	size_t header_have;
	uint8_t *body; /* owned */
	size_t body_have;
	size_t body_len;
	size_t body_cap;
	UT_hash_handle hh; /* in peers->in.streams by `from`, unless ended */
};

/* Take the body of `r` as a stream, in place of an older stream from the same node. */
void stream_in_new(struct peers *p, uint64_t from, struct http_request *r);

/* --- requests (http_in.c) ---------------------------------------------------------------- */

struct in_denial;

struct refusal {
	unsigned status; /* HTTP status */
	const char *error;
	const char *message;
};

struct http_in {
	struct httpd *httpd;       /* owned; NULL: the port is not open */
	struct stream_in *streams; /* owned by their requests */
	struct in_denial *denials; /* owned */
};

int http_in_open(struct peers *p, const char *listen_addr, char *err, size_t err_size);
/* Show p->tls to clients. Returns what is wrong with it, or NULL. */
const char *http_in_use_tls(struct peers *p);
void http_in_close(struct peers *p, void (*closed)(void *arg));

/* --- new machines (guest.c) -------------------------------------------------------------- */

/* Is this a path for machines that do not know the secret yet? */
bool guest_may_ask(const char *path);
/* Returns why the request is refused; or NULL, with a borrowed text as the answer. */
const struct refusal *guest_ask(
	const struct peers *p, const char *path, const char *token, const char **ret_text);

/* --- another secret (renewal.c) ---------------------------------------------------------- */

struct renewal;

/* The peers close while the secret changes. */
void renewal_cancel(struct peers *p);

/* --- the set of peers (peers.c) ---------------------------------------------------------- */

struct peers {
	uv_loop_t *loop; /* borrowed */
	struct peers_events events;
	struct tracer trace;
	uint64_t id;
	uint8_t uuid[16];
	const char *dir; /* borrowed; may be NULL */
	char *secret;    /* owned; may have several lines */
	struct tls tls;
	char *addrs[3];          /* owned; for tls_init() */
	struct renewal *renewal; /* owned; NULL: the secret does not change */
	char *next_secret;       /* owned; NULL: none */
	bool requires_tls;       /* of other machines */
	bool local; /* listens on loopback, although other machines are given another address */
	size_t buffer_bytes_max;

	struct http_in in;
	struct curl_loop curl;
	struct curl_slist *headers;       /* owned */
	struct curl_slist *plain_headers; /* owned: for nodes of releases without TLS */
	struct peer_out *outs;            /* owned, by id */
	struct peer_out *queued; /* borrowed from `outs`: peers with frames since the last flush */
	bool hung_up;            /* the `hung_up` of some peer_out is set */

	uv_timer_t watch; /* fires at the earliest due time */
	uint64_t watch_ms;
	uv_idle_t again; /* runs while there is work left to do at once */

	bool closing;
	size_t open; /* handles and parts that are still to be closed */
	void (*closed)(void *ctx);
	void *closed_ctx;
};

/* Handle the results of calls to libcurl. */
void peers_settle(struct peers *p);
/* Make the timer fire at `due_ms` or earlier. */
void peers_watch_at(struct peers *p, uint64_t due_ms);
/* Run again in the next turn of the loop, without waiting. */
void peers_run_again(struct peers *p);
/* `id` has opened a stream to this node, so it is alive: connect to it now, if there is no stream
 * yet. */
void peers_nudge(struct peers *p, uint64_t id);
/* Does this peer have a stream to this node that shows that it cannot speak TLS? */
bool peers_lacks_tls(const struct peers *p, uint64_t id);
/* Tell the owner which peers have admitted a new stream. */
void peers_announce(struct peers *p);

#endif
