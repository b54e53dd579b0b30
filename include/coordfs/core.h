/*
 * core.h - what a front-end may ask of the node: the only interface between fs/, api/ and the core.
 *
 * Asynchronous: an operation that needs the cluster is answered through its callback, exactly once,
 * never from inside the call that started it. All calls come from the loop's thread. The core has
 * no clock: before each input from outside (a request, a frame, a timer), the loop calls
 * node_set_now(), so the core also notices in time that its lease has run out.
 */
#ifndef COORDFS_CORE_H
#define COORDFS_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/status.h"

#define CORE_NAME_MAX 255         /* bytes of a lock's name */
#define CORE_LOCK_VALUE_MAX 4096  /* bytes */
#define CORE_COMMAND_MAX 16       /* bytes of a task's name, with the NUL */
#define CORE_LOCK_MESSAGE_MAX 200 /* bytes of the reason for a lock; arbitrary: a line */
#define CORE_POD_MAX 64           /* bytes of the name of a pod, which is a host name */

struct core;    /* a node, as its front-ends see it: struct node of core/base/base.h */
struct core_op; /* an operation on a lock that was not answered yet */
struct core_keep;
struct core_cache_info;

/* The program that made a request: for signals, reports and the search for deadlocks. pid 0:
 * unknown (another pid namespace). */
struct core_task {
	uint32_t pid;
	uint32_t tid;   /* the thread; 0: unknown */
	uint64_t start; /* /proc/PID/stat field 22, tells a reused pid apart; 0: unknown */
	char command[CORE_COMMAND_MAX];
};

struct core_name {
	const void *bytes; /* borrowed for the call */
	size_t len;        /* 1..CORE_NAME_MAX */
};

/* --- locks ---------------------------------------------------------------------------------- */

/* The bytes from `start` to `end`, both included. */
struct core_range {
	uint64_t start;
	uint64_t end; /* at most CORE_RANGE_MAX */
};

#define CORE_RANGE_MAX ((uint64_t)INT64_MAX)
#define CORE_RANGE_WHOLE ((struct core_range){0, CORE_RANGE_MAX})

enum core_lock_kind {
	CORE_FLOCK,  /* flock(2): an open file description holds the whole lock */
	CORE_RECORD, /* fcntl(2): a process or a description holds byte ranges */
	CORE_NAME,   /* O_EXCL, mkdir(2): this node holds the lock, without an open file */
};

/* The owner of a held or awaited lock. Owners of different kinds are different, even with equal
 * ids. */
struct core_owner {
	enum core_lock_kind kind;
	uint64_t id; /* never reused while this process lives, and not 0; for CORE_NAME, always 0 */
};

#define CORE_NAME_OWNER ((struct core_owner){CORE_NAME, 0})

static inline struct core_owner core_flock_owner(uint64_t id)
{
	return (struct core_owner){CORE_FLOCK, id};
}

/* A lock that conflicts with the requested range. */
struct core_conflict {
	bool shared;
	struct core_range range;
	uint32_t pid;    /* of its holder; 0: unknown, or on another node */
	uint32_t opener; /* likewise, of the process that opened the file */
};

#define CORE_MODE_MAX 07777u

/* The attributes that stat(2) reports for a lock that is held by name or permanent. */
struct core_attr {
	uint32_t mode; /* at most CORE_MODE_MAX */
	uint32_t uid;
	uint32_t gid;
	uint64_t mtime_ns; /* Unix time */
};

