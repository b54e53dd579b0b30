/*
 * token.h - makes tokens for client mounts. Ends the process if the node refuses.
 */
#ifndef COORDFS_CTL_CLUSTER_TOKEN_H
#define COORDFS_CTL_CLUSTER_TOKEN_H

#include "ctl/http/client.h"
#include "ctl/ctl.h"

/* Make a token, and print the command that makes a machine a client. `name` NULL: the node chooses
 * one. `ttl_ms` NULL: the token does not expire. */
void token_create(
	const struct ctl *ctl, struct client *c, const char *name, const uint64_t *ttl_ms);
/* Was --allow, --max-ttl or --quota given? */
bool token_has_limits(const struct ctl *ctl);

#endif
