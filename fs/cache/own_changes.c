/*
 * own_changes.c - readers see a change by their own node at once, as on a local disk.
 *
 * Such a change moves them to the new version. So if a reader's bytes differ from the present ones,
 * another node has changed the value, or a write is lost. Readers for which that was so before the
 * change stay in their version.
 */
#include <utlist.h>

#include "coordfs/util.h"
#include "fs/cache/cache.h"

/* Without the present bytes, an append looks like a replacement. */
static bool is_part_of(
	const struct core_data *was, uint64_t version, const struct core_cache_info *now)
{
	if (was == NULL) {
		return false;
	}
	if (now->data == NULL) {
		return version == now->version;
	}
	return was == now->data || core_data_same(was, now->data, core_data_size(was));
}

void cached_own_change_begins(struct cached_file *f, const struct core_cache_info *before)
{
	struct cached_inode *c;
	struct cached_handle *h;

	DL_FOREACH (f->inodes, c) {
		c->follows = c->view == NULL || c->own_version == 1 + before->version ||
			     is_part_of(c->view, c->version, before);
		DL_FOREACH (c->readers > 0 ? c->handles : NULL, h) {
			h->follows = is_part_of(h->seen, h->seen_version, before);
			if (h->seen ==
				before->data) { /* else the change copies the list of pieces */
				core_data_unref(TAKE(h->seen));
			}
		}
	}
}

static void follow(struct cached_handle *h, const struct core_cache_info *now)
{
	core_data_unref(h->seen);
	h->seen = core_data_ref(now->data);
	h->seen_version = now->version;
	h->seen_attr = now->attr;
	if (h->pages) { /* no request may follow */
		cached_position_set(h, 0, 0);
		cached_save(h->inode->fs, &h->inode->inode, h, 0);
	}
}

void cached_own_change_ends(struct cached_file *f, const struct core_cache_info *now)
{
	struct cached_inode *c;
	struct cached_handle *h;

	DL_FOREACH (now->data != NULL ? f->inodes : NULL, c) {
		c->own_version = c->follows ? 1 + now->version : 0;
		DL_FOREACH (c->readers > 0 ? c->handles : NULL, h) {
			if (h->follows) {
				follow(h, now);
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
	if (!cached_is_written_here(f, &before)) {
		cached_keep_truncations(f);
	}
	cached_own_change_begins(f, &before);
	st = core_cache_change(fs->o.core, file, change, ret_now);
	cached_own_change_ends(f, st == ST_OK ? ret_now : &before);
	return st;
}
