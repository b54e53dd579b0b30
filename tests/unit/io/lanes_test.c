/*
 * lanes_test.c - which frames overtake which on a connection, and how much is in flight.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/net/channel/lanes.h"
#include "core/wire.h"

#define MEGABYTE 1000000u

/* A connection from `near` to `far`. The way back takes no time. */
static struct {
	struct lanes near, far;
	struct fifo wire; /* what has left `near`, and has not arrived */
	struct frames arriving;
	uint64_t now_ms;
	int got[64]; /* kinds of the frames that were delivered */
	size_t n_got;
} c;

static uint8_t payload[MEGABYTE];

static int teardown(void **state)
{
	lanes_fini(&c.near);
	lanes_fini(&c.far);
	fifo_fini(&c.wire);
	fifo_fini(&c.arriving.partial);
	memset(&c, 0, sizeof c);
	return 0;
}

static void send_frame(const Wire__Frame *f)
{
	struct wire_buf out = {0};

	wire_encode_frame(f, &out);
	lanes_send(&c.near, out.data, out.len, c.now_ms, &c.wire);
	wire_buf_fini(&out);
}

static void send_fetched(size_t len)
{
	Wire__Fetched w = WIRE__FETCHED__INIT;

	w.found = true;
	w.data = wire_name(payload, len);
	send_frame(WIRE_FRAME(FETCHED, fetched, &w));
}

static void send_feed(size_t len)
{
	Wire__Feed w = WIRE__FEED__INIT;

	w.data = wire_name(payload, len);
	send_frame(WIRE_FRAME(FEED, feed, &w));
}

static bool deliver(void *arg, const void *body, size_t len)
{
	Wire__Frame *f = wire__frame__unpack(NULL, len, body);

	assert_non_null(f);
	assert_true(c.n_got < ARRAY_SIZE(c.got));
	c.got[c.n_got++] = (int)f->body_case;
	wire__frame__free_unpacked(f, NULL);
	return true;
}

static enum lanes_input near_gets(const void *body, size_t len)
{
	return lanes_receive(&c.near, body, len, c.now_ms, &c.wire, deliver, NULL);
}

static bool far_gets(void *arg, const void *body, size_t len)
{
	struct fifo echo = {0};

	assert_int_not_equal(
		lanes_receive(&c.far, body, len, c.now_ms, &echo, deliver, NULL), LANES_BROKEN);
	if (echo.len > 0) {
		assert_int_equal(near_gets(echo.data + WIRE_FRAME_HEADER_BYTES,
					 echo.len - WIRE_FRAME_HEADER_BYTES),
			LANES_ECHO);
	}
	fifo_fini(&echo);
	return true;
}

/* Run the link until it is idle, or for `ms`. Returns the most bytes that were in flight. */
static size_t run(size_t bytes_per_ms, uint64_t ms)
{
	size_t most = 0;

	c.arriving.bytes_max = WIRE_FRAME_BYTES_MAX;
	for (; ms > 0 && c.wire.len > 0; ms--) {
		size_t len = MIN(c.wire.len, bytes_per_ms);
		CLEANUP(freep) void *bytes = xmemdup(c.wire.data + c.wire.head, len);

		most = MAX(most, c.wire.len);
		fifo_drop(&c.wire, len);
		c.now_ms++;
		assert_int_equal(frames_feed(&c.arriving, bytes, len, far_gets, NULL), 0);
	}
	return most;
}

static void a_keep_alive_and_the_feed_overtake_bulk_data(void **state)
{
	Wire__KeepAlive keep_alive = WIRE__KEEP_ALIVE__INIT;

	send_fetched(MEGABYTE);
	(void)run(125, 2000);
	send_feed(100);
	send_frame(WIRE_FRAME(KEEP_ALIVE, keep_alive, &keep_alive));
	(void)run(125, 600);
	assert_int_equal(c.n_got, 2);
	assert_int_equal(c.got[0], WIRE__FRAME__BODY_KEEP_ALIVE);
	assert_int_equal(c.got[1], WIRE__FRAME__BODY_FEED);
	(void)run(125, 5500); /* so the link was never idle, and carried little else */
	assert_int_equal(c.n_got, 3);
}

static void frames_of_one_lane_keep_their_order(void **state)
{
	Wire__ServerView view = WIRE__SERVER_VIEW__INIT;

	send_feed(MEGABYTE);
	send_frame(WIRE_FRAME(SERVER_VIEW, server_view, &view));
	(void)run(10000, UINT64_MAX);
	assert_int_equal(c.n_got, 2);
	assert_int_equal(c.got[0], WIRE__FRAME__BODY_FEED);
}

