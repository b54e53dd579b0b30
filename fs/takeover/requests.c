/*
 * requests.c - see requests.h.
 *
 *   request: read -> handled -> answered at once
 *                      \-> waits, noted -> answered
 *   answer:  what it tells is noted -> the answer itself is noted -> written -> all of that is over
 */
#include "fs/takeover/requests.h"

#include <errno.h>
#include <linux/fuse.h>
#include <unistd.h>

#include "coordfs/util.h"
#include "fs/takeover/journal.h"
#include "fs/takeover/saved.h"
#include "fs/rooms.h"

/* A kind of record besides those of relay.proto: by the number of an open description, the number
 * by which the kernel is told that a poll(2) of it should look again. */
#define KIND_POLLER 900u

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

/* Is the request a write to a queue? Even if it waits or was refused, such a write decides what
 * happens to an incomplete line of its descriptor. */
static bool is_push(const struct fs *fs, const struct fuse_in_header *h)
{
	const struct inode *inode =
		h->opcode == FUSE_WRITE ? ids_find(&fs->inodes, h->nodeid) : NULL;

	return inode != NULL && inode->ops == &queue_file_ops;
}

/* Does the request change an open description? */
static bool changes_handle(const struct fs *fs, const struct fuse_in_header *h)
{
	const struct inode *inode;

	switch (h->opcode) {
	case FUSE_WRITE:
	case FUSE_FSYNC:
	case FUSE_SETATTR:
	case FUSE_SETLK:
	case FUSE_SETLKW:
		return true;
	case FUSE_READ:  /* takes a message */
	case FUSE_FLUSH: /* may push the last line of a file */
		inode = ids_find(&fs->inodes, h->nodeid);
		return inode != NULL && inode->ops == &queue_file_ops;
	default:
		return false;
	}
}

/* May the request be made a second time, if it had an effect before? */
static bool is_repeatable(const struct fuse_in_header *h)
{
	switch (h->opcode) {
	case FUSE_WRITE:
	case FUSE_CREATE:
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
	default:
		return true;
	}
}

/* --- records ---------------------------------------------------------------------------------- */

/* The record's number among those of its kind; UINT64_MAX: it is not kept. */
static uint64_t number_of(const Saved__Record *r)
{
	const struct fuse_in_header *request;

	switch (r->record_case) {
	case SAVED__RECORD__RECORD_START:
	case SAVED__RECORD__RECORD_LOCKS:
	case SAVED__RECORD__RECORD_QUEUES:
		return 0;
	case SAVED__RECORD__RECORD_PENDING:
		request = (const void *)r->pending->request.data;
		return request->unique;
	case SAVED__RECORD__RECORD_LOCK_INODE:
		return r->lock_inode->id;
	case SAVED__RECORD__RECORD_LOCK_HANDLE:
		return r->lock_handle->id;
	case SAVED__RECORD__RECORD_LOCK_OWNER:
		return r->lock_owner->owner;
	case SAVED__RECORD__RECORD_QUEUE_INODE:
		return r->queue_inode->id;
	case SAVED__RECORD__RECORD_QUEUE_HANDLE:
		return r->queue_handle->id;
	case SAVED__RECORD__RECORD_QUEUE_VERDICT:
		return r->queue_verdict->message;
	case SAVED__RECORD__RECORD_VALUE_INODE:
		return r->value_inode->id;
	case SAVED__RECORD__RECORD_VALUE_HANDLE:
		return r->value_handle->id;
	case SAVED__RECORD__RECORD_REPORT_INODE:
		return r->report_inode->id;
	case SAVED__RECORD__RECORD_LISTING:
	case SAVED__RECORD__RECORD_VALUE_BYTES:
	case SAVED__RECORD__RECORD_VALUE_FILE:
	case SAVED__RECORD__RECORD_REPORT_TEXT:
	case SAVED__RECORD__RECORD_EVENT_STREAM:
	case SAVED__RECORD__RECORD__NOT_SET:
	case _SAVED__RECORD__RECORD__CASE_IS_INT_SIZE:
		break;
	}
	return UINT64_MAX;
}

void note_record(struct journal *l, const Saved__Record *record, const void *packed, size_t len)
{
	uint64_t number = number_of(record);

	if (number != UINT64_MAX) {
		journal_put(l, record->record_case, number, packed, len);
	}
}

static void note(struct fs *fs, uint64_t inode_id, uint64_t handle_id, uint64_t lock_owner)
{
	struct inode *inode = ids_find(&fs->inodes, inode_id);
	void *handle = ids_find(&fs->handles, handle_id);

	if (inode != NULL && inode->ops->save != NULL && (handle != NULL || handle_id == 0)) {
		inode->ops->save(fs, inode, handle, lock_owner, fs->notes);
	}
}

