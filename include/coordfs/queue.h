/*
 * queue.h - what a front-end may ask of the node about queues.
 *
 * The rules of coordfs/core.h hold here, too: asynchronous, one loop, no callback from inside a
 * call.
 */
#ifndef COORDFS_QUEUE_H
#define COORDFS_QUEUE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "include/coordfs/core.h"
#include "include/coordfs/queue_settings.h"
#include "include/coordfs/watch.h"

/* The suffix of a queue of dead letters: messages whose delivery has failed too often. */
#define CORE_QUEUE_DEAD "@dead"
/* The suffix of the queue in which delayed messages wait. It is not listed, and nobody can push to
 * it or pop from it. */
#define CORE_QUEUE_DELAYED "@delayed"
#define CORE_KEY_MAX 255u     /* bytes of a unique key */
#define CORE_REASON_MAX 320u  /* bytes that say why a delivery has failed; arbitrary */
#define CORE_OUTPUT_MAX 4096u /* bytes of what the job has written before that; arbitrary */
#define CORE_EXCERPT_MAX 256u /* bytes of its message that a finished job keeps; arbitrary */
/* The bytes of one message, and of all messages of one push. With its header and name, a push is
 * one entry of the log, which can have 1 MiB. */
#define CORE_MESSAGE_MAX (960u << 10)
#define CORE_PUSH_MESSAGES_MAX 65536u

/* Can `n` messages with `bytes` in all be one push? */
bool core_push_fits(size_t n, size_t bytes);

struct core_bytes {
	const void *data;
	size_t len;
};

/* --- information, from local memory --------------------------------------------------------- */

struct core_queue_info {
	uint64_t queue;        /* serial number, which a rename does not change */
	struct core_name name; /* borrowed until the next call that changes anything */
	struct core_queue_attr attr;
	uint64_t depth;   /* messages, including those in hand */
	uint64_t bytes;   /* of these messages */
	uint64_t leaving; /* of these messages: those that this node's readers have finished */
	uint64_t leaving_bytes;
	uint64_t last_id;       /* of the newest message; 0: none */
	uint64_t delayed_queue; /* serial of NAME@delayed; 0: there is none */
	uint64_t delayed;       /* messages there, which are not part of `depth` */
	uint64_t retrying;      /* messages, here or there, that have failed and wait for a retry */
	uint64_t retried;       /* such waits that have ended since this node started */
	uint64_t to_retry;    /* messages, here or there, that have failed, also if they are due */
	bool has_new_jobs;    /* a worker in a pause may get one: see core_pop_only_new() */
	uint64_t unexplained; /* of `to_retry`: those that may have failed in an outage */
	uint64_t died;        /* messages that have ever become dead letters */
	uint64_t dropped_lines;  /* that whole_lines has ever dropped */
	uint64_t removed;        /* messages, here or there, that users have ever removed */
	uint64_t paused_unix_ms; /* with attr.paused: since when */
	uint64_t changed_unix_ms;
	uint64_t oldest_unix_ms; /* when the oldest message was pushed, or later; 0: none */
	uint64_t done;           /* grows with each finished message; not replicated */
	uint64_t owner;          /* the node that delivers its messages; 0: there is none now */
	bool here;               /* this node is the owner */
	bool counted;       /* the next three are known: the owner does, and other nodes that have
			       asked it in the last seconds, by core_queue_count() */
	uint64_t in_flight; /* messages in a consumer's hand */
	uint64_t consumers; /* waiting for a message */
	uint64_t pausing;   /* workers: see core_queue_note_pause() */
};

/* false: there is no such queue. */
bool core_queue_find(struct core *c, struct core_name name, struct core_queue_info *ret_info);
bool core_queue_info(struct core *c, uint64_t queue, struct core_queue_info *ret_info);
/* List all queues in order of creation. `cursor` starts at 0 and is advanced. false: the end. */
bool core_queue_next(struct core *c, uint64_t *cursor, struct core_queue_info *ret_info);
/* Wake `w` at the next change of the queue or its messages; or when the name may mean another
 * queue. The callback comes in the midst of the change, and must not call the core. */
void core_queue_watch(struct core *c, uint64_t queue, struct core_watch *w);
void core_queue_watch_name(struct core *c, struct core_name name, struct core_watch *w);

