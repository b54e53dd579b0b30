/*
 * last_resort_test.c - the supervisor leaves a mount alone while any coordd renews its lease.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <sys/mman.h>
#include <unistd.h>

#include "common/format.h"
#include "daemon/supervision/last_resort.h"

static void count_event(void *n, enum trace_level level, const char *event, const char *kv)
{
	*(int *)n += strcmp(event, "supervisor.stuck") == 0;
}

static void nothing_happens_before_the_end_of_the_lease(void **state)
{
	int n_events = 0;
	const struct server_options o = {
		.dir = "/nowhere", .trace = {count_event, &n_events, TRACE_ERROR}};
	struct journal_head *head;
	struct journal *j;

	assert_int_equal(journal_create(memfd_create("journal", 0), &j), 0);
	head = journal_head(j);
	head->hang.looked_at = (uint32_t)getpid();
	for (uint64_t end_ms = 1000; end_ms <= 3000; end_ms += 1000) {
		head->lease.guard_ms = end_ms;
		assert_int_equal(last_resort(getpid(), j, &o, end_ms - 1), end_ms);
		assert_int_equal(n_events, 0);
		assert_string_equal(head->hang.text, "");
	}
	assert_int_equal(last_resort(getpid(), j, &o, 3000), UINT64_MAX);
	assert_int_equal(n_events, 1);
	assert_non_null(strstr(head->hang.text, FORMAT(32, "at process %d", (int)getpid())));
	journal_close(j);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_happens_before_the_end_of_the_lease),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
