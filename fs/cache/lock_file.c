/*
 * lock_file.c - whether a process shares the open file description that holds a lock.
 *
 * /proc shows that it has the lock's file open, but not by which description (docs/decisions/0022).
 * A process only competes for the lock if it, or an ancestor other than the lock's opener, has
 * opened a description for each of its descriptors.
 */
#include <utlist.h>

#include "fs/cache/cache.h"
#include "fs/locks/handle.h"

/* By any description. */
static size_t count_lock_files(
	struct fs *fs, const struct lock_handle *lock, const struct task_files *files)
{
	uint64_t inos[2];
	size_t n = 0;

	lock_handle_inos(fs, lock, inos);
	for (size_t i = 0; i < files->n; i++) {
		const uint64_t ino = files->all[i].ino;

		n += ino == inos[0] || (inos[1] != 0 && ino == inos[1]);
	}
	return n;
}

static bool is_own(
	uint32_t opener_tid, const struct lock_handle *lock, const struct task_ancestry *a)
{
	const uint32_t opener = task_process(opener_tid);

	return opener != lock->opener.pid && task_ancestry_includes(a, opener);
}

static size_t own_of_value(
	const struct fs *fs, const struct lock_handle *lock, const struct task_ancestry *a)
{
	const struct cached_inode *c;
	const struct cached_handle *h;
	size_t n = 0;

	DL_FOREACH2 (fs->cached_state->open, c, open_next) {
		DL_FOREACH (c->inode.st_ino == lock->value_ino ? c->handles : NULL, h) {
			n += is_own(h->opener_tid, lock, a);
		}
	}
	return n;
}

static size_t own_of_lock(const struct lock_handle *lock, const struct task_ancestry *a)
{
	const struct lock_handle *h;
	size_t n = 0;

	DL_FOREACH (lock->inode->handles, h) {
		n += is_own(h->opener_tid, lock, a);
	}
	return n;
}

bool cached_may_share_lock(struct fs *fs, const struct lock_handle *lock,
	const struct task_files *files, const struct task_ancestry *a)
{
	const size_t n = count_lock_files(fs, lock, files);

	return n > 0 &&
	       n > (lock->value_ino != 0 ? own_of_value(fs, lock, a) : own_of_lock(lock, a));
}
