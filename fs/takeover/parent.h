/*
 * parent.h - the socket on which coordd reports to its supervisor
 * (daemon/supervision/supervisor.h).
 *
 * coordd inherits its end, whose number is in the environment, and keeps it over a planned restart.
 * The supervisor is not replaced by that restart, so later releases must keep these messages.
 */
#ifndef COORDFS_FS_PARENT_H
#define COORDFS_FS_PARENT_H

#include <stdbool.h>
#include <stdint.h>

#include "fs/takeover/socket.h"

#define PARENT_ENVIRONMENT "COORDFS_SUPERVISOR"

enum parent_kind {
	PARENT_PAUSES = 1, /* coordd ends, or joins a cluster: silence is no hang */
	PARENT_GUARD,      /* the supervisor is to be the guard */
	PARENT_READY,      /* the tree is mounted, and the loop begins */
	PARENT_ALIVE,      /* the loop runs */
	PARENT_STARTS,     /* a planned restart begins, or the start goes on after a join */
};

struct parent_message {
	uint32_t kind; /* enum parent_kind */
	/* With PARENT_GUARD. */
	uint32_t generation; /* as in the journal */
	struct guard_fds fds;
	int listener; /* of socket.h; -1: none */
};

/* Returns coordd's end; -1: this process was not started by a supervisor. */
int parent_fd(void);
/* Does not block. False: there is no supervisor, or it has ended. */
bool parent_send(const struct parent_message *m);
void parent_report(enum parent_kind kind);

/* Receives a message at the supervisor's end, and gives its descriptors to the caller. -EAGAIN:
 * there is none now; -EPIPE: coordd has ended. */
int parent_receive(int fd, struct parent_message *ret_message);

#endif
