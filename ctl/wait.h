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

/* Call it before the push, for a queue that exists. */
uint64_t wait_serial_of(struct client *c, const char *queue);
/* Returns the exit status. */
int wait_for_pushed(const struct ctl *ctl, struct client *c, uint64_t serial,
	const struct id_range *ranges, size_t n);

#endif
