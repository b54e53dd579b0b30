/*
 * internal.h - the node's part in queues: its structs, and what its files call of each other.
 *
 *   queues.c    passes log events, frames, ticks and turns on to the files below
 *   op.c        commands of front-ends that change queues: push, create, remove …
 *   pop*.c      the consumer's side: pops of this node's front-ends; pop.h lists the files
 *   batch.c     pops that are joined to a first one, and end with it
 *   ack.c       acknowledged messages, until the log has removed them
 *   owner.c     the owner's side: decides which consumer gets which message
 *   delivery.c  the owner's records of waiting consumers and of messages in flight
 *   timers.c    the owner ends the delays of messages
 *   rate.c      the owner keeps to the rate of a queue
 *   finish.c    describes jobs that are done, for the log; the leader has old ones dropped
 *   retries.c   the owner chooses the machine for a retry
 *   lost_runs.c counts the deliveries that a node loses with its session
 *   machines.c  the owner notes which machines have workers on a queue
 *   pauses.c    the owner lists the workers that pause after failures, and finds new jobs for them
 *   workers.c   which programs take messages, for reports
 *   sync.c      nodes list their pops to the owners: in each new view, and to repair losses
 *   look.c      lists messages for readers that do not take them
 *   page.c      finds the messages for such a reader in the state
 *   page_ended.c  the same for jobs that have ended
 *   count.c     asks a queue's owner how many messages are in flight
 *   forward.c   passes a receipt on to the node that has its message in flight
 *   leased.c    gives messages to a lease of the cluster, and carries out its receipts
 *   leased_expiry.c  the owner ends such deliveries when their time is over
 *   info.c      queues, as this node's memory has them
 *   watches.c   wakes front-ends that wait for a change of a queue
 *
 * Messages are in the replicated state, so the owner does not send their bytes: it decides which id
 * goes to which consumer, and the consumer's node reads the message from its own copy. When a
 * message is done with or has failed, the consumer's node submits a command, which every node
 * applies, the owner included.
 *
 * The owner of a queue is the node to which the ring assigns its serial, so a rename moves nothing.
 * The owner's records are in no log. Still, a message is in flight at one consumer at a time,
 * unless that consumer's session has ended, because
 *   - an owner gives, and a consumer takes, only with a live lease, and only in the same view;
 *   - in a new view, each node lists its pops to the owners (QueueHeld), and then takes nothing of
 *     an older view; a new owner gives out no older message before all live nodes have sent their
 *     lists, and before it has applied what they had applied by then;
 *   - an owner that stays the owner in the next view keeps its records.
 * If a live node is stopped or cut off, the owner waits for its list until its session ends, but
 * holds back only messages that this node may have. A message that was pushed after the view began
 * was given out by no former owner, so it is held back only behind another one.
 *
 * A pop asks for one message. Its number is never used again in the life of the process, so frames
 * that come late or twice are recognised. Frames are not acknowledged. Instead, a consumer lists
 * its pops after a change, an owner asks for the list if it gave a message and has not seen it
 * listed, and whatever one of them lacks is repaired:
 *
 *   QUEUED --want--> WANTS --give--> GIVEN --applied here--> HELD --ack--> ENDING --applied--> gone
 *     ^                |               |                      |\--fail--> FAILING --applied--> gone
 *     +--session lost--+---------------+                      | \--return--> gone
 *                                                             +--session lost--> LOST
 */
#ifndef COORDFS_QUEUES_INTERNAL_H
#define COORDFS_QUEUES_INTERNAL_H

#include <uthash.h>

#include "include/coordfs/heap.h"
#include "include/coordfs/receipt.h"
#include "core/cache/caches.h"
#include "core/queues/queues.h"
#include "core/state/queues/finished.h"
#include "core/state/queues/last_run.h"
#include "core/state/queues/leased.h"

struct store_fetch;
struct queue_timers;
struct queue_machines;
struct queue_pauses;
struct worker_pause;

/* --- commands ------------------------------------------------------------------------------- */

enum queue_op_state {
	QUEUE_OP_QUEUED,    /* waits until a session is live */
	QUEUE_OP_THROTTLED, /* a push that waits for submit_has_room(); signals do not cancel it */
	QUEUE_OP_FOLLOWS,   /* a push that waits for caches_send(); nor do they cancel this */
	QUEUE_OP_STORES,    /* a push whose bytes are being put into the store */
	QUEUE_OP_FULL,      /* a push that waits for room in its queue */
	QUEUE_OP_ASKS,      /* core_queue_catch_up() */
	QUEUE_OP_SUBMITTED, /* submitted, without a result so far */
	QUEUE_OP_DONE,      /* on queues->op_answers */
};

