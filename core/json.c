/*
 * json.c - see json.h.
 */
#include "core/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unictype.h>
#include <unistr.h>

/* Control characters, and those that change how others look: marks of direction, joiners, line
 * ends. */
#define UNSHOWN                                                                                    \
	(UC_CATEGORY_MASK_Cc | UC_CATEGORY_MASK_Cf | UC_CATEGORY_MASK_Zl | UC_CATEGORY_MASK_Zp)

size_t json_shown(const char *bytes, size_t len)
{
	ucs4_t c;
	int n;

	if (len == 0 || (unsigned char)bytes[0] < 0x80) {
		return len > 0 && bytes[0] >= ' ' && bytes[0] != 0x7f;
	}
	n = u8_mbtoucr(&c, (const uint8_t *)bytes, len);
	return n > 0 && !uc_is_general_category_withtable(c, UNSHOWN) ? (size_t)n : 0;
}

static char *escape(char *out, unsigned unit)
{
	static const char hex[] = "0123456789abcdef";

	*out++ = '\\';
	*out++ = 'u';
	for (int shift = 12; shift >= 0; shift -= 4) {
		*out++ = hex[unit >> shift & 15];
	}
	return out;
}

/* One character of a text; returns its length in bytes. */
static size_t escape_char(char **out, const char *bytes, size_t len)
{
	uint16_t units[2];
	ucs4_t c;
	int n = u8_mbtoucr(&c, (const uint8_t *)bytes, len);
	int n_units = u16_uctomb(units, c, 2);

	for (int i = 0; i < n_units; i++) {
		*out = escape(*out, units[i]);
	}
	return (size_t)n;
}

char *json_quote(char *out, const char *bytes, size_t len)
{
	bool text = u8_check((const uint8_t *)bytes, len) == NULL;

	*out++ = '"';
	for (size_t i = 0; i < len;) {
		size_t shown =
			text || (unsigned char)bytes[i] < 0x80 ? json_shown(bytes + i, len - i) : 0;

		if (shown > 0 && bytes[i] != '"' && bytes[i] != '\\') {
			memcpy(out, bytes + i, shown);
			out += shown;
			i += shown;
		} else if (text) {
			i += escape_char(&out, bytes + i, len - i);
		} else {
			out = escape(out, (unsigned char)bytes[i++]);
		}
	}
	*out++ = '"';
	return out;
}

const char *json_error_at(
	char out[JSON_ERROR_MAX], const char *what, const char *text, const char *at)
{
	size_t line = 1, column = 1;

	for (; text < at; text++) {
		line += *text == '\n';
		column = *text == '\n' ? 1 : column + ((*text & 0xc0) != 0x80);
	}
	(void)snprintf(
		out, JSON_ERROR_MAX, "%s: error at line %zu, column %zu", what, line, column);
	return out;
}

/* What stands before a value. */
static void begin(struct json *j, const char *key)
{
	if (j->comma) {
		wire_buf_append(&j->text, ",", 1);
	}
	j->comma = true;
	if (key != NULL) {
		const size_t len = strlen(key);
		char *at = (char *)wire_buf_reserve(&j->text, len + 3);

		*at++ = '"';
		at = mempcpy(at, key, len);
		*at++ = '"';
		*at = ':';
		j->text.len += len + 3;
	}
}

void json_open(struct json *j, const char *key, char bracket)
{
	begin(j, key);
	wire_buf_append(&j->text, &bracket, 1);
	j->comma = false;
}

void json_close(struct json *j, char bracket)
{
	wire_buf_append(&j->text, &bracket, 1);
	j->comma = true;
}

void json_u64(struct json *j, const char *key, uint64_t value)
{
	char text[24];
	size_t at = sizeof text;

	do { /* snprintf() would take most of the time of a long report */
		text[--at] = (char)('0' + value % 10);
		value /= 10;
	} while (value != 0);
	begin(j, key);
	wire_buf_append(&j->text, text + at, sizeof text - at);
}

void json_bool(struct json *j, const char *key, bool value)
{
	begin(j, key);
	wire_buf_append(&j->text, value ? "true" : "false", value ? 4 : 5);
}

void json_null(struct json *j, const char *key)
{
	begin(j, key);
	wire_buf_append(&j->text, "null", 4);
}

void json_bytes(struct json *j, const char *key, const void *bytes, size_t len)
{
	char *at;

	begin(j, key);
	at = (char *)wire_buf_reserve(&j->text, JSON_QUOTED_MAX(len));
	j->text.len += (size_t)(json_quote(at, bytes, len) - at);
}

void json_string(struct json *j, const char *key, const char *text)
{
	json_bytes(j, key, text, strlen(text));
}

void json_text(struct json *j, const char *key, const char *text, size_t len)
{
	static const char hex[] = "0123456789abcdef";
	char *out;

	begin(j, key);
	out = (char *)wire_buf_reserve(&j->text, JSON_QUOTED_MAX(len));
	*out++ = '"';
	for (size_t i = 0; i < len; i++) {
		unsigned char b = (unsigned char)text[i];

		if (b >= 0x20 && b != 0x7f && b != '"' && b != '\\') {
			*out++ = (char)b;
		} else if (b == '"' || b == '\\') {
			*out++ = '\\';
			*out++ = (char)b;
		} else {
			out = stpcpy(out, "\\u00");
			*out++ = hex[b >> 4];
			*out++ = hex[b & 15];
		}
	}
	*out++ = '"';
	j->text.len = (size_t)(out - (char *)j->text.data);
}

void json_seconds(struct json *j, const char *key, uint64_t ms)
{
	char text[32];
	int len = snprintf(text, sizeof text, "%" PRIu64 ".%03u", ms / 1000, (unsigned)(ms % 1000));

	while (text[len - 1] == '0') {
		len--;
	}
	len -= text[len - 1] == '.';
	begin(j, key);
	wire_buf_append(&j->text, text, (size_t)len);
}
