/*
 * op.c - one request on a lock, from the kernel's question to its answer.
 *
 * Happy path: QUEUED behind the handle's other operations, as the core takes one per owner at a
 * time while several threads may ask on one descriptor; then ASKED; answered from the core's
 * callback. Operations on ranges do not queue.
 *
 * Failures: an interrupt, the kernel's time limit (timeout.h), the loss of the session, a close and
 * the end of the mount cancel. A queued operation is answered at once. One that the core has is
 * interrupted there, which undoes it, and answered from the same callback. On ranges, an interrupt
 * only ends the wait, and the log decides about the answer (core_lock_give_up()). Signals are
 * delayed for requests that would not sleep on a local file (interruption.h). If the answer finds
 * no caller any more (ENOENT), a granted lock is given back.
 */
#include "fs/locks/op.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <utlist.h>

#include "include/coordfs/util.h"
#include "fs/base/interruption.h"
#include "fs/base/status_errno.h"
#include "fs/base/timeout.h"
#include "fs/takeover/holders.h"
#include "fs/locks/lost_signal.h"
#include "fs/locks/names.h"
#include "fs/locks/record.h"
#include "fs/proc/pod.h"

/* A request that is not granted by then counts as waiting for another holder. Arbitrary. */
#define WAITS_MS 10

enum lock_op_kind {
	LOCK_OP_FLOCK,
	LOCK_OP_OPEN, /* flock by open(2) of a view, which is answered when the lock is granted */
	LOCK_OP_RECORD,
	LOCK_OP_TEST,
	LOCK_OP_WRITE,
	LOCK_OP_TRUNCATE,
};

enum lock_op_step {
	LOCK_OP_QUEUED, /* waits for earlier operations of the handle; the core does not know it */
	LOCK_OP_ASKED,  /* the core has it */
};

struct lock_op {
	struct fs *fs;
	struct lock_handle *h;
	struct lock_op *prev, *next; /* h->ops or h->record_ops */
	struct timeout timeout;
	struct interruption interruption;
	struct due slow; /* fires when a request for a lock has waited for WAITS_MS */
	fuse_req_t req;
	enum lock_op_kind kind;
	enum lock_op_step step;
	struct core_op *core_op; /* LOCK_OP_ASKED: borrowed from the core */
	int cancel_errno;        /* the answer of a cancelled operation; 0: not cancelled */
	bool reserved;           /* see lost_signal_reserve() */

	struct core_owner owner; /* in the core */

	struct fuse_file_info fi; /* LOCK_OP_OPEN */

	enum core_lock_mode had; /* LOCK_OP_FLOCK: the mode held when it was asked */
	bool shared;             /* LOCK_OP_FLOCK, LOCK_OP_OPEN, LOCK_OP_RECORD, LOCK_OP_TEST */
	bool wait;
	struct core_task asker;
	struct record_owner *record; /* kept until freed; NULL: not on a range */
	struct core_range range;
	struct core_conflict conflict; /* LOCK_OP_TEST */

	/* LOCK_OP_TRUNCATE; borrowed: the kernel keeps it during the request */
	struct lock_inode *shown;
	enum lock_write how; /* LOCK_OP_WRITE; for LOCK_OP_TRUNCATE, `off` is the new size */
	size_t off;
	size_t size;
	char data[];
};

static void ops_run(struct lock_handle *h);

static void op_free(struct lock_op *op)
{
	interruption_end(&op->interruption);
	timeout_end(op->fs, &op->timeout);
	due_clear(&op->fs->dues, &op->slow);
	if (op->reserved) {
		holders_unreserve(op->fs->o.holders);
	}
	if (op->record != NULL) {
		DL_DELETE(op->h->record_ops, op);
		record_owner_put(op->fs, op->record);
	} else {
		DL_DELETE(op->h->ops, op);
	}
	free(op);
}

static void op_refuse(struct lock_op *op, int answer)
{
	(void)fuse_reply_err(op->req, answer); /* a caller that is gone has lost nothing */
	op_free(op);
}

/* The process that holds the lock: `flock 9` has ended by now, and its shell has the lock. */
static uint32_t holder_of(const struct core_conflict *c)
{
	bool gone = c->pid != 0 && kill((pid_t)c->pid, 0) < 0 && errno == ESRCH;

	return gone ? c->opener : c->pid;
}

