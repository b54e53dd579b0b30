/*
 * dir.c - the directory locks/.
 *
 * A name exists while its lock is held or waited for, or if the lock is permanent. Creating a file
 * without O_EXCL always succeeds, takes no lock and returns the name's inode, so that all idioms of
 * flock(1) and the shell work. The kernel caches neither entries nor their absence: each path walk
 * asks. Memory may lag behind another node, so a lookup whose answer can make a call fail catches
 * up with the log first. Requests that make a name are decided by the log.
 *
 * The owner of a file decides who can use it. The directory is sticky, and there the kernel lets
 * only a file's owner remove it, and (fs.protected_regular, on by default in many systems) only its
 * owner open it with O_CREAT, root included, unless it belongs to the directory's owner. If a lock
 * belonged to its holder's user, other users could not ask for it; otherwise the holder could not
 * remove it at the end of a script. So each user that holds a lock sees it as his own, through an
 * inode of that user (inode.h), and everybody else sees it as the directory owner's. A lock that is
 * a file in its own right (made by name, or permanent) has an owner of its own.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "common/guesses.h"
#include "include/coordfs/rights.h"
#include "include/coordfs/util.h"
#include "fs/base/rooms.h"
#include "fs/locks/handle.h"
#include "fs/locks/names.h"
#include "fs/proc/syscall.h"
#include "fs/proc/task.h"

/* Counts a lookup. */
static struct lock_inode *file_inode_get(struct fs *fs, fuse_req_t req, struct core_name name)
{
	return lock_inode_get(
		fs, LOCK_FILE, name, lock_is_file(fs, name) ? fs->uid : fuse_req_ctx(req)->uid);
}

/* A view always exists: opening it makes the lock. */
static enum lock_face face_now(
	struct fs *fs, struct core_name name, enum lock_face face, int *ret_errno)
{
	struct core_lock_info info;

	if (face != LOCK_FILE) {
		return face;
	}
	if (!core_lock_info(fs->o.core, name, &info)) {
		*ret_errno = ENOENT;
		return face;
	}
	return info.by_name && info.directory ? LOCK_DIR : LOCK_FILE;
}

static void answer_lookup(struct fs *fs, const struct catch_up_call *call)
{
	fuse_req_t req = call->req;
	struct fuse_entry_param entry;
	struct core_name cname;
	enum lock_face face;
	struct lock_inode *l;
	int bad = lock_name_parse(call->name, &cname, &face);

	if (bad == 0) {
		face = face_now(fs, cname, face, &bad);
	}
	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was looked up */
		return;
	}
	l = face == LOCK_FILE ? file_inode_get(fs, req, cname)
			      : lock_inode_get(fs, face, cname, fs->uid);
	lock_inode_entry(fs, l, &entry);
	if (fuse_reply_entry(req, &entry) != 0) {
		lock_inode_forget(fs, l, 1); /* the kernel does not know the inode */
	}
}

/* May the kernel refuse an open(2) with O_CREAT, for the lock's mode or by fs.protected_regular? */
static bool may_refuse(
	const struct fs *fs, fuse_req_t req, const struct core_lock_info *info, int flags)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(req);
	const uint32_t needs = (flags & O_ACCMODE) == O_RDONLY ? 04 : 06;
	const uint32_t gid = info->attr.gid;
	unsigned shift = 6;

	if (ctx->uid != info->attr.uid) {
		shift = ctx->gid == gid || task_has_group((uint32_t)ctx->pid, gid) ? 3 : 0;
	}
	return (info->attr.uid != ctx->uid && info->attr.uid != fs->uid) ||
	       (ctx->uid != 0 && (info->attr.mode >> shift & needs) != needs);
}

