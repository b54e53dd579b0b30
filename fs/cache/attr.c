/*
 * attr.c - stat(2), chmod(2), chown(2), truncate(2) and utimensat(2) of a value.
 */
#include <unistd.h>

#include "fs/cache/cache.h"

static void reply_attr(struct cached_op *op, const struct core_cache_info *info, double timeout)
{
	struct stat st;

	if (op->kind != CACHED_GETATTR) {
		cached_size_set_late(op->inode, info->size);
	}
	if ((cached_op_sets(op) & FUSE_SET_ATTR_SIZE) != 0) {
		kernel_size_is(&op->inode->size, info->size);
	}
	cached_stat(op->inode, info, &st);
	(void)fuse_reply_attr(op->req, &st, timeout); /* the caller may be gone */
	cached_answered(op->inode, timeout);
}

/* On a node that is cut off, a listing must not hang: it shows the attributes that were known last.
 * A writer's fstat(2), which follows no lookup, waits. */
static bool shows_known(const struct cached_op *op, const struct core_cache_info *known)
{
	return op->h == NULL &&
	       (op->inode->writers == 0 || op->inode->naming != CACHED_NAME_CONFIRMED) &&
	       known->file == op->file && cached_op_is_cut_off(op);
}

static enum status getattr_run(struct cached_op *op)
{
	struct cached_inode *c = op->inode;
	struct core_cache_info info = {.file = 0};
	enum status st = cached_op_info(op, &info);

	if (st == ST_STALE) { /* removed, and its bytes are unknown */
		info = (struct core_cache_info){
			.file = op->file, .attr = c->attr, .size = c->size.told};
	} else if (st != ST_WAITING || !shows_known(op, &info)) {
		st = st == ST_OK ? cached_show(op, c, &info) : st;
		if (st == ST_OK) {
			/* The kernel uses the answer to a change even after an invalidation. */
			reply_attr(op, &info,
				op->kind == CACHED_GETATTR ? cached_timeout(op, c, &info) : 0);
		}
		return st;
	}
	cached_show_at_once(c, &info);
	reply_attr(op, &info, 0);
	return ST_OK;
}

/* `h`: NULL if the request names no descriptor. */
static void getattr_start(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct cached_handle *h)
{
	struct cached_inode *c = cached_inode_of(inode);
	struct cached_op op = {.fs = fs,
		.kind = CACHED_GETATTR,
		.req = req,
		.run = getattr_run,
		.no_bytes = true,
		.file = c->of->file,
		.inode = c,
		.h = h};

	cached_op_start(&op);
}

void cached_getattr(struct fs *fs, fuse_req_t req, struct inode *inode)
{
	getattr_start(fs, req, inode, NULL);
}

/* The kernel names the descriptor not for fstat(2), but for read(2) and lseek(2) when it does not
 * know the size any more. */
void cached_getattr_open(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	getattr_start(fs, req, inode, cached_handle_of(fi));
}

static enum status set_value(struct cached_op *op)
{
	struct core_cache_change change = {0};
	struct core_cache_info now;
	enum status st = ST_OK;

	change.set = cached_attr_of(op, &change.attr);
	change.resize = (cached_op_sets(op) & FUSE_SET_ATTR_SIZE) != 0;
	change.size = (uint64_t)op->setattr.attr.st_size;
	/* The writer is about to fill the value. */
	change.hold = change.resize && change.size == 0 && op->h != NULL;
	change.clears_setid = (change.set & (CORE_CACHE_SET_UID | CORE_CACHE_SET_GID)) != 0 ||
			      (change.resize && fuse_req_ctx(op->req)->uid != 0);
	if (cached_is_for_owner(op, change.set)) {
		st = cached_file_info(op->fs, op->inode->of, &now);
		st = st == ST_OK ? cached_check_owner(op, &now) : st;
	}
	return st != ST_OK || (change.set == 0 && !change.resize) ? st : cached_change(op, &change);
}

static enum status attr_set(struct cached_op *op, enum status st, uint64_t file)
{
	if (st != ST_OK) {
		return st;
	}
	/* If it waits, only the answer is repeated. */
	op->run = getattr_run;
	op->change = false;
	op->no_bytes = true;
	op->has_acted = true;
	return getattr_run(op);
}

/* For truncate(2), the kernel has checked the right to write. Is that still valid? */
static enum status check_right(struct cached_op *op)
{
	bool truncates = op->h == NULL && (cached_op_sets(op) & FUSE_SET_ATTR_SIZE) != 0;
	struct core_cache_info now = {.file = 0};
	enum status st = truncates ? cached_op_info(op, &now) : ST_OK;

	st = st == ST_WAITING && now.away ? ST_OK : st;
	return st == ST_OK && truncates && !cached_may_access(op, &now, W_OK) ? ST_STALE : st;
}

static enum status setattr_run(struct cached_op *op)
{
	enum status st = cached_check_truncation(op);

	st = st == ST_OK ? check_right(op) : st;
	st = st == ST_OK ? set_value(op) : st;
	if (st != ST_OK) {
		return st;
	}
	if (op->h != NULL && (cached_op_sets(op) & FUSE_SET_ATTR_SIZE) != 0 &&
		op->setattr.attr.st_size == 0) {
		cached_holds(op->fs, op->h);
	}
	return cached_answer_change(op, attr_set);
}

void cached_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi)
{
	struct cached_inode *c = cached_inode_of(inode);
	struct cached_op op = {.fs = fs,
		.kind = CACHED_SETATTR,
		.req = req,
		.run = setattr_run,
		.change = true,
		.file = c->of->file,
		.inode = c,
		.h = fi != NULL ? cached_handle_of(fi) : NULL,
		.setattr = {*attr, to_set, c->attr.uid}};

	cached_op_start(&op);
}
