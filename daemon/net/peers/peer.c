/*
 * peer.c - the channel to one other node: dials it, accepts it, and replaces it.
 *
 * Both nodes dial while they have no direct channel. A node has one channel to a peer at a time,
 * and closes it when it adopts another one. So a frame never overtakes an earlier one, and each
 * loss is followed by `up`.
 *
 * Happy path: this node dials and sends a Hello; the peer adopts the channel and sends a Welcome;
 * this node adopts it too. If two Hellos cross, both nodes keep the same one: see wins().
 * Failures: the next attempt follows after a pause, which grows. If the peer's machine is not
 * reached for a while, every other attempt asks a third node to forward the channel (forward.c).
 * Direct attempts go on, and the first that succeeds replaces the forwarded channel.
 */
#include <microhttpd.h>

#include "daemon/net/peers/internal.h"

#define PAUSE_MIN_MS 20u
#define PAUSE_MAX_MS 500u
/* A channel that lived this long was healthy: the next pause is short. */
#define HEALTHY_MS 1000u
/* After a peer that this node does not admit. The right one dials by itself. */
#define UNWELCOME_MS 10000u
/* Longer than a restart, which is no reason to forward. */
#define FORWARD_AFTER_MS 400u
/* The peer may be down, and each attempt costs the third node a handshake. */
#define FORWARD_PAUSE_MAX_MS 5000u
/* A third node that hangs must not hold up the direct attempts. */
#define FORWARD_ATTEMPT_MS 1500u
/* TCP does not notice that the third node hangs. Nodes send a Contact every 2 s. */
#define FORWARD_SILENT_MS 5000u
#define DROP_WARN_EVERY_MS 1000u

static void on_timer(uv_timer_t *timer);

static uint64_t now_ms(const struct peer *o)
{
	return uv_now(o->peers->loop);
}

void peer_wake(struct peer *o, uint64_t in_ms)
{
	(void)uv_timer_start(&o->timer, on_timer, in_ms, 0); /* cannot fail: it is not closing */
}

/* The node with the higher id waits longer, so that their attempts seldom cross. */
static void pause_and_dial(struct peer *o)
{
	peer_wake(o, o->pause_ms + (o->peers->id > o->id ? PAUSE_MIN_MS / 2 : 0));
	o->pause_ms = MIN(2 * o->pause_ms, PAUSE_MAX_MS);
}

static void dial_close(struct peer *o)
{
	channel_close(TAKE(o->dial));
	o->greeted = false;
}

/* --- the channel ------------------------------------------------------------------------- */

static void announce(struct peer *o)
{
	if (o->channel != NULL && o->resolver != NULL && !o->announced && !o->peers->closing) {
		o->announced = true;
		o->peers->events.up(o->peers->events.ctx, o->id);
	}
}

static void on_frame(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct peer *o = ctx;

	o->heard_ms = now_ms(o);
	if (!o->peers->closing) {
		o->peers->events.frame(o->peers->events.ctx, o->id, body, len);
	}
}

static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	struct peer *o = ctx;

	TRACE(&o->peers->trace, TRACE_INFO, "peer.down", "id=%" PRIu64 " addr=%s reason=\"%s\"",
		o->id, o->addr, reason);
	channel_close(TAKE(o->channel));
	if (o->via == 0) {
		o->fault = fault;
	}
	if (now_ms(o) - o->since_ms >= HEALTHY_MS) {
		o->pause_ms = PAUSE_MIN_MS;
	}
	o->since_ms = now_ms(o);
	o->forward_ms = o->since_ms + FORWARD_AFTER_MS;
	pause_and_dial(o);
}

void peer_end_channel(struct peer *o, const char *reason)
{
	on_ended(o, o->channel, PEER_BREAKS_OFF, reason);
}

static void on_busy(void *ctx, struct channel *c, bool ordered)
{
	struct peer *o = ctx;

	o->heard_ms = now_ms(o);
	if (!o->peers->closing && o->peers->events.busy != NULL) {
		o->peers->events.busy(o->peers->events.ctx, o->id);
	}
}

static void adopt(
	struct peer *o, struct channel *c, uint64_t via, uint64_t process, uint64_t arrived)
{
	static const struct channel_events events = {
		.frame = on_frame, .ended = on_ended, .busy = on_busy};

