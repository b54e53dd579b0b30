/*
 * record.h - owners of byte ranges of a lock, by fcntl(2).
 *
 *             granted                  session lost
 *    (none) ----------> `recording` ----------------> (none), and its handles are lost
 *       ^                     |
 *       +--- F_UNLCK of all --+
 *            FLUSH by it
 *            RELEASE of a handle it uses
 *
 * `recording` is a list in struct lock_state. The kernel names an owner by `lock_owner`: a
 * process's table of descriptors for POSIX locks, an open file description for OFD locks. It does
 * not say which of them, and need not. POSIX locks end with any close(2) of the file by the
 * process, also when it dies, and each of these sends a FLUSH with the owner's name. OFD locks end
 * with the RELEASE of their one handle, and no FLUSH names their owner. By then every process that
 * used the handle has sent its FLUSH.
 *
 * The ranges that an owner holds, without their modes, are remembered here as well as in the core:
 * an unlock is answered before it is in the log, and an owner that has released everything must not
 * be told of a loss.
 */
#ifndef COORDFS_FS_RECORD_H
#define COORDFS_FS_RECORD_H

#include "fs/locks/handle.h"

/* Limit of one owner on one lock; arbitrary. An unlock that would split one range more fails with
 * ENOLCK. */
#define RECORD_RANGES_MAX 1024

/* An owner has locked through this handle. */
struct record_use {
	struct record_owner *owner;
	struct lock_handle *h;
	struct record_use *owner_prev, *owner_next; /* owner->uses */
	struct record_use *h_prev, *h_next;         /* h->uses */
};

struct record_owner {
	uint64_t lock_owner; /* the kernel's name for it */
	struct core_owner core;
	struct lock_inode *inode; /* borrowed: has a handle while it has an owner */
	struct core_range *held;  /* owned; ascending, with gaps between the ranges */
	size_t n_held;
	size_t cap_held;
	struct record_use *uses; /* owned; handles through which it got its ranges */
	size_t n_ops;            /* requests under way, which keep the struct */
	struct core_task holder; /* the process that asked last */
	struct core_task opener;
	uint32_t holder_slot; /* in takeover/holders.h; 0: none */
	struct record_owner *hold_prev,
		*hold_next; /* on lock_state->recording, while it holds a range */
	UT_hash_handle hh;  /* inode->record_owners, by lock_owner */
};

/* NULL: the owner holds nothing and waits for nothing. */
struct record_owner *record_owner_find(struct lock_inode *l, uint64_t lock_owner);
/* Finds or makes the owner, and keeps it until record_owner_put(). */
struct record_owner *record_owner_get(struct fs *fs, struct lock_inode *l, uint64_t lock_owner);
void record_owner_put(struct fs *fs, struct record_owner *o);

/* The core has granted the owner `range`, which process `asker` asked for through `h`. */
void record_granted(struct fs *fs, struct record_owner *o, struct lock_handle *h,
	struct core_range range, const struct core_task *asker);
/* Releases the range. 0, or ENOLCK and nothing has changed. May free `o`. */
int record_unlock(struct fs *fs, struct record_owner *o, struct core_range range);
/* The owner with that name closes a descriptor: releases its ranges. */
void record_flush(struct fs *fs, struct lock_inode *l, uint64_t lock_owner);
/* The handle is closed: releases the ranges of all owners that used it. */
void record_closed(struct fs *fs, struct lock_handle *h);
/* A forced release has taken all ranges of the owner. */
void record_broken(struct fs *fs, struct lock_inode *l, struct core_owner owner);
/* The session is lost with all ranges: the handles become lost, the holders are signalled. */
void records_lost(struct fs *fs);

#endif
