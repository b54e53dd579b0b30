/*
 * read.c - read(2) of a value with direct I/O, and the pages that the kernel reads.
 */
#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/base/spans.h"
#include "fs/locks/handle.h"
#include "fs/proc/syscall.h"
#include "fs/takeover/holders.h"

void cached_sees(struct cached_handle *h, uint32_t tid, const struct core_cache_info *info)
{
	const struct holders *holders = h->inode->fs->o.holders;
	bool unsaved = h->pages && h->seen != NULL && h->seen != info->data;

	if (h->seen != info->data) {
		core_data_unref(h->seen);
		h->seen = core_data_ref(info->data);
	}
	h->seen_version = info->version;
	h->seen_attr = info->attr;
	h->seen_attr.generation = cached_generation(h->inode->of, info);
	h->seen_at = (struct cached_moment){
		holders_last_grant(holders), holders_last_token(holders), tid};
	if (unsaved) { /* no request may follow */
		cached_save(h->inode->fs, &h->inode->inode, h, 0);
	}
}

static enum status give_page(struct cached_inode *c, const struct core_data *data, uint64_t version,
	const struct core_data **ret_data)
{
	c->page_version = c->has_pages && c->page_version != version ? UINT64_MAX : version;
	c->has_pages = c->view_is_used = true;
	c->size.least = MIN(c->size.least, core_data_size(data)); /* a short page lowers it */
	*ret_data = data;
	return ST_OK;
}

/* As cached_file_info(). The node may have let go of the bytes, which the caller has as `known` if
 * the value still has that version: the line tells. */
static enum status info_with(struct cached_op *op, const struct core_data *known, uint64_t version,
	struct core_cache_info *ret_info)
{
	enum status st = cached_file_info(op->fs, op->inode->of, ret_info);

	if (st == ST_WAITING && known != NULL) {
		op->no_bytes = !ret_info->away;
		if (ret_info->away && ret_info->version == version) {
			ret_info->data = known;
			st = ST_OK;
		}
	}
	return st;
}

/* The bytes whose size the kernel was told. After a kill, only the descriptor may have them. */
static const struct core_data *told_bytes(
	const struct cached_op *op, const struct core_cache_info *now)
{
	const struct cached_inode *c = op->inode;

	if (c->view == NULL && op->h->seen_version == c->version &&
		page_reader_is_behind(op->h, now)) {
		return op->h->seen;
	}
	return c->view;
}

/* Finds out in which call the thread asks for the page. A thread that waits for it is about to
 * sleep. TASK_CALL_RUNNING: the thread has only started read-ahead, and has gone on. */
static enum status page_call(struct cached_op *op, enum task_call_kind *ret_kind)
{
	*ret_kind = task_call_kind_of(cached_op_tid(op));
	if (*ret_kind == TASK_CALL_RUNNING &&
		!caller_has_run(cached_op_tid(op), &op->read.cpu_ns)) {
		op->sleeps_ms = 1;
		return ST_WAITING;
	}
	guess_count(GUESS_PAGE_BY_CALL);
	return ST_OK;
}

/* A small value has changed since the kernel was told its size. A thread that reads would get the
 * new bytes cut off at the old size, so it gets the old ones: it began when they were the value. A
 * copy keeps them only if the value was rewritten. A mapping needs the present bytes. */
static enum status needs_view(
	struct cached_op *op, const struct core_cache_info *now, bool *ret_old)
{
	const struct cached_inode *c = op->inode;
	const struct core_data *told = c->page_readers > 0 ? told_bytes(op, now) : NULL;
	const bool replaced = told != NULL && (told != c->view || cached_view_is_replaced(c, now));
	enum task_call_kind kind;

	*ret_old = false;
	if (told == NULL || (!replaced && core_data_size(told) == now->size)) {
		return ST_OK;
	}
	if (page_call(op, &kind) == ST_WAITING) {
		return ST_WAITING;
	}
	*ret_old = kind == TASK_CALL_SPLICE ? replaced
					    : kind != TASK_CALL_FAULT && kind != TASK_CALL_OTHER;
	return ST_OK;
}

