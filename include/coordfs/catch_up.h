/*
 * catch_up.h - how far a front-end may trust this node's memory when the node cannot catch up:
 * see core_queue_catch_up_if_connected().
 */
#ifndef COORDFS_CATCH_UP_H
#define COORDFS_CATCH_UP_H

#include <stdbool.h>
#include <stdint.h>

struct core;

/* The result of core_queue_catch_up_if_connected() on a node that is cut off; otherwise 0. */
#define CORE_IS_BEHIND 1u

/* Has this process opened a session? Until then its memory may lack any names, or have old ones. */
bool core_has_caught_up(struct core *c);
/* --timeo: for how long a request may wait for the node to catch up. */
uint64_t core_timeo_ms(struct core *c);

#endif
