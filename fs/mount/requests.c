/*
 * requests.c - saves the kernel's requests and answers, and replays them: see requests.h.
 */
#include "fs/mount/requests.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <unistd.h>

#include "include/coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/mount/dentries.h"
#include "fs/base/device.h"
#include "fs/mount/mount.h"
#include "fs/queues/queue.h"
#include "fs/takeover/journal.h"
#include "fs/base/rooms.h"

#define OPCODE_STATX 52 /* FUSE_STATX, which <linux/fuse.h> has only from Linux 6.6 */

/* --- requests of the kernel ------------------------------------------------------------------- */

static const void *body_of(const struct fuse_in_header *h)
{
	return h + 1;
}

/* The open description that the request names; 0: none. */
static uint64_t handle_of(const struct fuse_in_header *h)
{
	const struct fuse_getattr_in *getattr = body_of(h);
	const struct fuse_setattr_in *setattr = body_of(h);
	const struct fuse_read_in *read = body_of(h); /* as in all others */

	switch (h->opcode) {
	case FUSE_GETATTR:
		return (getattr->getattr_flags & FUSE_GETATTR_FH) != 0 ? getattr->fh : 0;
	case FUSE_SETATTR:
		return (setattr->valid & FATTR_FH) != 0 ? setattr->fh : 0;
	case FUSE_READ:
	case FUSE_WRITE:
	case FUSE_RELEASE:
	case FUSE_FSYNC:
	case FUSE_FLUSH:
	case FUSE_READDIR:
	case FUSE_RELEASEDIR:
	case FUSE_GETLK:
	case FUSE_SETLK:
	case FUSE_SETLKW:
	case FUSE_IOCTL:
	case FUSE_POLL:
	case FUSE_FALLOCATE:
	case FUSE_LSEEK:
	case FUSE_COPY_FILE_RANGE:
		return read->fh;
	default:
		return 0;
	}
}

/* The owner of byte ranges that the request is about; 0: none. */
static uint64_t lock_owner_of(const struct fuse_in_header *h)
{
	const struct fuse_lk_in *lock = body_of(h);

	return h->opcode == FUSE_SETLK || h->opcode == FUSE_SETLKW ? lock->owner : 0;
}

static bool is_for_queue(const struct fs *fs, const struct fuse_in_header *h)
{
	const struct inode *inode = ids_find(&fs->inodes, h->nodeid);

	return inode != NULL && inode->ops == &queue_file_ops;
}

/* Is the request a write to a queue? Even if it waits or was refused, such a write decides what
 * happens to an incomplete line of its descriptor. */
static bool is_push(const struct fs *fs, const struct fuse_in_header *h)
{
	return h->opcode == FUSE_WRITE && is_for_queue(fs, h);
}

/* Does the request change an open description? */
static bool changes_handle(const struct fs *fs, const struct fuse_in_header *h)
{
	switch (h->opcode) {
	case FUSE_READ: /* takes a message, or binds the reader to a version */
	case FUSE_WRITE:
	case FUSE_FSYNC:
	case FUSE_SETATTR:
	case FUSE_SETLK:
	case FUSE_SETLKW:
		return true;
	case FUSE_FLUSH: /* may push the last line of a file */
		return is_for_queue(fs, h);
	default:
		return false;
	}
}

/* May the request be made a second time, if it had an effect before? Each operation of dispatch_ops
 * needs a case here: tests/repeatable.py checks that. */