/* The node has given the value away, and cannot wait for it. The caller began to read before that,
 * so it gets what the kernel was told, and the page is dropped again. */
static enum status give_stale_page(struct cached_op *op, const struct core_data **ret_data)
{
	struct cached_inode *c = op->inode;
	const struct core_data *seen = op->h->seen_version == c->version ? op->h->seen : NULL;
	const struct core_data *data = c->view != NULL ? c->view : seen;

	/* After a kill, the caller may have begun later. */
	if (data == NULL || c->invalidation.inherited ||
		core_cache_lease_end_ms(op->fs->o.core) == 0) {
		return ST_LOST;
	}
	op->read.stale_page = true;
	return give_page(c, data, c->version, ret_data);
}

/* Reads a page that the kernel shows without asking again, until the core recalls it. A request for
 * a page never waits for an invalidation, because the invalidation waits for the page. */
static enum status cached_page(struct cached_op *op, const struct core_data **ret_data)
{
	struct cached_inode *c = op->inode;
	const bool invalidating = invalidation_is_running(&c->invalidation);
	struct core_cache_info info;
	enum status st = info_with(op, c->view, c->version, &info);
	bool kept = st == ST_OK &&
		    (c->of->gone || core_cache_keep(op->fs->o.core, &c->keep, op->file) ||
			    (info.away && core_cache_track(op->fs->o.core, &c->keep, op->file)));

	if (st == ST_WAITING && invalidating) {
		return give_stale_page(op, ret_data);
	}
	if (st == ST_OK && !kept && !invalidating) {
		if (core_cache_reads_through(op->fs->o.core, op->file)) {
			op->ask = cached_ask_sync; /* a mapping keeps what is in main memory */
		}
		return ST_WAITING;
	}
	st = st == ST_OK ? needs_view(op, &info, &op->read.stale_page) : st;
	if (st != ST_OK) {
		return st;
	}
	if (op->read.stale_page) {
		return give_page(c, told_bytes(op, &info),
			c->view != NULL ? c->version : op->h->seen_version, ret_data);
	}
	op->read.stale_page = !kept && invalidating; /* it cannot wait for a sync either */
	if (op->h->pages && !page_reader_is_behind(op->h, &info)) {
		/* The reader keeps it if the value is removed. */
		cached_sees(op->h, cached_op_tid(op), &info);
	}
	if (c->view != info.data && c->readers > 0 &&
		(c->version == info.version ||
			(c->page_readers == 0 &&
				!cached_is_rewritten(c->of, c->generation, &info)))) {
		core_data_unref(c->view);
		c->view = core_data_ref(info.data); /* the copy finishes these bytes */
		c->view_lost = false;
	}
	return give_page(c, info.data, info.version, ret_data);
}

/* sendfile(2), splice(2) and private mappings use pages also with direct I/O. A copy finishes the
 * version whose size the kernel knows if the value is rewritten. A mapping keeps that version after
 * any change, and does not depend on the cluster: an error would kill its program. */
static enum status direct_page(struct cached_op *op, const struct core_data **ret_data)
{
	struct cached_inode *c = op->inode;
	struct core_cache_info now = {.version = 0};
	enum status st = cached_file_info(op->fs, c->of, &now);
	enum task_call_kind kind;

	if (c->view == NULL || (st == ST_OK && now.version == c->version)) {
		return st == ST_OK && cached_view_is_replaced(c, &now) ? ST_LOST
								       : cached_page(op, ret_data);
	}
	if (cached_has_handle(c, cached_handle_executes) || st == ST_STALE ||
		((st == ST_OK || now.version > c->version) &&
			cached_is_rewritten(c->of, c->generation, &now))) {
		return give_page(c, c->view, c->version, ret_data);
	}
	if (page_call(op, &kind) == ST_WAITING) {
		return ST_WAITING;
	}
	return kind == TASK_CALL_FAULT || (kind != TASK_CALL_SPLICE &&
						  core_cache_lease_end_ms(op->fs->o.core) == 0)
		       ? give_page(c, c->view, c->version, ret_data)
		       : cached_page(op, ret_data);
}

