/*
 * lock.h - one lock: its holders and its waiters.
 *
 *   (absent) --acquire--> HELD --acquire, conflicting--> CONTENDED
 *       ^                  |  ^                              |
 *       +-----release------+  +--------last waiter goes------+
 *
 * There are three kinds of owner:
 *   - A flock owner is an open file description. It has one claim, on the whole lock.
 *   - A record owner has any number of claims on byte ranges, as fcntl(2) locks them. It is a
 *     process or an open file description: FUSE does not tell them apart, and they differ only in
 *     when their front-end releases the claims.
 *   - A session holds a lock *by name* after O_CREAT|O_EXCL, mkdir(2) or link(2) created it. This
 *     is an exclusive record claim on all bytes, of owner 0. It is granted only on a lock that does
 *     not exist yet, and stays when the session is resumed.
 *
 * A flock owner with a lease is a client of its node, not an open file description; the lease tells
 * the node for how long to keep the client's locks. When the session is resumed, the claims that
 * the client holds stay, but its waits end, since the old process can no longer answer them.
 *
 * Two claims conflict if they are of different owners, overlap, and are not both shared. Requests
 * are served in log order: a request waits if it conflicts with a holder or with an earlier waiter.
 * But an owner that holds some range of the lock does not wait for waiters: these may be waiting,
 * directly or behind each other, for that range, which would be a deadlock.
 *
 * A flock owner, as flock(2):
 *   - a shared request behind a waiting exclusive one waits;
 *   - acquire with the mode already held: granted again, nothing changes, not even the token;
 *   - exclusive -> shared: in place, at once; then waiters that fit are granted;
 *   - shared -> exclusive, sole holder: in place, at once, with a new token;
 *   - shared -> exclusive, other holders: the shared lock is given up and the request queues at the
 *     tail (or fails, with the shared lock gone, as on a local file: flock(2), "Converting a
 *     lock");
 *   - an acquire by an owner that already waits replaces that wait, whose call was cancelled.
 *
 * A record owner, as fcntl(2):
 *   - acquire replaces, when it is granted, what the owner holds in the range. Until then, and if
 *     the wait is cancelled, the owner keeps what it had. Parts outside the range stay; neighbours
 *     of the same mode are joined with the new range;
 *   - acquire of a range already held in that mode: granted again, nothing changes;
 *   - release frees the range, even out of the middle of a claim; the owner's waits go on;
 *   - several requests of one owner may wait, since a process has threads.
 * A lock with a record claim has at most state_limits.records_max claims of all kinds. Releasing
 * the middle of a range may exceed that limit, but not the session's. The cost of a request is
 * logarithmic in the number of held ranges (ranges.c) and linear in the number of waiters.
 *
 * A lock is a file in its own right (struct lock_file) while it is held by name or permanent.
 * chmod(2) or chown(2) make a lock permanent: it then stays, even without claims, until it is
 * removed. A lock held by name does not become permanent.
 *
 * A free lock may be *delegated* to a session. Then the session's node grants and releases it by
 * itself (core/locks/delegation.c), and the table does not know the holders. Meanwhile, every
 * request that comes through the log waits, even one that would not wait for a holder (no_wait) or
 * only asks whether there is a conflict (test), since it cannot be decided. The delegation ends
 * when the node returns the lock with a list of its holders, or without holders when the session
 * ends or is resumed. Then the waiting requests are decided in order, as if they had just arrived.
 *
 * Token: (log index << 20) + a count. The count is of the lock's grants within the entry or, for a
 * delegated lock, under the delegation that the entry began. The limit on waiters keeps the count
 * below 2^20. Every later grant of the lock has a larger token, for ever. A waiter that got the
 * lock directly from the former holder's node (core/locks/handoff.c) has the holder's token plus
 * one, which is below the tokens of any later entry.
 *
 * Always true (lock_check() asserts it):
 *   - a lock in the table has a holder, is permanent, or is delegated, and then has no holder here;
 *   - the first waiter of a lock that is not delegated conflicts with a holder;
 *   - only a delegated lock has waiters with no_wait or test;
 *   - a lock has a file if it is either permanent or held by name; a holder by name is the
 *     lock's only one;
 *   - no two holders conflict, and every waiter of a lock that is not delegated has to wait;
 *   - holders have tokens, waiters have none; a flock owner has one claim;
 *   - holders' tokens ascend in the order of the list; pieces of a split range have one token, and
 *     ascend by start;
 *   - ranges that one owner holds do not overlap, nor touch if they are of one mode;
 *   - the value is empty unless the lock is held: it is cleared when the last holder goes, even if
 *     a waiter is granted the lock in the same step.
 */
#ifndef COORDFS_STATE_LOCKS_LOCK_H
#define COORDFS_STATE_LOCKS_LOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <uthash.h>

#include "include/coordfs/core.h"

#define LOCK_TOKEN_SHIFT 20

struct blocked;
struct claim_notice;
struct lock;
struct session;
struct share;

/* The orders of the two trees with the ranges held of a lock (ranges.c). */
enum ranges_order {
	BY_PLACE,
	BY_OWNER,
	RANGES_ORDERS,
};

/* The links of a claim in one tree. */
struct claim_links {
	struct claim *child[2];
	uint64_t past[2]; /* end of the subtree: [0] of all claims, [1] of exclusive ones */
};