static bool is_repeatable(const struct fuse_in_header *h)
{
	const struct fuse_create_in *create = body_of(h);

	switch (h->opcode) {
	case FUSE_CREATE: /* without O_EXCL, it only opens a lock */
		return h->nodeid == INO_LOCKS && (create->flags & O_EXCL) == 0;
	case FUSE_WRITE:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_SYMLINK:
	case FUSE_LINK:
	case FUSE_UNLINK:
	case FUSE_RMDIR:
	case FUSE_RENAME:
	case FUSE_RENAME2:
	case FUSE_SETXATTR:
	case FUSE_REMOVEXATTR:
		return false;
	case FUSE_INIT:
	case FUSE_LOOKUP:
	case FUSE_FORGET:
	case FUSE_BATCH_FORGET:
	case FUSE_GETATTR:
	case FUSE_SETATTR:
	case FUSE_READLINK:
	case FUSE_OPEN:
	case FUSE_READ:
	case FUSE_FLUSH:
	case FUSE_RELEASE:
	case FUSE_FSYNC:
	case FUSE_OPENDIR:
	case FUSE_READDIR:
	case FUSE_RELEASEDIR:
	case FUSE_STATFS:
	case FUSE_GETXATTR:
	case FUSE_LISTXATTR:
	case FUSE_GETLK:
	case FUSE_SETLK:
	case FUSE_SETLKW:
	case FUSE_POLL:
		return true;
	/* dispatch.c or libfuse refuses these, and the caller falls back only on that refusal. */
	case FUSE_IOCTL:
	case FUSE_COPY_FILE_RANGE:
	case FUSE_ACCESS:
	case FUSE_FSYNCDIR:
	case FUSE_LSEEK:
	case OPCODE_STATX:
	case FUSE_FALLOCATE:
		return true;
	default:
		return false;
	}
}

/* --- requests and answers --------------------------------------------------------------------- */

ssize_t requests_read(struct fs *fs, int fd, void *buf, size_t size)
{
	struct journal_head *head = journal_head(fs->o.journal);
	struct iovec iov[2];
	ssize_t n;

	ASSERT(size > sizeof(head->request));
	iov[0] = (struct iovec){head->request, sizeof(head->request)};
	iov[1] = (struct iovec){(char *)buf + sizeof(head->request), size - sizeof(head->request)};
	n = readv(fd, iov, 2);
	if (n > 0) {
		memcpy(buf, head->request, MIN((size_t)n, sizeof(head->request)));
	}
	return n;
}

void requests_handled(struct fs *fs)
{
	((struct fuse_in_header *)(void *)journal_head(fs->o.journal)->request)->len = 0;
}

void requests_wait(struct fs *fs, const struct pending_request *a)
{
	const struct fuse_in_header *h = (const void *)a->request;

	save_pending(fs, a);
	if (lock_owner_of(h) != 0 || is_push(fs, h)) { /* a lock keeps its place in the queue */
		save_object(fs, h->nodeid, handle_of(h), lock_owner_of(h));
	}
}

static void save_poller(struct fs *fs, const struct fuse_in_header *h)
{
	const struct fuse_poll_in *poll = body_of(h);

	if ((poll->flags & FUSE_POLL_SCHEDULE_NOTIFY) != 0) {
		journal_put(fs->o.journal, SAVED_POLLER, poll->fh, &poll->kh, sizeof(poll->kh));
	}
}

/* `body`: the beginning of a successful answer, after its header. */
static void save_changed(struct fs *fs, const struct fuse_in_header *h, const void *body)
{
	const struct fuse_entry_out *entry = body;
	const struct fuse_open_out *open = body;

	switch (h->opcode) {
	case FUSE_LOOKUP:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_SYMLINK:
	case FUSE_LINK:
		save_object(fs, entry->nodeid, 0, 0);
		break;
	case FUSE_CREATE:
		open = (const void *)(entry + 1);
		save_object(fs, entry->nodeid, 0, 0);
		save_object(fs, entry->nodeid, open->fh, 0);
		break;
	case FUSE_OPEN:
		save_object(fs, h->nodeid, open->fh, 0);
		break;
	case FUSE_POLL:
		save_poller(fs, h);
		break;
	default:
		if (changes_handle(fs, h) && handle_of(h) != 0) {
			save_object(fs, h->nodeid, handle_of(h), lock_owner_of(h));
		}
	}
}

static struct fuse_out_header error_answer(uint64_t unique, int error)
{
	return (struct fuse_out_header){
		.len = sizeof(struct fuse_out_header), .error = -error, .unique = unique};
}

/* Commits the records of an answer that the head of the journal has no room for. The request must
 * not be replayed: the kernel may have the answer, and the replay may find other bytes. */
