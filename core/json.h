/*
 * json.h - JSON text, written front to back.
 *
 * For what is written often or by the line; reports that are built as a tree use cJSON.
 * Values between json_open() and json_close() are members of that object (with a key) or
 * elements of that array (key NULL).
 */
#ifndef COORDFS_JSON_H
#define COORDFS_JSON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/wire.h"

/* Bytes that json_quote() may make of `len`. */
#define JSON_QUOTED_MAX(len) ((len)*6 + 2)

/* Zero-initialised is empty. */
struct json {
	struct wire_buf text; /* owned: wire_buf_fini() */
	bool comma;           /* the next value follows another */
};

/* The bytes of the character that `bytes` begins with; 0: it is none, or a terminal would obey it
 * instead of showing it. */
size_t json_shown(const char *bytes, size_t len);

/* Bytes as a JSON string, with escapes for what is not shown. Names and commands may be any: what
 * is no UTF-8 as a whole is written byte by byte, as the characters U+0080 to U+00FF. Returns the
 * end of what was written to `out`.
 */
char *json_quote(char *out, const char *bytes, size_t len);

#define JSON_ERROR_MAX 128

/* Write `what` and the line and column of `at` in `text` to `out`, and return `out`. */
const char *json_error_at(
	char out[JSON_ERROR_MAX], const char *what, const char *text, const char *at);

void json_open(struct json *j, const char *key, char bracket);
void json_close(struct json *j, char bracket);
void json_u64(struct json *j, const char *key, uint64_t value);
void json_bool(struct json *j, const char *key, bool value);
void json_bytes(struct json *j, const char *key, const void *bytes, size_t len);
void json_null(struct json *j, const char *key);
void json_string(struct json *j, const char *key, const char *text);
/* UTF-8, which stays as it is. */
void json_text(struct json *j, const char *key, const char *text, size_t len);
/* A time in seconds, with a fraction if it has one. */
void json_seconds(struct json *j, const char *key, uint64_t ms);

#endif
