/*
 * dir.c - see dir.h. All of it is answered from memory at once, whatever the cluster does.
 */
#include "fs/base/dir.h"

#include <errno.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/fs_internal.h"

#define FIXED_DIR_MODE (S_IFDIR | 0755)

void fixed_stat(struct fs *fs, const struct inode *inode, mode_t mode, struct stat *ret_st)
{
	*ret_st = (struct stat){
		.st_ino = inode->st_ino,
		.st_mode = mode,
		.st_nlink = 1, /* also of directories: fts(3) then does not count what is in them */
		.st_uid = fs->uid,
		.st_gid = fs->gid,
		.st_blksize = 4096,
		.st_atim = fs->born,
		.st_mtim = fs->born,
		.st_ctim = fs->born,
	};
}

void dir_listing_add(
	struct dir_listing *l, const char *name, uint64_t st_ino, mode_t type, off_t next)
{
	struct stat st = {.st_ino = st_ino, .st_mode = type};
	size_t room = l->size - l->used;
	size_t need = fuse_add_direntry(l->req, l->buf + l->used, room, name, &st, next);

	l->full = need > room;
	l->used += l->full ? 0 : need;
}

struct dir_listing dir_listing_begin(
	fuse_req_t req, const struct inode *dir, size_t size, off_t off)
{
	struct dir_listing l = {.req = req, .buf = xmalloc(size), .size = size};

	if (off < 1) {
		dir_listing_add(&l, ".", dir->st_ino, S_IFDIR, 1);
	}
	if (off < 2 && !l.full) {
		dir_listing_add(&l, "..", INO_ROOT, S_IFDIR, 2);
	}
	return l;
}

void dir_listing_reply(struct dir_listing *l)
{
	(void)fuse_reply_buf(l->req, l->buf, l->used); /* the caller may be gone */
	free(TAKE(l->buf));
}

void dir_snapshot_add(struct dir_snapshot *l, const char *name, uint64_t st_ino, mode_t type)
{
	struct stat st = {.st_ino = st_ino, .st_mode = type};
	size_t need = fuse_add_direntry(l->req, NULL, 0, name, NULL, 0);

	GROW(l->buf, l->size, l->used + need);
	if ((l->n & (l->n - 1)) == 0) { /* 0 or a power of two: the array is full */
		l->starts = xrealloc(l->starts, MAX(2 * l->n, 1) * sizeof(*l->starts));
	}
	l->starts[l->n++] = l->used;
	l->used += fuse_add_direntry(l->req, l->buf + l->used, need, name, &st, (off_t)l->n);
}

bool dir_snapshot_begins(struct dir_snapshot *l, fuse_req_t req, const struct inode *dir, off_t off)
{
	if (off != 0 && l->n > 0 && l->copied.len == 0) {
		return false;
	}
	l->req = req;
	l->tid = (uint32_t)fuse_req_ctx(req)->pid;
	l->used = l->n = l->copied.len = 0;
	dir_snapshot_add(l, ".", dir->st_ino, S_IFDIR);
	return true;
}

void dir_snapshot_reply(const struct dir_snapshot *l, fuse_req_t req, size_t size, off_t off)
{
	const size_t start = (uint64_t)off < l->n ? l->starts[off] : l->used;

	/* The kernel leaves out an entry that is cut off, and asks for it next. */
	(void)fuse_reply_buf(
		req, l->buf + start, MIN(size, l->used - start)); /* the caller may be gone */
}

struct dir_snapshot *dir_snapshot_new(struct fs *fs, const struct inode *dir)
{
	struct dir_snapshot *l = xcalloc(1, sizeof(*l));

	l->id = ids_new(&fs->handles, l);
	l->inode_id = dir->id;
	DL_APPEND(fs->snapshots, l);
	return l;
}

bool dir_is_open(const struct fs *fs, const struct inode *dir)
{
	const struct dir_snapshot *l;

	DL_SEARCH_SCALAR(fs->snapshots, l, inode_id, dir->id);
	return l != NULL;
}

bool dir_is_listed_by(const struct fs *fs, uint64_t dir_id, uint32_t tid)
{
	const struct dir_snapshot *l = fs->snapshots;

	while (l != NULL && (l->inode_id != dir_id || l->tid != tid)) {
		l = l->next;
	}
	return l != NULL;
}

void dir_snapshot_free(struct fs *fs, struct dir_snapshot *l)
{
	if (l != NULL) {
		ids_free(&fs->handles, l->id);
		DL_DELETE(fs->snapshots, l);
		free(l->buf);
		free(l->starts);
		free(l);
	}
}

static struct fixed_dir *fixed_dir_of(struct inode *inode)
{
	return CONTAINER_OF(inode, struct fixed_dir, inode);
}

static mode_t fixed_mode(const struct inode *inode)
{
	return inode->st_ino == INO_LOCKS || inode->st_ino == INO_QUEUES ||
			       inode->st_ino == INO_CACHE
		       ? PUBLIC_DIR_MODE
		       : FIXED_DIR_MODE;
}

static void fixed_lookup(struct fs *fs, fuse_req_t req, struct inode *inode, const char *name)
{
	const struct fixed_dir *dir = fixed_dir_of(inode);
	size_t i;

	for (i = 0; i < dir->n_entries; i++) {
		const struct fixed_entry *e = &dir->entries[i];
		struct fuse_entry_param entry = {
			.ino = e->inode->id,
			.entry_timeout = FIXED_TREE_TIMEOUT_S,
			/* The time of cache/ changes: the kernel has to ask for it. */
			.attr_timeout = e->inode == &fs->cache ? 0 : FIXED_TREE_TIMEOUT_S,
		};

		if (strcmp(e->name, name) == 0) {
			fixed_stat(fs, e->inode, e->mode, &entry.attr);
			(void)fuse_reply_entry(req, &entry); /* not counted, so nothing to undo */
			return;
		}
	}
	(void)fuse_reply_err(req, ENOENT);
}

void fixed_readdir(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off)
{
	const struct fixed_dir *dir = fixed_dir_of(inode);
	struct dir_listing l = dir_listing_begin(req, inode, size, off);

	for (off_t i = MAX(off - 2, 0); !l.full && i < (off_t)dir->n_entries; i++) {
		const struct fixed_entry *e = &dir->entries[i];

		dir_listing_add(&l, e->name, e->inode->st_ino, e->mode, i + 3);
	}
	dir_listing_reply(&l);
}

void fixed_getattr(struct fs *fs, fuse_req_t req, struct inode *inode)
{
	struct stat st;

	fixed_stat(fs, inode, fixed_mode(inode), &st);
	(void)fuse_reply_attr(req, &st, FIXED_TREE_TIMEOUT_S); /* the caller may be gone */
}

void fixed_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi)
{
	struct stat st;

	fixed_stat(fs, inode, fixed_mode(inode), &st);
	if (((to_set & FUSE_SET_ATTR_MODE) != 0 && ((attr->st_mode ^ st.st_mode) & 07777) != 0) ||
		((to_set & FUSE_SET_ATTR_UID) != 0 && attr->st_uid != st.st_uid) ||
		((to_set & FUSE_SET_ATTR_GID) != 0 && attr->st_gid != st.st_gid)) {
		(void)fuse_reply_err(req, EPERM); /* nothing has changed */
	} else {
		inode->ops->getattr(fs, req, inode);
	}
}

const struct inode_ops root_ops = {
	.lookup = fixed_lookup,
	.readdir = fixed_readdir,
	.getattr = fixed_getattr,
	.setattr = fixed_setattr,
	.create_errno = EPERM,
};
