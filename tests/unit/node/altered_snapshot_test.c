/*
 * altered_snapshot_test.c - a server that starts from a snapshot with one altered field reports
 * that its data differs.
 *
 * The test walks the descriptors of the records, and names only what is not compared. So a new
 * field of a snapshot needs a part in core/state/slice_digest.h, or a place in the list below.
 */
#include "core/state/internal.h" /* first: it configures uthash */

#include "include/coordfs/problem.h"
#include "core/node/internal.h"
#include "core/state/access.h"
#include "core/state/scratch.h"
#include "tests/unit/node/node_fixture.h"
#include "tests/unit/random_message.h"

#define CHECK_MS 1000u  /* --check-every */
#define WITHIN_MS 4000u /* that, and a pass */
#define TRIES 8         /* to find an alteration with which a server starts */

#define MESSAGE(Type, type, ...)                                                                   \
	(&(Wire__##Type){.base = PROTOBUF_C_MESSAGE_INIT(&wire__##type##__descriptor), __VA_ARGS__})
#define COMMAND(KIND, Type, field, ...) WIRE_COMMAND(KIND, field, MESSAGE(Type, field, __VA_ARGS__))

/* As docs/reference/recovery.md has them. */
static const struct field_rule not_compared[] = {
	{"SnapRecord.header SnapRecord.session SnapRecord.member SnapRecord.outcomes",
		.is_left_out = true},
	{"ValueAttr.mtime_ns ValueAttr.atime_ns ValueAttr.ctime_ns ValueAttr.ttl_ms .generation "
	 ".maker_session .maker_owner .maker_pid .maker_name .maker_node .maker_standby "
	 ".run_result .run_due_unix_s .run_succeeded_unix_s .run_differs",
		.is_left_out = true},
	{"SnapValue.place SnapValue.revision SnapValue.changed SnapValue.hidden "
	 "SnapValue.changed_unix_ms .draft .draft_size .draft_bytes SnapValue.share",
		.is_left_out = true},
	{"SnapQueue.changed_unix_ms .paused_unix_ms .died .dropped_lines .removed .removals "
	 ".expired_id .gives_until_ms .shed_id .shed_done_ms .protect SnapQueue.share "
	 "SnapQueue.summary",
		.is_left_out = true},
	{"SnapLock.value SnapLock.serial SnapLock.share SnapClaim.seq SnapClaim.uid SnapClaim.kind "
	 "SnapClaim.share .task .opener .since_unix_ms .lease_ms .slots .notice .notice_until_ms "
	 ".notice_node .notice_uid",
		.is_left_out = true},
	/* 0.8.0 drops it, so it may differ after an upgrade. */
	{"SnapHistory.shortened", .is_left_out = true},
	{NULL},
};

/* --- a cluster with data of each kind ------------------------------------------------------- */

static ProtobufCBinaryData text(const char *bytes)
{
	return wire_name(bytes, strlen(bytes));
}

/* Returns the index of its entry. */
static uint64_t submit(struct world *w, Wire__Command *command)
{
	notice(w, 1);
	command->format = WIRE_FORMAT_NEWEST;
	(void)submit_command(node_at(w, 1), command, NULL);
	flush(w, 1);
	settle(w);
	return state_index(node_at(w, 1)->state);
}

/* One piece is in memory, and one in the store. */
static void write_value(struct world *w, uint64_t file)
{
	static const uint8_t piece[CORE_DATA_PIECE] = {1};
	const uint64_t index = state_index(node_at(w, 1)->state);
	Wire__ValueBytes *bytes[] = {
		MESSAGE(ValueBytes, value_bytes, .data = wire_name(piece, sizeof piece)),
		MESSAGE(ValueBytes, value_bytes, .offset = CORE_DATA_PIECE, .stored = 100)};
	Wire__Command *write = COMMAND(VALUE_WRITE, ValueWrite, value_write, .file = file,
		.begin = true, .size = CORE_DATA_PIECE + 100, .n_bytes = 2, .bytes = bytes,
		.end = true, .version = index << VALUE_VERSION_SHIFT,
		.revision = (index + 1) << VALUE_VERSION_SHIFT,
		.attr = MESSAGE(ValueAttr, value_attr, .mode = 0644));

	write->stored = index;
	(void)submit(w, write);
}

static void add_values(struct world *w)
{
	const uint64_t dir =
		submit(w, COMMAND(VALUE_CREATE, ValueCreate, value_create, .dir = CORE_CACHE_ROOT,
				  .name = text("kept"), .directory = true));
	uint64_t file;

	(void)submit(w, COMMAND(HISTORY_SET, HistorySet, history_set, .dir = text("kept"),
				.privileged = true, .keep_ms = HOUR_MS));
	file = submit(w, COMMAND(VALUE_CREATE, ValueCreate, value_create, .dir = dir,
				 .name = text("value")));
	write_value(w, file);
	write_value(w, file);
}

static void add_token(struct world *w, uint64_t id, const char *name, bool http)
{
	struct core_token token = {.id = id, .http = http, .n_replaced = http, .replaced = {9}};
	struct rights_wire rights;
	Wire__ClientToken wire;

	memcpy(token.name, name, strlen(name));
	assert_null(rights_add(&token.rights, "read:cache/kept"));
	token_to_wire(&token, &wire, &rights);
	(void)submit(w, WIRE_COMMAND(TOKEN_ADD, token_add, &wire));
}

static struct world *world_with_data(void)
{
	struct world *w = world_new_with(3, false);
	ProtobufCBinaryData job = text("job");
	Wire__Command *acquire =
		COMMAND(LOCK_ACQUIRE, LockAcquire, lock_acquire, .name = text("lock"));

	w->options.check_ms = CHECK_MS;
	elect(w, 1);
	(void)settled_leader(w);
	add_values(w);
	add_token(w, 1, "client", false);
	add_token(w, 2, "http", true);
	(void)submit(w, COMMAND(QUEUE_PUSH, QueuePush, queue_push, .name = text("queue"),
				.n_messages = 1, .messages = &job));
	acquire->lease =
		MESSAGE(LeaseRef, lease_ref, .id = (char[]){"lease"}, .owner = (char[]){"owner"});
	(void)submit(w, acquire);
	pass(w, 200);
	(void)core_snapshot_take(core_at(w, 3));
	pass(w, 200);
	crash(w, 3);
	return w;
}

/* --- altering the snapshot ------------------------------------------------------------------ */

static size_t records_start(const struct box *b)
{
	uint64_t config_len;

	memcpy(&config_len, b->snapshot, sizeof config_len);
	return sizeof config_len + config_len;
}

/* Copy the file with one value altered. Returns the name of its field; NULL: there are not so many
 * values. */
static const char *alter(const struct box *b, size_t skip, struct wire_buf *ret_file)
{
	const char *field = NULL;

	ret_file->len = 0;
	wire_buf_append(ret_file, b->snapshot, records_start(b));
	for (size_t at = ret_file->len, len; at < b->snapshot_len; at += len) {
		struct scratch memory;
		Wire__SnapRecord *record;

		len = snapshot_record_bytes(b->snapshot + at);
		scratch_init(&memory);
		record =
			wire__snap_record__unpack(&memory.allocator, len - SNAP_RECORD_HEADER_BYTES,
				b->snapshot + at + SNAP_RECORD_HEADER_BYTES);
		field = field != NULL ? field : message_alter(record, &skip);
		snapshot_pack(record, ret_file);
		scratch_fini(&memory);
	}
	return field;
}

/* Get the snapshot of the state that the file gives; nothing if the file is refused. */
static void read_back(const struct box *b, const uint8_t *file, size_t len, struct wire_buf *out)
{
	struct state_restore *r = state_restore_new(NULL);
	struct state_snapshot *snap;
	struct state *s;

	(void)state_restore_feed(r, file + records_start(b), len - records_start(b));
	if (state_restore_end(r, &s) == 0) {
		snap = state_snapshot_begin(s);
		while (state_snapshot_next(snap, SIZE_MAX, out)) {
		}
		state_snapshot_free(snap);
		state_free(s);
	}
}

static bool gives_another_state(const struct box *b, const struct wire_buf *file)
{
	CLEANUP(wire_buf_fini) struct wire_buf was = {0};
	CLEANUP(wire_buf_fini) struct wire_buf is = {0};

	read_back(b, b->snapshot, b->snapshot_len, &was);
	read_back(b, file->data, file->len, &is);
	return is.len > 0 && (is.len != was.len || memcmp(is.data, was.data, is.len) != 0);
}

/* --- starting from it ----------------------------------------------------------------------- */

/* The comparison begins with a check of the disk, which need not end. */
static void check_snapshot(void *ctx, bool first)
{
}

static void check_chunks(void *ctx, const struct chunk_place *places, size_t n)
{
}

/* Returns the parts in which server 3 differs; "": none. */
static const char *start_and_wait(struct world *w)
{
	const char *detail;

	restart(w, 3);
	w->boxes[3].env.check_snapshot = check_snapshot;
	w->boxes[3].env.check_chunks = check_chunks;
	pass_coarsely(w, WITHIN_MS);
	assert_null(core_problem_detail(core_at(w, 1), PROBLEM_STATE_DIFFERS));
	assert_null(core_problem_detail(core_at(w, 2), PROBLEM_STATE_DIFFERS));
	detail = core_problem_detail(core_at(w, 3), PROBLEM_STATE_DIFFERS);
	return detail != NULL ? detail : "";
}

static void a_snapshot_as_it_was_raises_no_problem(void **state)
{
	struct world *w = world_with_data();

	assert_string_equal(start_and_wait(w), "");
	assert_int_equal(node_at(w, 3)->own->comparison.n_compared, DIGEST_PARTS);
	world_free(w);
}

static void each_altered_field_raises_the_problem_in_time(void **state)
{
	static const char *const parts[DIGEST_PARTS] = {
		"values", "queues", "locks", "bytes", "histories", "tokens", "leases"};
	CLEANUP(wire_buf_fini) struct wire_buf missed = {0};
	CLEANUP(wire_buf_fini) struct wire_buf file = {0};
	struct world *w = world_with_data();
	size_t found[DIGEST_PARTS] = {0};
	const char *field;

	random_messages_begin(not_compared);
	for (size_t skip = 0; (field = alter(&w->boxes[3], skip, &file)) != NULL; skip++) {
		struct box *b = &w->boxes[3];
		const char *detail;

		for (int i = 1; i < TRIES && !gives_another_state(b, &file); i++) {
			(void)alter(b, skip, &file);
		}
		if (!gives_another_state(b, &file)) {
			continue;
		}
		free(b->snapshot);
		b->snapshot = xmemdup(file.data, file.len);
		b->snapshot_len = file.len;
		detail = start_and_wait(w);
		for (size_t i = 0; i < DIGEST_PARTS; i++) {
			found[i] += strstr(detail, parts[i]) != NULL;
		}
		if (detail[0] == '\0') {
			wire_buf_print(&missed, "%s ", field);
		}
		world_free(w);
		w = world_with_data();
	}
	world_free(w);
	random_messages_end();
	wire_buf_append(&missed, "", 1);
	assert_string_equal((const char *)missed.data, "");
	for (size_t i = 0; i < DIGEST_PARTS; i++) {
		assert_in_range(found[i], 3, SIZE_MAX);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_snapshot_as_it_was_raises_no_problem),
		cmocka_unit_test(each_altered_field_raises_the_problem_in_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
