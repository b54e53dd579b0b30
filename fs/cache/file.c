/*
 * file.c - open(2) and close(2) of a value.
 *
 * Descriptors that only read a small value use the kernel's page cache. All others
 * use direct I/O, on the same inode.
 */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/rights.h"
#include "include/coordfs/util.h"
#include "fs/takeover/holders.h"
#include "fs/takeover/saved.h"
#include "fs/cache/ephemeral.h"
#include "fs/cache/late_size.h"
#include "fs/locks/handle.h"
#include "fs/locks/locks.h"
#include "fs/locks/record.h"
#include "fs/proc/late_opens.h"
#include "fs/proc/syscall.h"
#include "fs/schedule/schedule.h"

#define OPEN_FOR_EXEC 0x20 /* the kernel's __FMODE_EXEC, in the flags of an open by execve(2) */

static bool is_writer(int flags)
{
	return (flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC) != 0;
}

/* Keeps the signal away from this program if another one loses a lock on the value. */
static void note_open(struct fs *fs, struct cached_handle *h)
{
	const struct open_file open = {.id = h->id,
		.dev = fs->dev,
		.opened_at = h->opened_at,
		.opener_tid = h->opener_tid,
		.access = h->access};

	h->open_slot = holders_set_open(
		fs->o.holders, 0, &open, (const uint64_t[2]){h->inode->inode.st_ino, 0});
}

void cached_handle_add(struct cached_handle *h)
{
	struct cached_inode *c = h->inode;

	if (c->handles == NULL) {
		DL_APPEND2(c->fs->cached_state->open, c, open_prev, open_next);
	}
	DL_APPEND(c->handles, h);
	c->view_is_used = (c->readers > 0 && c->view_is_used) || c->has_pages || h->executes;
	c->writers += h->writes;
	c->readers += !h->writes;
	c->page_readers += h->pages;
	if (h->pages) {
		callers_add(&c->callers, h->opener_tid);
		late_size_check(c);
	}
	if (h->lock == NULL) {
		note_open(c->fs, h);
	}
	cached_handle_check(h);
	cached_inode_check(c);
}

struct cached_handle *cached_handle_new(
	struct fs *fs, struct cached_inode *c, uint32_t tid, int flags, bool pages)
{
	struct cached_handle *h = xcalloc(1, sizeof(*h));

	h->id = ids_new(&fs->handles, h);
	h->inode = c;
	h->writes = is_writer(flags);
	h->write_only = (flags & O_ACCMODE) == O_WRONLY;
	h->appends = h->writes && (flags & O_APPEND) != 0;
	h->executes = (flags & OPEN_FOR_EXEC) != 0;
	h->pages = pages;
	h->access = sharers_access(flags);
	h->opener_tid = tid;
	h->writer_pid = h->writes && tid != 0 ? task_process(tid) : 0;
	h->opened_at = task_clock();
	sharers_note_opener(tid);
	cached_handle_add(h);
	return h;
}

/* Later pushes follow what the handle has written. A handle that holds its value back is closed
 * only with its last descriptor: a shell closes others after each command. */
static void close_writes(struct fs *fs, const struct cached_handle *h)
{
	if (h->changes.wrote > 0 && h->holds_until_ms == 0) {
		core_cache_close(fs->o.core, h->inode->of->file);
	}
}

void cached_handle_free(struct fs *fs, struct cached_handle *h, bool shutdown)
{
	struct cached_inode *c = h->inode;

	cached_handle_check(h);
	if (h->lock != NULL && !shutdown) {
		lock_handle_close(fs, h->lock);
	}
	if (!shutdown) {
		cached_ephemeral_closing(fs, h);
		cached_release(fs, h);
		close_writes(fs, h);
	}
	c->writers -= h->writes;
	if (c->writers == 0 && c->has_misnamed_writers) {
		c->has_misnamed_writers = false;
		cached_save(fs, &c->inode, NULL, 0);
	}
	c->readers -= !h->writes;
	c->page_readers -= h->pages;
	if (c->readers == 0) {
		core_data_unref(TAKE(c->view));
		c->view_lost = false;
	}
	DL_DELETE(c->handles, h);
	if (h->writes && !shutdown) {
		cached_ephemeral_closed(fs, c->of);
	}
	if (c->handles == NULL) {
		DL_DELETE2(fs->cached_state->open, c, open_prev, open_next);
		cached_ops_closed(fs, c);
	}
	core_data_unref(h->seen);
	core_data_unref(h->was);
	core_data_unref(h->former);
	core_data_unref(h->displaced);
	holders_remove(fs->o.holders, &h->open_slot);
	unsave_handle(fs, h->id);
	ids_free(&fs->handles, h->id);
	free(h);
	cached_inode_used(fs, c);
}

