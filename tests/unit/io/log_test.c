/*
 * log_test.c - the level of the log, and its end in memory.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdio.h>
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

static void a_stalled_reader_costs_lines_and_no_time(void **state)
{
	const int before = dup(STDERR_FILENO);
	static char text[1 << 20];
	int ends[2], n_read = 0, n_dropped = 0;

	assert_int_equal(pipe(ends), 0);
	assert_true(dup2(ends[1], STDERR_FILENO) >= 0);
	(void)alarm(60);
	log_open();
	for (int i = 0; i < 10000; i++) {
		TRACE(&tracer, TRACE_INFO, "test.line", "n=%d pad=%0300d", i, 0);
	}
	for (ssize_t i = read(ends[0], text, sizeof text); i > 0; i--) {
		n_read += text[i - 1] == '\n';
	}
	TRACE(&tracer, TRACE_INFO, "test.last", "n=%d", 0);
	memset(text, 0, sizeof text);
	assert_true(dup2(before, STDERR_FILENO) >= 0);
	assert_true(read(ends[0], text, sizeof text - 1) > 0);
	assert_int_equal(sscanf(text, "%*s %d messages were dropped", &n_dropped), 1);
	assert_int_equal(n_read + n_dropped, 10000);
	assert_non_null(strstr(text, "INFO test.last"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_level_holds_for_a_tracer_that_exists),
		cmocka_unit_test(a_long_log_keeps_its_last_lines_whole),
		cmocka_unit_test(a_stalled_reader_costs_lines_and_no_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
