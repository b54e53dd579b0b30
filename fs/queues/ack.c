/*
 * ack.c - NAME@ack: a job is done only when its worker calls fsync(2).
 *
 * Nothing here depends on which process or thread makes a call, or on how it ends. A description
 * has one job at a time, from the first byte that was read until fsync(2) has returned. So a
 * request that a successor repeats cannot meet the next job. For the same reason, a job that was
 * lost in a takeover makes reads fail (queue_handle.lost) until the worker has tried to end it.
 */
#include <errno.h>
#include <inttypes.h>

#include "common/guesses.h"
#include "fs/queues/queue.h"
#include "fs/takeover/saved.h"

/* Erlang and .NET read on until their buffer is full, and drop the job if that fails. */
bool queue_ack_ends_read(const struct queue_handle *h, size_t size)
{
	if (!queue_needs_ack(h) || !queue_pop_is_read(h) || size >= h->read_size) {
		return false;
	}
	guess_count(GUESS_READ_FILLS_BUFFER);
	return true;
}

bool queue_ack_refuses_read(struct queue_handle *h)
{
	char name[TRACE_NAME_BYTES(QUEUE_FILE_NAME_MAX)];
	struct queue_inode *q = h->inode;

	if (!queue_needs_ack(h) || !(queue_pop_is_read(h) || h->fsync != NULL)) {
		return false;
	}
	if (uv_now(h->fs->loop) >= h->fs->queue_state->unacked_warn_ms) {
		h->fs->queue_state->unacked_warn_ms = uv_now(h->fs->loop) + QUEUE_WARN_EVERY_MS;
		TRACE(&h->fs->o.trace, TRACE_WARN, "queue.not_acknowledged",
			"queue=%s pid=%" PRIu32 " text=\"%s\"",
			trace_name(name, q->name, q->name_len), h->reader.pid,
			"a read has failed with EBUSY: call fsync when a job is done, and open the "
			"queue once for each job that runs at a time");
	}
	return true;
}

/* The journal keeps a description only after a request that succeeds, and an attribute names none.
 */
void queue_ack_job_is_over(struct queue_handle *h)
{
	h->lost = false;
	save_object(h->fs, h->inode->inode.id, h->id, 0);
}

static void answer(struct queue_handle *h, int error)
{
	timeout_end(h->fs, &h->fsync_timeout);
	(void)fuse_reply_err(h->fsync, error); /* the caller may be gone */
	h->fsync = NULL;
	queue_poke(h);
}

/* core_pop_fn */
static void confirmed(void *arg, enum status st)
{
	struct queue_handle *h = arg;

	h->confirmation = NULL;
	answer(h, st == ST_OK ? 0 : st == ST_TIMEOUT ? ETIMEDOUT : EIO);
}

static void give_up(struct queue_handle *h, int error)
{
	core_confirmation_forget(h->fs->o.core, TAKE(h->confirmation));
	answer(h, error);
}

static void overdue(fuse_req_t req, void *data)
{
	give_up(data, ETIMEDOUT);
}

/* As on a disk, no signal interrupts the call: a program could not repeat it. */
void queue_fsync(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct queue_handle *h = queue_handle_of(fi);

	if (!queue_needs_ack(h)) {
		(void)fuse_reply_err(req, 0); /* a write returns when it is on disk */
	} else if (queue_pop_is_read(h)) {
		h->fsync = req;
		h->confirmation = core_pop_confirm(fs->o.core, queue_pop_take(h), confirmed, h);
		queue_ack_job_is_over(h);
		timeout_begin(fs, &h->fsync_timeout, req, overdue, h);
	} else if (queue_pop_has_begun(h)) {
		(void)fuse_reply_err(req, EINVAL); /* the worker has seen only a part of the job */
	} else {
		queue_ack_job_is_over(h);
		(void)fuse_reply_err(req, EIO); /* the caller may be gone */
	}
}

void queue_ack_close(struct queue_handle *h)
{
	if (h->fsync != NULL) {
		give_up(h, EIO); /* only at the end of the mount */
	}
}
