/*
 * own_address.c - keeps the port at this node's address, if the operator has not said where.
 *
 * A node whose name did not resolve at its start cannot tell which network its operator has
 * chosen, so it only dials until the name does. A node that learns of its move takes its port
 * along. Nothing here waits for a name server.
 */
#include <stdio.h>

#include "daemon/net/listen.h"
#include "daemon/net/peers/internal.h"

#define EVERY_MS 1000u /* arbitrary */

struct own_address {
	struct peers *peers;       /* borrowed */
	uv_timer_t timer;          /* runs until the port is at `addr` */
	char addr[RAFT_ADDR_MAX];  /* where the port is, or shall be */
	struct resolver *resolver; /* of `addr`; one reference; NULL: none was needed yet */
	bool warned;               /* that the port cannot be opened at `addr` */
};

static bool has_channel(const struct peers *p)
{
	const struct peer *o = p->all;

	while (o != NULL && o->channel == NULL) {
		o = o->hh.next;
	}
	return o != NULL;
}

/* false: the port stays as it is for now. */
static bool choose(const struct own_address *a, char *ret_at, size_t size)
{
	struct sockaddr_storage found;
	size_t i = 0;

	for (; resolver_address(a->resolver, i, &found); i++) {
		if (listen_choose_found(a->addr, &found, ret_at, size)) {
			return true;
		}
	}
	/* The address may be another machine's. While this process takes part, the others must find
	 * it at the former one, to tell it from a copy (moved.c). */
	return i > 0 && (a->peers->port.httpd == NULL || !has_channel(a->peers));
}

static void on_timer(uv_timer_t *timer)
{
	struct own_address *a = timer->data;
	struct peers *p = a->peers;
	char at[RAFT_ADDR_MAX], err[512];

	if (p->closing || p->port.is_closing) {
		return;
	}
	resolver_start(a->resolver);
	if (!choose(a, at, sizeof at)) {
		return;
	}
	if (port_move(p, at, err, sizeof err) == 0) {
		TRACE(&p->trace, TRACE_INFO, "node.listening", "listen=%s", at);
		(void)uv_timer_stop(timer); /* cannot fail */
	} else if (!a->warned) {
		a->warned = true;
		TRACE(&p->trace, TRACE_WARN, "node.not_listening", "text=\"%s\"", err);
	}
}

static void begin(struct own_address *a)
{
	a->warned = false;
	resolver_unref(a->resolver);
	a->resolver = resolver_new(NULL, a->peers->id, a->addr);
	(void)uv_timer_start(&a->timer, on_timer, 0, EVERY_MS); /* cannot fail: it is not closing */
}

void own_address_set(struct own_address *a, const char *addr)
{
	if (a != NULL && strcmp(a->addr, addr) != 0) {
		(void)snprintf(a->addr, sizeof a->addr, "%s", addr);
		begin(a);
	}
}

void peers_follow_address(struct peers *p, const char *addr)
{
	struct own_address *a = xcalloc(1, sizeof *a);

	p->own_address = a;
	a->peers = p;
	(void)snprintf(a->addr, sizeof a->addr, "%s", addr);
	(void)uv_timer_init(p->loop, &a->timer); /* cannot fail */
	a->timer.data = a;
	if (p->port.httpd == NULL) {
		begin(a);
	}
}

static void on_closed(uv_handle_t *timer)
{
	free(timer->data);
}

void own_address_close(struct own_address *a)
{
	if (a != NULL) {
		resolver_unref(a->resolver);
		uv_close((uv_handle_t *)&a->timer, on_closed);
	}
}
