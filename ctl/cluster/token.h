/*
 * token.h - makes tokens for client mounts and the HTTP API. Ends the process if the node refuses.
 */
#ifndef COORDFS_CTL_CLUSTER_TOKEN_H
#define COORDFS_CTL_CLUSTER_TOKEN_H

#include "ctl/http/client.h"
#include "ctl/ctl.h"

/* Make a token, and print it, or the command that makes a machine a client. `name` NULL: the node
 * chooses one. `ttl_ms` NULL: the token does not expire. */
void token_create(
	const struct ctl *ctl, struct client *c, const char *name, const uint64_t *ttl_ms);
/* End the process if the options of 'coordctl token' do not go together. */
void token_check_options(const struct ctl *ctl);

#endif
