/*
 * fields.c - see fields.h.
 */
#include "core/daemon/api/fields.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistr.h>

#include "coordfs/util.h"

#define WHOLE_MAX 9007199254740992.0 /* 2^53: a double cannot represent every integer above */

bool utf8_valid(const char *text, size_t len)
{
	return u8_check((const uint8_t *)text, len) == NULL;
}

/* Strings in cJSON end at the first NUL, so an escaped NUL would cut off the rest. */
static bool has_nul(const char *json, size_t len)
{
	static const char nul[] = "\\u0000";
	const char *at = json;

	while ((at = memmem(at, len - (size_t)(at - json), nul, sizeof nul - 1)) != NULL) {
		const char *first = at;

		while (first > json && first[-1] == '\\') {
			first--;
		}
		if ((at - first) % 2 == 0) {
			return true; /* otherwise it is an escaped backslash and "u0000" */
		}
		at++;
	}
	return memchr(json, '\0', len) != NULL;
}

static const char *const list_names[] = {"messages", "ids", "queue_names"};
static const char not_flat[] = "values must be texts, numbers, true, false or null";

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
	if (opened > 1 || lists > ARRAY_SIZE(list_names)) {
		return not_flat;
	}
	if (commas[true] >= FIELDS_LISTED_MAX) {
		return "a list may have 16384 elements";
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

static bool may_be_list(const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(list_names); i++) {
		if (strcmp(list_names[i], name) == 0) {
			return true;
		}
	}
	return false;
}

