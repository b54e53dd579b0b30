/*
 * pop.c - read(2) from a queue: asks the core for messages, and gives the reader one at a time.
 *
 * delivery.h decides what becomes of a message once a program has got a byte of it. A message that
 * nobody has seen goes back uncounted.
 *
 * A reader that asks again quickly is given messages ahead of its reads, to save round trips
 * between nodes. Only the sole reader of a queue may have such a stock, and others wait while there
 * is one. So what is not read soon goes back, in its place and uncounted. Only the first message is
 * waited for; the others come if they are there.
 *
 * In NAME@batch, the core joins further messages to the first before a read gets it. Their lines
 * are one text here, and whatever becomes of the first message becomes of them all.
 *
 * A reader of NAME@drain also waits for a message that the queue's rate holds back. Another reader
 * may get that one, so it asks again every ARRIVING_MS whether the queue is empty.
 *
 * Reads wait in a list of their description, as several threads may read at once. An interrupt
 * removes a read. Its program may repeat it, so the request for a message stays for a moment.
 *
 * The kernel discards the pieces of an asynchronous read that follow a short or failed one
 * (QUEUE_PIECE_BYTES). So they get no bytes, and do not count as a next read.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/proc/pod.h"
#include "fs/proc/syscall.h"
#include "fs/base/status_errno.h"
#include "fs/base/timeout.h"
#include "fs/queues/queue.h"

/* Limits of the stock: messages, and the time to read them, so that other readers do not wait long
 * for it. Arbitrary; a round trip between nodes takes as long as some ten reads. */
#define PACE_MAX 64
#define PACE_NS UINT64_C(4000000)
/* After IN_VAIN_MAX failures to get messages ahead, it is tried once in 2^IN_VAIN_MAX messages. It
 * fails for a reader that is as fast as the writers, and for several readers. */
#define IN_VAIN_MAX 5
#define PAUSE_NS UINT64_C(10000000) /* arbitrary */
/* After this time, messages fetched ahead or for poll(2) go back. Other readers wait as long.
 * Arbitrary. */
#define STOCK_MS 10
#define POLLED_MS 100
/* Or after this time, if the reader waits for them, as behind a slow link. Arbitrary. */
#define ARRIVING_MS 1000
#define BATCH_MAX 4096 /* messages of one read; arbitrary */

/* A message that was asked for, perhaps not here yet. */
struct queue_item {
	struct queue_handle *h;
	struct queue_item *prev, *next; /* h->items */
	struct core_pop *pop;
	enum core_pop_how how;
	bool held;
	struct core_withheld withheld;
};

/* A waiting read(2). */
struct queue_read {
	struct queue_handle *h;
	struct queue_read *prev, *next; /* h->reads */
	fuse_req_t req;
	size_t size;
	off_t off;
	bool packet;
	bool blocks; /* it has no O_NONBLOCK */
	bool wait;
	struct timeout timeout;
};

static void serve(struct queue_handle *h);

/* `given`: the bytes of its answer. */
static void read_free(struct queue_read *r, size_t given)
{
	const bool is_cut = r->size > QUEUE_PIECE_BYTES && given < r->size;

	r->h->read_piece_off = is_cut ? r->off + (off_t)r->size : 0;
	timeout_end(r->h->fs, &r->timeout);
	DL_DELETE(r->h->reads, r);
	free(r);
}

static void read_refuse(struct queue_read *r, int answer)
{
	(void)fuse_reply_err(r->req, answer); /* a caller that is gone has lost nothing */
	read_free(r, 0);
}

static void read_end_of_file(struct queue_read *r)
{
	(void)fuse_reply_buf(r->req, NULL, 0); /* the caller may be gone */
	read_free(r, 0);
}

/* --- messages asked for --------------------------------------------------------------------- */

/* Call this when the core has freed `pop`. */
static void item_free(struct queue_item *i)
{
	struct queue_handle *h = i->h;

	if (i == h->items) {
		if (h->batch != NULL) {
			core_batch_cancel(TAKE(h->batch));
		}
		free(TAKE(h->text));
		h->batched = false;
		(void)queue_track(&h->tracker, DELIVERY_GONE); /* gives no outcome */
	}
	DL_DELETE(h->items, i);
	h->n_items--;
	free(i);
}

