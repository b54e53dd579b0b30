/*
 * fields.c - see fields.h.
 */
#include "api/fields/fields.h"

#include <float.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/fields/rules.h"
#include "common/utf8.h"

#define LISTS_MAX 3u /* in one request; arbitrary */

static const char has_nul[] = "a string contains a NUL: send it with \"encoding\": \"base64\"";

/* Strings in cJSON end at the first NUL, and it reads a backslash and a u without four hex digits
 * as one. Either would cut off the rest. */
static const char *look_for_nul(const char *json, size_t len)
{
	const char *end = json + len;

	for (const char *at = json;
		(at = memchr(at, '\\', (size_t)(end - at))) != NULL && end - at >= 2; at += 2) {
		char digits[5] = "";

		if (at[1] != 'u') {
			continue;
		}
		memcpy(digits, at + 2, MIN((size_t)(end - at) - 2, 4));
		if (strspn(digits, "0123456789abcdefABCDEF") < 4) {
			return "a string has \\u without four hex digits: write a backslash as "
			       "\\\\";
		}
		if (strcmp(digits, "0000") == 0) {
			return has_nul;
		}
	}
	return memchr(json, '\0', len) != NULL ? has_nul : NULL;
}

static const char not_flat[] = "a value is nested: give only strings, numbers, true, false or null";

/* Check the size and nesting before parsing: 2 MiB of brackets would block the node for a tenth of
 * a second. */
static const char *look_for_more(const char *json, size_t len)
{
	size_t opened = 0;
	size_t lists = 0;
	size_t commas[2] = {0, 0}; /* outside and inside of lists */
	bool listed = false;
	bool text = false;

	for (size_t i = 0; i < len; i++) {
		if (json[i] == '"') {
			text = !text;
		} else if (text) {
			i += json[i] == '\\';
		} else {
			opened += json[i] == '{';
			lists += json[i] == '[';
			listed = json[i] == '[' || (listed && json[i] != ']');
			commas[listed] += json[i] == ',';
		}
	}
	if (opened > 1 || lists > LISTS_MAX) {
		return not_flat;
	}
	if (commas[true] >= FIELDS_LISTED_MAX) {
		return "a list is too long: the limit is 16384 elements";
	}
	return commas[false] < FIELDS_MAX ? NULL : "the JSON object has too many members";
}

static bool is_space(char c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n'; /* RFC 8259, section 2 */
}

struct field field_of(const cJSON *element)
{
	struct field f = {.name = element->string, .number = element->valuedouble};

	if (cJSON_IsString(element)) {
		f.kind = FIELD_TEXT;
		f.text = element->valuestring;
		f.len = strlen(element->valuestring);
	} else if (cJSON_IsNumber(element)) {
		f.kind = FIELD_NUMBER;
	} else if (cJSON_IsBool(element)) {
		f.kind = cJSON_IsTrue(element) ? FIELD_TRUE : FIELD_FALSE;
	} else if (cJSON_IsArray(element)) {
		f.kind = FIELD_LIST;
		f.list = element->child;
		f.len = (size_t)cJSON_GetArraySize(element);
	}
	return f;
}

static const char *add_field(struct fields *to, const cJSON *from)
{
	const struct field f = field_of(from);

	if (to->n == FIELDS_MAX) {
		return "the JSON object has too many members";
	}
	if (f.kind == FIELD_LIST && !route_fields_have_list(f.name)) {
		return not_flat;
	}
	for (size_t i = 0; i < to->n; i++) {
		if (strcmp(to->field[i].name, f.name) == 0) {
			return "the JSON object has two members of one name";
		}
	}
	to->field[to->n++] = f;
	return NULL;
}

const char *fields_read(struct fields *ret_fields, const char *json, size_t len)
{
	const char *end = NULL;
	const char *wrong = NULL;
	const cJSON *member;

	*ret_fields = (struct fields){0};
	if (len == 0) {
		return "the body is empty: send a JSON object";
	}
	if (!utf8_valid(json, len)) {
		end = (const char *)u8_check((const uint8_t *)json, len);
		return json_error_at(ret_fields->error, "the body is not UTF-8", json, end);
	}
	wrong = look_for_nul(json, len);
	if (wrong == NULL) {
		wrong = look_for_more(json, len);
	}
	if (wrong != NULL) {
		return wrong;
	}
	ret_fields->tree = cJSON_ParseWithLengthOpts(json, len, &end, false);
	if (ret_fields->tree == NULL) {
		return json_error_at(ret_fields->error, "the body is not a JSON object", json, end);
	}
	if (!cJSON_IsObject(ret_fields->tree)) {
		return "the body is not a JSON object";
	}
	while (end < json + len && is_space(*end)) {
		end++;
	}
	if (end != json + len) {
		return json_error_at(ret_fields->error,
			"the body has more data after the JSON object", json, end);
	}
	cJSON_ArrayForEach(member, ret_fields->tree)
	{
		wrong = add_field(ret_fields, member);
		if (wrong != NULL) {
			break;
		}
	}
	return wrong;
}

const struct field *fields_get(const struct fields *f, const char *name)
{
	for (size_t i = 0; i < f->n; i++) {
		if (strcmp(f->field[i].name, name) == 0) {
			return f->field[i].kind == FIELD_NULL ? NULL : &f->field[i];
		}
	}
	return NULL;
}

/* The parser has rounded a longer one. */
static bool is_short_number(const cJSON *scalar)
{
	return cJSON_IsNumber(scalar) && scalar->valuedouble > -1e15 && scalar->valuedouble < 1e15;
}

/* Print enough digits to give the same double back. cJSON accepts a neighbouring one. */
static void print_number(char *text, size_t size, double number)
{
	for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
		(void)snprintf(text, size, "%.*g", digits, number); /* fits */
		if (strtod(text, NULL) == number) {
			return;
		}
	}
}

void fields_make_text(struct fields *f, struct field *member)
{
	cJSON *scalar = cJSON_GetObjectItemCaseSensitive(f->tree, member->name);
	char json[64];
	cJSON *text;

	if (is_short_number(scalar)) {
		print_number(json, sizeof json, scalar->valuedouble);
	} else if (cJSON_IsBool(scalar)) {
		NEED_MEMORY(cJSON_PrintPreallocated(scalar, json, sizeof json, false));
	} else {
		return;
	}
	text = cJSON_AddStringToObject(f->tree, member->name, json);
	NEED_MEMORY(text != NULL);
	cJSON_Delete(cJSON_DetachItemViaPointer(f->tree, scalar));
	*member = field_of(text);
}
