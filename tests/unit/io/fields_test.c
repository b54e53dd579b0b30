/*
 * fields_test.c - what the API reads in the body of a request.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "common/base64.h"
#include "api/fields/rules.h"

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
		"{\"x\":\"CORP\\username\"}", "{\"x\":\"\\\\\\u123g\"}", "{\"x\\uzzzz\":1}",
		"{\"x\":\"\\u", "{\"x\":\"\\ud800\"}", "{\"x\":\"\\udc00\"}", "{\"x\":\"\\",
		"{\"x\":.5}", "{\"x\":+1}", "{\"x\":NaN}", "{\"x\":-}", "{\"x\":tru}",
		"{\"x\":\"\xff\"}", "{\"x\":\"\xc0\x80\"}", "{\"x\":\"\xed\xa0\x80\"}",
		"{\"x\":\"\xf4\x90\x80\x80\"}", "{\"x\":\"\xe2\x82\"}"};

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

/* Check the members against the rules of the route. Returns the value of the field `name`, or
 * REFUSED if the refusal names it. */
#define REFUSED UINT64_C(0xdeadbeef)
static uint64_t value_of(const char *path, const char *name, const char *json)
{
	uint64_t value = REFUSED;
	const char *wrong;
	struct fields f;
	char body[256];

	(void)snprintf(
		body, sizeof body, "{\"queue_name\":\"q\",\"key\":\"k\",\"%s\":%s}", name, json);
	assert_null(read_body(&f, body));
	wrong = rules_check(route_fields_of(path), &f, 0);
	if (wrong == NULL) {
		value = fields_value(&f, name);
	} else {
		assert_memory_equal(wrong + 1, name, strlen(name));
		assert_string_equal(f.wrong_field, name);
	}
	cJSON_Delete(f.tree);
	return value;
}

static void times_are_seconds_or_texts_within_a_range(void **state)
{
	static const char *const bad[] = {
		"-1", "-1e-12", "1e9", "1e999", "\"86401\"", "true", "\"\""};

	assert_int_equal(value_of("/queue/pop", "timeout", "1.5"), 1500);
	assert_int_equal(value_of("/queue/pop", "timeout", "1.001"), 1001);
	assert_int_equal(value_of("/queue/pop", "timeout", "-0.0"), 0);
	assert_int_equal(value_of("/queue/pop", "timeout", "1e-12"), 1);
	assert_int_equal(value_of("/queue/pop", "timeout", "\"5\""), 5000);
	assert_int_equal(value_of("/queue/pop", "timeout", "\"1m 30s\""), 90000);
	assert_int_equal(value_of("/cache/read", "timeout", "null"), 60000);
	assert_int_equal(value_of("/queue/push", "at", "9999999999.999"), 9999999999999);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_int_equal(value_of("/queue/pop", "timeout", bad[i]), REFUSED);
	}
}

static void ids_have_all_their_bits(void **state)
{
	static const char *const bad[] = {
		"18446744073709551615", "9007199254740993", "1.5", "-1", "\"\"", "true"};

	assert_int_equal(value_of("/queue/bury", "id", "9007199254740991"), JSON_WHOLE_MAX);
	assert_int_equal(value_of("/queue/bury", "id", "\"18446744073709551615\""), UINT64_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_int_equal(value_of("/queue/bury", "id", bad[i]), REFUSED);
	}
}

static void numbers_to_add_may_be_negative(void **state)
{
	static const char *const bad[] = {"1.5", "1e30", "9007199254740993", "-9007199254740993",
		"\"9223372036854775808\"", "\" 1\"", "\"-\"", "\"1-\"", "\"\""};

	assert_int_equal(value_of("/cache/add", "by", "-3"), -3);
	assert_int_equal(value_of("/cache/add", "by", "\"-9223372036854775808\""), INT64_MIN);
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		assert_int_equal(value_of("/cache/add", "by", bad[i]), REFUSED);
	}
}

/* `meant` is "" if no name is refused as misspelt. */
static void assert_means(const char *json, const char *path, const char *meant)
{
	const struct field_rule *found;
	const char *given;
	struct fields f;

	assert_null(read_body(&f, json));
	found = rules_misspelt(route_fields_of(path), &f, &given);
	assert_string_equal(found != NULL && !found->added_later ? found->name : "", meant);
	cJSON_Delete(f.tree);
}

static void misspelt_names_are_found(void **state)
{
	static const char path[] = "/lock/acquire";

	(void)state;
	assert_means("{\"tll\":5}", path, "ttl");
	assert_means("{\"tlt\":5}", path, "ttl");
	assert_means("{\"TTL\":5}", path, "ttl");
	assert_means("{\"ttl_ms\":5}", path, "ttl");
	assert_means("{\"timeuot\":5}", path, "timeout");
	assert_means("{\"time-out\":5}", path, "timeout");
	assert_means("{\"a\":1,\"lockId\":5}", path, "lock_id");
	assert_means("{\"Id\":5}", "/queue/push", "id");
	assert_means("{\"if_version\":5}", "/cache/write", "version");
	assert_means("{\"expectedVersion\":5}", "/cache/write", "version");
}

