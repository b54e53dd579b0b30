/*
 * reader_locks.c - finds out whether a reader may hold a lock that this node has granted since its
 * version was the present one.
 *
 * FUSE does not tell which locks a caller holds, and a lock need not have a process: mkdir(1) and
 * curl(1) take it for a script, and end. So a lock may be the reader's unless /proc shows that it
 * is another program's. The less /proc shows, the more readers get the present bytes, as on a local
 * disk.
 */
#include <utlist.h>

#include "common/guesses.h"
#include "fs/cache/cache.h"
#include "fs/locks/locks.h"
#include "fs/locks/record.h"
#include "fs/takeover/holders.h"

struct reader {
	const struct cached_op *op;
	const struct cached_moment *since;
	bool may_hold;

	bool is_read; /* from /proc, for the first lock */
	struct task_ancestry ancestry;
	struct task_files files;
};

/* A description through which the lock in `slot` is held. NULL: it is held by name, or for HTTP. */
static const struct lock_handle *description_of(const struct fs *fs, uint32_t slot)
{
	const struct record_owner *o;
	const struct lock_handle *h;

	DL_SEARCH_SCALAR2(fs->lock_state->holding, h, holder_slot, slot, hold_next);
	DL_SEARCH_SCALAR2(fs->lock_state->recording, o, holder_slot, slot, hold_next);
	return o != NULL && o->uses != NULL ? o->uses->h : h;
}

/* The reader's descriptors of the lock's file, of any description. */
static size_t lock_files(const struct reader *r, const struct lock_handle *lock)
{
	uint64_t inos[2];
	size_t n = 0;

	lock_handle_inos(r->op->fs, lock, inos);
	for (size_t i = 0; i < r->files.n; i++) {
		const uint64_t ino = r->files.inos[i];

		n += ino == inos[0] || (inos[1] != 0 && ino == inos[1]);
	}
	return n;
}

/* The descriptions of the lock's file that the reader or an ancestor has opened, as a program does
 * that competes for the lock. */
static size_t own_lock_files(const struct reader *r, const struct lock_handle *lock)
{
	const struct cached_inode *c = r->op->inode;
	const struct cached_handle *v;
	const struct lock_handle *h;
	size_t n = 0;

	DL_FOREACH (c != NULL && c->inode.st_ino == lock->value_ino ? c->handles : NULL, v) {
		n += task_ancestry_includes(&r->ancestry, task_process(v->opener_tid));
	}
	DL_FOREACH (lock->value_ino == 0 ? lock->inode->handles : NULL, h) {
		n += task_ancestry_includes(&r->ancestry, task_process(h->opener_tid));
	}
	return n;
}

static bool may_be_its_lock(struct reader *r, const struct journal_holder *lock, uint32_t slot)
{
	const struct lock_handle *h =
		lock->kind == JOURNAL_BY_NAME ? NULL : description_of(r->op->fs, slot);
	const uint32_t tid = cached_op_tid(r->op);
	const struct task_ancestry *a = &r->ancestry;

	if (tid == lock->holder.tid || lock->holder.start == 0) {
		return true;
	}
	if (!r->is_read) {
		r->is_read = true;
		task_ancestry_of(tid, &r->ancestry);
		task_files_of(tid, &r->files);
	}
	if (!a->is_complete || a->self.pid == lock->holder.pid || a->self.pid == lock->opener.pid ||
		(h != NULL && !r->files.is_complete)) {
		return true;
	}
	/* The command of flock(1) is a new reader. An older child must have inherited the file. */
	if (task_ancestry_includes(a, lock->holder.pid) ||
		task_ancestry_includes(a, lock->opener.pid)) {
		return task_process(r->since->tid) != a->self.pid ||
		       (h != NULL && lock_files(r, h) > 0);
	}
	return h != NULL ? lock_files(r, h) > own_lock_files(r, h)
			 : !task_is_seen_alive(&lock->holder);
}

/* A client that asks for notice stays to get it, and runs the holder itself, as `coordctl lock run`
 * does. Any other client may have asked on behalf of the reader. */
static bool count_http_lock(void *arg, const struct core_leased_lock *leased)
{
	struct reader *r = arg;
	const struct fs *fs = r->op->fs;
	struct holders_client client = holders_client(fs->o.holders, leased->owner);
	struct journal_holder lock = {.kind = JOURNAL_BY_NAME};

	if (client.grant > r->since->grant &&
		core_lock_held(fs->o.core, leased->owner, NULL) != CORE_FREE) {
		(void)task_of_since(
			client.pid, client.seen_at, &lock.holder); /* or stays unknown */
		r->may_hold = !leased->notice || may_be_its_lock(r, &lock, 0);
	}
	return !r->may_hold;
}

static bool may_hold_any(const struct cached_op *op, const struct cached_moment *since)
{
	const struct holders *holders = op->fs->o.holders;
	struct reader r = {.op = op, .since = since};
	const struct journal_holder *lock;
	const uint64_t to_lease = holders_client(holders, 0).grant;
	uint32_t slot = 0;

	if (to_lease > since->grant) {
		return true; /* a lease of the cluster has no process, and may end at any node */
	}
	while ((lock = holders_next(holders, since->grant, since->token, &slot)) != NULL) {
		if (may_be_its_lock(&r, lock, slot)) {
			return true;
		}
	}
	if (holders_last_client_grant(holders) > since->grant) {
		core_locks_leased(op->fs->o.core, count_http_lock, &r);
	}
	return r.may_hold;
}

bool cached_reader_may_hold(const struct cached_op *op, const struct cached_moment *since)
{
	const bool may_hold = may_hold_any(op, since);

	if (may_hold) {
		guess_count(GUESS_READER_HOLDS_LOCK);
	}
	return may_hold;
}
