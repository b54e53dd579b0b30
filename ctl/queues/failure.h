/*
 * failure.h - finds the reasons of failures that coordctl 0.2.0 has stored.
 *
 * It kept them for a week in cache/queue-failures/QUEUE/NUMBER, where NUMBER is a part of a hash of
 * the message's bytes. So two messages with the same bytes share a reason.
 */
#ifndef COORDFS_CTL_QUEUES_FAILURE_H
#define COORDFS_CTL_QUEUES_FAILURE_H

#include "ctl/http/client.h"

/* `message`: a dead letter, as /queue/peek shows it. If it has no "reason", it gets the stored one.
 */
void failure_add_reason(struct client *c, const char *queue, cJSON *message);

#endif
