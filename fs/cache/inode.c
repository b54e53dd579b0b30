/*
 * inode.c - inodes of values and directories, and values that have lost their name: see cache.h.
 */
#include <utlist.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "include/coordfs/problem.h"
#include "include/coordfs/util.h"
#include "fs/base/st_ino.h"
#include "fs/cache/ephemeral.h"
#include "fs/takeover/saved.h"

/* With a store: the bytes of a removed value up to this size are fetched for a program that has
 * looked its name up, and may be about to open it. For larger ones the kernel repeats the open. */
#define FETCHED_MAX (64u << 10)

uint64_t cached_st_ino(uint64_t file)
{
	return ST_INO_VALUES | file;
}

/* --- files and their inodes ----------------------------------------------------------------- */

struct cached_file *cached_file_find(struct fs *fs, uint64_t file)
{
	return TABLE_FIND(fs->cached_state->files, file);
}

struct cached_file *cached_file_get(struct fs *fs, uint64_t file)
{
	return TABLE_GET(fs->cached_state->files, file, file);
}

/* A number that no inode of the value has. */
static uint64_t unused_ino(const struct cached_file *f)
{
	uint64_t ino = cached_st_ino(f->file);
	const struct cached_inode *c;

	for (;; ino = st_ino_of_hash(XXH3_64bits(&ino, sizeof(ino)))) {
		DL_SEARCH_SCALAR(f->inodes, c, inode.st_ino, ino);
		if (c == NULL || c->type == S_IFDIR) {
			return ino;
		}
	}
}

void cached_inode_renumber(struct cached_inode *c)
{
	if (c->inode.st_ino >= ST_INO_END && c->handles == NULL &&
		(c->type != S_IFDIR || !dir_is_open(c->fs, &c->inode))) {
		c->inode.st_ino = unused_ino(c->of);
		save_object(c->fs, c->inode.id, 0, 0);
	}
}

uint64_t cached_listed_ino(struct fs *fs, uint64_t file)
{
	const struct cached_file *f = cached_file_find(fs, file);

	if (f == NULL) {
		return cached_st_ino(file);
	}
	return f->current != NULL ? f->current->inode.st_ino : unused_ino(f);
}

static void name_is(struct cached_inode *c, uint64_t dir, struct core_name name)
{
	if (c->naming == CACHED_NAME_UNCONFIRMED && !cached_is_called(c, dir, name)) {
		c->naming = CACHED_NAME_WRONG;
	}
	c->dir = dir;
	c->name = xrealloc(c->name, name.len + 1);
	memcpy(c->name, name.bytes, name.len);
	c->name[name.len] = '\0';
	c->name_len = name.len;
}

struct cached_inode *cached_inode_new(
	struct fs *fs, uint64_t file, mode_t type, uint64_t dir, struct core_name name)
{
	struct cached_file *f = cached_file_get(fs, file);
	struct cached_inode *c = xcalloc(1, sizeof(*c));

	c->type = type;
	c->inode.ops = type == S_IFDIR ? &cached_dir_ops : &cached_file_ops;
	c->inode.st_ino = unused_ino(f);
	c->of = f;
	c->fs = fs;
	c->job.lookup = cached_size_lookup;
	c->job.done = cached_invalidated;
	name_is(c, dir, name);
	DL_APPEND(f->inodes, c);
	return c;
}

bool cached_is_called(const struct cached_inode *c, uint64_t dir, struct core_name name)
{
	return c->dir == dir && c->name_len == name.len &&
	       memcmp(c->name, name.bytes, name.len) == 0;
}

void cached_inode_renamed(struct cached_inode *c, uint64_t dir, struct core_name name)
{
	name_is(c, dir, name);
	save_object(c->fs, c->inode.id, 0, 0);
}

struct cached_inode *cached_dir_at(
	struct fs *fs, uint64_t file, uint64_t parent_id, struct core_name name)
{
	const uint64_t dir = cached_dir_file(fs, ids_get(&fs->inodes, parent_id));
	struct cached_file *f = cached_file_get(fs, file);

	if (f->current == NULL) {
		f->current = cached_inode_new(fs, file, S_IFDIR, dir, name);
		f->current->inode.id = f->current->job.ino =
			ids_new(&fs->inodes, &f->current->inode);
	}
	name_is(f->current, dir, name);
	f->current->parent = parent_id;
	return f->current;
}

