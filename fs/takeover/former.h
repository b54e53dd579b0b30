/*
 * former.h - finds what a killed coordd has left with its guard (legacy.h).
 */
#ifndef COORDFS_GUARD_FORMER_H
#define COORDFS_GUARD_FORMER_H

#include "fs/takeover/journal.h"

/* Returns what the former process of this node has left with its guard, and a duplicate of its
 * /dev/fuse: the caller owns both. NULL: nothing, or the lease is over. Call this when that process
 * has ended. */
struct journal *former_find(const char *dir, uint32_t format, int *ret_mount_fd);

#endif
