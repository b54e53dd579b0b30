/*
 * signaller.c - remembers which processes have got the lost signal: see signaller.h.
 */
#include "fs/takeover/signaller.h"

#include "common/guesses.h"
#include "fs/proc/proc.h"
#include "fs/proc/task.h"

#define PIDS_MAX 4194304u /* PID_MAX_LIMIT of the kernel */

/* By pid. A signal allocates nothing, and the system gives memory only for the pids in use. */
static struct sent {
	uint32_t loss;  /* the last one for which a process with this pid was signalled */
	uint32_t start; /* of that process; 0: unknown */
} sent[PIDS_MAX];
static uint32_t loss = 1;

bool signaller_has_sent(uint32_t pid)
{
	return sent[pid % PIDS_MAX].loss == loss;
}

void signaller_skip(struct signaller *s, const struct core_task *task)
{
	s->n_signals += !signaller_has_sent(task->pid);
	sent[task->pid % PIDS_MAX] = (struct sent){loss, (uint32_t)task->start};
}

void signaller_prefault(uint32_t pid)
{
	sent[pid % PIDS_MAX].loss = 0;
}

void signaller_expect(struct signaller *s, const uint64_t inos[2])
{
	for (size_t i = 0; i < 2; i++) {
		if (inos[i] != 0) {
			descendants_expect(&s->descendants, inos[i]);
		}
	}
}

bool signaller_send(struct signaller *s, const struct core_task *task, bool dead_mount)
{
	uint32_t start = sent[task->pid % PIDS_MAX].start;
	bool sure;

	if (signaller_has_sent(task->pid)) { /* or another process, if this one has ended */
		return start == 0 || start == (uint32_t)task->start;
	}
	descendants_list(&s->descendants, task->pid, dead_mount);
	if (!task_signal(task, s->signo, &sure)) {
		return false;
	}
	signaller_skip(s, task);
	return sure;
}

bool signaller_next(struct signaller *s)
{
	uint32_t pid = descendants_next(&s->descendants);

	if (pid != 0 && !signaller_has_sent(pid)) {
		guess_count(GUESS_DESCENDANT_HOLDS);
		(void)proc_signal(pid, s->signo); /* it may have just ended */
		signaller_skip(s, &(struct core_task){.pid = pid});
	}
	return pid != 0;
}

bool signaller_is_busy(const struct signaller *s)
{
	return s->n_signals > 0 || s->descendants.n_lost > 0;
}

size_t signaller_end(struct signaller *s)
{
	size_t n = s->n_signals;

	loss++;
	s->n_signals = 0;
	descendants_fini(&s->descendants);
	return n;
}
