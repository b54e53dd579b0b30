/*
 * change.c - requests that create, remove or rename a queue, or set its attributes.
 *
 * Happy path: a request asks the core and is answered from its callback; after a rename or a change
 * of owner or mode, QUEUE_TRUST_MS later.
 *
 * Failures: an interrupt cancels what is not in the log yet; everything else is answered with its
 * result. If the caller of a create is gone by the time of the answer, the queue stays, as a file
 * would.
 */
#include <errno.h>
#include <fcntl.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/status_errno.h"
#include "fs/queues/queue.h"

enum change_kind {
	CHANGE_CREATE,
	CHANGE_REMOVE,
	CHANGE_RENAME,
	CHANGE_ATTR,
	CHANGE_LIMIT, /* the same by setxattr(2) */
	CHANGE_MOVE,
};

struct queue_change {
	struct fs *fs;
	struct queue_change *prev, *next; /* fs->queue_state->changes */
	fuse_req_t req;
	struct core_author author;
	enum change_kind kind;
	struct core_queue_op *core_op; /* borrowed from the core */
	struct due linger;             /* set: the change is committed, and `core_op` is gone */
	struct timeout timeout;
	bool is_overdue;
	struct fuse_file_info fi; /* CHANGE_CREATE */
	mode_t mode;
	struct queue_inode *inode;   /* CHANGE_ATTR: counted as a lookup */
	struct core_queue_attr attr; /* CHANGE_ATTR */
	uint32_t mask;
	bool kept;             /* a dead letter was not requeued, as its key is taken */
	struct core_move move; /* CHANGE_MOVE */
	size_t name_len;
	char name[QUEUE_FILE_NAME_MAX]; /* CHANGE_CREATE, CHANGE_REMOVE, CHANGE_RENAME */
	uint64_t queue;                 /* CHANGE_REMOVE, CHANGE_RENAME */
	size_t to_len;
	char to[QUEUE_FILE_NAME_MAX]; /* CHANGE_RENAME */
};

static struct core_name name_of(const struct queue_change *c)
{
	return (struct core_name){.bytes = c->name, .len = c->name_len};
}

static void change_free(struct queue_change *c)
{
	if (c->inode != NULL) {
		queue_inode_forget(c->fs, c->inode, 1);
	}
	due_clear(&c->fs->dues, &c->linger);
	timeout_end(c->fs, &c->timeout);
	DL_DELETE(c->fs->queue_state->changes, c);
	free(c);
}

/* --- answers -------------------------------------------------------------------------------- */

static int errno_of_change(const struct queue_change *c, enum status st)
{
	return c->is_overdue ? ETIMEDOUT : errno_of(st);
}

static void answer_create(struct queue_change *c, uint64_t queue)
{
	uint32_t tid = (uint32_t)fuse_req_ctx(c->req)->pid;
	struct queue_inode *q = queue_inode_get(c->fs, queue, name_of(c), QUEUE_FILE, tid);
	struct queue_handle *h = queue_handle_new(c->fs, q, c->fi.flags, tid);
	struct fuse_entry_param entry = {.ino = q->inode.id};

	c->fi.fh = h->id;
	c->fi.direct_io = 1;
	queue_inode_stat(c->fs, q, &entry.attr);
	if (fuse_reply_create(c->req, &entry, &c->fi) != 0) {
		queue_handle_close(c->fs, h); /* neither RELEASE nor FORGET will come */
		queue_inode_forget(c->fs, q, 1);
	}
}

static void answer_lingering(struct due *d)
{
	struct queue_change *c = CONTAINER_OF(d, struct queue_change, linger);
	struct stat st;

	if (c->kind == CHANGE_ATTR) {
		queue_inode_stat(c->fs, c->inode, &st);
		(void)fuse_reply_attr(c->req, &st, 0); /* committed, even if the caller is gone */
	} else {
		(void)fuse_reply_err(c->req, 0);
	}
	change_free(c);
}

/* Waits until no node trusts its memory from before the change. The twentieth is for rounding, and
 * for clocks that run at different rates. */
