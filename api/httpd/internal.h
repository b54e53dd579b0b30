/*
 * internal.h - what the files behind httpd.h share.
 *
 *   httpd.c     opens, closes and runs the server
 *   door.c      accepts connections, tells TLS from plain HTTP, and closes quiet ones
 *   certs.c     the certificate of the server
 *   receive.c   libmicrohttpd's callbacks: bytes to requests
 *   request.c   what the owner asks about a request; answers
 *   takeover.c  passes connections on to the next process
 */
#ifndef COORDFS_API_HTTPD_INTERNAL_H
#define COORDFS_API_HTTPD_INTERNAL_H

#include <errno.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <string.h>
#include <utlist.h>

#include "api/httpd/httpd.h"
#include "include/coordfs/util.h"

#define BODY_SMALL (32u << 10)
#define RUNS_MAX 8 /* of a daemon in one wake-up, so that other handles get their turn */

/* --- connections (door.c) -------------------------------------------------------------- */

enum conn_peer {
	CONN_PEER_UNKNOWN, /* ask the kernel */
	CONN_PEER_NONE,    /* not a Unix socket */
	CONN_PEER_KNOWN,
};

struct conn {
	struct httpd *httpd; /* borrowed */
	int fd;
	struct httpd_daemon *daemon; /* borrowed; NULL like the next */
	struct MHD_Connection *mhd;  /* borrowed; NULL: it has sent nothing yet */
	gnutls_session_t tls;        /* borrowed; NULL: plain HTTP */
	struct certs *certs;         /* one reference; NULL: plain HTTP */
	bool quiet;
	bool trusted;     /* never quiet again */
	bool doubts;      /* the client seems to have refused this node's certificate */
	bool served;      /* a request was completed */
	bool left_behind; /* see http_left_behind() */
	uint64_t since_ms;
	enum conn_peer peer_state;
	struct http_peer peer;
	struct http_request *request;     /* borrowed; NULL: between two requests */
	struct conn *all_prev, *all_next; /* httpd->conns */
	struct conn *prev, *next;         /* on httpd->quiet, while `quiet` is set */
};

int door_open(struct httpd *h, int fd);
void door_close(struct httpd *h);
/* Take a connection that has sent nothing yet, or nothing since its last answer. */
void door_admit(struct httpd *h, int fd);
void door_pause(struct httpd *h, bool pause);
struct conn *conn_new(struct httpd *h, int fd, struct MHD_Connection *mhd);
void conn_free(struct conn *c);
/* The client's address, without the port. */
void conn_addr(const struct conn *c, char *ret_addr, size_t size);
void quiet_begin(struct conn *c);
void quiet_end(struct conn *c);

/* --- requests (receive.c, request.c) --------------------------------------------------- */

struct header {
	char *name;  /* owned */
	char *value; /* owned */
	struct header *next;
};

enum request_state {
	REQUEST_RECEIVING,
	REQUEST_QUEUED, /* complete, on httpd->large */
	REQUEST_PARKED, /* complete, while the server is paused */
	REQUEST_ASKED,
	REQUEST_ANSWERED,
	REQUEST_GONE, /* the client has disconnected */
};

struct refusal {
	unsigned status;
	const char *error;
	const char *message;
};

struct http_request {
	struct httpd *httpd; /* borrowed */
	struct conn *conn;   /* borrowed */
	char *method;        /* owned */
	char *path;          /* owned */
	char *host;          /* owned; from a target in absolute form, otherwise NULL */
	enum request_state state;
	bool is_1_0;        /* of HTTP/1.0 */
	bool replayed;      /* is being read from a stand-in: see takeover.c */
	bool repeatable;    /* see http_repeatable() */
	uint64_t began_ms;  /* uv_now() when the header was complete */
	uint64_t waited_ms; /* see http_waited_ms() */
	char *body;         /* owned */
	size_t body_len;
	size_t body_cap;
	size_t body_counted;      /* bytes counted in httpd->bodies */
	struct http_share *share; /* borrowed; NULL: not charged */
	void *made;               /* owned; made from the body, see http_keep(); NULL: nothing */
	void (*release)(void *made);
	uint64_t discarded;
	uint64_t asked_ns;             /* uv_hrtime() when the request was complete; 0: not yet */
	const struct refusal *refusal; /* refuse with this; the body is discarded */

	struct header *headers;      /* owned; for the answer */
	struct MHD_Response *answer; /* owned */
	unsigned status;

