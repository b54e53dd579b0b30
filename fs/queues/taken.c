/*
 * taken.c - NAME@taken: the messages that programs on this node have taken last, to undo that.
 *
 * wc(1), less(1) and editors take messages as any worker does, and people try them first. So an
 * acknowledged message stays in this node's memory for QUEUE_TAKEN_MS, as long as there is room,
 * and `cat NAME@taken > NAME` pushes it again. Nothing of this is in the log: other nodes do not
 * have it, nor does the next process.
 *
 * All messages ever kept of a queue form one text, and each message knows its offset in it. So a
 * reader can continue where it stopped although the oldest messages leave.
 */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/queues/queue.h"

/* Limits of one queue, and of all together. Arbitrary. */
#define KEPT_MAX 65536
#define KEPT_BYTES_MAX (4u << 20)
#define ALL_BYTES_MAX (64u << 20)

struct taken {
	struct taken *prev, *next; /* taken_queue->list */
	uint64_t at;               /* offset in the text */
	uint64_t at_ms;            /* uv_now() */
	time_t when;
	uint32_t pid;
	char command[CORE_COMMAND_MAX];
	size_t len; /* with its newline */
	char line[];
};

struct taken_queue {
	struct fs *fs;
	uint64_t queue;
	struct taken *list; /* utlist; owned; oldest first; never empty */
	size_t n;
	size_t bytes; /* including the overhead of each message */
	struct due due;
	UT_hash_handle hh;
};

static struct taken_queue *taken_of(const struct fs *fs, uint64_t queue)
{
	return TABLE_FIND(fs->queue_state->taken, queue);
}

static size_t cost_of(const struct taken *t)
{
	return sizeof(*t) + t->len;
}

static void drop_first(struct taken_queue *q)
{
	struct taken *t = q->list;

	DL_DELETE(q->list, t);
	q->n--;
	q->bytes -= cost_of(t);
	q->fs->queue_state->taken_bytes -= cost_of(t);
	free(t);
}

static void queue_free(struct taken_queue *q)
{
	while (q->list != NULL) {
		drop_first(q);
	}
	due_clear(&q->fs->dues, &q->due);
	TABLE_DROP(q->fs->queue_state->taken, q);
}

static void on_due(struct due *d)
{
	struct taken_queue *q = CONTAINER_OF(d, struct taken_queue, due);
	uint64_t now_ms = uv_now(q->fs->loop);

	while (q->list != NULL && now_ms - q->list->at_ms >= QUEUE_TAKEN_MS) {
		drop_first(q);
	}
	if (q->list == NULL) {
		queue_free(q);
	} else {
		due_set(&q->fs->dues, d, QUEUE_TAKEN_MS - (now_ms - q->list->at_ms), on_due);
	}
}

static struct taken *taken_new(
	struct fs *fs, const struct core_task *by, const struct core_message *m)
{
	struct taken *t = xmalloc(sizeof(*t) + m->len + 1);

	*t = (struct taken){.at_ms = uv_now(fs->loop), .when = fs_now(fs).tv_sec, .pid = by->pid};
	memcpy(t->command, by->command, sizeof(t->command));
	t->len = m->len + 1;
	if (m->len > 0) {
		memcpy(t->line, m->data, m->len);
	}
	t->line[m->len] = '\n';
	return t;
}

/* Adds a message, and drops the oldest ones if there is no room. */
static void keep(struct fs *fs, uint64_t queue, struct taken *t)
{
	struct taken_queue *q = taken_of(fs, queue);

	if (q == NULL) {
		q = TABLE_NEW(fs->queue_state->taken, queue, queue);
		q->fs = fs;
		due_set(&fs->dues, &q->due, QUEUE_TAKEN_MS, on_due);
	} else {
		t->at = q->list->prev->at + q->list->prev->len;
	}
	DL_APPEND(q->list, t);
	q->n++;
	q->bytes += cost_of(t);
	fs->queue_state->taken_bytes += cost_of(t);
	while (q->list != NULL && (q->n > KEPT_MAX || q->bytes > KEPT_BYTES_MAX ||
					  fs->queue_state->taken_bytes > ALL_BYTES_MAX)) {
		drop_first(q);
	}
	if (q->list == NULL) {
		queue_free(q);
	}
}

