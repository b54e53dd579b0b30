/*
 * hedge.h - hedged renewals of a lease of the cluster, which any node serves.
 *
 * Behind a proxy, any try may meet a bad node, so many tries must fit into a lease. On a slow link,
 * each try needs much time. So the tries overlap: while there is no answer, another try starts
 * after each 32nd of the lease, at the next endpoint, and each may take half of the lease.
 *
 * Each try has a thread. A child of a process with a hedge must make no requests.
 */
#ifndef COORDFS_CTL_RUN_HEDGE_H
#define COORDFS_CTL_RUN_HEDGE_H

#include "ctl/http/client.h"

struct hedge;

/* `node` is as for client_new(). Both texts are borrowed. A hedge lasts until the process ends. */
struct hedge *hedge_new(const char *node, const char *path);
/* Start a try with `body`, which is freed, and wait for the end of any try. Returns false if the
 * next try is due first. A try is ignored if a later one has been answered. */
bool hedge_renew(struct hedge *h, cJSON *body, uint64_t lease_ms, struct answer *ret_answer);
/* Ignore all tries so far, because another request has changed the hold. */
void hedge_forget(struct hedge *h);

#endif
