/*
 * show.c - what the kernel is told of a value: its attributes, and which version its size and its
 * pages stand for.
 *
 * The core tracks every answer, cached or not. The invalidation before the next change makes the
 * kernel ignore the answers that are still on their way. So no caller may depend on the kernel
 * using its answer: size and pages are made right first, and the caller is answered after that.
 */
#include <utlist.h>

#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/cache/cache.h"

#define BLOCK_BYTES (1 << 17) /* st_blksize, which programs use as their buffer size; arbitrary */

/* The kernel counts a timeout from when it gets our answer, with a coarse timer. So one part in
 * LEASE_MARGIN of the lease is not used. Arbitrary. */
#define LEASE_MARGIN 4

/* --- versions ------------------------------------------------------------------------------- */

/* No local disk lets the bytes of a running program change, so a write in place counts for it. */
bool cached_view_is_replaced(const struct cached_inode *c, const struct core_cache_info *info)
{
	if (c->version == info->version || !(cached_is_rewritten(c->of, c->generation, info) ||
						   cached_has_handle(c, cached_handle_executes))) {
		return false;
	}
	return c->view == NULL
		       ? c->view_lost
		       : info->data != NULL && info->data != c->view &&
				 !core_data_same(c->view, info->data, core_data_size(c->view));
}

/* A reader with direct I/O has its version in the handle, and needs the inode only for pages. */
bool cached_is_replaced(const struct cached_inode *c, const struct core_cache_info *info)
{
	return page_readers_are_behind(c, info) ||
	       (c->readers > c->page_readers && c->view_is_used &&
		       cached_view_is_replaced(c, info));
}

static void note_caller(const struct cached_op *op, struct cached_inode *c)
{
	if (c->page_readers > 0 && (op->kind == CACHED_GETATTR || op->kind == CACHED_LOOKUP ||
					   cached_op_sets(op) != 0)) {
		callers_add(&c->callers, cached_op_tid(op));
	}
}

static void set_version(
	struct cached_inode *c, const struct core_cache_info *info, const struct core_data *view)
{
	const bool is_other = c->version != info->version;

	if (c->view != view) {
		core_data_unref(c->view);
		c->view = view != NULL ? core_data_ref(view) : NULL;
	}
	if (c->size.told != info->size) {
		callers_reset(&c->callers);
	}
	cached_size_may_be(c, info->size);
	c->size.told = info->size;
	c->version = info->version;
	c->generation = cached_generation(c->of, info);
	c->view_lost = false;
	/* By the version, a successor chooses pages, and finds that a write was lost. */
	if (is_other &&
		(c->page_readers > 0 || !core_cache_has(c->fs->o.core, c->of->file, c->version))) {
		cached_save(c->fs, &c->inode, NULL, 0);
	}
}

/* Only the bytes tell whether a reader with another version is behind. */
static bool needs_bytes(const struct cached_inode *c, uint64_t version)
{
	const struct cached_handle *h = c->page_readers > 0 ? c->handles : NULL;

	while (h != NULL && (!h->pages || h->seen_version == version)) {
		h = h->next;
	}
	return h != NULL || (c->readers > 0 && c->version != version);
}

/* A program runs from the replaced version: the kernel's size and pages must stay. fstat(2) still
 * returns the new attributes, because it takes them from the answer. */
static bool keeps_view(const struct cached_op *op, struct cached_inode *c)
{
	return cached_has_handle(c, cached_handle_executes) && op->h == NULL &&
	       (cached_op_is_sized(op) || cached_invalidate_attributes(c));
}

/* Makes the kernel's pages and size fit the version that it is about to be told. */
static enum status prepare_kernel(struct cached_op *op, struct cached_inode *c,
	const struct core_cache_info *info, bool sized)
{
	enum status st = sized ? cached_size_prepare(op, c, info) : ST_OK;

	if (st == ST_OK && c->has_pages && c->page_version != info->version) {
		return cached_invalidate_for(op, c);
	}
	return st;
}

/* A thread that holds no lock may be reading a page. The kernel's size must not change under it. */
static bool waits_for_readers(const struct cached_op *op, struct cached_inode *c,
	const struct core_cache_info *now, const struct core_cache_info *shown)
{
	return c->page_readers > 0 &&
	       (shown->size != c->size.told ||
		       (shown->version != c->version && page_readers_are_behind(c, now))) &&
	       callers_are_busy(&c->callers, cached_op_tid(op), uv_now(op->fs->loop));
}

static void page_readers_see(const struct cached_inode *c, const struct core_cache_info *now)
{
	struct cached_handle *h;

	DL_FOREACH (c->page_readers > 0 && now->data != NULL ? c->handles : NULL, h) {
		if (h->pages && h->seen != now->data && !page_reader_is_behind(h, now)) {
			cached_sees(h, h->opener_tid, now);
			cached_position_set(h, 0, 0);
		}
	}
}

enum status cached_show(struct cached_op *op, struct cached_inode *c, struct core_cache_info *info)
{
	const struct core_cache_info now = *info;
	bool replaced = cached_view_is_replaced(c, info);
	uint64_t off = 0, next_off = 0;
	enum status st;

