/*
 * op.c - requests on cache/ that have to wait: see cache.h.
 *
 * Happy path: run() finds the value here and answers within the request.
 *
 * Failures: an interrupt, the end of the mount and a timeout (timeout.h) cancel. Changes that the
 * log has by then still happen. Only an interrupted caller waits for their result, as any other
 * answer could be wrong.
 */
#include <errno.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/cache/cache.h"

#define CHECK_MS 50 /* arbitrary */
/* A request that waits for the cluster while the kernel locks the directory keeps other processes
 * waiting for the lock. So after one has given up, the next ones give up at once for STUCK_MS.
 * Later ones get only STUCK_TIMEO_MS if the node is cut off. Both are arbitrary. */
#define STUCK_MS 500
#define STUCK_TIMEO_MS 200

static void unpark(struct cached_op *op)
{
	if (op->parks_on != NULL) {
		DL_DELETE2(op->parks_on->parked, op, wait.park_prev, wait.park_next);
		op->parks_on = NULL;
	}
}

static void part_fini(struct cached_op *op)
{
	if (op->kind == CACHED_OPEN || op->kind == CACHED_CREATE) {
		if (op->open.made != 0) { /* given up: nobody could see it, or use its name */
			core_cache_discard(op->fs->o.core, op->open.made);
		}
		core_data_unref(op->open.was);
		core_data_unref(op->open.displaced);
	} else if (op->kind == CACHED_READ || op->kind == CACHED_READ_PAGE) {
		core_data_unref(op->read.kept);
	} else if (op->kind == CACHED_REFILL) {
		core_data_unref(op->refill.bytes);
	}
}

static bool has_written(const struct cached_op *op)
{
	return op->kind == CACHED_WRITE && op->has_acted;
}

static void op_free(struct cached_op *op)
{
	timeout_end(op->fs, &op->wait.timeout);
	due_clear(&op->fs->dues, &op->wait.due);
	interruption_end(&op->wait.interruption);
	if (op->wait.blocks) {
		op->inode->blockers--;
	}
	DL_DELETE(op->fs->cached_state->ops, op);
	part_fini(op);
	free(op);
}

static void refuse(struct cached_op *op, enum status st)
{
	if (op->kind == CACHED_WRITE) {
		op->h->failed_writer = cached_op_tid(op);
	}
	if (op->kind == CACHED_REFRESH) {
		cached_grant_refreshed(op, st);
	} else if (op->req != NULL && op->kind == CACHED_LINK && st == ST_TOO_BIG) {
		(void)fuse_reply_err(op->req, EMLINK);
	} else if (op->req != NULL) {
		/* The caller may be gone. */
		(void)fuse_reply_err(op->req, op_errno(&op->wait.progress, st, has_written(op)));
	}
}

static struct core_author author_of(const struct cached_op *op)
{
	const bool has_user =
		op->req != NULL && !(op->kind == CACHED_WRITE && op->write.of_mapping);

	return has_user ? fs_author(op->req) : (struct core_author){0};
}

static void on_due(struct due *due)
{
	struct cached_op *op = CONTAINER_OF(due, struct cached_op, wait.due);

	op->fs->o.begin(op->fs->o.ctx);
	cached_op_answer(op, ST_OK, op->file);
}

static struct core_cache_op *ask(struct cached_op *op)
{
	struct core *core = op->fs->o.core;
	const struct cached_inode *c = op->inode;

	if (op->ask != NULL) {
		return op->ask(op);
	}
	if (op->named && !op->has_acted && op->kind != CACHED_READLINK) {
		const struct core_name name = {.bytes = c->name, .len = c->name_len};

		return core_cache_want(core, c->dir, name, op->change, cached_op_answer, op);
	}
	return op->file != 0
		       ? core_cache_want_file(core, op->file, op->change, cached_op_answer, op)
		       : core_cache_want(core, op->dir, op->name, op->change, cached_op_answer, op);
}

