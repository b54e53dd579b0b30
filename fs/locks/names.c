/*
 * names.c - see names.h.
 *
 * Happy path: a request asks the core and is answered from its callback.
 *
 * Failures: an interrupted request that takes a lock is undone, and answered with EINTR when the
 * log has that, so that the name is free by then. Other requests ignore interrupts. The core
 * answers everything within CORE_NAME_TIMEO_MS. If the answer finds no caller any more (ENOENT),
 * the lock is given back, as nobody else would do so.
 */
#include "fs/locks/names.h"

#include <errno.h>
#include <fcntl.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/util.h"
#include "fs/base/dir.h"
#include "fs/base/interruption.h"
#include "fs/base/status_errno.h"
#include "fs/base/timeout.h"
#include "fs/locks/handle.h"
#include "fs/locks/locks.h"
#include "fs/locks/lost_signal.h"
#include "fs/proc/pod.h"
#include "fs/proc/syscall.h"
#include "fs/takeover/holders.h"
#include "fs/takeover/journal.h"

#define QUIET_MS 10000 /* between two warnings, as programs try locks in loops; arbitrary */

enum name_op_kind {
	NAME_TAKE,
	NAME_TAKE_DIR,
	NAME_LINK,
	NAME_RENAME,
	NAME_RENAME_NEW, /* must not replace a lock */
	NAME_DROP,
	NAME_REMOVE, /* ends a permanent lock */
	NAME_BREAK,
	NAME_SET, /* sets attributes or the size */
};

struct name_op {
	struct fs *fs;
	struct name_op *prev, *next; /* fs->lock_state->name_ops */
	fuse_req_t req;
	enum name_op_kind kind;
	struct core_op *core_op; /* borrowed from the core */
	struct interruption interruption;
	struct timeout timeout;
	int given_up;             /* the errno, if give_up() was called */
	bool reserved;            /* see lost_signal_reserve() */
	uint32_t tid;             /* the thread that asks */
	struct fuse_file_info fi; /* NAME_TAKE */
	struct lock_inode *inode; /* counted as a lookup; that is changed or moved; or NULL */
	size_t name_len;
	char name[CORE_NAME_MAX]; /* that is taken or given up */
};

static struct core_name name_of(const struct name_op *op)
{
	return (struct core_name){.bytes = op->name, .len = op->name_len};
}

static void op_free(struct name_op *op)
{
	if (op->inode != NULL) {
		lock_inode_forget(op->fs, op->inode, 1);
	}
	if (op->reserved) {
		holders_unreserve(op->fs->o.holders);
	}
	interruption_end(&op->interruption);
	timeout_end(op->fs, &op->timeout);
	DL_DELETE(op->fs->lock_state->name_ops, op);
	free(op);
}

/* --- answers -------------------------------------------------------------------------------- */

static void undone(void *arg, enum status st, uint64_t token)
{
	/* If that failed, the lock ends with the session. */
}

static void give_back(struct name_op *op)
{
	(void)core_name_drop(op->fs->o.core, name_of(op), undone, NULL); /* nobody waits for it */
}

/* The lock stays after a crash exactly if its maker gets the answer that follows. */
static void acknowledge(struct name_op *op)
{
	journal_begin(op->fs->o.journal);
	core_name_acknowledge(op->fs->o.core, op->core_op);
}

static void answer_open(struct name_op *op, uint64_t token)
{
	struct fs *fs = op->fs;
	struct lock_inode *l = lock_inode_get(fs, LOCK_FILE, name_of(op), fs->uid);
	struct lock_handle *h = lock_handle_new(fs, l, op->tid, sharers_access(op->fi.flags));
	struct fuse_entry_param entry;

	h->made = token;
	lost_signal_note(fs, h);
	op->fi.fh = h->id;
	op->fi.direct_io = 1;
	lock_inode_entry(fs, l, &entry);
	acknowledge(op);
	if (fuse_reply_create(op->req, &entry, &op->fi) != 0) {
		lock_handle_close(fs, h); /* neither RELEASE nor FORGET will come */
		lock_inode_forget(fs, l, 1);
		give_back(op);
	}
}

