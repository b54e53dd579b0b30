/*
 * grants.c - before a program gets a lock, the kernel gets the present size of the values that the
 * program has open, and drops their old pages.
 *
 * sendfile(2), splice(2) and mappings make no request at the end of the old size, or for a page
 * that the kernel has. So coordd could neither correct nor refuse them later.
 *
 * /proc only spares the values of other programs: if it hides the holder, all open values count.
 */
#include <inttypes.h>
#include <utlist.h>

#include "coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/takeover/holders.h"

struct cached_grant {
	uint64_t id;   /* of struct core_grant */
	unsigned refs; /* one for each refresh, and one while they are started */
};

/* --- which inodes ----------------------------------------------------------------------------- */

struct holder {
	uint32_t tid; /* 0: unknown */
	bool is_read; /* the rest, which is read for the first inode that is out of date */
	struct task_files files;
	struct task_ancestry ancestry;
};

static bool is_out_of_date(const struct cached_inode *c)
{
	struct core_cache_info now;

	if (c->of->gone ? cached_file_info(c->fs, c->of, &now) != ST_OK
			: !core_cache_peek(c->fs->o.core, c->of->file, &now)) {
		return !c->of->gone; /* nothing more is known of a value that is gone */
	}
	return c->invalidation != CACHED_IDLE || c->version != now.version || c->size != now.size ||
	       cached_size_may_differ(c) || (c->has_pages && c->page_version != now.version) ||
	       page_readers_are_behind(c, &now);
}

static bool is_readable(const struct cached_handle *h)
{
	return !h->write_only && !h->executes;
}

static bool has_readable(const struct cached_inode *c)
{
	const struct cached_handle *h = c->handles;

	while (h != NULL && !is_readable(h)) {
		h = h->next;
	}
	return h != NULL;
}

static bool is_opened_by_family(const struct holder *who, const struct cached_handle *h)
{
	return task_ancestry_includes(&who->ancestry, task_process(h->opener_tid));
}

/* mkdir(1) and curl(1) take a lock for their parent, and need not inherit its descriptors. */
static bool opener_has_descriptor(const struct holder *who, const struct cached_handle *h)
{
	const uint32_t opener = task_process(h->opener_tid);
	struct task_files files;

	if (opener == who->ancestry.self.pid) {
		return false; /* the caller has looked */
	}
	task_files_of(opener, &files);
	return !files.is_complete || task_files_include(&files, h->inode->inode.st_ino);
}

static bool family_has_opened(const struct holder *who, const struct cached_file *f)
{
	const struct cached_inode *c;
	const struct cached_handle *h;

	DL_FOREACH (f->inodes, c) {
		DL_FOREACH (c->handles, h) {
			if (is_opened_by_family(who, h)) {
				return true;
			}
		}
	}
	return false;
}

/* /proc shows only which values the holder has open. Of their handles, those count that it or an
 * ancestor has opened, or all if there is none: a daemon outlives the script that starts it. */
static bool may_have_open(struct holder *who, const struct cached_inode *c)
{
	const struct cached_handle *h;
	bool has_value;

	if (!who->is_read) {
		who->is_read = true;
		task_files_of(who->tid, &who->files);
		task_ancestry_of(who->tid, &who->ancestry);
	}
	if (!who->files.is_complete || !who->ancestry.is_complete) {
		return true;
	}
	has_value = task_files_include(&who->files, c->inode.st_ino);
	DL_FOREACH (c->handles, h) {
		if (is_readable(h) && is_opened_by_family(who, h) &&
			(has_value || opener_has_descriptor(who, h))) {
			return true;
		}
	}
	return has_value && !family_has_opened(who, c->of);
}

/* Has the holder only inherited descriptors that another program has begun to read, as a job of
 * `while read` does? The loop goes on in its version, and so must other loops on the same inode. */
static bool joins_a_reader(const struct holder *who, const struct cached_inode *c)
{
	const struct cached_handle *h;
	bool joins = who->files.is_complete && task_files_include(&who->files, c->inode.st_ino);

	for (size_t i = 0; i < who->files.n; i++) {
		joins = joins && !(who->files.inos[i] == c->inode.st_ino && who->files.at_start[i]);
	}
	DL_FOREACH (c->handles, h) {
		joins = joins && task_process(h->opener_tid) != who->ancestry.self.pid;
	}
	return joins;
}

/* --- refreshing them -------------------------------------------------------------------------- */

void cached_grant_warn(const struct cached_op *op, enum status st)
{
	if (!op->inode->warned_of_grant) {
		op->inode->warned_of_grant = true;
		TRACE(&op->fs->o.trace, TRACE_WARN, "fs.not_refreshed",
			"pid=%" PRIu32
			" status=%s text=\"the holder of a lock could copy or map old bytes of a "
			"value that it has open. Open the file after locking\"",
			cached_op_tid(op), status_name(st));
	}
}

void cached_grant_refreshed(struct cached_op *op, enum status st)
{
	struct cached_grant *g = op->grant;

	if (st != ST_OK && op->inode != NULL) {
		cached_grant_warn(op, st);
	}
	if (--g->refs == 0) {
		core_grant_prepared(op->fs->o.core, g->id);
		free(g);
	}
}

static enum status refresh_run(struct cached_op *op)
{
	struct cached_inode *c = op->inode;
	struct core_cache_info info;
	enum status st = c != NULL ? cached_op_info(op, &info) : ST_STALE;

	if (st == ST_STALE) { /* it is closed, or removed with unknown bytes */
		st = ST_OK;
	} else if (st == ST_OK) {
		st = cached_show(op, c, &info);
		if (st == ST_OK && (c->version != info.version || !cached_size_is_certain(c))) {
			st = ST_STALE; /* a program runs from it, or the notifier has failed */
		}
	}
	if (st == ST_OK) {
		cached_grant_refreshed(op, ST_OK);
	}
	return st;
}

static void refresh(struct cached_grant *g, const struct holder *who, struct cached_inode *c)
{
	struct cached_op op = {.fs = c->fs,
		.grant = g,
		.grant_tid = who->tid,
		.yields = c->page_readers > 0 && joins_a_reader(who, c),
		.run = refresh_run,
		.no_bytes = true,
		.sized = true,
		.file = c->of->file,
		.inode = c};

	g->refs++;
	cached_op_start(&op);
}

bool cached_prepare_grant(void *ctx, const struct core_grant *grant)
{
	struct fs *fs = ctx;
	struct cached_grant *g = NULL;
	struct cached_inode *c;
	struct holder who;

	who.is_read = false;
	who.tid = grant->leased_to != 0 ? holders_client(fs->o.holders, grant->leased_to).pid
					: grant->task.tid;
	DL_FOREACH2 (fs->cached_state->open, c, open_next) {
		if (!is_out_of_date(c) || !has_readable(c) || !may_have_open(&who, c)) {
			continue;
		}
		if (g == NULL) {
			g = xmemdup(&(struct cached_grant){.id = grant->id, .refs = 1}, sizeof(*g));
		}
		refresh(g, &who, c);
	}
	if (g != NULL && --g->refs > 0) {
		return false;
	}
	free(g);
	return true;
}
