/*
 * frames.h - a queue of bytes, and cutting a stream of bytes into frames.
 *
 * A frame is a length of four bytes, little-endian, and a body of that many bytes, at least one.
 */
#ifndef COORDFS_DAEMON_NET_CHANNEL_FRAMES_H
#define COORDFS_DAEMON_NET_CHANNEL_FRAMES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* First in, first out. Zeros: empty. */
struct fifo {
	uint8_t *data; /* owned */
	size_t head;   /* where the bytes begin */
	size_t len;    /* how many there are */
	size_t cap;
};

void fifo_append(struct fifo *f, const void *data, size_t len);
/* Removes the first `len` bytes. */
void fifo_drop(struct fifo *f, size_t len);
void fifo_fini(struct fifo *f);
/* Frees the memory of a queue that is empty. */
void fifo_trim(struct fifo *f);

struct frames {
	size_t bytes_max;    /* of a frame with its header; `deliver` may change it */
	struct fifo partial; /* an incomplete frame */
};

/* Calls `deliver` for each frame that `data` completes, until it returns false. Memory grows with
 * the bytes that arrive, not with the length that a header claims. -EPROTO: a length is out of
 * range. After that, or after false, only `partial` may be freed. */
int frames_feed(struct frames *f, const void *data, size_t len,
	bool (*deliver)(void *arg, const void *body, size_t len), void *arg);

#endif
