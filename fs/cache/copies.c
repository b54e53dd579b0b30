/*
 * copies.c - sendfile(2), splice(2) and copy_file_range(2) by the holder of a lock, from a value
 * that grants.c has not refreshed, or that has changed since.
 *
 * For these calls the kernel asks for no attributes, also with direct I/O. So while a lock is held,
 * open(2) and fstat(2) wait until the kernel certainly has the size. The kernel copies from the
 * version whose size it was told last, and a request for a page is too late to change that. So the
 * request fails if the caller has taken a lock since, and that version is out of date.
 *
 * A private mapping makes the same requests, and an error would kill its program. So unless /proc
 * shows a copy, the request gets the old page, with a warning.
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
	return cached_size_may_differ(c) && locks_are_held(c->fs);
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

static void warn_of_old_page(const struct cached_op *op)
{
	char name[TRACE_NAME_BYTES(CORE_NAME_MAX)];

	if (!op->h->warned_of_lock) {
		op->h->warned_of_lock = true;
		TRACE(&op->fs->o.trace, TRACE_WARN, "fs.old_page",
			"name=%s pid=%" PRIu32
			" text=\"a program that may hold a new lock maps or copies a value that "
			"may be out of date. Open the file after locking\"",
			trace_name(name, op->inode->name, op->inode->name_len), cached_op_tid(op));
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
	if (kind == TASK_CALL_SPLICE) {
		return may_wait ? ST_WAITING : ST_STALE;
	}
	if (c->page_readers == 0) {
		warn_of_old_page(op);
	}
	return ST_OK;
}

enum status cached_copy_prepare(struct cached_op *op, struct cached_inode *c)
{
	return c->has_pages && !op->prepared && (op->grant != NULL || may_hold_lock(op, c))
		       ? cached_invalidate_for(op, c)
		       : ST_OK;
}
