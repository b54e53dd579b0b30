/*
 * guard.h - the guard: a small process that signals the holders of locks when coordd cannot.
 *
 * If coordd hangs or was killed, the guard signals the holders in the journal, after the end of the
 * lease and before another node can be granted the locks. Until then it keeps /dev/fuse open for
 * the next coordd (socket.h). It is coordd's program under another name, so there is no second file
 * to install. keeper.h starts it.
 */
#ifndef COORDFS_FS_GUARD_H
#define COORDFS_FS_GUARD_H

#include <signal.h>

#include "fs/takeover/journal.h"

#define GUARD_NAME "coordd-guard" /* argv[0], and the command in /proc: at most 15 bytes */

/* Has a guard whose coordd has ended signal the holders at once, and end. */
#define GUARD_GIVES_UP SIGUSR1

/* The arguments of a guard. */
enum guard_argument {
	GUARD_ARG_DIR = 1,    /* the data directory */
	GUARD_ARG_JOURNAL,    /* descriptors: of the journal, */
	GUARD_ARG_COORDD,     /* of a socket whose other end coordd has, */
	GUARD_ARG_MOUNT,      /* of /dev/fuse, */
	GUARD_ARG_LISTENER,   /* and of socket.h, or -1 */
	GUARD_ARG_GENERATION, /* as in the journal */
	GUARD_ARGS,
};

/* Runs the guard. Returns the exit status. */
int guard_main(int argc, char **argv);
/* Runs a guard for a coordd that has ended, which acts only if the guard of that coordd is gone. */
int guard_stand_by(struct journal *j, const char *dir);
/* Signals the holders in the journal now, if there are any that no guard has signalled. */
void guard_signal_now(struct journal *j);

enum guard_step {
	GUARD_SLEEP,
	GUARD_SIGNAL,
	GUARD_END,
};

/* Decides what the guard does now. `alone`: coordd has ended; `any`: a holder runs. With
 * GUARD_SLEEP, *ret_until_ms says when to ask again. */
enum guard_step guard_decide(const struct journal_head *head, uint64_t now_ms, bool alone, bool any,
	uint64_t *ret_until_ms);

#endif
