/*
 * schedule.h - the order and the pace of the calls that raise inotify events (fs/inotify/).
 *
 * Pure: calls and the time go in, and the next call comes out. Each directory has a queue, whose
 * calls are made one by one.
 *
 *   - For each name that has changed, the last event comes. In a busy directory, a call replaces
 *     the waiting calls for its name that it outdates, and takes their place in the queue.
 *   - Directories take turns. The first SCHEDULE_TURN calls of each queue are made in the order in
 *     which they came, and each further one goes behind those of all other directories.
 *   - Nobody knows whether a directory is watched, so one that is only used pays too. A busy one
 *     therefore gets one call per tick, and those that have waited for SCHEDULE_MERGE_MS.
 *   - A name that is written again and again has its writes merged from the start.
 *   - The move of a directory is never split, so it hurries the calls before it in both parents.
 *   - An urgent call overtakes those of other names, and is neither merged nor kept back.
 *   - Memory is bounded. Beyond `calls_max`, a long queue gets a comparison instead of more calls.
 *
 *   add --> QUEUED --near the head--> LISTED --begin--> IN_FLIGHT --end--> freed
 *                                       ^------retry--------+
 *
 *   queues.c    the lists and tables that a call is in
 *   merge.c     adds calls: merges, splits, overflow
 *   repeats.c   holds repeated writes back, which are HELD before they are added
 *   schedule.c  chooses the next call; what fs/cache/ asks
 *   check.c     what is always true
 */
#ifndef COORDFS_FS_SCHEDULE_SCHEDULE_H
#define COORDFS_FS_SCHEDULE_SCHEDULE_H

#include "include/coordfs/heap.h"
#include "fs/schedule/call.h"

/* All arbitrary. */
#define SCHEDULE_TICK_MS 40    /* a request or call that lasts so long counts as blocked */
#define SCHEDULE_PAUSE_MS 500  /* ends a flood; the wait after a failure, and before a split */
#define SCHEDULE_MOVE_MS 2000  /* a thread may be without a processor after its lookup */
#define SCHEDULE_WAIT_MS 200   /* of a lookup for a call, which may itself wait for the lookup */
#define SCHEDULE_MERGE_MS 5000 /* the longest that a call is kept for the sake of merging */
#define SCHEDULE_BURST 1000    /* more calls in SCHEDULE_MERGE_MS make a directory busy */
#define SCHEDULE_TURN 16
#define SCHEDULE_REPEAT_MS 1000 /* a write so soon after another one may wait so long */
#define SCHEDULE_WRITTEN_NAMES 4096

enum scheduled_state {
	SCHEDULED_QUEUED,
	SCHEDULED_LISTED,    /* also on schedule.turns */
	SCHEDULED_IN_FLIGHT, /* also on schedule.in_flight, and first in its queues */
	SCHEDULED_HELD,      /* on schedule.held, and in no queue */
};

/* The place of a call in the queue of one directory. */
struct queue_place {
	struct scheduled *call;  /* borrowed */
	struct dir_queue *queue; /* borrowed; NULL: unused */
	struct queue_place *prev, *next;
};

struct scheduled {
	struct call is; /* the bytes of its names end with a NUL, and live as long as the call */
	/* No worker gets it. The changes of is.names[0].dir after is.since may lack their calls. */
	bool is_comparison;
	unsigned failures;
	/* While it is in flight: the inode that the worker may have open for writing; 0: none. */
	uint64_t opens;

	/* Private. */
	enum scheduled_state state;
	uint64_t number;                /* does not fall along a queue */
	struct queue_place places[2];   /* the second: of a rename between two directories */
	struct waiting_name *names[2];  /* borrowed, or NULL */
	struct heap_node by_index, age; /* keys: is.since; the time at which it was added */
	struct scheduled *prev, *next;
};

struct written_name {
	uint64_t hash;
	uint64_t until_ms; /* a write before then is a repeated one */
};

/* Begins as zeros, with `calls_max` set. */
struct schedule {
	size_t calls_max;
	struct guesses *guesses; /* borrowed; NULL: they are not counted */
	bool compares_all;       /* changes get no calls until all directories are compared */

