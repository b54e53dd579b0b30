/*
 * dir.c - the directory queues/.
 *
 * A name exists as long as its queue. Its views can be looked up but are not listed. The dead
 * letters of a queue are a queue of their own, and can be looked up, empty, before there are any.
 * Lookups and listings catch up with the log, and the kernel caches none of it. Changes wait for
 * the cluster, for three seconds at most, as the kernel keeps the directory locked meanwhile.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "common/guesses.h"
#include "include/coordfs/clock.h"
#include "include/coordfs/util.h"
#include "fs/base/dir.h"
#include "fs/proc/syscall.h"
#include "fs/queues/queue.h"

static const struct {
	const char *suffix;
	enum queue_view view;
	bool of_dead; /* dead letters have this view, too */
} views[] = {
	{"@peek", QUEUE_PEEK, true},
	{"@batch@drain", QUEUE_BATCH_DRAIN, true},
	{"@ack@drain", QUEUE_ACK_DRAIN, false},
	{"@drain", QUEUE_DRAIN, true},
	{"@ack", QUEUE_ACK, false},
	{"@batch", QUEUE_BATCH, true},
	{"@taken", QUEUE_TAKEN, false},
	{"@delayed", QUEUE_DELAYED, false},
	{"@wait", QUEUE_WAIT, false},
};

/* Returns the length of the name without the suffix of its view. */
static size_t view_parse(const char *name, enum queue_view *ret_view)
{
	const char *first = strchr(name, '@');
	const size_t len = strlen(name);

	for (size_t i = 0; i < ARRAY_SIZE(views) && first != NULL; i++) {
		const char *at = name + len - MIN(len, strlen(views[i].suffix));

		if (strcmp(at, views[i].suffix) == 0 && (views[i].of_dead || at == first)) {
			*ret_view = views[i].view;
			return (size_t)(at - name);
		}
	}
	*ret_view = QUEUE_FILE;
	return len;
}

/* Splits a name into the queue's name and the view. 0, or the positive errno if no queue can have
 * that name. `@` begins the suffix of a view or of dead letters, which have views as well. */
static int name_parse(const char *name, struct core_name *ret_name, enum queue_view *ret_view)
{
	size_t len = view_parse(name, ret_view);
	const char *first;

	*ret_name = (struct core_name){.bytes = name, .len = len};
	first = memchr(name, '@', len);
	if (first != NULL) {
		size_t dead = strlen(CORE_QUEUE_DEAD);

		len = (size_t)(first - name);
		if (ret_name->len - len != dead || memcmp(first, CORE_QUEUE_DEAD, dead) != 0) {
			return EINVAL;
		}
	}
	if (len == 0) {
		return EINVAL;
	}
	return len > CORE_NAME_MAX ? ENAMETOOLONG : 0;
}

/* 0, or the positive errno if this cannot be the name of a queue. */
static int queue_name_errno(const char *name, struct core_name *ret_name)
{
	enum queue_view view;
	int bad = name_parse(name, ret_name, &view);

	return bad == 0 && view != QUEUE_FILE ? EINVAL : bad;
}

/* Finds the queue's serial, which is 0 for dead letters that do not exist yet. false: there is no
 * such queue. */
static bool find(struct fs *fs, struct core_name name, uint64_t *ret_queue)
{
	const char *at = memchr(name.bytes, '@', name.len);
	struct core_queue_info info;

	*ret_queue = 0;
	if (core_queue_find(fs->o.core, name, &info)) {
		*ret_queue = info.queue;
		return true;
	}
	if (at == NULL) {
		return false;
	}
	name.len = (size_t)(at - (const char *)name.bytes);
	return core_queue_find(fs->o.core, name, &info);
}

static void answer_lookup(struct fs *fs, const struct catch_up_call *call)
{
	fuse_req_t req = call->req;
	struct fuse_entry_param entry = {.generation = 0};
	struct queue_inode *q;
	struct core_name cname;
	enum queue_view view;
	uint32_t tid = (uint32_t)fuse_req_ctx(req)->pid;
	uint64_t queue = 0;
	int bad = name_parse(call->name, &cname, &view);

	if (bad == 0 && !find(fs, cname, &queue)) {
		bad = ENOENT;
	}
	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was looked up */
		return;
	}
	q = queue_inode_get(fs, queue, cname, view, tid);
	entry.ino = q->inode.id;
	queue_inode_stat(fs, q, &entry.attr);
	if (fuse_reply_entry(req, &entry) != 0) {
		queue_inode_forget(fs, q, 1); /* the kernel does not know the inode */
	}
}

