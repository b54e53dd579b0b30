/*
 * request_body_fuzz.c - fuzzes the parser of HTTP request bodies.
 *
 * The parser must not read past the body, and accepted fields must survive a round trip.
 */
#include "common/utf8.h"
#include "tests/fuzz/fuzz.h"

#include "include/coordfs/util.h"
#include "common/base64.h"
#include "api/fields/rules.h"
#include "core/json.h"

/* Write the text as JSON and read it again: the text must be the same. */
static void check_text(const struct field *f)
{
	struct json j = {0};
	struct fields again;

	ASSERT(utf8_valid(f->text, f->len));
	json_open(&j, NULL, '{');
	json_text(&j, "x", f->text, f->len);
	json_close(&j, '}');
	ASSERT(fields_read(&again, (const char *)j.text.data, j.text.len) == NULL);
	ASSERT(again.n == 1);
	ASSERT(again.field[0].len == f->len);
	ASSERT(memcmp(again.field[0].text, f->text, f->len) == 0);
	cJSON_Delete(again.tree);
	wire_buf_fini(&j.text);
}

/* Encode and decode the bytes again: they must be the same. The base64 text may differ, because
 * spaces are allowed in it. */
static void check_base64(const struct field *f)
{
	char *bytes = xmemdup(f->text, f->len);
	char *again;
	size_t len, len_again;

	if (base64_decode(bytes, f->len, &len)) {
		ASSERT(BASE64_LEN(len) <= f->len);
		again = xmalloc(BASE64_LEN(len));
		base64_encode(again, bytes, len);
		ASSERT(base64_decode(again, BASE64_LEN(len), &len_again));
		ASSERT(len_again == len);
		ASSERT(memcmp(again, bytes, len) == 0);
		free(again);
	}
	free(bytes);
}

static void check_field(const struct field *f)
{
	if (f->kind == FIELD_TEXT) {
		ASSERT(strlen(f->text) == f->len);
		check_text(f);
		check_base64(f);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *body = xmemdup(data, size); /* exact size, so that ASan sees reads past the end */
	struct fields f;

	if (fields_read(&f, body, size) == NULL) {
		for (size_t i = 0; i < f.n; i++) {
			check_field(&f.field[i]);
		}
		for (const struct route_fields *r = route_fields; r->path != NULL; r++) {
			const char *given;

			(void)rules_misspelt(r->rules, &f, &given); /* both must not crash */
			(void)rules_check(r->rules, &f, 1);
		}
	}
	cJSON_Delete(f.tree);
	free(body);
	return 0;
}