static void linger(struct queue_change *c)
{
	fuse_req_interrupt_func(c->req, NULL, NULL);
	timeout_end(c->fs, &c->timeout);
	uv_update_time(c->fs->loop);
	due_set(&c->fs->dues, &c->linger, QUEUE_TRUST_MS + QUEUE_TRUST_MS / 20, answer_lingering);
}

static void ask_create(struct queue_change *c);
static void ask_remove_or_rename(struct queue_change *c, uint64_t queue);

static bool caller_is_owner_or_root(const struct queue_change *c, const struct core_queue_info *of)
{
	uid_t uid = fuse_req_ctx(c->req)->uid;

	return uid == 0 || uid == of->attr.uid;
}

/* The queue exists by now, although the kernel did not find it. If the caller may not be allowed to
 * open it, ESTALE makes the kernel look it up and check its mode. */
static void answer_existing(struct queue_change *c)
{
	struct core_queue_info info;

	if (!core_queue_find(c->fs->o.core, name_of(c), &info)) {
		ask_create(c); /* and is gone again */
		return;
	}
	if (caller_is_owner_or_root(c, &info)) {
		answer_create(c, info.queue);
	} else {
		(void)fuse_reply_err(c->req, ESTALE); /* the kernel retries */
	}
	change_free(c);
}

/* Dead letters belong to the owner of their queue, not to their creator. */
static bool is_of_dead(const struct queue_change *c)
{
	return memchr(c->name, '@', c->name_len) != NULL;
}

/* The queue to remove or rename is gone, and another one may have its name by now. The kernel
 * repeats a call only once, so ESTALE is kept for a caller whose rights it has to check. */
static void answer_missing(struct queue_change *c)
{
	struct core_queue_info info;
	bool is_named = core_queue_find(c->fs->o.core, name_of(c), &info);

	if (is_named && info.queue != c->queue && caller_is_owner_or_root(c, &info)) {
		ask_remove_or_rename(c, info.queue);
		return;
	}
	(void)fuse_reply_err(c->req, is_named ? ESTALE : ENOENT); /* the caller may be gone */
	change_free(c);
}

static void moved(void *arg, enum status st, uint64_t count);

static void ask_move(struct queue_change *c)
{
	CORE_ACT_AS(c->fs->o.core, &c->author);

	c->core_op = core_queue_move(c->fs->o.core, &c->move, moved, c);
}

/* core_queue_fn */
static void moved(void *arg, enum status st, uint64_t count)
{
	struct queue_change *c = arg;

	c->kept = c->kept || (st == ST_OK && count >= CORE_MOVE_KEPT);
	if (st == ST_OK && c->move.n == 0 && count > 0) {
		ask_move(c);
		return;
	}
	if (st == ST_OK && c->kept) {
		st = ST_EXISTS;
	} else if (st == ST_FULL) {
		st = ST_NO_SPACE; /* setxattr(2) would turn EAGAIN into EOPNOTSUPP */
	}
	(void)fuse_reply_err(c->req, st == ST_OK && count < c->move.n
					     ? ENOMSG
					     : errno_of_change(c, st)); /* the caller may be gone */
	change_free(c);
}

static void change_done(void *arg, enum status st, uint64_t queue)
{
	struct queue_change *c = arg;

	if (c->kind == CHANGE_CREATE && ((st == ST_EXISTS && (c->fi.flags & O_EXCL) == 0) ||
						(st == ST_OK && is_of_dead(c)))) {
		answer_existing(c);
		return;
	}
	if (st == ST_OK && (c->kind == CHANGE_RENAME || c->kind == CHANGE_ATTR)) {
		linger(c);
		return;
	}
	if (st == ST_NOT_FOUND && (c->kind == CHANGE_REMOVE || c->kind == CHANGE_RENAME)) {
		answer_missing(c);
		return;
	}
	if (st == ST_OK && c->kind == CHANGE_CREATE) {
		answer_create(c, queue);
	} else {
		(void)fuse_reply_err(c->req, errno_of_change(c, st)); /* the caller may be gone */
	}
	change_free(c);
}

/* --- requests ------------------------------------------------------------------------------- */

static void change_interrupted(fuse_req_t req, void *data)
{
	struct queue_change *c = data;

	/* If it cannot, the log decides soon. */
	(void)core_queue_interrupt(c->fs->o.core, c->core_op);
}

