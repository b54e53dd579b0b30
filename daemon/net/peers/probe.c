/*
 * probe.c - finds out whether a peer can be dialled at its address.
 *
 * A channel does not show that: the peer may have dialled it, or the address may have changed
 * since. So the node sends each peer a trial Hello from time to time, on a connection of its own.
 * The result is for reports only.
 */
#include <microhttpd.h>

#include "daemon/net/peers/internal.h"

/* All three are arbitrary. A probe costs each side a handshake. */
#define EVERY_MS 10000u
#define SOON_MS 1000u
#define FAILURES_MIN 3u /* in a row: one may be a lost packet */

struct probe {
	struct peer *peer; /* borrowed */
	uv_timer_t timer;
	struct channel *channel; /* owned; NULL: none is under way */
	unsigned failures;
};

static void on_timer(uv_timer_t *timer);

static void schedule(struct probe *p, uint64_t in_ms)
{
	channel_close(TAKE(p->channel));
	(void)uv_timer_start(&p->timer, on_timer, in_ms, 0); /* cannot fail: it is not closing */
}

static void finish(struct probe *p, bool reached)
{
	p->failures = reached ? 0 : MIN(p->failures + 1, FAILURES_MIN);
	schedule(p, reached ? EVERY_MS : SOON_MS);
}

static void on_opened(void *ctx, struct channel *c)
{
	const struct probe *p = ctx;
	Channel__Hello hello = peer_hello(p->peer);

	hello.trial = true;
	channel_send_message(c, &hello.base);
}

static void on_answered(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct probe *p = ctx;
	Channel__Welcome *w = channel__welcome__unpack(NULL, len, body);
	const unsigned status = w != NULL ? w->status : 0;

	channel__welcome__free_unpacked(w, NULL);
	if (status == MHD_HTTP_OK || status == MHD_HTTP_SEE_OTHER) {
		/* 0.5.0 takes a trial for a new channel, so it gets no further one. */
		probe_close(TAKE(p->peer->probe));
	} else {
		finish(p, status == MHD_HTTP_NO_CONTENT);
	}
}

static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	finish(ctx, false);
}

static void on_timer(uv_timer_t *timer)
{
	static const struct channel_events events = {
		.opened = on_opened, .frame = on_answered, .ended = on_ended};
	struct probe *p = timer->data;
	const struct peer *o = p->peer;

	if (o->resolver != NULL && peer_is_direct(o)) {
		p->channel = channel_dial(o->peers->loop, o->resolver, o->peers->certs, &events, p);
	} else {
		p->failures = 0;
		schedule(p, SOON_MS);
	}
}

struct probe *probe_open(struct peer *o)
{
	struct probe *p = xcalloc(1, sizeof *p);

	p->peer = o;
	(void)uv_timer_init(o->peers->loop, &p->timer); /* cannot fail */
	p->timer.data = p;
	schedule(p, SOON_MS);
	return p;
}

bool probe_fails(const struct probe *p)
{
	return p != NULL && p->failures == FAILURES_MIN;
}

static void on_closed(uv_handle_t *timer)
{
	free(timer->data);
}

void probe_close(struct probe *p)
{
	if (p != NULL) {
		channel_close(p->channel);
		uv_close((uv_handle_t *)&p->timer, on_closed);
	}
}
