/*
 * internal.h - declarations that only the files of state/ share.
 *
 *   state.c     dispatches each command by its kind; reads
 *   session.c   members, sessions, incarnations, sequence numbers
 *   lock.c      commands on a lock
 *   record.c    the same for byte ranges: conflicts, splitting, joining
 *   ranges.c    searches the held ranges
 *   deadlock.c  which tasks a wait blocks, and the search for rings of waits
 *   name.c      locks held by name; attributes, forced release
 *   delegation.c  locks that a session's node decides by itself, and their return
 *   local.c     a lock table without a log, for what a node grants under delegations
 *   uses.c      the queues and lines that clients use
 *   thin.c      what a client gets in the place of the log, and how it applies that
 *   outcome.c   outcomes of requests, until the session's node has seen them
 *   table.c     locks and claims, and the lists and hashes that they are on
 *   cluster_lease.c  the leases of the cluster
 *   lease_locks.c  lock commands that name a lease
 *   queue.c     commands on a queue
 *   queue_table.c  queues by name and serial
 *   message.c   the messages of one queue
 *   backlog_internal.h, chunk_place.c  chunks of messages on disk
 *   command_needs.c  reads the chunks that a command needs
 *   delay.c     NAME@delayed: backoff, and the end of delays
 *   label.c     public ids, unique keys and reasons of failures
 *   requeue.c   removes and requeues messages by their public ids
 *   leased.c    messages in flight under a lease
 *   finished.c  jobs that are done, with their results
 *   push_keys.c  the keys by which a repeated push is recognised
 *   queue_snapshot.c, queue_restore.c
 *   value.c     commands on the tree of values
 *   stage.c, commit.c  several changes of it in one step
 *   value_table.c  values by number and name
 *   value_index.c, value_rare.c  their hash tables; the fields that few values have
 *   data.c      the bytes of a value
 *   value_snapshot.c, value_restore.c
 *   history/    the past of values: see its internal.h
 *   token.c     the tokens of client mounts and of the HTTP API
 *   access.c    which right each command and each object needs
 *   shares.c    what each token has made
 *   listing.c   walks the locks while they change
 *   slice_digest.c  the digests that servers compare
 *   snapshot.c, restore.c
 *
 * Determinism: nothing may depend on the order of a hash table. Lists have an order that the log
 * gives: sessions by id, a session's claims by sequence number, locks by serial. A snapshot keeps
 * all three.
 */
#ifndef COORDFS_STATE_INTERNAL_H
#define COORDFS_STATE_INTERNAL_H

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "include/coordfs/util.h"

#define HASH_FUNCTION(key, len, ret_hash) ((ret_hash) = (unsigned)XXH3_64bits((key), (len)))
#define uthash_fatal(msg) check_failed(msg, __FILE__, __LINE__, __func__)
#include <uthash.h>
#include <utlist.h>

#include "core/ring.h"
#include "core/state/backlog/damage.h"
#include "core/state/leases/cluster_lease.h"
#include "core/state/slice_digest.h"
#include "core/state/values/data.h"
#include "core/state/state.h"
#include "core/state/work.h"

#define STATE_UUID_BYTES 16

/* A node that has ever opened a session, or a client while it has one. */
struct member {
	uint64_t node;
	bool client;
	bool has_uuid;
	char host[STATE_HOST_MAX + 1]; /* of its last session */
	uint8_t uuid[STATE_UUID_BYTES];
	uint32_t applies;        /* newest command format that the node can apply; 0: unknown */
	struct session *session; /* the live one, or NULL; owned by state->sessions */
	UT_hash_handle hh;       /* state->members, by node */
};

/* The position of a listing: `lock` is the last one with a serial up to `serial`, or NULL. */
struct listing {
	uint64_t serial;
	struct lock *lock; /* borrowed: lives in state->locks */
	uint64_t used;     /* state->listing_clock at the last step; the smallest is reused first */
};

struct sleeper_key {
	uint64_t session;
	uint64_t start; /* of the process */
	uint32_t pid;
	uint32_t tid; /* 0: the whole process, as no other thread of it goes on */
};

/* A thread of a session's node that waits for locks or, with tid 0, a whole process. Threads have
 * entries of their own because a process may have thousands of waiting threads, and the search
 * needs only the one that holds something. */
struct sleeper {
	struct sleeper_key key;
	struct blocked_task *tasks; /* utlist (prev, next), in the order of the waits' seq */
	UT_hash_handle hh;          /* state->sleepers */
};

/* A task that a wait blocks. */
struct blocked_task {
	struct claim *wait; /* the wait whose `blocked` has this entry */
	struct sleeper *of; /* borrowed: lives as long as it has tasks */
	uint32_t tid;
	bool alone;
	struct blocked_task *prev, *next; /* of->tasks */
};

struct blocked {
	bool report; /* a deadlock does not end the wait */
	size_t n;    /* up to CORE_BLOCKED_MAX */
	struct blocked_task tasks[];
};

/* Arbitrary: ids in use at the same time seldom share a slot. */
#define HOLDS_SLOTS 4096u

/* Counts the locks that a session's tasks hold, by process and thread id modulo HOLDS_SLOTS. */
struct holds {
	uint32_t n;
	uint32_t processes[HOLDS_SLOTS]; /* that asked for the lock, or opened the file */
	uint32_t threads[HOLDS_SLOTS];   /* that asked for the lock */
};

#define LISTINGS_MAX 8 /* arbitrary: number of concurrent listings with O(1) steps */

/* The number of locks that are names of one file. */
struct file_links {
	uint64_t id;
	size_t n;
	UT_hash_handle hh; /* state->files */
};

/* A claim of a lease on a slot of a counting lock. */
struct granted_slot {
	uint64_t serial;
	uint64_t owner;
};

struct state {
	uint64_t index;
	uint64_t value_session; /* for struct value_change. Not part of the state */
	uint64_t epoch;
	uint64_t cluster;
	uint32_t format; /* newest so far; readers of a snapshot must know it */
	bool thin;       /* of a client: see thin.h */
	struct state_limits limits;
	struct state_hooks hooks;

	struct session *sessions; /* owned; utlist, ordered by id */
	struct session *sessions_by_id;
	size_t n_sessions;
	size_t n_clients;       /* of these */
	struct member *members; /* owned; by node */
	uint64_t member_max;
	uint64_t number_max; /* state_number_used() */

	uint64_t backup_unix_ms;   /* of the last BackupSaved */
	uint64_t restored_unix_ms; /* state_restored_unix_ms() */

	struct token *tokens;    /* owned; by id, and in the order of the log */
	uint64_t tokens_version; /* the index of their last change, or of the snapshot */

