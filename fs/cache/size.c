/*
 * size.c - keeps the size in the kernel's inode right.
 *
 * lseek(SEEK_END) and reads of pages use that size, not the answer that the caller got. The kernel
 * ignores an answer if anything has touched the inode since the request was made, and otherwise
 * uses it however late the caller runs. So no caller depends on its own answer: such a request
 * waits until the kernel certainly has the size. After that, an invalidation at any moment does no
 * harm.
 *
 * The inode notes between which bounds the kernel's size is, counting the answers that are still
 * on their way. The notifier stores a larger size, and sets a smaller one by a lookup.
 */
#include <errno.h>

#include "common/guesses.h"
#include "include/coordfs/problem.h"
#include "include/coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/cache/late_size.h"
#include "fs/locks/locks.h"
#include "fs/proc/syscall.h"
#include "fs/takeover/saved.h"

#define LATE_WAIT_MS 2000 /* see wait_for_late_size(); arbitrary */

static void save_if(struct cached_inode *c, bool has_grown)
{
	if (has_grown) {
		save_object(c->fs, c->inode.id, 0, 0);
	}
}

void cached_size_may_be(struct cached_inode *c, uint64_t size)
{
	save_if(c, kernel_size_may_be(&c->size, size));
}

/* --- answers that the kernel never ignores -------------------------------------------------- */

void cached_size_set_late(struct cached_inode *c, uint64_t size)
{
	kernel_size_set_late(&c->size, size);
	save_object(c->fs, c->inode.id, 0, 0);
	if (c->page_readers > 0) {
		late_size_check(c);
	}
}

/* The caller may be an lseek(2) that is_seek() cannot see, with the lock that the check needs. So
 * the check begins as soon as there are both a late size and page readers, and this wait ends. */
static enum status wait_for_late_size(struct cached_op *op, struct cached_inode *c)
{
	if (op->show.looks++ >= LATE_WAIT_MS) {
		guess_count(GUESS_SEEK_BLOCKS_SIZE);
		c->late_is_checked = false;
		return ST_STALE;
	}
	op->show.prepared = false;
	op->sleeps_ms = 1;
	return ST_WAITING;
}

void cached_size_written(struct cached_inode *c, uint64_t end)
{
	save_if(c, kernel_size_count_late(&c->size, true));
	if (end > c->size.told) { /* for O_APPEND, the kernel counts from an older size */
		cached_size_set_late(c, end);
	}
	save_if(c, kernel_size_written(&c->size, end));
}

/* --- the notifier's part -------------------------------------------------------------------- */

/* With direct I/O only lseek(2) asks for attributes. With pages, /proc tells if it waits. */
static bool is_seek(const struct cached_op *op)
{
	return op->kind == CACHED_GETATTR && op->h != NULL &&
	       (!op->h->pages || (op->show.looks > 0 &&
					 task_call_kind_of(cached_op_tid(op)) == TASK_CALL_SEEK));
}

/* A holder's open(2) may be followed by sendfile(2). So may fstat(2), but the kernel makes the same
 * request with the inode's lock, which the check needs. */
static bool relies_on_size(const struct cached_op *op, const struct cached_inode *c)
{
	return op->h != NULL ? op->h->pages : cached_op_is_sized(op) && locks_are_held(c->fs);
}

enum status cached_size_prepare(
	struct cached_op *op, struct cached_inode *c, const struct core_cache_info *info)
{
	const struct size_facts facts = {.error = c->size_error,
		.has_bytes = info->data != NULL,
		.has_handle = op->h != NULL};

	if (!op->show.prepared || c->size.answer == LATE_USED) {
		save_if(c, kernel_size_count_late(&c->size, is_seek(op)));
	}
	if (kernel_size_may_go_back(&c->size)) {
		late_size_check(c);
		if (relies_on_size(op, c)) {
			return wait_for_late_size(op, c);
		}
	}
	switch (kernel_size_step(&c->size, facts)) {
	case SIZE_READY:
		return ST_OK;
	case SIZE_WAITS:
		op->show.prepared = false;
		op->sleeps_ms = 1;
		return ST_WAITING;
	case SIZE_FAILS:
		return ST_LOST;
	case SIZE_FETCH:
		op->no_bytes = false;
		return ST_WAITING;
	case SIZE_SET:
		c->job.sizing = NOTIFIER_SET_SIZE;
		break;
	case SIZE_RAISE:
		c->job.sizing = NOTIFIER_RAISE_SIZE;
		(void)core_data_read(
			info->data, c->size.told - 1, &c->job.last_byte, 1); /* is there */
		break;
	}
	c->job.size = c->size.told;
	return cached_invalidate_for(op, c);
}

void cached_size_reply_entry(struct cached_inode *c, fuse_req_t req, uint64_t size)
{
	struct fs *fs = c->fs;
	struct fuse_entry_param entry = {.ino = c->inode.id};
	struct core_cache_info info;

	if (cached_file_info(fs, c->of, &info) != ST_OK) {
		info = (struct core_cache_info){.attr = c->attr};
	}
	info.size = size;
	cached_stat(c, &info, &entry.attr);
	c->nlookup++;
	if (fuse_reply_entry(req, &entry) != 0) {
		cached_inode_forget(fs, c, 1); /* the kernel has not counted the lookup */
	}
}

void cached_size_lookup(struct fs *fs, struct notifier_job *job, fuse_req_t req)
{
	cached_size_reply_entry(CONTAINER_OF(job, struct cached_inode, job), req, job->size);
}

void cached_size_done(struct cached_inode *c)
{
	struct fs *fs = c->fs;

	if (c->job.sizing == NOTIFIER_KEEP_SIZE) {
		return;
	}
	c->job.sizing = NOTIFIER_KEEP_SIZE;
	c->size_error = c->job.size_error;
	if (c->size_error == 0 && c->job.size == c->size.told) {
		kernel_size_is(&c->size, c->size.told);
	}
	if (c->size_error == 0 || c->size_error == -EBUSY) {
		return;
	}
	core_problem_occurred(fs->o.core, PROBLEM_MOUNT_MOVED, strerror(-c->size_error));
	if (!fs->cached_state->warned_of_size) {
		fs->cached_state->warned_of_size = true;
		TRACE(&fs->o.trace, TRACE_WARN, "fs.unreachable",
			"path=%s error=\"%s\" text=\"calls on values that have become shorter fail "
			"until coordd can start a process and find its mount at this path\"",
			fs->o.mountpoint, strerror(-c->size_error));
	}
}
