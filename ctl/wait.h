/*
 * wait.h - coordctl queue push --wait: waits until the messages of a push are done or dead.
 */
#ifndef COORDFS_CTL_WAIT_H
#define COORDFS_CTL_WAIT_H

#include "ctl/client.h"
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
/* Returns the exit status. */
int wait_for_pushed(const struct ctl *ctl, struct client *c, const struct wait_mark *before,
	const struct id_range *ranges, size_t n);

#endif
