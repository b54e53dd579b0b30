/*
 * position.c - decides whether a read continues in the version that its descriptor began with.
 *
 * bash reads a block, and seeks back to the end of the line that it needs. So a read also continues
 * if it begins inside the previous one. A read at the same or a lower offset does not, or a program
 * that polls with pread(2) would never see a change. Nor does any read of a program that holds a
 * new lock, because that program expects the present value. If it is unknown whether the reader
 * holds one, either version may be wrong, and the read fails.
 */
#include <inttypes.h>

#include "include/coordfs/util.h"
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

/* Some programs, such as dash, take a failed read for the end of the file. */
enum status cached_position_refuse(const struct cached_op *op)
{
	char name[TRACE_NAME_BYTES(CORE_NAME_MAX)];

	if (!op->h->warned_of_lock) {
		op->h->warned_of_lock = true;
		TRACE(&op->fs->o.trace, TRACE_WARN, "fs.stale_read",
			"name=%s pid=%" PRIu32
			" text=\"a read has failed, because another node has rewritten the "
			"value and the holder of a lock may need the new one. Open the file after "
			"locking, or replace the value with mv\"",
			trace_name(name, op->inode->name, op->inode->name_len), cached_op_tid(op));
	}
	return ST_STALE;
}

enum status cached_position_choose(
	const struct cached_op *op, const struct core_cache_info *now, uint64_t off, bool *ret_old)
{
	const struct cached_handle *h = op->h;
	enum cached_holding holding;

	*ret_old = false;
	if (h->seen == NULL || !continues(h, off) || !cached_reads_on(now, h->seen, off)) {
		return ST_OK;
	}
	holding = cached_reader_holds(op, &h->seen_at);
	if (holding == CACHED_MAY_HOLD_LOCK && off < MAX(now->size, core_data_size(h->seen))) {
		return cached_position_refuse(op);
	}
	*ret_old = holding != CACHED_HOLDS_LOCK;
	return ST_OK;
}
