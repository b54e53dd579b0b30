/*
 * wait.c - NAME@wait: read(2) waits until the queue has no message, be it waiting, delayed or in
 * flight. It then returns one line: how many messages have become dead letters since open(2).
 *
 * Each read first catches up with the log, so all messages count that were pushed before it. While
 * the node is cut off, the read goes on waiting.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/queues/queue.h"
#include "fs/base/timeout.h"

#define POLL_MS 25 /* how often a read looks at the counts in memory; arbitrary */

struct queue_wait {
	struct queue_handle *h;
	struct queue_wait *prev, *next; /* h->waits */
	fuse_req_t req;
	size_t size;
	bool blocks;
	bool caught_up;
	struct core_queue_op
		*op; /* borrowed from the core: the catch-up that is under way, or NULL */
	struct due poll;
	struct timeout timeout;
};

void queue_wait_open(struct queue_handle *h)
{
	struct core_queue_info info;

	if (queue_inode_info(h->fs, h->inode, &info)) {
		h->died = info.died;
	}
}

/* Answers a read from the line, which is in `peeked` once the wait is over. */
static void reply(const struct queue_handle *h, fuse_req_t req, size_t size, size_t off)
{
	off = MIN(off, h->peeked_len);
	(void)fuse_reply_buf(
		req, h->peeked + off, MIN(size, h->peeked_len - off)); /* the caller may be gone */
}

/* Returns 0, or the positive errno of a read now. */
static int look(struct queue_handle *h)
{
	struct core_queue_info info;
	char line[32];

	if (h->peeked != NULL) {
		return 0;
	}
	if (!queue_inode_info(h->fs, h->inode, &info)) {
		return ENOENT;
	}
	if (info.depth + info.delayed > 0) {
		return EAGAIN;
	}
	h->peeked_len = (size_t)snprintf(
		line, sizeof line, "%" PRIu64 "\n", info.died - MIN(h->died, info.died));
	h->peeked = xmemdup(line, h->peeked_len);
	return 0;
}

static void wait_end(struct queue_wait *w, int answer)
{
	struct queue_handle *h = w->h;

	if (answer == 0) {
		reply(h, w->req, w->size, 0);
	} else {
		(void)fuse_reply_err(w->req, answer); /* the caller may be gone */
	}
	if (w->op != NULL) {
		core_queue_forget(h->fs->o.core, w->op);
	}
	due_clear(&h->fs->dues, &w->poll);
	timeout_end(h->fs, &w->timeout);
	DL_DELETE(h->waits, w);
	free(w);
}

static void on_poll(struct due *d);

static void poll_or_end(struct queue_wait *w)
{
	int answer = w->caught_up ? look(w->h) : EAGAIN;

	if (answer == EAGAIN && w->blocks) {
		due_set(&w->h->fs->dues, &w->poll, POLL_MS, on_poll);
	} else {
		wait_end(w, answer);
	}
}

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct queue_wait *w = arg;

	w->op = NULL;
	w->caught_up = st == ST_OK;
	poll_or_end(w);
}

static void on_poll(struct due *d)
{
	struct queue_wait *w = CONTAINER_OF(d, struct queue_wait, poll);
	struct fs *fs = w->h->fs;

	if (w->caught_up) {
		poll_or_end(w);
	} else {
		fs->o.begin(fs->o.ctx);
		w->op = core_queue_catch_up(fs->o.core, on_caught_up, w);
	}
}

static void wait_interrupted(fuse_req_t req, void *data)
{
	struct queue_wait *w = data;

	wait_end(w, timeout_errno(&w->timeout));
}

void queue_wait_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off, int flags)
{
	struct queue_wait *w;

	if (h->peeked != NULL) {
		reply(h, req, size, (size_t)off);
		return;
	}
	if (fuse_req_interrupted(req)) {
		(void)fuse_reply_err(req, EINTR); /* the caller may be gone */
		return;
	}
	w = xcalloc(1, sizeof *w);
	w->h = h;
	w->req = req;
	w->size = size;
	w->blocks = (flags & O_NONBLOCK) == 0;
	DL_APPEND(h->waits, w);
	w->op = core_queue_catch_up(h->fs->o.core, on_caught_up, w);
	fuse_req_interrupt_func(req, wait_interrupted, w);
	timeout_begin(h->fs, &w->timeout, req, wait_interrupted, w);
	if (w->blocks) {
		timeout_spare(&w->timeout);
	}
}

void queue_wait_close(struct queue_handle *h)
{
	while (h->waits != NULL) {
		wait_end(h->waits, ESHUTDOWN); /* only at the end of the mount */
	}
}
