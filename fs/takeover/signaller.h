/*
 * signaller.h - sends the lost signal, for coordd and for its guard.
 *
 * A process gets one signal for all locks that are lost together. So do the descendants that have
 * inherited the descriptor of such a lock (proc/descendants.h). A process has one signaller at a
 * time.
 */
#ifndef COORDFS_FS_SIGNALLER_H
#define COORDFS_FS_SIGNALLER_H

#include "include/coordfs/core.h"
#include "fs/proc/descendants.h"

/* Zero-initialised but for `signo`. */
struct signaller {
	int signo;
	size_t n_signals; /* processes that were signalled for this loss */
	struct descendants descendants;
};

/* Announces the file of a lost flock by its numbers; 0: none. Call this for all of them first. */
void signaller_expect(struct signaller *s, const uint64_t inos[2]);
/* Signals the process, unless it was signalled already. False: it has ended, or that is unsure.
 * `dead_mount`: see descendants_list(). */
bool signaller_send(struct signaller *s, const struct core_task *task, bool dead_mount);
/* Counts the process as signalled: the guard has done that. */
void signaller_skip(struct signaller *s, const struct core_task *task);
bool signaller_has_sent(uint32_t pid);
/* Signals the next descendant. False: there is none left. */
bool signaller_next(struct signaller *s);
/* Is a loss being signalled? */
bool signaller_is_busy(const struct signaller *s);
/* Ends the loss: the next one is signalled anew. Returns the number of signals. */
size_t signaller_end(struct signaller *s);
/* Touches the memory that a signal to this process needs, for a caller that must not wait. */
void signaller_prefault(uint32_t pid);

#endif
