/*
 * dir.c - cache/ and the directories in it: names, and what changes them.
 *
 * Every node has all names in memory. The kernel looks each name up at each path walk, so it
 * never uses one that another node has removed. A change of names waits for a
 * majority for three seconds at most, as the kernel keeps the directory locked meanwhile. A program
 * can go on using an open file that was renamed or removed.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "include/coordfs/catch_up.h"
#include "include/coordfs/util.h"
#include "fs/cache/ephemeral.h"
#include "fs/base/dir.h"

/* Without it, the kernel asks several times for a directory's attributes during one path walk. */
#define DIR_ATTR_TIMEOUT_S 0.1
/* The kernel can check the mode of a value that another user is creating when it is visible.
 * Arbitrary. */
#define HIDDEN_MOST_MS 1000
#define HIDDEN_LOOK_MS 10

uint64_t cached_dir_file(const struct fs *fs, struct inode *dir)
{
	return dir == &fs->cache ? CORE_CACHE_ROOT : cached_inode_of(dir)->of->file;
}

static struct core_name name_of(const char *name)
{
	return (struct core_name){.bytes = name, .len = strlen(name)};
}

/* --- lookup --------------------------------------------------------------------------------- */

static void reply_entry(struct cached_op *op, struct cached_inode *c,
	const struct core_cache_info *info, double timeout)
{
	struct fuse_entry_param entry = {.ino = c->inode.id, .attr_timeout = timeout};

	if (info->directory && !c->may_not_have_moved && !c->is_substitute) {
		entry.attr_timeout = DIR_ATTR_TIMEOUT_S;
	}
	cached_stat(c, info, &entry.attr);
	if (fuse_reply_entry(op->req, &entry) != 0) {
		cached_inode_forget(op->fs, c, 1); /* the kernel does not know the inode */
	} else {
		cached_answered(c, timeout);
	}
}

enum status cached_reply_entry(struct cached_op *op, struct core_cache_info *info)
{
	struct cached_inode *c = cached_inode_get(op, info);
	enum status st = info->directory ? ST_OK : cached_show(op, c, info);

	if (st != ST_OK) {
		cached_inode_forget(op->fs, c, 1);
		return st;
	}
	c->naming = CACHED_NAME_CONFIRMED;
	/* Only the answer to a lookup is ignored by the kernel if an invalidation overtakes it. */
	reply_entry(op, c, info,
		op->kind == CACHED_LOOKUP && !info->directory ? cached_timeout(op, c, info) : 0);
	return ST_OK;
}

/* Answers with what this node last knew of the name. When the program uses the value, the kernel
 * asks again, without the directory's lock: see naming.c. */
static enum status lookup_late(struct cached_op *op, struct core_cache_info *known)
{
	struct cached_inode *c;

	if (known->file == 0 || known->hidden || !core_has_caught_up(op->fs->o.core)) {
		return ST_TIMEOUT;
	}
	known->data = NULL; /* may be older than what the readers have */
	c = cached_inode_get(op, known);
	cached_mark_unconfirmed(op, c);
	if (!known->directory) {
		cached_show_at_once(c, known);
	}
	reply_entry(op, c, known, 0);
	return ST_OK;
}

/* Has the lookup waited for too long, or has this node no lease but an old answer? */
static bool is_late(const struct cached_op *op, const struct core_cache_info *known)
{
	struct core *core = op->fs->o.core;

	return op->late || (known->file != 0 && !known->hidden && core_has_caught_up(core) &&
				   core_cache_lease_end_ms(core) == 0);
}

static void lookup_caught_up(struct fs *fs, const struct catch_up_call *call);

/* The core answers without a line for directories, and for symbolic links that this client has no
 * right to. So a lookup of one catches up, unless the node has the line of the name. That line
 * covers a directory's name, owner and mode, but not its time. */
static enum status lookup_in_memory(struct cached_op *op, struct core_cache_info *info)
{
	char name[CORE_NAME_MAX + 1] = "";
	const struct catch_up_call call = {.req = op->req, .dir = op->parent, .name = name};
	const bool has_line = core_cache_is_current(op->fs->o.core, op->dir, op->name);

	if (!has_line && !op->lookup.caught_up) {
		memcpy(name, op->name.bytes, op->name.len);
		cached_stat_ahead(op->fs, op->dir);
		catch_up(op->fs, &call, lookup_caught_up);
		return ST_OK;
	}
	op->sleeps_ms = cached_dir_must_wait(op, info->file);
	if (op->sleeps_ms != 0) {
		return ST_WAITING;
	}
	return !has_line && op->late ? lookup_late(op, info) : cached_reply_entry(op, info);
}

