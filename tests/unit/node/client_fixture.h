/*
 * client_fixture.h - the test plays a client mount, so it can send what no real one would.
 */
#ifndef TESTS_CLIENT_FIXTURE_H
#define TESTS_CLIENT_FIXTURE_H

#include "tests/unit/node/queue_node_fixture.h"

#define CLIENT UINT64_C(5000000000)

/* The client's end of its link. */
static struct {
	uint64_t server;
	uint64_t token;      /* 0: none */
	uint64_t limited_by; /* for its Hello */
	struct wire_buf got; /* all bytes that were sent to the client */
	size_t queued;       /* what env->client_queued() says */
	size_t frames;       /* sent to the client */
	size_t snapshots;
	size_t resumed; /* batches in the place of a snapshot */
	const char *closed;
	uint64_t seq;
	uint64_t given;    /* the last message that was given to the client */
	uint64_t asked_ms; /* in the last request for a list of its pops */
} client_end;

static inline void take_routed(const Wire__Routed *w)
{
	struct wire_frame *decoded = NULL;
	const Wire__Frame *f;

	assert_int_equal(wire_decode_frame(w->frame.data, w->frame.len, &decoded), 0);
	f = wire_frame_body(decoded);
	if (f->body_case == WIRE__FRAME__BODY_QUEUE_GIVE) {
		client_end.given = f->queue_give->id;
	} else if (f->body_case == WIRE__FRAME__BODY_QUEUE_ASK) {
		client_end.asked_ms = f->queue_ask->asked_ms;
	}
	wire_frame_free(decoded);
}

static inline void env_client_send(void *ctx, uint64_t client, const void *frame, size_t len)
{
	struct wire_frame *decoded = NULL;
	const Wire__Frame *f;

	assert_int_equal(wire_decode_frame((const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES,
				 len - WIRE_FRAME_HEADER_BYTES, &decoded),
		0);
	f = wire_frame_body(decoded);
	client_end.snapshots +=
		f->body_case == WIRE__FRAME__BODY_FEED && f->feed->snapshot && f->feed->last;
	client_end.resumed += f->body_case == WIRE__FRAME__BODY_FEED && f->feed->resumes;
	client_end.frames++;
	wire_buf_append(&client_end.got, frame, len);
	if (f->body_case == WIRE__FRAME__BODY_ROUTED) {
		take_routed(f->routed);
	}
	wire_frame_free(decoded);
}

static inline size_t env_client_queued(void *ctx, uint64_t client)
{
	return client_end.queued;
}

static inline void env_client_close(void *ctx, uint64_t client, const char *why)
{
	client_end.closed = why;
}

static inline void send_bytes(struct world *w, const void *body, size_t len)
{
	notice(w, client_end.server);
	node_client_frame(node_at(w, client_end.server), CLIENT, body, len);
	flush(w, client_end.server);
	settle(w);
}

static inline void send_frame(struct world *w, const Wire__Frame *f)
{
	struct wire_buf out = {0};

	wire_encode_frame(f, &out);
	send_bytes(w, out.data + WIRE_FRAME_HEADER_BYTES, out.len - WIRE_FRAME_HEADER_BYTES);
	wire_buf_fini(&out);
}

static inline const struct session *session_of(struct world *w, uint64_t node)
{
	return state_session_of_node(node_state(node_at(w, leader_of(w))), node);
}

/* The client claims to be node 3: its server must not believe that. */
static inline void route(struct world *w, uint64_t to, const Wire__Frame *f)
{
	Wire__Routed routed = WIRE__ROUTED__INIT;

	routed.from = 3;
	routed.to = to;
	routed.incarnation = session_of(w, CLIENT) != NULL ? session_of(w, CLIENT)->incarnation : 0;
	wire_wrap(f, 0, &routed);
	send_frame(w, WIRE_FRAME(ROUTED, routed, &routed));
	free(routed.frame.data);
}

/* `as`: the session that the command is of; NULL: none. */
static inline void propose(struct world *w, const struct session *as, Wire__Command *command)
{
	Wire__Propose p = WIRE__PROPOSE__INIT;
	uint8_t packed[512];
	ProtobufCBinaryData data = {.data = packed};

	command->format = MAX(command->format, WIRE_FORMAT_CLIENTS);
	if (as != NULL) {
		p.session = command->session = as->id;
		p.incarnation = command->incarnation = as->incarnation;
		p.first_seq = command->seq = as->last_seq + 1;
	}
	data.len = wire__command__pack(command, packed);
	p.commands = &data;
	p.n_commands = 1;
	p.serial = ++client_end.seq;
	route(w, leader_of(w), WIRE_FRAME(PROPOSE, propose, &p));
}

static inline void open_session(struct world *w, uint64_t node, bool client)
{
	Wire__SessionOpen open = WIRE__SESSION_OPEN__INIT;
	const struct session *live = session_of(w, node);

	open.node = node;
	open.nonce = 77;
	open.ttl_ms = TTL_MS;
	open.client = client;
	open.replaces = live != NULL ? live->incarnation : 0;
	propose(w, NULL, WIRE_COMMAND(SESSION_OPEN, session_open, &open));
}

static inline void link_up(struct world *w)
{
	client_end.closed = NULL;
	node_client_down(node_at(w, client_end.server), CLIENT);
	node_client_up(node_at(w, client_end.server), CLIENT, client_end.token);
}

static inline void connect_with(struct world *w, uint64_t index, uint64_t incarnation)
{
	Wire__ClientHello hello = WIRE__CLIENT_HELLO__INIT;

	link_up(w);
	hello.stamp = ++client_end.seq;
	hello.index = index;
	hello.limited_by = client_end.limited_by;
	hello.incarnation = incarnation;
	send_frame(w, WIRE_FRAME(CLIENT_HELLO, client_hello, &hello));
	a_while(w);
}

static inline void connect_client(struct world *w)
{
	connect_with(w, 0, 0);
}

/* Node 1 leads, and node 2 is the client's server. */
static inline int setup(void **state)
{
	struct world *w = *state = world_new_with(3, true);

	(void)settled_leader(w);
	elect(w, 1);
	memset(&client_end, 0, sizeof client_end);
	client_end.server = 2;
	w->boxes[2].env.client_send = env_client_send;
	w->boxes[2].env.client_queued = env_client_queued;
	w->boxes[2].env.client_close = env_client_close;
	connect_client(w);
	return 0;
}

static inline int teardown(void **state)
{
	wire_buf_fini(&client_end.got);
	world_free(*state);
	return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
