/*
 * standby.h - signals the holders in DIR/journal when their guard has failed to.
 *
 * A stand-by does not ask whether the guard lives. It waits a quarter of the lease's margin longer,
 * and then signals the holders that nobody has signalled. So it also replaces a guard that is
 * frozen with its container. It does not keep the mount.
 */
#ifndef COORDFS_DAEMON_SUPERVISION_STANDBY_H
#define COORDFS_DAEMON_SUPERVISION_STANDBY_H

#include "include/coordfs/trace.h"
#include "fs/takeover/journal.h"

/* Zero-initialised but for `dir` and `trace`. */
struct standby {
	const char *dir;
	struct tracer trace;
	struct journal *journal; /* owned; NULL: none was found yet */
	bool warned;             /* that the journal cannot be opened */
};

/* Follows DIR/journal, and signals if it is time. Returns when to call it again. */
uint64_t standby_turn(struct standby *s);
/* Are there holders that have no guard, and were not signalled yet? */
bool standby_is_needed(const struct standby *s);
/* Closes the journal. The next standby_turn() opens it again. */
void standby_close(struct standby *s);

/* coordd --stand-by DIR: runs until SIGTERM. Returns the exit status. */
int standby_main(const char *dir);

#endif
