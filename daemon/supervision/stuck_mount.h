/*
 * stuck_mount.h - ends a mount that a notifier of a killed coordd keeps open.
 *
 * That process (fs/base/notifier.h) waits for an answer to the kernel, and has /dev/fuse open. If
 * no successor takes over, calls on the mount would wait for ever instead of failing with ENOTCONN.
 */
#ifndef COORDFS_DAEMON_SUPERVISION_STUCK_MOUNT_H
#define COORDFS_DAEMON_SUPERVISION_STUCK_MOUNT_H

#include "fs/takeover/journal.h"

/* Aborts the mount of `dir`. Returns what is left for an operator to do, for the log; NULL: there
 * is no such mount. */
const char *stuck_mount_abort_at(const char *mountpoint, const char *dir);
/* Aborts the predecessor's mount if its notifier is left. The caller has claimed `dir`, and will
 * not serve that mount. */
void stuck_mount_abort(struct journal *j, const char *dir);
/* The same for a guard that has ended its watch, unless a coordd runs or may still take over. */
void stuck_mount_abort_if_abandoned(const char *dir);

#endif
