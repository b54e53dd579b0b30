/*
 * ranges.h - the one range of each value that can be given in several ways: on the mount, over HTTP
 * and to coordctl. Each macro initializes a `struct quantity`. The settings of queues have their
 * ranges in queue_settings.h.
 */
#ifndef COORDFS_RANGES_H
#define COORDFS_RANGES_H

#include "include/coordfs/quantity.h"

#define LONGEST_MS (1000000000 * SECOND_MS)      /* 31 years; arbitrary */
#define JSON_WHOLE_MAX ((UINT64_C(1) << 53) - 1) /* larger JSON numbers may have been rounded */

/* clang-format off */
#define RANGE_COUNT(max) {QUANTITY_COUNT, 0, max}
#define RANGE_FLAG       {QUANTITY_FLAG, 0, 1}
/* An id, a version or a fencing token. */
#define RANGE_ID         {QUANTITY_COUNT, 0, UINT64_MAX}
#define RANGE_TOKEN      {QUANTITY_COUNT, 1, UINT64_MAX}
/* A delay, a backoff, or a time limit that has no other bound. */
#define RANGE_SECONDS    {QUANTITY_SECONDS, 0, LONGEST_MS}
/* When a message is due. Ends in 2286, so that a time in milliseconds is refused. */
#define RANGE_AT         {QUANTITY_TIME, 0, 10 * LONGEST_MS}
/* How long one HTTP request waits. coordctl waits longer by repeating its request. */
#define RANGE_WAIT       {QUANTITY_SECONDS, 0, DAY_MS}
/* The ttl of an HTTP client's locks, or of a message that it has in flight. */
#define RANGE_LEASE      {QUANTITY_SECONDS, 100, DAY_MS}
/* The ttl of a lease of the cluster. */
#define RANGE_LONG_LEASE {QUANTITY_SECONDS, 100, 30 * DAY_MS}
#define RANGE_VALUE_TTL  {QUANTITY_SECONDS, 0, (UINT64_C(1) << 32) * SECOND_MS}
#define RANGE_TOKEN_TTL  {QUANTITY_SECONDS, SECOND_MS, LONGEST_MS}
/* Limits of a client token. The first has the range of coordd's --ttl. */
#define RANGE_MAX_TTL    {QUANTITY_SECONDS, 500, HOUR_MS}
#define RANGE_QUOTA      {QUANTITY_SIZE, 1, JSON_WHOLE_MAX}
/* Jobs that a queue hands out. Arbitrary: no owner is that fast. */
#define RANGE_RATE       {QUANTITY_RATE, 1, 1000000 * (HOUR_MS / SECOND_MS), true}
#define RANGE_PORT       {QUANTITY_COUNT, 1, UINT16_MAX}
/* Holders of a counting lock. Arbitrary: a client that waits has as many claims. */
#define SLOTS_MAX        64u
#define RANGE_SLOTS      {QUANTITY_COUNT, 1, SLOTS_MAX}
/* Queues of which one request takes the first that has a message. */
#define CHOICE_QUEUES_MAX 16u
/* Messages that one peek lists. */
#define RANGE_PEEK_COUNT {QUANTITY_COUNT, 0, 10000}
#define PEEK_COUNT_DEFAULT 100u
/* Finished jobs that one request lists. */
#define RANGE_FINISHED_COUNT {QUANTITY_COUNT, 0, 500}
/* clang-format on */

#endif
