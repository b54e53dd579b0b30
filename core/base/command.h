/*
 * command.h - commands of this node's session whose outcome matters.
 *
 *   sent --> decided --> answered, freed
 *
 * If the session is lost before the result of a command has come, the log may or may not have the
 * command. The outcome is known when this node applies the end of that session: a command without a
 * result by then was never applied. Only if a snapshot replaces those entries, it stays unknown.
 */
#ifndef COORDFS_COMMAND_H
#define COORDFS_COMMAND_H

#include "include/coordfs/core.h"
#include "core/state/stored.h"

struct node;
struct command;
struct pending;

typedef void command_fn(struct node *n, void *arg, const struct command *c);

struct command {
	uint64_t incarnation;
	uint64_t seq;
	/* What the command refers to in the store. When it is decided: what the caller must drop
	 * from there; number 0: nothing. */
	struct stored_thing stored;
	/* ST_STALE: the session has ended, and the command was not applied. ST_LOST: the outcome
	 * cannot be known. */
	enum status status;
	uint64_t result;
	command_fn *done;
	void *arg;
	struct command *prev, *next; /* commands->sent, oldest first, or commands->decided */
};

struct commands {
	struct command *sent;
	struct command *decided;
};

/* Submit a packed command, which is copied, in the live session. `done` is called at the end of a
 * turn when the outcome is known, however long that takes; the caller may replace it until then.
 * `stored` may be NULL. */
struct command *command_send(struct node *n, const struct stored_thing *stored, const void *packed,
	size_t len, command_fn *done, void *arg);
/* The same for a command that may use the reserve of a full disk: see state_origin.gives_back. */
struct command *command_send_reserved(
	struct node *n, const void *packed, size_t len, command_fn *done, void *arg);
/* Does a command refer to this thing that may yet be applied, or that a caller may submit again? */
bool commands_store(const struct node *n, const struct stored_thing *thing);

/* A command of this node was applied; it may be of an earlier incarnation, or not of this file. */
void commands_result(
	struct node *n, uint64_t incarnation, uint64_t seq, enum status st, uint64_t result);
/* The leader's disk is full: the command was not logged, and never will be. */
void commands_no_space(struct node *n, struct pending *p);
void commands_session_lost(struct node *n);
/* This node's session has begun or ended in the log. */
void commands_session_event(struct node *n);
void commands_restored(struct node *n);
bool commands_are_answered(const struct node *n);
void commands_shutdown(struct node *n);
bool commands_answer(struct node *n); /* true: something was answered */
void commands_fini(struct node *n);

#endif
