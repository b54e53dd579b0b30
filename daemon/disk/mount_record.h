/*
 * mount_record.h - DIR/mount-point names where a supervised coordd has mounted the tree of DIR.
 *
 * Programs may use that path, so it has to refuse files even after a start that fails. Any other
 * path may be a user's mistake, and a start that fails leaves it unprotected.
 */
#ifndef COORDFS_DAEMON_DISK_MOUNT_RECORD_H
#define COORDFS_DAEMON_DISK_MOUNT_RECORD_H

#include <stdbool.h>

#include "include/coordfs/trace.h"

bool mount_record_is(const char *dir, const char *mountpoint);
/* True: the record is new. A failure is only logged. */
bool mount_record_store(const char *dir, const char *mountpoint, const struct tracer *trace);
void mount_record_remove(const char *dir);

#endif