	struct share unlimited;        /* of callers without limits */
	struct share *shares;          /* owned; of tokens, by name */
	uint64_t shared[SHARE_KINDS_]; /* the sum of `shares` */
	/* Borrowed from the command or record being read: the token that new objects count for.
	 * NULL or "": none. */
	const char *payer;

	struct lock *locks; /* owned; utlist, ordered by serial */
	struct lock *locks_by_name;
	size_t n_locks;
	size_t n_quiet;       /* delegated, without waiters */
	size_t n_waiters;     /* of all locks */
	struct lock *awaited; /* utlist: the locks with waiters */
	uint64_t locks_created;
	struct claim *claims;     /* of flock owners, by (session, owner); owned by their locks */
	struct sleeper *sleepers; /* uthash; owned */
	uint64_t searches;        /* number of searches for deadlocks so far */
	struct file_links *files; /* by id; owned */

	struct cluster_lease *leases; /* owned; utlist, ordered by serial */
	struct cluster_lease *leases_by_key;
	struct cluster_lease *leases_by_serial;
	size_t n_leases;
	uint64_t lease_clock_ms;
	struct granted_slot *granted_slots; /* owned: by the command being applied */
	size_t n_granted_slots, granted_slots_cap;

	struct queue *queues; /* owned; utlist, ordered by serial */
	struct queue *queues_by_name;
	struct queue *queues_by_serial;
	struct tally *queue_names;
	struct queue *removed_queues; /* owned; utlist: kept for the snapshot in progress */
	size_t n_queues;
	size_t n_delay_queues; /* of n_queues: those named NAME@delayed */
	uint64_t queues_created;
	struct backlog *backlog; /* borrowed; NULL: all messages stay in memory */
	uint64_t store_bytes;    /* of all messages, plus QUEUE_MESSAGE_OVERHEAD for each */

	struct push_key *push_keys;         /* uthash; owned */
	struct push_account *push_accounts; /* uthash; owned */

	struct leased_message *leased;          /* by public id; owned by their queues */
	struct leased_account *leased_accounts; /* uthash; owned */

	struct last_run *last_runs, *lost_last_runs; /* utlists; borrowed from their queues */

	uint64_t finished_bytes;        /* the part of store_bytes that finished jobs take */
	struct heap_node *finished_due; /* queues with finished jobs, by the time to drop some */
	struct finished_job *discarded; /* owned; by hh.next: those of removed queues */

	struct value *values; /* owned; utlist, ordered by file: the root is the first */
	struct value *stage;  /* owned; the directory of staged values: see values/stage.h */
	struct value_index values_by_file;
	struct value_index values_by_name;
	struct value *loose; /* utlist by loose_prev/loose_next: hidden, or with a draft */
	struct heap_node *expiry[EXPIRY_STAGES]; /* values with a time to live */
	struct value *ephemeral; /* utlist by maker_prev/maker_next: values with a maker */
	struct value *records;   /* utlist by run_prev/run_next: values with a last run */
	size_t n_values;
	uint64_t value_bytes; /* of all values and drafts, plus VALUE_OVERHEAD for each value */
	struct histories *histories; /* owned; NULL: no directory has one */

	/* These are not part of the state. */
	uint64_t work, slice_end, free_work; /* see work.h */
	uint64_t walk;          /* the number of the present look at the values, by a history */
	uint64_t last_dir_move; /* see state_last_dir_move() */

	/* These describe the command being applied. */
	const Wire__Command *command; /* borrowed */
	uint64_t unix_ms;
	int64_t stepped_ms;
	uint32_t n_pushed;  /* messages pushed: the low part of the next id */
	uint32_t n_granted; /* grants of one lock: the low part of the next token */

	struct state_snapshot *snap; /* borrowed: the one in progress, or NULL */
	uint32_t snap_mark;          /* number of the newest snapshot */
	/* The same for clients, who must not wait for a disk. */
	struct state_snapshot *thin_snap;
	uint32_t thin_mark;

	struct listing listings[LISTINGS_MAX];
	uint64_t listing_clock;
	struct digest_cursor digest_cursor;
};

/* The name and owner that a lock command refers to. */
struct lock_ref {
	const void *name;
	size_t name_len;
	uint64_t owner;
	Wire__LockKind kind;
	struct core_range range; /* of a record owner, if the command has a range */
};

/* The lock_ref of a command: `op` has `name`, `owner` and `kind`; further arguments initialize
 * other fields. */
#define LOCK_REF(op, ...)                                                                          \
	(&(struct lock_ref){.name = (op)->name.data,                                               \
		.name_len = (op)->name.len,                                                        \
		.owner = (op)->owner,                                                              \
		.kind = (op)->kind,                                                                \
		__VA_ARGS__})

/* A lock that an owner holds or asks for. */
struct lock_want {
	uint64_t session;
	uint64_t owner;
	bool record;
	bool shared;
	struct core_range range;
};

/* --- state.c ------------------------------------------------------------------------------ */

/* Errors as for state_apply(). Accepts NULL. */
int command_check(const Wire__Command *cmd);
void command_apply(struct state *s, uint64_t index, const Wire__Command *cmd);
void core_task_from_wire(struct core_task *t, const Wire__Task *w);
/* Set both tasks, and the name of a client. `lease_ms` must be set. */
void claim_set_tasks(struct claim *c, const Wire__Task *task, const Wire__Task *opener);

/* --- token.c ------------------------------------------------------------------------------ */

enum status token_apply(struct state *s, const struct session *of, const Wire__Command *cmd);
/* Add the token of a snapshot, if it is valid and new. */
enum status token_restore(struct state *s, const Wire__ClientToken *w);
void tokens_put(struct state_snapshot *snap);
void tokens_fini(struct state *s);

/* --- shares.c ----------------------------------------------------------------------------- */

/* command_carry_out(), within the share of the command's token. Sets `token` and `refused`. */
enum status share_carry_out(
	struct state *s, struct session *of, const Wire__Command *cmd, struct applied_command *c);
/* Count a new object for s->payer. Returns that share. */
struct share *share_charge(struct state *s, enum share_kind kind);
/* Frees a share that has nothing left. */
void share_add(struct state *s, struct share *of, enum share_kind kind, int64_t n);

/* --- session.c ---------------------------------------------------------------------------- */

void session_open(struct state *s, uint64_t index, const Wire__Command *cmd);
/* Store the newest command format that the member reported to be able to apply. */
void member_applies(struct state *s, uint64_t node, uint32_t format);
void session_end(struct state *s, const Wire__SessionEnd *end);
/* Get the session of a command and count the command; NULL: the command is late or a duplicate. */
struct session *session_accept(struct state *s, const Wire__Command *cmd);
uint32_t session_weight(uint32_t said, bool owns_nothing);
void session_set_host(struct session *session, const char *host);
enum status session_owns_nothing(struct state *s, struct session *of);
struct session *session_find(const struct state *s, uint64_t id);
/* The format of the clients for which a snapshot names none. 0.3.0 names none, but its snapshots
 * have a member of that release. */