struct core_lock_request {
	struct core_name name;
	struct core_owner owner;
	struct core_range range; /* for a CORE_RECORD owner */
	bool shared;
	/* Wait until the lock is granted, without a time limit. false: ST_BUSY if it is held, and
	 * ST_TIMEOUT if the cluster does not answer within `timeo`. A range that overlaps one that
	 * its owner holds, or is asking for, has no timeout: its answer waits for the log. */
	bool wait;
	/* Not NULL: only test, for a CORE_RECORD owner that does not wait. ST_BUSY: a lock
	 * conflicts, which is stored here before the callback is called. */
	struct core_conflict *ret_test;
	struct core_task task;   /* the caller */
	struct core_task opener; /* the process that opened the file */
	uint64_t description;    /* the front-end's number for the open file; 0: there is none */
	const char *pod;         /* of the caller, for reports; NULL: none */
	uint32_t uid;
	/* Not 0, for a CORE_FLOCK owner: the owner is not an open file description but a client of
	 * the API, and its front-end releases its locks when the client has been silent for so
	 * long. The locks survive a restart of this process within the session's time to live: see
	 * core_locks_leased(). */
	uint32_t lease_ms;
	struct core_name client;  /* with lease_ms: its name, for reports */
	struct core_name message; /* with lease_ms: why it wants the lock, for reports; UTF-8 */
	uint8_t slots;            /* with lease_ms: of its counting lock, for reports; 0: none */
	bool notice;              /* with lease_ms: see core_lock_give_notice() */
	bool resumes; /* go on with the claim that the owner has from the former process */
	/* The token from core_name_take(); 0: none. If this node still holds that file by name, the
	 * lock passes to this owner. Not for CORE_NAME. */
	uint64_t from_name;
	uint64_t bearer; /* the HTTP token that asks (coordfs/token.h); 0: none */
};

/* token: of the grant, with ST_OK; otherwise 0. */
typedef void core_lock_fn(void *arg, enum status st, uint64_t token);

/*
 * Lock: flock(2) for an open file description, fcntl(2) for an owner of ranges. A wait survives
 * changes of leader and the loss of the node's session, after which it is queued again at the tail.
 * A CORE_FLOCK owner can have one operation at a time: a second one is answered ST_BUSY. A
 * CORE_RECORD owner can have any number, as a process has threads.
 */
struct core_op *core_lock(
	struct core *c, const struct core_lock_request *req, core_lock_fn *done, void *arg);

/* The caller of a lock operation was interrupted. Its callback is called with ST_CANCELLED before
 * this returns (the one exception to "never from inside"), and `op` is freed. If the log grants the
 * request all the same, the grant is undone. */
void core_interrupt(struct core *c, struct core_op *op);
/*
 * The same for operations that cannot simply be undone. For a CORE_RECORD owner, nobody could tell
 * what the grant has replaced, so the log decides which came first. The callback is called later,
 * at the latest when the session is lost: with ST_CANCELLED if nothing has changed, or else with
 * the result of the request. `op` lives until then, and calling this again does no harm.
 *
 * For core_name_take() and core_name_link(), ST_CANCELLED means that the operation was undone. It
 * comes within their time limit.
 */
void core_lock_give_up(struct core *c, struct core_op *op);

/* For core_listener.prepare_grant. */
struct core_grant {
	uint64_t id;
	struct core_task task; /* the caller */
	uint64_t description;  /* as in struct core_lock_request */
	/* The lock outlives its caller, which may take it for a script: by name, or leased without
	 * `notice`. */
	bool may_be_for_other;
	uint64_t leased_to; /* the owner, if the request has a `lease_ms`; otherwise 0 */
};

/* The grant may be answered now. Does nothing if its operation has ended or started anew. */
void core_grant_prepared(struct core *c, uint64_t id);
/* Was core_listener.prepare_grant called for a grant that is not answered yet? */
bool core_grants_are_delayed(struct core *c);

/* Release what the owner holds: for CORE_RECORD, in `range`; otherwise `range` is unused. Does
 * nothing if the owner holds nothing. This returns at once and the release is committed later, but
 * before all later requests of this node. Waits of a CORE_RECORD owner go on. While an operation of
 * a CORE_FLOCK owner is under way, this does nothing: the result of the operation counts, and if it
 * is given up, the owner may still hold what it had before. */
void core_unlock(
	struct core *c, struct core_name name, struct core_owner owner, struct core_range range);

/* Replace the lock's value; `value` is copied. ST_DENIED: the owner does not hold the whole lock
 * exclusively. The time limit is that of operations on locks by name, for the same reason. */
struct core_op *core_lock_set_value(struct core *c, struct core_name name, struct core_owner owner,
	const void *value, size_t len, core_lock_fn *done, void *arg);

