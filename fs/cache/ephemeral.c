/*
 * ephemeral.c - makes a value ephemeral, ends its maker at the last close for writing, and moves
 * its open files to the value that the core has made again.
 */
#include "fs/cache/ephemeral.h"

#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"

/* The descriptor that was opened last for writing; NULL: there is none. Accepts NULL. */
static struct cached_handle *last_writer(const struct cached_file *f)
{
	struct cached_handle *h, *last = NULL;
	const struct cached_inode *c;

	DL_FOREACH (f != NULL ? f->inodes : NULL, c) {
		DL_FOREACH (c->writers > 0 ? c->handles : NULL, h) {
			last = h->writes ? h : last;
		}
	}
	return last;
}

static size_t count_writers(const struct cached_file *f)
{
	const struct cached_inode *c;
	size_t n = 0;

	DL_FOREACH (f->inodes, c) {
		n += c->writers;
	}
	return n;
}

/* core_listener.cache_has_writer */
static bool has_writer(void *fs, uint64_t file)
{
	return last_writer(cached_file_find(fs, file)) != NULL;
}

bool cached_is_unfilled(struct fs *fs, const struct core_cache_info *info)
{
	return core_ephemeral_is_empty(info) && !has_writer(fs, info->file);
}

bool cached_ephemeral_has_copy(struct fs *fs, const struct cached_file *f)
{
	struct core_cache_info copy;

	return core_ephemeral_copy(fs->o.core, f->file, &copy);
}

struct core_data *cached_ephemeral_bytes(struct fs *fs, uint64_t file)
{
	struct core_cache_info copy;

	return core_ephemeral_copy(fs->o.core, file, &copy) && core_data_size(copy.data) > 0
		       ? core_data_ref(copy.data)
		       : NULL;
}

/* The descriptor of the first start after `start`; NULL: there is none. */
static struct cached_handle *start_after(const struct cached_file *f, uint64_t start)
{
	struct cached_handle *h, *next = NULL;
	const struct cached_inode *c;

	DL_FOREACH (f->inodes, c) {
		DL_FOREACH (c->handles, h) {
			if (h->start > start && (next == NULL || h->start < next->start)) {
				next = h;
			}
		}
	}
	return next;
}

/* May take `bytes`: those of the copy before the attribute was set. */
static void begin_start(struct fs *fs, struct cached_handle *h, struct core_data **bytes)
{
	const struct cached_handle *other;
	uint64_t last = 0;

	if (h->start != 0) {
		return;
	}
	while ((other = start_after(h->inode->of, last)) != NULL) {
		last = other->start;
	}
	h->start = last + 1;
	if (h->displaced == NULL) { /* else its open has emptied the value */
		h->displaced = TAKE(*bytes);
	}
	cached_save(fs, &h->inode->inode, h, 0);
}

static void end_start(struct fs *fs, struct cached_handle *h)
{
	struct cached_handle *next = start_after(h->inode->of, h->start);

	if (next != NULL) {
		core_data_unref(next->displaced);
		next->displaced = TAKE(h->displaced);
		cached_save(fs, &next->inode->inode, next, 0);
	} else if (h->displaced != NULL) {
		core_ephemeral_revert(fs->o.core, h->inode->of->file, h->displaced);
	}
}

static bool has_emptied(const struct cached_handle *h)
{
	return h->was != NULL;
}

/* The bytes are written in place: a rewrite would make the value of an ended maker a plain one. */
static enum status refill_run(struct cached_op *op)
{
	const struct cached_file *f = cached_file_find(op->fs, op->file);
	struct core_cache_change change = {0};
	uint8_t bytes[CORE_EPHEMERAL_MAX];
	struct core_cache_info info;
	enum status st = core_cache_info(op->fs->o.core, op->file, &info);

	if (st != ST_OK || f == NULL || !core_ephemeral_is_empty(&info) ||
		!cached_is_written_here(f, &info) || cached_has_handle(f->inodes, has_emptied)) {
		return st;
	}
	change.bytes = bytes;
	change.len = core_data_read(op->refill.bytes, 0, bytes, sizeof(bytes));
	st = cached_own_change(op->fs, op->file, &change, &info);
	if (st == ST_OK) {
		guess_count(GUESS_SECOND_START_FAILED);
	}
	return st;
}

