/*
 * queue_settings.h - the table of the settings of a queue.
 *
 * Everything but a setting's effect follows from its row: the member of `struct core_queue_attr`,
 * its fields in the log and in snapshots, the attribute user.coordfs.NAME, the field of /queue/set
 * and of the report of queues, both also in /openapi.json, and the option of `coordctl queue set`.
 *
 *   ID        gives CORE_QUEUE_SET_ID, the bit in the mask of a change
 *   bit       is stored in logs; 8, 16 and 32 are taken by the owner and mode
 *   default   a new setting's member is 0 by default, as in older snapshots and on older nodes;
 *             so a flag that is on by default has a member for the opposite
 *   format    the command format that all members must know; 0: any
 *   FIELDS    the stored numbers of the member in QueueSetAttr and SnapQueue of wire.proto;
 *             core/input/wire_settings.py reads them from the first line of the row
 */
#ifndef COORDFS_QUEUE_SETTINGS_H
#define COORDFS_QUEUE_SETTINGS_H

#include "include/coordfs/ranges.h"

/* clang-format off */
/*	ID, bit, name, type, member, range, default, format, fields, help */
#define QUEUE_SETTINGS(ROW) \
	ROW(MAX_DELIVERIES, 1, "max_deliveries", uint32_t, max_deliveries, RANGE_COUNT(UINT32_MAX), 5, 0, FIELDS(3, 3), \
		"failed deliveries until a message is a dead letter; 0: no limit") \
	ROW(TIMEOUT, 2, "timeout", uint64_t, timeout_ms, RANGE_SECONDS, 0, 0, FIELDS(4, 4), \
		"how long a message may be in flight; 0: no limit") \
	ROW(MAX_DEPTH, 4, "max_depth", uint64_t, max_depth, RANGE_COUNT(JSON_WHOLE_MAX), 0, 0, FIELDS(5, 5), \
		"how many messages the queue may have; 0: no limit") \
	ROW(FORGETS, 64, "keep_taken", bool, forgets, RANGE_FLAG, 1, WIRE_FORMAT_TAKEOVER, FIELDS(9, 10), \
		"keep copies of the messages taken on a mount in NAME@taken") \
	ROW(BACKOFF, 128, "backoff", uint64_t, backoff_ms, RANGE_SECONDS, 0, WIRE_FORMAT_JOBS, FIELDS(40, 40), \
		"the delay after a first failure; it doubles with each further one") \
	ROW(MAX_BACKOFF, 256, "max_backoff", uint64_t, max_backoff_ms, RANGE_SECONDS, 0, WIRE_FORMAT_JOBS, FIELDS(41, 41), \
		"the limit of the backoff; 0: an hour") \
	ROW(PAUSED, 512, "paused", bool, paused, RANGE_FLAG, 0, WIRE_FORMAT_JOBS, FIELDS(42, 42), \
		"give out no message") \
	ROW(FREES_KEYS, 1024, "free_key", bool, frees_keys, RANGE_FLAG, 0, WIRE_FORMAT_REASONS, FIELDS(45, 45), \
		"free the unique key of a message when a worker is offered it") \
	ROW(WHOLE_LINES, 2048, "whole_lines", bool, whole_lines, RANGE_FLAG, 0, WIRE_FORMAT_WHOLE_LINES, FIELDS(46, 46), \
		"text without its newline never becomes a message") \
	ROW(KEEP_RESULTS, 4096, "keep_results", uint64_t, keep_results_ms, RANGE_SECONDS, 0, WIRE_FORMAT_RESULTS, FIELDS(47, 47), \
		"how long a job that is done is kept, with its result; 0: not at all") \
	ROW(RATE, 8192, "rate", uint64_t, rate, RANGE_RATE, 0, WIRE_FORMAT_RATE, FIELDS(48, 48), \
		"the most jobs that are handed out, such as 5/s, 100/m or 1000/h; 0: no limit") \
	ROW(PROTECT, 16384, "protect", bool, protect, RANGE_FLAG, 0, WIRE_FORMAT_PROTECT, FIELDS(310, 310), \
		"the queue cannot be removed, renamed or replaced through the tree")
/* clang-format on */

#define QUEUE_SETTING_MEMBER(id, bit, name, type, member, ...) type member;
#define QUEUE_SETTING_BIT(id, bit, ...) CORE_QUEUE_SET_##id = bit,
#define QUEUE_SETTING_INDEX(id, ...) QUEUE_SETTING_##id,

struct core_queue_attr {
	uint32_t uid;
	uint32_t gid;
	uint32_t mode; /* permissions */
	QUEUE_SETTINGS(QUEUE_SETTING_MEMBER)
};

enum core_queue_attr_bit {
	CORE_QUEUE_SET_UID = 8,
	CORE_QUEUE_SET_GID = 16,
	CORE_QUEUE_SET_MODE = 32,
	QUEUE_SETTINGS(QUEUE_SETTING_BIT)
};

enum {
	QUEUE_SETTINGS(QUEUE_SETTING_INDEX) QUEUE_SETTINGS_N
};

struct queue_setting {
	const char *name;
	uint32_t bit;
	struct quantity range;
	uint64_t otherwise; /* the default */
	const char *help;
};

extern const struct queue_setting queue_settings[QUEUE_SETTINGS_N];

/* Values are those that users see, and in the range of the setting. */
uint64_t queue_setting_get(const struct queue_setting *s, const struct core_queue_attr *attr);
void queue_setting_put(const struct queue_setting *s, struct core_queue_attr *attr, uint64_t value);

/* Copy all settings between two structs that have their members, such as those of wire.proto. */
#define QUEUE_SETTING_COPY(id, bit, name, type, member, ...) to_->member = from_->member;
#define QUEUE_SETTINGS_COPY(to, from)                                                              \
	do {                                                                                       \
		__typeof__(to) to_ = (to);                                                         \
		__typeof__(from) from_ = (from);                                                   \
		QUEUE_SETTINGS(QUEUE_SETTING_COPY)                                                 \
	} while (0)

#endif
