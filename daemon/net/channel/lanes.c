/*
 * lanes.c - pieces, marks and the window of a connection: see lanes.h.
 */
#include "daemon/net/channel/lanes.h"

#include <endian.h>

#include "core/wire.h"

/* A quarter of a second at 1 Mbit/s, the slowest link that the manual names. */
#define WINDOW_MIN (UINT64_C(32) << 10)
/* The limit is what fills 1 Gbit/s, and a reserve for the turns of both ends. A larger window would
 * only delay urgent frames for longer if the link suddenly slows down. */
#define WINDOW_RESERVE (UINT64_C(512) << 10)
#define WINDOW_PER_MS (UINT64_C(128) << 10)
#define WINDOW_MAX (UINT64_C(8) << 20)
/* Queues may add so much, and half of the shortest round trip, to a round trip. Arbitrary, but
 * above the delays of a busy machine. */
#define QUEUE_MS 50
/* A window that is not used for so long says nothing about the link any more. Arbitrary. */
#define UNUSED_MS 1000

/* The first byte of a body. 0 begins a server's goodbye to a client. */
enum tag {
	TAG_ORDERED = 1, /* the next bytes of the lane's frames follow */
	TAG_BULK,
	TAG_MARK, /* struct mark follows */
	TAG_ECHO, /* likewise */
};

/* Little-endian. */
struct mark {
	uint64_t sent;
	uint64_t in_flight;
	uint64_t at_ms;
	uint64_t arrived_ms; /* in the echo, by the other clock; the rest is unchanged */
};

void lanes_fini(struct lanes *l)
{
	for (size_t i = 0; i < LANES_WAITING; i++) {
		fifo_fini(&l->waiting[i]);
		fifo_fini(&l->arriving[i].partial);
	}
	*l = (struct lanes){0};
}

void lanes_trim(struct lanes *l)
{
	for (size_t i = 0; i < LANES_WAITING; i++) {
		fifo_trim(&l->waiting[i]);
		fifo_trim(&l->arriving[i].partial);
	}
}

size_t lanes_waiting(const struct lanes *l)
{
	return l->waiting[LANE_ORDERED].len + l->waiting[LANE_BULK].len;
}

size_t lanes_incomplete(const struct lanes *l)
{
	return l->arriving[LANE_ORDERED].partial.len + l->arriving[LANE_BULK].partial.len;
}

/* --- sending ----------------------------------------------------------------------------- */

static void put(struct fifo *out, uint8_t tag, const void *data, size_t len)
{
	uint32_t header = htole32((uint32_t)(sizeof tag + len));

	fifo_append(out, &header, sizeof header);
	fifo_append(out, &tag, sizeof tag);
	fifo_append(out, data, len);
}

static bool has_room(const struct lanes *l)
{
	return l->sent - l->echoed < l->window;
}

static void mark_if_due(struct lanes *l, uint64_t now_ms, struct fifo *out)
{
	if (l->sent - l->marked >= l->window / 4) {
		struct mark m = {
			htole64(l->sent), htole64(l->sent - l->echoed), htole64(now_ms), 0};

		l->marked = l->sent;
		put(out, TAG_MARK, &m, sizeof m);
	}
}

static void send_pieces(struct lanes *l, uint64_t now_ms, struct fifo *out)
{
	mark_if_due(l, now_ms, out);
	while (lanes_waiting(l) > 0 && has_room(l)) {
		struct fifo *from = &l->waiting[l->turn];
		size_t len = (size_t)MIN(from->len, l->window / 4);

		if (len > 0) {
			put(out, l->turn == LANE_BULK ? TAG_BULK : TAG_ORDERED,
				from->data + from->head, len);
			fifo_drop(from, len);
			l->sent += len;
			mark_if_due(l, now_ms, out);
		}
		l->turn = l->turn == LANE_BULK ? LANE_ORDERED : LANE_BULK;
	}
}

