/*
 * mounts.c - client mounts (`sim --mounts`): nodes without a disk, and their links to servers.
 *
 * The nodes with the highest ids are client mounts. They have the same users and the same faults as
 * members, and also vanish for good. A link is a TCP connection: each direction keeps the order of
 * what is sent, and the link loses nothing until it breaks. Its delays and cuts are those of the
 * streams between the two ids (net.c). Each end learns of a break only when word of it gets there.
 */
#include "tests/sim/bandwidth.h"
#include "tests/sim/jobs.h"
#include "tests/sim/sim.h"

#include <inttypes.h>

#include <utlist.h>

#include "core/base/base.h"

#define DIAL_LEAST_US (2 * SIM_MS)
#define DIAL_MOST_US (100 * SIM_MS)
#define CUT_RETRY_US (20 * SIM_MS)

enum segment_kind {
	SEGMENT_OPEN,
	SEGMENT_FRAME,
	SEGMENT_CLOSE,
};

struct segment {
	enum segment_kind kind;
	uint64_t link;
	uint64_t at_us;
	size_t len;
	struct segment *prev, *next;
	uint8_t body[];
};

/* What one node knows of its link to another, and what it has sent there. */
struct link_end {
	uint64_t link;        /* its number; 0: there is none */
	bool broken;          /* nothing that is sent arrives any more */
	struct segment *sent; /* utlist; owned */
	size_t sent_bytes;
	uint64_t retry_us; /* of the next look at a cut */
};

struct mounts {
	struct rng rng;
	uint64_t last_link;
	uint64_t server[SIM_IDS_MAX + 1];                      /* of each client; 0: none */
	struct link_end end[SIM_IDS_MAX + 1][SIM_IDS_MAX + 1]; /* [here][there] */
	bool heard[SIM_IDS_MAX + 1][SIM_IDS_MAX + 1]; /* [client][sender]: mounts_check_routes() */
	bool seeks[SIM_IDS_MAX + 1];                  /* the client dials although it has a link */
	bool busy;                                    /* no server gets to a handshake */
	size_t window_scale;                          /* makes links seem full sooner */
};

bool mounts_has(const struct sim *s, uint64_t id)
{
	return id > SIM_IDS_MAX - s->profile.mounts;
}

static struct link_end *end_of(const struct sim *s, uint64_t here, uint64_t there)
{
	return &s->mounts->end[here][there];
}

/* --- segments -------------------------------------------------------------------------------- */

static void arrives(struct sim *s, struct sim_event *e);

static void put(struct sim *s, uint64_t from, uint64_t to, enum segment_kind kind, const void *body,
	size_t len)
{
	const struct link *l = &s->net.link[from][to];
	struct link_end *end = end_of(s, from, to);
	struct segment *segment;

	if (end->link == 0 || (end->broken && kind == SEGMENT_FRAME) ||
		!cluster_runs(&s->nodes[to])) {
		return;
	}
	segment = xcalloc(1, sizeof *segment + len);
	segment->kind = kind;
	segment->link = end->link;
	segment->at_us = s->now_us + l->delay_us + rng_below(&s->mounts->rng, l->spread_us + 1);
	segment->len = len;
	if (len > 0) {
		memcpy(segment->body, body, len);
	}
	DL_APPEND(end->sent, segment);
	end->sent_bytes += len;
	sim_at(s, segment->at_us, to, arrives)->a = from;
}

static void drop_sent(struct link_end *end)
{
	while (end->sent != NULL) {
		struct segment *segment = end->sent;

		DL_DELETE(end->sent, segment);
		free(segment);
	}
	end->sent_bytes = 0;
	end->retry_us = 0;
}

/* --- the life of a link ---------------------------------------------------------------------- */

static void dial_later(struct sim_node *n);
static void went_down(struct sim_node *n, uint64_t other);

static void dial(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->node];
	uint64_t to = rng_between(&s->mounts->rng, 1, s->next_id - 1);
	const uint64_t former = s->mounts->server[n->id];

	if (former != 0 && !s->mounts->seeks[n->id]) {
		return;
	}
	if (s->mounts->busy || s->nodes[to].presence != SIM_UP || s->net.link[n->id][to].cut ||
		s->net.link[to][n->id].cut || !rules_admit(s, to, n->id)) {
		dial_later(n);
		return;
	}
	if (former != 0) {
		put(s, n->id, former, SEGMENT_CLOSE, NULL, 0);
		went_down(n, former);
	}
	s->mounts->seeks[n->id] = false;
	SIM_TRACE(s, n->id, "link.up", "server=%" PRIu64, to);
	s->mounts->server[n->id] = to;
	end_of(s, n->id, to)->link = ++s->mounts->last_link;
	end_of(s, n->id, to)->broken = false;
	put(s, n->id, to, SEGMENT_OPEN, NULL, 0);
	node_server_up(n->node, to);
}

