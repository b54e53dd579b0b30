/*
 * dial.c - dials servers side by side, and greets the first that answers: see dial.h.
 */
#include "daemon/net/clients/dial.h"

#include <microhttpd.h>

#include "include/coordfs/util.h"
#include "core/wire.h"
#include "daemon/net/clients/greeting.h"

#define HEAD_START_MS 200u /* of the first address; RFC 8305 suggests 100 to 250 */
#define QUEUED_MS 8000u    /* more for busy servers to answer; arbitrary */

struct attempt {
	struct dial *dial; /* borrowed */
	char addr[RAFT_ADDR_MAX];
	struct resolver *resolver; /* one reference */
	uint64_t delay_ms;         /* after the round has begun, unless all before it have failed */
	struct channel *channel;   /* owned; NULL: not dialled, or failed */
	uint64_t began_ms;
	uint64_t until_ms;
	bool is_member; /* the address is a server's own, and no load balancer's */
	bool failed;
};

struct dial {
	struct uplink_options *o; /* borrowed */
	struct dial_events events;
	struct certs *certs; /* none: the token proves both sides */
	uv_timer_t timer;

	/* The round: */
	struct attempt *attempts; /* owned */
	size_t n;
	const struct attempt *greeted; /* has sent the Hello; NULL: none */
	uint64_t began_ms;
	uint64_t attempt_ms;
	bool moves;
	bool can_wait;
	struct known_cluster only;
	bool slow;
};

static void on_timer(uv_timer_t *timer);

static uint64_t now_ms(const struct dial *d)
{
	return uv_now(d->timer.loop);
}

static void check_in(struct dial *d, uint64_t ms)
{
	(void)uv_timer_start(&d->timer, on_timer, ms, 0); /* cannot fail: it is not closing */
}

static void fail(struct attempt *a, unsigned status, const char *reason)
{
	struct dial *d = a->dial;

	a->failed = true;
	d->greeted = d->greeted == a ? NULL : d->greeted;
	d->events.failed(d->events.ctx, a->addr, status, reason);
	channel_close(TAKE(a->channel));
	check_in(d, 0);
}

/* --- the greeting ------------------------------------------------------------------------ */

static void on_opened(void *ctx, struct channel *c)
{
	struct attempt *a = ctx;
	struct dial *d = a->dial;
	uint8_t binding[GREETING_BINDING_BYTES];
	struct client_token token;
	struct greeting g;
	char ignored[512]; /* the former token stays in use */

	for (size_t i = 0; i < d->n; i++) {
		if (&d->attempts[i] != a) { /* it is dialled again if this server refuses */
			channel_close(TAKE(d->attempts[i].channel));
		}
	}
	d->greeted = a;
	check_in(d, 0);
	if (!d->moves) { /* a server that answers must not have worked for nothing */
		a->until_ms = now_ms(d) + d->attempt_ms;
	}
	if (d->o->token_file != NULL &&
		client_token_load(d->o->token_file, &token, ignored, sizeof ignored) == 0) {
		d->o->token = token;
	}
	channel_binding(c, binding, sizeof binding);
	greeting_make(&g, &d->o->token, d->o->key, binding);
	g.hello.moves = d->moves;
	g.hello.cluster = d->only.token == d->o->token.id ? d->only.id : 0;
	channel_send_message(c, &g.hello.base);
}

static void on_welcome(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct attempt *a = ctx;
	struct dial *d = a->dial;
	Channel__Welcome *w = channel__welcome__unpack(NULL, len, body);
	uint8_t binding[GREETING_BINDING_BYTES];

	channel_binding(c, binding, sizeof binding);
	if (w != NULL && w->status != MHD_HTTP_OK) {
		fail(a, w->status, w->reason);
	} else if (w == NULL || !client_token_verify(&d->o->token.keys, binding, sizeof binding,
					w->token_proof.data, w->token_proof.len)) {
		fail(a, 0, "it is no server of the token's cluster, or the token is mistyped");
	} else if (!w->lanes) {
		fail(a, MHD_HTTP_UPGRADE_REQUIRED,
			"its release is older than 0.5.0: " WIRE_UPGRADE_ADVICE);
	} else {
		const struct attempt won = *a;

		a->channel = NULL;
		dial_cancel(d);
		channel_use_lanes(c);
		d->events.admitted(d->events.ctx, c,
			&(struct admission){won.addr, w->id, w->cluster, now_ms(d) - won.began_ms});
	}
	channel__welcome__free_unpacked(w, NULL);
}

static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	fail(ctx, 0, reason);
}

/* --- the round --------------------------------------------------------------------------- */

static bool is_connected(const struct attempt *a)
{
	return a->channel != NULL && channel_addr(a->channel)[0] != '\0';
}

/* If most members keep this client waiting, they are busy, or there is no majority. To dial them
 * again would only cost the place in their queues. */
