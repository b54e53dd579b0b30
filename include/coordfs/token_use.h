/*
 * token_use.h - which machines have used each token of the cluster, and when.
 *
 * This is only for reports, and is not in the log: a request must not cost a write. Each server
 * tells the others what it sees, so the cluster remembers a use for as long as any server runs.
 */
#ifndef COORDFS_TOKEN_USE_H
#define COORDFS_TOKEN_USE_H

#include "include/coordfs/core.h"

#define TOKEN_USES_MAX 16u     /* machines that are remembered for one token; arbitrary */
#define TOKEN_USE_HOST_MAX 64u /* bytes; a longer text is cut */

struct token_use {
	char host[TOKEN_USE_HOST_MAX + 1]; /* the name of a client, or the address of a request */
	uint64_t unix_ms;
};

/* Note that this server has accepted a request with the HTTP token. */
void core_token_used(struct core *c, uint64_t token, const char *addr);
/* The last use by each machine, newest first; borrowed until the node's next input. Returns their
 * number. */
size_t core_token_uses(struct core *c, uint64_t token, const struct token_use **ret_uses);

#endif
