/*
 * proof.h - which voters have not lately proved that they can store an entry of this leader.
 *
 * The proof is a voter's ordinary acknowledgement, so servers of older releases give it too. A
 * voter must have the leader's first entry, and all that were committed some seconds ago. In an
 * idle cluster the leader appends empty entries, so that there is always something to prove.
 *
 * The leader knows who lacks the proof, and core/node/health.c tells all other machines.
 */
#ifndef COORDFS_REPORTS_PROOF_H
#define COORDFS_REPORTS_PROOF_H

#include "core/base/base.h"

#define PROOF_IDLE_MS UINT64_C(10000) /* between the entries of an idle cluster; arbitrary */

void proof_init(struct node *n);
void proof_fini(struct node *n);
/* Returns true if this node leads, and its list has changed. */
bool proof_tick(struct node *n);
/* On the leader: list the voters that have a session, but no proof. Returns their number. */
size_t proof_to_wire(const struct node *n, uint64_t ret_ids[RAFT_VOTERS_MAX]);
/* Take the list of `w->node`, if that is the leader. */
void proof_from_wire(struct node *n, const Wire__Health *w);
bool proof_is_missing(const struct node *n, uint64_t voter);

#endif
