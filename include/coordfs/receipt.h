/*
 * receipt.h - what a worker says about messages that it has in flight, at whichever node.
 *
 * The node that has given a message to an HTTP client keeps the delivery. If a receipt comes to
 * another node, that node passes it on to the members. Or the message is in flight under a lease of
 * the cluster: then the log has the delivery, and any member carries out the receipt.
 */
#ifndef COORDFS_RECEIPT_H
#define COORDFS_RECEIPT_H

#include "include/coordfs/queue.h"

/* For core_pop_blame(), if a receipt has no reason. */
#define CORE_NO_REASON "has reported a failure without a reason"

enum core_receipt_verb {
	CORE_RECEIPT_RENEW,
	CORE_RECEIPT_ACK,
	CORE_RECEIPT_FAIL,
	CORE_RECEIPT_BURY,
	CORE_RECEIPT_RETURN, /* no failure is counted; with `delay_ms`: core_pop_put_off() */
	CORE_RECEIPT_LOCATE, /* only for a core_receipt_handler: note `mark` on the delivery */
};

struct core_receipt {
	enum core_receipt_verb verb;
	struct core_name queue;    /* its name now, or when the messages were taken */
	const uint64_t *ids;       /* public ids */
	size_t n;                  /* 1 to CORE_MOVE_MAX */
	uint64_t deliveries;       /* only this delivery is meant; 0: any */
	uint64_t pop_tag;          /* only a delivery with this core_pop_lease.pop_tag; 0: any */
	uint64_t mark;             /* only a delivery that was located with this mark; 0: any */
	struct core_result result; /* of an ack of one message */
	/* Of a failure. */
	uint64_t delay_ms;
	bool avoid;               /* core_pop_avoid_machine() */
	bool to_end;              /* core_pop_send_to_end() */
	struct core_bytes reason; /* also of a return; empty: the worker has given none */
	struct core_bytes output;
	/* Of a renewal. */
	uint64_t ttl_ms;           /* 0: as before */
	struct core_worker worker; /* without a name: as before */
	/* The caller, as in struct core_pop_lease. A privileged one has the uid 0. */
	uint32_t uid;
	bool anonymous;
	uint64_t bearer;
};

/* For how long a worker has its message. */
struct core_promise {
	uint64_t ttl_ms;
	uint64_t lease_ms; /* for certain */
	bool revoked;      /* and no longer */
	bool has_timeout;
	uint64_t time_left_ms; /* of the queue's timeout */
	bool survives_kill;
};

struct core_receipt_result {
	uint8_t found[CORE_MOVE_MAX / 8]; /* a bit for each id: the worker had the message */
	bool forbidden;                   /* another caller has one of the others */
	bool removed;                     /* a user has removed one of the others */
	bool done;                   /* under a lease: one of the others was acknowledged before */
	bool spared;                 /* the message has gone to the end of its queue */
	struct core_promise promise; /* of a renewal */
};

static inline bool core_receipt_found(const struct core_receipt_result *r, size_t i)
{
	return (r->found[i / 8] >> i % 8 & 1) != 0;
}

static inline void core_receipt_set_found(struct core_receipt_result *r, size_t i)
{
	r->found[i / 8] |= (uint8_t)(1u << i % 8);
}

/* --- messages that a node has in flight ----------------------------------------------------- */

/* Carries out a receipt for the messages that this node's front-end has. `result` begins as zeros.
 */
typedef void core_receipt_handler(
	void *ctx, const struct core_receipt *receipt, struct core_receipt_result *result);

/* `handler` gets the receipts that other nodes pass on. NULL: they ask again later. */
void core_receipts_listen(struct core *c, core_receipt_handler *handler, void *ctx);

struct core_forward;

typedef void core_forward_fn(void *arg, enum status st);

/*
 * Pass a receipt on to `node` or, if that is 0, to all other members. Their answers are added to
 * `result`. Both structs are borrowed until `done` is called. An ack is passed on when the log has
 * this node's earlier changes of values. A receipt that fails or returns a delivery names one
 * message, and goes only to the delivery that was located before. NULL: there is no node to ask,
 * and `done` is not called.
 *
 * ST_OK       all messages were found, or all nodes have answered
 * ST_TIMEOUT  a node has not answered, and may still carry out the receipt
 * ST_LOST     this node has no session
 * ST_STALE    nothing was passed on, as such a change was lost meanwhile
 */
struct core_forward *core_receipt_forward(struct core *c, uint64_t node,
	const struct core_receipt *receipt, struct core_receipt_result *result,
	core_forward_fn *done, void *arg);
/* The callback will not be called. */
void core_forward_forget(struct core *c, struct core_forward *forward);

/* --- messages in flight under a lease; not on client mounts ---------------------------------- */

struct core_lease_take {
	uint64_t lease; /* its serial */
	/* Without a renewal within this time, the messages go back, and no failure is counted. 0:
	 * the lease keeps them anyway. */
	uint64_t confirm_within_ms;
	struct core_name queue; /* the name that the worker knows */
	struct core_wanted wanted;
};

/* Right after core_queue_pop(): the pop, and those joined to it, will end only by a return or by
 * core_pop_to_lease(). No worker sees their messages before, so the death of this node fails none.
 */
void core_pop_for_lease(struct core_pop *pop);

struct core_taking;

typedef void core_taking_fn(void *arg, enum status st);

/*
 * End a pop, and those joined to it, by giving their messages to a lease. All or none go there.
 * `done` is called when the outcome is known, however long that takes.
 *
 * ST_DENIED    a delivery or the lease has ended meanwhile
 * ST_NO_SPACE  the owner of the lease has its share of such messages
 * ST_STALE     the session was lost
 * ST_LOST, ST_TIMEOUT  the lease may have the messages
 */
struct core_taking *core_pop_to_lease(struct core *c, struct core_pop *pop,
	const struct core_lease_take *take, core_taking_fn *done, void *arg);
/* The callback will not be called, and the messages go back. */
void core_taking_forget(struct core_taking *taking);

/*
 * Carry out a receipt for the messages of a lease, right after core_lease_renew(). Sets `result`,
 * and of its promise what the queue says. NULL: that is all. Otherwise the result holds only if the
 * operation ends with ST_OK.
 *
 * ST_DENIED, ST_NOT_FOUND  nothing was done, as a delivery or a write is gone by now: begin again
 * ST_STALE                 an ack was not done: as for core_queue_push()
 * ST_TIMEOUT, ST_LOST      the operation may have happened
 */
struct core_queue_op *core_lease_receipt(struct core *c, uint64_t lease,
	const struct core_receipt *receipt, struct core_receipt_result *ret_result,
	core_queue_fn *done, void *arg);

/* Return the messages of leases that `is_refused` names. No failure is counted. */
void core_leased_messages_review(struct core *c,
	bool (*is_refused)(void *arg, uint64_t bearer, struct core_name queue), void *arg);

#endif