static enum status lookup_found(struct cached_op *op, struct core_cache_info *info)
{
	const enum cached_naming path = cached_naming_of_path(op->fs, op->parent);
	struct core_cache_info unused;

	if (path == CACHED_NAME_WRONG) {
		return ST_STALE;
	}
	if (path == CACHED_NAME_UNCONFIRMED && !info->directory) {
		return lookup_late(op, info);
	}
	if (info->directory ||
		(info->symlink && !core_cache_peek(op->fs->o.core, info->file, &unused))) {
		return lookup_in_memory(op, info);
	}
	return cached_reply_entry(op, info);
}

/* A name is missing only if the path to it is right. */
static enum status lookup_missed(struct cached_op *op)
{
	const enum status st = cached_check_path(op, op->parent);

	return st == ST_OK ? ST_NOT_FOUND : st;
}

static enum status lookup_run(struct cached_op *op)
{
	struct core_cache_info info = {.file = 0};
	enum status st = core_cache_find(op->fs->o.core, op->dir, op->name, &info);

	st = cached_is_enough(op, st, &info);
	if (st == ST_WAITING && info.file != 0 && !op->lookup.missed) {
		op->lookup.missed = true;
		cached_stat_ahead(op->fs, op->dir);
	}
	if (st == ST_OK && (info.hidden || cached_is_unfilled(op->fs, &info))) {
		st = ST_NOT_FOUND; /* another program is just creating it */
	}
	if (st == ST_NOT_FOUND) {
		return lookup_missed(op);
	}
	if (st == ST_OK) {
		st = lookup_found(op, &info);
	}
	if (st == ST_WAITING && op->parks_on == NULL && op->sleeps_ms == 0 && is_late(op, &info)) {
		return lookup_late(op, &info);
	}
	return st;
}

static void start_lookup(struct fs *fs, const struct catch_up_call *call, bool caught_up)
{
	struct cached_op op = {.fs = fs,
		.kind = CACHED_LOOKUP,
		.req = call->req,
		.run = lookup_run,
		.no_bytes = true,
		.late = call->is_behind,
		.lookup.caught_up = caught_up,
		.parent = call->dir,
		.dir = cached_dir_file(fs, call->dir),
		.name = name_of(call->name)};

	cached_op_start(&op);
}

static void lookup_caught_up(struct fs *fs, const struct catch_up_call *call)
{
	start_lookup(fs, call, true);
}

static void dir_lookup(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	start_lookup(fs, &(struct catch_up_call){.req = req, .dir = dir, .name = name}, false);
}

static uint64_t parent_st_ino(struct fs *fs, struct inode *dir)
{
	struct core_cache_info info;

	if (dir == &fs->cache) {
		return INO_ROOT;
	}
	(void)core_cache_info(fs->o.core, cached_dir_file(fs, dir), &info); /* removed: dir 0 */
	return info.dir > CORE_CACHE_ROOT ? cached_listed_ino(fs, info.dir) : INO_CACHE;
}

struct copying {
	struct fs *fs;
	struct dir_snapshot *to;
};

static void copy_name(void *arg, const struct core_cache_entry *e)
{
	const struct copying *c = arg;
	char text[CORE_NAME_MAX + 1];

	memcpy(text, e->name.bytes, e->name.len);
	text[e->name.len] = '\0';
	dir_snapshot_add(c->to, text, cached_listed_ino(c->fs, e->file),
		e->directory ? S_IFDIR
		: e->symlink ? S_IFLNK
			     : S_IFREG);
}

static bool dir_list(struct fs *fs, struct inode *dir, struct dir_snapshot *l)
{
	const uint64_t file = cached_dir_file(fs, dir);

	cached_note_listing(fs, file);
	if (l->copied.len == 0) {
		dir_snapshot_add(l, "..", parent_st_ino(fs, dir), S_IFDIR);
	}
	return core_cache_list(
		fs->o.core, file, &l->copied, DIR_SLICE_NAMES, copy_name, &(struct copying){fs, l});
}

/* --- create --------------------------------------------------------------------------------- */

/* A directory may pass on its group: inode(7), S_ISGID. */
static void inherit(const struct cached_op *op, mode_t mode, struct core_cache_attr *attr)
{
	struct core_cache_info dir;

	if (core_cache_info(op->fs->o.core, op->dir, &dir) == ST_OK && dir.attr.mode & S_ISGID) {
		attr->gid = dir.attr.gid;
		attr->mode |= S_ISDIR(mode) ? S_ISGID : 0;
	}
}

