/*
 * sim.h - runs a whole cluster in one thread, on virtual time, from one seed.
 *
 * The nodes are the real ones (core/node/node.h). The simulator replaces their surroundings: the
 * network, the disks, the clocks and the processes that take locks. All random numbers come from
 * the seed, so a run depends only on its seed, and a seed that fails will fail again (`sim --seed S
 * --trace`).
 *
 * Checks run during the simulation. watch.c checks consensus; model.c compares the state of the
 * nodes with a sequential model; holds.c checks the guarantees of locks in virtual real time;
 * heal.c checks that the cluster recovers in time after the faults have stopped. A failed check
 * ends the process through sim_fail().
 *
 * A new feature of locks needs changes in these places:
 *   - a command of the log: a case in model.c (model.h says how);
 *   - another kind of claim: processes that make such claims, and their behaviour, as in owners.c
 *     and owner_minds.c for byte ranges; what such a process may rely on, as a struct sim_grip, in
 *     party_of_*() of holds.c; and how holds_match() finds the claim's process;
 *   - a status that ends a request: refused() in owners.c, lock_answered() in clients.c;
 *   - something that must have ended after recovery: clients_are_well() and let_go() in heal.c;
 *   - a bug that the checks must find: a bit in one of the plant.h files, and a line in plants.c.
 * A feature that only some runs have gets a bit in enum sim_feature, and a line in mix.c. Any
 * change of the core changes what a seed does, so no test may depend on a certain seed.
 *
 *     world.c                  time, random numbers, the queue of events, the trace
 *     net.c                    streams between nodes
 *     mounts.c                 client mounts, and their links
 *     disk.c, snapfile.c       a node's log, vote and snapshots on disk
 *     chunkfile.c              its backlog on disk, in some runs
 *     cluster.c                the processes of the nodes and their clocks; struct env
 *     wall_clocks.c            wall clocks that are wrong and jump; checks of the cluster's time
 *     addresses.c              where servers listen; an operator who replaces and moves them
 *     clients.c, minds.c       open files that use flock(2); when they do what
 *     families.c               processes that lock several files one after the other
 *     owners.c, owner_minds.c  owners of byte ranges; when they do what
 *     makers.c                 users who lock by name
 *     reads.c                  checks that only a current leader answers keep-alives
 *     refusals.c               checks that a refused lock was taken
 *     mix.c, profile.c         the features and the cluster that a seed stands for
 *     chaos.c, moments.c       the faults that strike it: at any time, and at fragile moments
 *     restarts.c               options that change when a node restarts
 *     takeovers.c              planned restarts, and processes that take a mount over
 *     jobs.c, jobs_check.c, jobs_order.c    producers and consumers of queues: see jobs.h
 *     store.c                  the store for messages and values, in some runs
 *     values.c, values_check.c, links.c     readers and writers of cached values: see values.h
 *     historians.c             readers of the past of values: see historians.h
 *     tours.c, tour_*.c        users who call the rarer operations: see tours.h
 *     operations.c             checks that the seeds call every operation of include/coordfs/
 *     scenario.c               runs scripts
 *     main.c                   runs many seeds, several at a time
 */
#ifndef COORDFS_SIM_H
#define COORDFS_SIM_H

#include <setjmp.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/core.h"
#include "include/coordfs/util.h"
#include "core/base/env.h"
#include "core/node/node.h"
#include "core/raft/raft.h"
#include "core/state/state.h"
#include "tests/lib/chunk_model.h"
#include "tests/lib/journal_model.h"
#include "tests/lib/lock_model.h"
#include "tests/sim/wall_clocks.h"
#include "tests/sim/ephemeral.h"
#include "tests/sim/lease_holders.h"
#include "tests/sim/operations.h"

#define SIM_IDS_MAX 10      /* ids 1..10: up to five at first, the others join */
#define SIM_CLIENTS_MAX 128 /* arbitrary */
#define SIM_FAMILIES_MAX 32 /* arbitrary */
#define SIM_FAMILY_FILES 3  /* files that a family has open */
#define SIM_LOCKS_MAX 16    /* arbitrary */
#define SIM_OWNERS_MAX 32   /* arbitrary */
#define SIM_THREADS 3       /* of an owner, with one request each */
#define SIM_BYTES LOCK_MODEL_BYTES
#define SIM_CLIENT_PID 1000u
#define SIM_OWNER_PID 2000u
#define SIM_THREAD_TID 3000u
#define SIM_MS UINT64_C(1000)

struct sim;
struct sim_node;

/* For each client, the number of its uses of locks that a node or a lock knows to be over
 * (refusals.c). */
struct sim_uses {
	uint32_t over[SIM_CLIENTS_MAX];
};

/* --- random numbers (world.c) -------------------------------------------------------- */

struct rng {
	uint64_t state;
};

uint64_t rng_next(struct rng *r);
/* A number in 0..n-1; n > 0. */
uint64_t rng_below(struct rng *r, uint64_t n);
/* A number in low..high, both included. */
uint64_t rng_between(struct rng *r, uint64_t low, uint64_t high);
/* A number in low..high, in which each power of two is equally likely; low > 0. */
uint64_t rng_magnitude(struct rng *r, uint64_t low, uint64_t high);
bool rng_permille(struct rng *r, unsigned permille);
/* An index into `weights`, of which at least one is not 0. */
size_t rng_weighted(struct rng *r, const unsigned *weights, size_t n);

/* --- events (world.c) ---------------------------------------------------------------- */

struct sim_event {
	uint64_t at_us;
	uint64_t seq; /* order of events with equal at_us */
	void (*run)(struct sim *s, struct sim_event *e);
	uint32_t node; /* the node that gets the event as input; 0: none */
	uint32_t life; /* of that node: later lives do not get the event */
	uint64_t a, b;
	void *data; /* owned: free() */
	size_t len;
	struct sim_event *prev, *next; /* sim_node->parked */
};

