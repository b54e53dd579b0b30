/*
 * ending.h - decides when the processes of a command get SIGTERM and SIGKILL. Pure: the limits and
 * the time come in as arguments. keeper.c draws the states, and sends the signals.
 *
 * Always true:
 *   - SIGTERM is sent once, when the first limit is reached;
 *   - SIGKILL is sent at the earliest time that any of the reached limits demands.
 */
#ifndef COORDFS_CTL_RUN_ENDING_H
#define COORDFS_CTL_RUN_ENDING_H

#include "ctl/run/run.h"

#define KILLED_AFTER_MS 2000u /* KILL_AFTER_MS if coordctl was killed: somebody is in a hurry */
#define KILL_AGAIN_MS 50u     /* a process may have forked while the list was taken */

enum ending_state {
	RUNNING,
	STOPPING,
	TERMINATING,
	KILLING,
	ENDED,
};

struct ending {
	enum ending_state state;
	enum run_outcome outcome;
	bool got_term;    /* the processes have got SIGTERM */
	uint64_t kill_ms; /* initialise with LEASE_NEVER */
};

/* Times are by ctl_now_ms(), or LEASE_NEVER. */
struct ending_limits {
	struct lease_deadlines hold;
	uint64_t max_time_ms;
	uint64_t grace_ms;
	bool orphaned;       /* coordctl was killed */
	bool left_processes; /* see struct run_end */
};

struct ending_signals {
	bool term;
	bool kill;
	uint64_t next_ms; /* when to ask again, if no limit changes */
};

/* The processes have got `sig`, which asks them to end. */
void ending_stopped(struct ending *e, int sig);
/* Returns the signals that the caller must send now. */
struct ending_signals ending_step(
	struct ending *e, const struct ending_limits *limits, uint64_t now_ms);

#endif
