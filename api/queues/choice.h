/*
 * choice.h - takes a message from the first of several queues that has one.
 */
#ifndef COORDFS_API_QUEUES_CHOICE_H
#define COORDFS_API_QUEUES_CHOICE_H

#include "include/coordfs/queue.h"

struct choice_request {
	struct core_wanted from; /* at least one queue */
	bool wait;
	bool only_new;      /* without `wait`: see core_pop_only_new() */
	bool for_lease;     /* see core_pop_for_lease() */
	uint64_t waited_ms; /* as for core_pop_backdate() */
	struct core_worker worker;
	struct core_withheld *withheld; /* borrowed: as for core_pop_note_withheld() */
};

struct choice;

/* `st` as for core_queue_pop(). With ST_OK, the callee has `pop`, with a message of `queue`. */
typedef void choice_fn(void *arg, enum status st, struct core_pop *pop, uint64_t queue);

/* The choice is freed when `done` is called. */
struct choice *choice_begin(
	struct core *core, const struct choice_request *request, choice_fn *done, void *arg);
/* Free the choice; `done` will not be called. */
void choice_cancel(struct choice *c);

#endif
