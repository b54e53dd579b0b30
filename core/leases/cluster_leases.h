/*
 * cluster_leases.h - the node's part in the leases of the cluster: the interface for the other
 * parts. include/coordfs/lease.h has the one for front-ends.
 */
#ifndef COORDFS_LEASES_CLUSTER_LEASES_H
#define COORDFS_LEASES_CLUSTER_LEASES_H

#include "core/base/base.h"
#include "core/state/leases/cluster_lease.h"

/* Is set in the ids of this part's reads of raft. */
#define CLUSTER_LEASES_READ (UINT64_C(1) << 63)

/* What this process has done, for metrics. */
struct cluster_lease_counts {
	uint64_t renewals;        /* that its front-ends have asked for */
	uint64_t logged_renewals; /* of these: those that needed a log entry */
	uint64_t expired;         /* leases of all nodes */
};

void cluster_leases_init(struct node *n);
void cluster_leases_fini(struct node *n);
void cluster_leases_tick(struct node *n);
void cluster_leases_note_waits(const struct node *n, struct waits *w);
/* Do what the turn has made possible, and call the callbacks. true: something was done. */
bool cluster_leases_turn(struct node *n);
void cluster_leases_restored(struct node *n);
struct cluster_lease_counts cluster_leases_counts(const struct node *n);

void cluster_leases_event(
	struct node *n, const struct cluster_lease *l, enum cluster_lease_event what);
/* A claim, of a lease or not, is granted or ends. */
void cluster_leases_claim_changed(struct node *n, const struct claim *c);
void cluster_leases_renewed_frame(struct node *n, const Wire__LeasesRenewed *w);

/* --- on the leader (timers.c) --------------------------------------------------------------- */

/* The time of the lease clock, for a command that is about to be appended. Not 0. */
uint64_t lease_timers_stamp(struct node *n);
/* The time until the lease ends unless it is renewed. false: this node has no timer for it. */
bool lease_timers_left(struct node *n, const struct cluster_lease *l, uint64_t *ret_left_ms);
void lease_timers_frame(struct node *n, uint64_t from, const Wire__LeasesRenew *w);
void lease_timers_read_ready(struct node *n, uint64_t read_id, uint64_t index, bool ok);
/* The token of a client mount was revoked or replaced. */
void lease_timers_review(struct node *n);

#endif
