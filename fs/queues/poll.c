/*
 * poll.c - poll(2) on a queue.
 *
 * Only the queue's owner knows whether a read would wait, as others take messages as well. So
 * poll(2) for reading asks for a message, in line with all readers, and reports it when it has
 * come. If nobody reads it, it goes back (pop.c).
 *
 * A poll with a timeout of 0 asks for no notice, and its program may come back only when the
 * message has gone back. So if the queue has messages, the answer itself waits briefly for the
 * owner.
 */
#include <poll.h>
#include <utlist.h>

#include "fs/queues/queue.h"

#define CHECK_MS 250 /* for a round trip to the owner; arbitrary */

static unsigned can_read(struct queue_handle *h, unsigned wanted)
{
	if (h->access == O_WRONLY || (wanted != 0 && (wanted & (POLLIN | POLLRDNORM)) == 0)) {
		return 0;
	}
	if (queue_needs_ack(h) && (queue_pop_is_read(h) || h->fsync != NULL)) {
		return 0; /* the next job is asked for only when this one has ended */
	}
	return h->drains || queue_handle_peeks(h) || queue_pop_expect(h) ? POLLIN | POLLRDNORM : 0;
}

static unsigned can_write(struct queue_handle *h)
{
	return h->access == O_RDONLY || queue_inode_is_full(h->fs, h->inode) ? 0
									     : POLLOUT | POLLWRNORM;
}

/* Takes `ph`, and frees the previous one, which is for the same file. */
static void set_poller(struct queue_handle *h, struct fuse_pollhandle *ph)
{
	if (h->poller != NULL) {
		fuse_pollhandle_destroy(h->poller);
		h->fs->queue_state->write_pollers -= h->access != O_RDONLY;
	}
	h->poller = ph;
	h->fs->queue_state->write_pollers += ph != NULL && h->access != O_RDONLY;
}

static void answer_check(struct queue_handle *h)
{
	const unsigned readable = queue_pop_has_next(h) ? POLLIN | POLLRDNORM : 0;

	due_clear(&h->fs->dues, &h->check_due);
	(void)fuse_reply_poll(TAKE(h->check), readable | can_write(h)); /* the caller may be gone */
}

static void on_check_due(struct due *d)
{
	answer_check(CONTAINER_OF(d, struct queue_handle, check_due));
}

static bool may_have_message(struct queue_handle *h)
{
	struct core_queue_info info;

	return queue_inode_info(h->fs, h->inode, &info) && !info.attr.paused &&
	       info.depth > MAX(info.in_flight, info.leaving + queue_pop_has(h));
}

void queue_poll_close(struct queue_handle *h)
{
	if (h->check != NULL) {
		answer_check(h);
	}
	set_poller(h, NULL);
}

void queue_poll(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_pollhandle *ph,
	struct fuse_file_info *fi)
{
	struct queue_handle *h = queue_handle_of(fi);
	const size_t n_asked = h->n_items;
	const unsigned readable = can_read(h, fi->poll_events);

	if (ph != NULL) {
		set_poller(h, ph);
	} else if (h->n_items > n_asked && h->check == NULL && may_have_message(h)) {
		h->check = req;
		due_set(&fs->dues, &h->check_due, CHECK_MS, on_check_due);
		return;
	}
	(void)fuse_reply_poll(req, readable | can_write(h)); /* the caller may be gone */
}

void queue_poke(struct queue_handle *h)
{
	if (h->check != NULL) {
		answer_check(h);
	}
	if (h->poller != NULL) {
		(void)fuse_lowlevel_notify_poll(h->poller); /* -ENOENT: nobody polls any more */
		set_poller(h, NULL);
	}
}

void queue_room_changed(void *ctx, uint64_t queue)
{
	const struct queue_state *s = ((struct fs *)ctx)->queue_state;
	struct queue_inode *q;
	struct queue_handle *h;

	if (s->write_pollers == 0) {
		return; /* the usual case */
	}
	DL_FOREACH (s->inodes, q) {
		DL_FOREACH (q->key.queue == queue ? q->handles : NULL, h) {
			if (h->access != O_RDONLY) {
				queue_poke(h);
			}
		}
	}
}
