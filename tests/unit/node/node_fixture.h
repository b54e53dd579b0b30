/*
 * node_fixture.h - a few nodes wired in memory, for tests of core/node.
 *
 * Nodes have the ids 1 to NODES_MAX - 1. Time is virtual and passes only when a test says so.
 * Frames wait until settle() or pass(); a test can keep them back by kind, lose them or deliver
 * them twice. A disk carries out its queue during settle(), and a crash loses what is still queued.
 * As in the daemon, a frame is sent only where env->peers() keeps a stream and the receiver admits
 * the sender.
 */
#ifndef COORDFS_TESTS_NODE_FIXTURE_H
#define COORDFS_TESTS_NODE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "core/node/node.h"
#include "tests/lib/journal_model.h"

#define NODES_MAX 8
#define TTL_MS 5000u   /* the default */
#define MARGIN_MS 500u /* the lease ends this long before TTL_MS: a tenth of it */

struct disk_op;
struct frame;

struct box {
	struct world *w;
	uint64_t id;
	struct node *node; /* NULL: down */
	struct env env;
	uint64_t server; /* of a client mount; 0: the node is a member */
	bool seeks;      /* the client looks for another server */
	uint8_t uuid[16];
	int64_t wall_ahead_ms; /* of its wall clock */
	struct raft_config boot;
	struct raft_config streams; /* servers that env->peers() keeps streams to */

	/* On the disk. */
	uint64_t term;
	uint64_t vote;
	uint64_t prev_index; /* of the entry before the first */
	uint64_t prev_term;
	struct raft_entry **entries;
	size_t n_entries;
	uint8_t *snapshot; /* owned: file of snapshot_index; format: see env_snap_begin() */
	size_t snapshot_len;
	size_t loaded;     /* bytes of the file that env->snap_load() has passed on */
	uint64_t piece_ms; /* virtual time that loading one piece takes */
	uint64_t snapshot_index;
	uint64_t snapshot_term;

	struct node_owner owners[NODES_MAX];
	size_t n_owners;
	bool owners_fail; /* env->save_owner() fails */
	struct raft_config moves;
	bool moves_fail; /* env->save_moves() fails */

	struct disk_op *ops; /* queued, not yet carried out */
	bool disk_hangs;     /* they stay queued */
	struct wire_buf own; /* the snapshot being taken */
	uint64_t own_index;
	uint64_t own_term;
	bool no_room;             /* for snapshots */
	bool slow_publishing;     /* finished snapshots wait for disk_publish() */
	uint64_t publishing;      /* index of the one that waits; 0: none */
	struct wire_buf incoming; /* the snapshot being received */

	/* Memory that outlives the process. */
	struct journal_model journal;
	bool mount_stays; /* the next process takes over */
	uint64_t drained; /* as in struct predecessor */
	bool has_holder;  /* the mount has died, and had saved a holder in the journal */

	/* Asks again, from core_listener.taken_over, for what the former process had under way. */
	void (*taken_over)(struct world *w, uint64_t id);

	unsigned lost;       /* calls of session_lost */
	unsigned orphans;    /* calls of orphan */
	unsigned names_lost; /* calls of name_lost */
	bool stopped;
	bool fatal;
};

struct world {
	uint64_t now;
	struct node_options options;
	struct box boxes[NODES_MAX];
	struct frame *net;
	bool cut[NODES_MAX][NODES_MAX]; /* from, to */
	/* Kind of the frames (Wire__Frame, 0: none) that are kept back, by sender and receiver. */
	int kept[NODES_MAX][NODES_MAX];
	size_t n_frames; /* sent since the beginning */
	uint64_t lives;  /* processes started; each has its number as seed */
};

/* Start nodes 1 to n, all voters, with the default options. */
struct world *world_new(uint64_t n);
/* The same. Without `delegation`, each lock request goes through the log. */
struct world *world_new_with(uint64_t n, bool delegation);
/* Start 3 nodes that soon take a snapshot, and keep few entries before it. They delegate no locks,
 * so that locks fill the log. */
struct world *world_new_small_log(void);
/* Start 3 nodes whose logs are empty and go on after `index`. Locks can be delegated. */
struct world *world_new_old(uint64_t index, uint64_t term, uint64_t now_ms);
void world_free(struct world *w);

/* --- disks, for node_fixture.c: node_disk.c ---------------------------------------------- */

void disk_env(struct env *env);
/* Carry out the operations queued so far. Returns false if there were none. */
bool disk_work(struct box *b);
/* Decode the configuration in the snapshot, which must exist. */
void disk_snapshot_config(const struct box *b, struct raft_config *ret_config);
/* Publish the node's own snapshot that waits for this, even if the node has given it up. */
void disk_publish(struct box *b);
/* disk_crash() loses the queued operations, disk_clear() erases the disk. */
void disk_crash(struct box *b);
void disk_clear(struct box *b);
/* Replace all on the disk by the snapshot of an empty state at `index`. */
void disk_begin_at(struct box *b, uint64_t index, uint64_t term);

/* --- nodes ------------------------------------------------------------------------------- */

struct node *node_at(struct world *w, uint64_t id);
struct core *core_at(struct world *w, uint64_t id);
void crash(struct world *w, uint64_t id);
void restart(struct world *w, uint64_t id);
/* The node's process prepares to hand over, and ends when nothing is in the way any more. Call
 * restart() for the next one. */