bool cached_is_known(
	struct fs *fs, const struct core_cache_info *info, uint64_t dir, struct core_name name)
{
	const struct cached_file *f = cached_file_find(fs, info->file);
	const struct cached_inode *c = f != NULL ? f->inodes : NULL;

	while (c != NULL && (c->nlookup == 0 || c->attr.uid != info->attr.uid ||
				    !cached_is_called(c, dir, name))) {
		c = c->next;
	}
	return c != NULL;
}

static bool needs_new_inode(
	const struct cached_op *op, struct cached_inode *c, const struct core_cache_info *info)
{
	if (c->type != S_IFREG && cached_is_misnamed(op, c)) {
		return true;
	}
	return !info->directory && cached_is_replaced(c, info);
}

struct cached_inode *cached_inode_for(
	const struct cached_op *op, const struct core_cache_info *info)
{
	mode_t type = info->symlink ? S_IFLNK : S_IFREG;
	struct cached_inode *c;

	if (info->directory) {
		type = S_IFDIR;
	}
	c = cached_inode_new(op->fs, info->file, type, op->dir, op->name);
	c->inode.id = c->job.ino = ids_new(&op->fs->inodes, &c->inode);
	kernel_size_is(&c->size, info->size); /* the kernel builds it from this */
	c->attr.uid = c->former_uid = info->attr.uid;
	return c;
}

/* Lookups no longer return the inode. Events still reach it, unless it is a directory. */
static void retire(struct fs *fs, struct cached_inode *c)
{
	c->of->current = NULL;
	save_object(fs, c->inode.id, 0, 0);
	if (c->type == S_IFDIR && !fs->o.no_inotify && !fs->o.read_only) {
		core_problem_occurred(fs->o.core, PROBLEM_NO_INOTIFY,
			"a directory was renamed while this machine had no leader, so watches in "
			"and below it hear nothing more. Restart their programs");
	}
}

struct cached_inode *cached_inode_get(struct cached_op *op, const struct core_cache_info *info)
{
	struct fs *fs = op->fs;
	struct cached_file *f = cached_file_get(fs, info->file);
	struct cached_inode *c = f->current;

	if (c != NULL && needs_new_inode(op, c, info)) {
		retire(fs, TAKE(c));
	}
	if (c == NULL) {
		c = f->current = cached_inode_for(op, info);
	}
	if (info->directory) {
		c = cached_dir_look_up(op, info, c);
	}
	if (!cached_is_called(c, op->dir, op->name)) {
		name_is(c, op->dir, op->name);
	}
	if (!info->directory) {
		cached_note_lookup(op, c);
	}
	c->nlookup++;
	return c;
}

static void file_put(struct fs *fs, struct cached_file *f)
{
	if (f->inodes == NULL) {
		HASH_DEL(fs->cached_state->files, f);
		core_data_unref(f->data);
		free(f);
	}
}

void cached_inode_used(struct fs *fs, struct cached_inode *c)
{
	struct cached_file *f = c->of;

	cached_inode_check(c);
	if (c->nlookup > 0 || c->handles != NULL || invalidation_is_running(&c->invalidation)) {
		return; /* the end of an invalidation calls this again */
	}
	ASSERT(c->parked == NULL);
	callers_clear(&c->callers);
	f->current = f->current == c ? NULL : f->current;
	core_cache_dropped(fs->o.core, &c->keep); /* the kernel has forgotten it */
	DL_DELETE(f->inodes, c);
	core_data_unref(c->view);
	unsave_inode(fs, c->inode.id);
	ids_free(&fs->inodes, c->inode.id);
	free(c->name);
	free(c);
	file_put(fs, f);
}

void cached_inode_forget(struct fs *fs, struct cached_inode *c, uint64_t nlookup)
{
	/* Kernels never forget more lookups than there were; if one does, stay at zero. */
	c->nlookup -= MIN(nlookup, c->nlookup);
	cached_inode_used(fs, c);
}

/* --- what is known -------------------------------------------------------------------------- */

