/*
 * failure.h - why a command has failed with a message.
 *
 * A message that becomes a dead letter gets another id, so the reason is kept under a hash of the
 * bytes: the value cache/queue-failures/QUEUE/NUMBER has the hash and the reason of the last
 * failure for a week. NUMBER is a part of the hash, so a queue has a limited number of these
 * values, and a message can replace the reason of another one.
 */
#ifndef COORDFS_CTL_FAILURE_H
#define COORDFS_CTL_FAILURE_H

#include "ctl/client.h"
#include "ctl/message.h"

/* `what`: such as "exit status 3". `line`: the last one that the command has written to standard
 * error. If this fails, the reason is not known later. */
void failure_record(struct client *c, const char *queue, const struct message *m, const char *what,
	const char *line);
/* Returns the reason, without newline, which the caller frees; "" if it is not known. */
char *failure_find(struct client *c, const char *queue, const char *data, size_t len);

#endif
