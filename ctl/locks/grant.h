/*
 * grant.h - a lock that coordctl asks for and holds, by HTTP.
 */
#ifndef COORDFS_CTL_LOCKS_GRANT_H
#define COORDFS_CTL_LOCKS_GRANT_H

#include "ctl/run/caller.h"

struct grant {
	const char *name;
	const char *message; /* NULL: none */
	bool shared;
	uint64_t timeout_ms; /* UINT64_MAX: no limit */
	uint64_t ttl_ms;
	int conflict; /* exit status if another client holds the lock */
	unsigned max; /* so many clients may have it at the same time; 0: no counting lock */
	char slot[CORE_NAME_MAX + 16]; /* the place that was granted: `name` from then on */
	struct caller caller;
	uint64_t token;
};

/* Acquire the lock. While time is left, retry if the node has no leader or is restarting, but not
 * if it never answered. false: another client holds the lock. */
bool grant_acquire(struct grant *g, struct client *c);
/* Print who holds the lock, after the words `before`. */
void grant_tell_holders(const struct grant *g, struct client *c, const char *before);

/* The body of a request that names the client. */
cJSON *grant_body(const struct grant *g);
/* Release the lock. If this fails, the lock is free when its lease ends. */
void grant_let_go(const struct grant *g, struct client *c);

#endif
