/*
 * pace.h - spreads costly answers over turns of the loop.
 *
 * One change can wake thousands of watchers, and each may get megabytes or list a large directory.
 * A job runs at once while the turn has budget left. Otherwise it waits for a later turn, in which
 * callers alternate, so that the watchers of one caller do not delay those of another.
 */
#ifndef COORDFS_API_VALUES_PACE_H
#define COORDFS_API_VALUES_PACE_H

#include "include/coordfs/due.h"

/* The unit of cost is the time to send one byte. A turn's budget is a few milliseconds. */
#define PACE_TURN (8u << 20)
#define PACE_JOB (32u << 10) /* each job counts so much, besides pace_charge() */

struct pace_caller;

/* Embed it in the struct that waits, and set the first two members. */
struct pace_job {
	void (*fn)(void *arg); /* may free the job */
	void *arg;
	struct pace_caller *caller; /* NULL: it does not wait */
	struct pace_job *prev, *next;
};

/* Set the first three members; the others begin as zeros. */
struct pace {
	struct dues *dues;        /* borrowed */
	void (*begin)(void *ctx); /* called before the jobs that have waited for a turn */
	void *ctx;
	struct pace_caller *callers; /* owned; uthash: those with jobs, the next one first */
	struct due due;              /* begins the next turn; set while `spent` is not 0 */
	uint64_t spent;
};

/* Run the job, now or later. Jobs with the same `caller` run in order. */
void pace_run(struct pace *p, struct pace_job *job, const void *caller);
/* Accepts a job that does not wait. */
void pace_cancel(struct pace *p, struct pace_job *job);
/* The running job has cost so much more. */
void pace_charge(struct pace *p, uint64_t cost);

#endif
