/*
 * jobs.h - producers and consumers of queues, and the checks of their messages.
 *
 *     jobs.c        producers and consumers
 *     jobs_check.c  checks of single messages
 *     jobs_order.c  checks that the answers to clients fit one order of all calls
 *     jobs_schedule.c  delays, keys, pauses and removals of single messages, and their checks
 *     jobs_fates.c  reasons of failures, batches, purges and freed keys, and their checks
 *     jobs_batches.c  results, rates, and jobs that are put off, and their checks
 *     jobs_confirms.c  acks that wait for the log, and their checks
 *     jobs_losses.c  messages that no node can read
 *     jobs_roaming.c  workers and producers that ask any node, and their checks
 *
 * A job is one message. A table records for each job what its producer was told, its id in the
 * queue, and which consumer has it in hand. The queues are checked whenever a node has applied more
 * of the log than any node before. The checks:
 *   - An acknowledged push is in its queue once, complete, and in the order of its producer. A
 *     refused push is not there, and a push with an unknown result is there once or not at all.
 *   - A message leaves its queue only when a consumer has acknowledged it, or for the dead letters.
 *     After that it is delivered to no consumer.
 *   - A message is in the hand of one consumer at a time, unless a session has ended. It is not
 *     delivered again once it was acknowledged in a session that still lives, unless a process was
 *     killed with unwritten values during the job.
 *   - A push takes effect only after the writes to values that its node had closed.
 *   - An ack takes effect only after the writes to values that its node made during the job.
 *   - An ack is confirmed only if it has ended the job, which is then neither delivered nor dead.
 *   - A consumer keeps its message when the next process of its node takes over.
 *   - A message is delivered no more often than its queue allows.
 *   - A sole consumer gets new messages in the order of the queue.
 *   - No consumer gets a message while another one has fetched an earlier one ahead.
 *   - A message stays in its queue when the queue is renamed, and goes when the queue is removed. A
 *     new queue with the same name has none of the old messages.
 *   - A message keeps its public id when it is delayed, and is not delivered before its time.
 *   - No two messages of a queue have the same key, and a push is dropped only for such a message.
 *   - A message that was pushed during a pause is not delivered during that pause.
 *   - A message that has failed has the reason of its own last failure.
 *   - A message is in a batch only if it has not failed, and one failure does not bury it.
 *   - A purge removes the messages from before its beginning, and no later one.
 *   - No more messages are missing than were skipped.
 *   - A message under a lease stays there while the lease is certain, whichever nodes fail.
 *   - Any node finds a message that a consumer of another node has in flight.
 *   - A push that is repeated with its key, at any node, adds nothing.
 *   - In a queue that keeps results, a job has one if, and only if, an ack has ended it.
 *   - A queue keeps to its rate, whichever nodes own it.
 *   - Once the faults have stopped and consumers continue, the queues become empty.
 */
#ifndef COORDFS_SIM_JOBS_H
#define COORDFS_SIM_JOBS_H

#include "include/coordfs/queue.h"
#include "core/state/backlog/damage.h"
#include "tests/sim/sim.h"
#include "tests/sim/values.h"

#define JOBS_MAX 4000
#define JOBS_QUEUES_MAX 3
#define JOBS_ACTORS_MAX 40
#define JOBS_BATCH_MAX 4
#define JOBS_AHEAD_MAX 3
#define JOBS_RATES 64 /* queues whose rates are checked at a time */
#define JOBS_REMOVALS_MAX 100
#define JOBS_PAUSES_MAX (2 * JOBS_QUEUES_MAX) /* each queue has two names */
#define JOBS_DEPTH_MAX 50                     /* producers wait when a queue has more */

enum job_fate {
	FATE_OPEN, /* the push is under way */
	FATE_ACKNOWLEDGED,
	FATE_REFUSED,
	FATE_UNKNOWN, /* the answer was lost with the process, or did not say */
};

