/*
 * blocked.c - finds the threads that cannot go on because another one is blocked.
 *
 * The inspector makes the looks (timed_call.h), as a parent may be in an execve(2).
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "common/format.h"
#include "fs/proc/proc.h"
#include "fs/proc/timed_call.h"

#define MAX_CHILDREN 8 /* limit of one process; arbitrary */

/* Has the process, which has one thread, a living child besides `but`? True also if that is
 * unknown. */
static bool has_other_children(uint32_t pid, uint32_t but)
{
	char text[MAX_CHILDREN * 11 +
		  2]; /* an id and a blank each, and a byte that shows if there are more */
	struct proc_stat st;
	char *at = text;
	ssize_t len =
		proc_read(pid, FORMAT(32, "task/%" PRIu32 "/children", pid), text, sizeof(text));

	if (len < 0 || len == (ssize_t)sizeof(text) - 1) {
		return true; /* no CONFIG_PROC_CHILDREN in the kernel, or too many children */
	}
	while (*at != '\0') {
		uint32_t child = (uint32_t)strtoul(at, &at, 10);

		if (child != but && proc_read_stat(child, &st) && !proc_is_over(&st)) {
			return true;
		}
		at += strspn(at, " ");
	}
	return false;
}

enum waits_for {
	WAITS_NOT,
	WAITS_FOR_ONE, /* for this child to end */
	WAITS_FOR_ANY, /* for some child to end */
};

/* The id in the call is from the waiter's pid namespace, where the child may have another id. */
static enum waits_for waits_in(
	long syscall_nr, unsigned long arg0, unsigned long arg1, uint32_t child)
{
	unsigned long id;

	if (syscall_nr == SYS_wait4) {
		id = (uint32_t)arg0; /* a pid_t: negative for any child or a group */
	} else if (syscall_nr == SYS_waitid) {
		id = arg0 == P_PID ? (uint32_t)arg1 : 0;
	} else {
		return WAITS_NOT;
	}
	return id == child ? WAITS_FOR_ONE : WAITS_FOR_ANY;
}

/* The system call in which a process with one thread sleeps. */
static enum waits_for process_waits_for(uint32_t pid, uint32_t child)
{
	unsigned long args[2];
	char text[256];
	long nr;

	if (proc_read(pid, "syscall", text, sizeof(text)) > 0) {
		/* "running" if it does not sleep. */
		return sscanf(text, "%ld %lx %lx", &nr, &args[0], &args[1]) == 3
			       ? waits_in(nr, args[0], args[1], child)
			       : WAITS_NOT;
	}
	/* A process that we may not trace still shows where it sleeps. */
	if (proc_read(pid, "wchan", text, sizeof(text)) > 0 && strcmp(text, "do_wait") == 0) {
		return WAITS_FOR_ANY;
	}
	return WAITS_NOT;
}

/* Does the process wait for this child, and for no other? Another one may end, or begin, while this
 * looks at the process. */
static bool is_held_up(const struct proc_stat *parent, uint32_t child, bool *ret_alone)
{
	bool alone = !has_other_children(parent->task.pid, child);
	enum waits_for waits = process_waits_for(parent->task.pid, child);

	*ret_alone = alone && !has_other_children(parent->task.pid, child);
	return waits == WAITS_FOR_ONE || (waits == WAITS_FOR_ANY && *ret_alone);
}

struct blocked_look {
	struct core_task asker;
	struct core_blocked tasks[CORE_BLOCKED_MAX];
	size_t count;
};

/* Stops at a process with several threads. One of them does not block the others by waiting, and a
 * lock that it took may be released by any of them, as event loops and runtimes pass descriptors
 * on. */
static void look_blocked(void *arg)
{
	struct blocked_look *b = arg;
	bool alone = !has_other_children(b->asker.pid, 0);
	struct proc_stat st;

	if (!proc_read_stat(b->asker.pid, &st) || !task_same(&st.task, &b->asker)) {
		return;
	}
	while (st.threads == 1 && b->count < CORE_BLOCKED_MAX) {
		uint32_t child = st.task.pid;

		b->tasks[b->count++] = (struct core_blocked){
			.pid = child, .tid = child, .start = st.task.start, .alone = alone};
		if (st.ppid == 0 || !proc_read_stat(st.ppid, &st) || st.state == 'T' ||
			st.state == 't' || proc_is_dead(&st) || !is_held_up(&st, child, &alone)) {
			break;
		}
	}
}

/* Ten thousand threads of one process may wait, and the inspector may have to wait for a processor
 * each time. So they are ruled out first. */
size_t task_blocked(const struct core_task *asker, struct core_blocked *ret_tasks)
{
	struct blocked_look b = {.asker = *asker};

	if (asker->pid == 0 || asker->start == 0 || proc_count_threads(asker->pid) > 1 ||
		!timed_call(look_blocked, &b, sizeof(b))) {
		return 0;
	}
	memcpy(ret_tasks, b.tasks, b.count * sizeof(*ret_tasks));
	return b.count;
}