struct core_cache_op *cached_ask_create(struct cached_op *op)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(op->req);
	const bool opens = op->kind == CACHED_CREATE;
	const mode_t mode = opens ? op->open.mode : op->make.mode;
	struct core_cache_create request = {
		.dir = op->dir,
		.name = op->name,
		.directory = S_ISDIR(mode),
		.exclusive = !opens || (op->open.fi.flags & O_EXCL) != 0,
		.hidden = opens,
		.symlink = opens ? (struct core_name){NULL, 0} : op->make.target,
		.attr = {.mode = mode & CORE_MODE_MAX,
			.uid = ctx->uid,
			.gid = ctx->gid,
			.mtime_ns = fs_now_ns(op->fs)},
	};

	inherit(op, mode, &request.attr);
	return core_cache_create(op->fs->o.core, &request, cached_op_answer, op);
}

/* Another program may have made the value since the kernel looked for the name. The kernel does not
 * check then whether that value may be opened, so this does, for its owner. */
static bool may_open(const struct cached_op *op, const struct core_cache_info *info)
{
	int mode = op->open.fi.flags & O_ACCMODE;
	mode_t needs = (mode != O_WRONLY ? S_IRUSR : 0) | (mode != O_RDONLY ? S_IWUSR : 0);

	if (info->hidden) { /* it is being created */
		mode_t all = needs | needs >> 3 | needs >> 6;

		return info->attr.uid == fuse_req_ctx(op->req)->uid ||
		       fuse_req_ctx(op->req)->uid == 0 || (info->attr.mode & all) == all;
	}
	return !info->directory && !info->symlink && info->attr.uid == fuse_req_ctx(op->req)->uid &&
	       (info->attr.mode & needs) == needs;
}

static void reply_created(struct cached_op *op, struct core_cache_info *info, bool empties)
{
	struct fs *fs = op->fs;
	struct cached_inode *c = cached_inode_get(op, info);
	struct cached_handle *h = cached_handle_new(
		fs, c, (uint32_t)fuse_req_ctx(op->req)->pid, op->open.fi.flags | O_TRUNC, false);
	struct fuse_entry_param entry = {.ino = c->inode.id};

	c->of->written_here = empties ? info->attr.mtime_ns : c->of->written_here;
	c->of->version_here = empties ? info->version : c->of->version_here;
	h->was = TAKE(op->open.was);
	h->was_version = op->open.was_version;
	if (empties) {
		cached_opened_empty(fs, h);
	}
	c->naming = CACHED_NAME_CONFIRMED;
	cached_show_change(c, info);
	kernel_size_is(&c->size, info->size);
	cached_stat(c, info, &entry.attr);
	op->open.fi.fh = h->id;
	op->open.fi.direct_io = 1;
	if (fuse_reply_create(op->req, &entry, &op->open.fi) != 0) {
		cached_handle_free(fs, h, false); /* neither RELEASE nor FORGET will come */
		cached_inode_forget(fs, c, 1);
	}
}

static enum status create_run(struct cached_op *op);

static enum status created_run(struct cached_op *op)
{
	struct core *core = op->fs->o.core;
	struct core_cache_change empty = {.resize = true, .hold = true};
	struct core_cache_info info;
	enum status st = core_cache_info(core, op->file, &info);
	bool empties;

	if (st == ST_NOT_FOUND) {
		return create_run(op); /* another program has removed it already */
	}
	if (st == ST_OK && !may_open(op, &info)) {
		op->open.hidden_ms =
			op->open.hidden_ms != 0 ? op->open.hidden_ms : uv_now(op->fs->loop);
		if (info.hidden && uv_now(op->fs->loop) < op->open.hidden_ms + HIDDEN_MOST_MS) {
			op->sleeps_ms = HIDDEN_LOOK_MS; /* its creator shows it soon */
			return ST_WAITING;
		}
		return info.hidden ? ST_DENIED : ST_STALE; /* the kernel looks it up */
	}
	if (st != ST_OK) {
		return st;
	}
	empties = info.hidden || (op->open.fi.flags & O_TRUNC) != 0;
	empty.continues = (op->open.fi.flags & (O_TRUNC | O_EXCL)) == 0;
	if (!info.hidden && empties) {
		core_data_unref(op->open.was);
		op->open.was = core_data_ref(info.data);
		op->open.was_version = info.version;
		empty.clears_setid = fuse_req_ctx(op->req)->uid != 0;
	}
	st = empties ? cached_own_change(op->fs, op->file, &empty, &info) : ST_OK;
	if (st == ST_OK) {
		op->open.made = 0;
		reply_created(op, &info, empties);
	}
	return st;
}

