/*
 * history.h - history/ in the mount: the kept directories as they were, read-only.
 *
 *   history/                 lists the latest moments
 *   history/TIME/            lists the kept directories
 *   history/TIME/app/...     the tree of that moment
 *
 * An inode is a moment and a path. What it is never changes, so it keeps its attributes, and open
 * files need no state. Names are never cached: each lookup checks the caller, and whether the
 * history still has the moment.
 *
 *   inode.c    the inodes, and their records for a takeover
 *   request.c  a request that waits for the core's answer
 *   tree.c     the operations
 */
#ifndef COORDFS_FS_HISTORY_HISTORY_H
#define COORDFS_FS_HISTORY_HISTORY_H

#include "include/coordfs/history/history.h"
#include "fs/base/interruption.h"
#include "fs/base/timeout.h"

struct history_inode {
	struct inode inode;
	uint64_t nlookup;
	uint64_t used_ms; /* uv_now() at the last lookup of it, or request about it */
	struct history_stat stat;
	size_t path_len;   /* 0: history/, or the directory of a moment */
	UT_hash_handle hh; /* history_state->inodes, by `at_us` and `path` */
	uint64_t at_us;    /* 0: history/ */
	char path[];
};

struct history_request;

struct history_state {
	const struct inode_ops *ops;
	struct history_inode *inodes;     /* uthash; owned */
	struct history_request *requests; /* utlist; owned */
};

static inline struct history_inode *history_inode_of(struct inode *inode)
{
	return CONTAINER_OF(inode, struct history_inode, inode);
}

/* --- inode.c ---------------------------------------------------------------------------------- */

mode_t history_file_type(const struct history_stat *stat);
/* All names of a value have one number at a moment, and another one at the next. */
uint64_t history_st_ino(uint64_t at_us, const struct history_stat *stat);
/* Answers a lookup with the inode of this moment and path. */
void history_reply_entry(struct fs *fs, fuse_req_t req, uint64_t at_us, struct core_name path,
	const struct history_stat *stat);
void history_getattr(struct fs *fs, fuse_req_t req, struct inode *inode);
void history_forget(struct fs *fs, struct inode *inode, uint64_t nlookup);
void history_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner);
bool history_has_name(struct fs *fs, struct inode *dir, const char *name);
void history_inodes_free(struct fs *fs);

/* --- request.c -------------------------------------------------------------------------------- */

/* Gets an answer with ST_OK. Returns true after it has answered the kernel, and false to have the
 * question, which it has changed, asked again. */
typedef bool history_reply_fn(struct history_request *r, const struct history_answer *a);

struct history_request {
	struct fs *fs;
	fuse_req_t req;
	struct history_question question; /* its path is copied */
	history_reply_fn *reply;
	struct fuse_file_info fi;     /* of an open */
	struct dir_snapshot *listing; /* borrowed; of a READDIR, as are the next two; or NULL */
	size_t size;
	off_t off;

	/* Private to request.c. */
	struct core_history_op *op; /* borrowed from the core */
	struct interruption interruption;
	struct timeout timeout;
	struct history_request *prev, *next; /* history_state->requests */
	char path[];
};

/* Asks the core, and calls `reply` or fails the request. `want` is copied. */
void history_request(const struct history_request *want);
/* Ends all requests that wait. */
void history_requests_shutdown(struct fs *fs);

#endif
