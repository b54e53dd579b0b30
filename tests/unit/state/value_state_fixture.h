/*
 * value_state_fixture.h - commands on values, and values as text, for the tests of core/state.
 *
 * Names are paths: "d/x".
 */
#ifndef TESTS_VALUE_STATE_FIXTURE_H
#define TESTS_VALUE_STATE_FIXTURE_H

#include "core/state/values/data.h"
#include "tests/unit/state/state_fixture.h"

/* The last part of a path, and the directory that it is in. */
struct place {
	uint64_t dir;
	ProtobufCBinaryData name;
};

static inline const struct value *child_of(
	struct state_fixture *f, uint64_t dir, ProtobufCBinaryData name)
{
	return state_value_named(f->state, dir, (struct core_name){name.data, name.len});
}

/* The directories of the path must exist; otherwise `dir` is 999999. */
static inline struct place place_of(struct state_fixture *f, const char *path)
{
	struct place p = {.dir = CORE_CACHE_ROOT};
	const char *slash;

	while ((slash = strchr(path, '/')) != NULL) {
		const struct value *v = child_of(f, p.dir,
			(ProtobufCBinaryData){
				.data = (uint8_t *)(uintptr_t)path, .len = (size_t)(slash - path)});

		p.dir = v != NULL ? v->file : 999999;
		path = slash + 1;
	}
	p.name = bytes_of(path);
	return p;
}

static inline const struct value *value_at(struct state_fixture *f, const char *path)
{
	struct place p = place_of(f, path);

	return child_of(f, p.dir, p.name);
}

static inline void make(
	struct state_fixture *f, uint64_t node, const char *path, Wire__ValueCreate op)
{
	Wire__Command cmd = command_of(f, node);
	Wire__ValueAttr attr = WIRE__VALUE_ATTR__INIT;
	struct place p = place_of(f, path);

	attr.mode = 0640;
	attr.uid = 7;
	op.dir = p.dir;
	op.name = p.name;
	op.attr = &attr;
	cmd.op_case = WIRE__COMMAND__OP_VALUE_CREATE;
	cmd.value_create = &op;
	apply(f, &cmd);
}

static inline void create(struct state_fixture *f, const char *path)
{
	make(f, 1, path, (Wire__ValueCreate)WIRE__VALUE_CREATE__INIT);
}

static inline void make_dir(struct state_fixture *f, const char *path)
{
	Wire__ValueCreate op = WIRE__VALUE_CREATE__INIT;

	op.directory = true;
	make(f, 1, path, op);
}

static inline void remove_at(
	struct state_fixture *f, const char *path, bool directory, bool expired)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__ValueRemove op = WIRE__VALUE_REMOVE__INIT;
	struct place p = place_of(f, path);

	op.dir = p.dir;
	op.name = p.name;
	op.directory = directory;
	op.expired = expired;
	cmd.op_case = WIRE__COMMAND__OP_VALUE_REMOVE;
	cmd.value_remove = &op;
	apply(f, &cmd);
}

static inline void link_at(struct state_fixture *f, const char *from, const char *to)
{
	Wire__Command cmd = command_of(f, 1);
	Wire__ValueLink op = WIRE__VALUE_LINK__INIT;
	const struct value *v = value_at(f, from);
	struct place p = place_of(f, to);

	op.file = v != NULL ? v->file : 999999;
	op.dir = p.dir;
	op.name = p.name;
	cmd.format = WIRE_FORMAT_LINKS;
	cmd.op_case = WIRE__COMMAND__OP_VALUE_LINK;
	cmd.value_link = &op;
	apply(f, &cmd);
}

static inline void symlink_at(struct state_fixture *f, const char *path, const char *to)
{
	Wire__ValueCreate op = WIRE__VALUE_CREATE__INIT;

	op.exclusive = true;
	op.symlink = bytes_of(to);
	make(f, 1, path, op);
}

static inline void rename_with(
	struct state_fixture *f, const char *from, const char *to, Wire__ValueRename op)
{
	Wire__Command cmd = command_of(f, 1);
	struct place a = place_of(f, from);
	struct place b = place_of(f, to);

	op.from_dir = a.dir;
	op.from = a.name;
	op.to_dir = b.dir;
	op.to = b.name;
	cmd.format = op.exchange ? WIRE_FORMAT_LINKS : WIRE_FORMAT;
	cmd.op_case = WIRE__COMMAND__OP_VALUE_RENAME;
	cmd.value_rename = &op;
	apply(f, &cmd);
}

static inline void rename_at(
	struct state_fixture *f, const char *from, const char *to, bool no_replace)
{
	Wire__ValueRename op = WIRE__VALUE_RENAME__INIT;

	op.no_replace = no_replace;
	rename_with(f, from, to, op);
}

static inline void exchange_at(struct state_fixture *f, const char *a, const char *b)
{
	Wire__ValueRename op = WIRE__VALUE_RENAME__INIT;

	op.exchange = true;
	rename_with(f, a, b, op);
}

enum {
	BEGIN = 1,
	END = 2,
	ALL = 3,
};

/* Write text at an offset; the value is `size` bytes long afterwards. */
static inline void write_part(struct state_fixture *f, uint64_t node, uint64_t file,
	uint64_t offset, const char *text, uint64_t size, int parts)
{
	Wire__Command cmd = command_of(f, node);
	Wire__ValueWrite op = WIRE__VALUE_WRITE__INIT;
	Wire__ValueBytes bytes = WIRE__VALUE_BYTES__INIT;
	Wire__ValueBytes *refs[] = {&bytes};
	Wire__ValueAttr attr = WIRE__VALUE_ATTR__INIT;
	const struct value *v = state_value(f->state, file);

	bytes.offset = offset;
	bytes.data = bytes_of(text);
	attr.mode = 0600;
	op.file = file;
	op.begin = parts & BEGIN;
	op.end = parts & END;
	op.show = true;
	op.size = size;
	op.n_bytes = *text != '\0';
	op.bytes = refs;
	op.version = f->index << VALUE_VERSION_SHIFT;
	op.revision = op.version + 1;
	op.upon = v != NULL ? v->revision : 0;
	op.attr = &attr;
	cmd.op_case = WIRE__COMMAND__OP_VALUE_WRITE;
	cmd.value_write = &op;
	apply(f, &cmd);
}

static inline void write_at(struct state_fixture *f, const char *path, const char *text)
{
	write_part(f, 1, value_at(f, path)->file, 0, text, strlen(text), ALL);
}

/* Return the text of a value; "-" if there is none. */
static inline const char *text_at(struct state_fixture *f, const char *path)
{
	static char text[256];
	const struct value *v = value_at(f, path);

	if (v == NULL) {
		return "-";
	}
	text[core_data_read(v->data, 0, text, sizeof text - 1)] = '\0';
	return text;
}

#define assert_value(f, path, expected) assert_string_equal(text_at((f), (path)), (expected))

/* Return the names in a directory, in the order of a listing: "a b c"; "" if it is empty. */
static inline const char *listing(struct state_fixture *f, uint64_t dir)
{
	static char text[512];
	const struct value *v = NULL;
	size_t used = 0;

	text[0] = '\0';
	while ((v = state_value_after(
			f->state, state_value(f->state, dir), v != NULL ? v->place : 0)) != NULL) {
		struct core_name name = value_name(v);

		used += (size_t)snprintf(text + used, sizeof text - used, "%s%.*s",
			used > 0 ? " " : "", (int)name.len, (const char *)name.bytes);
	}
	return text;
}

#endif