/* Gives back a message of which nobody has seen anything, or cancels the request for it. */
static void item_return(struct queue_item *i)
{
	if (i->held) {
		core_pop_return(i->h->fs->o.core, i->pop);
		item_free(i);
	} else {
		core_pop_interrupt(i->h->fs->o.core, i->pop); /* popped() frees it */
	}
}

/* Gives back all messages but the one that is being read or waited for. The newest goes first, so
 * that none is given to others before an older one. */
static void return_stock(struct queue_handle *h)
{
	while (h->items != NULL &&
		(h->items->next != NULL || (!queue_pop_has_begun(h) && h->reads == NULL))) {
		item_return(h->items->prev);
	}
	if (queue_pop_has(h)) {
		core_pop_keep(h->fs->o.core, h->items->pop);
	}
}

static void first_fails(struct queue_handle *h, uint64_t delay_ms, struct delivery_outcome outcome)
{
	ASSERT(outcome.fate == DELIVERY_FAILED);
	core_pop_blame(h->items->pop, outcome.reason);
	core_pop_fail(h->fs->o.core, h->items->pop, delay_ms);
	item_free(h->items);
}

bool queue_pop_has(const struct queue_handle *h)
{
	return h->items != NULL && h->items->held;
}

bool queue_pop_nack(struct queue_handle *h, uint64_t delay_ms)
{
	const bool has_message = queue_pop_has_begun(h);

	if (has_message) {
		return_stock(h); /* the failed message must not be read after newer ones */
		first_fails(h, delay_ms, queue_track(&h->tracker, DELIVERY_NACK));
		queue_poke(h); /* return_stock() has returned what poll(2) waits for */
	}
	if (queue_needs_ack(h)) {
		queue_ack_job_is_over(h);
	}
	return has_message;
}

struct core_pop *queue_pop_take(struct queue_handle *h)
{
	struct core_pop *pop = h->items->pop;

	item_free(h->items);
	return pop;
}

static bool takes_batches(const struct queue_handle *h)
{
	return h->inode->key.view == QUEUE_BATCH || h->inode->key.view == QUEUE_BATCH_DRAIN;
}

/* Tells the core, for reports, which program the pop is for. */
static void name_reader(const struct queue_handle *h, struct core_pop *pop)
{
	struct core_worker worker = {.pid = h->reader.pid};
	const char *pod = pod_of(&h->reader);

	_Static_assert(sizeof worker.name >= sizeof h->reader.command, "the name fits");
	memcpy(worker.name, h->reader.command, sizeof h->reader.command);
	if (pod != NULL) {
		memcpy(worker.pod, pod, strlen(pod)); /* at most CORE_POD_MAX */
	}
	core_pop_set_worker(pop, &worker);
}

/* --- giving them ---------------------------------------------------------------------------- */

/* Answers with the next part of a message that is longer than the reader's buffer. */
static void give_part(struct queue_handle *h, struct queue_read *r)
{
	size_t n = MIN(r->size, h->text_len - h->text_at);
	const bool had_begun = queue_pop_has_begun(h);

	/* Before the answer: if this process is killed, the next one must know. */
	h->text_at += n;
	h->begun_len = h->text_len;
	queue_track_read(h, h->text_at == h->text_len);
	if (fuse_reply_buf(r->req, h->text + h->text_at - n, n) != 0) {
		h->text_at -= n;
		(void)queue_track(&h->tracker, DELIVERY_UNREAD); /* gives no outcome */
		if (!had_begun) {
			item_return(h->items); /* nobody has seen it */
		}
	}
	read_free(r, n);
}

