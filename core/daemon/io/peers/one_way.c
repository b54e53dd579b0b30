/*
 * one_way.c - streams to and from nodes of releases without channels.
 *
 * Such a node sends its frames as the endless body of a `POST /peer` over HTTPS, and expects the
 * same request from this node. "100 Continue" admits the stream.
 */
#include <stdio.h>

#include "core/daemon/io/channel/frames.h"
#include "core/daemon/io/peers/internal.h"

struct one_way {
	struct peer *peer; /* borrowed; NULL: replaced, so its next bytes close the connection */
	struct frames frames;
};

void one_way_greet(struct channel *c, const Channel__Hello *hello)
{
	char uuid[33], head[512];
	size_t size = sizeof uuid;
	int len;

	(void)gnutls_hex_encode(&(gnutls_datum_t){hello->uuid.data, (unsigned)hello->uuid.len},
		uuid, &size); /* it has room */
	len = snprintf(head, sizeof head,
		"POST /peer HTTP/1.1\r\nHost: coordfs\r\nX-Coordfs-Id: %" PRIu64 "\r\n"
		"X-Coordfs-Uuid: %s\r\nX-Coordfs-Format: %u\r\nExpect: 100-continue\r\n"
		"Content-Length: %" PRId64 "\r\n\r\n",
		hello->id, uuid, hello->format, INT64_MAX);
	channel_send(c, head, (size_t)len);
}

unsigned one_way_status(const void *answer, size_t len)
{
	char line[sizeof "HTTP/1.1 100"] = "";

	memcpy(line, answer, MIN(len, sizeof line - 1));
	return strncmp(line, "HTTP/1.1 ", 9) == 0 ? (unsigned)strtoul(line + 9, NULL, 10) : 0;
}

void one_way_end(struct peer *o)
{
	if (o->one_way != NULL) {
		TAKE(o->one_way)->peer = NULL;
	}
}

static bool deliver(void *arg, const void *body, size_t len)
{
	struct one_way *s = arg;

	peer_deliver(s->peer, body, len);
	return s->peer != NULL;
}

/* http_sink.data */
static bool on_data(void *arg, const void *data, size_t len)
{
	struct one_way *s = arg;

	return s->peer != NULL && frames_feed(&s->frames, data, len, deliver, s) == 0 &&
	       s->peer != NULL;
}

/* http_sink.ended */
static void on_ended(void *arg)
{
	struct one_way *s = arg;

	if (s->peer != NULL && s->peer->resolver == NULL) {
		peer_wake(s->peer, 0); /* frees it */
	}
	if (s->peer != NULL) {
		one_way_end(s->peer);
	}
	fifo_fini(&s->frames.partial);
	free(s);
}

void one_way_accept(struct peer *o, struct http_request *r)
{
	one_way_end(o);
	if (o->channel != NULL && channel_is_framed(o->channel)) { /* the peer was downgraded */
		channel_close(TAKE(o->channel));
	}
	o->one_way = xmalloc(sizeof *o->one_way);
	*o->one_way = (struct one_way){.peer = o, .frames.bytes_max = WIRE_FRAME_BYTES_MAX};
	o->peers->was_dialled = true;
	if (o->refused_status == 0) {
		peer_wake(o, 0); /* the peer is alive: end the pause */
	}
	http_receive(r, &(struct http_sink){.data = on_data, .ended = on_ended, .arg = o->one_way});
}
