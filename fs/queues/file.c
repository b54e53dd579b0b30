/*
 * file.c - a queue's file: open, close and attributes.
 *
 * With direct I/O each read(2) and write(2) of a program is one request, whatever st_size says.
 * Descriptions can seek, because head(1) and the shells complain otherwise. The offset is ignored,
 * with one exception: a shell that seeks back into the message it has just read gets the rest again
 * (pop.c).
 *
 * sendfile(2), splice(2) and copy_file_range(2) read through the page cache. They would take a
 * message for each page, stop after the first, and keep bytes that nobody reads. So they fail with
 * EINVAL, upon which programs use read and write. (Linux 6.1 reads directly for them, as for
 * read(2).) A private mmap(2) cannot be refused, and an error would kill the program by SIGBUS. So
 * a mapping shows the messages and takes none.
 *
 * Reading takes nothing on a read-only mount. Nor does it for programs that read whole trees (grep
 * -r, tar, cp -r, backups), recognised by O_NOFOLLOW or O_NOATIME; shells and workers use neither.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <utlist.h>

#include "common/guesses.h"
#include "include/coordfs/rights.h"
#include "include/coordfs/util.h"
#include "fs/takeover/saved.h"
#include "fs/proc/syscall.h"
#include "fs/queues/queue.h"

static bool walks(int flags)
{
	return (flags & (O_NOFOLLOW | O_NOATIME)) != 0;
}

struct queue_handle *queue_handle_new(struct fs *fs, struct queue_inode *q, int flags, uint32_t tid)
{
	struct queue_handle *h = xcalloc(1, sizeof(*h));

	h->id = ids_new(&fs->handles, h);
	h->fs = fs;
	h->inode = q;
	h->opener = tid;
	h->number = ++fs->queue_state->last_number;
	h->walks = walks(flags);
	h->packets = (flags & O_DIRECT) != 0;
	h->access = flags & O_ACCMODE;
	h->pace = 1;
	/* Reading dead letters ends when there are no more, as people want to see what there is. */
	h->drains = q->key.view == QUEUE_DRAIN || q->key.view == QUEUE_BATCH_DRAIN ||
		    q->key.view == QUEUE_ACK_DRAIN || strchr(q->name, '@') != NULL;
	DL_APPEND(q->handles, h);
	q->looker = 0;
	queue_inode_used(fs, q);
	return h;
}

void queue_handle_close(struct fs *fs, struct queue_handle *h)
{
	struct queue_inode *q = h->inode;

	queue_ack_close(h);
	queue_poll_close(h);
	queue_pop_close(h);
	queue_wait_close(h);
	queue_peek_close(h);
	queue_push_close(h);
	queue_last_line_release(h);
	queue_burst_close(h);
	DL_DELETE(q->handles, h);
	unsave_handle(fs, h->id);
	ids_free(&fs->handles, h->id);
	free(h);
	if (q->handles == NULL && (q->schedule.delay_ms != 0 || q->schedule.at_unix_ms != 0 ||
					  q->schedule.key_len != 0)) {
		q->schedule = (struct queue_schedule){0};
		save_object(fs, q->inode.id, 0, 0);
	}
	queue_inode_used(fs, q);
}

static bool peeks(const struct fs *fs, uint64_t view, bool walker, int access)
{
	return fs->o.read_only || view == QUEUE_PEEK || view == QUEUE_TAKEN ||
	       view == QUEUE_DELAYED || view == QUEUE_WAIT ||
	       (walker && access == O_RDONLY && view == QUEUE_FILE);
}

bool queue_handle_peeks(const struct queue_handle *h)
{
	return peeks(h->fs, h->inode->key.view, h->walks, h->access);
}