static void dial_later(struct sim_node *n)
{
	struct sim *s = n->sim;

	sim_at(s, s->now_us + rng_between(&s->mounts->rng, DIAL_LEAST_US, DIAL_MOST_US), n->id,
		dial);
}

/* In a turn of `n`: its end of the link is closed. */
static void went_down(struct sim_node *n, uint64_t other)
{
	struct sim *s = n->sim;

	SIM_TRACE(s, n->id, "link.down", "other=%" PRIu64, other);
	end_of(s, n->id, other)->link = 0;
	if (n->options.client) {
		s->mounts->server[n->id] = 0;
		node_server_down(n->node);
		dial_later(n);
	} else {
		node_client_down(n->node, other);
	}
}

static void receive(struct sim_node *n, uint64_t from, const struct segment *segment)
{
	struct link_end *end = end_of(n->sim, n->id, from);

	if (segment->kind == SEGMENT_OPEN) {
		if (end->link != 0) {
			went_down(n, from);
		}
		end->link = segment->link;
		end->broken = false;
		node_client_up(n->node, from, rules_token_at(n->sim, n->id, from));
	} else if (segment->link != end->link) {
		return;
	} else if (segment->kind == SEGMENT_CLOSE) {
		went_down(n, from);
	} else if (n->options.client) {
		uint64_t field[WATCH_FIELDS];

		if (watch_peek(WIRE__FRAME__BODY_ROUTED, segment->body, segment->len, field)) {
			n->sim->mounts->heard[n->id][field[1]] = true;
		}
		node_server_frame(n->node, segment->body, segment->len);
	} else {
		node_client_frame(n->node, from, segment->body, segment->len);
	}
}

static void arrives(struct sim *s, struct sim_event *e)
{
	struct link_end *end = end_of(s, e->a, e->node);
	struct segment *segment;

	while ((segment = end->sent) != NULL && segment->at_us <= MAX(s->now_us, e->at_us)) {
		if (s->net.link[e->a][e->node].cut) {
			if (MAX(s->now_us, e->at_us) >= end->retry_us) {
				end->retry_us = s->now_us + CUT_RETRY_US;
				sim_at(s, end->retry_us, e->node, arrives)->a = e->a;
			}
			return;
		}
		DL_DELETE(end->sent, segment);
		end->sent_bytes -= segment->len;
		receive(&s->nodes[e->node], e->a, segment);
		free(segment);
	}
}

static void closed_here(struct sim *s, struct sim_event *e)
{
	if (end_of(s, e->node, e->a)->link == e->b) {
		went_down(&s->nodes[e->node], e->a);
	}
}

static void close_link(struct sim_node *n, uint64_t other, const char *why)
{
	struct sim *s = n->sim;
	struct sim_event *e = sim_at(s, s->now_us, n->id, closed_here);

	SIM_TRACE(s, n->id, "link.close", "other=%" PRIu64 " why=\"%s\"", other, why);
	put(s, n->id, other, SEGMENT_CLOSE, NULL, 0);
	end_of(s, n->id, other)->broken = true;
	e->a = other;
	e->b = end_of(s, n->id, other)->link;
}

void mounts_break(struct sim *s, uint64_t a, uint64_t b)
{
	if (mounts_has(s, a) == mounts_has(s, b)) {
		return;
	}
	for (int side = 0; side < 2; side++) {
		uint64_t here = side == 0 ? a : b;
		uint64_t there = side == 0 ? b : a;
		struct link_end *end = end_of(s, here, there);
		struct segment *segment, *next;

		DL_FOREACH_SAFE (end->sent, segment, next) {
			if (segment->kind == SEGMENT_FRAME) {
				DL_DELETE(end->sent, segment);
				end->sent_bytes -= segment->len;
				free(segment);
			}
		}
		end->broken = true;
		put(s, here, there, SEGMENT_CLOSE, NULL, 0);
	}
}

