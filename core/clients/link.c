/*
 * link.c - the links of this server's clients, and which frames a client may send.
 *
 * The server names the sender of each frame, so a client speaks only for itself. A frame of a kind
 * that only members send, such as one of Raft, ends the link.
 */
#include "core/clients/internal.h"

#include "core/base/settings.h"
#include "core/history/history_ops.h"
#include "core/queues/queues.h"
#include "core/store/store.h"

void clients_init(struct node *n)
{
	n->clients = xcalloc(1, sizeof *n->clients);
}

struct client_link *link_find(const struct node *n, uint64_t client)
{
	return TABLE_FIND(n->clients->links, client);
}

void link_send(struct node *n, const struct client_link *l, const Wire__Frame *frame)
{
	if (l->state != LINK_CLOSED) {
		n->out.len = 0;
		wire_encode_frame(frame, &n->out);
		n->env->client_send(n->env->ctx, l->client, n->out.data, n->out.len);
	}
}

bool link_has_room(const struct node *n, const struct client_link *l)
{
	return n->env->client_queued(n->env->ctx, l->client) < LINK_WINDOW_BYTES;
}

void link_send_view(struct node *n, const struct client_link *l, bool reconnected)
{
	Wire__ServerView w = WIRE__SERVER_VIEW__INIT;
	struct rights_wire rights;

	if (l->state == LINK_NEW) {
		return;
	}
	w.leader = node_leader(n);
	w.term = node_term(n);
	w.reconnected = reconnected;
	w.store_quota = n->o.store_quota;
	w.disk_bytes = n->disk_quota.bytes;
	w.disk_room = n->disk_quota.room;
	w.disk_full = n->disk_quota.full;
	w.stores = n->clients->store.stores;
	w.lacks_store = n->clients->store.lacks_store;
	w.store_state = n->clients->store.state;
	w.store_lags = n->clients->store.lags;
	w.store_inline = n->o.store_inline;
	w.store_small_value = n->o.store_small_value;
	if (l->limited_by != 0) {
		const struct core_token *t = state_token(n->state, l->limited_by);

		w.limited_by = l->limited_by;
		w.scope = state_scope(n->state, l->limited_by);
		w.was_unlimited = t != NULL && t->was_unlimited;
		w.token_name = t != NULL ? (char *)(uintptr_t)t->name : NULL; /* only packed */
		w.rights = rights_to_wire(state_rights(n->state, l->limited_by), &rights);
	}
	raft_config_encode(node_members(n), &w.members.data, &w.members.len);
	link_send(n, l, WIRE_FRAME(SERVER_VIEW, server_view, &w));
	free(w.members.data);
}

/* --- life ----------------------------------------------------------------------------------- */

static void stop(struct node *n, struct client_link *l)
{
	join_end(n, l);
	feed_end(n, l);
	fetch_forget(n, l);
	history_ops_link_ended(n, l->client);
	uploads_end(n, l);
	wire_buf_fini(&l->keep_alive);
	l->state = LINK_CLOSED;
}

void link_close(struct node *n, struct client_link *l, const char *why)
{
	if (l->state != LINK_CLOSED) {
		stop(n, l);
		n->env->client_close(n->env->ctx, l->client, why);
	}
}

void link_up(struct node *n, uint64_t client, uint64_t token)
{
	struct client_link *l = xcalloc(1, sizeof *l);

	ASSERT(link_find(n, client) == NULL);
	l->client = client;
	l->token = token;
	l->health_serial = n->clients->health_serial;
	l->limited_by = token != 0 && rights_are_limited(state_rights(n->state, token)) ? token : 0;
	HASH_ADD(hh, n->clients->links, client, sizeof l->client, l);
	if (client == 0 || raft_config_find(node_members(n), client) != NULL ||
		state_member_uuid(n->state, client) != NULL) {
		link_close(n, l, "the client has the number of a member");
	}
}

void link_down(struct node *n, uint64_t client)
{
	struct client_link *l = link_find(n, client);

	if (l == NULL) {
		return;
	}
	stop(n, l);
	TABLE_DROP(n->clients->links, l);
}

void clients_fini(struct node *n)
{
	uploads_fini(n);
	while (n->clients->links != NULL) {
		link_down(n, n->clients->links->client);
	}
	join_abandon(n);
	history_clear(n);
	routes_fini(n);
	health_relay_fini(n);
	fetch_drop_gone(n, UINT64_MAX);
	wire_buf_fini(&n->clients->record);
	wire_buf_fini(&n->clients->shared);
	free(n->clients);
}

/* --- frames of a client --------------------------------------------------------------------- */

enum receiver {
	TO_NOBODY,
	TO_MEMBER,
	TO_ANY, /* a client, too */
};

