/*
 * locks.h - the state of locks/, and what happens when locks are lost.
 *
 *    locks.c        locks that are lost or wanted by others; start and end
 *    dir.c          the directory: names, looked up, listed and changed
 *    names.c        locks that a name holds: O_EXCL, mkdir(2), link(2), and their removal
 *    inode.c        inodes and their attributes
 *    handle.c       open descriptions
 *    file.c         a lock's file: its value, and the views NAME@ex and NAME@sh
 *    call.c         flock(2), fcntl(2) and poll(2), also of values in cache/
 *    op.c           requests that wait for the cluster
 *    record.c       owners of byte ranges
 *    lost_signal.c  signals for holders of lost locks
 *    hurry.c        ends the calls that keep such holders from handling the signal
 *    xattr.c        extended attributes
 */
#ifndef COORDFS_FS_LOCKS_H
#define COORDFS_FS_LOCKS_H

#include "fs/base/rooms.h"
#include "fs/locks/hurry.h"
#include "fs/locks/inode.h"
#include "fs/takeover/signaller.h"

/* The log names only so many locks that are lost together, as no holder is signalled while it is
 * written. Arbitrary. */
#define LOSSES_NAMED_MAX 20

/* Thousands of locks may be lost at once, and their holders must be signalled before other nodes
 * are granted them. */
struct losses {
	size_t n_locks; /* since lost_wake was last called */
	struct signaller signaller;
	struct hurry hurry;
	uint64_t learned_ms; /* `signalled_ms` of the guard whose signals were skipped last */
	bool warned;         /* that locks are refused for lack of room in the journal */
};

struct lock_state {
	struct lock_inode *inodes[LOCK_FACES_]; /* uthash by name */
	struct name_op *name_ops;               /* utlist; under way */
	uint64_t last_owner;                    /* owners are numbers in the core */
	uint64_t quiet_until_ms;                /* uv_now(); of name_warn_if_own() */

	/* Linked by hold_prev and hold_next. */
	struct lock_handle *holding;    /* handles that hold a flock */
	struct lock_handle *lost;       /* handles whose lock is lost, until they are closed */
	struct record_owner *recording; /* owners that hold ranges */
	size_t n_inherited;             /* of `holding`: inherited is set */
	size_t n_by_other;              /* of `holding`: by_other is set */

	struct losses losses;
	uv_async_t lost_wake; /* answers requests and notifies pollers of lost handles */
};

/* May any program hold a lock through this node? */
bool locks_are_held(const struct fs *fs);
/* A forced release took what `owner` has of the lock. */
void locks_broken(struct fs *fs, struct core_name name, struct core_owner owner);
/* Call this after locks were lost: lost_wake then runs soon, outside any request. */
void locks_lost_soon(struct fs *fs);

#endif