uint32_t members_imply_format(const struct state *s);
struct member *member_find(const struct state *s, uint64_t node);
/* Add a member; `node` is new. Also used by restore. */
struct member *member_new(struct state *s, uint64_t node, bool client);
/* Add a session with the values of `from`, whose lists are empty. Its id is the largest so far, and
 * the member has no session. Also used by restore. */
struct session *session_new(struct state *s, struct member *m, const struct session *from);

/* Free a session that is on no list any more. */
void session_free(struct session *session);

/* --- uses.c ------------------------------------------------------------------------------- */

enum status session_use(struct session *of, uint32_t kind, uint64_t key);
/* Points into the session. */
void uses_to_wire(const struct session *from, Wire__SnapSession *w);
/* Returns false if the lists are invalid. */
bool uses_restore(struct session *of, const Wire__SnapSession *w);

/* --- outcome.c ---------------------------------------------------------------------------- */

/* Record an outcome that the entry being applied decided. */
void outcome_add(struct state *s, struct session *of, uint64_t seq, enum status st, uint64_t token);
/* The session's node has applied the log up to `index`: drop outcomes up to there. */
void outcomes_seen(struct session *of, uint64_t index);
bool outcome_is_awaited(const Wire__Command *cmd);
void outcomes_put(struct state_snapshot *snap, const struct session *of);
/* Returns false if the outcomes are invalid. */
bool outcomes_restore(struct state *s, const Wire__SnapOutcomes *w);

/* --- lock.c: the commands ----------------------------------------------------------------- */

bool lock_ref_is_valid(const struct lock_ref *ref);
enum status lock_acquire(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, uint64_t *ret_token);
/* Would the request have to wait? */
bool lock_waits(const struct state *s, const struct session *of, const Wire__LockAcquire *cmd);
enum status lock_cancel(
	struct state *s, struct session *of, const struct lock_ref *ref, uint64_t acquire_seq);
/* Remove a handoff that a client with limits may not make, so that the next holder gets a new
 * token. This changes the command, which clients get afterwards: they do not know its sender's
 * limits. */
void lock_limit_release(const struct state *s, const struct session *of, Wire__LockRelease *cmd);
enum status lock_release(struct state *s, struct session *of, const struct lock_ref *ref,
	const Wire__LockRelease *cmd);
enum status lock_set_value(struct state *s, struct session *of, const struct lock_ref *ref,
	const ProtobufCBinaryData *value);
/* Drop all claims of the session, call the hooks, and grant waiters. `taken_up`: the SessionOpen
 * that resumes the session, so that claims that outlive a process stay; NULL: the session ends. */
void lock_drop_session(struct state *s, struct session *of, const Wire__SessionOpen *taken_up);
/* Carry out a command of this session. `ret_token` may be NULL for one that only gives back. */
enum status command_carry_out(
	struct state *s, struct session *of, const Wire__Command *cmd, uint64_t *ret_token);
/* Drop the waits of clients of the HTTP API. */
void clients_drop_waits(struct state *s, struct session *of);
/* Drop locks by name whose makers never learned of them. */
void names_drop_unacknowledged(
	struct state *s, struct session *of, const Wire__SessionOpen *taken_up);
/* End a claim, by release or by giving up the wait; call the hooks and grant waiters. */
void claim_end(struct state *s, struct claim *c);
/* Does a holder or an earlier waiter block this waiter? */
bool waiter_blocked(const struct lock *l, const struct claim *c);
/* Turn a waiter into a holder. */
void grant_waiter(struct state *s, struct lock *l, struct claim *c);
/* Add a new claim to the waiters. */
void claim_waits(struct state *s, struct claim *c, const Wire__LockAcquire *cmd);
/* Grant the waiters that no longer have to wait, after a claim was removed or became weaker. Frees
 * the lock if it is unused. */
void lock_pump(struct state *s, struct lock *l);
/* Store the mode and the sender of the request that made or renewed `c`. */
void claim_describe(struct claim *c, const Wire__LockAcquire *cmd);
/* Call the hooks for a claim that a command made or changed, or is about to end. */
void claim_told(const struct state *s, const struct claim *c);
void claim_ends_told(const struct state *s, const struct claim *c);
uint64_t lock_next_token(struct state *s, const struct session *of);
/* May a request of this mode join the holders of a lock without record claims? */
static inline bool lock_admits(const struct lock *l, bool shared)
{
	return l->holders == NULL || (shared && l->holders->shared);
}

/* --- delegation.c ------------------------------------------------------------------------- */

/* Create a lock under a free name and delegate it to the session. Returns the token for the request
 * that led to this. */
uint64_t delegation_begin(
	struct state *s, struct session *of, uint64_t seq, const Wire__LockAcquire *cmd);
void delegation_restore(
	struct state *s, struct lock *l, struct session *of, const Wire__SnapDelegation *w);
enum status delegation_return(
	struct state *s, struct session *of, uint64_t seq, const Wire__LockReturn *cmd);
/* End all delegations of an ending session, without holders. */
void delegations_drop(struct state *s, struct session *of);

/* --- record.c ----------------------------------------------------------------------------- */

static inline bool range_is_valid(struct core_range r)
{
	return r.start <= r.end && r.end <= CORE_RANGE_MAX;
}

struct lock_want want_of(const struct claim *c);
bool want_is_own(const struct lock_want *want, const struct claim *c);
/* Does `c` belong to the same owner, and overlap `want` or touch it in the same mode? */
bool want_joins(const struct lock_want *want, const struct claim *c);
bool want_conflicts(const struct lock_want *want, const struct claim *c);
/* The holder by which the owner already has all of the range in that mode; NULL: none. */
const struct claim *lock_held(const struct lock *l, const struct lock_want *want);
/* Does a holder conflict with `want`? */
bool lock_conflicts(const struct lock *l, const struct lock_want *want);
/* The owner's first holder that want_joins() accepts; NULL: none. */
struct claim *lock_joined(const struct lock *l, const struct lock_want *want);
/* Must the request wait for a holder, or for a waiter before `end` (NULL: any waiter)? */
bool lock_blocks(const struct lock *l, const struct lock_want *want, const struct claim *end);
enum status record_acquire(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, uint64_t *ret_token);
bool record_waits(const struct lock *l, const struct session *of, const Wire__LockAcquire *cmd);
enum status record_cancel(
	struct state *s, struct session *of, const struct lock_ref *ref, uint64_t acquire_seq);
