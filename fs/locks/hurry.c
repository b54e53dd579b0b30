/*
 * hurry.c - fails the waiting calls of processes that were signalled for a lost lock: see hurry.h.
 */
#include "fs/locks/hurry.h"

#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/timeout.h"
#include "fs/locks/handle.h"
#include "fs/locks/locks.h"
#include "fs/proc/task.h"

#define HURRY_MS 1000 /* twice the time until the next holder, with the default --ttl */
/* Enough for a call that waits only for this machine, and a small part of that time. */
#define WAIT_MS 10
#define CHECK_MS 5                        /* arbitrary */
#define SLICE_NS (30 * UINT64_C(1000000)) /* of one turn of the loop, as for the search */

struct hurried_process {
	uint32_t pid;
	UT_hash_handle hh; /* hurry.found */
};

static bool has_lost_file(struct fs *fs, uint32_t tid)
{
	const struct lock_handle *h;
	struct task_files files;
	uint64_t inos[2];

	task_files_of(tid, &files);
	DL_FOREACH2 (fs->lock_state->lost, h, hold_next) {
		lock_handle_inos(fs, h, inos);
		for (size_t i = 0; i < files.n; i++) {
			if (files.inos[i] == inos[0] ||
				(inos[1] != 0 && files.inos[i] == inos[1])) {
				return true;
			}
		}
	}
	return false;
}

/* If the guard came first, it does not tell which processes had inherited a lock. Those that matter
 * here still have the signal pending, and the file open. */
static bool is_signalled(struct hurry *hurry, uint32_t tid)
{
	const uint32_t pid = tid != 0 ? task_process(tid) : 0;

	if (pid == 0) {
		return false;
	}
	if (signaller_has_sent_since(pid, hurry->first_loss) ||
		TABLE_FIND(hurry->found, pid) != NULL) {
		return true;
	}
	if (!task_has_pending(tid, hurry->fs->o.lost_signal) || !has_lost_file(hurry->fs, tid)) {
		return false;
	}
	(void)TABLE_NEW(hurry->found, pid, pid); /* a set */
	return true;
}

/* A node with a session has lost only locks that were broken, or the next holder has begun. */
static void on_check(struct due *due)
{
	struct hurry *hurry = CONTAINER_OF(due, struct hurry, due);
	struct fs *fs = hurry->fs;
	const uint64_t end_ns = uv_hrtime() + SLICE_NS;
	struct core_health health;
	struct timeout *t;

	fs->o.begin(fs->o.ctx);
	core_health(fs->o.core, &health);
	if (health.session) {
		hurry_end(fs);
		return;
	}
	while ((t = timeout_next(fs, WAIT_MS)) != NULL) {
		if (is_signalled(hurry, (uint32_t)fuse_req_ctx(t->req)->pid)) {
			timeout_cut_short(t);
		}
		if (uv_hrtime() >= end_ns) {
			break;
		}
	}
	if (uv_now(fs->loop) < hurry->until_ms) {
		due_set(&fs->dues, due, CHECK_MS, on_check);
	} else {
		hurry_end(fs);
	}
}

void hurry_holders(struct fs *fs)
{
	struct hurry *hurry = &fs->lock_state->losses.hurry;

	if (fs->o.lost_signal == 0) {
		return;
	}
	hurry->until_ms = uv_now(fs->loop) + HURRY_MS;
	if (hurry->due.fn == NULL) {
		hurry->fs = fs;
		hurry->first_loss = signaller_loss();
		due_set(&fs->dues, &hurry->due, 0, on_check);
	}
}

void hurry_end(struct fs *fs)
{
	struct hurry *hurry = &fs->lock_state->losses.hurry;

	due_clear(&fs->dues, &hurry->due);
	TABLE_FREE(hurry->found);
}
