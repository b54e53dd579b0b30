/*
 * restorers.h - operators who restore a protected queue from a backup, in runs with WITH_RESTORES.
 *
 * They send its parts to any server, again and again, and interrupt some. No job may be added
 * twice, the jobs of a confirmed part must be there, and no removal or renaming may succeed.
 */
#ifndef COORDFS_SIM_RESTORERS_H
#define COORDFS_SIM_RESTORERS_H

#include "tests/sim/sim.h"

void restorers_start(struct sim *s);
void restorers_node_gone(struct sim *s, uint64_t node);
/* Is this their queue? Nobody takes its jobs. */
bool restorers_have(const struct state *st, const struct queue *q);
bool restorers_are_well(struct sim *s, char *why, size_t size);

#endif
