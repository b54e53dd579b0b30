/*
 * bandwidth.c - the queues of links with a bandwidth, and the lanes at their ends: see bandwidth.h.
 */
#include "tests/sim/bandwidth.h"

#include "daemon/net/channel/lanes.h"
#include "core/wire.h"

struct bottleneck {
	struct sim *sim;
	struct hop hop; /* of the last frame */
	uint64_t kbit_per_s;
	uint64_t free_us; /* when all that is in the queue is through */
	uint64_t echo_us; /* arrival of the last echo */
	uint64_t used;
	struct lanes sender;
	struct lanes receiver;
};

static struct bottleneck *bottleneck_of(const struct sim *s, uint64_t from, uint64_t to)
{
	return s->net.link[from][to].bottleneck;
}

/* Returns when `len` bytes that enter the queue now are through. `b` may be NULL. */
static uint64_t enqueue(const struct sim *s, struct bottleneck *b, size_t len)
{
	if (b == NULL) {
		return s->now_us;
	}
	b->used += len;
	b->free_us = MAX(b->free_us, s->now_us) +
		     (b->kbit_per_s != 0 ? len * 8 * SIM_MS / b->kbit_per_s : 0);
	return b->free_us;
}

static void later(struct bottleneck *b, uint64_t at_us, const void *body, size_t len,
	void (*run)(struct sim *s, struct sim_event *e))
{
	struct sim_event *e = sim_at(b->sim, at_us, 0, run);

	e->a = b->hop.from * (SIM_IDS_MAX + 1) + b->hop.to;
	e->b = b->hop.connection;
	e->data = xmemdup(body, len);
	e->len = len;
}

/* NULL: the event is of an earlier connection. */
static struct bottleneck *bottleneck_at(const struct sim *s, const struct sim_event *e)
{
	struct bottleneck *b = bottleneck_of(s, e->a / (SIM_IDS_MAX + 1), e->a % (SIM_IDS_MAX + 1));

	return b->hop.connection == e->b ? b : NULL;
}

static void hears(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];

	if (s->net.link[e->a][e->node].cut || mounts_has(s, e->a)) {
		return;
	}
	if (!n->options.client) {
		node_peer_busy(n->node, e->a);
	} else if (e->b == LANES_ORDERED) {
		node_server_busy(n->node);
	}
}

static void tell_busy(struct sim *s, uint64_t at_us, uint64_t from, uint64_t to, uint64_t input)
{
	struct sim_event *e = sim_at(s, at_us, to, hears);

	e->a = from;
	e->b = input;
}

static void is_through(struct sim *s, struct sim_event *e);

static bool put_in_queue(void *arg, const void *body, size_t len)
{
	struct bottleneck *b = arg;

	later(b, enqueue(b->sim, b, WIRE_FRAME_HEADER_BYTES + len), body, len, is_through);
	return true;
}

/* Frees `out`. */
static void each_frame(
	struct bottleneck *b, struct fifo *out, bool (*fn)(void *arg, const void *body, size_t len))
{
	struct frames frames = {.bytes_max = WIRE_FRAME_BYTES_MAX};

	ASSERT(frames_feed(&frames, out->data, out->len, fn, b) == 0);
	fifo_fini(out);
}

static void echo_arrives(struct sim *s, struct sim_event *e)
{
	struct bottleneck *b = bottleneck_at(s, e);
	struct fifo out = {0};

	if (b != NULL) {
		ASSERT(lanes_receive(&b->sender, e->data, e->len, s->now_us / SIM_MS, &out, NULL,
			       NULL) == LANES_ECHO);
		each_frame(b, &out, put_in_queue);
		tell_busy(s, s->now_us, b->hop.to, b->hop.from, LANES_ECHO);
	}
}

/* The echo has the delays of both directions ahead, and the queue of the other one. */
static bool send_echo(void *arg, const void *body, size_t len)
{
	struct bottleneck *b = arg;
	struct sim *s = b->sim;
	const struct link *back = &s->net.link[b->hop.to][b->hop.from];
	uint64_t at_us = enqueue(s, back->bottleneck, WIRE_FRAME_HEADER_BYTES + len) +
			 s->net.link[b->hop.from][b->hop.to].delay_us + back->delay_us;

	b->echo_us = MAX(b->echo_us, at_us);
	later(b, b->echo_us, body, len, echo_arrives);
	return true;
}

static bool deliver(void *arg, const void *body, size_t len)
{
	struct bottleneck *b = arg;

	b->hop.through(b->sim, &b->hop, body, len);
	return true;
}

static void is_through(struct sim *s, struct sim_event *e)
{
	struct bottleneck *b = bottleneck_at(s, e);
	struct fifo out = {0};
	enum lanes_input input;

	if (b == NULL) {
		return;
	}
	input = lanes_receive(&b->receiver, e->data, e->len, s->now_us / SIM_MS, &out, deliver, b);
	ASSERT(input != LANES_BROKEN);
	each_frame(b, &out, send_echo);
	if (input != LANES_FRAME) {
		tell_busy(s, s->now_us + s->net.link[b->hop.from][b->hop.to].delay_us, b->hop.from,
			b->hop.to, input);
	}
}

void bandwidth_send(struct sim *s, const struct hop *hop, const void *frame, size_t len)
{
	struct bottleneck *b = bottleneck_of(s, hop->from, hop->to);
	struct fifo out = {0};

	if (b == NULL) {
		hop->through(s, hop, (const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES,
			len - WIRE_FRAME_HEADER_BYTES);
		return;
	}
	if (hop->connection != b->hop.connection) {
		lanes_fini(&b->sender);
		lanes_fini(&b->receiver);
		b->free_us = b->echo_us = 0;
	}
	b->hop = *hop;
	lanes_send(&b->sender, frame, len, s->now_us / SIM_MS, &out);
	each_frame(b, &out, put_in_queue);
}

void bandwidth_set(struct sim *s, uint64_t from, uint64_t to, uint64_t kbit_per_s)
{
	struct link *l = &s->net.link[from][to];

	if (l->bottleneck == NULL && kbit_per_s != 0) {
		l->bottleneck = xcalloc(1, sizeof *l->bottleneck);
		l->bottleneck->sim = s;
	}
	if (l->bottleneck != NULL) {
		l->bottleneck->kbit_per_s = kbit_per_s;
	}
}

/* The frames of these runs are small, so it takes a very slow link to fill a window. */
void bandwidth_draw(struct sim *s)
{
	struct rng own = {s->options.seed ^ UINT64_C(0x62616e64)};

	if (!rng_permille(&own, 150)) {
		return;
	}
	for (unsigned from = 1; from <= SIM_IDS_MAX; from++) {
		for (unsigned to = 1; to <= SIM_IDS_MAX; to++) {
			bandwidth_set(s, from, to, rng_magnitude(&own, 100, 10000));
		}
	}
}

size_t bandwidth_waiting(const struct sim *s, uint64_t from, uint64_t to)
{
	const struct bottleneck *b = bottleneck_of(s, from, to);

	return b != NULL ? b->sender.waiting[LANE_ORDERED].len : 0;
}

uint64_t bandwidth_used(const struct sim *s, uint64_t from, uint64_t to)
{
	const struct bottleneck *b = bottleneck_of(s, from, to);

	return b != NULL ? b->used : 0;
}

void bandwidth_free(struct sim *s, uint64_t from, uint64_t to)
{
	struct bottleneck *b = TAKE(s->net.link[from][to].bottleneck);

	if (b != NULL) {
		lanes_fini(&b->sender);
		lanes_fini(&b->receiver);
		free(b);
	}
}
