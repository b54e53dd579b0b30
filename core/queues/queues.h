/*
 * queues.h - queues, as the other parts of the node use them.
 */
#ifndef COORDFS_QUEUES_H
#define COORDFS_QUEUES_H

#include "include/coordfs/queue.h"
#include "core/base/base.h"

void queues_init(struct node *n);
void queues_event(struct node *n, const struct queue_event *e);
void queues_session_event(struct node *n, const struct session *s, enum session_event what);
/* The same for the session of another client, which begins no view. */
void queues_client_event(struct node *n, const struct session *s, enum session_event what);
void queues_view_changed(struct node *n);
/* Frames between this node and a client may have been lost. */
void queues_client_reconnected(struct node *n, uint64_t client);
/* A server lists messages for a client: `send` is called once, within the call. */
void queues_answer_look(const struct node *n, const Wire__Look *w,
	void (*send)(void *arg, Wire__Looked *answer), void *arg);
/* On a client: that answer; and a new link, on which it asks again. */
void queues_looked(struct node *n, const Wire__Looked *w);
void queues_server_synced(struct node *n);
void queues_session_lost(struct node *n);
/* A write to a value is lost. It may be the result of any job in flight on this node, so all of
 * them fail when they are acknowledged. */
void queues_write_lost(struct node *n);
/* A command of the present session was applied. */
void queues_result(struct node *n, uint64_t seq, enum status st);
/* A damaged chunk of this queue is readable again. */
void queues_repaired(struct node *n, uint64_t queue);
void queues_restored(struct node *n);
void queues_frame(struct node *n, uint64_t from, const Wire__Frame *f);
void queues_peer_up(struct node *n, uint64_t peer);
void queues_tick(struct node *n);
void queues_note_waits(const struct node *n, struct waits *w);
void queues_begin_turn(struct node *n);
/* May messages have been left for the next turn? */
bool queues_want_turn(const struct node *n);
/* Send frames and submit commands, at the end of a turn. */
void queues_turn(struct node *n);
/* As node_next_turn_ms(). */
uint64_t queues_next_turn_ms(const struct node *n);
bool queues_answer(struct node *n); /* true: something was answered */
/* Is the last line of a closed file still on its way into the log? */
bool queues_have_last_lines(const struct node *n);
void queues_shutdown(struct node *n);
void queues_fini(struct node *n);

/* Does a reader of this node have a message, or is it about to get one? */
bool queues_have_in_flight(const struct node *n);

/* Another process takes over (core/node/takeover.c): as in locks/locks.h. */
const char *queues_drain_obstacle(const struct node *n, bool stopped);
void queues_inherit_pops(struct node *n, Wire__SavedPop *const *pops, size_t count);
void queues_takeover_end(struct node *n);

/* The store has the bytes of a push, or `st` says why not. */
void queue_op_stored(struct node *n, const struct stored_thing *thing, enum status st);
/* Does a command refer to this thing that may yet be applied? */
bool queue_ops_store(const struct node *n, const struct stored_thing *thing);

uint64_t queue_owner(const struct node *n, uint64_t queue); /* 0: no node is live */
void queue_describe(const struct node *n, const struct queue *q, struct core_queue_info *ret_info);
/* Get the owner's counts and, if a message is in flight, the worker that has had one for longest.
 * false: other nodes than the owner know these only for some seconds after core_queue_count(). */
bool queue_known_counts(const struct node *n, uint64_t queue, struct core_queue_counts *ret_counts,
	struct core_queue_worker *ret_slowest);
/* How old are those counts? */
uint64_t queue_counts_age_ms(const struct node *n, uint64_t queue);
/* On the owner: tell all nodes, through the log, that a job has been running for so long. */
void queue_note_running(struct node *n, uint64_t queue, uint64_t age_ms);
/* May the rate have held back a delivery within the last --worry-after? A rate whose interval is
 * short beside that time explains no such wait, so the answer is no then. */
bool queue_waits_for_rate(const struct node *n, const struct queue *q);
/* Was a finished job dropped for room that the queue would still keep? */
bool queue_lacks_results(const struct node *n, const struct queue *q);
/* The time when the oldest message was pushed, or a later one if that is not known. 0: the queue is
 * empty. */
uint64_t queue_oldest_unix_ms(const struct node *n, const struct queue *q);

#endif