static void begin_wait(struct cached_op *op)
{
	op_wait(&op->wait.progress, op->sleeps_ms != 0, op->parks_on != NULL);
	if (op->wait.progress.state == OP_SLEEPING) {
		due_set(&op->fs->dues, &op->wait.due, op->sleeps_ms, on_due);
		op->sleeps_ms = 0;
	} else if (op->wait.progress.state == OP_PARKED) {
		DL_APPEND2(op->parks_on->parked, op, wait.park_prev, wait.park_next);
	} else {
		op->wait.core_op = ask(op);
		if (op->no_bytes) {
			core_cache_without_bytes(op->wait.core_op);
		}
	}
	cached_op_check(op);
}

/* Other requests give up sooner after one that has timed out. A late one may have waited only for
 * this machine, and so tells nothing of the cluster. */
static void note_end(const struct cached_op *op, enum status st)
{
	if (cached_op_locks_dir(op) && !op->late) {
		op->fs->cached_state->stuck_ms = st == ST_TIMEOUT ? uv_now(op->fs->loop) : 0;
	}
	if (op_has_timed_out(&op->wait.progress, st)) {
		cached_note_timeout(op);
	}
}

/* Continues a waiting request after run() or decided() has returned `st`. */
static void go_on(struct cached_op *op, enum status st)
{
	st = op_ran(&op->wait.progress, st);
	if (st == ST_WAITING) {
		begin_wait(op);
		return;
	}
	if (!op->wait.timeout.is_cut_short) {
		note_end(op, st);
	}
	if (st != ST_OK) {
		refuse(op, st);
	}
	op_free(op);
}

enum status cached_op_run(struct cached_op *op)
{
	const enum status st = cached_check_names(op);

	return st == ST_OK ? op->run(op) : st;
}

void cached_op_answer(void *arg, enum status st, uint64_t file)
{
	struct cached_op *op = arg;
	cached_decided_fn *decided = TAKE(op->decided);
	const struct core_author author = author_of(op);
	CORE_ACT_AS(op->fs->o.core, &author);

	st = op_wake(&op->wait.progress, st);
	unpark(op);
	due_clear(&op->fs->dues, &op->wait.due);
	op->wait.core_op = NULL;
	op->ask = NULL;
	if (decided != NULL) {
		st = decided(op, st, file);
	} else if (st == ST_OK || st == ST_NOT_FOUND) {
		st = cached_op_run(op);
	}
	go_on(op, st);
}

static void on_interrupt(struct interruption *i)
{
	struct cached_op *op = CONTAINER_OF(i, struct cached_op, wait.interruption);

	if (has_written(op) && !task_is_killed(i->tid)) {
		interruption_repeat(i); /* the program would write its bytes again */
		return;
	}
	op->wait.progress.interrupted = true;
	if (op_is_asking(&op->wait.progress)) {
		(void)core_cache_interrupt(op->fs->o.core, op->wait.core_op);
	}
}

static void run_again(struct cached_op *op)
{
	if (op_retry(&op->wait.progress)) {
		(void)core_cache_interrupt(
			op->fs->o.core, op->wait.core_op); /* if that fails, it is decided soon */
	}
}

/* Answers the request now, whatever its result will be. */
static void give_up(struct cached_op *op, int answer)
{
	struct core *core = op->fs->o.core;

	op_give_up(&op->wait.progress, answer);
	if (!op_is_asking(&op->wait.progress)) {
		cached_op_answer(op, ST_CANCELLED, 0);
	} else if (!core_cache_interrupt(core, op->wait.core_op)) {
		core_cache_forget(core, op->wait.core_op);
		cached_op_answer(op, ST_CANCELLED, 0);
	}
}

/* --- those that have waited long enough ----------------------------------------------------- */

/* A lookup is answered with what this node knows of the name. */
static void let_go_of_dir(struct cached_op *op)
{
	op->late = true;
	op->fs->cached_state->stuck_ms = uv_now(op->fs->loop);
	if (op->kind == CACHED_LOOKUP) {
		run_again(op);
	} else {
		give_up(op, ETIMEDOUT);
	}
}