static void commit_long_answer(
	struct fs *fs, const struct fuse_in_header *h, const struct iovec *iov, int count)
{
	struct journal *j = fs->o.journal;
	struct fuse_out_header failure = error_answer(h->unique, EIO);

	if (is_for_queue(fs, h)) { /* a read that is repeated after a failure would skip bytes */
		journal_putv(j, SAVED_LONG_ANSWER, 0, iov, count);
		journal_commit(j);
	} else { /* a copy would slow down all reads of large values */
		(void)journal_commit_answer(j, &(struct iovec){&failure, sizeof(failure)}, 1);
	}
}

ssize_t requests_answer(struct fs *fs, int fd, const struct iovec *iov, int count)
{
	const struct fuse_out_header *out = iov[0].iov_base;
	const struct fuse_in_header *h = pending_header(&fs->pending, out->unique);
	struct journal *j = fs->o.journal;
	ssize_t n;
	int rc;

	journal_head(j)->inodes_end = fs->inodes.n;
	journal_head(j)->handles_end = fs->handles.n;
	journal_begin(j);
	/* A refused request for a lock may have given up the one that was held. */
	if (h != NULL && h->opcode != FUSE_INIT &&
		(out->error == 0 || h->opcode == FUSE_SETLK || h->opcode == FUSE_SETLKW ||
			is_push(fs, h))) {
		save_changed(fs, h, count > 1 ? iov[1].iov_base : NULL);
	}
	if (h != NULL) {
		dentries_answer(fs, h, out->error, count > 1 ? iov[1].iov_base : NULL);
	}
	if (!journal_commit_answer(j, iov, count) && journal_has_uncommitted(j)) {
		commit_long_answer(fs, h, iov, count);
	}
	n = device_write(fd, iov, count);
	rc = errno;
	journal_put(j, SAVED__RECORD__RECORD_PENDING, out->unique, NULL, 0);
	if (out->unique == fs->pending.now) {
		requests_handled(fs);
	}
	if (out->len > JOURNAL_ANSWER_MAX) {
		journal_put(j, SAVED_LONG_ANSWER, 0, NULL, 0);
	}
	journal_commit(j);
	pending_answered(&fs->pending, out->unique);
	errno = rc;
	return n;
}

/* --- the successor ---------------------------------------------------------------------------- */

static void answer_error(int mount_fd, uint64_t unique, int error)
{
	const struct fuse_out_header out = error_answer(unique, error);

	(void)!write(mount_fd, &out, sizeof(out)); /* the caller may be gone */
}

/* The kernel then polls again, so this process learns who polls. */
static void wake_pollers(struct fs *fs)
{
	struct {
		struct fuse_out_header header;
		struct fuse_notify_poll_wakeup_out out;
	} notice = {.header = {.len = sizeof(notice), .error = FUSE_NOTIFY_POLL}};
	size_t n;
	CLEANUP(freep)
	struct journal_record *all =
		journal_read(fs->o.journal, SAVED_POLLER, SAVED_POLLER + 1, &n);

	for (size_t i = 0; i < n; i++) {
		memcpy(&notice.out.kh, all[i].bytes, MIN(all[i].len, sizeof(notice.out.kh)));
		(void)!write(fs->o.fuse_fd, &notice, sizeof(notice)); /* nobody may poll any more */
	}
}

/* Fails a request that may have had an effect. */
static void fail_request(struct fs *fs, const struct fuse_in_header *h)
{
	const struct inode *inode = ids_find(&fs->inodes, h->nodeid);
	const struct fuse_write_in *write = body_of(h);
	void *writer = h->opcode == FUSE_WRITE ? ids_find(&fs->handles, handle_of(h)) : NULL;

	if (writer != NULL && is_for_queue(fs, h)) {
		/* A part of a line must not become a message. */
		queue_write_lost(writer, write->size, (off_t)write->offset);
	} else if (writer != NULL && inode != NULL && inode->ops == &cached_file_ops) {
		((struct cached_handle *)writer)->failed_writer = h->pid;
	}
	answer_error(fs->o.fuse_fd, h->unique, EIO);
	pending_answered(&fs->pending, h->unique); /* may free `h` */
}

