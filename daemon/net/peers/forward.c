/*
 * forward.c - forwards a channel between two nodes that do not reach each other.
 *
 * This node dials the target, and passes all frames on in both directions, beginning with the
 * Hello. When either connection ends, it closes the other. So the two nodes have an ordinary
 * channel, and the frames that this node exchanges with them never wait behind theirs.
 *
 * The target's port may be closed to this node, too. But the target also asks for a forwarded
 * channel. So a request waits until its sender gives it up, and two opposite requests are joined.
 */
#include <microhttpd.h>
#include <utlist.h>

#include "daemon/net/peers/internal.h"

struct forward {
	struct peers *peers; /* borrowed */
	struct channel *from;
	struct channel *to;          /* NULL: the target's port is not reached */
	Channel__Hello *hello;       /* owned; NULL: the target has it */
	struct forward *prev, *next; /* peers->forwards */
};

void forward_free(struct forward *f)
{
	DL_DELETE(f->peers->forwards, f);
	channel_close(f->from);
	channel_close(f->to);
	channel__hello__free_unpacked(f->hello, NULL);
	free(f);
}

static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	struct forward *f = ctx;

	if (c == f->to && f->hello != NULL) {
		f->to = NULL;
	} else {
		forward_free(f);
	}
}

static void on_frame(void *ctx, struct channel *c, const void *body, size_t len)
{
	struct forward *f = ctx;
	struct channel *other = c == f->from ? f->to : f->from;

	if (f->hello != NULL || channel_queued(other) + len > f->peers->buffer_bytes_max) {
		forward_free(f);
		return;
	}
	channel_send_body(other, body, len);
	channel_flush(other);
}

static void on_opened(void *ctx, struct channel *c);

static const struct channel_events events = {
	.opened = on_opened, .frame = on_frame, .ended = on_ended};

static void on_opened(void *ctx, struct channel *c)
{
	struct forward *f = ctx;

	channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, f);
	channel_send_message(c, &f->hello->base);
	channel__hello__free_unpacked(TAKE(f->hello), NULL);
}

/* Answer in the name of the node that has sent `of`. The receiver checks its UUID. */
static void welcome(struct channel *c, const Channel__Hello *of)
{
	Channel__Welcome w = CHANNEL__WELCOME__INIT;

	w.status = MHD_HTTP_OK;
	w.uuid = of->uuid;
	w.abandoned = of->attempt;
	w.process = of->process;
	w.lanes = of->lanes;
	w.knows_moves = of->knows_moves;
	w.arrived = of->arrived;
	channel_send_message(c, &w.base);
	channel_flush(c);
}

/* false: no request in the opposite direction waits. */
static bool join_opposite(struct peers *p, struct channel *c, const Channel__Hello *hello)
{
	struct forward *f;

	DL_FOREACH (p->forwards, f) {
		if (f->hello != NULL && f->hello->id == hello->to && f->hello->to == hello->id) {
			channel_close(f->to);
			f->to = c;
			channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, f);
			welcome(f->from, hello);
			welcome(f->to, f->hello);
			channel__hello__free_unpacked(TAKE(f->hello), NULL);
			return true;
		}
	}
	return false;
}

void forward_begin(struct peers *p, struct channel *c, Channel__Hello **hello)
{
	const struct peer *target = peer_find(p, (*hello)->to);
	struct forward *f;

	if (target == NULL || target->resolver == NULL || !peer_is_direct(target)) {
		port_turn_away(c, MHD_HTTP_BAD_GATEWAY, "this node does not reach the target");
		return;
	}
	if (join_opposite(p, c, *hello)) {
		return;
	}
	f = xmalloc(sizeof *f);
	*f = (struct forward){.peers = p, .from = c, .hello = TAKE(*hello)};
	f->to = channel_dial(p->loop, target->resolver, p->certs, &events, f);
	channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, f);
	DL_APPEND(p->forwards, f);
}