static void answer_entry(struct name_op *op, enum lock_face face)
{
	struct lock_inode *l = lock_inode_get(op->fs, face, name_of(op), op->fs->uid);
	struct fuse_entry_param entry;

	lock_inode_entry(op->fs, l, &entry);
	acknowledge(op);
	if (fuse_reply_entry(op->req, &entry) != 0) {
		lock_inode_forget(op->fs, l, 1);
		give_back(op);
	}
}

void name_forget_makers(struct fs *fs, struct core_name name)
{
	struct lock_inode *l = lock_inode_find(fs, LOCK_FILE, name);
	struct lock_handle *h;

	DL_FOREACH (l == NULL ? NULL : l->handles, h) {
		h->made = 0;
		lost_signal_note(fs, h);
	}
}

/* The handles that made the moved lock move with it. */
static void move_makers(struct name_op *op)
{
	struct lock_handle *h, *next;
	struct lock_inode *to;

	name_forget_makers(op->fs, name_of(op)); /* the replaced lock's makers */
	if (op->inode == NULL) {
		return;
	}
	to = lock_inode_get(op->fs, LOCK_FILE, name_of(op), op->fs->uid);
	DL_FOREACH_SAFE (op->inode->handles, h, next) {
		if (h->made != 0 && h->ops == NULL && h->record_ops == NULL && h->uses == NULL) {
			lock_handle_move(h, to);
		}
	}
	lock_inode_forget(op->fs, to, 1);
	to = lock_inode_find(op->fs, LOCK_FILE, name_of(op));
	DL_FOREACH (to == NULL ? NULL : to->handles, h) {
		lock_handle_save(op->fs, h);
	}
}

static void answer_attr(struct name_op *op)
{
	struct stat st;

	lock_inode_stat(op->fs, op->inode, &st);
	(void)fuse_reply_attr(op->req, &st, 0); /* committed, even if the caller is gone */
}

static void op_succeed(struct name_op *op, uint64_t token)
{
	switch (op->kind) {
	case NAME_TAKE:
		answer_open(op, token);
		break;
	case NAME_TAKE_DIR:
		answer_entry(op, LOCK_DIR);
		break;
	case NAME_LINK:
		answer_entry(op, LOCK_FILE);
		break;
	case NAME_DROP:
		name_forget_makers(op->fs, name_of(op));
		(void)fuse_reply_err(op->req, 0); /* given up, even if the caller is gone */
		break;
	case NAME_SET:
		answer_attr(op);
		break;
	case NAME_RENAME:
	case NAME_RENAME_NEW:
		move_makers(op);
		(void)fuse_reply_err(op->req, 0); /* done, even if the caller is gone */
		break;
	case NAME_REMOVE:
	case NAME_BREAK:
		(void)fuse_reply_err(op->req, 0); /* done, even if the caller is gone */
		break;
	}
}

/* The errno for a request that the log refused. */
static int refusal(const struct name_op *op, enum status st)
{
	struct core_lock_info info;

	switch (op->kind) {
	case NAME_TAKE:
	case NAME_TAKE_DIR:
	case NAME_RENAME_NEW:
	case NAME_LINK:
		return st == ST_BUSY ? EEXIST : ENOENT; /* the name that was to be linked is gone */
	case NAME_RENAME:
		return st == ST_BUSY ? EBUSY : ENOENT;
	case NAME_DROP:
		return core_lock_info(op->fs->o.core, name_of(op), &info) ? EBUSY : ENOENT;
	case NAME_BREAK:
		return ENOENT; /* somebody else was quicker */
	case NAME_REMOVE:
	case NAME_SET:
		break;
	}
	return errno_of(st);
}

static int failure(const struct name_op *op, enum status st)
{
	if (st == ST_BUSY || st == ST_DENIED) {
		return refusal(op, st);
	}
	if (op->given_up != 0) {
		return op->given_up;
	}
	return st == ST_LOST && op->kind == NAME_DROP ? 0
						      : errno_of(st); /* a lost lock is given up */
}

static void op_done(void *arg, enum status st, uint64_t token)
{
	struct name_op *op = arg;

	if (st == ST_OK) {
		op_succeed(op, token);
	} else {
		(void)fuse_reply_err(op->req, failure(op, st)); /* nothing to undo */
	}
	op_free(op);
}

/* --- requests ------------------------------------------------------------------------------- */

