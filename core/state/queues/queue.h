/*
 * queue.h - one queue: its messages, in order, and its attributes.
 *
 * All of this is in the log and survives any crash. Which consumer has which message in hand is not
 * in the log (core/queues/owner.c), except under a lease (leased.h) and for a last run
 * (last_run.h): for the state, a message waits until it is acknowledged, is moved to the dead
 * letters, or goes with its queue.
 *
 * A queue is created by its first push or by an explicit command. It is identified by its serial,
 * since its name may change; only users refer to it by name. A push is one command: all its
 * messages are appended together, or none. A message's id is (log index << 20) + its position in
 * the entry: ids ascend in the order of the queue and are never reused.
 *
 *   push --> waiting --ack, remove--> gone
 *    |       ^ |  ^
 *    |   due | |  +-- failed(attempt), below the limit; requeue from NAME@dead
 *    v       | +----- failed(attempt), max_deliveries reached --> waiting in NAME@dead
 *   NAME@delayed <--- failed(attempt), if the queue has a backoff; put off
 *
 * NAME@dead and NAME@delayed are queues of their own. A message that moves to another queue is
 * appended there under a new id, and a label keeps its first id, the public one, and its unique
 * key.
 *
 * The n-th delivery of a message fails at most once: a failure names the attempt that failed, and
 * is counted only if that attempt is the next one to fail. So every node that learns of a failure
 * (the consumer's, or the queue's owner when it sees the session end) may report it.
 *
 * Messages are stored in chunks, with their bytes side by side: ten million small messages take
 * about eighty thousand allocations, are found by binary search, and cost 16 bytes each beside
 * their data. The data may be in the store instead (stored.h); byte counts include it all the same.
 * The chunks in the middle of a long queue are on disk (backlog.h).
 *
 * Always true (state_check() asserts it):
 *   - ids ascend within a queue, and belong to applied entries;
 *   - chunks are not empty, and stay within their limits unless they hold one message;
 *   - depth, bytes and the bytes of all queues are the sums over the messages;
 *   - each message in NAME@delayed has a delay; other messages have one only if they have failed;
 *   - no two messages of NAME and NAME@delayed have the same key;
 *   - a queue's name is valid and unique.
 */
#ifndef COORDFS_STATE_QUEUES_QUEUE_H
#define COORDFS_STATE_QUEUES_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <uthash.h>

#include "include/coordfs/heap.h"
#include "include/coordfs/queue.h"
#include "core/state/queues/failing.h"
#include "core/state/stored.h"
#include "core/state/tally.h"

#define QUEUE_ID_SHIFT 20
#define QUEUE_NAME_MAX (CORE_NAME_MAX + sizeof CORE_QUEUE_DELAYED - 1)
/* Overhead of a message that counts against the quota of the store. */
#define QUEUE_MESSAGE_OVERHEAD 32u
#define QUEUE_LABEL_OVERHEAD 200u              /* the same for a label, without its texts */
#define RESTORED_KEY_TAKEN (UINT64_C(1) << 32) /* see QueueRestore in wire.proto */
#define QUEUE_CHUNK_MESSAGES 256u
#define QUEUE_CHUNK_BYTES (64u << 10)

/* A message as readers see it; borrowed until the state changes. */
struct message {
	uint64_t id;
	uint32_t deliveries; /* failed deliveries */
	bool lost;           /* it has no bytes: only commands of a salvage see such a message */
	const uint8_t *data; /* NULL if the bytes are in the store */
	size_t len;
	struct stored stored; /* their place in the store, if they are there */
};

struct message_slot {
	uint32_t id; /* offset from the chunk's base */
	uint32_t at; /* offset in the chunk's data, of the bytes or of a struct stored */
	uint32_t len : 31;
	uint32_t stored : 1;
	uint32_t deliveries;
};

struct backlog;
struct chunk_copy;

