/*
 * credentials.h - files that the administrator gives for the HTTP API: tokens and a certificate.
 *
 * The tokens are lines "ROLE TOKEN". Each role has the rights of those before it:
 *
 *   read    reports and values
 *   work    locks, queues, and changes of values
 *   admin   members, backups, forced release of locks, limits of queues, dead letters
 *
 * Rules (coordfs/rights.h) may follow the token, and narrow its role. So may settings, such as
 * name=ci. A file of one line without a role has a token with all rights.
 */
#ifndef COORDFS_DAEMON_CONFIG_CREDENTIALS_H
#define COORDFS_DAEMON_CONFIG_CREDENTIALS_H

#include <stddef.h>

#include "include/coordfs/token.h"
#include "common/roles.h"

struct credentials_files {
	const char *tokens;        /* NULL: none */
	const char *metrics_token; /* one more, for reports only; NULL: none */
	const char *certificate;   /* NULL: the node's own */
	const char *key;           /* of `certificate` */
};

/* All is owned. */
struct credentials {
	struct core_token *tokens; /* sorted by id */
	size_t n_tokens;
	char *certificate; /* in PEM, like `key` */
	char *key;
};

/* Returns 0 or a negative errno, with one sentence in `err`. */
int credentials_read(const struct credentials_files *files, struct credentials *ret_credentials,
	char *err, size_t err_size);
void credentials_fini(struct credentials *c);

/* Find the token that a client has shown, even if it has expired. `text` may be NULL. */
const struct core_token *credentials_find(const struct credentials *c, const char *text);

/* --- HTTP tokens of the cluster ------------------------------------------------------------- */

#define HTTP_TOKEN_PREFIX "cfh_"
#define HTTP_TOKEN_RANDOM_BYTES 30u
#define HTTP_TOKEN_CHARS 44u /* the prefix, and those bytes in base64url */

/* Make a token of random bytes: its text, and the id and the hash in the servers' record. */
void http_token_make(const uint8_t random[HTTP_TOKEN_RANDOM_BYTES],
	char ret_text[HTTP_TOKEN_CHARS + 1], struct core_token *ret_record);
/* Does the text, which may be NULL, have the form of such a token? */
bool http_token_has_form(const char *text);
/* Put the HTTP tokens of core_http_tokens_each() beside those of the files. */
void credentials_copy_cluster(struct credentials *c, struct core *core, bool with_log);

#endif