/* false: the queue has never had a dead letter. */
bool core_queue_dead_letters(struct core *c, uint64_t queue, struct core_queue_info *ret_info);
/* The id of the queue's newest dead letter; 0: there is none. */
uint64_t core_queue_last_dead(struct core *c, uint64_t queue);

/* A program that takes messages, for reports. */
struct core_worker {
	uint32_t pid; /* 0: unknown */
	char name[32];
	char host[65];              /* empty: that of its node */
	char pod[CORE_POD_MAX + 1]; /* empty: none */
	uint64_t machine; /* for retries: a hash of `host`; 0: the machine is that of its node */
};

/* The queues that a worker has asked for. While it has a job of one, it is a worker of all. */
struct core_wanted {
	uint64_t queues[CHOICE_QUEUES_MAX]; /* the most urgent one first */
	size_t n;
};

struct core_queue_worker {
	struct core_worker worker;
	uint64_t node;
	uint64_t id;       /* public id of its message; 0: the worker waits for one */
	uint64_t age_ms;   /* of the delivery, of the wait, or of the pause */
	uint64_t pause_ms; /* what is left of its pause; 0: it has none */
};

#define CORE_QUEUE_WORKERS_MAX 200u

/* Counts that only the owner of a queue knows. */
struct core_queue_counts {
	uint64_t in_flight; /* messages in a consumer's hand */
	uint64_t consumers; /* waiting for a message */
	uint64_t pausing;   /* workers in a pause */
	uint64_t newest_ms; /* age of the newest delivery in flight */
	bool expected;      /* see core_queue_expect_worker() */
	/* Borrowed for the callback. Those with a message come first, the oldest delivery first. */
	const struct core_queue_worker *workers;
	size_t n_workers;
};

struct core_count;

typedef void core_count_fn(void *arg, enum status st, const struct core_queue_counts *counts);

/* A worker of this queue is in a pause or busy, perhaps with another queue, and will ask again. For
 * a while, reports do not say that nobody reads the queue. Last deliveries wait for its
 * core_worker.machine as long as the call is repeated every CORE_EXPECT_WORKER_MS. */
#define CORE_EXPECT_WORKER_MS 1000u
void core_queue_expect_worker(struct core *c, uint64_t queue, uint64_t machine);
void core_queues_expect_worker(struct core *c, const struct core_wanted *wanted, uint64_t machine);
/* The worker pauses for so long after failures. Reports list it as long as the call is repeated
 * every CORE_EXPECT_WORKER_MS. */
void core_queue_note_pause(
	struct core *c, uint64_t queue, const struct core_worker *worker, uint64_t pause_ms);
/* A worker gives the job back without a failure, and says why. The status can show the last such
 * reason of a queue. Does nothing if the reason is empty. */
void core_queue_note_return(
	struct core *c, uint64_t queue, uint64_t public_id, struct core_bytes reason);

/* The reason of a run that was lost with its coordd begins with the first of these, or ends with
 * the second. */
#define CORE_REASON_LOST_TOUCH "lost touch with the cluster"
#define CORE_REASON_VANISHED "has vanished: its machine has lost its session"

/* Ask the owner, on whichever node. ST_TIMEOUT after a second. */
struct core_count *core_queue_count(struct core *c, uint64_t queue, core_count_fn *done, void *arg);
/* The same, with up to CORE_QUEUE_WORKERS_MAX workers instead of one. */
struct core_count *core_queue_workers(
	struct core *c, uint64_t queue, core_count_fn *done, void *arg);
/* The same, with the worker that has this message, if any. Older owners name other workers too. */
struct core_count *core_queue_worker_of(
	struct core *c, uint64_t queue, uint64_t public_id, core_count_fn *done, void *arg);
/* The callback will not be called. */
void core_queue_count_forget(struct core *c, struct core_count *count);

struct core_message {
	uint64_t id;           /* its place: ids ascend within a queue */
	uint64_t public_id;    /* for users: the id that it got when it was pushed */
	uint64_t due_unix_ms;  /* not in flight: when its delay ends; 0: it has none */
	struct core_bytes key; /* not in flight: its unique key, or empty; borrowed as `data` is */
	struct core_bytes reason; /* the same: why its last delivery has failed */
	struct core_bytes output; /* with `reason`, in a listing of one public id */
	uint64_t failed_unix_ms;  /* with `reason`; 0: unknown */
	bool dead;                /* not in flight: it is a dead letter */
	uint32_t deliveries;      /* in flight: with this one; otherwise: failed deliveries */
	const void *data;         /* borrowed until the next call that changes anything */
	size_t len;
	bool bytes_lost; /* in a listing: the store has lost the bytes, and `len` is 0 */
	bool over;       /* in hand: this delivery has failed, and others may have the message */
};

