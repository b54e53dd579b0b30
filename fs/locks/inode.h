/*
 * inode.h - inodes of locks: one for each name, with exceptions.
 *
 * While the kernel remembers a name or has it open, every lookup and create of the name returns the
 * same inode, whether the lock is free, held or waited for. So all descriptors of a name meet in
 * one inode, and nothing has to be invalidated when a lock comes and goes. The exceptions:
 *
 * - The kernel treats an inode whose type has changed as broken, with all that is open of it. So a
 * name made by mkdir(2) has another inode than the same name as a file.
 *
 * - The views `NAME@ex` and `NAME@sh` have inodes of their own. Their handles belong to the file's
 * inode.
 *
 * - A lock that is no file in its own right has an inode for each user, as its owner depends on who
 * looks (see dir.c). With one inode for all, the kernel would check every user's access by the
 * attributes that it was told last. Their handles, too, belong to the file's inode, which is that
 * of the directory's owner.
 */
#ifndef COORDFS_FS_LOCKS_INODE_H
#define COORDFS_FS_LOCKS_INODE_H

#include <time.h>
#include <uthash.h>

#include "fs/base/fs_internal.h"

enum lock_face {
	LOCK_FILE,
	LOCK_DIR,
	LOCK_VIEW_EX,
	LOCK_VIEW_SH,
	LOCK_FACES_, /* number of the above */
};

struct lock_inode {
	struct inode inode;
	enum lock_face face;
	uint64_t nlookup;
	struct lock_handle *handles;        /* open descriptions, utlist (prev, next) */
	size_t n_polled;                    /* handles that have a poller */
	struct record_owner *record_owners; /* uthash: owners that hold or ask for ranges */
	struct timespec created;
	/* The st_ino of the last file that it has shown; 0: none. The kernel keeps that number for
	 * open descriptors, also when the file is gone. */
	uint64_t last_file;
	bool has_former_numbers; /* it has been open since 0.5.0 ran: fs/base/st_ino.h */
	UT_hash_handle hh;       /* lock_state->inodes[face], by `key` */
	size_t name_len;
	struct lock_inode_key {
		uid_t user;
		char name[CORE_NAME_MAX + 1]; /* of the lock, without the suffix of a view */
	} key;
};

static inline struct lock_inode *lock_inode_of(struct inode *inode)
{
	return CONTAINER_OF(inode, struct lock_inode, inode);
}

static inline struct core_name lock_inode_name(const struct lock_inode *l)
{
	return (struct core_name){.bytes = l->key.name, .len = l->name_len};
}

extern const struct inode_ops lock_file_ops, lock_view_ops, lock_dir_ops;

/* 0, or the positive errno if this cannot be the name of a lock. */
int lock_name_errno(const char *name);
/* Splits a name in locks/ into the lock's name and the view (LOCK_FILE: none). 0, or the positive
 * errno if no lock can have that name. `ret_name` is borrowed from `name`. */
int lock_name_parse(const char *name, struct core_name *ret_name, enum lock_face *ret_face);

/* Finds the inode of the directory's owner. NULL: the kernel does not remember it and it has no
 * handles. */
struct lock_inode *lock_inode_find(struct fs *fs, enum lock_face face, struct core_name name);
/* Makes an inode. The caller sets its number and its time. */
struct lock_inode *lock_inode_new(
	struct fs *fs, enum lock_face face, struct core_name name, uid_t user);
/* Finds or makes the inode and counts a lookup, which the caller gives back with
 * lock_inode_forget(). `user` is fs->uid, except for a file that is shown to another user. */
struct lock_inode *lock_inode_get(
	struct fs *fs, enum lock_face face, struct core_name name, uid_t user);
void lock_inode_forget(struct fs *fs, struct lock_inode *l, uint64_t nlookup);
/* The answer to a lookup that found the inode. */
void lock_inode_entry(struct fs *fs, struct lock_inode *l, struct fuse_entry_param *ret_entry);

/* st_ino of a name: the same on every node, and constant while no descriptor holds the lock.
 * `file`: as in struct core_lock_info. */
uint64_t lock_st_ino(struct fs *fs, struct core_name name, uint64_t file);
/* The number that 0.5.0 has shown for a name that is no file. */
uint64_t lock_former_st_ino(struct core_name name);
/* In file.c; for directories as well. */
void lock_getattr(struct fs *fs, fuse_req_t req, struct inode *inode);
void lock_forget(struct fs *fs, struct inode *inode, uint64_t nlookup);
/* In locks/saved_locks.c. */
void lock_save(struct fs *fs, struct inode *inode, void *handle, uint64_t lock_owner);
struct record_owner;
void lock_save_owner(struct fs *fs, const struct record_owner *o);
/* In xattr.c. */
void lock_getxattr(
	struct fs *fs, fuse_req_t req, struct inode *inode, const char *name, size_t size);
void lock_listxattr(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size);

/* Does a program of this node hold the lock, or a range of it? */
bool lock_is_held_here(struct fs *fs, struct core_name name);
/* Is the lock a file in its own right, made by name or permanent? */
bool lock_is_file(struct fs *fs, struct core_name name);
/* The attributes for an answer to the kernel. Updates `last_file`. */
void lock_inode_stat(struct fs *fs, struct lock_inode *l, struct stat *ret_st);

#endif
