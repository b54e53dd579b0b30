/*
 * if_version.c - conditional writes: user.coordfs.if_version.
 *
 * The kernel does not say which descriptor fsetxattr(2) was called with. So the condition goes to
 * every writing descriptor that the caller may have meant.
 */
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/proc/procfs.h"

/* How a descriptor is related to the caller, the closest first. */
enum relation {
	OWN,       /* opened by its process, or by an unknown one */
	INHERITED, /* opened by an ancestor */
	FOREIGN,
};

static bool is_opener_unknown(const struct cached_handle *h, uint32_t opened_by)
{
	struct core_task opener;

	return task_of_since(opened_by, h->opened_at, &opener) ? opener.start == 0
							       : !proc_shows(opened_by);
}

/* Compares pids, which are also known if a look fails. Otherwise a condition could be accepted, and
 * be set on no descriptor of the caller. */
static enum relation relation_of(const struct cached_handle *h, uint32_t tid)
{
	const uint32_t opened_by = h->writer_pid != 0 ? h->writer_pid : h->opener_tid;
	struct task_ancestry caller;
	uint32_t opener;

	if (!h->writes) {
		return FOREIGN;
	}
	if (tid == 0 || tid == h->opener_tid || is_opener_unknown(h, opened_by)) {
		return OWN;
	}
	opener = task_process(opened_by);
	if (task_process(tid) == opener || task_is_hidden(tid)) {
		return OWN;
	}
	task_ancestry_of(tid, &caller);
	return task_ancestry_includes(&caller, opener) ? INHERITED : FOREIGN;
}

static void note_handle(struct fs *fs, struct cached_handle *h)
{
	cached_save(fs, &h->inode->inode, h, 0);
}

bool cached_pass_truncation(struct fs *fs, struct cached_handle *h)
{
	struct cached_handle *other, *next = NULL;
	const struct cached_inode *c;

	DL_FOREACH (h->was != NULL ? h->inode->of->inodes : NULL, c) {
		DL_FOREACH (c->handles, other) {
			if (other->was != NULL && other->was_version > h->was_version &&
				(next == NULL || other->was_version < next->was_version)) {
				next = other;
			}
		}
	}
	if (next == NULL) {
		return false;
	}
	core_data_unref(next->was);
	next->was = TAKE(h->was);
	next->was_version = h->was_version;
	note_handle(fs, next);
	return true;
}

/* The open(2) has found the value empty, and has only raised its version to `now`. That must not
 * fail the writer that has emptied the value. */
static void forget_truncation(struct fs *fs, struct cached_handle *h, uint64_t now)
{
	const struct cached_inode *c;
	struct cached_handle *other;

	core_data_unref(TAKE(h->was));
	DL_FOREACH (h->inode->of->inodes, c) {
		DL_FOREACH (c->handles, other) {
			if (other->was != NULL && other->condition.version >= h->was_version &&
				other->condition.version < now) {
				other->condition.version = now;
				note_handle(fs, other);
			}
		}
	}
}

/* Puts the value back that the open(2) has emptied, if condition_undoes() says so. */
static enum status undo_truncation(struct cached_op *op, struct cached_handle *h)
{
	struct truncation truncation = {.was_version = h->was_version};
	struct core_cache_info info;
	enum status st;

	if (h->was == NULL || h->condition.version == 0 || h->inode->of->gone) {
		return ST_OK;
	}
	st = core_cache_info(op->fs->o.core, op->file, &info);
	if (st != ST_OK) {
		return st;
	}
	truncation.version = info.version;
	truncation.written_here = cached_is_written_here(h->inode->of, &info);
	if (!condition_undoes(&h->condition, &truncation) || cached_pass_truncation(op->fs, h)) {
		return ST_OK;
	}
	if (core_data_size(h->was) == 0 && info.size == 0) {
		forget_truncation(op->fs, h, info.version);
		return ST_OK;
	}
	st = cached_own_change(op->fs, op->file,
		&(struct core_cache_change){.data = h->was, .undoes = true}, &info);
	if (st == ST_OK) {
		core_data_unref(TAKE(h->was));
	}
	return st;
}

void cached_keep_truncations(const struct cached_file *f)
{
	const struct cached_inode *c;
	struct cached_handle *h;

	DL_FOREACH (f->inodes, c) {
		DL_FOREACH (c->writers > 0 ? c->handles : NULL, h) {
			core_data_unref(TAKE(h->was));
		}
	}
}

static enum status set_condition(
	struct cached_op *op, struct cached_handle *h, uint64_t version, bool certain)
{
	enum status st;

	condition_set(&h->condition, version, cached_op_tid(op), certain);
	st = undo_truncation(op, h);
	note_handle(op->fs, h);
	return st;
}

enum status cached_if_version(struct cached_op *op, uint64_t version)
{
	uint32_t tid = cached_op_tid(op);
	unsigned count[FOREIGN + 1] = {0};
	enum relation closest;
	struct cached_handle *h;
	enum status st = ST_OK;

	DL_FOREACH (op->inode->handles, h) {
		count[relation_of(h, tid)]++;
	}
	closest = count[OWN] > 0 ? OWN : INHERITED;
	if (count[closest] == 0) {
		return ST_DENIED;
	}
	if (count[OWN] + count[INHERITED] > 1) {
		guess_count(GUESS_IF_VERSION_DESCRIPTOR);
	}
	DL_FOREACH (op->inode->handles, h) {
		if (st == ST_OK && relation_of(h, tid) == closest) {
			st = set_condition(op, h, version, count[closest] == 1);
		}
	}
	return st;
}

/* A thread that has descriptors of its own may still have meant an inherited one. */
struct cached_handle *cached_condition_of(const struct cached_op *op)
{
	uint32_t tid = cached_op_tid(op);
	struct cached_handle *h;

	if (op->h == NULL || op->h->condition.version != 0) {
		return op->h;
	}
	DL_FOREACH (tid != op->h->opener_tid ? op->inode->handles : NULL, h) {
		if (h->condition.version != 0 && h->condition.tid == tid) {
			guess_count(GUESS_IF_VERSION_DESCRIPTOR);
			return h;
		}
	}
	return NULL;
}

void cached_condition_used(struct cached_op *op, struct cached_handle *h, enum status st)
{
	condition_used(&h->condition, st == ST_OK);
	if (st != ST_OK) {
		(void)cached_pass_truncation(op->fs, h); /* else another program's change stays */
	}
	note_handle(op->fs, h);
}