struct sim_heap {
	struct sim_event **slot; /* owned, as are the events in it */
	size_t n, cap;
	struct sim_event **spare; /* owned; free events, to be used again */
	size_t n_spare, spare_cap;
};

/* --- the disk of a node (disk.c, snapfile.c) ----------------------------------------- */

enum disk_op_kind {
	DISK_APPEND,
	DISK_TRUNCATE,
	DISK_COMPACT,
	DISK_RESET,
	DISK_VOTE,
};

struct disk_op {
	enum disk_op_kind kind;
	uint64_t a;                  /* gen, from, first, index, term */
	uint64_t b;                  /* term, vote */
	struct raft_entry **entries; /* owned, with a reference each */
	size_t n;
	struct disk_op *prev, *next; /* disk->queue or disk->batch */
};

/* The log file. It has the entries prev_index + 1 .. prev_index + n. */
struct disk_log {
	uint64_t prev_index, prev_term;
	struct raft_entry **entries; /* owned, with a reference each */
	size_t n, cap;
};

/* A snapshot file, in the form that is sent to other nodes: header, configuration, payload. */
struct snap_file {
	uint64_t index, term; /* index 0: none */
	uint8_t *bytes;       /* owned */
	size_t len, cap;
	bool refers; /* to chunk files, as the node has said */
};

struct disk {
	/* This part survives a crash. */
	struct disk_log log;
	uint64_t term, vote;
	struct snap_file newest;
	struct wire_buf exported; /* the same with its chunks, for other nodes */
	uint64_t rewritten;       /* last index at which a snapshot has replaced another one */
	struct chunk_model chunks;
	struct node_owner owners[SIM_IDS_MAX];
	size_t n_owners;
	struct raft_config moves; /* owned */
	bool condemned;           /* the node must not be started with this disk again */

	/* This part is lost in a crash. */
	struct disk_op *queue; /* utlist */
	struct disk_op *batch; /* utlist: operations that are being written and synced */
	struct snap_file own, publishing, received;
	uint64_t own_ready_us, received_ready_us;
	size_t own_buffered;
	uint32_t own_gen;
	uint64_t loading; /* index of the snapshot being loaded */
	size_t loaded;    /* bytes of its file that are loaded */

	/* How the disk behaves. */
	uint32_t latency_us; /* shortest time of a sync */
	uint32_t spread_us;  /* a sync may take up to this much longer */
	size_t batch_max;    /* most operations in one sync */
	uint32_t sync_fails; /* the n-th sync from now fails; 0: none */
	bool full;           /* for all but the log, which has a reserve */
};

void disk_init(struct disk *d);
void disk_fini(struct disk *d);
/* The machine or the process goes down. Data that was not synced is lost, wholly or in part. */
void disk_crash(struct sim_node *n);
/* Copy what a crash leaves into `to`, in place of its former content. */
void disk_copy(const struct disk *from, struct disk *to);
/* Do what the daemon does at its start: drop a log that the newest snapshot replaces. */
void disk_recover(struct sim_node *n);
/* Index of the last durable entry of the log file. */
uint64_t disk_last(const struct disk *d);
/* The last entry that survives a crash, in the log or in the snapshot. */
uint64_t disk_stored(const struct disk *d);
/* The entry at `index`. NULL: the file does not have it. */
const struct raft_entry *disk_entry(const struct disk *d, uint64_t index);
/* Set the functions of struct env that use the disk. */
void disk_env(struct env *env);
void snapfile_env(struct env *env);
/* Make `exported` again. The run fails if the newest snapshot lacks a chunk. */
void snapfile_export(struct sim_node *n);
void chunkfile_env(struct sim_node *n);
/* Begin to damage chunk files, in runs with that feature. */
void chunkfile_start(struct sim *s);
/* Put the chunks into a snapshot's payload, whatever their damage. */
void chunkfile_expand(struct sim_node *n, const uint8_t *payload, size_t len, struct wire_buf *out);
/* Could the node do that itself? If not, it is told of the damage. */
bool chunkfile_can_export(struct sim_node *n, const uint8_t *payload, size_t len);
/* Can a check read all messages of the node? The node learns of the damage, too. */
bool chunkfile_is_readable(const struct sim_node *n);
void chunkfile_mend_lost(struct sim_node *n);
/* The node gets its files back, whatever it has reported. */
void chunkfile_mend(struct sim_node *n);
void chunkfile_sync(struct disk *d);
void chunkfile_crash(struct sim_node *n);
void snap_file_clear(struct snap_file *f);
/* Read the configuration from the file. False: the file is not a snapshot. */
bool snap_file_config(const struct snap_file *f, struct raft_config *ret_config);

/* --- the network (net.c) ------------------------------------------------------------- */

struct held_frame {
	void *data; /* owned */
	size_t len;
	struct held_frame *prev, *next; /* link->held */
};

/* One direction between two nodes. */
struct link {
	bool wanted;               /* the sender wants a stream */
	struct raft_server server; /* the receiver, as the sender knows it */
	bool connected;            /* there is a stream */
	bool orphaned;             /* the last sender has died, but its frames still arrive */
	uint32_t gen;              /* of the connection: frames of earlier ones are lost */
	bool cut;
	bool hold; /* frames sent into a cut arrive when it heals, as in TCP; else they are lost */
	uint64_t last_us; /* arrival of the last frame, to keep the stream's order */
	uint32_t delay_us, spread_us;
	struct held_frame *held;       /* utlist */
	struct bottleneck *bottleneck; /* owned; NULL: it has never had a bandwidth (bandwidth.h) */
};

struct net {
	struct link link[SIM_IDS_MAX + 1][SIM_IDS_MAX + 1]; /* [from][to] */
	uint32_t delay_us, spread_us;                       /* of links without a fault */
	bool ordered; /* a stream keeps the order of its frames */
	unsigned loss_permille;
	unsigned doubling_permille;
};

