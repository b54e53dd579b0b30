/*
 * lease.h - leases of the cluster, as front-ends use them.
 *
 * A lease belongs to no node. It is part of the replicated state, any node renews it, and it ends
 * when the leader has not heard of it for its ttl (docs/internals/decisions/0051).
 */
#ifndef COORDFS_LEASE_H
#define COORDFS_LEASE_H

#include "include/coordfs/core.h"

#define CORE_LEASE_OWNER_MAX 79u /* bytes; "token:" and the name of a token fit */
#define CLUSTER_LEASE_TTL_MAX_MS (UINT64_C(30) * 24 * 3600 * 1000) /* 30 days fit 32 bits */
/* The longest promise to a holder that wants notice, since a forced release waits so long for it.
 * Arbitrary. */
#define CORE_LEASE_NOTICE_MAX_MS 15000u

/* Names a lease. Equal ids of different owners are different leases. */
struct core_lease_ref {
	char owner[CORE_LEASE_OWNER_MAX + 1]; /* "token:NAME", "uid:N" or "anonymous" */
	char id[CORE_NAME_MAX + 1];
	uint64_t bearer;     /* the HTTP token that asks; 0: none */
	uint32_t ttl_ms;     /* 0: the lease keeps its ttl, and a new one gets the default */
	uint32_t max_ttl_ms; /* limits the ttl in either case; 0: no limit */
};

struct core_lease {
	uint64_t serial; /* the index of the entry that made it: never used again, and not 0 */
	uint64_t bearer; /* of the last request in the log */
	uint64_t node;   /* likewise */
	size_t n_locks;  /* that it holds or waits for */
	uint32_t ttl_ms;
	/* After a renewal, the lease is certain to last so long, counted from any moment before
	 * the operation began. */
	uint32_t sure_ms;
};

struct core_lease_lock {
	struct core_name name;
	uint64_t token; /* 0: the lease waits for the lock */
	bool shared;
	bool revoked;     /* a forced release is announced */
	uint32_t sure_ms; /* limits that of the lease, for a holder that wants notice */
};

struct core_lease_op;

/*
 * Ends an operation. With ST_OK, `lease` is set unless the operation is a release or an end, and
 * `lock` is set for a grant; both are borrowed for the call. All operations may end with:
 *
 * ST_NOT_FOUND  there is no such lease, or it has ended
 * ST_TOO_OLD    a client mount of a release without these leases still has its session
 * ST_TIMEOUT    the cluster does not answer; the operation may still take effect
 * ST_NO_SPACE, ST_FORBIDDEN, ST_SHUTDOWN, ST_REVOKED
 */
typedef void core_lease_fn(void *arg, enum status st, const struct core_lease *lease,
	const struct core_lease_lock *lock);

/* Renew a lease, usually without a log entry. `create`: make the lease if there is none. When
 * `done` is called, this node has applied all that was committed before this call. Only a
 * renewal without `create` can shorten the ttl of a lease that holds anything. */
struct core_lease_op *core_lease_renew(struct core *c, const struct core_lease_ref *ref,
	bool create, core_lease_fn *done, void *arg);
/* End a lease, with all that it holds. `serial` 0: the one that `ref` names. Otherwise only this
 * one, and only if it has the `bearer` of `ref`. Only the holder knows the lease's id: without one
 * in `ref`, events report the locks as lost. */
struct core_lease_op *core_lease_end(struct core *c, const struct core_lease_ref *ref,
	uint64_t serial, core_lease_fn *done, void *arg);

/*
 * Acquire a lock, and make or renew the lease. Of `req`, the owner and what only descriptions have
 * are unused, and `task` is only for core_listener.prepare_grant. With `slots`, the name is that of
 * the counting lock. The lease is renewed while the operation waits, and at the grant. A lease that
 * holds the lock or waits for it keeps its token or its place.
 *
 * ST_BUSY    the lock is held, and the operation does not wait, or no longer
 * ST_EXISTS  the lease holds the lock, or waits for it, in another way
 */
struct core_lease_op *core_lease_lock(struct core *c, const struct core_lease_ref *ref,
	const struct core_lock_request *req, core_lease_fn *done, void *arg);
/* The same, but only go on with the place or the grant that the lease has. The ttl and the message
 * stay, and so does the place when the operation gives up.
 *
 * ST_NOT_FOUND  the lease has neither, or no longer */
struct core_lease_op *core_lease_await(struct core *c, const struct core_lease_ref *ref,
	const struct core_lock_request *req, core_lease_fn *done, void *arg);
/* Stop waiting for the lock. Unless `keep_place`, the lease leaves the wait queue, if no later
 * request has repeated this one. `done` is called later, with the grant if that came first. */
void core_lease_give_up(struct core *c, struct core_lease_op *op, bool keep_place);

struct core_lease_release {
	struct core_name name;
	uint8_t slots;
	uint64_t token;  /* only this grant; 0: any grant or wait */
	uint64_t serial; /* of the lease; 0: the one that `ref` names */
};

/* Release a lock, or leave its wait queue. ST_DENIED: the lease has no such claim. */
struct core_lease_op *core_lease_unlock(struct core *c, const struct core_lease_ref *ref,
	const struct core_lease_release *what, core_lease_fn *done, void *arg);
/* As core_lock_set_value(). */
struct core_lease_op *core_lease_set_value(struct core *c, const struct core_lease_ref *ref,
	struct core_name name, const void *value, size_t len, core_lease_fn *done, void *arg);

/* `done` will not be called. The operation goes on, except that it waits for no lock. */
void core_lease_forget(struct core *c, struct core_lease_op *op);

/* Before core_lock_break(), with the same arguments: announce it to the leases that hold the lock
 * and have asked for notice. Call this repeatedly, until it returns false. */
bool core_lease_give_notice(struct core *c, struct core_name name, uint64_t token, uint32_t uid);
/* The same before the release of this one grant, whose lease has lost the right to the lock. */
bool core_lease_warn_holder(struct core *c, const struct core_lease_lock *lock);

/* These answer from this node's memory, which may be behind. `fn` may begin operations. */
bool core_lease_find(
	struct core *c, const struct core_lease_ref *ref, struct core_lease *ret_lease);
void core_leases_each(struct core *c, void (*fn)(void *arg, const struct core_lease *l), void *arg);
void core_lease_locks(struct core *c, uint64_t serial,
	void (*fn)(void *arg, const struct core_lease_lock *lock), void *arg);
/* Release each lock of a lease that the successors of its client token do not allow, and call
 * `done` for it. Returns whether there was any. */
bool core_client_leases_review(struct core *c, core_lease_fn *done);
/* Call `fn` for each lease that ends with a token of the cluster, with token_scope() of that. */
void core_leases_tokens(struct core *c, void (*fn)(void *arg, uint64_t token), void *arg);

#endif
