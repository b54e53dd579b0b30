/*
 * sha256.h - Nettle's SHA-256, with one way to end it for Nettle 3 and 4.
 */
#ifndef COORDFS_COMMON_SHA256_H
#define COORDFS_COMMON_SHA256_H

#include <nettle/sha2.h>
#include <nettle/version.h>

static inline void sha256_finish(struct sha256_ctx *ctx, uint8_t ret_digest[SHA256_DIGEST_SIZE])
{
#if NETTLE_VERSION_MAJOR >= 4
	sha256_digest(ctx, ret_digest);
#else
	sha256_digest(ctx, SHA256_DIGEST_SIZE, ret_digest);
#endif
}

#endif