/* Does the caller get the right result, even if memory is behind? */
static bool may_lag(struct fs *fs, fuse_req_t req, struct core_name name)
{
	struct core_lock_info info;
	bool exists = core_lock_info(fs->o.core, name, &info);
	int flags;

	if (lock_is_held_here(fs, name)) {
		return true;
	}
	flags = task_open_flags((uint32_t)fuse_req_ctx(req)->pid);
	if ((flags & O_CREAT) == 0) {
		return false;
	}
	if (exists &&
		((flags & O_EXCL) != 0 || info.directory ||
			((info.by_name || info.permanent) && may_refuse(fs, req, &info, flags)))) {
		return false;
	}
	guess_count(GUESS_LOCK_OPEN_CREATES);
	return true;
}

/* A node that is cut off shows the locks that it knows, but does not deny that others exist. If
 * the caller's system call is hidden, it may be the open(2) of a program that wants to wait for the
 * lock, which must not fail. */
static bool needs_majority(struct fs *fs, fuse_req_t req, struct core_name name)
{
	const uint32_t tid = (uint32_t)fuse_req_ctx(req)->pid;
	struct core_lock_info info;

	if (core_lock_info(fs->o.core, name, &info)) {
		return false;
	}
	/* The thread may not have been asleep yet when may_lag() looked at its flags. */
	if (task_call_kind_of(tid) == TASK_CALL_OTHER && (task_open_flags(tid) & O_CREAT) == 0) {
		return true;
	}
	guess_count(GUESS_LOCK_LOOKUP_MAY_OPEN);
	return false;
}

static void locks_lookup(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	struct catch_up_call call = {.req = req, .dir = dir, .name = name};
	struct core_name cname;
	enum lock_face face;

	if (lock_name_parse(name, &cname, &face) != 0 || face != LOCK_FILE ||
		may_lag(fs, req, cname)) {
		answer_lookup(fs, &call);
	} else {
		call.needs_majority = needs_majority(fs, req, cname);
		catch_up(fs, &call, answer_lookup);
	}
}

/* The shortest timeout that the kernel can keep. Without it, open(2) asks for the attributes of the
 * file that it has just created. */
#define CREATED_TIMEOUT_S 0.001

static void locks_create(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
	mode_t mode, struct fuse_file_info *fi)
{
	struct core_name cname = {.bytes = name, .len = strlen(name)};
	struct fuse_entry_param entry;
	struct lock_handle *h;
	struct lock_inode *l;
	const bool only_reads = (fi->flags & (O_ACCMODE | O_EXCL)) == O_RDONLY; /* as flock -s */
	int bad = lock_name_errno(name);

	if (bad == 0 &&
		!core_may(fs->o.core, only_reads ? VERB_SHARE : VERB_LOCK, FOLDER_LOCKS, cname)) {
		bad = EACCES;
	}
	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was created */
		return;
	}
	if ((fi->flags & O_EXCL) != 0) {
		name_take(fs, req, cname, mode, fi);
		return;
	}
	l = file_inode_get(fs, req, cname);
	h = lock_handle_open(
		fs, cname, (uint32_t)fuse_req_ctx(req)->pid, sharers_access(fi->flags));
	fi->fh = h->id;
	fi->direct_io = 1;
	lock_inode_entry(fs, l, &entry);
	entry.attr_timeout = CREATED_TIMEOUT_S;
	if (fuse_reply_create(req, &entry, fi) != 0) {
		lock_handle_close(fs, h); /* interrupted: neither RELEASE nor FORGET will come */
		lock_inode_forget(fs, l, 1);
	}
}

static void locks_mkdir(
	struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, mode_t mode)
{
	struct core_name cname = {.bytes = name, .len = strlen(name)};
	int bad = lock_name_errno(name);

	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was created */
	} else {
		name_take(fs, req, cname, mode, NULL);
	}
}

static void locks_link(
	struct fs *fs, fuse_req_t req, struct inode *dir, const char *name, struct inode *inode)
{
	struct core_name cname = {.bytes = name, .len = strlen(name)};
	int bad = inode->ops != &lock_file_ops ? EPERM : lock_name_errno(name);

	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was created */
	} else {
		name_link(fs, req, lock_inode_of(inode), cname);
	}
}