/* --- locks by name --------------------------------------------------------------------------
 *
 * The node holds these locks: no file has to stay open, and a restart of the process within the
 * session's time to live keeps them.
 *
 * The kernel may keep a directory locked while a caller waits here. So these operations give up
 * after CORE_NAME_TIMEO_MS instead of `timeo`, and at once if the node has been cut off for longer
 * than that.
 *
 * core_interrupt() and core_lock_give_up() undo core_name_take() and core_name_link(). For the
 * other operations, core_interrupt() only ends the waiting, and core_lock_give_up() does nothing.
 */
#define CORE_NAME_TIMEO_MS 3000 /* a few elections; arbitrary */

struct core_name_request {
	struct core_name name;
	bool directory;
	struct core_attr attr;
	struct core_task task; /* the caller */
	const char *pod;       /* as in struct core_lock_request */
};

/* Take a lock. ST_BUSY: it is held, awaited or permanent. */
struct core_op *core_name_take(
	struct core *c, const struct core_name_request *req, core_lock_fn *done, void *arg);
/* Within `done` of a lock that was made: its maker gets the answer now, so the lock stays if this
 * process is killed. Without this call, that holds when `done` has returned. */
void core_name_acknowledge(struct core *c, struct core_op *op);
/* Release it. ST_DENIED: this node does not hold it by name. */
struct core_op *core_name_drop(
	struct core *c, struct core_name name, core_lock_fn *done, void *arg);

struct core_link_request {
	struct core_name name;
	struct core_name target;
	bool move;
	bool replace; /* allow a target that this node holds by name */
	struct core_task task;
	const char *pod; /* as in struct core_lock_request */
	uint32_t uid;
};

/* Take `target`, as core_name_take() does, as another name of the file `name`. With `move`, `name`
 * is released. ST_DENIED: this node does not hold `name` by name. */
struct core_op *core_name_link(
	struct core *c, const struct core_link_request *req, core_lock_fn *done, void *arg);

enum core_attr_set {
	CORE_SET_MODE = 1,
	CORE_SET_UID = 2,
	CORE_SET_GID = 4,
	CORE_SET_MTIME = 8,
};

/* Set the attributes that `set` selects. If that is more than the mtime, and the lock is not held
 * by name, this makes it permanent, with all of `attr`. `uid`: the caller; 0 may change any lock.
 * ST_DENIED: it belongs to another user. */
struct core_op *core_lock_set_attr(struct core *c, struct core_name name, unsigned set,
	const struct core_attr *attr, uint32_t uid, core_lock_fn *done, void *arg);
/* Make a lock no longer permanent. `uid` and ST_DENIED as above. */
struct core_op *core_lock_remove(
	struct core *c, struct core_name name, uint32_t uid, core_lock_fn *done, void *arg);
/* Forced release of a lock's holders. `token`: of the newest holder that is meant; 0: all.
 * ST_DENIED: no such holder. */
struct core_op *core_lock_break(struct core *c, struct core_name name, uint64_t token, uint32_t uid,
	core_lock_fn *done, void *arg);

/* --- locks of clients, which have leases --------------------------------------------------------
 */

struct core_leased_lock {
	struct core_name name;
	uint64_t owner;
	bool granted; /* false: it waits */
	bool notice;
	uint32_t uid;
	uint32_t lease_ms;  /* as in the request */
	const char *client; /* the beginning of its name, in CORE_COMMAND_MAX bytes */
};

/* Calls `fn` for each lock that this node's clients hold or wait for, as the log has it, until it
 * returns false. `fn` may release the lock. */
void core_locks_leased(
	struct core *c, bool (*fn)(void *arg, const struct core_leased_lock *lock), void *arg);

#define CORE_NOTICE_MIN_MS 2000u /* arbitrary: for a process to end after SIGTERM */

/* Before core_lock_break(), with the same arguments: tell the holders that have asked for notice to
 * let go. Call this several times a second. Returns the least time until their leases are over,
 * which does not run while the node of a holder is silent; 0: they are over, or none is left. */
uint64_t core_lock_give_notice(struct core *c, struct core_name name, uint64_t token, uint32_t uid);
/* Has this owner of this node been given notice, and how much of it is left? */
bool core_lock_is_revoked(struct core *c, uint64_t owner, uint64_t *ret_left_ms);
/* core_unlock() for a client. After a notice, the log records it as the forced release. */
void core_unlock_leased(struct core *c, struct core_name name, uint64_t owner);