/* Answers the request now, and frees `op`. */
static void give_up(struct name_op *op, int answer)
{
	op->given_up = answer;
	core_interrupt(op->fs->o.core, op->core_op); /* calls op_done() */
}

static void op_overdue(fuse_req_t req, void *data)
{
	give_up(data, ETIMEDOUT);
}

static struct name_op *op_new(
	struct fs *fs, fuse_req_t req, enum name_op_kind kind, struct core_name name)
{
	struct name_op *op = xcalloc(1, sizeof(*op));

	ASSERT(name.len <= CORE_NAME_MAX);
	op->fs = fs;
	op->req = req;
	op->kind = kind;
	op->tid = (uint32_t)fuse_req_ctx(req)->pid;
	op->name_len = name.len;
	memcpy(op->name, name.bytes, name.len);
	DL_APPEND(fs->lock_state->name_ops, op);
	timeout_begin(fs, &op->timeout, req, op_overdue, op);
	op->timeout.may_block_others = true;
	return op;
}

static void op_interrupted(struct interruption *i)
{
	struct name_op *op = CONTAINER_OF(i, struct name_op, interruption);

	core_lock_give_up(op->fs->o.core, op->core_op); /* op_done() will be called */
}

/* False: the request is refused, and `op` is freed. */
static bool reserve(struct name_op *op)
{
	if (lost_signal_reserve(op->fs, &op->reserved)) {
		return true;
	}
	(void)fuse_reply_err(op->req, ENOSPC); /* nothing was asked */
	op_free(op);
	return false;
}

void name_take(struct fs *fs, fuse_req_t req, struct core_name name, mode_t mode,
	const struct fuse_file_info *fi)
{
	struct name_op *op = op_new(fs, req, fi != NULL ? NAME_TAKE : NAME_TAKE_DIR, name);
	const struct fuse_ctx *ctx = fuse_req_ctx(op->req);
	struct core_name_request request = {
		.name = name_of(op),
		.directory = op->kind == NAME_TAKE_DIR,
		.attr = {.mode = mode & CORE_MODE_MAX,
			.uid = ctx->uid,
			.gid = ctx->gid,
			.mtime_ns = fs_now_ns(op->fs)},
	};

	if (!reserve(op)) {
		return;
	}
	if (fi != NULL) {
		op->fi = *fi;
	}
	interruption_begin(op->fs, op->req, &op->interruption, op_interrupted);
	fs_caller(op->fs, op->tid, &request.task);
	request.pod = pod_of(&request.task);
	op->core_op = core_name_take(op->fs->o.core, &request, op_done, op);
}

void name_remove(
	struct fs *fs, fuse_req_t req, struct core_name name, const struct core_lock_info *info)
{
	struct core *core = fs->o.core;
	uid_t uid = fuse_req_ctx(req)->uid;
	struct name_op *op;

	if (info->permanent) {
		op = op_new(fs, req, NAME_REMOVE, name);
		/* The directory's owner may remove all locks. */
		op->core_op = core_lock_remove(core, name, uid == fs->uid ? 0 : uid, op_done, op);
	} else if (info->here) {
		op = op_new(fs, req, NAME_DROP, name);
		op->core_op = core_name_drop(core, name, op_done, op);
	} else if (uid == 0) {
		const struct core_author author = fs_author(req);
		CORE_ACT_AS(core, &author);

		op = op_new(fs, req, NAME_BREAK, name);
		op->core_op = core_lock_break(core, name, info->token, uid, op_done, op);
	} else {
		(void)fuse_reply_err(req, EBUSY); /* another node holds it */
	}
}

static void link_names(struct name_op *op, struct core_name from)
{
	struct core_link_request request = {
		.name = from,
		.target = name_of(op),
		.move = op->kind != NAME_LINK,
		.replace = op->kind == NAME_RENAME,
		.uid = fuse_req_ctx(op->req)->uid,
	};

	if (!reserve(op)) {
		return;
	}
	fs_caller(op->fs, op->tid, &request.task);
	request.pod = pod_of(&request.task);
	op->core_op = core_name_link(op->fs->o.core, &request, op_done, op);
}

