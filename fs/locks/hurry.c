/*
 * hurry.c - fails the waiting calls of processes that were signalled for a lost lock: see hurry.h.
 */
#include "fs/locks/hurry.h"

#include <poll.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/timeout.h"
#include "fs/locks/handle.h"
#include "fs/locks/locks.h"
#include "fs/proc/task.h"

#define HURRY_MS 1000 /* twice the time until the next holder, with the default --ttl */
/* Enough for a call that waits only for this machine, and a small part of that time. */
#define WAIT_MS 10
#define CHECK_MS 5 /* arbitrary */
/* In place of both after a call has failed, as many more may be queued behind it in the kernel. */
#define QUEUED_MS 1
/* Enough to handle a signal and to exit. Twice that still ends before the next holder begins. */
#define HANDLE_MS 100
#define SLICE_NS (30 * UINT64_C(1000000)) /* of one turn of the loop, as for the search */

/* Each look in /proc is a round trip to the inspector, so its result counts for HANDLE_MS. */
struct hurried_process {
	uint32_t pid;
	bool is_signalled;
	bool is_blocked;    /* its main thread sleeps in the kernel, with the signal pending */
	uint64_t look_ms;   /* when to look again; 0: never, as it has taken the signal */
	uint64_t waited_at; /* task_clock() when the signal waited for a call; 0: it has not */
	uint64_t n_sleeps;  /* of its main thread, at the last look */
	UT_hash_handle hh;  /* hurry.processes */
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

static struct hurried_process *note(struct hurry *hurry, uint32_t pid, bool is_signalled)
{
	struct hurried_process *p = TABLE_FIND(hurry->processes, pid);

	if (p == NULL) {
		p = TABLE_NEW(hurry->processes, pid, pid);
	}
	p->is_signalled = is_signalled;
	p->look_ms = uv_now(hurry->fs->loop) + HANDLE_MS;
	return p;
}

/* If the guard came first, it does not tell which processes had inherited a lock. Those that matter
 * here still have the signal pending, and the file open. NULL: the process was not signalled. */
static struct hurried_process *signalled_process(struct hurry *hurry, uint32_t tid)
{
	struct fs *fs = hurry->fs;
	const uint32_t pid = tid != 0 ? task_process(tid) : 0;
	struct hurried_process *p = TABLE_FIND(hurry->processes, pid);

	if (p == NULL || (!p->is_signalled && p->look_ms <= uv_now(fs->loop))) {
		p = note(hurry, pid,
			task_has_pending(tid, fs->o.lost_signal) && has_lost_file(fs, tid));
	}
	return p->is_signalled ? p : NULL;
}

static uint32_t tid_of(const struct timeout *t)
{
	return (uint32_t)fuse_req_ctx(t->req)->pid;
}

static bool has_session(struct fs *fs)
{
	struct core_health health;

	core_health(fs->o.core, &health);
	return health.session;
}

/* The main thread is in a call that is about to fail. */
static void repeat_if_pending(struct hurry *hurry, struct hurried_process *p)
{
	if (p->look_ms != 0 && p->waited_at == 0 &&
		task_has_pending(p->pid, hurry->fs->o.lost_signal)) {
		p->waited_at = task_clock();
		p->look_ms = uv_now(hurry->fs->loop) + HANDLE_MS;
	}
}

static bool has_unread_requests(const struct fs *fs)
{
	struct pollfd device = {.fd = fuse_session_fd(fs->se), .events = POLLIN};

	return poll(&device, 1, 0) > 0;
}

/* Waits for a lasting sleep: the signal could be lost again on the way out of a call. A call whose
 * request is still unread looks like such a sleep. */
static void repeat_if_asleep(
	struct hurry *hurry, struct hurried_process *p, const struct task_activity *now)
{
	struct core_task task;