static enum receiver receiver_of(const Wire__Frame *f)
{
	switch ((int)f->body_case) {
	case WIRE__FRAME__BODY_LOCK_HANDOFF:
	case WIRE__FRAME__BODY_LOCK_REVOKE:
		return TO_ANY;
	case WIRE__FRAME__BODY_PROPOSE:
	case WIRE__FRAME__BODY_KEEP_ALIVE:
	case WIRE__FRAME__BODY_LEASES_RENEW:
	case WIRE__FRAME__BODY_QUEUE_WANT:
	case WIRE__FRAME__BODY_QUEUE_RETURN:
	case WIRE__FRAME__BODY_QUEUE_HELD:
	case WIRE__FRAME__BODY_CACHE_WANT:
	case WIRE__FRAME__BODY_CACHE_RETURN:
	case WIRE__FRAME__BODY_CACHE_HELD:
		return TO_MEMBER;
	case WIRE__FRAME__BODY_QUEUE_COUNTS:
		return f->queue_counts->answer ? TO_NOBODY : TO_MEMBER;
	default:
		return TO_NOBODY;
	}
}

/* The index that a frame makes its receiver wait for. */
static uint64_t index_in(const Wire__Frame *f)
{
	switch ((int)f->body_case) {
	case WIRE__FRAME__BODY_LOCK_HANDOFF:
		return f->lock_handoff->index;
	case WIRE__FRAME__BODY_QUEUE_WANT:
		return f->queue_want->index;
	case WIRE__FRAME__BODY_QUEUE_RETURN:
		return f->queue_return->index;
	case WIRE__FRAME__BODY_QUEUE_HELD:
		return f->queue_held->index;
	case WIRE__FRAME__BODY_CACHE_RETURN:
		return f->cache_return->index;
	case WIRE__FRAME__BODY_CACHE_HELD:
		return f->cache_held->index;
	default:
		return 0;
	}
}

static void pass_on(struct node *n, struct client_link *l, const Wire__Routed *from_client)
{
	Wire__Routed w = WIRE__ROUTED__INIT;
	struct wire_frame *inner = NULL;
	int rc = wire_decode_frame(from_client->frame.data, from_client->frame.len, &inner);
	enum receiver may = rc == 0 ? receiver_of(wire_frame_body(inner)) : TO_NOBODY;

	w.from = l->client;
	w.to = from_client->to;
	w.incarnation = from_client->incarnation;
	w.index = MIN(from_client->index, state_index(n->state));
	w.stamp = l->stamp;
	w.limited_by = l->limited_by;
	w.frame = from_client->frame;
	if (may == TO_NOBODY) {
		link_close(n, l, "the client has sent a frame that only members may send");
	} else if (index_in(wire_frame_body(inner)) > state_index(n->state)) {
		/* A false index would stall a queue or a home for all. Until it has its snapshot,
		 * the client may be ahead of this server, and sends the frame again later. */
		if (l->state != LINK_WAITS) {
			link_close(n, l, "the client names an entry that the log does not have");
		}
	} else if (may == TO_ANY || raft_config_find(node_members(n), w.to) != NULL) {
		if (wire_frame_body(inner)->body_case != WIRE__FRAME__BODY_KEEP_ALIVE) {
			l->active_ms = n->now_ms;
		}
		routes_forward(n, &w, wire_frame_body(inner));
	}
	wire_frame_free(inner);
}

/* Routine keep-alives go to the leader together, and share one round of heartbeats there. */
static void hold_keep_alive(struct client_link *l, const Wire__Routed *w)
{
	l->keep_alive.len = 0;
	l->keep_alive.len = wire__routed__pack(
		w, wire_buf_reserve(&l->keep_alive, wire__routed__get_packed_size(w)));
}

static void release_keep_alive(struct node *n, struct client_link *l)
{
	Wire__Routed *w = wire__routed__unpack(NULL, l->keep_alive.len, l->keep_alive.data);

	ASSERT(w != NULL);
	l->keep_alive.len = 0;
	pass_on(n, l, w);
	wire__routed__free_unpacked(w, NULL);
}

static void hello(struct node *n, struct client_link *l, const Wire__ClientHello *w)
{
	l->stamp = w->stamp;
	l->had_index = w->index;
	/* Under another token, the client has got the values of other locks. */
	l->had_incarnation = w->limited_by == l->limited_by ? w->incarnation : 0;
	join_begin(n, l);
	link_send_view(n, l, true);
	routes_announce(n, l);
}

struct asker {
	struct node *node;
	const struct client_link *link;
};

static void send_looked(void *arg, Wire__Looked *answer)
{
	const struct asker *a = arg;

	link_send(a->node, a->link, WIRE_FRAME(LOOKED, looked, answer));
}

