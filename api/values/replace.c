/*
 * replace.c - a replacement: as a commit, or in steps of which each callback begins the next one.
 */
#include "api/values/replace.h"

#include <inttypes.h>
#include <stdio.h>

#include "include/coordfs/util.h"
#include "daemon/server/start.h"

#define SUFFIX_BYTES 18u /* a dot, 16 digits, and a tilde, which many programs skip */

/* --- as a commit ---------------------------------------------------------------------------- */

/* core_commit_user.may */
static bool may(void *arg, const struct core_cache_attr *attr, uint32_t right)
{
	const struct replacement *r = arg;

	return r->user.may(r->arg, attr, right);
}

/* core_commit_fn. After a miss, a lost session or the arrival of an older machine, the caller looks
 * again. */
static void on_committed(void *arg, const struct core_commit_result *result)
{
	struct replacement *r = arg;
	const enum status st = result->status;
	const uint64_t version = st == ST_OK ? core_commit_version(r->commit, 0) : 0;

	core_commit_free(TAKE(r->commit));
	r->done(r->arg, st == ST_DENIED || st == ST_LOST || st == ST_TOO_OLD ? ST_STALE : st,
		version);
}

static void begin_commit(struct replacement *r)
{
	const size_t len = core_data_size(r->write.data);
	CLEANUP(freep) void *bytes = xmalloc(len);
	struct core_commit_user user = r->user;

	user.may = may;
	r->commit = core_commit_new(r->core, &user);
	core_commit_require(r->commit, &(struct core_commit_condition){.key = r->key,
					       .has_version = r->write.if_version != 0,
					       .version = r->write.if_version,
					       .is_like = true,
					       .like = r->old});
	core_commit_write(r->commit, &(struct core_commit_write){.key = r->key,
					     .bytes = bytes,
					     .len = core_data_read(r->write.data, 0, bytes, len),
					     .set = r->write.set,
					     .attr = r->write.attr});
	core_commit_run(r->commit, on_committed, r);
}

/* --- in steps ------------------------------------------------------------------------------- */

static struct core_name temporary_name(const struct replacement *r)
{
	return (struct core_name){r->temporary, strlen(r->temporary)};
}

static void choose_temporary_name(struct replacement *r)
{
	const char *name = r->name.bytes;
	size_t len = MIN(r->name.len, CORE_NAME_MAX - SUFFIX_BYTES);
	uint64_t random = 0;

	while (len > 0 && len < r->name.len && (name[len] & 0xc0) == 0x80) {
		len--; /* cut no character of UTF-8 */
	}
	(void)start_draw(&random, sizeof random); /* the creation is exclusive in any case */
	(void)snprintf(
		r->temporary, sizeof r->temporary, "%.*s.%016" PRIx64 "~", (int)len, name, random);
}

static void remove_temporary(struct replacement *r)
{
	if (r->file != 0) {
		CORE_ACT_AS(r->core, &r->author);

		core_cache_remove_later(r->core, r->dir, temporary_name(r));
		r->file = 0;
	}
}

static void fail(struct replacement *r, enum status st)
{
	r->op = NULL;
	remove_temporary(r);
	r->done(r->arg, st == ST_NOT_FOUND ? ST_STALE : st, 0);
}

/* core_cache_may_fn: the name cannot change between this check and the rename. Another value may
 * have the name by now, if the caller would have decided the same for that one. */
static enum status check_old(void *arg)
{
	const struct replacement *r = arg;
	struct core_cache_info now;
	const enum status st = core_cache_find(r->core, r->dir, r->name, &now);

	if (st == ST_WAITING && !now.away) {
		return ST_LOST;
	}
	if (st == ST_NOT_FOUND || now.directory || now.symlink || now.attr.maker.session != 0 ||
		(r->write.if_version != 0 && r->write.if_version != now.version)) {
		return ST_STALE;
	}
	if (now.attr.mode != r->old.mode || now.attr.uid != r->old.uid ||
		now.attr.gid != r->old.gid || now.attr.ttl_ms != r->old.ttl_ms) {
		return ST_STALE;
	}
	return ST_OK;
}

/* core_cache_fn */
static void on_renamed(void *arg, enum status st, uint64_t file)
{
	struct replacement *r = arg;

	if (st != ST_OK) {
		fail(r, st);
		return;
	}
	r->op = NULL;
	r->done(r->arg, ST_OK, MAX(r->written, core_cache_version_at_rename(r->core, r->file)));
}

/* core_cache_fn of the creation, and of the wait for the right to write the new value */
static void on_writable(void *arg, enum status st, uint64_t file)
{
	struct replacement *r = arg;
	struct core_cache_change write = r->write;
	struct core_cache_info after;
	CORE_ACT_AS(r->core, &r->author);

	if (st != ST_OK) {
		fail(r, st);
		return;
	}
	r->file = file;
	write.if_version = 0;
	st = core_cache_change(r->core, file, &write, &after);
	if (st == ST_WAITING) {
		r->op = core_cache_want_file(r->core, file, true, on_writable, r);
	} else if (st != ST_OK) {
		fail(r, st);
	} else {
		const struct core_cache_rename rename = {
			r->dir, temporary_name(r), r->dir, r->name};

		r->written = after.version;
		r->op = core_cache_rename(r->core, &rename, on_renamed, r);
		core_cache_ask_first(r->op, check_old);
	}
}

/* core_cache_fn */
static void on_wanted(void *arg, enum status st, uint64_t file)
{
	struct replacement *r = arg;
	const struct core_cache_create create = {.bearer = r->write.bearer,
		.dir = r->dir,
		.name = temporary_name(r),
		.exclusive = true,
		.hidden = true,
		.attr = {.mode = r->old.mode, .uid = r->old.uid, .gid = r->old.gid}};
	CORE_ACT_AS(r->core, &r->author);

	if (st != ST_OK) {
		fail(r, st);
		return;
	}
	r->op = core_cache_create(r->core, &create, on_writable, r);
}

/* --- either --------------------------------------------------------------------------------- */

void replace_begin(struct replacement *r)
{
	CORE_ACT_AS(r->core, &r->author); /* callers take turns at a costly value */

	if (core_commit_is_possible(r->core)) {
		begin_commit(r);
		return;
	}
	choose_temporary_name(r);
	r->op = core_cache_want(r->core, r->dir, r->name, true, on_wanted, r);
	core_cache_without_bytes(r->op);
}

void replace_cancel(struct replacement *r)
{
	core_commit_free(TAKE(r->commit));
	if (r->op != NULL) {
		core_cache_forget(r->core, TAKE(r->op));
		remove_temporary(r);
	}
}