	if (now->state != 'S' || now->n_sleeps != p->n_sleeps || has_unread_requests(hurry->fs)) {
		p->n_sleeps = now->n_sleeps;
		p->look_ms = uv_now(hurry->fs->loop) + WAIT_MS;
		return;
	}
	(void)task_of_since(p->pid, p->waited_at, &task); /* an unknown task gets no signal */
	(void)task_signal(&task, hurry->fs->o.lost_signal, NULL); /* it may have ended */
	p->waited_at = 0;
}

static void look_at(struct hurry *hurry, struct hurried_process *p)
{
	struct task_activity now;

	task_activity_of(p->pid, hurry->fs->o.lost_signal, &now);
	p->look_ms = uv_now(hurry->fs->loop) + HANDLE_MS;
	p->is_blocked = now.is_pending && now.state == 'D';
	if (p->is_blocked) {
		hurry->blocked_until_ms = p->look_ms;
		p->waited_at = task_clock();
	} else if (now.has_ended || (now.state != 0 && !now.is_pending && p->waited_at == 0)) {
		p->look_ms = 0;
		p->waited_at = 0;
	} else if (!now.is_pending && p->waited_at != 0) {
		repeat_if_asleep(hurry, p, &now);
	}
}

/* Returns whether a process is still to get the signal again. */
static bool look_at_processes(struct hurry *hurry, uint64_t end_ns)
{
	const uint64_t now_ms = uv_now(hurry->fs->loop);
	bool repeats = false;

	for (struct hurried_process *p = hurry->processes; p != NULL; p = p->hh.next) {
		if (p->is_signalled && p->look_ms != 0 && p->look_ms <= now_ms &&
			uv_hrtime() < end_ns) {
			look_at(hurry, p);
		}
		repeats = repeats || (p->is_signalled && p->waited_at != 0);
	}
	return repeats;
}

/* Returns the time until the next check. */
static uint64_t fail_calls(struct hurry *hurry, uint64_t end_ns)
{
	const uint64_t now_ms = uv_now(hurry->fs->loop);
	const uint64_t age_ms = now_ms < hurry->failed_ms + WAIT_MS ? QUEUED_MS : WAIT_MS;
	struct timeout *t;

	while ((t = timeout_next(hurry->fs, age_ms)) != NULL) {
		struct hurried_process *p = signalled_process(hurry, tid_of(t));

		if (p != NULL && p->pid == tid_of(t)) {
			repeat_if_pending(hurry, p);
		}
		if (p != NULL && p->is_blocked) {
			hurry->until_ms = now_ms + HURRY_MS;
		}
		if (p != NULL || (t->may_block_others && now_ms < hurry->blocked_until_ms)) {
			hurry->failed_ms = now_ms;
			timeout_cut_short(t);
		}
		if (uv_hrtime() >= end_ns) {
			break;
		}
	}
	return now_ms < hurry->failed_ms + WAIT_MS ? QUEUED_MS : CHECK_MS;
}

/* A node with a session has lost only locks that were broken, or the next holder has begun. */
static void on_check(struct due *due)
{
	struct hurry *hurry = CONTAINER_OF(due, struct hurry, due);
	struct fs *fs = hurry->fs;
	const uint64_t end_ns = uv_hrtime() + SLICE_NS;
	const uint64_t now_ms = uv_now(fs->loop);
	bool repeats;

	fs->o.begin(fs->o.ctx);
	repeats = look_at_processes(hurry, end_ns);
	if (now_ms < hurry->until_ms && !has_session(fs)) {
		due_set(&fs->dues, due, fail_calls(hurry, end_ns), on_check);
	} else if (repeats && now_ms < hurry->until_ms + HURRY_MS) {
		due_set(&fs->dues, due, CHECK_MS, on_check);
	} else {
		hurry_end(fs);
	}
}

/* The end of the session fails some calls itself, before it is known which processes have inherited
 * a lock. Only the id of a main thread will match that of a signalled process. */
static void note_callers(struct hurry *hurry)
{
	for (const struct timeout *t = hurry->fs->timeouts; t != NULL; t = t->next) {
		struct hurried_process *p = note(hurry, tid_of(t), false);

		p->look_ms = uv_now(hurry->fs->loop);
		p->waited_at = task_clock();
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
		due_set(&fs->dues, &hurry->due, 0, on_check);
		if (!has_session(fs)) {
			note_callers(hurry);
		}
	}
}

void hurry_process(struct fs *fs, uint32_t pid)
{
	hurry_holders(fs);
	note(&fs->lock_state->losses.hurry, pid, true);
}

void hurry_end(struct fs *fs)
{
	struct hurry *hurry = &fs->lock_state->losses.hurry;

	due_clear(&fs->dues, &hurry->due);
	TABLE_FREE(hurry->processes);
}
