/*
 * pace.h - spreads costly answers over turns of the loop.
 *
 * One change can wake thousands of watchers, and each may get megabytes or list a large directory.
 * A job runs at once while the turn has budget left. Otherwise it waits for a later turn, in which
 * callers alternate, so that the watchers of one caller do not delay those of another. A job that
 * exceeds the budget uses up that of the next turns, which are left to the cluster's own work.
 */
#ifndef COORDFS_API_VALUES_PACE_H
#define COORDFS_API_VALUES_PACE_H

#include <stdbool.h>

#include "include/coordfs/due.h"

/* The unit of cost is the time to send one byte, about a nanosecond. A turn's budget is a few
 * milliseconds. */
#define PACE_TURN (8u << 20)
#define PACE_TURNS_OWED_MAX 32u
#define PACE_JOB (32u << 10) /* each job counts so much, besides pace_charge() */

struct pace_caller;

/* Embed it in the struct that waits, and set the first two members. */
struct pace_job {
	void (*fn)(void *arg); /* may free the job */
	void *arg;
	struct pace_caller *caller; /* NULL: it does not wait */
	struct pace_job *prev, *next;
};

/* Set the first four members; the others begin as zeros. */
struct pace {
	struct dues *dues;        /* borrowed */
	void (*begin)(void *ctx); /* called before the jobs that have waited for a turn */
	void *ctx;
	bool is_timed;               /* a job counts at least the time that it takes */
	struct pace_caller *callers; /* owned; uthash: those with jobs, the next one first */
	struct due due;              /* begins the next turn; set while `spent` is not 0 */
	uint64_t spent;
};

/* Run the job, now or later. Jobs with the same `caller` run in order. */
void pace_run(struct pace *p, struct pace_job *job, const void *caller);
/* Would a job run at once? Then its caller may do the work without one, and charge it. */
bool pace_is_free(const struct pace *p);
/* The running job is not finished: run it again later, before the other jobs of its caller. */
void pace_continue(struct pace *p, struct pace_job *job, const void *caller);
/* Accepts a job that does not wait. */
void pace_cancel(struct pace *p, struct pace_job *job);
/* The running job has cost so much more. */
void pace_charge(struct pace *p, uint64_t cost);

#endif