	/* Private. */
	size_t n_calls;
	uint64_t last_number;
	struct dir_queue *queues;                   /* uthash; owned, as are their calls */
	struct waiting_name *names;                 /* uthash; owned */
	struct scheduled *turns, *in_flight, *held; /* utlist */
	struct heap_node *by_index, *by_age;
	uint64_t paused_until_ms;
	uint64_t left_dir, left_ms; /* where and when a lookup last moved a directory out */
	uint32_t left_tid;          /* of that lookup, until the thread's next request; or 0 */
	uint64_t next_release_ms;   /* of held calls */
	struct written_name written[SCHEDULE_WRITTEN_NAMES]; /* by hash */
};

void schedule_fini(struct schedule *s);
/* Walks all calls. */
void schedule_check(const struct schedule *s);

/* --- calls come ----------------------------------------------------------------------------- */

/* Adds the call for a change, and copies its names. It may be merged, split or overflow. */
void schedule_add(struct schedule *s, const struct call *call, uint64_t now_ms);
/* Adds a call that is made as it is. */
void schedule_append(struct schedule *s, const struct call *call, uint64_t now_ms);
/* The call is not made: adds private calls, so that the watches of its inodes get their events. */
void schedule_rescue(struct schedule *s, const struct call *call, uint64_t now_ms);

/* --- calls go ------------------------------------------------------------------------------- */

/* Returns a call that may begin, or NULL. `blocked`: the last result, if that cannot begin now;
 * else NULL. It may be freed. */
struct scheduled *schedule_next_call(
	struct schedule *s, struct scheduled *blocked, uint64_t now_ms);
void schedule_begin(struct schedule *s, struct scheduled *call, uint64_t now_ms);
/* These two take a call that is in flight. */
void schedule_retry(struct schedule *s, struct scheduled *call);
void schedule_end(struct schedule *s, struct scheduled *call);
/* No call begins for SCHEDULE_PAUSE_MS. */
void schedule_pause(struct schedule *s, uint64_t now_ms);
/* The calls that wait now are no longer kept back for the sake of merging. */
void schedule_hurry(struct schedule *s);
/* Frees the queues that have nothing to remember. Returns whether any are left. */
bool schedule_prune(struct schedule *s, uint64_t now_ms);

/* --- questions ------------------------------------------------------------------------------ */

bool schedule_is_empty(const struct schedule *s);
bool schedule_is_full(const struct schedule *s);
/* How long the oldest call has waited. */
uint64_t schedule_lag_ms(const struct schedule *s, uint64_t now_ms);
/* The log index up to which no change has a call left, given that all up to `applied` were added.
 */
uint64_t schedule_done_index(const struct schedule *s, uint64_t applied);
/* Is a call to come that makes, removes or renames this name? */
bool schedule_changes_name(const struct schedule *s, uint64_t dir, struct core_name name);
/* Does the directory have calls that wait or are in flight? */
bool schedule_has_dir(const struct schedule *s, uint64_t dir);
/* May a worker have the inode open for writing? */
bool schedule_opens(const struct schedule *s, uint64_t inode);
/* Is a directory about to be moved into or out of this one? A late move does not count. */
bool schedule_is_moving(const struct schedule *s, uint64_t dir, uint64_t now_ms);
/* Is an urgent call of this directory about to be made? A late one does not count. */
bool schedule_is_urgent(const struct schedule *s, uint64_t dir, uint64_t now_ms);

/* A lookup of the thread is about to move a directory from `dir` to `to_dir`. Holds the calls back
 * that would keep the kernel from that, until the thread has got on. Returns whether one is in
 * flight that does not need the lock of `to_dir`, which the thread has. */
bool schedule_yield(
	struct schedule *s, uint64_t dir, uint64_t to_dir, uint32_t tid, uint64_t now_ms);
/* The thread has sent a request. */
void schedule_thread_runs(struct schedule *s, uint32_t tid);

#endif
