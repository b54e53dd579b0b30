/*
 * moved_dir.c - directories that get another parent.
 *
 * A directory keeps its inode, because watches and working directories belong to that. The kernel
 * has one name for it. As a rule, a rename(2) of fs/inotify/ moves that name, and programs on their
 * way to it wait for a moment. The rest is for a program that comes first, as with -o noinotify.
 *
 * If a lookup returns the inode in another parent, the kernel moves the name there. But it cannot
 * do that during any rename(2) between two directories, or while the old parent is locked
 * (__d_unalias() in fs/dcache.c). It then repeats the call once, and fails with ESTALE.
 *
 * FUSE does not tell whether the name was moved. So a thread that looks the directory up again
 * without having used it gets a substitute: another inode, which the kernel always accepts. The
 * next lookup gets the directory's own inode again.
 *
 * If the name had moved after all, the second lookup was only a check of that name. The kernel then
 * rejects the substitute and makes that next lookup at once, so no program sees it.
 *
 * A directory that may be open gets no substitute, even if a call then fails: it may be locked, and
 * the kernel keeps such a lock with the inode. For the same reason, lookups return a substitute for
 * as long as it is open. inotify_add_watch(2) never gets one, as that watch would hear nothing.
 */
#include <stdio.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/cache/changes.h"
#include "fs/cache/cache.h"
#include "fs/base/dir.h"
#include "fs/proc/syscall.h"
#include "fs/schedule/schedule.h"

/* --- threads that may have been refused ----------------------------------------------------- */

static struct cached_move *move_of(const struct cached_op *op, uint64_t file)
{
	return &op->fs->cached_state->moves[(file * 31 + cached_op_tid(op)) % CACHED_MOVES];
}

static bool has_tried(const struct cached_op *op, uint64_t file)
{
	return move_of(op, file)->file == file && move_of(op, file)->tid == cached_op_tid(op);
}

static void forget_try(const struct cached_op *op, uint64_t file)
{
	if (has_tried(op, file)) {
		move_of(op, file)->file = 0;
	}
}

/* --- substitutes ---------------------------------------------------------------------------- */

/* Changes whenever the directory moves. */
static uint64_t placed(const struct cached_inode *c)
{
	struct core_stored now;

	return core_stored_file(c->fs->o.core, c->of->file, &now) ? now.placed : 0;
}

static struct cached_inode *substitute_at(const struct cached_file *f, const struct inode *parent,
	uint64_t dir, struct core_name name)
{
	struct cached_inode *c;

	DL_FOREACH (f->inodes, c) {
		if (c->is_substitute && c->naming != CACHED_NAME_WRONG && c->parent == parent->id &&
			cached_is_called(c, dir, name)) {
			break;
		}
	}
	return c;
}

static struct cached_inode *open_substitute(const struct cached_file *f)
{
	struct cached_inode *c;

	DL_FOREACH (f->inodes, c) {
		if (c->is_substitute && c->naming != CACHED_NAME_WRONG &&
			dir_is_open(c->fs, &c->inode)) {
			break;
		}
	}
	return c;
}

/* `s`: the one that the name has had before, or NULL. */
static struct cached_inode *show_substitute(
	const struct cached_op *op, const struct core_cache_info *info, struct cached_inode *s)
{
	guess_count(GUESS_MOVE_WAS_REFUSED);
	if (s == NULL) {
		s = cached_inode_for(op, info);
		s->is_substitute = true;
	}
	return s;
}

/* --- lookups -------------------------------------------------------------------------------- */

bool cached_parent_changes(const struct cached_op *op, const struct cached_inode *c)
{
	struct inode *former = ids_find(&op->fs->inodes, c->parent);

	/* The number of a forgotten inode is used again. */
	return former != NULL && former != op->parent && former->ops == &cached_dir_ops &&
	       cached_dir_file(op->fs, former) == c->dir;
}

/* A thread waits here for a move, or for the event of a directory that a commit has made, as its
 * next lookup would keep the parent locked. */
bool cached_dir_must_wait(struct cached_op *op, uint64_t file)
{
	const struct cached_file *f = cached_file_find(op->fs, file);
	const uint64_t now_ms = uv_now(op->fs->loop);
	struct schedule *s = op->fs->schedule;

	if (f == NULL || f->current == NULL) {
		return false;
	}
	return (schedule_is_moving(s, file, now_ms) || schedule_is_urgent(s, file, now_ms) ||
		       (f->current->dir != op->dir && schedule_yield(s, f->current->dir, op->dir,
							      cached_op_tid(op), now_ms))) &&
	       op->show.looks++ < SCHEDULE_WAIT_MS;
}

bool cached_dir_was_found_at(const struct cached_inode *c, uint64_t dir, struct core_name name)
{
	struct core_stored now;

	return c->type == S_IFDIR && core_stored_name(c->fs->o.core, dir, name, &now) &&
	       now.file == c->of->file && now.placed == c->shown_placed;
}

