/*
 * tree.c - the operations on history/. Each read asks the core one question, and a listing one for
 * each page. The kernel checks the former modes, and the core checks who may read the history.
 */
#include "fs/history/history.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>

#include "include/coordfs/history/moment.h"
#include "include/coordfs/util.h"
#include "fs/base/rooms.h"

static const struct history_stat plain_dir = {HISTORY_DIRECTORY};

/* A request about the inode itself, in the name of its caller. */
static struct history_request request_of(struct fs *fs, fuse_req_t req, struct inode *inode,
	enum history_ask ask, history_reply_fn *reply)
{
	struct history_inode *h = history_inode_of(inode);
	const uid_t uid = fuse_req_ctx(req)->uid;

	h->used_ms = uv_now(fs->loop); /* nobody looks up a working directory */
	return (struct history_request){.fs = fs,
		.req = req,
		.reply = reply,
		.question = {.ask = ask,
			.user = {uid, .privileged = uid == 0 || uid == fs->uid},
			.path = {h->path, h->path_len},
			.at_us = h->at_us}};
}

/* --- directories ------------------------------------------------------------------------------ */

static bool reply_entry(struct history_request *r, const struct history_answer *a)
{
	history_reply_entry(r->fs, r->req, r->question.at_us, r->question.path,
		r->question.path.len > 0 ? &a->stat : &plain_dir);
	return true;
}

static void lookup(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	struct history_request r = request_of(fs, req, dir, HISTORY_ASK_STAT, reply_entry);
	const struct core_name parent = r.question.path;
	char path[HISTORY_PATH_MAX + 1];

	if (strlen(name) > CORE_NAME_MAX || parent.len > HISTORY_DIR_PATH_MAX) {
		(void)fuse_reply_err(req, ENAMETOOLONG);
		return;
	}
	if (r.question.at_us != 0) {
		r.question.path.len =
			(size_t)snprintf(path, sizeof(path), "%.*s%s%s", (int)parent.len,
				(const char *)parent.bytes, parent.len > 0 ? "/" : "", name);
		r.question.path.bytes = path;
	} else if (!moment_parse(name, &(struct time_context){0}, &r.question.at_us, NULL) ||
		   r.question.at_us == 0) {
		(void)fuse_reply_err(req, ENOENT);
		return;
	}
	history_request(&r);
}

static bool reply_page(struct history_request *r, const struct history_answer *a)
{
	char name[CORE_NAME_MAX + 1];

	for (const struct history_item *item = a->items; item < a->items + a->n_items; item++) {
		const bool is_moment = r->question.ask == HISTORY_ASK_MOMENTS;
		const struct history_stat *stat = is_moment ? &plain_dir : &item->stat;

		if (is_moment) {
			(void)snprintf(
				name, sizeof(name), "%s", moment_print(item->time_us, 0).text);
		} else {
			(void)snprintf(name, sizeof(name), "%.*s", (int)item->name.len,
				(const char *)item->name.bytes);
		}
		dir_snapshot_add(r->listing, name,
			history_st_ino(is_moment ? item->time_us : r->question.at_us, stat),
			history_file_type(stat));
	}
	r->question.after_name = a->after_name;
	if (a->after_name.len > 0) {
		return false;
	}
	dir_snapshot_reply(r->listing, r->req, r->size, r->off);
	return true;
}

static void list_later(struct fs *fs, fuse_req_t req, struct inode *dir, struct dir_snapshot *l,
	size_t size, off_t off)
{
	struct history_request r = request_of(fs, req, dir,
		history_inode_of(dir)->at_us != 0 ? HISTORY_ASK_LIST : HISTORY_ASK_MOMENTS,
		reply_page);

	if (!dir_snapshot_begins(l, req, dir, off)) {
		dir_snapshot_reply(l, req, size, off);
		return;
	}
	dir_snapshot_add(l, "..", INO_ROOT, S_IFDIR);
	r.listing = l;
	r.size = size;
	r.off = off;
	history_request(&r);
}

/* --- values and links ------------------------------------------------------------------------- */

