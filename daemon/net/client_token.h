/*
 * client_token.h - the token that lets a client mount into the cluster: its text and its proofs.
 *
 *   "cfc_", then in base64url:   bytes  6    16                     32
 *                                       id   seed of client's key   servers' public key
 *
 * A token has two Ed25519 key pairs, one for its clients and one for the servers. The replicated
 * state has the other halves. On a new link each side signs the TLS session. So the token is never
 * sent, a client cannot pose as a server, and neither a server's disk nor a backup reveals the
 * token. Nothing here depends on the cluster's secret, which can change while tokens stay valid.
 */
#ifndef COORDFS_DAEMON_NET_CLIENT_TOKEN_H
#define COORDFS_DAEMON_NET_CLIENT_TOKEN_H

#include "include/coordfs/token.h"

#define CLIENT_TOKEN_PREFIX "cfc_"
#define CLIENT_TOKEN_CHARS 76u
#define CLIENT_TOKEN_RANDOM_BYTES 54u
#define CLIENT_TOKEN_SIGNATURE_BYTES 64u
#define CLIENT_TOKEN_VARIABLE "COORDFS_CLIENT_TOKEN"

/* What a client knows. */
struct client_token {
	uint64_t id;
	struct token_keys keys;
};

/* Make a token of random bytes: its text, and the id and the keys of the servers' record. */
void client_token_make(const uint8_t random[CLIENT_TOKEN_RANDOM_BYTES],
	char ret_text[CLIENT_TOKEN_CHARS + 1], struct core_token *ret_record);
/* Returns NULL, or a sentence that says what is wrong with the text and what to do. */
const char *client_token_parse(const char *text, struct client_token *ret_token);
/* Read the token from a file that only its user may read or, with `file` NULL, from the variable
 * CLIENT_TOKEN_VARIABLE. Returns 0 or a negative errno, with one sentence in `err`. */
int client_token_load(const char *file, struct client_token *ret_token, char *err, size_t err_size);

/* Prove to the other side that this side has its keys. */
void client_token_sign(const struct token_keys *k, const void *msg, size_t len,
	uint8_t ret_sig[CLIENT_TOKEN_SIGNATURE_BYTES]);
/* Has the other side signed `msg`? */
bool client_token_verify(
	const struct token_keys *k, const void *msg, size_t len, const void *sig, size_t sig_len);

#endif
