/*
 * killed.h - threads that a signal has killed, and that sleep in the kernel where no signal reaches
 * them.
 */
#ifndef COORDFS_FS_PROC_KILLED_H
#define COORDFS_FS_PROC_KILLED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "fs/proc/procfs.h"

/* The calls that can wait for a lock that the kernel has for a file. */
enum killed_call {
	KILLED_CHANGES,    /* an open file, or its attributes: `dev` and `ino` */
	KILLED_READS,      /* likewise; it needs only the lock of the offset */
	KILLED_USES_PATH,  /* the file that it has looked up last */
	KILLED_USES_PATHS, /* the two files that it has looked up last */
	KILLED_CLOSES,     /* a file that /proc shows no more */
};

struct killed_thread {
	uint32_t tid;
	uint64_t sleeps; /* how often it has gone to sleep */
	enum killed_call call;
	dev_t dev;
	uint64_t ino;
};

#define KILLED_THREADS_MAX 16 /* arbitrary */

struct killed_process {
	uint32_t pid;
	struct killed_thread threads[KILLED_THREADS_MAX];
	size_t n;
};

struct killed_cursor {
	struct proc_list processes;
	size_t next;
};

/* Looks at the next few hundred processes for a killed one that has threads asleep in such calls.
 * false: there is none among them. `cursor` has zeros at first, and goes round. */
bool killed_next(struct killed_cursor *cursor, struct killed_process *ret_process);
/* Has the thread slept ever since it was found? */
bool killed_still_sleeps(const struct killed_thread *t);

#endif