/* The handle that has seen the latest version. */
static const struct cached_handle *newest_seen(const struct cached_file *f)
{
	const struct cached_handle *h, *newest = NULL;
	const struct cached_inode *c;

	DL_FOREACH (f->inodes, c) {
		DL_FOREACH (c->handles, h) {
			if (h->seen != NULL &&
				(newest == NULL || h->seen_version > newest->seen_version)) {
				newest = h;
			}
		}
	}
	return newest;
}

static void keep_last_value(
	struct cached_file *f, const struct core_cache_attr *attr, const struct core_data *data)
{
	core_data_unref(f->data);
	f->data = core_data_ref(data);
	f->attr = *attr;
	f->attr.generation = MAX(attr->generation, CORE_FIRST_GENERATION);
}

bool cached_file_is_open(const struct cached_file *f)
{
	const struct cached_inode *c = f->inodes;

	while (c != NULL && c->handles == NULL) {
		c = c->next;
	}
	return c != NULL;
}

void cached_file_keeps(struct cached_file *f, uint64_t version)
{
	struct cached_inode *c;

	if (f->kept_version != version) {
		f->kept_version = version;
		DL_FOREACH (f->inodes, c) {
			cached_save(c->fs, &c->inode, NULL, 0);
		}
	}
}

/* After a crash, the log and the readers may have older bytes than the predecessor had. */
static void keep_unless_older(struct cached_file *f, uint64_t version,
	const struct core_cache_attr *attr, const struct core_data *data)
{
	if (version >= f->kept_version) {
		keep_last_value(f, attr, data);
		cached_file_keeps(f, version);
	}
}

/* The value has lost its name. Its open handles continue with `last` or, if that is newer, with
 * what one of them has seen. `last` NULL: nothing more is known. Returns what
 * core_listener.cache_gone() has to. */
static bool file_gone(struct fs *fs, uint64_t file, const struct core_cache_info *last)
{
	struct cached_file *f = cached_file_find(fs, file);
	const struct cached_handle *h;

	if (f == NULL || f->gone) {
		return false;
	}
	h = newest_seen(f);
	if (last != NULL && last->data == NULL) {
		if (h == NULL || h->seen_version < last->version) {
			return cached_file_is_open(f) || last->size <= FETCHED_MAX;
		}
		last = NULL; /* a handle here has it */
	}
	f->gone = true;
	/* Unless it is hidden, its creator or remover had shown it to others. */
	f->lost = last != NULL && last->hidden && !cached_ephemeral_has_copy(fs, f);
	if (h != NULL &&
		(last == NULL || h->seen_version > last->version || cached_is_unfilled(fs, last))) {
		keep_unless_older(f, h->seen_version, &h->seen_attr, h->seen);
	} else if (last != NULL) {
		keep_unless_older(f, last->version, &last->attr, last->data);
	}
	fs->keeps_removed(fs, f->data != NULL ? core_data_size(f->data) : 0);
	return false;
}

/* Programs that have an ephemeral value open go on reading its former bytes while it is empty. */
static void hide_emptiness(const struct cached_file *f, struct core_cache_info *info)
{
	const struct cached_handle *h = newest_seen(f);

	if (h != NULL) {
		info->data = h->seen;
		info->size = core_data_size(h->seen);
		info->version = h->seen_version;
		info->attr.generation = h->seen_attr.generation;
	}
}

enum status cached_file_info(struct fs *fs, struct cached_file *f, struct core_cache_info *ret_info)
{
	struct core_cache_info copy;

	if (!f->gone) {
		enum status st = core_cache_info(fs->o.core, f->file, ret_info);

		if (st == ST_OK && cached_is_unfilled(fs, ret_info)) {
			hide_emptiness(f, ret_info);
		}
		if (st != ST_NOT_FOUND) {
			return st;
		}
		(void)file_gone(fs, f->file, NULL); /* removed while nobody told us */
	}
	if (core_ephemeral_copy(fs->o.core, f->file, &copy)) {
		keep_last_value(f, &copy.attr, copy.data);
	}
	if (f->data == NULL) {
		return ST_STALE;
	}
	*ret_info = (struct core_cache_info){
		.file = f->file, .attr = f->attr, .size = core_data_size(f->data), .data = f->data};
	return ST_OK;
}

