/*
 * trace_test.c - how foreign bytes look in a log.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "include/coordfs/trace.h"

static void keep(void *ctx, enum trace_level level, const char *event, const char *kv)
{
	(void)strcpy(ctx, kv);
}

static void assert_traced(const char *value, const char *expected)
{
	char kv[1024];
	const struct tracer t = {.emit = keep, .ctx = kv, .max = TRACE_DEBUG};

	TRACE(&t, TRACE_INFO, "test", "text=%s", value);
	assert_string_equal(expected, kv);
}

static void a_value_cannot_speak_to_a_terminal(void **state)
{
	assert_traced("J\xc3\xb6rg \xe4\xbd\xa0", "text=J\xc3\xb6rg \xe4\xbd\xa0");
	assert_traced("a\n\x1b[2J\x7f", "text=a??[2J?");
	assert_traced("\xc2\x9b"
		      "2J",
		"text=??2J"); /* U+009B: as ESC [ */
	assert_traced("\xe2\x80\xae"
		      "dne",
		"text=???dne"); /* U+202E: from right to left */
	assert_traced("\xe2\x80\xa8"
		      "ERROR",
		"text=???ERROR"); /* U+2028: a new line */
	assert_traced("\x9b"
		      "2J \xc3",
		"text=?2J ?"); /* invalid UTF-8 */
}

static void assert_name(const char *name, const char *expected)
{
	char out[TRACE_NAME_BYTES(64)];

	assert_string_equal(expected, trace_name(out, name, strlen(name)));
}

static void a_name_cannot_look_like_another_field(void **state)
{
	assert_name("jobs", "\"jobs\"");
	assert_name("a pid=1", "\"a pid=1\"");
	assert_name("a\" pid=\"1", "\"a\\u0022 pid=\\u00221\"");
	assert_name("\xe2\x80\xae", "\"\\u202e\"");
	assert_name("\xf3\xa0\x80\x81", "\"\\udb40\\udc01\""); /* U+E0001: a tag */
	assert_name("\xe4", "\"\\u00e4\"");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_value_cannot_speak_to_a_terminal),
		cmocka_unit_test(a_name_cannot_look_like_another_field),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
