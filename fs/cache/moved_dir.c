/*
 * moved_dir.c - directories that get another parent.
 *
 * The kernel has one name for the inode of a directory. If a lookup returns that inode in another
 * parent, the kernel moves the name there, and working directories and descriptors follow. But it
 * cannot do that during any rename(2) between two directories, or while the old parent is locked
 * (__d_unalias() in fs/dcache.c). It then repeats the call once, and fails with ESTALE.
 *
 * FUSE does not tell whether the name was moved. So if the kernel looks the directory up again
 * before the caller has used it, it gets a new inode, which it always accepts.
 */
#include <stdio.h>

#include "fs/cache/cache.h"

void cached_dir_looked_up(const struct cached_op *op, struct cached_inode *c)
{
	c->may_not_have_moved = c->parent != 0 && c->parent != op->parent->id;
	c->moved_for_tid = cached_op_tid(op);
	c->parent = op->parent->id;
}

void cached_dir_used(const struct cached_op *op, struct cached_inode *c)
{
	if (c->moved_for_tid == cached_op_tid(op)) {
		c->may_not_have_moved = false;
	}
}

static void has_moved(
	struct fs *fs, const struct inode *parent, uint64_t dir, struct core_name name)
{
	struct core_cache_info info = {.file = 0};
	const struct cached_file *f;

	(void)core_cache_find(fs->o.core, dir, name, &info); /* a directory is always found */
	f = info.directory ? cached_file_find(fs, info.file) : NULL;
	if (f != NULL && f->current != NULL) {
		f->current->parent = parent->id;
		f->current->may_not_have_moved = false;
	}
}

void cached_dirs_renamed(const struct cached_op *op)
{
	has_moved(op->fs, op->new_parent, op->new_dir, op->new_name);
	if ((op->flags & RENAME_EXCHANGE) != 0) {
		has_moved(op->fs, op->parent, op->dir, op->name);
	}
}
