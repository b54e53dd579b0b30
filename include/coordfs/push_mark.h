/*
 * push_mark.h - lets the repeat of a push follow the same writes as its first attempt: see
 * core_queue_push().
 */
#ifndef COORDFS_PUSH_MARK_H
#define COORDFS_PUSH_MARK_H

#include "include/coordfs/queue.h"

/* Stands for the changes of values that were closed at some moment. Zeros stand for none. */
struct core_push_mark {
	uint64_t change;
	uint64_t n_lost;
};

struct core_push_mark core_push_mark_now(struct core *c);
/* As core_queue_push(), which follows the present mark. */
struct core_queue_op *core_queue_push_after(struct core *c, const struct core_push *push,
	struct core_push_mark mark, core_queue_fn *done, void *arg);

#endif