void net_init(struct sim *s);
void net_fini(struct sim *s);
void net_send(struct sim *s, uint64_t from, uint64_t to, const void *frame, size_t len);
void net_wanted(struct sim *s, uint64_t from, const struct raft_config *config);
/* The process of node `id` has ended. */
void net_node_gone(struct sim *s, uint64_t id);
/* Cut one direction. */
void net_cut(struct sim *s, uint64_t from, uint64_t to, bool hold);
void net_heal(struct sim *s, uint64_t from, uint64_t to);
void net_heal_all(struct sim *s);
/* When all frames that are on a wire will have arrived. */
uint64_t net_last_arrival_us(const struct sim *s);
/* Break the stream. Its frames on the way are lost, and the sender connects again. */
void net_break(struct sim *s, uint64_t from, uint64_t to);

/* --- client mounts (mounts.c) -------------------------------------------------------- */

/* Decide how many there are. Call this before the nodes are made. */
void mounts_draw(struct sim *s);
bool mounts_has(const struct sim *s, uint64_t id);
void mounts_env(struct sim_node *n);
void mounts_start(struct sim *s);
void mounts_node_up(struct sim_node *n);
void mounts_node_gone(struct sim *s, uint64_t id);
/* Break the link between two nodes, if one is a client of the other. */
void mounts_break(struct sim *s, uint64_t a, uint64_t b);
/* Show the checks a frame that may be for a client. */
void mounts_sent(struct sim_node *n, const uint8_t *body, size_t len);
/* The network has been well for a while: a frame of each member must reach each client. */
void mounts_check_routes(struct sim *s);
/* Clients that hold nothing send fewer keep-alives, and must not blame their servers for it. */
void mounts_check_idle(struct sim *s);
/* All servers answer late for a while, and take no handshakes: each client must keep its link. */
void mounts_check_busy(struct sim *s);
void mounts_free(struct sim *s);

/* --- their tokens (rules.c) ---------------------------------------------------------- */

void rules_start(struct sim *s);
/* The token by which a client connects: the newest of its name that the server knows. */
uint64_t rules_token_at(const struct sim *s, uint64_t server, uint64_t client);
/* The first token of the node, and so its scope. 0: it has no token with rules. */
uint64_t rules_token(const struct sim *s, uint64_t id);
/* May the node only read values? */
bool rules_only_read(const struct sim *s, uint64_t id);
/* Does the server know the client's token? Otherwise it is asked to make that token. */
bool rules_admit(struct sim *s, uint64_t server, uint64_t client);

/* --- the store (store.c) ------------------------------------------------------------- */

/* Create the store, if the run has one. Call this before the nodes are made. */
void store_start(struct sim *s);
void store_free(struct sim *s);
void store_env(struct sim_node *n);
/* The bytes of a message, from the state or the store. `st` is the newest state. The check fails if
 * the store lacks the bytes. */
const void *store_bytes(struct sim *s, const struct state *st, const struct message *m);
/* The same for a value. The caller owns the result. */
struct core_data *store_value(struct sim *s, const struct state *st, const struct value *v);
/* True if the store has nothing that the state does not refer to. */
bool store_is_swept(struct sim *s, char *why, size_t size);

/* --- nodes (cluster.c) --------------------------------------------------------------- */

enum sim_presence {
	SIM_ABSENT, /* was never started, or was removed for good */
	SIM_UP,
	SIM_PAUSED,
	SIM_DOWN,
};

/* The checks' copy of a node's log (watch.c): for each entry, a hash of all entries up to it. */
struct watch_log {
	uint64_t prev_index;
	uint64_t *term;  /* owned */
	uint64_t *chain; /* owned */
	size_t n, cap;
	uint64_t prev_chain;
};

struct watch_node {
	struct watch_log log;
	enum raft_role role;
	uint64_t term;
	uint64_t commit;
	uint64_t applied;
	uint64_t last;
	uint64_t turns;
};

struct sim_node {
	struct sim *sim;
	uint64_t id;
	enum sim_presence presence;
	char addr[RAFT_ADDR_MAX]; /* where it listens; empty: it has no address */
	struct node *node;        /* owned; NULL unless UP or PAUSED */
	struct env env;
	struct node_options options;
	struct raft_config boot; /* owned: the configuration of the first start */
	struct membership_change {
		bool under_way;
		enum raft_change kind;
		uint64_t id;
	} change; /* a change that was requested at this node */
	uint32_t life;
	bool started_before;
	bool in_turn;
	bool dying;               /* the process ends after this turn */
	bool stopping;            /* the node was told to shut down */
	bool set_back;            /* its disk is an older copy: the node ends when it notices */
	struct sim_event *parked; /* utlist; owned: events that came while the node was paused */
	uint64_t next_owner;
	/* The journal, and the holders that the mount has saved in it. A reboot clears them. */
	struct journal_model journal;
	struct orphaned_holder holders[SIM_CLIENTS_MAX + SIM_OWNERS_MAX];
	size_t n_holders;
	/* Processes whose locks the log did not know when the node was killed. A process that
	 * resumes the session must notify all of them. */
	uint64_t owed_session; /* 0: none */
	struct core_task owed[SIM_CLIENTS_MAX + SIM_OWNERS_MAX];
	size_t n_owed;
	struct sim_uses known;
	struct sim_takeover {
		bool paused; /* a planned restart takes no more requests */
		bool waits;  /* the mount waits for a process that takes over from `life` */
		uint32_t life;
		uint64_t drained; /* as in struct predecessor */
	} takeover;
	uint64_t lease_end_ms;       /* as a process of the node last believed; 0: it had none */
	uint64_t inherited_lease_ms; /* the same, when the present process started */
	uint64_t started_ms;         /* of that process */
	unsigned moments;            /* bits of enum moment that held after the last turn */
	bool had_session;            /* after the last turn */
	struct disk disk;
	struct watch_node watch;