struct job {
	enum job_fate fate;
	unsigned producer;
	unsigned queue;
	unsigned batch;  /* first job of the same push */
	uint64_t id;     /* in the queue; 0: never seen there */
	uint64_t answer; /* the id that its producer was told */
	uint64_t answered_us;
	uint64_t after;   /* largest id that any producer knew when the push began */
	uint64_t gone_us; /* when the job was first missing in its queue */
	uint64_t home;    /* serial of its queue; 0: not known yet */
	bool removed;     /* together with its queue */
	bool left;  /* its producer gave up the push, which may have been on its way to the store */
	bool moved; /* it is or was in NAME@delayed, so `id` is not its place */
	bool erased;  /* its removal was asked for */
	bool skipped; /* it is missing, and counts as one of the lost messages */
	uint8_t key;  /* 0: none */
	bool key_is_free;
	bool once;         /* its push has an Idempotency-Key */
	uint64_t avoided;  /* a bit for each node that has asked for a retry elsewhere */
	bool needs_reason; /* it was pushed after all members were known to keep reasons */
	uint64_t not_before_us;
	uint64_t pause; /* the number of the pause in which it was pushed; 0: none */
	uint64_t dead_id;
	bool present;
	bool acked; /* a consumer has acknowledged the job; the last one is this: */
	uint64_t acked_node;
	uint32_t acked_life; /* 0: the ack may count as a failure */
	uint64_t acked_session;
	unsigned n_acks;
	struct value_write inputs[VALUES_NAMES];  /* what the producer's node had closed */
	struct value_write results[VALUES_NAMES]; /* what that node wrote while it had the job */
	uint32_t result;                          /* of its acks */
	bool delivered;
	uint32_t attempt; /* of the last delivery */
	uint64_t seen;    /* number of the last look that found the job */
	/* The one ack that has waited for the log: its node, queue, message and delivery. */
	struct sim_actor *confirmer; /* borrowed; NULL: none has */
	uint64_t confirmed_on, confirmed_in, confirmed_place;
	uint32_t confirmed_attempt;
	bool is_confirmed;
};

/* A message that a consumer has fetched ahead. */
struct sim_ahead {
	struct sim_actor *actor;
	struct core_pop *pop; /* borrowed; NULL: none */
	uint64_t id;          /* 0: the message has not come yet */
	bool repeats;         /* its node has lost a write since: the job may come again */
};

struct sim_actor {
	struct sim *sim;
	unsigned index;
	uint64_t node;
	bool produces;
	unsigned queue;
	uint64_t plan;     /* number of the newest wake-up; others are ignored */
	uint64_t up_us;    /* start of the node's process */
	uint64_t asked_us; /* start of the push or pop */
	unsigned oldest;   /* jobs.oldest when the push began */

	/* Only for producers. */
	struct core_queue_op *op; /* borrowed: under way */
	unsigned first;           /* first job of this push */
	unsigned n;               /* jobs of this push; 0: another command is under way */
	struct core_purge *purge; /* owned: under way, of the queue `serial` up to the id `place` */
	bool purges_all;

	/* Only for consumers. */
	uint64_t serial;      /* of the queue that was asked */
	struct core_pop *pop; /* borrowed: waits, or has a message in hand */
	bool waits;
	bool for_lease;           /* `pop` is given to a lease, or returned */
	bool only_new;            /* `pop` is that of a worker in a pause */
	struct core_batch *batch; /* the core frees it after on_batch(), but not when it dies */
	bool batches;             /* it waits for further messages behind that of `pop` */
	unsigned job;             /* in flight, if `pop` is set and `waits` is not */
	uint64_t place;           /* id of that message */
	uint64_t has_us;          /* since when */
	bool fresh;               /* the job came in this turn; the turn's end checks it */
	bool repeats;  /* a process was killed with unwritten values: the job may come again */
	uint32_t kept; /* the job waits for a takeover: the number of its delivery; else 0 */
	struct sim_ahead ahead[JOBS_AHEAD_MAX]; /* in the order of the requests */
};

/* Entries that were applied in one turn, in which a queue was removed. Messages that these entries
 * pushed may never have been seen. */
struct job_gap {
	uint64_t above;
	uint64_t to;
};