/* page_readers.c needs to see the calls of the thread. Without that, direct I/O is always right. */
static bool is_traceable(const struct cached_op *op)
{
	uint64_t *known = &op->fs->cached_state->traceable_uid;
	uint64_t uid = 1 + (uint64_t)fuse_req_ctx(op->req)->uid;

	if (cached_op_tid(op) == 0) {
		return false;
	}
	if (*known == uid) {
		guess_count(GUESS_USER_IS_TRACEABLE);
		return true;
	}
	if (task_call_kind_of(cached_op_tid(op)) == TASK_CALL_UNKNOWN) {
		return false;
	}
	*known = uid;
	return true;
}

static bool is_for_pages(const struct cached_op *op, const struct core_cache_info *info)
{
	struct fs *fs = op->fs;
	const struct cached_inode *c = op->inode;

	return info->size <= CACHED_PAGE_MAX && !is_writer(op->open.fi.flags) &&
	       (op->open.fi.flags & O_DIRECT) == 0 && !c->of->gone && c->version == info->version &&
	       kernel_size_is_certain(&c->size) && !kernel_size_may_go_back(&c->size) &&
	       !fs->o.no_kernel_cache && !core_cache_is_left(fs->o.core) && is_traceable(op);
}

static void opened(struct cached_op *op, const struct core_cache_info *info)
{
	struct fs *fs = op->fs;
	struct cached_inode *c = op->inode;
	bool pages = is_for_pages(op, info);
	struct cached_handle *h =
		cached_handle_new(fs, c, cached_op_tid(op), op->open.fi.flags, pages);

	op->open.fi.fh = h->id;
	op->open.fi.direct_io = !pages;
	op->open.fi.keep_cache = 1; /* cached_show() has dropped pages of other versions */
	h->was = TAKE(op->open.was);
	h->displaced = TAKE(op->open.displaced);
	h->was_version = op->open.was_version;
	if ((op->open.fi.flags & O_TRUNC) != 0) {
		cached_opened_empty(fs, h);
		kernel_size_is(&c->size, 0);
	}
	if (!h->writes) {
		cached_sees(h, h->opener_tid, info);
		c->view = c->view != NULL || c->view_lost ? c->view : core_data_ref(info->data);
	}
	if (fuse_reply_open(op->req, &op->open.fi) != 0) {
		cached_handle_free(fs, h, false); /* interrupted: no RELEASE will come */
	}
}

/* The kernel leaves O_TRUNC to us. */
static enum status empty(struct cached_op *op, const struct core_cache_info *info)
{
	struct core_cache_change change = {
		.resize = true, .hold = true, .clears_setid = fuse_req_ctx(op->req)->uid != 0};

	core_data_unref(op->open.was);
	op->open.was = info->data != NULL ? core_data_ref(info->data) : NULL;
	op->open.was_version = info->version;
	core_data_unref(op->open.displaced);
	op->open.displaced = cached_ephemeral_bytes(op->fs, info->file);
	return cached_change(op, &change);
}

/* The kernel may have ignored the size in the answer to the lookup. */
static bool writer_needs_size(const struct cached_op *op)
{
	const int flags = op->open.fi.flags;

	return ((flags & O_ACCMODE) == O_RDWR || (flags & O_APPEND) != 0) &&
	       (flags & O_TRUNC) == 0 && locks_are_held(op->fs);
}

/* O_TRUNC fetches the bytes from the store, so that if_version can put them back. A value whose
 * bytes are lost can still be replaced. */
static enum status fetched_for_undo(struct cached_op *op, enum status st, uint64_t file)
{
	op->no_bytes = st == ST_BYTES_LOST;
	return st == ST_OK || st == ST_NOT_FOUND || st == ST_BYTES_LOST ? cached_op_run(op) : st;
}

/* The value may have lost its name since the lookup. The program then opens it as if the open had
 * come first. */
static enum status open_run(struct cached_op *op)
{
	int flags = op->open.fi.flags;
	int reads = (flags & OPEN_FOR_EXEC) != 0 ? X_OK : R_OK;
	int how = ((flags & O_ACCMODE) != O_WRONLY ? reads : 0) | (is_writer(flags) ? W_OK : 0);
	struct core_cache_info info;
	enum status st = cached_op_info(op, &info);