/* What a worker has returned for a job, in a queue with keep_results. */
struct core_result {
	enum core_result_state {  /* the numbers are stored */
		CORE_RESULT_NONE, /* the worker has given none */
		CORE_RESULT_WHOLE,
		CORE_RESULT_CUT,     /* it was longer than a message: `bytes` is its beginning */
		CORE_RESULT_NO_ROOM, /* a quota was reached */
		/* The queue has no record of the job. */
		CORE_RESULT_EXPIRED,
		CORE_RESULT_NOT_KEPT,
	} state;
	struct core_bytes bytes;
};

/* Its texts are borrowed as its page is. */
struct core_ended_job {
	uint64_t public_id;
	enum core_fate {
		CORE_FATE_DONE, /* or it was never in this queue */
		CORE_FATE_DEAD,
		CORE_FATE_REMOVED,
		CORE_FATE_UNKNOWN,
	} fate;
	struct core_bytes reason;  /* of a dead letter */
	struct core_result result; /* of a job that is done */
	uint64_t done_unix_ms;     /* 0: the queue has no record of the job, and so not the rest */
	uint64_t duration_ms;      /* of the last delivery */
	uint64_t node;
	struct core_bytes host;
	struct core_bytes excerpt; /* the beginning of its message */
	bool excerpt_cut;
};

/* Which messages to list. */
struct core_listing {
	uint64_t queue;
	enum core_listing_start {
		CORE_LIST_FROM_ID,
		/* Behind the message with this public id or, if there is none, behind this id. */
		CORE_LIST_AFTER_PUBLIC_ID,
		/* At this offset in the text of the queue, in which each message is a line. */
		CORE_LIST_AT_OFFSET,
		/* The delayed messages and pending retries, the one that is due first at the top;
		 * behind the one with this public id, if that is among them. `until` is ignored. */
		CORE_LIST_BY_DUE,
		/* The messages with the public ids `from` to `until`, also if they are delayed or
		 * dead. The page ends with the first one that is no dead letter. */
		CORE_LIST_PUBLIC_IDS,
		/* In the place of messages: the jobs with the public ids `from` to `until`, up to
		 * the first one that has not ended. */
		CORE_LIST_ENDED,
		/* Likewise, the finished jobs that the queue keeps, the latest first and without
		 * the bytes of their results. */
		CORE_LIST_LAST_DONE,
	} start;
	uint64_t from;
	uint64_t until; /* the largest id */
	size_t count;
	size_t bytes; /* with a newline for each message; the first message may have more */
	bool no_data; /* the messages may come empty, and without their keys and reasons */
	/* In the place of `start`: messages of the queue and of NAME@delayed whose public id is at
	 * most `until`, and whose id is larger. They come in any order, and there is no cursor. */
	bool moved;
};

struct core_page {
	const struct core_message *messages; /* without those that have left meanwhile */
	size_t n;
	size_t at;        /* CORE_LIST_AT_OFFSET: the place in the first message */
	uint64_t next_id; /* from which the listing goes on; by due time: behind the one before */
	bool more;        /* it has stopped before `count`, `bytes` and the end */
	/* CORE_LIST_PUBLIC_IDS: of the gone messages before `next_id`, those that were not done,
	 * and those whose fate the queue has forgotten. A client's older server does not tell. */
	bool tells_fates;
	uint64_t removed, unknown;
	const struct core_ended_job *ended;
	size_t n_ended;
};

struct core_look;

typedef void core_look_fn(void *arg, enum status st);

/*
 * List messages without taking them. A queue that does not exist has none.
 *
 * ST_TIMEOUT  the store has not answered for `timeo`
 * ST_BYTES_LOST  this node has no store, but the node that pushed the messages had
 */
struct core_look *core_queue_look(
	struct core *c, const struct core_listing *listing, core_look_fn *done, void *arg);
/* The result, borrowed until core_look_end(). It may be there before the callback. NULL: not yet,
 * or the look has failed. */
const struct core_page *core_look_page(struct core_look *look);
/* Free `look`. If it was not answered yet, its callback will not be called. */
void core_look_end(struct core *c, struct core_look *look);

