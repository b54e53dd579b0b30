/*
 * peers_test.c - channels between nodes: frames, failures, limits.
 */
#include "tests/unit/io/peers_fixture.h"

#include <signal.h>

#include "daemon/net/listen.h"
#include "daemon/net/secret.h"
#include "tests/unit/io/tcp_features.h"

/* --- frames ------------------------------------------------------------------------------ */

static void frames_arrive_whole_and_in_order(void **state)
{
	static const size_t lens[] = {1, 2, 60, 65535, 300000, WIRE_FRAME_BYTES_MAX - 4, 7};
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];
	uint64_t sum = 0;

	start(a);
	start(b);
	CONNECT_TO(a, 1, 2);
	AWAIT(f, a->ups == 1);
	for (size_t i = 0; i < ARRAY_SIZE(lens); i++) {
		send_frame(a, 2, (uint8_t)(i + 1), lens[i]);
		sum += (i + 1) * lens[i];
	}
	peers_flush(a->peers);
	AWAIT(f, b->frames[1] == ARRAY_SIZE(lens));
	assert_int_equal(b->sum, sum);
	assert_int_equal(b->last_len, 7);
	assert_int_equal(b->last[0], ARRAY_SIZE(lens));
	assert_int_equal(b->ups, 0); /* it was not told of node 1 */
}

static void three_nodes_talk_to_each_other(void **state)
{
	struct fixture *f = *state;

	for (uint64_t id = 1; id <= NODES; id++) {
		start(&f->nodes[id]);
		CONNECT_TO(&f->nodes[id], 1, 2, 3);
	}
	for (uint64_t id = 1; id <= NODES; id++) {
		AWAIT(f, f->nodes[id].ups == 2);
	}
	for (uint64_t id = 1; id <= NODES; id++) {
		for (uint64_t to = 1; to <= NODES; to++) {
			send_frame(&f->nodes[id], to, 1, 10 * id);
		}
		peers_flush(f->nodes[id].peers);
	}
	for (uint64_t id = 1; id <= NODES; id++) {
		uint64_t others = 1 + 2 + 3 - id;

		AWAIT(f, f->nodes[id].sum == 10 * others);
		assert_int_equal(f->nodes[id].frames[id], 0);
	}
}

/* So the receiver can answer a batch of messages with one batch. */
static void frames_of_one_flush_arrive_together(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, a->ups == 1);
	for (int i = 0; i < 100; i++) {
		send_frame(a, 2, 1, 60);
	}
	peers_flush(a->peers);
	AWAIT(f, b->frames[1] > 0);
	assert_int_equal(b->frames[1], 100);
}

/* The receiver reads only when the loop runs: meanwhile the kernel takes some of the frames, and
 * half of one. */
static void frames_that_the_socket_has_no_room_for_follow(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct node *b = &f->nodes[2];
	uint64_t sum = 0;

	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, a->ups == 1);
	for (size_t i = 0; i < 32000; i++) {
		send_frame(a, 2, (uint8_t)i, 1 + i % 2000);
		sum += (uint8_t)i * (1 + i % 2000);
		peers_flush(a->peers);
		if (i % 8000 == 7999) { /* a peer that reads nothing for seconds is given up */
			AWAIT(f, b->frames[1] + 1000 > i);
		}
	}
	AWAIT(f, b->frames[1] == 32000);
	assert_int_equal(b->sum, sum);
	assert_int_equal(a->ups, 1);
}

static void frames_wait_for_the_flush(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start(a);
	start(b);
	CONNECT_TO(a, 2, 3);
	CONNECT_TO(b, 1);
	AWAIT(f, a->ups == 1 && b->ups == 1);
	send_frame(a, 2, 1, 60);
	send_frame(b, 1, 1, 60);
	peers_flush(b->peers);
	AWAIT(f, a->frames[2] == 1);
	assert_int_equal(b->frames[1], 0);
	peers_flush(a->peers);
	AWAIT(f, b->frames[1] == 1);
}

