/*
 * lease.h - keeps a lock or a message by renewing its lease. hold.h judges the answers.
 *
 * A coordd that takes over answers no request, but extends the lease through its start socket.
 *
 * A lease of the cluster outlives each node. Its renewals are hedged: see hedge.h.
 */
#ifndef COORDFS_CTL_RUN_LEASE_H
#define COORDFS_CTL_RUN_LEASE_H

#include <pthread.h>

#include "ctl/http/client.h"
#include "ctl/run/hold.h"

#define RELEASE_MAX_MS 5000u /* for giving a hold back; arbitrary */

/* The request that renews a hold. */
struct lease_request {
	const char *path;
	cJSON *(*new_body)(const void *arg);
	const void *arg;
	uint64_t ttl_ms; /* after so long without a request, the node has given up the hold */
	const struct hold *granted; /* the state from which the renewals go on */
};

struct lease {
	struct lease_request request;
	const char *node;      /* borrowed: the address for client_new() */
	int changed;           /* eventfd: the deadlines have changed */
	int connection;        /* readable when the node has closed it; -1: none */
	pthread_mutex_t mutex; /* for the rest */
	struct hold hold;
	bool watches_start; /* a second thread asks the start socket */
};

/* Get a fresh lease: the answer that has granted the hold may be as old as the whole wait. false:
 * the hold is lost, or a signal asks coordctl to end. */
bool lease_init(struct lease *l, const struct lease_request *request, struct client *c);
/* Renew the lease in a thread, until the hold is lost or the process ends. So a node that hangs
 * delays no signal. */
void lease_keep(struct lease *l);
struct lease_deadlines lease_deadlines(struct lease *l);

/* Send a request about a hold, such as its release, and repeat it for up to `limit_ms` while the
 * node is unavailable, and for longer while it takes over. `body` is freed. The status of the
 * answer is 0 if there was none. */
struct answer lease_send(struct client *c, const char *path, cJSON *body, uint64_t limit_ms);

#endif