static void change_overdue(fuse_req_t req, void *data)
{
	struct queue_change *c = data;

	c->is_overdue = true;
	if (!core_queue_interrupt(c->fs->o.core, c->core_op)) {
		core_queue_forget(c->fs->o.core, c->core_op);
		change_done(c, ST_TIMEOUT, 0);
	}
}

/* NULL: the request was interrupted already, and is answered. */
static struct queue_change *change_new(struct fs *fs, fuse_req_t req, enum change_kind kind)
{
	struct queue_change *c;

	if (fuse_req_interrupted(req)) {
		(void)fuse_reply_err(req, EINTR); /* nothing was asked */
		return NULL;
	}
	c = xcalloc(1, sizeof(*c));
	c->fs = fs;
	c->req = req;
	c->author = fs_author(req);
	c->kind = kind;
	DL_APPEND(fs->queue_state->changes, c);
	fuse_req_interrupt_func(req, change_interrupted, c);
	timeout_begin(fs, &c->timeout, req, change_overdue, c);
	c->timeout.may_block_others = kind != CHANGE_ATTR && kind != CHANGE_LIMIT;
	return c;
}

static void name_is(struct queue_change *c, struct core_name name)
{
	memcpy(c->name, name.bytes, name.len);
	c->name_len = name.len;
}

static void ask_create(struct queue_change *c)
{
	const struct core_queue_attr attr = {
		.uid = fuse_req_ctx(c->req)->uid,
		.gid = fuse_req_ctx(c->req)->gid,
		.mode = c->mode & CORE_MODE_MAX,
	};

	c->core_op = core_queue_create(c->fs->o.core, name_of(c), &attr, true, change_done, c);
}

void queue_change_create(struct fs *fs, fuse_req_t req, struct core_name name, mode_t mode,
	const struct fuse_file_info *fi)
{
	struct queue_change *c = change_new(fs, req, CHANGE_CREATE);

	if (c != NULL) {
		c->fi = *fi;
		c->mode = mode;
		name_is(c, name);
		ask_create(c);
	}
}

static void ask_remove_or_rename(struct queue_change *c, uint64_t queue)
{
	const struct core_name to = {.bytes = c->to, .len = c->to_len};
	struct core *core = c->fs->o.core;
	CORE_ACT_AS(core, &c->author);

	c->queue = queue;
	c->core_op = c->kind == CHANGE_REMOVE
			     ? core_queue_remove(core, name_of(c), queue, change_done, c)
			     : core_queue_rename(core, name_of(c), queue, to, change_done, c);
}

void queue_change_remove(struct fs *fs, fuse_req_t req, struct core_name name, uint64_t queue)
{
	struct queue_change *c = change_new(fs, req, CHANGE_REMOVE);

	if (c != NULL) {
		name_is(c, name);
		ask_remove_or_rename(c, queue);
	}
}

void queue_change_rename(
	struct fs *fs, fuse_req_t req, struct core_name from, uint64_t queue, struct core_name to)
{
	struct queue_change *c = change_new(fs, req, CHANGE_RENAME);

	if (c != NULL) {
		name_is(c, from);
		memcpy(c->to, to.bytes, to.len);
		c->to_len = to.len;
		ask_remove_or_rename(c, queue);
	}
}

/* Repeat the kernel's owner check with the present owner. If the owner is the one that the kernel
 * was told, its decision stands: it may have allowed others, such as root of a container. */
static bool may_change(struct fs *fs, fuse_req_t req, struct queue_inode *q)
{
	uid_t uid = fuse_req_ctx(req)->uid;
	struct core_queue_info now;

	return !queue_inode_info(fs, q, &now) || now.attr.uid == uid || now.attr.uid == q->uid;
}

static struct core_queue_op *ask_set_attr(struct queue_change *c)
{
	uint64_t queue = c->inode->key.queue;
	struct core_queue_info info;
	CORE_ACT_AS(c->fs->o.core, &c->author);

	if (queue == 0 && queue_inode_info(c->fs, c->inode, &info)) {
		queue = info.queue; /* dead letters that were opened before there were any */
	}
	return core_queue_set_attr(c->fs->o.core, queue, &c->attr, c->mask, change_done, c);
}

