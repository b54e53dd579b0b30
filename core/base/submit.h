/*
 * submit.h - the commands of this node on their way into the log, in order: see submit.c.
 */
#ifndef COORDFS_SUBMIT_H
#define COORDFS_SUBMIT_H

#include <uthash.h>

#include "include/coordfs/core.h"
#include "core/base/waits.h"
#include "core/state/locks/lock.h"
#include "core/wire.h"

struct node;

/* A command that this node has not applied yet. */
struct pending {
	uint64_t seq;
	uint64_t since_ms;
	/* Borrowed: the operation on a lock that waits for the result. NULL: none does, or the
	 * command is one of base/command.c or queues/pop_end.c, which know its `seq`. */
	struct core_op *op;
	struct pending **ref; /* borrowed: set to NULL when this is freed; or NULL */
	uint8_t *command;     /* owned, packed */
	size_t len;
	uint64_t serial;             /* of the last Propose that had it; 0: none */
	bool patient;                /* not urgent: see submit_patient() */
	bool saved;                  /* see submit_journal() */
	struct pending *prev, *next; /* submit->queue */
	struct released_claim {
		uint64_t owner;
		uint64_t kind;
		uint64_t seq; /* of the acquire; 0: all that the owner holds */
	} releases;        /* the claim that the command releases, if it is in submit->releases */
	UT_hash_handle hh; /* submit->releases */
};

void submit_init(struct node *n);
void submit_fini(struct node *n);
/* Begin with a new session, whose commands up to `last_seq` are in the log. */
void submit_begin(struct node *n, uint64_t last_seq);
/* Forget all commands: the session is lost. */
void submit_drop_all(struct node *n);

/* Pack and queue a command of the live session; seq, session and incarnation are filled in. Returns
 * the sequence number. `ref`, if given, points to the command until it is applied or dropped. */
uint64_t submit_command(struct node *n, Wire__Command *command, struct pending **ref);
/* The same for an operation that is packed already, as a command without its header. `stored`: the
 * number of its bytes in the store, or 0. */
uint64_t submit_packed(struct node *n, uint64_t stored, const void *op, size_t len);
/* The command that was submitted last is not urgent: it may go into the log with later ones, or at
 * the leader's next tick. */
void submit_patient(struct node *n);
/* The command that was submitted last gives a lock back, and a program may learn that before the
 * log has it: if this process is killed, the next one sees to it. */
void submit_journal(struct node *n);
/* The command that was submitted last releases what `owner` got by the acquire `seq`; 0: all that
 * the owner holds. */
void submit_ends(struct node *n, struct core_owner owner, uint64_t seq);
/* Is a command under way that releases this claim of our session? */
bool submit_is_ending(const struct node *n, const struct claim *c);
/* Replace a command that is in no log by another one with the same number. */
void submit_replace(struct node *n, struct pending *p, Wire__Command *command);
/* Send a command without a session (SessionOpen, SessionEnd) to the leader, once. false: no leader
 * is known. */
bool submit_unsequenced(struct node *n, Wire__Command *command);
/* The result of *ref is not needed any more. */
void submit_forget(struct pending **ref);

/* Is the command `seq`, or one before it, not applied yet? */
bool submit_is_under_way(const struct node *n, uint64_t seq);
/* The operation on a lock that waits for the command `seq`, or NULL: see pending.op. */
struct core_op *submit_op(const struct node *n, uint64_t seq);
/* The oldest command was applied; returns its operation on a lock, or NULL. */
struct core_op *submit_applied(struct node *n, uint64_t seq);
/* A snapshot was restored, which includes all commands up to `seq`: call fn for each waiting
 * operation on a lock, oldest first. */
void submit_skipped(
	struct node *n, uint64_t seq, void (*fn)(struct node *n, struct core_op *op, uint64_t seq));
/* The leader has refused commands. Calls `no_space` for each one that was refused because its disk
 * is full, and that can therefore never happen. */
void submit_refused(struct node *n, uint64_t from, const Wire__Refused *refused,
	void (*no_space)(struct node *n, struct pending *p));

/* Send all commands again, from the oldest one, to the present leader. */
void submit_resend(struct node *n);
void submit_tick(struct node *n);
void submit_note_waits(const struct node *n, struct waits *w);
void submit_flush(struct node *n);
bool submit_has_unsent(const struct node *n);
/* May a large command be submitted now? If callers wait for that, a lock command on a slow link
 * waits for about a quarter of a second and one large command. */
bool submit_has_room(struct node *n);

#endif
