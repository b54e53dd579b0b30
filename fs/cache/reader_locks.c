/*
 * reader_locks.c - finds out whether a reader holds a lock that this node has granted since its
 * version was the present one.
 *
 * FUSE does not tell which locks a caller holds, and a lock need not have a process: mkdir(1) and
 * curl(1) take it for a script, and end. So a lock of another thread may be the reader's, unless
 * /proc shows whose it is. The less /proc shows, the more reads fail, but none gets other bytes.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/locks/locks.h"
#include "fs/locks/record.h"
#include "fs/takeover/holders.h"

struct reader {
	struct fs *fs;
	uint32_t tid;
	uint32_t opener_tid; /* of the value's descriptor; 0: unknown */
	const struct cached_moment *since;
	enum cached_holding holding; /* the highest of the locks so far */

	/* Read from /proc for the first lock. */
	bool is_read;
	bool is_new; /* another process has got the version */
	struct task_ancestry ancestry;
	struct task_files files;
};

static void read_proc(struct reader *r)
{
	if (!r->is_read) {
		r->is_read = true;
		task_ancestry_of(r->tid, &r->ancestry);
		task_files_of(r->tid, &r->files);
		r->is_new = task_process(r->since->tid) != r->ancestry.self.pid;
	}
}

static bool is_reader(const struct reader *r, const struct core_task *task)
{
	return task->pid != 0 && task->pid == r->ancestry.self.pid &&
	       task->start == r->ancestry.self.start;
}

static bool is_ancestor(const struct reader *r, const struct core_task *task)
{
	for (size_t i = 0; i < r->ancestry.n; i++) {
		if (task_same(&r->ancestry.ancestors[i], task)) {
			return true;
		}
	}
	return false;
}

/* Has the reader got the value's descriptor from a process that is not its ancestor? Then it may
 * have got a lock in the same way, as a daemon does from the script that starts it. */
static bool is_detached(const struct reader *r)
{
	return !task_ancestry_includes(&r->ancestry, task_process(r->opener_tid));
}

/* Does the reader have the file of the lock open? */
static enum cached_holding holding_by_file(const struct reader *r, const uint64_t inos[2])
{
	if (inos[0] == 0) {
		return CACHED_HOLDS_NONE; /* no process inherits this kind of lock */
	}
	for (size_t i = 0; i < r->files.n; i++) {
		const uint64_t ino = r->files.all[i].ino;

		if (ino == inos[0] || (inos[1] != 0 && ino == inos[1])) {
			return CACHED_HOLDS_LOCK;
		}
	}
	return r->files.is_complete ? CACHED_HOLDS_NONE : CACHED_MAY_HOLD_LOCK;
}

static enum cached_holding holding_of(const struct reader *r, const struct journal_holder *lock)
{
	enum cached_holding by_file = holding_by_file(r, lock->inos);

	if (is_reader(r, &lock->holder) || is_reader(r, &lock->opener)) {
		return CACHED_HOLDS_LOCK;
	}
	/* The command of flock(1) is a new reader. An older child must have inherited the file. */
	if (is_ancestor(r, &lock->holder) || is_ancestor(r, &lock->opener)) {
		return r->is_new ? CACHED_HOLDS_LOCK : by_file;
	}
	if (!r->ancestry.is_complete || lock->holder.start == 0) {
		return CACHED_MAY_HOLD_LOCK;
	}
	if (!lock->by_name && by_file == CACHED_HOLDS_NONE) {
		return CACHED_HOLDS_NONE;
	}
	if (by_file != CACHED_HOLDS_NONE && is_detached(r)) {
		return CACHED_MAY_HOLD_LOCK;
	}
	return task_is_seen_alive(&lock->holder) || task_is_seen_alive(&lock->opener)
		       ? CACHED_HOLDS_NONE
		       : CACHED_MAY_HOLD_LOCK;
}

static void count_lock(
	struct reader *r, const struct journal_holder *lock, enum cached_holding least)
{
	if (r->tid != 0 && r->tid == lock->holder.tid) {
		r->holding = CACHED_HOLDS_LOCK;
	} else if (r->holding != CACHED_HOLDS_LOCK) {
		enum cached_holding holding;

		read_proc(r);
		holding = holding_of(r, lock);
		r->holding = MAX(r->holding, MAX(holding, least));
	}
}

static void count_description(struct reader *r, const struct lock_handle *lock, uint32_t slot)
{
	if (r->holding == CACHED_HOLDS_NONE &&
		holders_grant(r->fs->o.holders, slot) > r->since->grant &&
		cached_may_share_lock(r->fs, lock, &r->files, &r->ancestry)) {
		r->holding = CACHED_MAY_HOLD_LOCK;
	}
}

/* A daemon may share a description without being a descendant of its opener. Ranges belong to the
 * description or to the process, and FUSE does not tell which. */
static void count_descriptions(struct reader *r)
{
	const struct lock_handle *h;
	const struct record_owner *o;
	const struct record_use *use;

	DL_FOREACH2 (r->fs->lock_state->holding, h, hold_next) {
		count_description(r, h, h->holder_slot);
	}
	DL_FOREACH2 (r->fs->lock_state->recording, o, hold_next) {
		DL_FOREACH2 (o->uses, use, owner_next) {
			count_description(r, use->h, o->holder_slot);
		}
	}
}

/* A client that asks for notice stays to get it, and runs the holder itself, as `coordctl lock run`
 * does. Any other client may have asked on behalf of the reader. */
static void count_http_lock(void *arg, const struct core_leased_lock *leased)
{
	struct reader *r = arg;
	const struct fs *fs = r->fs;
	struct holders_client client = holders_client(fs->o.holders, leased->owner);
	struct journal_holder lock = {.by_name = true};

	if (client.grant > r->since->grant &&
		core_lock_held(fs->o.core, leased->owner, NULL) != CORE_FREE) {
		(void)task_of_since(
			client.pid, client.seen_at, &lock.holder); /* or stays unknown */
		count_lock(r, &lock, leased->notice ? CACHED_HOLDS_NONE : CACHED_MAY_HOLD_LOCK);
	}
}

struct cached_moment cached_moment_now(const struct fs *fs, uint32_t tid)
{
	return (struct cached_moment){.grant = holders_last_grant(fs->o.holders), .tid = tid};
}

enum cached_holding cached_reader_holds(
	const struct cached_op *op, const struct cached_moment *since)
{
	struct fs *fs = op->fs;
	const struct journal_holder *lock;
	struct reader r = {.fs = fs,
		.tid = cached_op_tid(op),
		.opener_tid = op->h != NULL ? op->h->opener_tid : 0,
		.since = since};
	uint32_t slot = 0;

	while ((lock = holders_next(fs->o.holders, since->grant, &slot)) != NULL) {
		count_lock(&r, lock, CACHED_HOLDS_NONE);
	}
	if (r.is_read) {
		count_descriptions(&r);
	}
	core_locks_leased(fs->o.core, count_http_lock, &r);
	return r.holding;
}
