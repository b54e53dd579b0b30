/*
 * write.c - changes of a value: its bytes, size and attributes; fsync(2).
 *
 * A change is made in place, and all programs of this node see it at once, unless they read on in
 * a version that another node has replaced. A program that creates or empties a value also holds it
 * back from other nodes until it closes, syncs or locks the value, or waits for any lock:
 * core_cache_release().
 */
#include <errno.h>
#include <fcntl.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/cache/ephemeral.h"
#include "fs/locks/handle.h"

struct core_cache_op *cached_ask_sync(struct cached_op *op)
{
	return core_cache_sync(op->fs->o.core, op->file, cached_op_answer, op);
}

enum status cached_answer_change(struct cached_op *op, cached_decided_fn *answer)
{
	struct core *core = op->fs->o.core;
	/* The program that holds the value back waits for the sync when it closes the value. */
	bool held =
		(op->h == NULL || op->h->holds_until_ms != 0) && core_cache_is_held(core, op->file);

	if ((held || !core_cache_writes_through(core)) && (op->fi.flags & O_DSYNC) == 0) {
		return answer(op, ST_OK, op->file);
	}
	op->ask = cached_ask_sync;
	op->decided = answer;
	return ST_WAITING;
}

/* --- changes -------------------------------------------------------------------------------- */

bool cached_changes_bytes(const struct core_cache_change *change)
{
	return change->bytes != NULL || change->resize || change->data != NULL;
}

bool cached_is_written_here(const struct cached_file *f, const struct core_cache_info *info)
{
	return f->written_here == info->attr.mtime_ns ||
	       f->written_here == (WRITTEN_VERSION | info->version);
}

/* Other nodes may set the same time, for instance with `cp -p`. `here`: this mount has changed the
 * bytes last. */
static void note_written(struct cached_file *f, const struct core_cache_change *change, bool here,
	const struct core_cache_info *now)
{
	if ((change->set & CORE_CACHE_SET_MTIME) != 0) {
		f->written_here = here ? WRITTEN_VERSION | now->version : 0;
	} else if (cached_changes_bytes(change)) {
		f->written_here = now->attr.mtime_ns;
	}
}

/* The core does not know the value any more, so it does not recall the kernel's pages. */
static void show_gone(const struct cached_inode *changed, const struct core_cache_info *now)
{
	struct cached_inode *c;

	DL_FOREACH (changed->of->inodes, c) {
		if (c == changed || !cached_view_is_replaced(c, now)) {
			cached_show_change(c, now);
		}
	}
}

/* Updates `info`. false: the value would be too large. */
static bool change_gone_bytes(
	struct cached_op *op, const struct core_cache_change *change, struct core_cache_info *info)
{
	struct cached_file *f = op->inode->of;
	const uint64_t offset = change->offset == CORE_CACHE_APPEND ? info->size : change->offset;
	bool ok;

	ok = change->resize ? core_data_resize(&f->data, change->size) == 0
			    : change->len == 0 || core_data_write(&f->data, offset, change->bytes,
							  change->len) == 0;
	f->attr.mtime_ns = ok ? fs_now_ns(op->fs) : f->attr.mtime_ns;
	info->attr = f->attr;
	info->data = f->data;
	info->size = core_data_size(f->data);
	if (ok) {
		show_gone(op->inode, info);
	}
	return ok;
}

/* Without a name, the value is this node's alone. */
static enum status change_gone(struct cached_op *op, const struct core_cache_change *change)
{
	struct cached_file *f = op->inode->of;
	struct core_cache_info info;
	enum status st = f->lost ? ST_LOST : cached_file_info(op->fs, f, &info);
	bool here;

	if (st != ST_OK) {
		return st;
	}
	here = cached_changes_bytes(change) || cached_is_written_here(f, &info);
	if (change->if_version != 0) {
		return ST_STALE;
	}
	if (cached_changes_bytes(change) && !change_gone_bytes(op, change, &info)) {
		return ST_TOO_BIG;
	}
	core_cache_attr_set(&f->attr, change->set, &change->attr);
	info.attr = f->attr;
	note_written(f, change, here, &info);
	return core_ephemeral_set_copy(op->fs->o.core, &info);
}

static void count_write(struct cached_handle *h, uint64_t version)
{
	core_data_unref(TAKE(h->was));
	h->wrote++;
	h->wrote_version = version;
}

/* The kernel names no descriptor for fchmod(2) and the like. So the change counts for all that can
 * write, and their fsync(2) reports its loss. */
static void count_for_writers(struct cached_inode *c)
{
	struct cached_handle *h;

	DL_FOREACH (c->handles, h) {
		if (h->writes) {
			h->wrote++;
			h->wrote_version = UINT64_MAX; /* see core_cache_has() */
			cached_save(c->fs, &c->inode, h, 0);
		}
	}
}

