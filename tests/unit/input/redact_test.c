/*
 * redact_test.c - what a bug report shows of reports, options and the log, and what it leaves out.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "ctl/debug/redact.h"

#define WARN "2030-01-31T06:00:00.000Z WARN "

#define assert_becomes(filter, input, want)                                                        \
	do {                                                                                       \
		CLEANUP(freep) char *got = NULL;                                                   \
		size_t len;                                                                        \
		FILE *out = open_memstream(&got, &len);                                            \
                                                                                                   \
		filter(out, input);                                                                \
		assert_int_equal(fclose(out), 0);                                                  \
		assert_string_equal(got, want);                                                    \
	} while (0)

static void assert_report(const char *json, const char *want)
{
	assert_becomes(redact_report, json, want);
}

static void assert_log(const char *log, const char *want)
{
	assert_becomes(redact_log, log, want);
}

static void assert_stays(const char *line)
{
	assert_log(line, line);
}

static void assert_options(const char *line, const char *want)
{
	CLEANUP(freep) char *copy = xstrdup(line);
	char *words[16] = {0}, *rest = copy;

	for (size_t n = 0; rest != NULL; n++) {
		words[n] = strsep(&rest, " ");
	}
	assert_becomes(redact_options, words, want);
}

static void a_report_keeps_names_and_all_digits(void **state)
{
	static const char json[] =
		"{\"name\": \"a \\\"b\\\": \\\\\",\n\t\"token\":18446744073709551615}";

	assert_report(json, json);
}

static void a_lost_session_keeps_its_round_trips(void **state)
{
	assert_stays(WARN "session.lost why=lease-ran-out round_trips_ms=1,900 loop_stall_ms=25\n");
}

static void a_text_in_an_unknown_field_is_left_out(void **state)
{
	assert_report(
		"{\"name\":\"a\",\"new\":[\"x\",\"y\\\":\"],\"n\":1,\"nam\":\"z\",\"\":\"z\"}",
		"{\"name\":\"a\",\"new\":[\"" REDACTED "\",\"" REDACTED
		"\"],\"n\":1,\"nam\":\"" REDACTED "\",\"\":\"" REDACTED "\"}");
}

static void a_reply_of_redis_ends_before_its_arguments(void **state)
{
	assert_report("{\"text\":\"ERR unknown command 'SET', with args: 'k' 'val\",\"n\":1}",
		"{\"text\":\"ERR unknown command '" REDACTED "\",\"n\":1}");
	assert_log(WARN "store.refused server=r:1 text=\"ERR unknown command `AUTH`, `p\"w`\"",
		WARN "store.refused server=r:1 text=\"ERR unknown command `" REDACTED "\n");
}

static void options_show_only_the_values_that_are_listed(void **state)
{
	assert_options("--supervise --dir /d --ttl=5s -o ro -onokcache",
		"--supervise\n--dir /d\n--ttl 5s\n-o ro\n-o nokcache\n");
	assert_options("--store-password --pw --store-pass=pw --new pw pw -Pw9",
		"--store-password " REDACTED "\n--store-pass " REDACTED "\n--new " REDACTED
		"\n" REDACTED "\n" REDACTED "\n");
	assert_options("--store rediss://:pw@r:1 --store pw --join http://u:pw@n --store",
		"--store rediss://" REDACTED "\n--store " REDACTED "\n--join http://" REDACTED
		"\n--store\n");
}

static void the_store_shows_only_its_servers(void **state)
{
	assert_options("--store redis://R-1.lan:6379,[::1]:1 --store redis+sentinel://s:1/pw",
		"--store redis://R-1.lan:6379,[::1]:1\n--store redis+sentinel://s:1/" REDACTED
		"\n");
	assert_options("--store redis://u:1/pw@r:1 --store redis://r:1?pw --store redis://r:1,pw",
		"--store redis://" REDACTED "\n--store redis://" REDACTED
		"\n--store redis://" REDACTED "\n");
	assert_options("--store redis://u:123456 --store redis://:1234 --store redis://pw",
		"--store redis://" REDACTED "\n--store redis://" REDACTED
		"\n--store redis://" REDACTED "\n");
}

static void the_lines_of_coordd_stay(void **state)
{
	assert_stays(WARN "peer.down id=2 addr=n2:1 ms=-5 reason=\"the node's port\", retrying\n");
	assert_stays("coordd: frame 1: coordd+0x4d2f1\n");
	assert_stays("../core/ring.c:12: ring_add: assertion failed: n > 0\n");
}

static void an_unknown_field_of_the_log_is_left_out(void **state)
{
	assert_log(WARN "queue.reader_failed queue=\"q\" command=\"a\\\" host=b\" pid=7 new=x", WARN
		"queue.reader_failed queue=\"q\" command=" REDACTED " pid=7 new=" REDACTED "\n");
	assert_log(WARN "a.b command=\"cut off\\", WARN "a.b command=" REDACTED "\n");
}

static void the_text_of_a_request_is_left_out(void **state)
{
	assert_log(WARN "http.denied addr=h path=\"/pw\" status=401",
		WARN "http.denied addr=h path=" REDACTED " status=401\n");
	assert_log(WARN "http.log text=\"header \"pw\" is wrong\"",
		WARN "http.log text=" REDACTED "\n");
}

static void the_last_line_ends_before_what_it_quotes(void **state)
{
	assert_log("coordd: --store: 'redis://:p\nw@r:1' is not valid: give redis://HOST:PORT\n",
		"coordd: --store: '" REDACTED "\n" REDACTED "\n");
	assert_log("coordd: the password file my pw cannot be read",
		"coordd: the password file " REDACTED "\n");
	assert_log("coordd: \033[2J", "coordd: ?[2J\n");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_report_keeps_names_and_all_digits),
		cmocka_unit_test(a_lost_session_keeps_its_round_trips),
		cmocka_unit_test(a_text_in_an_unknown_field_is_left_out),
		cmocka_unit_test(a_reply_of_redis_ends_before_its_arguments),
		cmocka_unit_test(options_show_only_the_values_that_are_listed),
		cmocka_unit_test(the_store_shows_only_its_servers),
		cmocka_unit_test(the_lines_of_coordd_stay),
		cmocka_unit_test(an_unknown_field_of_the_log_is_left_out),
		cmocka_unit_test(the_text_of_a_request_is_left_out),
		cmocka_unit_test(the_last_line_ends_before_what_it_quotes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