/* A directory can be listed without the cluster, but not while the kernel locks it for another
 * request. A wait for one silent node does not count, as in the core. */
static bool keeps_dir_too_long(struct cached_op *op)
{
	const struct fs *fs = op->fs;
	const bool is_hopeless =
		fs->cached_state->stuck_ms != 0 && core_cache_is_cut_off(fs->o.core);
	const uint64_t timeo_ms = is_hopeless ? STUCK_TIMEO_MS : CORE_NAME_TIMEO_MS;

	if (op->wait.since_ms + timeo_ms / 2 <= uv_now(fs->loop) &&
		core_cache_waits_for_node(op->wait.core_op)) {
		op->wait.since_ms = uv_now(fs->loop);
	}
	return op->wait.since_ms + timeo_ms <= uv_now(fs->loop);
}

/* Can the request be answered with old knowledge if the node is cut off? See lookup_late(),
 * getattr_run() and direct_page(). */
static bool is_glance(const struct cached_op *op)
{
	return op->kind == CACHED_LOOKUP || op->kind == CACHED_READ_PAGE ||
	       (op->kind == CACHED_GETATTR && op->h == NULL);
}

static bool is_watched(const struct cached_op *op)
{
	return cached_op_locks_dir(op) || is_glance(op) || op->wait.blocks;
}

/* Only once, as its time begins anew. */
static void glance(struct cached_op *op)
{
	op->wait.glanced = true;
	run_again(op);
}

/* A program would take a failed stat(2) for a name that does not exist. */
static void on_overdue(fuse_req_t req, void *data)
{
	struct cached_op *op = data;

	if (op->wait.timeout.is_cut_short && is_glance(op) && !op->wait.glanced) {
		glance(op);
	} else {
		give_up(op, ETIMEDOUT);
	}
}

static void check(struct cached_op *op)
{
	if (!op_is_asking(&op->wait.progress)) {
		return;
	}
	if (cached_op_locks_dir(op) && keeps_dir_too_long(op)) {
		let_go_of_dir(op);
	} else if (is_glance(op) && !op->wait.glanced && core_cache_is_cut_off(op->fs->o.core)) {
		glance(op);
	}
}

static void on_check(uv_timer_t *timer)
{
	struct fs *fs = timer->data;
	struct cached_op *op, *next;
	bool more = false;

	fs->o.begin(fs->o.ctx);
	DL_FOREACH_SAFE (fs->cached_state->ops, op, next) {
		more = more || is_watched(op);
		check(op);
	}
	op = cached_blocker_of_killed(fs);
	if (op != NULL) {
		guess_count(GUESS_KILLED_WAITS_BEHIND);
		give_up(op, ETIMEDOUT);
	}
	if (!more) {
		(void)uv_timer_stop(timer); /* cannot fail */
	}
}

static void watch(struct cached_op *op)
{
	uv_timer_t *timer = &op->fs->cached_state->check;

	if (!uv_is_active((uv_handle_t *)timer)) {
		/* Fails only while the timer is closing, when nobody asks any more. */
		(void)uv_timer_start(timer, on_check, CHECK_MS, CHECK_MS);
	}
}

/* --- waiting -------------------------------------------------------------------------------- */

static void *copy_to(char **at, const void *bytes, size_t len)
{
	void *copy = *at;

	if (len > 0) {
		memcpy(copy, bytes, len);
	}
	*at += len;
	return copy;
}

/* The bytes that the part of the request borrows from the kernel's message, or NULL. */
static struct core_name *borrowed_by(struct cached_op *op)
{
	if (op->kind == CACHED_WRITE) {
		return &op->write.data;
	}
	if (op->kind == CACHED_MAKE) {
		return &op->make.target;
	}
	return op->kind == CACHED_RENAME ? &op->rename.name : NULL;
}