/* Answers fcntl(2) with the lock that is in the way; F_UNLCK: there is none. */
static void reply_test(struct lock_op *op, short type)
{
	const struct core_conflict *c = &op->conflict;
	struct flock lock = {.l_type = type, .l_whence = SEEK_SET};

	if (type != F_UNLCK) {
		lock.l_start = (off_t)c->range.start;
		lock.l_len = c->range.end == CORE_RANGE_MAX
				     ? 0
				     : (off_t)(c->range.end - c->range.start + 1);
		lock.l_pid = (pid_t)holder_of(c);
	}
	(void)fuse_reply_lock(op->req, &lock); /* the caller may be gone */
}

static void open_succeeded(struct lock_op *op)
{
	struct lock_handle *h = op->h;

	h->holder = op->asker;
	lock_handle_holds(op->fs, h, op->shared ? CORE_SHARED : CORE_EXCLUSIVE);
	if (fuse_reply_open(op->req, &op->fi) != 0) {
		h->abandoned = true; /* no RELEASE will come */
	}
}

static void op_succeed(struct lock_op *op)
{
	struct lock_handle *h = op->h;
	struct stat st;

	if (h->made != 0 && (op->kind == LOCK_OP_FLOCK || op->kind == LOCK_OP_RECORD)) {
		name_forget_makers(op->fs, lock_inode_name(h->inode));
	}
	switch (op->kind) {
	case LOCK_OP_FLOCK:
		h->holder = op->asker;
		lock_handle_holds(op->fs, h, op->shared ? CORE_SHARED : CORE_EXCLUSIVE);
		if (fuse_reply_err(op->req, 0) != 0) {
			lock_handle_unlock(op->fs, h);
		}
		lock_handle_poke(h); /* others may be waiting already */
		break;
	case LOCK_OP_OPEN:
		open_succeeded(op);
		break;
	case LOCK_OP_RECORD:
		record_granted(op->fs, op->record, h, op->range, &op->asker);
		if (fuse_reply_err(op->req, 0) != 0) {
			(void)record_unlock(op->fs, op->record,
				op->range); /* cannot fail for the range just granted */
		}
		break;
	case LOCK_OP_TEST:
		reply_test(op, F_UNLCK);
		break;
	case LOCK_OP_WRITE:
		(void)fuse_reply_write(
			op->req, op->size); /* committed, even if the caller is gone */
		break;
	case LOCK_OP_TRUNCATE:
		lock_inode_stat(op->fs, op->shown, &st);
		(void)fuse_reply_attr(op->req, &st, 0); /* committed, even if the caller is gone */
		break;
	}
	op_free(op);
}

/*
 * The mode that the handle holds after a failed conversion. If the log refused the conversion, the
 * lock table says. If we cancelled it, the old lock is lost as well, unless the request was for the
 * mode held already.
 */
static enum core_lock_mode held_after(const struct lock_op *op, enum status st)
{
	const struct lock_handle *h = op->h;
	enum core_lock_mode asked = op->shared ? CORE_SHARED : CORE_EXCLUSIVE;

	if (st != ST_CANCELLED && st != ST_TIMEOUT) {
		return core_lock_held(op->fs->o.core, h->owner, NULL);
	}
	return h->held == asked ? h->held : CORE_FREE;
}

static void flock_failed(struct lock_op *op, enum status st)
{
	struct lock_handle *h = op->h;

	if (st == ST_OK) {
		lock_handle_unlock(op->fs, h); /* granted, but the descriptor is lost */
		return;
	}
	if (!h->lost && h->held != CORE_FREE) {
		lock_handle_holds(op->fs, h, held_after(op, st));
	} else if (!h->lost && op->had != CORE_FREE) {
		/* Unlocked while this request was under way, so that the unlock did nothing. */
		core_unlock(op->fs->o.core, lock_inode_name(h->inode), op->owner, op->range);
	}
	/* The log has refused, and nothing is held: a close has nothing to give up. */
	h->known = st != ST_BUSY || h->held != CORE_FREE;
}