	if (process != o->process) {
		memset(o->rivals, 0, sizeof o->rivals); /* they were rivals of another process */
		probe_close(o->probe);
		o->probe = probe_open(o);
	}
	dial_close(o);
	channel_close(o->channel);
	channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, o);
	o->channel = c;
	o->via = via;
	o->process = process;
	o->arrived = arrived;
	o->announced = false;
	o->since_ms = o->heard_ms = now_ms(o);
	o->refused_status = 0;
	o->trial = SECRET_SETTLED;
	TRACE(&o->peers->trace, TRACE_INFO, "peer.up", "id=%" PRIu64 " addr=%s tls=1 via=%" PRIu64,
		o->id, o->resolver != NULL ? o->addr : channel_addr(c), via);
	if (via != 0) {
		peer_wake(o, PAUSE_MAX_MS);
	}
	announce(o);
}

bool peer_is_direct(const struct peer *o)
{
	return o->channel != NULL && o->via == 0;
}

/* Does this node's own Hello win against one that has crossed it? A direct one wins against a
 * forwarded one, and otherwise that of the lower id. */
static bool wins(const struct peer *o, const Channel__Hello *other)
{
	return (o->dial_via == 0) != (other->via == 0) ? o->dial_via == 0 : o->peers->id < o->id;
}

void peer_accept(struct peer *o, struct channel *c, const Channel__Hello *hello)
{
	Channel__Welcome welcome = CHANNEL__WELCOME__INIT;

	/* A directory that has arrived after a later move has replaced that of the channel. */
	if (moved_refuse(o, c, hello) ||
		(hello->arrived <= o->arrived && rival_refuse(o, c, hello))) {
		return;
	}
	if ((o->greeted && wins(o, hello)) || hello->attempt == o->abandoned) {
		port_turn_away(c, MHD_HTTP_SEE_OTHER, "this node has dialled, too");
		return;
	}
	welcome.status = MHD_HTTP_OK;
	welcome.uuid = wire_name(o->peers->uuid, sizeof o->peers->uuid);
	welcome.abandoned = o->attempt;
	welcome.process = o->peers->process;
	welcome.lanes = true;
	welcome.knows_moves = true;
	welcome.arrived = o->peers->arrived;
	channel_send_message(c, &welcome.base);
	channel_flush(c);
	channel_use_lanes(c);
	o->peers->was_dialled = true;
	adopt(o, c, hello->via, hello->process, hello->arrived);
}

void peer_send(struct peer *o, const void *frame, size_t len)
{
	size_t queued = channel_queued(o->channel);

	if (queued + len <= o->peers->buffer_bytes_max) {
		channel_send(o->channel, frame, len);
		return;
	}
	o->dropped++;
	if (now_ms(o) - o->dropped_ms >= DROP_WARN_EVERY_MS) {
		TRACE(&o->peers->trace, TRACE_WARN, "peer.overflow",
			"id=%" PRIu64 " waiting_bytes=%zu dropped_frames=%" PRIu64, o->id, queued,
			o->dropped);
		o->dropped_ms = now_ms(o);
		o->dropped = 0;
	}
}

/* --- dialling ---------------------------------------------------------------------------- */

static void dial(struct peer *o, const struct peer *via);

/* The node warns of a peer that it does not reach for long (core/reports/reach.c). */
static void refused(struct peer *o, unsigned status)
{
	static const struct {
		unsigned status;
		enum peer_fault fault;
		const char *reason;
	} known[] = {
		{401, PEER_OTHER_SECRET, "it has another secret"},
		{409, PEER_NOT_ADMITTED,
			"it does not admit this node (removed, or another data directory)"},
		{410, PEER_EXPECTS_MOVE, "it expects this node at a new address"},
		{426, PEER_OTHER_FORMAT,
			"it speaks another format. If its release is older than "
			"0.5.0, " WIRE_UPGRADE_ADVICE},
		{0, PEER_NO_NODE, "another program answers there"},
	};
	size_t i = 0;

	dial_close(o);
	peer_wake(o, PAUSE_MAX_MS);
	if (status == MHD_HTTP_LOCKED && !o->peers->closing && o->peers->events.is_copy != NULL) {
		o->peers->events.is_copy(o->peers->events.ctx, o->id);
		return;
	}
	if (o->dial_via != 0 || status == MHD_HTTP_SEE_OTHER) {
		return;
	}
	while (known[i].status != status && known[i].status != 0) {
		i++;
	}
	o->fault = known[i].fault;
	o->trial = o->fault == PEER_OTHER_SECRET && o->trial != SECRET_SETTLED ? SECRET_DIFFERS
									       : SECRET_SETTLED;
	if (status != o->refused_status) {
		o->refused_status = status;
		TRACE(&o->peers->trace, TRACE_INFO, "peer.refused",
			"id=%" PRIu64 " addr=%s status=%u reason=\"%s\", retrying", o->id, o->addr,
			status, known[i].reason);
	}
}