static void a_frame_may_come_byte_by_byte(void **state)
{
	static const uint8_t frames[] = {3, 0, 0, 0, 10, 20, 30, 1, 0, 0, 0, 40, 2, 0, 0, 0, 5, 5};
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct raw r;

	start(a);
	raw_channel(&r, a, 2);
	for (size_t i = 0; i < sizeof frames; i++) {
		raw_send(&r, frames + i, 1);
		if (i == 7) {
			AWAIT(f, a->frames[2] == 1);
		}
	}
	AWAIT(f, a->frames[2] == 3);
	assert_int_equal(a->sum, 10 + 20 + 30 + 40 + 5 + 5);
	raw_close(&r);
}

/* The stream is cut at each place in turn: in the header, at the border, in the body. */
static void a_frame_may_be_cut_anywhere(void **state)
{
	static const uint8_t frames[] = {3, 0, 0, 0, 10, 20, 30, 2, 0, 0, 0, 40, 5};
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct raw r;

	start(a);
	raw_channel(&r, a, 2);
	for (size_t cut = 1; cut < sizeof frames; cut++) {
		raw_send(&r, frames, cut);
		raw_send(&r, frames + cut, sizeof frames - cut);
		AWAIT(f, a->frames[2] == 2 * cut);
		assert_int_equal(a->sum, cut * (10 + 20 + 30 + 40 + 5));
	}
	raw_close(&r);
}

/* The frame comes in the same read as the KeyUpdate, and nothing follows it. */
static void frames_go_on_after_a_key_update(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct raw r;

	start(a);
	CONNECT_TO(a, 2);
	raw_channel(&r, a, 2);
	for (size_t i = 1; i <= 4; i++) {
		assert_int_equal(gnutls_session_key_update(r.tls, i % 2 ? GNUTLS_KU_PEER : 0), 0);
		raw_send(&r, "\1\0\0\0x", 5);
		AWAIT(f, a->frames[2] == i);
		send_frame(a, 2, 'y', 1);
		peers_flush(a->peers);
		AWAIT_POLLING(f, raw_hung_up(&r) || r.len == 5 * i);
		assert_int_equal(r.got[5 * i - 1], 'y');
	}
	assert_int_equal(a->ups, 1);
	raw_close(&r);
}

/* Node 2 has an address of node 1 at which nothing listens. */
static void a_channel_carries_frames_both_ways(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start(a);
	start(b);
	memcpy(a->addr, f->nodes[3].addr, sizeof a->addr);
	CONNECT_TO(b, 1);
	CONNECT_TO(a, 2);
	AWAIT(f, a->ups == 1 && b->ups == 1);
	send_frame(a, 2, 1, 1);
	send_frame(b, 1, 1, 1);
	peers_flush(a->peers);
	peers_flush(b->peers);
	AWAIT(f, a->frames[2] == 1 && b->frames[1] == 1);
	AWAIT(f, peers_fault(b->peers, 1) == PEER_UNDIALABLE);
	assert_int_equal(peers_fault(a->peers, 2), PEER_WELL);
	assert_int_equal(a->ups + b->ups, 2); /* the probes have left the channel alone */
}

static void channel_ends_at(void **state, const uint8_t header[4])
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct raw r;

	start(a);
	raw_channel(&r, a, 2);
	raw_send(&r, "\1\0\0\0x", 5);
	raw_send(&r, header, 4);
	raw_send(&r, "\1\0\0\0x", 5);
	AWAIT_POLLING(f, raw_hung_up(&r));
	assert_int_equal(a->frames[2], 1);
	assert_int_equal(traced(a, "the length of a frame is out of range"), 1);
	raw_close(&r);
}

static void an_oversized_frame_ends_the_channel(void **state)
{
	channel_ends_at(state, (const uint8_t[]){0xfd, 0xff, 0x3f, 0}); /* 4 MiB - 3 */
}

static void a_frame_of_no_bytes_ends_the_channel(void **state)
{
	channel_ends_at(state, (const uint8_t[]){0, 0, 0, 0});
}

static void a_newer_channel_replaces_the_older(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct raw older, newer;

	start(a);
	raw_channel(&older, a, 2);
	raw_send(&older, "\1\0\0\0x", 5);
	AWAIT(f, a->frames[2] == 1);
	raw_channel(&newer, a, 2);
	raw_send(&older, "\1\0\0\0x", 5);
	AWAIT_POLLING(f, raw_hung_up(&older));
	assert_int_equal(a->frames[2], 1);
	raw_send(&newer, "\1\0\0\0x", 5);
	AWAIT(f, a->frames[2] == 2);
	raw_close(&older);
	raw_close(&newer);
}