	uint64_t next_turn_ms; /* the last node_next_turn_ms() */
	/* CLOCK_BOOTTIME = offset + virtual time, faster by drift_ppm */
	int64_t clock_offset_us;
	int32_t drift_ppm;
	struct wall_clock wall;
};

/* Does the node take no requests now: it ends, or has not taken over yet? */
static inline bool node_is_closed(const struct sim_node *n)
{
	return n->stopping || n->takeover.paused || n->takeover.waits;
}

/* Make a cluster of nodes 1..n, all down. */
void cluster_init(struct sim *s, unsigned n);
void cluster_fini(struct sim *s);
struct sim_node *cluster_node(struct sim *s, uint64_t id);
uint64_t node_clock_ms(const struct sim_node *n);
void cluster_start(struct sim_node *n);
/* Start the process of a server that was added to the configuration. */
void cluster_join(struct sim *s, uint64_t id, const struct raft_config *config);
/* reboot: the machine went down too, so its clock starts again. */
void cluster_crash(struct sim_node *n, bool reboot);
/* The node's process serves: start its users. */
void cluster_wake(struct sim_node *n);
void cluster_pause(struct sim_node *n);
void cluster_resume(struct sim_node *n);
/* Shut down cleanly. The node is DOWN when the shutdown is complete. */
void cluster_stop(struct sim_node *n);
/* Remove the node for good, with its disk. */
void cluster_forget(struct sim_node *n);
/* Let the node look at its clock, as any call of a client does. */
void cluster_probe(struct sim_node *n);
bool cluster_runs(const struct sim_node *n); /* UP or PAUSED */
/* The leader with the highest term. NULL: no node leads. */
struct sim_node *cluster_leader(struct sim *s);
void cluster_change(struct sim_node *at, enum raft_change change, uint64_t id);
/* Begin and end a turn. Everything that happens to a node happens in a turn. */
bool turn_begin(struct sim_node *n);
void turn_end(struct sim_node *n);

/* --- addresses (addresses.c) --------------------------------------------------------- */

struct sim_operator {
	uint64_t replaced;  /* the server that is being replaced; 0: none */
	uint64_t successor; /* of that one */
	uint64_t sleeper;   /* stays down meanwhile; 0: none */
	unsigned n_addresses;
	bool to_ask[SIM_IDS_MAX + 1]
		   [SIM_IDS_MAX + 1]; /* [at][of]: a move that is still to be told */
};

/* Give a server an address, unless it has one: that of a server that is gone, or a new one. */
void addresses_give(struct sim_node *n);
/* Do the addresses and moves that both know allow a stream from `a` to `b`? Not within a turn. */
bool addresses_connect(struct sim_node *a, struct sim_node *b);
void addresses_start(struct sim *s);
/* Do all nodes and clients have each server's true address? There must be a leader. */
bool addresses_are_well(struct sim *s, char *why, size_t size);

/* --- clients (clients.c) ------------------------------------------------------------- */

enum client_state {
	CLIENT_IDLE,
	CLIENT_ASKING,
	CLIENT_HOLDING,
	CLIENT_LOST, /* held a lock when the session was lost: all calls return EIO */
};

/* What a process may rely on, with one bit for each byte of the lock. */
struct sim_grip {
	uint32_t any;       /* held in either mode */
	uint32_t exclusive; /* subset of `any` */
};

#define SIM_ALL_BYTES ((UINT32_C(1) << SIM_BYTES) - 1)

/* An open file description of a lock's file, with its process. */
struct sim_client {
	struct sim *sim;
	unsigned index;
	uint64_t node;
	uint64_t owner; /* 0: not open */
	unsigned lock;
	enum client_state state;
	bool shared; /* mode of the request */
	bool wait;
	bool converts;      /* the client held the lock when it asked */
	bool stubborn;      /* keeps its lock until heal.c has compared the lock table */
	struct core_op *op; /* borrowed: NULL unless one is under way */
	bool sets_value;    /* the operation is core_lock_set_value() */
	bool again;         /* was asking when the node's process was killed */
	bool repeats;       /* asks the next process for what it had asked of the killed one */
	uint8_t value[16];
	struct core_task asker; /* task that asked, unless the client had the mode already */
	uint64_t plan;          /* number of the newest wake-up; others are ignored */

	/* What the process may rely on, from the answer until it unlocks. */
	bool holds;
	bool holds_shared;
	bool fresh;  /* the hold began in this turn; the turn's end checks it */
	bool unsure; /* a conversion was interrupted or failed: the old lock may still be held */
	uint64_t token;
	uint64_t since_us; /* start of the hold in this mode */

	bool uses;       /* a use has begun and not ended (refusals.c) */
	uint32_t n_uses; /* number of uses so far */
	uint32_t last_use[SIM_LOCKS_MAX];
	struct sim_uses known; /* what the node knew when the client asked */

	enum status last;
	struct sim_family *family; /* borrowed; NULL: the client has a process of its own */
};

/* A process that held a lock when its node's process was killed. It lives on and relies on the lock
 * until the node's guard or next process has notified it. */
struct sim_left {
	uint64_t node;
	struct core_task task;
	unsigned lock;
	struct sim_grip grip;
	uint64_t token;
	uint64_t until_us;
};

struct sim_client *client_new(struct sim *s, uint64_t node);
/* Each of these functions must be called in a turn of the client's node. */
void client_lock(struct sim_client *c, unsigned lock, bool shared, bool wait);
void client_unlock(struct sim_client *c);
void client_interrupt(struct sim_client *c);
/* What the client's process may rely on. */
struct sim_grip client_grip(const struct sim_client *c);
void client_set_value(struct sim_client *c, const void *value, size_t len);
/* Close the file for the last time, as the death of its process does. */
void client_close(struct sim_client *c);
/* The node's process has ended, and with it the mount and all open files. */
void clients_node_gone(struct sim *s, uint64_t node);
/* The process was killed, but the mount stays: clients keep their locks. When the next process has
 * taken over, those that were asking ask again. */