void mounts_node_gone(struct sim *s, uint64_t id)
{
	for (uint64_t other = 1; s->mounts != NULL && other <= SIM_IDS_MAX; other++) {
		struct link_end *theirs = end_of(s, other, id);

		/* The other end hears of it also if this one has not accepted the link yet. */
		end_of(s, id, other)->link = MAX(end_of(s, id, other)->link, theirs->link);
		put(s, id, other, SEGMENT_CLOSE, NULL, 0);
		end_of(s, id, other)->link = 0;
		theirs->broken = true;
		drop_sent(theirs);
		s->mounts->server[id] = 0;
	}
}

void mounts_node_up(struct sim_node *n)
{
	if (n->options.client) {
		dial_later(n);
	}
}

/* --- struct env ------------------------------------------------------------------------------ */

void mounts_sent(struct sim_node *n, const uint8_t *body, size_t len)
{
	struct wire_frame *frame = NULL;
	const Wire__Frame *f;
	uint64_t field[WATCH_FIELDS];

	if (watch_peek(WIRE__FRAME__BODY_FEED, body, len, field)) {
		watch_thin_state(n);
	} else if (watch_peek(WIRE__FRAME__BODY_ROUTED, body, len, field) && field[1] == n->id) {
		ASSERT(wire_decode_frame(body, len, &frame) == 0);
		f = wire_frame_body(frame);
		jobs_sent(n, f->routed->frame.data, f->routed->frame.len);
		wire_frame_free(frame);
	}
}

static void send_on(struct sim *s, const struct hop *hop, const void *body, size_t len)
{
	if (end_of(s, hop->from, hop->to)->link == hop->connection) {
		put(s, hop->from, hop->to, SEGMENT_FRAME, body, len);
	}
}

static void send_frame(struct sim_node *n, uint64_t to, const void *frame, size_t len)
{
	const uint8_t *body = (const uint8_t *)frame + WIRE_FRAME_HEADER_BYTES;

	sim_hash(n->sim, frame, len);
	mounts_sent(n, body, len - WIRE_FRAME_HEADER_BYTES);
	bandwidth_send(n->sim, &(struct hop){n->id, to, end_of(n->sim, n->id, to)->link, send_on},
		frame, len);
}

static void env_client_send(void *ctx, uint64_t client, const void *frame, size_t len)
{
	send_frame(ctx, client, frame, len);
}

static size_t env_client_queued(void *ctx, uint64_t client)
{
	const struct sim_node *n = ctx;

	return end_of(n->sim, n->id, client)->sent_bytes * n->sim->mounts->window_scale +
	       bandwidth_waiting(n->sim, n->id, client);
}

static void env_client_close(void *ctx, uint64_t client, const char *why)
{
	struct sim_node *n = ctx;

	sim_fail(n->sim, "links", "node %" PRIu64 " cuts off client %" PRIu64 ": %s", n->id, client,
		why);
}

static void env_server_send(void *ctx, const void *frame, size_t len)
{
	struct sim_node *n = ctx;

	send_frame(n, n->sim->mounts->server[n->id], frame, len);
}

static void env_server_leave(void *ctx, const char *why)
{
	struct sim_node *n = ctx;

	if (strstr(why, "no sense") != NULL) {
		sim_fail(n->sim, "links", "client %" PRIu64 " cannot apply its feed", n->id);
	}
	close_link(n, n->sim->mounts->server[n->id], why);
}

static void env_server_seek(void *ctx, const char *why)
{
	struct sim_node *n = ctx;

	SIM_TRACE(n->sim, n->id, "link.seek", "why=\"%s\"", why != NULL ? why : "");
	n->sim->mounts->seeks[n->id] = why != NULL;
	if (why != NULL) {
		dial_later(n);
	}
}

static const char *env_server_fault(void *ctx)
{
	return "the link is cut";
}

static void env_no_peers(void *ctx, const struct raft_config *config)
{
}

void mounts_env(struct sim_node *n)
{
	n->env.client_send = env_client_send;
	n->env.client_queued = env_client_queued;
	n->env.client_close = env_client_close;
	if (n->options.client) {
		n->env.server_send = env_server_send;
		n->env.server_leave = env_server_leave;
		n->env.server_seek = env_server_seek;
		n->env.server_fault = env_server_fault;
		n->env.peers = env_no_peers;
	}
}

/* --- the run --------------------------------------------------------------------------------- */

void mounts_draw(struct sim *s)
{
	if (!sim_has(s, WITH_MOUNTS)) {
		return;
	}
	s->mounts = xcalloc(1, sizeof *s->mounts);
	s->mounts->rng.state = s->options.seed ^ UINT64_C(0x6d6f756e7473);
	s->mounts->window_scale = rng_permille(&s->mounts->rng, 300) ? 1000 : 1;
	s->profile.mounts = (unsigned)rng_between(&s->mounts->rng, 1, 4);
}