enum status record_release(struct state *s, struct session *of, const struct lock_ref *ref);
/* Make `c`, a record claim on no list of its lock, a holder. It replaces what its owner had in the
 * range. */
void record_hold(struct state *s, struct claim *c);

/* --- ranges.c ----------------------------------------------------------------------------- */

/* Add a record claim that holds. Its range and mode must not change until it is removed. */
void ranges_add(struct claim *c);
void ranges_remove(struct claim *c);
/* The first conflicting range by position; NULL: none. */
struct claim *ranges_conflict(const struct lock *l, const struct lock_want *want);
/* The owner's first range that ends at `from` or later; NULL: none. */
struct claim *ranges_own(const struct lock *l, const struct lock_want *want, uint64_t from);

/* --- deadlock.c --------------------------------------------------------------------------- */

enum status deadlock_annotate(struct state *s, struct session *of, const struct lock_ref *ref,
	const Wire__LockBlocked *cmd);
/* Set the tasks that the waiter `c` blocks. Tasks without an id are left out. */
void blocked_set(struct state *s, struct claim *c, Wire__Task *const *tasks, size_t n, bool report);
void blocked_clear(struct state *s, struct claim *c);
/* Count a claim that begins (`more`) or ceases to hold. */
void holds_count(struct claim *c, bool more);

/* --- name.c -------------------------------------------------------------------------------- */

/* Turn a lock that the session holds by name into a claim of one of its open file descriptions. */
enum status name_becomes(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, uint64_t *ret_token);
bool name_is_held(const struct state *s, const struct session *of, const ProtobufCBinaryData *name,
	uint64_t file);
enum status name_acquire(struct state *s, struct session *of, uint64_t seq,
	const Wire__LockAcquire *cmd, uint64_t *ret_token);
enum status name_cancel(
	struct state *s, struct session *of, const struct lock_ref *ref, uint64_t acquire_seq);
enum status name_release(struct state *s, struct session *of, const struct lock_ref *ref);
enum status lock_link(struct state *s, struct session *of, uint64_t seq, const Wire__LockLink *cmd,
	uint64_t *ret_token);
enum status lock_set_attr(struct state *s, const Wire__LockSetAttr *cmd);
enum status lock_break(struct state *s, const struct session *of, const Wire__LockBreak *cmd);
/* Returns false if the attributes are invalid. */
bool lock_file_from_wire(struct lock_file *f, const Wire__LockFile *w);

/* --- table.c ------------------------------------------------------------------------------ */

struct lock *lock_find(const struct state *s, const void *name, size_t name_len);
/* Add a lock under a new name. The caller must give it a holder, a delegate or a file. */
struct lock *lock_new(struct state *s, const void *name, size_t name_len, uint64_t serial);
/* Free a lock without claims. */
void lock_free(struct state *s, struct lock *l);
/* The bytes are copied. */
void lock_put_value(struct state *s, struct lock *l, const void *bytes, size_t len);
/* Set the lock's attributes as a file, copied. It has none so far. */
void lock_set_file(struct state *s, struct lock *l, const struct lock_file *file);
void lock_clear_file(struct state *s, struct lock *l);

struct claim *claim_find(const struct state *s, uint64_t session, uint64_t owner);
/* Create a claim that is on no list of the lock yet. `range` is copied; NULL: the claim is of a
 * flock owner, which has no other. Owner 0: by name. */
struct claim *claim_new(struct state *s, struct session *of, uint64_t owner, uint64_t seq,
	struct lock *l, const struct core_range *range);
/* Change the range of a record claim that holds. */
void claim_move(struct state *s, struct claim *c, struct core_range range);
/* Split a record claim that holds: the later part gets `range`. */
void claim_split(struct state *s, struct claim *c, struct core_range range);
void claim_free(struct state *s, struct claim *c);
/* Frees the memory of a claim that nothing refers to any more. */
void claim_delete(struct claim *c);
/* Remove the claim from the hash and from the lock's list, but not from its session's. */
void claim_unlink(struct state *s, struct claim *c);
void claim_to_waiters(struct state *s, struct claim *c);
/* Call it after each change of l->waiters. */
void lock_count_waiters(struct state *s, struct lock *l, size_t n);
void claim_to_holders(struct claim *c, uint64_t token);
/* Let the claim answer a newer command: it becomes the last of its session's claims. */
void claim_renew(struct claim *c, uint64_t seq);

/* --- cluster_lease.c ---------------------------------------------------------------------- */

struct cluster_lease *cluster_lease_find(const struct state *s, uint64_t serial);
/* The next four are for a command with `lease`. NULL: that lease does not exist. */
struct cluster_lease *cluster_lease_of(const struct state *s, const Wire__Command *cmd);
/* Not ST_OK: the command is refused. */
enum status cluster_lease_admit(const struct state *s, const Wire__Command *cmd);
/* Would it make a lease or a claim? */
bool cluster_lease_needs_room(const struct state *s, const Wire__Command *cmd);
/* The token of a renewal or an acquire is the index of the entry. */
enum status cluster_lease_apply(
	struct state *s, struct session *by, const Wire__Command *cmd, uint64_t *ret_token);
void cluster_lease_expire(struct state *s, const Wire__LeaseExpire *w);
/* An entry may end only one lease, or two grants of a lock could get the same token. */
void cluster_lease_end(struct state *s, struct cluster_lease *l, enum cluster_lease_event why);
/* Write the lease, unless the snapshot has it. Returns true if it was written. */
bool cluster_lease_put(struct state_snapshot *snap, struct cluster_lease *l, struct wire_buf *out);
/* Like snapshot_step_queues(), for leases. */
bool snapshot_step_leases(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped);
/* Returns false if the record is invalid. */
bool cluster_lease_restore(struct state *s, const Wire__SnapLease *w);
/* Free up to `count` leases; returns true when none is left. */
bool cluster_leases_free_some(struct state *s, size_t count);

/* --- lease_locks.c ------------------------------------------------------------------------ */

enum status lease_lock_acquire(
	struct state *s, struct cluster_lease *l, const Wire__LockAcquire *w);
enum status lease_lock_cancel(struct state *s, struct cluster_lease *l, const Wire__LockCancel *w);
enum status lease_lock_release(struct state *s, struct cluster_lease *l, const struct session *by,
	const Wire__LockRelease *w);
enum status lease_lock_set_value(
	struct state *s, struct cluster_lease *l, const Wire__LockSetValue *w);
enum status lease_locks_give_notice(
	struct state *s, const struct session *by, const Wire__LockBreak *w);
/* Note the grant of a slot. At the end of the command, lease_slots_settle() ends the lease's claims
 * on the other slots. */