void clients_suspend(struct sim_node *n);
void clients_ask_again(struct sim_node *n);
/* The clients of the node lose their locks. */
void clients_session_lost(struct sim_node *n);
/* The machine goes down. Processes that have outlived the node's earlier processes end. */
void clients_all_end(struct sim_node *n);
/* The node's process was killed, but not the machine: record the lock holders that the next process
 * must notify. */
void clients_owe(struct sim_node *n);
/* The node's clock at which its holders have ended if its process does nothing any more, because
 * its guard signals them. If clocks differ a lot, no time is left for them to end. */
uint64_t clients_end_ms(const struct sim_node *n);
/* At the end of a turn: if the process has resumed the session, check that it has notified these
 * holders. */
void clients_check_owed(struct sim_node *n);
void clients_listener(struct sim_node *n, struct core_listener *ret_listener);
const char *client_state_name(enum client_state st);

/* --- owners of byte ranges (owners.c) ------------------------------------------------ */

struct sim_thread {
	struct sim_owner *owner;
	unsigned index;
	struct core_op *op; /* borrowed: NULL unless a request is under way */
	bool again;         /* was under way when the node's process was killed */
	uint32_t bytes;     /* requested bytes */
	bool shared;
	bool wait;
	bool test;          /* F_GETLK */
	uint32_t contested; /* requested bytes that other calls of the owner touch, too */
	uint64_t asked_us;
	struct core_conflict conflict; /* result of a test */
	uint64_t plan;                 /* number of the newest wake-up; others are ignored */
	enum status last;
};

/* A process that locks byte ranges of one lock at a time, from several threads. */
struct sim_owner {
	struct sim *sim;
	unsigned index;
	uint64_t node;
	uint64_t id; /* 0: none yet */
	unsigned lock;
	bool lost;     /* held a lock when the session was lost: all calls return EIO */
	bool dies;     /* was killed, and ends when its requests are answered */
	bool stubborn; /* keeps its locks until heal.c has compared the lock table */
	struct sim_thread thread[SIM_THREADS];

	/* What the owner holds according to the answers so far. */
	struct sim_grip held;
	uint32_t unsure;              /* bytes that the owner may hold */
	uint64_t token;               /* largest token so far */
	bool fresh;                   /* `held` has grown in this turn; the turn's end checks it */
	uint64_t since_us[SIM_BYTES]; /* for each byte, start of the hold in this mode */
};

struct sim_owner *owner_new(struct sim *s, uint64_t node);
/* Each of these functions must be called in a turn of the owner's node. `bytes` must be one
 * range. */
void owner_lock(struct sim_thread *t, uint32_t bytes, bool shared, bool wait);
void owner_test(struct sim_thread *t, uint32_t bytes, bool shared);
/* Requests that are under way continue. */
void owner_unlock(struct sim_owner *o, uint32_t bytes);
/* Interrupt the request. Its result comes later. */
void owner_give_up(struct sim_thread *t);
/* Kill the process: it gives up its requests, then all its locks. */
void owner_dies(struct sim_owner *o);
struct core_task owner_task(const struct sim_owner *o);
bool owner_is_asking(const struct sim_owner *o);
bool owner_has_something(const struct sim_owner *o);
/* What the owner may rely on now, whatever the results of its requests are. */
struct sim_grip owner_grip(const struct sim_owner *o);
uint32_t sim_bytes_of(struct core_range range);
void owners_node_gone(struct sim *s, uint64_t node);
void owners_session_lost(struct sim_node *n);
/* As for clients. */
void owners_suspend(struct sim_node *n);
void owners_ask_again(struct sim_node *n);
/* Release what the owner does not hold any more. False: there is no such owner. */
bool owners_release_rest(
	struct sim_node *n, struct core_name name, uint64_t id, struct core_range range);

/* --- makers (makers.c) --------------------------------------------------------------- */

enum maker_state {
	MAKER_IDLE,
	MAKER_TAKING,
	MAKER_HOLDING,
	MAKER_DROPPING,
	MAKER_FORCING,
	MAKER_LOOKING, /* may hold a lock, and looks when the node has a session */
};

/* A user on a node who locks by name. */
struct sim_maker {
	struct sim *sim; /* NULL: the node has no maker */
	uint64_t node;
	unsigned lock;
	enum maker_state state;
	struct core_op *op; /* borrowed: NULL unless one is under way */
	uint64_t plan;      /* number of the newest wake-up; others are ignored */

	bool holds;
	bool fresh;
	uint64_t since_us;
	uint64_t token;
	uint64_t session;   /* in which the maker got the lock */
	bool relied;        /* held the lock when its drop began, and heard of no loss */
	bool unwanted;      /* drop the lock if the node still has it */
	bool must_be_there; /* the lock must exist if `session` is resumed */
	bool is_back;       /* the node has restarted, and its locks were not checked yet */
	bool rebooted;      /* a reboot cleared what the node keeps for its next process */
	uint64_t doubtful;  /* session that may have a lock of which no maker knows */
};

void makers_node_up(struct sim_node *n);
void makers_node_gone(struct sim *s, uint64_t node, bool reboot);
void makers_name_lost(struct sim_node *n, struct core_name name);
void makers_chaos_stops(struct sim *s);
/* A maker that may still hold a lock. NULL: none. */
const struct sim_maker *makers_not_well(const struct sim *s);

/* --- families (families.c) ----------------------------------------------------------- */

/* A process that has several files open, and locks them one after the other. */
struct sim_family {
	struct sim *sim;
	unsigned index;
	uint64_t node;
	unsigned first;    /* first of its SIM_FAMILY_FILES files in sim->clients */
	unsigned wanted;   /* locks to hold at a time; 0: not chosen yet */
	uint64_t lives;    /* number of starts of the process */
	uint64_t children; /* number of children so far */
	uint64_t plan;     /* number of the newest wake-up; others are ignored */
};