void save_inode(struct fs *fs, struct inode *inode)
{
	if (fs->o.journal != NULL) {
		note(fs, inode->id, 0, 0);
	}
}

void unsave_inode(struct fs *fs, uint64_t id)
{
	if (fs->o.journal != NULL) {
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_LOCK_INODE, id, NULL, 0);
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_QUEUE_INODE, id, NULL, 0);
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_VALUE_INODE, id, NULL, 0);
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_REPORT_INODE, id, NULL, 0);
	}
}

void unsave_handle(struct fs *fs, uint64_t id)
{
	if (fs->o.journal != NULL) {
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_LOCK_HANDLE, id, NULL, 0);
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_QUEUE_HANDLE, id, NULL, 0);
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_VALUE_HANDLE, id, NULL, 0);
		journal_put(fs->o.journal, KIND_POLLER, id, NULL, 0);
	}
}

void unsave_owner(struct fs *fs, uint64_t owner)
{
	if (fs->o.journal != NULL) {
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_LOCK_OWNER, owner, NULL, 0);
	}
}

void unsave_verdict(struct fs *fs, uint64_t message)
{
	if (fs->o.journal != NULL) {
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_QUEUE_VERDICT, message, NULL, 0);
	}
}

/* --- requests and answers --------------------------------------------------------------------- */

ssize_t requests_read(struct fs *fs, int fd, void *buf, size_t size)
{
	struct journal_head *head = fs->o.journal != NULL ? journal_head(fs->o.journal) : NULL;
	struct iovec iov[2];
	ssize_t n;

	if (head == NULL || size <= sizeof(head->request)) {
		return read(fd, buf, size);
	}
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
	if (fs->o.journal != NULL) {
		((struct fuse_in_header *)(void *)journal_head(fs->o.journal)->request)->len = 0;
	}
}

void requests_wait(struct fs *fs, const struct pending_request *a)
{
	const struct fuse_in_header *h = (const void *)a->request;

	if (fs->o.journal != NULL) {
		save_pending(fs->notes, a);
		if (lock_owner_of(h) != 0 || is_push(fs, h)) { /* a lock keeps its place in line */
			note(fs, h->nodeid, handle_of(h), lock_owner_of(h));
		}
	}
}

static void note_poller(struct fs *fs, const struct fuse_in_header *h)
{
	const struct fuse_poll_in *poll = body_of(h);

	if ((poll->flags & FUSE_POLL_SCHEDULE_NOTIFY) != 0) {
		journal_put(fs->o.journal, KIND_POLLER, poll->fh, &poll->kh, sizeof(poll->kh));
	}
}

/* `told`: the beginning of a successful answer, after its header. */
static void note_told(struct fs *fs, const struct fuse_in_header *h, const void *told)
{
	const struct fuse_entry_out *entry = told;
	const struct fuse_open_out *open = told;

	switch (h->opcode) {
	case FUSE_LOOKUP:
	case FUSE_MKNOD:
	case FUSE_MKDIR:
	case FUSE_SYMLINK:
	case FUSE_LINK:
		note(fs, entry->nodeid, 0, 0);
		break;
	case FUSE_CREATE:
		open = (const void *)(entry + 1);
		note(fs, entry->nodeid, 0, 0);
		note(fs, entry->nodeid, open->fh, 0);
		break;
	case FUSE_OPEN:
		note(fs, h->nodeid, open->fh, 0);
		break;
	case FUSE_POLL:
		note_poller(fs, h);
		break;
	default:
		if (changes_handle(fs, h) && handle_of(h) != 0) {
			note(fs, h->nodeid, handle_of(h), lock_owner_of(h));
		}
	}
}

static void note_ends(const struct fs *fs)
{
	journal_head(fs->o.journal)->inodes_end = fs->inodes.n;
	journal_head(fs->o.journal)->handles_end = fs->handles.n;
}

void requests_answer(struct fs *fs, const struct iovec *iov, int count)
{
	const struct fuse_out_header *out = iov[0].iov_base;
	const struct fuse_in_header *h;

	if (fs->o.journal == NULL) {
		return;
	}
	note_ends(fs);
	journal_hold(fs->o.journal);
	h = pending_header(&fs->pending, out->unique);
	/* A refused request for a lock may have given up the one that was held. */
	if (h != NULL && h->opcode != FUSE_INIT &&
		(out->error == 0 || h->opcode == FUSE_SETLK || h->opcode == FUSE_SETLKW ||
			is_push(fs, h))) {
		note_told(fs, h, count > 1 ? iov[1].iov_base : NULL);
	}
	journal_answer(fs->o.journal, iov, count);
}

void requests_answered(struct fs *fs, uint64_t unique)
{
	if (fs->o.journal != NULL) {
		journal_put(fs->o.journal, SAVED__RECORD__RECORD_PENDING, unique, NULL, 0);
		if (unique == fs->pending.now) {
			requests_handled(fs);
		}
		journal_answered(fs->o.journal);
	}
}