struct core_queue_op {
	enum queue_op_state state;
	uint8_t *packed; /* owned: the packed command */
	size_t len;
	struct command *command; /* borrowed: SUBMITTED; else NULL */
	uint64_t since_ms;       /* its beginning, or the end of its wait for room */
	uint64_t deadline_ms; /* ST_TIMEOUT then; with FULL: the push may exceed max_depth then */
	bool wait;            /* a push that waits when its queue is full */
	bool interrupted;     /* the caller was interrupted: the push does not wait for room */
	bool certain;         /* a push that does not time out while the log may have it */
	bool last;            /* a push that may still be retried beyond the limits */
	bool if_connected;    /* with ASKS: core_queue_catch_up_if_connected() */
	bool reserved;        /* the command may use the reserve of a full disk */
	uint64_t queue;       /* with FULL: the queue that has no room */
	uint64_t full_ms;     /* when the queue first had no room; 0: never */
	uint64_t question;    /* with ASKS: number from node->ask_commit(); 0: not asked yet */
	uint64_t committed;   /* with ASKS: the answer, or 0 */
	uint64_t after_seq;   /* with ASKS: the last queue_ending that must be applied first */
	uint64_t disk_bytes;  /* of a push: those of node->disk_quota when it got its quota */
	size_t n;             /* number of messages */
	struct cache_mark writes; /* of a push: it takes effect only after these */
	uint64_t taken_at;        /* see queue_op_begin_ack() */
	/* Owned: messages of a push for the store, followed by their bytes; else NULL. */
	struct core_bytes *parts;
	/* The thing to drop from the store if the command is not applied; number 0: none, or
	 * `command` has it. */
	struct stored_thing stored;
	enum status status;
	uint64_t result;
	core_queue_fn *done; /* NULL: no callback */
	void *arg;
	struct core_queue_op *prev, *next; /* queues->ops, or queues->op_answers with DONE */
	UT_hash_handle hh;                 /* queues->ops_storing, by `stored` */
};

/* --- the consumer's side -------------------------------------------------------------------- */

enum pop_state {
	POP_QUEUED,  /* not sent to the owner yet */
	POP_WANTS,   /* sent to the owner */
	POP_GIVEN,   /* the owner gave a message that this node has not applied or fetched yet */
	POP_HELD,    /* the front-end has the message, or is about to be told */
	POP_ENDING,  /* the front-end has acknowledged; the ack is not applied yet */
	POP_FAILING, /* the delivery has failed; the log does not have that yet */
	POP_LOST,    /* the front-end's message has gone back: see core_pop_message() */
	POP_OVER,    /* only the answer is left: `status` */
};

struct core_pop {
	enum pop_state state;
	uint64_t number; /* identifies the pop in frames; new for each QueueWant; 0: QUEUED */
	uint64_t queue;
	uint64_t reader; /* 0: a reader that does not read ahead */
	bool wait;
	bool ahead;
	bool answering;  /* on queues->pop_answers */
	bool unread;     /* the front-end could not read its damaged message: an ack returns it */
	bool missing;    /* FAILING, because the store did not have the message */
	bool buried;     /* FAILING, and the message goes to the dead letters */
	bool orphan;     /* HELD, from the former process: inherited_pops.c */
	bool leaving;    /* counted in queues->leaving, with leaving_bytes */
	bool write_lost; /* HELD: an ack counts as a failure, see queues_write_lost() */
	bool deferred;   /* ENDING: the owner was told that the ack waits for writes */
	bool avoids;     /* FAILING, and retries prefer other machines */
	bool spared;     /* FAILING, and the message goes to the end of the queue */
	bool put_off;    /* FAILING, but no failure is counted */
	bool for_lease;  /* see core_pop_for_lease() */
	bool only_new;   /* see core_pop_only_new() */
	bool awaits_log; /* GIVEN: as in QueueGive */
	bool last_run;   /* from GIVEN on: see pop_last_run.c */
	uint64_t last_run_seq; /* GIVEN: of its command */
	size_t leaving_bytes;
	uint64_t change;    /* ENDING: caches_last_change() at the ack */
	uint64_t acked_ms;  /* ENDING */
	uint64_t failed_at; /* with `missing`: index of the entry that ended the delivery */
	uint64_t asked_ms;
	uint64_t id;        /* of the message, from GIVEN on */
	uint64_t public_id; /* from HELD on; 0: the predecessor has not saved it */
	uint64_t given_ms;
	uint64_t delay_ms;      /* FAILING: before the next delivery */
	struct wire_buf reason; /* of its failure */
	struct wire_buf output;
	struct finished_job *finished; /* owned: ENDING, in a queue that keeps results; else NULL */
	struct core_pop_lease lease;   /* ttl_ms 0: it has none */
	struct core_worker worker;     /* no name: unknown */
	struct core_pop *joined;       /* borrowed: the next pop of its batch, or NULL */
	uint64_t first;                /* number of the first pop of its batch; 0: none */
	struct core_withheld *withheld; /* borrowed, or NULL: see core_pop_note_withheld() */
	struct core_confirmation *confirmation; /* borrowed: waits for the ack; or NULL */
	uint32_t attempt;
	struct store_fetch *fetch; /* GIVEN: fetches the message's bytes; else NULL */
	uint8_t *bytes;            /* owned: from the store; NULL: the state has them */
	/* On a client, whose state has no messages: what the owner and the feed have said. */
	struct message message; /* without `data` */
	bool removed;           /* by a user */
	enum status status;
	core_pop_fn *done;
	void *arg;
	struct node *node;            /* borrowed */
	struct core_pop *prev, *next; /* queues->pops, or ending->pops */
	struct core_pop *work_prev,
		*work_next; /* queues->pop_work: QUEUED or GIVEN; queue_acks->pops: ENDING */
	struct core_pop *answer_prev, *answer_next; /* queues->pop_answers */
	UT_hash_handle hh;                          /* queues->pops_by_number */
};

/* A command under way that ends pops. It is void if the session is lost. */
struct queue_ending {
	uint64_t seq;
	struct core_pop *pops; /* utlist; owned */
	struct queue_ending *prev, *next;
};

/* Tells an owner that a pop ended without a log entry or, if `kept`, is not ahead any more. */
struct pop_return {
	uint64_t queue;
	uint64_t pop;
	uint64_t index; /* as in QueueReturn */
	bool kept;
	bool unseen;
	bool done;
};

/* --- the owner's side ----------------------------------------------------------------------- */

