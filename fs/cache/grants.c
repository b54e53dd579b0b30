/*
 * grants.c - before a program gets a lock, the kernel gets the present size of the values that the
 * program has open, and drops their old pages.
 *
 * sendfile(2), splice(2) and mappings make no request at the end of the old size, or for a page
 * that the kernel has. So coordd could neither correct nor refuse them later.
 */
#include <inttypes.h>
#include <utlist.h>

#include "coordfs/util.h"
#include "fs/cache/grantee.h"
#include "fs/locks/locks.h"
#include "fs/takeover/holders.h"

struct cached_grant {
	uint64_t id;   /* of struct core_grant */
	unsigned refs; /* one for each refresh, and one while they are started */
};

static bool has_lost_view(const struct cached_inode *c, const struct core_cache_info *now)
{
	const struct cached_handle *h = c->handles;

	while (h != NULL && !(h->view_lost && h->seen_version != now->version)) {
		h = h->next;
	}
	return h != NULL;
}

static bool is_out_of_date(const struct cached_inode *c)
{
	struct core_cache_info now;

	if (c->of->gone ? cached_file_info(c->fs, c->of, &now) != ST_OK
			: !core_cache_peek(c->fs->o.core, c->of->file, &now)) {
		return !c->of->gone; /* nothing more is known of a value that is gone */
	}
	return c->invalidation != CACHED_IDLE || c->version != now.version || c->size != now.size ||
	       cached_size_may_differ(c) || (c->has_pages && c->page_version != now.version) ||
	       page_readers_are_behind(c, &now) || has_lost_view(c, &now);
}

static bool has_readable(const struct cached_inode *c)
{
	const struct cached_handle *h = c->handles;

	while (h != NULL && !cached_handle_reads(h)) {
		h = h->next;
	}
	return h != NULL;
}

static void warn(const struct cached_op *op, enum status st)
{
	TRACE(&op->fs->o.trace, TRACE_WARN, "fs.not_refreshed",
		"pid=%" PRIu32
		" status=%s text=\"the holder of a lock could copy or map old bytes of a "
		"value that it has open. Open the file after locking\"",
		cached_op_tid(op), status_name(st));
}

void cached_grant_warn_of_old_size(const struct cached_op *op)
{
	if (op->inode->is_refreshed && !op->h->warned_of_size && locks_are_held(op->fs)) {
		op->h->warned_of_size = true;
		warn(op, ST_STALE);
	}
}

/* Each new holder gets a warning, but a thread that takes locks in a loop only one. So does a copy
 * that may be another program's: it outlasts many locks. */
void cached_grant_refreshed(struct cached_op *op, enum status st)
{
	struct cached_grant *g = op->grant;
	struct cached_inode *c = op->inode;

	if (c != NULL) {
		const uint64_t tid = 1 + (uint64_t)op->grant_tid;

		if (st != ST_OK && c->warned_tid != tid && (c->warned_tid == 0 || !op->yields)) {
			warn(op, st);
		}
		c->warned_tid = st != ST_OK ? tid : 0;
	}
	if (--g->refs == 0) {
		core_grant_prepared(op->fs->o.core, g->id);
		free(g);
	}
}

/* Without a kill, the holder's copy would go on in the new version too. */
static void give_up_lost_views(struct cached_inode *c)
{
	struct cached_handle *h;

	DL_FOREACH (c->handles, h) {
		h->view_lost = false;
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
			st = ST_STALE; /* the old version stays, or the notifier has failed */
		}
		if (st == ST_OK && !op->yields) {
			give_up_lost_views(c);
		}
	}
	if (st == ST_OK) {
		cached_grant_refreshed(op, ST_OK);
	}
	return st;
}

static void refresh(struct cached_grant *g, uint32_t tid, struct cached_inode *c, bool yields)
{
	struct cached_op op = {.fs = c->fs,
		.grant = g,
		.grant_tid = tid,
		.yields = yields,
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
	const uint32_t tid = grant->leased_to != 0
				     ? holders_client(fs->o.holders, grant->leased_to).pid
				     : grant->task.tid;
	struct cached_grant *g = NULL;
	struct grantee *who = NULL;
	struct cached_inode *c;

	DL_FOREACH2 (fs->cached_state->open, c, open_next) {
		enum grantee_use use;

		if (!is_out_of_date(c) || !has_readable(c)) {
			continue;
		}
		if (who == NULL) {
			who = grantee_new(fs, grant, tid);
			g = xmemdup(&(struct cached_grant){.id = grant->id, .refs = 1}, sizeof(*g));
		}
		use = grantee_use_of(who, c);
		if (use != GRANTEE_DOES_NOT_READ) {
			refresh(g, tid, c, use == GRANTEE_MAY_READ);
		}
	}
	free(who);
	if (g != NULL && --g->refs > 0) {
		return false;
	}
	free(g);
	return true;
}
