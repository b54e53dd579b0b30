/*
 * clients.h - a server's channels to its client mounts.
 *
 * Happy path: the node's port hands over a channel with its Hello; the token's proof is right;
 * `up`, frames, `down`. A client without bytes to send costs nothing in a turn. Failures: a client
 * is cut off if its token is revoked, if it does not read, or if it exceeds a limit. The server
 * logs why, and tells the client unless bytes for it are waiting.
 */
#ifndef COORDFS_DAEMON_NET_CLIENTS_CLIENTS_H
#define COORDFS_DAEMON_NET_CLIENTS_CLIENTS_H

#include "include/coordfs/trace.h"
#include "daemon/net/channel/channel.h"
#include "daemon/net/clients/greeting.h"

struct clients;

/* Called from uv callbacks only, and from clients_accept(). */
struct clients_events {
	void *ctx;
	/* A valid token, borrowed for the call; otherwise NULL. */
	const struct core_token *(*token)(void *ctx, uint64_t id);
	/* Is the node in contact with the cluster? Otherwise it may lack valid tokens. */
	bool (*is_current)(void *ctx);
	void (*up)(void *ctx, uint64_t id, uint64_t token);
	void (*frame)(void *ctx, uint64_t id, const void *body, size_t len);
	void (*down)(void *ctx, uint64_t id);
	/* A number that tells this cluster from all others, also from its copies. 0: unknown. */
	uint64_t (*cluster)(void *ctx);
};

struct clients_limits {
	size_t clients_max;  /* of all tokens: see coordfs/share.h */
	size_t queued_max;   /* bytes that wait for one client */
	size_t buffered_max; /* bytes to and from all clients together; checked once a second */
};

struct clients *clients_new(uv_loop_t *loop, uint64_t server_id,
	const struct clients_limits *limits, const struct clients_events *events,
	const struct tracer *trace);
/* No event follows. Accepts NULL. */
void clients_close(struct clients *all);

/* Takes the channel and answers its Hello. Returns NULL, or why the client is refused; then the
 * caller keeps the channel, and sends `ret_status`. */
const char *clients_accept(
	struct clients *all, struct channel *c, const Channel__Hello *hello, unsigned *ret_status);

/* These three ignore a client that is gone. Frames are sent at clients_flush(). */
void clients_send(struct clients *all, uint64_t id, const void *frame, size_t len);
size_t clients_queued(const struct clients *all, uint64_t id);
/* `down` follows from the loop. */
void clients_cut_off(struct clients *all, uint64_t id, const char *why);
/* Writes to some of the clients. Returns whether others are left for the next turn. */
bool clients_flush(struct clients *all);

#endif