/* --- failures ---------------------------------------------------------------------------- */

static void a_restarted_peer_is_found_again(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, a->ups == 1);
	stop(b);
	AWAIT(f, traced(a, "peer.down id=2") >= 1);
	send_frame(a, 2, 99, 1); /* lost: there is no stream */
	peers_flush(a->peers);
	start(b);
	AWAIT(f, a->ups == 2);
	send_frame(a, 2, 1, 1);
	peers_flush(a->peers);
	AWAIT(f, b->frames[1] == 1);
	assert_int_equal(b->sum, 1);
}

static void a_peer_may_start_later(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start(a);
	CONNECT_TO(a, 2);
	AWAIT(f, traced(a, "peer.down id=2") >= 3);
	assert_int_equal(peers_fault(a->peers, 2), PEER_NOT_LISTENING);
	start(b);
	AWAIT(f, a->ups == 1);
	assert_int_equal(peers_fault(a->peers, 2), PEER_WELL);
}

/* The other node is told a name, under which it cannot find this one. */
static void a_node_that_listens_where_others_cannot_reach_it_is_told(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct raw tunnel;

	start_as(a, "n1.example:7101", SECRET, 0);
	assert_int_equal(peers_fault(a->peers, 1), PEER_LOCAL);
	raw_channel(&tunnel, a, 2);
	assert_int_equal(peers_fault(a->peers, 1), PEER_WELL);
	raw_close(&tunnel);
}

/* No name server is asked for this name: a part of it is empty. */
static void a_name_that_does_not_exist_is_told(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];

	start(a);
	(void)snprintf(f->nodes[2].addr, sizeof f->nodes[2].addr, "%s", "a..b:7100");
	CONNECT_TO(a, 2);
	AWAIT(f, peers_fault(a->peers, 2) == PEER_UNKNOWN_NAME);
}

/* The pause between attempts grows to half a second; a channel from the peer ends it at once. */
static void a_peer_that_dials_ends_the_pause(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];
	uint64_t took_ms = UINT64_MAX;

	start(a);
	CONNECT_TO(a, 2);
	for (unsigned i = 1; i <= 5 && took_ms > 200; i++) { /* in case this process stood still */
		AWAIT(f, traced(a, "peer.down id=2") >= 6 * i);
		start(b);
		CONNECT_TO(b, 1);
		AWAIT(f, b->ups == i);
		took_ms = uv_now(&f->loop);
		AWAIT(f, a->ups == i);
		took_ms = uv_now(&f->loop) - took_ms;
		stop(b);
	}
	assert_in_range(took_ms, 0, 200);
}

static void a_wrong_secret_is_refused_and_seen(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start_with(a, "another-secret-altogether", 0);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, traced(a, "peer.refused id=2") == 1);
	assert_int_equal(traced(a, "status=401"), 1);
	assert_int_equal(peers_fault(a->peers, 2), PEER_OTHER_SECRET);
	AWAIT(f, traced(b, "http.denied addr=127.0.0.1") == 1);
	assert_int_equal(traced(b, "its secret may be another one"), 1);
	send_frame(a, 2, 1, 1);
	peers_flush(a->peers);
	assert_int_equal(a->ups, 0);
	assert_int_equal(b->frames[1], 0);
}

static void a_new_secret_is_tried_beside_the_channel(void **state)
{
	static const struct {
		const char *secret;
		bool differs;
	} rows[] = {
		{SECRET "\nanother-secret", false},
		{"another-secret\n" SECRET, true},
		{SECRET, false},
		{"another-secret", true},
	};
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, a->ups == 1);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		peers_set_secret(a->peers, rows[i].secret);
		AWAIT(f, !peers_are_renewing(a->peers));
		AWAIT(f, peers_find_trial(a->peers, SECRET_UNTRIED) == 0);
		assert_int_equal(
			peers_find_trial(a->peers, SECRET_DIFFERS), rows[i].differs ? 2 : 0);
	}
	peers_set_secret(b->peers, "another-secret");
	AWAIT(f, peers_find_trial(a->peers, SECRET_SETTLED) == 2);
	assert_int_equal(a->ups, 1);
}

