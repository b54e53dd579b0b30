/*
 * random_message.h - fills protobuf messages with random values, and compares them.
 *
 * These functions walk the descriptors, so a new field takes part without a change of any test. If
 * only some of its values are valid, give it a rule in the test that then fails.
 */
#ifndef COORDFS_TESTS_RANDOM_MESSAGE_H
#define COORDFS_TESTS_RANDOM_MESSAGE_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

/* A field without a rule gets any value of its type, and is empty one time in four. */
struct field_rule {
	const char *fields;       /* words "Message.field", or ".field" for all messages */
	uint64_t least, most;     /* of a number, or of the length of a text; `most` 0: any */
	uint64_t (*number)(void); /* in place of those two */
	const char *text;         /* the only value */
	unsigned one_in;          /* the field is set only once in so many times; 0: always */
	bool is_left_out;         /* it is not drawn, not compared, and not missed */
};

/* The first rule that names a field counts. The array is borrowed, and ends with zeros. */
void random_messages_begin(const struct field_rule *rules);
void random_messages_end(void);

/* A number below `bound`. INPUT_SEED=n draws other values. */
uint64_t random_below(uint64_t bound);
/* The message lives until random_messages_free() or random_messages_end(). */
void *random_message(const ProtobufCMessageDescriptor *type);
void random_messages_free(void);

/* Returns the name of a field that differs, or "". */
const char *message_difference(const void *message, const void *other);

/* Skip `*skip` numbers and texts, and change a random bit of the next one. Returns the name of its
 * field, or NULL after taking the values of the message off `*skip`. */
const char *message_alter(void *message, size_t *skip);

/* A field that is always empty arrives even if the product forgets it. So note each message that
 * was sent, and ask at the end for the names of the fields that none of them has had; "": none. */
void message_note(const void *message);
const char *fields_never_set(const ProtobufCMessageDescriptor *type);

#endif