/* --- information about locks ------------------------------------------------------------------ */

enum core_lock_mode {
	CORE_FREE,
	CORE_SHARED,
	CORE_EXCLUSIVE
};

struct core_lock_info {
	enum core_lock_mode mode;
	size_t n_holders;
	size_t n_waiters;
	uint64_t token;    /* of the newest holder */
	const void *value; /* borrowed until the next call that changes anything */
	size_t value_len;
	uint64_t since_unix_ms; /* of the first holder */
	bool by_name;           /* it is held by name; `here`: by this node */
	bool here;
	bool permanent;
	/* Only if it is held by name or permanent. */
	bool directory;
	struct core_attr attr;
	uint64_t file; /* equal for names of the same file; 0: the file has one name */
	size_t links;
};

/* Describe a lock, from local memory. false: it is neither held, awaited nor permanent. */
bool core_lock_info(struct core *c, struct core_name name, struct core_lock_info *ret_info);
/* How does a CORE_FLOCK owner hold its lock, as far as this node knows? CORE_FREE as soon as the
 * owner has released the lock or was interrupted, or the session was lost. */
enum core_lock_mode core_lock_held(struct core *c, uint64_t owner, uint64_t *ret_token);

/* Does anybody wait for what this owner, on this node, holds? The search is limited: with very many
 * claims the answer is true. */
bool core_lock_wanted(struct core *c, struct core_name name, struct core_owner owner);

struct core_holder {
	struct core_owner owner;
	struct core_range range;
	bool shared;
	bool here; /* belongs to this node's session */
	uint32_t uid;
	uint32_t lease_ms; /* as in the request */
	const struct core_task *task;
	const struct core_task *opener;
};

/* Calls `fn` for each lock that this node's programs hold or wait for by flock(2) or fcntl(2), as
 * the log has it. `fn` may release it. */
void core_locks_here(struct core *c,
	void (*fn)(
		void *arg, struct core_name name, struct core_owner owner, struct core_range range),
	void *arg);

/* List the holders of a lock: calls fn until it returns false. */
void core_lock_holders(struct core *c, struct core_name name,
	bool (*fn)(void *arg, const struct core_holder *holder), void *arg);

/* List the names in locks/ from local memory, for readdir. `cursor` starts at 0 and is advanced; a
 * name that exists during the whole listing is returned once. The name is borrowed until the next
 * call. false: the end. */
bool core_lock_next(struct core *c, uint64_t *cursor, struct core_name *ret_name);

/* --- events for a front-end ----------------------------------------------------------------- */

/* A thread that cannot continue before a lock is granted. */
struct core_blocked {
	uint32_t pid; /* not 0 */
	uint32_t tid;
	uint64_t start; /* of the process; not 0 */
	/* Its whole process is blocked: it has no other running thread, and no living child except
	 * the blocked one. */
	bool alone;
};

#define CORE_BLOCKED_MAX 16 /* for one wait; arbitrary, far deeper than locks are nested */

struct core_change;

