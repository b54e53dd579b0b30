/*
 * clients.c - a server's channels to its client mounts: see clients.h.
 */
#include "daemon/net/clients/clients.h"

#include <microhttpd.h>
#include <stdio.h>
#include <uthash.h>
#include <utlist.h>

#include "include/coordfs/share.h"
#include "core/wire.h"
#include "include/coordfs/util.h"

#define SWEEP_MS 1000
#define FLUSHES_PER_TURN 128u /* a few milliseconds: heartbeats must not wait for thousands */

struct client {
	struct clients *all; /* borrowed */
	uint64_t id;
	uint64_t token;
	struct channel *channel;    /* owned; NULL: cut off, and `down` is still to be called */
	struct client *prev, *next; /* all->unflushed; `prev` NULL: not on it */
	UT_hash_handle hh;          /* in all->by_id */
};

struct clients {
	uint64_t server_id;
	struct clients_limits limits;
	struct clients_events events;
	struct tracer trace;
	struct client *by_id;     /* owned */
	struct client *unflushed; /* borrowed from `by_id` */
	uv_timer_t sweep;
};

/* NULL: there is none, or it was cut off. */
static struct client *find_open(const struct clients *all, uint64_t id)
{
	struct client *c = TABLE_FIND(all->by_id, id);

	return c != NULL && c->channel != NULL ? c : NULL;
}

static void disconnect(struct client *c)
{
	channel_close(TAKE(c->channel));
	if (c->prev != NULL) {
		DL_DELETE(c->all->unflushed, c);
		c->prev = NULL;
	}
}

static void client_free(struct client *c)
{
	disconnect(c);
	TABLE_DROP(c->all->by_id, c);
}

static void client_down(struct client *c)
{
	struct clients *all = c->all;
	uint64_t id = c->id;

	client_free(c);
	all->events.down(all->events.ctx, id);
}

/* --- limits ------------------------------------------------------------------------------ */

static void on_sweep(uv_timer_t *sweep);

static void trace_cut(const struct client *c, const char *why)
{
	TRACE(&c->all->trace, TRACE_WARN, "client.cut_off", "id=%" PRIu64 " addr=%s reason=\"%s\"",
		c->id, channel_addr(c->channel), why);
}

static void cut_off(struct client *c, const char *why)
{
	char goodbye[1 + GREETING_REASON_MAX + 1] = "";

	(void)snprintf(goodbye + 1, sizeof goodbye - 1, "%s", why);
	trace_cut(c, why);
	channel_send_body(c->channel, goodbye, 1 + strlen(goodbye + 1));
	channel_flush(c->channel);
	disconnect(c);
	(void)uv_timer_start(&c->all->sweep, on_sweep, 0, SWEEP_MS); /* cannot fail */
}

void clients_cut_off(struct clients *all, uint64_t id, const char *why)
{
	struct client *c = find_open(all, id);

	if (c != NULL) {
		cut_off(c, why);
	}
}

/* The events do not free clients, so the walk is safe. */
static void on_sweep(uv_timer_t *sweep)
{
	struct clients *all = sweep->data;
	size_t share = all->limits.buffered_max / MAX(HASH_COUNT(all->by_id), 1);
	size_t buffered = 0;
	struct client *c, *next;

	HASH_ITER (hh, all->by_id, c, next) {
		buffered += c->channel != NULL ? channel_buffered(c->channel) : 0;
	}
	HASH_ITER (hh, all->by_id, c, next) {
		if (c->channel == NULL) {
			client_down(c);
		} else if (all->events.token(all->events.ctx, c->token) == NULL) {
			cut_off(c, "the client's token is revoked or expired");
		} else if (buffered > all->limits.buffered_max &&
			   channel_buffered(c->channel) > share) {
			buffered -= channel_buffered(c->channel);
			cut_off(c, "the client is too slow, and the server's buffers are full");
		}
	}
}

/* --- frames ------------------------------------------------------------------------------ */

void clients_send(struct clients *all, uint64_t id, const void *frame, size_t len)
{
	struct client *c = find_open(all, id);

	if (c == NULL) {
		return;
	}
	if (channel_queued(c->channel) + len > all->limits.queued_max) {
		cut_off(c, "the client is too slow: too many bytes wait for it");
		return;
	}
	channel_send(c->channel, frame, len);
	if (c->prev == NULL) {
		DL_APPEND(all->unflushed, c);
	}
}

size_t clients_queued(const struct clients *all, uint64_t id)
{
	const struct client *c = find_open(all, id);

	return c != NULL ? channel_queued_in_order(c->channel) : SIZE_MAX / 2;
}

bool clients_flush(struct clients *all)
{
	for (unsigned i = 0; i < FLUSHES_PER_TURN && all->unflushed != NULL; i++) {
		struct client *c = all->unflushed;

		DL_DELETE(all->unflushed, c);
		c->prev = NULL;
		channel_flush(c->channel);
	}
	return all->unflushed != NULL;
}

