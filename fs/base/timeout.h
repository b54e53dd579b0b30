/*
 * timeout.h - answers waiting requests before the cluster does. There are two reasons for that:
 *
 * - Where fs.fuse.max_request_timeout is set, the kernel aborts the whole mount when one request
 *   takes longer.
 * - A thread cannot handle the signal for a lost lock while it waits for us (locks/hurry.h).
 *
 * So each request that waits for the cluster needs a timeout.
 */
#ifndef COORDFS_FS_BASE_TIMEOUT_H
#define COORDFS_FS_BASE_TIMEOUT_H

#include "fs/base/fs_internal.h"

/* Embedded in a request that waits. Zero it before use. */
struct timeout {
	struct fs *fs;  /* borrowed */
	struct due due; /* fs->dues */
	fuse_req_t req;
	fuse_interrupt_func_t overdue;
	void *data;
	struct timeout *prev, *next; /* fs->timeouts; `prev` NULL: not there */
	uint64_t listed_ms;          /* uv_now() when it came to the end of that list */
	bool is_cut_short;           /* by timeout_cut_short() */
	/* Set it after timeout_begin() if the kernel may lock a directory or a value meanwhile. */
	bool may_block_others;
};

/* Calls overdue(req, data) when the request has waited for as long as it may. So the function that
 * handles a signal can serve for both. */
void timeout_begin(struct fs *fs, struct timeout *l, fuse_req_t req, fuse_interrupt_func_t overdue,
	void *data);
/* Leaves only the kernel's limit. For a program that has asked to wait, as for a lock or a job: any
 * signal ends such a wait at once. */
void timeout_spare(struct timeout *l);
/* Does nothing without timeout_begin(). */
void timeout_end(struct fs *fs, struct timeout *l);

/* Returns a request that is not spared, and has neither begun nor been returned in the last
 * `age_ms`; NULL: there is none. */
struct timeout *timeout_next(struct fs *fs, uint64_t age_ms);
/* Calls `overdue` now, which must end the request without the cluster, at the latest
 * when this is called again. */
void timeout_cut_short(struct timeout *l);
/* The errno of a request that was cancelled and had no effect. Programs repeat a call after EINTR,
 * which one that was cut short must not make them do. */
int timeout_errno(const struct timeout *l);

#endif
