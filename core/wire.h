/*
 * wire.h - frames between nodes, from and to bytes.
 *
 * Encoding and decoding are protobuf-c's (wire.proto); this file turns raft's
 * messages into frames and back, and keeps the limits: whatever a peer sends
 * is either decoded or refused, with lengths and ids checked.
 */
#ifndef COORDFS_WIRE_H
#define COORDFS_WIRE_H

#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/util.h"
#include "core/raft/raft.h"
#include "core/wire.pb-c.h"

/* Of commands and snapshots. A reader refuses a newer one. 2: locks by name, deadlocks.
 * 3: messages that are stored elsewhere. */
#define WIRE_FORMAT 3u
/* The formats below are of commands, and of snapshots of states that have seen such a command.
 * Between nodes, the format is still WIRE_FORMAT. This one is of links. */
#define WIRE_FORMAT_LINKS 4u
/* Of pushes that exceed the queue's limits. */
#define WIRE_FORMAT_LAST_LINES WIRE_FORMAT_LINKS
/* Of opens that take over a session with all that it has (core/node/takeover.c). */
#define WIRE_FORMAT_TAKEOVER 5u
/* Of the sessions and tokens of client mounts, and of weight 0. */
#define WIRE_FORMAT_CLIENTS 6u
/* Of delayed and unique messages, backoff, pause, and ids that stay when a message moves. */
#define WIRE_FORMAT_JOBS 6u
/* Of steps of the cluster's clock. */
#define WIRE_FORMAT_CLOCK 7u
/* A QueueMove that skips lost messages. */
#define WIRE_FORMAT_REPAIR 7u
/* Of the reasons of failures, keys that are freed, and dead letters that a requeue keeps. */
#define WIRE_FORMAT_REASONS 7u
/* Of tokens with limits. */
#define WIRE_FORMAT_RIGHTS 7u
/* The format of 0.5.0, the oldest release that may run beside this one. A session is opened in this
 * format, which shuts older ones out. A later format is used only when all members can apply it:
 * members_lacking(). */
#define WIRE_FORMAT_OLDEST_PEER 9u
/* The advice in each refusal of an earlier release. */
#define WIRE_UPGRADE_ADVICE                                                                        \
	"upgrade all machines to 0.5.0 first, or stop them all and start them with this release"
/* Of failures with an output, a time or a spared message, and of requeues that end any delay. */
#define WIRE_FORMAT_RETRIES 8u
/* Of writes of ephemeral values. */
#define WIRE_FORMAT_EPHEMERAL 8u
/* Of commands that name a token of the HTTP API, and of tokens with the verb "share". */
#define WIRE_FORMAT_BEARERS 8u
/* Of commands whose queues, locks and names count for their token. */
#define WIRE_FORMAT_SHARES 8u
/* Of the setting whole_lines. */
#define WIRE_FORMAT_WHOLE_LINES 9u
/* Of failures that note their machine. */
#define WIRE_FORMAT_FAILED_ON 9u
/* Of acquires with a message. Older servers would pass it to clients that must not read it. */
#define WIRE_FORMAT_LOCK_MESSAGES 9u
/* Of pushes with an Idempotency-Key. */
#define WIRE_FORMAT_PUSH_KEYS 9u
/* Of writes of ephemeral values that outlast a session. */
#define WIRE_FORMAT_KEPT_VALUES 9u
/* Of the time of the last backup. */
#define WIRE_FORMAT_BACKUP_TIME 9u
/* Of the leases of the cluster. */
#define WIRE_FORMAT_LEASES 9u
/* Of commands for which a token's quota counts only the bytes under its own names. */
#define WIRE_FORMAT_QUOTAS 9u
/* Of new tokens for whose limit revoked and expired ones do not count. */
#define WIRE_FORMAT_LIVE_TOKENS 9u
/* Of the setting keep_results, of finished jobs, and of listings of jobs that have ended. */
#define WIRE_FORMAT_RESULTS 9u
/* Of the setting rate. */
#define WIRE_FORMAT_RATE 9u
/* Of jobs that are put off without a failure. */
#define WIRE_FORMAT_PUT_OFF 9u
/* A lease that a LockAcquire makes has `only_locks`. */
#define WIRE_FORMAT_ONLY_LOCKS 10u
/* The max-ttl of a client token does not limit the leases that are used at its clients. */
#define WIRE_FORMAT_LONG_LEASES 10u
/* Of keys of pushes that end with their queue. */
#define WIRE_FORMAT_KEYS_OF_QUEUES 10u
/* Of last deliveries that are logged before they begin. */
#define WIRE_FORMAT_LAST_RUNS 10u
/* Of finished jobs that are dropped for room. */
#define WIRE_FORMAT_SHED 10u
/* Of rates with RATE_DAILY. */
#define WIRE_FORMAT_DAILY_RATE 10u
/* Of failures on the machine of a worker that has no node. */
#define WIRE_FORMAT_MACHINES 10u
/* Of no command: members that apply it know QueueWant.only_new. */
#define WIRE_FORMAT_ONLY_NEW 12u
/* Of HTTP tokens in the state, and of several tokens of one name. */
#define WIRE_FORMAT_HTTP_TOKENS 11u
/* Of commands of clients whose bytes are in the store. */
#define WIRE_FORMAT_UPLOADS 11u
/* Members that can apply it answer QueueAck.compare. No command has this format for that. */
#define WIRE_FORMAT_COMPARISON 12u
/* Of the setting protect. */
#define WIRE_FORMAT_PROTECT 12u
/* Of pushes that restore jobs of a backup. */
#define WIRE_FORMAT_RESTORED_JOBS 12u
/* Of the count of lines that whole_lines has dropped. */
#define WIRE_FORMAT_DROPPED_LINES 12u
/* Of members that keep a copy of a moved member's directory out: see core/node/moves.c. */
#define WIRE_FORMAT_MOVES 12u
/* Of the histories of values. */
#define WIRE_FORMAT_HISTORY 12u
/* Of a HistorySet that the quota of its token limits. */
#define WIRE_FORMAT_HISTORY_QUOTAS 13u
/* Of commits of several values. */
#define WIRE_FORMAT_COMMITS 13u
/* Members that can apply it compare DIGEST_BYTES and the parts behind it. */
#define WIRE_FORMAT_MORE_PARTS 13u
/* A leader that applies this format answers a ProofWant. */
#define WIRE_FORMAT_PROOFS 13u
/* The newest format that this program reads. */
#define WIRE_FORMAT_NEWEST 13u

