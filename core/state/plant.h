/*
 * plant.h - bugs that a build for the simulator can switch on, to show that its checkers catch
 * them.
 *
 * Without COORDFS_PLANT, as in every other build, each is a constant false and leaves no code.
 */
#ifndef COORDFS_STATE_PLANT_H
#define COORDFS_STATE_PLANT_H

#include <stdbool.h>

/* Bit numbers of coordfs_planted_state. */
enum state_plant {
	PLANT_STATE_NO_PUMP_ON_CANCEL,  /* waiters behind a removed one are not granted */
	PLANT_STATE_TOKEN_REUSE,        /* one token for all grants of a session */
	PLANT_STATE_DUPLICATE_APPLIED,  /* a duplicate command is carried out again */
	PLANT_STATE_SPLIT_LOSES_TAIL,   /* releasing the middle of a range also releases its end */
	PLANT_STATE_JOIN_TAKES_OTHERS,  /* a range is joined with another owner's neighbour */
	PLANT_STATE_CANCEL_DROPS_GRANT, /* a cancel ends a range that was granted before it */
	PLANT_STATE_FLOCK_IGNORES_RANGES,  /* flock ignores conflicting ranges */
	PLANT_STATE_RING_UNSEEN,           /* deadlocks are not detected */
	PLANT_STATE_THREADS_ACCUSED,       /* a wait blocks all threads of a process */
	PLANT_STATE_NO_PUMP_ON_DOWNGRADE,  /* waiters stay when a range becomes shared */
	PLANT_STATE_NO_DEAD_LETTERS,       /* failed messages are delivered without limit */
	PLANT_STATE_BROKEN_UNREPORTED,     /* a forced release is not reported to the holder */
	PLANT_STATE_RESUME_DROPS_NAMES,    /* a restart drops locks held by name */
	PLANT_STATE_CREATE_STAYS,          /* a restart keeps `unacknowledged` locks, too */
	PLANT_STATE_OLD_VALUE,             /* a late write replaces a newer one */
	PLANT_STATE_GRANT_DELEGATED,       /* a delegated lock is granted as if it were free */
	PLANT_STATE_KEY_NOT_DELAYED,       /* keys of delayed messages do not count */
	PLANT_STATE_KEY_STAYS_BEHIND,      /* a message loses its key when it moves */
	PLANT_STATE_FEED_GAPS,             /* a client counts only the commands that it gets */
	PLANT_STATE_FILE_REMOVED_EARLY,    /* a chunk file goes when the next snapshot begins */
	PLANT_STATE_CHANGED_CHUNK_DROPPED, /* a changed chunk counts as a copy of the disk's */
	PLANT_STATE_REPAIR_UNCHECKED,      /* another node's messages repair a chunk, unverified */
	PLANT_STATE_DAMAGE_NOT_AWAITED,    /* an ack is applied without its damaged chunk */
	/* These are bugs of a node, whose own list is full. */
	PLANT_STATE_COMMIT_UNCONDITIONAL, /* a commit ignores the versions of its conditions */
	PLANT_STATE_COMMIT_LACKS_LINE,    /* a commit changes its last name without the line */
	PLANT_STATE_COMMIT_UNSEALED,      /* a node reads the old values of its commit under way */
	PLANT_STATE_COMMIT_LEAVES_STAGED, /* a refused commit leaves its staged values */
};

#ifdef COORDFS_PLANT
extern unsigned coordfs_planted_state; /* defined by the simulator */
#define STATE_PLANTED(bug) ((coordfs_planted_state & (1u << (bug))) != 0)
#else
#define STATE_PLANTED(bug) false
#endif

#endif