/* A lookup returns no inode that is open, so this reader has come by a name such as /dev/stdin. */
static void warn_if_reopened(const struct queue_handle *h)
{
	struct queue_inode *q = h->inode;
	char name[TRACE_NAME_BYTES(QUEUE_FILE_NAME_MAX)];

	if (q->handles == h || q->handles->access == O_WRONLY || q->reopen_logged) {
		return;
	}
	q->reopen_logged = true;
	TRACE(&h->fs->o.trace, TRACE_WARN, "queue.reopened", "queue=%s pid=%" PRIu32 " text=\"%s\"",
		trace_name(name, q->name, q->name_len), task_process(h->opener),
		"a job that is read by a name such as /dev/stdin is lost if the script fails "
		"later");
}

static void answer_open(struct fs *fs, const struct catch_up_call *call)
{
	struct queue_inode *q = queue_inode_of(call->inode);
	struct fuse_file_info fi = call->fi;
	fuse_req_t req = call->req;
	const uint32_t tid = (uint32_t)fuse_req_ctx(req)->pid;
	struct queue_handle *h = queue_handle_new(fs, q, fi.flags, tid);

	if (q->key.view == QUEUE_TAKEN) {
		queue_taken_open(h);
	} else if (q->key.view == QUEUE_WAIT) {
		queue_wait_open(h);
	} else if (queue_handle_peeks(h)) {
		if (!peeks(fs, q->key.view, false, h->access)) {
			guess_count(GUESS_TREE_WALKER);
		}
		queue_peek_open(h);
	} else if (h->access != O_WRONLY && !queue_needs_ack(h)) {
		queue_closers_reopen(fs, tid);
		warn_if_reopened(h);
	}
	fi.fh = h->id;
	fi.direct_io = 1;
	if (fuse_reply_open(req, &fi) != 0) {
		queue_handle_close(fs, h); /* interrupted: no RELEASE will come */
	}
}

static bool token_allows(struct fs *fs, const struct queue_inode *q, int flags)
{
	const struct core_name name = {q->name, strlen(q->name)};
	const int access = flags & O_ACCMODE;
	const enum verb reads =
		peeks(fs, q->key.view, walks(flags), access) ? VERB_READ : VERB_TAKE;

	return (access == O_RDONLY || core_may(fs->o.core, VERB_PUSH, FOLDER_QUEUES, name)) &&
	       (access == O_WRONLY || core_may(fs->o.core, reads, FOLDER_QUEUES, name));
}

/* The open decides which messages a view shows. The lookup before it may have been answered without
 * a majority, and there is none for /dev/fd/N. NAME@taken shows what only this node knows. */
static void file_open(struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	const struct catch_up_call call = {
		.req = req, .needs_majority = true, .inode = inode, .fi = *fi};
	const uint64_t view = queue_inode_of(inode)->key.view;
	const int access = fi->flags & O_ACCMODE;

	if ((view != QUEUE_FILE && access != O_RDONLY) ||
		!token_allows(fs, queue_inode_of(inode), fi->flags)) {
		(void)fuse_reply_err(req, EACCES); /* nothing was opened */
	} else if ((view == QUEUE_ACK || view == QUEUE_ACK_DRAIN) && fs->o.read_only) {
		(void)fuse_reply_err(req, EROFS); /* a worker would take all jobs for one */
	} else if (view != QUEUE_TAKEN && peeks(fs, view, walks(fi->flags), access)) {
		catch_up(fs, &call, answer_open);
	} else {
		answer_open(fs, &call);
	}
}

static void file_release(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	queue_handle_close(fs, queue_handle_of(fi));
	(void)fuse_reply_err(req, 0); /* nobody waits for it */
}

static void file_flush(
	struct fs *fs, fuse_req_t req, struct inode *inode, struct fuse_file_info *fi)
{
	struct queue_handle *h = queue_handle_of(fi);
	uint32_t tid = (uint32_t)fuse_req_ctx(req)->pid;

	if (!queue_needs_ack(h)) {
		queue_track_close(h, tid);
		queue_burst_flush(h, tid);
	}
	queue_last_line_flush(h, req);
}

static void read_dead_letters(struct fs *fs, const struct catch_up_call *call)
{
	struct fuse_file_info fi = call->fi;

	queue_pop_read(queue_handle_of(&fi), call->req, call->size, call->off, fi.flags);
}

