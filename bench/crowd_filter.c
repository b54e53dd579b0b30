/*
 * crowd_filter.c - drops records from snapshots and batches, without unpacking them: see
 * crowd_filter.h.
 */
#include "bench/crowd_filter.h"

#include "core/state/internal.h"

#include "core/base/base.h"
#include "core/node/node.h"
#include "core/state/thin.h"
#include "daemon/server/heap.h"

/* Numbers of fields in wire.proto. */
enum {
	BATCH_RECORDS = 1,
	OPEN_NODE = 1,
	END_SESSION = 1,
	SESSION_NODE = 3,
};

struct filter {
	uint64_t client;
	struct wire_buf rest; /* of the snapshot: an incomplete record */
	uint64_t records;     /* of the snapshot, that were kept */
	UT_hash_handle hh;
};

/* A field of a packed message: a number, or the bytes from `at` to `end`. Zeros: there is none. */
struct item {
	uint64_t field, number;
	const uint8_t *at, *end;
};

static struct filter *filters;
static struct filter *current; /* of the client whose turn it is */

/* NOLINTBEGIN(clang-diagnostic-reserved-identifier): the linker chooses these names */
__typeof__(node_flush) __real_node_flush, __wrap_node_flush;
__typeof__(state_restore_new_thin) __real_state_restore_new_thin, __wrap_state_restore_new_thin;
__typeof__(state_restore_feed) __real_state_restore_feed, __wrap_state_restore_feed;
__typeof__(thin_apply) __real_thin_apply, __wrap_thin_apply;
__typeof__(heap_tick) __wrap_heap_tick;
/* NOLINTEND(clang-diagnostic-reserved-identifier) */

void crowd_filter_add(const struct node *n)
{
	(void)TABLE_NEW(filters, client, n->o.raft.id);
}

void __wrap_node_flush(struct node *n)
{
	current = TABLE_FIND(filters, n->o.raft.id);
	__real_node_flush(n);
}

/* Each client would walk the heap of all. */
void __wrap_heap_tick(struct heap *h, uint64_t now_ms, bool leads)
{
}

/* --- packed messages, which come from the benchmark's own servers ------------------------- */

static inline uint64_t next_number(struct item *in)
{
	uint64_t number = 0;
	unsigned shift = 0;

	do {
		number |= (uint64_t)(*in->at & 0x7f) << shift;
		shift += 7;
	} while (*in->at++ >= 0x80);
	return number;
}

static inline struct item next_item(struct item *in)
{
	const uint64_t tag = next_number(in);
	const uint64_t number = next_number(in);
	const uint8_t *at = in->at;

	if ((tag & 7) != PROTOBUF_C_WIRE_TYPE_VARINT) {
		ASSERT((tag & 7) == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED);
		in->at += number;
	}
	return (struct item){tag >> 3, number, at, in->at};
}

/* The first field with this number or a higher one. */
static inline struct item item_from(struct item message, uint64_t field)
{
	while (message.at != message.end) {
		const struct item item = next_item(&message);

		if (item.field >= field) {
			return item;
		}
	}
	return (struct item){0};
}

static bool is_needed(uint64_t node)
{
	return node <= UINT32_MAX || node == current->client;
}

/* --- snapshots ---------------------------------------------------------------------------- */

struct state_restore *__wrap_state_restore_new_thin(const struct state_limits *limits)
{
	current->rest.len = current->records = 0;
	return __real_state_restore_new_thin(limits);
}

static void filter_snapshot_record(const uint8_t *data, size_t len, struct wire_buf *out)
{
	const struct item record =
		next_item(&(struct item){.at = data + SNAP_RECORD_HEADER_BYTES, .end = data + len});

	if (record.field == WIRE__SNAP_RECORD__RECORD_END) {
		Wire__SnapRecord last = WIRE__SNAP_RECORD__INIT;
		Wire__SnapEnd end = WIRE__SNAP_END__INIT;

		end.records = current->records;
		last.record_case = WIRE__SNAP_RECORD__RECORD_END;
		last.end = &end;
		snapshot_pack(&last, out);
	} else if (record.field == WIRE__SNAP_RECORD__RECORD_HEADER ||
		   record.field == WIRE__SNAP_RECORD__RECORD_MEMBER ||
		   (record.field == WIRE__SNAP_RECORD__RECORD_SESSION &&
			   is_needed(item_from(record, SESSION_NODE).number))) {
		wire_buf_append(out, data, len);
		current->records++;
	}
}

int __wrap_state_restore_feed(struct state_restore *r, const void *data, size_t len)
{
	static struct wire_buf in, out;
	size_t at = 0, bytes;

	in.len = out.len = 0;
	wire_buf_append(&in, current->rest.data, current->rest.len);
	wire_buf_append(&in, data, len);
	while (in.len - at >= SNAP_RECORD_HEADER_BYTES &&
		(bytes = snapshot_record_bytes(in.data + at)) <= in.len - at) {
		filter_snapshot_record(in.data + at, bytes, &out);
		at += bytes;
	}
	current->rest.len = 0;
	wire_buf_append(&current->rest, in.data + at, in.len - at);
	return __real_state_restore_feed(r, out.data, out.len);
}

/* --- batches ------------------------------------------------------------------------------ */

/* `opened`: the batch has opened a session, which `s` does not have yet. */
static bool keeps_record(const struct state *s, struct item record, bool opened)
{
	const struct item command = item_from(record, WIRE__FEED_RECORD__RECORD_COMMAND);
	struct item op;

	if (command.field != WIRE__FEED_RECORD__RECORD_COMMAND) {
		return false;
	}
	op = item_from(command, WIRE__COMMAND__OP_SESSION_OPEN);
	if (op.field == WIRE__COMMAND__OP_SESSION_END) {
		return opened || state_session(s, item_from(op, END_SESSION).number) != NULL;
	}
	return op.field == WIRE__COMMAND__OP_SESSION_OPEN &&
	       is_needed(item_from(op, OPEN_NODE).number);
}

int __wrap_thin_apply(
	struct state *s, const void *batch, size_t len, struct thin_totals *ret_totals)
{
	static struct wire_buf out;
	struct item in = {.at = batch, .end = (const uint8_t *)batch + len};

	out.len = 0;
	while (in.at != in.end) {
		const uint8_t *from = in.at;
		const struct item item = next_item(&in);

		if (item.field != BATCH_RECORDS || keeps_record(s, item, out.len > 0)) {
			wire_buf_append(&out, from, (size_t)(in.at - from));
		}
	}
	return __real_thin_apply(s, out.data, out.len, ret_totals);
}
