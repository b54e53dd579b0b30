/*
 * state.h - the replicated state machine: sessions, views, locks, queues, values.
 *
 * Pure and deterministic: every node applies the same commands in log order and must reach the same
 * state, so nothing here depends on the time, a random number or the order of a hash table. The
 * state machine knows nothing of leaders, frames or open files. It reports the effects of a command
 * through struct state_hooks, during state_apply().
 *
 * A session belongs to one node, and each incarnation of it to one process of that node:
 *
 *   SessionOpen ----> LIVE(incarnation = index of the open) --SessionEnd--> gone
 *                      |  ^
 *                      +--+ SessionOpen{resume}: same id, new incarnation
 *
 * When a session is resumed, its node runs a new process. Claims of open file descriptions are
 * dropped, since these ended with the old process. Locks held by name or by clients with leases
 * stay, except the locks by name that the open lists as `unacknowledged`: their creators never
 * learned that they got them.
 *
 * SessionOpen without resume, for a node with a live session, ends that session first. SessionOpen
 * has no effect if the live session is not of the incarnation that it `replaces`, or if the node id
 * belongs to another data directory.
 *
 * Commands of a session carry (incarnation, seq) and take effect only if the incarnation is the
 * live one and seq is the next: a command that arrives twice or late is applied once or never.
 *
 * The view (epoch, live sessions of members) changes with each open and end of a member's session;
 * the epoch is the index of that entry. The session of a client mount is no part of the view, and
 * the state forgets the client with its session.
 */
#ifndef COORDFS_STATE_H
#define COORDFS_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/core.h"
#include "include/coordfs/status.h"
#include "include/coordfs/token.h"
#include "core/state/backlog/backlog.h"
#include "core/state/locks/lock.h"
#include "core/state/queues/queue.h"
#include "core/state/shares.h"
#include "core/state/values/value.h"
#include "core/wire.h"

/* Entries of SessionOpen.unacknowledged that are read; further ones are ignored. */
#define STATE_CREATES_MAX 64u

/* Bytes of a host name, without the NUL. */
#define STATE_HOST_MAX 64u

struct cluster_lease;
struct holds;
struct rights_wire;
struct state;

/* What a client may have without a log entry (uses.c). */
enum use_kind {
	USE_QUEUE, /* pops of a queue; the key is its serial */
	USE_LINE,  /* the line of a name in cache/ */
	USE_KINDS_
};

/* Keys of one kind that are known one by one. Arbitrary: each costs its client a commit. */
#define USES_MAX 64u
#define USE_ALL 0 /* the key that stands for all of its kind */

struct uses {
	size_t n[USE_KINDS_];
	uint64_t keys[USE_KINDS_][USES_MAX];
};

/* These two accept NULL. */
bool uses_have(const struct uses *u, enum use_kind kind, uint64_t key);
bool uses_any(const struct uses *u, enum use_kind kind);
void uses_add(struct uses *u, enum use_kind kind, uint64_t key);

/* The result of a session's request, for a node that got a snapshot instead of applying the command
 * (outcome.c). */
struct outcome {
	uint64_t index; /* of the entry that decided it */
	uint64_t seq;   /* of the request */
	uint64_t token; /* of a grant, else 0 */
	enum status status;
	struct outcome *prev, *next; /* session->outcomes */
};

struct session {
	uint64_t id;          /* index of the entry that opened it */
	uint64_t incarnation; /* index of the last open or resume */
	uint64_t node;
	uint64_t nonce;
	uint64_t last_seq;  /* of the last command applied in this incarnation */
	uint64_t began_seq; /* last_seq when this incarnation began; not 0 only after a takeover */
	bool takeover;      /* this incarnation has taken over all that the former one had */
	uint64_t last_upload; /* of a client: the highest that was accepted in this incarnation */
	uint64_t opened_unix_ms;
	uint32_t ttl_ms;
	uint32_t weight; /* in the ring: 0..RING_WEIGHT_MAX; 0 for a client */
	bool client;
	bool is_lease; /* it is the first member of a struct cluster_lease, and on no list here */
	char host[STATE_HOST_MAX + 1]; /* empty: unknown */
	struct uses *uses;             /* owned; NULL: nothing, or no client */
	struct holds *holds;           /* private to state/: owned; NULL: it holds nothing */
	struct claim *claims;          /* utlist, by session_prev/session_next, in order of seq */
	size_t n_claims;
	struct lock *delegations; /* utlist, by delegate_prev/delegate_next, in order of serial */
	size_t n_delegations;
	struct outcome *outcomes;    /* utlist, by index; owned */
	struct session *prev, *next; /* all sessions, ordered by id */
	UT_hash_handle hh;           /* private to state/: by id */
};

