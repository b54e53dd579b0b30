/*
 * historians.h - users who change kept directories and read their past, in runs with WITH_HISTORY.
 *
 * Each node has one. They keep "app", which they change themselves, and "dir" of values.c. A state
 * of their own applies each committed entry, and is never restored from a snapshot. The model
 * copies its trees, and each answer about a moment must be what the model had then.
 * They also erase former bytes: erasures.h says which of these must be gone, and which may.
 */
#ifndef COORDFS_SIM_HISTORIANS_H
#define COORDFS_SIM_HISTORIANS_H

#include "tests/sim/sim.h"

void historians_start(struct sim *s);
void historians_free(struct sim *s);
void historians_node_up(struct sim_node *n);
void historians_node_gone(struct sim *s, uint64_t node);
/* Call it once for each committed entry, in their order. */
void historians_committed(struct sim *s, const struct raft_entry *e);
/* May an erasure on the node have synced values of "dir" since then? That ends their holds. */
bool historians_have_synced(const struct sim *s, uint64_t node, uint64_t since_us);
bool historians_are_well(struct sim *s, char *why, size_t size);

#endif
