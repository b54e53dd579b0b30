/*
 * stored_count.c - adds up the lengths in those records of a snapshot that refer to the store.
 */
#include "core/state/stored_count.h"

#include <errno.h>

#include "core/state/internal.h"
#include "core/state/scratch.h"

/* A draft ends with its session, so a restore needs none of its bytes. */
static uint64_t bytes_of(const Wire__SnapRecord *w)
{
	uint64_t bytes = 0;

	if (w->record_case == WIRE__SNAP_RECORD__RECORD_VALUE_BYTES && !w->value_bytes->draft) {
		bytes = w->value_bytes->stored;
	} else if (w->record_case == WIRE__SNAP_RECORD__RECORD_HISTORY_BYTES) {
		bytes = w->history_bytes
				->stored; /* also pieces that it shares with a later version */
	} else if (w->record_case == WIRE__SNAP_RECORD__RECORD_MESSAGES) {
		for (size_t i = 0; i < MIN(w->messages->n_numbers, w->messages->n_lens); i++) {
			bytes += w->messages->numbers[i] != 0 ? w->messages->lens[i] : 0;
		}
	}
	return bytes;
}

static int count_record(struct stored_count *count, const uint8_t *body, size_t len)
{
	struct scratch scratch;
	const Wire__SnapRecord *w;

	scratch_init(&scratch);
	w = wire__snap_record__unpack(&scratch.allocator, len, body);
	count->bytes += w != NULL ? bytes_of(w) : 0;
	scratch_fini(&scratch);
	return w != NULL ? 0 : -EBADMSG;
}

int stored_count_feed(struct stored_count *count, const void *data, size_t len)
{
	struct wire_buf *rest = &count->rest;
	size_t at = 0;

	wire_buf_append(rest, data, len);
	while (rest->len - at >= SNAP_RECORD_HEADER_BYTES) {
		const size_t body =
			snapshot_record_bytes(rest->data + at) - SNAP_RECORD_HEADER_BYTES;

		if (body > SNAP_RECORD_BYTES_MAX) {
			return -EBADMSG;
		}
		if (rest->len - at - SNAP_RECORD_HEADER_BYTES < body) {
			break;
		}
		if (count_record(count, rest->data + at + SNAP_RECORD_HEADER_BYTES, body) < 0) {
			return -EBADMSG;
		}
		at += SNAP_RECORD_HEADER_BYTES + body;
	}
	if (at > 0) {
		rest->len -= at;
		memmove(rest->data, rest->data + at, rest->len);
	}
	return 0;
}