struct core_data_usage {
	uint64_t bytes; /* of all messages, with the overhead of each */
	uint64_t quota; /* 0: none */
	uint64_t queues;
};

void core_data_usage(struct core *c, struct core_data_usage *ret_usage);

/* --- changing queues ------------------------------------------------------------------------ */

struct core_queue_op;

/* result: for a push, the id of its first message, or with ST_FULL the queue; for a create, the
 * queue. */
typedef void core_queue_fn(void *arg, enum status st, uint64_t result);

struct core_push {
	uint64_t queue;        /* if 0, or if the queue is gone, `name` counts */
	struct core_name name; /* the queue is created if it does not exist */
	const struct core_bytes *messages;
	size_t n;     /* 0: push nothing; with `wait`, only wait for room */
	bool wait;    /* wait for room, without a time limit */
	bool certain; /* no ST_TIMEOUT while the push may still happen, however long that takes */
	bool last;    /* last line of a closed file: may exceed max_depth */
	uint32_t uid; /* of a queue that is created */
	uint32_t gid;
	uint32_t mode;
	uint64_t delay_ms;     /* the messages join the queue after so long, */
	uint64_t at_unix_ms;   /* or at this time */
	struct core_bytes key; /* unique key of the only message; empty: none */
	uint64_t bearer;       /* the HTTP token that asks (coordfs/token.h); 0: none */
	/* The log takes one push with this text, `account` and `name` within an hour; empty: any.
	 */
	struct core_bytes once;
	uint64_t account;
};

/*
 * Push all messages or none, each exactly once, even if leaders, owners or this node's session
 * change meanwhile. The messages are copied. The push takes effect only after the changes of values
 * that were closed on this node before it: see core_cache_close().
 *
 * ST_OK        committed
 * ST_EXISTS    nothing was pushed: the message whose public id is the result has this key; or an
 *              earlier push with this `once` has had that result
 * ST_BUSY      an earlier push with this `once` had other messages
 * ST_FULL      the queue has reached max_depth, and `wait` is false
 * ST_TOO_BIG   see core_push_fits()
 * ST_NO_SPACE  a quota is reached, or a disk is full
 * ST_DENIED    no queue can have this name; dead letters with a delay or key; a key that is too
 *              long, or for several messages
 * ST_TIMEOUT   not within `timeo`, and not `certain`: the push may have happened
 * ST_LOST      a snapshot hides the result: the push may have happened
 * ST_STALE     nothing was pushed, as such a change was lost meanwhile
 */
struct core_queue_op *core_queue_push(
	struct core *c, const struct core_push *push, core_queue_fn *done, void *arg);
/*
 * The next operations have the shorter time limit of core_name_take(), for the same reason: the
 * kernel may keep a directory locked meanwhile.
 */
/* Create a queue. If it exists: ST_OK, or ST_EXISTS with `exclusive`. Of `attr`, only uid, gid and
 * mode count. */
struct core_queue_op *core_queue_create(struct core *c, struct core_name name,
	const struct core_queue_attr *attr, bool exclusive, core_queue_fn *done, void *arg);
/* The same, not exclusive, with the name, owner, mode and bearer of a push. */
struct core_queue_op *core_queue_create_for(
	struct core *c, const struct core_push *push, core_queue_fn *done, void *arg);
/* Remove the queue `name` only if its number is still `queue`; 0: whichever queue has the name.
 * ST_DENIED: the queue is protected. */
struct core_queue_op *core_queue_remove(
	struct core *c, struct core_name name, uint64_t queue, core_queue_fn *done, void *arg);
/* The same, also for a protected queue. */
struct core_queue_op *core_queue_delete(
	struct core *c, struct core_name name, uint64_t queue, core_queue_fn *done, void *arg);
/* `queue`: as in core_queue_remove(). ST_EXISTS: the new name is taken. ST_DENIED: the queue is
 * protected. */
struct core_queue_op *core_queue_rename(struct core *c, struct core_name name, uint64_t queue,
	struct core_name to, core_queue_fn *done, void *arg);
/* mask: of enum core_queue_attr_bit. */
struct core_queue_op *core_queue_set_attr(struct core *c, uint64_t queue,
	const struct core_queue_attr *attr, uint32_t mask, core_queue_fn *done, void *arg);

