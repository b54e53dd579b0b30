/*
 * peek.c - read(2) that takes nothing: shows the messages that were there at open(2), as lines of
 * text.
 *
 * A reader continues where it stopped, whatever was taken meanwhile, and gets whole lines. Some
 * lines are copied ahead, for the shells, which read a byte at a time or seek back after each line.
 * A reader that seeks elsewhere, as tail(1) does, gets what is at that offset now.
 *
 * The kernel lets programs map any file that they can read. A mapping shows the same text, of the
 * messages that were there when it was first read. Its pages are always full: zeros follow the
 * text.
 *
 * If messages are in a store, a read waits until they are fetched.
 * Messages that the store does not have are left out.
 */
#include <errno.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/interruption.h"
#include "fs/base/status_errno.h"
#include "fs/base/timeout.h"
#include "fs/queues/queue.h"

/* Lines are copied at least for so many bytes. Arbitrary. */
#define AHEAD_BYTES 4096

/* A read(2) that is not answered yet. */
struct queue_peek {
	struct queue_handle *h;
	struct queue_peek *prev, *next; /* h->peeks */
	fuse_req_t req;
	size_t size;
	uint64_t off;
	bool packet;
	char *page;      /* owned; for a mapping; NULL: for a read(2) */
	size_t page_len; /* bytes in `page` */
	char *text;      /* owned: the lines so far */
	size_t len;
	size_t cap;
	size_t from_at;         /* `off` is so many bytes behind the beginning of `text` */
	struct core_look *look; /* owned: not answered yet, or NULL */
	struct timeout timeout;
	struct interruption interruption;
};

void queue_peek_open(struct queue_handle *h)
{
	struct core_queue_info info;

	if (queue_inode_info(h->fs, h->inode, &info)) {
		h->peek_until = info.last_id;
	}
}

/* How many bytes of lines the read should have. */
static size_t wanted(const struct queue_peek *p)
{
	return MAX(p->size, AHEAD_BYTES);
}

static void append_line(struct queue_peek *p, const char *bytes, size_t len)
{
	if (p->cap - p->len <= len) {
		p->cap = MAX(p->len + len + 1, wanted(p));
		p->text = xrealloc(p->text, p->cap);
	}
	if (len > 0) {
		memcpy(p->text + p->len, bytes, len);
	}
	p->text[p->len + len] = '\n';
	p->len += len + 1;
}

/* Adds the lines of a page. false: there is room for more, and there may be more. */
static bool fill(struct queue_peek *p, const struct core_page *page)
{
	struct queue_handle *h = p->h;

	if (p->len == 0 && p->off != h->peek_off) {
		h->peek_off = p->off;
		h->peeked_len = 0;
		p->from_at = page->at;
	}
	for (size_t i = 0; i < page->n; i++) {
		const struct core_message *m = &page->messages[i];

		if (p->len > 0 && p->len + m->len + 1 > wanted(p)) {
			h->peek_id = m->id;
			return true;
		}
		append_line(p, m->data, m->len);
	}
	h->peek_id = page->next_id;
	return !page->more || p->len >= wanted(p);
}

/* --- answers -------------------------------------------------------------------------------- */

static void peek_free(struct queue_peek *p)
{
	timeout_end(p->h->fs, &p->timeout);
	interruption_end(&p->interruption);
	DL_DELETE(p->h->peeks, p);
	if (p->look != NULL) {
		core_look_end(p->h->fs->o.core, p->look);
	}
	free(p->text);
	free(p->page);
	free(p);
}

/* `len` 0: there is no more text. */
static void add_to_page(struct queue_peek *p, const char *bytes, size_t len)
{
	if (len > 0) {
		memcpy(p->page + p->page_len, bytes, len);
		p->page_len += len;
		p->off += len;
		p->size -= len;
	}
	if (len == 0 || p->size == 0) {
		(void)fuse_reply_buf(
			p->req, p->page, p->page_len + p->size); /* the caller may be gone */
		peek_free(p);
	} /* otherwise serve() continues */
}

static void peek_answer(struct queue_peek *p, const char *bytes, size_t len)
{
	if (p->page != NULL) {
		add_to_page(p, bytes, len);
		return;
	}
	(void)fuse_reply_buf(p->req, bytes, len); /* the caller may be gone, here and below */
	peek_free(p);
}

/* Answers from the lines that were copied last, if they include the offset. */
static bool read_again(struct queue_peek *p)
{
	const struct queue_handle *h = p->h;
	uint64_t back = h->peek_off - p->off; /* huge if `off` is beyond them */

	if (back == 0 || back > h->peeked_len) {
		return false;
	}
	peek_answer(p, h->peeked + h->peeked_len - back, MIN(back, p->size));
	return true;
}

static void give_text(struct queue_peek *p)
{
	struct queue_handle *h = p->h;

	if (p->len > 0) {
		free(h->peeked);
		h->peeked = TAKE(p->text);
		h->peeked_len = p->len;
		h->peek_off = p->off - p->from_at + p->len;
		p->len = p->cap = p->from_at = 0;
	}
	if (!read_again(p)) {
		peek_answer(p, NULL, 0); /* the end */
	}
}

