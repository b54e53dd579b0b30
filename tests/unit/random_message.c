/*
 * random_message.c - walks the fields of protobuf messages, to draw, compare, alter and count them.
 */
#include "tests/unit/random_message.h"

#include <uthash.h>

#include "tests/unit/input/draw.h"

#define TEXT_MAX 15    /* fits the shortest array of the product, the command of a task */
#define REPEATED_MAX 3 /* arbitrary */

struct field {
	const ProtobufCFieldDescriptor *is;
	const struct field_rule *rule;
	char name[128];
	bool was_set;
	UT_hash_handle hh;
};

struct block {
	struct block *next;
	max_align_t bytes[];
};

static const struct field_rule *rules;
static struct field *fields; /* uthash; owned */
static struct block *blocks; /* owned: the memory of all drawn messages */

void random_messages_begin(const struct field_rule *new_rules)
{
	random_messages_end();
	rules = new_rules;
}

void random_messages_free(void)
{
	while (blocks != NULL) {
		struct block *next = blocks->next;

		free(blocks);
		blocks = next;
	}
}

void random_messages_end(void)
{
	struct field *f = fields;

	random_messages_free();
	HASH_CLEAR(hh, fields);
	while (f != NULL) {
		struct field *next = f->hh.next;

		free(f);
		f = next;
	}
}

/* --- fields --------------------------------------------------------------------------------- */

static bool has_word(const char *words, const char *word)
{
	const size_t len = strlen(word);

	for (const char *at = words; (at = strstr(at, word)) != NULL; at++) {
		if ((at == words || at[-1] == ' ') && (at[len] == '\0' || at[len] == ' ')) {
			return true;
		}
	}
	return false;
}

static struct field *field_of(const ProtobufCMessageDescriptor *type, size_t i)
{
	const ProtobufCFieldDescriptor *is = &type->fields[i];
	struct field *f;

	HASH_FIND_PTR(fields, &is, f);
	if (f != NULL) {
		return f;
	}
	f = xmalloc(sizeof *f);
	*f = (struct field){.is = is, .rule = rules};
	(void)snprintf(f->name, sizeof f->name, "%s.%s", type->short_name, is->name);
	while (f->rule->fields != NULL && !has_word(f->rule->fields, f->name) &&
		!has_word(f->rule->fields, strchr(f->name, '.'))) {
		f->rule++;
	}
	HASH_ADD_PTR(fields, is, f);
	return f;
}

static bool is_repeated(const struct field *f)
{
	return f->is->label == PROTOBUF_C_LABEL_REPEATED;
}