static void give_whole(struct queue_handle *h, struct queue_read *r, const struct core_message *m)
{
	char end[] = "\n";
	struct iovec iov[] = {
		{.iov_base = (void *)(uintptr_t)m->data, .iov_len = m->len}, /* only read */
		{.iov_base = end, .iov_len = 1},
	};
	const size_t given = r->packet ? m->len : m->len + 1;

	h->begun_len = m->len + 1;
	queue_track_read(h, true); /* as in give_part() */
	if (fuse_reply_iov(r->req, iov, r->packet ? 1 : 2) != 0) {
		item_return(h->items); /* nobody has seen it */
	}
	read_free(r, given);
}

static void add_line(struct queue_handle *h, const struct core_message *m, size_t *room)
{
	GROW(h->text, *room, h->text_len + m->len + 1);
	if (m->len > 0) {
		memcpy(h->text + h->text_len, m->data, m->len);
	}
	h->text_len += m->len + 1;
	h->text[h->text_len - 1] = '\n';
}

/* `m`: the first message. Those that are joined to it follow. */
static void keep_text(struct queue_handle *h, const struct core_message *m)
{
	const struct core_pop *pop = h->items->pop;
	struct core_message joined;
	size_t room = 0;

	h->text_len = h->text_at = 0;
	add_line(h, m, &room);
	while ((pop = core_pop_joined(pop)) != NULL) {
		if (core_pop_message(h->fs->o.core, pop, &joined)) {
			add_line(h, &joined, &room);
		}
	}
}

/* After a pause, messages may be available ahead again. */
static void note_answer(struct queue_handle *h)
{
	uint64_t now_ns = uv_hrtime();

	if (now_ns - h->answered_ns > PAUSE_NS) {
		h->in_vain = 0;
		h->pass = 0;
	}
	h->answered_ns = now_ns;
}

static void give(struct queue_handle *h, struct queue_read *r)
{
	uint32_t tid = (uint32_t)fuse_req_ctx(r->req)->pid;
	struct core_message m;

	if (tid != h->reader.tid) {
		task_of(tid, &h->reader);
	}
	note_answer(h); /* first: the reader may do its whole job before this thread runs again */
	if (!queue_pop_has_begun(h)) {
		name_reader(h, h->items->pop);
		h->begun_off = r->off;
		h->written = false;
	}
	h->read_off = r->off;
	h->read_size = r->size;
	if (h->text != NULL) {
		give_part(h, r);
	} else if (!core_pop_message(h->fs->o.core, h->items->pop, &m)) {
		item_return(
			h->items); /* lost before anybody saw it; serve() asks for another one */
	} else if (r->packet && r->size < m.len) {
		read_refuse(r, EMSGSIZE);
		return_stock(h); /* the message stays in the queue */
	} else if (core_pop_joined(h->items->pop) == NULL && (r->packet || r->size > m.len)) {
		give_whole(h, r, &m);
	} else {
		keep_text(h, &m);
		give_part(h, r);
	}
	if (queue_pop_has_begun(h) && h->items->how == CORE_POP_POLLS) {
		core_pop_keep(h->fs->o.core, h->items->pop); /* as other readers wait for it */
	}
	if (h->n_items > 1) {
		busy_poll_expect(
			&h->fs->busy_poll, tid); /* such a fast reader will read the next one */
	}
	h->idle_ms = uv_now(h->fs->loop) + STOCK_MS;
}

/* --- asking for them ------------------------------------------------------------------------ */

static void on_stock(uv_timer_t *timer);

/* Does this answer not end the wait? ST_BUSY for a message ahead does not mean that the queue is
 * empty, and a blocking read waits without a limit, also for room among the node's readers. */
static bool is_asked_again(const struct queue_read *r, enum core_pop_how how, enum status st)
{
	return r->wait ? st == ST_BUSY || st == ST_TIMEOUT || st == ST_NO_SPACE
		       : how == CORE_POP_AHEAD && st == ST_BUSY;
}

static void refuse_first(struct queue_handle *h, enum status st)
{
	struct queue_read *r = h->reads;

	if (st == ST_NOT_FOUND || (st == ST_SHUTDOWN && r->wait) || (st == ST_BUSY && h->drains)) {
		read_end_of_file(r); /* the queue is gone, or empty, or a worker's node stops */
	} else {
		read_refuse(r, errno_of(st));
	}
}

