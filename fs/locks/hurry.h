/*
 * hurry.h - lets the holders of lost locks handle their signal in time.
 *
 * A thread runs no handler while it waits for the mount, and the other threads of its process work
 * on. So for a second after the signal, while the node has no session, a call of a signalled
 * process fails with ETIMEDOUT instead of waiting for the cluster.
 *
 * That includes later calls, as Python repeats a failed write in close() before it runs a handler,
 * and the calls of all threads, as one may have a lock of the kernel that another waits for. The
 * error is not EINTR, after which programs repeat a call that may have had its effect.
 *
 * After any other error, Python runs no handler before its next call, which may be a long sleep. So
 * a signal that has waited for a call of the main thread is sent again in that sleep. Many programs
 * take a second signal for "quit at once", so no other process gets one.
 *
 * Other processes wait as usual, unless the main thread of a signalled one sleeps in the kernel and
 * leaves the signal pending. It may be waiting for their lock on a directory or value, or for its
 * child's execve(2), so those of their calls that can cause this fail too. Each call of such a
 * blocked process extends the second, as its main thread may be queued behind all its other
 * threads.
 */
#ifndef COORDFS_FS_LOCKS_HURRY_H
#define COORDFS_FS_LOCKS_HURRY_H

#include "include/coordfs/due.h"

struct fs;

/* Zero it before use. */
struct hurry {
	struct fs *fs;  /* borrowed */
	struct due due; /* fs->dues; set while holders are hurried */
	uint64_t until_ms;
	uint64_t blocked_until_ms;         /* a holder counts as waiting behind another process */
	uint64_t failed_ms;                /* when a call was last cut short */
	struct hurried_process *processes; /* uthash; owned */
};

/* Call this in each turn in which locks are lost, also if the guard has signalled their holders. */
void hurry_holders(struct fs *fs);
/* The process has been signalled for this loss. */
void hurry_process(struct fs *fs, uint32_t pid);
void hurry_end(struct fs *fs);

#endif
