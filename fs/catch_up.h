/*
 * catch_up.h - delays a lookup or a listing until this node knows every name that any node knew
 * when the request came.
 *
 * That takes one round trip to the leader. Without a majority the request is still answered: after
 * half a second, from what the node knows. Later requests then do not wait at all, until the leader
 * has answered again. A client that has no state yet would show an empty tree, so there the request
 * waits as long as a change of a name does, and then fails.
 */
#ifndef COORDFS_FS_CATCH_UP_H
#define COORDFS_FS_CATCH_UP_H

#include "fs/inode.h"

struct catch_up_call {
	fuse_req_t req;
	struct inode *dir;             /* borrowed: the kernel keeps it during the request */
	const char *name;              /* of a lookup, or NULL; copied */
	struct dir_snapshot *snapshot; /* of a listing, or NULL */
	size_t size;
	off_t off;
};

typedef void catch_up_fn(struct fs *fs, const struct catch_up_call *call);

struct catch_ups {
	struct catch_up *all; /* utlist; owned */
	bool silent;          /* the leader has not answered in time, and not since */
};

/* false: this is a client that no server has answered yet. */
bool catch_up_has_state(struct fs *fs);
/* Calls `answer` once, at once or from the loop; without a state, fails the request instead. */
void catch_up(struct fs *fs, const struct catch_up_call *call, catch_up_fn *answer);
/* Answers all requests that wait. */
void catch_up_shutdown(struct fs *fs);

#endif
