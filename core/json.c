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
	size_t i = 0;
	bool text;

	*out++ = '"';
	while (i < len && bytes[i] >= ' ' && bytes[i] < 0x7f && bytes[i] != '"' &&
		bytes[i] != '\\') { /* most texts end here */
		*out++ = bytes[i++];
	}
	text = i == len || u8_check((const uint8_t *)bytes + i, len - i) == NULL;
	while (i < len) {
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

/* Write what stands before a value, and make room for `room` bytes of it. Returns where it begins.
 */
static char *begin(struct json *j, const char *key, size_t room)
{
	const size_t len = key != NULL ? strlen(key) : 0;
	char *at = (char *)wire_buf_reserve(&j->text, sizeof ",\"\":" + len + room);

	if (j->comma) {
		*at++ = ',';
	}
	j->comma = true;
	if (key != NULL) {
		*at++ = '"';
		at = mempcpy(at, key, len);
		*at++ = '"';
		*at++ = ':';
	}
	return at;
}

static void end(struct json *j, const char *at)
{
	j->text.len = (size_t)(at - (char *)j->text.data);
}

static void put(struct json *j, const char *key, const char *text, size_t len)
{
	end(j, mempcpy(begin(j, key, len), text, len));
}

void json_open(struct json *j, const char *key, char bracket)
{
	put(j, key, &bracket, 1);
	j->comma = false;
}

void json_close(struct json *j, char bracket)
{
	wire_buf_append(&j->text, &bracket, 1);
	j->comma = true;
}

/* snprintf() would take most of the time of a long report. */
void json_u64(struct json *j, const char *key, uint64_t value)
{
	char digits[20];
	char *at = begin(j, key, sizeof digits);
	size_t n = 0;

	do {
		digits[n++] = (char)('0' + value % 10);
		value /= 10;
	} while (value != 0);
	while (n > 0) {
		*at++ = digits[--n];
	}
	end(j, at);
}

void json_bool(struct json *j, const char *key, bool value)
{
	put(j, key, value ? "true" : "false", value ? 4 : 5);
}

void json_null(struct json *j, const char *key)
{
	put(j, key, "null", 4);
}

void json_bytes(struct json *j, const char *key, const void *bytes, size_t len)
{
	end(j, json_quote(begin(j, key, JSON_QUOTED_MAX(len)), bytes, len));
}

void json_string(struct json *j, const char *key, const char *text)
{
	json_bytes(j, key, text, strlen(text));
}

void json_text(struct json *j, const char *key, const char *text, size_t len)
{
	static const char hex[] = "0123456789abcdef";
	char *out = begin(j, key, JSON_QUOTED_MAX(len));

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
	end(j, out);
}

void json_seconds(struct json *j, const char *key, uint64_t ms)
{
	char text[32];
	int len = snprintf(text, sizeof text, "%" PRIu64 ".%03u", ms / 1000, (unsigned)(ms % 1000));

	while (text[len - 1] == '0') {
		len--;
	}
	len -= text[len - 1] == '.';
	put(j, key, text, (size_t)len);
}
