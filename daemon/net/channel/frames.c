/*
 * frames.c - a queue of bytes, and cutting a stream of bytes into frames: see frames.h.
 */
#include "daemon/net/channel/frames.h"

#include <endian.h>
#include <errno.h>

#include "include/coordfs/util.h"

/* An empty queue with more room than this is freed. Arbitrary. */
#define FIFO_KEEP_BYTES (256u << 10)

void fifo_append(struct fifo *f, const void *data, size_t len)
{
	if (len == 0) {
		return;
	}
	if (f->head + f->len + len > f->cap && f->head > 0 && f->head >= f->len) {
		memmove(f->data, f->data + f->head, f->len);
		f->head = 0;
	}
	GROW(f->data, f->cap, f->head + f->len + len);
	memcpy(f->data + f->head + f->len, data, len);
	f->len += len;
}

void fifo_drop(struct fifo *f, size_t len)
{
	f->len -= len;
	f->head = f->len == 0 ? 0 : f->head + len;
	if (f->len == 0 && f->cap > FIFO_KEEP_BYTES) {
		fifo_fini(f);
	}
}

void fifo_fini(struct fifo *f)
{
	free(f->data);
	*f = (struct fifo){0};
}

void fifo_trim(struct fifo *f)
{
	if (f->len == 0) {
		fifo_fini(f);
	}
}

int frames_feed(struct frames *f, const void *data, size_t len,
	bool (*deliver)(void *arg, const void *body, size_t len), void *arg)
{
	bool continues = f->partial.len > 0;
	const uint8_t *at = data;
	uint32_t body;

	if (continues) {
		fifo_append(&f->partial, data, len);
		at = f->partial.data + f->partial.head;
		len = f->partial.len;
	}
	while (len >= sizeof body) {
		memcpy(&body, at, sizeof body);
		body = le32toh(body);
		if (body == 0 || body > f->bytes_max - sizeof body) {
			return -EPROTO;
		}
		if (len - sizeof body < body) {
			break;
		}
		if (!deliver(arg, at + sizeof body, body)) {
			return 0;
		}
		at += sizeof body + body;
		len -= sizeof body + body;
	}
	if (continues) {
		fifo_drop(&f->partial, f->partial.len - len);
	} else {
		fifo_append(&f->partial, at, len);
	}
	return 0;
}
