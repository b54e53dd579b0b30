/*
 * last_run.h - deliveries that may have begun, and after which max_deliveries allows no other.
 *
 * The consumer's node logs such a run before a worker sees the message, so the run outlasts all
 * processes. If its session ends first, the run is lost, and the queue's owner fails it.
 *
 *   (absent) --begin--> running --the session ends--> lost
 *   running --return--> (absent) <--ack, fail, remove, lease, restore of a backup-- any
 */
#ifndef COORDFS_STATE_QUEUES_LAST_RUN_H
#define COORDFS_STATE_QUEUES_LAST_RUN_H

#include "core/state/queues/queue.h"
#include "core/wire.h"

struct state_snapshot;

struct last_run {
	uint64_t id; /* of the message */
	/* Owned; none: the run is lost. There can be several, as the owner gives a returned message
	 * again before the log has the return, or even the begin. */
	uint64_t *sessions;
	size_t n_sessions;
	struct queue *queue;          /* borrowed */
	struct last_run *prev, *next; /* state->last_runs, or state->lost_last_runs */
	UT_hash_handle hh;            /* queue->last_runs */
};

bool last_run_is_logged(const struct queue *q, uint64_t id);
bool last_run_is_lost(const struct queue *q, uint64_t id);
/* One of the lost runs, or NULL; `next` leads to the others. */
const struct last_run *state_lost_last_runs(const struct state *s);
/* Forget the runs that are not lost, so that the end of their sessions is no failure. */
void last_runs_excuse(struct state *s);

/* --- for the other files of state/ ---------------------------------------------------------- */

void last_run_apply(struct state *s, struct queue *q, const Wire__QueueAck *cmd);
/* Forget the run of this message, if there is one. */
void last_run_clear(struct state *s, struct queue *q, uint64_t id);
void last_runs_clear_range(struct state *s, struct queue *q, uint64_t first_id, uint64_t last_id);
void last_runs_fini(struct queue *q);
/* The session has lost its pops. */
void last_runs_lose(struct state *s, uint64_t session);
void last_runs_put(struct state_snapshot *snap, const struct queue *q, struct wire_buf *out);
/* Returns false if the record is invalid. */
bool last_run_restore(struct state *s, const Wire__SnapLastRun *w);

#endif
