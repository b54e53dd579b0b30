/*
 * own_stat.h - looks a name up in our own mount, from a short-lived process.
 *
 * No notification makes the kernel lower the size of an inode. Only an answer does, and the kernel
 * does not report whether it has used an answer. So coordd asks the question itself, and then reads
 * the size in the inode (docs/internals/decisions/0014).
 *
 * A thread cannot ask: if coordd were killed, that thread would wait for the answer, and the
 * successor for the end of the thread.
 */
#ifndef COORDFS_FS_BASE_OWN_STAT_H
#define COORDFS_FS_BASE_OWN_STAT_H

#include <stdint.h>

/*
 * Looks `path` up twice. The loop answers the first lookup with an inode and its size, and the
 * second one with ENOENT, which removes the name again. Never call this from the loop.
 *
 * 0        the kernel's inode has `size`
 * -EBUSY   the kernel has ignored the answer
 * -errno   no process could be started, or `path` does not lead to the mount
 */
int own_stat_check_size(const char *path, uint64_t size);
/* The same lookups, but the first one is for removexattr(2), which takes the lock of the inode. The
 * loop learns of success by that request. */
void own_stat_lock_inode(const char *path);

#endif
