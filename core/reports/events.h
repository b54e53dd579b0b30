/*
 * events.h - recent events of a node, for readers of status/events.
 *
 * Pure. Two rings of records with one numbering, merged when they are read:
 *
 *   KEPT  rare events (sessions, leaders, members): written as text at once, kept for later readers
 *   LIVE  events of locks and values: recorded only while there is a reader. Of a lock, a copy of a
 *         few fields is recorded, and written as text when it is read
 *
 * So an event of a lock costs one comparison while nobody reads, and a storm of grants does not
 * push out the last change of leader. A ring is bounded; a reader that is too slow is told how many
 * events it has missed.
 *
 * Always true (events_check() asserts it):
 *   - numbers ascend within a ring;
 *   - a ring holds at most EVENTS_MAX records, and EVENTS_BYTES_MAX bytes unless it holds one;
 *   - LIVE is empty while there is no reader;
 *   - no reader is ahead of a ring.
 */
#ifndef COORDFS_EVENTS_H
#define COORDFS_EVENTS_H

#include "core/json.h"
#include "core/state/locks/lock.h"

/* Limits of each ring; arbitrary. */
#define EVENTS_MAX 4096
#define EVENTS_BYTES_MAX (1u << 20)

enum events_ring_name {
	EVENTS_KEPT,
	EVENTS_LIVE,
	EVENTS_RINGS_
};

struct event;
struct core_events;

struct events_ring {
	struct event **slots; /* owned; EVENTS_MAX, or NULL before the first record */
	uint64_t first;       /* ordinal of the oldest record; its slot is the remainder */
	uint64_t end;         /* ordinal of the next record */
	size_t bytes;
};

struct events {
	struct events_ring rings[EVENTS_RINGS_];
	uint64_t n;        /* number of the newest record */
	struct json draft; /* between events_begin() and events_end() */
	uint64_t draft_unix_ms;
	struct core_events *readers; /* utlist */
};

enum event_kind {
	EVENT_TEXT, /* a line of events_begin() and events_end() */
	EVENT_GRANTED,
	EVENT_WAITING,
	EVENT_RELEASED,
	EVENT_CANCELLED, /* a wait was given up */
	EVENT_LOST,
};

/* An all-zero struct is empty. Close its readers before events_fini(). */
void events_fini(struct events *e);

/* Begin a rare event, for KEPT. Write its fields to the result, then call events_end(). */
struct json *events_begin(struct events *e, uint64_t unix_ms, const char *event);
void events_end(struct events *e);
/* The same for a frequent event, for LIVE. Call both only if events_watched(). */
void events_end_live(struct events *e);

/* false: there is no reader, and events of locks need not be recorded. */
static inline bool events_watched(const struct events *e)
{
	return e->readers != NULL;
}
/* How reports and events name the claim's kind; a literal. */
const char *events_claim_kind(const struct claim *c);
/* Add a fencing token as a number, and as a string for readers that round large numbers. */
void events_add_token(struct json *j, uint64_t token);
/* `path`: of a lock on a value, or empty. */
void events_lock(struct events *e, uint64_t unix_ms, enum event_kind kind, uint64_t node,
	const char *host, const struct lock *l, const char *path, const struct claim *c);

/* Wake, once, each reader that had found nothing and now has something to read. */
/* All readers know the events so far. */
void events_skip(struct events *e);
void events_wake(struct events *e);

/* For core_events_open(): see coordfs/core.h. */
struct core_events *events_open(struct events *e, void (*wake)(void *arg), void *arg);

void events_check(const struct events *e);

#endif