/* The queue whose NAME@taken keeps the messages of this one: dead letters have none of their own.
 * 0: they are not kept. */
static uint64_t keeper_of(const struct fs *fs, uint64_t queue)
{
	struct core_queue_info info;
	const char *name, *at;

	if (fs->closing || !core_queue_info(fs->o.core, queue, &info)) {
		return 0;
	}
	name = info.name.bytes;
	at = memchr(name, '@', info.name.len);
	if (at != NULL && !core_queue_find(fs->o.core,
				  (struct core_name){name, (size_t)(at - name)}, &info)) {
		return 0;
	}
	return info.attr.forgets ? 0 : info.queue;
}

void queue_taken_ack(
	struct fs *fs, uint64_t queue, const struct core_task *by, struct core_pop *pop)
{
	const uint64_t keeper = keeper_of(fs, queue);
	struct core_message m;

	for (const struct core_pop *p = pop; p != NULL && keeper != 0; p = core_pop_joined(p)) {
		if (core_pop_message(fs->o.core, p, &m)) {
			keep(fs, keeper, taken_new(fs, by, &m));
		}
	}
	core_pop_ack(fs->o.core, pop);
}

void queue_taken_forget(struct fs *fs, uint64_t queue)
{
	struct taken_queue *q = taken_of(fs, queue);

	if (q != NULL) {
		queue_free(q);
	}
}

void queue_taken_shutdown(struct fs *fs)
{
	while (fs->queue_state->taken != NULL) {
		queue_free(fs->queue_state->taken);
	}
}

/* --- looking at them ------------------------------------------------------------------------ */

size_t queue_taken_bytes(const struct fs *fs, uint64_t queue)
{
	const struct taken_queue *q = taken_of(fs, queue);

	return q == NULL ? 0 : (size_t)(q->list->prev->at + q->list->prev->len - q->list->at);
}

void queue_taken_open(struct queue_handle *h)
{
	const struct taken_queue *q = taken_of(h->fs, h->inode->key.queue);

	h->taken_from = q == NULL ? 0 : q->list->at;
	h->taken_to = h->taken_from + queue_taken_bytes(h->fs, h->inode->key.queue);
}

void queue_taken_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off)
{
	const struct taken_queue *q = taken_of(h->fs, h->inode->key.queue);
	const struct taken *t = q == NULL ? NULL : q->list;
	uint64_t at = h->taken_from + (uint64_t)off;
	size_t len = 0;
	char *text;

	if (h->lost && at < h->taken_to) {
		(void)fuse_reply_err(req, EIO); /* nothing has changed */
		return;
	}
	if (t != NULL && at < t->at &&
		!h->lost) { /* these messages have left: continue with the next */
		h->taken_from += t->at - at;
		at = t->at;
	}
	size = (size_t)MIN(size, h->taken_to - MIN(at, h->taken_to));
	text = xmalloc(size);
	for (; t != NULL && len < size; t = t->next) {
		if (at < t->at + t->len) {
			size_t from = (size_t)(at - t->at);
			size_t n = MIN(t->len - from, size - len);

			memcpy(text + len, t->line + from, n);
			len += n;
			at += n;
		}
	}
	(void)fuse_reply_buf(req, text, len); /* the caller may be gone */
	free(text);
}

size_t queue_taken_by(const struct fs *fs, uint64_t queue, char *text, size_t size)
{
	const struct taken_queue *q = taken_of(fs, queue);
	const struct taken *t = q == NULL ? NULL : q->list->prev;
	size_t len = 0;

	while (t != NULL) {
		const struct taken *last = t;
		size_t count = 0;
		char when[32];
		struct tm tm;
		int n;

		for (; t != NULL && t->pid == last->pid; count++) {
			t = t == q->list ? NULL : t->prev;
		}
		(void)strftime(when, sizeof(when), "%FT%TZ", gmtime_r(&last->when, &tm));
		n = snprintf(text + len, size - len, "%s %s[%" PRIu32 "] %zu\n", when,
			last->command, last->pid, count);
		if (n < 0 || (size_t)n >= size - len) {
			break; /* earlier ones are left out */
		}
		len += (size_t)n;
	}
	return len;
}
