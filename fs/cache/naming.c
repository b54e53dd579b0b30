/*
 * naming.c - keeps programs from acting on a name that this node has shown from old knowledge.
 *
 * A node without a leader still answers lookups, so that stat(2) and listings work. But the kernel
 * makes the same lookups for open(2). So the inode of such an answer is marked, and a request that
 * reads or changes anything at it or below it waits until the node has caught up. If the name leads
 * elsewhere by then, the request fails with ESTALE, and the kernel walks the path again.
 *
 *   CONFIRMED --lookup from old knowledge--> UNCONFIRMED --name is gone, or changes--> WRONG
 *       ^                                        |
 *       +---------- name is still right ---------+
 *
 * A directory or symbolic link stays WRONG, as a program may have entered it by the old name. Its
 * next lookup gets a new inode. So these marks are resolved as soon as the node can catch up:
 * otherwise a later rename would make them WRONG, too. The mark of a value lasts until its next
 * lookup, and each request checks the name itself.
 */
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/catch_up.h"
#include "include/coordfs/queue.h"
#include "fs/cache/cache.h"
#include "fs/proc/syscall.h"
#include "fs/takeover/saved.h"

#define RETRY_MS 50              /* of the node and of each request that waits; arbitrary */
#define DEPTH_MAX (PATH_MAX / 2) /* ends a cycle among the parents that were seen last */

/* NULL: cache/ itself, or a directory that the kernel has forgotten. */
static const struct cached_inode *parent_of(const struct cached_inode *c)
{
	struct fs *fs = c->fs;
	struct inode *parent;

	if (c->parent == 0) {
		const struct cached_file *f = cached_file_find(fs, c->dir);

		return f != NULL ? f->current : NULL;
	}
	parent = ids_find(&fs->inodes, c->parent);
	if (parent == NULL || parent == &fs->cache || parent->ops != &cached_dir_ops) {
		return NULL;
	}
	return cached_inode_of(parent);
}

/* The worst mark on the path to `c`, which may be NULL. */
static enum cached_naming naming_of_path(const struct cached_inode *c)
{
	enum cached_naming worst = CACHED_NAME_CONFIRMED;

	for (size_t depth = 0; c != NULL && depth < DEPTH_MAX; depth++) {
		worst = MAX(worst, c->naming);
		c = parent_of(c);
	}
	return worst;
}

enum cached_naming cached_naming_of_path(struct fs *fs, struct inode *inode)
{
	return naming_of_path(inode == &fs->cache ? NULL : cached_inode_of(inode));
}

bool cached_is_misnamed(const struct cached_op *op, struct cached_inode *c)
{
	const bool moves = !cached_is_called(c, op->dir, op->name) ||
			   (op->parent != NULL && cached_parent_changes(op, c));

	if (moves && naming_of_path(c) != CACHED_NAME_CONFIRMED) {
		c->naming = CACHED_NAME_WRONG;
	}
	return c->naming == CACHED_NAME_WRONG;
}

/* --- requests ------------------------------------------------------------------------------- */

static bool has_waited_too_long(const struct cached_op *op)
{
	const uint64_t limit_ms =
		cached_op_locks_dir(op) ? CORE_NAME_TIMEO_MS : core_timeo_ms(op->fs->o.core);

	return op->late ||
	       (op->wait.since_ms != 0 && op->wait.since_ms + limit_ms <= uv_now(op->fs->loop));
}

static enum status check(struct cached_op *op, enum cached_naming naming)
{
	switch (naming) {
	case CACHED_NAME_CONFIRMED:
		return ST_OK;
	case CACHED_NAME_WRONG:
		return ST_STALE;
	case CACHED_NAME_UNCONFIRMED:
		break;
	}
	if (has_waited_too_long(op)) {
		return ST_TIMEOUT;
	}
	op->sleeps_ms = RETRY_MS;
	return ST_WAITING;
}

enum status cached_check_path(struct cached_op *op, struct inode *inode)
{
	return check(op, cached_naming_of_path(op->fs, inode));
}

/* The kernel asks in the same way whether it follows the link or shows it, and the target may be
 * outside the mount. So only the caller's system call tells whether an old link will do. A listing
 * reads the links of its directory, but realpath(3) must not get an old one. */
static bool only_shows(const struct cached_op *op)
{
	const uint32_t tid = cached_op_tid(op);

	switch (task_path_use(tid)) {
	case TASK_PATH_SHOWS:
		return true;
	case TASK_PATH_READS_LINK:
		return dir_is_listed_by(op->fs, op->inode->parent, tid);
	case TASK_PATH_ACTS:
		break;
	}
	return false;
}

bool cached_comes_by_name(const struct cached_op *op)
{
	const struct cached_inode *c = op->inode;

	if (c == NULL || c->type == S_IFDIR || c->naming == CACHED_NAME_CONFIRMED ||
		op->h != NULL || op->req == NULL) {
		return false;
	}
	if (op->kind == CACHED_READLINK && only_shows(op)) {
		guess_count(GUESS_LINK_IS_ONLY_SHOWN);
		return false;
	}
	if (c->handles == NULL || op->kind == CACHED_OPEN) {
		return true;
	}
	/* FUSE names no descriptor for fstat(2), fchmod(2) and the like. */
	return op->kind != CACHED_GETATTR && !task_names_descriptor(cached_op_tid(op));
}