void lease_slot_granted(struct state *s, const struct claim *c);
void lease_slots_settle(struct state *s);

/* --- queue.c: the commands ---------------------------------------------------------------- */

enum status queue_apply(struct state *s, const Wire__Command *cmd, uint64_t *ret_token);
/* The room that a push needs under a quota. */
uint64_t queue_push_needs(const Wire__QueuePush *cmd);
void queue_tell(const struct state *s, const struct queue_event *e);
/* Find or make the queue whose name is that of `q` with this suffix. */
struct queue *queue_beside(struct state *s, struct queue *q, const char *suffix);
/* Move `m`, a message of `from`, to the end of `to`, with its label and m->deliveries. Returns its
 * id there. Calls no hook. */
uint64_t queue_transfer(
	struct state *s, struct queue *from, struct queue *to, const struct message *m);

/* --- delay.c ------------------------------------------------------------------------------ */

/* Link NAME@delayed, which is new or restored, and NAME. false: there is no NAME. */
bool queue_link_delayed(struct state *s, struct queue *delayed);
/* Delay the message that has just failed, as the consumer wants, or else by the backoff. */
void delay_failed(struct state *s, struct queue *q, const struct queue_event *failure,
	const Wire__QueueFail *cmd);
/* Delay the message without a failure, unless this delivery has failed before. */
void delay_put_off(
	struct state *s, struct queue *q, const struct queue_event *delivery, uint64_t delay_ms);
/* End the delay of a message of this queue, which may be NAME@delayed. */
void delay_end(struct state *s, struct queue *q, const struct message *m);
/* End the delays that the command names. */
void delays_end(struct state *s, struct queue *q, const Wire__QueueAck *cmd);

/* --- label.c ------------------------------------------------------------------------------ */

/* Give a label to a message that has none. Call chunk_touch() before these three. */
void label_set(struct state *s, struct queue *q, uint64_t id, uint64_t public_id,
	struct label_texts texts);
/* Replace the texts, which may be those of the present label. */
void label_change(struct state *s, struct queue *q, uint64_t id, struct label_texts texts);
/* Note that the job has failed on this node. */
void label_add_failed_on(struct state *s, struct queue *q, uint64_t id, uint64_t node);
void label_clear(struct state *s, struct queue *q, uint64_t id);
/* The label with this key, in the queue or among its delayed messages. NULL: there is none. */
const struct label *label_of_key(const struct queue *q, struct core_bytes key);
void labels_fini(struct queue *q);

/* Append the i-th message of a push, with so many failed deliveries. Returns its id. If the
 * messages are in the store, they are the parts of `thing`. */
uint64_t queue_append_pushed(struct state *s, struct queue *q, const Wire__QueuePush *cmd,
	const struct stored_thing *thing, size_t i, uint32_t deliveries);

/* --- removals.c --------------------------------------------------------------------------- */

/* Messages with these public ids have joined `q`, or its delayed messages. */
void removals_widen(struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id);
/* Call before the message leaves `place`, which is NAME, NAME@delayed or NAME@dead. */
void removals_add(struct state *s, const struct queue *place, uint64_t id);
/* Call before all dead letters leave their queue. */
void removals_add_dead(struct state *s, struct queue *dead);
/* Messages with unknown public ids, none above `last_id`, have left `place`. */
void removals_doubt(struct state *s, const struct queue *place, uint64_t last_id);
/* The caller frees `bounds`. */
void removals_to_wire(const struct removals *r, Wire__SnapRemovals *ret_w);
/* `w` may be NULL. Returns false if the record is inconsistent. */
bool removals_restore(const struct state *s, struct removals *r, const Wire__SnapRemovals *w);

/* --- requeue.c ---------------------------------------------------------------------------- */

enum status queue_move(struct state *s, const Wire__QueueMove *cmd, uint64_t *ret_count);
/* Like queue_transfer(), and calls the hooks. */
void queue_requeue(struct state *s, struct queue *from, struct queue *to, const struct message *m);

/* --- restored_jobs.c ---------------------------------------------------------------------- */

/* Does `cmd->restore` fit the messages of the push, and the queue that it names? */
bool restored_jobs_are_valid(const Wire__QueuePush *cmd);
/* Add the jobs of a valid push. Returns the result of the command. */
uint64_t restored_jobs_add(struct state *s, struct queue *q, const Wire__QueuePush *cmd,
	const struct stored_thing *thing);

/* --- queue_table.c ------------------------------------------------------------------------ */

struct queue *queue_find(const struct state *s, const void *name, size_t name_len);
struct queue *queue_of_serial(const struct state *s, uint64_t serial);
/* Add an empty queue under a new name. */
struct queue *queue_new(struct state *s, const void *name, size_t name_len, uint64_t serial,
	const struct core_queue_attr *attr);
/* Rename a queue. No other queue has the new name. */
void queue_set_name(struct state *s, struct queue *q, const void *name, size_t name_len);
/* Remove a queue and its messages. A snapshot in progress may keep it until the snapshot ends. */
void queue_remove(struct state *s, struct queue *q);
/* Change what the queue counts against quotas. */
void queue_charge(struct state *s, struct queue *q, int64_t bytes);
/* The bytes of the queues whose names begin with `prefix`. */
uint64_t queue_bytes_under(const struct state *s, struct core_name prefix);
/* Free the removed queues that a snapshot kept. */
void queue_table_forget_removed(struct state *s);
void queue_table_fini(struct state *s);

/* --- retry.c ------------------------------------------------------------------------------ */

/* Replace the delay of a message; `delay_ms` 0: it has none. Call chunk_touch() before these two.
 */
void retry_set(struct queue *q, const struct retry *from);
void retry_clear(struct queue *q, uint64_t id);
void retries_fini(struct queue *q);

/* --- message.c ---------------------------------------------------------------------------- */

void messages_fini(struct messages *m);
/* The index of the first chunk whose last message has this id or a later one; m->n: none. */
size_t messages_chunk_from(const struct messages *m, uint64_t id);
uint64_t chunk_first_id(const struct message_chunk *c);
uint64_t chunk_last_id(const struct message_chunk *c);
bool chunk_is_at_an_end(const struct message_chunk *c);
bool chunk_is_within(const struct message_chunk *c, uint64_t first_id, uint64_t last_id);
/* Move the last few messages of a large chunk in memory to a new one. NULL: the chunk is small. */
struct message_chunk *chunk_split(struct message_chunk *c);
/* The chunk must be in memory. */
struct message chunk_message(const struct message_chunk *c, uint32_t i);
/* Append a message, whose id is the largest of the queue. The bytes are copied. */
void message_append(struct state *s, struct queue *q, const struct message *from);
/* Returns false if there is no such message. */
bool message_remove(struct state *s, struct queue *q, uint64_t id);
/* Returns the number of messages. Chunks that are within the range are not read. */
uint64_t messages_remove_range(
	struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id);