static void on_frame(void *ctx, struct channel *channel, const void *body, size_t len)
{
	const struct client *c = ctx;

	c->all->events.frame(c->all->events.ctx, c->id, body, len);
}

/* Clients come and go, so an ordinary end is no news. */
static void on_ended(void *ctx, struct channel *channel, enum peer_fault fault, const char *reason)
{
	struct client *c = ctx;

	if (fault == PEER_OTHER_FORMAT) {
		cut_off(c, reason);
		return;
	}
	/* The kernel may give up a full connection before the channel does. */
	if (fault == PEER_MUTE || (fault == PEER_TIMED_OUT && channel_queued(channel) > 0)) {
		trace_cut(c, "the client does not read");
	} else {
		TRACE(&c->all->trace, TRACE_DEBUG, "client.down", "id=%" PRIu64 " reason=\"%s\"",
			c->id, reason);
	}
	client_down(c);
}

/* --- admission --------------------------------------------------------------------------- */

static void admit(struct clients *all, struct channel *channel, uint64_t id, uint64_t token)
{
	static const struct channel_events events = {.frame = on_frame, .ended = on_ended};
	struct client *c = TABLE_FIND(all->by_id, id);

	if (c != NULL) {
		client_down(c);
	}
	c = xmalloc(sizeof *c);
	*c = (struct client){.all = all, .id = id, .token = token, .channel = channel};
	HASH_ADD(hh, all->by_id, id, sizeof c->id, c);
	channel_admit(channel, WIRE_FRAME_BYTES_MAX, &events, c);
	TRACE(&all->trace, TRACE_DEBUG, "client.up", "id=%" PRIu64 " addr=%s", id,
		channel_addr(channel));
	all->events.up(all->events.ctx, id, token);
}

static bool has_room(const struct clients *all, uint64_t token)
{
	size_t own = 0;

	if (HASH_COUNT(all->by_id) < all->limits.clients_max / 2) {
		return true; /* even if all are of this token */
	}
	for (const struct client *c = all->by_id; c != NULL; c = c->hh.next) {
		own += c->token == token;
	}
	return share_room(share_use(own, HASH_COUNT(all->by_id), all->limits.clients_max)) > 0;
}

const char *clients_accept(
	struct clients *all, struct channel *c, const Channel__Hello *hello, unsigned *ret_status)
{
	const struct core_token *token = all->events.token(all->events.ctx, hello->token);
	const struct token_keys *keys = token != NULL ? &token->keys : NULL;
	uint8_t binding[GREETING_BINDING_BYTES], proof[CLIENT_TOKEN_SIGNATURE_BYTES];
	Channel__Welcome welcome = CHANNEL__WELCOME__INIT;
	uint64_t id;

	welcome.cluster = all->events.cluster(all->events.ctx);
	if (hello->cluster != 0 && welcome.cluster != 0 && hello->cluster != welcome.cluster) {
		*ret_status = MHD_HTTP_MISDIRECTED_REQUEST;
		return "the server is of another cluster than the client has used so far";
	}
	*ret_status = MHD_HTTP_SERVICE_UNAVAILABLE;
	if ((keys == NULL || hello->moves) && !all->events.is_current(all->events.ctx)) {
		return "the server has no contact with the cluster";
	}
	channel_binding(c, binding, sizeof binding);
	id = keys != NULL ? greeting_check(hello, keys, binding) : 0;
	if (id == 0) {
		*ret_status = MHD_HTTP_FORBIDDEN;
		return "the token is unknown, revoked or expired: make a new one with 'coordctl "
		       "token --client'";
	}
	if (find_open(all, id) == NULL && !has_room(all, hello->token)) {
		return "the server has as many clients as it takes of this token";
	}
	client_token_sign(keys, binding, sizeof binding, proof);
	welcome.status = MHD_HTTP_OK;
	welcome.id = all->server_id;
	welcome.token_proof = wire_name(proof, sizeof proof);
	welcome.lanes = true;
	channel_send_message(c, &welcome.base);
	channel_flush(c);
	channel_use_lanes(c);
	admit(all, c, id, hello->token);
	return NULL;
}

/* --- life -------------------------------------------------------------------------------- */

struct clients *clients_new(uv_loop_t *loop, uint64_t server_id,
	const struct clients_limits *limits, const struct clients_events *events,
	const struct tracer *trace)
{
	struct clients *all = xmalloc(sizeof *all);

	*all = (struct clients){
		.server_id = server_id, .limits = *limits, .events = *events, .trace = *trace};
	(void)uv_timer_init(loop, &all->sweep); /* these cannot fail */
	(void)uv_timer_start(&all->sweep, on_sweep, SWEEP_MS, SWEEP_MS);
	all->sweep.data = all;
	return all;
}

static void on_closed(uv_handle_t *sweep)
{
	free(sweep->data);
}

void clients_close(struct clients *all)
{
	if (all == NULL) {
		return;
	}
	while (clients_flush(all)) {
	}
	while (all->by_id != NULL) {
		client_free(all->by_id);
	}
	uv_close((uv_handle_t *)&all->sweep, on_closed);
}
