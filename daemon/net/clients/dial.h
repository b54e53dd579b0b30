/*
 * dial.h - a client mount's attempts to be admitted by one of several servers.
 *
 * Happy path: the first address is dialled, both sides exchange proofs (greeting.h), `admitted`.
 * If that takes longer than a moment, the other addresses are dialled too, as in RFC 8305. Only the
 * first channel that is open gets a Hello: two addresses may lead to one server, where the second
 * channel would replace the first.
 * Failures: `failed` for each address, after which the next one is dialled at once; then `over`.
 */
#ifndef COORDFS_DAEMON_NET_CLIENTS_DIAL_H
#define COORDFS_DAEMON_NET_CLIENTS_DIAL_H

#include "daemon/net/channel/channel.h"
#include "daemon/net/clients/servers.h"
#include "daemon/net/clients/uplink.h"

struct dial;

struct admission {
	const char *addr; /* borrowed for the call */
	uint64_t server;
	uint64_t cluster; /* 0: the server's release does not say */
	uint64_t took_ms; /* since the address was dialled */
};

/* Called from the loop. After `admitted` and `over`, the round has ended. */
struct dial_events {
	void *ctx;
	/* Takes `c`, and must call channel_admit(). */
	void (*admitted)(void *ctx, struct channel *c, const struct admission *by);
	/* `status` is that of the server's refusal, as in HTTP; 0: it has not answered so far. */
	void (*failed)(void *ctx, const char *addr, unsigned status, const char *reason);
	/* `slow`: an attempt has run out of time. */
	void (*over)(void *ctx, bool slow);
};

struct dial_round {
	const struct server_addr *const *order; /* copied */
	size_t n;                               /* at least 1 */
	uint64_t attempt_ms;                    /* for each address to answer, and again to admit */
	bool moves;                             /* the client has a server, and wants another one */
	bool can_wait;                          /* as in channel_can_wait() */
	struct known_cluster only; /* servers of other clusters refuse with 421; zeros: none does */
};

/* `o` is borrowed for good. */
struct dial *dial_new(uv_loop_t *loop, struct uplink_options *o, const struct dial_events *events);
/* No event follows. */
void dial_close(struct dial *d);
/* Ends the round that is under way, if there is one. */
void dial_begin(struct dial *d, const struct dial_round *round);
void dial_cancel(struct dial *d);
/* Has a server got the Hello, and not answered yet? */
bool dial_has_greeted(const struct dial *d);
/* Is a round under way? */
bool dial_is_busy(const struct dial *d);

#endif
