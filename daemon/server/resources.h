/*
 * resources.h - asks whether the limits of this process leave room for threads and descriptors.
 */
#ifndef COORDFS_DAEMON_SERVER_RESOURCES_H
#define COORDFS_DAEMON_SERVER_RESOURCES_H

#include <stdbool.h>

/* Can coordd start the threads that it needs? libuv aborts without a word if it cannot start its
 * own, so ask before they are needed. */
bool resources_allow_threads(void);
/* Can this process open another file? */
bool resources_allow_descriptor(void);

#endif
