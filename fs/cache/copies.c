/*
 * copies.c - sendfile(2), splice(2) and copy_file_range(2) by the holder of a lock.
 *
 * For these calls the kernel asks for no attributes, also with direct I/O. So while a lock is held,
 * open(2) and fstat(2) wait until the kernel certainly has the size. The kernel copies from the
 * version whose size it was told last, and a request for a page is too late to change that. So the
 * request fails if the caller has taken a lock since, and that version is out of date.
 *
 * A private mapping makes the same requests, and an error would kill its program. It keeps its
 * version, with a warning.
 */
#include <inttypes.h>

#include "fs/cache/cache.h"
#include "fs/locks/locks.h"
#include "fs/proc/syscall.h"

static bool may_hold_lock(const struct cached_op *op, const struct cached_inode *c)
{
	return cached_reader_holds(op, &c->shown) != CACHED_HOLDS_NONE;
}

bool cached_copy_needs_size(const struct cached_inode *c)
{
	return (!cached_size_is_certain(c) || (c->has_late_size && c->late_size != c->size)) &&
	       locks_are_held(c->fs);
}

/* Before Linux 6.5, copy_file_range(2) makes direct reads, but only up to the kernel's size. The
 * program's next call finds the rest, if the size is raised during the last of them. */
enum status cached_copy_raise_size(struct cached_op *op)
{
	struct cached_inode *c = op->inode;
	const uint64_t end = (uint64_t)op->off + op->size;
	struct core_cache_info now;

	if (end < c->least_size || end > c->most_size ||
		cached_file_info(op->fs, c->of, &now) != ST_OK || end >= now.size ||
		!may_hold_lock(op, c)) {
		return ST_OK;
	}
	op->sized = true;
	return cached_show(op, c, &now);
}

/* Without a view, and for page readers at the same size, read.c gives the present bytes. */
static bool is_out_of_date(const struct cached_inode *c, const struct core_cache_info *now)
{
	if (c->view == NULL) {
		return now->size > c->size;
	}
	return now->size != core_data_size(c->view) ||
	       (c->page_readers == 0 && !core_data_same(c->view, now->data, now->size));
}

/* If /proc does not show the call, only a descriptor that has been read may have a mapping in use.
 * The loader reads a program or a library before it maps it. */
static bool counts_as_copy(const struct cached_handle *h, enum task_call_kind kind)
{
	bool is_read = h->pages || h->has_got_pages || h->last_off != 0 || h->next_off != 0;

	return kind == TASK_CALL_SPLICE || (kind == TASK_CALL_UNKNOWN && !is_read);
}

static void warn_of_old_page(const struct cached_op *op)
{
	if (!op->h->warned_of_lock) {
		op->h->warned_of_lock = true;
		TRACE(&op->fs->o.trace, TRACE_WARN, "fs.old_page",
			"pid=%" PRIu32
			" text=\"a program that may hold a new lock maps or copies a value that "
			"may be out of date. Open the file after locking\"",
			cached_op_tid(op));
	}
}

enum status cached_copy_check(struct cached_op *op)
{
	const struct cached_inode *c = op->inode;
	struct core_cache_info now;
	enum status st = cached_file_info(op->fs, c->of, &now);
	bool may_wait = st == ST_WAITING && c->invalidation == CACHED_IDLE;
	enum task_call_kind kind;

	if (st == ST_OK ? now.version == c->version : !may_wait) {
		return ST_OK;
	}
	if (!may_hold_lock(op, c) || (st == ST_OK && !is_out_of_date(c, &now))) {
		return ST_OK;
	}
	kind = task_page_call(cached_op_tid(op));
	if (kind == TASK_CALL_RUNNING && op->looks++ < CACHED_LOOKS_MAX) {
		op->sleeps_ms = 1;
		return ST_WAITING;
	}
	if (counts_as_copy(op->h, kind)) {
		return may_wait ? ST_WAITING : ST_STALE;
	}
	if (c->page_readers == 0) {
		warn_of_old_page(op);
	}
	return ST_OK;
}

enum status cached_copy_prepare(struct cached_op *op, struct cached_inode *c)
{
	return c->has_pages && !op->prepared && may_hold_lock(op, c) ? cached_invalidate_for(op, c)
								     : ST_OK;
}
