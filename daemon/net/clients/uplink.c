/*
 * uplink.c - a client mount's channel to one of the servers: see uplink.h.
 */
#include "daemon/net/clients/uplink.h"

#include <microhttpd.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "daemon/net/clients/dial.h"
#include "daemon/net/clients/fallback.h"
#include "daemon/net/clients/greeting.h"
#include "core/wire.h"

/* Well within a lease. It grows on a slow network, and when many clients dial at once. */
#define ATTEMPT_MS 1000u
#define ATTEMPT_MAX_MS 8000u
/* After all servers have failed, at most. Clients choose at random, so that they spread. */
#define PAUSE_MS 300u
#define REFUSED_PAUSE_MS 3000u
/* A channel that lived this long was healthy. */
#define HEALTHY_MS 1000u
/* A server may not have applied a new token yet. */
#define REFUSED_MS 2000u
/* Between two attempts to move home, at most; it doubles from the first to the second. */
#define MOVE_PAUSE_MS 1000u
#define MOVE_PAUSE_MAX_MS 8000u
/* The home may take twice as long to admit the client as its server did, and this. So a client does
 * not move from a server next to it to one at another site. */
#define MOVE_SLACK_MS 100u
/* A starting client waits so long for the name server, before it dials the IP addresses of a former
 * process. The first calls on the mount wait for three seconds. */
#define LOOKUP_MS 2000u
#define LOOKUP_POLL_MS 5u
#define QUEUED_MAX (64u << 20) /* as between nodes */

struct uplink {
	struct uplink_options o;
	struct uplink_events events;
	struct servers servers;
	struct dial *dial;         /* owned */
	struct fallback *fallback; /* owned */
	uv_timer_t timer;          /* begins the next round of `dial` */

	struct channel *channel; /* owned; NULL: no server has this client */
	const char *seeks;       /* borrowed: why `channel` is to be replaced; NULL: it is not */
	bool is_up;              /* events.up was called last, not events.down */
	char fault[RAFT_ADDR_MAX + TRACE_NAME_BYTES(GREETING_REASON_MAX) + 2]; /* the last one */

	uint64_t lookup_ms; /* when the lookups before the next round began; 0: they have not */

	/* Of `channel`, or of the last one: */
	char addr[RAFT_ADDR_MAX]; /* empty: there was none */
	uint64_t server;
	uint64_t token; /* its id */
	uint64_t up_ms;
	uint64_t took_ms; /* from dialling to being admitted */
	uint64_t move_pause_ms;

	/* Since the last healthy channel: */
	size_t failures;
	size_t short_lived; /* channels */
	uint64_t attempt_ms;
	uint64_t refused_ms;              /* the first refusal of the token; 0: none */
	char refused_addr[RAFT_ADDR_MAX]; /* of a refusal of the token in this round, or empty */
	bool warned;

	/* In this round: */
	bool takes_any; /* the client does not ask for its own cluster */
	bool own_answered;
	bool other_answered;
	uint64_t other_ms; /* since when only other clusters have answered; 0: not so */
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
static void note_failure(
	struct uplink *u, const char *event, const char *addr, const char *reason, size_t len)
{
	char quoted[TRACE_NAME_BYTES(GREETING_REASON_MAX)];

