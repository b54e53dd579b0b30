/*
 * history_ops.h - questions about histories and changes of them, as the node uses this part.
 * Front-ends use coordfs/history/history.h.
 */
#ifndef COORDFS_HISTORY_HISTORY_OPS_H
#define COORDFS_HISTORY_HISTORY_OPS_H

#include "core/base/base.h"

void history_ops_init(struct node *n);
void history_ops_fini(struct node *n);
/* Advance all operations, and answer those that are done. true: one was answered. */
bool history_ops_turn(struct node *n);
/* Renew the budget of the questions. */
void history_ops_begin_turn(struct node *n);
/* Has it left questions for the next turn? */
bool history_ops_want_turn(const struct node *n);

/* --- on a server ------------------------------------------------------------------------------ */

typedef void history_reply_fn(struct node *n, uint64_t client, Wire__HistoryAnswer *answer);

struct history_asker {
	uint64_t client;     /* 0: a front-end of this node */
	uint64_t limited_by; /* the client's token, if that has limits */
	history_reply_fn *reply;
};

/* Answer a client's question, at the end of this turn or later. */
void history_ops_serve(
	struct node *n, const struct history_asker *asker, const Wire__HistoryQuestion *w);
/* Drop the questions of this client. */
void history_ops_link_ended(struct node *n, uint64_t client);

/* --- on a client ------------------------------------------------------------------------------ */

/* The client has a new link: ask all open questions again. */
void history_ops_server_synced(struct node *n);
void history_ops_answered(struct node *n, const Wire__HistoryAnswer *w);

#endif