/* The next node after the one that was asked last, among those that this node reaches itself. */
static const struct peer *next_forwarder(struct peer *o)
{
	const struct peer *best = NULL;

	for (const struct peer *x = o->peers->all; x != NULL; x = x->hh.next) {
		if (x->resolver != NULL && peer_is_direct(x) &&
			(best == NULL || x->id - o->forwarder - 1 < best->id - o->forwarder - 1)) {
			best = x;
		}
	}
	o->forwarder = best != NULL ? best->id : 0;
	return best;
}

static void on_dial_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	struct peer *o = ctx;
	const struct peer *via = NULL;

	if (fault == PEER_OTHER_SECRET) {
		refused(o, MHD_HTTP_UNAUTHORIZED); /* this node refuses the peer, for that reason */
		return;
	}
	dial_close(o);
	if (o->trial == SECRET_UNTRIED) {
		o->trial = SECRET_SETTLED;
	}
	if (o->dial_via == 0) {
		o->fault = fault;
		TRACE(&o->peers->trace, TRACE_DEBUG, "peer.down",
			"id=%" PRIu64 " addr=%s reason=\"%s\"", o->id, o->addr, reason);
		via = o->channel == NULL && now_ms(o) >= o->forward_ms ? next_forwarder(o) : NULL;
	}
	if (via != NULL) {
		o->forward_ms =
			now_ms(o) + MIN((now_ms(o) - o->since_ms) / 4, FORWARD_PAUSE_MAX_MS);
		dial(o, via);
		peer_wake(o, FORWARD_ATTEMPT_MS);
	} else {
		pause_and_dial(o);
	}
}

Channel__Hello peer_hello(struct peer *o)
{
	Channel__Hello hello = CHANNEL__HELLO__INIT;

	hello.format = WIRE_FORMAT;
	hello.id = o->peers->id;
	hello.uuid = wire_name(o->peers->uuid, sizeof o->peers->uuid);
	hello.to = o->id;
	hello.process = o->peers->process;
	hello.lanes = true;
	hello.knows_moves = true;
	hello.arrived = o->peers->arrived;
	if (o->peers->own_move.number != 0) {
		hello.own_move = &o->peers->own_move;
	}
	if (o->move.number != 0) {
		hello.move = &o->move;
		hello.to_process = o->channel != NULL ? o->process : 0;
	}
	return hello;
}

static void on_dial_opened(void *ctx, struct channel *c)
{
	struct peer *o = ctx;
	Channel__Hello hello = peer_hello(o);

	hello.via = o->dial_via;
	if (o->dials_former) {
		hello.move = NULL; /* the receiver has not arrived by being reached there */
	}
	hello.trial = o->channel != NULL && o->trial != SECRET_SETTLED;
	hello.attempt = o->attempt = uv_hrtime();
	o->greeted = true;
	channel_send_message(c, &hello.base);
}