/* Returns the number of the request that it answers; 0: there is no answer. */
static uint64_t repeat_answer(struct fs *fs, const void *answer, size_t len)
{
	struct fuse_out_header out;

	if (len < sizeof(out)) {
		return 0;
	}
	memcpy(&out, answer, sizeof(out));
	(void)!write(fs->o.fuse_fd, answer, len); /* the kernel may have it */
	pending_answered(&fs->pending, out.unique);
	return out.unique;
}

static uint64_t repeat_last_answer(struct fs *fs)
{
	const struct journal_head *head = journal_head(fs->o.journal);
	size_t n;
	CLEANUP(freep)
	struct journal_record *record =
		journal_read(fs->o.journal, SAVED_LONG_ANSWER, SAVED_LONG_ANSWER + 1, &n);

	return n > 0 ? repeat_answer(fs, record->bytes, record->len)
		     : repeat_answer(fs, head->answer, head->answer_len);
}

static void recover_request(struct fs *fs, const struct fuse_in_header *h)
{
	if (h->opcode == FUSE_INTERRUPT) {
		(void)pending_interrupt(&fs->pending, h); /* it may be answered */
	} else if (h->len > JOURNAL_REQUEST_MAX && h->opcode != FUSE_BATCH_FORGET) {
		fail_request(fs, h);
	} else if (h->opcode != FUSE_FORGET && h->opcode != FUSE_BATCH_FORGET &&
		   pending_header(&fs->pending, h->unique) == NULL) {
		(void)pending_add(&fs->pending, h, h->len, false, 0);
	}
}

void requests_recover(struct fs *fs)
{
	const struct journal_head *head = journal_head(fs->o.journal);
	const struct fuse_in_header *request = (const void *)head->request;
	uint64_t answered = repeat_last_answer(fs);
	struct pending_request *a, *next;

	if (request->len >= sizeof(*request) && request->unique != answered) {
		recover_request(fs, request);
	}
	/* A drain ends only when no pending request has had an effect. */
	HASH_ITER (hh, fs->pending.waiting, a, next) {
		if (head->drained == 0 && !is_repeatable((const void *)a->request)) {
			fail_request(fs, (const void *)a->request);
		}
	}
	wake_pollers(fs);
}

/* As the kernel would report it now. */
static void interrupt(struct fs *fs, uint64_t unique)
{
	struct {
		struct fuse_in_header header;
		struct fuse_interrupt_in in;
	} request = {
		.header = {.len = sizeof(request), .opcode = FUSE_INTERRUPT, .unique = unique | 1},
		.in = {.unique = unique},
	};

	fs_deliver(fs, &(struct fuse_buf){.mem = &request, .size = sizeof(request)});
}

void requests_replay(struct fs *fs)
{
	struct pending_request *list = TAKE(fs->pending.waiting);
	struct pending_request *a, *next;

	HASH_ITER (hh, list, a, next) {
		const struct fuse_buf request = {.mem = a->request, .size = a->len};

		HASH_DEL(list, a);
		if (!requests_refuse_unknown(fs, &request)) {
			fs->pending.since_ms = a->since_ms;
			fs_deliver(fs, &request);
			if (a->interrupted) {
				interrupt(fs, a->unique);
			}
		}
		free(a);
	}
}

void requests_refuse(struct fs *fs, const struct fuse_buf *request, int error)
{
	const struct fuse_in_header *h = request->mem;

	answer_error(fuse_session_fd(fs->se), h->unique, error);
}

bool requests_refuse_unknown(struct fs *fs, const struct fuse_buf *request)
{
	const struct fuse_in_header *h = request->mem;
	bool none = h->nodeid == 0 || h->opcode == FUSE_FORGET;
	uint64_t handle = handle_of(h);
	int error;

	if (!fs->o.takeover) {
		return false;
	}
	error = !none && ids_find(&fs->inodes, h->nodeid) == NULL ? ESTALE : 0;
	if (error == 0 && handle != 0 && ids_find(&fs->handles, handle) == NULL) {
		error = EIO;
	}
	if (error != 0) {
		requests_refuse(fs, request, error);
	}
	return error != 0;
}
