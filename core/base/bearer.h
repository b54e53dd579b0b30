/*
 * bearer.h - requests on behalf of a token of the HTTP API.
 *
 * Only this node knows the tokens of its file. So a command names its token and carries the limits,
 * where the command of a client mount has only the id of its token. state_payer() reads both.
 */
#ifndef COORDFS_BASE_BEARER_H
#define COORDFS_BASE_BEARER_H

#include "core/state/access.h"

struct node;

struct bearer_wire {
	Wire__Bearer bearer;
	struct rights_wire rights;
};

/* As core_token_of_bearer(). */
const struct core_token *bearer_find(const struct node *n, uint64_t bearer);
/* Has the first client token of the scope ended, while one that has replaced it is valid? */
bool scope_is_inherited(const struct node *n, uint64_t scope);
/* The token's rights; NULL: there is no such token. */
const struct rights *bearer_rights(const struct node *n, uint64_t bearer);
/* quota_within() for the token. */
uint64_t bearer_quota(const struct node *n, uint64_t bearer, uint64_t quota);
/* Put the token into the command, if it has limits and all members can apply them. The command then
 * points into `ret_wire`. Call this after the command has its format. */
void bearer_stamp(const struct node *n, uint64_t bearer, Wire__Command *command,
	struct bearer_wire *ret_wire);

#endif