static unsigned status_for(struct node *n, bool certified, const Channel__Hello *hello)
{
	const struct httpd_tls shown = peers_tls(n->peers);
	struct raw r;
	unsigned status;

	raw_tls(&r, n, certified ? &shown : NULL, "coordfs/1");
	status = raw_greet(&r, hello);
	AWAIT_POLLING(n->fixture, raw_hung_up(&r));
	raw_close(&r);
	return status;
}

static void a_wrong_hello_is_refused(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	Channel__Hello hello = hello_of(2, 1);

	start(a);
	assert_int_equal(status_for(a, false, &hello), 401);
	hello.format = 9;
	assert_int_equal(status_for(a, true, &hello), 426);
	hello = hello_of(2, 1);
	hello.lanes = false; /* as 0.2.0 */
	assert_int_equal(status_for(a, true, &hello), 426);
	hello = hello_of(2, 1);
	hello.uuid.len = 2;
	assert_int_equal(status_for(a, true, &hello), 400);
	hello = hello_of(0, 1);
	assert_int_equal(status_for(a, true, &hello), 400);
	hello = hello_of(1, 1);
	assert_int_equal(status_for(a, true, &hello), 409);
	hello = hello_of(2, 3);
	hello.via = 1; /* which has no channel to node 3 */
	assert_int_equal(status_for(a, true, &hello), 502);
}

/* Frames would come from the node that was dialled, too. */
static void a_node_that_is_dialled_must_be_admitted_too(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	a->admits = false;
	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, traced(b, "peer.down id=1") == 1);
	assert_int_equal(a->ups, 0);
	assert_int_equal(peers_fault(a->peers, 2), PEER_BREAKS_OFF);
}

static void many_wrong_secrets_make_one_line_a_second(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	uint64_t since;

	start(a);
	since = uv_now(&f->loop);
	for (int i = 0; i < 20; i++) {
		struct raw r;

		raw_connect(&r, a);
		raw_say(&r, "POST /peer HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer nonsense\r\n"
			    "Transfer-Encoding: chunked\r\n\r\n");
		AWAIT_POLLING(f, raw_heard(&r, "HTTP/1.1 401 "));
		raw_close(&r);
	}
	assert_in_range(traced(a, "http.denied"), 1, 1 + (uv_now(&f->loop) - since) / 1000);
}

static void a_node_that_is_not_admitted_gets_in_when_it_is(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	b->admits = false;
	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, traced(a, "peer.refused id=2") == 1);
	assert_int_equal(traced(a, "status=409"), 1);
	assert_int_equal(peers_fault(a->peers, 2), PEER_NOT_ADMITTED);
	assert_int_equal(a->ups, 0);
	b->admits = true;
	AWAIT(f, a->ups == 1);
}

/* Containers swap their addresses. Node 3 would take a vote that is meant for node 2. */
static void a_channel_that_reaches_another_node_is_refused(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];

	start(a);
	start(&f->nodes[3]);
	memcpy(f->nodes[2].addr, f->nodes[3].addr, sizeof f->nodes[2].addr);
	CONNECT_TO(a, 2);
	AWAIT(f, traced(a, "status=421") == 1);
	assert_int_equal(peers_fault(a->peers, 2), PEER_NO_NODE);
	assert_int_equal(a->ups, 0);
}

/* Node 1 hears that node 2 has moved to the address of node 3, at which nothing listens. */
static void hear_of_move(struct fixture *f, uint64_t move, uint64_t arrived)
{
	struct raft_server moved = {.id = 2, .voter = true, .move = move, .arrived = arrived};

	memcpy(moved.addr, f->nodes[3].addr, sizeof f->nodes[3].addr);
	peers_set(f->nodes[1].peers, &(struct raft_config){1, &moved});
}

static void connect_before_move(struct fixture *f)
{
	start(&f->nodes[1]);
	start(&f->nodes[2]);
	CONNECT_TO(&f->nodes[1], 2);
	CONNECT_TO(&f->nodes[2], 1);
	AWAIT(f, f->nodes[1].ups == 1 && f->nodes[2].ups == 1);
}

