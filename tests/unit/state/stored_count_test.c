/*
 * stored_count_test.c - the bytes that a snapshot only refers to, because they are in the store.
 */
#include "core/state/internal.h"

#include "core/state/stored_count.h"
#include "tests/unit/state/command_fixture.h"

#define PUT_BYTES(out, KIND, field, ...)                                                           \
	snapshot_pack(                                                                             \
		SNAP_RECORD(KIND, field, MESSAGE(SnapValueBytes, snap_value_bytes, __VA_ARGS__)),  \
		(out))

static void stored_values_versions_and_messages_count_in_pieces_of_any_size(void **state)
{
	uint32_t lens[] = {7, 300};
	uint64_t numbers[] = {0, 5}; /* only the second message is in the store */
	struct wire_buf bytes = {0};

	PUT_BYTES(&bytes, VALUE_BYTES, value_bytes, .stored = 1);
	PUT_BYTES(&bytes, VALUE_BYTES, value_bytes, .stored = 4000, .draft = true);
	PUT_BYTES(&bytes, VALUE_BYTES, value_bytes, .data = bytes_of("in memory"));
	PUT_BYTES(&bytes, HISTORY_BYTES, history_bytes, .stored = 20);
	snapshot_pack(SNAP_RECORD(MESSAGES, messages,
			      MESSAGE(SnapMessages, snap_messages, .n_lens = 2, .lens = lens,
				      .n_numbers = 2, .numbers = numbers)),
		&bytes);
	for (size_t piece = 1; piece <= bytes.len; piece++) {
		struct stored_count count = {0};

		for (size_t at = 0; at < bytes.len; at += piece) {
			assert_int_equal(stored_count_feed(&count, bytes.data + at,
						 MIN(piece, bytes.len - at)),
				0);
		}
		assert_int_equal(count.bytes, 321);
		assert_int_equal(count.rest.len, 0);
		wire_buf_fini(&count.rest);
	}
	wire_buf_fini(&bytes);
}

static void bytes_that_are_no_records_are_refused(void **state)
{
	static const uint8_t rows[][5] = {
		{0xff, 0xff, 0xff, 0xff, 0}, /* too long */
		{1, 0, 0, 0, 0xff},          /* no message */
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct stored_count count = {0};

		assert_int_equal(stored_count_feed(&count, rows[i], sizeof rows[i]), -EBADMSG);
		wire_buf_fini(&count.rest);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stored_values_versions_and_messages_count_in_pieces_of_any_size),
		cmocka_unit_test(bytes_that_are_no_records_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
