/*
 * handshakes.h - the channels that others have dialled, from their ClientHello to their Hello.
 *
 *   waiting --TLS begun--> begun --Hello read--> greeted --> `hello`
 *
 * The first and the last step take about a millisecond each, and thousands of clients dial at once
 * when a server dies. So a turn of the loop takes only a few such steps, and serves all open
 * channels before the next ones. Handshakes are finished before new ones are begun, and a dialler
 * that has said that it can wait comes last.
 *
 * Failures: a dialler that has hung up costs no step. If too many channels have not sent their
 * Hello, the oldest one is closed.
 */
#ifndef COORDFS_DAEMON_NET_PEERS_HANDSHAKES_H
#define COORDFS_DAEMON_NET_PEERS_HANDSHAKES_H

#include "daemon/net/channel/channel.h"

/* An election takes several turns, and must fit into its timeout on a busy machine. */
#define HANDSHAKE_STEPS_PER_TURN 2u

struct handshakes;

struct handshake_events {
	void *ctx;
	/* The first frame. Takes `c`, and must admit or close it. */
	void (*hello)(void *ctx, struct channel *c, const void *body, size_t len);
	/* The dialler has refused this node's certificate. */
	void (*distrusted)(void *ctx, const char *addr);
};

/* `certs` is borrowed for good, and read for each handshake. */
struct handshakes *handshakes_new(
	uv_loop_t *loop, struct certs *const *certs, const struct handshake_events *events);
/* Takes `fd` if it asks for a channel. Returns what channel_is_wanted() does. */
int handshakes_offer(struct handshakes *all, int fd);
/* No event follows. */
void handshakes_close(struct handshakes *all);

#endif
