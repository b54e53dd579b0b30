/*
 * moved_dir.c - directories that get another parent.
 *
 * The kernel has one name for the inode of a directory. If a lookup returns that inode in another
 * parent, the kernel moves the name there, and working directories and descriptors follow. But it
 * cannot do that during any rename(2) between two directories, or while the old parent is locked
 * (__d_unalias() in fs/dcache.c). It then repeats the call once, and fails with ESTALE.
 *
 * FUSE does not tell whether the name was moved. So if the kernel looks the directory up again
 * before the caller has used it, it gets a new inode, which it always accepts. From then on it gets
 * one for each new parent, as the directory may move again during the repeated call.
 *
 * A directory that may be open keeps its inode, even if a call then fails: it may be locked, and
 * the kernel keeps such a lock with the inode.
 */
#include <stdio.h>

#include "fs/cache/cache.h"
#include "fs/base/dir.h"
#include "fs/proc/syscall.h"

/* For a call of fs/inotify/, which may itself wait for the lookup. Arbitrary. */
#define WAIT_MS 200

/* The kernel may forget all inodes of the directory before it repeats the call. */
static uint64_t *unmoved_slot(struct fs *fs, const struct cached_inode *c)
{
	return &fs->cached_state->unmoved_dirs[c->of->file % CACHED_UNMOVED_DIRS];
}

bool cached_dir_needs_inode(const struct cached_op *op, const struct cached_inode *c)
{
	const bool may_be_refused =
		c->may_not_have_moved ||
		(c->parent != op->parent->id && *unmoved_slot(op->fs, c) == c->of->file);

	return may_be_refused && !c->is_inherited && !dir_is_open(op->fs, &c->inode);
}

bool cached_dir_must_wait(struct cached_op *op, uint64_t file)
{
	const struct cached_file *f = cached_file_find(op->fs, file);

	return f != NULL && f->current != NULL && f->current->dir != op->dir &&
	       op->fs->repeats_in(op->fs, f->current->dir, cached_op_tid(op)) &&
	       op->looks++ < WAIT_MS;
}

void cached_dir_looked_up(const struct cached_op *op, struct cached_inode *c)
{
	if (c->parent != 0 && c->parent != op->parent->id) {
		c->may_not_have_moved = true;
		c->moved_for_tid = cached_op_tid(op);
		*unmoved_slot(op->fs, c) = c->of->file;
	}
	c->parent = op->parent->id;
	c->may_be_entered = c->may_be_entered || !op->fs->repeats_soon(op->fs, op->dir) ||
			    task_may_enter(cached_op_tid(op));
}

void cached_dir_used(const struct cached_op *op, struct cached_inode *c)
{
	if (c->may_not_have_moved && c->moved_for_tid == cached_op_tid(op)) {
		c->may_not_have_moved = false;
		if (*unmoved_slot(op->fs, c) == c->of->file) {
			*unmoved_slot(op->fs, c) = 0;
		}
	}
}

/* `from_dir`, `from`: the name that the directory has had until the rename. */
static void has_moved(struct fs *fs, uint64_t from_dir, struct core_name from,
	const struct inode *parent, uint64_t dir, struct core_name name)
{
	struct core_cache_info info = {.file = 0};
	const struct cached_file *f;

	(void)core_cache_find(fs->o.core, dir, name, &info); /* a directory is always found */
	f = info.directory ? cached_file_find(fs, info.file) : NULL;
	if (f != NULL && f->current != NULL) {
		if (f->current->naming == CACHED_NAME_UNCONFIRMED &&
			cached_is_called(f->current, from_dir, from)) {
			f->current->naming = CACHED_NAME_CONFIRMED;
		}
		cached_inode_renamed(f->current, dir, name);
		f->current->parent = parent->id;
		f->current->may_not_have_moved = false;
	}
}

void cached_dirs_renamed(const struct cached_op *op)
{
	has_moved(op->fs, op->dir, op->name, op->new_parent, op->new_dir, op->new_name);
	if ((op->flags & RENAME_EXCHANGE) != 0) {
		has_moved(op->fs, op->new_dir, op->new_name, op->parent, op->dir, op->name);
	}
}