static bool is_choice(const struct field *f)
{
	return (f->is->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0;
}

static bool is_message(const struct field *f)
{
	return f->is->type == PROTOBUF_C_TYPE_MESSAGE;
}

static size_t value_size(const struct field *f)
{
	switch ((int)f->is->type) {
	case PROTOBUF_C_TYPE_INT64:
	case PROTOBUF_C_TYPE_SINT64:
	case PROTOBUF_C_TYPE_SFIXED64:
	case PROTOBUF_C_TYPE_UINT64:
	case PROTOBUF_C_TYPE_FIXED64:
	case PROTOBUF_C_TYPE_DOUBLE:
		return sizeof(uint64_t);
	case PROTOBUF_C_TYPE_STRING:
	case PROTOBUF_C_TYPE_MESSAGE:
		return sizeof(void *);
	case PROTOBUF_C_TYPE_BYTES:
		return sizeof(ProtobufCBinaryData);
	default:
		return sizeof(uint32_t);
	}
}

static size_t n_values(const void *message, const struct field *f)
{
	const void *quantifier = (const char *)message + f->is->quantifier_offset;

	if (is_repeated(f)) {
		return *(const size_t *)quantifier;
	}
	if (is_choice(f)) {
		return *(const uint32_t *)quantifier == f->is->id;
	}
	return !is_message(f) || *(void *const *)((const char *)message + f->is->offset) != NULL;
}

static void *value_at(const void *message, const struct field *f, size_t i)
{
	char *member = (char *)(uintptr_t)message + f->is->offset;

	return is_repeated(f) ? *(char **)member + i * value_size(f) : member;
}

/* Of a value that is no message. */
static ProtobufCBinaryData bytes_of(const struct field *f, void *value)
{
	if (f->is->type == PROTOBUF_C_TYPE_BYTES) {
		return *(ProtobufCBinaryData *)value;
	}
	if (f->is->type == PROTOBUF_C_TYPE_STRING) {
		return (ProtobufCBinaryData){strlen(*(char **)value), *(uint8_t **)value};
	}
	return (ProtobufCBinaryData){value_size(f), value};
}

/* --- drawing -------------------------------------------------------------------------------- */

uint64_t random_below(uint64_t bound)
{
	return draw(bound);
}

static void *allocate(size_t bytes)
{
	struct block *b = xcalloc(1, sizeof *b + bytes);

	b->next = blocks;
	blocks = b;
	return b->bytes;
}

static uint64_t draw_number(const struct field_rule *r, uint64_t most_of_type)
{
	if (r->number != NULL) {
		return r->number();
	}
	return r->most != 0 ? r->least + draw(r->most - r->least + 1) : 1 + draw(most_of_type);
}

/* Few letters, so that short names meet. */
static char *draw_text(const struct field_rule *r)
{
	const size_t len = r->text != NULL ? strlen(r->text) : draw_number(r, TEXT_MAX);
	char *text = allocate(len + 1);

	for (size_t i = 0; i < len; i++) {
		text[i] = (char)(r->text != NULL ? r->text[i] : "abc"[draw(3)]);
	}
	return text;
}

static void draw_value(const struct field *f, void *value)
{
	const ProtobufCEnumDescriptor *names = f->is->descriptor;

	if (is_message(f)) {
		*(void **)value = random_message(f->is->descriptor);
	} else if (f->is->type == PROTOBUF_C_TYPE_STRING) {
		*(char **)value = draw_text(f->rule);
	} else if (f->is->type == PROTOBUF_C_TYPE_BYTES) {
		char *text = draw_text(f->rule);

		*(ProtobufCBinaryData *)value =
			(ProtobufCBinaryData){strlen(text), (uint8_t *)text};
	} else if (f->is->type == PROTOBUF_C_TYPE_BOOL) {
		*(protobuf_c_boolean *)value = f->rule->fields != NULL || draw(3) != 0;
	} else if (f->is->type == PROTOBUF_C_TYPE_ENUM) {
		*(int *)value = names->values[draw(names->n_values)].value;
	} else if (value_size(f) == sizeof(uint64_t)) {
		*(uint64_t *)value = draw_number(f->rule, UINT64_MAX);
	} else {
		*(uint32_t *)value = (uint32_t)draw_number(f->rule, UINT32_MAX);
	}
}

static bool draw_presence(const struct field_rule *r)
{
	if (r->fields == NULL) {
		return draw(4) != 0;
	}
	return !r->is_left_out && (r->one_in == 0 || draw(r->one_in) == 0);
}

void *random_message(const ProtobufCMessageDescriptor *type)
{
	char *message = allocate(type->sizeof_message);
	const size_t n = 1 + draw(REPEATED_MAX); /* for all lists, as many of them are parallel */
	const struct field *choice = NULL;
	size_t n_choices = 0;

	protobuf_c_message_init(type, message);
	for (size_t i = 0; i < type->n_fields; i++) {
		const struct field *f = field_of(type, i);

		if (!draw_presence(f->rule)) {
			continue;
		}
		if (is_choice(f)) {
			choice = draw(++n_choices) == 0 ? f : choice;
			continue;
		}
		if (is_repeated(f)) {
			*(size_t *)(message + f->is->quantifier_offset) = n;
			*(void **)(message + f->is->offset) = allocate(n * value_size(f));
		}
		for (size_t k = 0; k < (is_repeated(f) ? n : 1); k++) {
			draw_value(f, value_at(message, f, k));
		}
	}
	if (choice != NULL) {
		*(uint32_t *)(message + choice->is->quantifier_offset) = choice->is->id;
		draw_value(choice, value_at(message, choice, 0));
	}
	return message;
}

/* --- comparing ------------------------------------------------------------------------------ */

static const char *value_difference(const struct field *f, void *value, void *other)
{
	ProtobufCBinaryData a, b;

	if (is_message(f)) {
		return message_difference(*(void **)value, *(void **)other);
	}
	a = bytes_of(f, value);
	b = bytes_of(f, other);
	return a.len == b.len && (a.len == 0 || memcmp(a.data, b.data, a.len) == 0) ? "" : f->name;
}

const char *message_difference(const void *message, const void *other)
{
	const ProtobufCMessageDescriptor *type = ((const ProtobufCMessage *)message)->descriptor;
	const char *name = "";

	for (size_t i = 0; i < type->n_fields && name[0] == '\0'; i++) {
		const struct field *f = field_of(type, i);

		if (f->rule->is_left_out) {
			continue;
		}
		if (n_values(message, f) != n_values(other, f)) {
			return f->name;
		}
		for (size_t k = 0; k < n_values(message, f) && name[0] == '\0'; k++) {
			name = value_difference(f, value_at(message, f, k), value_at(other, f, k));
		}
	}
	return name;
}

/* --- altering ------------------------------------------------------------------------------- */

/* Low bits most often leave a message valid. An empty text gets letters. */
static void alter_value(const struct field *f, void *value)
{
	const ProtobufCBinaryData bytes = bytes_of(f, value);

	if (bytes.len == 0) {
		draw_value(f, value);
	} else if (f->is->type == PROTOBUF_C_TYPE_STRING || f->is->type == PROTOBUF_C_TYPE_BYTES) {
		bytes.data[draw(bytes.len)] ^= (uint8_t)(1u << draw(2));
	} else if (f->is->type == PROTOBUF_C_TYPE_BOOL) {
		*(protobuf_c_boolean *)value ^= 1;
	} else if (bytes.len == sizeof(uint64_t)) {
		*(uint64_t *)value ^= UINT64_C(1) << draw(1 + draw(16));
	} else {
		*(uint32_t *)value ^= 1u << draw(1 + draw(8));
	}
}

const char *message_alter(void *message, size_t *skip)
{
	const ProtobufCMessageDescriptor *type = ((ProtobufCMessage *)message)->descriptor;
	const char *name = NULL;

	for (size_t i = 0; i < type->n_fields && name == NULL; i++) {
		const struct field *f = field_of(type, i);

		for (size_t k = 0;
			!f->rule->is_left_out && k < n_values(message, f) && name == NULL; k++) {
			void *value = value_at(message, f, k);

			if (is_message(f)) {
				name = message_alter(*(void **)value, skip);
			} else if ((*skip)-- == 0) {
				alter_value(f, value);
				name = f->name;
			}
		}
	}
	return name;
}

/* --- counting ------------------------------------------------------------------------------- */

static bool is_zero(ProtobufCBinaryData bytes)
{
	while (bytes.len > 0 && bytes.data[bytes.len - 1] == 0) {
		bytes.len--;
	}
	return bytes.len == 0;
}

void message_note(const void *message)
{
	const ProtobufCMessageDescriptor *type = ((const ProtobufCMessage *)message)->descriptor;

	for (size_t i = 0; i < type->n_fields; i++) {
		struct field *f = field_of(type, i);

		for (size_t k = 0; k < n_values(message, f); k++) {
			void *value = value_at(message, f, k);

			f->was_set = f->was_set || is_message(f) || !is_zero(bytes_of(f, value));
			if (is_message(f)) {
				message_note(*(void **)value);
			}
		}
	}
}

static void add_never_set(const ProtobufCMessageDescriptor *type, char *names, size_t size)
{
	for (size_t i = 0; i < type->n_fields; i++) {
		const struct field *f = field_of(type, i);
		const size_t used = strlen(names);

		if (f->rule->is_left_out || has_word(names, f->name)) {
			continue;
		}
		if (!f->was_set) {
			(void)snprintf(names + used, size - used, "%s ", f->name);
		} else if (is_message(f)) {
			add_never_set(f->is->descriptor, names, size);
		}
	}
}

const char *fields_never_set(const ProtobufCMessageDescriptor *type)
{
	static char names[4096];

	names[0] = '\0';
	add_never_set(type, names, sizeof names);
	return names;
}