static bool reply_link(struct history_request *r, const struct history_answer *a)
{
	char target[CORE_SYMLINK_MAX + 1];

	(void)snprintf(target, sizeof(target), "%.*s", (int)a->len, (const char *)a->data);
	(void)fuse_reply_readlink(r->req, target); /* the caller may be gone */
	return true;
}

static void read_link(struct fs *fs, fuse_req_t req, struct inode *inode)
{
	struct history_request r = request_of(fs, req, inode, HISTORY_ASK_READ, reply_link);

	r.question.len = CORE_SYMLINK_MAX;
	history_request(&r);
}

/* Without keep_cache, the kernel drops the pages of the file, which may be erased by now. */
static bool reply_open(struct history_request *r, const struct history_answer *a)
{
	r->fi.noflush = 1;
	(void)fuse_reply_open(r->req, &r->fi); /* nothing to undo */
	return true;
}

static void open_file(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct history_request r = request_of(fs, req, inode, HISTORY_ASK_READ, reply_open);

	if ((fi->flags & O_ACCMODE) != O_RDONLY || (fi->flags & O_TRUNC) != 0) {
		(void)fuse_reply_err(req, EROFS); /* nothing was opened */
		return;
	}
	r.fi = *fi;
	history_request(&r);
}

static bool reply_bytes(struct history_request *r, const struct history_answer *a)
{
	(void)fuse_reply_buf(r->req, a->data, a->len); /* the caller may be gone */
	return true;
}

/* The open has checked the user, who may have passed the descriptor on. */
static void read_file(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off,
	struct fuse_file_info *fi)
{
	struct history_request r = request_of(fs, req, inode, HISTORY_ASK_READ, reply_bytes);

	r.question.user.privileged = true;
	r.question.offset = (uint64_t)off;
	r.question.len = (uint32_t)size;
	history_request(&r);
}

/* --- locks ------------------------------------------------------------------------------------ */

/* Readers such as SQLite take shared locks. Exclusive ones are refused, so a shared lock never has
 * a conflict, and needs no record. */
static void lock_file(
	struct fs *fs, fuse_req_t req, struct inode *inode, int op, struct fuse_file_info *fi)
{
	(void)fuse_reply_err(req, (op & LOCK_EX) != 0 ? EROFS : 0); /* nothing to undo */
}

static void lock_range(struct fs *fs, fuse_req_t req, struct inode *inode, const struct flock *lock,
	bool wait, struct fuse_file_info *fi)
{
	(void)fuse_reply_err(req, lock->l_type == F_WRLCK ? EROFS : 0); /* nothing to undo */
}

static void test_range(struct fs *fs, fuse_req_t req, struct inode *inode, const struct flock *lock,
	struct fuse_file_info *fi)
{
	const struct flock none = {.l_type = F_UNLCK};

	(void)fuse_reply_lock(req, &none); /* the caller may be gone */
}

/* --- changes ---------------------------------------------------------------------------------- */

static void refuse_removal(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	(void)fuse_reply_err(req, EROFS); /* nothing has changed */
}

static void refuse_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi)
{
	(void)fuse_reply_err(req, EROFS); /* nothing has changed */
}

static const struct inode_ops history_ops = {
	.lookup = lookup,
	.list_later = list_later,
	.unlink = refuse_removal,
	.rmdir = refuse_removal,
	.has_name = history_has_name,
	.create_errno = EROFS,
	.getattr = history_getattr,
	.forget = history_forget,
	.save = history_save,
	.setattr = refuse_setattr,
	.readlink = read_link,
	.open = open_file,
	.read = read_file,
	.flock = lock_file,
	.setlk = lock_range,
	.getlk = test_range,
};

/* --- the mount -------------------------------------------------------------------------------- */

bool fs_history_takes_lookup(struct fs *fs, fuse_req_t req, const char *name)
{
	if (strcmp(name, "history") != 0) {
		return false;
	}
	history_reply_entry(fs, req, 0, (struct core_name){"", 0}, &plain_dir);
	return true;
}

void fs_history_open(struct fs *fs)
{
	fs->history_state = xcalloc(1, sizeof(*fs->history_state));
	fs->history_state->ops = &history_ops;
}

void fs_history_shutdown(struct fs *fs)
{
	history_requests_shutdown(fs);
	history_inodes_free(fs);
}