static void locks_rename(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
	struct inode *new_dir, const char *new_name, unsigned flags)
{
	struct core_name from = {.bytes = name, .len = strlen(name)};
	struct core_name to = {.bytes = new_name, .len = strlen(new_name)};
	int bad = dir != new_dir ? EPERM : lock_name_errno(name);

	bad = bad != 0 ? bad : lock_name_errno(new_name);
	if (bad == 0 && (flags & ~(unsigned)RENAME_NOREPLACE) != 0) {
		bad = EINVAL;
	}
	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was moved */
	} else {
		name_rename(fs, req, from, to, flags != 0);
	}
}

/* unlink(2) of a lock that flock or fcntl holds. `rm -f` at the end of the holder's script
 * succeeds, and the name goes when the lock is released. */
static int unlink_errno(struct fs *fs, struct core_name name)
{
	if (!lock_is_held_here(fs, name)) {
		return EBUSY;
	}
	guess_count(GUESS_HOLDER_REMOVES);
	return 0;
}

/* The kernel has checked that the name exists and has the right type. `gone` is the answer if it
 * has gone since. */
static void locks_remove(struct fs *fs, fuse_req_t req, const char *name, int gone)
{
	struct core_name cname;
	struct core_lock_info info;
	enum lock_face face;
	int bad = lock_name_parse(name, &cname, &face);

	if (bad == 0 && face != LOCK_FILE) {
		bad = EPERM; /* a view goes with its lock */
	}
	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was removed */
	} else if (!core_lock_info(fs->o.core, cname, &info)) {
		(void)fuse_reply_err(req, gone);
	} else if (info.by_name || info.permanent) {
		name_remove(fs, req, cname, &info);
	} else {
		(void)fuse_reply_err(req, unlink_errno(fs, cname));
	}
}

static void locks_unlink(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	locks_remove(fs, req, name, 0); /* its holder may have released it just now */
}

static void locks_rmdir(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	locks_remove(fs, req, name, ENOENT);
}

/* Offsets are the core's cursor plus 2, for the dots. */
static void locks_readdir(struct fs *fs, fuse_req_t req, struct inode *dir, size_t size, off_t off)
{
	uint64_t cursor = (uint64_t)MAX(off - 2, 0);
	char text[CORE_NAME_MAX + 1];
	struct core_lock_info info = {.directory = false};
	struct core_name name;
	struct dir_listing l = dir_listing_begin(req, dir, size, off);

	while (!l.full && core_lock_next(fs->o.core, &cursor, &name)) {
		memcpy(text, name.bytes, name.len);
		text[name.len] = '\0';
		(void)core_lock_info(fs->o.core, name, &info); /* it existed a moment ago */
		dir_listing_add(&l, text, lock_st_ino(fs, name, info.file),
			info.directory ? S_IFDIR : S_IFREG, (off_t)(cursor + 2));
	}
	dir_listing_reply(&l);
}

/* A free lock that is open has no name, but its descriptors keep their path. */
static bool locks_has_name(struct fs *fs, struct inode *dir, const char *name)
{
	struct core_lock_info info;
	const struct lock_inode *l;
	struct core_name cname;
	enum lock_face face;

	if (lock_name_parse(name, &cname, &face) != 0) {
		return false;
	}
	l = lock_inode_find(fs, LOCK_FILE, cname);
	return (l != NULL && l->handles != NULL) || core_lock_info(fs->o.core, cname, &info);
}

const struct inode_ops locks_dir_ops = {
	.has_name = locks_has_name,
	.getattr = fixed_getattr,
	.setattr = fixed_setattr,
	.lookup = locks_lookup,
	.create = locks_create,
	.mkdir = locks_mkdir,
	.unlink = locks_unlink,
	.rmdir = locks_rmdir,
	.link = locks_link,
	.rename = locks_rename,
	.readdir = locks_readdir,
};