enum session_event {
	SESSION_OPENED,
	SESSION_RESUMED,
	SESSION_CLOSED, /* ended by its node, or replaced by an open without resume */
	SESSION_EXPIRED,
};

enum cluster_lease_event {
	CLUSTER_LEASE_RENEWED, /* or made */
	CLUSTER_LEASE_ENDED,   /* by its owner, or because its HTTP token has ended */
	CLUSTER_LEASE_EXPIRED,
};

/* One wait in a deadlock, which is a ring of waits. */
struct deadlock_wait {
	const struct claim *wait;
	/* The holder that `wait` waits for, and whose release the next wait of the ring prevents.
	 * NULL: `wait` is queued behind the next one. */
	const struct claim *holder;
};

struct applied_command {
	const Wire__Command *command;
	uint64_t node;     /* of the session; 0: SessionOpen, SessionEnd */
	uint64_t last_seq; /* SessionOpen: of the session that the command found */
	enum status status;
	uint64_t token;
	bool refused; /* by the rules or the quota of its sender: it has done nothing */
	const struct access *lacks; /* with ST_FORBIDDEN */
	/* It opens or ends the session of a client, and that changes nothing in the tree. */
	bool of_idle_client;
};

struct state_hooks {
	void *ctx;
	/* A session's command was applied; SessionOpen and SessionEnd are not reported here. After
	 * ST_WAITING, granted() may follow. `token`: of the grant, the serial of the queue that was
	 * asked for, the id of the first message pushed, or the number of the value; else 0. */
	void (*result)(
		void *ctx, uint64_t incarnation, uint64_t seq, enum status st, uint64_t token);
	/* A waiting claim has become a holder. */
	void (*granted)(void *ctx, const struct lock *lock, const struct claim *claim);
	/* A claim ends because its session ended or was resumed; called before it is freed. */
	void (*dropped)(void *ctx, const struct lock *lock, const struct claim *claim);
	/* An opened or resumed session is reported after the change took effect. A closed or
	 * expired one is reported before it is freed: its claims are already dropped, it has left
	 * the list, and the epoch is the new one. */
	void (*session)(void *ctx, const struct session *s, enum session_event what);
	/* A lease is reported after a renewal. One that ends is reported before it is freed: its
	 * claims are already dropped, and state_lease() does not find it. */
	void (*lease)(void *ctx, const struct cluster_lease *l, enum cluster_lease_event what);
	/* A command made a claim or changed its mode; the claim holds or, with token 0, waits.
	 * Claims on a delegated lock are reported when the delegation ends, since only then is it
	 * known whether they must wait; claims that end earlier are not reported. */
	void (*claimed)(void *ctx, const struct lock *lock, const struct claim *claim);
	/* A command ends a claim, by release or by giving up the wait; called before the claim is
	 * freed. */
	void (*released)(void *ctx, const struct lock *lock, const struct claim *claim);
	/* Each wait of `ring` waits for the next one, and the last for the first, which closed the
	 * ring. `ends`: the first wait is about to fail with ST_DEADLOCK; called before its claim
	 * is freed. */
	void (*deadlock)(void *ctx, const struct deadlock_wait *ring, size_t n, bool ends);
	/* A forced release ends a holder whose session goes on; called before it is freed. */
	void (*broken)(void *ctx, const struct lock *lock, const struct claim *claim);
	/* Called after the last broken() of a command: `by` is the session of the operator,
	 * `n` the number of holders that it ended. */
	void (*forced)(void *ctx, const struct lock *lock, const struct session *by, uint32_t uid,
		size_t n);
	void (*queue)(void *ctx, const struct queue_event *e);
	/* A delegated lock got its first waiter, so its node has to return it. */
	void (*recalled)(void *ctx, const struct lock *lock);
	/* A delegation ended, and a claim that waited for that is answered without becoming a
	 * holder: ST_BUSY; or ST_OK for a test without conflict, and for a request that one of the
	 * owner's holders already covers (`token`: of that holder). Called before the claim is
	 * freed. */
	void (*decided)(void *ctx, const struct lock *lock, const struct claim *claim,
		enum status st, uint64_t token);
	/* A node returned a delegated lock and listed this claim as a holder. */
	void (*returned)(void *ctx, const struct lock *lock, const struct claim *claim);
	/* A name has a value with other bytes than before, or a new directory. `gone`: the name is
	 * about to be removed. Values that are still hidden are not reported. */
	void (*value_changed)(void *ctx, const struct value *name, bool gone);
	/* Any change of a value or directory, also of a hidden one. */
	void (*value_announced)(void *ctx, const struct value_change *change);
	/* A value that is no directory is about to be removed, with its bytes. */
	void (*value_gone)(void *ctx, const struct value *v);
	/* Bytes of values in the store: called for a whole thing when its command is applied, and
	 * for each part when it leaves the state. */
	void (*value_stored)(void *ctx, const struct stored *what, enum stored_event event);
	/* A member that was known before reports that it can apply a newer command format. */
	void (*upgraded)(void *ctx, uint64_t node);
	/* A member's weight has changed, which begins a view. */
	void (*reweighted)(void *ctx);
	/* Called last for each command that was not late or a duplicate. */
	void (*applied)(void *ctx, const struct applied_command *c);
	/* For the summaries of queues: when the oldest message was pushed. */
	uint64_t (*oldest_unix_ms)(void *ctx, const struct queue *q);
};