/* The task that asks for a lock on a family's file, and the task that opened the file. */
void family_tasks(struct sim_client *c, struct core_task *ret_asker, struct core_task *ret_opener);
/* List the tasks that a wait of `asker` blocks. Returns their number. */
size_t family_blocked(struct sim *s, const struct core_task *asker, struct core_blocked *ret_tasks);
bool family_is_asking(const struct sim_family *f);
/* A file of the family got an answer, or lost its lock: plan the next step. */
void family_moves(struct sim_family *f);
void families_node_up(struct sim_node *n);

/* --- checks (watch.c, holds.c, heal.c) ----------------------------------------------- */

struct watch; /* state of the checks of consensus */

void watch_init(struct sim *s);
void watch_fini(struct sim *s);
/* Number of lock requests in the log that had to wait. */
uint64_t watch_waits(const struct sim *s);
/* The node starts again: forget what the node may have forgotten. */
void watch_started(struct sim_node *n);
/* Call this after every turn of a node. */
void watch_turn(struct sim_node *n);
/* A server sends its state to a client, which must come to the same one. */
void watch_thin_state(struct sim_node *n);
void watch_append(struct sim_node *n, struct raft_entry *const *entries, size_t count);
void watch_truncate(struct sim_node *n, uint64_t from);
void watch_reset(struct sim_node *n, uint64_t index, uint64_t term);
/* Check the node's own snapshot just before it becomes the newest. */
void watch_snapshot(struct sim_node *n, const struct snap_file *f);
/* The payload has all messages, and refers to no chunk file. */
void watch_snapshot_state(struct sim_node *n, const uint8_t *payload, size_t len);
void watch_vote_durable(struct sim_node *n, uint64_t term, uint64_t vote);
void watch_frame(struct sim_node *n, uint64_t to, const uint8_t *body, size_t len);
#define WATCH_FIELDS 9
bool watch_peek(unsigned kind, const uint8_t *p, size_t len, uint64_t field[WATCH_FIELDS]);

/* Check that a leader's answers to keep-alives are justified (reads.c). */
struct reads;
void reads_sent(struct sim_node *n, uint64_t to, const uint8_t *body, size_t len);
void reads_received(struct sim_node *n, uint64_t from, const uint8_t *body, size_t len);
void reads_free(struct sim *s);
/* True if all running nodes have applied the same entries and have equal states. */
bool watch_agree(struct sim *s);

/* Check a grant before the client is told. */
void holds_granted(struct sim_client *c, uint64_t token);
/* The same for a maker, and for a thread of an owner. */
void holds_made(struct sim_maker *m, uint64_t token);
void holds_granted_range(struct sim_thread *t, uint64_t token);
/* Check the result of a test. NULL: the node reported no conflict. */
void holds_tested(struct sim_thread *t, const struct core_conflict *conflict);
/* Check that no lock of the node's processes conflicts with another one: locks granted in this
 * turn, or all. */
void holds_check(struct sim *s, uint64_t node, bool all);
void holds_check_all(struct sim *s);
/* Compare the leader's lock table with the claims of all processes. If they differ, `why` gets a
 * sentence. */
bool holds_match(struct sim *s, char *why, size_t size);

/* Events of a client (refusals.c): it asks for a lock; gets it; has unlocked it or given up; is
 * refused because the lock is taken. */
void refusals_asks(struct sim_client *c);
void refusals_granted(struct sim_client *c);
void refusals_ends(struct sim_client *c, bool held);
void refusals_refused(const struct sim_client *c);

/* Stop the faults, repair everything, and check that the cluster recovers in time. */
void heal_run(struct sim *s);

/* --- servers compare their data (comparisons.c) -------------------------------------- */

/* Call it before the nodes start. */
void comparisons_start(struct sim *s);
/* A pass in tiny slices keeps the log busy for longer than the cluster has to come to rest. */
void comparisons_hurry(struct sim *s, bool on);
/* Call it last: the states of the servers differ afterwards. */
void comparisons_find_planted(struct sim *s);

/* --- behaviour of clients (minds.c) -------------------------------------------------- */

/* The client got an answer, or lost its lock: plan its next step. */
void mind_moves(struct sim_client *c);
/* The node has started: start its clients. */
void mind_node_up(struct sim_node *n);

/* The same for owners (owner_minds.c). */
void owner_mind_moves(struct sim_thread *t);
void owner_mind_all_move(struct sim_owner *o);
void owner_mind_node_up(struct sim_node *n);

/* --- what a seed stands for (mix.c, profile.c) --------------------------------------- */

struct sim_options;

/* Complete the profile and the features in the options. */
void mix_draw(struct sim_options *o);
/* Do plain seeds draw each feature and each profile often enough? Prints how often they do. */
bool mix_check(void);
/* A set of features is written as their names, with commas between them. */
void mix_to_text(unsigned set, char *ret_text, size_t size);
/* Adds to `set`. False: a name is unknown. */
bool mix_from_text(const char *text, unsigned *set);
void profile_draw(struct sim *s);
/* The options of the nodes, which must exist. */
void profile_draw_options(struct sim *s);

/* --- faults (chaos.c, moments.c) ----------------------------------------------------- */

enum fault {
	FAULT_CRASH,
	FAULT_CRASH_ALL,
	FAULT_PAUSE,
	FAULT_STOP,
	FAULT_ISOLATE,
	FAULT_SPLIT,
	FAULT_ONE_WAY,
	FAULT_BREAK,
	FAULT_SLOW_LINKS,
	FAULT_SLOW_DISK,
	FAULT_FAILING_DISK,
	FAULT_LOW_SPACE,
	FAULT_MEMBERSHIP,
	FAULT_STALE_LEADER,
	FAULT_LATE_ANSWERS,
	FAULT_LAG,
	FAULTS,
};