static enum status created(struct cached_op *op, enum status st, uint64_t file)
{
	op->open.made = 0;
	if (st != ST_OK) {
		return st;
	}
	op->file = op->open.made = file;
	op->has_acted = op->change = true;
	return created_run(op);
}

static enum status create_run(struct cached_op *op)
{
	op->ask = cached_ask_create;
	op->decided = created;
	op->run = created_run;
	return ST_WAITING;
}

static void dir_create(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
	mode_t mode, struct fuse_file_info *fi)
{
	struct cached_op op = {.fs = fs,
		.kind = CACHED_CREATE,
		.req = req,
		.run = create_run,
		.parent = dir,
		.dir = cached_dir_file(fs, dir),
		.name = name_of(name),
		.open = {.fi = *fi, .mode = S_IFREG | (mode & CORE_MODE_MAX)}};

	cached_op_start(&op);
}

/* --- unlink, rmdir, rename ------------------------------------------------------------------ */

static struct core_cache_op *ask_remove(struct cached_op *op)
{
	struct core_cache_op *asked = core_cache_remove(
		op->fs->o.core, op->dir, op->name, op->kind == CACHED_RMDIR, cached_op_answer, op);

	core_cache_ask_first(asked, cached_may_take_names);
	return asked;
}

static enum status names_changed(struct cached_op *op, enum status st, uint64_t file)
{
	(void)file;
	if (st == ST_OK) {
		(void)fuse_reply_err(op->req, 0); /* done, even if the caller is gone */
	}
	return st;
}

static enum status remove_run(struct cached_op *op)
{
	op->ask = ask_remove;
	op->decided = names_changed;
	return ST_WAITING;
}

static void start_remove(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
	enum cached_op_kind kind)
{
	struct cached_op op = {.fs = fs,
		.kind = kind,
		.req = req,
		.run = remove_run,
		.parent = dir,
		.dir = cached_dir_file(fs, dir),
		.name = name_of(name)};

	cached_op_start(&op);
}

static void dir_unlink(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	start_remove(fs, req, dir, name, CACHED_UNLINK);
}

static void dir_rmdir(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	start_remove(fs, req, dir, name, CACHED_RMDIR);
}

static struct core_cache_op *ask_rename(struct cached_op *op)
{
	const struct core_cache_rename request = {
		.from_dir = op->dir,
		.from = op->name,
		.to_dir = op->rename.dir,
		.to = op->rename.name,
		.no_replace = (op->rename.flags & RENAME_NOREPLACE) != 0,
		.exchange = (op->rename.flags & RENAME_EXCHANGE) != 0,
	};

	struct core_cache_op *asked =
		core_cache_rename(op->fs->o.core, &request, cached_op_answer, op);

	core_cache_ask_first(asked, cached_may_take_names);
	return asked;
}

static enum status renamed(struct cached_op *op, enum status st, uint64_t file)
{
	if (st == ST_OK) {
		cached_dirs_renamed(op);
	}
	return names_changed(op, st, file);
}

static enum status rename_run(struct cached_op *op)
{
	op->ask = ask_rename;
	op->decided = renamed;
	return ST_WAITING;
}

static void dir_rename(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
	struct inode *new_dir, const char *new_name, unsigned flags)
{
	struct cached_op op = {.fs = fs,
		.kind = CACHED_RENAME,
		.req = req,
		.run = rename_run,
		.parent = dir,
		.dir = cached_dir_file(fs, dir),
		.name = name_of(name),
		.rename = {.parent = new_dir, .name = name_of(new_name), .flags = flags}};
	int bad = new_dir->ops != &cached_dir_ops ? EXDEV : 0;

	if (bad == 0 && flags != 0 && flags != RENAME_NOREPLACE && flags != RENAME_EXCHANGE) {
		bad = EINVAL;
	}
	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was moved */
		return;
	}
	op.rename.dir = cached_dir_file(fs, new_dir);
	cached_op_start(&op);
}

/* --- attributes ----------------------------------------------------------------------------- */

static enum status getattr_run(struct cached_op *op)
{
	struct core_cache_info info;
	struct stat attr;
	enum status st = core_cache_info(op->fs->o.core, op->file, &info);

