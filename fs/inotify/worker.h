/*
 * worker.h - a child process that makes system calls on the mount, one for each order.
 *
 * A thread could not: it would wait for its answer after a kill of coordd, and the successor would
 * wait for the thread. The worker is killed with coordd, has none of its locks and sockets, and has
 * nothing of the mount open between two orders.
 *
 * While the worker lives, it has a lock on a byte of the journal that stands for its pid. The
 * kernel releases the lock after the worker's last request, and shows it in every pid namespace.
 */
#ifndef COORDFS_FS_INOTIFY_WORKER_H
#define COORDFS_FS_INOTIFY_WORKER_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "fs/schedule/call.h"

/* The second name is the target of a rename. */
struct worker_order {
	enum call_op op;
	bool directory;
	bool drops_target;      /* after a rename, the kernel is to forget the second name */
	char private_name[32];  /* of the private directory, in the root of the mount: a secret */
	char dirs[2][PATH_MAX]; /* from the root of the mount; empty: the private directory */
	char names[2][NAME_MAX + 1];
};

/* Results, besides 0 and errno. */
#define WORKER_NO_MOUNT (-1)   /* the mount point leads elsewhere */
#define WORKER_NO_PROCESS (-2) /* the socket has ended without a result */

/* Returns -errno, or a socket that takes an order and then gives its result, an int. The worker
 * ends when no more orders can come. The socket ends after the worker, or if none could be started.
 */
int worker_start(const char *mountpoint, int journal_fd);
/* Does a worker with this pid live, of whichever coordd? 0: with any pid. */
bool worker_lives(int journal_fd, uint32_t pid);

#endif
