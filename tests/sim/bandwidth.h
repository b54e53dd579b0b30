/*
 * bandwidth.h - links with a bandwidth and a queue.
 *
 * A frame on such a link goes through the lanes of the real channels, and then waits in the link's
 * queue, which has no limit, like that of a proxy. When it is through, it goes on as on any other
 * link (net.c, mounts.c), with that link's delay, cuts and losses.
 */
#ifndef COORDFS_SIM_BANDWIDTH_H
#define COORDFS_SIM_BANDWIDTH_H

#include "tests/sim/sim.h"

/* Where a frame is going. `connection` is another number for each one between these two nodes. */
struct hop {
	uint64_t from;
	uint64_t to;
	uint64_t connection;
	/* Takes the body of a frame that is through. Its connection may have ended since. */
	void (*through)(struct sim *s, const struct hop *hop, const void *body, size_t len);
};

/* Limit one direction. `kbit_per_s` 0: lift the limit. */
void bandwidth_set(struct sim *s, uint64_t from, uint64_t to, uint64_t kbit_per_s);
/* Limit all links of some seeds. */
void bandwidth_draw(struct sim *s);
/* Takes a whole frame, and calls hop->through(): at once if the link has never had a limit. */
void bandwidth_send(struct sim *s, const struct hop *hop, const void *frame, size_t len);
/* Bytes that wait in the ordered lane. */
size_t bandwidth_waiting(const struct sim *s, uint64_t from, uint64_t to);
/* Bytes that have entered the queue since the link first had a limit. */
uint64_t bandwidth_used(const struct sim *s, uint64_t from, uint64_t to);
void bandwidth_free(struct sim *s, uint64_t from, uint64_t to);

#endif
