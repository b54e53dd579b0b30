/*
 * internal.h - the files of locks/ among themselves.
 */
#ifndef COORDFS_LOCKS_INTERNAL_H
#define COORDFS_LOCKS_INTERNAL_H

#include <uthash.h>

#include "core/locks/locks.h"

/* --- operations of the front-ends ------------------------------------------------------------- */

enum op_state {
	OP_QUEUED,    /* not submitted: there is no session, or `deferred` is set */
	OP_SUBMITTED, /* its command is on its way into the log, or in it with the result unknown */
	OP_WAITING,   /* it waits in the lock table */
	OP_CANCELLING, /* the same, and its cancel is on its way into the log */
	OP_DELAYED,    /* granted; the answer waits for the front-end (delayed_grants.c) */
	OP_DONE,       /* on the list of answers */
};

/* A flock owner has one operation at a time: its `seq` is 0. A record owner may have several, each
 * with the number of its acquire. */
struct op_key {
	uint64_t owner;
	uint64_t seq;
};

/* Further arguments of an operation of names.c. */
struct naming {
	bool directory;
	bool move;
	bool replace;
	unsigned set; /* of enum core_attr_set; 0: the lock is not permanent any more */
	struct core_attr attr;
	uint64_t token;
	struct core_author author; /* of a forced release */
	bool recalls; /* the command under way recalls a delegation; the operation comes after it */
	uint8_t from_len;
	char from[CORE_NAME_MAX];
};

/* The list of waits (blocked.c) that an operation is on. */
enum blocked_watch {
	BLOCKED_NOT,   /* none: it does not wait */
	BLOCKED_FRESH, /* not looked at yet */
	BLOCKED_SEEN,  /* to be looked at again */
};

struct core_op {
	enum op_state state;
	bool acquire; /* it asks for a grant, which is undone if the operation is given up */
	bool shared;
	bool wait;
	bool counted;      /* in locks->by_owner */
	bool giving_up;    /* cancel it when the table has it waiting */
	bool acknowledged; /* see core_name_acknowledge() */
	bool overdue;      /* OP_CANCELLING because its time is up */
	uint8_t name_len;
	char name[CORE_NAME_MAX];
	struct core_owner owner;
	struct core_range range;        /* of a record owner */
	struct core_conflict *ret_test; /* borrowed; NULL: it takes the range */
	struct op_key key;              /* with `counted` */
	uint64_t seq;                   /* of its command in the live incarnation; 0: none */
	struct pending *pending;        /* borrowed: that command, until it is applied */
	struct deferred *deferred;      /* borrowed: OP_QUEUED behind a question (delegation.c) */
	bool local;                     /* granted under a delegation */
	uint64_t local_seq;             /* with `local`: for the undo; 0: nothing has changed */
	uint64_t delay;                 /* core_grant.id, until the grant is answered; 0: none */
	uint64_t since_ms;
	uint64_t deadline_ms;
	struct core_task task;
	struct core_task opener;
	uint32_t uid;
	uint32_t lease_ms;    /* as in struct core_lock_request */
	uint64_t from_name;   /* likewise */
	uint64_t description; /* likewise */
	uint64_t bearer;      /* likewise */
	uint8_t slots;        /* likewise */
	bool notice;          /* likewise */
	char *client;         /* owned; of an acquire for a client, else NULL */
	char *message;        /* owned; as in struct core_lock_request, or NULL */
	char *pod;            /* owned; as in struct core_lock_request */
	uint8_t *value;       /* owned */
	size_t value_len;
	struct naming *naming; /* owned; of an operation of names.c, else NULL */
	void (*submit)(struct node *n, struct core_op *op);
	enum status status; /* with OP_DONE */
	uint64_t token;
	core_lock_fn *done;
	void *arg;
	enum blocked_watch watch;
	uint64_t look_ms; /* when the next look is due, with BLOCKED_FRESH and BLOCKED_SEEN */
	struct core_op *watch_prev, *watch_next; /* locks->fresh or locks->seen */
	struct core_blocked *said;               /* owned; the state machine was told these last */
	size_t n_said;
	uint64_t said_seq; /* by this command; 0: by none */
	uint64_t start;    /* number of the start for which a handoff has deferred it; 0: none */
	uint64_t handoffs_taken;     /* handoffs.taken when the wait began */
	struct core_op *prev, *next; /* locks->all, or locks->answers when OP_DONE */
	UT_hash_handle hh; /* locks->by_owner; acquires only, a record owner's when submitted */
};

static inline bool op_is_record(const struct core_op *op)
{
	return op->owner.kind == CORE_RECORD;
}

/* --- handoff.c: locks that were handed to our waiters ----------------------------------------- */