/* Refuses the read, or returns the text that it has so far. */
static void peek_refuse(struct queue_peek *p, int answer)
{
	if (p->len > 0 && p->page == NULL) {
		give_text(p);
		return;
	}
	(void)fuse_reply_err(p->req, answer);
	peek_free(p);
}

/* Answers with one message, without a newline, unless it has left the queue. */
static void give_packet(struct queue_peek *p, const struct core_page *page)
{
	if (page->n > 0 && page->messages->len > p->size) {
		peek_refuse(p, EMSGSIZE);
		return;
	}
	p->h->peek_id = page->next_id;
	if (page->n > 0) {
		peek_answer(p, page->messages->data, page->messages->len);
	} else if (!page->more) {
		peek_answer(p, NULL, 0);
	}
}

/* --- listing -------------------------------------------------------------------------------- */

static bool has_lost_bytes(const struct core_page *page)
{
	for (size_t i = 0; i < page->n; i++) {
		if (page->messages[i].bytes_lost) {
			return true;
		}
	}
	return false;
}

/* The read's look is complete. */
static void use_look(struct queue_peek *p)
{
	struct core *core = p->h->fs->o.core;
	struct core_look *look = TAKE(p->look);

	if (has_lost_bytes(core_look_page(look))) {
		peek_refuse(p, errno_of(ST_BYTES_LOST));
	} else if (p->packet) {
		give_packet(p, core_look_page(look));
	} else if (fill(p, core_look_page(look))) {
		give_text(p);
	}
	core_look_end(core, look);
}

static void serve(struct queue_handle *h);

/* Refuses the read, and goes on with those behind it. */
static void give_up(struct queue_peek *p, int answer)
{
	struct queue_handle *h = p->h;

	peek_refuse(p, answer);
	serve(h);
}

static void looked(void *arg, enum status st)
{
	struct queue_peek *p = arg;

	if (st == ST_OK) {
		serve(p->h);
	} else {
		give_up(p, errno_of(st));
	}
}

static void look(struct queue_peek *p, uint64_t queue)
{
	const struct queue_handle *h = p->h;
	const bool seeks = !p->packet && p->len == 0 && p->off != h->peek_off;
	const struct core_listing listing = {.queue = queue,
		.start = seeks ? CORE_LIST_AT_OFFSET : CORE_LIST_FROM_ID,
		.from = seeks ? p->off : h->peek_id,
		.until = h->peek_until,
		.count = p->packet ? 1 : SIZE_MAX,
		.bytes = wanted(p) - p->len};

	p->look = core_queue_look(h->fs->o.core, &listing, looked, p);
}

static void serve(struct queue_handle *h)
{
	struct core_queue_info info;
	struct queue_peek *p;

	while ((p = h->peeks) != NULL && (p->look == NULL || core_look_page(p->look) != NULL)) {
		if (p->look != NULL) {
			use_look(p);
		} else if (!queue_inode_info(h->fs, h->inode, &info)) {
			peek_answer(p, NULL, 0);
		} else if (p->packet || p->len > 0 || !read_again(p)) {
			look(p, info.queue);
		}
	}
}

/* --- read(2) -------------------------------------------------------------------------------- */

static void peek_interrupted(struct interruption *i)
{
	give_up(CONTAINER_OF(i, struct queue_peek, interruption), EINTR);
}

static void peek_overdue(fuse_req_t req, void *data)
{
	struct queue_peek *p = data;

	give_up(p, timeout_errno(&p->timeout));
}

static struct queue_peek *peek_new(struct queue_handle *h, fuse_req_t req, size_t size, off_t off)
{
	struct queue_peek *p = xcalloc(1, sizeof *p);

	p->h = h;
	p->req = req;
	p->size = size;
	p->off = (uint64_t)off;
	DL_APPEND(h->peeks, p);
	return p;
}

static void peek_begin(struct queue_peek *p)
{
	struct queue_handle *h = p->h;

	interruption_begin(h->fs, p->req, &p->interruption, peek_interrupted);
	timeout_begin(h->fs, &p->timeout, p->req, peek_overdue, p);
	serve(h);
}

void queue_peek_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off, int flags)
{
	struct queue_peek *p = peek_new(h, req, size, off);

	p->packet = queue_is_packet(h, flags);
	peek_begin(p);
}

void queue_peek_map(struct queue_handle *h, fuse_req_t req, size_t size, off_t off)
{
	struct queue_peek *p = peek_new(h, req, size, off);

	if (h->peek_until == 0) {
		queue_peek_open(h);
	}
	p->page = xcalloc(1, size);
	peek_begin(p);
}

void queue_peek_close(struct queue_handle *h)
{
	while (h->peeks != NULL) {
		peek_refuse(h->peeks, ESHUTDOWN); /* only at the end of the mount */
	}
	free(TAKE(h->peeked));
}