/* Does the caller get the right result, even if memory is behind? See QUEUE_TRUST_MS. A removal
 * does not wait for that time, because a writer that has O_CREAT makes the queue again with its
 * message. But touch(1), which has O_NOCTTY, writes none. */
static bool may_lag(const struct fs *fs, fuse_req_t req)
{
	return clock_boot_ms() < fs->queue_state->trusted_until_ms &&
	       (task_open_flags((uint32_t)fuse_req_ctx(req)->pid) &
		       (O_CREAT | O_EXCL | O_NOCTTY)) == O_CREAT;
}

/* A node that is cut off shows the queues that it knows, but does not deny that others exist. */
static void queues_lookup(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	struct catch_up_call call = {.req = req, .dir = dir, .name = name};
	struct core_name cname;
	enum queue_view view;
	uint64_t queue;

	if (name_parse(name, &cname, &view) != 0) {
		answer_lookup(fs, &call);
		return;
	}
	call.needs_majority = !find(fs, cname, &queue);
	if (call.needs_majority || !may_lag(fs, req)) {
		catch_up(fs, &call, answer_lookup);
	} else {
		guess_count(GUESS_CREATOR_WRITES);
		answer_lookup(fs, &call);
	}
}

static void queues_create(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
	mode_t mode, struct fuse_file_info *fi)
{
	struct core_name cname;
	int bad = queue_name_errno(name, &cname);

	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was created */
	} else {
		queue_change_create(fs, req, cname, mode, fi);
	}
}

static void queues_unlink(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name)
{
	struct core_name cname;
	enum queue_view view;
	uint64_t queue;
	int bad = name_parse(name, &cname, &view);

	if (bad == 0 && view == QUEUE_TAKEN) {
		queue_taken_forget(fs, find(fs, cname, &queue) ? queue : 0);
		(void)fuse_reply_err(req, 0); /* the caller may be gone */
		return;
	}
	if (bad == 0 && view != QUEUE_FILE) {
		bad = EPERM; /* a view goes with its queue */
	}
	if (bad != 0 || (find(fs, cname, &queue) && queue == 0)) {
		(void)fuse_reply_err(req, bad); /* refused, or there were no dead letters */
	} else {
		queue_change_remove(fs, req, cname, queue);
	}
}

/* Never replaces a queue, with or without RENAME_NOREPLACE: see core_queue_rename(). */
static void queues_rename(struct fs *fs, fuse_req_t req, struct inode *dir, const char *name,
	struct inode *new_dir, const char *new_name, unsigned flags)
{
	struct core_name from, to;
	uint64_t queue;
	int bad = dir != new_dir ? EPERM : queue_name_errno(name, &from);

	bad = bad != 0 ? bad : queue_name_errno(new_name, &to);
	if (bad == 0 && (flags & ~(unsigned)RENAME_NOREPLACE) != 0) {
		bad = EINVAL;
	}
	if (bad != 0) {
		(void)fuse_reply_err(req, bad); /* nothing was moved */
	} else {
		(void)find(fs, from, &queue); /* 0 if there is none */
		queue_change_rename(fs, req, from, queue, to);
	}
}

/* Offsets are the core's cursor plus 2, for the dots. */
static void queues_readdir(struct fs *fs, fuse_req_t req, struct inode *dir, size_t size, off_t off)
{
	uint64_t cursor = (uint64_t)MAX(off - 2, 0);
	char text[QUEUE_FILE_NAME_MAX + 1];
	struct core_queue_info info;
	struct dir_listing l = dir_listing_begin(req, dir, size, off);

	while (!l.full && core_queue_next(fs->o.core, &cursor, &info)) {
		memcpy(text, info.name.bytes, info.name.len);
		text[info.name.len] = '\0';
		dir_listing_add(&l, text,
			queue_st_ino(fs, (struct queue_inode_key){info.queue, QUEUE_FILE}), S_IFREG,
			(off_t)(cursor + 2));
	}
	dir_listing_reply(&l);
}

static bool queues_has_name(struct fs *fs, struct inode *dir, const char *name)
{
	struct core_name cname;
	enum queue_view view;
	uint64_t queue;

	return name_parse(name, &cname, &view) == 0 && find(fs, cname, &queue);
}

const struct inode_ops queues_dir_ops = {
	.has_name = queues_has_name,
	.getattr = fixed_getattr,
	.setattr = fixed_setattr,
	.lookup = queues_lookup,
	.create = queues_create,
	.unlink = queues_unlink,
	.rename = queues_rename,
	.readdir = queues_readdir,
	.create_errno = EPERM,
};