enum delivery_state {
	DELIVERY_WAITS,    /* a consumer waits for a message */
	DELIVERY_FLIES,    /* a message is in flight at a consumer */
	DELIVERY_ENDED,    /* the delivery has failed; the log does not have that yet */
	DELIVERY_BACK,     /* the message came back, and is given before later ones */
	DELIVERY_RESERVED, /* the last delivery waits for a machine on which the job has not failed
			    */
	DELIVERY_OVER,     /* the pop ended in the log, but a late list may still have it */
};

struct delivery_key {
	uint64_t node;
	uint64_t pop;
};

struct delivery {
	enum delivery_state state;
	struct delivery_key key; /* WAITS, FLIES, OVER */
	struct owned_queue *of;
	uint64_t id; /* not with WAITS and OVER */
	uint32_t attempt;
	uint64_t reader; /* a reader of key.node; 0: one that does not read ahead */
	bool ahead;      /* WAITS, FLIES */
	bool no_wait;
	bool only_new;      /* WAITS: as in QueueWant */
	bool done;          /* FLIES: as in QueueHeldPop */
	bool awaits_log;    /* WAITS, FLIES: as in QueueHeldPop */
	bool confirmed;     /* the consumer has listed this delivery */
	bool voided;        /* FLIES: the message goes back when `void_at` is applied */
	uint64_t void_at;   /* log index; OVER: where the pop ended */
	uint64_t asked_ms;  /* WAITS */
	uint64_t question;  /* WAITS: number from node->ask_commit(), before the answer "empty" */
	uint64_t committed; /* answer to `question`, a log index; 0: none yet */
	uint64_t since_ms;  /* FLIES: when this owner, or a former one, gave the message */
	uint64_t sent_ms;   /* FLIES: when the last QueueGive left */
	bool overdue;       /* ENDED: by the queue's timeout; otherwise with its session */
	bool reported;   /* ENDED: a lost run. Until `ready`, a node may yet list it as in flight */
	uint64_t said;   /* ENDED: epoch in which the failure was submitted; 0: never */
	uint64_t listed; /* serial of the consumer's last list with this delivery */
	struct core_worker worker;              /* WAITS, FLIES; no name: unknown */
	struct queue_machine *machine;          /* borrowed: WAITS, FLIES */
	struct heap_node back;                  /* BACK: in of->first_back */
	struct delivery *prev, *next;           /* the list of its state in owned_queue */
	struct delivery *node_prev, *node_next; /* node_deliveries->list */
	/* FLIES, with a rate, until its job starts: owned_rate.last_ns before and after it. */
	int64_t before_ns, counted_ns;
	struct delivery *offer_prev, *offer_next; /* owned_rate.offers */
	struct delivery *void_prev, *void_next;   /* queues->voided */
	UT_hash_handle hh;                        /* by key: WAITS, FLIES, OVER */
	UT_hash_handle hh_id;                     /* by id: FLIES, ENDED, BACK, RESERVED */
};

/* The deliveries that have a key, of one consumers' node: a list of that node is compared with
 * these, and not with those of a thousand other clients. */
struct node_deliveries {
	uint64_t node;
	struct delivery *list; /* utlist by node_prev/node_next; borrowed; never empty */
	UT_hash_handle hh;     /* queues->by_node */
};

/* See rate.c. */
struct owned_rate {
	bool begun;
	bool holds;              /* a message and a consumer wait for the rate */
	int64_t last_ns;         /* when the last message counts as given, by the node's clock */
	int64_t late_ns;         /* the same, of the jobs that have started late */
	struct delivery *offers; /* utlist, oldest first; borrowed: their jobs have not started */
	uint64_t promised_ms;    /* of a command that is under way; 0: none is */
	uint64_t submitted_ms;
	uint64_t commit_ms;   /* how long the last such command has taken */
	struct heap_node due; /* in queues->rates, by the time of the next delivery */
};

struct owned_queue {
	uint64_t queue;
	bool ready;               /* deliveries of former views are known, too */
	bool unsorted;            /* `flights`, while a list is being adopted */
	bool unreconciled;        /* deliveries are to be compared with damaged messages */
	bool dirty;               /* on queues->dirty: the turn must look at this queue */
	uint64_t starting;        /* the last message whose key a command of this node frees */
	uint64_t next_id;         /* each message below this id has a delivery or a delay */
	uint64_t next_new_id;     /* each message below this id has failed, or is in flight */
	uint64_t index;           /* serve nobody before this log index: consumers had applied it */
	struct delivery *waits;   /* utlist, longest wait first; owned */
	struct delivery *flights; /* utlist, in order of since_ms; owned */
	struct delivery *resting; /* utlist: ENDED; owned */
	struct delivery *back;    /* utlist: BACK; owned */
	struct heap_node *first_back; /* the same, by id */
	struct delivery *reserved;    /* utlist, oldest first: RESERVED; owned */
	struct delivery *tombs;       /* utlist: OVER; owned */
	size_t n_waits;
	size_t n_no_wait;  /* of n_waits: consumers that do not wait for a push */
	size_t n_only_new; /* of n_no_wait */
	size_t n_flights;
	size_t n_ahead; /* read ahead: flights, and waits with no_wait */
	size_t n_ended;
	struct owned_rate rate;
	struct owned_queue *dirty_prev, *dirty_next;
	struct heap_node timeout; /* in queues->timeouts, if one of `flights` may time out */
	UT_hash_handle hh;        /* queues->owned, by queue */
};

