/*
 * lanes.h - lets urgent frames overtake bulk data on one connection.
 *
 * Bytes that have left this process cannot be overtaken, whether they wait in a socket, a proxy or
 * a router. So only a window of bytes is in flight at a time, except for urgent frames, which leave
 * at once. Other frames wait here in their lane (core/lane.h). They leave in pieces, and the lanes
 * take turns. The sender puts a mark behind each quarter of the window, and the receiver echoes it.
 * The window follows the delays of the marks: it keeps the link busy, and its queue short.
 *
 * Pieces, marks and echoes are frames whose first byte is one that no protobuf message begins with.
 * Pure: the simulator runs this code, too.
 */
#ifndef COORDFS_DAEMON_NET_CHANNEL_LANES_H
#define COORDFS_DAEMON_NET_CHANNEL_LANES_H

#include "daemon/net/channel/frames.h"
#include "core/lane.h"

#define LANES_WAITING LANE_URGENT /* the number of lanes in which frames may wait */

/* One end of a connection. Zeros: a new one. */
struct lanes {
	struct fifo waiting[LANES_WAITING];
	struct frames arriving[LANES_WAITING];
	enum lane turn; /* sends the next piece if both lanes have one */

	/* Bytes since the beginning, without urgent frames. */
	uint64_t sent;
	uint64_t marked;
	uint64_t echoed;

	uint64_t window;
	uint64_t window_ms; /* until when it holds, unless it is used */
	/* The shortest ones since the window was reset. */
	uint64_t base_trip_ms;
	uint64_t base_way_ms; /* to the other end, plus the offset of its clock; modulo 2^64 */
};

enum lanes_input {
	LANES_FRAME,   /* a frame for the owner, which was delivered */
	LANES_ORDERED, /* a piece of that lane */
	LANES_BULK,
	LANES_MARK,
	LANES_ECHO,
	LANES_BROKEN, /* the connection must end */
};

void lanes_fini(struct lanes *l);
/* Frees the buffers that are empty. */
void lanes_trim(struct lanes *l);
/* Takes one whole frame, with its header. Appends to `out` what may leave now. */
void lanes_send(struct lanes *l, const void *frame, size_t len, uint64_t now_ms, struct fifo *out);
/* Takes the body of a frame from the other end, and appends to `out` what may leave because of it.
 * `deliver` is as for frames_feed(), and may call lanes_send(). */
enum lanes_input lanes_receive(struct lanes *l, const void *body, size_t len, uint64_t now_ms,
	struct fifo *out, bool (*deliver)(void *arg, const void *body, size_t len), void *arg);
/* Bytes that wait for room in the window. */
size_t lanes_waiting(const struct lanes *l);
/* What has arrived of incomplete frames. */
size_t lanes_incomplete(const struct lanes *l);

#endif