struct core_listener {
	void *ctx;
	/* The session is lost, and with it all that owners of this process hold. Called before
	 * another node can be granted any of it. From here on the front-end answers EIO on those
	 * descriptions, and it signals their holders. */
	void (*session_lost)(void *ctx);
	/* A former process of this node died while `task` held a lock, and this process has taken
	 * up its session. The holder's file descriptor is gone: the front-end signals the holder if
	 * it still lives. */
	void (*orphan)(void *ctx, const struct core_task *task, const struct core_task *opener);
	/* A lock held by name is lost: with the session (after session_lost), or by a forced
	 * release. */
	void (*name_lost)(void *ctx, struct core_name name, const struct core_task *task);
	/* This node holds a lock by name, which `task` took. `token` is not 0. May be said again.
	 */
	void (*name_held)(void *ctx, uint64_t token, const struct core_task *task);
	/* It does not hold that lock any more; 0: it holds none. */
	void (*name_free)(void *ctx, uint64_t token);
	/* A forced release took a lock that this owner, of this process, has not released itself.
	 * Not for CORE_NAME. */
	void (*broken)(void *ctx, struct core_name name, struct core_owner owner);
	/* A program on any node begins to wait for this lock. */
	void (*contended)(void *ctx, struct core_name name);
	/* `asker` has waited for a lock for a while. Which threads does that block: itself, and
	 * those that wait for it to end? Fills in up to CORE_BLOCKED_MAX and returns their
	 * number. */
	size_t (*blocked)(void *ctx, const struct core_task *asker, struct core_blocked *ret_tasks);
	/* A queue has gained or lost messages, has other attributes, or was removed. */
	void (*queue_changed)(void *ctx, uint64_t queue);
	/* The kernel must drop what it caches of a value; then call core_cache_dropped(). */
	void (*cache_drop)(void *ctx, struct core_keep *k);
	/* Changes of this value that this node had not written back are lost: the next fsync(2) of
	 * each descriptor that has written to it fails with EIO. */
	void (*cache_lost)(void *ctx, uint64_t file);
	/* A value goes back to what main memory has: this node has lost later changes, which may
	 * also be those of another node. */
	void (*cache_reverted)(void *ctx, uint64_t file);
	/* The value has lost its last name; programs that have it open go on with `last`. If
	 * `last->data` is NULL, the bytes are in the store: return true if a program needs them.
	 * This function is then called again with the bytes. Until then core_cache_info() says
	 * ST_WAITING, or ST_NOT_FOUND if they are lost. */
	bool (*cache_gone)(void *ctx, const struct core_cache_info *last);
	/* Does a program have the value open for writing? Otherwise its maker has ended. */
	bool (*cache_has_writer)(void *ctx, uint64_t file);
	/* An ephemeral value was made again, with the number `file`. Its open files go on there. */
	void (*cache_remade)(void *ctx, uint64_t former, uint64_t file);
	/* Main memory gets a change from any node: cache/changes.h. */
	void (*cache_changed)(void *ctx, const struct core_change *change);
	/* A lock of any kind is granted, and its caller is about to be told. false: that waits for
	 * core_grant_prepared(). The operation can still be interrupted, time out or start anew. */
	bool (*prepare_grant)(void *ctx, const struct core_grant *grant);
	/* The former process has handed over to this one, whose front-end knows all that it had
	 * open. From here on the session goes on, or it is lost, and session_lost was called. The
	 * front-end now asks again for all that the former one was asked for and has not answered.
	 */
	void (*taken_over)(void *ctx);
};

void core_listen(struct core *c, const struct core_listener *l);

/* --- reports -------------------------------------------------------------------------------- */

enum core_report {
	CORE_REPORT_RAFT,
	CORE_REPORT_NODES,
	CORE_REPORT_RING,
	CORE_REPORT_SESSIONS,
	CORE_REPORT_CLIENTS,
	CORE_REPORT_LOCKS,
	CORE_REPORT_QUEUES,
	CORE_REPORT_CACHE,
	CORE_REPORT_VERSION,
	CORE_REPORT_PROBLEMS, /* what a person should look at */
	CORE_REPORT_PAST,     /* depths of queues and waits for locks in the last hour */
	CORE_REPORT_METRICS,  /* no JSON, but Prometheus' text format 0.0.4 */
	CORE_REPORT_MAX_,
};

/* File name under status/ and last part of the HTTP path. */
const char *core_report_name(enum core_report r);
/* JSON text with a newline at the end, from local memory. The caller frees it. */
char *core_report(struct core *c, enum core_report r);

/* The caller for whom a report is made. */
struct core_report_reader {
	uint64_t bearer; /* its HTTP token; 0: none */
	/* The name of a user, borrowed until the next call; NULL: it is unknown. May be NULL. */
	const char *(*user_name)(void *arg, uint32_t uid);
	void *arg;
	const char
		*lease_owner; /* as in core_lease_ref: it sees the ids of these leases; or NULL */
	bool is_operator;     /* it sees the ids of all leases, and private keys */
};

/* CORE_REPORT_LOCKS, with the messages of only those locks that the reader's token may read. */
char *core_report_locks(struct core *c, const struct core_report_reader *reader);

