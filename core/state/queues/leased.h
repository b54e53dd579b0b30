/*
 * leased.h - messages that are in flight under a lease of the cluster.
 *
 * Such a message keeps its place in its queue, and no owner gives it out. Any node can end its
 * delivery, by a command that names the lease. The end of the lease changes no queue, because that
 * would need messages from the disk: the queue's owner then ends the deliveries.
 *
 *   in flight at a pop --take--> leased --ack, fail, return, remove--> as any other message
 *
 * Always true (state_check() asserts it):
 *   - the message is in its queue, has no delay, and has failed `attempt` - 1 times;
 *   - the counts of accounts are the sums over the messages.
 */
#ifndef COORDFS_STATE_QUEUES_LEASED_H
#define COORDFS_STATE_QUEUES_LEASED_H

#include "core/state/leases/cluster_lease.h"
#include "core/state/queues/queue.h"
#include "core/wire.h"

#define LEASED_MAX                                                                                 \
	65536u /* arbitrary; the owner of a lease has a share of it (coordfs/share.h)              \
		*/

struct state_snapshot;

struct leased_message {
	uint64_t id;
	uint64_t public_id;
	struct queue *queue; /* borrowed */
	uint32_t attempt;
	uint64_t lease;    /* its serial; the lease may have ended */
	uint64_t index;    /* of the entry that took the message */
	uint64_t since_ms; /* in steady time, as is the next */
	/* The message goes back then without a failure, unless it is confirmed before; 0: it is. */
	uint64_t confirm_ms;
	uint64_t node; /* of the pop */
	struct core_worker worker;
	struct core_wanted wanted; /* none, if a node of 0.6.0 has passed the delivery on */
	uint64_t name_hash;        /* of the name that the queue had for the worker */
	struct leased_account *account;
	UT_hash_handle hh;        /* queue->leased, by id; the oldest delivery first */
	UT_hash_handle hh_public; /* state->leased */
};

/* Exists while it has messages. */
struct leased_account {
	uint64_t account; /* a hash of the owner of leases */
	size_t n;
	UT_hash_handle hh; /* state->leased_accounts */
};

/* NULL: the message is not in flight under a lease. Accepts a NULL queue. */
const struct leased_message *queue_leased(const struct queue *q, uint64_t id);
const struct leased_message *state_leased(const struct state *s, uint64_t public_id);
/* One of all such messages, or NULL; `hh_public.next` leads to the others. */
const struct leased_message *state_all_leased(const struct state *s);

/* --- for the other files of state/ ---------------------------------------------------------- */

enum status leased_apply(struct state *s, const Wire__QueueLease *cmd, uint64_t *ret_index);
/* Does the lease have all these messages? true also if `by` is NULL. */
bool leased_all_by(const struct queue *q, const Wire__LeasedBy *by, const uint64_t *ids, size_t n);
/* Forget the delivery, if there is one. */
void leased_clear(struct state *s, struct queue *q, uint64_t id);
void leased_clear_range(struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id);
/* The same for these messages, which their owner may then give out again. */
void leased_return(struct state *s, struct queue *q, const uint64_t *ids, size_t n);
/* Call at the end of a salvage, whose wrong guesses may have used up the chunk of a message. Until
 * then, commands for it and for other messages of its lease must still count. */
void leased_clear_missing(struct state *s);
/* The lease has been ended on purpose: its messages have not failed. */
void leased_excuse(struct state *s, uint64_t lease);
void leased_put(struct state_snapshot *snap, const struct queue *q, struct wire_buf *out);
/* Returns false if the record is invalid. */
bool leased_restore(struct state *s, const Wire__SnapLeasedMessage *w);

/* Returns `w`, which borrows from the worker. */
Wire__QueueWorker *worker_pack(const struct core_worker *worker, Wire__QueueWorker *w);
/* Accepts NULL. */
void worker_unpack(const Wire__QueueWorker *w, struct core_worker *ret_worker);
/* Leaves out the queues for which there is no room. */
struct core_wanted wanted_unpack(const uint64_t *queues, size_t n);

#endif
