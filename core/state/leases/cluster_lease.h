/*
 * cluster_lease.h - leases that belong to no node (docs/internals/decisions/0051).
 *
 *   (absent) --first use--> LIVE --LeaseExpire, LeaseEnd--> gone, with its claims
 *
 * The log has the *lease clock*, which runs only while the cluster has a leader, and for each lease
 * a bound on that clock. The leader renews a lease in its memory up to the bound, and proposes its
 * end (core/leases/timers.c). Only a renewal beyond the bound is a command.
 *
 * To the lock table, a lease is a session without a member: each lock that it holds or waits for is
 * a flock claim of that session. It has no outcomes, since its requests can be repeated.
 */
#ifndef COORDFS_STATE_LEASES_CLUSTER_LEASE_H
#define COORDFS_STATE_LEASES_CLUSTER_LEASE_H

#include "include/coordfs/lease.h"
#include "core/state/state.h"

#define CLUSTER_LEASE_TTL_DEFAULT_MS 30000u
/* A claim's seq is the index of the last entry that asked for it, shifted by so many bits, plus the
 * number of its slot. */
#define CLUSTER_LEASE_SEQ_SHIFT 7

struct cluster_lease {
	/* `id` is the serial. `node` and `host` are those of the last request in the log. */
	struct session session;
	uint64_t scope; /* token_scope() of the client mount that has made it, if that has limits */
	uint64_t bearer;   /* the HTTP token of the last request in the log */
	uint64_t renewed;  /* the index of that request */
	uint64_t until_ms; /* of the lease clock: no leader promises more */
	uint32_t ttl_ms;
	bool only_locks;   /* no pop or hold has asked for it. A client does not know: false */
	bool given_back;   /* the command that is being applied ends it for its holder */
	const char *owner; /* these two point into `key` */
	const char *id;
	struct cluster_lease *prev, *next; /* all leases, by serial */
	/* private to state/ from here on */
	struct share *share;
	uint32_t snap_mark; /* as in struct lock */
	uint32_t thin_mark;
	UT_hash_handle by_key;
	UT_hash_handle by_serial;
	char key[];
};

/* A forced release that the holder is told of by its renewals. */
struct claim_notice {
	uint64_t until_ms; /* steady time at which all earlier promises are over */
	uint64_t node;     /* of the operator, as is the next */
	uint32_t uid;
};

/* NULL: there is none, or it has ended. */
const struct cluster_lease *state_lease(const struct state *s, uint64_t serial);
const struct cluster_lease *state_lease_named(
	const struct state *s, uint64_t scope, const char *owner, const char *id);
const struct cluster_lease *state_leases(const struct state *s); /* all, by ->next */
size_t state_n_leases(const struct state *s);
/* The latest time of the lease clock that the log has. A client's state may be behind. */
uint64_t state_lease_clock(const struct state *s);

/* A client whose token has replaced one without limits goes on with the leases of scope 0 that it
 * was the last to record. Is `l`, which may be NULL, one of them? */
static inline bool cluster_lease_is_kept_by(const struct cluster_lease *l, uint64_t client)
{
	return l != NULL && l->scope == 0 && l->session.node == client;
}

/* May `client`, whose token with limits is `token`, renew, use and end the lease? */
bool cluster_lease_is_of(
	const struct state *s, const struct cluster_lease *l, uint64_t token, uint64_t client);

/* NULL: the claim is of a node's session. */
static inline const struct cluster_lease *claim_lease(const struct claim *c)
{
	return c->of->is_lease ? (const struct cluster_lease *)(const void *)c->of : NULL;
}

/* The ttl that a request leaves. `l` NULL: the request makes the lease. A request that takes
 * something may not shorten it: other programs may rely on the time that they were promised. */
uint32_t cluster_lease_ttl(
	const struct cluster_lease *l, uint32_t asked_ms, uint32_t max_ms, bool may_shorten);
/* The claim of the lease on a lock. With `slots`, the slot of that counting lock that it holds, or
 * else the first that it waits for. NULL: none. */
const struct claim *cluster_lease_claim(const struct state *s, const struct cluster_lease *l,
	struct core_name name, unsigned slots);
/* For how long a forced release waits for a holder of this lease that wants notice. */
uint32_t cluster_lease_notice_ms(const struct cluster_lease *l);

#endif
