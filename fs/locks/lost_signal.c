/*
 * lost_signal.c - see lost_signal.h.
 */
#include "fs/locks/lost_signal.h"

#include <inttypes.h>
#include <uthash.h>

#include "coordfs/util.h"
#include "fs/takeover/holders.h"
#include "fs/locks/handle.h"
#include "fs/locks/locks.h"
#include "fs/proc/proc.h"
#include "fs/proc/task.h"

/* For finding descendants in one turn of the loop. One takes a fraction of a millisecond, more on a
 * busy machine. Arbitrary. */
#define HEIRS_NS (30 * UINT64_C(1000000))

/* A process that has been signalled. Its pid is not used again before lost_signal_end(), but a
 * holder that ended earlier may have had the same. */
struct lost_told {
	uint32_t pid;
	uint64_t start; /* as in struct core_task; 0: unknown */
	UT_hash_handle hh;
};

static void note_told(struct losses *losses, uint32_t pid, uint64_t start)
{
	struct lost_told *t = xcalloc(1, sizeof(*t));

	t->pid = pid;
	t->start = start;
	HASH_ADD(hh, losses->told, pid, sizeof(t->pid), t);
}

static const struct lost_told *told_find(const struct losses *losses, uint32_t pid)
{
	const struct lost_told *t;

	HASH_FIND(hh, losses->told, &pid, sizeof(pid), t);
	return t;
}

/* If this process hung when the lease ended, the guard has signalled the holders. */
static void learn_from_guard(struct losses *losses, const struct guard_shared *s)
{
	uint64_t told_ms = __atomic_load_n(&s->told_ms, __ATOMIC_ACQUIRE);

	if (told_ms != s->due_ms || told_ms == losses->learned_ms) {
		return;
	}
	losses->learned_ms = told_ms;
	for (uint32_t i = 0; i < s->n_slots; i++) {
		const struct guard_slot *slot = &s->slots[i];

		if (slot->told_ms == told_ms && told_find(losses, slot->holder.pid) == NULL) {
			note_told(losses, slot->holder.pid, 0);
		}
	}
}

/* `former`: see descendants_list(). False: the process has ended, or that is unsure. */
static bool tell(struct fs *fs, const struct core_task *task, bool former)
{
	struct losses *losses = &fs->lock_state->losses;
	const struct lost_told *t;
	bool sure;

	if (fs->o.guard != NULL) {
		learn_from_guard(losses, guard_table_shared(fs->o.guard));
	}
	t = told_find(losses, task->pid);
	if (t != NULL) {
		return t->start == 0 || t->start == task->start;
	}
	descendants_list(&losses->descendants, task->pid, former);
	if (!task_signal(task, fs->o.lost_signal, &sure)) {
		return false;
	}
	note_told(losses, task->pid, task->start);
	if (HASH_COUNT(losses->told) <= LOSSES_NAMED_MAX) {
		TRACE(&fs->o.trace, TRACE_WARN, "fs.signal", "pid=%" PRIu32 " signal=%d", task->pid,
			fs->o.lost_signal);
	}
	return sure;
}

void lost_signal_send(
	struct fs *fs, const struct core_task *holder, const struct core_task *opener, bool former)
{
	if (fs->o.lost_signal != 0 && !tell(fs, holder, former)) {
		(void)tell(fs, opener, former); /* nobody is left if this fails */
	}
}

/* The numbers that stat(2) may show for the file of the lock; 0: there is no second one. */
static void inos_of(struct fs *fs, const struct lock_handle *h, uint64_t ret_inos[2])
{
	struct core_name name = lock_inode_name(h->inode);
	struct core_lock_info info;

	ret_inos[0] = h->value_ino != 0 ? h->value_ino : lock_st_ino(name, NULL);
	ret_inos[1] = core_lock_info(fs->o.core, name, &info) ? info.file : 0;
}

void lost_signal_prepare(struct fs *fs, struct lock_handle *h)
{
	uint64_t inos[2];

	if (h->held == CORE_FREE) {
		guard_table_free(fs->o.guard, &h->guard_slot);
	} else if (fs->o.guard != NULL) {
		inos_of(fs, h, inos);
		h->guard_slot =
			guard_table_hold(fs->o.guard, h->guard_slot, &h->holder, &h->opener, inos);
	}
}

void lost_signal_expect(struct fs *fs, const struct lock_handle *h)
{
	uint64_t inos[2];

	if (fs->o.lost_signal == 0) {
		return;
	}
	inos_of(fs, h, inos);
	descendants_expect(&fs->lock_state->losses.descendants, inos[0]);
	if (inos[1] != 0) {
		descendants_expect(&fs->lock_state->losses.descendants, inos[1]);
	}
}

bool lost_signal_go_on(struct fs *fs)
{
	struct losses *losses = &fs->lock_state->losses;
	uint64_t end = uv_hrtime() + HEIRS_NS;
	uint32_t pid;

	do {
		pid = descendants_next(&losses->descendants);
		if (pid != 0 && told_find(losses, pid) == NULL) {
			(void)proc_signal(pid, fs->o.lost_signal); /* it may have just ended */
			note_told(losses, pid, 0);
		}
	} while (pid != 0 && uv_hrtime() < end);
	return pid != 0;
}

size_t lost_signal_end(struct fs *fs)
{
	struct losses *losses = &fs->lock_state->losses;
	size_t n = HASH_COUNT(losses->told);
	struct lost_told *t, *next;

	HASH_ITER (hh, losses->told, t, next) {
		HASH_DEL(losses->told, t);
		free(t);
	}
	descendants_fini(&losses->descendants);
	return n;
}
