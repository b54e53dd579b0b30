/*
 * request.h - a request on cache/: what all kinds share, and the part of each kind.
 *
 * A request begins on the stack; if it has to wait, op.c copies it with all it points to.
 *
 *   run --ST_WAITING--> `ask` the core --> `decided`, if set, gets the core's answer
 *    ^                       |
 *    +-- ST_OK, ST_NOT_FOUND +
 *
 * `run` and `decided` return ST_OK when they have answered, ST_WAITING to ask (again), or the
 * status that the request is refused with.
 */
#ifndef COORDFS_FS_CACHE_REQUEST_H
#define COORDFS_FS_CACHE_REQUEST_H

#include "include/coordfs/cache.h"
#include "fs/base/interruption.h"
#include "fs/base/timeout.h"
#include "fs/cache/state/op_state.h"

struct cached_op;

typedef enum status cached_decided_fn(struct cached_op *op, enum status st, uint64_t file);

/* Each kind has the part of its name, if there is one, or the part that its comment names. */
enum cached_op_kind {
	CACHED_GETATTR,
	CACHED_DIR_GETATTR,
	CACHED_SETATTR,
	CACHED_XATTR,
	CACHED_READLINK,
	CACHED_OPEN,
	CACHED_READ,
	CACHED_READ_PAGE, /* `read`; the kernel locks the page until the answer */
	CACHED_WRITE,
	CACHED_SYNC,
	CACHED_REFRESH, /* of an open value, before a grant */
	CACHED_REFILL,  /* of an ephemeral value that an open has emptied */

	/* For these, the kernel locks the directory until the answer. */
	CACHED_LOOKUP,
	CACHED_CREATE, /* `open` */
	CACHED_MAKE,   /* mkdir(2), symlink(2), mknod(2) */
	CACHED_LINK,
	CACHED_UNLINK,
	CACHED_RMDIR,
	CACHED_RENAME,
};

struct cached_setattr {
	struct stat attr;
	int to_set;
	uint32_t owner_told; /* by which the kernel has checked the change */
};

struct cached_xattr {
	unsigned which;
	size_t size;     /* of the reader's buffer */
	uint64_t number; /* that is set */
};

struct cached_open {
	struct fuse_file_info fi;
	struct core_data *was; /* owned; the value that O_TRUNC has emptied, or NULL */
	uint64_t was_version;
	struct core_data *displaced; /* owned, or NULL: becomes that of the handle */

	/* CACHED_CREATE */
	mode_t mode;
	uint64_t hidden_ms; /* uv_now(): when another user was seen to create the value */
	uint64_t made;      /* a new value that the caller was not told of; 0: none */
};

struct cached_read {
	size_t size;
	off_t off;
	struct core_data *kept; /* owned; the answer, while it is synced */

	/* CACHED_READ_PAGE */
	bool stale_page; /* later readers must not see the page */
	uint64_t cpu_ns; /* of the caller, when it was first seen running */
};

struct cached_write {
	struct core_name data;
	off_t off;
	int flags;       /* of the descriptor */
	bool of_mapping; /* the kernel writes a page back, and names no user */
};

struct cached_sync {
	uint64_t wrote; /* h->changes.wrote at the beginning */
};

/* Its `inode` becomes NULL when that is closed. */
struct cached_refresh {
	struct cached_grant *grant; /* borrowed */
	uint32_t tid;               /* who gets the lock; 0: unknown */
};

struct cached_refill {
	struct core_data *bytes; /* owned */
};

struct cached_lookup {
	bool missed;    /* cached_stat_ahead() was told of it */
	bool caught_up; /* it has been through catch_up() */
};

struct cached_make {
	mode_t mode;
	struct core_name target; /* of a symbolic link */
};

/* The new name. */
struct cached_rename {
	struct inode *parent;
	uint64_t dir;
	struct core_name name;
	unsigned flags;
};

/* How far the kernel is prepared for the answer: cached_show(). */
struct cached_showing {
	bool prepared;  /* the kernel was invalidated for this request */
	bool uncached;  /* the kernel must not cache the answer: readers need two versions */
	unsigned looks; /* for the end of a late size, or of a directory's move */
};

/* Only op.c changes it. */
struct cached_wait {
	struct op_progress progress;
	uint64_t since_ms;             /* uv_now(); 0: the request has not waited */
	bool blocks;                   /* cached_blocks_others() */
	bool glanced;                  /* was run again when the node was cut off */
	struct core_cache_op *core_op; /* borrowed from the core */
	struct due due;
	struct interruption interruption;
	struct timeout timeout;
	struct cached_op *park_prev, *park_next;
};

struct cached_op {
	struct fs *fs;
	fuse_req_t req; /* NULL: CACHED_REFRESH, CACHED_REFILL */
	enum cached_op_kind kind;

	/* What it is about. */
	uint64_t file; /* the value; 0: `name` in `dir` */
	struct cached_inode *inode;
	struct cached_handle *h;
	struct inode *parent; /* the inode of `dir` */
	uint64_t dir;
	struct core_name name;
	bool named; /* it has come by the name of `inode`, which is unconfirmed */

	/* Its next step. */
	enum status (*run)(struct cached_op *op); /* NULL: the request begins with `ask` */
	struct core_cache_op *(*ask)(struct cached_op *op); /* NULL: asks for the value */
	cached_decided_fn *decided;
	bool change;                   /* asks for the right to change the value */
	bool no_bytes;                 /* the bytes are not needed: core_cache_without_bytes() */
	bool has_acted;                /* its change is made, so the caller must not repeat it */
	bool late;                     /* it must not wait for the cluster any more */
	uint64_t sleeps_ms;            /* set by `run` with ST_WAITING: runs again after that */
	struct cached_inode *parks_on; /* likewise: runs again after its invalidation */

	union {
		struct cached_setattr setattr;
		struct cached_xattr xattr;
		struct cached_open open;
		struct cached_read read;
		struct cached_write write;
		struct cached_sync sync;
		struct cached_refresh refresh;
		struct cached_refill refill;
		struct cached_lookup lookup;
		struct cached_make make;
		struct cached_rename rename;
	};
	struct cached_showing show;
	struct cached_wait wait;
	struct cached_op *prev, *next; /* fs->cached_state->ops */
	char copy[];
};

static inline bool cached_op_locks_dir(const struct cached_op *op)
{
	return op->kind >= CACHED_LOOKUP;
}

static inline bool cached_op_changes_names(const struct cached_op *op)
{
	return op->kind > CACHED_LOOKUP;
}

/* FUSE_SET_ATTR_...; 0 for other kinds. */
static inline int cached_op_sets(const struct cached_op *op)
{
	return op->kind == CACHED_SETATTR ? op->setattr.to_set : 0;
}

/* Does the caller rely on the kernel's size, and not only on the answer? */
static inline bool cached_op_is_sized(const struct cached_op *op)
{
	return op->kind == CACHED_OPEN || op->kind == CACHED_REFRESH ||
	       (op->kind == CACHED_GETATTR && op->h != NULL);
}

#endif