static void op_fail(struct lock_op *op, enum status st)
{
	struct lock_handle *h = op->h;

	if (op->kind == LOCK_OP_FLOCK || op->kind == LOCK_OP_OPEN) {
		flock_failed(op, st);
		h->abandoned = op->kind == LOCK_OP_OPEN;
	} else if (op->kind == LOCK_OP_RECORD && st == ST_OK) {
		/* Granted, but the descriptor is lost. */
		core_unlock(op->fs->o.core, lock_inode_name(h->inode), op->owner, op->range);
	}
	if (op->kind == LOCK_OP_TEST && st == ST_BUSY && !h->lost) {
		reply_test(op, op->conflict.shared ? F_RDLCK : F_WRLCK);
		op_free(op);
	} else if (op->cancel_errno != 0) {
		op_refuse(op, op->cancel_errno);
	} else if (h->lost) {
		op_refuse(op, EIO);
	} else {
		/* ST_CANCELLED without an interrupt must not become EINTR, as the kernel would
		 * restart the call. */
		op_refuse(op, st == ST_CANCELLED ? ESHUTDOWN : errno_of(st));
	}
}

static void op_done(void *arg, enum status st, uint64_t token)
{
	struct lock_op *op = arg;
	struct lock_handle *h = op->h;
	struct fs *fs = op->fs;
	bool came_first = op->record != NULL; /* a granted range stays granted when interrupted */

	op->core_op = NULL;
	if (st == ST_BUSY && op->kind != LOCK_OP_TEST) {
		fs->lock_waits(fs, (uint32_t)fuse_req_ctx(op->req)->pid);
	}
	if (st == ST_OK && (op->cancel_errno == 0 || came_first) && !h->lost) {
		op_succeed(op);
	} else {
		op_fail(op, st);
	}
	ops_run(h);
	if (h->abandoned) {
		lock_handle_close(fs, h);
	}
}

static void ask_lock(struct lock_op *op)
{
	struct lock_handle *h = op->h;
	struct core_lock_request request = {
		.name = lock_inode_name(h->inode),
		.owner = op->owner,
		.range = op->range,
		.ret_test = op->kind == LOCK_OP_TEST ? &op->conflict : NULL,
		.shared = op->shared,
		.wait = op->wait,
		.task = op->asker,
		.opener = h->opener,
		.description = h->id,
		.pod = pod_of(&op->asker),
		.uid = fuse_req_ctx(op->req)->uid,
		.from_name = op->kind != LOCK_OP_TEST ? h->made : 0,
	};

	if (op->kind != LOCK_OP_TEST && h->made == 0) {
		name_warn_if_own(op->fs, request.name, &op->asker);
	}
	op->had = h->held;
	h->known = h->known || op->kind == LOCK_OP_FLOCK || op->kind == LOCK_OP_OPEN;
	op->core_op = core_lock(op->fs->o.core, &request, op_done, op);
}

/* Computes the new value from the present one. */
static void ask_value(struct lock_op *op)
{
	struct core *core = op->fs->o.core;
	struct core_name name = lock_inode_name(op->h->inode);
	uint8_t value[CORE_LOCK_VALUE_MAX] = {0};
	struct core_lock_info info;
	size_t len = 0;

	if (op->how != LOCK_WRITE_INSTEAD && core_lock_info(core, name, &info)) {
		len = MIN(info.value_len, sizeof(value));
	}
	if (len > 0) {
		memcpy(value, info.value, len);
	}
	if (op->how == LOCK_WRITE_APPEND) {
		op->off = len;
	}
	if (op->off + op->size > sizeof(value)) {
		op_refuse(op, EFBIG);
		return;
	}
	if (op->kind == LOCK_OP_TRUNCATE) {
		len = op->off;
	} else {
		memcpy(value + op->off, op->data, op->size);
		len = MAX(len, op->off + op->size);
	}
	op->core_op = core_lock_set_value(core, name, op->owner, value, len, op_done, op);
}

static void op_ask(struct lock_op *op)
{
	op->step = LOCK_OP_ASKED;
	if (op->h->lost) {
		op_refuse(op, EIO);
	} else if (op->kind == LOCK_OP_WRITE || op->kind == LOCK_OP_TRUNCATE) {
		ask_value(op);
	} else {
		ask_lock(op);
	}
}

static void ops_run(struct lock_handle *h)
{
	while (h->ops != NULL && h->ops->step == LOCK_OP_QUEUED) {
		op_ask(h->ops);
	}
}