/* read(2) asks for the size first, so this one began before a write was lost. The old bytes have
 * that write, and the kernel would fill the present ones up to the old size with zeros. */
static enum status refuse_older_read(struct cached_op *op)
{
	enum task_call_kind kind;

	if (page_call(op, &kind) == ST_WAITING) {
		return ST_WAITING;
	}
	return kind == TASK_CALL_READ || kind == TASK_CALL_PREAD ? ST_LOST : ST_OK;
}

static enum status page_data(struct cached_op *op, const struct core_data **ret_data)
{
	struct cached_inode *c = op->inode;
	enum status st;

	if (c->page_readers == 0) {
		return direct_page(op, ret_data);
	}
	/* With cached attributes, this is the first that we hear of the thread. */
	callers_add(&c->callers, cached_op_tid(op));
	st = c->may_be_lost ? refuse_older_read(op) : ST_OK;
	return st == ST_OK ? cached_page(op, ret_data) : st;
}

/* The present value, or the older one that the reader is in the middle of. */
static enum status reader_data(struct cached_op *op, const struct core_data **ret_data)
{
	struct cached_handle *h = op->h;
	uint64_t off = (uint64_t)op->read.off, size;
	bool goes_on;
	struct core_cache_info info;
	enum status st = info_with(op, h->seen, h->seen_version, &info);

	if (st != ST_OK) {
		return st;
	}
	if (cached_position_is_lost(op, &info, off)) {
		return ST_LOST;
	}
	if (!cached_position_is_old(op, &info, off)) {
		cached_sees(h, cached_op_tid(op), &info);
	}
	size = core_data_size(h->seen);
	/* The version lasts for two reads at its end. Old kernels read directly for sendfile(2),
	 * which hides the first end of file from a program that it has given bytes. */
	goes_on = off < size || (off == size && h->last_off < off && h->next_off == off);
	cached_position_set(h, off, goes_on ? MIN(off + op->read.size, size) : 0);
	*ret_data = h->seen;
	return ST_OK;
}

static enum status data_of(struct cached_op *op, const struct core_data **ret_data)
{
	struct core_cache_info info;
	enum status st;

	if (op->kind == CACHED_READ_PAGE) {
		return page_data(op, ret_data);
	}
	if (!op->h->writes) {
		return reader_data(op, ret_data);
	}
	st = cached_file_info(op->fs, op->inode->of, &info);
	*ret_data = st == ST_OK ? info.data : NULL;
	return st;
}

/* The value that was read is in main memory now. Or the kernel must drop the page, and waits for
 * this answer. */
static enum status answer_read(struct cached_op *op, enum status st, uint64_t file)
{
	if (st == ST_OK) {
		spans_reply(op->req, op->read.kept, (uint64_t)op->read.off, op->read.size);
	}
	return st;
}

static enum status read_run(struct cached_op *op)
{
	const struct core_data *data = NULL;
	enum status st;

	if (op->inode->of->lost || (op->h->lock != NULL && op->h->lock->lost)) {
		return ST_LOST;
	}
	st = data_of(op, &data);
	if (st == ST_OK && !op->read.stale_page &&
		core_cache_reads_through(op->fs->o.core, op->file)) {
		core_data_unref(op->read.kept);
		op->read.kept = core_data_ref(data);
		op->ask = cached_ask_sync;
		op->decided = answer_read;
		return ST_WAITING;
	}
	if (st == ST_OK) {
		spans_reply(op->req, data, (uint64_t)op->read.off, op->read.size);
	}
	if (st == ST_OK && op->read.stale_page) {
		cached_invalidate(op->inode);
	}
	return st;
}

/* The kernel sets lock_owner for reads by a process, and not for pages. */
void cached_read(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off,
	struct fuse_file_info *fi)
{
	struct cached_inode *c = cached_inode_of(inode);
	struct cached_op op = {.fs = fs,
		.kind = fi->lock_owner == 0 ? CACHED_READ_PAGE : CACHED_READ,
		.req = req,
		.run = read_run,
		.file = c->of->file,
		.inode = c,
		.h = cached_handle_of(fi),
		.read = {.size = size, .off = off}};

	cached_op_start(&op);
}