	if (invalidation_is_running(&c->invalidation)) {
		return cached_op_park(op, c);
	}
	/* The bytes come before the core tracks the inode: a recall cannot wait for them, and would
	 * answer a request for a page with the older view. */
	if (info->data == NULL && needs_bytes(c, info->version)) {
		op->no_bytes = false;
		return ST_WAITING;
	}
	/* A request for which the kernel was prepared goes before a recall, or it would starve. */
	if (!c->of->gone && ((invalidation_is_recalled(&c->invalidation) && !op->show.prepared) ||
				    !core_cache_track(op->fs->o.core, &c->keep, c->of->file))) {
		return ST_WAITING;
	}
	if (replaced && keeps_view(op, c)) {
		return ST_OK;
	}
	st = page_reader_choose(op, info, &off, &next_off);
	if (st != ST_OK) {
		return st;
	}
	if (waits_for_readers(op, c, &now, info)) {
		op->sleeps_ms = 1;
		return ST_WAITING;
	}
	set_version(c, info, c->readers == 0 ? NULL : info->data != NULL ? info->data : c->view);
	/* The answer to setattr(2) sets the size by itself. sendfile(2) may follow fstat(2). */
	st = prepare_kernel(op, c, info,
		cached_op_is_sized(op) || (replaced && cached_op_sets(op) == 0) ||
			(op->kind == CACHED_GETATTR && kernel_size_may_differ(&c->size) &&
				cached_has_handle(c, cached_handle_reads)));
	if (st != ST_OK) {
		return st;
	}
	c->may_be_lost = c->may_be_lost && !kernel_size_is_certain(&c->size);
	if (info->data == now.data) {
		page_readers_note_holder(op, c, &now);
	}
	if (op->h != NULL && op->h->pages) {
		cached_position_set(op->h, off, next_off);
		if (next_off == 0 && now.data != NULL) {
			cached_sees(op->h, cached_op_tid(op), &now);
		}
	}
	page_readers_see(c, &now);
	note_caller(op, c);
	op->show.uncached = info->data != now.data || page_readers_are_behind(c, &now);
	return ST_OK;
}

void cached_show_at_once(struct cached_inode *c, struct core_cache_info *info)
{
	if (c->handles != NULL) {
		info->size = c->size.told; /* programs rely on it, and `info` may be older */
	} else {
		set_version(c, info, NULL);
	}
}

void cached_show_change(struct cached_inode *c, const struct core_cache_info *now)
{
	/* A reference makes the next write copy the list of pieces: keep one only for pages. */
	bool needs_view = c->page_readers > 0 || (c->view_is_used && c->readers > 0);

	set_version(c, now, needs_view ? now->data : NULL);
	if (c->has_pages) {
		cached_invalidate(c);
	}
}

/* --- attributes ----------------------------------------------------------------------------- */

/* 1 ns stands for 1970, as 0 means that no time is set: see cached_attr_of(). */
static struct timespec time_of(uint64_t ns)
{
	return (struct timespec){(time_t)(ns / 1000000000), ns == 1 ? 0 : (long)(ns % 1000000000)};
}

void cached_stat(struct cached_inode *c, const struct core_cache_info *info, struct stat *ret_st)
{
	const struct core_cache_attr *attr = &info->attr;

	*ret_st = (struct stat){
		.st_ino = c->inode.st_ino,
		.st_mode = c->type | attr->mode,
		/* 1 also for a directory: fts(3) then does not count what is in it. */
		.st_nlink = c->of->gone ? 0 : MAX(info->links, 1),
		.st_uid = attr->uid,
		.st_gid = attr->gid,
		.st_size = (off_t)info->size,
		.st_blksize = BLOCK_BYTES,
		.st_blocks = (blkcnt_t)((info->size + 511) / 512),
		.st_mtim = time_of(attr->mtime_ns),
		.st_atim = time_of(attr->atime_ns != 0 ? attr->atime_ns : attr->mtime_ns),
		.st_ctim = time_of(attr->ctime_ns != 0 ? attr->ctime_ns : attr->mtime_ns),
	};
	c->former_uid = c->attr.uid != attr->uid ? c->attr.uid : c->former_uid;
	c->attr = *attr;
}

static uint64_t lease_left_ms(struct fs *fs)
{
	uint64_t end_ms = core_cache_lease_end_ms(fs->o.core);
	uint64_t now_ms = clock_boot_ms();

	return end_ms > now_ms ? end_ms - now_ms : 0;
}

/* At the end of an open with O_TRUNC, the kernel sets its size to 0 without asking again. */
static bool is_emptying(const struct cached_handle *h)
{
	return handle_has_only_emptied(&h->changes);
}

double cached_timeout(
	const struct cached_op *op, struct cached_inode *c, const struct core_cache_info *info)
{
	struct fs *fs = op->fs;
	uint64_t left_ms;

	if (op->show.uncached || c->version != info->version || c->of->gone ||
		(c->handles != NULL && !kernel_size_is_certain(&c->size)) ||
		kernel_size_may_go_back(&c->size) ||
		(c->writers > 0 && cached_has_handle(c, is_emptying)) || fs->o.no_kernel_cache ||
		core_cache_is_left(fs->o.core) ||
		!core_cache_keep(fs->o.core, &c->keep, c->of->file) ||
		core_cache_is_on_loan(fs->o.core, c->of->file)) {
		return 0;
	}
	c->cached_until_ms = core_cache_lease_end_ms(fs->o.core);
	left_ms = lease_left_ms(fs);
	left_ms -= left_ms / LEASE_MARGIN;
	return (double)left_ms / 1000;
}

/* The timeout began when the kernel got the answer. If this process was stopped before that, the
 * kernel could use attributes after the end of the lease. Without attributes it reads no pages. */
void cached_answered(struct cached_inode *c, double timeout)
{
	if (timeout > 0 && timeout * 1000 > (double)lease_left_ms(c->fs) &&
		!cached_invalidate_attributes(c)) {
		cached_invalidate(c);
	}
}
