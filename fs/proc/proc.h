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

/* After a failure, proc_is_unknown() tells why. */
bool proc_read_stat(uint32_t id, struct proc_stat *ret_stat);
/* Is the signal in this field, such as "\nSigPnd:", of the text of a status file? */
bool proc_has_signal(const char *status, const char *field, int signo);

/* `status` is as wait(2) returns it. */
enum task_end proc_end_of_status(unsigned long status);
/* Sets `*end` to the exit status in the stat file of a thread or process that is in _exit(2), or is
 * a zombie; to TASK_GOES_ON if it does not end. Leaves `*end` alone if there is no such file.
 * False: it cannot be looked at in time. */
bool proc_read_end(uint32_t tid, const char *file, enum task_end *end);
bool proc_has_ended(int pidfd);
/* The letter of proc(5) for a thread; 0: it has ended. */
char proc_state(uint32_t tid);

/* task_signal() for whatever process has this pid. */
bool proc_signal(uint32_t pid, int signo);

#endif