struct state_limits {
	size_t locks_max;          /* default 16 Mi: ST_NO_SPACE beyond */
	size_t waiters_max;        /* of one lock; default and maximum 1 Mi: see LOCK_TOKEN_SHIFT */
	size_t session_claims_max; /* default 16 Mi */
	size_t records_max;        /* claims of a lock with byte ranges; default 8192 */
	size_t queues_max;         /* default 1 Mi; queues of dead letters may exceed it */
	size_t push_keys_max;      /* default PUSH_KEYS_MAX */
	size_t values_max;         /* default 16 Mi, including directories */
};

void state_limits_default(struct state_limits *l);
/* `limits` NULL: the defaults. `hooks` may be NULL, and so may each hook. Every node must have the
 * same limits, since they decide the results of commands. */
struct state *state_new(const struct state_limits *limits, const struct state_hooks *hooks);
void state_free(struct state *s);
/* Free a part of the state: up to `locks` locks and, after the last lock, as many values. The state
 * is unusable from then on. Returns true when everything is freed. */
bool state_free_some(struct state *s, size_t locks);
/* Keep the middle of long queues in `b`, which may be NULL. The state has no queue yet. */
void state_set_backlog(struct state *s, struct backlog *b);
/* Replace the hooks, as after a restore. */
void state_set_hooks(struct state *s, const struct state_hooks *hooks);

/*
 * Apply one committed command. `index` grows from call to call. A command with invalid content (a
 * name too long, owner 0) is refused with a status, the same on every node.
 *
 * -EBADMSG      not a Command: impossible in a log whose checksums are right; the node stops
 * -EPROTO       a newer format than this program knows; the node stops and reports that
 * -EAGAIN       it needs messages of a damaged chunk (damage.h); nothing has changed
 * -EINPROGRESS  the slice is over (work.h): give the same entry again in the next one
 */
int state_apply(struct state *s, uint64_t index, const void *command, size_t len);
/* A time of the cluster's clock. */
struct log_time {
	uint64_t unix_ms;
	int64_t stepped_ms; /* by how much that clock has been set forward, in all */
};

/* The *steady* time, which a step of the clock does not change. Delays and times to live are
 * measured in it. Until the first step, it is the Unix time. */
static inline uint64_t log_time_steady(struct log_time t)
{
	return t.unix_ms - (uint64_t)t.stepped_ms;
}

/* The sender that a command names, and what the log must know of it. */
struct state_origin {
	uint64_t session; /* the sender or, with SessionEnd, the session to end; 0: SessionOpen */
	uint64_t incarnation;
	uint64_t seq;  /* 0: SessionOpen, SessionEnd */
	uint64_t node; /* SessionOpen: the node that opens the session; else 0 */
	bool has_uuid; /* SessionOpen: it names the node's data directory */
	uint8_t uuid[16];
	uint32_t format;
	/* The command only releases something, or reports on it. Such commands may use the space
	 * that is reserved on a full disk. */
	bool gives_back;
	bool sets_history;
	bool has_quota;   /* its `bearer` has one */
	bool moves;       /* see state_amend_move() */
	bool of_lease;    /* the leader must set `lease_clock_ms` */
	bool is_stored;   /* its bytes are in the store */
	bool for_members; /* a client must not send it */
	bool for_clients; /* a member must not send it */
	bool has_author;  /* see command_has_author() */
	bool is_vouched;  /* it has `limited_by` or `client_token`, which only the leader may set */
	struct log_time time;
};

