/*
 * worker.h - coordctl queue run: runs a command for each message of a queue.
 */
#ifndef COORDFS_CTL_WORKER_H
#define COORDFS_CTL_WORKER_H

#include "ctl/message.h"

#define WORKER_NO_STATUS (-1)

struct worker_options {
	uint64_t delay_ms;    /* before a failed message is delivered again */
	uint64_t max_time_ms; /* of one job; 0: no limit */
	uint64_t grace_ms;    /* how long a job may go on when the worker is asked to end */
	int dead;             /* exit status that moves the message to the dead letters */
	bool once;
	bool line; /* the command's input ends with a newline */
};

/* Returns the exit status of coordctl. */
int worker_run(struct client *c, const struct message_request *request,
	const struct worker_options *o, char **command);

#endif
