/*
 * caller.h - the name under which coordctl holds a lock, a message or a value.
 *
 * At a URL, that is a lease of the cluster, which any node serves. At a socket, it is a client of
 * that node, because only that node can kill the command of a paused coordctl.
 */
#ifndef COORDFS_CTL_RUN_CALLER_H
#define COORDFS_CTL_RUN_CALLER_H

#include "ctl/http/client.h"
#include "ctl/run/hold.h"
#include "include/coordfs/core.h"

#define RANDOM_DIGITS 16 /* at the end of a chosen id; not shown to people */

struct caller {
	char id[CORE_NAME_MAX + 1];
	bool has_lease; /* `id` is a lease_id; otherwise a client_id */
};

/* Choose an id that is never used again: "tar 4711" and a random part, or only that part if
 * `command` is NULL. `node`: as for client_new(). */
void caller_choose(struct caller *who, const char *node, const char *command);
/* Add the id to the body of a request. Returns the body. */
cJSON *caller_add(const struct caller *who, cJSON *body);
enum hold_owner caller_owner(const struct caller *who);
/* End the lease with all that it holds, if the caller has one. false: no node has confirmed that,
 * so the lease may last until it expires. */
bool caller_end(const struct caller *who, struct client *c);

#endif
