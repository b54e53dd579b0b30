/*
 * intake.h - decides when a worker takes its next message, and when it ends for lack of one.
 *
 * After consecutive failures in a queue, the worker pauses (pause.h). Meanwhile, it asks that queue
 * every second for a job that has never failed. The owner of the queue gives the retries to other
 * machines: see core/queues/retries.c.
 *
 * The statuses 126 and 127 mean that a program is *missing*. The first such failure sends a job to
 * the end of the queue, unless it has no delivery left, so the other jobs show whether the pool can
 * run anything. A pool that cannot ends with that status.
 */
#ifndef COORDFS_CTL_QUEUES_INTAKE_H
#define COORDFS_CTL_QUEUES_INTAKE_H

#include "include/coordfs/ranges.h"
#include "ctl/queues/message.h"
#include "ctl/queues/pool.h"

struct intake {
	struct client *client; /* borrowed */
	struct message_request request;
	struct pool_member pool;
	bool tried_all; /* has met a missing program again: takes nothing before a success */
	struct pause pauses[CHOICE_QUEUES_MAX]; /* in the order of the command line */
	uint64_t taken_ms;                      /* of the last message */
};

/* Returns false if the worker ends. */
bool intake_take(struct intake *in, struct message *ret_message);

/* The job has exited with 126 or 127. Returns whether it should go to the end of the queue. */
bool intake_missing(struct intake *in, const struct message *m, int status);
/* That status, as long as no job of the pool has succeeded; otherwise 0. */
int intake_missing_status(const struct intake *in);

enum intake_end {
	INTAKE_DONE,
	INTAKE_FAILED,
	INTAKE_MISSING,        /* failed with 126 or 127 */
	INTAKE_MISSING_SPARED, /* the same, and the job has gone to the end of the queue */
	INTAKE_OTHER,
};

void intake_ended(struct intake *in, const struct message *m, enum intake_end end);
/* Take nothing from the dead letters, of which this message is one, for so long. */
void intake_pause(struct intake *in, const struct message *m, uint64_t pause_ms);

#endif