/* Check whether state_apply() would accept the command; returns the same errors. A command that it
 * refuses must not get into the log: every node would stop there. */
int state_vet(const void *command, size_t len, struct state_origin *ret_origin);
/* For the leader, before it appends a QueueMove. The sender has not read these messages, so they
 * may be lost, and no node could apply the command: turn it into a refusal if they are damaged
 * here. For a skip, fill in the lost messages. Returns the new command, which the caller frees;
 * `data` NULL: no change. */
ProtobufCBinaryData state_amend_move(const struct state *s, const ProtobufCBinaryData *command);
/* Advance the index past an entry that is no command. */
void state_skip(struct state *s, uint64_t index);
/* For the restore of a backup: advance it past entries that may have pushed jobs. */
void state_skip_lost(struct state *s, uint64_t index);

uint64_t state_index(const struct state *s);
/* Is this called from a hook, in the middle of a command? */
bool state_is_applying(const struct state *s);
/* The command that is being applied, or NULL. */
const Wire__Command *state_command(const struct state *s);
uint64_t state_epoch(const struct state *s);
/* The newest format among the commands applied so far, without pushes; at least WIRE_FORMAT. */
uint32_t state_format(const struct state *s);
/* The id of the cluster, which is the nonce of its first SessionOpen; 0: there was none yet. */
uint64_t state_cluster(const struct state *s);
/* The time in the command being applied, or in the last one. */
uint64_t state_unix_ms(const struct state *s);
/* When the last backup was saved. 0: never, or the state is a client's. */
uint64_t state_backup_unix_ms(const struct state *s);
/* When the cluster was made from a backup. 0: it was not. */
uint64_t state_restored_unix_ms(const struct state *s);
void state_set_restored(struct state *s, uint64_t unix_ms);
struct log_time state_time(const struct state *s);

const struct session *state_session(const struct state *s, uint64_t id);
/* The same, or the session of the lease with this serial: the `session` of a claim is either. */
const struct session *state_claimant(const struct state *s, uint64_t id);
const struct session *state_session_of_node(const struct state *s, uint64_t node);
/* The session with the smallest id; ->next leads to the others. NULL: none. */
const struct session *state_sessions(const struct state *s);
size_t state_n_sessions(const struct state *s);
size_t state_n_clients(const struct state *s); /* of these sessions */
/* The latest outcome of the session's request `seq`; NULL: none, or the session's node has
 * acknowledged it. For nodes that got a snapshot; nodes that apply commands learn outcomes from the
 * hooks. */
const struct outcome *state_outcome(const struct session *of, uint64_t seq);

/* NULL: the lock is free and not permanent. */
const struct lock *state_lock(const struct state *s, const void *name, size_t name_len);
const struct lock *state_locks(const struct state *s); /* all, by ->next, in order of creation */
size_t state_n_locks(const struct state *s);
/* The number of delegated locks without waiters. Only their nodes know whether they are held. */
size_t state_n_quiet(const struct state *s);
/* Requests that wait, for any lock. */
size_t state_n_waiters(const struct state *s);
/* The first lock that has waiters; `awaited_next` has the others, in no order that nodes share. */
const struct lock *state_awaited_locks(const struct state *s);
/*
 * The first lock, in order of creation, whose serial is above `serial`; NULL: none. For listings
 * that go on while locks are created and freed: each step passes the serial that the previous step
 * returned. The positions of the last few listings are remembered, so that such a step is O(1);
 * with more listings at a time, or after a jump, the call walks the list.
 */
const struct lock *state_lock_after(const struct state *s, uint64_t serial);
/* The claim of a flock owner; NULL: none. */
const struct claim *state_claim(const struct state *s, uint64_t session, uint64_t owner);
/* The claim by which the owner holds all of `range` in that mode; NULL: none. */
const struct claim *state_record_held(const struct lock *l, uint64_t session, uint64_t owner,
	struct core_range range, bool shared);
/* The first holder, by range, that conflicts with such a request; NULL: none. */
const struct claim *state_record_conflict(const struct lock *l, uint64_t session, uint64_t owner,
	struct core_range range, bool shared);

/* Can a wait that blocks this task delay a release? True if the task holds a lock; sometimes also
 * if it holds none. */
bool state_may_hold(const struct state *s, uint64_t session, const struct core_blocked *task);

