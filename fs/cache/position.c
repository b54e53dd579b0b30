/*
 * position.c - decides whether a read continues in the version that its descriptor began with.
 *
 * bash reads a block, and seeks back to the end of the line that it needs. So a read also continues
 * if it begins inside the previous one. A read at the same or a lower offset does not, or a program
 * that polls with pread(2) would never see a change. Nor does any read of a program that may hold a
 * new lock, because a holder expects the present value.
 */
#include "common/guesses.h"
#include "fs/cache/cache.h"

void cached_position_set(struct cached_handle *h, uint64_t off, uint64_t next_off)
{
	h->last_off = off;
	h->next_off = next_off;
}

static bool continues(const struct cached_handle *h, uint64_t off)
{
	uint64_t begin = h->last_off, end = h->next_off;

	/* Reads from the page cache are not reported: they may have been anywhere. */
	if (end == 0) {
		begin = 0;
		end = h->pages ? core_data_size(h->seen) : 0;
	}
	return off != 0 && (off == end || (off > begin && off < end));
}

bool cached_is_behind(
	const struct cached_handle *h, const struct core_cache_info *now, uint64_t off)
{
	return h->seen != NULL && h->seen != now->data &&
	       cached_is_rewritten(h->inode->of, h->seen_attr.generation, now) &&
	       !core_data_same(h->seen, now->data, off);
}

bool cached_position_is_old(
	const struct cached_op *op, const struct core_cache_info *now, uint64_t off)
{
	const struct cached_handle *h = op->h;

	if (h->seen == NULL || !continues(h, off) || !cached_is_behind(h, now, off) ||
		cached_reader_may_hold(op, &h->seen_at)) {
		return false;
	}
	guess_count(GUESS_READ_CONTINUES);
	return true;
}

/* A version whose write was lost is given out again, but not with the same time. */
bool cached_position_is_lost(
	const struct cached_op *op, const struct core_cache_info *now, uint64_t off)
{
	const struct cached_handle *h = op->h;

	return h->seen == NULL && off != 0 && off <= h->next_off &&
	       (h->seen_version != now->version || h->seen_attr.mtime_ns != now->attr.mtime_ns) &&
	       cached_is_rewritten(h->inode->of, h->seen_attr.generation, now) &&
	       !cached_reader_may_hold(op, &h->seen_at);
}
