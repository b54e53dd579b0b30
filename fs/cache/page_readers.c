/*
 * page_readers.c - descriptors that read from the kernel's page cache, when another node gives the
 * value a new size.
 *
 * With direct I/O each read(2) names its offset, and gets its bytes in one answer. For the page
 * cache the kernel only asks for the size, and says neither where the thread reads nor when it has
 * finished. /proc shows both. file.c gives the page cache only to threads that can be seen there,
 * and not to readers of a value whose size keeps changing.
 *
 * This serves readers without a lock. If /proc shows no position, the reader gets the present
 * value.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/locks/locks.h"
#include "fs/proc/syscall.h"

/* A writer's lseek(2) must never see an old size, so none is shown while the inode has writers. */
bool page_reader_is_behind(const struct cached_handle *h, const struct core_cache_info *info)
{
	return h->pages && h->seen != NULL && info->data != NULL && h->inode->writers == 0 &&
	       core_data_size(h->seen) != info->size &&
	       cached_reads_on(info, h->seen, core_data_size(h->seen));
}

bool page_readers_are_behind(const struct cached_inode *c, const struct core_cache_info *info)
{
	const struct cached_handle *h = c->page_readers > 0 ? c->handles : NULL;

	while (h != NULL && !page_reader_is_behind(h, info)) {
		h = h->next;
	}
	return h != NULL;
}

void page_readers_note_size(
	const struct cached_op *op, struct cached_inode *c, const struct core_cache_info *now)
{
	static const struct cached_moment ever;

	if (op->h != NULL) {
		op->h->told_size = 1 + c->size;
	} else if (page_readers_are_behind(c, now)) {
		c->is_refreshed = c->is_refreshed || op->grant != NULL;
		if (op->grant != NULL ? !op->yields
				      : cached_reader_holds(op, &ever) != CACHED_HOLDS_NONE) {
			c->told_size = 1 + c->size;
		}
	}
}

/* May a program that holds a lock be using the present size, through another descriptor? Nothing
 * shows for certain that it has finished, so the kernel's size cannot go back. */
static bool is_size_in_use(const struct cached_op *op, const struct core_cache_info *now)
{
	const struct cached_handle *h;

	DL_FOREACH (locks_are_held(op->fs) ? op->inode->handles : NULL, h) {
		if (h != op->h &&
			(h->told_size == 1 + now->size || h->told_size == CACHED_TOLD_ANY_SIZE ||
				op->inode->told_size == 1 + now->size)) {
			return true;
		}
	}
	return false;
}

enum status page_reader_choose(struct cached_op *op, struct core_cache_info *info,
	uint64_t *ret_off, uint64_t *ret_next_off)
{
	const struct cached_handle *h = op->h;
	struct task_call call;
	enum status st;
	bool old;

	if (h == NULL || !page_reader_is_behind(h, info)) {
		return ST_OK;
	}
	call = task_call_of(cached_op_tid(op));
	if (call.kind == TASK_CALL_RUNNING) {
		op->sleeps_ms = 1;
		return ST_WAITING;
	}
	st = cached_position_choose(op, info, call.pos, &old);
	if (st != ST_OK || !old) {
		return st;
	}
	if (is_size_in_use(op, info)) { /* both versions may end here */
		return call.pos >= MAX(info->size, core_data_size(h->seen))
			       ? ST_OK
			       : cached_position_refuse(op);
	}
	cached_warn_of_old_size(op);
	*ret_off = call.pos;
	info->data = h->seen;
	info->size = core_data_size(h->seen);
	info->attr.mtime_ns = h->seen_attr.mtime_ns;
	info->version = h->seen_version;
	if (call.pos < info->size) {
		*ret_next_off =
			call.count != 0 ? MIN(call.pos + call.count, info->size) : info->size;
	}
	return ST_OK;
}
