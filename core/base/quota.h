/*
 * quota.h - how many bytes of messages and values a node accepts.
 *
 * With --store-quota, all of them count against it. Without that option, messages on disk do not:
 * they may take half of the room that they and the free space have together. The other half is for
 * the log, and for a snapshot that the leader sends. Commands carry the limit of their sender, so
 * all nodes come to the same result.
 *
 * The quota of a token with rules counts only the bytes under its names (access_used()), and the
 * state machine checks it. Any other quota of a token is one more limit of the whole store, as are
 * all while a member lacks WIRE_FORMAT_QUOTAS.
 */
#ifndef COORDFS_QUOTA_H
#define COORDFS_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

struct node;
struct rights;

/* A client has that of its server. */
struct disk_quota {
	uint64_t bytes; /* of messages on disk that do not count against the option */
	uint64_t room;  /* their limit */
	bool full;      /* the disk takes no more messages, whatever the option says */
};

/* The limits of state_store_bytes() for a command. 0: none. */
uint64_t quota_of_values(const struct node *n);
uint64_t quota_of_pushes(const struct node *n);
/* For reports: state_store_bytes() is the same part of it as of the limit that is nearer. */
uint64_t quota_reported(const struct node *n);
/* The same without the quota of a client's token. */
uint64_t quota_of_store(const struct node *n);

/* Is it time to report the quota? 90 % of it are used. */
static inline bool quota_is_near(uint64_t bytes, uint64_t quota)
{
	return quota > 0 && bytes >= quota - quota / 100 * 10;
}

/* The next three accept NULL. Does the token's quota count only its own names now? */
bool quota_is_own(const struct node *n, const struct rights *r);
/* The format that decides what the token's quota counts now. */
uint32_t quota_format(const struct node *n, const struct rights *r);
/* Lower a limit of the whole store (0: none) to the token's quota, unless quota_is_own(). */
uint64_t quota_within(const struct node *n, const struct rights *r, uint64_t of_store);
/* The bytes that count against the token's quota now. */
uint64_t quota_used(const struct node *n, const struct rights *r);

#endif
