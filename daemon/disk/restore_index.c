/*
 * restore_index.c - derives the first index of a restored cluster from the clock.
 */
#include "daemon/disk/restore_index.h"

#include "include/coordfs/util.h"

/* The clock's index is FIRST_INDEX at FIRST_UNIX_MS, and reaches INDEX_MAX in 2086. */
#define FIRST_UNIX_MS UINT64_C(1767225600000) /* 2026-01-01 */
#define FIRST_INDEX (UINT64_C(1) << 40)       /* 16 restores by a release that adds only SKIP */
#define ENTRIES_PER_MS 4
#define SKIP (UINT64_C(1) << 36) /* a thousand entries a second for two years */
/* Tokens have 43 bits for the index, and the new cluster needs room to grow. */
#define INDEX_MAX ((UINT64_C(1) << 43) - SKIP)

static uint64_t index_at(uint64_t unix_ms)
{
	const uint64_t ms = MAX(unix_ms, FIRST_UNIX_MS) - FIRST_UNIX_MS;

	return FIRST_INDEX + MIN(ms, INDEX_MAX) * ENTRIES_PER_MS;
}

uint64_t restore_index(struct restore_from backup, uint64_t now_unix_ms)
{
	const uint64_t then = index_at(backup.unix_ms), now = index_at(now_unix_ms);
	uint64_t index = now;

	/* The cluster has outrun the clock, or one of the clocks is wrong: keep the lead, and more.
	 */
	if (backup.index >= MIN(then, now)) {
		index = MIN(backup.index, INDEX_MAX) + SKIP + (MAX(now, then) - then);
	}
	return index <= INDEX_MAX ? index : 0;
}
