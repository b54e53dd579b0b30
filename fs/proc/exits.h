/*
 * exits.h - learns the exit status of processes that are not our children.
 *
 * /proc shows the status of a zombie, but the parent may reap the process at once. After that, the
 * status needs one of the sources below (decision 0035).
 */
#ifndef COORDFS_FS_EXITS_H
#define COORDFS_FS_EXITS_H

#include "fs/proc/task.h"

enum exits_source {
	EXITS_PIDFD,     /* the pidfd keeps the status, since Linux 6.15 */
	EXITS_CONNECTOR, /* the kernel sends an event: see connector.h */
	EXITS_ZOMBIES,   /* neither: the status of a reaped process is lost */
};

struct exits;

/* One process that is watched. Only exits.c changes the fields. */
struct exit_watch {
	struct exits *exits;            /* borrowed */
	struct exit_watch *prev, *next; /* a bucket of `exits` */
	uint32_t pid;
	int pidfd;         /* owned; becomes readable when the process ends */
	uint32_t last_tid; /* the thread that ends with the status of the process */
	bool gets_events;
	enum task_end reported; /* by events; TASK_GOES_ON: nothing yet */
};

/* Uses the first source, from `best` on, that this process can have. */
struct exits *exits_new(enum exits_source best);
/* All watches must have been freed. */
void exits_free(struct exits *e);
enum exits_source exits_source(const struct exits *e);
/* Call exits_read() whenever this descriptor is readable. -1: the source needs none. */
int exits_fd(const struct exits *e);
void exits_read(struct exits *e);

/* Watches the process of a thread. NULL: the process is gone or cannot be seen, or resources are
 * lacking; unless `tid` is 0, errno is that of pidfd_open(2). */
struct exit_watch *exit_watch_new(struct exits *e, uint32_t tid);
void exit_watch_free(struct exit_watch *w);
/* How the process ends. TASK_ENDS: its status may be known later. Returns false if the process has
 * ended and its status is lost. */
bool exit_watch_end(struct exit_watch *w, enum task_end *ret_end);

#endif