/* Gives the stock back if it is not read within this time. */
static void expect_reader(struct queue_handle *h, uint64_t within_ms)
{
	struct fs *fs = h->fs;

	h->idle_ms = uv_now(fs->loop) + within_ms;
	if (!h->stocked) {
		h->stocked = true;
		DL_APPEND2(fs->queue_state->stocked, h, stock_prev, stock_next);
	}
	if (!uv_is_active((uv_handle_t *)&fs->queue_state->stock)) {
		/* Fails only while the timer is closing, when nobody reads any more. */
		(void)uv_timer_start(&fs->queue_state->stock, on_stock, STOCK_MS, STOCK_MS);
	}
}

static void ask_one(struct queue_handle *h, uint64_t queue, enum core_pop_how how);

/* The first read has found a message withheld. Returns false if that means the end of the file. */
static bool await_rate(struct queue_handle *h)
{
	struct core_queue_info info;

	if (!h->drains || !queue_inode_info(h->fs, h->inode, &info) || info.attr.rate == 0) {
		return false;
	}
	if (h->reads->blocks) {
		ask_one(h, info.queue, CORE_POP_WAITS);
		expect_reader(h, 0);
	} else {
		read_refuse(h->reads, EAGAIN);
	}
	return true;
}

static bool awaits_rate(const struct queue_handle *h)
{
	return h->drains && h->items != NULL && !h->items->held && h->items->how == CORE_POP_WAITS;
}

static void popped(void *arg, enum status st)
{
	struct queue_item *i = arg;
	struct queue_handle *h = i->h;
	enum core_pop_how how = i->how;
	const bool withheld = st == ST_BUSY && i->withheld.for_rate;

	i->held = st == ST_OK;
	if (how == CORE_POP_AHEAD && (i->held || (h->pass == 0 && st != ST_CANCELLED))) {
		h->in_vain = i->held ? 0 : MIN(h->in_vain + 1, IN_VAIN_MAX);
		h->pass = (1u << h->in_vain) - 1;
	}
	if (!i->held) {
		item_free(i);
		h->pace = MAX(h->n_items, 1); /* no more messages are available */
	} else if (how == CORE_POP_AHEAD || how == CORE_POP_POLLS) {
		expect_reader(h, how == CORE_POP_AHEAD ? STOCK_MS : POLLED_MS);
	}
	if (st == ST_CANCELLED) {
		return;
	}
	if (h->items == NULL && h->reads != NULL && !is_asked_again(h->reads, how, st) &&
		!(withheld && await_rate(h))) {
		refuse_first(h, st);
	}
	serve(h);
	queue_poke(h);
}

static void ask_one(struct queue_handle *h, uint64_t queue, enum core_pop_how how)
{
	struct queue_item *i = xcalloc(1, sizeof(*i));

	i->h = h;
	i->how = how;
	DL_APPEND(h->items, i);
	h->n_items++;
	i->pop = core_reader_pop(h->fs->o.core, queue, h->number, how, popped, i);
	core_pop_note_withheld(i->pop, &i->withheld);
	if (how == CORE_POP_WAITS) { /* others get the name with their message */
		name_reader(h, i->pop);
	}
}

static bool ask(struct queue_handle *h, bool wait)
{
	struct core_queue_info info;

	if (!queue_inode_info(h->fs, h->inode, &info)) {
		return false; /* gone, or dead letters that do not exist */
	}
	if (h->items == NULL) {
		ask_one(h, info.queue, wait ? CORE_POP_WAITS : CORE_POP_AT_ONCE);
	}
	while (h->n_items < h->pace) {
		guess_count(GUESS_FAST_READER);
		ask_one(h, info.queue, CORE_POP_AHEAD);
	}
	return true;
}