static void a_process_that_ran_at_its_move_goes_on_until_another_one_arrives(void **state)
{
	struct fixture *f = *state;

	connect_before_move(f);
	hear_of_move(f, 2, 0);
	send_frame(&f->nodes[2], 1, 1, 1);
	peers_flush(f->nodes[2].peers);
	AWAIT(f, f->nodes[1].frames[2] == 1);
	hear_of_move(f, 2, 2);
	AWAIT(f, traced(&f->nodes[2], "status=410") == 1);
	assert_int_equal(f->nodes[1].ups, 1);
}

/* Node 1 was away during the move, and has met the copy that was left behind first. */
static void a_process_at_the_old_address_of_a_stopped_server_loses_its_channel(void **state)
{
	struct fixture *f = *state;

	connect_before_move(f);
	hear_of_move(f, 2 | RAFT_MOVE_WHILE_AWAY, 0);
	AWAIT(f, traced(&f->nodes[2], "status=410") == 1);
	assert_int_equal(peers_fault(f->nodes[2].peers, 1), PEER_EXPECTS_MOVE);
	assert_int_equal(f->nodes[1].ups, 1);
}

static void a_channel_to_a_removed_peer_ends(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	start(a);
	start(b);
	start(&f->nodes[3]);
	CONNECT_TO(a, 2, 3);
	AWAIT(f, a->ups == 2);
	CONNECT_TO(a, 3);
	AWAIT(f, traced(b, "peer.down id=1") == 1);
	send_frame(a, 2, 1, 1);
	send_frame(a, 3, 1, 1);
	peers_flush(a->peers);
	AWAIT(f, f->nodes[3].frames[1] == 1);
	assert_int_equal(b->frames[1], 0);
}

/* Resets each connection of this process to the address. */
static void reset_connections(const char *addr)
{
	const struct sockaddr none = {.sa_family = AF_UNSPEC};
	int port = atoi(strrchr(addr, ':') + 1);

	for (int fd = 3; fd < 256; fd++) {
		struct sockaddr_in to;
		socklen_t len = sizeof to;

		if (getpeername(fd, (struct sockaddr *)&to, &len) == 0 &&
			ntohs(to.sin_port) == port) {
			assert_int_equal(connect(fd, &none, sizeof none), 0);
		}
	}
}

static void a_channel_ends_that_is_reset_before_all_is_read(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];

	need(tcp_can_disconnect(), "connect(2) with AF_UNSPEC");
	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, a->ups == 1);
	send_frame(a, 2, 1, WIRE_FRAME_BYTES_MAX - 4);
	peers_flush(a->peers);
	(void)uv_run(&f->loop, UV_RUN_NOWAIT);
	assert_int_equal(b->frames[1], 0);
	reset_connections(b->addr);
	AWAIT(f, traced(b, "peer.down id=1") == 1);
}

/* A write finds that before a read does. */
static void a_channel_that_breaks_during_a_turn_is_renewed(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct node *b = &f->nodes[2];

	need(tcp_can_disconnect(), "connect(2) with AF_UNSPEC");
	start(a);
	start(b);
	CONNECT_TO(a, 2);
	AWAIT(f, a->ups == 1);
	reset_connections(b->addr);
	send_frame(a, 2, 1, 10);
	peers_flush(a->peers);
	AWAIT(f, a->ups == 2);
	send_frame(a, 2, 1, 10);
	peers_flush(a->peers);
	AWAIT(f, b->frames[1] == 1);
}

/* --- peers that do not answer ------------------------------------------------------------ */

