/*
 * missing.h - tells a queue that does not exist from an empty one.
 */
#ifndef COORDFS_CTL_QUEUES_MISSING_H
#define COORDFS_CTL_QUEUES_MISSING_H

#include "ctl/http/client.h"

/* false also if the node cannot tell. */
bool missing_queue(struct client *c, const char *queue);
/* If the queue is missing, say so on standard error, and name a similar one. Returns whether
 * it is missing. */
bool missing_tell(struct client *c, const char *queue);

#endif