/* Count a line that the setting whole_lines has dropped. Nothing is counted if the cluster cannot
 * be reached, or while a member is too old for it. */
void core_queue_count_dropped_line(struct core *c, uint64_t queue);

#define CORE_MOVE_MAX 4096u                   /* messages that one operation removes or requeues */
#define CORE_MOVE_DROPPED (UINT64_C(1) << 32) /* only for requeues in old logs */
#define CORE_MOVE_KEPT (UINT64_C(1) << 48)

struct core_move {
	uint64_t queue;
	bool requeue;
	bool skip; /* in the place of all below: remove the first messages that no node can read */
	const uint64_t *ids; /* public ids */
	size_t n;
	uint64_t up_to; /* with `requeue` and no ids: the first dead letters, up to this id */
};

/*
 * Remove messages, be they waiting, in flight, delayed or dead. With `requeue`, move dead or
 * delayed ones to the end of the queue instead; a retry that has kept its place is due there at
 * once. Dead letters begin again without failures. One whose key is taken
 * stays a dead letter. The result is the number of messages that were found, plus CORE_MOVE_KEPT
 * for each of those.
 *
 * ST_FULL     no dead letter was requeued, because the queue has reached max_depth
 */
struct core_queue_op *core_queue_move(
	struct core *c, const struct core_move *move, core_queue_fn *done, void *arg);
/* How many of the first ids one move should have, so that it takes no server long. */
size_t core_queue_move_part(struct core *c, const struct core_move *move);

enum core_purge_what {
	CORE_PURGE_ALL, /* what waits, is delayed or is in flight */
	CORE_PURGE_DELAYED,
	CORE_PURGE_DEAD,
};

struct core_purge;

/* Remove messages that this node knows to be pushed, or dead, by now; some hundred at a time. The
 * result is their number, also after an error of core_queue_look() or core_queue_move(). The
 * servers report the purge as an event, also if it is stopped half way. */
struct core_purge *core_queue_purge(
	struct core *c, uint64_t queue, enum core_purge_what what, core_queue_fn *done, void *arg);
/* Stop half way: the callback will not be called. */
void core_purge_forget(struct core_purge *purge);

/* Waits until this node has applied all that was committed when this was called, and the failures
 * that its own consumers had reported. ST_TIMEOUT after `timeo`, or when the node has been cut off
 * for CORE_NAME_TIMEO_MS. A client does not count as cut off while its lease lasts: it may be
 * changing its server. */
struct core_queue_op *core_queue_catch_up(struct core *c, core_queue_fn *done, void *arg);
/* The same for answers that are promised without a majority: ST_OK also when the node has been cut
 * off for half a second, unless it has not caught up since its start: coordfs/catch_up.h. */
struct core_queue_op *core_queue_catch_up_if_connected(
	struct core *c, core_queue_fn *done, void *arg);

/* The caller was interrupted. true: the operation has not happened and will not; its callback was
 * called with ST_CANCELLED before this returns, and `op` is freed. false: it is submitted to the
 * log, and its callback will get the result; a push that would have to wait for room gets
 * ST_CANCELLED. */
bool core_queue_interrupt(struct core *c, struct core_queue_op *op);
/* The caller has died: the callback will not be called. An operation that is submitted may still
 * happen. */
void core_queue_forget(struct core *c, struct core_queue_op *op);

/* --- taking messages ------------------------------------------------------------------------ */

/* Limit of one node's pops, waiting or with a message in hand. */
#define CORE_POPS_MAX 65536u

struct core_pop;

typedef void core_pop_fn(void *arg, enum status st);

/*
 * Ask for the oldest message. Callers of all nodes are served in the order in which they ask; a
 * wait survives changes of owner, leader and session. With ST_OK, a message is in hand until
 * core_pop_ack(), core_pop_fail() or core_pop_return() ends the pop. With any other status, the pop
 * is freed.
 *
 * ST_BUSY       `wait` is false, and the queue has no message whose push was answered, on any node,
 *               before this call; or its rate allows no delivery now
 * ST_NOT_FOUND  the queue does not exist, or was removed during the wait
 * ST_TIMEOUT    `wait` is false, and the owner has not answered for `timeo`
 * ST_NO_SPACE   this node has CORE_POPS_MAX pops
 */
struct core_pop *core_queue_pop(
	struct core *c, uint64_t queue, bool wait, core_pop_fn *done, void *arg);