struct jobs {
	struct rng rng;
	struct rng moves; /* for moves of whole queues; only used if `moving` */
	bool moving;
	struct rng plans;   /* for jobs_schedule.c */
	struct rng fates;   /* for jobs_fates.c */
	struct rng batches; /* for jobs_batches.c, as are the next two */
	struct job_rate {
		uint64_t queue;
		uint64_t due_us; /* of the next delivery */
		uint64_t node;   /* that has made the last one */
		uint64_t session;
		uint32_t life;
		int64_t before_ns; /* of the last one, as in struct delivery */
	} rates[JOBS_RATES];
	struct job_gives {
		uint64_t at_ms;
		uint64_t ids[JOBS_ACTORS_MAX];
		size_t n;
	} gives[SIM_IDS_MAX + 1];
	struct roaming *roaming; /* owned; NULL: the seed has none of jobs_roaming.c */
	bool scheduled;          /* this seed uses what that file has */
	struct job_pause {
		uint64_t queue;
		uint64_t unix_ms;
		uint64_t number;   /* the index of the log at its first look */
	} pauses[JOBS_PAUSES_MAX]; /* at the last look */
	unsigned n_pauses;
	unsigned n_queues;
	struct job_queue {
		char name[16];
		char other_name[16]; /* name that the queue has for a while */
		struct core_queue_attr attr;
		bool pauses;              /* is paused now and then */
		bool sole;                /* has only one consumer */
		uint64_t newest;          /* largest id of a first delivery … */
		uint64_t newest_of;       /* … of the queue with this serial */
		uint64_t newest_in_pause; /* as `newest`, of the pops of a worker in a pause */
	} queues[JOBS_QUEUES_MAX];
	struct job_gap gaps[JOBS_REMOVALS_MAX];
	unsigned n_gaps;
	unsigned n_removals; /* requested removals */
	uint64_t n_removed;  /* removed queues, at the last look */
	struct job jobs[JOBS_MAX];
	unsigned n_jobs;
	unsigned oldest; /* all earlier jobs have left their queues */
	struct sim_actor actors[JOBS_ACTORS_MAX];
	unsigned n_actors;
	uint64_t newest_answer; /* largest id that a producer was told */
	uint64_t *given;        /* owned: ids of messages that nodes have sent to other nodes */
	size_t n_given;
	uint64_t looked; /* index of the last look at the queues */
	uint64_t newest; /* the highest index that a node has applied, readable or not */
	/* Of a state with damage: the store may lack the bytes of older states. */
	uint64_t unreadable;
	uint64_t look; /* hash of what the last look has found */
	uint64_t looks;
	uint64_t n_deliveries;
	uint64_t n_skipped;  /* less the jobs that count as skipped */
	uint64_t skipped_at; /* index of the last skip */
	uint64_t skipping;   /* the node that has a skip under way; 0: none */
	bool ending;         /* the faults have stopped: consumers empty the queues */
};

/* Create the producers and consumers, if the seed has any. */
void jobs_start(struct sim *s);
void jobs_stop(struct sim *s);
void jobs_free(struct sim *s);
void jobs_node_up(struct sim_node *n);
/* `mount_stays`: consumers keep their jobs for the next process. */
void jobs_node_gone(struct sim *s, uint64_t node, bool mount_stays);
void jobs_taken_over(struct sim_node *n);
/* Call this after every turn of a node. */
void jobs_turn(struct sim_node *n);
/* True if all jobs were pushed, delivered and acknowledged. If not, `why` gets a sentence. */
bool jobs_are_done(struct sim *s, char *why, size_t size);

/* The actor has ended a step. */
void jobs_go_on(struct sim_actor *a);

/* --- jobs_check.c --------------------------------------------------------------------------- */

void jobs_look(struct sim_node *n);
void jobs_answered(struct sim_actor *a, enum status st, uint64_t id);
bool jobs_may_be_dead(const struct jobs *j, const struct job *job, uint32_t deliveries);
unsigned jobs_index_of(struct sim *s, const struct core_message *m);
/* Check a delivery. Returns the index of the job. */
unsigned jobs_delivered(struct sim_actor *a, const struct core_message *m);
void jobs_acked(struct sim_actor *a);
/* The producer is about to push the job. */
void jobs_note_inputs(const struct sim_actor *a, struct job *job);
/* The writes of the node so far may be lost, so its later pushes cannot follow them. */
void jobs_forget_inputs(struct sim *s, uint64_t node);
/* The consumer has asked the next process of its node for its job. */
void jobs_check_kept(const struct sim_actor *a);
/* Check that no other consumer has the jobs that consumers of this node got in this turn. */
void jobs_check_hands(struct sim_node *n);
/* A consumer that relies on having the job now, or NULL. Call this at the end of a turn. */
const struct sim_actor *jobs_consumer_with(struct sim *s, unsigned job);
unsigned jobs_open_pushes(const struct sim *s);
void jobs_write_lost(void *node, uint64_t file); /* core_listener.cache_lost */
void jobs_check_end(struct sim *s);

/* --- jobs_schedule.c ------------------------------------------------------------------------ */

void jobs_schedule_start(struct sim *s);
/* Perhaps give the push that the producer is about to make a delay and a key. */
void jobs_schedule_push(struct sim_actor *a, struct core_push *push);
/* Perhaps pause or resume the queue, or remove a message. NULL: nothing was begun. */
struct core_queue_op *jobs_meddle(
	struct sim_actor *a, const struct core_queue_info *info, core_queue_fn *done);
/* The faults have stopped: end the pause of the queue, if it has one. */
void jobs_resume(struct sim_actor *a, const struct core_queue_info *info);
/* The job is seen for the first time, in this queue. */
void jobs_note_pause(const struct jobs *j, struct job *job, const struct queue *q);
/* Call these at the end of a look. */
void jobs_look_at_pauses(struct jobs *j, const struct state *st);
void jobs_check_keys(struct sim *s);
/* A push was answered: the message `id` has its key. */
void jobs_check_duplicate(const struct sim_actor *a, uint64_t id);
void jobs_check_time(
	const struct sim_actor *a, const struct job *job, const struct core_message *m);
