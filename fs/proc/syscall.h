/*
 * syscall.h - the system call in which a thread waits for our answer. FUSE does not pass on its
 * arguments; /proc shows them to a daemon that may trace the thread.
 */
#ifndef COORDFS_FS_SYSCALL_H
#define COORDFS_FS_SYSCALL_H

#include <stdbool.h>
#include <stdint.h>

enum task_call_kind {
	TASK_CALL_UNKNOWN,
	TASK_CALL_RUNNING, /* the thread has not gone to sleep yet: look again */
	TASK_CALL_READ,    /* reads at the position of the descriptor */
	TASK_CALL_PREAD,   /* reads at an offset that it names */
	TASK_CALL_SPLICE,  /* copies to another file */
	TASK_CALL_SEEK,    /* lseek(2) */
	TASK_CALL_FAULT,   /* a page fault outside any call */
	TASK_CALL_OTHER,   /* any other call, in which there may be a page fault */
};

struct task_call {
	enum task_call_kind kind;
	uint64_t pos;   /* TASK_CALL_READ */
	uint64_t count; /* TASK_CALL_READ; 0: unknown */
};

/* The call of a thread that asks. */
enum task_call_kind task_call_kind_of(uint32_t tid);
/* The same, with a look at the descriptor that it reads. */
struct task_call task_call_of(uint32_t tid);
/* Is the thread known to read into a single buffer? The look is slow if the thread never sleeps. */
bool task_reads_one_buffer(uint32_t tid);
/* Does the thread wait for a mapped page, and not in a call that reads a file? false also if
 * unknown. */
bool task_is_mapping(uint32_t tid);

enum task_path_use {
	TASK_PATH_ACTS,       /* any other call, or an unknown one */
	TASK_PATH_SHOWS,      /* stat(2), attributes, or opendir(3) */
	TASK_PATH_READS_LINK, /* readlink(2) */
};

/* What a thread that walks a path is going to do with it. */
enum task_path_use task_path_use(uint32_t tid);
/* Is the thread known to be in a call on attributes that has a descriptor, and no path? */
bool task_names_descriptor(uint32_t tid);
/* Is the thread in a call that changes its directory or makes a mount? true also if unknown. */
bool task_may_enter(uint32_t tid);
/* Is the thread known to be in inotify_add_watch(2)? */
bool task_adds_watch(uint32_t tid);
/* The same for rename(2). */
bool task_renames(uint32_t tid);

/* The flags of a thread that looks a name up in open(2). 0: another call, or unknown. */
int task_open_flags(uint32_t tid);
/* Does a thread in open(2) or openat(2) leave out O_CLOEXEC? FUSE does not pass that flag on. true
 * also if unknown. */
bool task_opens_to_share(uint32_t tid);

#endif