enum core_pop_how {
	CORE_POP_WAITS,
	CORE_POP_AT_ONCE, /* does not wait: ST_BUSY */
	CORE_POP_AHEAD,   /* the same, for a message after the one that the reader has asked for */
	CORE_POP_POLLS,   /* waits, but may not want the message when it comes */
};

/*
 * The same for a reader that fetches messages ahead. `reader` is a number that the caller chooses,
 * not 0.
 *
 * A message that was fetched with CORE_POP_AHEAD or CORE_POP_POLLS may be returned, and other
 * readers must not get later messages before it. So it keeps all other readers of the queue
 * waiting: acknowledge, return or keep it soon. CORE_POP_AHEAD gets ST_BUSY while the queue has
 * another reader.
 */
struct core_pop *core_reader_pop(struct core *c, uint64_t queue, uint64_t reader,
	enum core_pop_how how, core_pop_fn *done, void *arg);
/* Right after core_queue_pop(): the caller has waited for so long at the former process, and keeps
 * its place among the consumers. */
void core_pop_backdate(struct core_pop *pop, uint64_t waited_ms);

/* Why a queue that is not empty has given no message. */
struct core_withheld {
	bool for_rate;
	bool for_machine;   /* a retry waits for another one */
	uint64_t due_in_ms; /* until a rate allows a message; 0: unknown */
};

/* Right after core_queue_pop(): add to *withheld if the pop gets ST_BUSY. The pointer is borrowed
 * until the pop is answered. */
void core_pop_note_withheld(struct core_pop *pop, struct core_withheld *withheld);
/* Right after a core_queue_pop() that does not wait, for a worker in a pause: ask only for a
 * message that has never failed. ST_BUSY then does not mean that the queue has none. */
void core_pop_only_new(struct core_pop *pop);
/* Say which program the pop is for. The owner of the queue hears of it within a second. */
void core_pop_set_worker(struct core_pop *pop, const struct core_worker *worker);
uint64_t core_pop_machine(const struct core_pop *pop);
/* The reader will process this message, however long that takes: other readers need not wait for it
 * any longer. */
void core_pop_keep(struct core *c, struct core_pop *pop);
/* Get the message in hand. false: the queue was removed, or the message has gone back to the queue
 * and another reader may have it. A message goes back when the session is lost; one that was
 * fetched ahead also goes back with a message before it. *ret_message then has only `public_id`,
 * which may be 0, and `deliveries`. */
bool core_pop_message(struct core *c, const struct core_pop *pop, struct core_message *ret_message);

/* After core_pop_message() has failed: has the message left its queue, so that nobody gets it? */
bool core_pop_is_removed(struct core *c, const struct core_pop *pop);

struct core_batch;

typedef void core_batch_fn(void *arg);

/*
 * Take up to `count` further messages that the queue has now, of up to `bytes` with a newline for
 * each, and join them to `first`, which is in flight. What ends or leaves `first` then does the
 * same to them, also in the next process. NULL: there are none, and `done` is not called.
 *
 * A message that has failed before, or that one failure would make a dead letter, is in no batch.
 */
struct core_batch *core_pop_more(struct core *c, struct core_pop *first, size_t count, size_t bytes,
	core_batch_fn *done, void *arg);
/* Before `done` was called: the further messages go back. */
void core_batch_cancel(struct core_batch *batch);
/* The next pop of the batch; NULL: none. */
struct core_pop *core_pop_joined(const struct core_pop *pop);
/* Make the pop a single one. Returns the next pop of its batch, or NULL. */
struct core_pop *core_pop_split(struct core_pop *pop);

/* How long until the queue's timeout ends this delivery, not counting the way of the owner's frame.
 * false: the queue has no timeout. */
bool core_pop_time_left(struct core *c, const struct core_pop *pop, uint64_t *ret_ms);

/* What the API knows of a message that one of its clients has. The core keeps it for the next
 * process. */
struct core_pop_lease {
	uint64_t ttl_ms; /* not 0 */
	uint32_t uid;
	bool anonymous;
	bool notice;              /* the client wants notice before the node stops */
	bool tentative;           /* the client has not confirmed that it got the message */
	uint64_t queue_name_hash; /* of the name under which it has asked; 0: unknown */
	uint64_t pop_tag;         /* random, of the request that took the message; 0: unknown */
	uint64_t bearer;          /* as in struct core_push, or BEARER_UNKNOWN */
	struct core_wanted wanted;
};