/* Acknowledges the first message, and adapts the pace to how fast it was read. */
static void first_is_done(struct queue_handle *h)
{
	uint64_t took_ns = uv_hrtime() - h->answered_ns + 1;

	if (h->pass > 0) {
		h->pass--;
	} else if (!takes_batches(h)) {
		h->pace = MAX(MIN(MIN(2 * h->pace, PACE_MAX), PACE_NS / took_ns), 1);
	}
	guess_count(GUESS_DONE_BY_NEXT_READ);
	queue_burst_count(h, took_ns);
	queue_taken_ack(h->fs, h->inode->key.queue, &h->reader, h->items->pop);
	item_free(h->items);
	if (h->items != NULL && h->n_items <= h->pace / 2) {
		(void)ask(h, false); /* a later read notices if the queue is gone */
	}
}

/* bash(1) reads a full buffer, takes one line and seeks back behind it; then the rest of the
 * message comes next. Other offsets do not count, as some programs always read at the same one, and
 * writes move the offset too. */
static bool seeks_back(const struct queue_handle *h, const struct queue_read *r)
{
	size_t given = queue_pop_is_read(h) ? h->begun_len : h->text_at;
	off_t at = r->off - h->begun_off;

	return queue_pop_has_begun(h) && !r->packet && !h->written && !queue_needs_ack(h) &&
	       r->off > h->read_off && at > 0 && at < (off_t)given;
}

/* Is the text the one that the reader has begun? */
static bool has_same_text(const struct queue_handle *h)
{
	return h->text != NULL && h->text_len == h->begun_len;
}

/* If a message of the text was removed or has gone back meanwhile, the read fails: the reader would
 * take the next message for the rest of this one. */
static void give_again(struct queue_handle *h, struct queue_read *r)
{
	struct core_message m;

	if (h->text == NULL && core_pop_message(h->fs->o.core, h->items->pop, &m)) {
		keep_text(h, &m);
	}
	if (!has_same_text(h)) {
		item_return(h->items);
		read_refuse(r, EIO);
		return;
	}
	h->text_at = (size_t)(r->off - h->begun_off);
	give(h, r);
}

/* core_batch_fn */
static void batched(void *arg)
{
	struct queue_handle *h = arg;

	h->batch = NULL;
	serve(h);
}

/* Each buffer of a call counts as at least one page of a request. The handle remembers a doubt, or
 * a caller of Linux AIO would cost a slow look in each read. */
static bool may_be_piece(struct queue_handle *h, const struct queue_read *r)
{
	if (!h->may_read_vectors && !task_reads_one_buffer((uint32_t)fuse_req_ctx(r->req)->pid)) {
		h->may_read_vectors = true;
	}
	return h->may_read_vectors || r->size > QUEUE_PIECE_BYTES;
}

/* Asks for as many further messages as fit into the read. A piece of a call must stay short, or the
 * kernel would ask for the next piece, and so finish the batch. */
static void ask_batch(struct queue_handle *h, const struct queue_read *r)
{
	const size_t room = r->size - may_be_piece(h, r);
	struct core_message m;

	h->batched = true;
	if (!r->packet && core_pop_message(h->fs->o.core, h->items->pop, &m) && m.len < room) {
		h->batch = core_pop_more(
			h->fs->o.core, h->items->pop, BATCH_MAX - 1, room - m.len - 1, batched, h);
	}
}

/* The first message is here, with its batch. */
static void serve_first(struct queue_handle *h, struct queue_read *r)
{
	const bool again = seeks_back(h, r);
	const struct delivery_outcome outcome =
		queue_track_ask(h, (uint32_t)fuse_req_ctx(r->req)->pid, again);

	if (outcome.fate == DELIVERY_DONE) {
		first_is_done(h);
	} else if (outcome.fate == DELIVERY_FAILED) {
		return_stock(h); /* the failed message must not be read after newer ones */
		first_fails(h, 0, outcome);
	} else if (again) {
		guess_count(GUESS_SEEK_BACK);
		give_again(h, r);
	} else {
		give(h, r);
	}
}

/* Is the first read a piece that the kernel will discard? read(2) has that offset only after a
 * seek. */
static bool is_discarded(struct queue_handle *h, const struct queue_read *r)
{
	struct task_call call;

	if (r->off == 0 || r->off != h->read_piece_off) {
		return false;
	}
	h->read_piece_off = 0; /* the read may wait, and is not examined again */
	call = task_call_of((uint32_t)fuse_req_ctx(r->req)->pid);
	return call.kind != TASK_CALL_READ || call.pos != (uint64_t)r->off;
}