static void file_read(struct fs *fs, fuse_req_t req, struct inode *inode, size_t size, off_t off,
	struct fuse_file_info *fi)
{
	struct queue_handle *h = queue_handle_of(fi);
	bool for_cache = fi->lock_owner == 0; /* for pages, not for read(2) */
	struct core_queue_info info;

	if (for_cache && !task_is_mapping((uint32_t)fuse_req_ctx(req)->pid)) {
		(void)fuse_reply_err(req, EINVAL); /* nothing was taken */
	} else if (h->inode->key.view == QUEUE_TAKEN) {
		queue_taken_read(h, req, size, off);
	} else if (h->inode->key.view == QUEUE_WAIT) {
		queue_wait_read(h, req, size, off, fi->flags);
	} else if (for_cache) {
		queue_peek_map(h, req, size, off);
	} else if (queue_handle_peeks(h)) {
		queue_peek_read(h, req, size, off, fi->flags);
	} else if (h->inode->key.queue == 0 && !queue_inode_info(fs, h->inode, &info)) {
		/* No owner can be asked: this node knows of no dead letters so far. */
		catch_up(fs,
			&(struct catch_up_call){.req = req,
				.needs_majority = true,
				.fi = *fi,
				.size = size,
				.off = off},
			read_dead_letters);
	} else if (!queue_read_old_lines(h, req, off)) {
		queue_pop_read(h, req, size, off, fi->flags);
	}
}

/* The queue alone determines size and times, so O_TRUNC, truncate(2) and touch(1) change
 * nothing. */
static void file_setattr(struct fs *fs, fuse_req_t req, struct inode *inode, struct stat *attr,
	int to_set, struct fuse_file_info *fi)
{
	if ((to_set & (FUSE_SET_ATTR_MODE | FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) != 0) {
		queue_change_attr(fs, req, queue_inode_of(inode), attr, to_set);
	} else {
		queue_getattr(fs, req, inode);
	}
}

static void file_forget(struct fs *fs, struct inode *inode, uint64_t nlookup)
{
	queue_inode_forget(fs, queue_inode_of(inode), nlookup);
}

const struct inode_ops queue_file_ops = {
	.getattr = queue_getattr,
	.getattr_open = queue_seek_end,
	.forget = file_forget,
	.save = queue_save,
	.setattr = file_setattr,
	.getxattr = queue_getxattr,
	.setxattr = queue_setxattr,
	.listxattr = queue_listxattr,
	.open = file_open,
	.release = file_release,
	.read = file_read,
	.write = queue_write,
	.flush = file_flush,
	.fsync = queue_fsync,
	.poll = queue_poll,
};

/* --- begin, end ----------------------------------------------------------------------------- */

void fs_queues_open(struct fs *fs, struct core_listener *l)
{
	struct queue_state *s = xcalloc(1, sizeof(*s));

	fs_add_timer(fs, &s->stock);
	fs->queue_state = s;
	queue_closers_open(fs);
	l->queue_changed = queue_room_changed;
}

void fs_queues_shutdown(struct fs *fs)
{
	struct queue_state *s = fs->queue_state;
	struct queue_inode *q, *next;

	queue_changes_shutdown(fs);
	queue_questions_shutdown(fs);
	DL_FOREACH_SAFE (s->inodes, q, next) {
		q->nlookup = MAX(q->nlookup, 1); /* keeps the inode until its handles are closed */
		while (q->handles != NULL) {
			queue_handle_close(fs, q->handles);
		}
	}
	queue_last_lines_shutdown(fs);
	queue_closers_shutdown(fs);
	queue_taken_shutdown(fs);
	DL_FOREACH_SAFE (s->inodes, q, next) {
		queue_inode_forget(fs, q, q->nlookup);
	}
	uv_close((uv_handle_t *)&s->stock, fs_handle_closed);
	TABLE_FREE(fs->queue_state->kept_st_inos);
}
