/*
 * own_address.c - keeps the port at this node's address, if the operator has not said where.
 *
 * A node whose name did not resolve at its start listens at the name's former address until it
 * does. If the machine lacks that address, the node cannot tell which network its operator has
 * chosen, so it only dials. A node that learns of its move takes its port along. Nothing here waits
 * for a name server.
 */
#include <stdio.h>

#include "daemon/net/listen.h"
#include "daemon/net/peers/internal.h"

#define EVERY_MS 1000u /* arbitrary */

struct own_address {
	struct peers *peers;       /* borrowed */
	uv_timer_t timer;          /* runs until the port is at `addr` */
	char addr[RAFT_ADDR_MAX];  /* where the port is, or shall be */
	char at[RAFT_ADDR_MAX];    /* where this file has last opened the port for `addr` */
	struct resolver *resolver; /* of `addr`; one reference */
	bool warned;               /* that the port cannot be opened at `addr` */
	bool warned_of_name;       /* that `addr` does not resolve */
};

static bool has_channel(const struct peers *p)
{
	const struct peer *o = p->all;

	while (o != NULL && o->channel == NULL) {
		o = o->hh.next;
	}
	return o != NULL;
}

/* `is_former`: no lookup has confirmed the addresses. false: the port stays as it is for now. */
static bool choose(const struct own_address *a, bool is_former, char *ret_at, size_t size)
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
	return i > 0 && !is_former && (a->peers->port.httpd == NULL || !has_channel(a->peers));
}

static void warn_of_name(struct own_address *a)
{
	if (a->peers->port.httpd == NULL && !a->warned_of_name) {
		a->warned_of_name = true;
		TRACE(&a->peers->trace, TRACE_WARN, "node.unknown_name", "addr=%s text=\"%s\"",
			a->addr,
			"this name does not resolve, so the port for other nodes stays closed "
			"until it "
			"does");
	}
}

/* Returns whether the port is at `at`. */
static bool open_at(struct own_address *a, const char at[RAFT_ADDR_MAX])
{
	struct peers *p = a->peers;
	char err[512];

	if (p->port.httpd != NULL && strcmp(a->at, at) == 0) {
		return true;
	}
	if (port_move(p, at, err, sizeof err) == 0) {
		(void)snprintf(a->at, sizeof a->at, "%s", at);
		TRACE(&p->trace, TRACE_INFO, "node.listening", "listen=%s", at);
		return true;
	}
	if (!a->warned) {
		a->warned = true;
		TRACE(&p->trace, TRACE_WARN, "node.not_listening", "text=\"%s\"", err);
	}
	return false;
}

static void on_timer(uv_timer_t *timer)
{
	struct own_address *a = timer->data;
	/* In this order, and before the addresses: a lookup may end meanwhile. */
	const bool has_ended = !resolver_is_busy(a->resolver);
	const bool is_former = resolver_is_inherited(a->resolver);
	char at[RAFT_ADDR_MAX];

	if (a->peers->closing || a->peers->port.is_closing) {
		return;
	}
	if (!choose(a, is_former, at, sizeof at)) {
		if (has_ended) {
			warn_of_name(a);
		}
	} else if (open_at(a, at) && !is_former) {
		(void)uv_timer_stop(timer); /* cannot fail */
		return;
	}
	resolver_start(a->resolver);
}

static void begin(struct own_address *a)
{
	a->warned = a->warned_of_name = false;
	a->at[0] = '\0';
	(void)uv_timer_start(&a->timer, on_timer, 0, EVERY_MS); /* cannot fail: it is not closing */
}

void own_address_set(struct own_address *a, const char *addr)
{
	if (a != NULL && strcmp(a->addr, addr) != 0) {
		(void)snprintf(a->addr, sizeof a->addr, "%s", addr);
		resolver_unref(a->resolver);
		a->resolver = resolver_new(a->peers->dir, a->peers->id, addr);
		resolver_start(a->resolver);
		begin(a);
	}
}

void peers_follow_address(struct peers *p, const char *addr, struct resolver *r)
{
	struct own_address *a = xcalloc(1, sizeof *a);

	p->own_address = a;
	a->peers = p;
	a->resolver = resolver_ref(r);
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