static void op_cancel(struct lock_op *op, int answer)
{
	op->cancel_errno = answer;
	if (op->step == LOCK_OP_QUEUED) {
		op_refuse(op, answer);
	} else if (op->record != NULL) {
		timeout_end(op->fs, &op->timeout); /* it must not fire again */
		core_lock_give_up(op->fs->o.core, op->core_op);
	} else {
		core_interrupt(op->fs->o.core, op->core_op); /* answers from op_done() */
	}
}

static void op_interrupted(fuse_req_t req, void *data)
{
	op_cancel(data, EINTR);
}

static void op_interrupted_late(struct interruption *i)
{
	op_cancel(CONTAINER_OF(i, struct lock_op, interruption), EINTR);
}

static void op_slow(struct due *due)
{
	struct lock_op *op = CONTAINER_OF(due, struct lock_op, slow);

	op->fs->o.begin(op->fs->o.ctx);
	op->fs->lock_waits(op->fs, (uint32_t)fuse_req_ctx(op->req)->pid);
}

static void op_overdue(fuse_req_t req, void *data)
{
	op_cancel(data, ETIMEDOUT);
}

static struct lock_op *op_new(
	struct fs *fs, fuse_req_t req, struct lock_handle *h, enum lock_op_kind kind, size_t data)
{
	struct lock_op *op = xcalloc(1, sizeof(*op) + data);

	op->fs = fs;
	op->h = h;
	op->req = req;
	op->kind = kind;
	op->owner = lock_handle_owner(h);
	return op;
}

/* The caller does not want to wait, but another thread waits for a lock on the same descriptor, and
 * this request would have to wait for that one. Other descriptors behave alike, where a shared
 * request waits behind an upgrade. (Whether the lock is about to be granted is not known here.) */
static bool waits_behind(const struct lock_op *op)
{
	const struct lock_op *ahead;

	if (op->kind != LOCK_OP_FLOCK || op->wait) {
		return false;
	}
	DL_SEARCH_SCALAR(op->h->ops, ahead, wait, true);
	return ahead != NULL;
}

/* The kernel does not know the handle of an LOCK_OP_OPEN yet. */
static void op_drop(struct lock_op *op)
{
	if (op->reserved) {
		holders_unreserve(op->fs->o.holders);
	}
	if (op->kind == LOCK_OP_OPEN) {
		lock_handle_close(op->fs, op->h);
	}
	if (op->record != NULL) {
		record_owner_put(op->fs, op->record);
	}
	free(op);
}

/* Will the next commit probably decide the operation? It does for conversions, also of a lock held
 * by name. Cancelling one costs the lock that is converted, and an unrelated signal must not do
 * that. */
static bool is_soon_decided(const struct lock_op *op)
{
	return !op->wait || op->h->made != 0 ||
	       (op->kind == LOCK_OP_FLOCK && op->h->held != CORE_FREE);
}

/* Would a grant make a new holder? */
static bool adds_holder(const struct lock_op *op)
{
	if (op->kind == LOCK_OP_RECORD) {
		return op->record->holder_slot == 0;
	}
	return (op->kind == LOCK_OP_FLOCK || op->kind == LOCK_OP_OPEN) && op->h->holder_slot == 0;
}

static void op_start(struct lock_op *op)
{
	fuse_req_t req = op->req;

	if (waits_behind(op)) {
		(void)fuse_reply_err(req, EWOULDBLOCK); /* nothing was asked */
		free(op);
		return;
	}
	if (adds_holder(op) && !lost_signal_reserve(op->fs, &op->reserved)) {
		(void)fuse_reply_err(req, ENOLCK); /* nothing was asked */
		op_drop(op);
		return;
	}
	if (is_soon_decided(op)) {
		interruption_begin(op->fs, req, &op->interruption, op_interrupted_late);
	} else if (fuse_req_interrupted(req)) {
		(void)fuse_reply_err(req, EINTR); /* nothing was asked */
		op_drop(op);
		return;
	} else {
		fuse_req_interrupt_func(req, op_interrupted, op);
	}
	timeout_begin(op->fs, &op->timeout, op->req, op_overdue, op);
	if (!is_soon_decided(op)) {
		timeout_spare(&op->timeout);
	}
	if (op->wait && op->fs->n_holds > 0) {
		due_set(&op->fs->dues, &op->slow, WAITS_MS, op_slow);
	}
	if (op->record != NULL) {
		DL_APPEND(op->h->record_ops, op);
		op_ask(op);
	} else {
		DL_APPEND(op->h->ops, op);
		ops_run(op->h);
	}
}