static void serve(struct queue_handle *h)
{
	struct queue_read *r;

	while ((r = h->reads) != NULL) {
		ASSERT(!queue_pop_has_begun(h) || queue_pop_has(h));
		if (is_discarded(h, r) || queue_ack_ends_read(h, r->size)) {
			read_end_of_file(r);
		} else if (queue_ack_refuses_read(h)) {
			read_refuse(r, EBUSY);
		} else if (h->items == NULL) {
			if (!ask(h, r->wait)) {
				read_end_of_file(r);
			}
		} else if (!h->items->held && !r->wait && !(r->blocks && awaits_rate(h)) &&
			   (h->items->how == CORE_POP_WAITS || h->items->how == CORE_POP_POLLS)) {
			read_refuse(r, EAGAIN); /* the message was asked for by poll(2) */
		} else if (!h->items->held || h->batch != NULL) {
			return;
		} else if (takes_batches(h) && !h->batched && !queue_pop_has_begun(h)) {
			ask_batch(h, r);
		} else {
			serve_first(h, r);
		}
	}
}

/* --- read(2), poll(2) ----------------------------------------------------------------------- */

/* Cancels a read that has not taken anything. Under the timer of a profiler, the caller repeats it
 * many times within a round trip, so the request goes on. One that may wait for long becomes that
 * of a poll(2), whose message can go back without being overtaken. */
static void read_cancel(struct queue_read *r)
{
	struct queue_handle *h = r->h;
	const bool waits = r->wait;
	struct core_queue_info info;

	read_refuse(r, timeout_errno(&r->timeout));
	if (h->reads != NULL || h->items == NULL || queue_pop_has_begun(h) || awaits_rate(h)) {
		return;
	}
	if (waits && !h->items->held && h->items->how == CORE_POP_WAITS) {
		return_stock(h);
		if (queue_inode_info(h->fs, h->inode, &info)) {
			ask_one(h, info.queue, CORE_POP_POLLS);
		}
	}
	expect_reader(h, waits && !queue_pop_has(h) ? POLLED_MS : STOCK_MS);
}

/* Also at the time limit: programs repeat the read. */
static void read_interrupted(fuse_req_t req, void *data)
{
	read_cancel(data);
}

void queue_pop_read(struct queue_handle *h, fuse_req_t req, size_t size, off_t off, int flags)
{
	struct queue_read *r;

	if (size == 0) {
		(void)fuse_reply_buf(req, NULL, 0); /* the caller may be gone */
		return;
	}
	if (h->lost) {
		(void)fuse_reply_err(req, EIO); /* nothing was taken */
		return;
	}
	if (fuse_req_interrupted(req)) {
		(void)fuse_reply_err(req, EINTR); /* nothing was taken */
		return;
	}
	if (h->reader.tid == 0) {
		/* For name_reader(). */
		fs_caller(h->fs, (uint32_t)fuse_req_ctx(req)->pid, &h->reader);
	}
	r = xcalloc(1, sizeof(*r));
	r->h = h;
	r->req = req;
	r->size = size;
	r->off = off;
	r->packet = queue_is_packet(h, flags);
	r->blocks = (flags & O_NONBLOCK) == 0;
	r->wait = r->blocks && !h->drains;
	DL_APPEND(h->reads, r);
	fuse_req_interrupt_func(req, read_interrupted, r);
	timeout_begin(h->fs, &r->timeout, req, read_interrupted, r);
	if (r->wait) {
		timeout_spare(&r->timeout);
	}
	serve(h);
}

static const struct queue_item *next_item(const struct queue_handle *h)
{
	return queue_pop_is_read(h) ? h->items->next : h->items;
}

bool queue_pop_has_next(const struct queue_handle *h)
{
	return next_item(h) != NULL && next_item(h)->held;
}