void core_pop_set_lease(struct core *c, struct core_pop *pop, const struct core_pop_lease *lease);

typedef void core_leased_pop_fn(
	void *arg, struct core_pop *pop, uint64_t queue, const struct core_pop_lease *lease);

/* After a takeover: passes each message that had a lease in the former process to `fn`. */
void core_pops_leased(struct core *c, core_leased_pop_fn *fn, void *arg);

/* After a takeover (core_listener.taken_over): the message that the former process had in flight.
 * Call this from that callback, for each; the others have failed. `attempt`:
 * core_message.deliveries; 0: not known. NULL: its delivery was lost. */
struct core_pop *core_pop_inherited(struct core *c, uint64_t id, uint32_t attempt);
/* The former process was killed: returns the messages that nobody has claimed like that and that
 * have no lease. Call this before anybody asks for others, as these come first. */
void core_pops_return_rest(struct core *c);

/* Report that a reader has failed after it took `count` messages of the queue in a row. */
void core_report_burst(
	struct core *c, uint64_t queue, const struct core_task *reader, uint64_t count);

/* The reader has closed the file, and will probably soon acknowledge the message: core_queue_info()
 * counts it as leaving. It stays in hand. */
void core_pop_leave(struct core *c, struct core_pop *pop);
/* Acknowledge the message: it leaves the queue. Returns at once, and is committed after all earlier
 * changes of values on this node. If one of them is lost, the delivery fails instead. */
void core_pop_ack(struct core *c, struct core_pop *pop);
/* The same for a single pop. If its queue keeps results, the same command stores this one, which is
 * copied, and cut to CORE_MESSAGE_MAX. */
void core_pop_ack_with(struct core *c, struct core_pop *pop, const struct core_result *result);

struct core_confirmation;

/*
 * core_pop_ack() for a single pop, without delay and with an answer. Not for dead letters: a client
 * does not hear when they are requeued.
 *
 * ST_OK       the log has ended the message by this ack, after the earlier changes of values
 * ST_LOST     the delivery has failed, or the message was removed; or that cannot be known
 * ST_TIMEOUT  nothing is known after `timeo`; the ack may still happen
 */
struct core_confirmation *core_pop_confirm(
	struct core *c, struct core_pop *pop, core_pop_fn *done, void *arg);
/* The callback will not be called. The ack goes on. */
void core_confirmation_forget(struct core *c, struct core_confirmation *confirmation);

/* Before core_pop_fail() or core_pop_bury(): say why. The text is cut to CORE_REASON_MAX. */
void core_pop_set_reason(struct core_pop *pop, struct core_bytes reason);
/* The same for what the job has written, up to CORE_OUTPUT_MAX. The output is dropped if the store
 * is half full. */
void core_pop_set_output(struct core_pop *pop, struct core_bytes output);
/* Set a reason that begins with the worker and its machine, and ends with `what`. */
void core_pop_blame(struct core_pop *pop, const char *what);
/* Before core_pop_fail(): this machine may be at fault. Retries prefer a machine on which the job
 * has not failed, and the last one waits for such a machine, if one has workers on the queue. */
void core_pop_avoid_machine(struct core *c, struct core_pop *pop);
/* Before core_pop_fail(): send the message to the end of the queue. Returns whether that will
 * happen: not at its last delivery. */
bool core_pop_send_to_end(struct core *c, struct core_pop *pop);
/* The delivery has failed, and is counted. The message goes back to its place at the head after
 * `delay_ms`, or to the dead letters. In a queue with a backoff, it waits in NAME@delayed for the
 * longer of the two times instead. */
void core_pop_fail(struct core *c, struct core_pop *pop, uint64_t delay_ms);
/* The delivery has failed, and the message goes to the dead letters. */
void core_pop_bury(struct core *c, struct core_pop *pop);
/* The message was not delivered: it goes back to the head, and no failure is counted. */
void core_pop_return(struct core *c, struct core_pop *pop);
/* The message waits in NAME@delayed for `delay_ms`, which is not 0, and then joins
 * the end of its queue. No failure is counted. A dead letter goes back at once. */
void core_pop_put_off(struct core *c, struct core_pop *pop, uint64_t delay_ms);
/* Like core_interrupt(), for a pop that is not answered yet. */
void core_pop_interrupt(struct core *c, struct core_pop *pop);

#endif
