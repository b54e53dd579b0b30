/*
 * xattr.c - extended attributes of a queue: its state, its limits, the message that a description
 * has in flight, and the delay and key of what it writes (see queue.h for how that description is
 * found).
 */
#include <errno.h>
#include <inttypes.h>
#include <linux/limits.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/status_errno.h"
#include "fs/takeover/saved.h"
#include "fs/base/xattr.h"
#include "fs/queues/queue.h"

enum queue_xattr {
	XATTR_DEPTH,
	XATTR_INFLIGHT,
	XATTR_OWNER,
	XATTR_CONSUMERS,
	XATTR_DELAYED,
	XATTR_DIED,
	XATTR_SETTINGS_, /* one for each of queue_settings[] */
	XATTR_LISTED_ = XATTR_SETTINGS_ + QUEUE_SETTINGS_N,
	/* The rest is not listed, and exists only for a reader, */
	XATTR_DELIVERIES = XATTR_LISTED_,
	XATTR_ID,
	XATTR_TAKEN_BY, /* or for NAME@taken, */
	XATTR_NACK,     /* or is write-only */
	XATTR_DELAY,
	XATTR_AT,
	XATTR_UNIQUE,
	XATTR_REMOVE,
	XATTR_REQUEUE,
	XATTR_MAX_,
};

