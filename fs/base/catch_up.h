/*
 * catch_up.h - delays a request that is answered from memory, until this node has applied all that
 * was committed when the request came.
 *
 * That takes one round trip to the leader, and lasts through an election or a client's change of
 * servers. If the node is cut off, the request fails with ETIMEDOUT, unless the manual promises an
 * answer without a majority: see core_queue_catch_up_if_connected().
 */
#ifndef COORDFS_FS_BASE_CATCH_UP_H
#define COORDFS_FS_BASE_CATCH_UP_H

#include "fs/base/inode.h"

/* The arguments of the request. The kernel keeps its inodes and open files until the answer. */
struct catch_up_call {
	fuse_req_t req;
	bool needs_majority; /* fail if the node is cut off */
	bool is_behind;      /* for `answer`: the node is cut off, and memory may be old */
	struct inode *dir;   /* borrowed: of a lookup or a listing */
	struct inode *inode; /* borrowed: of other requests */
	const char *name;    /* of a lookup or an attribute, or NULL; copied */
	struct dir_snapshot *snapshot; /* of a listing, or NULL */
	struct fuse_file_info fi;      /* of an open or a read */
	size_t size;
	off_t off;
};

typedef void catch_up_fn(struct fs *fs, const struct catch_up_call *call);

/* Either calls `answer` once, or fails the request; at once or from the loop. */
void catch_up(struct fs *fs, const struct catch_up_call *call, catch_up_fn *answer);
/* Ends all requests that wait. */
void catch_up_shutdown(struct fs *fs);

#endif
