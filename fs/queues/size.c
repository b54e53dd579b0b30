/*
 * size.c - the size that an open queue shows to a reader that takes messages.
 *
 * That size is 0, as of a FIFO. Java reads ahead while the size is beyond its offset, and other
 * programs stop at the size, in the middle of a message. The name keeps the size of the messages,
 * as a lookup never returns an inode that is open (queue.h).
 *
 * `tail -f` would never print anything of such a file: it reads it to its end first. It is
 * recognised by its seek to the end before the first read, and gets an ordinary growing file. That
 * file has one byte, in which tail finds no old lines. From tail's next fstat(2) on, it has grown
 * by the messages that wait, and reads do not wait for more.
 */
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/queues/queue.h"
#include "fs/takeover/saved.h"

static bool takes(const struct queue_handle *h)
{
	return h->access != O_WRONLY && !queue_handle_peeks(h);
}

static struct queue_handle *taker_of(const struct queue_inode *q)
{
	struct queue_handle *h;

	DL_FOREACH (q->handles, h) {
		if (takes(h)) {
			return h;
		}
	}
	return NULL;
}

/* The file offset behind the last byte that was read; at least the end that the seek has found. */
static off_t read_end(const struct queue_handle *h)
{
	const size_t given =
		h->tracker.delivery.state == DELIVERY_PARTIAL ? h->text_at : h->begun_len;

	return MAX(h->begun_off + (off_t)given, 1);
}

static void answer(fuse_req_t req, struct stat *st, off_t size)
{
	st->st_size = size;
	st->st_blocks = (size + 511) / 512;
	(void)fuse_reply_attr(req, st, 0); /* the caller may be gone */
}

void queue_getattr(struct fs *fs, fuse_req_t req, struct inode *inode)
{
	struct queue_inode *q = queue_inode_of(inode);
	const struct stat told = {.st_uid = q->uid, .st_gid = q->gid, .st_mode = S_IFREG | q->mode};
	struct queue_handle *h = taker_of(q);
	struct stat st;

	queue_inode_stat(fs, q, &st);
	if (h == NULL) {
		answer(req, &st, st.st_size);
		return;
	}
	if (h->follows) {
		h->has_grown = true;
		answer(req, &st, read_end(h) + st.st_size);
		return;
	}
	/* The kernel itself must keep the size of the lookup: at a size of 0, sendfile(2) and
	 * splice(2) report the end of the file without asking us. After an invalidation it gives
	 * the answer to the caller and does not store it. But the kernel must store
	 * a new owner or mode. */
	if (st.st_uid == told.st_uid && st.st_gid == told.st_gid && st.st_mode == told.st_mode) {
		(void)fuse_lowlevel_notify_inval_inode(fs->se, inode->id, -1, 0); /* never waits */
	}
	answer(req, &st, 0);
}

void queue_seek_end(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct queue_handle *h = queue_handle_of(fi);
	struct stat st;

	queue_inode_stat(fs, h->inode, &st);
	if (h->access == O_RDONLY && takes(h) && !h->drains && !h->follows && h->begun_len == 0 &&
		!queue_needs_ack(h)) {
		guess_count(GUESS_TAIL_FOLLOWS);
		h->follows = true;
		save_object(fs, inode->id, h->id, 0);
	}
	answer(req, &st, h->follows ? read_end(h) : takes(h) ? 0 : st.st_size);
}

bool queue_read_old_lines(struct queue_handle *h, fuse_req_t req, off_t off)
{
	if (!h->follows || h->has_grown || off != 0) {
		return false;
	}
	h->drains = true;
	(void)fuse_reply_buf(req, NULL, 0); /* the caller may be gone */
	return true;
}
