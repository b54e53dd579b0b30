/*
 * token.h - makes tokens for client mounts. Ends the process if the node refuses.
 */
#ifndef COORDFS_CTL_TOKEN_H
#define COORDFS_CTL_TOKEN_H

#include "core/daemon/io/client_token.h"
#include "ctl/client.h"
#include "ctl/ctl.h"
#include "ctl/places.h"

/* Make a token, and print the command that makes a machine a client. `name` NULL: the node chooses
 * one. `ttl_ms` NULL: the token does not expire. */
void token_create(
	const struct ctl *ctl, struct client *c, const char *name, const uint64_t *ttl_ms);
/* Was --allow, --max-ttl or --quota given? */
bool token_has_limits(const struct ctl *ctl);
/* Returns only if one of the servers accepts the token, and it is not known to be of another
 * cluster than the client at these places (token_check.c). */
void token_check(const struct places *p, const char *servers, const struct client_token *token);

#endif