/* What the handle has written before is lost, and this would go between the value's old bytes, or
 * behind them although the handle has removed them. The caller is told once, as by fsync(2). */
static bool would_mix(const struct cached_op *op, const struct core_cache_change *change)
{
	struct core_cache_info now;

	if (op->h == NULL || !op->h->lost || change->bytes == NULL ||
		(change->offset == CORE_CACHE_APPEND && !op->h->emptied) ||
		core_cache_info(op->fs->o.core, op->file, &now) == ST_NOT_FOUND) {
		return false;
	}
	op->h->lost = false;
	return true;
}

/* As cached_own_change(), for bytes that are changed through a descriptor: see rewrite.c. */
static enum status change_by_handle(
	struct cached_op *op, struct core_cache_change *change, struct core_cache_info *ret_now)
{
	struct cached_handle *h = op->h;
	struct core_cache_info before = {.data = NULL};
	struct core_data *former;
	enum status st;

	if (h->undone && !change->hold) {
		return ST_NO_SPACE;
	}
	if (h->former != NULL || change->hold) {
		(void)core_cache_peek(op->fs->o.core, op->file, &before); /* or the change waits */
	}
	former = change->hold && before.data != NULL ? core_data_ref(before.data) : NULL;
	change->room = h->room;
	change->is_open = true;
	st = cached_own_change(op->fs, op->file, change, ret_now);
	if (st == ST_OK && change->hold) {
		cached_rewrite_begin(op->fs, h, former);
	} else if (st == ST_OK) {
		cached_rewrite_wrote(op->fs, h, before.version, ret_now->version);
	} else if (st == ST_NO_SPACE && cached_rewrite_undo(op->fs, h, ret_now)) {
		note_written(op->inode->of, change, true, ret_now);
		cached_show_change(op->inode, ret_now);
	}
	core_data_unref(former);
	return st;
}

enum status cached_change(struct cached_op *op, struct core_cache_change *change)
{
	struct cached_inode *c = op->inode;
	struct cached_handle *condition =
		cached_changes_bytes(change) ? cached_condition_of(op) : NULL;
	struct core_cache_info now;
	enum status st = ST_NOT_FOUND;
	bool here;

	if (op->h != NULL && op->h->lock != NULL && op->h->lock->lost) {
		return ST_LOST; /* another program may hold the lock by now */
	}
	if (c->invalidation != CACHED_IDLE) {
		return cached_op_park(op, c); /* that may still set the kernel's size */
	}
	if (would_mix(op, change)) {
		return ST_LOST;
	}
	here = cached_changes_bytes(change) ||
	       (core_cache_info(op->fs->o.core, op->file, &now) == ST_OK &&
		       cached_is_written_here(c->of, &now));
	change->if_version = condition != NULL ? condition->if_version : 0;
	if (!c->of->gone) {
		(void)cached_drop_at_once(
			c); /* otherwise the core recalls it, and the change waits */
		st = op->h != NULL && cached_changes_bytes(change)
			     ? change_by_handle(op, change, &now)
			     : cached_own_change(op->fs, op->file, change, &now);
	}
	if (st == ST_NOT_FOUND) {
		return change_gone(op, change);
	}
	if (condition != NULL && (st == ST_OK || st == ST_STALE)) {
		cached_condition_used(op, condition, st);
	}
	if (st != ST_OK) {
		return st;
	}
	note_written(c->of, change, here, &now);
	c->of->version_here = cached_changes_bytes(change) ? now.version : c->of->version_here;
	c->of->ctime_here = now.attr.ctime_ns;
	if (cached_changes_bytes(change)) {
		cached_show_change(c, &now);
	}
	/* Of two programs that have only opened it with O_TRUNC, one must be able to succeed. */
	if (cached_changes_bytes(change) && (op->h != NULL || op->to_set != 0)) {
		cached_keep_truncations(c->of);
	}
	if (op->h != NULL) {
		count_write(op->h, now.version);
	} else {
		count_for_writers(c);
	}
	return ST_OK;
}

/* --- held back from other nodes ------------------------------------------------------------- */

void cached_holds(struct fs *fs, struct cached_handle *h)
{
	if (h->holds_until_ms == 0) {
		DL_APPEND2(fs->cached_state->holding, h, hold_prev, hold_next);
		fs->n_holds++;
	}
	h->holds_until_ms = uv_now(fs->loop) + CORE_CACHE_HOLD_MS;
}

void cached_opened_empty(struct fs *fs, struct cached_handle *h)
{
	cached_holds(fs, h);
	cached_rewrite_begin(fs, h, h->was);
	h->wrote = 1;
	h->emptied = true;
	h->wrote_version = h->was_version + 1; /* or a later one */
}

