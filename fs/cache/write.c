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

#include "common/guesses.h"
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
	const bool wants_sync = op->kind == CACHED_WRITE && (op->write.flags & O_DSYNC) != 0;
	/* The program that holds the value back waits for the sync when it closes the value. */
	bool held =
		(op->h == NULL || op->h->holds_until_ms != 0) && core_cache_is_held(core, op->file);

	if ((held || !core_cache_writes_through(core)) && !wants_sync) {
		return answer(op, ST_OK, op->file);
	}
	op->ask = cached_ask_sync;
	op->decided = answer;
	return ST_WAITING;
}

/* --- changes -------------------------------------------------------------------------------- */

bool cached_is_written_here(const struct cached_file *f, const struct core_cache_info *info)
{
	return change_mark_matches(f->written_here, info);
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
	here = cached_is_written_here(f, &info);
	if (change->if_version != 0) {
		return ST_STALE;
	}
	if (change_has_bytes(change) && !change_gone_bytes(op, change, &info)) {
		return ST_TOO_BIG;
	}
	cached_file_keeps(f, UINT64_MAX);
	core_cache_attr_set(&f->attr, change->set, &change->attr);
	info.attr = f->attr;
	f->written_here = change_mark_after(f->written_here, here, change, &info);
	return core_ephemeral_set_copy(op->fs->o.core, &info);
}

/* The kernel names no descriptor for fchmod(2) and the like. So the change counts for all that can
 * write, and their fsync(2) reports its loss. */
static void count_for_writers(struct cached_inode *c)
{
	struct cached_handle *h;

	DL_FOREACH (c->handles, h) {
		if (h->writes) {
			handle_changed(&h->changes, UINT64_MAX);
			cached_save(c->fs, &c->inode, h, 0);
		}
	}
}

/* As cached_own_change(), for bytes that are changed through a descriptor: see rewrite.c. */
static enum status change_by_handle(
	struct cached_op *op, struct core_cache_change *change, struct core_cache_info *ret_now)
{
	struct cached_file *f = op->inode->of;
	struct cached_handle *h = op->h;
	struct core_cache_info before = {.data = NULL};
	struct core_data *former;
	enum status st;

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
		f->written_here = change_mark_after(f->written_here, true, change, ret_now);
		cached_show_change(op->inode, ret_now);
	}
	core_data_unref(former);
	return st;
}

/* The core has made the change. `here`: this mount had changed the bytes last. */
static void note_change(struct cached_op *op, const struct core_cache_change *change, bool here,
	const struct core_cache_info *now)
{
	struct cached_inode *c = op->inode;
	struct cached_file *f = c->of;

	f->written_here = change_mark_after(f->written_here, here, change, now);
	f->ctime_here = now->attr.ctime_ns;
	if (change_has_bytes(change)) {
		/* The writer of an ephemeral value does not close it, so its change is repeated. */
		f->version_here = cached_ephemeral_has_copy(op->fs, f) ? 0 : now->version;
		cached_show_change(c, now);
		/* Of two programs that have only opened it with O_TRUNC, one must be able to
		 * succeed. */
		if (op->h != NULL || cached_op_sets(op) != 0) {
			cached_keep_truncations(f);
		}
	}
	if (c->has_misnamed_writers) {
		f->version_here = f->ctime_here = 0; /* the change is repeated for inotify */
	}
	if (op->h != NULL) {
		core_data_unref(TAKE(op->h->was));
		handle_changed(&op->h->changes, now->version);
		cached_handle_check(op->h);
	} else {
		count_for_writers(c);
	}
	cached_inode_check(c);
}

/* `condition`: the handle whose condition the change has, or NULL. */
static enum status change_in_core(struct cached_op *op, struct core_cache_change *change,
	struct cached_handle *condition, bool by_handle)
{
	struct core_cache_info now;
	const bool here = !change_has_bytes(change) &&
			  core_cache_info(op->fs->o.core, op->file, &now) == ST_OK &&
			  cached_is_written_here(op->inode->of, &now);
	enum status st;

	(void)cached_drop_at_once(op->inode); /* else the core recalls it, and the change waits */
	st = by_handle ? change_by_handle(op, change, &now)
		       : cached_own_change(op->fs, op->file, change, &now);
	if (st == ST_NOT_FOUND) {
		return change_gone(op, change);
	}
	if (condition != NULL && (st == ST_OK || st == ST_STALE)) {
		cached_condition_used(op, condition, st);
	}
	if (st == ST_OK) {
		note_change(op, change, here, &now);
	}
	return st;
}

static struct change_facts facts_of(const struct cached_op *op)
{
	const struct cached_handle *h = op->h;
	struct change_facts facts = {
		.invalidating = invalidation_is_running(&op->inode->invalidation),
		.gone = op->inode->of->gone};
	struct core_cache_info unused;

	if (h != NULL) {
		facts.by = &h->changes;
		facts.lock_lost = h->lock != NULL && h->lock->lost;
		facts.created = h->was_version == 0;
		facts.undone = h->undone;
		facts.removed = handle_has_lost(&h->changes) &&
				core_cache_info(op->fs->o.core, op->file, &unused) == ST_NOT_FOUND;
	}
	return facts;
}