bool queue_pop_expect(struct queue_handle *h)
{
	const struct queue_item *next = next_item(h);
	struct core_queue_info info;

	if (next != NULL) {
		return next->held;
	}
	if (!queue_inode_info(h->fs, h->inode, &info)) {
		return true; /* the queue is gone: read(2) returns 0 */
	}
	guess_count(GUESS_POLLER_READS);
	ask_one(h, info.queue, CORE_POP_POLLS);
	return false;
}

static void unstock(struct queue_handle *h)
{
	if (h->stocked) {
		h->stocked = false;
		DL_DELETE2(h->fs->queue_state->stocked, h, stock_prev, stock_next);
	}
}

static void on_stock(uv_timer_t *timer)
{
	struct fs *fs = timer->data;
	struct queue_handle *h, *next;

	fs->o.begin(fs->o.ctx);
	DL_FOREACH_SAFE2 (fs->queue_state->stocked, h, next, stock_next) {
		bool waits = h->reads != NULL && !queue_pop_has(h);

		if (h->idle_ms + (waits ? ARRIVING_MS : 0) <= uv_now(fs->loop)) {
			return_stock(h);
			unstock(h);
			if (awaits_rate(h)) {
				item_return(h->items);
				serve(h);
			}
			queue_poke(h);
		}
	}
	if (fs->queue_state->stocked == NULL) {
		(void)uv_timer_stop(timer); /* cannot fail */
	}
}

/* --- a new process takes over --------------------------------------------------------------- */

bool queue_pop_settles(struct queue_handle *h)
{
	return_stock(h);
	unstock(h);
	queue_poke(h); /* the restart may be given up: poll(2) has to ask again */
	return !queue_pop_has(h) || queue_pop_has_begun(h);
}

struct core_message queue_pop_message(const struct queue_handle *h)
{
	struct core_message m = {.id = 0};

	if (queue_pop_has(h)) {
		(void)core_pop_message(h->fs->o.core, h->items->pop, &m); /* else it was lost */
	}
	return m;
}

void queue_pop_inherit(struct queue_handle *h)
{
	struct core_pop *pop =
		core_pop_inherited(h->fs->o.core, h->inherited, h->inherited_attempt);
	struct core_message m;
	struct queue_item *i;

	h->inherited = 0;
	if (pop == NULL) { /* another reader gets it */
		h->lost = h->lost || queue_needs_ack(h) ||
			  (h->inherited_in_parts && !queue_pop_is_read(h));
		(void)queue_track(&h->tracker, DELIVERY_GONE); /* gives no outcome */
		return;
	}
	i = xcalloc(1, sizeof(*i));
	i->h = h;
	i->how = CORE_POP_WAITS;
	i->held = true;
	i->pop = pop;
	name_reader(h, pop);
	DL_APPEND(h->items, i);
	h->n_items++;
	if (h->inherited_in_parts && core_pop_message(h->fs->o.core, pop, &m)) {
		uint64_t at = h->text_at;

		keep_text(h, &m);
		h->text_at = MIN(at, h->text_len);
	}
	if (h->inherited_in_parts && !has_same_text(h) && !queue_pop_is_read(h)) {
		h->lost = true; /* a message is gone, so the reader's offset means other bytes */
		(void)queue_track(&h->tracker, DELIVERY_UNREAD); /* gives no outcome */
	}
}

/* --- the end -------------------------------------------------------------------------------- */

void queue_pop_close(struct queue_handle *h)
{
	struct delivery_outcome outcome;

	while (h->reads != NULL) {
		read_refuse(h->reads, ESHUTDOWN); /* only at the end of the mount */
	}
	return_stock(h);
	if (h->fs->closing) {
		outcome = queue_track(&h->tracker, DELIVERY_UNMOUNT);
	} else if (queue_needs_ack(h)) {
		outcome = (struct delivery_outcome){
			.fate = DELIVERY_FAILED, .reason = "has closed the queue without fsync"};
	} else {
		outcome = queue_track_release(&h->tracker);
	}
	if (h->items != NULL) {
		queue_ack_defer(h, h->items->pop, outcome);
		item_free(h->items);
	}
	unstock(h);
}
