/*
 * credentials.h - files that the administrator gives for the HTTP API: tokens and a certificate.
 *
 * The tokens are lines "ROLE TOKEN". Each role has the rights of those before it:
 *
 *   read    reports and values
 *   work    locks, queues, and changes of values
 *   admin   members, backups, forced release of locks, limits of queues, dead letters
 *
 * Rules (coordfs/rights.h) may follow the token, and narrow its role. A file of one line without a
 * role has a token with all rights.
 */
#ifndef COORDFS_DAEMON_CONFIG_CREDENTIALS_H
#define COORDFS_DAEMON_CONFIG_CREDENTIALS_H

#include <stddef.h>

#include "include/coordfs/rights.h"
#include "common/roles.h"

struct credentials_files {
	const char *tokens;      /* NULL: clients need no token */
	const char *certificate; /* NULL: the node's own */
	const char *key;         /* of `certificate` */
};

struct limited_token {
	char *text;    /* owned */
	char name[32]; /* for reports: the role, and the number of the token in the file */
	struct rights rights;
};

/* Each text is owned. */
struct credentials {
	char *tokens[ROLES]; /* with newlines between them; NULL: none of this role */
	char *certificate;   /* in PEM, like `key` */
	char *key;
	struct limited_token *limited; /* owned: those of `tokens` that have rules */
	size_t n_limited;
};

/* Returns 0 or a negative errno, with one sentence in `err`. */
int credentials_read(const struct credentials_files *files, struct credentials *ret_credentials,
	char *err, size_t err_size);
void credentials_fini(struct credentials *c);

/* The role of the token that a client has shown. NULL: none. */
enum api_role credentials_role(const struct credentials *c, const char *token);
/* NULL: the token has no rules. */
const struct limited_token *credentials_limits(const struct credentials *c, const char *token);

#endif
