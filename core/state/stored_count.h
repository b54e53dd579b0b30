/*
 * stored_count.h - counts the bytes of messages and values that a snapshot only refers to, because
 * they are in the store. It builds no state, so it needs the memory of one record.
 */
#ifndef COORDFS_STATE_STORED_COUNT_H
#define COORDFS_STATE_STORED_COUNT_H

#include "core/wire.h"

/* Zero-initialised: nothing was fed yet. */
struct stored_count {
	uint64_t bytes;
	struct wire_buf rest; /* owned: wire_buf_fini(); the beginning of a record */
};

/* Take the next bytes of a snapshot without chunk files, in pieces of any size. -EBADMSG: these are
 * no records. */
int stored_count_feed(struct stored_count *count, const void *data, size_t len);

#endif