/* 0, or the errno if this name cannot be linked or renamed. */
static int source_errno(struct fs *fs, struct core_name from)
{
	struct core_lock_info info;

	if (!core_lock_info(fs->o.core, from, &info)) {
		return ENOENT;
	}
	if (!info.by_name) {
		return EPERM;
	}
	return info.here ? 0 : EBUSY;
}

void name_link(struct fs *fs, fuse_req_t req, const struct lock_inode *from, struct core_name name)
{
	int bad = source_errno(fs, lock_inode_name(from));
	struct name_op *op;

	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was made */
		return;
	}
	op = op_new(fs, req, NAME_LINK, name);
	interruption_begin(fs, req, &op->interruption, op_interrupted);
	link_names(op, lock_inode_name(from));
}

void name_rename(
	struct fs *fs, fuse_req_t req, struct core_name from, struct core_name to, bool no_replace)
{
	int bad = source_errno(fs, from);
	struct name_op *op;

	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was moved */
		return;
	}
	op = op_new(fs, req, no_replace ? NAME_RENAME_NEW : NAME_RENAME, to);
	op->inode = lock_inode_find(fs, LOCK_FILE, from);
	if (op->inode != NULL) {
		op->inode->nlookup++;
	}
	link_names(op, from);
}

/* A lock that is held by name has no second holder. */
static bool find_local_maker(void *ret_task, const struct core_holder *holder)
{
	if (holder->here && holder->owner.kind == CORE_NAME) {
		*(struct core_task *)ret_task = *holder->task;
	}
	return false;
}

void name_warn_if_own(struct fs *fs, struct core_name name, const struct core_task *asker)
{
	char text[TRACE_NAME_BYTES(CORE_NAME_MAX)];
	struct core_task maker = {.pid = 0};

	core_lock_holders(fs->o.core, name, find_local_maker, &maker);
	if (maker.pid == 0 || maker.pid != asker->pid || maker.start != asker->start ||
		uv_now(fs->loop) < fs->lock_state->quiet_until_ms) {
		return;
	}
	fs->lock_state->quiet_until_ms = uv_now(fs->loop) + QUIET_MS;
	TRACE(&fs->o.trace, TRACE_WARN, "lock.own_name", "lock=%s pid=%" PRIu32 " text=\"%s\"",
		trace_name(text, name.bytes, name.len), asker->pid,
		"the program asks for a lock that it has taken by creating the file. Remove the "
		"file, and give the program a name in cache/");
}

/* --- attributes ----------------------------------------------------------------------------- */

static struct name_op *set_op_new(struct fs *fs, fuse_req_t req, struct lock_inode *l)
{
	struct name_op *op = op_new(fs, req, NAME_SET, lock_inode_name(l));

	op->inode = l;
	l->nlookup++;
	return op;
}

static unsigned what_to_set(int to_set)
{
	unsigned set = 0;

	set |= (to_set & FUSE_SET_ATTR_MODE) != 0 ? CORE_SET_MODE : 0;
	set |= (to_set & FUSE_SET_ATTR_UID) != 0 ? CORE_SET_UID : 0;
	set |= (to_set & FUSE_SET_ATTR_GID) != 0 ? CORE_SET_GID : 0;
	set |= (to_set & (FUSE_SET_ATTR_MTIME | FUSE_SET_ATTR_MTIME_NOW)) != 0 ? CORE_SET_MTIME : 0;
	return set;
}

/* The attributes that stat(2) shows, with the changes. */
static struct core_attr attr_after(const struct fs *fs, const struct stat *now,
	const struct stat *attr, int to_set, unsigned set)
{
	bool given = (to_set & FUSE_SET_ATTR_MTIME_NOW) == 0 && (set & CORE_SET_MTIME) != 0;

	return (struct core_attr){
		.mode = (uint32_t)((set & CORE_SET_MODE) != 0 ? attr->st_mode : now->st_mode) &
			CORE_MODE_MAX,
		.uid = (set & CORE_SET_UID) != 0 ? attr->st_uid : now->st_uid,
		.gid = (set & CORE_SET_GID) != 0 ? attr->st_gid : now->st_gid,
		/* Times before 1970 become 1970. */
		.mtime_ns = !given                     ? fs_now_ns(fs)
			    : attr->st_mtim.tv_sec < 0 ? 0
						       : ns_of(attr->st_mtim),
	};
}