static bool is_queued(const struct dial *d)
{
	size_t members = 0, waiting = 0;

	for (const struct attempt *a = d->attempts; a < d->attempts + d->n; a++) {
		members += a->is_member;
		waiting += a->is_member && is_connected(a);
	}
	return !d->moves && d->greeted == NULL && waiting > members / 2;
}

static uint64_t deadline_ms(const struct attempt *a)
{
	return a->until_ms + (a->is_member && is_queued(a->dial) ? QUEUED_MS : 0);
}

/* When an attempt is next to be begun or ended. */
static uint64_t next_check_ms(const struct dial *d)
{
	uint64_t at_ms = UINT64_MAX;

	for (const struct attempt *a = d->attempts; a < d->attempts + d->n; a++) {
		if (a->channel != NULL) {
			at_ms = MIN(at_ms, deadline_ms(a));
		} else if (!a->failed && d->greeted == NULL) {
			at_ms = MIN(at_ms, d->began_ms + a->delay_ms);
		}
	}
	return MAX(at_ms, now_ms(d));
}

/* Returns whether any attempt is still under way. */
static bool end_overdue(struct dial *d)
{
	bool any = false;

	for (struct attempt *a = d->attempts; a < d->attempts + d->n; a++) {
		if (a->channel != NULL && now_ms(d) >= deadline_ms(a)) {
			d->slow = true;
			fail(a, 0, "it does not answer");
		}
		any = any || a->channel != NULL;
	}
	return any;
}

static void on_timer(uv_timer_t *timer)
{
	static const struct channel_events events = {
		.opened = on_opened, .frame = on_welcome, .ended = on_ended};
	struct dial *d = timer->data;
	bool busy = end_overdue(d);

	for (struct attempt *a = d->attempts; a < d->attempts + d->n && d->greeted == NULL; a++) {
		if (!a->failed && a->channel == NULL &&
			(!busy || now_ms(d) - d->began_ms >= a->delay_ms)) {
			a->channel = channel_dial(timer->loop, a->resolver, d->certs, &events, a);
			if (d->can_wait) {
				channel_can_wait(a->channel);
			}
			a->began_ms = now_ms(d);
			a->until_ms = a->began_ms + d->attempt_ms;
			busy = true;
		}
	}
	if (busy) {
		check_in(d, next_check_ms(d) - now_ms(d));
	} else {
		dial_cancel(d);
		d->events.over(d->events.ctx, d->slow);
	}
}

void dial_begin(struct dial *d, const struct dial_round *round)
{
	dial_cancel(d);
	d->attempts = xcalloc(round->n, sizeof *d->attempts);
	d->n = round->n;
	d->began_ms = now_ms(d);
	d->attempt_ms = round->attempt_ms;
	d->moves = round->moves;
	d->can_wait = round->can_wait;
	d->only = round->only;
	d->slow = false;
	for (size_t i = 0; i < d->n; i++) {
		const struct server_addr *to = round->order[i];
		struct attempt *a = &d->attempts[i];

		a->dial = d;
		a->is_member = to->member != 0;
		memcpy(a->addr, to->addr, sizeof a->addr);
		a->resolver = resolver_ref(to->resolver);
		/* A near server that is of no use must not win against a distant one. */
		a->delay_ms = servers_avoids(to, now_ms(d)) ? d->attempt_ms / 2 : HEAD_START_MS;
	}
	check_in(d, 0);
}

void dial_cancel(struct dial *d)
{
	for (size_t i = 0; i < d->n; i++) {
		channel_close(d->attempts[i].channel);
		resolver_unref(d->attempts[i].resolver);
	}
	free(TAKE(d->attempts));
	d->n = 0;
	d->greeted = NULL;
	(void)uv_timer_stop(&d->timer); /* cannot fail */
}

bool dial_has_greeted(const struct dial *d)
{
	return d->greeted != NULL;
}

bool dial_is_busy(const struct dial *d)
{
	return d->n > 0;
}

/* --- life -------------------------------------------------------------------------------- */

struct dial *dial_new(uv_loop_t *loop, struct uplink_options *o, const struct dial_events *events)
{
	struct dial *d = xcalloc(1, sizeof *d);
	int rc = certs_new(&(struct httpd_tls){0}, &d->certs);

	NEED_MEMORY(rc == 0);
	d->o = o;
	d->events = *events;
	(void)uv_timer_init(loop, &d->timer); /* cannot fail */
	d->timer.data = d;
	return d;
}

static void on_closed(uv_handle_t *timer)
{
	struct dial *d = timer->data;

	certs_unref(d->certs);
	free(d);
}

void dial_close(struct dial *d)
{
	dial_cancel(d);
	uv_close((uv_handle_t *)&d->timer, on_closed);
}
