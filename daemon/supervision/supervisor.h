/*
 * supervisor.h - coordd --supervise: the first process, which is the guard, starts coordd, and
 * starts it again when it is killed or hangs. systemd and container runtimes see only this process.
 *
 *        +--------------------- the successor has gone ----------------------------+
 *        +-- killed, or failed while the lease lasts --+                           |
 *        v                                             |                           |
 *     STARTS --------------------------------------> RUNS --has handed over--> STANDS_BY
 *        |                                             |                           |
 *        +-- SIGTERM --> ENDS <-- any other exit ------+                           |
 *                          ^------------------------------------------- SIGTERM ---+
 *
 * In ENDS, the process exits as soon as no holder depends on it for a signal. In STANDS_BY it must
 * not exit: its runtime would start it again, and it would take the mount from its successor.
 * If another supervisor could go on (succession.h), a stop is a handover to that one.
 */
#ifndef COORDFS_DAEMON_SUPERVISION_SUPERVISOR_H
#define COORDFS_DAEMON_SUPERVISION_SUPERVISOR_H

#include "daemon/config/options.h"

/* Returns the exit status, which is that of the last coordd. */
int supervisor_main(const struct options *o);
/* How often coordd has to send PARENT_ALIVE. */
uint64_t supervisor_alive_ms(const struct options *o);
/* In coordd: takes over the supervisor's count of the predecessors that it has killed as hung. */
void supervisor_inherit_hangs(void);
/* In coordd. A planned restart does not replace the supervisor, which may be of any release. */
void supervisor_warn_if_outdated(const struct tracer *trace);

#endif
