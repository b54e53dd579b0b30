/*
 * digests.c - computes the digests of settings. That of a set is the sum of those of its elements.
 */
#include "daemon/server/digests.h"

#include <inttypes.h>

#include "common/format.h"
#include "common/roles.h"
#include "common/sha256.h"
#include "daemon/net/redis/text.h"

uint64_t digest_of_text(const char *text)
{
	static const uint8_t purpose[] = "coordfs setting";
	uint8_t hash[SHA256_DIGEST_SIZE];
	struct sha256_ctx ctx;
	uint64_t digest = 0;

	sha256_init(&ctx);
	sha256_update(&ctx, sizeof purpose, purpose);
	sha256_update(&ctx, strlen(text), (const uint8_t *)text);
	sha256_finish(&ctx, hash);
	for (size_t i = 0; i < sizeof digest; i++) {
		digest = digest << 8 | hash[i];
	}
	return digest;
}

static uint64_t digest_of_token(const struct core_token *t)
{
	uint64_t rules = t->rights.has_rules;
	char rule[RIGHTS_TEXT_BYTES];

	for (size_t i = 0; i < t->rights.n_rules; i++) {
		(void)access_text(&t->rights.rules[i], rule);
		rules += digest_of_text(rule);
	}
	return digest_of_text(
		FORMAT(256, "%s %s %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64,
			t->name, role_name(t->role), t->id, rules, t->expires_unix_ms,
			t->rights.max_ttl_ms, t->rights.quota));
}

uint64_t digest_of_tokens(const struct core_token *tokens, size_t n)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < n; i++) {
		if (!bearer_is_of_cluster(tokens[i].id)) {
			sum += digest_of_token(&tokens[i]);
		}
	}
	return sum;
}

static void add_address(void *sum, const char *addr)
{
	*(uint64_t *)sum += digest_of_text(addr);
}

uint64_t digest_of_store(const char *url)
{
	struct redis_url parts = {0};
	uint64_t sum = 0;

	if (url == NULL) {
		return 0;
	}
	(void)redis_url_parse(url, &parts, add_address, &sum); /* it is valid */
	return sum + digest_of_text(parts.master) + parts.tls;
}
