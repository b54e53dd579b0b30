/*
 * inode.c - inodes of values and directories, and what the kernel keeps of them: see cache.h.
 *
 * The kernel keeps pages and attributes under the core's struct core_keep. When the core wants them
 * back (on_drop()), the notifier tells the kernel. A page that is read meanwhile may arrive after
 * that, so the kernel is then told once more. Requests for attributes wait meanwhile: of two
 * answers that cross, the kernel would use the one that it reads first, and might keep the old
 * size.
 */
#include <utlist.h>

#include "coordfs/clock.h"
#include "coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/notes.h"

#define BLOCK_BYTES (1 << 17) /* st_blksize, which programs use as their buffer size; arbitrary */

/* After opening a small value, a program reads it and reads again to find the end. A longer value
 * must not appear in between, so a change waits for the reader (file.c says how long). */
#define PATIENCE_CHECK_MS 2

/* The kernel counts a timeout from when it gets our answer, with a coarse timer. So one part in
 * LEASE_MARGIN of the lease is not used. Arbitrary. */
#define LEASE_MARGIN 4

/* Avoids the numbers of the fixed tree and of queues. */
uint64_t cached_st_ino(uint64_t file)
{
	return UINT64_C(1) << 61 | file;
}

uint64_t cached_now_ns(void)
{
	struct timespec now;

	(void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail */
	return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* --- files and their inodes ----------------------------------------------------------------- */

static struct cached_file *file_find(struct fs *fs, uint64_t file)
{
	struct cached_file *f;

	HASH_FIND(hh, fs->cached_state->files, &file, sizeof(file), f);
	return f;
}

struct cached_file *cached_file_get(struct fs *fs, uint64_t file)
{
	struct cached_file *f = file_find(fs, file);

	if (f == NULL) {
		f = xcalloc(1, sizeof(*f));
		f->file = file;
		HASH_ADD(hh, fs->cached_state->files, file, sizeof(f->file), f);
	}
	return f;
}

static void dropped(struct fs *fs, struct notifier_job *job);
static void drop_unless_being_read(struct fs *fs, struct cached_inode *c);

static void name_is(struct cached_inode *c, uint64_t dir, struct core_name name)
{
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
	c->inode.st_ino = cached_st_ino(file);
	c->of = f;
	c->job.done = dropped;
	name_is(c, dir, name);
	DL_APPEND(f->inodes, c);
	return c;
}

static bool is_called(const struct cached_inode *c, uint64_t dir, struct core_name name)
{
	return c->dir == dir && c->name_len == name.len &&
	       memcmp(c->name, name.bytes, name.len) == 0;
}

void cached_file_renamed(struct fs *fs, uint64_t file, uint64_t from_dir, struct core_name from,
	uint64_t to_dir, struct core_name to)
{
	const struct cached_file *f = file_find(fs, file);
	struct cached_inode *c;

	DL_FOREACH (f == NULL ? NULL : f->inodes, c) {
		if (is_called(c, from_dir, from)) {
			name_is(c, to_dir, to);
			notes_inode(fs, &c->inode);
		}
	}
}

bool cached_is_known(
	struct fs *fs, const struct core_cache_info *info, uint64_t dir, struct core_name name)
{
	const struct cached_file *f = file_find(fs, info->file);
	const struct cached_inode *c = f != NULL ? f->inodes : NULL;

	while (c != NULL && (c->nlookup == 0 || c->attr_told.uid != info->attr.uid ||
				    !is_called(c, dir, name))) {
		c = c->next;
	}
	return c != NULL;
}

bool cached_inode_has_size(const struct cached_inode *c, uint64_t size)
{
	return c->size_told == size && !c->unsure;
}

/* May a lookup of this name return `c`? Not if the kernel may still remember it by another name, or
 * with another size. */
static bool is_for_lookup(const struct cached_inode *c, const struct core_cache_info *info,
	uint64_t dir, struct core_name name)
{
	return c != NULL && is_called(c, dir, name) &&
	       (info->directory || cached_inode_has_size(c, info->size));
}

struct cached_inode *cached_inode_get(struct fs *fs, const struct core_cache_info *info,
	uint64_t dir, struct core_name name, bool own)
{
	struct cached_file *f = cached_file_get(fs, info->file);
	struct cached_inode *c = own ? NULL : f->free;

	if (!is_for_lookup(c, info, dir, name)) {
		c = cached_inode_new(fs, info->file,
			info->directory ? S_IFDIR
			: info->symlink ? S_IFLNK
					: S_IFREG,
			dir, name);
		c->inode.id = c->job.ino = ids_new(&fs->inodes, &c->inode);
		f->free = own ? f->free : c;
	}
	c->given_to = 0;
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

void cached_inode_take(struct cached_inode *c)
{
	if (c->of->free == c) {
		c->of->free = NULL;
	}
}

void cached_inode_used(struct fs *fs, struct cached_inode *c)
{
	struct cached_file *f = c->of;

	drop_unless_being_read(fs, c);
	if (c->nlookup > 0 || c->handles != NULL) {
		if (c->owners == 0 && c->given_to == 0 && !c->viewed && f->free == NULL) {
			f->free = c;
		}
		return;
	}
	cached_inode_take(c);
	if (c->dropping) {
		return; /* dropped() calls this again */
	}
	core_cache_dropped(fs->o.core, &c->keep); /* the kernel has forgotten it */
	DL_DELETE(f->inodes, c);
	core_data_unref(c->told);
	notes_forget_inode(fs, c->inode.id);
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
}

static bool has_handles(const struct cached_file *f)
{
	const struct cached_inode *c = f->inodes;

	while (c != NULL && c->handles == NULL) {
		c = c->next;
	}
	return c != NULL;
}

/* The value has lost its name. Its open handles continue with `last` or, if that is newer, with
 * what one of them has seen. `last` NULL: nothing more is known. Returns what
 * core_listener.cache_gone() has to. */
static bool file_gone(struct fs *fs, uint64_t file, const struct core_cache_info *last)
{
	struct cached_file *f = file_find(fs, file);
	const struct cached_handle *h;

	if (f == NULL || f->gone) {
		return false;
	}
	h = newest_seen(f);
	if (last != NULL && last->data == NULL) {
		if (h == NULL || h->seen_version < last->version) {
			return has_handles(f);
		}
		last = NULL; /* a handle here has it */
	}
	f->gone = true;
	f->lost = last != NULL &&
		  last->hidden; /* otherwise its creator or remover had shown it to others */
	if (h != NULL && (last == NULL || h->seen_version > last->version)) {
		keep_last_value(f, &h->seen_attr, h->seen);
	} else if (last != NULL) {
		keep_last_value(f, &last->attr, last->data);
	}
	return false;
}

enum status cached_file_info(struct fs *fs, struct cached_file *f, struct core_cache_info *ret_info)
{
	if (!f->gone) {
		enum status st = core_cache_info(fs->o.core, f->file, ret_info);

		if (st != ST_NOT_FOUND) {
			return st;
		}
		(void)file_gone(fs, f->file, NULL); /* removed while nobody told us */
	}
	if (f->data == NULL) {
		return ST_STALE;
	}
	*ret_info = (struct core_cache_info){
		.file = f->file, .attr = f->attr, .size = core_data_size(f->data), .data = f->data};
	return ST_OK;
}

enum status cached_inode_named(
	struct fs *fs, const struct cached_inode *c, struct core_cache_info *ret_info)
{
	const struct core_name name = {.bytes = c->name, .len = c->name_len};
	enum status st = core_cache_find(fs->o.core, c->dir, name, ret_info);

	if (st == ST_NOT_FOUND ||
		((st == ST_OK || ret_info->away) && ret_info->file != c->of->file)) {
		return ST_STALE;
	}
	return st;
}

static bool has_name(const struct fs *fs, const struct cached_inode *c)
{
	const struct core_name name = {.bytes = c->name, .len = c->name_len};
	struct core_cache_info known;

	return core_cache_find(fs->o.core, c->dir, name, &known) != ST_NOT_FOUND &&
	       known.file == c->of->file;
}

uint64_t cached_name_settles_ms(struct fs *fs, uint64_t st_ino)
{
	const struct cached_file *f =
		st_ino != 0 ? file_find(fs, st_ino & ~cached_st_ino(0)) : NULL;
	uint64_t now_ms = uv_now(fs->loop);
	uint64_t until_ms = now_ms;
	const struct cached_inode *c;

	DL_FOREACH (f == NULL ? NULL : f->inodes, c) {
		if (c->named_until_ms > until_ms && !has_name(fs, c)) {
			until_ms = c->named_until_ms;
		}
	}
	return until_ms - now_ms;
}

/* With open descriptors, it is unknown whether the kernel asks by a descriptor or by name. */
enum status cached_inode_info(
	struct fs *fs, struct cached_inode *c, struct core_cache_info *ret_info)
{
	return c->handles != NULL ? cached_file_info(fs, c->of, ret_info)
				  : cached_inode_named(fs, c, ret_info);
}

/* 1 ns stands for 1970, as 0 means that no time is set: see ns_of(). */
static struct timespec time_of(uint64_t ns)
{
	return (struct timespec){(time_t)(ns / 1000000000), ns == 1 ? 0 : (long)(ns % 1000000000)};
}

void cached_inode_stat(
	struct cached_inode *c, const struct core_cache_info *info, struct stat *ret_st)
{
	uint64_t size = info->size;

	*ret_st = (struct stat){
		.st_ino = c->inode.st_ino,
		.st_mode = c->type | info->attr.mode,
		/* 1 also for a directory: fts(3) then does not count what is in it. */
		.st_nlink = c->of->gone ? 0 : MAX(info->links, 1),
		.st_uid = info->attr.uid,
		.st_gid = info->attr.gid,
		.st_size = (off_t)size,
		.st_blksize = BLOCK_BYTES,
		.st_blocks = (blkcnt_t)((size + 511) / 512),
		.st_mtim = time_of(info->attr.mtime_ns),
		.st_atim = time_of(
			info->attr.atime_ns != 0 ? info->attr.atime_ns : info->attr.mtime_ns),
	};
	ret_st->st_ctim = ret_st->st_mtim;
	c->unsure = c->unsure || (c->ino_told != 0 && c->size_told != size);
	c->ino_told = ret_st->st_ino;
	c->size_told = size;
	cached_told(c, info);
}

/* Times before 1970 become 1970. */
static uint64_t ns_of(const struct timespec *t, bool now)
{
	if (now) {
		return cached_now_ns();
	}
	return t->tv_sec < 0 ? 1 : MAX((uint64_t)t->tv_sec * 1000000000 + (uint64_t)t->tv_nsec, 1);
}

unsigned cached_attr_of(const struct stat *attr, int to_set, struct core_cache_attr *ret_attr)
{
	unsigned set = 0;

	set |= (to_set & FUSE_SET_ATTR_MODE) != 0 ? CORE_CACHE_SET_MODE : 0;
	set |= (to_set & FUSE_SET_ATTR_UID) != 0 ? CORE_CACHE_SET_UID : 0;
	set |= (to_set & FUSE_SET_ATTR_GID) != 0 ? CORE_CACHE_SET_GID : 0;
	*ret_attr = (struct core_cache_attr){
		.mode = attr->st_mode & CORE_MODE_MAX, .uid = attr->st_uid, .gid = attr->st_gid};
	if ((to_set & (FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW)) != 0) {
		set |= CORE_CACHE_SET_MTIME;
		ret_attr->mtime_ns = ns_of(&attr->st_mtim, (to_set & FUSE_SET_ATTR_MTIME_NOW) != 0);
	}
	if ((to_set & (FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_ATIME_NOW)) != 0) {
		set |= CORE_CACHE_SET_ATIME;
		ret_attr->atime_ns = ns_of(&attr->st_atim, (to_set & FUSE_SET_ATTR_ATIME_NOW) != 0);
	}
	return set;
}

/* --- what the kernel keeps ------------------------------------------------------------------ */

static uint64_t lease_left_ms(struct fs *fs)
{
	uint64_t end_ms = core_cache_lease_end_ms(fs->o.core);
	uint64_t now_ms = clock_boot_ms();

	return end_ms > now_ms ? end_ms - now_ms : 0;
}

double cached_inode_timeout(struct fs *fs, struct cached_inode *c)
{
	uint64_t left_ms;

	if (c->of->gone || fs->o.no_kernel_cache || core_cache_is_left(fs->o.core) ||
		!core_cache_keep(fs->o.core, &c->keep, c->of->file)) {
		return 0;
	}
	c->cached_until_ms = core_cache_lease_end_ms(fs->o.core);
	left_ms = lease_left_ms(fs);
	left_ms -= left_ms / LEASE_MARGIN;
	return (double)left_ms / 1000;
}

/* The timeout began when the kernel got the answer. If this process was stopped before that, the
 * kernel could use attributes after the end of the lease. */
void cached_inode_answered(struct fs *fs, struct cached_inode *c, double timeout)
{
	if (timeout * 1000 <= (double)lease_left_ms(fs)) {
		return;
	}
	/* Have the kernel drop only the attributes: without them it reads no pages, and this call
	 * waits for no reader. Let the notifier drop everything if it is busy, as this call could
	 * wait behind the notifier's, or if this call fails because the kernel has not made the
	 * inode yet. */
	if (!notifier_is_idle(&fs->notifier) ||
		fuse_lowlevel_notify_inval_inode(fs->se, c->inode.id, -1, 0) != 0) {
		cached_inode_renew(fs, c);
	}
}

bool cached_inode_keeps(struct fs *fs, struct cached_inode *c)
{
	if (c->dropping) {
		c->read_late = true;
		return true;
	}
	c->unclean = c->unclean || c->of->gone;
	return c->of->gone || core_cache_keep(fs->o.core, &c->keep, c->of->file);
}

bool cached_inode_changes(struct fs *fs, struct cached_inode *c)
{
	bool drops = c->sharers == 0 && !c->dropping;

	if (drops) {
		core_cache_dropped(fs->o.core, &c->keep);
		c->unclean = true;
	}
	return drops;
}

static bool is_being_read(const struct fs *fs, const struct cached_inode *c)
{
	const struct cached_handle *h;

	DL_FOREACH (c->handles, h) {
		if (h->pages && h->reads_until_ms > uv_now(fs->loop)) {
			return true;
		}
	}
	return false;
}

static void drop_now(struct fs *fs, struct cached_inode *c)
{
	cached_ops_unlock(fs, c);
	notifier_push(&fs->notifier, &c->job);
}

static void drop_unless_being_read(struct fs *fs, struct cached_inode *c)
{
	if (c->patient && !is_being_read(fs, c)) {
		c->patient = false;
		DL_DELETE2(fs->cached_state->patient, c, patient_prev, patient_next);
		drop_now(fs, c);
	}
}

static void on_patience(uv_timer_t *timer)
{
	struct fs *fs = timer->data;
	struct cached_inode *c, *next;

	fs->o.begin(fs->o.ctx);
	DL_FOREACH_SAFE2 (fs->cached_state->patient, c, next, patient_next) {
		drop_unless_being_read(fs, c);
	}
	if (fs->cached_state->patient == NULL) {
		(void)uv_timer_stop(timer); /* cannot fail */
	}
}

/* A program that has mapped the page sees it. So the kernel must drop it, although the core has not
 * asked for that. */
void cached_inode_renew(struct fs *fs, struct cached_inode *c)
{
	c->read_late = c->dropping;
	if (!c->dropping) {
		c->dropping = true;
		drop_now(fs, c);
	}
}

static void on_drop(void *ctx, struct core_keep *k)
{
	struct fs *fs = ctx;
	struct cached_inode *c = CONTAINER_OF(k, struct cached_inode, keep);

	if (c->dropping) {
		c->read_late = true; /* cached_inode_renew() has begun that already */
		return;
	}
	c->dropping = true;
	c->read_late = false;
	if (!is_being_read(fs, c)) {
		drop_now(fs, c);
		return;
	}
	c->patient = true;
	c->patient_ms = uv_now(fs->loop);
	DL_APPEND2(fs->cached_state->patient, c, patient_prev, patient_next);
	/* Fails only while the timer is closing, when nobody asks any more. */
	(void)uv_timer_start(
		&fs->cached_state->patience, on_patience, PATIENCE_CHECK_MS, PATIENCE_CHECK_MS);
}

static void dropped(struct fs *fs, struct notifier_job *job)
{
	struct cached_inode *c = CONTAINER_OF(job, struct cached_inode, job);

	/* A missed inode may still be built from an answer to a lookup, with the old attributes.
	 * The kernel will either do that, or forget the lookup. */
	if (c->read_late ||
		(job->missed && c->nlookup > 0 && clock_boot_ms() < c->cached_until_ms)) {
		c->read_late = false;
		notifier_push(&fs->notifier, job);
		return;
	}
	c->dropping = false;
	if (c->former) {
		c->former = false;
		if (--fs->cached_state->n_former == 0) {
			core_cache_emptied(fs->o.core);
		}
	}
	cached_ops_tell(fs, c);
	core_cache_dropped(fs->o.core, &c->keep);
	cached_inode_used(fs, c);
}

static void on_lost(void *ctx, uint64_t file)
{
	struct cached_file *f = file_find(ctx, file);
	struct cached_handle *h;
	struct cached_inode *c;

	DL_FOREACH (f == NULL ? NULL : f->inodes, c) {
		DL_FOREACH (c->handles, h) {
			h->lost = h->lost || h->wrote > h->synced;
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
	fs_add_timer(fs, &fs->cached_state->patience);
	fs_add_timer(fs, &fs->cached_state->check);
	l->cache_drop = on_drop;
	l->cache_lost = on_lost;
	l->cache_gone = on_gone;
}

void fs_cache_shutdown(struct fs *fs)
{
	struct cached_file *f, *f_next;
	struct cached_inode *c, *c_next;
	struct cached_handle *h, *h_next;

	cached_ops_shutdown(fs);
	cached_sent_shutdown(fs);
	HASH_ITER (hh, fs->cached_state->files, f, f_next) {
		DL_FOREACH_SAFE (f->inodes, c, c_next) {
			c->nlookup++; /* keeps the inode until its handles are closed */
			c->dropping = false;
			c->patient = false;
			DL_FOREACH_SAFE (c->handles, h, h_next) {
				cached_handle_free(fs, h, true);
			}
		}
		DL_FOREACH_SAFE (f->inodes, c, c_next) {
			cached_inode_forget(fs, c, c->nlookup); /* the last frees `f` */
		}
	}
	uv_close((uv_handle_t *)&fs->cached_state->patience, fs_handle_closed);
	uv_close((uv_handle_t *)&fs->cached_state->check, fs_handle_closed);
}