/* A machine that has workers on a queue. */
struct queue_machine {
	uint64_t id;         /* see machine_id() */
	size_t n_deliveries; /* that wait or are in flight */
	uint64_t seen_ms;    /* when the last one ended */
	bool failed_all;     /* all reserved messages have failed there: no need to look again */
	struct queue_machines *of;
	struct queue_machine *prev, *next; /* queues->absent, without deliveries */
	UT_hash_handle hh;                 /* queue_machines->by_id */
};

/* Another live member of this view, or a client that pops from this node. */
struct view_peer {
	uint64_t node;
	uint64_t client_session; /* 0: a member */
	uint64_t incarnation;    /* of a client */
	bool awaited;      /* on queues->awaited: it may have messages of earlier views in flight */
	uint64_t serial;   /* of its last list in this view and incarnation; 0: none yet */
	bool tells_starts; /* as in QueueHeld, as is the next */
	bool can_await_log;
	bool unsure; /* frames of a client were lost since that list */
	uint64_t unsure_since_ms;
	uint64_t returned_until_ms; /* it is awaited for all queues: see sync_client_event() */
	uint64_t asked_ms;
	size_t n_waits; /* its consumers that wait at this owner */
	struct view_peer *prev, *next;
	UT_hash_handle hh; /* queues->peers */
};

/* A counter for one queue. */
struct count {
	uint64_t queue;
	size_t n;
	UT_hash_handle hh;
};

/* Acks of one queue that are not applied yet. */
struct queue_acks {
	uint64_t queue;
	struct core_pop *pops;          /* utlist by work_prev/work_next; not submitted yet */
	size_t n_flying;                /* submitted commands; above one only when the node stops */
	struct queue_acks *prev, *next; /* queues->acks_due, while there are `pops` */
	UT_hash_handle hh;              /* queues->acks */
};

/* Messages of one queue that this node's readers are done with, and that the log still has. */
struct leaving {
	uint64_t queue;
	uint64_t n;
	uint64_t bytes;
	UT_hash_handle hh; /* queues->leaving */
};

/* The counts of a queue that another node owns. */
struct told_counts {
	uint64_t queue;
	uint64_t at_ms;
	struct core_queue_counts counts; /* without workers */
	struct core_queue_worker oldest; /* of the deliveries, if there is one */
	struct heap_node age;            /* in queues->told_ages, by `at_ms` */
	UT_hash_handle hh;               /* queues->told */
};

/* A queue with a busy worker: see core_queue_expect_worker(). */
struct expected_worker {
	struct expected_key {
		uint64_t queue;
		uint64_t machine; /* 0 on the owner */
	} key;
	uint64_t tell_ms;  /* on the worker's node: the owner is not told again before this time */
	uint64_t until_ms; /* on the owner */
	struct heap_node age; /* in queues->expected_ages, by the later of the two */
	UT_hash_handle hh;    /* queues->expected */
};

struct lost_runs {
	Wire__QueueHeldPop *all; /* owned */
	size_t n, cap;
	uint64_t until_ms;
};

struct queues {
	struct core_queue_op *ops; /* utlist; owned */
	struct core_queue_op *op_answers;
	struct core_queue_op *ops_storing; /* uthash */
	struct queue_ending *endings;      /* utlist, oldest first; owned */
	bool ops_queued;                   /* at least one may be QUEUED */
	bool ops_throttled;                /* at least one may be THROTTLED */
	bool ops_follow;                   /* at least one may be FOLLOWS */
	size_t n_full;                     /* ops in state FULL */
	size_t n_asking;                   /* ops in state ASKS */
	uint64_t leaderless_ms;            /* since when no leader is known; 0: one is */
	bool room;                         /* some queue may have room again */

	struct core_pop *pops; /* utlist in order of asking; owned */
	struct core_pop *pops_by_number;
	struct core_pop *pop_work;
	struct core_pop *pop_answers;
	/* Of the messages that this turn has given as their owner, and has taken for its pops. */
	uint64_t given_bytes, taken_bytes;
	bool takes_later; /* a message waits for the next turn, and later ones must not pass it */
	/* Uthash; owned: failures that are not applied yet, by queue. New pops of such a queue
	 * wait, or they would be given later messages before the failed one is back at the head. */
	struct count *failing;
	struct queue_acks *acks; /* uthash; owned */
	struct queue_acks *acks_due;
	struct leaving *leaving; /* uthash; owned */
	size_t n_pops;
	size_t n_acks;           /* pops whose acks are not submitted yet */
	uint64_t finished_bytes; /* of the `finished` of all pops */
	size_t n_dropping;       /* commands that drop finished jobs, and are under way */
	uint64_t shed_ms;        /* the room of finished jobs is not added up again before */
	uint64_t pops_due_ms;    /* no pop times out before */
	size_t n_missing;        /* pops with `missing` */
	uint64_t last_pop;
	struct pop_return *returns; /* owned; to be sent in this turn */
	size_t n_returns;
	size_t returns_cap;
	struct lost_runs lost_runs;
	struct core_confirmation *confirmations; /* utlist; owned */

	struct owned_queue *owned; /* uthash; owned */
	struct owned_queue *dirty;
	struct heap_node *timeouts; /* of `owned`, by the time of the next look */
	struct heap_node *rates;    /* likewise, for those that wait for their rate */
	struct delivery *by_key;
	struct node_deliveries *by_node; /* uthash; owned */
	struct delivery *by_id;
	struct delivery *voided;            /* utlist by void_prev/void_next; borrowed */
	struct queue_machines *machines;    /* uthash; owned */
	struct queue_machine *absent;       /* utlist: machines without deliveries, by seen_ms */
	struct queue_pauses *pauses;        /* uthash; owned */
	struct worker_pause *pauses_by_age; /* utlist, by the last notice; borrowed */
	size_t n_pauses;
	struct queue_timers *timers;  /* uthash; owned */
	struct heap_node *timers_due; /* of `timers`, by the cluster's clock */
	uint64_t last_timers;
	bool timers_known;     /* `timers` has all queues with delays that this node owns */
	uint64_t timers_jumps; /* of the cluster's clock, when the timers were made */