/* Returns false if there is no such message, or if `attempt` is not the next to fail. */
bool message_count_failure(struct state *s, struct queue *q, uint64_t id, uint32_t attempt);
/* Call before a change of the delay of a message that exists. */
void message_touch(struct state *s, struct queue *q, uint64_t id);
/* For restore: insert n > 0 messages between two existing ones. Returns false if they overlap
 * existing messages or do not ascend. */
bool messages_insert(struct state *s, struct queue *q, const struct message *list, size_t n);
/* The same for a chunk that is on disk; takes `c` and its copy if it returns true. */
bool messages_insert_chunk(struct state *s, struct message_chunk *c);
/* Free the messages of a chunk that is on disk. Its counts stay, and `base` is its first id. */
void chunk_unload(struct message_chunk *c);
/* Give them back. Returns false if the list does not fit the counts. */
bool chunk_reload(struct message_chunk *c, const struct message *list, size_t n);

static inline struct message_chunk *chunk_at(const struct messages *m, size_t i)
{
	return m->chunks[m->first + i];
}

/* --- command_needs.c ---------------------------------------------------------------------- */

/* Limit of the bytes that one command copies when it requeues all dead letters. Arbitrary. */
#define REQUEUE_BYTES_MAX (16u << 20)

/* Bring all messages into memory that the command may read. Returns false if some are damaged. */
bool command_read_needs(const struct state *s, const Wire__Command *cmd);

/* --- chunk_place.c ------------------------------------------------------------------------ */

/* Returns false if no chunk can have that place. */
bool chunk_place_from_wire(const Wire__SnapChunk *w, struct chunk_place *ret_place);
/* chunk_place_read() for a chunk that has a copy; it sets `denied`. */
const char *chunk_copy_read(struct message_chunk *c, const struct backlog_env *env, uint8_t *to);
/* An error of env->read(), for people. */
const char *chunk_read_error(int rc);

/* --- backlog.c, backlog_files.c ----------------------------------------------------------- */

/* What the state knows of a chunk on disk, besides its counts. */
struct chunk_copy {
	struct chunk_place place;
	struct backlog_file *file; /* borrowed; NULL: the chunk came as lost, and has no place */
	uint64_t first_id;
	uint64_t index;    /* the messages have not changed since this entry */
	uint64_t saved_at; /* the first snapshot that has found it at this place */
	enum damage_state damage;
	bool in_log;   /* damaged, and the node has not yet tried its snapshot and log */
	bool denied;   /* the last read failed for a reason that says nothing about the bytes */
	uint32_t span; /* from the first id to the last one */
	uint32_t n_noted;
	uint32_t noted[]; /* the same for each message that has a delay or a label */
};

/* These two accept NULL. */
uint32_t backlog_chunk_messages(const struct backlog *b);
void backlog_applies(struct backlog *b, uint64_t index);
/* Call after the size of a chunk or its neighbours have changed: it leaves the memory last. */
void backlog_used(struct message_chunk *c);
/* Call before a chunk is freed. */
void backlog_forget(struct message_chunk *c);
/* These five are for chunks that have a copy. For restore, enter its place; */
void backlog_adopt(struct message_chunk *c);
/* read its record, and if that fails, note the damage, which may end the copy; */
bool backlog_read(struct message_chunk *c, uint8_t *to);
/* bring its messages into memory, likewise; */
bool backlog_load(struct message_chunk *c);
/* give up the copy of a chunk in memory, before a change; */
void backlog_take_back(struct message_chunk *c);
/* move the copy out of a file that is sparse. */
void backlog_tidy(struct message_chunk *c);
/* A snapshot of this index is about to refer to the copy, and to replace the log that it comes
 * from: read it once more. Returns the bytes that were read. */
size_t backlog_verify(struct message_chunk *c, uint64_t index);

static inline bool chunk_is_damaged(const struct message_chunk *c)
{
	return c->copy != NULL && c->copy->damage != DAMAGE_NONE;
}

/* Call before the messages of a chunk are read. Returns false if the chunk is damaged. */
static inline bool chunk_need(struct message_chunk *c)
{
	return c->slots != NULL || backlog_load(c);
}

/* May snapshots for other nodes leave this chunk's messages out? */
bool chunk_travels_as_lost(const struct message_chunk *c);

/* --- salvage.c ---------------------------------------------------------------------------- */

/* Show lost messages, as to a command, or hide them, as from readers. Returns the former setting.
 * Without a salvage they stay hidden. Accepts NULL. */
bool salvage_assume(struct backlog *b, bool on);
/* Is the chunk lost, and are its messages shown? The next three are for such chunks. */
bool chunk_is_assumed(const struct message_chunk *c);
/* `id` is not beyond the chunk's range. Returns false if that message is known not to exist. */
bool lost_message_get(const struct message_chunk *c, uint64_t id, struct message *ret_message);
/* After the last one, the chunk can only be freed. */
void lost_message_remove(struct message_chunk *c, const struct message *m);
/* Returns false if that is known not to be the next attempt. */
bool lost_message_count_failure(struct message_chunk *c, const struct message *m, uint32_t attempt);
/* Make an empty chunk that of one lost message. */
void lost_message_fill(struct message_chunk *c, const struct message *m);

/* --- listing.c ---------------------------------------------------------------------------- */

/* Call before `l` leaves the list of locks. */
void listing_forget(struct state *s, const struct lock *l);

/* --- restore.c ---------------------------------------------------------------------------- */

/* Add a claim behind the others of its lock and of its session. NULL: the claim is invalid
 * there. */
struct claim *claim_restore(struct state *s, struct lock *l, const Wire__SnapClaim *w, bool holds);

/* --- snapshot.c --------------------------------------------------------------------------- */

/* The largest valid record. A full chunk of messages with the largest labels fits, as does one
 * message of the largest size; names, lock values and SNAP_CLAIMS_MAX claims are far smaller. */
#define SNAP_RECORD_BYTES_MAX (RAFT_ENTRY_BYTES_MAX + (256u << 10))
#define SNAP_RECORD_HEADER_BYTES 4u
#define SNAP_CLAIMS_MAX 64u /* of one lock in one record */

/* The position of a snapshot in the list of queues. */
struct queue_cursor {
	uint64_t created; /* queues_created at the beginning: later queues are not part of the
			     snapshot */
	struct queue *at; /* borrowed: the next queue */
	uint64_t from;    /* id from which on its messages are still to be written */
	bool removed;     /* `at` is on the list of queues removed meanwhile */
	bool done;
};

