/*
 * dispatch.c - turns the kernel's requests into calls of the inodes' tables.
 *
 * Requests that no table serves are refused here with an errno that fits. ENOSYS would make the
 * kernel do them by itself, for the life of the mount: fcntl locks, for instance, would then
 * exclude nobody on other nodes.
 */
#include <errno.h>
#include <poll.h>
#include <sys/file.h>

#include "include/coordfs/queue.h"
#include "include/coordfs/util.h"
#include "fs/cache/late_size.h"
#include "fs/mount/mount.h"
#include "fs/takeover/saved.h"
#include "fs/base/rooms.h"
#include "fs/base/xattr.h"

#define BLOCK_BYTES 4096                   /* block size of statfs(2) */
#define NO_QUOTA_BYTES (UINT64_C(1) << 40) /* size of statfs(2) without a quota; arbitrary */
#define CAP_OVER_IO_URING (1u << 31)       /* FUSE_CAP_OVER_IO_URING, from libfuse 3.18 on */
#define DIV_UP(a, b) (((a) + (b)-1) / (b))

static struct inode *inode_of(struct fs *fs, fuse_ino_t ino)
{
	return ids_get(&fs->inodes, ino);
}

/* Puts the address of the open description in the place of its number. `fi` may be NULL. */
static struct fuse_file_info *opened(fuse_req_t req, struct fuse_file_info *fi)
{
	if (fi != NULL) {
		fi->fh = (uintptr_t)ids_get(&fs_of(req)->handles, fi->fh);
	}
	return fi;
}

/* Calls `slot` of the inode's table with the remaining arguments, or refuses if it is empty. */
#define DISPATCH(req, ino, slot, refusal, ...)                                                     \
	do {                                                                                       \
		struct fs *fs_ = fs_of(req);                                                       \
		struct inode *inode_ = inode_of(fs_, ino);                                         \
		if (inode_->ops->slot == NULL) {                                                   \
			(void)fuse_reply_err(req, refusal); /* nothing happened */                 \
		} else {                                                                           \
			inode_->ops->slot(fs_, req, inode_ __VA_OPT__(, ) __VA_ARGS__);            \
		}                                                                                  \
	} while (0)

static void expect_more(fuse_req_t req)
{
	busy_poll_expect(&fs_of(req)->busy_poll, (uint32_t)fuse_req_ctx(req)->pid);
}

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	expect_more(req);
	if (parent == INO_ROOT && (notifier_takes_lookup(&fs_of(req)->notifier, req, name) ||
					  late_size_takes_lookup(fs_of(req), req, name) ||
					  fs_history_takes_lookup(fs_of(req), req, name))) {
		return;
	}
	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, lookup, ENOTDIR, name);
}

/* The node catches up between two slices, and does its other work meanwhile. */
static void copy_slice(struct fs *fs, const struct catch_up_call *call)
{
	if (call->dir->ops->list(fs, call->dir, call->snapshot)) {
		catch_up(fs, call, copy_slice);
		return;
	}
	call->snapshot->copied.len = 0;
	dir_snapshot_reply(call->snapshot, call->req, call->size, call->off);
}

static void read_dir(struct fs *fs, const struct catch_up_call *call)
{
	if (call->snapshot == NULL) {
		DISPATCH(call->req, call->dir->id, readdir, ENOTDIR, call->size, call->off);
	} else if (call->dir->ops->list_later != NULL) {
		call->dir->ops->list_later(
			fs, call->req, call->dir, call->snapshot, call->size, call->off);
	} else if (dir_snapshot_begins(call->snapshot, call->req, call->dir, call->off)) {
		copy_slice(fs, call);
	} else {
		dir_snapshot_reply(call->snapshot, call->req, call->size, call->off);
	}
}

/* A listing shows every name that any node had made when the listing began. */
static void on_readdir(
	fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	const struct catch_up_call call = {.req = req,
		.dir = inode_of(fs_of(req), ino),
		.snapshot = (void *)(uintptr_t)opened(req, fi)->fh,
		.size = size,
		.off = off};

	if (off == 0 && call.dir->ops->create != NULL) {
		catch_up(fs_of(req), &call, read_dir);
	} else {
		read_dir(fs_of(req), &call);
	}
}