enum moment {
	MOMENT_STARTED,
	MOMENT_SESSION_OPENS,
	MOMENT_SESSION_OPENED, /* also by a takeover */
	MOMENT_SESSION_LOST,
	MOMENT_LEADS,
	MOMENT_LEAVES, /* by a clean stop or a planned restart */
	MOMENTS,
};

/* Draw the profile of the seed, then make and start the cluster. */
void chaos_start(struct sim *s);
void chaos_stop(struct sim *s);
/* Begin a fault of one node. `n` NULL: of any. */
void chaos_strike(struct sim *s, enum fault f, struct sim_node *n);
/* Kill the process of a node, and start the next one soon. */
void chaos_kill(struct sim_node *n);
void moments_env(struct sim_node *n);
/* The node's process has taken over from one that was killed. */
void moments_follows_a_kill(const struct sim_node *n);
/* Call this after every turn of a node. */
void moments_turn(struct sim_node *n);
/* The process has ended by itself: its disk failed, or it was told to stop. */
void chaos_node_down(struct sim_node *n);
void chaos_membership_changed(
	struct sim_node *at, const struct membership_change *change, int error);

/* Change the options of a node that restarts, in some seeds (restarts.c). */
void restart_options(struct sim_node *n);

/* --- takeovers (takeovers.c) --------------------------------------------------------- */

/* Begin a planned restart. */
void takeovers_restart(struct sim_node *n);
/* Call this after every turn of a node. */
void takeovers_check_leases(struct sim_node *at);
/* The machine goes down, or the node is removed. */
void takeovers_forget(struct sim_node *n);
/* The process is being killed. False: no other one can take over. */
bool takeovers_begin(struct sim_node *n);
void takeovers_start(struct sim_node *n, struct predecessor *ret_predecessor);
/* core_listener.taken_over */
void takeovers_done(void *ctx);

/* --- the simulator (world.c) --------------------------------------------------------- */

enum sim_bias {
	BIAS_ANY, /* the seed decides */
	BIAS_PLAIN,
	BIAS_SHORT_LEADERS,
	BIAS_LEASES,
	BIAS_QUEUES,
	BIAS_VALUES,
	BIAS_TIMEOUTS,
	BIAS_HANDOVERS,
	BIAS_ORDER,
	BIAS_SLOTS,
	BIAS_MEMBERS,
	BIAS_REPLACEMENTS,
	BIAS_TAKEOVERS,
	BIAS_SESSIONS,
	BIASES,
};

enum sim_feature {
	WITH_MOUNTS = 1 << 0,    /* client mounts */
	WITH_TAKEOVERS = 1 << 1, /* the next process may take over from one that has ended */
	WITH_QUEUES = 1 << 2,
	WITH_VALUES = 1 << 3,
	WITH_STORE = 1 << 4,        /* the bytes of messages and values are not in the log */
	WITH_BACKLOG = 1 << 5,      /* messages on disk */
	WITH_NEW_OPTIONS = 1 << 6,  /* restarts.c */
	WITH_DRIFT = 1 << 7,        /* clocks differ in rate by nearly as much as a lease allows */
	WITH_MOMENTS = 1 << 8,      /* faults follow changes of a node's role (moments.c) */
	WITH_KILLS = 1 << 9,        /* kills follow changes of a node's journal (moments.c) */
	WITH_MAKERS = 1 << 10,      /* a user on each node locks by name */
	WITH_DAMAGE = 1 << 11,      /* of the messages on disk, if there are any */
	WITH_FATES = 1 << 12,       /* of jobs (jobs_fates.c) */
	WITH_LOSSES = 1 << 13,      /* damage of all copies, for good (jobs_losses.c) */
	WITH_RULES = 1 << 14,       /* in the tokens of client mounts (rules.c) */
	WITH_SLOW_GRANTS = 1 << 15, /* front-ends delay grants (clients.c) */
	WITH_DEFAULTS = 1 << 16,    /* the nodes have the default options of coordd */
	WITH_EPHEMERAL = 1 << 17,   /* services with ephemeral values (ephemeral.h) */
	WITH_CLUSTER_LEASES = 1 << 18, /* locks under leases of the cluster (lease_holders.h) */
	WITH_ROAMING = 1 << 19,        /* workers and producers ask any node (jobs_roaming.c) */
	WITH_BATCHES = 1 << 20,    /* results, rates, and jobs that are put off (jobs_batches.c) */
	WITH_NEW_TOKENS = 1 << 21, /* with WITH_RULES: an operator replaces tokens (rules.c) */
	WITH_HISTORY = 1 << 22,    /* with WITH_VALUES: the past of values (historians.h) */
	WITH_RESTORES = 1 << 23,   /* a protected queue is restored from a backup (restorers.h) */
	WITH_TOURS = 1 << 24,      /* users call the rarer operations (tours.h) */
	WITH_COMMITS = 1 << 25,    /* with WITH_VALUES: several values in one step (bankers.h) */
	WITH_END_,                 /* above the bit of each feature */
};

/* See restorers.h. */
struct restorers {
	struct rng rng;
	uint64_t confirmed; /* a bit for each part */
	struct {
		struct core_restore *restore; /* borrowed; NULL: none is under way */
		unsigned part;
	} on[SIM_IDS_MAX + 1];
};

struct sim_options {
	uint64_t seed;
	uint64_t chaos_ms;
	bool print;  /* print the trace as it grows */
	size_t tail; /* last lines of the trace to print on failure */
	enum sim_bias bias;
	unsigned features; /* enum sim_feature */
	bool exact;        /* the seed adds no features */
	/* Called on failure, before the process ends. */
	void (*failed)(const struct sim *s, const char *check, const char *text);
};