	struct core_look *looks;          /* utlist; owned, until core_look_end() */
	struct core_count *counts;        /* utlist; owned: questions of front-ends */
	struct told_counts *told;         /* uthash; owned: what other nodes have answered lately */
	struct expected_worker *expected; /* uthash; owned */
	struct heap_node *told_ages, *expected_ages;
	struct watch_list *watches;
	uint64_t last_count;
	uint64_t last_look;

	struct core_forward *forwards; /* utlist; owned */
	core_receipt_handler *receipt_handler;
	void *receipt_ctx;

	struct core_taking *takings; /* utlist; owned */
	size_t n_expiring;           /* commands of leased_expiry.c that are under way */
	uint64_t note_leased_ms;     /* of the next machines_note_leased() */
	uint64_t leased_walk_ms;

	struct view_peer *peers;   /* uthash; owned */
	struct view_peer *awaited; /* utlist */
	uint64_t epoch;            /* of the view that the fields below describe */
	bool view_new;             /* this node has not listed its pops in the view yet */
	uint64_t view_ms;          /* when the view began */
	bool rebuilt;              /* all nodes have listed their pops in this view, and clients */
	bool overdue;     /* some lists are late: new messages are given out without them */
	uint64_t barrier; /* `rebuilt` needs this log index to be applied */
	uint64_t serial;  /* of this node's last list */
	uint64_t sync_ms; /* when the next list is due; 0: no list is */
	uint64_t sync_wait_ms;
	uint64_t audit_ms;
	uint64_t consumer_left_at; /* the last log index that ended the session of a client with
				      queues */
};

/* --- between its files ---------------------------------------------------------------------- */

/* queues.c */
/* Are so many bytes of messages enough for one turn? */
bool queues_slice_is_over(const struct node *n, uint64_t bytes);

/* op.c */
/* Begin an operation whose command may use the reserve of a full disk. */
struct core_queue_op *queue_op_begin(
	struct node *n, const Wire__Command *command, core_queue_fn *done, void *arg);
/* The same, after the values that were closed, as a push. If `taken_at` is not 0, it follows all
 * changes of this node, and ends with ST_DENIED if one is lost that was made since that entry. */
struct core_queue_op *queue_op_begin_ack(struct node *n, const Wire__Command *command,
	uint64_t taken_at, core_queue_fn *done, void *arg);
/* core_queue_push(), after these `writes`. With `restore`, which is copied, see QueueRestore. */
struct core_queue_op *queue_op_push(struct node *n, const struct core_push *push,
	struct cache_mark writes, Wire__QueueRestore *restore, core_queue_fn *done, void *arg);
void queue_ops_session_lost(struct node *n);
void queue_ops_live(struct node *n);
/* A queue may have room: messages have left it, its limit has changed, or it is gone. */
void queue_ops_room(struct node *n);
void queue_ops_tick(struct node *n);
bool queue_ops_answer(struct node *n);
void queue_ops_shutdown(struct node *n);
void queue_ops_fini(struct node *n);

/* ack.c */
/* Submit the ack of this pop, which is ENDING, when the log has this node's writes so far. */
void acks_add(struct node *n, struct core_pop *p);
/* Take back an ack that is not submitted yet. */
void acks_remove(struct node *n, struct core_pop *p);
/* A command with acks of this queue is applied, or void. */
void acks_decided(struct node *n, uint64_t queue);
/* Are so many acks waiting that this node must not ask for more messages? */
bool acks_are_piled_up(const struct node *n);
void acks_tick(struct node *n);
void acks_turn(struct node *n);
/* Does nothing if nobody waits for the pop's ack. */
void confirmation_decide(const struct core_pop *p, enum status st);
void confirmations_event(struct node *n, const struct queue_event *e);
void confirmations_restored(struct node *n);
void confirmations_tick(struct node *n);
bool confirmations_answer(struct node *n);
void confirmations_fini(struct node *n);
/* Count the pop's message in queues->leaving, or stop that. Repeated calls change nothing. */
void leaving_begin(struct node *n, struct core_pop *p);
void leaving_end(struct node *n, struct core_pop *p);
/* NULL: no message of the queue is leaving. */
struct leaving *leaving_of(const struct node *n, uint64_t queue);

/* pop*.c */
/* Submit a command that ends these pops, in the live session. */
void pops_end(struct node *n, Wire__Command *command, struct core_pop *pops);
/* Has no worker got a message from this pop? */
bool pop_is_unseen(const struct core_pop *p);
/* Tell the owner that the ack of this pop waits for writes. */
void pop_defer(struct node *n, struct core_pop *p);
void pops_given(struct node *n, uint64_t from, const Wire__QueueGive *w);
/* Ask this owner again, under new numbers, for all pops that do not wait. */
void pops_ask_anew(struct node *n, uint64_t owner);
void pops_queue_removed(struct node *n, uint64_t queue);
/* The log has ended a delivery as failed. */
void pops_failed(struct node *n, const struct queue_event *e);
void pops_session_lost(struct node *n);
void pops_restored(struct node *n);
void pops_tick(struct node *n);
/* Tell the owners which pops are over, or kept. */
void pops_return(struct node *n);
void pops_turn(struct node *n);
bool pops_answer(struct node *n);
void pops_shutdown(struct node *n);
/* Get the pop's message. false: it has left its queue, or was not applied yet. */
bool pop_message(const struct node *n, const struct core_pop *p, struct message *ret_message);
/* A user has removed a message. */
void pops_removed(struct node *n, const struct queue_event *e);
void pop_free(struct node *n, struct core_pop *p);

