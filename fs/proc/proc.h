/*
 * proc.h - parses files in /proc, for the files of this folder. procfs.h opens them.
 */
#ifndef COORDFS_FS_PROC_H
#define COORDFS_FS_PROC_H

#include <inttypes.h>
#include <sys/types.h>

#include "common/format.h"
#include "common/proc_stat.h"
#include "fs/proc/procfs.h"
#include "fs/proc/task.h"

/* A zombie, which no signal reaches. */
static inline bool proc_is_dead(const struct proc_stat *st)
{
	return st->state == 'Z' || st->state == 'X';
}

/* The first thread is also a zombie while the others run on. */
static inline bool proc_is_over(const struct proc_stat *st)
{
	return proc_is_dead(st) && st->threads <= 1;
}

/* After a failure, proc_is_unknown() tells why. */
bool proc_read_stat(uint32_t id, struct proc_stat *ret_stat);
/* Is the signal in this field, such as "\nSigPnd:", of the text of a status file? */
bool proc_has_signal(const char *status, const char *field, int signo);

/* `status` is as wait(2) returns it. */
enum task_end proc_end_of_status(unsigned long status);
/* Sets `*end` to the exit status of a process that is in _exit(2), or is
 * a zombie; to TASK_GOES_ON if it does not end. Leaves `*end` alone if /proc lacks the process.
 * False: it cannot be looked at in time. */
bool proc_read_end(uint32_t pid, enum task_end *end);
bool proc_has_ended(int pidfd);
/* The letter of proc(5) for a thread; 0: it has ended. */
char proc_state(uint32_t tid);
/* A thread through which /proc shows the files and mounts of the process: `id` itself, unless that
 * thread has ended before the others. */
uint32_t proc_live_thread(uint32_t id);

/* task_signal() for whatever process has this pid. */
bool proc_signal(uint32_t pid, int signo);

#endif