/* Also called if the leader has not answered: the change then waits for the cluster itself. */
static void set_attr_if_owner(void *arg, enum status st, uint64_t queue)
{
	struct queue_change *c = arg;

	if (st == ST_CANCELLED || !may_change(c->fs, c->req, c->inode)) {
		change_done(c, st == ST_CANCELLED ? st : ST_DENIED, 0);
		return;
	}
	c->core_op = ask_set_attr(c);
}

void queue_change_attr(
	struct fs *fs, fuse_req_t req, struct queue_inode *q, const struct stat *attr, int to_set)
{
	struct queue_change *c = change_new(fs, req, CHANGE_ATTR);

	if (c == NULL) {
		return;
	}
	c->attr.uid = attr->st_uid;
	c->attr.gid = attr->st_gid;
	c->attr.mode = attr->st_mode & CORE_MODE_MAX;
	c->mask |= (to_set & FUSE_SET_ATTR_UID) != 0 ? CORE_QUEUE_SET_UID : 0;
	c->mask |= (to_set & FUSE_SET_ATTR_GID) != 0 ? CORE_QUEUE_SET_GID : 0;
	c->mask |= (to_set & FUSE_SET_ATTR_MODE) != 0 ? CORE_QUEUE_SET_MODE : 0;
	q->nlookup++;
	c->inode = q;
	/* This machine may not have heard yet that the queue has another owner. */
	c->core_op = fuse_req_ctx(req)->uid != 0
			     ? core_queue_catch_up(fs->o.core, set_attr_if_owner, c)
			     : ask_set_attr(c);
}

void queue_change_limit(struct fs *fs, fuse_req_t req, struct queue_inode *q,
	const struct core_queue_attr *attr, uint32_t mask)
{
	struct queue_change *c = change_new(fs, req, CHANGE_LIMIT);

	if (c != NULL) {
		CORE_ACT_AS(fs->o.core, &c->author);

		c->core_op =
			core_queue_set_attr(fs->o.core, q->key.queue, attr, mask, change_done, c);
	}
}

/* The kernel has only checked the right to write. */
static bool may_read(struct fs *fs, fuse_req_t req, struct queue_inode *q)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);
	struct core_queue_info now;

	if (ctx->uid == 0 || !queue_inode_info(fs, q, &now)) {
		return true;
	}
	if (ctx->uid == now.attr.uid) {
		return (now.attr.mode & S_IRUSR) != 0;
	}
	return (now.attr.mode &
		       (ctx->gid == now.attr.gid || task_has_group((uint32_t)ctx->pid, now.attr.gid)
				       ? S_IRGRP
				       : S_IROTH)) != 0;
}

void queue_change_move(
	struct fs *fs, fuse_req_t req, struct queue_inode *q, bool requeue, uint64_t id)
{
	struct queue_change *c;

	if (!requeue && !may_read(fs, req, q)) {
		(void)fuse_reply_err(req, EACCES); /* nothing has changed */
		return;
	}
	c = change_new(fs, req, CHANGE_MOVE);
	if (c == NULL) {
		return;
	}
	c->move = (struct core_move){
		.queue = q->key.queue, .requeue = requeue, .ids = &id, .n = id != 0};
	c->move.up_to = core_queue_last_dead(fs->o.core, q->key.queue);
	ask_move(c);
	c->move.ids = NULL;
}

bool queue_changes_linger(const struct fs *fs)
{
	const struct queue_change *c = fs->queue_state->changes;

	while (c != NULL && c->linger.fn == NULL) {
		c = c->next;
	}
	return c != NULL;
}

void queue_changes_shutdown(struct fs *fs)
{
	struct queue_change *c, *next;

	DL_FOREACH_SAFE (fs->queue_state->changes, c, next) {
		if (c->linger.fn != NULL) {
			answer_lingering(
				&c->linger); /* ESHUTDOWN would say that nothing has changed */
			continue;
		}
		core_queue_forget(fs->o.core, c->core_op);
		(void)fuse_reply_err(c->req, ESHUTDOWN); /* the stopped core refused it */
		change_free(c);
	}
}