static void on_create(
	fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi)
{
	int refusal = inode_of(fs_of(req), parent)->ops->create_errno;

	expect_more(req);
	took_begin(fs_of(req), req, TOOK_OPEN);
	DISPATCH(req, parent, create, refusal, name, mode, fi);
}

static void on_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	int refusal = inode_of(fs_of(req), parent)->ops->create_errno;

	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, mkdir, refusal, name, mode);
}

static void on_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, unlink, EPERM, name);
}

static void on_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, rmdir, EPERM, name); /* the fixed directories stay */
}

/* The tree has no special files. */
static void on_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t dev)
{
	if (!S_ISREG(mode)) {
		(void)fuse_reply_err(req, EPERM); /* nothing was made */
		return;
	}
	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, mknod, EPERM, name, mode);
}

static void on_symlink(fuse_req_t req, const char *link, fuse_ino_t parent, const char *name)
{
	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, symlink, EPERM, name, link);
}

static void on_readlink(fuse_req_t req, fuse_ino_t ino)
{
	DISPATCH(req, ino, readlink, EINVAL);
}

static void on_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, link, EPERM, name, inode_of(fs_of(req), ino));
}

static void on_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
	const char *new_name, unsigned flags)
{
	took_begin(fs_of(req), req, TOOK_NAME);
	DISPATCH(req, parent, rename, EPERM, name, inode_of(fs_of(req), new_parent), new_name,
		flags);
}

static void forget_one(struct fs *fs, fuse_ino_t ino, uint64_t nlookup)
{
	struct inode *inode = ids_find(&fs->inodes, ino);

	if (inode != NULL && inode->ops->forget != NULL) { /* NULL: see requests_refuse_unknown() */
		inode->ops->forget(fs, inode, nlookup);
		inode = ids_find(&fs->inodes, ino);
	}
	if (inode != NULL) {
		save_object(fs, inode->id, 0, 0);
	}
}

static void on_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup)
{
	forget_one(fs_of(req), ino, nlookup);
	fuse_reply_none(req);
}

static void on_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
	size_t i;

	for (i = 0; i < count; i++) {
		forget_one(fs_of(req), (fuse_ino_t)forgets[i].ino, forgets[i].nlookup);
	}
	fuse_reply_none(req);
}

static void on_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct inode *inode = inode_of(fs_of(req), ino);

	expect_more(req);
	if (fi != NULL && inode->ops->getattr_open != NULL) {
		inode->ops->getattr_open(fs_of(req), req, inode, opened(req, fi));
		return;
	}
	DISPATCH(req, ino, getattr, ENOSYS);
}

static void on_setattr(
	fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set, struct fuse_file_info *fi)
{
	DISPATCH(req, ino, setattr, EPERM, attr, to_set, opened(req, fi));
}

static void on_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	expect_more(req);
	took_begin(fs_of(req), req, TOOK_OPEN);
	DISPATCH(req, ino, open, EISDIR, fi);
}

static void on_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct fs *fs = fs_of(req);
	struct inode *inode = inode_of(fs, ino);
	struct dir_snapshot *l = NULL;
	uint32_t tid = (uint32_t)fuse_req_ctx(req)->pid;
	int bad = inode->ops->opendir_errno == NULL ? 0 : inode->ops->opendir_errno(fi->flags, tid);

	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was opened */
		return;
	}
	if (inode->ops->list != NULL || inode->ops->list_later != NULL) {
		l = dir_snapshot_new(fs, inode);
	}
	fi->fh = l != NULL ? l->id : 0;
	if (fuse_reply_open(req, fi) != 0) {
		dir_snapshot_free(fs, l); /* interrupted: no RELEASEDIR will come */
	}
}

static void on_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	dir_snapshot_free(fs_of(req), (void *)(uintptr_t)opened(req, fi)->fh);
	(void)fuse_reply_err(req, 0); /* nobody waits for it */
}

