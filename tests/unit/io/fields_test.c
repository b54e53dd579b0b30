/*
 * fields_test.c - what the API reads in the body of a request.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "coordfs/util.h"
#include "core/daemon/api/base64.h"
#include "core/daemon/api/fields.h"

static const char *read_body(struct fields *f, const char *json)
{
	return fields_read(f, json, strlen(json));
}

static void assert_refused(const char *json)
{
	struct fields f;

	if (read_body(&f, json) == NULL) {
		fail_msg("accepted: %s", json);
	}
	cJSON_Delete(f.tree);
}

static void a_text_is_utf8_and_null_is_nothing(void **state)
{
	struct fields f;
	const struct field *x;

	(void)state;
	assert_null(read_body(&f, "{\"x\":\"a\\\\u0000\\ud83d\\ude00\\n\",\"y\":null}"));
	x = fields_get(&f, "x");
	assert_int_equal(x->kind, FIELD_TEXT);
	assert_int_equal(x->len, strlen(x->text));
	assert_string_equal(x->text, "a\\u0000\xf0\x9f\x98\x80\n");
	assert_null(fields_get(&f, "y"));
	assert_null(fields_get(&f, "z"));
	cJSON_Delete(f.tree);
}

static void malformed_json_is_refused_with_its_position(void **state)
{
	static const char *const cases[][2] = {
		{"{\"x\":1 \"y\":2}", "line 1, column 8"},
		{"{\r\n \"\xc3\xa4\": tru\r\n}", "line 2, column 7"},
		{"{\"x\":1}\n\nx", "line 3, column 1"},
		{"{\"x\":\"\xe4\"}", "line 1, column 7"},
	};
	struct fields f;

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		const char *wrong = read_body(&f, cases[i][0]);

		assert_non_null(wrong);
		assert_non_null(strstr(wrong, "line"));
		assert_string_equal(strstr(wrong, "line"), cases[i][1]);
		cJSON_Delete(f.tree);
	}
}

static void what_is_no_flat_object_is_refused(void **state)
{
	static const char *const bad[] = {"", "{", "}", "[]", "null", "\"x\"", "{\"x\"}",
		"{\"x\":}", "{\"x\":1,}", "{\"x\":1}{", "{\"x\":[1]}", "{\"x\":{}}",
		"{\"x\":1 \"y\":2}", "{\"x\":1,\"x\":2}", "{x:1}", "{'x':1}",
		"{\"x\":\"a\\u0000b\"}", "{\"x\":\"\\x\"}", "{\"x\":\"\\u12\"}",
		"{\"x\":\"\\ud800\"}", "{\"x\":\"\\udc00\"}", "{\"x\":\"\\", "{\"x\":.5}",
		"{\"x\":+1}", "{\"x\":NaN}", "{\"x\":-}", "{\"x\":tru}", "{\"x\":\"\xff\"}",
		"{\"x\":\"\xc0\x80\"}", "{\"x\":\"\xed\xa0\x80\"}", "{\"x\":\"\xf4\x90\x80\x80\"}",
		"{\"x\":\"\xe2\x82\"}"};

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_refused(bad[i]);
	}
}

static void there_is_a_limit_to_members(void **state)
{
	struct fields f;
	char json[4096] = "{\"0\":0";
	size_t len = strlen(json);

	(void)state;
	for (unsigned i = 1; i < FIELDS_MAX; i++) {
		len += (size_t)snprintf(json + len, sizeof json - len, ",\"%u\":0", i);
	}
	(void)snprintf(json + len, sizeof json - len, "}");
	assert_null(read_body(&f, json));
	assert_int_equal(f.n, FIELDS_MAX);
	cJSON_Delete(f.tree);
	(void)snprintf(json + len, sizeof json - len, ",\"x\":0}");
	assert_refused(json);
}

static void times_are_seconds_within_a_range(void **state)
{
	struct fields f;
	uint64_t ms;

	(void)state;
	assert_null(read_body(&f,
		"{\"a\":1.5,\"b\":0,\"g\":60,\"c\":-1,\"d\":\"1s\",\"e\":1e9,\"f\":1e999,"
		"\"h\":\"61\",\"i\":\"5\"}"));
	assert_true(field_ms(fields_get(&f, "a"), 60000, &ms));
	assert_int_equal(ms, 1500);
	assert_true(field_ms(fields_get(&f, "b"), 60000, &ms));
	assert_int_equal(ms, 0);
	assert_true(field_ms(fields_get(&f, "g"), 60000, &ms));
	assert_true(field_ms(fields_get(&f, "i"), 60000, &ms));
	assert_int_equal(ms, 5000);
	for (size_t i = 3; i < 8; i++) {
		assert_false(field_ms(&f.field[i], 60000, &ms));
	}
	cJSON_Delete(f.tree);
}

static void ids_have_all_their_bits(void **state)
{
	struct fields f;
	uint64_t value;

	(void)state;
	assert_null(read_body(&f,
		"{\"a\":9007199254740992,\"b\":\"18446744073709551615\","
		"\"c\":18446744073709551615,\"d\":1.5,\"e\":-1,\"f\":\"\",\"g\":true}"));
	assert_true(field_u64(fields_get(&f, "a"), &value));
	assert_true(value == UINT64_C(1) << 53);
	assert_true(field_u64(fields_get(&f, "b"), &value));
	assert_true(value == UINT64_MAX);
	for (size_t i = 2; i < 7; i++) {
		assert_false(field_u64(&f.field[i], &value));
	}
	cJSON_Delete(f.tree);
}

static void numbers_to_add_may_be_negative(void **state)
{
	struct fields f;
	int64_t value;

	(void)state;
	assert_null(read_body(&f, "{\"a\":-3,\"b\":\"-9223372036854775808\",\"c\":1.5,"
				  "\"d\":1e30,\"e\":\"9223372036854775808\",\"f\":\" 1\","
				  "\"g\":\"-\",\"h\":\"1-\",\"i\":\"\"}"));
	assert_true(field_i64(fields_get(&f, "a"), &value));
	assert_int_equal(value, -3);
	assert_true(field_i64(fields_get(&f, "b"), &value));
	assert_true(value == INT64_MIN);
	for (size_t i = 2; i < 9; i++) {
		assert_false(field_i64(&f.field[i], &value));
	}
	cJSON_Delete(f.tree);
}

static void assert_means(const char *json, const char *known, const char *meant)
{
	struct misspelt m = {0};
	struct fields f;
	bool found;

	assert_null(read_body(&f, json));
	found = fields_misspelt(&f, known, &m);
	if (found != (meant != NULL) ||
		(found && (strlen(meant) != m.len || memcmp(meant, m.meant, m.len) != 0))) {
		fail_msg("%s: %.*s", json, (int)m.len, found ? m.meant : "");
	}
	cJSON_Delete(f.tree);
}

static void misspelt_names_are_found(void **state)
{
	static const char known[] = "lock_id client_id type timeout ttl";

	(void)state;
	assert_means("{\"tll\":5}", known, "ttl");
	assert_means("{\"tlt\":5}", known, "ttl");
	assert_means("{\"TTL\":5}", known, "ttl");
	assert_means("{\"ttl_ms\":5}", known, "ttl");
	assert_means("{\"timeuot\":5}", known, "timeout");
	assert_means("{\"time-out\":5}", known, "timeout");
	assert_means("{\"a\":1,\"lockId\":5}", known, "lock_id");
	assert_means("{\"Id\":5}", "queue_name message encoding id", "id");
}

/* Programs that work must go on working: they may send fields of their own, or the same object to
 * several paths. */
