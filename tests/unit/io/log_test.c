/*
 * log_test.c - the level of the log, and its end in memory.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <unistd.h>

#include "core/trace_level.h"
#include "daemon/server/log.h"

static const struct tracer tracer = {.emit = log_event, .max = TRACE_DEBUG};

static void a_new_level_holds_for_a_tracer_that_exists(void **state)
{
	CLEANUP(freep) char *text = NULL;

	trace_level_set(TRACE_INFO);
	TRACE(&tracer, TRACE_DEBUG, "test.hidden", "n=%d", 1);
	trace_level_set(TRACE_DEBUG);
	TRACE(&tracer, TRACE_DEBUG, "test.shown", "n=%d", 2);
	text = log_recent();
	assert_string_equal(strchr(text, ' '), " DEBUG test.shown n=2\n");
}

static void a_long_log_keeps_its_last_lines_whole(void **state)
{
	const int before = dup(STDERR_FILENO), null = open("/dev/null", O_WRONLY);
	CLEANUP(freep) char *text = NULL;
	int lines = 0, last = -1;

	assert_true(dup2(null, STDERR_FILENO) >= 0);
	for (int i = 0; i < 1000; i++) {
		TRACE(&tracer, TRACE_INFO, "test.line", "n=%d pad=%0300d", i, 0);
	}
	assert_true(dup2(before, STDERR_FILENO) >= 0);
	text = log_recent();
	for (char *line = strtok(text, "\n"); line != NULL; line = strtok(NULL, "\n"), lines++) {
		int n = -1;

		assert_int_equal(sscanf(line, "%*4d-%*s INFO test.line n=%d", &n), 1);
		assert_true(last < 0 || n == last + 1);
		last = n;
	}
	assert_int_equal(last, 999);
	assert_in_range(lines, 300, 400);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_level_holds_for_a_tracer_that_exists),
		cmocka_unit_test(a_long_log_keeps_its_last_lines_whole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