	(void)trace_name(quoted, reason, MIN(len, GREETING_REASON_MAX));
	(void)snprintf(u->fault, sizeof u->fault, "%s: %s", addr, quoted);
	u->failures++;
	TRACE(&u->o.trace, u->is_up || u->failures <= u->servers.n ? TRACE_INFO : TRACE_DEBUG,
		event, "addr=%s reason=%s", addr, quoted);
	if (u->failures > u->servers.n && !u->warned) {
		u->warned = true;
		TRACE(&u->o.trace, TRACE_WARN, "server.not_reached",
			"text=\"no server admits this client, retrying\" addr=%s reason=%s", addr,
			quoted);
	}
}

static uint64_t first_attempt_ms(const struct uplink *u)
{
	return MIN(MAX(2 * u->took_ms, ATTEMPT_MS), ATTEMPT_MAX_MS);
}

/* Ends the channel. A server whose channels keep ending at once must not be dialled first. */
static void end_channel(struct uplink *u, const char *event, const char *reason, size_t len)
{
	if (TAKE(u->seeks) != NULL) {
		servers_avoid(&u->servers, u->addr, now_ms(u));
	}
	if (now_ms(u) - u->up_ms >= HEALTHY_MS) {
		u->failures = u->short_lived = 0;
		u->attempt_ms = first_attempt_ms(u);
		u->warned = false;
	} else if (++u->short_lived > 2) {
		servers_avoid(&u->servers, u->addr, now_ms(u));
	}
	note_failure(u, event, u->addr, reason, len);
	channel_close(TAKE(u->channel));
}

/* A search goes on: a server ends the old channel when it admits the same client again. */
static void fail(struct uplink *u, const char *event, const char *reason, size_t len)
{
	if (u->seeks == NULL) {
		dial_cancel(u->dial); /* an attempt to move */
	}
	end_channel(u, event, reason, len);
	wake(u, 0);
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

static void on_busy(void *ctx, struct channel *c, bool ordered)
{
	const struct uplink *u = ctx;

	if (ordered && u->events.busy != NULL) {
		u->events.busy(u->events.ctx);
	}
}

/* A server cannot tell a client why it cuts it off while other bytes wait for that client. */
static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	struct uplink *u = ctx;

	fail_for(u, fault == PEER_BREAKS_OFF
			    ? "it has closed the connection: it has stopped, or this client has "
			      "read too slowly"
			    : reason);
}

void uplink_leave(struct uplink *u, const char *why)
{
	if (u->channel != NULL) {
		servers_avoid(&u->servers, u->addr, now_ms(u));
		fail_for(u, why);
	}
}

const char *uplink_fault(const struct uplink *u)
{
	return u->fault[0] != '\0' ? u->fault : "none has answered yet";
}

const char *uplink_fallback_fault(const struct uplink *u)
{
	return u->channel != NULL ? fallback_fault(u->fallback) : NULL;
}

void uplink_send(struct uplink *u, const void *frame, size_t len)
{
	if (u->channel != NULL && channel_queued(u->channel) + len > QUEUED_MAX) {
		fail_for(u, "too many bytes wait for it");
	} else if (u->channel != NULL) {
		channel_send(u->channel, frame, len);
	}
}

void uplink_flush(struct uplink *u)
{
	if (u->channel != NULL) {
		channel_flush(u->channel);
	}
}

/* --- dialling ---------------------------------------------------------------------------- */

/* NULL: the client is at home, or should not go there now. A frame that is half sent or half
 * received would be sent again. */
static const struct server_addr *home_to_move_to(const struct uplink *u)
{
	const struct server_addr *home = servers_home(&u->servers);

	return home != NULL && home->member != u->server && strcmp(home->addr, u->addr) != 0 &&
			       !servers_avoids(home, now_ms(u)) &&
			       channel_buffered(u->channel) == 0 &&
			       u->events.may_move(u->events.ctx)
		       ? home
		       : NULL;
}

/* The time is random, so that not all clients of a server come back at once. */
static void move_later(struct uplink *u)
{
	wake(u, u->move_pause_ms / 2 + uv_hrtime() % (u->move_pause_ms / 2));
	u->move_pause_ms = MIN(2 * u->move_pause_ms, MOVE_PAUSE_MAX_MS);
}

void uplink_seek(struct uplink *u, const char *why)
{
	/* After the Hello it is too late to stay: the present server may replace the channel. */
	if (u->channel == NULL || (u->seeks != NULL && dial_has_greeted(u->dial))) {
		return;
	}
	u->seeks = why;
	dial_cancel(u->dial);
	if (why != NULL) {
		servers_avoid(&u->servers, u->addr, now_ms(u));
		u->attempt_ms = first_attempt_ms(u);
		wake(u, 0);
	} else {
		servers_accept(&u->servers, u->addr);
		move_later(u);
	}
}

static bool needs_server(const struct uplink *u)
{
	return u->channel == NULL || u->seeks != NULL;
}

static void report_down(struct uplink *u)
{
	if (u->is_up) {
		u->is_up = false;
		u->events.down(u->events.ctx);
	}
}

static void note_cluster(struct uplink *u, const struct admission *by)
{
	const struct known_cluster known = u->servers.cluster;

	u->other_ms = 0;
	if (by->cluster == 0) {
		return;
	}
	if (known.id != 0 && known.id != by->cluster && known.token == u->o.token.id) {
		TRACE(&u->o.trace, TRACE_WARN, "server.other_cluster",
			"text=\"no server of its cluster answers, so this client changes to "
			"another cluster that accepts its token\" addr=%s",
			by->addr);
	}
	servers_set_cluster(&u->servers, (struct known_cluster){by->cluster, u->o.token.id});
}

static void on_admitted(void *ctx, struct channel *c, const struct admission *by)
{
	static const struct channel_events events = {
		.frame = on_frame, .ended = on_ended, .busy = on_busy};
	struct uplink *u = ctx;

	if (u->seeks != NULL) {
		end_channel(u, "server.down", u->seeks, strlen(u->seeks));
	} else if (u->channel != NULL) {
		TRACE(&u->o.trace, TRACE_INFO, "server.down",
			"addr=%s reason=\"this client moves, to spread the load\"", u->addr);
		channel_flush(u->channel);
		channel_close(TAKE(u->channel));
	}
	report_down(u);
	channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, u);
	u->channel = c;
	u->is_up = true;
	(void)snprintf(u->addr, sizeof u->addr, "%s", by->addr);
	u->server = by->server;
	u->token = u->o.token.id;
	u->up_ms = now_ms(u);
	u->took_ms = by->took_ms;
	u->refused_ms = 0;
	u->move_pause_ms = MOVE_PAUSE_MS;
	note_cluster(u, by);
	fallback_server_is(u->fallback, u->server, u->addr);
	move_later(u);
	TRACE(&u->o.trace, TRACE_INFO, "server.up", "id=%" PRIu64 " addr=%s", u->server, u->addr);
	u->events.up(u->events.ctx, u->server);
}

