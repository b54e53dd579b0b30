/*
 * uplink.c - a client mount's channel to one of the servers: see uplink.h.
 */
#include "core/daemon/io/clients/uplink.h"

#include <microhttpd.h>
#include <stdio.h>

#include "coordfs/util.h"
#include "core/daemon/io/clients/greeting.h"
#include "core/daemon/io/clients/servers.h"
#include "core/daemon/io/channel/channel.h"
#include "core/wire.h"

/* Well within a lease. It grows while servers are slow, as when many clients dial at once. */
#define ATTEMPT_MS 1000u
#define ATTEMPT_MAX_MS 8000u
/* After all servers have failed, at most. Clients choose at random, so that they spread. */
#define PAUSE_MS 300u
#define REFUSED_PAUSE_MS 3000u
/* A channel that lived this long was healthy. */
#define HEALTHY_MS 1000u
/* A server may not have applied a new token yet. */
#define REFUSED_MS 2000u
#define QUEUED_MAX (64u << 20) /* as between nodes */

struct uplink {
	struct uplink_options o;
	struct uplink_events events;
	struct certs *certs; /* none: the token proves both sides */
	struct servers servers;
	uv_timer_t timer; /* ends an attempt, or begins the next one */

	struct channel *channel;  /* owned; NULL: between two attempts */
	char addr[RAFT_ADDR_MAX]; /* of `channel` */
	bool is_up;               /* events.up was called last, not events.down */
	bool was_up;              /* ever */
	uint64_t up_ms;
	char fault[RAFT_ADDR_MAX + TRACE_NAME_BYTES(GREETING_REASON_MAX) + 2]; /* the last one */

	/* Since the last healthy channel: */
	size_t failures;
	uint32_t attempt_ms;
	uint64_t refused_ms; /* the first refusal of the token; 0: none */
	bool warned;
};

static void on_timer(uv_timer_t *timer);

static uint64_t now_ms(const struct uplink *u)
{
	return uv_now(u->timer.loop);
}

static void wake(struct uplink *u, uint64_t in_ms)
{
	(void)uv_timer_start(&u->timer, on_timer, in_ms, 0); /* cannot fail: it is not closing */
}

/* Logs the first failure of each server, and warns once when all have failed. */
static void fail(struct uplink *u, const char *event, const char *reason, size_t len)
{
	char quoted[TRACE_NAME_BYTES(GREETING_REASON_MAX)];
	uint64_t pause_ms = u->refused_ms != 0 && u->was_up ? REFUSED_PAUSE_MS : PAUSE_MS;

	(void)trace_name(quoted, reason, MIN(len, GREETING_REASON_MAX));
	(void)snprintf(u->fault, sizeof u->fault, "%s: %s", u->addr, quoted);
	if (u->is_up && now_ms(u) - u->up_ms >= HEALTHY_MS) {
		u->failures = 0;
		u->attempt_ms = ATTEMPT_MS;
		u->warned = false;
	}
	u->failures++;
	TRACE(&u->o.trace, u->is_up || u->failures <= u->servers.n ? TRACE_INFO : TRACE_DEBUG,
		event, "addr=%s reason=%s", u->addr, quoted);
	if (u->failures > u->servers.n && !u->warned) {
		u->warned = true;
		TRACE(&u->o.trace, TRACE_WARN, "server.not_reached",
			"text=\"no server admits this client, retrying\" addr=%s reason=%s",
			u->addr, quoted);
	}
	channel_close(TAKE(u->channel));
	wake(u, !u->is_up && u->failures % u->servers.n == 0 ? uv_hrtime() % pause_ms : 0);
}

static void fail_for(struct uplink *u, const char *reason)
{
	fail(u, "server.down", reason, strlen(reason));
}

/* --- frames ------------------------------------------------------------------------------ */

static void on_frame(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct uplink *u = ctx;

	if (greeting_is_goodbye(body)) {
		fail(u, "server.cut_off", (const char *)body + 1, len - 1);
	} else {
		u->events.frame(u->events.ctx, body, len);
	}
}

/* A server cannot tell a client why it cuts it off while other bytes wait for that client. */
static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	struct uplink *u = ctx;

	fail_for(u, u->is_up && fault == PEER_BREAKS_OFF
			    ? "it has closed the connection: it has stopped, or this client has "
			      "read too slowly"
			    : reason);
}

void uplink_leave(struct uplink *u, const char *why)
{
	if (u->is_up && u->channel != NULL) {
		fail_for(u, why);
	}
}

const char *uplink_fault(const struct uplink *u)
{
	return u->fault[0] != '\0' ? u->fault : "none has answered yet";
}

void uplink_send(struct uplink *u, const void *frame, size_t len)
{
	if (u->is_up && u->channel != NULL && channel_queued(u->channel) + len > QUEUED_MAX) {
		fail_for(u, "too many bytes wait for it");
	} else if (u->is_up && u->channel != NULL) {
		channel_send(u->channel, frame, len);
	}
}

