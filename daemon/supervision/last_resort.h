/*
 * last_resort.h - frees a coordd that SIGKILL has not ended, and says where it hung.
 *
 * Such a coordd may wait for a program that waits for the mount. Aborting the mount ends all waits
 * for it, and lets the holders of locks take their pending signals.
 */
#ifndef COORDFS_DAEMON_SUPERVISION_LAST_RESORT_H
#define COORDFS_DAEMON_SUPERVISION_LAST_RESORT_H

#include <sys/types.h>

#include "daemon/config/options.h"
#include "fs/takeover/journal.h"

/* For the supervisor. `j` is NULL if it is not the guard. While the lease lasts, a successor could
 * keep the locks, so this only returns when to call it again. UINT64_MAX: it is done. */
uint64_t last_resort(
	pid_t coordd, struct journal *j, const struct server_options *o, uint64_t now_ms);
/* For the next coordd: reports that hang as a problem, once. */
void last_resort_report(struct journal *j, struct core *c);

#endif
