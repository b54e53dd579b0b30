/*
 * lease.h - keeps a lock or a message by renewing its lease, and says when the command must end.
 *
 * Each answer of the node guarantees the hold for some time, counted from when the request was
 * sent. The command gets SIGTERM at five eighths of that time, and SIGKILL at seven:
 *
 *   asked    renew                            SIGTERM         SIGKILL  others may get it
 *     |--------|--------------------------------|---------------|--------|
 *     0       1/8                              5/8             7/8       1
 *
 * A request without an answer is repeated until then. If coordd is found dead or starting, it may
 * be back in time with the hold, so the signals wait until the last tenth of the lease. If the node
 * has revoked the hold, SIGTERM comes at once. So it does for a message that was removed, but
 * nobody else can get that, so SIGKILL can wait.
 *
 * A coordd that takes over answers no request, but extends the lease through its start socket.
 *
 * A lease of the cluster outlives each node. Its requests get less time, so that several nodes can
 * be asked before SIGTERM.
 *
 * A queue's timeout is a second limit, which no renewal extends.
 */
#ifndef COORDFS_CTL_RUN_LEASE_H
#define COORDFS_CTL_RUN_LEASE_H

#include <pthread.h>

#include "ctl/http/client.h"

#define LEASE_NEVER UINT64_MAX
#define RELEASE_MAX_MS 5000u /* for giving a hold back; arbitrary */
#define KILL_AFTER_MS 5000u  /* from SIGTERM to SIGKILL, if the hold lasts; arbitrary */

/* The request that renews a hold. */
struct lease_request {
	const char *path;
	cJSON *(*new_body)(const void *arg);
	const void *arg;
	uint64_t ttl_ms; /* after so long without a request, the node has given up the hold */
	bool is_message; /* otherwise a lock */
};

/* When to send the signals, by ctl_now_ms(). */
struct deadline {
	uint64_t term_ms;
	uint64_t kill_ms;
};

struct lease_deadlines {
	struct deadline lease;   /* 0: the hold is lost */
	struct deadline timeout; /* of the queue */
};

struct lease {
	struct lease_request request;
	const char *node;      /* borrowed: the address for client_new() */
	int changed;           /* eventfd: the deadlines have changed */
	pthread_mutex_t mutex; /* for `deadlines`, and for what both threads use */
	struct lease_deadlines deadlines;
	/* After lease_keep(), only its threads use the rest. */
	int connection;     /* readable when the node has closed it; -1: none */
	int error;          /* of the last request */
	bool survives_kill; /* the next coordd would know of the hold */
	bool of_cluster;    /* the renewal has a "lease_id" */
	bool revoked;
	bool unanswered;             /* the last renewal has told nothing about the hold */
	bool watches_start;          /* a second thread asks the start socket */
	uint64_t end_ms;             /* until when the hold is guaranteed */
	uint64_t renew_ms;           /* when to ask next */
	uint64_t longest_ms;         /* of all leases so far */
	uint64_t longest_timeout_ms; /* the same for the time that the queue has left */
};

/* Get a fresh lease: the answer that has granted the hold may be as old as the whole wait. false:
 * the hold is lost, or a signal asks coordctl to end. */
bool lease_init(struct lease *l, const struct lease_request *request, struct client *c);
/* Renew the lease in a thread, until the hold is lost or the process ends. So a node that hangs
 * delays no signal. */
void lease_keep(struct lease *l);
struct lease_deadlines lease_deadlines(struct lease *l);

/* Does the answer to a renewal say that the hold is lost? */
bool lease_is_refused(const struct answer *a);

/* Send a request about a hold, such as its release, and repeat it for up to `limit_ms` while the
 * node is unavailable, and for longer while it takes over. `body` is freed. The status of the
 * answer is 0 if there was none. */
struct answer lease_send(struct client *c, const char *path, cJSON *body, uint64_t limit_ms);

#endif
