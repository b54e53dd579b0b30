/*
 * retry.h - decides whether a request is sent again, and what is known of it in the end. Pure.
 *
 * Always true:
 *   - a request is not repeated after its deadline;
 *   - a request of the class ROUTE_ONCE gets no further try after one that may have taken effect;
 *   - the result is CALL_NOT_SENT only if no try can have taken effect;
 *   - one refusal of a token that has worked is no answer: that node's tokens may be out of date.
 */
#ifndef COORDFS_CTL_HTTP_RETRY_H
#define COORDFS_CTL_HTTP_RETRY_H

#include "common/routes.h"
#include "ctl/http/call.h"
#include "ctl/http/url_credentials.h"

/* An election or a restart is usually over before it counts as an outage. Arbitrary. */
#define OUTAGE_MS 2000u
#define RETRY_PAUSE_MS 200u /* between tries while a node is unavailable; arbitrary */
#define RETRY_SLOW_MS 3000u /* of the first try, and doubled for each further one; arbitrary */
#define RETRY_BRISK_MS 750u /* call.slow_ms if a finished job depends on the call; arbitrary */

enum try_end {
	TRY_ANSWERED,
	TRY_FORBIDDEN,   /* 401 or 403, which any node would give */
	TRY_BAD_TOKEN,   /* 401 or 403 for a token that other nodes may accept */
	TRY_BUSY,        /* 503: too many other requests wait */
	TRY_STARTING,    /* 503: the node has no session yet */
	TRY_UNAVAILABLE, /* any other 503 of a node */
	TRY_UNTRUSTED,   /* the node's certificate is not accepted */
	TRY_STOPPED,     /* the socket is gone, after a clean stop */
	TRY_KILLED,      /* nobody listens at the socket, but coordd may be started again */
	TRY_BROKEN,      /* no connection, a broken one, or an error of a proxy */
	TRY_SLOW,        /* it was given up, because another node is healthy */
	TRY_TIMED_OUT,
	TRY_CUT, /* the caller has got a part of a stream */
};

/* One try, and what the client knows at its end. */
struct try_report {
	enum try_end end;
	bool sent;        /* a node may have got it */
	bool sent_twice;  /* as transfer.repeated */
	bool reached;     /* a node has accepted any request of this client */
	bool speaks_http; /* a node or a proxy has answered any */
	bool in_outage;   /* all tries have failed for OUTAGE_MS */
	uint64_t now_ms;
	uint64_t node; /* that has answered; 0: not known */
	enum token_standing token;
};

/* One call. Initialise the fields up to `deadline_ms`, and the rest with zeros. */
struct retry {
	const struct call *call; /* borrowed */
	enum route_class class;
	size_t n_endpoints; /* 0: the client uses a socket. It may change between tries */
	uint64_t began_ms;
	uint64_t deadline_ms;

	enum call_result result; /* if the call ends now */
	bool in_doubt;           /* a try without an answer may have taken effect */
	bool repeated;           /* a node may have got a further one */
	bool reconnected;
	unsigned n_forbidden, n_unavailable, n_slow, n_unsent;
	unsigned n_refusals; /* of the present token, which the next try must have unless this is 0
			      */
	uint64_t refuser;    /* a node that has refused it; 0: none is known */
};

enum retry_step {
	RETRY_END,
	RETRY_NOW,
	RETRY_AFTER_PAUSE,
	RETRY_IF_HEALTHY,   /* if /healthz finds a healthy node */
	RETRY_IF_NEW_TOKEN, /* if there is another token than the refused one */
};

enum route_class retry_class(const struct call *call);
/* Record a try, and say what follows it. */
enum retry_step retry_decide(struct retry *r, const struct try_report *t);
uint64_t retry_pause_ms(const struct call *call);
/* The time that the next try has to find its host and to connect. */
uint64_t retry_connect_ms(const struct retry *r);
/* How long after its wait the next try, which then has `limit_ms` left, is given up if another node
 * is healthy; 0: never. */
uint64_t retry_slow_ms(const struct retry *r, uint64_t limit_ms);

#endif