/* A refused look finds no queue. */
static void look(struct node *n, const struct client_link *l, Wire__Look *w)
{
	const struct rights *r = state_rights(n->state, l->limited_by);
	const struct queue *q = state_queue_of_serial(n->state, w->queue);
	const enum verb verb =
		access_verb_of_listing(r, q, (enum core_listing_start)w->start, w->no_data);
	struct access lacks;

	if (!access_queue(r, verb, q, &lacks)) {
		n->denied(n, l->client, &lacks);
		w->queue = 0;
	}
	queues_answer_look(n, w, send_looked, &(struct asker){n, l});
}

/* history_reply_fn */
static void send_history(struct node *n, uint64_t client, Wire__HistoryAnswer *answer)
{
	link_send(n, link_find(n, client), WIRE_FRAME(HISTORY_ANSWER, history_answer, answer));
}

static void receive(struct node *n, struct client_link *l, const Wire__Frame *f)
{
	if (l->state == LINK_NEW && f->body_case == WIRE__FRAME__BODY_CLIENT_HELLO) {
		hello(n, l, f->client_hello);
	} else if (l->state != LINK_NEW && f->body_case == WIRE__FRAME__BODY_ROUTED) {
		if (f->routed->lazy) {
			hold_keep_alive(l, f->routed);
		} else {
			pass_on(n, l, f->routed);
		}
	} else if (l->state != LINK_NEW && f->body_case == WIRE__FRAME__BODY_FETCH) {
		fetch_frame(n, l, f->fetch);
	} else if (l->state != LINK_NEW && f->body_case == WIRE__FRAME__BODY_UPLOAD) {
		uploads_frame(n, l, f->upload);
	} else if (l->state != LINK_NEW && f->body_case == WIRE__FRAME__BODY_LOOK) {
		look(n, l, f->look);
	} else if (l->state != LINK_NEW && f->body_case == WIRE__FRAME__BODY_HISTORY_QUESTION) {
		history_ops_serve(n,
			&(struct history_asker){l->client, l->limited_by, send_history},
			f->history_question);
	} else if (l->state != LINK_NEW && f->body_case == WIRE__FRAME__BODY_DENIED) {
		n->denied(n, l->client, denied_access(f->denied, &(struct access){0}));
	} else if (l->state != LINK_NEW && f->body_case == WIRE__FRAME__BODY_HEALTH) {
		f->health->node = 0; /* a client speaks only for itself */
		n->receive(n, l->client, f);
	} else if (f->body_case != WIRE__FRAME__BODY__NOT_SET) { /* else of a newer release */
		link_close(n, l, "the client has sent a frame that is not allowed here");
	}
}

void link_frame(struct node *n, uint64_t client, const void *body, size_t len)
{
	struct client_link *l = link_find(n, client);
	struct wire_frame *frame = NULL;

	if (l == NULL || l->state == LINK_CLOSED) {
		return;
	}
	if (wire_decode_frame(body, len, &frame) < 0) {
		link_close(n, l, "the client has sent bytes that are no frame");
		return;
	}
	receive(n, l, wire_frame_body(frame));
	wire_frame_free(frame);
}

/* --- turns ---------------------------------------------------------------------------------- */

void clients_tick(struct node *n)
{
	for (struct client_link *l = n->clients->links; l != NULL; l = l->hh.next) {
		if (l->keep_alive.len > 0) {
			release_keep_alive(n, l);
		}
		health_relay_tick(n, l);
		feed_tick(n, l);
		fetch_tick(l);
	}
	routes_tick(n);
	uploads_tick(n);
	fetch_drop_gone(n, n->now_ms - MIN(n->now_ms, STORE_LATE_DROP_MS));
}

void feed_members_changed(struct node *n)
{
	n->clients->members_changed = true;
}

/* true: it has changed. */
static bool update_store_view(struct node *n)
{
	struct store_view *v = &n->clients->store;
	const struct store_view old = *v;

	v->stores = uploads_are_taken(n);
	v->lacks_store = !store_exists(n) && settings_others_have_store(n);
	v->state = store_state(n);
	v->lags = store_lags(n);
	return v->stores != old.stores || v->lacks_store != old.lacks_store ||
	       v->state != old.state || v->lags != old.lags;
}

/* Clients do not hear of each term of an election: so many frames would make the next one fail. */
void clients_turn(struct node *n)
{
	struct clients *c = n->clients;

	if (update_store_view(n) || c->leader != node_leader(n) ||
		(c->leader != 0 && c->term != node_term(n)) || c->members_changed) {
		c->leader = node_leader(n);
		c->term = node_term(n);
		c->members_changed = false;
		for (const struct client_link *l = c->links; l != NULL; l = l->hh.next) {
			link_send_view(n, l, false);
		}
	}
	join_turn(n);
	feed_turn(n);
}

bool clients_want_turn(const struct node *n)
{
	return n->clients->taking != NULL || n->clients->more_batches;
}