static void a_peer_that_does_not_read_disturbs_nobody(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];
	struct raw mute;
	uint64_t since;

	start_with(a, SECRET, 4 << 20); /* a channel lets 2 MiB wait for any time */
	start(b);
	CONNECT_TO(a, 2, 3);
	raw_channel(&mute, a, 3);
	AWAIT(f, a->ups == 2);
	since = uv_now(&f->loop);
	for (size_t i = 1; i <= 200; i++) { /* 20 MB: more than the kernel takes */
		send_frame(a, 2, 1, 100);
		send_frame(a, 3, 1, 100000);
		peers_flush(a->peers);
		AWAIT(f, b->frames[1] == i);
	}
	assert_in_range(traced(a, "peer.overflow id=3"), 1, 1 + (uv_now(&f->loop) - since) / 1000);
	/* If this process stands still, the kernel gives the connection up first. */
	AWAIT(f, traced(a, "reason=\"it does not read\"") + traced(a, strerror(ETIMEDOUT)) == 1);
	assert_int_equal(traced(a, "peer.down id=2"), 0);
	raw_close(&mute);
}

static void frames_for_a_dead_channel_do_not_reach_the_next(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1];
	struct raw mute, next;

	start(a);
	CONNECT_TO(a, 3);
	raw_channel(&mute, a, 3);
	for (int i = 0; i < 200; i++) {
		send_frame(a, 3, 'o', 100000);
	}
	peers_flush(a->peers);
	raw_channel(&next, a, 3);
	assert_int_equal(a->ups, 2);
	send_frame(a, 3, 'n', 5);
	peers_flush(a->peers);
	AWAIT_POLLING(f, raw_hung_up(&next) || next.len > 0);
	assert_int_equal(next.len, 9);
	assert_memory_equal(next.got, "\5\0\0\0nnnnn", 9);
	raw_close(&mute);
	raw_close(&next);
}

static int listen_for(const struct node *n)
{
	char err[256];
	int fd = listen_open(n->addr, err, sizeof err);

	assert_true(fd >= 0);
	return fd;
}

/* As in a partition, SYNs get no answer at first, because the backlog is full. */
static void an_address_that_was_silent_is_found_soon(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *c = &f->nodes[3];
	uint64_t took_ms = UINT64_MAX;
	struct raw full;
	int listener = listen_for(c);
	uint64_t began_ms;
	size_t downs;

	start(a);
	assert_int_equal(listen(listener, 0), 0);
	raw_connect(&full, c);
	CONNECT_TO(a, 3);
	for (unsigned i = 1; i <= 5 && took_ms > 1000; i++) { /* in case this process stood still */
		uint64_t since = uv_now(&f->loop);

		AWAIT(f, traced(a, "peer.down id=3") >= i);
		took_ms = uv_now(&f->loop) - since;
	}
	assert_in_range(took_ms, 400, 1000); /* the attempt timed out */
	assert_int_equal(peers_fault(a->peers, 3), PEER_TIMED_OUT);
	downs = traced(a, "peer.down id=3");
	while (traced(a, "peer.down id=3") == downs) { /* the reason stays while the loop is late */
		uv_sleep(250);
		uv_update_time(&f->loop);
		assert_int_equal(peers_fault(a->peers, 3), PEER_TIMED_OUT);
		(void)uv_run(&f->loop, UV_RUN_NOWAIT);
	}
	raw_close(&full);
	assert_int_equal(close(accept(listener, NULL, NULL)), 0);
	assert_int_equal(close(listener), 0);
	downs = traced(a, "peer.down id=3");
	began_ms = uv_now(&f->loop);
	start(c);
	AWAIT(f, a->ups == 1);
	assert_in_range(uv_now(&f->loop) - began_ms, 0, 5000);
	assert_in_range(traced(a, "peer.down id=3") - downs, 0, 1); /* the attempt under way */
	for (size_t i = 1; i <= 10; i++) {
		send_frame(a, 3, 1, 60);
		peers_flush(a->peers);
		AWAIT(f, c->frames[1] == i);
	}
}

/* --- forwarding -------------------------------------------------------------------------- */

/* Nodes 1 and 2 have addresses of each other at which nothing listens; node 3 reaches both. */
static void start_apart(struct fixture *f)
{
	struct node *a = &f->nodes[1], *b = &f->nodes[2], *c = &f->nodes[3];

	start(a);
	start(b);
	start(c);
	CONNECT_TO(c, 1, 2);
	(void)snprintf(a->addr, sizeof a->addr, "127.0.0.1:%d", free_port());
	(void)snprintf(b->addr, sizeof b->addr, "127.0.0.1:%d", free_port());
	CONNECT_TO(a, 2, 3);
	CONNECT_TO(b, 1, 3);
	AWAIT(f, traced(a, " via=3") >= 1 && traced(b, " via=3") >= 1);
}