static void a_long_feed_does_not_starve_bulk_data(void **state)
{
	send_feed(MEGABYTE);
	send_fetched(MEGABYTE / 10);
	(void)run(10000, UINT64_MAX);
	assert_int_equal(c.got[0], WIRE__FRAME__BODY_FETCHED);
}

static void the_window_follows_the_link(void **state)
{
	for (int i = 0; i < 8; i++) {
		send_fetched(MEGABYTE);
	}
	assert_in_range(run(100000, 50), 500000, MEGABYTE);
	(void)run(125, 12000);
	assert_in_range(run(125, 2000), 20000, 50000);
}

static void an_unused_window_is_forgotten(void **state)
{
	send_fetched(MEGABYTE);
	send_fetched(MEGABYTE);
	assert_in_range(run(100000, UINT64_MAX), 500000, MEGABYTE);
	c.now_ms += 2000;
	send_fetched(MEGABYTE);
	assert_in_range(c.wire.len, 20000, 50000);
}

static void false_echoes_and_pieces_break_the_connection(void **state)
{
	static const uint8_t unsent[33] = {4, 1}, short_mark[] = {3, 0}, empty[] = {1, 0, 0, 0, 0};

	assert_int_equal(near_gets(unsent, sizeof unsent), LANES_BROKEN);
	assert_int_equal(near_gets(unsent, 2), LANES_BROKEN);
	assert_int_equal(near_gets(short_mark, sizeof short_mark), LANES_BROKEN);
	assert_int_equal(near_gets(empty, sizeof empty), LANES_BROKEN);
}

static enum lane lane_of_message(const struct raft_msg *m)
{
	struct wire_buf out = {0};
	enum lane lane;

	wire_encode_raft(m, &out);
	lane = lane_of(out.data + WIRE_FRAME_HEADER_BYTES, out.len - WIRE_FRAME_HEADER_BYTES);
	wire_buf_fini(&out);
	return lane;
}

/* Otherwise the follower would refuse the check for a loss, and get all entries twice. */
static void only_a_heartbeat_overtakes_entries(void **state)
{
	struct raft_entry *e = raft_entry_new(8, 1, RAFT_COMMAND, "x", 1);
	struct raft_msg m = {.kind = RAFT_APPEND_REQ, .term = 1, .index = 7, .acked = 7};

	assert_int_equal(lane_of_message(&m), LANE_URGENT);
	m.entries = &e;
	m.n_entries = 1;
	assert_int_equal(lane_of_message(&m), LANE_BULK);
	m.n_entries = 0;
	m.index = 8;
	assert_int_equal(lane_of_message(&m), LANE_BULK);
	m.kind = RAFT_APPEND_RESP;
	assert_int_equal(lane_of_message(&m), LANE_URGENT);
	raft_entry_unref(e);
}

static void a_routed_frame_has_the_lane_of_its_content(void **state)
{
	Wire__KeepAliveAck ack = WIRE__KEEP_ALIVE_ACK__INIT;
	Wire__Routed w = WIRE__ROUTED__INIT;

	w.to = UINT64_MAX;
	wire_wrap(WIRE_FRAME(KEEP_ALIVE_ACK, keep_alive_ack, &ack), 9, &w);
	send_feed(MEGABYTE);
	send_frame(WIRE_FRAME(ROUTED, routed, &w));
	free(w.frame.data);
	(void)run(10000, UINT64_MAX);
	assert_int_equal(c.got[0], WIRE__FRAME__BODY_ROUTED);
}

/* Otherwise leases would wait behind the data after an election. */
static void clock_probes_overtake_other_frames(void **state)
{
	Wire__ClockProbe probe = WIRE__CLOCK_PROBE__INIT;
	Wire__ClockAnswer answer = WIRE__CLOCK_ANSWER__INIT;

	probe.term = answer.term = 1;
	send_feed(MEGABYTE);
	send_frame(WIRE_FRAME(CLOCK_PROBE, clock_probe, &probe));
	send_frame(WIRE_FRAME(CLOCK_ANSWER, clock_answer, &answer));
	(void)run(10000, UINT64_MAX);
	assert_int_equal(c.got[0], WIRE__FRAME__BODY_CLOCK_PROBE);
	assert_int_equal(c.got[1], WIRE__FRAME__BODY_CLOCK_ANSWER);
}

#define TEST(name) cmocka_unit_test_teardown(name, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_keep_alive_and_the_feed_overtake_bulk_data),
		TEST(frames_of_one_lane_keep_their_order),
		TEST(a_long_feed_does_not_starve_bulk_data),
		TEST(the_window_follows_the_link),
		TEST(an_unused_window_is_forgotten),
		TEST(false_echoes_and_pieces_break_the_connection),
		TEST(only_a_heartbeat_overtakes_entries),
		TEST(a_routed_frame_has_the_lane_of_its_content),
		TEST(clock_probes_overtake_other_frames),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