static void on_failed(void *ctx, const char *addr, unsigned status, const char *reason)
{
	struct uplink *u = ctx;

	if (u->channel != NULL) {
		return; /* the client still has a server */
	}
	if (status == MHD_HTTP_MISDIRECTED_REQUEST) {
		u->other_answered = true;
	} else if (status != 0) {
		u->own_answered = true;
	}
	/* Another cluster cannot revoke the token of a client that has been up. */
	if (status == MHD_HTTP_FORBIDDEN && (!u->takes_any || u->addr[0] == '\0')) {
		u->refused_ms = u->refused_ms != 0 ? u->refused_ms : now_ms(u);
		(void)snprintf(u->refused_addr, sizeof u->refused_addr, "%s", addr);
	}
	note_failure(
		u, status != 0 ? "server.refused" : "server.down", addr, reason, strlen(reason));
}

static void on_round_over(void *ctx, bool slow)
{
	struct uplink *u = ctx;
	const bool was_up = u->addr[0] != '\0';
	char text[RAFT_ADDR_MAX + 128];

	if (!needs_server(u)) {
		move_later(u);
		return;
	}
	if (u->own_answered || !u->other_answered) {
		u->other_ms = 0;
	} else if (u->other_ms == 0) {
		u->other_ms = now_ms(u);
	}
	u->attempt_ms = slow ? MIN(2 * u->attempt_ms, ATTEMPT_MAX_MS) : u->attempt_ms;
	wake(u, uv_hrtime() % (u->refused_ms != 0 && was_up ? REFUSED_PAUSE_MS : PAUSE_MS));
	if (u->refused_addr[0] == '\0' ||
		(u->o.token.id != u->token && now_ms(u) - u->refused_ms < REFUSED_MS)) {
		return;
	}
	if (!was_up) {
		(void)snprintf(text, sizeof text,
			"%s refuses the token: it is unknown, revoked or expired: make a new one "
			"with 'coordctl token --client'",
			u->refused_addr);
		u->events.refused(u->events.ctx, text);
	} else if (u->events.revoked != NULL) {
		u->events.revoked(u->events.ctx);
	}
}

