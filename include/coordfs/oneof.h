/*
 * oneof.h - packs a protobuf message that consists of one large oneof, such as a frame.
 *
 * protobuf-c visits every member of a oneof to find the one that is set, once for the size and once
 * for the bytes. That takes longer than packing the member. These functions write the same bytes.
 */
#ifndef COORDFS_ONEOF_H
#define COORDFS_ONEOF_H

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>
#include <stdint.h>

/* The tag and the length before the member take at most so many bytes. */
#define ONEOF_HEAD_MAX 16u

static inline uint8_t *put_varint(uint8_t *p, uint64_t v)
{
	for (; v >= 0x80; v >>= 7) {
		*p++ = (uint8_t)(v | 0x80);
	}
	*p++ = (uint8_t)v;
	return p;
}

/* Packs `member`, whose packed size is `len`, as field number `field`. Returns the end. */
static inline uint8_t *oneof_pack(
	uint8_t *to, unsigned field, const ProtobufCMessage *member, size_t len)
{
	to = put_varint(to, field << 3 | PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
	to = put_varint(to, len);
	return to + protobuf_c_message_pack(member, to);
}

#endif
