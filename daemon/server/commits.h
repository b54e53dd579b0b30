/*
 * commits.h - how long entries take from this node's log to a majority.
 *
 * The log is examined once a turn; all entries appended in one turn count as one measurement.
 */
#ifndef COORDFS_DAEMON_SERVER_COMMITS_H
#define COORDFS_DAEMON_SERVER_COMMITS_H

#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/took.h"

#define COMMITS_MAX 256u /* measurements under way; entries beyond this limit are not measured */

/* Zero-initialised is empty. */
struct commits {
	struct {
		uint64_t index;
		uint64_t at_ns;
	} ring[COMMITS_MAX];
	size_t first;
	size_t n;
	uint64_t last; /* end of the log at the last look */
};

/* Record that the log ends at `last` and is committed up to `committed`. */
void commits_look(
	struct commits *c, uint64_t last, uint64_t committed, uint64_t now_ns, struct took *took);

#endif