/* Bytes that are packed, and not written to. */
static inline ProtobufCBinaryData wire_name(const void *name, size_t len)
{
	return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)name, .len = len};
}

/* One frame, header included. Above the largest append batch and snapshot chunk. */
#define WIRE_FRAME_BYTES_MAX (4u << 20)
/* Little-endian length of the body before each frame. */
#define WIRE_FRAME_HEADER_BYTES 4u

/* A frame, or a command, with one message: WIRE_FRAME(CONTACT, contact, &contact). A pointer, valid
 * for the block it stands in. */
#define WIRE_FRAME(kind, field, message)                                                           \
	(&(Wire__Frame){.base = PROTOBUF_C_MESSAGE_INIT(&wire__frame__descriptor),                 \
		.body_case = WIRE__FRAME__BODY_##kind,                                             \
		.field = (message)})
#define WIRE_COMMAND(kind, field, message)                                                         \
	(&(Wire__Command){.base = PROTOBUF_C_MESSAGE_INIT(&wire__command__descriptor),             \
		.op_case = WIRE__COMMAND__OP_##kind,                                               \
		.field = (message)})

/* Limit of `more` in QueueWant and QueueGive; arbitrary. */
#define WIRE_RUN_MAX 1023u

/* Limit of the leases in a LeasesRenew; arbitrary. */
#define WIRE_LEASES_MAX 1024u

/* Limit of the wrong clocks that a KeepAliveAck lists; arbitrary. */
#define WIRE_WRONG_CLOCKS_MAX 16u

/* Growing buffer of bytes; zero-initialised is empty. */
struct wire_buf {
	uint8_t *data; /* owned */
	size_t len;
	size_t cap;
};

void wire_buf_fini(struct wire_buf *b);
/* Makes room for `bytes` more and returns where they start; len does not change. */
uint8_t *wire_buf_reserve(struct wire_buf *b, size_t bytes);
void wire_buf_append(struct wire_buf *b, const void *data, size_t bytes);
/* A short text, without its end: at most WIRE_BUF_TEXT_MAX bytes. */
#define WIRE_BUF_TEXT_MAX 1023u
void PRINTF_LIKE(2, 3) wire_buf_print(struct wire_buf *b, const char *fmt, ...);

/* Append one frame to `out`. It must have a body, and stay below WIRE_FRAME_BYTES_MAX. */
void wire_encode_frame(const Wire__Frame *frame, struct wire_buf *out);
/* The same for a message of raft, without building protobuf-c's structs for its entries. */
void wire_encode_raft(const struct raft_msg *msg, struct wire_buf *out);

/* Pack a frame from or to a client into `w`, with the index that the receiver needs. The caller
 * frees w->frame.data. `applied`: by the sender. */
void wire_wrap(const Wire__Frame *frame, uint64_t applied, Wire__Routed *w);
/* Is it a frame of queues or of the cache? */
bool wire_is_of_view(const Wire__Frame *f);
bool wire_is_for_clients(const Wire__Frame *f);

/* A decoded frame with the memory it needs; everything goes with wire_frame_free(). */
struct wire_frame;
/*
 * `body` is the frame without its header; it is copied. A frame whose body is of a kind that
 * only a later release knows is decoded, as WIRE__FRAME__BODY__NOT_SET: skip it.
 *
 * -EBADMSG  not a frame, or one with a length, id or kind that no node sends
 * -ENOMEM   no memory for it
 */
int wire_decode_frame(const void *body, size_t len, struct wire_frame **ret_frame);
void wire_frame_free(struct wire_frame *f);
const Wire__Frame *wire_frame_body(const struct wire_frame *f);
/* For a frame whose body is Raft: as raft takes it. `from` and `to` are 0: who received the frame
 * knows them, from the stream, and fills them in. Borrowed from `f`, which holds one reference to
 * each entry. NULL: another kind of frame. */
struct raft_msg *wire_frame_raft(struct wire_frame *f);

#endif
