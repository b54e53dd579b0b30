/*
 * quota.h - how many bytes of messages and values a node accepts.
 *
 * With --store-quota, all of them count against it. Without that option, messages on disk do not:
 * they may take half of the room that they and the free space have together. The other half is for
 * the log, and for a snapshot that the leader sends. Commands carry the limit of their sender, so
 * all nodes come to the same result.
 */
#ifndef COORDFS_QUOTA_H
#define COORDFS_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

struct node;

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

#endif