struct handoff {
	uint64_t owner;    /* of a flock */
	uint64_t seq;      /* of the owner's acquire */
	uint64_t token;    /* as the owner was told */
	uint64_t number;   /* counts the handoffs */
	bool held;         /* the table agrees, but for the token */
	bool awaited;      /* other requests of the owner wait until `held` */
	UT_hash_handle hh; /* handoffs->by_name, by the lock's, in the order in which they came */
	char name[];
};

/* A handoff that has arrived, and is not taken yet. */
struct handed {
	uint64_t from;
	uint64_t owner;
	uint64_t incarnation;
	uint64_t seq;
	uint64_t token;
	uint64_t index; /* to be applied before */
	struct handed *prev, *next;
};

/* What this node has handed on, until the release is applied. */
struct released {
	uint64_t claim; /* seq of the former holder's acquire */
	uint64_t seq;   /* of the release */
	struct released *prev, *next;
};

struct handoffs {
	struct handoff *by_name;   /* uthash; owned */
	struct handed *received;   /* utlist; owned */
	struct released *released; /* utlist, by seq; owned */
	uint64_t taken;            /* so far */
	uint64_t starts;           /* how often deferred requests were started */
	size_t n_deferred;         /* requests that wait for the next start; some may be over */
	bool settled;              /* the log has caught up with a handoff that requests wait for */
};

/* The waiter that a lock is handed to. */
struct handoff_next {
	uint64_t from; /* seq of the holder's acquire */
	uint64_t node;
	uint64_t owner;
	Wire__LockNext wire;
};

/* --- creates.c: locks by name whose creators got no answer yet -------------------------------- */

struct create {
	uint64_t seq;    /* 0: none */
	uint64_t undone; /* seq of the cancel that undoes it; 0: none, as the creator still waits */
};

/* Arbitrary: the kernel creates one lock after the other, so only commands that have timed out add
 * up. */
#define CREATES_MAX 64u

struct creates {
	struct create now[CREATES_MAX];
	uint64_t last_undone; /* 0: none is given up */
};

/* --- delegation.c: locks that this node grants without the log -------------------------------- */

/* The list that a delegation is on. */
enum delegation_state {
	DELEGATION_ASKED,     /* an acquire that asks for it is on its way into the log; by seq */
	DELEGATION_IDLE,      /* ours; nobody holds the lock; longest unused first */
	DELEGATION_HELD,      /* ours; somebody holds the lock; oldest `at_ms` first */
	DELEGATION_RETURNING, /* the return is on its way into the log; by seq */
	DELEGATION_STATES_,
};

/* A request for a lock that came while this node asks for the delegation. */
struct deferred {
	struct core_op *op; /* borrowed; NULL: a release, or the operation has ended meanwhile */
	uint64_t release;   /* of a release: the id of its record in the journal; else 0 */
	struct core_owner owner; /* of a release */
	struct core_range range;
	struct deferred *prev, *next; /* delegation->deferred */
};

struct delegation {
	enum delegation_state state;
	uint64_t index; /* of the entry that gave it; 0: ASKED */
	uint64_t seq;   /* ASKED: of the acquire; RETURNING: of the return */
	uint32_t count; /* tokens given */
	uint64_t at_ms; /* IDLE: since when; HELD: when `oldest` was the oldest token */
	uint64_t oldest;
	struct deferred *deferred;      /* ASKED; utlist, owned */
	struct delegation *prev, *next; /* delegations->list[state] */
	UT_hash_handle hh;              /* delegations->by_name */
	uint8_t name_len;
	char name[];
};

/* Names that were recalled lately. */
struct recalls {
	struct recall *by_name; /* uthash */
	struct recall *list;    /* utlist, oldest first; owned */
	size_t n;
};

struct delegations {
	struct delegation *by_name; /* uthash; owned */
	struct delegation *list[DELEGATION_STATES_];
	size_t n_idle;
	struct state *table; /* owned: the claims under them (local.h); NULL: no session */
	struct recalls recalls;
	uint64_t n_deferred; /* releases so far */
};

/* --- all of it -------------------------------------------------------------------------------- */

struct locks {
	struct core_op *all;      /* utlist in order of arrival; owned */
	struct core_op *answers;  /* utlist; owned */
	struct core_op *by_owner; /* uthash */
	struct core_op *fresh;    /* utlist (watch_prev, watch_next): waits, by when they are due */
	struct core_op *seen;     /* likewise */
	uint64_t undone_seq;      /* the last command that gives something back to the log */
	uint64_t due_ms;          /* before that, no operation reaches its deadline */
	uint64_t last_delay;      /* the last core_grant.id */
	size_t n_delayed;         /* operations that have one */
	struct handoffs handoffs;
	struct creates creates;
	struct delegations delegations;
	struct revocation *revocations; /* utlist; owned (leased.c) */
	struct notice *notices;         /* uthash; owned (leased.c) */
};

