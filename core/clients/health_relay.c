/*
 * health_relay.c - passes the Health frames of the members on to this server's clients.
 *
 * While a server is down, each of the others repeats its frame every second. A packet to each
 * client for each of these would cost more than all keep-alives, just when the clients of the dead
 * server dial. So only a change is sent at once, and a repetition goes with another frame.
 */
#include "core/clients/internal.h"

/* A client forgets after 3 s which links are faulty: core/reports/reach.c. */
#define REPEAT_MS 2000

struct member_health {
	uint64_t member;
	uint64_t serial;
	struct wire_buf frame; /* the last one */
	UT_hash_handle hh;     /* clients->health */
};

void health_relay_flush(struct node *n, struct client_link *l)
{
	const struct clients *c = n->clients;
	const uint64_t had = l->health_serial;

	l->health_serial = c->health_serial;
	if (had == c->health_serial || l->state == LINK_NEW || l->state == LINK_CLOSED ||
		!link_has_room(n, l)) {
		return;
	}
	l->health_ms = n->now_ms;
	for (const struct member_health *h = c->health; h != NULL; h = h->hh.next) {
		if (h->serial > had) {
			n->env->client_send(n->env->ctx, l->client, h->frame.data, h->frame.len);
		}
	}
}

void health_relay_tick(struct node *n, struct client_link *l)
{
	if (n->now_ms >= l->health_ms + REPEAT_MS) {
		health_relay_flush(n, l);
	}
}

void health_relay_send(struct node *n, Wire__Health *w)
{
	struct member_health *h = TABLE_GET(n->clients->health, member, w->node);
	struct wire_buf frame = {0};
	bool changed;

	wire_encode_frame(WIRE_FRAME(HEALTH, health, w), &frame);
	changed = frame.len != h->frame.len || memcmp(frame.data, h->frame.data, frame.len) != 0;
	wire_buf_fini(&h->frame);
	h->frame = frame;
	h->serial = ++n->clients->health_serial;
	for (struct client_link *l = n->clients->links; changed && l != NULL; l = l->hh.next) {
		health_relay_flush(n, l);
	}
}

void health_relay_fini(struct node *n)
{
	for (struct member_health *h = n->clients->health; h != NULL; h = h->hh.next) {
		wire_buf_fini(&h->frame);
	}
	TABLE_FREE(n->clients->health);
}