/* The setup of a run. profile.c draws it from the seed; a script sets it. */
struct sim_profile {
	unsigned nodes;
	unsigned mounts; /* client mounts, beside these */
	unsigned clients_per_node;
	unsigned owners_per_node;
	unsigned families_per_node;
	bool ordered; /* families take locks in the order of their numbers */
	bool slots;   /* lock 0 is a mutex for the others */
	unsigned locks;
	uint32_t ttl_ms;
	uint32_t timeo_ms;
	uint64_t think_us;       /* longest pause between two operations of a client */
	uint64_t hold_us;        /* longest hold, usually */
	uint64_t patience_us;    /* longest wait for a flock that is interrupted */
	uint64_t fault_every_us; /* mean time between faults */
	uint64_t fault_most_ms;  /* longest duration of a fault, usually */
	uint64_t turn_us;        /* inputs within this time are one turn of the node */
	uint64_t snapshot_bytes; /* log size that triggers a snapshot, in scripts; 0: default */
	uint64_t trailing;
	bool delegation;
	uint32_t delegation_idle_ms; /* in scripts */
	unsigned weight[FAULTS];     /* how often each fault occurs */
	unsigned moments;            /* bits of enum moment: faults follow these */
};

struct sim {
	struct sim_options options;
	struct sim_profile profile;
	struct rng rng;
	uint64_t now_us;
	uint64_t next_seq;
	struct sim_heap heap;
	struct net net;
	struct sim_node nodes[SIM_IDS_MAX + 1]; /* by id */
	struct wall_clocks wall_clocks;
	struct sim_operator ops;
	bool had_low_space; /* a disk was nearly full at some time */
	uint64_t next_id;   /* next id that was never used */
	struct sim_client clients[SIM_CLIENTS_MAX];
	size_t n_clients;
	struct sim_owner owners[SIM_OWNERS_MAX];
	size_t n_owners;
	struct sim_left left[SIM_CLIENTS_MAX + SIM_OWNERS_MAX]; /* a ring */
	size_t n_left;                            /* number of entries ever written to the ring */
	struct sim_maker makers[SIM_IDS_MAX + 1]; /* by node */
	struct sim_service services[SIM_IDS_MAX + 1]; /* by node */
	uint32_t last_service;
	struct sim_lease_holder lease_holders[SIM_LEASE_HOLDERS];
	struct sim_family families[SIM_FAMILIES_MAX];
	size_t n_families;
	struct jobs *jobs;             /* owned; NULL: a run without queues (jobs.h) */
	struct values *values;         /* owned; NULL: a run without cached values (values.h) */
	struct historians *historians; /* owned; NULL: a run without histories */
	struct bankers *bankers;       /* owned; NULL: the run has no commits */
	struct restorers restorers;
	struct tours *tours;     /* owned; NULL: a run without tours */
	struct sim_store *store; /* owned; NULL: all bytes are in the log */
	struct mounts *mounts;   /* owned; NULL: a run without client mounts */
	struct watch *watch;     /* owned */
	struct reads *reads;     /* owned; NULL: none yet */
	struct sim_lock {
		char name[64];
		/* For each byte, the largest token of an exclusive grant, and of any grant. */
		uint64_t exclusive[SIM_BYTES];
		uint64_t any[SIM_BYTES];
		uint64_t forced;       /* holders up to this token were forced out, or will be */
		struct sim_uses known; /* passed on by the nodes of former holders */
	} locks[SIM_LOCKS_MAX];
	uint64_t next_kill_us[JOURNAL_KINDS_END - JOURNAL_CORE_KINDS + 1]; /* moments.c */
	bool scripted;   /* a script controls the run, not chaos.c */
	bool chaos;      /* faults and clients are active */
	bool letting_go; /* clients give up their locks */
	bool planting;   /* comparisons.c changes the states, so they are not checked any more */

	/* Hash of everything that happened, to check that runs are deterministic. */
	uint64_t hash;
	uint64_t n_events;
	uint64_t n_grants;
	uint64_t n_lost;
	uint64_t n_deadlocks; /* number of requests that ended with ST_DEADLOCK */

	char **tail; /* owned ring of options.tail lines */
	size_t tail_next;
};

static inline bool sim_has(const struct sim *s, enum sim_feature f)
{
	return (s->options.features & f) != 0;
}

struct sim *sim_new(const struct sim_options *o);
void sim_free(struct sim *s);
/* Run the seed with faults, then check the recovery. */
void sim_run_chaos(struct sim *s);

/* Schedule an event. The caller may set its fields; the queue owns the event and its `data`. */
struct sim_event *sim_at(struct sim *s, uint64_t at_us, uint64_t node,
	void (*run)(struct sim *s, struct sim_event *e));
/* Deliver the events that came during a pause. If the process has ended, free them. */
void sim_unpark(struct sim_node *n);
/* Run the next event. False: there is none until `until_us`, and the time is now `until_us`. */
bool sim_step(struct sim *s, uint64_t until_us);
void sim_run_until(struct sim *s, uint64_t until_us);

bool sim_tracing(const struct sim *s);
/* Write a line to the trace. `node` 0 stands for the simulator. Use SIM_TRACE, which costs nothing
 * if the trace is off. */
void sim_trace(struct sim *s, uint64_t node, const char *event, const char *fmt, ...)
	PRINTF_LIKE(4, 5);
#define SIM_TRACE(s, node, event, ...)                                                             \
	do {                                                                                       \
		if (sim_tracing(s)) {                                                              \
			sim_trace((s), (node), (event), __VA_ARGS__);                              \
		}                                                                                  \
	} while (0)
/* Add an event to the hash that a second run must reproduce. */
void sim_hash(struct sim *s, const void *data, size_t len);
void sim_hash_u64(struct sim *s, uint64_t a, uint64_t b);
void sim_print_tail(const struct sim *s);

_Noreturn void sim_fail(struct sim *s, const char *check, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* --- scripts (scenario.c) ------------------------------------------------------------ */

/* Run a script. Returns 0, or an exit status after a message on stderr. */
int scenario_run(const char *path, bool print);

#endif