/* Consecutive messages: slots[first .. first + n - 1] are in use. */
struct message_chunk {
	uint64_t snap_mark; /* as in struct lock */
	uint64_t base;      /* id of the first message ever added */
	uint32_t first;
	uint32_t n;
	uint32_t cap;
	uint32_t live; /* bytes of its messages, in `data` or in the store */
	uint32_t held; /* bytes of `data` that its messages use */
	uint32_t used; /* the same, including removed messages */
	uint32_t room;
	uint32_t listed_bytes;             /* what it counts on its list of the backlog */
	uint8_t list;                      /* enum chunk_list_kind */
	bool came_back;                    /* it has changed after it was on disk */
	struct message_slot *slots;        /* owned; NULL, like `data`: the chunk is only on disk */
	uint8_t *data;                     /* owned */
	struct chunk_copy *copy;           /* owned; NULL: the chunk is only in memory */
	struct queue *queue;               /* borrowed: the one that has it */
	struct message_chunk *prev, *next; /* that list */
};

/* chunks[first .. first + n - 1] are in use. */
struct messages {
	struct message_chunk **chunks; /* owned, as are the chunks */
	size_t first;
	size_t n;
	size_t cap;
	uint64_t depth;
	uint64_t bytes;
};

/* The delay of a message. The queue's owner ends it by a command (core/queues/timers.c). Outside of
 * NAME@delayed, only the owner acts on a delay, so nodes of older releases agree on all else. */
struct retry {
	uint64_t id;
	uint64_t failed_unix_ms; /* or of its push, in steady time; 0: `delay_ms` is a Unix time */
	uint64_t delay_ms;       /* not 0 */
	uint32_t attempt;        /* failed deliveries of the message */
	bool delivered;    /* the message has failed or was put off, and was not just pushed */
	UT_hash_handle hh; /* queue->retries */
};

/* Of a message that has moved, that has a key, or whose delivery has failed for a known reason. */
struct label {
	uint64_t id;
	uint64_t public_id;
	UT_hash_handle hh;        /* queue->labels */
	UT_hash_handle hh_public; /* queue->labels_by_public_id */
	UT_hash_handle hh_key;    /* queue->labels_by_key */
	uint64_t failed_unix_ms;  /* of the reason; 0: it is older than WIRE_FORMAT_RETRIES */
	uint16_t reason_len, output_len;
	uint8_t key_len, failed_on_len;
	uint8_t key[]; /* and then the reason, the output and `failed_on` */
};

#define FAILED_ON_BYTES_MAX (16 * sizeof(uint64_t)) /* the latest machines; arbitrary */

struct label_texts {
	struct core_bytes key, reason, output;
	uint64_t failed_unix_ms;
	/* The machines on which the job has failed, the latest last: 8 bytes each, little-endian.
	 */
	struct core_bytes failed_on;
};

/* Borrowed from the label, which may be NULL. */
struct label_texts label_texts(const struct label *l);
/* Has a QueueFail with `avoid` come from this node? The label may be NULL. */
bool label_has_failed_on(const struct label *l, uint64_t node);

#define REMOVALS_MAX 8192u /* ranges, of which a queue always keeps half; arbitrary: 128 KiB */

/* The public ids of messages that have left without being done: see removals.c. */
struct removals {
	struct removed_range {
		uint64_t first, last;
	} * ranges; /* owned; ascending, with gaps between them */
	size_t n;
	size_t cap;
	uint64_t known_from; /* the ranges may lack lower ids */
	/* All public ids that the queue has ever had are in [first_id, end_id). */
	uint64_t first_id, end_id;
};

/* See finished.h. A thin state has none. */
struct finished_jobs {
	struct finished_job *jobs; /* uthash; owned */
	uint64_t bytes;
	uint64_t expired_id;   /* the largest public id of a job that has expired */
	uint64_t shed_id;      /* the same, of a job that was dropped for room */
	uint64_t shed_done_ms; /* when the last such job was done, in steady time */
	struct heap_node due;  /* in state->finished_due, while there are `jobs` */
	/* The jobs that the snapshot in progress still lacks, once it has the queue's record. */
	struct finished_job *unsaved;
	size_t n_unsaved;
};