void uplink_flush(struct uplink *u)
{
	if (u->is_up && u->channel != NULL) {
		channel_flush(u->channel);
	}
}

/* --- dialling ---------------------------------------------------------------------------- */

static void refused(struct uplink *u, const Channel__Welcome *w)
{
	char text[RAFT_ADDR_MAX + 128];

	if (w->status == MHD_HTTP_FORBIDDEN && u->refused_ms == 0) {
		u->refused_ms = now_ms(u);
	}
	fail(u, "server.refused", w->reason, strlen(w->reason));
	if (w->status == MHD_HTTP_FORBIDDEN && !u->was_up && u->failures >= u->servers.n &&
		now_ms(u) - u->refused_ms >= REFUSED_MS) {
		(void)snprintf(text, sizeof text,
			"%s refuses the token: it is unknown, revoked or expired: make a new one "
			"with 'coordctl token --client'",
			u->addr);
		u->events.refused(u->events.ctx, text);
	}
}

static void on_welcome(void *ctx, struct channel *c, const void *body, size_t len)
{
	static const struct channel_events events = {.frame = on_frame, .ended = on_ended};
	struct uplink *u = ctx;
	Channel__Welcome *w = channel__welcome__unpack(NULL, len, body);
	uint8_t binding[GREETING_BINDING_BYTES];

	channel_binding(c, binding, sizeof binding);
	if (w != NULL && w->status != MHD_HTTP_OK) {
		refused(u, w);
	} else if (w == NULL || !client_token_verify(&u->o.token.keys, binding, sizeof binding,
					w->token_proof.data, w->token_proof.len)) {
		fail_for(u, "it is no server of the token's cluster, or the token is mistyped");
	} else {
		(void)uv_timer_stop(&u->timer); /* cannot fail */
		channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, u);
		u->is_up = u->was_up = true;
		u->up_ms = now_ms(u);
		u->refused_ms = 0;
		TRACE(&u->o.trace, TRACE_INFO, "server.up", "id=%" PRIu64 " addr=%s", w->id,
			u->addr);
		u->events.up(u->events.ctx, w->id);
	}
	channel__welcome__free_unpacked(w, NULL);
}

static void on_opened(void *ctx, struct channel *c)
{
	struct uplink *u = ctx;
	uint8_t binding[GREETING_BINDING_BYTES];
	struct client_token token;
	struct greeting g;
	char ignored[512]; /* the former token stays in use */

	if (!channel_is_framed(c)) {
		fail_for(u, "this is not the port of a node, or its release has no client mounts");
		return;
	}
	if (u->o.token_file != NULL &&
		client_token_load(u->o.token_file, &token, ignored, sizeof ignored) == 0) {
		u->o.token = token;
	}
	channel_binding(c, binding, sizeof binding);
	greeting_make(&g, &u->o.token, u->o.key, binding);
	channel_send_message(c, &g.hello.base);
}

static void on_timer(uv_timer_t *timer)
{
	static const struct channel_events events = {on_opened, on_welcome, on_ended};
	struct uplink *u = timer->data;
	const struct server_addr *next;

	if (u->channel != NULL) {
		if (u->failures >= u->servers.n) {
			u->attempt_ms = MIN(2 * u->attempt_ms, ATTEMPT_MAX_MS);
		}
		fail_for(u, "it does not answer");
		return;
	}
	next = servers_next(&u->servers);
	memcpy(u->addr, next->addr, sizeof u->addr);
	u->channel = channel_dial(timer->loop, next->resolver, u->certs, &events, u);
	wake(u, u->attempt_ms);
	if (u->is_up) {
		u->is_up = false;
		u->events.down(u->events.ctx);
	}
}

/* --- life -------------------------------------------------------------------------------- */

void uplink_set_servers(struct uplink *u, const struct raft_config *config)
{
	servers_learn(&u->servers, config);
}

struct uplink *uplink_new(
	uv_loop_t *loop, const struct uplink_options *o, const struct uplink_events *events)
{
	struct uplink *u = xcalloc(1, sizeof *u);
	int rc = certs_new(&(struct httpd_tls){0}, &u->certs);

	ASSERT(rc == 0); /* fails only without memory, like xmalloc() */
	u->o = *o;
	u->events = *events;
	u->attempt_ms = ATTEMPT_MS;
	servers_init(&u->servers, o->dir, o->servers);
	(void)uv_timer_init(loop, &u->timer); /* cannot fail */
	u->timer.data = u;
	wake(u, 0);
	return u;
}

static void on_closed(uv_handle_t *timer)
{
	struct uplink *u = timer->data;

	servers_fini(&u->servers);
	certs_unref(u->certs);
	free(u);
}

void uplink_close(struct uplink *u)
{
	if (u != NULL) {
		uplink_flush(u);
		channel_close(u->channel);
		uv_close((uv_handle_t *)&u->timer, on_closed);
	}
}
