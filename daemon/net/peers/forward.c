/*
 * forward.c - forwards a channel between two nodes that do not reach each other.
 *
 * This node dials the target, and passes all frames on in both directions, beginning with the
 * Hello. When either connection ends, it closes the other. So the two nodes have an ordinary
 * channel, and the frames that this node exchanges with them never wait behind theirs.
 */
#include <microhttpd.h>
#include <utlist.h>

#include "daemon/net/peers/internal.h"

struct forward {
	struct peers *peers; /* borrowed */
	struct channel *from;
	struct channel *to;
	void *hello; /* owned; NULL: it was passed on */
	size_t hello_len;
	struct forward *prev, *next; /* peers->forwards */
};

void forward_free(struct forward *f)
{
	DL_DELETE(f->peers->forwards, f);
	channel_close(f->from);
	channel_close(f->to);
	free(f->hello);
	free(f);
}

static void on_ended(void *ctx, struct channel *c, enum peer_fault fault, const char *reason)
{
	forward_free(ctx);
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
	channel_send_body(c, f->hello, f->hello_len);
	free(TAKE(f->hello));
}

void forward_begin(struct peers *p, struct channel *c, uint64_t to, const void *hello, size_t len)
{
	const struct peer *target = peer_find(p, to);
	struct forward *f;

	if (target == NULL || target->resolver == NULL || !peer_is_direct(target)) {
		port_turn_away(c, MHD_HTTP_BAD_GATEWAY, "this node does not reach the target");
		return;
	}
	f = xmalloc(sizeof *f);
	*f = (struct forward){
		.peers = p, .from = c, .hello = xmemdup(hello, len), .hello_len = len};
	f->to = channel_dial(p->loop, target->resolver, p->certs, &events, f);
	channel_admit(c, WIRE_FRAME_BYTES_MAX, &events, f);
	DL_APPEND(p->forwards, f);
}