/* The position of a snapshot in the histories. */
struct history_cursor {
	uint64_t clock_us;  /* at the beginning: later entries are not part of the snapshot */
	struct history *at; /* borrowed; NULL: all done */
	uint64_t serial;    /* of its last entry that the cursor has passed */
	struct frozen_entry *frozen; /* utlist; owned: entries to be written, as they were */
};

struct state_snapshot {
	struct state *state; /* borrowed; NULL after the end was written or the state was freed */
	uint64_t index;
	bool thin;
	uint64_t limited_by;    /* state_snapshot_limit() */
	bool refers;            /* to chunks on disk */
	bool incomplete;        /* it lacks a damaged chunk */
	uint64_t records;       /* written so far */
	size_t verified_bytes;  /* of chunks on disk, in this slice */
	uint64_t locks_created; /* at the beginning: later locks are not part of the snapshot */
	struct lock *lock;      /* borrowed: the next lock; NULL: all done */
	struct cluster_lease *lease; /* borrowed: the next lease, after the locks; NULL: all done */
	struct queue_cursor queues;  /* used after the locks */
	struct value *value; /* borrowed: the next value, after the queues; NULL: all done */
	struct frozen_value *frozen;   /* utlist; owned: values to be written, as they were */
	struct history_cursor history; /* used after the values */
	struct wire_buf forced; /* records written ahead of the cursor since the last slice */
};

/* The mark of a lock, queue or value, or of the state, for this kind of snapshot. */
#define SNAP_MARK(snap, of) (*((snap)->thin ? &(of)->thin_mark : &(of)->snap_mark))
#define SNAP_HAS(snap, object) (SNAP_MARK(snap, object) == SNAP_MARK(snap, (snap)->state))
#define SNAP_DONE(snap, object) (SNAP_MARK(snap, object) = SNAP_MARK(snap, (snap)->state))

/* Like WIRE_COMMAND(), for a record of a snapshot. */
#define SNAP_RECORD(kind, field_, message)                                                         \
	(&(Wire__SnapRecord){.base = PROTOBUF_C_MESSAGE_INIT(&wire__snap_record__descriptor),      \
		.record_case = WIRE__SNAP_RECORD__RECORD_##kind,                                   \
		.field_ = (message)})

/* The size of a record, header included. */
size_t snapshot_record_bytes(const uint8_t header[SNAP_RECORD_HEADER_BYTES]);
void snapshot_pack(const Wire__SnapRecord *record, struct wire_buf *out);
/* The same, and count the record. */
void snapshot_put(
	struct state_snapshot *snap, const Wire__SnapRecord *record, struct wire_buf *out);
void snapshot_put_lock(struct state_snapshot *snap, struct lock *l, struct wire_buf *out);
void snapshot_orphan(struct state_snapshot *snap);

/* --- queue_snapshot.c --------------------------------------------------------------------- */

struct queue_wire {
	Wire__SnapQueue queue;
	Wire__QueueSummary summary;
};

/* Points into the queue. `thin`: with a summary. */
void queue_to_wire(
	const struct state *s, const struct queue *q, bool thin, struct queue_wire *ret_wire);
void snapshot_put_queue(struct state_snapshot *snap, struct queue *q, struct wire_buf *out);
void snapshot_put_chunk(struct state_snapshot *snap, struct message_chunk *c, struct wire_buf *out);
/* Pack messages of a queue as one record. */
void messages_to_record(
	const struct queue *q, const struct message *list, size_t n, struct wire_buf *out);
/* Pack a chunk into the empty `out`. The result lacks the file and the offset. */
struct chunk_copy *chunk_to_record(const struct message_chunk *c, struct wire_buf *out);
/* Write or skip one queue or chunk; returns false at the end. *ret_skipped: nothing was written. */
bool snapshot_step_queues(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped);

/* --- queue_restore.c ---------------------------------------------------------------------- */

int queue_restore(struct state *s, const Wire__SnapQueue *w);
/* Set all that the record has of a queue, except for its serial and its name. */
void queue_from_wire(struct state *s, struct queue *q, const Wire__SnapQueue *w);
int queue_restore_messages(struct state *s, const Wire__SnapMessages *w);
int queue_restore_chunk(struct state *s, const Wire__SnapChunk *w);
/* Like chunk_reload(), from what chunk_to_record() has made. */
bool chunk_from_record(struct message_chunk *c, const uint8_t *record, size_t len);
/* Call `each` for the messages of such a record, if it is valid. */
void chunk_record_each(const uint8_t *record, size_t len,
	void (*each)(void *arg, const struct message *m), void *arg);
/* At the end of the snapshot, sort the queues by serial, and link them to their delayed messages.
 * Returns false if delayed messages have no queue. */
bool queue_restore_sort(struct state *s);

/* --- value.c: the commands ---------------------------------------------------------------- */

enum status value_apply(
	struct state *s, const struct session *of, const Wire__Command *cmd, uint64_t *ret_file);
/* The session ended or was resumed: remove its hidden and staged values, and its drafts. */
void values_drop_session(struct state *s, const struct session *of);

/* These call the hooks `value_changed` and `value_announced`. */
void value_tell(const struct state *s, const struct value *name, bool gone);
void value_announce(const struct state *s, struct value_change change);
/* Call when a name in `dir` is added, changed or removed. */
void value_dir_changed(struct state *s, struct value *dir);
/* Call when `name` is added, moved or removed: advances the ctime of its value. */
void value_name_changed(struct state *s, struct value *name);
/* Give a staged value the version and the times of this command, and the attributes that a commit
 * can set. */
void value_renew(struct state *s, struct value *v, const Wire__ValueAttr *w);
/* The effects of a ValueRemove and of a ValueSetAttr that are known to be valid. */
void value_take_away(struct state *s, struct value *name);
void value_set_dir_attr(struct state *s, struct value *dir, const Wire__ValueSetAttr *cmd);

/* --- value_table.c ------------------------------------------------------------------------ */

struct value *value_find(const struct state *s, uint64_t file);
struct value *value_child(const struct state *s, uint64_t dir, struct core_name name);
/* Add the root and the stage. */
void value_table_init(struct state *s);
/* Add a value without a name. Its number is the largest so far. */
struct value *value_new(struct state *s, uint64_t file, bool directory);
/* Give a value a name, which is free, and a place, which is the largest so far. */
void value_link(
	struct state *s, struct value *v, struct value *dir, struct core_name name, uint64_t place);
/* The same for a place that follows that of `before`; NULL: it precedes all. */
void value_link_after(struct state *s, struct value *v, struct value *dir, struct core_name name,
	uint64_t place, struct value *before);
