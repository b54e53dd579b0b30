/*
 * routes.c - which server has which client, and the frames that go that way.
 *
 * Each server tells the others which clients have a link to it: at once, and again every second.
 * For a while, two servers may claim a client that has moved; the stamp of the link decides. A
 * frame on a wrong route is lost, as frames between members may be.
 *
 * A client's session begins no view, so the epoch in a frame does not tell its sessions apart. A
 * frame of queues or of the cache therefore names the client's incarnation, and counts only for a
 * receiver that knows the same one.
 */
#include "core/clients/internal.h"

#include "core/plant.h"
#include "core/queues/queues.h"

#define ANNOUNCE_MS UINT64_C(1000)
#define ROUTE_MS (3 * ANNOUNCE_MS) /* forget a route that no server has confirmed for so long */
#define ANNOUNCE_MAX 1024          /* clients in one frame; arbitrary */

struct route {
	uint64_t client;
	uint64_t server;
	uint64_t stamp;
	uint64_t heard_ms;
	uint64_t token;      /* 0: unknown */
	uint64_t limited_by; /* as in struct client_link */
	UT_hash_handle hh;   /* clients->routes */
};

static struct route *find(const struct node *n, uint64_t client)
{
	return TABLE_FIND(n->clients->routes, client);
}

static void learn(struct node *n, const struct route *heard, bool reconnected)
{
	struct route *r = TABLE_GET(n->clients->routes, client, heard->client);

	if (heard->stamp < r->stamp && heard->server != r->server) {
		return;
	}
	reconnected = reconnected || heard->stamp != r->stamp;
	r->server = heard->server;
	r->stamp = heard->stamp;
	r->token = heard->token != 0 ? heard->token : r->token;
	r->limited_by = heard->limited_by;
	r->heard_ms = n->now_ms;
	if (reconnected) {
		queues_client_reconnected(n, r->client);
	}
}

bool routes_know(const struct node *n, uint64_t id)
{
	return raft_config_find(node_members(n), id) == NULL &&
	       (link_find(n, id) != NULL || find(n, id) != NULL);
}

static void forget(struct node *n, uint64_t before_ms)
{
	struct route *r, *next;

	HASH_ITER (hh, n->clients->routes, r, next) {
		if (r->heard_ms < before_ms) {
			TABLE_DROP(n->clients->routes, r);
		}
	}
}

/* --- announcements -------------------------------------------------------------------------- */

void routes_fini(struct node *n)
{
	TABLE_FREE(n->clients->routes);
}

static bool is_open(const struct client_link *l)
{
	return l != NULL && l->state != LINK_NEW && l->state != LINK_CLOSED;
}

/* Is the link the way to its client? `r`: the client's route, or NULL. */
static bool is_newest(const struct client_link *l, const struct route *r)
{
	return is_open(l) && (r == NULL || r->stamp <= l->stamp);
}

const struct core_token *routes_token(const struct node *n, uint64_t client)
{
	const struct client_link *l = link_find(n, client);
	const struct route *r = find(n, client);

	if (l != NULL && (r == NULL || is_newest(l, r))) {
		return state_token(n->state, l->token);
	}
	return r != NULL ? state_token(n->state, r->token) : NULL;
}

const struct rights *routes_rights(const struct node *n, uint64_t client)
{
	const struct client_link *l = link_find(n, client);
	const struct route *r = find(n, client);

	if (l != NULL && (r == NULL || is_newest(l, r))) {
		return state_rights(n->state, l->limited_by);
	}
	return r != NULL ? state_rights(n->state, r->limited_by) : NULL;
}

/* `peer` 0: to all members. */
static void announce(struct node *n, uint64_t peer, Wire__ClientLinks *w)
{
	const struct raft_config *members = node_members(n);

	for (size_t i = 0; i < members->n; i++) {
		uint64_t id = members->servers[i].id;

		if (id != n->o.raft.id && (peer == 0 || peer == id)) {
			node_send_frame(n, id, WIRE_FRAME(CLIENT_LINKS, client_links, w));
		}
	}
}

void routes_announce(struct node *n, struct client_link *l)
{
	Wire__ClientLinks w = WIRE__CLIENT_LINKS__INIT;
	protobuf_c_boolean limited = l->limited_by != 0;

	w.clients = &l->client;
	w.stamps = &l->stamp;
	w.tokens = &l->token;
	w.limited = &limited;
	w.n_clients = w.n_stamps = w.n_tokens = w.n_limited = 1;
	announce(n, 0, &w);
	queues_client_reconnected(n, l->client);
}

static void announce_all(struct node *n, uint64_t peer)
{
	uint64_t clients[ANNOUNCE_MAX];
	uint64_t stamps[ANNOUNCE_MAX];
	uint64_t tokens[ANNOUNCE_MAX];
	protobuf_c_boolean limited[ANNOUNCE_MAX];
	Wire__ClientLinks w = WIRE__CLIENT_LINKS__INIT;

	w.clients = clients;
	w.stamps = stamps;
	w.tokens = tokens;
	w.limited = limited;
	w.reconnected = peer != 0;
	for (const struct client_link *l = n->clients->links; l != NULL; l = l->hh.next) {
		if (is_open(l)) {
			clients[w.n_clients++] = l->client;
			stamps[w.n_stamps++] = l->stamp;
			tokens[w.n_tokens++] = l->token;
			limited[w.n_limited++] = l->limited_by != 0;
		}
		if (w.n_clients == ANNOUNCE_MAX || (l->hh.next == NULL && w.n_clients > 0)) {
			announce(n, peer, &w);
			w.n_clients = w.n_stamps = w.n_tokens = w.n_limited = 0;
		}
	}
}

