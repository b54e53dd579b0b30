/*
 * cluster_time.h - the time by which coordctl decides: that of the cluster, if the clock of this
 * machine is wrong. A clock that is nearly right counts as it is, because cron(8) goes by it: a job
 * at midnight must belong to the day that begins.
 */
#ifndef COORDFS_CTL_HTTP_CLUSTER_TIME_H
#define COORDFS_CTL_HTTP_CLUSTER_TIME_H

#include <stdbool.h>
#include <stdint.h>

#include "ctl/http/client.h"

/* The time runs on from the first call of one of these functions, even if the clock is set. */
uint64_t cluster_time_ms(void);
/* The time of that first call, as it is known now. */
uint64_t cluster_time_began_ms(void);
/* When the cluster was made from a backup, as of the node's last answer. 0: it was not. */
uint64_t cluster_time_restored_ms(void);
/* Ask the node for its status, which has the time. False: it has not answered, or does not know the
 * time yet. The caller finishes `ret_status`. */
bool cluster_time_ask(struct client *c, struct answer *ret_status);
/* Wait until the node knows the time, or end the process. */
void cluster_time_need(struct client *c);

#endif
