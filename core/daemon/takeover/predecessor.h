/*
 * predecessor.h - goes on after a coordd that was killed, under its mount and with its locks.
 *
 * The former process has kept notes of what the next one needs, and its guard has kept these and
 * /dev/fuse (fs/takeover/journal.h). This makes of them what restart_inherit() returns after a
 * restart, so that the rest is the same.
 */
#ifndef COORDFS_CRASH_H
#define COORDFS_CRASH_H

#include "core/wire.pb-c.h"

struct journal;

/* Call this when the directory is claimed: then the former process has ended. NULL: it has left
 * nothing, or too long ago. Else the caller owns the result and *ret_legacy: call journal_void()
 * before the requests of the former process are made again. */
Wire__SavedProcess *crash_inherit(const char *dir, struct journal **ret_legacy);

#endif
