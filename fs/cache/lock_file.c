/*
 * lock_file.c - whether a process shares the open file description that holds a lock.
 *
 * /proc shows that it has the lock's file open, but not by which description (docs/decisions/0022).
 * The openers of the file's other descriptions tell a process that shares the lock from one that
 * competes for it.
 */
#include <utlist.h>

#include "fs/cache/cache.h"
#include "fs/locks/handle.h"

bool cached_has_lock_file(
	struct fs *fs, const struct lock_handle *lock, const struct task_files *files)
{
	uint64_t inos[2];
	bool found = false;

	lock_handle_inos(fs, lock, inos);
	for (size_t i = 0; i < files->n && !found; i++) {
		const uint64_t ino = files->all[i].ino;

		found = ino == inos[0] || (inos[1] != 0 && ino == inos[1]);
	}
	return found;
}

static bool is_own(
	uint32_t opener_tid, const struct lock_handle *lock, const struct task_ancestry *a)
{
	const uint32_t opener = task_process(opener_tid);

	return opener != lock->opener.pid && task_ancestry_includes(a, opener);
}

static bool has_own_of_value(
	const struct cached_inode *c, const struct lock_handle *lock, const struct task_ancestry *a)
{
	const struct cached_handle *h = c->inode.st_ino == lock->value_ino ? c->handles : NULL;

	while (h != NULL && !is_own(h->opener_tid, lock, a)) {
		h = h->next;
	}
	return h != NULL;
}

bool cached_has_own_lock_file(
	const struct fs *fs, const struct lock_handle *lock, const struct task_ancestry *a)
{
	const struct cached_inode *c = lock->value_ino != 0 ? fs->cached_state->open : NULL;
	const struct lock_handle *h = lock->inode->handles;

	while (c != NULL && !has_own_of_value(c, lock, a)) {
		c = c->open_next;
	}
	while (h != NULL && !is_own(h->opener_tid, lock, a)) {
		h = h->next;
	}
	return c != NULL || h != NULL;
}
