/*
 * token_check.h - tries a client's token before the machine is set up with it.
 */
#ifndef COORDFS_DAEMON_COMMANDS_TOKEN_CHECK_H
#define COORDFS_DAEMON_COMMANDS_TOKEN_CHECK_H

#include "daemon/net/client_token.h"
#include "ctl/places.h"

/* Returns only if one of the servers accepts the token, and it is not known to be of another
 * cluster than the client at these places. Returns false if the addresses that the client has had
 * so far lead to no server. */
bool token_check(const struct places *p, const char *servers, const struct client_token *token);
/* Do `servers` lead only to another cluster than the client at these places has used last? */
bool token_check_finds_other_cluster(
	const struct places *p, const char *servers, const struct client_token *token);
/* For a client that runs: greets each of `servers` and each member, and warns on standard error of
 * those that do not admit this machine. */
void token_check_all_servers(
	const struct places *p, const char *servers, const struct client_token *token);

#endif