static struct cached_op *op_copy(struct cached_op *op)
{
	const struct core_name *borrowed = borrowed_by(op);
	struct cached_op *copy =
		xmalloc(sizeof(*copy) + op->name.len + (borrowed != NULL ? borrowed->len : 0));
	char *at = copy->copy;

	*copy = *op;
	copy->name.bytes = copy_to(&at, op->name.bytes, op->name.len);
	if (borrowed != NULL) {
		borrowed_by(copy)->bytes = copy_to(&at, borrowed->bytes, borrowed->len);
	}
	DL_APPEND(op->fs->cached_state->ops, copy);
	timeout_begin(op->fs, &copy->wait.timeout, copy->req, on_overdue, copy);
	copy->wait.timeout.may_block_others = true;
	copy->wait.since_ms = uv_now(op->fs->loop);
	copy->wait.blocks = cached_blocks_others(op);
	if (copy->wait.blocks) {
		op->inode->blockers++;
	}
	if (is_watched(copy)) {
		watch(copy);
	}
	return copy;
}

static void wait_for(struct cached_op *op)
{
	if (op->req != NULL) {
		interruption_begin(op->fs, op->req, &op->wait.interruption, on_interrupt);
	}
	go_on(op, ST_WAITING);
}

static bool is_stuck(const struct fs *fs)
{
	return fs->cached_state->stuck_ms != 0 &&
	       fs->cached_state->stuck_ms + STUCK_MS > uv_now(fs->loop);
}

void cached_op_start(struct cached_op *op)
{
	const struct core_author author = author_of(op);
	enum status st;
	CORE_ACT_AS(op->fs->o.core, &author);

	if (op->name.len > CORE_NAME_MAX ||
		(op->kind == CACHED_RENAME && op->rename.name.len > CORE_NAME_MAX)) {
		(void)fuse_reply_err(op->req, ENAMETOOLONG); /* nothing has happened */
		return;
	}
	op->named = cached_comes_by_name(op);
	st = op->run != NULL ? cached_op_run(op) : ST_WAITING;
	if (st == ST_WAITING && cached_op_locks_dir(op) && is_stuck(op->fs)) {
		op->late = true;
		op->parks_on = NULL;
		op->sleeps_ms = 0;
		st = op->kind == CACHED_LOOKUP ? cached_op_run(op) : ST_TIMEOUT;
	}
	if (st == ST_WAITING && cached_follows_timeout(op)) {
		guess_count(GUESS_WAITED_BEHIND_TIMEOUT);
		st = ST_TIMEOUT;
	}
	if (st == ST_WAITING) {
		wait_for(op_copy(op));
		return;
	}
	if (st != ST_OK) {
		refuse(op, st);
	}
	part_fini(op);
}

void cached_ops_unlock(struct fs *fs, struct cached_inode *c)
{
	struct cached_op *op, *next;

	DL_FOREACH_SAFE (fs->cached_state->ops, op, next) {
		if (op->kind == CACHED_READ_PAGE && op->inode == c) {
			run_again(op);
		}
	}
}

void cached_ops_closed(struct fs *fs, const struct cached_inode *c)
{
	struct cached_op *op, *next;

	DL_FOREACH_SAFE (fs->cached_state->ops, op, next) {
		if (op->kind == CACHED_REFRESH && op->inode == c) {
			op->inode = NULL;
			run_again(op);
		}
	}
}

enum status cached_op_park(struct cached_op *op, struct cached_inode *c)
{
	ASSERT(invalidation_is_running(&c->invalidation));
	op->parks_on = c;
	return ST_WAITING;
}

void cached_ops_unpark(struct cached_inode *c)
{
	const struct cached_op *op;
	size_t n;

	DL_COUNT2(
		c->parked, op, n, wait.park_next); /* they may park again, at the end of the list */
	while (n-- > 0 && c->parked != NULL) {
		cached_op_answer(c->parked, ST_OK, 0);
	}
}

void cached_ops_shutdown(struct fs *fs)
{
	while (fs->cached_state->ops != NULL) {
		give_up(fs->cached_state->ops, ESHUTDOWN);
	}
}