struct queue {
	uint64_t serial; /* number of queues created up to this one; never 0 */
	struct core_queue_attr attr;
	uint64_t changed_unix_ms; /* time of creation or of the last push */
	struct messages messages;
	struct retry *retries; /* uthash, by id; owned */
	struct label *labels;  /* uthash, by id; owned */
	struct label *labels_by_public_id;
	struct leased_message *leased; /* uthash, by id; owned */
	struct last_run *last_runs;    /* likewise */
	struct label *labels_by_key;   /* those with a key, except in dead letters */
	uint64_t n_retrying;           /* delays of messages that were delivered */
	uint64_t n_retried;     /* such delays that this process has seen end: not replicated */
	uint64_t n_keys;        /* in labels_by_key */
	uint64_t n_with_reason; /* labels that say why their message has failed */
	uint64_t label_bytes;   /* what the labels count against the quota */
	uint64_t n_died; /* messages moved to the dead letters; older releases do not count them */
	uint64_t n_dropped_lines; /* by the setting whole_lines */
	uint64_t n_removed; /* messages that users have removed; older releases do not count them */
	struct removals removals; /* also for NAME@delayed and NAME@dead; none in a thin state */
	struct finished_jobs finished;
	uint64_t gives_until_ms; /* with attr.rate: see core/queues/rate.c */
	uint64_t paused_unix_ms; /* with attr.paused: since when */
	struct queue *delayed;   /* borrowed: NAME@delayed, or NULL */
	struct queue *of;        /* borrowed: of NAME@delayed, NAME; else NULL */
	uint64_t
		n_done; /* messages acknowledged since this process has the queue: not replicated */
	uint64_t n_failed; /* deliveries; likewise */
	struct failing failing;
	/* Owned: why the job `failing.last_id` was given back uncounted, or NULL. Not replicated.
	 */
	char *return_reason;
	/* In a thin state, `messages` has only its counts, and these say the rest. */
	uint64_t thin_last_id;
	uint64_t thin_oldest_unix_ms;
	struct queue *prev, *next; /* all queues, in order of creation */
	struct share *share;       /* that the queue counts for */
	struct queue *share_prev, *share_next;
	/* private to state/ from here on, up to the name */
	struct tally tally;            /* state->queue_names: its part of store_bytes */
	struct backlog *backlog;       /* borrowed: that of the state, or NULL */
	uint64_t n_lost_chunks;        /* see damage.h */
	uint32_t snap_mark, thin_mark; /* as in struct lock */
	UT_hash_handle hh;             /* by name */
	UT_hash_handle hh_serial;      /* by serial */
	uint16_t name_len;             /* 1..QUEUE_NAME_MAX */
	char *name;                    /* owned; readers must use name_len, though a NUL follows */
};

/* May a queue have this name? `@` is allowed only in the names of dead-letter queues. */
bool queue_name_is_valid(const void *name, size_t len);
bool queue_is_dead_letters(const struct queue *q);
/* Is it the name of a valid queue, with CORE_QUEUE_DELAYED? */
bool queue_name_is_delayed(const void *name, size_t len);
/* The messages that count against max_depth: delayed ones too. */
uint64_t queue_load(const struct queue *q);
/* The messages that have failed and will be delivered again: delayed ones too. */
uint64_t queue_to_retry(const struct queue *q);
/* The jobs that are due and not done. Those that a worker has delayed count only while no job has
 * succeeded since the last such setback. */
uint64_t queue_undone(const struct queue *q);

struct state;

/* NULL: the queue has no dead letters. */
struct queue *queue_dead_letters(const struct state *s, const struct queue *q);

/* Would a failure of this delivery reach max_deliveries? */
bool queue_is_last_delivery(const struct queue *q, uint32_t attempt);

