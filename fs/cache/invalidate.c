/*
 * invalidate.c - makes the kernel drop what it was told of a value.
 *
 *              recall                      readers have finished
 *      +----------------> READERS_FINISH ------------------------> RECALLING --+
 *      |                                                                       |
 *    IDLE <--------------------------------------------------------------------+
 *      |                                                                       |
 *      +----------------> REFRESHING ------------------------------------------+
 *        cached_invalidate()
 *
 * The notifier's thread does the work, because the kernel waits for pages that we have yet to
 * give. A page that is read meanwhile may arrive late, so the kernel is then told once more.
 * Requests for attributes and changes are parked until the inode is idle.
 */
#include "coordfs/clock.h"
#include "coordfs/util.h"
#include "fs/cache/cache.h"

/* A recall lets running threads finish their calls for so long at most: those that were told a
 * smaller size, and programs such as cat(1) that have just opened the value. Arbitrary. */
#define FINISH_MS 100

static void start(struct cached_inode *c, enum cached_invalidation kind)
{
	c->invalidation = kind;
	c->again = false;
	c->has_pages = false;
	notifier_push(&c->fs->notifier, &c->job);
	cached_ops_unlock(c->fs, c);
}

void cached_invalidate(struct cached_inode *c, const struct core_cache_info *grown)
{
	if (grown != NULL) {
		ASSERT(c->invalidation == CACHED_IDLE);
		c->job.grow_to = grown->size;
		(void)core_data_read(
			grown->data, grown->size - 1, &c->job.last_byte, 1); /* it is there */
	}
	if (c->invalidation == CACHED_IDLE) {
		start(c, CACHED_REFRESHING);
	} else {
		c->again = true;
	}
}

/* This call waits for no page, but during an unmount it could wait behind the notifier's. */
bool cached_invalidate_attributes(struct cached_inode *c)
{
	callers_reset(&c->callers);
	return notifier_is_idle(&c->fs->notifier) &&
	       fuse_lowlevel_notify_inval_inode(c->fs->se, c->inode.id, -1, 0) == 0;
}

static void end_recall(struct fs *fs, struct cached_inode *c)
{
	c->recalled = false;
	if (c->page_readers == 0) {
		callers_clear(&c->callers);
	}
	core_cache_dropped(fs->o.core, &c->keep);
	if (c->inherited_pages) {
		c->inherited_pages = false;
		if (--fs->cached_state->n_inherited_pages == 0) {
			core_cache_emptied(fs->o.core);
		}
	}
}

bool cached_drop_at_once(struct cached_inode *c)
{
	if (c->keep.line == NULL || c->has_pages || c->page_readers > 0 ||
		!cached_invalidate_attributes(c)) {
		return false;
	}
	end_recall(c->fs, c);
	return true;
}

static void on_poll(struct due *due)
{
	struct cached_inode *c = CONTAINER_OF(due, struct cached_inode, poll);

	c->fs->o.begin(c->fs->o.ctx);
	cached_reader_finished(c);
}

/* Is it enough to wait until the callers have their answers? See show.c. */
static bool needs_no_invalidation(const struct cached_inode *c)
{
	return cached_is_shrinking(c) && !c->keep.cached && !c->has_pages && !c->callers.unseen;
}

static void become_idle(struct fs *fs, struct cached_inode *c);

void cached_reader_finished(struct cached_inode *c)
{
	struct fs *fs = c->fs;
	bool busy;

	if (c->invalidation != CACHED_READERS_FINISH) {
		return;
	}
	busy = (c->newly_read || cached_is_shrinking(c)) &&
	       callers_are_busy(&c->callers, 0, uv_now(fs->loop));
	if (busy && uv_now(fs->loop) < c->recalled_ms + FINISH_MS &&
		core_cache_lease_end_ms(fs->o.core) != 0) {
		due_set(&fs->timeouts, &c->poll, 1, on_poll);
		return;
	}
	due_clear(&fs->timeouts, &c->poll);
	c->newly_read = false;
	if (busy || c->again || !needs_no_invalidation(c)) {
		start(c, CACHED_RECALLING);
		return;
	}
	end_recall(fs, c);
	become_idle(fs, c);
}

static void begin_recall(struct cached_inode *c)
{
	if (c->recalled && c->invalidation == CACHED_IDLE &&
		(cached_is_shrinking(c) || !cached_drop_at_once(c))) {
		c->invalidation = CACHED_READERS_FINISH;
		c->recalled_ms = uv_now(c->fs->loop);
		callers_reset(&c->callers);
		cached_reader_finished(c);
	}
}

static void become_idle(struct fs *fs, struct cached_inode *c)
{
	c->invalidation = CACHED_IDLE;
	c->nlookup++; /* keeps the inode while requests run */
	cached_ops_unpark(c);
	begin_recall(c);
	cached_inode_forget(fs, c, 1);
}

void cached_recall(void *fs, struct core_keep *k)
{
	struct cached_inode *c = CONTAINER_OF(k, struct cached_inode, keep);

	c->recalled = true;
	begin_recall(c);
}

/* A missed inode may still be built from an answer to a lookup, with the old attributes. The kernel
 * will either do that, or forget the lookup. */
static bool must_repeat(const struct cached_inode *c)
{
	return c->again ||
	       (c->job.missed && c->nlookup > 0 && clock_boot_ms() < c->cached_until_ms);
}

void cached_invalidated(struct fs *fs, struct notifier_job *job)
{
	struct cached_inode *c = CONTAINER_OF(job, struct cached_inode, job);

	job->grow_to = 0;
	callers_reset(&c->callers);
	if (must_repeat(c)) {
		start(c, c->invalidation);
		return;
	}
	if (c->invalidation == CACHED_RECALLING) {
		end_recall(fs, c);
	}
	become_idle(fs, c);
}