struct pop_wire {
	Wire__SavedPop pop;
	Wire__SavedLease lease;
};

/* inherited_pops.c: borrows the bytes. */
void queue_pop_to_wire(const struct core_pop *p, struct pop_wire *ret_wire);
void pops_fini(struct node *n);

/* The pop, which is in flight, has been joined to the one with this number. */
void pop_set_first(struct core_pop *p, uint64_t first);

/* batch.c: join the pops that the former process had joined to `first`. */
void batch_inherit(struct node *n, struct core_pop *first);

/* delivery.c */
struct delivery *delivery_by_key(const struct node *n, uint64_t node, uint64_t pop);
/* The first of the node's deliveries that have a key; `node_next` leads to the others. */
struct delivery *deliveries_of(const struct node *n, uint64_t node);
struct delivery *delivery_by_id(const struct node *n, uint64_t id);
struct owned_queue *owned_find(const struct node *n, uint64_t queue);
/* Find the owner's record of the queue, or make one. */
struct owned_queue *owned_get(struct node *n, uint64_t queue);
void owned_forget(struct node *n, struct owned_queue *o);
/* Let the end of the turn look at the queue. */
/* Have the next tick find out when a delivery of the queue times out. */
void owned_check_timeout(struct node *n, struct owned_queue *o);
void owned_mark_dirty(struct node *n, struct owned_queue *o);
/* Make a delivery, which is on no list yet. */
struct delivery *delivery_new(
	struct node *n, uint64_t from, uint64_t pop, uint64_t queue, enum delivery_state state);
/* Put the delivery on the list and into the hashes of its state. */
void delivery_enter(struct node *n, struct delivery *d);
void delivery_move(struct node *n, struct delivery *d, enum delivery_state to);
void delivery_forget(struct node *n, struct delivery *d);
/* End the delivery, and give its message again before all later ones. */
void delivery_put_back(struct node *n, struct delivery *d);
void delivery_trace(struct node *n, const struct delivery *d, const char *what);
/* Move a waiting consumer to its place in the order of waiting. */
void delivery_enqueue(struct delivery *d);
/* Sort consumers that were added in any order. */
void owned_sort_waits(struct owned_queue *o);
/* Remember a pop that has ended in the log, so that a late frame does not revive it. */
void delivery_entomb(struct node *n, const struct delivery_key *key, uint64_t queue);

/* count.c */
void counts_frame(struct node *n, uint64_t from, const Wire__QueueCounts *w);
void counts_peer_up(struct node *n, uint64_t node);
void counts_turn(struct node *n);
void counts_tick(struct node *n);
bool counts_answer(struct node *n); /* true: something was answered */
bool counts_expect_worker(const struct node *n, uint64_t queue);
/* On the owner: this machine_id() has a worker of the queue that is busy or pauses. */
void counts_note_worker(struct node *n, uint64_t queue, uint64_t machine);
/* The same for reports only: no last delivery waits for its machine. The queue exists. */
void counts_note_reader(struct node *n, uint64_t queue);
/* Tell the owner at once of the workers that this node expects for its queues. */
void counts_repeat_expected(struct node *n, uint64_t owner);
/* What the owner has answered in the last seconds; NULL: nothing. */
const struct told_counts *counts_told(const struct node *n, uint64_t queue);
void counts_shutdown(struct node *n);
void counts_fini(struct node *n);

/* forward.c */
void forwards_receipt(struct node *n, uint64_t from, const Wire__QueueReceipt *receipt);
void forwards_result(struct node *n, uint64_t from, const Wire__QueueReceiptResult *w);
void forwards_peer_up(struct node *n, uint64_t node);
void forwards_turn(struct node *n);
void forwards_tick(struct node *n);
/* The session is lost, or the node stops. */
void forwards_give_up(struct node *n);
bool forwards_answer(struct node *n); /* true: something was answered */
void forwards_fini(struct node *n);

/* leased.c, leased_expiry.c */
/* Messages of one queue and one lease. The arrays are borrowed. */
struct leased_ids {
	uint64_t queue;
	uint64_t lease;
	uint64_t index; /* as in LeasedBy */
	uint64_t *ids;
	uint32_t *attempts; /* only for a failure */
	size_t n;
};

/* A command about such messages. It borrows their arrays. */
struct leased_command {
	Wire__Command command;
	Wire__LeasedBy by;
	union {
		Wire__QueueLease lease;
		Wire__QueueAck ack;
		Wire__QueueFail fail;
	} op;
};

void leased_command_init(
	struct leased_command *c, const struct leased_ids *of, Wire__QueueLease__What what);
void leased_failure_init(struct leased_command *c, const struct leased_ids *of);
/* As command_send_reserved(). */
void leased_send(struct node *n, const Wire__Command *command, command_fn *done, void *arg);
uint64_t leased_age_ms(const struct node *n, const struct leased_message *m);
void leased_tick(struct node *n);
void takings_fini(struct node *n);

/* timers.c */
void timers_event(struct node *n, const struct queue_event *e);
void timers_tick(struct node *n);
void timers_view_changed(struct node *n);
/* The session is lost, or a snapshot has replaced the state. */
void timers_forget_all(struct node *n);