	if (st == ST_WAITING && is_writer(flags) && !op->no_bytes) {
		op->decided = fetched_for_undo;
	}
	if (st == ST_OK && (!cached_may_access(op, &info, how) ||
				   (!is_writer(flags) && cached_is_unfilled(op->fs, &info)))) {
		return ST_STALE;
	}
	if (st == ST_OK && (!is_writer(flags) || writer_needs_size(op))) {
		st = cached_show(op, op->inode, &info);
	} else if (st == ST_OK && (flags & O_TRUNC) != 0) {
		st = empty(op, &info);
	}
	if (st == ST_OK && reads == X_OK && schedule_opens(op->fs->schedule, op->inode->inode.id)) {
		op->show.prepared = false;
		op->sleeps_ms = 1; /* execve(2) would fail with ETXTBSY */
		return ST_WAITING;
	}
	if (st == ST_OK) {
		opened(op, &info);
	}
	return st;
}

static void file_open(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct cached_inode *c = cached_inode_of(inode);
	struct cached_op op = {.fs = fs,
		.kind = CACHED_OPEN,
		.req = req,
		.run = open_run,
		.change = (fi->flags & O_TRUNC) != 0,
		.no_bytes = is_writer(fi->flags) && (fi->flags & O_TRUNC) == 0,
		.file = c->of->file,
		.inode = c,
		.open.fi = *fi};

	if (!core_may_value(fs->o.core, is_writer(fi->flags) ? VERB_WRITE : VERB_READ, op.file)) {
		(void)fuse_reply_err(req, EACCES); /* nothing was opened */
		return;
	}
	cached_op_start(&op);
}

/* Any close(2) of the file by a process ends its POSIX locks. */
static void end_record_locks(struct fs *fs, uint64_t file, uint64_t owner)
{
	struct lock_inode *l = cached_lock_inode(fs, file);

	if (l != NULL) {
		record_flush(fs, l, owner);
	}
}

static struct close_facts close_facts_of(struct fs *fs, const struct cached_handle *h)
{
	return (struct close_facts){.writes_through = core_cache_writes_through(fs->o.core),
		.ephemeral = cached_ephemeral_has_copy(fs, h->inode->of),
		.held_by_other = h->holds_until_ms == 0 &&
				 core_cache_is_held(fs->o.core, h->inode->of->file)};
}

/* Not for lost appends to a value that is still there: Python's logging never opens its file again
 * after a failed close. */
static bool close_fails(const struct cached_handle *h)
{
	const bool has_only_appended = h->appends && h->was_version == 0 && !h->inode->of->gone;

	return handle_has_lost(&h->changes) && !has_only_appended;
}

static void file_flush(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct cached_handle *h = cached_handle_of(fi);
	enum close_step step;

	callers_remove(&h->inode->callers, (uint32_t)fuse_req_ctx(req)->pid);
	end_record_locks(fs, h->inode->of->file, fi->lock_owner);
	if (h->lock != NULL) {
		lock_handle_flushed(fs, h->lock, (uint32_t)fuse_req_ctx(req)->pid);
	}
	step = handle_close_step(&h->changes, close_facts_of(fs, h));
	if (step == CLOSE_RELEASE && h->holds_until_ms != 0) {
		guess_count(GUESS_EPHEMERAL_IS_WRITTEN);
		cached_release(fs, h);
	}
	close_writes(fs, h);
	if (step == CLOSE_SYNC) {
		cached_sync(fs, req, h);
	} else {
		/* The caller may be gone. */
		(void)fuse_reply_err(req, close_fails(h) ? EIO : 0);
	}
}

static void file_release(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	cached_handle_free(fs, cached_handle_of(fi), false);
	(void)fuse_reply_err(req, 0); /* nobody waits for it */
}

static void file_forget(struct fs *fs, struct inode *inode, uint64_t nlookup)
{
	cached_inode_forget(fs, cached_inode_of(inode), nlookup);
}

const struct inode_ops cached_file_ops = {
	.getattr = cached_getattr,
	.getattr_open = cached_getattr_open,
	.forget = file_forget,
	.save = cached_save,
	.setattr = cached_setattr,
	.readlink = cached_readlink,
	.getxattr = cached_getxattr,
	.setxattr = cached_setxattr,
	.listxattr = cached_listxattr,
	.open = file_open,
	.release = file_release,
	.read = cached_read,
	.write = cached_write,
	.fsync = cached_fsync,
	.flush = file_flush,
	.getlk = cached_getlk,
	.setlk = cached_setlk,
	.flock = cached_flock,
	.poll = cached_poll,
};