/* --- leased.c --------------------------------------------------------------------------------- */

void leased_fini(struct node *n);

/* --- locks.c ---------------------------------------------------------------------------------- */

/* A new operation, to be started when `submit` and the rest are filled in. */
struct core_op *locks_op_new(struct node *n, struct core_name name, struct core_owner owner,
	core_lock_fn *done, void *arg);
void locks_op_start(struct node *n, struct core_op *op);
void locks_set_deadline(struct node *n, struct core_op *op, uint64_t deadline_ms);
/* Submit a command whose result goes to `op`; returns its number. */
uint64_t locks_submit(struct node *n, struct core_op *op, Wire__Command *command);
/* `result_to` NULL: nobody waits for the result. Returns the cancel's number; 0: there is nothing
 * to be cancelled. */
uint64_t locks_submit_cancel(struct node *n, const struct core_op *op, struct core_op *result_to);
/* The answer is given at the end of the turn. */
void locks_finish(struct node *n, struct core_op *op, enum status st, uint64_t token);
void locks_finish_test(struct node *n, struct core_op *op);
void locks_wait(struct node *n, struct core_op *op);
/* The caller does not wait any more: undo whatever the log makes of the operation. */
void locks_undo(struct node *n, struct core_op *op);
/* End the wait, if the grant does not come first. The operation gets the result. */
void locks_cancel_wait(struct node *n, struct core_op *op);
/* Find the operation by its claim's owner and number from now on. */
void locks_count(struct node *n, struct core_op *op, uint64_t owner, uint64_t seq);
void locks_uncount(struct node *n, struct core_op *op);
/* A flock owner's acquire that is under way, or NULL. */
struct core_op *locks_op_of(const struct node *n, uint64_t owner, uint64_t seq);
/* The command `seq` gives something back: no lock is handed on before it is applied (handoff.c). */
void locks_note_given_back(struct node *n, uint64_t seq);
void locks_release(
	struct node *n, struct core_name name, struct core_owner owner, struct core_range range);

/* What the log says. */
void locks_result(struct node *n, struct core_op *op, enum status st, uint64_t token);
/* Somebody begins to wait for the lock: tell the listener. */
void locks_contended(struct node *n, const struct lock *lock);

/* A request as the log has it. Points into the operation. */
struct acquire_wire {
	Wire__LockAcquire acquire;
	Wire__Task task;
	Wire__Task opener;
};

void locks_acquire_to_wire(const struct core_op *op, struct acquire_wire *ret_wire);
/* The caller of an operation, with its pod, which may be NULL. */
void locks_op_set_task(struct core_op *op, const struct core_task *task, const char *pod);
void locks_task_to_wire(const struct core_op *op, Wire__Task *ret_wire);
Wire__LockKind lock_kind_to_wire(struct core_owner owner);
Wire__LockRelease lock_release_to_wire(
	struct core_name name, struct core_owner owner, struct core_range range);

/* --- delayed_grants.c ------------------------------------------------------------------------- */

/* The operation is about to be answered. True: it is a grant, and is OP_DELAYED now. */
bool delayed_begin(struct node *n, struct core_op *op);
/* The caller of a delayed range does not want to wait any more. */
void delayed_give_up(struct node *n, struct core_op *op);
/* The operation's time is up. True: it is a grant that cannot be given back, and is answered. */
bool delayed_time_out(struct node *n, struct core_op *op);
/* The operation ends, or starts anew. */
void delayed_end(struct node *n, struct core_op *op);
/* A forced release has taken this claim of ours. */
void delayed_broken(struct node *n, const struct claim *c);

/* --- handoff.c -------------------------------------------------------------------------------- */

/* How the lock was handed to our claim `c` of the state, which waits there, or holds with another
 * token; NULL: it was not. */
struct handoff *handoff_of(const struct node *n, const struct claim *c);
/* Was the operation answered by a handoff that has not ended? */
bool handoff_answers(const struct node *n, const struct core_op *op);
/* The token by which the owner knows a lock that the log has granted with `token`. */
uint64_t handoff_token(const struct node *n, const struct core_op *op, uint64_t token);
/* Who gets the lock when `owner` releases it? False: the log decides. */
bool handoff_next(const struct node *n, struct core_name name, struct core_owner owner,
	struct handoff_next *ret_next);
