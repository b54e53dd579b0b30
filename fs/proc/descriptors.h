/*
 * descriptors.h - lists the open files of another process, without waiting for it.
 */
#ifndef COORDFS_FS_PROC_DESCRIPTORS_H
#define COORDFS_FS_PROC_DESCRIPTORS_H

#include "fs/proc/task.h"

/* The mount tells the files of several nodes on one machine apart, which have the same numbers. */
struct proc_file {
	uint64_t mount;
	uint64_t ino;
	unsigned long flags; /* as of open(2) */
};

struct proc_descriptor {
	uint32_t pid;
	int fd;
	struct proc_file file;
};

enum descriptors_seen {
	DESCRIPTORS_TIMED_OUT,
	DESCRIPTORS_NO_ROOM, /* not even the inspector can open a file */
	DESCRIPTORS_HIDDEN,  /* the process has ended, or /proc does not show all */
	DESCRIPTORS_FIRST,   /* there are more than TASK_FILES_MAX */
	DESCRIPTORS_ALL,
};

/* Lacks descriptors with O_PATH, and may lack those of sockets and other things without a path. */
struct descriptors {
	enum descriptors_seen seen;
	size_t n;
	struct proc_descriptor all[TASK_FILES_MAX];
};

/* Makes one look. `write_only`: lists no other descriptors, and is not blocked by an execve(2). */
void descriptors_list(uint32_t pid, bool write_only, struct descriptors *ret_list);
/* Calls `fn` for each descriptor, until that returns false. Goes on after a timeout, so that it
 * also finds those of a process that stays blocked. False: it has given up on some. */
bool descriptors_search(
	uint32_t pid, bool (*fn)(void *arg, const struct proc_descriptor *d), void *arg);
/* Reads one descriptor. False: the process has no such file, or does not show it in time. */
bool descriptors_read(uint32_t pid, unsigned fd, struct proc_file *ret_file);

#endif