static void other_names_are_no_mistakes(void **state)
{
	(void)state;
	assert_means("{\"ttl\":5,\"ttl_ms\":5000}", "client_id ttl", NULL);
	assert_means("{\"lock_id\":\"a\",\"client_id\":\"b\",\"type\":\"shared\",\"timeout\":1,"
		     "\"ttl\":1}",
		"lock_id client_id", NULL);
	assert_means("{\"message\":\"a\",\"id\":\"1\",\"deliveries\":1,\"ttl\":1,\"lease\":1}",
		"queue_name id deliveries delay", NULL);
	assert_means("{\"value\":\"a\",\"state\":\"S\",\"version\":\"1\"}",
		"key value encoding version sync", NULL);
	assert_means("{\"ip\":1,\"host\":1,\"comment\":1,\"\":1,\"_\":1,\"ü\":1}",
		"queue_name message encoding id", NULL);
}

static void base64_goes_there_and_back(void **state)
{
	static const struct {
		const char *bytes;
		const char *text;
	} pairs[] = {{"", ""}, {"f", "Zg=="}, {"fo", "Zm8="}, {"foo", "Zm9v"}, {"foob", "Zm9vYg=="},
		{"fooba", "Zm9vYmE="}, {"foobar", "Zm9vYmFy"}}; /* RFC 4648, section 10 */
	static const char *const bad[] = {"Z", "Zg=", "Zg", "Z===", "====", "Zg==Zg==", "Zm9-"};
	char text[16];
	size_t len;

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		size_t bytes = strlen(pairs[i].bytes);

		assert_int_equal(BASE64_LEN(bytes), strlen(pairs[i].text));
		base64_encode(text, pairs[i].bytes, bytes);
		assert_memory_equal(text, pairs[i].text, BASE64_LEN(bytes));
		assert_true(base64_decode(text, BASE64_LEN(bytes), &len));
		assert_int_equal(len, bytes);
		assert_memory_equal(text, pairs[i].bytes, bytes);
	}
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		(void)snprintf(text, sizeof text, "%s", bad[i]);
		assert_false(base64_decode(text, strlen(text), &len));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_text_is_utf8_and_null_is_nothing),
		cmocka_unit_test(malformed_json_is_refused_with_its_position),
		cmocka_unit_test(what_is_no_flat_object_is_refused),
		cmocka_unit_test(there_is_a_limit_to_members),
		cmocka_unit_test(times_are_seconds_within_a_range),
		cmocka_unit_test(ids_have_all_their_bits),
		cmocka_unit_test(numbers_to_add_may_be_negative),
		cmocka_unit_test(misspelt_names_are_found),
		cmocka_unit_test(other_names_are_no_mistakes),
		cmocka_unit_test(base64_goes_there_and_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