/* NULL: the message has no label. */
const struct label *queue_label(const struct queue *q, uint64_t id);
uint64_t queue_public_id(const struct queue *q, uint64_t id);
/* The id of the message with this public id, if there is such a message. */
uint64_t queue_id_of(const struct queue *q, uint64_t public_id);
/* Get the message with this public id. Returns false if there is none. */
bool queue_message_known_as(const struct queue *q, uint64_t public_id, struct message *ret_message);

enum queue_fate {
	QUEUE_FATE_DONE, /* or it is no id of this queue, but lies between two */
	QUEUE_FATE_REMOVED,
	QUEUE_FATE_UNKNOWN,
};

/* How a message has ended that is not in the queue, nor delayed or dead. */
enum queue_fate queue_fate_of(const struct queue *q, uint64_t public_id);

/* Get the message with this id or, from queue_message_from(), the first with this id or a later
 * one. Returns false if there is none, or if it is in a damaged chunk (backlog.h). */
bool queue_message(const struct queue *q, uint64_t id, struct message *ret_message);
bool queue_message_from(const struct queue *q, uint64_t id, struct message *ret_message);
/* Can these two tell whether there is such a message? Both accept NULL. */
bool queue_is_readable(const struct queue *q, uint64_t id);
bool queue_is_readable_from(const struct queue *q, uint64_t id);

/* Each server may have to read the messages that a command names from its disk, and to write them
 * again. So a command names no further one once they have so many bytes. Arbitrary. */
#define QUEUE_NAMED_BYTES (8u << 20)
/* About these bytes for one message, without reading it. Accepts NULL. */
uint64_t queue_named_bytes(const struct queue *q, uint64_t id);

/* NULL: the message has no retry delay. */
const struct retry *queue_retry(const struct queue *q, uint64_t id);
/* What is left of the delay at this time: never more than all of it, whatever the clocks say. */
uint64_t retry_left_ms(const struct retry *r, uint64_t unix_ms);

/* The ids of the oldest and the newest message; 0: the queue is empty. A thin state does not know
 * the first. */
uint64_t queue_first_id(const struct queue *q);
uint64_t queue_last_id(const struct queue *q);
/* Advance *id over the next chunk of messages, without reading it. If the node itself holds more
 * than `small` bytes for each of them on average, add these to *sum. false: no chunk is left. */
bool queue_count_bulk(const struct queue *q, size_t small, uint64_t *id, uint64_t *sum);
/* The message at `offset` when the queue is read as a file with one more byte, a newline, after
 * each message. *ret_at: the offset in the message. false: beyond the end. In a damaged chunk, it
 * is the first message of the chunk. */
bool queue_line_at(const struct queue *q, uint64_t offset, uint64_t *ret_id, size_t *ret_at);

enum queue_event_kind {
	QUEUE_CREATED,
	QUEUE_CHANGED, /* the name or an attribute changed; or n lost messages were skipped */
	QUEUE_REMOVED, /* about to be removed, with all messages */
	QUEUE_PUSHED,  /* id: the first message; n: their number */
	QUEUE_ACKED,   /* id: the message that was removed */
	QUEUE_FAILED,  /* id: its `attempt` failed; dead: moved to the dead letters */
	QUEUE_ARRIVED, /* id: a message that has come from another queue; n: 1 */
	QUEUE_LEFT,    /* id: a message that was removed by a user, or has moved without failing */
	QUEUE_DUE,     /* id: a message that has kept its place, and whose delay or lease is over */
	QUEUE_LEASED,  /* id: a message that is in flight under a lease now */
	QUEUE_NOTED,   /* only what the status needs has changed: `failing`, `gives_until_ms` */
};

struct queue_event {
	enum queue_event_kind kind;
	const struct queue *queue;
	uint64_t id;
	uint64_t public_id; /* QUEUE_FAILED */
	uint64_t n;
	uint32_t attempt;
	bool dead;
	struct stored stored; /* QUEUE_ACKED, QUEUE_LEFT: bytes that are not needed any more */
};

#endif