	void (*gone)(void *arg);
	void *gone_arg;
	struct http_stream stream; /* read NULL: the answer is not a stream */

	bool suspended;                   /* on httpd->suspended */
	struct http_request *prev, *next; /* httpd->suspended */
	struct http_request *large_prev, *large_next;
};

/* libmicrohttpd's callbacks; the names are those of its options. */
enum MHD_Result receive_called(void *arg, struct MHD_Connection *conn, const char *path,
	const char *method, const char *version, const char *data, size_t *len, void **request);
void receive_completed(void *arg, struct MHD_Connection *conn, void **request,
	enum MHD_RequestTerminationCode code);
/* Hand a complete request to the owner in a later turn of the loop. */
void request_queue(struct http_request *r);
/* Hand a complete request to the owner. */
void request_ask(struct http_request *r);
void request_suspend(struct http_request *r);
/* Notice when the client of a suspended request disconnects. */
void request_watch(struct http_request *r);
void request_resume(struct http_request *r);
/* The client has disconnected, or the server closes. */
void request_gone(struct http_request *r);

/* --- takeover.c ------------------------------------------------------------------------ */

/* Can the next process get this complete request? */
bool request_is_portable(const struct http_request *r);

/* A request of the former process, while libmicrohttpd reads it again. */
struct replay {
	int stand_in;                 /* the descriptor that it is read from */
	struct http_request *request; /* NULL: not complete yet */
};

/* --- the server (httpd.c) -------------------------------------------------------------- */

struct httpd_daemon {
	struct httpd *httpd;    /* borrowed */
	struct MHD_Daemon *mhd; /* owned */
	uv_poll_t poll;         /* on the daemon's epoll descriptor */
	uv_timer_t timer;       /* for the daemon's timeouts */
	bool more;              /* the daemon has more work to do now */
	bool tls;
	size_t n_conns;
	struct httpd_daemon *next; /* httpd->daemons */
};

struct httpd {
	uv_loop_t *loop; /* borrowed */
	struct httpd_limits limits;
	struct httpd_events events;
	struct tracer trace;
	struct httpd_daemon *daemons;  /* owned */
	struct httpd_daemon *ran_last; /* borrowed: httpd_run() goes on after it; or NULL */
	struct certs *certs;           /* for new connections; NULL: plain HTTP only */
	uv_idle_t again;               /* active while there is work left */
	uv_prepare_t turn;             /* resets the next member in each turn of the loop */
	uint64_t turn_ns;              /* uv_hrtime() at the first work of this turn; 0: none yet */
	bool closing;
	bool paused;
	bool reviewing;        /* within httpd_review() */
	struct replay *replay; /* borrowed; NULL: none */
	int open_handles;
	void (*closed)(void *arg);
	void *closed_arg;

	int listener;
	int door_epoll;     /* has the listener, and connections that have sent nothing yet */
	uv_poll_t door;     /* on `door_epoll` */
	bool deaf;          /* `door_epoll` lacks the listener, for want of descriptors */
	uv_timer_t late;    /* for quiet connections, and while `deaf` */
	struct conn *conns; /* all, oldest first */
	struct conn *quiet; /* oldest first */
	size_t n_quiet;
	size_t n_conns; /* including quiet ones */

	bool moved; /* a request has made progress in the latest round */

	int gone_epoll; /* notices waiting clients that disconnect */
	uv_poll_t gone_poll;
	size_t n_charged;               /* requests with a share */
	size_t bodies;                  /* bytes in large bodies */
	struct http_request *suspended; /* requests that wait */
	struct http_request *large;     /* complete requests with large bodies, oldest first */
};

/* libmicrohttpd's timeout for a connection without a request. Most connections have this one, since
 * the library looks at each that has another in every run. */
static inline unsigned httpd_between_s(const struct httpd *h)
{
	return MAX(h->limits.idle_s, h->limits.quiet_ms / 1000);
}

/* The daemon for a new connection. NULL: there are too many connections or descriptors. */
struct httpd_daemon *httpd_daemon(struct httpd *h, bool tls);
/* Run the daemons that have more work: at least one, and the rest in later turns if time is up. */
void httpd_run(struct httpd *h);
/* The same in the next turn of the loop. */
void httpd_run_again(struct httpd *h);
/* Run the daemon of this connection in the next turn of the loop. */
void httpd_wake(struct conn *c);

#endif
