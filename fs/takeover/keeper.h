/*
 * keeper.h - coordd's side of its guard (guard.h): starts it, and another one if it ends.
 */
#ifndef COORDFS_GUARD_KEEPER_H
#define COORDFS_GUARD_KEEPER_H

#include <uv.h>

#include "coordfs/trace.h"
#include "fs/takeover/journal.h"
#include "fs/takeover/socket.h"
#include "fs/takeover/holders.h"

struct guard_keeper;

struct guard_options {
	const char *dir; /* data directory of the node; borrowed for the call */
	int signo;       /* for holders of lost locks; not 0 */
	uint32_t ttl_ms; /* of the node's session */
	struct tracer trace;
};

/* Finds the guards of former processes of this node. NULL, and a warning: the system has no memory
 * to share. All functions below accept NULL. */
struct guard_keeper *guard_keeper_open(uv_loop_t *loop, const struct guard_options *o);
/* For the holders of locks. */
struct guard_table *guard_keeper_table(struct guard_keeper *k);
/* Starts the guard. The tree is mounted: the guard keeps /dev/fuse and the memory of `legacy`,
 * unless that is NULL. Both are borrowed until guard_keeper_close(). `due_ms`: of a lease that this
 * process has still to take over, see guard_keeper_lease(). */
void guard_keeper_start(
	struct guard_keeper *k, int mount_fd, const struct journal *legacy, uint64_t due_ms);
/* Call this at the end of each turn, except while this process takes over a lease. The guard
 * signals the holders at `due_ms` of CLOCK_BOOTTIME; 0: this node has no lease. With the first
 * lease, the holders of former processes were told or have kept their locks, and the former guards
 * are ended. */
void guard_keeper_lease(struct guard_keeper *k, uint64_t due_ms);
/* coordd gives up, and ends at once: the guard signals the holders then. */
void guard_keeper_give_up(struct guard_keeper *k);
/* Finds the guards of this node's processes. `dir` is absolute. Returns their number. */
size_t guards_of(const char *dir, struct core_task ret_guards[GUARDS_MAX]);
/* Has these guards tell the holders of locks at once, and end. Returns their number. */
size_t guards_give_up(const char *dir);
/* Ends the guard; nobody holds a lock any more. The loop frees `k`. */
void guard_keeper_close(struct guard_keeper *k);

#endif
