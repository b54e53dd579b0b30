/*
 * fresh_proof.h - the checks of coordfs/problem.h, which wait until all voters have stored a new
 * entry.
 *
 *   server   ProofWant          ---> leader   at each tick while any check waits
 *   leader   Proof{last, stored} ---> server   at once
 *
 * The first answer tells a check its entry: the one behind `last`. Later questions name that entry,
 * and the check succeeds when `stored` has reached it. Any entry will do. If none comes, the leader
 * appends an empty one, at most twice a second for all checks of all servers.
 *
 * The leader keeps nothing of a question, so a lost frame or a new leader needs no further rule.
 */
#ifndef COORDFS_REPORTS_FRESH_PROOF_H
#define COORDFS_REPORTS_FRESH_PROOF_H

#include "core/base/base.h"

/* A probe of Kubernetes waits for a second by default, and that of the Helm chart for three. */
#define FRESH_PROOF_EVERY_MS UINT64_C(500)
#define FRESH_PROOF_WAIT_MS UINT64_C(2500)

void fresh_proof_init(struct node *n);
void fresh_proof_fini(struct node *n);
void fresh_proof_tick(struct node *n);
void fresh_proof_want_frame(struct node *n, uint64_t from, const Wire__ProofWant *w);
void fresh_proof_frame(struct node *n, const Wire__Proof *w);

#endif
