/*
 * keeper.h - coordd's side of its guard (guard.h): starts it, and another one if it ends.
 */
#ifndef COORDFS_GUARD_KEEPER_H
#define COORDFS_GUARD_KEEPER_H

#include <uv.h>

#include "include/coordfs/trace.h"
#include "fs/takeover/journal.h"

struct guard_keeper;

struct guard_options {
	const char *dir;         /* data directory of the node; borrowed for the call */
	struct journal *journal; /* borrowed until guard_keeper_close(), as is the next one */
	int mount_fd;
	int signo;       /* for holders of lost locks; not 0 */
	uint32_t ttl_ms; /* of the node's session */
	struct tracer trace;
};

/* Makes the supervisor the guard, or starts one. It replaces that of the predecessor. */
struct guard_keeper *guard_keeper_open(uv_loop_t *loop, const struct guard_options *o);
/* The errno with which the last start of a guard has failed; 0: it has not. */
int guard_keeper_error(const struct guard_keeper *k);
/* Ends the guard; nobody holds a lock any more. The loop frees `k`. Accepts NULL. */
void guard_keeper_close(struct guard_keeper *k);
/* Ends the guard of the predecessor, or of this process, and reaps it if it is a child. */
void guard_end(const struct core_task *guard);

#endif
