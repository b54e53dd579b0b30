/*
 * signaller.h - sends the lost signal, for coordd and for its guard.
 *
 * A process gets one signal for all locks that are lost together. So does each process that has
 * the open file of such a lock (proc/sharers.h). A process has one signaller at a time.
 */
#ifndef COORDFS_FS_SIGNALLER_H
#define COORDFS_FS_SIGNALLER_H

#include "include/coordfs/core.h"
#include "include/coordfs/trace.h"
#include "fs/takeover/journal.h"

/* Zero-initialised but for the first two. */
struct signaller {
	int signo;
	struct journal *journal; /* borrowed; NULL: there are no open files */
	size_t n_signals;        /* processes that were signalled for this loss */
	struct search *searches; /* utlist, oldest first; owned */
};

/* Returns a search that knows the journal's open files, and has not begun. Tell it all that is lost
 * before the first signal. On a dead mount, all locks of open files are lost. */
struct sharers *signaller_search(struct signaller *s, bool dead_mount);
/* Signals the process, unless it was signalled already. False: it has ended, or that is unsure. */
bool signaller_send(struct signaller *s, const struct core_task *task);
/* Counts the process as signalled: the guard has done that. */
void signaller_skip(struct signaller *s, const struct core_task *task);
bool signaller_has_sent(uint32_t pid);
/* Searches one more process. False: none is left. *ret_pid, unless 0, needs signaller_send_to(). */
bool signaller_next(struct signaller *s, uint32_t *ret_pid);
void signaller_send_to(struct signaller *s, uint32_t pid);
/* A lock that is lost from now on is another loss, although the searches go on. */
void signaller_end_turn(void);
/* Is a loss being signalled? */
bool signaller_is_busy(const struct signaller *s);
/* Ends the loss: the next one is signalled anew. Returns the number of signals. */
size_t signaller_end(struct signaller *s);
/* Logs the processes that any signaller of this journal could not signal or search. */
void signaller_log_misses(struct journal *j, const struct tracer *trace);
/* Touches the memory that a signal to this process needs, for a caller that must not wait. */
void signaller_prefault(uint32_t pid);

#endif
