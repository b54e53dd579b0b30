/*
 * crash.h - goes on after a coordd that was killed, under its mount and with its locks.
 *
 * The former process has kept notes of what the next one needs, and its guard has kept these and
 * /dev/fuse (fs/guard/legacy.h). This makes of them what relay_inherit() returns after a restart,
 * so that the rest is the same.
 */
#ifndef COORDFS_CRASH_H
#define COORDFS_CRASH_H

#include "core/wire.pb-c.h"

struct legacy;

/* Call this when the directory is claimed: then the former process has ended. NULL: it has left
 * nothing, or too long ago. Else the caller owns the result and *ret_legacy: call legacy_void()
 * before the requests of the former process are made again. */
Wire__RelayProcess *crash_inherit(const char *dir, struct legacy **ret_legacy);

#endif