void save_all(struct fs *fs)
{
	if (fs->o.journal != NULL) {
		note_ends(fs);
		relay_write(fs, fs->notes);
		__atomic_store_n(&journal_head(fs->o.journal)->whole, 1, __ATOMIC_RELEASE);
	}
}

/* --- the next process ------------------------------------------------------------------------- */

struct heritage {
	int mount_fd;
	/* Uniques; 0: none. */
	uint64_t answered;    /* of the answer that was being given */
	uint64_t handled;     /* of the request that was being handled */
	uint64_t interrupted; /* of the one that this was about to interrupt */
	struct relay_out records;
};

static void answer_error(int mount_fd, uint64_t unique, int error)
{
	const struct fuse_out_header out = {.len = sizeof(out), .error = -error, .unique = unique};

	(void)!write(mount_fd, &out, sizeof(out)); /* the caller may be gone */
}

static void poll_again(int mount_fd, const void *kh)
{
	struct {
		struct fuse_out_header header;
		struct fuse_notify_poll_wakeup_out out;
	} notice = {.header = {.len = sizeof(notice), .error = FUSE_NOTIFY_POLL}};

	memcpy(&notice.out.kh, kh, sizeof(notice.out.kh));
	(void)!write(mount_fd, &notice, sizeof(notice)); /* nobody may poll any more */
}

/* Does this process have to answer the request, and can it by making it again? */
static bool is_asked(const struct heritage *h, const struct fuse_in_header *request)
{
	if (request->unique == h->answered || request->opcode == FUSE_FORGET ||
		request->opcode == FUSE_BATCH_FORGET || request->opcode == FUSE_INTERRUPT) {
		return false;
	}
	if (!is_repeatable(request) || request->len > JOURNAL_REQUEST_MAX) {
		answer_error(h->mount_fd, request->unique, EIO);
		return false;
	}
	return true;
}

static void take(void *arg, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	struct heritage *h = arg;
	Saved__Record *r;

	if (kind == KIND_POLLER && len == sizeof(uint64_t)) {
		poll_again(h->mount_fd, bytes);
	}
	if (kind >= KIND_POLLER) {
		return; /* the others are for the core */
	}
	if (kind != SAVED__RECORD__RECORD_PENDING) {
		memcpy(relay_room(&h->records, len), bytes, len);
	} else if (id != h->handled) { /* else it is noted twice */
		r = saved__record__unpack(NULL, len, bytes);
		if (r != NULL && r->record_case == SAVED__RECORD__RECORD_PENDING &&
			r->pending->request.len >= sizeof(struct fuse_in_header) &&
			is_asked(h, (const void *)r->pending->request.data)) {
			r->pending->interrupted = r->pending->interrupted || id == h->interrupted;
			save_record(&h->records, r);
		}
		saved__record__free_unpacked(r, NULL); /* accepts NULL */
	}
}

void fs_read_legacy(struct journal *l, int mount_fd, uint8_t **ret_records, size_t *ret_len)
{
	const struct journal_head *head = journal_head(l);
	const struct fuse_out_header *answer = (const void *)head->answer;
	const struct fuse_in_header *request = (const void *)head->request;
	struct heritage h = {.mount_fd = mount_fd};
	Saved__Pending w = SAVED__PENDING__INIT;

	if (head->answer_len >= sizeof(*answer) && head->answer_len <= sizeof(head->answer) &&
		head->end >= head->answer_end) {
		h.answered = answer->unique;
		(void)!write(mount_fd, answer, head->answer_len); /* the kernel may have it */
	}
	if (request->len >= sizeof(*request)) {
		const struct fuse_interrupt_in *in = body_of(request);

		h.handled = request->unique;
		h.interrupted = request->opcode == FUSE_INTERRUPT ? in->unique : 0;
	}
	journal_each(l, take, &h);
	if (request->len >= sizeof(*request) && is_asked(&h, request)) {
		w.request = saved_bytes(request, request->len);
		SAVE(&h.records, PENDING, pending, &w);
	}
	*ret_records = h.records.data;
	*ret_len = h.records.len;
}

bool requests_refuse_unknown(struct fs *fs, const struct fuse_buf *request)
{
	const struct fuse_in_header *h = request->mem;
	bool none = h->nodeid == 0 || h->opcode == FUSE_FORGET;
	uint64_t handle = handle_of(h);
	int error;

	if (fs->refused.inodes_end == 0) {
		return false;
	}
	error = !none && ids_find(&fs->inodes, h->nodeid) == NULL ? ESTALE : 0;
	if (error == 0 && handle != 0 && ids_find(&fs->handles, handle) == NULL) {
		error = EIO;
	}
	if (error != 0) {
		answer_error(fuse_session_fd(fs->se), h->unique, error);
	}
	return error != 0;
}
