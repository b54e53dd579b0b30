/*
 * descendants.h - sends a signal to every process below this one.
 *
 * The caller is a subreaper, so a process stays its descendant whatever it does: a new process
 * group, a new session, a parent that ends. /proc shows who they are. It may be that of an outer
 * PID namespace, so numbers from /proc and numbers for system calls are kept apart.
 */
#ifndef COORDFS_CTL_RUN_DESCENDANTS_H
#define COORDFS_CTL_RUN_DESCENDANTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* A process, as /proc names it. No two processes have the same one. */
struct process_id {
	pid_t pid; /* 0: there is no /proc */
	uint64_t start_ticks;
};

struct process_id process_self(void);

/* The children of one moment. /proc tells no start time of a process that hidepid hides, so only
 * this list shows that such a child is older than that moment. */
struct children {
	pid_t *pids; /* owned */
	size_t n, room;
};

/* List the children of the calling thread. */
void children_init(struct children *c);
/* Call this for each reaped child, because another process may get its number. */
void children_forget(struct children *c, pid_t pid);
void children_fini(struct children *c);

/* Which descendants are meant; all of them if it is zeroed. */
struct descendants {
	struct process_id since; /* leave out older children, and everything below them */
	struct children older;   /* borrowed: the hidden children to leave out */
	pid_t except_group;      /* leave out this process group, as /proc numbers it */
	int ignoring;            /* only those that ignore this signal */
};

struct process_list;

/* Find the descendants of this moment. A handler may start processes to clean up, and these must
 * not get the signal, so take the list before any signal is sent. */
struct process_list *descendants_find(const struct descendants *which);
/* Zombies count. */
size_t descendants_count(const struct process_list *list);
/* Parents get the signal before their children. */
void descendants_signal(const struct process_list *list, int sig);
void descendants_free(struct process_list *list);

#endif