static const char *add_field(struct fields *to, const cJSON *from)
{
	const struct field f = field_of(from);

	if (to->n == FIELDS_MAX) {
		return "the JSON object has too many members";
	}
	if (f.kind == FIELD_LIST && !may_be_list(f.name)) {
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
		return "the body must be a JSON object";
	}
	if (!utf8_valid(json, len)) {
		end = (const char *)u8_check((const uint8_t *)json, len);
		return json_error_at(ret_fields->error, "the body must be UTF-8", json, end);
	}
	if (has_nul(json, len)) {
		return "a NUL has no place in a text: send it with \"encoding\": \"base64\"";
	}
	wrong = look_for_more(json, len);
	if (wrong != NULL) {
		return wrong;
	}
	ret_fields->tree = cJSON_ParseWithLengthOpts(json, len, &end, false);
	if (ret_fields->tree == NULL) {
		return json_error_at(
			ret_fields->error, "the body must be a JSON object", json, end);
	}
	if (!cJSON_IsObject(ret_fields->tree)) {
		return "the body must be a JSON object";
	}
	while (end < json + len && is_space(*end)) {
		end++;
	}
	if (end != json + len) {
		return json_error_at(
			ret_fields->error, "something follows the JSON object", json, end);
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

/* --- misspelt names -------------------------------------------------------------------- */

#define NAME_MAX_BYTES 24u /* longer than any name of a request */

/* Copy only letters and digits, in lower case. */
static size_t plain_name(char to[NAME_MAX_BYTES], const char *name, size_t len)
{
	size_t n = 0;

	for (size_t i = 0; i < len && n < NAME_MAX_BYTES; i++) {
		if (isalnum((unsigned char)name[i])) {
			to[n++] = (char)tolower((unsigned char)name[i]);
		}
	}
	return n;
}

/* Is one the beginning of the other, as "ttl" of "ttl_ms", or do they differ by one letter or by
 * two that are exchanged? Names of two letters must be equal: "ip" is not "id". */
static bool is_like(const char *a, size_t a_len, const char *b, size_t b_len)
{
	size_t least = MIN(a_len, b_len);
	size_t head = 0, tail = 0;

	while (head < least && a[head] == b[head]) {
		head++;
	}
	while (tail < least - head && a[a_len - 1 - tail] == b[b_len - 1 - tail]) {
		tail++;
	}
	a_len -= head + tail;
	b_len -= head + tail;
	if (least <= 2) {
		return a_len == 0 && b_len == 0;
	}
	return (head == least && b_len == 0) || MAX(a_len, b_len) <= 1 ||
	       (a_len == 2 && b_len == 2 && a[head] == b[head + 1] && a[head + 1] == b[head]);
}

static bool is_name(const char *name, const char *other, size_t other_len)
{
	return strlen(name) == other_len && memcmp(name, other, other_len) == 0;
}

/* Is it what other job queues call the field? If that were ignored, a job would run too early, or
 * twice. */
static bool is_synonym(const char *given, size_t given_len, const char *meant, size_t meant_len)
{
	static const char *const pairs[][2] = {{"runat", "at"}, {"performat", "at"},
		{"processat", "at"}, {"executeat", "at"}, {"scheduleat", "at"},
		{"scheduledat", "at"}, {"startafter", "at"}, {"notbefore", "at"}, {"eta", "at"},
		{"runin", "delay"}, {"performin", "delay"}, {"processin", "delay"},
		{"countdown", "delay"}, {"singletonkey", "unique"}, {"deduplicationid", "unique"}};

	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		if (is_name(pairs[i][0], given, given_len) &&
			is_name(pairs[i][1], meant, meant_len)) {
			return true;
		}
	}
	return false;
}

static bool is_known(const char *known, const char *name)
{
	for (const char *at = known; *at != '\0'; at += strspn(at, " ")) {
		size_t len = strcspn(at, " ");

		if (is_name(name, at, len)) {
			return true;
		}
		at += len;
	}
	return false;
}

static bool is_given(const struct fields *f, const char *name, size_t len)
{
	for (size_t i = 0; i < f->n; i++) {
		if (is_name(f->field[i].name, name, len)) {
			return true;
		}
	}
	return false;
}

bool fields_misspelt(const struct fields *f, const char *known, struct misspelt *ret_found)
{
	char given[NAME_MAX_BYTES], meant[NAME_MAX_BYTES];

	for (const char *at = known; *at != '\0'; at += strspn(at, " ")) {
		size_t len = strcspn(at, " ");
		size_t meant_len = plain_name(meant, at, len);

		for (size_t i = 0; i < f->n && !is_given(f, at, len); i++) {
			const char *name = f->field[i].name;
			size_t given_len = plain_name(given, name, strlen(name));

			if ((is_like(given, given_len, meant, meant_len) ||
				    is_synonym(given, given_len, meant, meant_len)) &&
				!is_known(known, name)) {
				*ret_found = (struct misspelt){name, at, len};
				return true;
			}
		}
		at += len;
	}
	return false;
}

/* --- values ---------------------------------------------------------------------------- */

bool field_is(const struct field *f, const char *text)
{
	return f->kind == FIELD_TEXT && strcmp(f->text, text) == 0;
}

bool field_ms(const struct field *f, uint64_t max_ms, uint64_t *ret_ms)
{
	uint64_t whole = 0;
	const bool is_number = f->kind == FIELD_NUMBER || field_u64(f, &whole);
	const double ms = (f->kind == FIELD_NUMBER ? f->number : (double)whole) * 1000;

	if (!is_number || !(ms >= 0 && ms <= (double)max_ms)) {
		return false;
	}
	*ret_ms = (uint64_t)ms;
	return true;
}

bool field_u64(const struct field *f, uint64_t *ret_value)
{
	char *end;

	if (f->kind == FIELD_NUMBER) {
		if (!(f->number >= 0 && f->number <= WHOLE_MAX)) {
			return false;
		}
		*ret_value = (uint64_t)f->number;
		return (double)*ret_value == f->number; /* otherwise it has a fraction */
	}
	if (f->kind != FIELD_TEXT || f->text[0] < '0' || f->text[0] > '9') {
		return false;
	}
	errno = 0;
	*ret_value = strtoull(f->text, &end, 10);
	return errno == 0 && *end == '\0';
}

bool field_i64(const struct field *f, int64_t *ret_value)
{
	char *end;

	if (f->kind == FIELD_NUMBER) {
		if (!(f->number >= -WHOLE_MAX && f->number <= WHOLE_MAX)) {
			return false;
		}
		*ret_value = (int64_t)f->number;
		return (double)*ret_value == f->number; /* otherwise it has a fraction */
	}
	if (f->kind != FIELD_TEXT || f->len == 0 || strspn(f->text, "-0123456789") != f->len) {
		return false;
	}
	errno = 0;
	*ret_value = strtoll(f->text, &end, 10);
	return errno == 0 && *end == '\0';
}