/* A second start of a service that fails before it writes must not hide the first one's value. */
void cached_ephemeral_closing(struct fs *fs, struct cached_handle *h)
{
	struct cached_op op = {.fs = fs,
		.kind = CACHED_REFILL,
		.run = refill_run,
		.change = true,
		.file = h->inode->of->file};
	struct core_cache_info known = {0};

	if (h->was != NULL) {
		(void)core_cache_info(fs->o.core, op.file, &known); /* old knowledge is enough */
	}
	if (known.attr.maker.session != 0 && !cached_pass_truncation(fs, h)) {
		op.refill.bytes = TAKE(h->was);
		cached_op_start(&op);
	}
	if (h->start != 0) {
		end_start(fs, h);
	}
}

void cached_ephemeral_closed(struct fs *fs, const struct cached_file *f)
{
	if (cached_ephemeral_has_copy(fs, f) && last_writer(f) == NULL) {
		(void)core_ephemeral_end(fs->o.core, f->file); /* it has a maker */
	}
}

/* core_listener.cache_remade. No program has been shown the new value yet. */
static void remade(void *ctx, uint64_t former, uint64_t file)
{
	struct fs *fs = ctx;
	struct cached_file *f = cached_file_find(fs, former);
	struct cached_inode *c;
	struct cached_op *op;

	ASSERT(f != NULL); /* the last close would have ended the maker */
	HASH_DEL(fs->cached_state->files, f);
	f->file = file;
	HASH_ADD(hh, fs->cached_state->files, file, sizeof(f->file), f);
	f->gone = f->lost = false;
	f->kept_version = 0;
	core_data_unref(TAKE(f->data));
	DL_FOREACH (fs->cached_state->ops, op) {
		op->file = op->file == former ? file : op->file;
	}
	DL_FOREACH (f->inodes, c) {
		cached_save(fs, &c->inode, NULL, 0);
	}
}

void cached_ephemeral_listen(struct core_listener *l)
{
	l->cache_has_writer = has_writer;
	l->cache_remade = remade;
}

static struct core_maker maker_of(const struct cached_handle *h)
{
	struct core_maker maker = {0};
	struct core_task opener;

	if (task_of_since(h->opener_tid, h->opened_at, &opener)) {
		maker.pid = opener.pid;
		memcpy(maker.name, opener.command,
			MIN(sizeof(opener.command), sizeof(maker.name) - 1));
	}
	return maker;
}

static enum status is_set(struct cached_op *op, enum status st, uint64_t file)
{
	if (st == ST_OK) {
		(void)fuse_reply_err(op->req, 0); /* set, even if the caller is gone */
	}
	return st;
}

/* The end of an earlier maker may have removed the value since this program opened it. */
static enum status set_on_gone(
	struct cached_op *op, const struct core_maker *maker, const struct core_cache_info *info)
{
	const struct cached_inode *c = op->inode;
	const struct core_name name = {c->name, c->name_len};

	if (info->attr.maker.session == 0) {
		return ST_NOT_FOUND;
	}
	return is_set(op, core_ephemeral_add(op->fs->o.core, maker, c->dir, name, info), 0);
}

enum status cached_ephemeral_set(struct cached_op *op)
{
	struct cached_handle *h = last_writer(op->inode->of);
	struct core_data *bytes;
	struct core_cache_info info;
	struct core_maker maker;
	enum status st = h != NULL ? cached_op_info(op, &info) : ST_DENIED;

	if (st != ST_OK) {
		return st;
	}
	if (count_writers(op->inode->of) > 1) {
		guess_count(GUESS_EPHEMERAL_DESCRIPTOR);
	}
	maker = maker_of(h);
	if (!cached_may_remove(op, info.dir != 0 ? info.dir : op->inode->dir, &info)) {
		return ST_DENIED;
	}
	if (op->inode->of->gone) {
		return set_on_gone(op, &maker, &info);
	}
	bytes = cached_ephemeral_bytes(op->fs, op->file);
	st = core_cache_change(
		op->fs->o.core, op->file, &(struct core_cache_change){.maker = &maker}, NULL);
	if (st == ST_OK) {
		begin_start(op->fs, h, &bytes);
		op->inode->of->version_here = 0; /* as for its later writes */
	}
	core_data_unref(bytes);
	if (st != ST_OK || core_cache_is_held(op->fs->o.core, op->file)) {
		return is_set(
			op, st, 0); /* bytes that are held back get into the log with the mark */
	}
	op->ask = cached_ask_sync;
	op->decided = is_set;
	return ST_WAITING;
}