/* rate.c */
enum rate_answer {
	RATE_ALLOWS,
	RATE_HOLDS,  /* the queue is marked dirty when the next delivery is due */
	RATE_UNSURE, /* ask again in the next turn */
};

/* May a message of this queue, which has a rate, be given now? */
enum rate_answer rate_ask(struct node *n, struct owned_queue *o, const struct queue *q);
/* The time until the interval after the last message ends; 0 if it has ended. */
uint64_t rate_due_in_ms(const struct node *n, const struct owned_queue *o);
/* It has been given. */
void rate_count(const struct node *n, struct delivery *d, const struct queue *q);
/* These three do nothing unless the delivery is among the `offers`. A worker has got the message;
 */
void rate_start(struct node *n, struct delivery *d);
/* it comes back unseen; */
void rate_refund(struct node *n, struct delivery *d);
/* or it has left in another way. */
void rate_end_offer(struct node *n, struct delivery *d);
/* Call this in each turn until it returns false. */
bool rate_awaits_log(const struct node *n, struct owned_queue *o);
void rates_turn(struct node *n);

/* finish.c */
/* A delivery that is being acknowledged. */
struct finish {
	struct message message; /* `data` NULL: this node does not have the bytes */
	size_t excerpt_max;
	const struct core_worker *worker;
	uint64_t node;
	uint64_t bearer;
	uint64_t duration_ms;
	struct core_result result;
};

/* Does the queue keep finished jobs? Accepts NULL. */
bool finish_is_kept(const struct queue *q);
/* For QueueAck.finished. The caller frees the job. NULL: the worker's token has no room for it. */
struct finished_job *finish_describe(const struct node *n, const struct finish *f);
/* Add the format and the quotas to a QueueAck, if it has finished jobs. */
void finish_complete(const struct node *n, Wire__Command *command);
void finish_tick(struct node *n);

/* watches.c */
void watches_event(struct node *n, const struct queue_event *e);

/* lost_runs.c */
/* Is this a last delivery, and will its consumer's node log it before a worker sees it? */
bool is_logged_last_run(const struct node *n, const struct delivery *d);
/* The session is lost, and the pops do not know yet. */
void lost_runs_note(struct node *n);
void lost_runs_tick(struct node *n);
/* Fill `held->lost`, which the caller frees. */
void lost_runs_list(const struct node *n, uint64_t owner, Wire__QueueHeld *held);
void lost_runs_shutdown(struct node *n);
/* Fail the last run of this message, which the log has as lost, unless a consumer has it. */
void lost_run_fail(struct node *n, struct owned_queue *o, const struct message *m);
/* The same for all such messages of this owner, as no consumer may ask for them. */
void lost_runs_fail_logged(struct node *n);
void lost_run_adopt(struct node *n, uint64_t from, const Wire__QueueHeldPop *w);

/* machines.c */
/* The machine of a worker that this node serves. `machine`: as in struct core_worker. */
uint64_t machine_id(const struct node *n, uint64_t node, uint64_t machine);
/* What a worker of this node sends as its `machine`. */
uint64_t machine_of_worker(const struct node *n, uint64_t machine);
/* Name the worker's machine in a QueueFail that has `avoid`. */
void machine_blame(const struct node *n, const struct core_worker *worker, Wire__Command *command);
/* The machine has a worker on this queue now. */
struct queue_machine *machine_seen(struct node *n, uint64_t queue, uint64_t id);
/* The delivery has entered its state (1), or leaves it (-1). */
void machine_count(struct node *n, struct delivery *d, int by);
/* The first machine with workers on the queue, or NULL; `hh.next` leads to the others. */
struct queue_machine *machines_of(const struct node *n, uint64_t queue);
/* Note the workers that have a job under a lease, for the queues that this node owns. */
void machines_note_leased(struct node *n);
/* Free the records of machines that have had no workers for a while before `now_ms`. */
void machines_forget(struct node *n, uint64_t now_ms);

/* pauses.c */
/* Do workers in a pause get the jobs of this queue that have never failed? */
bool pauses_are_passed(const struct node *n, const struct queue *q);
/* Find such a job for this waiting consumer. */
bool pauses_find_job(const struct node *n, const struct delivery *d, struct message *ret_message);
/* The message may be free again. */
void pauses_note_return(const struct node *n, struct owned_queue *o, uint64_t id);
void pauses_note(struct node *n, uint64_t from, uint64_t queue, const Wire__QueueWorker *w);
/* Count the workers in a pause, and append those that `workers` lacks, up to `most` in all. */
void pauses_list(const struct node *n, uint64_t queue, struct core_queue_worker *workers,
	size_t most, struct core_queue_counts *counts);
/* Free the records of workers that have been silent for a while before `now_ms`. */
void pauses_forget(struct node *n, uint64_t now_ms);

/* retries.c */
/* Choose the consumer for the message; at least one waits. NULL: reserve the message. */
struct delivery *retries_choose(
	const struct node *n, const struct owned_queue *o, const struct message *m);
/* The message has no delivery, and is below `next_id`. */
void retries_reserve(struct node *n, struct owned_queue *o, uint64_t id);
/* Find a reserved message that a waiting consumer may have. */
bool retries_next(struct node *n, struct owned_queue *o, struct message *ret_message);
/* Put all reserved messages back, so that the owner decides about them again. */
void retries_release(struct node *n, struct owned_queue *o);

