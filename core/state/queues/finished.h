/*
 * finished.h - the jobs that a queue keeps when they are done, each with its result.
 *
 * The command that acknowledges a job also stores it, if there is room: an acknowledgement never
 * fails for its result. A job stays for the queue's present keep_results, and then until a command
 * of the leader drops it (core/queues/finish.c). A new job displaces the oldest ones of the queue
 * whose jobs take the most room. Jobs are in memory, also beside a store.
 *
 * Always true (state_check() asserts it):
 *   - a queue is in state->finished_due if, and only if, it has such jobs;
 *   - `bytes` is the sum over the jobs, and is part of state_store_bytes().
 */
#ifndef COORDFS_STATE_QUEUES_FINISHED_H
#define COORDFS_STATE_QUEUES_FINISHED_H

#include "core/state/queues/queue.h"
#include "core/wire.h"

#define FINISHED_OVERHEAD 256u  /* of a job, beside its texts */
#define FINISHED_DROP_MAX 4096u /* jobs that one command or one tick frees; arbitrary */
/* Results leave this part of a quota to messages and values: an eighth. Arbitrary. */
#define RESULTS_RESERVE_PARTS 8u

struct state_snapshot;

struct finished_job {
	Wire__EndedJob wire; /* its texts are in `texts` */
	UT_hash_handle hh;   /* queue->finished.jobs, by wire.id, in the order of the log */
	uint8_t texts[];
};

/* Copy a job with its texts. The caller frees the copy. */
struct finished_job *finished_job_new(const Wire__EndedJob *from);
/* What the job counts against quotas. Its packed form is smaller. */
uint64_t finished_job_bytes(const Wire__EndedJob *w);
bool finished_job_is_valid(const Wire__EndedJob *w);

/* NULL: the queue does not keep this job. */
const struct finished_job *queue_finished_job(const struct queue *q, uint64_t public_id);
/* The job that was done last, or NULL; `hh.prev` leads to the earlier ones. */
const struct finished_job *queue_last_finished(const struct queue *q);

/* Find up to `most` queues that have jobs to drop at this steady time. Returns their number. */
size_t state_finished_due(struct state *s, uint64_t now_ms, uint64_t *ret_queues, size_t most);
/* Free up to `most` jobs of removed queues. Returns false if more are left. */
bool state_free_discarded(struct state *s, size_t most);
/* For a leader whose disk is full: a valid command without its finished jobs, which the caller
 * frees. `data` NULL: the command has none. */
ProtobufCBinaryData command_without_finished(const ProtobufCBinaryData *command);

/* --- for the other files of state/ ---------------------------------------------------------- */

/* Keep a job of the QueueAck being applied, whose message has just left the queue. */
void finished_add(struct state *s, struct queue *q, const Wire__EndedJob *w, uint64_t public_id);
/* Drop some of the jobs whose time is over. */
void finished_expire(struct state *s, struct queue *q);
/* Drop the oldest jobs, to free up to about so many bytes. */
void finished_shed(struct state *s, struct queue *q, uint64_t bytes);
/* Call after a change of keep_results. */
void finished_plan(struct state *s, struct queue *q);
/* The queue is about to be freed: state_free_discarded() frees its jobs. */
void finished_discard(struct state *s, struct queue *q);
/* The queue's record is being written to a snapshot: its present jobs are to follow. */
void finished_begin_saving(struct queue *q);
/* Write the next of these. Returns false if there is none. */
bool finished_save_next(struct state_snapshot *snap, struct queue *q, struct wire_buf *out);
/* Returns false if the record is invalid. */
bool finished_restore(struct state *s, const Wire__SnapFinishedJob *w);

#endif
