/*
 * handle.c - see handle.h.
 */
#include "fs/locks/handle.h"

#include <errno.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/takeover/holders.h"
#include "fs/takeover/saved.h"
#include "fs/locks/locks.h"
#include "fs/locks/lost_signal.h"
#include "fs/locks/op.h"
#include "fs/locks/record.h"
#include "fs/proc/task.h"
#include "fs/proc/late_opens.h"

/* For so long a thread id is taken to be the same thread, as no system goes through all its ids in
 * less time. A program that locks in a loop is then looked up in /proc once a second. */
#define ASKER_VALID_MS 1000
/* Looks at an opener that may take too long. Arbitrary. */
#define OPENER_LOOKS 3

struct lock_handle *lock_handle_new(
	struct fs *fs, struct lock_inode *l, uint32_t opener_tid, uint32_t access)
{
	struct lock_handle *h = xcalloc(1, sizeof(*h));

	h->id = ids_new(&fs->handles, h);
	h->inode = l;
	h->name_ino = lock_st_ino(fs, lock_inode_name(l), 0);
	h->owner = ++fs->lock_state->last_owner;
	h->opener_tid = opener_tid;
	h->opened_at = task_clock();
	h->access = access;
	sharers_note_opener(opener_tid);
	DL_APPEND(l->handles, h);
	lost_signal_note(fs, h);
	return h;
}

struct lock_handle *lock_handle_open(
	struct fs *fs, struct core_name name, uint32_t opener_tid, uint32_t access)
{
	struct lock_inode *l = lock_inode_get(fs, LOCK_FILE, name, fs->uid);
	struct lock_handle *h = lock_handle_new(fs, l, opener_tid, access);

	lock_inode_forget(fs, l, 1); /* its handle keeps it */
	return h;
}

void lock_handle_close(struct fs *fs, struct lock_handle *h)
{
	struct lock_inode *l = h->inode;

	/* Left are writes of other descriptors under this one's lock. */
	lock_ops_cancel(h, EPERM);
	lock_handle_unlock(fs, h);
	record_closed(fs, h);
	if (h->lost) {
		DL_DELETE2(fs->lock_state->lost, h, hold_prev, hold_next);
	}
	lock_handle_polled(h, NULL);
	DL_DELETE(l->handles, h);
	l->has_former_numbers = l->has_former_numbers && l->handles != NULL;
	free(h->read_value);
	holders_remove(fs->o.holders, &h->open_slot);
	unsave_handle(fs, h->id);
	ids_free(&fs->handles, h->id);
	free(h);
	lock_inode_forget(fs, l, 0); /* frees it unless the kernel remembers it */
}

void lock_handle_move(struct lock_handle *h, struct lock_inode *to)
{
	struct lock_inode *from = h->inode;

	ASSERT(h->ops == NULL && h->record_ops == NULL && h->uses == NULL);
	DL_DELETE(from->handles, h);
	from->n_polled -= h->poller != NULL;
	h->inode = to;
	DL_APPEND(to->handles, h);
	to->n_polled += h->poller != NULL;
}

void lock_handle_holds(struct fs *fs, struct lock_handle *h, enum core_lock_mode mode)
{
	ASSERT(!h->lost);
	if (h->held == CORE_FREE && mode != CORE_FREE) {
		DL_APPEND2(fs->lock_state->holding, h, hold_prev, hold_next);
	} else if (h->held != CORE_FREE && mode == CORE_FREE) {
		DL_DELETE2(fs->lock_state->holding, h, hold_prev, hold_next);
	}
	if (mode == CORE_FREE && h->inherited) {
		h->inherited = false;
		fs->lock_state->n_inherited--;
	}
	fs->lock_state->n_by_other -= h->by_other;
	/* The first look at the opener may have taken too long. */
	h->by_other = mode != CORE_FREE && !task_same(&h->holder, lock_handle_opener(h));
	fs->lock_state->n_by_other += h->by_other;
	h->held = mode;
	lost_signal_prepare(fs, h);
}

void lock_handle_save(struct fs *fs, struct lock_handle *h)
{
	lock_save(fs, &h->inode->inode, h, 0);
}

/* The opener of a held lock closes a descriptor, but another process still has one, and has
 * inherited the lock. (If it was the last one, a RELEASE follows and ends the lock. A shell that
 * moves a new file to another descriptor number also closes one, but before the lock is taken.) If
 * the opener has a second descriptor, this is wrong, and a deadlock of his may go undetected. The
 * same holds if a child of the opener closes its descriptor and has children, which may release the
 * lock. */
