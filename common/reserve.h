/*
 * reserve.h - the descriptors that connections must leave free.
 *
 * The kernel gives out the lowest free number. So a listener that accepts only while that number
 * is low enough never takes the last ones below the limit, and nobody has to count descriptors:
 *
 *   0                                                                       RLIMIT_NOFILE
 *   | all, also the HTTP API | also servers and client mounts | only coordd's own work |
 *
 * Each of the two upper parts has an eighth of the limit, and at most RESERVE_PART_MAX.
 */
#ifndef COORDFS_COMMON_RESERVE_H
#define COORDFS_COMMON_RESERVE_H

#include <stdbool.h>

#define RESERVE_PART_MAX 256u /* a few descriptors for each of 64 members; otherwise arbitrary */

/* The value is the number of parts that stay free. */
enum reserve {
	RESERVE_NONE = 0,
	RESERVE_OWN_WORK = 1, /* the log, snapshots, /proc, and connections that coordd dials */
	RESERVE_CLUSTER = 2,  /* those, and the connections of other servers and client mounts */
};

/* Would the next descriptor lie outside this reserve? Reads the limit each time, because
 * prlimit(1) may change it. */
bool reserve_has_room(enum reserve kept);

#endif