void name_set_attr(
	struct fs *fs, fuse_req_t req, struct lock_inode *l, const struct stat *attr, int to_set)
{
	uid_t uid = fuse_req_ctx(req)->uid;
	unsigned set = what_to_set(to_set);
	struct core_attr after;
	struct name_op *op;
	struct stat now;

	lock_inode_stat(fs, l, &now);
	if (!lock_is_file(fs, lock_inode_name(l))) {
		now.st_gid = fuse_req_ctx(req)->gid; /* as if the caller created the file */
	}
	after = attr_after(fs, &now, attr, to_set, set);
	if ((set & ~(unsigned)CORE_SET_MTIME) != 0 && uid != 0 && uid != now.st_uid) {
		(void)fuse_reply_err(
			req, EPERM); /* the kernel has checked this, but by older attributes */
		return;
	}
	op = set_op_new(fs, req, l);
	op->core_op = core_lock_set_attr(fs->o.core, name_of(op), set, &after, uid, op_done, op);
}

void name_truncate(
	struct fs *fs, fuse_req_t req, struct lock_inode *l, struct core_owner owner, size_t size)
{
	uint8_t value[CORE_LOCK_VALUE_MAX] = {0};
	struct core_lock_info info;
	struct name_op *op;

	ASSERT(size <= sizeof(value));
	if (core_lock_info(fs->o.core, lock_inode_name(l), &info) && info.value_len > 0) {
		memcpy(value, info.value, MIN(info.value_len, size));
	}
	op = set_op_new(fs, req, l);
	op->core_op = core_lock_set_value(fs->o.core, name_of(op), owner, value, size, op_done, op);
}

/* --- loss, the end -------------------------------------------------------------------------- */

void name_lost(void *ctx, struct core_name name, const struct core_task *task)
{
	struct fs *fs = ctx;
	struct lock_inode *l = lock_inode_find(fs, LOCK_FILE, name);
	const struct core_task *opener = task;
	struct lock_handle *h;

	DL_FOREACH (l == NULL ? NULL : l->handles, h) {
		if (h->made != 0) {
			lost_signal_expect(fs, h);
			lock_handle_lose(fs, h, task);
			opener = lock_handle_opener(
				h); /* the holder may have got the name by mv(1) */
		}
	}
	lost_signal_send(fs, task, opener, false);
	locks_lost_soon(fs);
}

void names_shutdown(struct fs *fs)
{
	struct name_op *op;

	while ((op = fs->lock_state->name_ops) != NULL) {
		give_up(op, ESHUTDOWN);
	}
}

/* --- a lock made by mkdir(2) ---------------------------------------------------------------- */

static void dir_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi)
{
	if (what_to_set(to_set) != 0) {
		name_set_attr(fs, req, lock_inode_of(inode), attr, to_set);
	} else {
		lock_getattr(fs, req, inode); /* only the time of access, which is not kept */
	}
}

/* Such a directory is always empty. */
static void dir_lookup(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	(void)fuse_reply_err(req, ENOENT); /* nothing was looked up */
}

/* The kernel handles locks on directories by itself, so flock(1) on one would exclude nobody on
 * other nodes. Refuse its open(2), which has no O_DIRECTORY, as flock(1) takes files, and no
 * O_CLOEXEC, as its command inherits the descriptor. Programs that list or remove directories use
 * one of the two flags. */
static int dir_open_errno(int flags, uint32_t tid)
{
	if ((flags & O_DIRECTORY) != 0 || !task_opens_to_share(tid)) {
		return 0;
	}
	guess_count(GUESS_FLOCK_ON_DIRECTORY);
	return EISDIR;
}

static void dir_readdir(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off)
{
	struct dir_listing l = dir_listing_begin(req, inode, size, off);

	dir_listing_reply(&l);
}

const struct inode_ops lock_dir_ops = {
	.lookup = dir_lookup,
	.opendir_errno = dir_open_errno,
	.readdir = dir_readdir,
	.getattr = lock_getattr,
	.setattr = dir_setattr,
	.forget = lock_forget,
	.save = lock_save,
	.getxattr = lock_getxattr,
	.listxattr = lock_listxattr,
	.create_errno = EPERM,
};