/* Programs that work must go on working: they may send fields of their own, or the same object to
 * several paths. */
static void other_names_are_no_mistakes(void **state)
{
	(void)state;
	assert_means("{\"ttl\":5,\"ttl_ms\":5000}", "/lock/renew", "");
	assert_means("{\"lock_id\":\"a\",\"client_id\":\"b\",\"type\":\"shared\",\"timeout\":1,"
		     "\"ttl\":1}",
		"/lock/release", "");
	assert_means("{\"message\":\"a\",\"id\":\"1\",\"deliveries\":1,\"ttl\":1,\"lease\":1}",
		"/queue/nack", "");
	assert_means("{\"value\":\"a\",\"state\":\"S\",\"version\":\"1\"}", "/cache/write", "");
	assert_means(
		"{\"ip\":1,\"host\":1,\"comment\":1,\"\":1,\"_\":1,\"ü\":1}", "/queue/push", "");
}

static bool is_misplaced(const char *path, const char *json)
{
	struct fields f;
	bool misplaced;

	assert_null(read_body(&f, json));
	misplaced = rules_misplaced(path, route_fields_of(path), &f.field[0]);
	cJSON_Delete(f.tree);
	return misplaced;
}

static void the_field_of_a_sibling_route_is_noticed(void **state)
{
	assert_true(is_misplaced("/cache/read", "{\"at\":1}"));
	assert_true(is_misplaced("/cache/write", "{\"lease_id\":1}"));
	assert_true(is_misplaced("/history/list", "{\"recursive\":true}"));
	assert_true(is_misplaced("/queue/push", "{\"ttl\":1}"));
	assert_false(is_misplaced("/cache/read", "{\"at\":null}"));
	assert_false(is_misplaced("/cache/read", "{\"key\":1}"));
	assert_false(is_misplaced("/cache/read", "{\"queue_name\":1}"));
	assert_false(is_misplaced("/cache/read", "{\"comment\":1}"));
}

/* These routes were released without the fields that the names resemble. */
static void a_later_field_makes_no_name_a_mistake(void **state)
{
	static const char *const cases[][2] = {{"/queue/ack", "{\"results\":1}"},
		{"/queue/ack", "{\"result_url\":1,\"encodings\":1,\"held_at_ms\":1}"},
		{"/queue/pop", "{\"leaseId\":1}"}, {"/queue/set", "{\"rate_limit\":1}"},
		{"/lock/acquire", "{\"message_id\":1,\"keep_places\":1}"},
		{"/lock/release", "{\"ifToken\":1,\"ifWaiting\":1}"},
		{"/cache/write", "{\"after_save\":1}"}, {"/cache/list", "{\"detail\":1}"},
		{"/cache/hold", "{\"standby_for\":1}"}};

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		assert_means(cases[i][1], cases[i][0], "");
	}
	assert_means("{\"message_id\":1,\"tll\":1,\"leaseId\":1}", "/lock/acquire", "ttl");
	assert_means("{\"free_keys\":1}", "/queue/set", "free_key");
	assert_means("{\"leaseId\":1}", "/lease/end", "lease_id");
}

static void a_result_may_be_a_number_or_a_boolean(void **state)
{
	static const char *const results[] = {"42", "-0.25", "0.1", "0.9999999999999999",
		"0.30000000000000004", "999999999999999.9", "-2.2250738585072014e-308", "true",
		"false"};

	(void)state;
	for (size_t i = 0; i < ARRAY_SIZE(results); i++) {
		struct fields f;
		char json[96];

		(void)snprintf(
			json, sizeof json, "{\"result\":%s,\"queue_name\":\"q\"}", results[i]);
		assert_null(read_body(&f, json));
		assert_null(rules_check(route_fields_of("/queue/ack"), &f, 0));
		assert_string_equal(fields_get(&f, "result")->text, results[i]);
		assert_int_equal(fields_get(&f, "result")->len, strlen(results[i]));
		cJSON_Delete(f.tree);
	}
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
		cmocka_unit_test(times_are_seconds_or_texts_within_a_range),
		cmocka_unit_test(ids_have_all_their_bits),
		cmocka_unit_test(numbers_to_add_may_be_negative),
		cmocka_unit_test(misspelt_names_are_found),
		cmocka_unit_test(other_names_are_no_mistakes),
		cmocka_unit_test(the_field_of_a_sibling_route_is_noticed),
		cmocka_unit_test(a_later_field_makes_no_name_a_mistake),
		cmocka_unit_test(a_result_may_be_a_number_or_a_boolean),
		cmocka_unit_test(base64_goes_there_and_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