#define SETTING_NAME(id, bit, name, ...)                                                           \
	[XATTR_SETTINGS_ + QUEUE_SETTING_##id] = "user.coordfs." name,

static const char *const xattr_names[XATTR_MAX_] = {[XATTR_DEPTH] = "user.coordfs.depth",
	[XATTR_INFLIGHT] = "user.coordfs.inflight",
	[XATTR_OWNER] = "user.coordfs.owner",
	[XATTR_CONSUMERS] = "user.coordfs.consumers",
	[XATTR_DELIVERIES] = "user.coordfs.deliveries",
	[XATTR_NACK] = "user.coordfs.nack",
	[XATTR_TAKEN_BY] = "user.coordfs.taken_by",
	[XATTR_DELAYED] = "user.coordfs.delayed",
	[XATTR_DIED] = "user.coordfs.died",
	[XATTR_ID] = "user.coordfs.id",
	[XATTR_DELAY] = "user.coordfs.delay",
	[XATTR_AT] = "user.coordfs.at",
	[XATTR_UNIQUE] = "user.coordfs.unique",
	[XATTR_REMOVE] = "user.coordfs.remove",
	[XATTR_REQUEUE] = "user.coordfs.requeue",
	QUEUE_SETTINGS(SETTING_NAME)};

static const struct quantity seconds = RANGE_SECONDS, unix_time = RANGE_AT, id_range = RANGE_ID;

/* NULL: the attribute is no setting. */
static const struct queue_setting *setting_of(enum queue_xattr x)
{
	return x >= XATTR_SETTINGS_ && x < XATTR_LISTED_ ? &queue_settings[x - XATTR_SETTINGS_]
							 : NULL;
}

/* The description that has a message in flight; NULL: none. If several share the inode, as behind a
 * bind mount of the file, the kernel does not say which one is meant. */
static struct queue_handle *reader_of(const struct queue_inode *q)
{
	struct queue_handle *h, *found = NULL;

	DL_FOREACH (q->handles, h) {
		if (!queue_pop_has_begun(h) && !(queue_needs_ack(h) && h->lost)) {
			continue;
		}
		if (found != NULL) {
			return NULL;
		}
		found = h;
	}
	return found;
}

/* An attribute that this node knows without asking the owner. */
static void reply_known(
	const struct catch_up_call *call, enum queue_xattr x, const struct core_queue_info *info)
{
	const struct queue_handle *h = reader_of(queue_inode_of(call->inode));
	const struct queue_setting *s = setting_of(x);
	const bool needs_message = h != NULL && (x == XATTR_ID || x == XATTR_DELIVERIES);
	const struct core_message m =
		needs_message ? queue_pop_message(h) : (struct core_message){0};

	if (s != NULL) {
		xattr_reply_text(call->req,
			quantity_print_plain(s->range.type, queue_setting_get(s, &info->attr)).text,
			call->size);
	} else if (x == XATTR_DEPTH) {
		xattr_reply_number(call->req, info->depth - info->leaving, call->size);
	} else if (x == XATTR_OWNER) {
		xattr_reply_number(call->req, info->owner, call->size);
	} else if (x == XATTR_DELAYED) {
		xattr_reply_number(call->req, info->delayed, call->size);
	} else if (x == XATTR_DIED) {
		xattr_reply_number(call->req, info->died, call->size);
	} else if (x == XATTR_ID && m.public_id != 0) {
		xattr_reply_number(call->req, m.public_id, call->size);
	} else if (x == XATTR_DELIVERIES && m.deliveries != 0) {
		xattr_reply_number(call->req, m.deliveries, call->size);
	} else {
		(void)fuse_reply_err(call->req, ENODATA); /* the caller may be gone */
	}
}

/* --- what the owner is asked ---------------------------------------------------------------- */

struct queue_question {
	struct fs *fs;
	struct queue_question *prev, *next; /* fs->queue_state->questions */
	fuse_req_t req;
	enum queue_xattr xattr;
	size_t size;
	struct core_count *count; /* borrowed from the core */
	struct timeout timeout;
};

static void question_free(struct queue_question *q)
{
	timeout_end(q->fs, &q->timeout);
	DL_DELETE(q->fs->queue_state->questions, q);
	free(q);
}

static void counted(void *arg, enum status st, const struct core_queue_counts *counts)
{
	struct queue_question *q = arg;

	if (st == ST_OK) {
		xattr_reply_number(q->req,
			q->xattr == XATTR_INFLIGHT ? counts->in_flight : counts->consumers,
			q->size);
	} else {
		(void)fuse_reply_err(q->req, errno_of(st)); /* the caller may be gone */
	}
	question_free(q);
}

static void question_end(struct queue_question *q, int answer)
{
	core_queue_count_forget(q->fs->o.core, q->count);
	(void)fuse_reply_err(q->req, answer); /* the caller may be gone */
	question_free(q);
}

static void question_interrupted(fuse_req_t req, void *data)
{
	question_end(data, EINTR);
}

static void question_overdue(fuse_req_t req, void *data)
{
	question_end(data, ETIMEDOUT);
}

static void ask_owner(
	struct fs *fs, fuse_req_t req, uint64_t queue, enum queue_xattr xattr, size_t size)
{
	struct queue_question *q = xcalloc(1, sizeof(*q));

	q->fs = fs;
	q->req = req;
	q->xattr = xattr;
	q->size = size;
	DL_APPEND(fs->queue_state->questions, q);
	q->count = core_queue_count(fs->o.core, queue, counted, q);
	if (fuse_req_interrupted(req)) {
		question_end(q, EINTR);
		return;
	}
	fuse_req_interrupt_func(req, question_interrupted, q);
	timeout_begin(fs, &q->timeout, req, question_overdue, q);
}

void queue_questions_shutdown(struct fs *fs)
{
	while (fs->queue_state->questions != NULL) {
		question_end(fs->queue_state->questions, ESHUTDOWN);
	}
}

/* --- reading -------------------------------------------------------------------------------- */

static void get_taken_by(struct fs *fs, fuse_req_t req, uint64_t queue, size_t size)
{
	char *text = xmalloc(XATTR_SIZE_MAX);

	xattr_reply(req, text, queue_taken_by(fs, queue, text, XATTR_SIZE_MAX), size);
	free(text);
}

static void answer_getxattr(struct fs *fs, const struct catch_up_call *call)
{
	struct queue_inode *q = queue_inode_of(call->inode);
	enum queue_xattr x = xattr_find(xattr_names, XATTR_MAX_, call->name);
	struct core_queue_info info;
	const bool exists = queue_inode_info(fs, q, &info);

	if (exists && (x == XATTR_INFLIGHT || x == XATTR_CONSUMERS)) {
		ask_owner(fs, call->req, info.queue, x, call->size);
	} else if (exists && x == XATTR_TAKEN_BY && q->key.view == QUEUE_TAKEN) {
		get_taken_by(fs, call->req, info.queue, call->size);
	} else if (exists) {
		reply_known(call, x, &info);
	} else if (x < XATTR_LISTED_ && queue_inode_is_none(fs, q, &info)) {
		xattr_reply_number(call->req, 0, call->size);
	} else {
		(void)fuse_reply_err(call->req, ENODATA); /* the caller may be gone */
	}
}

/* fgetxattr(2) has no lookup that would catch up. */
void queue_getxattr(
	struct fs *fs, fuse_req_t req, struct inode *inode, const char *name, size_t size)
{
	const struct catch_up_call call = {.req = req, .inode = inode, .name = name, .size = size};
	const enum queue_xattr x = xattr_find(xattr_names, XATTR_MAX_, name);

	if (x < XATTR_LISTED_ && x != XATTR_INFLIGHT && x != XATTR_CONSUMERS) {
		catch_up(fs, &call, answer_getxattr);
	} else {
		answer_getxattr(fs, &call);
	}
}

void queue_listxattr(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size)
{
	xattr_reply_names(req, xattr_names, XATTR_LISTED_, size);
}

/* --- setting -------------------------------------------------------------------------------- */

static void nack(fuse_req_t req, const struct queue_inode *q, uint64_t delay_ms)
{
	struct queue_handle *h = reader_of(q);

	(void)fuse_reply_err(req, h != NULL && queue_pop_nack(h, delay_ms) ? 0 : ENODATA);
}

static bool has_writer(const struct queue_inode *q)
{
	const struct queue_handle *h;

	DL_FOREACH (q->handles, h) {
		if (h->access != O_RDONLY) {
			return true;
		}
	}
	return false;
}

/* Sets the delay, time or key of what is written from now on. Returns 0, or a positive errno. */
static int schedule(
	struct fs *fs, struct queue_inode *q, enum queue_xattr x, const char *value, size_t size)
{
	struct queue_schedule *s = &q->schedule;
	uint64_t ms = 0;

	if (!has_writer(q)) {
		return EBADF;
	}
	if (strchr(q->name, '@') != NULL ||
		(x == XATTR_UNIQUE ? size > CORE_KEY_MAX
				   : !xattr_parse(fs, x == XATTR_AT ? &unix_time : &seconds, value,
					     size, &ms))) {
		return EINVAL;
	}
	if (x != XATTR_UNIQUE) {
		s->delay_ms = x == XATTR_DELAY ? ms : 0;
		s->at_unix_ms = x == XATTR_AT ? ms : 0;
	} else if ((s->key_len = size) > 0) {
		memcpy(s->key, value, size);
	}
	save_object(fs, q->inode.id, 0, 0);
	return 0;
}

static void move(struct fs *fs, fuse_req_t req, struct queue_inode *q, bool requeue,
	const char *value, size_t size)
{
	const bool all = requeue && size == strlen("all") && memcmp(value, "all", size) == 0;
	uint64_t id = 0;

	if ((!all && (!xattr_parse(fs, &id_range, value, size, &id) || id == 0)) ||
		(requeue && strchr(q->name, '@') != NULL)) {
		(void)fuse_reply_err(req, EINVAL); /* nothing has changed */
	} else {
		queue_change_move(fs, req, q, requeue, id);
	}
}

void queue_setxattr(struct fs *fs, fuse_req_t req, struct inode *inode, const char *name,
	const char *value, size_t size)
{
	struct queue_inode *q = queue_inode_of(inode);
	struct core_queue_attr attr = {.uid = 0};
	enum queue_xattr x = xattr_find(xattr_names, XATTR_MAX_, name);
	const struct queue_setting *s = setting_of(x);
	uint64_t number = 0;

	if (x == XATTR_MAX_ || (s == NULL && x < XATTR_NACK)) {
		(void)fuse_reply_err(req, EPERM); /* nothing has changed, here and below */
	} else if (x == XATTR_DELAY || x == XATTR_AT || x == XATTR_UNIQUE) {
		(void)fuse_reply_err(req, schedule(fs, q, x, value, size));
	} else if (x == XATTR_REMOVE || x == XATTR_REQUEUE) {
		move(fs, req, q, x == XATTR_REQUEUE, value, size);
	} else if (x == XATTR_NACK && xattr_parse(fs, &seconds, value, size, &number)) {
		nack(req, q, number);
	} else if (s != NULL && xattr_parse(fs, &s->range, value, size, &number)) {
		queue_setting_put(s, &attr, number);
		queue_change_limit(fs, req, q, &attr, s->bit);
	} else {
		(void)fuse_reply_err(req, EINVAL);
	}
}
