/*
 * saved_queues.c - the records of queues/: see saved.h.
 *
 * A message that a program works on stays in flight. Messages that nobody has begun to read go back
 * to their queues, and pending reads are replayed.
 */
#include "fs/takeover/saved.h"

#include <errno.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/queues/queue.h"
#include "fs/queues/saved_states.h"

/* --- writing ---------------------------------------------------------------------------------- */

const char *fs_queues_drain_obstacle(struct fs *fs)
{
	const struct queue_inode *q;
	struct queue_handle *h;
	bool settles = true;

	DL_FOREACH (fs->queue_state->inodes, q) {
		DL_FOREACH (q->handles, h) {
			settles = queue_pop_settles(h) && settles;
		}
	}
	if (!settles) {
		return "a message is on its way to a reader";
	}
	if (queue_changes_linger(fs)) {
		return "a queue was just renamed or changed"; /* a successor would repeat that */
	}
	return fs->queue_state->last_lines != NULL
		       ? "the last line of a closed file is not pushed yet"
		       : NULL;
}

static void put_inode(struct fs *fs, const struct queue_inode *q)
{
	Saved__QueueInode w = SAVED__QUEUE_INODE__INIT;

	w.id = q->inode.id;
	w.queue = q->key.queue;
	w.view = q->key.view;
	w.of = q->of;
	w.st_ino = q->inode.st_ino;
	w.nlookup = q->nlookup;
	w.looker = q->looker;
	w.name = saved_bytes(q->name, q->name_len);
	w.size = q->size;
	w.uid = q->uid;
	w.gid = q->gid;
	w.mode = S_IFREG | q->mode;
	w.delay_ms = q->schedule.delay_ms;
	w.at_unix_ms = q->schedule.at_unix_ms;
	w.key = saved_bytes(q->schedule.key, q->schedule.key_len);
	SAVE(fs, QUEUE_INODE, queue_inode, w.id, &w);
}

static void put_handle(struct fs *fs, const struct queue_handle *h)
{
	Saved__QueueHandle w = SAVED__QUEUE_HANDLE__INIT;
	const struct core_message m = queue_pop_message(h);
	struct saved_delivery delivery;
	Saved__Task reader = saved_task(&h->reader), writer;

	w.id = h->id;
	w.inode = h->inode->inode.id;
	w.number = h->number;
	w.access = h->access;
	w.walks = h->walks;
	w.packets = h->packets;
	w.drains = h->drains;
	w.lost = h->lost;
	w.follows = h->follows;
	save_tail(&w, &h->tail, &writer);
	w.written = h->written;
	w.message = queue_pop_has_begun(h) ? m.id : 0;
	w.attempt = m.deliveries;
	w.in_parts = h->text != NULL;
	w.text_at = h->text_at;
	w.begun_off = h->begun_off;
	w.begun_len = h->begun_len;
	w.read_off = h->read_off;
	w.reader = &reader;
	save_open_delivery(&w, &h->tracker.delivery, &delivery);
	w.taken_from = h->taken_from;
	w.taken_to = h->taken_to;
	w.died = h->died;
	w.peek_until = h->peek_until;
	w.peek_id = h->peek_id;
	w.peek_off = h->peek_off;
	w.peeked = saved_bytes(h->peeked, h->peeked_len);
	SAVE(fs, QUEUE_HANDLE, queue_handle, w.id, &w);
}

void queue_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner)
{
	if (handle == NULL) {
		put_inode(fs, queue_inode_of(inode));
	} else {
		put_handle(fs, handle);
	}
}

void fs_queues_save(struct fs *fs)
{
	Saved__Queues w = SAVED__QUEUES__INIT;
	const struct queue_inode *q;
	struct queue_handle *h;

	w.last_number = fs->queue_state->last_number;
	SAVE(fs, QUEUES, queues, 0, &w);
	DL_FOREACH (fs->queue_state->inodes, q) {
		put_inode(fs, q);
		DL_FOREACH (q->handles, h) {
			queue_tracker_refresh(&h->tracker); /* the successor cannot ask */
			put_handle(fs, h);
		}
	}
	queue_deferred_acks_save(fs);
	queue_last_lines_save(fs);
}

/* --- reading ---------------------------------------------------------------------------------- */

int load_queues(struct fs *fs, const Saved__Queues *w)
{
	fs->queue_state->last_number = w->last_number + SKIPPED_NUMBERS;
	return 0;
}

