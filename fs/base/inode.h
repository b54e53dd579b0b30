/*
 * inode.h - what the kernel knows as an inode: the struct that all kinds begin with, and the table
 * of functions that each kind has.
 *
 * The kernel names an inode by its number in fs->inodes (ids.h). dispatch.c turns each request into
 * a call of the inode's table, and answers by itself where a slot is empty. In a request for an
 * open description, fi->fh is then the description's address; in the answer to an open, it is the
 * number in fs->handles.
 */
#ifndef COORDFS_FS_BASE_INODE_H
#define COORDFS_FS_BASE_INODE_H

#define FUSE_USE_VERSION 312

#include <fuse_lowlevel.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

struct fs;
struct inode;
struct dir_snapshot;

/* Each function answers `req` exactly once, now or later. dispatch.c refuses requests whose slot is
 * empty. */
struct inode_ops {
	/* Directories. */
	void (*lookup)(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name);
	/* May thread `tid` open the directory with these flags? 0 or the errno. Empty: always. */
	int (*opendir_errno)(int flags, uint32_t tid);
	void (*readdir)(struct fs *fs, fuse_req_t req, struct inode *dir, size_t size, off_t off);
	/* Used instead of `readdir`: adds ".." and a slice of the names to a snapshot, which the
	 * open description keeps. true: it is to be called again for more. */
	bool (*list)(struct fs *fs, struct inode *dir, struct dir_snapshot *l);
	/* Used instead of both if the names are not in memory: fills the snapshot when it is to
	 * begin, and answers from it. */
	void (*list_later)(struct fs *fs, fuse_req_t req, struct inode *dir, struct dir_snapshot *l,
		size_t size, off_t off);
	void (*create)(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
		mode_t mode, struct fuse_file_info *fi);
	void (*mkdir)(
		struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, mode_t mode);
	/* Makes a regular file. */
	void (*mknod)(
		struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, mode_t mode);
	void (*symlink)(
		struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, const char *to);
	void (*unlink)(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name);
	void (*rmdir)(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name);
	/* `new_dir` may be another directory. */
	void (*rename)(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
		struct inode *new_dir, const char *new_name, unsigned flags);
	/* `inode` may be any inode of the mount, also outside `dir`. */
	void (*link)(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
		struct inode *inode);
	/* Is this name, or ".", still of use to the kernel, as far as memory knows? Answers no
	 * request. Empty: names never go. See fs/mount/dentries.h. */
	bool (*has_name)(struct fs *fs, struct inode *dir, const char *name);
	int create_errno; /* for `create` and `mkdir` if they are empty */

	/* All inodes. */
	void (*getattr)(struct fs *fs, fuse_req_t req, struct inode *inode);
	/* Used instead of `getattr`, unless empty, when the kernel names a descriptor. */
	void (*getattr_open)(
		struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
	void (*forget)(struct fs *fs, struct inode *inode, uint64_t nlookup);
	/* Writes the record of one open description or, if `handle` is NULL, that of the
	 * inode: fs/takeover/saved.h. `lock_owner` is the kernel's name of an owner of byte
	 * ranges; 0: none. */
	void (*save)(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner);
	void (*setattr)(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
		int to_set, struct fuse_file_info *fi);
	void (*getxattr)(
		struct fs *fs, fuse_req_t req, struct inode *inode, const char *name, size_t size);
	void (*setxattr)(struct fs *fs, fuse_req_t req, struct inode *inode, const char *name,
		const char *value, size_t size);
	void (*listxattr)(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size);

	/* Files. */
	void (*readlink)(struct fs *fs, fuse_req_t req, struct inode *inode);
	void (*open)(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
	void (*release)(
		struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
	void (*read)(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off,
		struct fuse_file_info *fi);
	void (*write)(struct fs *fs, fuse_req_t req, struct inode *inode, const char *data,
		size_t size, off_t off, struct fuse_file_info *fi);
	void (*fsync)(
		struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
	/* close(2) of one descriptor by fi->lock_owner. Others may stay open. */
	void (*flush)(
		struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi);
	void (*getlk)(struct fs *fs, fuse_req_t req, struct inode *inode, const struct flock *lock,
		struct fuse_file_info *fi);
	void (*setlk)(struct fs *fs, fuse_req_t req, struct inode *inode, const struct flock *lock,
		bool wait, struct fuse_file_info *fi);
	void (*flock)(struct fs *fs, fuse_req_t req, struct inode *inode, int op,
		struct fuse_file_info *fi);
	/* Takes `ph`, which may be NULL. */
	void (*poll)(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_pollhandle *ph,
		struct fuse_file_info *fi);
};

struct inode {
	const struct inode_ops *ops;
	uint64_t st_ino;
	uint64_t id;          /* in fs->inodes */
	uint64_t last_dentry; /* the name that the kernel was given last: fs/mount/dentries.c */
};

#endif
