/*
 * dir.h - directories: those whose entries never change, and answers to READDIR.
 */
#ifndef COORDFS_FS_BASE_DIR_H
#define COORDFS_FS_BASE_DIR_H

#include <time.h>

#include "include/coordfs/cache.h"
#include "fs/base/inode.h"

/* Anybody may create entries and remove his own, as in /tmp. */
#define PUBLIC_DIR_MODE (S_IFDIR | S_ISVTX | 0777)

/* The kernel need not ask for the fixed tree at each path walk. With a longer timeout, stat(2) of a
 * mount whose daemon has died would still succeed. */
#define FIXED_TREE_TIMEOUT_S 1.0

/* st_ino of the inodes that always exist. */
enum {
	INO_ROOT = FUSE_ROOT_ID,
	INO_QUEUES,
	INO_CACHE,
	INO_STATUS,
	INO_LOCKS,
	INO_REPORTS, /* the first report; the others follow */
};

struct fixed_entry {
	const char *name;
	struct inode *inode;
	mode_t mode;
};

/* A directory whose entries never change: the root or status/. */
struct fixed_dir {
	struct inode inode;
	const struct fixed_entry *entries; /* borrowed */
	size_t n_entries;
};

extern const struct inode_ops root_ops;

void fixed_stat(struct fs *fs, const struct inode *inode, mode_t mode, struct stat *ret_st);

/* A directory of the fixed tree. It stays as it is, but a program that restores a backup may give
 * it the owner and mode that it has, and any time, which is ignored. */
void fixed_readdir(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off);
void fixed_getattr(struct fs *fs, fuse_req_t req, struct inode *inode);
void fixed_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi);

/* Entries of one READDIR, as many as the kernel has room for. */
struct dir_listing {
	fuse_req_t req;
	char *buf; /* owned */
	size_t size;
	size_t used;
	bool full;
};

/* Begins with "." and "..", whose offsets are 0 and 1, unless `off` is behind them. */
struct dir_listing dir_listing_begin(
	fuse_req_t req, const struct inode *dir, size_t size, off_t off);
/* Sets `full` if there is no room. `next` is the offset that continues after this entry. */
void dir_listing_add(
	struct dir_listing *l, const char *name, uint64_t st_ino, mode_t type, off_t next);
void dir_listing_reply(struct dir_listing *l);

#define DIR_SLICE_NAMES 16384u /* copied in one turn: a few milliseconds */

/* The names of a directory as they were before an open description got the first of them: names
 * that change later neither hide others nor show them twice. */
struct dir_snapshot {
	uint64_t id;                      /* in fs->handles */
	struct dir_snapshot *prev, *next; /* fs->snapshots */
	uint64_t inode_id;                /* of the directory; 0: the predecessor has not told */
	uint32_t tid;                     /* that has begun the listing; 0: none, or unknown */
	fuse_req_t req;
	char *buf; /* owned */
	size_t size;
	size_t used;
	uint64_t
		*starts; /* owned: where in `buf` each entry begins, by its offset for the kernel */
	size_t n;
	struct core_list_cursor copied; /* while further slices are to come; else zeros */
};

void dir_snapshot_add(struct dir_snapshot *l, const char *name, uint64_t st_ino, mode_t type);
/* Empties the snapshot but for ".", if a READDIR at `off` begins the listing. Returns whether so.
 */
bool dir_snapshot_begins(
	struct dir_snapshot *l, fuse_req_t req, const struct inode *dir, off_t off);
/* Answers a READDIR from a complete snapshot. */
void dir_snapshot_reply(const struct dir_snapshot *l, fuse_req_t req, size_t size, off_t off);
struct dir_snapshot *dir_snapshot_new(struct fs *fs, const struct inode *dir);
/* Has a program opened the directory under this process, and not closed it? */
bool dir_is_open(const struct fs *fs, const struct inode *dir);
/* Has the thread begun to list the directory with this id, and not closed it? */
bool dir_is_listed_by(const struct fs *fs, uint64_t dir_id, uint32_t tid);
/* Accepts NULL. */
void dir_snapshot_free(struct fs *fs, struct dir_snapshot *l);

#endif
