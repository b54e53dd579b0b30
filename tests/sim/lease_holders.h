/*
 * lease_holders.h - programs that hold locks under leases of the cluster, in runs with
 * WITH_CLUSTER_LEASES.
 *
 * A holder runs on no node. It sends each request to another one, goes elsewhere if the answer is
 * late, and now and then falls silent with its lock. Its locks are not those of model.c. Checked:
 *
 *   - no two holders rely on a lock that they cannot share, and fencing tokens grow;
 *   - no node's state lacks a grant while its holder may rely on it, even if a later request
 *     has asked for a shorter ttl;
 *   - a lease holds at most one slot of a counting lock;
 *   - when the faults are over and the holders are silent, all leases end.
 */
#ifndef TESTS_SIM_LEASE_HOLDERS_H
#define TESTS_SIM_LEASE_HOLDERS_H

#include "include/coordfs/lease.h"

struct sim;
struct sim_node;
struct lock;

#define SIM_LEASE_HOLDERS 6

struct sim_lease_holder {
	struct sim *sim; /* NULL: it has not started */
	struct core_lease_ref ref;
	uint64_t scope; /* it uses only nodes with this token of rules.c */
	uint8_t slots;
	bool shared;
	enum {
		HOLDER_ACQUIRES,
		HOLDER_RENEWS,
		HOLDER_RELEASES,
	} does;
	uint64_t plan;

	struct core_lease_op *op; /* borrowed; NULL: no request is under way */
	uint64_t at;              /* the node of that request, */
	uint32_t life;            /* and its process */
	uint64_t sent_us;
	bool gave_up;

	char lock[32]; /* of the last grant, as are the next three */
	uint64_t serial;
	uint64_t token;
	uint64_t until_us; /* the holder relies on it until then */
};

void lease_holders_start(struct sim *s);
bool lease_holders_use(const struct lock *l);
bool lease_holders_are_well(struct sim *s, char *why, size_t size);

#endif