/* After ENOSYS, the kernel would also refuse the calls of fs/inotify/worker.c by itself. */
static void on_fallocate(
	fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len, struct fuse_file_info *fi)
{
	(void)fuse_reply_err(req, EOPNOTSUPP);
}

/* Without this, libfuse answers ENOSYS, where programs expect ENOTTY. */
static void on_ioctl(fuse_req_t req, fuse_ino_t ino, unsigned cmd, void *arg,
	struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_size, size_t out_size)
{
	(void)fuse_reply_err(req, ENOTTY);
}

static void on_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	took_begin(fs_of(req), req, TOOK_CLOSE);
	DISPATCH(req, ino, release, 0, opened(req, fi));
}

static void on_read(
	fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	const struct inode_ops *ops = inode_of(fs_of(req), ino)->ops;

	if (ops != &events_ops) { /* a read of events waits for the next one */
		took_begin(fs_of(req), req, ops == &queue_file_ops ? TOOK_POP : TOOK_READ);
	}
	DISPATCH(req, ino, read, EISDIR, size, off, opened(req, fi));
}

static void on_write(fuse_req_t req, fuse_ino_t ino, const char *data, size_t size, off_t off,
	struct fuse_file_info *fi)
{
	const struct inode_ops *ops = inode_of(fs_of(req), ino)->ops;

	took_begin(fs_of(req), req, ops == &queue_file_ops ? TOOK_PUSH : TOOK_WRITE);
	DISPATCH(req, ino, write, EBADF, data, size, off, opened(req, fi));
}

/* EOPNOTSUPP makes the kernel copy by itself; EINVAL makes the program copy, which queues need: see
 * queues/file.c. */
static void on_copy_file_range(fuse_req_t req, fuse_ino_t from, off_t from_off,
	struct fuse_file_info *from_fi, fuse_ino_t to, off_t to_off, struct fuse_file_info *to_fi,
	size_t len, int flags)
{
	struct fs *fs = fs_of(req);
	bool queue = inode_of(fs, from)->ops == &queue_file_ops ||
		     inode_of(fs, to)->ops == &queue_file_ops;

	(void)fuse_reply_err(req, queue ? EINVAL : EOPNOTSUPP); /* nothing was copied */
}

static void on_fsync(fuse_req_t req, fuse_ino_t ino, int datasync, struct fuse_file_info *fi)
{
	took_begin(fs_of(req), req, TOOK_FSYNC);
	DISPATCH(req, ino, fsync, 0, opened(req, fi));
}

static void on_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
	took_begin(fs_of(req), req, (op & LOCK_UN) != 0 ? TOOK_UNLOCK : TOOK_LOCK);
	DISPATCH(req, ino, flock, EOPNOTSUPP, op, opened(req, fi));
}

static void on_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	took_begin(fs_of(req), req, TOOK_CLOSE);
	DISPATCH(req, ino, flush, 0, opened(req, fi));
}

static void on_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock)
{
	took_begin(fs_of(req), req, TOOK_LOCK);
	DISPATCH(req, ino, getlk, EOPNOTSUPP, lock, opened(req, fi));
}

static void on_setlk(
	fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *lock, int sleep)
{
	took_begin(fs_of(req), req, lock->l_type == F_UNLCK ? TOOK_UNLOCK : TOOK_LOCK);
	DISPATCH(req, ino, setlk, EOPNOTSUPP, lock, sleep != 0, opened(req, fi));
}

static void on_poll(
	fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct fuse_pollhandle *ph)
{
	struct inode *inode = inode_of(fs_of(req), ino);

	if (inode->ops->poll == NULL) {
		if (ph != NULL) {
			fuse_pollhandle_destroy(ph);
		}
		(void)fuse_reply_poll(req, POLLIN | POLLOUT); /* as for any regular file */
		return;
	}
	inode->ops->poll(fs_of(req), req, inode, ph, opened(req, fi));
}

/* `ls -l` asks for attributes outside of "user.", which do not exist. */
static void on_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	if (strncmp(name, "user.", strlen("user.")) != 0) {
		(void)fuse_reply_err(req, EOPNOTSUPP);
		return;
	}
	DISPATCH(req, ino, getxattr, ENODATA, name, size);
}