void lanes_send(struct lanes *l, const void *frame, size_t len, uint64_t now_ms, struct fifo *out)
{
	const uint8_t *body = (const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES;
	enum lane lane = lane_of(body, len - WIRE_FRAME_HEADER_BYTES);
	bool has_tag = len > WIRE_FRAME_HEADER_BYTES && *body <= TAG_ECHO; /* it needs a piece */

	if (lane == LANE_URGENT) {
		fifo_append(out, frame, len);
		return;
	}
	if (now_ms >= l->window_ms && l->echoed == l->marked) {
		l->echoed = l->marked = l->sent;
		l->window = WINDOW_MIN;
		l->window_ms = now_ms + UNUSED_MS;
		l->base_trip_ms = UINT64_MAX;
	}
	if (lanes_waiting(l) == 0 && has_room(l) && len <= l->window / 4 && !has_tag) {
		fifo_append(out, frame, len);
		l->sent += len;
	} else {
		fifo_append(&l->waiting[lane], frame, len);
	}
	send_pieces(l, now_ms, out);
}

/* --- receiving --------------------------------------------------------------------------- */

/* Returns for how long a mark has waited in queues. The round trip also has the queues of the way
 * back, which a smaller window would not shorten. The way there also has the drift of two clocks.
 * So the smaller estimate counts. */
static uint64_t queued_ms(struct lanes *l, uint64_t trip_ms, uint64_t way_ms)
{
	if (l->base_trip_ms == UINT64_MAX || way_ms - l->base_way_ms > INT64_MAX) {
		l->base_way_ms = way_ms;
	}
	l->base_trip_ms = MIN(l->base_trip_ms, trip_ms);
	return MIN(trip_ms - l->base_trip_ms, way_ms - l->base_way_ms);
}

/* Scale the bytes that were in flight to the delay that is aimed at, as FAST TCP does (Wei, Jin,
 * Low and Hegde, 2006). A window grows only as far as it is used. */
static void adjust_window(struct lanes *l, uint64_t in_flight, uint64_t queue_ms, uint64_t now_ms)
{
	uint64_t took_ms = MAX(l->base_trip_ms + queue_ms, 1);
	uint64_t aim_ms = l->base_trip_ms + l->base_trip_ms / 2 + QUEUE_MS;
	uint64_t fitting = MIN(in_flight * aim_ms / took_ms, 2 * in_flight);

	if (in_flight >= l->window / 2) {
		l->window_ms = now_ms + UNUSED_MS;
	}
	l->window = took_ms > aim_ms ? fitting : MAX(l->window, fitting);
	l->window = MIN(l->window, WINDOW_RESERVE + l->base_trip_ms * WINDOW_PER_MS);
	l->window = MAX(MIN(l->window, WINDOW_MAX), WINDOW_MIN);
}

static void echo(const void *data, uint64_t now_ms, struct fifo *out)
{
	struct mark m;

	memcpy(&m, data, sizeof m);
	m.arrived_ms = htole64(now_ms);
	put(out, TAG_ECHO, &m, sizeof m);
}

/* false: this end has sent no such mark. */
static bool take_echo(struct lanes *l, const void *data, uint64_t now_ms)
{
	struct mark m;

	memcpy(&m, data, sizeof m);
	if (le64toh(m.sent) <= l->echoed || le64toh(m.sent) > l->marked ||
		le64toh(m.at_ms) > now_ms) {
		return false;
	}
	l->echoed = le64toh(m.sent);
	adjust_window(l, MIN(le64toh(m.in_flight), l->window),
		queued_ms(l, now_ms - le64toh(m.at_ms), le64toh(m.arrived_ms) - le64toh(m.at_ms)),
		now_ms);
	return true;
}

enum lanes_input lanes_receive(struct lanes *l, const void *body, size_t len, uint64_t now_ms,
	struct fifo *out, bool (*deliver)(void *arg, const void *body, size_t len), void *arg)
{
	const uint8_t *tag = body;
	struct frames *lane = &l->arriving[*tag == TAG_BULK ? LANE_BULK : LANE_ORDERED];

	switch (*tag) {
	case TAG_ORDERED:
	case TAG_BULK:
		lane->bytes_max = WIRE_FRAME_BYTES_MAX;
		if (frames_feed(lane, tag + 1, len - 1, deliver, arg) < 0) {
			return LANES_BROKEN;
		}
		return *tag == TAG_BULK ? LANES_BULK : LANES_ORDERED;
	case TAG_MARK:
		if (len - 1 != sizeof(struct mark)) {
			return LANES_BROKEN;
		}
		echo(tag + 1, now_ms, out);
		return LANES_MARK;
	case TAG_ECHO:
		if (len - 1 != sizeof(struct mark) || !take_echo(l, tag + 1, now_ms)) {
			return LANES_BROKEN;
		}
		send_pieces(l, now_ms, out);
		return LANES_ECHO;
	default:
		(void)deliver(arg, body, len); /* the caller knows whether it has closed */
		return LANES_FRAME;
	}
}
