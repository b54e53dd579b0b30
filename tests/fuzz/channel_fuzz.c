/*
 * channel_fuzz.c - fuzzes what a stranger's bytes reach on a channel: the cutting into frames, the
 * Hello with a client's proofs, and the Welcome. Also what an admitted client's reach: the lanes.
 *
 * The first byte of the input is the size of the pieces in which the rest arrives, which must not
 * change the frames. No input proves a token.
 */
#include "tests/fuzz/fuzz.h"

#include <nettle/eddsa.h>

#include "include/coordfs/util.h"
#include "daemon/net/channel/lanes.h"
#include "daemon/net/clients/greeting.h"

#define FRAME_BYTES_MAX 512u

static bool collect(void *all, const void *body, size_t len)
{
	ASSERT(len > 0 && len + 4 <= FRAME_BYTES_MAX);
	fifo_append(all, &len, sizeof len);
	fifo_append(all, body, len);
	return true;
}

static bool decode(void *all, const void *body, size_t len)
{
	static const uint8_t binding[GREETING_BINDING_BYTES];
	static struct token_keys keys;
	Channel__Hello *hello = channel__hello__unpack(NULL, len, body);

	if (keys.own[0] == 0) {
		keys.own[0] = 1;
		ed25519_sha512_public_key(keys.peer, keys.own);
	}
	ASSERT(hello == NULL || greeting_check(hello, &keys, binding) == 0);
	channel__hello__free_unpacked(hello, NULL);
	channel__welcome__free_unpacked(channel__welcome__unpack(NULL, len, body), NULL);
	return collect(all, body, len);
}

static bool classify(void *arg, const void *body, size_t len)
{
	ASSERT(lane_of(body, len) <= LANE_URGENT);
	return true;
}

static bool through_lanes(void *lanes, const void *body, size_t len)
{
	struct fifo out = {0};
	enum lanes_input input = lanes_receive(lanes, body, len, 1000, &out, classify, NULL);

	fifo_fini(&out);
	return input != LANES_BROKEN;
}

/* Marks are on their way, so that the input can echo them. */
static void feed_lanes(const uint8_t *data, size_t size)
{
	static const uint8_t frame[1u << 16];
	struct frames frames = {.bytes_max = FRAME_BYTES_MAX};
	struct lanes lanes = {0};
	struct fifo out = {0};

	lanes_send(&lanes, frame, sizeof frame, 0, &out);
	(void)frames_feed(&frames, data, size, through_lanes, &lanes); /* either result is fine */
	ASSERT(lanes.echoed <= lanes.marked && lanes.marked <= lanes.sent);
	lanes_fini(&lanes);
	fifo_fini(&frames.partial);
	fifo_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct frames whole = {.bytes_max = FRAME_BYTES_MAX}, pieces = whole;
	struct fifo from_whole = {0}, from_pieces = {0};
	int rc = 0;

	if (size == 0) {
		return 0;
	}
	feed_lanes(data + 1, size - 1);
	for (size_t at = 1; at < size && rc == 0; at += data[0] + 1u) {
		rc = frames_feed(
			&pieces, data + at, MIN(size - at, data[0] + 1u), collect, &from_pieces);
		ASSERT(rc < 0 || pieces.partial.len < FRAME_BYTES_MAX);
	}
	ASSERT(frames_feed(&whole, data + 1, size - 1, decode, &from_whole) == rc);
	ASSERT(from_whole.len == from_pieces.len);
	ASSERT(from_whole.len == 0 ||
		memcmp(from_whole.data, from_pieces.data, from_whole.len) == 0);
	fifo_fini(&whole.partial);
	fifo_fini(&pieces.partial);
	fifo_fini(&from_whole);
	fifo_fini(&from_pieces);
	return 0;
}
