/*
 * values.h - readers and writers of cached values, the kernels that keep pages of them, and the
 * checks.
 *
 *     values.c        users and kernels
 *     values_check.c  checks
 *     links.c         values with several names
 *
 * Each read and write takes effect at one known moment of virtual time, so the checks need not
 * search for an order (Herlihy and Wing, "Linearizability", 1990). At each moment there is one
 * truth for each name, and every read through any node or kernel must return it. Exceptions:
 *   - Writes that were not synced may be lost when the sessions of the writer and of all nodes that
 *     have seen them end. The truth is then an earlier state. The lost writes cover no more time
 *     than `writeback` allows, and none of them was synced or in main memory.
 *   - Writes that were made while the value was held back from other nodes (core_cache_release())
 *     may be lost with the session, however old they are.
 *   - A change of names whose answer was lost may have happened. The next look from another node
 *     decides.
 *   - A value with a time to live may be gone, because the clocks of the nodes differ by minutes.
 * At each moment, one node may write a value, or several may read it. Other nodes do not see what
 * is held back.
 */
#ifndef COORDFS_SIM_VALUES_H
#define COORDFS_SIM_VALUES_H

#include "include/coordfs/cache/commit.h"
#include "tests/sim/sim.h"

#define VALUES_NAMES 4      /* half of them are in a directory */
#define VALUES_WORDS 16     /* of one value; the next write replaces them */
#define VALUES_LARGE 9000   /* bytes before the words of a large value: several pieces */
#define VALUES_HISTORY 1024 /* writes that may be lost; arbitrary */
#define VALUES_USERS_MAX 40
#define VALUES_MADE 1024 /* the last states, which programs may still have open; arbitrary */

/* One state of a name. */
struct value_state {
	uint64_t file; /* 0: the name does not exist */
	uint64_t version;
	bool hidden;
	uint64_t ttl_ms;
	bool held;     /* made while the value was held back */
	uint32_t head; /* first word of a large value; else 0 */
	unsigned n;
	uint32_t words[VALUES_WORDS];
	/* The write that made this state. */
	uint64_t node;
	uint64_t incarnation;
	uint64_t at_us;
	uint64_t saved;                 /* index of its write-back; 0: not known */
	uint64_t seen[SIM_IDS_MAX + 1]; /* by each node: its incarnation; 0: not seen */
};

struct value_write {
	uint64_t file; /* 0: there is none */
	uint64_t version;
	uint64_t at_us;
};

struct value_truth {
	char name[16];
	struct value_state *history; /* owned; the last state is the truth */
	size_t n;
	uint64_t floor;  /* versions from this one on are never lost */
	bool blurred;    /* the states before the history are unknown */
	uint64_t hidden; /* file that main memory had as hidden; 0: none */
	uint64_t shown;  /* file that main memory had as not hidden; 0: none */
	/* The value is held back from other nodes at least until then; 0: it is not. */
	uint64_t held_until_us;
	uint64_t held_file;
	/* For each node that may have changed the name without an answer, its incarnation then; 0:
	 * none. */
	uint64_t unsure[SIM_IDS_MAX + 1];
};

enum user_deed {
	DEED_READ,
	DEED_WRITE,
	DEED_APPEND,
	DEED_CONDITION,
	DEED_SYNC,
	DEED_CREATE,
	DEED_REMOVE,
	DEED_RENAME,
	DEED_COMMIT, /* replaces the value of one name, and removes that of another */
	DEED_MAX_,
};

struct value_user {
	struct sim *sim;
	unsigned index;
	uint64_t node;
	uint64_t plan;              /* number of the newest wake-up; others are ignored */
	struct core_cache_op *op;   /* borrowed: under way */
	struct core_commit *commit; /* owned, unless its node is gone: under way */
	uint32_t word;              /* that it writes */
	enum user_deed deed;
	unsigned name;
	unsigned to;
	uint64_t version;     /* that the user has read, or is syncing */
	uint64_t file;        /* being synced */
	uint64_t incarnation; /* of the node, when a change of names began */
	bool unsure;          /* another node may have seen the result of the change */
	uint64_t holds;       /* file that the user holds back and fills; 0: none */
};

static inline bool user_changes_names(const struct value_user *u)
{
	return (u->op != NULL || u->commit != NULL) && u->deed >= DEED_CREATE;
}

/* Pages that a process has left in the kernel. */
struct old_page {
	uint64_t until_ms; /* by the node's clock; 0: there are none */
	struct value_state state;
};