void value_unlink(struct state *s, struct value *v);
/* For restore: add the value's bytes, with all below it, to those of its directory. */
void value_tally_restored(struct value *v);
/* The bytes of the values whose paths below cache/ begin with `prefix`. */
uint64_t value_bytes_under(const struct state *s, struct core_name prefix);
/* Swap the names and places of two values. Neither is inside the other. */
void value_swap(struct state *s, struct value *a, struct value *b);
/* The value that `v` names: `v` itself, unless it is a further name. Accepts NULL. */
struct value *value_behind(const struct state *s, struct value *v);
/* Create a further name of the value `of`. It is not yet in a directory or on the value's list. */
struct value *value_new_further(struct state *s, uint64_t number, uint64_t of);
/* Add `name` as the newest further name of `v`. */
void value_add_further(struct value *v, struct value *name);
void value_stored_told(const struct state *s, const struct stored *what, enum stored_event event);
/* Is the stored part `what` at piece `i` of the value or its draft? */
bool value_has_piece(const struct value *v, size_t i, const struct stored *what);
/* Takes `data`. */
void value_set_data(struct state *s, struct value *v, struct core_data *data);
/* So many bytes were appended to its data. */
void value_grown(struct state *s, struct value *v, uint64_t bytes);
/* Set `changed_unix_ms` before: a time to live counts from then. */
void value_set_attr(struct state *s, struct value *v, struct core_cache_attr attr);
/* expiry.c: the value's time to live begins anew; 0: it has none. */
void value_set_ttl(struct state *s, struct value *v, uint64_t ttl_ms);
void value_hide(struct state *s, struct value *v, uint64_t session);
void value_show(struct state *s, struct value *v);
/* Begin a draft of a value that has none. */
void value_begin_draft(struct state *s, struct value *v, uint64_t session);
void value_draft_grown(struct state *s, struct value *v, uint64_t bytes);
void value_drop_draft(struct state *s, struct value *v);
/* Remove a value without children and further names. */
void value_remove(struct state *s, struct value *v);
/* The same for a staged one, of which no hook has heard. */
void value_discard(struct state *s, struct value *v);
/* Move the value of this name to another of its names, if it has one. Returns what has this name
 * then, for value_remove(). */
struct value *value_give_up_name(struct state *s, struct value *v);
/* Remove the name that `v` has. The value is removed with its last name. */
void value_remove_name(struct state *s, struct value *v);
/* Free up to `values` values; returns true when none is left. */
bool value_table_free_some(struct state *s, size_t values);

/* --- value_rare.c ------------------------------------------------------------------------- */

extern const struct value_rare value_no_rare;
/* Make `own_rare` valid. That of a directory or a further name always is. */
void value_own_rare(struct value *v);
/* Is any field of the two set? */
bool value_attr_is_rare(const struct core_last_run *run, const struct core_maker *maker);
bool value_needs_rare(const struct value *v);
/* Call when a use of `own_rare` has ended: frees it after the last one. */
void value_trim_rare(struct value *v);
void value_free_rare(struct value *v);

/* --- value_snapshot.c --------------------------------------------------------------------- */

/* Pieces in one record. Arbitrary: keeps a slice short. */
#define RECORD_PIECES 16u

struct bytes_record {
	Wire__SnapValueBytes wire; /* may point into `bytes` */
	uint8_t bytes[RECORD_PIECES * CORE_DATA_PIECE];
};

/* Make a record of the next pieces from `*at` on that are not zeros, and advance `*at`. Returns
 * false if none is left. */
bool data_next_record(const struct core_data *d, size_t *at, struct bytes_record *ret_record);
/* Keep the value as it is now for the snapshot. Bytes are shared, not copied. */
void value_freeze(struct state_snapshot *snap, struct value *v);
/* Drop all that was kept. */
void snapshot_thaw(struct state_snapshot *snap);
/* Like snapshot_step_queues(), for values. */
bool snapshot_step_values(struct state_snapshot *snap, struct wire_buf *out, bool *ret_skipped);

/* --- value_restore.c ---------------------------------------------------------------------- */

int value_restore(struct state *s, const Wire__SnapValue *w);
int value_restore_bytes(struct state *s, const Wire__SnapValueBytes *w);
/* Put such a record into `*d`, which has its final size. -EBADMSG, also if `*d` is NULL. */
int data_restore_record(struct core_data **d, const Wire__SnapValueBytes *w);
/* At the end of the snapshot, build the tree. Returns false if the values do not form one. */
bool value_restore_tree(struct state *s);

/* Call before every change of a value. */
static inline void value_touch(struct state *s, struct value *v)
{
	if (s->snap != NULL && v->snap_mark != s->snap_mark) {
		value_freeze(s->snap, v);
	}
	if (s->thin_snap != NULL && v->thin_mark != s->thin_mark) {
		value_freeze(s->thin_snap, v);
	}
}

/* Call before every change of a queue, except of its messages. */
static inline void queue_touch(struct state *s, struct queue *q)
{
	if (s->snap != NULL && q->snap_mark != s->snap_mark) {
		snapshot_put_queue(s->snap, q, &s->snap->forced);
	}
	if (s->thin_snap != NULL && q->thin_mark != s->thin_mark) {
		snapshot_put_queue(s->thin_snap, q, &s->thin_snap->forced);
	}
}

/* Call before a chunk of messages is removed as a whole. */
static inline void chunk_save(struct state *s, struct queue *q, struct message_chunk *c)
{
	queue_touch(s, q);
	if (s->snap != NULL && c->snap_mark != s->snap_mark) {
		snapshot_put_chunk(s->snap, c, &s->snap->forced);
	}
}

/* Call before every change of a chunk of messages, which is in memory. */
static inline void chunk_touch(struct state *s, struct queue *q, struct message_chunk *c)
{
	chunk_save(s, q, c);
	if (c->copy != NULL) {
		backlog_take_back(c);
	}
}

/* Call before every change of a lock or its claims. */
static inline void lock_touch(struct state *s, struct lock *l)
{
	if (s->snap != NULL && l->snap_mark != s->snap_mark) {
		snapshot_put_lock(s->snap, l, &s->snap->forced);
	}
	if (s->thin_snap != NULL && l->thin_mark != s->thin_mark) {
		snapshot_put_lock(s->thin_snap, l, &s->thin_snap->forced);
	}
}

/* The steady time of the command being applied. */
static inline uint64_t steady_ms(const struct state *s)
{
	return log_time_steady(state_time(s));
}

/* The format that clients must know. It stops those before 0.5.0 as soon as such members stop. */
static inline uint32_t thin_format(const struct state *s)
{
	return s->format >= WIRE_FORMAT_LEASES ? WIRE_FORMAT_LEASES
					       : MIN(s->format, WIRE_FORMAT_CLIENTS);
}

#endif
