/*
 * grants.c - before a program gets a lock, the kernel gets the present size of the values that are
 * open for reading, and drops their old pages.
 *
 * sendfile(2), splice(2) and mappings make no request at the end of the old size, or for a page
 * that the kernel has. So coordd could neither correct nor refuse them later.
 *
 * Any process may come to share a lock or a descriptor, so the values of other programs count too.
 * But their writers may be slow or silent: after OTHERS_WAIT_MS the grant goes on, with a warning.
 */
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/cache/grantee.h"
#include "fs/takeover/holders.h"

#define OTHERS_WAIT_MS 1000 /* a few round trips on a slow link, and below CORE_NAME_TIMEO_MS */
/* A slow fetch also delays the writers of the value. So if the refresh of another program's value
 * has taken SLOW_MS, grants leave it out for SPARED_TIMES as long, with a warning.
 * Arbitrary. */
#define SLOW_MS 200
#define SPARED_TIMES 100

struct cached_grant {
	struct fs *fs;
	uint64_t id;       /* of struct core_grant */
	unsigned refs;     /* one for each refresh, and one while they are started */
	unsigned late;     /* those of them for which the grant waits no longer */
	uint64_t since_ms; /* uv_now() */
	struct due due;    /* fs->timeouts */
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
	if (c->keep.line == NULL && !c->of->gone) {
		return true; /* no recall would tell of the next change */
	}
	return c->invalidation != CACHED_IDLE || c->version != now.version || c->size != now.size ||
	       cached_size_may_differ(c) || (c->has_pages && c->page_version != now.version) ||
	       page_readers_are_behind(c, &now) || has_lost_view(c, &now);
}

/* A thread that takes locks in a loop gets one warning until the value's next recall. */
static void note_result(const struct cached_op *op, enum status st)
{
	struct cached_inode *c = op->inode;
	const uint64_t tid = 1 + (uint64_t)op->grant_tid;

	if (st == ST_OK) {
		c->warned_tid = 0;
	} else if (c->warned_tid != tid && cached_warn_not_refreshed(op, st)) {
		c->warned_tid = tid;
	}
}

static void on_others_late(struct due *due)
{
	struct cached_grant *g = CONTAINER_OF(due, struct cached_grant, due);
	struct cached_op *op;

	g->fs->o.begin(g->fs->o.ctx);
	DL_FOREACH (g->fs->cached_state->ops, op) {
		if (op->grant == g && op->yields) {
			op->late = true;
			g->late++;
			if (op->inode != NULL) {
				op->inode->spared_until_ms = UINT64_MAX;
				note_result(op, ST_TIMEOUT);
			}
		}
	}
	if (g->late == g->refs) {
		core_grant_prepared(g->fs->o.core, g->id);
	}
}

void cached_grant_refreshed(struct cached_op *op, enum status st)
{
	struct cached_grant *g = op->grant;
	const uint64_t now_ms = uv_now(g->fs->loop);

	if (op->inode != NULL) {
		const uint64_t took_ms = now_ms - g->since_ms;

		if (op->yields && took_ms >= SLOW_MS) {
			op->inode->spared_until_ms = now_ms + SPARED_TIMES * took_ms;
		}
		note_result(op, st);
	}
	g->late -= op->late;
	if (--g->refs == g->late) {
		core_grant_prepared(g->fs->o.core, g->id);
	}
	if (g->refs == 0) {
		due_clear(&g->fs->timeouts, &g->due);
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

	if (yields && uv_now(c->fs->loop) < c->spared_until_ms) {
		note_result(&op, ST_TIMEOUT);
		return;
	}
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
		if (!is_out_of_date(c) || !cached_has_readable(c)) {
			continue;
		}
		if (who == NULL) {
			who = grantee_new(fs, grant, tid);
			g = xcalloc(1, sizeof(*g));
			*g = (struct cached_grant){
				.fs = fs, .id = grant->id, .refs = 1, .since_ms = uv_now(fs->loop)};
		}
		refresh(g, tid, c, !grantee_reads(who, c));
	}
	free(who);
	if (g != NULL && --g->refs > 0) {
		due_set(&fs->timeouts, &g->due, OTHERS_WAIT_MS, on_others_late);
		return false;
	}
	free(g);
	return true;
}