/* Does the inode's last name still lead to it? */
static enum status check_value(struct cached_op *op)
{
	const struct cached_inode *c = op->inode;
	struct core_cache_info now = {.file = 0};
	const enum status st = core_cache_find(
		op->fs->o.core, c->dir, (struct core_name){c->name, c->name_len}, &now);

	if (st == ST_WAITING && !now.away) {
		return st;
	}
	return st == ST_NOT_FOUND || now.file != c->of->file ? ST_STALE : ST_OK;
}

static enum status check_inode(struct cached_op *op)
{
	struct cached_inode *c = op->inode;
	enum status st;

	if (c->type != S_IFDIR && !op->named) {
		return ST_OK;
	}
	if (c->type != S_IFREG) {
		return cached_check_path(op, &c->inode);
	}
	if (c->naming != CACHED_NAME_UNCONFIRMED) {
		return ST_STALE; /* the inode may have another name than when the request came */
	}
	st = check_value(op);
	return st == ST_OK ? check(op, naming_of_path(parent_of(c))) : st;
}

/* Lookups and stat(2) only show, and may use an old path. */
enum status cached_check_names(struct cached_op *op)
{
	enum status st = ST_OK;

	if (op->has_acted || op->kind == CACHED_LOOKUP || op->kind == CACHED_DIR_GETATTR) {
		return ST_OK;
	}
	if (op->kind == CACHED_GETATTR) {
		st = op->named ? check_value(op) : ST_OK;
		return st == ST_WAITING && cached_op_is_cut_off(op) ? ST_OK : st;
	}
	if (op->parent != NULL) {
		st = cached_check_path(op, op->parent);
	}
	if (st == ST_OK && op->kind == CACHED_RENAME) {
		st = cached_check_path(op, op->rename.parent);
	}
	return st == ST_OK && op->inode != NULL ? check_inode(op) : st;
}

/* --- catching up ---------------------------------------------------------------------------- */

static void resolve(struct cached_inode *c)
{
	struct core_cache_info now = {.file = 0};

	/* Whatever the status is, `now` has what memory knows of the name. */
	(void)core_cache_find(
		c->fs->o.core, c->dir, (struct core_name){c->name, c->name_len}, &now);
	c->naming = now.file == c->of->file ? CACHED_NAME_CONFIRMED : CACHED_NAME_WRONG;
	save_object(c->fs, c->inode.id, 0, 0);
}

static void resolve_all(struct fs *fs)
{
	struct cached_inode *c;

	for (struct cached_file *f = fs->cached_state->files; f != NULL; f = f->hh.next) {
		DL_FOREACH (f->inodes, c) {
			if (c->type != S_IFREG && c->naming == CACHED_NAME_UNCONFIRMED) {
				resolve(c);
			}
		}
	}
}

static void on_retry(struct due *due)
{
	struct fs *fs = CONTAINER_OF(due, struct cached_confirmation, retry)->fs;

	fs->o.begin(fs->o.ctx);
	cached_confirm_names(fs);
}

/* core_queue_fn */
static void on_caught_up(void *arg, enum status st, uint64_t result)
{
	struct cached_confirmation *k = arg;

	k->op = NULL;
	if (st == ST_OK && !k->has_newer_marks) {
		resolve_all(k->fs);
	} else {
		due_set(&k->fs->dues, &k->retry, RETRY_MS, on_retry);
	}
}

void cached_confirm_names(struct fs *fs)
{
	struct cached_confirmation *k = &fs->cached_state->confirmation;

	k->fs = fs;
	k->has_newer_marks = k->op != NULL;
	if (k->op == NULL && !fs->closing) {
		due_clear(&fs->dues, &k->retry);
		k->op = core_queue_catch_up(fs->o.core, on_caught_up, k);
	}
}

static bool has_waiting_request(const struct cached_inode *c)
{
	const struct cached_op *op = c->fs->cached_state->ops;

	while (op != NULL && (op->inode != c || !op->named || op->has_acted)) {
		op = op->next;
	}
	return op != NULL;
}

/* A value has one inode for all its paths. A request that has come by one of them must not be
 * checked against another. */
void cached_mark_unconfirmed(const struct cached_op *op, struct cached_inode *c)
{
	const bool has_other_path =
		c->naming == CACHED_NAME_WRONG ||
		(c->naming == CACHED_NAME_UNCONFIRMED && c->parent != op->parent->id);

	if (c->type == S_IFREG && has_other_path && has_waiting_request(c)) {
		c->naming = CACHED_NAME_WRONG;
	} else {
		c->naming = CACHED_NAME_UNCONFIRMED;
	}
	c->parent = op->parent->id;
	if (c->type != S_IFREG) {
		cached_confirm_names(op->fs);
	}
}

void cached_naming_shutdown(struct fs *fs)
{
	struct cached_confirmation *k = &fs->cached_state->confirmation;

	due_clear(&fs->dues, &k->retry);
	if (k->op != NULL) {
		core_queue_forget(fs->o.core, TAKE(k->op));
	}
}
