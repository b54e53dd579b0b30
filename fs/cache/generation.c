/*
 * generation.c - tells a value that was emptied and rewritten elsewhere from one that was written
 * in place, or rewritten through this mount. Only in the first case does a reader keep its version.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/cache/cache.h"

uint64_t cached_generation(const struct cached_file *f, const struct core_cache_info *info)
{
	return info->attr.generation == f->own_generation ? f->foreign_generation
							  : info->attr.generation;
}

/* Each change by a release without generations counts, as its readers would count it. */
bool cached_is_rewritten(
	const struct cached_file *f, uint64_t generation, const struct core_cache_info *now)
{
	return cached_generation(f, now) != MAX(generation, CORE_FIRST_GENERATION);
}

enum status cached_own_change(struct fs *fs, uint64_t file, const struct core_cache_change *change,
	struct core_cache_info *ret_now)
{
	struct cached_file *f = cached_file_find(fs, file);
	struct core_cache_info before;
	struct cached_inode *c;
	enum status st;

	if (f == NULL || !change_has_bytes(change) || !core_cache_peek(fs->o.core, file, &before)) {
		return core_cache_change(fs->o.core, file, change, ret_now);
	}
	if (change->hold && !cached_is_written_here(f, &before)) {
		cached_keep_truncations(f); /* this one hides the other node's change */
	}
	st = core_cache_change(fs->o.core, file, change, ret_now);
	if (st == ST_OK && f->own_generation != ret_now->attr.generation) {
		f->foreign_generation = MAX(cached_generation(f, &before), CORE_FIRST_GENERATION);
		f->own_generation = ret_now->attr.generation;
		DL_FOREACH (f->inodes, c) {
			cached_save(fs, &c->inode, NULL, 0);
		}
	}
	return st;
}