/* workers.c */
/* Returns `w`, which borrows from the worker, or NULL if the worker is unknown. */
Wire__QueueWorker *worker_to_wire(const struct core_worker *worker, Wire__QueueWorker *w);
/* Give a worker without a host that of this node. */
void worker_add_host(const struct node *n, uint64_t node, struct core_worker *worker);
/* Do so many more bytes leave one of `parts` parts of each quota free? */
bool fits_beside_reserve(const struct node *n, uint64_t bearer, size_t len, unsigned parts);
/* Is there room to keep the output of a failure? */
bool output_fits(const struct node *n, uint64_t bearer, size_t len);
/* The length of the text if it is cut to `most` bytes, between two characters. */
size_t text_len_within(struct core_bytes text, size_t most);
/* How much of the reason of a failure is kept. */
size_t reason_len(struct core_bytes reason);
/* Append "NAME on HOST " and `what`, as far as these are known: less than CORE_REASON_MAX bytes. */
void worker_blame(const struct core_worker *worker, const char *what, struct wire_buf *out);
void delivery_set_worker(const struct node *n, struct delivery *d, const Wire__QueueWorker *w);
/* What this node knows as the owner. Fills up to `most` of `workers`. */
void owner_counts(const struct node *n, uint64_t queue, struct core_queue_worker *workers,
	size_t most, struct core_queue_counts *ret_counts);
void workers_answer(struct node *n, uint64_t to, const Wire__QueueCounts *question);
/* Read an answer. Returns its workers, which the caller frees. */
struct core_queue_worker *workers_read(
	const Wire__QueueCounts *w, struct core_queue_counts *ret_counts);

#define PAGE_MESSAGES_MAX 512u /* arbitrary: many small messages for one round trip */

/* page.c: the messages of a listing. It points into the state. */
struct page {
	Wire__Looked wire;
	bool damaged; /* the page begins in a damaged chunk, and is of no use */
	struct page_message {
		Wire__LookedMessage wire;
		Wire__StoredBytes stored;
	} * messages;          /* owned */
	Wire__EndedJob *ended; /* owned */
};

void page_init(struct page *page, const struct node *n, const struct core_listing *l);
void page_fini(struct page *page);
/* page_ended.c: for CORE_LIST_ENDED and CORE_LIST_LAST_DONE. */
void page_fill_ended(struct page *page, const struct node *n, const struct core_listing *l,
	const struct queue *q);

/* look.c */
/* A look whose page has all jobs of the part. Those that this cluster's store lacks have
 * `bytes_lost`. */
struct core_look *look_at_backup(
	struct node *n, const Wire__RestorePart *part, core_look_fn *done, void *arg);
void looks_tick(struct node *n);
void looks_note_waits(const struct node *n, struct waits *w);
bool looks_answer(struct node *n); /* true: something was answered */
void looks_shutdown(struct node *n);
void looks_fini(struct node *n);

/* owner.c */
/* Do the rights of this node or client let it take messages of the queue? */
bool owner_may_give_to(const struct node *n, uint64_t node, uint64_t queue);
void owner_want(struct node *n, uint64_t from, const Wire__QueueWant *w);
void owner_return(struct node *n, uint64_t from, const Wire__QueueReturn *w);
void owner_event(struct node *n, const struct queue_event *e);
/* Compare one pop of the consumer's list with this owner's records. */
void owner_listed(
	struct node *n, uint64_t from, const Wire__QueueHeldPop *w, const Wire__QueueHeld *held);
/* The list is complete: end pops of `from` that are not on it, up to the list's last_pop. */
void owner_listed_all(struct node *n, uint64_t from, const Wire__QueueHeld *held);
/* The session of `node` has ended, or another process has resumed it. */
void owner_session_gone(struct node *n, uint64_t node);
/* The ring has changed: forget queues that this node does not own any more. */
void owner_view_changed(struct node *n);
void owner_rebuilt(struct node *n);
/* Some lists are missing: begin to serve the queues that sync_knows(). */
void owner_partly_rebuilt(struct node *n);
/* May the record be freed? */
bool owned_is_idle(const struct node *n, const struct owned_queue *o);
/* Stop waiting for the nodes that have not listed their pops. */
void owner_overdue(struct node *n);
/* A snapshot has replaced the state within the same view. */
void owner_restored(struct node *n);
void owner_forget_all(struct node *n);
void owner_tick(struct node *n);
void owner_turn(struct node *n);
/* ended.c: submit the failures of the ENDED deliveries; again in each view, as commands of former
 * views are void. */
void ended_submit(struct node *n, struct owned_queue *o);
/* Was the node given a message before `before_ms` that it has not listed yet? */
bool owner_doubts(const struct node *n, uint64_t node, uint64_t before_ms);

/* sync.c */
void sync_view_changed(struct node *n);
/* This node's pops have changed: list them to their owners soon. */
void sync_soon(struct node *n);
void sync_asked(struct node *n, uint64_t from, const Wire__QueueAsk *w);
/* Has the node listed its pops in this view? Before that, messages that it returned in the former
 * view may still count as in flight here, and a new request of it would be given later ones. */
bool sync_has_listed(struct node *n, uint64_t node);
/* If `w` answers a probe whose pop still has no answer, ask the owner anew. */
void sync_counted(struct node *n, uint64_t from, const Wire__QueueCounts *w);
/* Does this node know all that is in flight of the queue? */
bool sync_knows(const struct node *n, uint64_t queue);
void sync_client_event(struct node *n, const struct session *s, enum session_event what);
void sync_restored(struct node *n);
void sync_fini(struct node *n);
/* NULL: the node is this one, or has no live session. */
struct view_peer *sync_peer(const struct node *n, uint64_t node);
void sync_held(struct node *n, uint64_t from, const Wire__QueueHeld *held);
void sync_tick(struct node *n);
void sync_turn(struct node *n);

#endif