enum status cached_change(struct cached_op *op, struct core_cache_change *change)
{
	struct cached_handle *condition = change_has_bytes(change) ? cached_condition_of(op) : NULL;
	const struct change_facts facts = facts_of(op);

	change->if_version = condition != NULL ? condition->condition.version : 0;
	switch (change_route(change, &facts)) {
	case CHANGE_LOCK_LOST:
		return ST_LOST;
	case CHANGE_WAITS:
		return cached_op_park(op, op->inode);
	case CHANGE_MIXES:
		handle_report_loss(&op->h->changes);
		return ST_LOST;
	case CHANGE_NAMELESS:
		return change_gone(op, change);
	case CHANGE_UNDONE:
		return ST_NO_SPACE;
	case CHANGE_BY_HANDLE:
		return change_in_core(op, change, condition, true);
	case CHANGE_PLAIN:
		return change_in_core(op, change, condition, false);
	}
	UNREACHABLE();
}

/* --- held back from other nodes ------------------------------------------------------------- */

void cached_holds(struct fs *fs, struct cached_handle *h)
{
	if (h->holds_until_ms == 0) {
		guess_count(GUESS_VALUE_IS_FILLED);
		DL_APPEND2(fs->cached_state->holding, h, hold_prev, hold_next);
		fs->n_holds++;
	}
	h->holds_until_ms = uv_now(fs->loop) + CORE_CACHE_HOLD_MS;
}

void cached_opened_empty(struct fs *fs, struct cached_handle *h)
{
	cached_holds(fs, h);
	cached_rewrite_begin(fs, h, h->was);
	handle_emptied(&h->changes, h->was_version + 1); /* or a later version */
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
		if (h->holds_until_ms <= uv_now(fs->loop)) {
			cached_release(fs, h);
		} else if (is_writer(h, tid)) {
			guess_count(GUESS_WRITER_WAITS);
			cached_release(fs, h);
		}
	}
}

/* --- write ---------------------------------------------------------------------------------- */

static enum status write_done(struct cached_op *op, enum status st, uint64_t file)
{
	(void)file;
	if (st == ST_OK) {
		cached_size_written(op->inode, (uint64_t)op->write.off + op->write.data.len);
		(void)fuse_reply_write(
			op->req, op->write.data.len); /* written, even if the caller is gone */
	} else if (st == ST_LOST) {
		handle_report_loss(&op->h->changes);
	}
	return st;
}

static enum status write_run(struct cached_op *op)
{
	struct core_cache_change change = {
		.bytes = op->write.data.bytes,
		.len = op->write.data.len,
		.offset = (op->write.flags & O_APPEND) != 0 ? CORE_CACHE_APPEND
							    : (uint64_t)op->write.off,
		.clears_setid = fuse_req_ctx(op->req)->uid != 0,
		.repairs = op->h->lock != NULL && (op->write.flags & O_APPEND) == 0,
	};
	enum status st = cached_change(op, &change);

	op->has_acted = st == ST_OK;
	return op->has_acted ? cached_answer_change(op, write_done) : st;
}

void cached_write(struct fs *fs, fuse_req_t req, struct inode *inode, const char *data, size_t size,
	off_t off, struct fuse_file_info *fi)
{
	struct cached_inode *c = cached_inode_of(inode);
	struct cached_op op = {.fs = fs,
		.kind = CACHED_WRITE,
		.req = req,
		.run = write_run,
		.change = true,
		.file = c->of->file,
		.inode = c,
		.h = cached_handle_of(fi),
		.write = {{data, size}, off, fi->flags, fi->writepage}};

	op.h->appends = (fi->flags & O_APPEND) != 0; /* fcntl(2) can change that */
	cached_op_start(&op);
}

/* --- fsync, close --------------------------------------------------------------------------- */

static enum status synced(struct cached_op *op, enum status st, uint64_t file)
{
	(void)file;
	if (st == ST_OK && op->inode->of->lost) {
		st = ST_LOST;
	}
	st = handle_synced(&op->h->changes, op->sync.wrote, st);
	if (st == ST_OK) {
		(void)fuse_reply_err(op->req, 0); /* the caller may be gone */
	}
	return st;
}

/* Unlike close(2), fsync(2) also reports what the value has lost through other descriptors. */
static enum status fsynced(struct cached_op *op, enum status st, uint64_t file)
{
	const struct cached_file *f = op->inode->of;
	const bool lost_in_crash = f->kept_version != 0 && f->data == NULL;

	if ((st == ST_OK || st == ST_LOST) && !cached_ephemeral_has_copy(op->fs, f) &&
		(core_cache_report_loss(op->fs->o.core, op->file) || lost_in_crash)) {
		st = ST_LOST;
	}
	return synced(op, st, file);
}

static void start_sync(
	struct fs *fs, fuse_req_t req, struct cached_handle *h, cached_decided_fn *decided)
{
	struct cached_op op = {.fs = fs,
		.kind = CACHED_SYNC,
		.req = req,
		.ask = cached_ask_sync,
		.decided = decided,
		.file = h->inode->of->file,
		.inode = h->inode,
		.h = h,
		.sync.wrote = h->changes.wrote};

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
