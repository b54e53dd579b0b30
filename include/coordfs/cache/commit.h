/*
 * commit.h - changes of several values in one step: docs/internals/decisions/0078.
 *
 *   new --> write, remove, require --> run --> free
 *             ^                  |
 *             +----- stage <-----+   for a commit in several parts
 *
 * A write is staged at once: its bytes go to main memory, where no name leads to them. They are
 * removed when the commit is freed, or when this node's session or process ends. A key is a valid
 * path below the root of the values, and its symbolic links are not followed.
 */
#ifndef COORDFS_CACHE_COMMIT_H
#define COORDFS_CACHE_COMMIT_H

#include "include/coordfs/cache.h"

/* Of one commit. A directory that it makes is one change, with everything in it. The log applies
 * so many changes in a few milliseconds. */
#define CORE_COMMIT_CHANGES_MAX 1024u
#define CORE_COMMIT_CONDITIONS_MAX 16384u
/* Of one part: its changes and conditions, and the names that it makes. Arbitrary. */
#define CORE_COMMIT_PART_MAX 4096u

struct core_commit;

struct core_commit_user {
	uint32_t uid, gid;
	uint32_t mode;   /* of new values. Directories also get the bits 0111 */
	uint64_t bearer; /* as in struct core_cache_change */
	bool privileged; /* may replace and chmod any value, and leaves its set-id bits */
	/* Do the mode and the owner give the user `right`, a sum of 4, 2 and 1? `arg`: that of
	 * core_commit_run(). */
	bool (*may)(void *arg, const struct core_cache_attr *attr, uint32_t right);
};

/* Why a commit is refused. Nothing has changed then. */
enum core_commit_miss {
	CORE_COMMIT_NO_MISS,
	CORE_COMMIT_STALE, /* a condition does not hold: see core_commit_found() */
	/* A directory on the way to a key was made, moved or removed after its write. */
	CORE_COMMIT_MOVED,
	CORE_COMMIT_NOT_HELD,  /* the lease does not hold the lock */
	CORE_COMMIT_FORBIDDEN, /* by a mode or an owner */
	CORE_COMMIT_EPHEMERAL, /* it would replace an ephemeral value */
	CORE_COMMIT_IS_DIR,
	CORE_COMMIT_NOT_DIR,
	CORE_COMMIT_NOT_EMPTY,
	CORE_COMMIT_TWICE, /* a key is written twice, or not at the end of its bytes */
};

/*
 * ST_DENIED   see `miss`
 * ST_LOST     the staged bytes have gone with the session; nothing has changed
 * ST_TIMEOUT  the commit may still happen
 * ST_TOO_OLD  a server or a client runs a release without commits
 * ST_TOO_BIG, ST_NO_SPACE, ST_FORBIDDEN, ST_SHUTDOWN, ST_REVOKED
 */
struct core_commit_result {
	enum status status;
	enum core_commit_miss miss;
	struct core_name key; /* that the miss is about, or empty; borrowed from the commit */
};

typedef void core_commit_fn(void *arg, const struct core_commit_result *result);

struct core_commit_blocker {
	uint64_t node; /* 0: there is none */
	bool is_client;
	const char *host; /* borrowed until the core's next step; empty: unknown */
};

/* A server, or a client with a session, that cannot apply a commit. */
struct core_commit_blocker core_commit_blocker(struct core *c);
/* Is there no such machine? */
bool core_commit_is_possible(struct core *c);
/* The author is that of CORE_ACT_AS(). */
struct core_commit *core_commit_new(struct core *c, const struct core_commit_user *user);
/* No callback follows. A commit that is submitted may still happen. Accepts NULL. */
void core_commit_free(struct core_commit *commit);

/* --- what it does: all arguments are copied, and a failure is the result of the next wait -------
 */

enum core_commit_type {
	CORE_COMMIT_VALUE,
	CORE_COMMIT_LINK, /* its bytes are its target: 1 to CORE_SYMLINK_MAX */
	CORE_COMMIT_DIRECTORY,
};

/* A value or link replaces the one that has its name, as by rename(2). A value keeps the attributes
 * of the value before it, except those of `set`. A directory that exists only gets these. */
struct core_commit_write {
	struct core_name key;
	enum core_commit_type type;
	const void *bytes;
	size_t len;
	/* Not 0: the bytes continue a value that has so many, a multiple of CORE_DATA_PIECE. */
	uint64_t offset;
	unsigned set; /* of enum core_cache_set: the mode, the owner, the group, the time to live */
	struct core_cache_attr attr;
};

struct core_commit_condition {
	struct core_name key;
	bool has_version;
	uint64_t version; /* of a directory: its number; 0: the key does not exist */
	bool has_names;
	uint64_t names; /* as in struct core_cache_info */
	/* The key is a plain value with the mode, the owner and the time to live of `like`. */
	bool is_like;
	struct core_cache_attr like;
};

/* Missing directories of the key are made. */
void core_commit_write(struct core_commit *commit, const struct core_commit_write *write);
/* A directory must be empty after the other removals. A key that does not exist is ignored. */
void core_commit_remove(struct core_commit *commit, struct core_name key);
void core_commit_require(struct core_commit *commit, const struct core_commit_condition *condition);
/* The lease of the cluster with this serial must hold the lock, with this fencing token unless it
 * is 0. */
void core_commit_require_lock(
	struct core_commit *commit, uint64_t lease, struct core_name lock, uint64_t token);

/* --- waits: one at a time -----------------------------------------------------------------------
 */

/* End a part: wait until main memory has all that is written so far. */
void core_commit_stage(struct core_commit *commit, core_commit_fn *done, void *arg);
/* Carry the commit out. With ST_OK, it is on the disks of a majority. A miss may come from
 * directories that this node has not caught up on: it is certain if the commit is run again after
 * core_queue_catch_up(). */
void core_commit_run(struct core_commit *commit, core_commit_fn *done, void *arg);

/* After ST_OK: the version that the write with this number, from 0 in the last part, has given to
 * its value or link. */
uint64_t core_commit_version(const struct core_commit *commit, size_t write);
/* After CORE_COMMIT_STALE: the key of the condition with this number, from 0, with the version and
 * the names that it has. false: there is no such condition. */
bool core_commit_found(const struct core_commit *commit, size_t condition,
	struct core_commit_condition *ret_found);

/* The log index before the oldest file that any node has staged and not committed. Without such a
 * file, the index that main memory has. */
uint64_t core_commit_index_before_staging(struct core *core);

#endif
