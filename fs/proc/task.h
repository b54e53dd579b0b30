/*
 * task.h - what /proc tells about processes and threads.
 *
 * A task is a process, identified by pid and start time, as pids are used again. A process that
 * cannot be seen (other pid namespace, hidepid, ended) is a task with pid 0 or start 0, which
 * equals no other.
 *
 * A blocked process may be unreadable in /proc (procfs.h), and finding that out takes a bounded
 * time. Unless a function says otherwise, such a process counts as one that cannot be seen. "A
 * thread that asks" below means a thread that waits for our answer to a request.
 */
#ifndef COORDFS_FS_TASK_H
#define COORDFS_FS_TASK_H

#include <stdbool.h>
#include <stdint.h>

#include "include/coordfs/core.h"

/* The present time in the unit of struct core_task.start: no process that exists started later. */
uint64_t task_clock(void);

/* The process of a thread. Costs about 2 us for the caller of proc_set_caller(). */
void task_of(uint32_t tid, struct core_task *ret_task);
/* Is the thread in another pid namespace (`tid` 0), or does /proc hide it although it exists? */
bool task_is_hidden(uint32_t tid);
/* Is /proc that of this process's pid namespace? Otherwise a pid means another process there. */
bool task_proc_is_own(void);
/* The process of any thread that existed at `then` (a task_clock()). If the thread with that id
 * started later, the result is an unknown task. false: so is it, as the thread cannot be looked at
 * in time. */
bool task_of_since(uint32_t tid, uint64_t then, struct core_task *ret_task);

bool task_same(const struct core_task *a, const struct core_task *b);
/* Is `a` or `b` the process of the thread, or an ancestor of it? Follows at most 64 parents. */
bool task_descends(uint32_t tid, const struct core_task *a, const struct core_task *b);

#define TASK_ANCESTORS_MAX 64 /* arbitrary; far deeper than any real chain of shells */

struct task_ancestry {
	struct core_task self;                          /* as task_of() gives it */
	struct core_task ancestors[TASK_ANCESTORS_MAX]; /* the parent first */
	size_t n;
	bool is_complete; /* up to the first process of this pid namespace */
};

/* The process of any thread, and its ancestors. */
void task_ancestry_of(uint32_t tid, struct task_ancestry *ret_ancestry);
/* Is `pid` that of the process or of an ancestor? */
bool task_ancestry_includes(const struct task_ancestry *a, uint32_t pid);

/*
 * Finds the threads that cannot go on while `asker` is blocked: its own, and those that wait for
 * its process to end or, further up, for the process of such a thread. Includes only threads that
 * /proc shows to wait. Fills in up to CORE_BLOCKED_MAX and returns how many. Reads some ten files,
 * a bounded number for each process.
 */
size_t task_blocked(const struct core_task *asker, struct core_blocked *ret_tasks);

/* How a thread that asks to close a file continues. The order counts: from TASK_ENDS on, it may
 * have failed. */
enum task_end {
	TASK_GOES_ON, /* it goes on */
	TASK_SUCCEEDS,
	TASK_ENDS,   /* the kernel does not show how it ends, or does not show the thread */
	TASK_FAILS,  /* it exits with a status other than 0 */
	TASK_KILLED, /* a signal ends it */
};

static inline bool task_end_is_known(enum task_end end)
{
	return end != TASK_GOES_ON && end != TASK_ENDS;
}

enum task_end task_end_of(uint32_t tid);
/* The pid of the process that a thread belongs to. */
uint32_t task_process(uint32_t tid);
/* The pid of its parent; 0: unknown. For any thread of coordd. */
uint32_t task_parent(uint32_t pid);
/* Is it one of the supplementary groups of a thread that asks? true also if that cannot be read, or
 * if there are thousands. (fuse_req_getgroups() of libfuse 3.14 reads past the end of its buffer.)
 */
bool task_has_group(uint32_t tid, uint32_t group);
/* Has a thread that asks any capability, as root of a container has? true also if unknown. */
bool task_is_privileged(uint32_t tid);
/* Has the thread started processes that were not waited for yet? false also if nothing is known. */
bool task_has_children(uint32_t tid);

/* Has the thread or its process been sent the signal, and not handled it yet? */
bool task_has_pending(uint32_t tid, int signo);

struct task_activity {
	char state; /* as in ps(1). 'D': no handled signal wakes it. 0: unknown */
	bool has_ended;
	bool is_pending;   /* as task_has_pending() */
	uint64_t n_sleeps; /* how often it has gone to sleep */
};

void task_activity_of(uint32_t tid, int signo, struct task_activity *ret_activity);

/* Has the thread been sent a signal that certainly ends it? */
bool task_is_killed(uint32_t tid);
/* Does the process of a thread have the file `ino` open with this access mode of open(2)? Looks at
 * its first 1024 descriptors. true also if they cannot be looked at in time. */
bool task_has_open(uint32_t tid, uint64_t ino, int access);
/* Does an ancestor have a file open for writing that is called `name`, in a directory called `dir`
 * ("/…/")? true also if an ancestor cannot be looked at in time. */
bool task_ancestor_has_open(uint32_t tid, const char *dir, const char *name);

#define TASK_FILES_MAX 1024 /* as many as a process may usually have */

struct task_files {
	uint32_t tid;
	uint64_t inos[TASK_FILES_MAX];
	uint64_t mounts[TASK_FILES_MAX]; /* their ids */
	size_t n;
	bool is_complete; /* false: there are more, or /proc does not show all */
};

/* The open files of any thread. */
void task_files_of(uint32_t tid, struct task_files *ret_files);
/* The device of a mount of any thread. Bind mounts and other namespaces have other ids for the same
 * device. 0: unknown, as for a mount that is detached, or outside the thread's chroot. */
uint64_t task_mount_device(uint32_t tid, uint64_t mount);

/* As task_lives(), but false if the process cannot be looked at in time. */
bool task_is_seen_alive(const struct core_task *task);
/* Does the process still exist, and is it no zombie? true also if it cannot be looked at in time.
 */
bool task_lives(const struct core_task *task);
/* Sends a signal. One that ends a process by default also ends the first process of a container.
 * false: errno is ESRCH if the process has ended, and otherwise says why it was not signalled.
 * `ret_sure`: NULL, or set if true is returned: was it certainly this process, and not a later one
 * with its pid? */
bool task_signal(const struct core_task *task, int signo, bool *ret_sure);

#endif
