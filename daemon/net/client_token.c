/*
 * client_token.c - makes and parses the text of a client token, and signs with its keys.
 */
#include "daemon/net/client_token.h"

#include <nettle/base64.h>
#include <nettle/eddsa.h>
#include <string.h>

#include "common/sha256.h"

#define PREFIX_CHARS (sizeof CLIENT_TOKEN_PREFIX - 1)

/* The bytes of the text. */
struct token_bytes {
	uint8_t id[6];
	uint8_t seed[16];
	uint8_t server[TOKEN_KEY_BYTES];
};

_Static_assert(sizeof(struct token_bytes) == CLIENT_TOKEN_RANDOM_BYTES, "all of it is drawn");
_Static_assert(PREFIX_CHARS + sizeof(struct token_bytes) / 3 * 4 == CLIENT_TOKEN_CHARS, "base64");

static void from_bytes(const struct token_bytes *b, struct client_token *ret_token)
{
	struct sha256_ctx hash;

	ret_token->id = 1; /* a bit above the drawn ones: no id is 0 */
	for (size_t i = 0; i < sizeof b->id; i++) {
		ret_token->id = ret_token->id << 8 | b->id[i];
	}
	sha256_init(&hash);
	sha256_update(&hash, sizeof b->seed, b->seed);
	sha256_finish(&hash, ret_token->keys.own);
	memcpy(ret_token->keys.peer, b->server, TOKEN_KEY_BYTES);
}

void client_token_make(const uint8_t random[CLIENT_TOKEN_RANDOM_BYTES],
	char ret_text[CLIENT_TOKEN_CHARS + 1], struct core_token *ret_record)
{
	struct base64_encode_ctx ctx;
	struct client_token client;
	struct token_bytes b;

	memcpy(&b, random, sizeof b);
	memcpy(ret_record->keys.own, b.server, TOKEN_KEY_BYTES);
	ed25519_sha512_public_key(b.server, ret_record->keys.own);
	from_bytes(&b, &client);
	ret_record->id = client.id;
	ed25519_sha512_public_key(ret_record->keys.peer, client.keys.own);

	memcpy(ret_text, CLIENT_TOKEN_PREFIX, PREFIX_CHARS);
	base64url_encode_init(&ctx);
	(void)base64_encode_update(&ctx, ret_text + PREFIX_CHARS, sizeof b, (const uint8_t *)&b);
	ret_text[CLIENT_TOKEN_CHARS] = '\0';
}

const char *client_token_parse(const char *text, struct client_token *ret_token)
{
	uint8_t bytes[BASE64_DECODE_LENGTH(CLIENT_TOKEN_CHARS)];
	struct base64_decode_ctx ctx;
	size_t len = sizeof bytes;
	struct token_bytes b;

	if (strncmp(text, CLIENT_TOKEN_PREFIX, PREFIX_CHARS) != 0) {
		return "this is no client token: 'coordctl token --client' on a server makes one";
	}
	base64url_decode_init(&ctx);
	/* The decoder skips blanks and padding: then there are fewer bytes. */
	if (strlen(text) != CLIENT_TOKEN_CHARS ||
		base64_decode_update(&ctx, &len, bytes, CLIENT_TOKEN_CHARS - PREFIX_CHARS,
			text + PREFIX_CHARS) != 1 ||
		len != sizeof b) {
		return "the client token is damaged: copy all of it, and nothing else";
	}
	memcpy(&b, bytes, sizeof b);
	from_bytes(&b, ret_token);
	return NULL;
}

void client_token_sign(const struct token_keys *k, const void *msg, size_t len,
	uint8_t ret_sig[CLIENT_TOKEN_SIGNATURE_BYTES])
{
	uint8_t public_key[TOKEN_KEY_BYTES];

	ed25519_sha512_public_key(public_key, k->own);
	ed25519_sha512_sign(public_key, k->own, len, msg, ret_sig);
}

bool client_token_verify(
	const struct token_keys *k, const void *msg, size_t len, const void *sig, size_t sig_len)
{
	return sig_len == CLIENT_TOKEN_SIGNATURE_BYTES &&
	       ed25519_sha512_verify(k->peer, len, msg, sig) == 1;
}
