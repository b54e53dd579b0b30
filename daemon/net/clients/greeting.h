/*
 * greeting.h - the first and the last frames between a client mount and its server.
 *
 * Each side signs a value that only the two ends of their TLS session know, with its key of the
 * token (client_token.h). The client also signs it with a key of its own, and its number is a hash
 * of that key. So a client cannot take the number, and with it the session, of another one.
 */
#ifndef COORDFS_DAEMON_NET_CLIENTS_GREETING_H
#define COORDFS_DAEMON_NET_CLIENTS_GREETING_H

#include "daemon/net/client_token.h"
#include "daemon/net/channel/hello.pb-c.h"

#define GREETING_BINDING_BYTES 32u
#define GREETING_REASON_MAX 200u

/* A Hello of a client, and the memory that it points to. */
struct greeting {
	Channel__Hello hello;
	uint8_t key[TOKEN_KEY_BYTES];
	uint8_t token_proof[CLIENT_TOKEN_SIGNATURE_BYTES];
	uint8_t key_proof[CLIENT_TOKEN_SIGNATURE_BYTES];
};

/* The number of the client that has this private key: at least 2^32, and below 2^53. */
uint64_t greeting_number(const uint8_t private_key[TOKEN_KEY_BYTES]);
void greeting_make(struct greeting *g, const struct client_token *token,
	const uint8_t private_key[TOKEN_KEY_BYTES], const uint8_t binding[GREETING_BINDING_BYTES]);
/* On the server: returns the number of the client, or 0 if a proof is wrong. */
uint64_t greeting_check(const Channel__Hello *hello, const struct token_keys *keys,
	const uint8_t binding[GREETING_BINDING_BYTES]);

/* The server's last frame is a NUL, with which no protobuf message begins, and the reason. */
static inline bool greeting_is_goodbye(const void *body)
{
	return *(const char *)body == '\0';
}

#endif
