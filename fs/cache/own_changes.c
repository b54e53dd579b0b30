/*
 * own_changes.c - readers see a change by their own node at once, as on a local disk.
 *
 * A change that overwrites or removes bytes moves them to the new version. So if the bytes that a
 * reader has had differ from the present ones, another node has changed the value, or a write is
 * lost. Readers for which that was so before the change stay in their version.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/cache/cache.h"

static bool only_appends(const struct core_cache_change *change, uint64_t size)
{
	return change->data == NULL && (change->resize ? change->size : change->offset) >= size;
}

/* Without the present bytes, an append looks like a replacement. A rename changes the version. */
static bool has_part_of(const struct cached_handle *h, const struct core_cache_info *now)
{
	if (now->data == NULL) {
		return h->seen_version == now->version ||
		       h->seen_attr.mtime_ns == now->attr.mtime_ns;
	}
	return h->seen == now->data || core_data_same(h->seen, now->data, core_data_size(h->seen));
}

/* A reader that was moved may be beyond the end, so appended bytes concern it too. */
static bool must_follow(struct cached_handle *h, const struct core_cache_info *before, bool appends)
{
	if (h->seen == NULL || h->seen_is == CACHED_SEEN_REPLACED ||
		(appends && h->seen_is != CACHED_SEEN_MOVED)) {
		return false;
	}
	if (!has_part_of(h, before)) {
		h->seen_is = before->data != NULL ? CACHED_SEEN_REPLACED : h->seen_is;
		return false;
	}
	return true;
}

void cached_own_change_begins(struct cached_file *f, const struct core_cache_change *change,
	const struct core_cache_info *before)
{
	const bool appends = only_appends(change, before->size);
	struct cached_inode *c;
	struct cached_handle *h;

	DL_FOREACH (f->inodes, c) {
		c->follows = c->view == NULL || c->view == before->data ||
			     c->version == before->version || c->own_version == 1 + before->version;
		DL_FOREACH (c->readers > 0 ? c->handles : NULL, h) {
			h->follows = must_follow(h, before, appends);
			/* With a second reference, the change would copy the list of pieces. */
			if (h->follows && h->seen == before->data) {
				core_data_unref(TAKE(h->seen));
			}
		}
	}
}

static void move(struct cached_handle *h, const struct core_cache_info *now)
{
	core_data_unref(h->seen);
	h->seen = core_data_ref(now->data);
	h->seen_is = CACHED_SEEN_MOVED;
	h->seen_version = now->version;
	h->seen_attr = now->attr;
	if (h->pages) { /* no request may follow */
		cached_position_set(h, 0, 0);
		cached_save(h->inode->fs, &h->inode->inode, h, 0);
	}
}

void cached_own_change_ends(struct cached_file *f, const struct core_cache_info *now, bool done)
{
	struct cached_inode *c;
	struct cached_handle *h;

	DL_FOREACH (f->inodes, c) {
		c->own_version = c->follows ? 1 + now->version : 0;
		DL_FOREACH (c->readers > 0 ? c->handles : NULL, h) {
			if (h->follows && done) {
				move(h, now);
			} else if (h->follows && h->seen == NULL) {
				h->seen = core_data_ref(now->data);
			}
		}
	}
}

enum status cached_own_change(struct fs *fs, uint64_t file, const struct core_cache_change *change,
	struct core_cache_info *ret_now)
{
	struct cached_file *f = cached_file_find(fs, file);
	struct core_cache_info before;
	enum status st;

	if (f == NULL || !cached_changes_bytes(change) ||
		!core_cache_peek(fs->o.core, file, &before)) {
		return core_cache_change(fs->o.core, file, change, ret_now);
	}
	if (change->hold && !cached_is_written_here(f, &before)) {
		cached_keep_truncations(f); /* this one hides the other node's change */
	}
	cached_own_change_begins(f, change, &before);
	st = core_cache_change(fs->o.core, file, change, ret_now);
	cached_own_change_ends(f, st == ST_OK ? ret_now : &before, st == ST_OK);
	return st;
}

void cached_own_change_lost(struct cached_handle *h)
{
	if (h->seen_is == CACHED_SEEN_MOVED) {
		core_data_unref(TAKE(h->seen));
		cached_save(h->inode->fs, &h->inode->inode, h, 0);
	}
}