/* Get the tasks that the wait blocks, as its node reported them: up to CORE_BLOCKED_MAX. Returns
 * their number. */
size_t state_blocked(const struct claim *waiter, struct core_blocked *ret_tasks);
/* The claim by which the lock is held by name; NULL: none. */
static inline const struct claim *lock_named_by(const struct lock *l)
{
	return l->holders != NULL && l->holders->name ? l->holders : NULL;
}
/* The number of locks that are names of the file `id`, which is not 0. */
size_t state_links(const struct state *s, uint64_t id);

/* NULL: there is none. */
const struct queue *state_queue(const struct state *s, const void *name, size_t name_len);
const struct queue *state_queue_of_serial(const struct state *s, uint64_t serial);
const struct queue *state_queues(const struct state *s); /* all, by ->next, in order of creation */
size_t state_n_queues(const struct state *s);
/* The same without those named NAME@delayed, which users see as a part of NAME. */
size_t state_n_listed_queues(const struct state *s);
uint64_t state_queues_created(const struct state *s); /* the largest serial so far */
/* Bytes of all messages and values, including a fixed overhead for each. */
uint64_t state_store_bytes(const struct state *s);
/* The same without finished jobs, if these are dropped for room: new data must fit beside this. */
uint64_t state_pinned_bytes(const struct state *s);

/* NULL: there is none. */
const struct value *state_value(const struct state *s, uint64_t file);
const struct value *state_value_named(const struct state *s, uint64_t dir, struct core_name name);
/* The same, but for a further name this is the struct of that name, not the value: see value.h. */
const struct value *state_name(const struct state *s, uint64_t dir, struct core_name name);
/* The same for the name that has this line of the cache (core/cache/internal.h). */
const struct value *state_name_of_line(const struct state *s, uint64_t line);
/* All values by ->next, the root first, including further names, which have no bytes. */
const struct value *state_values(const struct state *s);
/* The value after `file` in that list. If `file` has been removed, the call walks the list. */
const struct value *state_values_after(const struct state *s, uint64_t file);
/* No later entry of the log has moved a directory. */
uint64_t state_last_dir_move(const struct state *s);
size_t state_n_values(const struct state *s);
uint64_t state_value_bytes(const struct state *s);
/* Call `tell` for each piece of the value and its draft that is in the store; returns their
 * count. */
size_t state_value_stored(
	const struct value *v, void (*tell)(void *arg, const struct stored *what), void *arg);
/* The first entry of the directory after `place`, which may be a further name; NULL: none. A step
 * is O(1) if the directory has one listing at a time, or the entry at `place` was created there. */
const struct value *state_value_after(
	const struct state *s, const struct value *dir, uint64_t place);

struct expiry_time {
	uint64_t steady_ms; /* of the cluster: see log_time_steady() */
	uint64_t own_ms;    /* of the node's monotonic clock */
};

/* Find a limited number of the values whose time to live is over. Call it regularly. */
void state_find_expired(struct state *s, struct expiry_time now);
/* The next value that was found, or NULL. If it stays, it is found again after a while. */
const struct value *state_value_expired(struct state *s, struct expiry_time now);
/* The first value with a last run, or NULL; the others follow by `rare->run_next`. */
const struct value *state_values_with_runs(const struct state *s);
/* The first ephemeral value, or NULL; the others follow by `rare->maker_next`. */
const struct value *state_values_ephemeral(const struct state *s);
/* The session that keeps a value with this mark; NULL: there is none. */
const struct session *state_maker_session(const struct state *s, const struct core_maker *mark);
/* Remove all ephemeral values, outside of the log: for the restore of a backup. */
void state_drop_ephemeral(struct state *s);

/* The tokens of the cluster, expired or not: see coordfs/token.h. NULL: there is none. */
const struct core_token *state_token(const struct state *s, uint64_t id);
const struct core_token *state_token_after(const struct state *s, const struct core_token *after);
uint64_t state_tokens_version(const struct state *s);
/* token_scope() of the token `id`; `id` itself if there is no such token. */
uint64_t state_scope(const struct state *s, uint64_t id);
/* The next client token of this scope that is valid at `unix_ms`. `after` NULL: the first. */
const struct core_token *state_token_of_scope(
	const struct state *s, uint64_t scope, const struct core_token *after, uint64_t unix_ms);