/* Clients that have lost their server together must not try again together. A random time limit
 * spreads them, and unlike a pause lets each keep its place in the server's queue. */
static void dial_all(struct uplink *u)
{
	const struct server_addr *order[SERVERS_MAX];
	struct dial_round round = {.order = order,
		.n = u->servers.n,
		.attempt_ms = u->attempt_ms,
		.can_wait = u->events.can_wait(u->events.ctx)};

	if (round.can_wait) {
		round.attempt_ms += uv_hrtime() % (u->attempt_ms / 2);
	}
	u->takes_any = u->other_ms != 0 && now_ms(u) - u->other_ms >= u->o.switch_ms;
	if (!u->takes_any) {
		round.only = u->servers.cluster;
	}
	u->own_answered = u->other_answered = false;
	u->refused_addr[0] = '\0';
	servers_order(&u->servers, u->addr, now_ms(u), order);
	dial_begin(u->dial, &round);
}

/* A client that has been up, or takes a session over, is no copy of another machine's client. */
static bool awaits_lookups(struct uplink *u)
{
	if (u->addr[0] != '\0' || !u->events.can_wait(u->events.ctx)) {
		return false;
	}
	if (u->lookup_ms == 0) {
		u->lookup_ms = now_ms(u);
		servers_look_up(&u->servers);
	}
	if (!servers_check_inherited(&u->servers) && now_ms(u) - u->lookup_ms < LOOKUP_MS) {
		return true;
	}
	u->lookup_ms = 0;
	return false;
}

static void on_timer(uv_timer_t *timer)
{
	struct uplink *u = timer->data;
	const struct server_addr *home;

	if (u->channel == NULL) {
		report_down(u);
	}
	if (dial_is_busy(u->dial)) {
		return;
	}
	if (awaits_lookups(u)) {
		wake(u, LOOKUP_POLL_MS);
	} else if (needs_server(u)) {
		dial_all(u);
	} else if ((home = home_to_move_to(u)) != NULL) {
		dial_begin(u->dial, &(struct dial_round){.order = &home,
					    .n = 1,
					    .attempt_ms = 2 * u->took_ms + MOVE_SLACK_MS,
					    .moves = true,
					    .can_wait = true,
					    .only = u->servers.cluster});
	} else {
		move_later(u); /* the members may change */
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

	u->o = *o;
	u->events = *events;
	u->attempt_ms = ATTEMPT_MS;
	servers_init(&u->servers, o->dir, o->servers, greeting_number(o->key));
	u->dial = dial_new(
		loop, &u->o, &(struct dial_events){u, on_admitted, on_failed, on_round_over});
	u->fallback = fallback_new(loop, &u->servers, events->is_live, events->ctx);
	(void)uv_timer_init(loop, &u->timer); /* cannot fail */
	u->timer.data = u;
	wake(u, 0);
	return u;
}

static void on_closed(uv_handle_t *timer)
{
	struct uplink *u = timer->data;

	servers_fini(&u->servers);
	free(u);
}

void uplink_close(struct uplink *u)
{
	if (u != NULL) {
		uplink_flush(u);
		channel_close(u->channel);
		dial_close(u->dial);
		fallback_close(u->fallback);
		uv_close((uv_handle_t *)&u->timer, on_closed);
	}
}