/* The kernel must move the name of `c`, or may have to. */
static struct cached_inode *choose(
	const struct cached_op *op, const struct core_cache_info *info, struct cached_inode *c)
{
	struct cached_inode *s = substitute_at(c->of, op->parent, op->dir, op->name);
	const bool tried = has_tried(op, info->file);

	if (op->parent != &op->fs->cache && cached_inode_of(op->parent)->is_substitute) {
		return show_substitute(op, info, s); /* the call will not be repeated again */
	}
	if (s != NULL && s->shown_placed == placed(s) &&
		(!tried || s->moved_for_tid == cached_op_tid(op))) {
		/* The kernel has just rejected the substitute, or is checking its name. In neither
		 * case does it move anything. But a call of fs/inotify/ may have replaced that
		 * name, and rename(2), which hinders the move itself, would then fail for certain.
		 */
		if (task_renames(cached_op_tid(op))) {
			return show_substitute(op, info, s);
		}
		forget_try(op, info->file);
		return c;
	}
	if (tried) {
		return show_substitute(op, info, s);
	}
	*move_of(op, info->file) = (struct cached_move){info->file, cached_op_tid(op)};
	return c;
}

struct cached_inode *cached_dir_look_up(
	const struct cached_op *op, const struct core_cache_info *info, struct cached_inode *own)
{
	struct cached_inode *open = open_substitute(own->of);
	struct cached_inode *c = open != NULL && !task_adds_watch(cached_op_tid(op)) ? open : own;
	struct cached_inode *former = substitute_at(own->of, op->parent, op->dir, op->name);
	const bool moves = c->may_not_have_moved || cached_parent_changes(op, c);

	if (moves && !c->is_inherited && !dir_is_open(op->fs, &c->inode) &&
		!task_adds_watch(cached_op_tid(op))) {
		c = choose(op, info, c);
	}
	/* A worker has moved it since the try. But rename(2) may meet it under its second name. */
	if (!moves && has_tried(op, info->file) && !task_renames(cached_op_tid(op))) {
		forget_try(op, info->file);
	}
	c->shown_placed = own->shown_placed = placed(c);
	if (former != NULL && former != c) {
		former->shown_placed = 0;
	}
	c->may_not_have_moved = moves && c == own;
	c->moved_for_tid = cached_op_tid(op);
	if (c->may_not_have_moved && schedule_has_dir(op->fs->schedule, op->dir)) {
		c->moved_for_tid = 0; /* a worker may move the name after the thread finds it */
	}
	c->parent = op->parent->id;
	own->may_be_entered = own->may_be_entered || !schedule_has_dir(op->fs->schedule, op->dir) ||
			      task_may_enter(cached_op_tid(op));
	if (!own->may_be_entered) {
		guess_count(GUESS_DIRECTORY_NOT_ENTERED);
	}
	return c;
}

void cached_dir_used(const struct cached_op *op, struct cached_inode *c)
{
	if (c->moved_for_tid == cached_op_tid(op)) {
		c->may_not_have_moved = false;
	}
	forget_try(op, c->of->file);
}

void cached_dir_shown_to_worker(struct cached_inode *c, uint64_t parent_id, uint64_t dir)
{
	if (c->parent != parent_id || c->dir != dir) {
		c->may_not_have_moved = true;
		c->moved_for_tid = 0;
	}
}

/* --- rename(2) ------------------------------------------------------------------------------ */

struct place {
	const struct inode *parent;
	uint64_t dir;
	struct core_name name;
};

static void move(struct cached_inode *c, const struct place *from, const struct place *to)
{
	if (c->naming == CACHED_NAME_UNCONFIRMED && cached_is_called(c, from->dir, from->name)) {
		c->naming = CACHED_NAME_CONFIRMED;
	}
	cached_inode_renamed(c, to->dir, to->name);
	c->parent = to->parent->id;
	c->shown_placed = placed(c);
}

/* If the kernel has renamed a substitute, the directory's own inode moves at the next lookup. */
static void has_moved(const struct cached_op *op, const struct place *from, const struct place *to)
{
	struct core_cache_info info = {.file = 0};
	struct cached_inode *s, *former;
	const struct cached_file *f;

	(void)core_cache_find(op->fs->o.core, to->dir, to->name, &info); /* finds any directory */
	f = info.directory ? cached_file_find(op->fs, info.file) : NULL;
	if (f == NULL) {
		return;
	}
	forget_try(op, f->file);
	s = substitute_at(f, from->parent, from->dir, from->name);
	s = s != NULL && s->shown_placed != 0 ? s : NULL;
	if (s != NULL) {
		former = substitute_at(f, to->parent, to->dir, to->name);
		if (former != NULL) {
			former->parent = 0; /* a name has one substitute */
		}
		move(s, from, to);
	}
	if (f->current != NULL) {
		move(f->current, from, to);
		f->current->may_not_have_moved = s != NULL;
		f->current->moved_for_tid = 0;
	}
}

void cached_dirs_renamed(const struct cached_op *op)
{
	const struct place source = {op->parent, op->dir, op->name};
	const struct place target = {op->rename.parent, op->rename.dir, op->rename.name};

	has_moved(op, &source, &target);
	if ((op->rename.flags & RENAME_EXCHANGE) != 0) {
		has_moved(op, &target, &source);
	}
}
