/*
 * hurry.h - lets the holders of lost locks handle their signal in time.
 *
 * A thread runs no handler while it waits for the mount, and the other threads of its process work
 * on. So for a second after the signal, while the node has no session, a call of a signalled
 * process fails with ETIMEDOUT instead of waiting for the cluster. Other processes wait as usual.
 *
 * That includes later calls, as Python repeats a failed write in close() before it runs a handler,
 * and the calls of all threads, as one may have a lock of the kernel that another waits for. The
 * error is not EINTR, after which programs repeat a call that may have had its effect.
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
	uint32_t first_loss;           /* signaller_loss() at the beginning */
	struct hurried_process *found; /* uthash; owned: the holders that were found in /proc */
};

/* Call this in each turn that has signalled holders, before signaller_end_turn(). */
void hurry_holders(struct fs *fs);
void hurry_end(struct fs *fs);

#endif
