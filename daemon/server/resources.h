/*
 * resources.h - asks whether the limits of this process leave room for threads, and how much
 * memory they allow.
 */
#ifndef COORDFS_DAEMON_SERVER_RESOURCES_H
#define COORDFS_DAEMON_SERVER_RESOURCES_H

#include <stdbool.h>
#include <stdint.h>

/* Can coordd start the threads that it needs? libuv aborts without a word if it cannot start its
 * own, so ask before they are needed. */
bool resources_allow_threads(void);
/* The lowest memory limit of this process's cgroup and those above it. UINT64_MAX: there is none,
 * or it is not visible below /sys/fs/cgroup. */
uint64_t resources_memory_limit(void);

#endif
