/*
 * lane.h - which frames may overtake which on a slow link.
 *
 * Frames of one lane arrive in the order in which they were sent. Between lanes there is no order.
 */
#ifndef COORDFS_LANE_H
#define COORDFS_LANE_H

#include <stddef.h>

enum lane {
	LANE_ORDERED, /* all that is not named below */
	LANE_BULK,    /* commands, entries, chunks of snapshots, fetched and uploaded bytes */
	LANE_URGENT,  /* small frames that leases and leadership depend on */
};

/* Returns the lane of a packed Frame. Any bytes are safe. */
enum lane lane_of(const void *body, size_t len);

#endif
