/*
 * lane.c - finds the lane of a frame from its first fields, without unpacking or copying it.
 */
#include "core/lane.h"

#include "core/wire.h"

/* Numbers of fields in wire.proto. */
enum {
	RAFT_KIND = 1,
	RAFT_INDEX = 3,
	RAFT_ENTRIES = 9,
	RAFT_ACKED = 14
};
enum {
	ROUTED_FRAME = 6,
	FETCHED_FOUND = 2
};

struct packed {
	const uint8_t *at;
	const uint8_t *end;
};

struct field {
	uint64_t number;     /* 0: the message has ended */
	uint64_t value;      /* of an integer; otherwise the length of `bytes` */
	struct packed bytes; /* of a message or a string */
};

static uint64_t take_varint(struct packed *p)
{
	uint64_t value = 0;

	for (unsigned shift = 0; p->at < p->end && shift < 64; shift += 7) {
		value |= (uint64_t)(*p->at & 0x7f) << shift;
		if ((*p->at++ & 0x80) == 0) {
			break;
		}
	}
	return value;
}

/* The fields that matter here come before any of a fixed size, so such a field ends the message. */
static struct field take_field(struct packed *p)
{
	uint64_t tag = take_varint(p);
	struct field f = {.number = tag >> 3, .value = take_varint(p), .bytes = {p->at, p->at}};

	if ((tag & 7) == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
		p->at += MIN(f.value, (uint64_t)(p->end - p->at));
		f.bytes.end = p->at;
	} else if ((tag & 7) != PROTOBUF_C_WIRE_TYPE_VARINT) {
		f.number = 0;
	}
	return f;
}

/* All zeros: the message has no such field. */
static struct field find(struct packed message, uint64_t number)
{
	struct field f;

	do {
		f = take_field(&message);
	} while (f.number != 0 && f.number != number);
	return f.number != 0 ? f : (struct field){0};
}

/* A request without entries is a heartbeat only if it starts where the logs are known to agree.
 * Otherwise it must not overtake the entries that it asks about. */
static enum lane lane_of_raft(struct packed m)
{
	uint64_t kind = find(m, RAFT_KIND).value;

	if (kind == RAFT_APPEND_REQ &&
		(find(m, RAFT_ENTRIES).number != 0 ||
			find(m, RAFT_INDEX).value > find(m, RAFT_ACKED).value)) {
		return LANE_BULK;
	}
	return kind == RAFT_SNAPSHOT_REQ ? LANE_BULK : LANE_URGENT;
}

enum lane lane_of(const void *body, size_t len)
{
	struct packed frame = {body, (const uint8_t *)body + len};
	struct field f = take_field(&frame);

	if (f.number == WIRE__FRAME__BODY_ROUTED) {
		frame = find(f.bytes, ROUTED_FRAME).bytes;
		f = take_field(&frame);
	}
	switch (f.number) {
	case WIRE__FRAME__BODY_RAFT:
		return lane_of_raft(f.bytes);
	case WIRE__FRAME__BODY_KEEP_ALIVE:
	case WIRE__FRAME__BODY_KEEP_ALIVE_ACK:
	case WIRE__FRAME__BODY_LEASES_RENEW:
	case WIRE__FRAME__BODY_LEASES_RENEWED:
	case WIRE__FRAME__BODY_CLOCK_PROBE: /* a new leader answers keep-alives only after these */
	case WIRE__FRAME__BODY_CLOCK_ANSWER:
		return LANE_URGENT;
	case WIRE__FRAME__BODY_PROPOSE:
	case WIRE__FRAME__BODY_UPLOAD:
	case WIRE__FRAME__BODY_HISTORY_ANSWER:
	case WIRE__FRAME__BODY_CHUNK_OFFER:
	case WIRE__FRAME__BODY_SNAPSHOT_PART:
		return LANE_BULK;
	case WIRE__FRAME__BODY_FETCHED: /* if nothing was found, the feed before it says why */
		return find(f.bytes, FETCHED_FOUND).value != 0 ? LANE_BULK : LANE_ORDERED;
	default:
		return LANE_ORDERED;
	}
}
