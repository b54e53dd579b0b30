/*
 * channel.h - a TLS connection that carries frames in both directions, on libuv and GnuTLS.
 *
 * A channel knows nothing of members or clients. Its owner decides from the first frame and the
 * certificate who is at the other end, and then calls channel_admit(). Until then, frames are small
 * and the channel has ten seconds.
 *
 * Happy path: RESOLVING, CONNECTING (both only for the side that dials), HANDSHAKE, OPEN.
 * Failures: `ended` is called once, from the loop, and the channel is gone. Frames that were under
 * way are lost; in each lane, those that have arrived are a prefix of those sent. A stalled
 * connection is ended long before TCP would end it: after a partition heals the nodes must talk
 * again soon, and by then TCP's own retransmissions are seconds apart.
 *
 * Channels share a port with HTTP. They are told apart by the protocol that the dialler names in
 * its ClientHello (ALPN, RFC 7301).
 */
#ifndef COORDFS_DAEMON_NET_CHANNEL_CHANNEL_H
#define COORDFS_DAEMON_NET_CHANNEL_CHANNEL_H

#include <protobuf-c/protobuf-c.h>
#include <uv.h>

#include "core/base/env.h"
#include "daemon/net/channel/resolver.h"
#include "api/httpd/certs.h"

struct channel;

/* Each may close any channel. */
struct channel_events {
	/* The handshake is complete. NULL: not wanted. */
	void (*opened)(void *ctx, struct channel *c);
	/* The body of a frame. */
	void (*frame)(void *ctx, struct channel *c, const void *body, size_t len);
	/* The channel is closed when this returns. After PEER_OTHER_FORMAT, which is a frame of a
	 * wrong length, a last frame can still be sent. */
	void (*ended)(void *ctx, struct channel *c, enum peer_fault fault, const char *reason);
	/* A long transfer has moved on, in either direction. `ordered`: a piece of the ordered lane
	 * has arrived. NULL: not wanted. */
	void (*busy)(void *ctx, struct channel *c, bool ordered);
	/* If set, the dialler only tries the address: this is called when TCP has connected, and
	 * the channel is closed before any handshake. */
	void (*reached)(void *ctx, struct channel *c);
};

/* Connects to the first address of `to` that answers. If `certs` has an authority, the other side
 * must show a certificate of it. `events` is borrowed for good. */
struct channel *channel_dial(uv_loop_t *loop, struct resolver *to, struct certs *certs,
	const struct channel_events *events, void *ctx);
/* Right after channel_dial(): tell the other side that it may serve other diallers first. */
void channel_can_wait(struct channel *c);
/* Does the connection `fd`, from which nothing was read yet, ask for a channel? 1, 0, or -EAGAIN:
 * that shows when more bytes have come. With 1, *ret_can_wait tells of channel_can_wait(). */
int channel_is_wanted(int fd, bool *ret_can_wait);
/* Takes `fd`. The other side may show any certificate, or none. */
struct channel *channel_accept(uv_loop_t *loop, int fd, struct certs *certs,
	const struct channel_events *events, void *ctx);
/* The other side has proved itself: lifts the time limit, allows frames of `frame_bytes_max`, and
 * sends further events to `events`. */
void channel_admit(
	struct channel *c, size_t frame_bytes_max, const struct channel_events *events, void *ctx);
/* Both sides have agreed to use lanes.h for all further frames. */
void channel_use_lanes(struct channel *c);
/* Drops what the kernel has not taken yet. No event follows. Accepts NULL. */
void channel_close(struct channel *c);

/* Once it is open. These three copy into a queue without a limit: see channel_queued(). Only the
 * first one uses the lanes: it needs channel_use_lanes(), and takes one whole frame. */
void channel_send(struct channel *c, const void *data, size_t len);
void channel_send_body(struct channel *c, const void *body, size_t len);
void channel_send_message(struct channel *c, const ProtobufCMessage *message);
/* Writes the queue now, and later what the kernel has no room for. Calls no event. */
void channel_flush(struct channel *c);
size_t channel_queued(const struct channel *c);
/* The part of the queue that a frame of the ordered lane would wait behind. */
size_t channel_queued_in_order(const struct channel *c);
/* The queue, and what has arrived of an incomplete frame. */
size_t channel_buffered(const struct channel *c);

/* Has the other side shown a certificate of the authority of `certs`, with which the channel
 * began? */
bool channel_is_certified(const struct channel *c, const struct certs *certs);
/* Gets bytes that only the two ends of this TLS session know (RFC 8446, 7.5). */
void channel_binding(const struct channel *c, uint8_t *ret_bytes, size_t len);
/* What a channel that is not admitted yet has waited for for long; otherwise PEER_WELL. A late
 * connect(2) does not count: it ends the channel with a fault of its own. */
enum peer_fault channel_delay(const struct channel *c);
/* The IP address of the other side. */
const char *channel_addr(const struct channel *c);

#endif
