/*
 * fallback.c - checks from time to time that a client reaches a second server.
 */
#include "daemon/net/clients/fallback.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "daemon/net/channel/channel.h"

/* Each pause is up to twice as long, so that clients spread. All are arbitrary. */
#define WELL_MS 60000u /* after a success: 5,000 clients make 56 connections a second */
#define SOON_MS 2000u  /* otherwise; no server has had any work */
#define FAULTY_MS 5000u
#define FAILURES_MIN 3u /* checks in a row: one may meet a restart */

struct fallback {
	const struct servers *servers; /* borrowed */
	fallback_live_fn *is_live;
	void *ctx;
	struct certs *certs; /* none: there is no handshake */
	uv_timer_t timer;
	uint64_t server; /* 0: none has admitted the client yet */
	char addr[RAFT_ADDR_MAX];
	unsigned failures;
	char fault[RAFT_ADDR_MAX + 128];

	/* The check under way: */
	struct channel *channel; /* owned; NULL: there is none */
	size_t next;             /* in servers->at */
	char dialled[RAFT_ADDR_MAX];
};

static void on_timer(uv_timer_t *timer);

static void check_later(struct fallback *f, uint64_t ms)
{
	channel_close(TAKE(f->channel));
	(void)uv_timer_start(&f->timer, on_timer, ms + uv_hrtime() % ms, 0); /* cannot fail */
}

/* --- which addresses count ---------------------------------------------------------------- */

static bool is_same_place(const struct server_addr *a, const struct server_addr *b)
{
	struct sockaddr_storage of_a, of_b;

	if (!resolver_address(a->resolver, 0, &of_a)) {
		return false;
	}
	for (size_t i = 0; resolver_address(b->resolver, i, &of_b); i++) {
		if (memcmp(&of_a, &of_b,
			    of_a.ss_family == AF_INET ? sizeof(struct sockaddr_in)
						      : sizeof(struct sockaddr_in6)) == 0) {
			return true;
		}
	}
	return false;
}

/* The member that an address leads to, also under another name. 0: unknown. */
static uint64_t member_at(const struct servers *s, const struct server_addr *a)
{
	for (const struct server_addr *own = s->at; own < s->at + s->n && a->member == 0; own++) {
		if (own->member != 0 && is_same_place(a, own)) {
			return own->member;
		}
	}
	return a->member;
}

static bool may_lead_elsewhere(const struct fallback *f, const struct server_addr *a)
{
	const uint64_t member = member_at(f->servers, a);

	return strcmp(a->addr, f->addr) != 0 && member != f->server &&
	       (member == 0 || f->is_live(f->ctx, member));
}

static bool has_other_live_server(const struct fallback *f)
{
	const struct servers *s = f->servers;

	for (const struct server_addr *a = s->at; a < s->at + s->n; a++) {
		if (a->member != 0 && a->member != f->server && f->is_live(f->ctx, a->member)) {
			return true;
		}
	}
	return false;
}

/* A client that was given one address, which is no server's own, may use a load balancer. */
static bool may_use_balancer(const struct fallback *f)
{
	const struct servers *s = f->servers;

	return s->n_named == 1 && strcmp(s->at[0].addr, f->addr) == 0 && member_at(s, s->at) == 0;
}

/* --- a check ------------------------------------------------------------------------------ */

static void dial_next(struct fallback *f);

static void on_reached(void *ctx, struct channel *c)
{
	struct fallback *f = ctx;

	f->failures = 0;
	check_later(f, WELL_MS);
}

/* Clients with the same fault have the same text, so that they share one entry of the status. */
static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	struct fallback *f = ctx;

	(void)snprintf(f->fault, sizeof f->fault, "it reaches node %" PRIu64 ", but not %s (%s)",
		f->server, f->dialled, reason);
	channel_close(TAKE(f->channel));
	dial_next(f);
}

static void dial_next(struct fallback *f)
{
	static const struct channel_events events = {.reached = on_reached, .ended = on_ended};

	while (f->next < f->servers->n) {
		const struct server_addr *a = &f->servers->at[f->next++];

		if (may_lead_elsewhere(f, a)) {
			memcpy(f->dialled, a->addr, sizeof f->dialled);
			f->channel = channel_dial(f->timer.loop, a->resolver, f->certs, &events, f);
			return;
		}
	}
	f->failures = MIN(f->failures + 1, FAILURES_MIN);
	check_later(f, f->failures < FAILURES_MIN ? SOON_MS : FAULTY_MS);
}

/* The client may never have dialled its server by that name. member_at() needs the answer. */
static void look_up_own_server(const struct fallback *f)
{
	const struct servers *s = f->servers;

	for (const struct server_addr *a = s->at; a < s->at + s->n; a++) {
		if (a->member == f->server) {
			resolver_start(a->resolver);
		}
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct fallback *f = timer->data;

	if (f->is_live == NULL || !has_other_live_server(f)) {
		f->failures = 0;
		check_later(f, FAULTY_MS);
		return;
	}
	look_up_own_server(f);
	f->next = 0;
	dial_next(f);
}

/* --- life --------------------------------------------------------------------------------- */

/* Thousands of clients move when a server dies, so only the first server brings an early check. */
void fallback_server_is(struct fallback *f, uint64_t server, const char *addr)
{
	if (server != f->server) {
		f->failures = 0;
		check_later(f, f->server == 0 ? SOON_MS : WELL_MS);
	}
	f->server = server;
	(void)snprintf(f->addr, sizeof f->addr, "%s", addr);
}

const char *fallback_fault(const struct fallback *f)
{
	return f->failures == FAILURES_MIN && !may_use_balancer(f) ? f->fault : NULL;
}

struct fallback *fallback_new(
	uv_loop_t *loop, const struct servers *servers, fallback_live_fn *is_live, void *ctx)
{
	struct fallback *f = xcalloc(1, sizeof *f);
	int rc = certs_new(&(struct httpd_tls){0}, &f->certs);

	NEED_MEMORY(rc == 0);
	f->servers = servers;
	f->is_live = is_live;
	f->ctx = ctx;
	(void)uv_timer_init(loop, &f->timer); /* cannot fail */
	f->timer.data = f;
	return f;
}

static void on_closed(uv_handle_t *timer)
{
	struct fallback *f = timer->data;

	certs_unref(f->certs);
	free(f);
}

void fallback_close(struct fallback *f)
{
	channel_close(f->channel);
	uv_close((uv_handle_t *)&f->timer, on_closed);
}