	if (st == ST_NOT_FOUND) { /* the directory was removed while it is in use */
		op->inode->of->gone = true;
		info = (struct core_cache_info){
			.file = op->file, .directory = true, .attr = op->inode->attr};
		st = ST_OK;
	}
	if (st == ST_OK) {
		cached_stat(op->inode, &info, &attr);
		(void)fuse_reply_attr(
			op->req, &attr, DIR_ATTR_TIMEOUT_S); /* the caller may be gone */
	}
	return st;
}

static void root_getattr(struct fs *fs, fuse_req_t req)
{
	struct core_cache_info info;
	struct stat st;

	fixed_stat(fs, &fs->cache, PUBLIC_DIR_MODE, &st);
	if (core_cache_info(fs->o.core, CORE_CACHE_ROOT, &info) == ST_OK &&
		info.attr.mtime_ns != 0) {
		st.st_atim = st.st_ctim = st.st_mtim = timespec_of(info.attr.mtime_ns);
	}
	(void)fuse_reply_attr(req, &st, DIR_ATTR_TIMEOUT_S); /* the caller may be gone */
}

static void dir_getattr(struct fs *fs, fuse_req_t req, struct inode *dir)
{
	struct cached_op op = {.fs = fs,
		.kind = CACHED_DIR_GETATTR,
		.req = req,
		.run = getattr_run,
		.file = cached_dir_file(fs, dir)};

	if (dir == &fs->cache) {
		root_getattr(fs, req);
		return;
	}
	op.inode = cached_inode_of(dir);
	cached_dir_used(&op, op.inode);
	cached_op_start(&op);
}

/* core_cache_may_fn */
static enum status may_set_attr(void *arg)
{
	const struct cached_op *op = arg;
	struct core_cache_info now;

	return core_cache_info(op->fs->o.core, op->file, &now) == ST_OK
		       ? cached_check_owner(op, &now)
		       : ST_OK;
}

static struct core_cache_op *ask_set_attr(struct cached_op *op)
{
	struct core_cache_attr attr;
	unsigned set = cached_attr_of(op, &attr);
	struct core_cache_op *asked =
		core_cache_set_attr(op->fs->o.core, op->file, set, &attr, cached_op_answer, op);

	if (cached_is_for_owner(op, set)) {
		core_cache_ask_first(asked, may_set_attr);
	}
	return asked;
}

static enum status attr_set(struct cached_op *op, enum status st, uint64_t file)
{
	struct core_cache_attr attr;
	unsigned set = cached_attr_of(op, &attr);

	(void)file;
	if (st == ST_NOT_FOUND) { /* as in getattr_run() */
		core_cache_attr_set(&op->inode->attr, set, &attr);
		st = ST_OK;
	}
	op->has_acted = true;
	return st == ST_OK ? getattr_run(op) : st;
}

static enum status setattr_run(struct cached_op *op)
{
	struct core_cache_attr attr;

	if (cached_attr_of(op, &attr) == 0) {
		return getattr_run(op);
	}
	op->ask = ask_set_attr;
	op->decided = attr_set;
	return ST_WAITING;
}

static void dir_setattr(struct fs *fs, fuse_req_t req, struct inode *dir, struct stat *attr,
	int to_set, struct fuse_file_info *fi)
{
	struct cached_op op = {.fs = fs,
		.kind = CACHED_SETATTR,
		.req = req,
		.run = setattr_run,
		.file = cached_dir_file(fs, dir),
		.setattr = {.attr = *attr, .to_set = to_set}};

	if (dir == &fs->cache) {
		fixed_setattr(fs, req, dir, attr, to_set, fi);
		return;
	}
	op.inode = cached_inode_of(dir);
	op.setattr.owner_told = op.inode->attr.uid;
	cached_op_start(&op);
}

static void dir_forget(struct fs *fs, struct inode *dir, uint64_t nlookup)
{
	if (dir != &fs->cache) {
		cached_inode_forget(fs, cached_inode_of(dir), nlookup);
	}
}

static bool dir_has_name(struct fs *fs, struct inode *dir, const char *name)
{
	return core_cache_may_have(fs->o.core, cached_dir_file(fs, dir), name_of(name));
}

const struct inode_ops cached_dir_ops = {
	.has_name = dir_has_name,
	.getattr = dir_getattr,
	.setattr = dir_setattr,
	.forget = dir_forget,
	.save = cached_save,
	.lookup = dir_lookup,
	.list = dir_list,
	.create = dir_create,
	.mkdir = cached_mkdir,
	.unlink = dir_unlink,
	.rmdir = dir_rmdir,
	.rename = dir_rename,
	.link = cached_link,
	.symlink = cached_symlink,
	.mknod = cached_mknod,
};
