/*
 * position.c - decides whether a read continues in the version that its descriptor began with.
 *
 * bash reads a block, and seeks back to the end of the line that it needs. So a read also continues
 * if it begins inside the previous one. A read at the same or a lower offset does not, or a program
 * that polls with pread(2) would never see a change. Nor does a seek by a thread that has asked for
 * a lock meanwhile, because that thread expects the present value.
 */
#include "coordfs/util.h"
#include "fs/cache/cache.h"
#include "fs/locks/locks.h"

/* The thread that has last read through one or more descriptors. All threads that the daemon's pid
 * namespace does not show count as one. */
struct cached_reader {
	uint32_t tid;
	size_t n_handles;
	uint64_t n_locks;  /* that it has asked for */
	UT_hash_handle hh; /* cached_state->readers */
};

static struct cached_reader *reader_find(const struct fs *fs, uint32_t tid)
{
	struct cached_reader *r;

	HASH_FIND(hh, fs->cached_state->readers, &tid, sizeof(tid), r);
	return r;
}

void cached_position_close(struct cached_handle *h)
{
	struct cached_reader *r = TAKE(h->reader);

	if (r != NULL && --r->n_handles == 0) {
		HASH_DEL(h->inode->fs->cached_state->readers, r);
		free(r);
	}
}

void cached_position_set(struct cached_handle *h, uint32_t tid, uint64_t off, uint64_t next_off)
{
	struct fs *fs = h->inode->fs;

	if (h->reader == NULL || h->reader->tid != tid) {
		cached_position_close(h);
		h->reader = reader_find(fs, tid);
		if (h->reader == NULL) {
			h->reader = xcalloc(1, sizeof(*h->reader));
			h->reader->tid = tid;
			HASH_ADD(hh, fs->cached_state->readers, tid, sizeof(tid), h->reader);
		}
		h->reader->n_handles++;
	}
	h->reader_locks = h->reader->n_locks;
	h->last_off = off;
	h->next_off = next_off;
}

void cached_lock_asked(struct fs *fs, uint32_t tid)
{
	struct cached_reader *r = reader_find(fs, tid);

	if (r != NULL) {
		r->n_locks++;
	}
}

/* May the thread have taken a lock since the last read through the descriptor? */
static bool may_have_locked(const struct cached_handle *h, uint32_t tid)
{
	return h->reader != NULL && h->reader->tid == tid ? h->reader->n_locks != h->reader_locks
							  : locks_are_held(h->inode->fs);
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
	if (off == end && begin < end) {
		return true;
	}
	return off != 0 && (off == end || (off > begin && off < end)) && !may_have_locked(h, tid);
}