struct claim_extent {
	struct core_range range;
	struct claim_links in[RANGES_ORDERS]; /* of a holder */
};

/* A holder or a waiter. */
struct claim {
	uint64_t session;
	uint64_t owner;
	uint64_t seq;      /* of the acquire that made the claim */
	uint64_t token;    /* 0: waits */
	uint64_t promised; /* of a waiter: token to be granted, maybe used already; 0: a new one */
	uint64_t since_unix_ms;
	struct core_task task;
	struct core_task opener;
	char *client; /* owned: the name of a client if it is longer than task.command; or NULL */
	char *pod;    /* owned: the pod or container of `task`, for reports; or NULL */
	char *token_name; /* owned: the HTTP token that has asked, for reports; or NULL */
	char *message;    /* owned: why a client wants the lock, for reports; or NULL */
	struct claim_notice *revoked; /* owned; of a lease of the cluster; NULL: no notice */
	uint32_t uid;
	uint32_t lease_ms; /* of a flock owner; not 0: the owner is a client of its node */
	uint8_t slots;     /* of a client's counting lock, for reports; 0: it is none */
	bool notice;       /* the client wants notice before a forced release */
	bool shared;
	bool record;
	bool name;    /* a record claim by which a session holds the lock by name */
	bool no_wait; /* waits only for the end of the delegation, not for a holder */
	bool test;    /* the same, and only asks whether there is a conflict */
	/* private to state/ from here on; readers may follow prev/next within holders or waiters */
	struct lock *lock;
	struct session *of;      /* session->id is `session` */
	struct share *share;     /* that the claim counts for */
	struct blocked *blocked; /* owned; of a waiter: the tasks that it blocks; NULL: not known */
	uint64_t reached;        /* the last deadlock search that visited the claim */
	struct claim *prev, *next;                 /* lock->holders or lock->waiters */
	struct claim *session_prev, *session_next; /* session->claims */
	UT_hash_handle hh;                         /* by (session, owner); of a flock owner only */
	struct claim_extent extent[];              /* one element for a record owner, else none */
};

/* The name of the program or client, for reports. */
static inline const char *claim_command(const struct claim *c)
{
	return c->client != NULL ? c->client : c->task.command;
}

static inline struct core_owner claim_owner(const struct claim *c)
{
	if (c->name) {
		return CORE_NAME_OWNER;
	}
	return (struct core_owner){c->record ? CORE_RECORD : CORE_FLOCK, c->owner};
}

static inline struct core_range claim_range(const struct claim *c)
{
	return c->record ? c->extent->range : CORE_RANGE_WHOLE;
}

static inline bool range_overlaps(struct core_range a, struct core_range b)
{
	return a.start <= b.end && b.start <= a.end;
}

static inline bool range_covers(struct core_range a, struct core_range b)
{
	return a.start <= b.start && b.end <= a.end;
}

/* The lock's attributes as a file, for stat(2). */
struct lock_file {
	struct core_attr attr;
	uint64_t id; /* shared by link(2) names: token of the first grant; 0: permanent */
	bool directory;
	bool permanent;
};

struct lock {
	struct claim *holders; /* utlist, in order of grant */
	struct claim *waiters; /* utlist, first come first */
	size_t n_holders;
	size_t n_waiters;
	uint8_t *value; /* owned; NULL when empty */
	size_t value_len;
	struct lock_file *file;   /* owned; NULL: neither held by name nor permanent */
	struct lock *prev, *next; /* all locks, in order of creation */
	struct lock *awaited_prev, *awaited_next; /* those with waiters: state_awaited_locks() */
	uint64_t serial;          /* number of locks created up to this one; never 0 */
	struct session *delegate; /* the session that the lock is delegated to, or NULL */
	uint64_t delegation;      /* index of the entry that delegated it */
	uint64_t delegation_seq;  /* of that command in its session */
	struct lock *share_prev, *share_next; /* share->locks */
	/* private to state/ from here on, up to the name */
	struct share *share;                        /* that the lock and its value count for */
	struct lock *delegate_prev, *delegate_next; /* delegate->delegations */
	uint32_t snap_mark; /* the last snapshot that has the lock or is older than it */
	uint32_t thin_mark; /* the same for thin snapshots */
	uint64_t left;      /* token of the last holder that released the lock */
	uint64_t searched;  /* the last deadlock search that expanded all holders */
	struct claim *ranges[RANGES_ORDERS]; /* roots: holders that are claims on a range */
	UT_hash_handle hh;                   /* by name */
	uint32_t n_records;                  /* holders and waiters that are claims on a range */
	uint32_t n_flocks;                   /* holders that are flock claims */
	bool to_pump;     /* lost claims of an ending session; waiters not yet granted */
	uint8_t name_len; /* 1..255 */
	char name[];      /* readers must use name_len, though a NUL follows */
};

/* Can a claim of this kind hand a lock over, or be handed one? */
static inline bool claim_is_plain(const struct claim *c)
{
	return !c->record && !c->shared && c->lease_ms == 0 && !c->no_wait && !c->test;
}

/* Do the claims exclude each other? */
bool claims_conflict(const struct claim *a, const struct claim *b);
/* Is the lock held, and by shared claims only? */
bool lock_is_shared(const struct lock *l);

#endif