/* The number that 0.5.0 has shown: fs/base/st_ino.h. */
static uint64_t former_st_ino(const Saved__QueueInode *w)
{
	return UINT64_C(1) << 62 | (w->view >> 2) << 60 | w->queue << 2 | (w->view & 3);
}

int load_queue_inode(struct fs *fs, const Saved__QueueInode *w)
{
	struct queue_inode *q;

	if (w->id == 0 || w->view >= QUEUE_VIEWS_ || w->key.len > CORE_KEY_MAX ||
		w->name.len > QUEUE_FILE_NAME_MAX) {
		return -EPROTO;
	}
	q = queue_inode_new(fs, &(struct queue_inode_key){w->queue, w->view});
	q->inode.id = w->id;
	q->of = w->of;
	q->inode.st_ino = w->st_ino != 0 ? w->st_ino : former_st_ino(w);
	q->nlookup = w->nlookup;
	q->looker = w->looker;
	q->size = w->size;
	q->uid = w->uid;
	q->gid = w->gid;
	q->mode = w->mode & ~(mode_t)S_IFMT;
	q->schedule.delay_ms = w->delay_ms;
	q->schedule.at_unix_ms = w->at_unix_ms;
	q->schedule.key_len = w->key.len;
	saved_copy(q->schedule.key, w->key, sizeof(q->schedule.key));
	q->name_len = w->name.len;
	saved_copy(q->name, w->name, sizeof(q->name));
	ids_put(&fs->inodes, w->id, &q->inode);
	queue_inode_used(fs, q);
	return 0;
}

static void read_message(
	struct queue_handle *h, const Saved__QueueHandle *w, const struct delivery *delivery)
{
	h->inherited = w->message;
	h->inherited_attempt = w->attempt;
	h->inherited_in_parts = w->in_parts;
	h->lost = w->lost || h->inode->key.view == QUEUE_TAKEN ||
		  (w->message == 0 && w->in_parts && !w->finished) ||
		  (w->message == 0 && queue_needs_ack(h) && delivery->state != DELIVERY_NONE);
	h->text_at = w->text_at;
	h->begun_off = w->begun_off;
	h->begun_len = w->begun_len;
	h->read_off = w->read_off;
	h->reader = saved_task_of(w->reader);
	h->tracker.delivery = *delivery;
	if (w->message == 0) {
		(void)queue_track(&h->tracker, DELIVERY_GONE); /* gives no outcome */
	}
	(void)queue_tracker_inherit(h->fs, &h->tracker); /* no outcome while the file is open */
}

int load_queue_handle(struct fs *fs, const Saved__QueueHandle *w)
{
	struct inode *inode = ids_find(&fs->inodes, w->inode);
	struct queue_handle *h;
	struct delivery delivery;
	struct tail tail;

	if (w->id == 0 || inode == NULL || inode->ops != &queue_file_ops ||
		!load_open_delivery(w, &delivery) || !load_tail(w, &tail)) {
		return -EPROTO;
	}
	h = xcalloc(1, sizeof(*h));
	h->id = w->id;
	h->fs = fs;
	h->inode = queue_inode_of(inode);
	h->number = w->number;
	h->access = w->access;
	h->walks = w->walks;
	h->packets = w->packets;
	h->drains = w->drains;
	h->pace = 1;
	h->follows = w->follows;
	h->tail = tail;
	h->written = w->written;
	read_message(h, w, &delivery);
	h->taken_from = w->taken_from;
	h->taken_to = w->taken_to;
	h->died = w->died;
	h->peek_until = w->peek_until;
	h->peek_id = w->peek_id;
	h->peek_off = w->peek_off;
	h->peeked_len = w->peeked.len;
	h->peeked = w->peeked.len > 0 ? xmemdup(w->peeked.data, w->peeked.len) : NULL;
	DL_APPEND(h->inode->handles, h);
	ids_put(&fs->handles, h->id, h);
	queue_inode_used(fs, h->inode);
	return 0;
}

void fs_queues_taken_over(struct fs *fs)
{
	struct queue_inode *q;
	struct queue_handle *h;

	DL_FOREACH (fs->queue_state->inodes, q) {
		DL_FOREACH (q->handles, h) {
			if (h->inherited != 0) {
				queue_pop_inherit(h);
			}
		}
	}
	queue_inodes_renumber(fs);
	queue_deferred_acks_taken_over(fs);
	queue_last_lines_taken_over(fs);
}