enum status cached_op_info(struct cached_op *op, struct core_cache_info *ret_info)
{
	return cached_is_enough(op, cached_file_info(op->fs, op->inode->of, ret_info), ret_info);
}

/* Times before 1970 become 1970. */
static uint64_t time_to_set(const struct fs *fs, const struct timespec *t, bool now)
{
	if (now) {
		return fs_now_ns(fs);
	}
	return t->tv_sec < 0 ? 1 : MAX(ns_of(*t), 1);
}

unsigned cached_attr_of(const struct cached_op *op, struct core_cache_attr *ret_attr)
{
	const struct stat *attr = &op->setattr.attr;
	const int to_set = op->setattr.to_set;
	unsigned set = 0;

	set |= (to_set & FUSE_SET_ATTR_MODE) != 0 ? CORE_CACHE_SET_MODE : 0;
	set |= (to_set & FUSE_SET_ATTR_UID) != 0 ? CORE_CACHE_SET_UID : 0;
	set |= (to_set & FUSE_SET_ATTR_GID) != 0 ? CORE_CACHE_SET_GID : 0;
	*ret_attr = (struct core_cache_attr){
		.mode = attr->st_mode & CORE_MODE_MAX, .uid = attr->st_uid, .gid = attr->st_gid};
	if ((to_set & (FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW)) != 0) {
		set |= CORE_CACHE_SET_MTIME;
		ret_attr->mtime_ns = time_to_set(
			op->fs, &attr->st_mtim, (to_set & FUSE_SET_ATTR_MTIME_NOW) != 0);
	}
	if ((to_set & (FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_ATIME_NOW)) != 0) {
		set |= CORE_CACHE_SET_ATIME;
		ret_attr->atime_ns = time_to_set(
			op->fs, &attr->st_atim, (to_set & FUSE_SET_ATTR_ATIME_NOW) != 0);
	}
	return set;
}

/* core_listener.cache_lost: the handles of the value report the loss. */
static void on_lost(void *ctx, uint64_t file)
{
	struct fs *fs = ctx;
	struct cached_file *f = cached_file_find(fs, file);
	struct cached_handle *h;
	struct cached_inode *c;

	DL_FOREACH (f == NULL ? NULL : f->inodes, c) {
		c->may_be_lost = true;
		DL_FOREACH (c->handles, h) {
			if (!cached_ephemeral_has_copy(fs, f)) {
				handle_lose(&h->changes);
			}
			h->seen_attr.generation = CACHED_LOST_GENERATION;
			cached_save(fs, &c->inode, h, 0);
		}
	}
}

/* --- begin, end ----------------------------------------------------------------------------- */

static bool on_gone(void *ctx, const struct core_cache_info *last)
{
	return file_gone(ctx, last->file, last);
}

void fs_cache_open(struct fs *fs, struct core_listener *l)
{
	fs->cached_state = xcalloc(1, sizeof(*fs->cached_state));
	fs_add_timer(fs, &fs->cached_state->check);
	fs->lock_waits = cached_lock_waits;
	l->cache_drop = cached_recall;
	l->cache_lost = on_lost;
	l->cache_gone = on_gone;
	l->prepare_grant = cached_prepare_grant;
	cached_ephemeral_listen(l);
}

void fs_cache_shutdown(struct fs *fs)
{
	struct cached_file *f, *f_next;
	struct cached_inode *c, *c_next;
	struct cached_handle *h, *h_next;

	cached_ops_shutdown(fs);
	cached_naming_shutdown(fs);
	cached_killed_shutdown(fs);
	HASH_ITER (hh, fs->cached_state->files, f, f_next) {
		DL_FOREACH_SAFE (f->inodes, c, c_next) {
			c->nlookup++; /* keeps the inode until its handles are closed */
			c->invalidation = (struct invalidation){.state = INODE_IDLE};
			DL_FOREACH_SAFE (c->handles, h, h_next) {
				cached_handle_free(fs, h, true);
			}
		}
		DL_FOREACH_SAFE (f->inodes, c, c_next) {
			cached_inode_forget(fs, c, c->nlookup); /* the last frees `f` */
		}
	}
	uv_close((uv_handle_t *)&fs->cached_state->check, fs_handle_closed);
}
