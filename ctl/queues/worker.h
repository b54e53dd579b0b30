/*
 * worker.h - coordctl queue run: runs a command for each message of a queue.
 */
#ifndef COORDFS_CTL_QUEUES_WORKER_H
#define COORDFS_CTL_QUEUES_WORKER_H

#include "ctl/ctl.h"
#include "ctl/queues/message.h"
#include "ctl/queues/pool.h"

/* Returns the exit status of coordctl. */
int worker_run(const struct ctl *ctl, const struct message_request *request,
	const struct pool_member *pool);

#endif
