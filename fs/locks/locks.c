/*
 * locks.c - locks that are lost or wanted by others, as the core reports them; start and end of
 * locks/.
 */
#include "fs/locks/locks.h"

#include <errno.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/util.h"
#include "fs/takeover/holders.h"
#include "fs/locks/handle.h"
#include "fs/locks/lost_signal.h"
#include "fs/locks/names.h"
#include "fs/locks/op.h"
#include "fs/locks/record.h"
#include "fs/proc/procfs.h"
#include "fs/proc/sharers.h"
#include "fs/proc/task.h"
#include "fs/proc/timed_call.h"

/* --- lost ----------------------------------------------------------------------------------- */

void locks_lost_soon(struct fs *fs)
{
	struct lock_state *s = fs->lock_state;

	if (s->lost != NULL || signaller_is_busy(&s->losses.signaller)) {
		(void)uv_async_send(&s->lost_wake); /* fails only for a handle of another kind */
	}
}

static void on_session_lost(void *ctx)
{
	struct fs *fs = ctx;
	struct lock_handle *h, *next;

	DL_FOREACH2 (fs->lock_state->holding, h, hold_next) {
		lost_signal_expect(fs, h);
	}
	DL_FOREACH_SAFE2 (fs->lock_state->holding, h, next, hold_next) {
		lost_signal_send(fs, &h->holder, &h->opener, false);
		lock_handle_lose(fs, h, &h->holder);
	}
	records_lost(fs);
	locks_lost_soon(fs);
}

/* A waiter counts too, because a handover reaches it before the log has the grant. */
static bool note_http_lock(void *found, const struct core_leased_lock *lock)
{
	*(bool *)found = true;
	return false;
}

bool locks_are_held(const struct fs *fs)
{
	const struct lock_state *s = fs->lock_state;
	bool found = s->holding != NULL || s->recording != NULL ||
		     holders_have_names(fs->o.holders) || core_grants_are_delayed(fs->o.core);

	if (!found) {
		core_locks_leased(fs->o.core, note_http_lock, &found);
	}
	return found;
}

static void on_name_held(void *ctx, uint64_t token, const struct core_task *task)
{
	holders_set_name(((struct fs *)ctx)->o.holders, token, task);
}

static void on_name_free(void *ctx, uint64_t token)
{
	holders_remove_name(((struct fs *)ctx)->o.holders, token);
}

static void on_orphan(void *ctx, const struct core_task *task, const struct core_task *opener)
{
	lost_signal_send(ctx, task, opener, true);
	locks_lost_soon(ctx);
}

static void flock_broken(struct fs *fs, struct lock_inode *l, uint64_t owner)
{
	struct lock_handle *h;

	DL_SEARCH_SCALAR(l->handles, h, owner, owner);
	if (h != NULL && h->held != CORE_FREE) {
		lost_signal_expect(fs, h);
		lost_signal_send(fs, &h->holder, &h->opener, false);
		lock_handle_lose(fs, h, &h->holder);
	}
}

void locks_broken(struct fs *fs, struct core_name name, struct core_owner owner)
{
	struct lock_inode *l = lock_inode_find(fs, LOCK_FILE, name);

	if (l == NULL) {
		return; /* closed already; its release is on the way */
	}
	if (owner.kind == CORE_FLOCK) {
		flock_broken(fs, l, owner.id);
	} else {
		record_broken(fs, l, owner);
	}
	locks_lost_soon(fs);
}

static void on_broken(void *ctx, struct core_name name, struct core_owner owner)
{
	locks_broken(ctx, name, owner);
}

/* All holders were signalled. */
static void losses_end(struct fs *fs)
{
	size_t n_signals = signaller_end(&fs->lock_state->losses.signaller);
	size_t n_locks = fs->lock_state->losses.n_locks;

	if (MAX(n_locks, n_signals) > LOSSES_NAMED_MAX) {
		TRACE(&fs->o.trace, TRACE_WARN, "fs.lost_all", "locks=%zu signals=%zu", n_locks,
			n_signals);
	}
	fs->lock_state->losses.n_locks = 0;
}

static void on_lost_wake(uv_async_t *async)
{
	struct fs *fs = async->data;
	struct lock_handle *h;

	fs->o.begin(fs->o.ctx);
	DL_FOREACH2 (fs->lock_state->lost, h, hold_next) {
		lock_ops_lost(h);
		lock_handle_poke(h);
	}
	hurry_holders(fs);
	if (lost_signal_go_on(fs)) {
		locks_lost_soon(fs);
	} else {
		losses_end(fs);
	}
}

/* --- wanted by others ----------------------------------------------------------------------- */