/* The token of `owner`, if the table does not have this holder yet; else 0. */
uint64_t handoff_told(const struct node *n, struct core_name name, struct core_owner owner);
/* Tell the next holder's node. The release, which names that holder, is the command `seq`. */
void handoff_tell(struct node *n, struct handoff_next *next, uint64_t seq);
/* True: the operation starts when the table agrees that its owner holds the lock. */
bool handoff_defers(struct node *n, struct core_op *op);
/* Was any lock handed over before the operation began to wait, that the table does not know yet? */
bool handoff_is_before(const struct node *n, const struct core_op *op);
void handoff_granted(struct node *n, const struct claim *c);
/* The owner does not hold the lock any more. */
void handoff_ended(struct node *n, struct core_name name, struct core_owner owner);
void handoff_restored(struct node *n);
void handoff_session_lost(struct node *n);
void handoff_fini(struct node *n);

/* --- names.c ---------------------------------------------------------------------------------- */

/* A snapshot has replaced the state `before`. What we held there and do not hold now was taken by
 * force, unless the front-end has asked for its release. */
void names_compare(struct node *n, const struct state *before);
/* Reports all that the node holds by name. */
void names_found(struct node *n);
/* Saves them in the journal: their makers know of them. */
void names_save_all(struct node *n);
/* A command may end this lock by name, at its holder's wish. So a successor that does not find the
 * lock must not signal its maker. */
void names_may_end(struct node *n, const void *name, size_t len);
void names_give_up(struct node *n, struct core_op *op);
void names_result(struct node *n, struct core_op *op, enum status st, uint64_t token);
/* The delegation that the operation has recalled has ended. */
void names_recalled(struct node *n, struct core_op *op);

/* --- creates.c -------------------------------------------------------------------------------- */

void creates_session_lost(struct node *n);
bool creates_have_room(const struct node *n);
/* The command may make a lock by name. There must be room. */
void creates_begin(struct node *n, uint64_t seq);
/* The command has made no lock, or its maker is about to be told. Does nothing after
 * creates_given_up(). */
void creates_end(struct node *n, uint64_t seq);
/* The maker does not wait any more; `cancel_seq` undoes the command. */
void creates_given_up(struct node *n, uint64_t seq, uint64_t cancel_seq);
/* Our commands up to `seq` are applied. */
void creates_applied(struct node *n, uint64_t seq);

/* --- blocked.c -------------------------------------------------------------------------------- */

/* The table has the operation waiting. */
void blocked_begin(struct node *n, struct core_op *op);
/* The wait is over, or the operation is about to be freed. */
void blocked_end(struct node *n, struct core_op *op);
void blocked_tick(struct node *n);

/* --- inherited_claims.c
 * ---------------------------------------------------------------------------------- */

/* If the former process had this request under way, goes on with its claim. */
bool locks_inherit_claim(struct node *n, struct core_op *op);

/* --- delegation.c ----------------------------------------------------------------------------- */

/* The session is live, and the operation has not started. True: it is decided here, or starts anew
 * when this node knows whether the lock is delegated to it. */
bool delegation_takes(struct node *n, struct core_op *op);
bool delegation_takes_release(
	struct node *n, struct core_name name, struct core_owner owner, struct core_range range);
/* Has the owner of this claim released it while this node asks for the delegation? */
bool delegation_defers_release(const struct node *n, const struct claim *c);
/* Is the lock delegated to any node? */
bool delegation_is_given(const struct node *n, const struct core_op *op);
/* Should the acquire ask for the delegation, too? Then delegation_asked() follows, with op->seq. */
bool delegation_wanted(struct node *n, const struct core_op *op);
void delegation_asked(struct node *n, const struct core_op *op);
/* The command `seq` of ours was applied. `op` may be NULL. */
void delegation_result(struct node *n, struct core_op *op, uint64_t seq);
/* The acquire that asked is not in the log, and never will be. */
void delegation_refused(struct node *n, const struct core_op *op);
/* The table has granted a lock. */
void delegation_seen_granted(struct node *n, const struct lock *lock, const struct claim *claim);
/* Undo what was decided here: its caller does not wait any more. */
void delegation_undo(struct node *n, struct core_op *op);
void delegation_forget_op(struct core_op *op);
/* A snapshot has replaced the state. Our commands up to `last_seq` are in it, and still queued. */
void delegation_restored(struct node *n, uint64_t last_seq);
void delegation_session_lost(struct node *n);
void delegation_fini(struct node *n);

/* --- recalls.c -------------------------------------------------------------------------------- */

/* `here`: a request of this node has recalled the lock. */
void recalls_note(struct recalls *r, const void *name, size_t len, uint64_t now_ms, bool here);
/* The table has granted the lock, to this node if `here`. */
void recalls_used(struct recalls *r, const void *name, size_t len, bool here);
/* Was the lock recalled so lately that this node should not ask for it? */
bool recalls_has(const struct recalls *r, const void *name, size_t len, uint64_t now_ms);
void recalls_fini(struct recalls *r);

#endif