struct core_health {
	uint64_t node;        /* this node */
	uint64_t leader;      /* 0: none is known */
	bool session;         /* this node has a session, so it can hold locks */
	uint64_t incarnation; /* with `session`: names the session in this process */
	uint64_t predecessor; /* with `session`: the incarnation before this one; 0: none */
	uint64_t lease_ms;    /* time until the lease ends, unless the leader extends it */
	bool cut_off;         /* no leader has answered for longer than an election takes */
	bool low_space;       /* the disk of this node is nearly full */
	bool revoked;         /* a client whose token the servers refuse */
	bool store_away; /* Redis does not answer; on a client: its server has a `store_fault` */
	const char *store_fault; /* why Redis cannot be used; NULL: it can, or is not needed */
};

void core_health(struct core *c, struct core_health *ret_health);

/* --- the operator --------------------------------------------------------------------------- */

enum core_member_change {
	CORE_MEMBER_ADD, /* as a learner, which is promoted when it has caught up */
	CORE_MEMBER_PROMOTE,
	CORE_MEMBER_REMOVE,
	CORE_MEMBER_DEMOTE, /* to a learner that is not promoted by itself */
	CORE_MEMBER_MOVE,   /* EINPROGRESS: this node has saved it, and the log does not have it yet
			     */
};

/* error: 0, or a positive errno with a sentence in `text`. */
typedef void core_member_fn(void *arg, int error, uint64_t id, const char *text);

/* Change the members. `addr`: where the other nodes reach a new or a moved one; the callback gets
 * the id of the new member. */
void core_change_member(struct core *c, enum core_member_change what, uint64_t id, const char *addr,
	core_member_fn *done, void *arg);

/* error: 0, or a positive errno with a sentence in `text`. */
typedef void core_salvage_fn(void *arg, int error, const char *text);
typedef void core_given_up_fn(void *arg, struct core_name queue, uint64_t count);

/* The log needs messages that no member can read, and this node is stalled: let the cluster go on
 * without them. That cannot be undone. A refusal is reported within the call. */
void core_salvage(struct core *c, core_salvage_fn *done, void *arg);
/* Call `each` for the queues that have messages which a salvage has given up. */
void core_given_up(struct core *c, core_given_up_fn *each, void *arg);

/* A snapshot of the state on this node's disk. */
struct core_snapshot {
	uint64_t index; /* last index of the log that it covers; 0: there is no snapshot */
	uint64_t term;
	bool no_room; /* the disk had none for the next one */
	bool faulty;  /* it is about to be replaced, perhaps at the same index */
};

void core_snapshot_newest(struct core *c, struct core_snapshot *ret_newest);
/* A reader of the snapshot `index` has found a damaged chunk or, with `file` 0, damage in the
 * snapshot itself. Returns true if the chunk may be repaired, so that the reader can wait. */
bool core_snapshot_damaged(struct core *c, uint64_t index, uint64_t file, uint64_t offset);
/* Take a snapshot soon. Returns the lowest index that it can have. */
uint64_t core_snapshot_take(struct core *c);
/* Keep the chunk files of the newest snapshot, until a call with `on` false. */
void core_snapshot_hold(struct core *c, bool on);

/* --- events --------------------------------------------------------------------------------- */

/*
 * A reader of events, as lines of JSON, beginning now. After core_events_next() or
 * core_events_pending() has said that there is nothing to read, `wake` is called once when there
 * is, never from inside a call. It may read, and may close the reader.
 */
struct core_events;

struct core_events *core_events_open(struct core *c, void (*wake)(void *arg), void *arg);
void core_events_close(struct core_events *r);
/* Begin with the oldest event that is kept. Only the rare kinds are. */
void core_events_rewind(struct core_events *r);
bool core_events_pending(struct core_events *r);
/* Get the next line with its newline, borrowed until the next call. Returns its length; 0: no event
 * now. A line also reports the events that a slow reader has missed. */
size_t core_events_next(struct core_events *r, const char **ret_line);

/* --- limits for statfs ---------------------------------------------------------------------- */

struct core_usage {
	uint64_t locks;
	uint64_t locks_max;
};

void core_usage(struct core *c, struct core_usage *ret_usage);

#endif