void hand_over_node(struct world *w, uint64_t id);
/* The same, with the next process. Returns when that has taken over. */
void replace_process(struct world *w, uint64_t id);
/* Open a session for the node, which must be down, as a process of an older release would, which
 * can apply commands of the format `applies`; 0: it does not say so. */
void opens_as_older_release(struct world *w, uint64_t id, uint64_t leader, uint32_t applies);
/* Give the node, which must be down, an empty directory with a new identity. */
void wipe(struct world *w, uint64_t id);
/* Start a node that joins. The leader's configuration must have it already. */
void join(struct world *w, uint64_t id);
/* Start a client mount. Its link to the server lasts until the client crashes. */
void start_client(struct world *w, uint64_t id, uint64_t server);

/* --- time, frames ------------------------------------------------------------------------ */

/* Let time pass without telling the nodes. */
void sleep_ms(struct world *w, uint64_t ms);
/* Tell the node the time. tick() also runs its timers; flush() ends its turn. */
void notice(struct world *w, uint64_t id);
void tick(struct world *w, uint64_t id);
void flush(struct world *w, uint64_t id);
/* Deliver frames and run disks until nothing is left to do. No time passes. */
void settle(struct world *w);
/* The same, while time passes and all timers run. */
void pass(struct world *w, uint64_t ms);
/* The same with a tenth of the work, for long times: timers may be 50 ms late. */
void pass_coarsely(struct world *w, uint64_t ms);
/* Wait until a leader is ready and every running node has a lease. Returns the leader. */
uint64_t settled_leader(struct world *w);
uint64_t leader_of(struct world *w); /* 0: none that is ready */
void elect(struct world *w, uint64_t id);
void cut(struct world *w, uint64_t a, uint64_t b);
void isolate(struct world *w, uint64_t id);
void heal(struct world *w);
/* Keep back frames of this kind until release(), which returns how many were waiting. */
void keep(struct world *w, uint64_t from, uint64_t to, int kind);
size_t release(struct world *w, uint64_t from, uint64_t to);
/* n_kept() counts the frames that are kept back, lose() drops them. give_copies() delivers copies
 * in one turn of the receiver, and keeps the frames. */
size_t n_kept(struct world *w, uint64_t from, uint64_t to);
void lose(struct world *w, uint64_t from, uint64_t to);
void give_copies(struct world *w, uint64_t from, uint64_t to);
/* Deliver the frames that wait for the node, without ending its turn. */
void hand_over(struct world *w, uint64_t to);

/* --- requests ---------------------------------------------------------------------------- */

/* A request and its answer. Must outlive the request. */
struct ask {
	struct core_op *op; /* NULL: answered */
	unsigned answers;
	enum status status;
	uint64_t token;
};

enum how {
	EX,
	SH,
	EX_NB,
	SH_NB,
};

void lock(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how,
	struct ask *ret_ask);
/* The same without ending the turn. */
void ask_and_keep_the_turn(struct world *w, uint64_t id, const char *name, uint64_t owner,
	enum how how, struct ask *ret_ask);
void unlock(struct world *w, uint64_t id, const char *name, uint64_t owner);
/* Node 3 takes and releases locks, and node 2 loses the frames about them, which the caller keeps
 * back. The world must have small logs: the missed entries are then only in a snapshot. */
void miss_entries(struct world *w);
void set_value(struct world *w, uint64_t id, const char *name, uint64_t owner, const char *value,
	struct ask *ret_ask);
/* This makes the lock permanent. */
void set_mode(struct world *w, uint64_t id, const char *name, uint32_t mode, struct ask *ret_ask);
void interrupt(struct world *w, uint64_t id, struct ask *ask);
/* Ask for the lock, and interrupt the request in the same turn. */
void interrupt_at_once(
	struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how);

/* The same for byte ranges. Their owners are never the owners above, even with equal numbers. */
void lock_range(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how,
	struct core_range range, struct ask *ret_ask);
void unlock_range(
	struct world *w, uint64_t id, const char *name, uint64_t owner, struct core_range range);
/* Ask whether the range is free. If not, *ret_conflict is the conflict. */
void test_range(struct world *w, uint64_t id, const char *name, uint64_t owner, enum how how,
	struct core_range range, struct core_conflict *ret_conflict, struct ask *ret_ask);
void give_up(struct world *w, uint64_t id, struct ask *ask);

/* Locks held by name. */
void take_name(struct world *w, uint64_t id, const char *name, struct ask *ret_ask);
void drop_name(struct world *w, uint64_t id, const char *name, struct ask *ret_ask);
void link_name(struct world *w, uint64_t id, const char *from, const char *to, bool move,
	struct ask *ret_ask);
void break_lock(struct world *w, uint64_t id, const char *name, struct ask *ret_ask);

#define assert_waits(ask)                                                                          \
	do {                                                                                       \
		assert_int_equal((ask)->answers, 0);                                               \
		assert_non_null((ask)->op);                                                        \
	} while (0)
#define assert_answer(ask, st)                                                                     \
	do {                                                                                       \
		assert_int_equal((ask)->answers, 1);                                               \
		assert_string_equal(status_name((ask)->status), status_name(st));                  \
	} while (0)

/* Every running node must see this many holders and waiters. */
void assert_lock(struct world *w, const char *name, size_t holders, size_t waiters);
uint64_t holder_node(struct world *w, uint64_t at, const char *name); /* 0: nobody */

#endif