void routes_tick(struct node *n)
{
	if (n->now_ms >= n->clients->announced_ms + ANNOUNCE_MS) {
		n->clients->announced_ms = n->now_ms;
		announce_all(n, 0);
		forget(n, n->now_ms - MIN(n->now_ms, ROUTE_MS));
	}
}

void routes_peer_up(struct node *n, uint64_t peer)
{
	announce_all(n, peer);
	for (const struct route *r = n->clients->routes; r != NULL; r = r->hh.next) {
		if (r->server == peer) {
			queues_client_reconnected(n, r->client);
		}
	}
	for (const struct client_link *l = n->clients->links; l != NULL && peer == node_leader(n);
		l = l->hh.next) {
		link_send_view(n, l, true);
	}
}

/* --- frames --------------------------------------------------------------------------------- */

static void deliver(struct node *n, struct client_link *l, Wire__Routed *w)
{
	feed_flush(n, l, w->index);
	link_send(n, l, WIRE_FRAME(ROUTED, routed, w));
	health_relay_flush(n, l);
}

/* false: no server is known to have the client. */
static bool send_to_client(struct node *n, Wire__Routed *w)
{
	struct client_link *l = link_find(n, w->to);
	const struct route *r = find(n, w->to);

	if (is_newest(l, r)) {
		deliver(n, l, w);
	} else if (r != NULL && !NODE_PLANTED(PLANT_CLIENT_NOT_FORWARDED)) {
		node_send_to_member(n, r->server, WIRE_FRAME(ROUTED, routed, w));
	}
	return l != NULL || r != NULL;
}

bool routes_send(struct node *n, uint64_t to, const Wire__Frame *frame)
{
	const struct session *s;
	Wire__Routed w = WIRE__ROUTED__INIT;

	if (raft_config_find(node_members(n), to) != NULL) {
		return false;
	}
	s = state_session_of_node(n->state, to);
	if (!routes_know(n, to)) {
		return s != NULL && s->client; /* the frame is lost */
	}
	w.from = n->o.raft.id;
	w.to = to;
	w.incarnation = s != NULL ? s->incarnation : 0;
	wire_wrap(frame, state_index(n->state), &w);
	(void)send_to_client(n, &w); /* it is known */
	free(w.frame.data);
	return true;
}

static void receive_from_client(struct node *n, const Wire__Routed *w, const Wire__Frame *inner)
{
	const struct session *s = state_session_of_node(n->state, w->from);

	if (inner->body_case == WIRE__FRAME__BODY_PROPOSE) {
		inner->propose->limited_by = w->limited_by;
	}
	if ((!wire_is_of_view(inner) ||
		    (s != NULL && s->client && s->incarnation == w->incarnation)) &&
		frame_is_allowed(n, w, inner)) {
		n->receive(n, w->from, inner);
	}
}

void routes_forward(struct node *n, Wire__Routed *w, const Wire__Frame *inner)
{
	if (w->to == n->o.raft.id) {
		receive_from_client(n, w, inner);
	} else if (raft_config_find(node_members(n), w->to) != NULL) {
		node_send_to_member(n, w->to, WIRE_FRAME(ROUTED, routed, w));
	} else if (frame_is_allowed(n, w, inner)) {
		(void)send_to_client(n, w); /* else the frame is lost */
	}
}

static void routed(struct node *n, uint64_t from, Wire__Routed *w)
{
	struct client_link *l = link_find(n, w->to);
	struct wire_frame *inner = NULL;

	if (w->to != n->o.raft.id) {
		if (is_open(l)) {
			deliver(n, l, w);
		}
	} else if (w->stamp != 0 && wire_decode_frame(w->frame.data, w->frame.len, &inner) == 0) {
		learn(n,
			&(struct route){.client = w->from,
				.server = from,
				.stamp = w->stamp,
				.token = w->limited_by,
				.limited_by = w->limited_by},
			false);
		receive_from_client(n, w, wire_frame_body(inner));
		wire_frame_free(inner);
	}
}

void routes_frame(struct node *n, uint64_t from, const Wire__Frame *f)
{
	if (f->body_case == WIRE__FRAME__BODY_ROUTED) {
		routed(n, from, f->routed);
		return;
	}
	for (size_t i = 0; i < f->client_links->n_clients; i++) {
		const Wire__ClientLinks *w = f->client_links;
		struct route heard = {
			.client = w->clients[i], .server = from, .stamp = w->stamps[i]};

		if (w->n_tokens > 0) {
			heard.token = w->tokens[i];
			heard.limited_by = w->limited[i] ? w->tokens[i] : 0;
		}
		learn(n, &heard, w->reconnected);
	}
}
