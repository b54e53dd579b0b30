/*
 * peers.h - frames between nodes, and requests, over one port.
 *
 * Two nodes share one channel (channel/channel.h), whichever has dialled. Both prove by
 * certificates that they know the cluster's secret (peers/tls.h), and each admits the other by its
 * id and the uuid of its data directory. If they do not reach each other, a third node forwards the
 * channel.
 *
 * Frames from one node arrive in the order in which it has sent them. Frames are dropped while
 * there is no channel, and beyond the buffer limit of a slow peer: the protocols above resend.
 *
 * The same port serves other requests (POST /members …) through `request`. Their clients prove
 * themselves by a certificate too, or send the secret as a bearer token, which is compared in
 * constant time; a wrong one gets 401 and a trace line.
 */
#ifndef COORDFS_DAEMON_NET_PEERS_PEERS_H
#define COORDFS_DAEMON_NET_PEERS_PEERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "include/coordfs/trace.h"
#include "core/base/env.h"
#include "api/httpd/httpd.h"

struct clients;
struct peers;

/* Would a peer to which there is a channel also accept a new one? */
enum secret_trial {
	SECRET_SETTLED, /* it would, or it cannot be asked */
	SECRET_UNTRIED, /* this node's secret has changed, and the peer has not answered yet */
	SECRET_DIFFERS,
};

struct peers_events {
	void *ctx;
	bool (*admit)(void *ctx, uint64_t id, const uint8_t uuid[16]);
	/* The body of one frame. `from` is the authenticated sender. */
	void (*frame)(void *ctx, uint64_t from, const void *body, size_t len);
	/* There is a new channel to the peer: frames sent from now on arrive, those of an earlier
	 * channel may not have. */
	void (*up)(void *ctx, uint64_t id);
	/* A long transfer from or to the peer has moved on. NULL: not wanted. */
	void (*busy)(void *ctx, uint64_t id);
	/* An authenticated request, with its whole body (at most 1 MiB; a
	 * larger one gets 413). Answer now or later, but not after peers_close(). */
	void (*request)(void *ctx, struct http_request *r);
	/* peers_tls() has changed, for a new secret or address. NULL: not wanted. */
	void (*renewed)(void *ctx);
	/* Node `by` has found another process at this node's address: this one is a copy. NULL:
	 * not wanted. */
	void (*is_copy)(void *ctx, uint64_t by);
	/* As node_told_move(). NULL: this process never arrives. */
	uint64_t (*moved)(void *ctx, const struct raft_server *told, bool dialled_there);
	/* The cluster's time, by which invitations expire; 0: it is not known yet. */
	uint64_t (*unix_ms)(void *ctx);
};

struct peers_options {
	uint64_t id;
	uint8_t uuid[16];
	uint64_t arrived; /* of this node, as in struct raft_server */
	const char *dir;  /* keeps the addresses of peers; borrowed for good; NULL: nothing does */
	const char *listen; /* host:port; port 0 is not allowed. NULL: this node only dials */
	const char *addr;   /* HOST:PORT where others reach this node; NULL: as `listen` */
	const char *http;   /* HOST:PORT where clients reach the API; NULL: they do not */
	const char *names;  /* HOST,...: more names for the certificate; NULL: none */
	/* Visible ASCII, at most 1024 bytes. Or several such lines: this node speaks with the
	 * first, and accepts all. */
	const char *secret;
	size_t buffer_bytes_max; /* limit of frames buffered for one peer; 0: the default, 64 MiB */
	struct clients *clients; /* take client mounts; borrowed until peers_close(). NULL: none */
	struct tracer trace;
};

/* Listens at once. Returns 0, or -EADDRINUSE, -EACCES, -EINVAL … with one sentence in `err`. */
int peers_open(uv_loop_t *loop, const struct peers_options *o, const struct peers_events *events,
	struct peers **ret_peers, char *err, size_t err_size);

/* Use another secret, or several, as in peers_options. Channels that are open go on. */
void peers_set_secret(struct peers *p, const char *secret);
/* Is a thread making new certificates at this moment? */
bool peers_are_renewing(const struct peers *p);
/* A peer in this state, to which there is a channel. 0: there is none. */
uint64_t peers_find_trial(const struct peers *p, enum secret_trial trial);
/* This node's certificate, and the one by which clients recognise the nodes of this cluster.
 * Borrowed until the next `renewed`. */
struct httpd_tls peers_tls(const struct peers *p);
/* The certificate by which browsers recognise the nodes. Borrowed likewise. */
const char *peers_browser_authority(const struct peers *p);

struct resolver;

/* Keep the port at this node's address: `addr`, until peers_set() gives another one. If
 * peers_open() had no `listen`, the port opens once `r`, the started resolver of `addr`, has an
 * address. */
void peers_follow_address(struct peers *p, const char *addr, struct resolver *r);

/* Keep channels to these servers, except this node. Frames to others are dropped. A new address
 * alone ends no channel: see moved.c. */
void peers_set(struct peers *p, const struct raft_config *config);
/* Queue a whole frame (header and body; copied). It is sent at peers_flush(). */
void peers_send(struct peers *p, uint64_t to, const void *frame, size_t len);
/* End of a turn: send all queued frames, with one write for each peer. */
void peers_flush(struct peers *p);

/* For how long nothing has come from this server. UINT64_MAX: there is no channel to it. */
uint64_t peers_silent_ms(const struct peers *p, uint64_t id);
/* Why there is no channel to this server; of this node itself: why others cannot reach it. */
enum peer_fault peers_fault(const struct peers *p, uint64_t id);

/* Send one HTTP request to any node, for joining and for tools. Blocks, so it must not be used on
 * the loop. Returns the HTTP status or a negative errno; the caller frees the body. */
int peers_ask(const char *host_port, const char *secret, const char *method, const char *path,
	const char *body, char **ret_body, char *err, size_t err_size);

/* Flushes first. No event follows this call; `closed` (or NULL) is called from the loop. */
void peers_close(struct peers *p, void (*closed)(void *ctx), void *ctx);

#endif
