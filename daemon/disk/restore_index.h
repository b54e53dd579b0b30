/*
 * restore_index.h - where the log of a restored cluster begins.
 *
 * A fencing token is made of a log index, and must be larger than those of every cluster before.
 * The backup knows neither how far its cluster went on, nor whether it was restored before. So the
 * index follows the clock: see docs/internals/decisions/0015.
 */
#ifndef COORDFS_DAEMON_DISK_RESTORE_INDEX_H
#define COORDFS_DAEMON_DISK_RESTORE_INDEX_H

#include <stdint.h>

/* The last entry of a backup. */
struct restore_from {
	uint64_t index;
	uint64_t unix_ms; /* 0: unknown */
};

/* Returns an index behind the backup's. 0: tokens have no room for it. */
uint64_t restore_index(struct restore_from backup, uint64_t now_unix_ms);

#endif