void cached_release(struct fs *fs, struct cached_handle *h)
{
	const struct cached_handle *other;
	const struct cached_inode *c;

	if (h->holds_until_ms == 0) {
		return;
	}
	h->holds_until_ms = 0;
	DL_DELETE2(fs->cached_state->holding, h, hold_prev, hold_next);
	fs->n_holds--;
	DL_FOREACH (h->inode->of->inodes, c) {
		DL_FOREACH (c->handles, other) {
			if (other->holds_until_ms > uv_now(fs->loop)) {
				return;
			}
		}
	}
	core_cache_release(fs->o.core, h->inode->of->file);
}

/* A child that waits, such as flock(1) in a script, counts for its parent. */
static bool is_writer(const struct cached_handle *h, uint32_t tid)
{
	struct core_task opener;

	return tid == h->opener_tid || (task_of_since(h->opener_tid, h->opened_at, &opener) &&
					       task_descends(tid, &opener, &opener));
}

void cached_lock_waits(struct fs *fs, uint32_t tid)
{
	struct cached_handle *h, *next;

	DL_FOREACH_SAFE2 (fs->cached_state->holding, h, next, hold_next) {
		if (h->holds_until_ms <= uv_now(fs->loop) || is_writer(h, tid)) {
			cached_release(fs, h);
		}
	}
}

/* --- write ---------------------------------------------------------------------------------- */

static enum status write_done(struct cached_op *op, enum status st, uint64_t file)
{
	(void)file;
	if (st == ST_OK) {
		cached_size_written(op->inode, (uint64_t)op->off + op->size);
		(void)fuse_reply_write(op->req, op->size); /* written, even if the caller is gone */
	} else if (st == ST_LOST) {
		op->h->lost = false; /* this answer reports it */
	}
	return st;
}

static enum status write_run(struct cached_op *op)
{
	struct core_cache_change change = {
		.bytes = op->data,
		.len = op->size,
		.offset = (op->fi.flags & O_APPEND) != 0 ? CORE_CACHE_APPEND : (uint64_t)op->off,
		.clears_setid = fuse_req_ctx(op->req)->uid != 0,
		.repairs = op->h->lock != NULL && (op->fi.flags & O_APPEND) == 0,
	};
	enum status st = cached_change(op, &change);

	op->written = st == ST_OK;
	return op->written ? cached_answer_change(op, write_done) : st;
}

void cached_write(struct fs *fs, fuse_req_t req, struct inode *inode, const char *data, size_t size,
	off_t off, struct fuse_file_info *fi)
{
	struct cached_inode *c = cached_inode_of(inode);
	struct cached_op op = {.fs = fs,
		.req = req,
		.run = write_run,
		.change = true,
		.file = c->of->file,
		.inode = c,
		.h = cached_handle_of(fi),
		.fi = *fi,
		.data = data,
		.size = size,
		.off = off};

	op.h->appends = (fi->flags & O_APPEND) != 0; /* fcntl(2) can change that */
	cached_op_start(&op);
}

/* --- fsync, close --------------------------------------------------------------------------- */

static enum status synced(struct cached_op *op, enum status st, uint64_t file)
{
	struct cached_handle *h = op->h;

	(void)file;
	if ((h->lost || h->inode->of->lost) && (st == ST_OK || st == ST_LOST)) {
		h->lost = false; /* a lost write is told once, a lost new value each time */
		return ST_LOST;
	}
	if (st == ST_OK) {
		h->synced = MAX(h->synced, op->wrote);
		h->emptied = h->emptied && h->synced == 0;
		(void)fuse_reply_err(op->req, 0); /* the caller may be gone */
	}
	return st;
}

/* Unlike close(2), fsync(2) also reports what the value has lost through other descriptors. */
static enum status fsynced(struct cached_op *op, enum status st, uint64_t file)
{
	if (st == ST_OK && core_cache_report_loss(op->fs->o.core, op->file) &&
		!cached_ephemeral_has_copy(op->fs, op->inode->of)) {
		st = ST_LOST;
	}
	return synced(op, st, file);
}

static void start_sync(
	struct fs *fs, fuse_req_t req, struct cached_handle *h, cached_decided_fn *decided)
{
	struct cached_op op = {.fs = fs,
		.req = req,
		.ask = cached_ask_sync,
		.decided = decided,
		.file = h->inode->of->file,
		.inode = h->inode,
		.h = h,
		.wrote = h->wrote};

	if (h->lock != NULL && h->lock->lost) {
		(void)fuse_reply_err(req, EIO); /* the caller may be gone */
	} else {
		cached_op_start(&op);
	}
}

void cached_sync(struct fs *fs, fuse_req_t req, struct cached_handle *h)
{
	start_sync(fs, req, h, synced);
}

void cached_fsync(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	(void)inode;
	cached_release(fs, cached_handle_of(fi));
	start_sync(fs, req, cached_handle_of(fi), fsynced);
}
