/*
 * op.h - what op.c, op_names.c and op_watches.c share.
 *
 *   want:   WAITS --line--> READY --answered--> gone
 *             ^                |
 *             +-- line lost ---+
 *           THROTTLED --the store has caught up--> WAITS
 *           QUEUED --the permit--> WAITS, also for names
 *   sync:   SYNCS --written, or lost--> DONE --answered--> gone
 *   follow: FOLLOWS --all written, or lost--> DONE --answered--> gone
 *   watch:  WATCHES --line changed, or left--> DONE --answered--> gone
 *   names:  WAITS --lines pinned--> FLIES --result--> DONE --answered--> gone
 *             ^                       |
 *             +-- session lost before the change happened
 */
#ifndef COORDFS_CACHE_OP_H
#define COORDFS_CACHE_OP_H

#include "core/cache/internal.h"

/* op.c */
struct core_cache_op *cache_op_new(struct node *n, core_cache_fn *done, void *arg);
void cache_op_wait_on(struct node *n, struct core_cache_op *op, uint64_t key);
/* Wait for the permit, and then for the first line. */
void cache_op_queue(struct node *n, struct core_cache_op *op);
/* The name of the line may have changed. */
void cache_line_unpin(struct node *n, struct cache_line *l);
void cache_op_unpin(struct node *n, struct core_cache_op *op);
/* Remove the operation from the list of its state. */
void cache_op_detach(struct node *n, struct core_cache_op *op);
/* Frees the operation at once if no caller waits for it. */
void cache_op_finish(struct node *n, struct core_cache_op *op, enum status st, uint64_t result);
/* The value that the operation is about, as far as this node knows; or NULL. */
const struct value *cache_op_value(const struct node *n, const struct core_cache_op *op);

/* op_watches.c */
/* End the watches whose time is over at `until_ms`. */
void ops_end_watches(struct node *n, uint64_t until_ms, enum status st);

#endif