static void on_dial_answered(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct peer *o = ctx;
	struct peers *p = o->peers;
	Channel__Welcome *w = channel__welcome__unpack(NULL, len, body);

	if (w != NULL && w->status == MHD_HTTP_NO_CONTENT) {
		dial_close(o);
		o->trial = SECRET_SETTLED;
		o->refused_status = 0;
		pause_and_dial(o); /* the channel may have ended meanwhile */
	} else if (w == NULL || w->status != MHD_HTTP_OK) {
		refused(o, w != NULL ? w->status : 0);
		moved_hear(p, p->id, w != NULL ? w->move : NULL, false);
	} else if (!w->lanes || (p->has_moves && !w->knows_moves)) { /* too old a release */
		refused(o, MHD_HTTP_UPGRADE_REQUIRED);
	} else if (w->uuid.len != sizeof p->uuid ||
		   !p->events.admit(p->events.ctx, o->id, w->uuid.data)) {
		dial_close(o);
		o->fault = PEER_BREAKS_OFF; /* its own attempts are refused, and its log says why */
		peer_wake(o, UNWELCOME_MS);
	} else if (!moved_admits(o, w->process, w->arrived)) {
		dial_close(o);
		o->fault = PEER_BREAKS_OFF;
		pause_and_dial(o);
	} else {
		o->abandoned = w->abandoned;
		if (o->dial_via == 0) {
			rivals_judge(o, w->process);
		}
		channel_use_lanes(c);
		adopt(o, TAKE(o->dial), o->dial_via, w->process, w->arrived);
	}
	channel__welcome__free_unpacked(w, NULL);
}

static void dial(struct peer *o, const struct peer *via)
{
	static const struct channel_events events = {
		.opened = on_dial_opened, .frame = on_dial_answered, .ended = on_dial_ended};
	struct resolver *where = (via != NULL ? via : o)->resolver;

	/* Only the address from before a move shows whether the channel's process still runs. */
	o->dials_former = via == NULL && moved_is_awaited(o) && o->former != NULL;
	o->dial_via = via != NULL ? via->id : 0;
	o->dial = channel_dial(
		o->peers->loop, o->dials_former ? o->former : where, o->peers->certs, &events, o);
}

void peer_start_over(struct peer *o)
{
	dial_close(o);
	if (o->probe != NULL) {
		probe_close(o->probe);
		o->probe = probe_open(o);
	}
	peer_wake(o, 0);
}

void peer_dial_again(struct peer *o)
{
	dial_close(o);
	dial(o, NULL);
}

/* The third node may be waiting for the peer's own request, so ask again without a pause. The node
 * with the lower id asks each third node twice: at different paces, the two meet at one of them. */
static void forward_timed_out(struct peer *o)
{
	dial_close(o);
	o->forward_ms = now_ms(o);
	o->asks_again = o->peers->id < o->id && !o->asks_again;
	if (o->asks_again) {
		o->forwarder--;
	}
}

static void on_timer(uv_timer_t *timer)
{
	struct peer *o = timer->data;

	if (o->dial != NULL && o->dial_via != 0) {
		forward_timed_out(o);
	}
	if (o->channel != NULL && o->via != 0 && now_ms(o) - o->heard_ms >= FORWARD_SILENT_MS) {
		on_ended(o, o->channel, PEER_MUTE, "nothing is forwarded");
	} else if (o->resolver == NULL && o->channel == NULL) {
		peer_free(o);
	} else {
		if (o->resolver != NULL && o->dial == NULL &&
			(!peer_is_direct(o) || o->trial != SECRET_SETTLED)) {
			dial(o, NULL);
		}
		announce(o);
	}
}

/* --- life -------------------------------------------------------------------------------- */

struct peer *peer_find(const struct peers *p, uint64_t id)
{
	return TABLE_FIND(p->all, id);
}

struct peer *peer_get(struct peers *p, uint64_t id)
{
	struct peer *o = peer_find(p, id);

	if (o == NULL) {
		o = TABLE_NEW(p->all, id, id);
		o->peers = p;
		o->pause_ms = PAUSE_MIN_MS;
		o->since_ms = now_ms(o);
		channel__move__init(&o->move);
		o->forward_ms = o->since_ms + FORWARD_AFTER_MS;
		(void)uv_timer_init(p->loop, &o->timer); /* cannot fail */
		o->timer.data = o;
		peer_wake(o, 0);
	}
	return o;
}

static void on_closed(uv_handle_t *timer)
{
	free(timer->data);
}

void peer_free(struct peer *o)
{
	HASH_DELETE(hh, o->peers->all, o);
	dial_close(o);
	channel_close(TAKE(o->channel));
	probe_close(o->probe);
	resolver_unref(o->resolver);
	resolver_unref(o->former);
	uv_close((uv_handle_t *)&o->timer, on_closed);
}