static void on_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct inode *inode = inode_of(fs_of(req), ino);

	if (inode->ops->listxattr != NULL) {
		inode->ops->listxattr(fs_of(req), req, inode, size);
	} else {
		xattr_reply(req, NULL, 0, size);
	}
}

static void on_setxattr(
	fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags)
{
	if (strncmp(name, "user.", strlen("user.")) != 0) {
		(void)fuse_reply_err(req, EOPNOTSUPP); /* cp -p continues without them */
		return;
	}
	DISPATCH(req, ino, setxattr, xattr_refusal(name), name, value, size);
}

static void on_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	late_size_inode_locked(fs_of(req), ino);
	(void)fuse_reply_err(req, xattr_refusal(name));
}

/* Blocks are the store's bytes, files are locks. (Queues are few.) */
static void on_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct fs *fs = fs_of(req);
	struct core_data_usage store;
	struct core_usage usage;
	struct statvfs st = {.f_bsize = BLOCK_BYTES, .f_frsize = BLOCK_BYTES};

	core_usage(fs->o.core, &usage);
	core_data_usage(fs->o.core, &store);
	st.f_blocks = (store.quota != 0 ? store.quota : NO_QUOTA_BYTES) / BLOCK_BYTES;
	st.f_bfree = st.f_blocks - MIN(DIV_UP(store.bytes, BLOCK_BYTES), st.f_blocks);
	st.f_bavail = st.f_bfree;
	st.f_files = usage.locks_max;
	st.f_ffree = usage.locks_max - MIN(usage.locks, usage.locks_max);
	st.f_favail = st.f_ffree;
	st.f_namemax = CORE_NAME_MAX;
	(void)fuse_reply_statfs(req, &st); /* the caller may be gone */
}

/* Checks what locks need of the kernel; mount_open() reads the result. */
static void on_init(void *userdata, struct fuse_conn_info *conn)
{
	struct fs *fs = userdata;

	fs->init_rc = 0;
	if ((conn->capable & FUSE_CAP_FLOCK_LOCKS) == 0) {
		fs->init_rc = -ENOTSUP;
		fs->init_lacks = "flock";
	} else if ((conn->capable & FUSE_CAP_POSIX_LOCKS) == 0) {
		fs->init_rc = -ENOTSUP;
		fs->init_lacks = "POSIX";
	}
	conn->want &= (uint32_t) ~(FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_READDIRPLUS);
	conn->want &= ~CAP_OVER_IO_URING; /* such requests would bypass the journal */
	conn->want |= conn->capable & FUSE_CAP_ATOMIC_O_TRUNC;
	/* RELEASE and FORGET are background requests, and must not queue behind others that wait
	 * for the cluster. Arbitrary, in the thousands. */
	conn->max_background = 16384;
	conn->congestion_threshold = 12288;
}

const struct fuse_lowlevel_ops dispatch_ops = {
	.init = on_init,
	.lookup = on_lookup,
	.forget = on_forget,
	.forget_multi = on_forget_multi,
	.getattr = on_getattr,
	.setattr = on_setattr,
	.mknod = on_mknod,
	.mkdir = on_mkdir,
	.unlink = on_unlink,
	.rmdir = on_rmdir,
	.symlink = on_symlink,
	.readlink = on_readlink,
	.rename = on_rename,
	.link = on_link,
	.create = on_create,
	.open = on_open,
	.read = on_read,
	.write = on_write,
	.copy_file_range = on_copy_file_range,
	.flush = on_flush,
	.release = on_release,
	.fsync = on_fsync,
	.opendir = on_opendir,
	.readdir = on_readdir,
	.releasedir = on_releasedir,
	.ioctl = on_ioctl,
	.fallocate = on_fallocate,
	.statfs = on_statfs,
	.getxattr = on_getxattr,
	.setxattr = on_setxattr,
	.listxattr = on_listxattr,
	.removexattr = on_removexattr,
	.getlk = on_getlk,
	.setlk = on_setlk,
	.flock = on_flock,
	.poll = on_poll,
};
