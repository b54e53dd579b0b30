/*
 * pop.h - the consumer's side: what the files of the pops call of each other.
 *
 *   pop.c         the record of a pop: its number, its lists and its answer
 *   pop_want.c    begins pops, and asks the owners for messages
 *   pop_given.c   receives a message, and fetches its bytes from the store
 *   pop_last_run.c  logs the last delivery of a message before it begins
 *   pop_held.c    what a front-end reads and sets of a message in flight
 *   pop_return.c  tells owners what needs no log entry
 *   pop_end.c     acks and failures
 *   pop_events.c  log entries, snapshots, time, and the end of the session
 *
 * internal.h has the struct and draws its states.
 */
#ifndef COORDFS_QUEUES_POP_H
#define COORDFS_QUEUES_POP_H

#include "core/queues/internal.h"

#define BLAME_LOST_WRITE "has finished, but its machine has lost a write to cache/"

/* pop.c */
/* Give the pop a number, before an owner hears of it. */
void pop_number(struct node *n, struct core_pop *p);
void pop_unnumber(struct node *n, struct core_pop *p);
void pop_work_add(struct node *n, struct core_pop *p);
void pop_work_done(struct node *n, struct core_pop *p);
/* For the next process if this one is killed. */
void pop_save(struct node *n, const struct core_pop *p);
void pop_unsave(struct node *n, const struct core_pop *p);
void pop_remove(struct node *n, struct core_pop *p);
/* Replace `p->finished`, and take `job`, which may be NULL. */
void pop_set_finished(struct node *n, struct core_pop *p, struct finished_job *job);
void pop_answer(struct node *n, struct core_pop *p, enum status st);
/* End the pop. Only its answer is left. */
void pop_over(struct node *n, struct core_pop *p, enum status st);
void pop_plan_timeout(struct node *n, const struct core_pop *p);
/* Start again with a new number: an owner may know the pop by the old one. */
void pop_ask(struct node *n, struct core_pop *p);

/* pop_want.c */
/* The pop has lost its message, and asks again. Its reader may have fetched later messages ahead,
 * which would now come first. So they go back as well, and all are asked for again in order. */
void pop_ask_row(struct node *n, struct core_pop *p);

/* pop_given.c */
/* Answer the pop if this node has applied its message and has the bytes. */
void pop_look_for_message(struct node *n, struct core_pop *p);
/* Return messages whose bytes take too long. No front-end has seen them. */
void pops_return_late(struct node *n);

/* pop_last_run.c */
/* May a worker see the message, which this node has? false: ask again in the next turn. */
bool pop_may_begin(struct node *n, struct core_pop *p);
/* The message goes back without a failure. */
void pop_withdraw_last_run(struct node *n, const struct core_pop *p);

/* pop_held.c */
bool pop_is_damaged(const struct node *n, const struct core_pop *p);
void pop_assert_held(const struct core_pop *p);

/* pop_return.c */
void pop_give_back(struct node *n, uint64_t queue, uint64_t pop, uint64_t index);
/* The front-end is getting the message. For a pop that is ahead, core_pop_keep() says so. */
void pop_tell_start(struct node *n, const struct core_pop *p);
/* Give up the pop: the owner takes back its message, if any, as not delivered. */
void pop_withdraw(struct node *n, const struct core_pop *p);

/* pop_end.c */
void endings_drop(struct node *n, uint64_t up_to);
/* Acknowledge the message. `result` NULL: a predecessor has described the job, if it is kept. */
void pop_ack(struct node *n, struct core_pop *p, const struct core_result *result);
/* End the pop by a command that says that its delivery has failed. */
void pop_fail(struct node *n, struct core_pop *p, uint64_t delay_ms);

#endif
