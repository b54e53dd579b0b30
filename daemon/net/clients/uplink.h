/*
 * uplink.h - a client mount's channel to one of the servers.
 *
 * Happy path: dial (dial.h) the addresses in their order (servers.h), `up`, frames.
 * Failures: `down` if it was up, and the client dials again at once, first the address that worked
 * last. A pause follows only when all have failed.
 *
 * A client that is not with its home dials that from time to time, and moves when it is admitted:
 * `down`, `up`. Otherwise the server that was restarted last would stay without clients.
 *
 * A cluster that was restored from a backup accepts the same tokens as the original. So a client
 * asks for the cluster that it knows, and takes another one only after that alone has answered for
 * `switch_ms`.
 */
#ifndef COORDFS_DAEMON_NET_CLIENTS_UPLINK_H
#define COORDFS_DAEMON_NET_CLIENTS_UPLINK_H

#include <uv.h>

#include "include/coordfs/trace.h"
#include "daemon/net/client_token.h"
#include "core/raft/raft.h"

struct uplink;

/* Called from uv callbacks only. */
struct uplink_events {
	void *ctx;
	void (*up)(void *ctx, uint64_t server);
	void (*frame)(void *ctx, const void *body, size_t len);
	/* A piece of the ordered lane has arrived, which the feed shares. NULL: not wanted. */
	void (*busy)(void *ctx);
	void (*down)(void *ctx);
	/* Would a change of servers be a short pause now? */
	bool (*may_move)(void *ctx);
	/* No server has ever admitted this process, and they keep refusing its token. It goes on
	 * dialling. */
	void (*refused)(void *ctx, const char *text);
	/* The same after a server has admitted this process. May be repeated. NULL: not wanted. */
	void (*revoked)(void *ctx);
	/* May a busy server admit other clients first? */
	bool (*can_wait)(void *ctx);
	/* Is this member known to work? NULL: the client does not check that it reaches others. */
	bool (*is_live)(void *ctx, uint64_t member);
};

/* The texts are borrowed for good. */
struct uplink_options {
	const char *dir;
	const char *servers;    /* as servers_valid() accepts them */
	const char *token_file; /* read again for each attempt; NULL: see client_token_load() */
	struct client_token token;
	uint8_t key[TOKEN_KEY_BYTES]; /* private: see greeting.h */
	uint64_t switch_ms;           /* a lease, so that no lock is given up for another cluster */
	struct tracer trace;
};

struct uplink *uplink_new(
	uv_loop_t *loop, const struct uplink_options *o, const struct uplink_events *events);
/* Flushes first. No event follows. Accepts NULL. */
void uplink_close(struct uplink *u);
void uplink_set_servers(struct uplink *u, const struct raft_config *config);

/* Queues a whole frame until uplink_flush(). It is dropped while no server has admitted this
 * client. */
void uplink_send(struct uplink *u, const void *frame, size_t len);
void uplink_flush(struct uplink *u);
/* Changes to another server. `down` follows from the loop. */
void uplink_leave(struct uplink *u, const char *why);
/* Keeps the channel until a server admits this client anew: `down`, `up`. `why` is borrowed for
 * good; NULL: stop dialling, and stay. */
void uplink_seek(struct uplink *u, const char *why);
/* The last failure, with the address of that server. Borrowed. */
const char *uplink_fault(const struct uplink *u);
/* As fallback_fault(). */
const char *uplink_fallback_fault(const struct uplink *u);

#endif