void jobs_check_pause(const struct sim_actor *a);

/* --- jobs_confirms.c ------------------------------------------------------------------------ */

/* Perhaps acknowledge the consumer's job, and wait for the log. False: the pop is not ended. */
bool jobs_confirm(struct sim_actor *a, struct core_pop *pop);
/* The job is delivered, or is found among the dead letters. */
void jobs_check_unconfirmed(struct sim *s, const struct job *job);

/* --- jobs_fates.c --------------------------------------------------------------------------- */

void jobs_fates_start(struct sim *s);
/* Before the consumer fails the message. */
void jobs_spare(const struct sim_actor *a, struct core_pop *pop);
/* The message names only machines on which its job has failed. */
void jobs_check_machines(
	struct sim *s, unsigned job, const struct queue *q, const struct message *m);
void jobs_give_reason(const struct sim_actor *a, struct core_pop *pop, unsigned job);
/* A look has found the job as this message. */
void jobs_check_reason(struct sim *s, unsigned job, const struct queue *q, const struct message *m);
void jobs_note_key(struct job *job, const struct queue *q, const struct message *m);
/* The consumer has got the job. */
void jobs_check_key_is_free(const struct sim_actor *a, const struct job *job);
/* Perhaps begin to take further messages, or to purge the queue. They end with jobs_go_on(). */
bool jobs_take_batch(struct sim_actor *a);
bool jobs_purge(struct sim_actor *a, const struct core_queue_info *info);

/* --- jobs_batches.c ------------------------------------------------------------------------- */

void jobs_batches_start(struct sim *s);
/* The result of any ack of this job. */
struct core_result jobs_result(struct sim *s, unsigned job);
void jobs_check_finished(struct sim *s, const struct queue *q);
/* The job has left its queue. */
void jobs_check_has_result(struct sim *s, const struct queue *q, unsigned index);
/* The delay of a job that is about to be returned; 0: none. */
uint64_t jobs_put_off_ms(struct sim *s);
/* Call this after every turn of a member. */
void jobs_check_rates(struct sim_node *n);
/* The jobs in queues that have a rate. UINT64_MAX: there are no queues, or there is no leader. */
uint64_t jobs_behind_rates(struct sim *s);

/* --- jobs_losses.c -------------------------------------------------------------------------- */

/* Ask the leader to skip the first lost messages that it knows. */
void jobs_skip_lost(struct sim *s);
/* Command a salvage on any one node, if that is stalled. */
void jobs_salvage(struct sim *s);
/* The node applies a skip of so many messages. */
void jobs_skipped(const struct sim_node *n, uint64_t count);
/* The job is missing. false: more jobs are missing than were skipped. */
bool jobs_count_as_skipped(struct jobs *j, struct job *job);

/* --- jobs_roaming.c ------------------------------------------------------------------------- */

void roaming_start(struct sim *s);
void roaming_free(struct sim *s);
void roaming_node_up(struct sim_node *n);
void roaming_node_gone(struct sim *s, uint64_t node);
void roaming_turn(struct sim_node *n);
/* Perhaps give the push that the producer is about to make a key. */
void roaming_key_push(struct sim_actor *a, struct core_push *push);
/* Should the consumer ask as a server does for a worker with a lease? */
bool roaming_asks_for_lease(const struct sim_actor *a);
/* Perhaps give the consumer's job to the lease of a roaming worker, which takes the pop. */
bool roaming_take_job(struct sim_actor *a);
/* The consumer has got its job: check that no roaming worker has it. */
void roaming_check_delivery(const struct sim_actor *a);

/* --- jobs_order.c --------------------------------------------------------------------------- */

/* A node answers a pop with this message. */
void jobs_given(struct jobs *j, uint64_t id);
void jobs_given_to_clients(const struct sim_node *n);
/* A node sends a frame. */
void jobs_sent(struct sim_node *n, const uint8_t *body, size_t len);
/* A pop was answered: the queue is empty. */
void jobs_found_none(const struct sim_actor *a);
/* A pop was answered with this job. */
void jobs_check_first(const struct sim_actor *a, const struct job *job);
/* A push was answered: the queue is full. */
void jobs_found_full(const struct sim_actor *a);
/* Check the depth that the producer's node reports for the queue. */
void jobs_check_depth(const struct sim_actor *a, const struct core_queue_info *info);

#endif