void lock_handle_flushed(struct fs *fs, struct lock_handle *h, uint32_t tid)
{
	if (h->held != CORE_FREE && !h->inherited && tid != 0 &&
		(tid == h->opener.pid || (h->by_other && task_has_children(tid)))) {
		guess_count(GUESS_LOCK_INHERITED);
		h->inherited = true;
		fs->lock_state->n_inherited++;
		lock_handle_save(fs, h);
	}
}

void lock_handle_unlock(struct fs *fs, struct lock_handle *h)
{
	if (h->known) {
		core_unlock(fs->o.core, lock_inode_name(h->inode), lock_handle_owner(h),
			CORE_RANGE_WHOLE);
		h->known = h->ops != NULL;
	}
	if (!h->lost) {
		lock_handle_holds(fs, h, CORE_FREE);
	}
}

void lock_handle_tasks(struct fs *fs, struct lock_handle *h, uint32_t tid)
{
	uint64_t now_ms = uv_now(fs->loop);

	if (h->asker_tid != tid || h->asker_at_ms + ASKER_VALID_MS < now_ms) {
		h->asker_tid = tid;
		h->asker_at_ms = now_ms;
		fs_caller(fs, tid, &h->asker);
	} else {
		guess_count(GUESS_SAME_THREAD);
	}
	if (!h->opener_known && h->opener_tid == tid) {
		h->opener_known = true;
		h->opener = h->asker;
	}
	(void)lock_handle_opener(h);
	lost_signal_note(fs, h);
}

void lock_handle_inos(struct fs *fs, const struct lock_handle *h, uint64_t ret_inos[2])
{
	struct core_name name = lock_inode_name(h->inode);
	struct core_lock_info info;

	ret_inos[0] = h->value_ino != 0 ? h->value_ino : h->name_ino;
	ret_inos[1] = core_lock_info(fs->o.core, name, &info) && info.file != 0
			      ? lock_st_ino(fs, name, info.file)
			      : h->inode->last_file;
}

const struct core_task *lock_handle_opener(struct lock_handle *h)
{
	if (!h->opener_known) {
		/* A process that hangs in an execve(2) costs time at each look. */
		h->opener_known = task_of_since(h->opener_tid, h->opened_at, &h->opener) ||
				  ++h->opener_looks == OPENER_LOOKS;
	}
	return &h->opener;
}

static void trace_lost(struct fs *fs, const struct lock_handle *h, const struct core_task *holder)
{
	char name[TRACE_NAME_BYTES(sizeof(h->inode->key.name))];
	char shown[TRACE_NAME_BYTES(CORE_NAME_MAX)];

	if (++fs->lock_state->losses.n_locks <= LOSSES_NAMED_MAX) {
		const struct core_lock_path path =
			core_lock_path(fs->o.core, lock_inode_name(h->inode));
		const size_t len = strnlen(path.text, CORE_NAME_MAX);

		TRACE(&fs->o.trace, TRACE_WARN, "fs.lost", "lock=%s pid=%" PRIu32 "%s%s",
			trace_name(name, h->inode->key.name, h->inode->name_len), holder->pid,
			len > 0 ? " path=" : "", len > 0 ? trace_name(shown, path.text, len) : "");
	}
}

void lock_handle_lose(struct fs *fs, struct lock_handle *h, const struct core_task *holder)
{
	if (h->lost) {
		return; /* it held more than one lock */
	}
	lock_handle_holds(fs, h, CORE_FREE);
	h->lost = true;
	lost_signal_note(fs, h);
	DL_APPEND2(fs->lock_state->lost, h, hold_prev, hold_next);
	lock_handle_save(fs, h);
	trace_lost(fs, h, holder);
}

void lock_handle_polled(struct lock_handle *h, struct fuse_pollhandle *ph)
{
	if (h->poller != NULL) {
		fuse_pollhandle_destroy(h->poller);
		h->inode->n_polled--;
	}
	h->poller = ph;
	h->inode->n_polled += ph != NULL;
}

void lock_handle_poke(struct lock_handle *h)
{
	if (h->poller != NULL) {
		(void)fuse_lowlevel_notify_poll(h->poller); /* -ENOENT: nobody polls any more */
		lock_handle_polled(h, NULL);
	}
}
