/*
 * hash.h - the hash in the names of jobs and of crontabs. Stored names have it, so it never
 * changes.
 */
#ifndef COORDFS_CTL_CRON_HASH_H
#define COORDFS_CTL_CRON_HASH_H

#include <stdint.h>

#define XXH_INLINE_ALL /* each shared library adds to the time of every call of coordctl */
#include <string.h>
#include <xxhash.h>

static inline uint32_t cron_hash(const char *text)
{
	return XXH32(text, strlen(text), 0);
}

#endif
