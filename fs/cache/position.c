/*
 * position.c - decides whether a read continues in the version that its descriptor began with.
 *
 * bash reads a block, and seeks back to the end of the line that it needs. So a read also continues
 * if it begins inside the previous one. A read at the same or a lower offset does not, or a program
 * that polls with pread(2) would never see a change. Nor does any read of a program that has taken
 * a lock since the previous one and still holds it, because that program expects the present value.
 */
#include "fs/cache/cache.h"
#include "fs/proc/task.h"
#include "fs/takeover/holders.h"

void cached_position_set(struct cached_handle *h, uint32_t tid, uint64_t off, uint64_t next_off)
{
	h->last_tid = tid;
	h->last_grant = holders_last_grant(h->inode->fs->o.holders);
	h->last_off = off;
	h->next_off = next_off;
}

/* A new reader of the descriptor may have inherited the lock, as the command of flock(1) has. All
 * threads that the daemon's pid namespace does not show count as one process. */
static bool holds_new_lock(const struct cached_handle *h, uint32_t tid)
{
	const struct journal_holder *s;
	uint32_t slot = 0;

	while ((s = holders_next(h->inode->fs->o.holders, h->last_grant, &slot)) != NULL) {
		const uint32_t pid = task_process(tid);

		if (s->holder.pid == pid || (pid != 0 && s->opener.pid == pid) ||
			(tid != h->last_tid && task_descends(tid, &s->holder, &s->opener))) {
			return true;
		}
	}
	return false;
}

bool cached_position_continues(const struct cached_handle *h, uint32_t tid, uint64_t off)
{
	uint64_t begin = h->last_off, end = h->next_off;

	if (h->seen == NULL) {
		return false;
	}
	/* Reads from the page cache are not reported: they may have been anywhere. */
	if (end == 0) {
		begin = 0;
		end = h->pages ? core_data_size(h->seen) : 0;
	}
	return off != 0 && (off == end || (off > begin && off < end)) && !holds_new_lock(h, tid);
}
