/*
 * late_port.c - opens the port of a node whose own name did not resolve at its start.
 *
 * Such a node cannot tell which network its operator has chosen, so it only dials. It opens the
 * port once its address resolves, which may be a new one by then.
 */
#include <stdio.h>

#include "daemon/net/listen.h"
#include "daemon/net/peers/internal.h"

#define EVERY_MS 1000u /* arbitrary */

struct late_port {
	struct peers *peers; /* borrowed */
	uv_timer_t timer;
	char addr[RAFT_ADDR_MAX];  /* of `resolver` */
	struct resolver *resolver; /* one reference; NULL: the next lookup has not begun */
};

static void try_to_open(struct peers *p)
{
	char at[RAFT_ADDR_MAX], err[512];

	if (listen_choose(p->own_addr, at, sizeof at, err, sizeof err) < 0 ||
		port_open(p, at, err, sizeof err) < 0) {
		TRACE(&p->trace, TRACE_DEBUG, "node.not_listening", "text=\"%s\"", err);
	} else {
		TRACE(&p->trace, TRACE_INFO, "node.listening", "listen=%s", at);
	}
}

/* listen_choose() would wait for name servers that are away, so a thread asks them first. */
static void on_timer(uv_timer_t *timer)
{
	struct late_port *l = timer->data;
	struct peers *p = l->peers;
	struct sockaddr_storage found;

	if (p->closing) {
		return;
	}
	if (l->resolver == NULL || strcmp(l->addr, p->own_addr) != 0) {
		memcpy(l->addr, p->own_addr, sizeof l->addr);
		resolver_unref(l->resolver);
		l->resolver = resolver_new(NULL, p->id, l->addr);
	}
	if (!resolver_address(l->resolver, 0, &found)) {
		resolver_start(l->resolver);
		return;
	}
	resolver_unref(TAKE(l->resolver));
	try_to_open(p);
	if (p->port.httpd != NULL) {
		late_port_close(TAKE(p->late_port));
	}
}

void peers_listen_later(struct peers *p, const char *addr)
{
	struct late_port *l = xcalloc(1, sizeof *l);

	(void)snprintf(p->own_addr, sizeof p->own_addr, "%s", addr);
	p->late_port = l;
	l->peers = p;
	(void)uv_timer_init(p->loop, &l->timer); /* these cannot fail */
	l->timer.data = l;
	(void)uv_timer_start(&l->timer, on_timer, EVERY_MS, EVERY_MS);
}

static void on_closed(uv_handle_t *timer)
{
	free(timer->data);
}

void late_port_close(struct late_port *l)
{
	if (l != NULL) {
		resolver_unref(l->resolver);
		uv_close((uv_handle_t *)&l->timer, on_closed);
	}
}
