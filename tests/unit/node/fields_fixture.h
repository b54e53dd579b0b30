/*
 * fields_fixture.h - passes random messages through nodes, and checks that they arrive whole.
 */
#ifndef TESTS_FIELDS_FIXTURE_H
#define TESTS_FIELDS_FIXTURE_H

#include "tests/unit/node/queue_node_fixture.h"
#include "tests/unit/random_message.h"

#define ROUNDS 200

static inline void assert_arrived(const void *sent, const void *got)
{
	assert_non_null(got);
	assert_string_equal(message_difference(sent, got), "");
	message_note(sent);
}

static inline void for_random_messages(struct world *w, const ProtobufCMessageDescriptor *type,
	const struct field_rule *rules, void (*pass_on)(struct world *w, void *message))
{
	random_messages_begin(rules);
	for (unsigned i = 0; i < ROUNDS; i++) {
		pass_on(w, random_message(type));
	}
	assert_string_equal(fields_never_set(type), "");
	random_messages_end();
}

static inline struct wire_frame *decoded(struct wire_buf *b)
{
	struct wire_frame *f;

	assert_int_equal(wire_decode_frame(b->data + WIRE_FRAME_HEADER_BYTES,
				 b->len - WIRE_FRAME_HEADER_BYTES, &f),
		0);
	wire_buf_fini(b);
	return f;
}

#define with_nodes(test) cmocka_unit_test_setup_teardown(test, setup_nodes, teardown_nodes)

#endif