/* An operation that asks for a lock, or tests one. */
static struct lock_op *asking_op_new(struct fs *fs, fuse_req_t req, struct lock_handle *h,
	enum lock_op_kind kind, bool shared, bool wait)
{
	struct lock_op *op = op_new(fs, req, h, kind, 0);

	lock_handle_tasks(fs, h, (uint32_t)fuse_req_ctx(req)->pid);
	op->asker = h->asker;
	op->shared = shared;
	op->wait = wait;
	return op;
}

void lock_op_flock(struct fs *fs, fuse_req_t req, struct lock_handle *h, bool shared, bool wait)
{
	op_start(asking_op_new(fs, req, h, LOCK_OP_FLOCK, shared, wait));
}

void lock_op_open(struct fs *fs, fuse_req_t req, struct lock_handle *h,
	const struct fuse_file_info *fi, bool shared, bool wait)
{
	struct lock_op *op = asking_op_new(fs, req, h, LOCK_OP_OPEN, shared, wait);

	op->fi = *fi;
	op_start(op);
}

bool lock_op_is_opening(const struct lock_handle *h)
{
	return h->ops != NULL && h->ops->kind == LOCK_OP_OPEN;
}

static void start_on_range(struct lock_op *op, uint64_t owner, struct core_range range)
{
	op->record = record_owner_get(op->fs, op->h->inode, owner);
	op->owner = op->record->core;
	op->range = range;
	op_start(op);
}

void lock_op_record(struct fs *fs, fuse_req_t req, struct lock_handle *h, uint64_t owner,
	struct core_range range, bool shared, bool wait)
{
	start_on_range(asking_op_new(fs, req, h, LOCK_OP_RECORD, shared, wait), owner, range);
}

void lock_op_test(struct fs *fs, fuse_req_t req, struct lock_handle *h, uint64_t owner,
	struct core_range range, bool shared)
{
	start_on_range(asking_op_new(fs, req, h, LOCK_OP_TEST, shared, false), owner, range);
}

void lock_op_write(struct fs *fs, fuse_req_t req, struct lock_handle *h, struct core_owner owner,
	const char *data, size_t size, off_t off, enum lock_write how)
{
	struct lock_op *op;

	if (size > CORE_LOCK_VALUE_MAX || off < 0 || off > CORE_LOCK_VALUE_MAX) {
		(void)fuse_reply_err(req, EFBIG); /* nothing was written */
		return;
	}
	op = op_new(fs, req, h, LOCK_OP_WRITE, size);
	memcpy(op->data, data, size);
	op->owner = owner;
	op->size = size;
	op->off = (size_t)off;
	op->how = how;
	op_start(op);
}

void lock_op_truncate(struct fs *fs, fuse_req_t req, struct lock_handle *h, struct core_owner owner,
	struct lock_inode *shown, size_t size)
{
	struct lock_op *op = op_new(fs, req, h, LOCK_OP_TRUNCATE, 0);

	op->owner = owner;
	op->shown = shown;
	op->off = size;
	op_start(op);
}

/* Cancels queued operations first, or each would start when the one before it ends. */
static void cancel_queue(struct lock_handle *h, int answer)
{
	struct lock_op *op, *next;

	DL_FOREACH_SAFE (h->ops, op, next) {
		if (op->step == LOCK_OP_QUEUED) {
			op_cancel(op, answer);
		}
	}
	if (h->ops != NULL) {
		op_cancel(h->ops, answer);
	}
}

void lock_ops_lost(struct lock_handle *h)
{
	struct lock_op *op, *next;

	cancel_queue(h, EIO);
	DL_FOREACH_SAFE (h->record_ops, op, next) {
		op_cancel(op, EIO);
	}
}

void lock_ops_cancel(struct lock_handle *h, int answer)
{
	struct lock_op *op, *next;

	/* Only at the end of the mount can a closing handle have requests. */
	DL_FOREACH_SAFE (h->record_ops, op, next) {
		op->cancel_errno = answer;
		core_interrupt(op->fs->o.core, op->core_op); /* answers from op_done() */
	}
	cancel_queue(h, answer); /* also closes a handle that the kernel does not know yet */
}