/* The machine of a client goes away, and stays away while there are faults. */
static void vanishes(struct sim *s, struct sim_event *e)
{
	struct sim_node *n = &s->nodes[e->a];

	if (s->chaos && cluster_runs(n)) {
		cluster_crash(n, true);
	}
}

static void comes(struct sim *s, struct sim_event *e)
{
	if (s->chaos && s->nodes[e->a].presence == SIM_DOWN) {
		cluster_start(&s->nodes[e->a]);
	}
}

void mounts_start(struct sim *s)
{
	for (uint64_t id = SIM_IDS_MAX; mounts_has(s, id); id--) {
		struct rng *r = &s->mounts->rng;
		uint64_t at_us = rng_magnitude(r, 1, 5000) * SIM_MS;

		s->nodes[id].presence = SIM_DOWN;
		sim_at(s, at_us, 0, comes)->a = id;
		if (rng_permille(r, 300)) {
			sim_at(s, at_us + rng_magnitude(r, 100, 20000) * SIM_MS, 0, vanishes)->a =
				id;
		}
	}
	if (s->mounts != NULL && !sim_has(s, WITH_DEFAULTS) && rng_permille(&s->mounts->rng, 200)) {
		s->nodes[1].options.weight = 0;
	}
}

static void send_to_clients(struct sim_node *n)
{
	Wire__KeepAliveAck nothing = WIRE__KEEP_ALIVE_ACK__INIT;

	nothing.session = UINT64_MAX;
	(void)turn_begin(n);
	for (uint64_t id = SIM_IDS_MAX; mounts_has(n->sim, id); id--) {
		node_send_frame(n->node, id, WIRE_FRAME(KEEP_ALIVE_ACK, keep_alive_ack, &nothing));
	}
	turn_end(n);
}

void mounts_check_routes(struct sim *s)
{
	if (s->mounts == NULL) {
		return;
	}
	memset(s->mounts->heard, 0, sizeof s->mounts->heard);
	for (uint64_t id = 1; id < s->next_id; id++) {
		if (s->nodes[id].presence == SIM_UP) {
			send_to_clients(&s->nodes[id]);
		}
	}
	sim_run_until(s, s->now_us + 100 * SIM_MS);
	for (uint64_t id = 1; id < s->next_id; id++) {
		for (uint64_t to = SIM_IDS_MAX; mounts_has(s, to); to--) {
			if (s->nodes[id].presence == SIM_UP && !s->mounts->heard[to][id]) {
				sim_fail(s, "routes",
					"node %" PRIu64 " does not reach client %" PRIu64, id, to);
			}
		}
	}
}

void mounts_check_idle(struct sim *s)
{
	uint64_t links;

	if (s->mounts == NULL) {
		return;
	}
	links = s->mounts->last_link;
	sim_run_until(s, s->now_us + s->profile.ttl_ms * SIM_MS);
	if (s->mounts->last_link != links) {
		sim_fail(s, "stability", "an idle client has left a server that works");
	}
}

static void hold_answers(struct sim *s, bool hold)
{
	for (uint64_t id = SIM_IDS_MAX; mounts_has(s, id); id--) {
		for (uint64_t server = 1; server < s->next_id; server++) {
			s->net.link[server][id].cut = hold;
		}
	}
}

void mounts_check_busy(struct sim *s)
{
	uint64_t ttl_us = UINT64_MAX, links;

	if (s->mounts == NULL) {
		return;
	}
	for (uint64_t id = SIM_IDS_MAX; mounts_has(s, id); id--) {
		ttl_us = MIN(ttl_us, s->nodes[id].node->o.ttl_ms * SIM_MS);
	}
	links = s->mounts->last_link;
	s->mounts->busy = true;
	hold_answers(s, true);
	sim_run_until(s, s->now_us + ttl_us * 2 / 5);
	hold_answers(s, false);
	sim_run_until(s, s->now_us + ttl_us / 3);
	s->mounts->busy = false;
	sim_run_until(s, s->now_us + 2 * DIAL_MOST_US);
	if (s->mounts->last_link != links) {
		sim_fail(s, "stability", "a client has left a server that was only busy");
	}
}

void mounts_free(struct sim *s)
{
	for (unsigned here = 1; s->mounts != NULL && here <= SIM_IDS_MAX; here++) {
		for (unsigned there = 1; there <= SIM_IDS_MAX; there++) {
			drop_sent(end_of(s, here, there));
		}
	}
	free(s->mounts);
}