size_t state_n_tokens(const struct state *s); /* with revoked and expired ones */
static inline bool token_has_expired(const struct core_token *t, uint64_t unix_ms)
{
	return t->expires_unix_ms != 0 && t->expires_unix_ms <= unix_ms;
}
/* The format in which to send a command that adds or revokes a token. */
uint32_t token_format(const Wire__Command *cmd);
/* The result points into the token, and into `ret_rights`. */
void token_to_wire(
	const struct core_token *from, Wire__ClientToken *ret_wire, struct rights_wire *ret_rights);

/* The UUID (16 bytes) of the data directory that the node id belongs to; NULL: unknown. */
const uint8_t *state_member_uuid(const struct state *s, uint64_t node);
/* The host name of a member, also a dead or removed one, or of a live client; "": unknown. */
const char *state_member_host(const struct state *s, uint64_t node);
/* The newest command format that the member reported to be able to apply; 0: none reported. */
uint32_t state_member_applies(const struct state *s, uint64_t node);
/* A configuration has had this node id, even if the node has never opened a session. Not part of
 * the digest: nodes start with different configurations. */
void state_number_used(struct state *s, uint64_t node);
/* The highest node id ever seen; ids are not reused. */
uint64_t state_member_max(const struct state *s);

/* A claim as snapshots and returned delegations encode it; points into the claim. */
struct claim_wire {
	Wire__SnapClaim claim;
	Wire__Task task;
	Wire__Task opener;
};

void claim_to_wire(const struct claim *from, struct claim_wire *ret_wire);
/* `w` NULL: an unknown task. */
void core_task_from_wire(struct core_task *t, const Wire__Task *w);
void core_task_to_wire(const struct core_task *from, Wire__Task *ret_wire);

/* --- snapshots ------------------------------------------------------------------------------
 *
 * A snapshot has the state as of state_snapshot_begin(), but is written in slices, between which
 * commands are applied: an object that is about to change is written before the change, unless it
 * was written already. A thin one may be taken beside a whole one. state_snapshot_begin() writes
 * all members and sessions: one per node or client.
 *
 * Format: records of a 4-byte little-endian length and a packed SnapRecord. First SnapHeader,
 * SnapMembers, SnapHistories, SnapSessions and SnapOutcomes; then SnapLeases, SnapLocks,
 * SnapQueues, SnapMessages, SnapValues, SnapHistoryEntries and SnapValueBytes in any order; then
 * SnapEnd. A lock with many claims takes several records; locks follow their leases, messages their
 * queue, and bytes, in pieces, their value or entry.
 */
struct state_snapshot;

struct state_snapshot *state_snapshot_begin(struct state *s);
/* The same, with a SnapChunk in the place of each chunk that is on disk: see backlog.h. */
struct state_snapshot *state_snapshot_begin_referring(struct state *s);
/* The same for a client: see thin.h. */
struct state_snapshot *state_snapshot_begin_thin(struct state *s);
/* Leave out the values of locks that this token may not read. Call it before the state changes. */
void state_snapshot_limit(struct state_snapshot *snap, uint64_t token);
/* Has it met a damaged chunk that it would have to contain? Then it must be given up. */
bool state_snapshot_is_incomplete(const struct state_snapshot *snap);
uint64_t state_snapshot_index(const struct state_snapshot *snap);
/* Append a slice of about `budget_bytes`, at least one record, to `out`, and the records that
 * changes have forced since the last slice. Returns false after the end of the snapshot. */
bool state_snapshot_next(struct state_snapshot *snap, size_t budget_bytes, struct wire_buf *out);
/* Free the snapshot, complete or not. Accepts NULL. */
void state_snapshot_free(struct state_snapshot *snap);

/* Builds a state from the bytes of a snapshot, fed in pieces of any size. Damaged input is refused,
 * never fatal. A snapshot above the limits is accepted: they apply to new requests only. */
struct state_restore;

struct state_restore *state_restore_new(const struct state_limits *limits);
/* The same for a client: see thin.h. */
struct state_restore *state_restore_new_thin(const struct state_limits *limits);
/* Like state_set_backlog(), before the first byte is fed. */
void state_restore_set_backlog(struct state_restore *r, struct backlog *b);
/* -EBADMSG damaged, -EPROTO newer format, -EUCLEAN a chunk file is missing or too short. */
int state_restore_feed(struct state_restore *r, const void *data, size_t len);
/* Get the state, without hooks, when all bytes were fed. -EBADMSG: the end is missing. Always frees
 * `r`. */
int state_restore_end(struct state_restore *r, struct state **ret_state);
void state_restore_free(struct state_restore *r);

#endif