static void on_contended(void *ctx, struct core_name name)
{
	struct lock_inode *l = lock_inode_find(ctx, LOCK_FILE, name);
	struct lock_handle *h;

	if (l == NULL || l->n_polled == 0) {
		return; /* saves time: this is called for each of ten thousand waiters */
	}
	DL_FOREACH (l->handles, h) {
		if (h->held != CORE_FREE || h->made != 0 || h->uses != NULL) {
			lock_handle_poke(h);
		}
	}
}

/* Does the process that asked for the lock still run, and is it not among those that are blocked?
 * flock(1) on a descriptor of its shell, for instance, has ended when the shell uses the lock. */
static bool holder_goes_on(const struct lock_handle *h, const struct core_blocked *tasks, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (tasks[i].pid == h->holder.pid && tasks[i].start == h->holder.start) {
			return false;
		}
	}
	return task_lives(&h->holder);
}

/* Can another process than tasks[i] release a lock whose file tasks[i] has opened? */
static bool is_others(const struct fs *fs, const struct core_blocked *tasks, size_t n, size_t i)
{
	bool any = fs->lock_state->n_inherited + fs->lock_state->n_by_other > 0;
	const struct lock_handle *h;

	DL_FOREACH2 (any ? fs->lock_state->holding : NULL, h, hold_next) {
		if (h->opener.pid == tasks[i].pid && h->opener.start == tasks[i].start &&
			(h->inherited || (h->by_other && holder_goes_on(h, tasks, n)))) {
			return true;
		}
	}
	return false;
}

static size_t on_blocked(void *ctx, const struct core_task *asker, struct core_blocked *ret_tasks)
{
	const struct fs *fs = ctx;
	struct core_blocked tasks[CORE_BLOCKED_MAX];
	size_t count = task_blocked(asker, tasks);
	size_t n = 0;

	/* The lock table takes the opener of a lock's file for its holder. Where that is no longer
	 * true, leave the process out: a missed deadlock is better than a wrongly reported one. */
	for (size_t i = 0; i < count; i++) {
		if (!is_others(fs, tasks, count, i)) {
			ret_tasks[n++] = tasks[i];
		} else {
			guess_count(GUESS_OTHER_MAY_RELEASE);
		}
	}
	if (count > 1) {
		guess_count(GUESS_PARENT_WAITS);
	}
	return n;
}

/* --- begin, end ----------------------------------------------------------------------------- */

void fs_locks_open(struct fs *fs, struct core_listener *l)
{
	struct lock_state *s = xcalloc(1, sizeof(*s));

	(void)uv_async_init(
		fs->loop, &s->lost_wake, on_lost_wake); /* fails only for a loop's first handle */
	fs_add_handle(fs, (uv_handle_t *)&s->lost_wake);
	s->losses.signaller.signo = fs->o.lost_signal;
	s->losses.signaller.journal = fs->o.journal;
	fs->lock_state = s;
	timed_call_start();
	if (fs->o.lost_signal != 0 && !sharers_can_be_found()) {
		core_kernel_lacks(fs->o.core, PROBLEM_NO_DESCENDANTS);
	}
	if (fs->o.lost_signal != 0 && !proc_can_compare_opens()) {
		TRACE(&fs->o.trace, TRACE_WARN, "fs.no_kcmp", "text=\"%s\"",
			"the signal of a lost lock can miss a command, or reach one that waits");
	}
	if (!task_proc_is_own()) {
		core_kernel_lacks(fs->o.core, PROBLEM_UNSEEN_CALLERS);
	}
	l->session_lost = on_session_lost;
	l->orphan = on_orphan;
	l->name_lost = name_lost;
	l->name_held = on_name_held;
	l->name_free = on_name_free;
	l->broken = on_broken;
	l->contended = on_contended;
	l->blocked = on_blocked;
}

void fs_locks_shutdown(struct fs *fs)
{
	struct lock_inode *l, *l_next;
	struct lock_handle *h, *h_next;
	int face;

	names_shutdown(fs);
	on_session_lost(fs);
	while (lost_signal_go_on(fs)) { /* no turn of the loop follows */
	}
	losses_end(fs);
	hurry_end(fs);
	HASH_ITER (hh, fs->lock_state->inodes[LOCK_FILE], l, l_next) {
		l->nlookup = 1; /* keeps the inode until its handles are closed */
		DL_FOREACH_SAFE (l->handles, h, h_next) {
			lock_ops_cancel(h, ESHUTDOWN);
		}
	}
	HASH_ITER (hh, fs->lock_state->inodes[LOCK_FILE], l, l_next) {
		DL_FOREACH_SAFE (l->handles, h, h_next) {
			lock_handle_close(fs, h);
		}
	}
	for (face = 0; face < LOCK_FACES_; face++) {
		HASH_ITER (hh, fs->lock_state->inodes[face], l, l_next) {
			lock_inode_forget(fs, l, l->nlookup);
		}
	}
	uv_close((uv_handle_t *)&fs->lock_state->lost_wake, fs_handle_closed);
}
