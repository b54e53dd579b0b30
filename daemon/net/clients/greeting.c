/*
 * greeting.c - the proofs in the Hello of a client: see greeting.h.
 */
#include "daemon/net/clients/greeting.h"

#include <nettle/eddsa.h>

#include "common/sha256.h"
#include "core/wire.h"

static uint64_t number_of(const uint8_t public_key[TOKEN_KEY_BYTES])
{
	struct sha256_ctx sha;
	uint8_t digest[SHA256_DIGEST_SIZE];
	uint64_t n = 0;

	sha256_init(&sha);
	sha256_update(&sha, TOKEN_KEY_BYTES, public_key);
	sha256_finish(&sha, digest);
	for (size_t i = 0; i < sizeof n; i++) {
		n = n << 8 | digest[i];
	}
	return n >> 12 | UINT64_C(1) << 52;
}

uint64_t greeting_number(const uint8_t private_key[TOKEN_KEY_BYTES])
{
	uint8_t public_key[TOKEN_KEY_BYTES];

	ed25519_sha512_public_key(public_key, private_key);
	return number_of(public_key);
}

void greeting_make(struct greeting *g, const struct client_token *token,
	const uint8_t private_key[TOKEN_KEY_BYTES], const uint8_t binding[GREETING_BINDING_BYTES])
{
	ed25519_sha512_public_key(g->key, private_key);
	ed25519_sha512_sign(g->key, private_key, GREETING_BINDING_BYTES, binding, g->key_proof);
	client_token_sign(&token->keys, binding, GREETING_BINDING_BYTES, g->token_proof);
	channel__hello__init(&g->hello);
	g->hello.format = WIRE_FORMAT;
	g->hello.lanes = true;
	g->hello.knows_rights = true;
	g->hello.token = token->id;
	g->hello.token_proof = wire_name(g->token_proof, sizeof g->token_proof);
	g->hello.key = wire_name(g->key, sizeof g->key);
	g->hello.key_proof = wire_name(g->key_proof, sizeof g->key_proof);
}

uint64_t greeting_check(const Channel__Hello *hello, const struct token_keys *keys,
	const uint8_t binding[GREETING_BINDING_BYTES])
{
	bool proved = hello->key.len == TOKEN_KEY_BYTES &&
		      hello->key_proof.len == CLIENT_TOKEN_SIGNATURE_BYTES &&
		      client_token_verify(keys, binding, GREETING_BINDING_BYTES,
			      hello->token_proof.data, hello->token_proof.len) &&
		      ed25519_sha512_verify(hello->key.data, GREETING_BINDING_BYTES, binding,
			      hello->key_proof.data) == 1;

	return proved ? number_of(hello->key.data) : 0;
}
