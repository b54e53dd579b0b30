/*
 * wait.h - coordctl queue push --wait: waits until the messages of a push have ended.
 */
#ifndef COORDFS_CTL_QUEUES_WAIT_H
#define COORDFS_CTL_QUEUES_WAIT_H

#include "ctl/http/client.h"
#include "ctl/ctl.h"

/* The ids of one request. */
struct id_range {
	uint64_t first, last;
};

/* A queue at one moment. */
struct wait_mark {
	uint64_t serial;
	uint64_t died; /* messages that have ever become dead letters */
	uint64_t dead; /* dead letters that are there */
};

/* Call it before the push, for a queue that exists. */
struct wait_mark wait_mark_of(struct client *c, const char *queue);
/* After a full queue has refused a push: returns how many messages to try next. Takes the time of
 * the wait off *left_ms, unless that is CTL_UNSET, and ends the process when none is left. */
size_t wait_for_room(
	const struct ctl *ctl, struct client *c, const struct wait_mark *before, uint64_t *left_ms);
/* Returns the exit status. */
int wait_for_pushed(const struct ctl *ctl, struct client *c, const struct wait_mark *before,
	uint64_t left_ms, const struct id_range *ranges, size_t n);

#endif