static void a_third_node_forwards_frames_in_order(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];
	uint64_t sum = 0;

	start_apart(f);
	for (size_t i = 1; i <= 200; i++) {
		send_frame(a, 2, (uint8_t)i, i * i);
		sum += i * i * i;
	}
	send_frame(b, 1, 1, WIRE_FRAME_BYTES_MAX - 4);
	peers_flush(a->peers);
	peers_flush(b->peers);
	while (b->frames[1] < 200) {
		size_t before = b->frames[1];

		AWAIT(f, b->frames[1] > before);
		assert_int_equal(b->last[0], b->frames[1]);
	}
	assert_int_equal(b->sum, sum);
	AWAIT(f, a->frames[2] == 1);
	assert_int_equal(f->nodes[3].sum, 0);
	assert_int_equal(peers_fault(a->peers, 2), PEER_FORWARDED);
}

/* Nothing listens at the addresses that any node has of nodes 1 and 2. */
static void a_third_node_joins_two_nodes_whose_ports_are_closed(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2], *c = &f->nodes[3];

	start(a);
	start(b);
	start(c);
	(void)snprintf(a->addr, sizeof a->addr, "127.0.0.1:%d", free_port());
	(void)snprintf(b->addr, sizeof b->addr, "127.0.0.1:%d", free_port());
	CONNECT_TO(c, 1, 2);
	CONNECT_TO(a, 2, 3);
	CONNECT_TO(b, 1, 3);
	AWAIT(f, traced(a, " via=3") >= 1 && traced(b, " via=3") >= 1);
	send_frame(a, 2, 1, 300000);
	send_frame(b, 1, 2, 7);
	peers_flush(a->peers);
	peers_flush(b->peers);
	AWAIT(f, b->sum == 300000 && a->sum == 14);
	assert_int_equal(c->sum, 0);
}

static void a_forwarded_channel_ends_with_the_third_node(void **state)
{
	struct fixture *f = *state;

	start_apart(f);
	stop(&f->nodes[3]);
	AWAIT(f, peers_silent_ms(f->nodes[1].peers, 2) == UINT64_MAX &&
			 peers_silent_ms(f->nodes[2].peers, 1) == UINT64_MAX);
	assert_int_equal(peers_fault(f->nodes[1].peers, 2), PEER_NOT_LISTENING);
}

static void a_release_without_channels_is_no_peer_until_it_is_upgraded(void **state)
{
	struct fixture *f = *state;
	struct node *a = &f->nodes[1], *b = &f->nodes[2];
	struct httpd *older = httpd_new(&f->loop, listen_for(b),
		&(struct httpd_limits){.conns_max = 8, .quiet_max = 8, .quiet_ms = 10000},
		&(struct httpd_events){.ctx = b}, &(struct tracer){0});
	struct httpd_tls shown;

	start(a);
	shown = peers_tls(a->peers);
	assert_null(httpd_set_tls(older, &shown));
	CONNECT_TO(a, 2);
	AWAIT(f, peers_fault(a->peers, 2) == PEER_NO_NODE);
	assert_int_equal(a->ups, 0);
	httpd_close(older, node_closed, b);
	AWAIT(f, b->closed);
	start(b);
	AWAIT(f, a->ups == 1);
	send_frame(a, 2, 1, 1);
	peers_flush(a->peers);
	AWAIT(f, b->frames[1] == 1);
}

/* --- opening ----------------------------------------------------------------------------- */

static int try_open(struct fixture *f, const char *listen_addr, char *err, size_t err_size)
{
	struct peers_options o = {.id = 1, .listen = listen_addr, .secret = SECRET};
	struct peers_events events = node_events(&f->nodes[1]);
	struct peers *p;

	return peers_open(&f->loop, &o, &events, &p, err, err_size);
}