/* The pages that a kernel keeps of a file. */
struct value_page {
	struct core_keep keep;
	struct sim_node *of;
	unsigned name;
	bool cached;
	bool again;        /* the file was read during the invalidation */
	uint64_t until_ms; /* by the node's clock; then the kernel asks the node */
	struct value_state state;
	struct old_page inherited; /* of the same mount: the next process drops them */
	struct old_page dead;      /* of a dead mount: nothing can drop them */
};

struct linker {
	struct sim *sim; /* NULL: the node has not been up */
	struct rng rng;
	uint64_t node;
	uint64_t plan;            /* number of the newest wake-up; others are ignored */
	struct core_cache_op *op; /* borrowed: under way */
	bool only_looks;
	bool unsure; /* a change that timed out may still happen */
};

struct values {
	struct rng rng;
	uint64_t cache_size;
	uint32_t writeback_ms;
	struct value_truth truth[VALUES_NAMES];
	struct value_user users[VALUES_USERS_MAX];
	unsigned n_users;
	struct linker linkers[SIM_IDS_MAX + 1];
	struct value_page pages[SIM_IDS_MAX + 1][VALUES_NAMES];
	struct value_state *made; /* owned; ring of VALUES_MADE states */
	struct value_write last_writes[SIM_IDS_MAX + 1][VALUES_NAMES]; /* by node and name */
	/* The same for writes that were closed at once, until their node loses one or ends. */
	struct value_write last_closed[SIM_IDS_MAX + 1][VALUES_NAMES];
	uint64_t looked; /* index of the newest state that was checked */
	uint32_t last_word;
	uint64_t n_reads, n_kernel_reads, n_writes, n_lost;
	bool ending;
};

/* Create the users of values, if the seed has any. */
void values_start(struct sim *s);
void values_stop(struct sim *s);
void values_free(struct sim *s);
void values_node_up(struct sim_node *n);
/* `mount_stays`: the mount stays for the next process. */
void values_node_gone(struct sim *s, uint64_t node, bool mount_stays);
void values_machine_gone(struct sim_node *n);
/* The process has taken the mount over, and has the kernel drop the inherited pages. */
void values_taken_over(struct sim_node *n);
void values_turn(struct sim_node *n);
void values_session_lost(struct sim_node *n);
void values_drop(void *ctx, struct core_keep *k);
bool values_gone(void *ctx, const struct core_cache_info *last);
bool values_are_well(struct sim *s, char *why, size_t size);

/* --- links.c: only of seeds with values ------------------------------------------------------- */

void links_node_up(struct sim_node *n);
void links_node_gone(struct sim *s, uint64_t node);

/* --- values_check.c ------------------------------------------------------------------------- */

uint64_t values_incarnation(const struct sim_node *n); /* of its session; 0: none */
/* The directory of the name. 0: this node does not know the directory yet. */
uint64_t values_dir(const struct sim_node *n, unsigned name);
/* Convert `info` to a state. NULL: the name does not exist. */
void values_state(const struct core_cache_info *info, struct value_state *ret_state);
/* Check a read through a node. */
void values_seen(struct sim_node *n, unsigned name, const struct value_state *got);
/* Check a read that a kernel has answered from its pages. */
void values_kernel_seen(struct sim_node *n, unsigned name, const struct value_state *got);
/* Record a write, which changed the state of the name from `before` to `state`. */
void values_made(struct sim_node *n, unsigned name, const struct value_state *before,
	struct value_state state);
/* Check the last state of a value that has lost its name, as a node reports it. */
void values_left(struct sim_node *n, const struct core_cache_info *last);
void values_synced(struct sim *s, uint64_t file, uint64_t version);
/* Record that a change has begun to hold the value back, or that the hold has ended. */
void values_held(struct sim *s, unsigned name, uint64_t file);
void values_released(struct sim *s, uint64_t file);
/* Record a change of names. `ok`: it ended with ST_OK; otherwise, its result is unknown. */
void values_names_changed(struct value_user *u, bool ok, uint64_t file);
/* After a turn of the node, check that each value has one writer, or only readers. */
void values_check_lines(const struct sim_node *n);
/* Record what the node has applied: this is in main memory, and must not be lost. */
void values_check_main(const struct sim_node *n);
/* The node sends a frame to another member. */
void values_sent(const struct sim_node *n, uint64_t to, const uint8_t *body, size_t len);
void values_check_end(struct sim *s);

#endif
