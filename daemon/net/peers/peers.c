/*
 * peers.c - the set of peers; opens and closes everything: see peers.h and peers/internal.h.
 *
 * peers_close() may be called from any callback, so an idle handle does the closing from the loop.
 */
#include "daemon/net/peers/peers.h"

#include <gnutls/crypto.h>

#include "daemon/disk/identity.h"
#include "daemon/net/listen.h"
#include "daemon/net/peers/internal.h"

#define BUFFER_BYTES_DEFAULT (64u << 20)

/* --- the set of peers -------------------------------------------------------------------- */

void peers_set(struct peers *p, const struct raft_config *config)
{
	struct peer *o, *next;

	if (p->closing) {
		return;
	}
	HASH_ITER (hh, p->all, o, next) {
		if (o->resolver != NULL && raft_config_find(config, o->id) == NULL) {
			peer_free(o);
		}
	}
	p->has_moves = false;
	for (size_t i = 0; i < config->n; i++) {
		const struct raft_server *s = &config->servers[i];

		p->has_moves = p->has_moves || s->move != 0;
		if (s->id != p->id) {
			moved_set(peer_get(p, s->id), s);
		} else {
			moved_set_own(p, s);
		}
	}
}

uint64_t peers_silent_ms(const struct peers *p, uint64_t id)
{
	const struct peer *o = peer_find(p, id);

	return o == NULL || o->channel == NULL ? UINT64_MAX : uv_now(p->loop) - o->heard_ms;
}

/* It does no harm to listen on loopback while this node reaches all others itself, or if a tunnel
 * brings them here. */
static bool is_hidden(const struct peers *p)
{
	const struct peer *o = p->all;

	while (o != NULL && peer_is_direct(o)) {
		o = o->hh.next;
	}
	return p->local && !p->was_dialled && (o != NULL || p->all == NULL);
}

enum peer_fault peers_fault(const struct peers *p, uint64_t id)
{
	const struct peer *o = peer_find(p, id);
	enum peer_fault delay;

	if (id == p->id) {
		return is_hidden(p) ? PEER_LOCAL : PEER_WELL;
	}
	if (o == NULL) {
		return PEER_WELL;
	}
	if (peer_is_direct(o)) {
		return probe_fails(o->probe) ? PEER_UNDIALABLE : PEER_WELL;
	}
	if (o->channel != NULL) {
		return PEER_FORWARDED;
	}
	delay = o->dial != NULL && o->dial_via == 0 ? channel_delay(o->dial) : PEER_WELL;
	return delay != PEER_WELL ? delay : o->fault;
}

void peers_send(struct peers *p, uint64_t to, const void *frame, size_t len)
{
	struct peer *o = peer_find(p, to);

	if (o != NULL && o->channel != NULL && o->resolver != NULL && !p->closing) {
		peer_send(o, frame, len);
	}
}

void peers_flush(struct peers *p)
{
	for (struct peer *o = p->all; o != NULL; o = o->hh.next) {
		if (o->channel != NULL) {
			channel_flush(o->channel);
		}
	}
}

/* --- open and close ---------------------------------------------------------------------- */

static void on_closed(uv_handle_t *closer)
{
	struct peers *p = closer->data;
	void (*closed)(void *ctx) = p->closed;
	void *ctx = p->closed_ctx;

	certs_unref(p->certs);
	tls_fini(&p->tls);
	free(p->hosts);
	free(p->secret);
	free(p);
	if (closed != NULL) {
		closed(ctx);
	}
}

static void on_port_closed(void *ctx)
{
	uv_close((uv_handle_t *)&((struct peers *)ctx)->closer, on_closed);
}

static void close_now(uv_idle_t *closer)
{
	struct peers *p = closer->data;

	if (p->port.is_closing) {
		return; /* until the next turn of the loop */
	}
	(void)uv_idle_stop(closer); /* cannot fail */
	while (p->all != NULL) {
		peer_free(p->all);
	}
	while (p->forwards != NULL) {
		forward_free(p->forwards);
	}
	renewal_cancel(p);
	own_address_close(TAKE(p->own_address));
	if (p->port.httpd != NULL) {
		port_close(p, on_port_closed);
	} else {
		on_port_closed(p);
	}
}

void peers_close(struct peers *p, void (*closed)(void *ctx), void *ctx)
{
	ASSERT(!p->closing);
	peers_flush(p);
	p->closing = true;
	p->closed = closed;
	p->closed_ctx = ctx;
	(void)uv_idle_start(&p->closer, close_now); /* cannot fail */
}

struct httpd_tls peers_tls(const struct peers *p)
{
	return tls_shown(&p->tls);
}

const char *peers_browser_authority(const struct peers *p)
{
	return p->tls.browser_authority;
}

/* Returns the list for tls_init(), which the caller frees. */
static char *list_hosts(const struct peers_options *o)
{
	const char *const addrs[] = {o->addr != NULL ? o->addr : o->listen, o->http};
	struct wire_buf b = {0};
	char host[RAFT_ADDR_MAX];
	const char *port;

	for (size_t i = 0; i < ARRAY_SIZE(addrs); i++) {
		if (addrs[i] != NULL && listen_split(addrs[i], host, sizeof host, &port) == 0) {
			wire_buf_print(&b, "%s,", host);
		}
	}
	wire_buf_print(&b, "%s,", o->names != NULL ? o->names : "");
	wire_buf_append(&b, "", 1);
	return (char *)b.data;
}

int peers_open(uv_loop_t *loop, const struct peers_options *o, const struct peers_events *events,
	struct peers **ret_peers, char *err, size_t err_size)
{
	struct peers *p = xcalloc(1, sizeof *p);
	int rc;

	p->loop = loop;
	p->events = *events;
	p->trace = o->trace;
	p->id = o->id;
	p->arrived = o->arrived;
	p->dir = o->dir;
	p->clients = o->clients;
	memcpy(p->uuid, o->uuid, sizeof p->uuid);
	(void)gnutls_rnd(GNUTLS_RND_NONCE, &p->process, sizeof p->process); /* else 0: unknown */
	p->secret = xstrdup(o->secret);
	p->buffer_bytes_max = o->buffer_bytes_max ? o->buffer_bytes_max : BUFFER_BYTES_DEFAULT;
	p->local = o->addr != NULL && o->listen != NULL && identity_addr_local(o->listen) &&
		   !identity_addr_local(o->addr);
	(void)uv_idle_init(loop, &p->closer); /* cannot fail */
	p->closer.data = p;
	p->hosts = list_hosts(o);
	rc = tls_init(&p->tls, o->secret, p->hosts, err, err_size);
	if (rc == 0) {
		rc = port_open(p, o->listen, err, err_size);
	}
	if (rc < 0) {
		peers_close(p, NULL, NULL);
		return rc;
	}
	TRACE(&p->trace, TRACE_INFO, "peers.tls", "text=\"no plain HTTP from other machines\"");
	*ret_peers = p;
	return 0;
}