static void what_cannot_be_opened_says_why(void **state)
{
	struct fixture *f = *state;
	const char *taken = f->nodes[1].addr;
	char err[256];

	start(&f->nodes[1]);
	assert_int_equal(try_open(f, taken, err, sizeof err), -EADDRINUSE);
	assert_non_null(strstr(err, taken));
	assert_int_equal(try_open(f, "127.0.0.1", err, sizeof err), -EINVAL);
	assert_int_equal(try_open(f, "127.0.0.1:0", err, sizeof err), -EINVAL);
	assert_int_equal(try_open(f, ":7000", err, sizeof err), -EINVAL);
	assert_int_equal(try_open(f, "127.0.0.1:70000", err, sizeof err), -EINVAL);
	assert_int_equal(try_open(f, "127.0.0.1:7x", err, sizeof err), -EINVAL);
}

static void secrets_are_equal_or_not(void **state)
{
	assert_true(secret_among("abc", "abc"));
	assert_false(secret_among("abc", "abd"));
	assert_false(secret_among("abc", "ab"));
	assert_false(secret_among("abc", "abcd"));
	assert_false(secret_among("abc", ""));
	assert_false(secret_among("abc", "bbc"));
}

#define IN_FIXTURE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		IN_FIXTURE(frames_arrive_whole_and_in_order),
		IN_FIXTURE(three_nodes_talk_to_each_other),
		IN_FIXTURE(frames_of_one_flush_arrive_together),
		IN_FIXTURE(frames_that_the_socket_has_no_room_for_follow),
		IN_FIXTURE(frames_wait_for_the_flush),
		IN_FIXTURE(a_frame_may_come_byte_by_byte),
		IN_FIXTURE(a_frame_may_be_cut_anywhere),
		IN_FIXTURE(an_oversized_frame_ends_the_channel),
		IN_FIXTURE(a_frame_of_no_bytes_ends_the_channel),
		IN_FIXTURE(a_newer_channel_replaces_the_older),
		IN_FIXTURE(a_restarted_peer_is_found_again),
		IN_FIXTURE(a_peer_may_start_later),
		IN_FIXTURE(a_node_that_listens_where_others_cannot_reach_it_is_told),
		IN_FIXTURE(a_name_that_does_not_exist_is_told),
		IN_FIXTURE(a_peer_that_dials_ends_the_pause),
		IN_FIXTURE(a_wrong_secret_is_refused_and_seen),
		IN_FIXTURE(a_new_secret_is_tried_beside_the_channel),
		IN_FIXTURE(many_wrong_secrets_make_one_line_a_second),
		IN_FIXTURE(a_node_that_is_not_admitted_gets_in_when_it_is),
		IN_FIXTURE(a_channel_that_reaches_another_node_is_refused),
		IN_FIXTURE(a_process_that_ran_at_its_move_goes_on_until_another_one_arrives),
		IN_FIXTURE(a_process_at_the_old_address_of_a_stopped_server_loses_its_channel),
		IN_FIXTURE(a_channel_to_a_removed_peer_ends),
		IN_FIXTURE(a_channel_ends_that_is_reset_before_all_is_read),
		IN_FIXTURE(a_channel_that_breaks_during_a_turn_is_renewed),
		IN_FIXTURE(a_peer_that_does_not_read_disturbs_nobody),
		IN_FIXTURE(frames_for_a_dead_channel_do_not_reach_the_next),
		IN_FIXTURE(an_address_that_was_silent_is_found_soon),
		IN_FIXTURE(frames_go_on_after_a_key_update),
		IN_FIXTURE(a_channel_carries_frames_both_ways),
		IN_FIXTURE(a_wrong_hello_is_refused),
		IN_FIXTURE(a_node_that_is_dialled_must_be_admitted_too),
		IN_FIXTURE(a_third_node_forwards_frames_in_order),
		IN_FIXTURE(a_third_node_joins_two_nodes_whose_ports_are_closed),
		IN_FIXTURE(a_forwarded_channel_ends_with_the_third_node),
		IN_FIXTURE(a_release_without_channels_is_no_peer_until_it_is_upgraded),
		IN_FIXTURE(what_cannot_be_opened_says_why),
		cmocka_unit_test(secrets_are_equal_or_not),
	};

	(void)signal(SIGPIPE, SIG_IGN); /* as the daemon does */
	return cmocka_run_group_tests(tests, NULL, NULL);
}
