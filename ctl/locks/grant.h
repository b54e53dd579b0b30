/*
 * grant.h - a lock that coordctl asks for and holds, by HTTP.
 */
#ifndef COORDFS_CTL_LOCKS_GRANT_H
#define COORDFS_CTL_LOCKS_GRANT_H

#include "ctl/run/caller.h"

struct grant {
	const char *node; /* as for client_new() */
	const char *name;
	const char *message; /* NULL: none */
	bool shared;
	uint64_t timeout_ms; /* UINT64_MAX: no limit */
	uint64_t ttl_ms;     /* 0: a lease keeps its own */
	bool lasts; /* no process will watch the lock: it needs a lease, and wants no notice */
	const char *release_advice; /* with `lasts`: lines that tell how to free the lock */
	bool shares_lease;          /* the user has named the lease, which may hold more */
	int conflict;               /* exit status if another client holds the lock */
	unsigned max; /* so many clients may have it at the same time; 0: no counting lock */
	char slot[CORE_NAME_MAX + 16]; /* the place that was granted: `name` from then on */
	struct caller caller;
	uint64_t token;
	struct hold hold;
};

/* Acquire the lock. While time is left, retry if the node has no leader or is restarting, but not
 * if it never answered. false: another client holds the lock, and a message has said who, unless
 * `conflict` is 0. After a grant that `lasts`, the caller calls waiter_dismiss(). */
bool grant_acquire(struct grant *g, struct client *c);

/* Renew the lock once, before a command runs. Returns whether a node has confirmed it. */
bool grant_renew(struct grant *g, struct client *c, uint64_t deadline_ms);

/* The body of a request that names the client. */
cJSON *grant_body(const struct grant *g);
/* The row of the lock in the answer to a renewal; the first row if `name` is NULL. NULL: none. */
const cJSON *grant_row(const struct answer *renewal, const char *name);

/* Sends a request until it is answered, and frees the body. */
typedef struct answer grant_send_fn(struct client *c, const char *path, cJSON *body);

/* Give up a lease's grant or its place in the wait queue. None of the requests can release a later
 * grant, however late a node carries it out. Returns the last answer: 200 if either was given up.
 */
struct answer grant_release(const struct grant *g, struct client *c, grant_send_fn *send);
/* Give back the lock, or the place in its wait queue. false: no node has confirmed that, so they
 * may last as long as the lease. */
bool grant_let_go(const struct grant *g, struct client *c);

#endif
