/*
 * pushed_test.c - after the ring of pushes has gone round, a restart still finds the latest ones.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#include "api/queues/pushed.h"
#include "common/format.h"
#include "include/coordfs/util.h"

static char dir[] = "/tmp/coordfs-pushed-XXXXXX";
static bool is_in_journal[PUSHED_MAX];
static uv_loop_t loop;
static struct dues dues;

static void journal_put(void *ctx, uint32_t kind, uint64_t id, const void *bytes, size_t len)
{
	assert_true(id < PUSHED_MAX);
	is_in_journal[id] = bytes != NULL;
}

/* Each process has stopped in order. */
static struct journal_record *journal_read(void *ctx, uint32_t kind, size_t *ret_n)
{
	assert_null(memchr(is_in_journal, true, sizeof is_in_journal));
	*ret_n = 0;
	return NULL;
}

/* The messages have the numbers 1 to `last`. */
static void assert_has_latest(const struct pushed *p, uint64_t last)
{
	uint64_t cursor = 0, message = last - MIN(last, PUSHED_MAX);
	struct pushed_record record;

	while (pushed_next(p, &cursor, &record)) {
		assert_int_equal(record.message, ++message);
	}
	assert_int_equal(message, last);
}

/* The loop does not run, as if the disk were frozen: all records of a process wait for its end. */
static void each_process_finds_the_latest_records(void **state)
{
	static const uint32_t pushes[] = {PUSHED_MAX - 1, 1, 1, 2 * PUSHED_MAX + 7, 0};
	const struct api_journal journal = {.put = journal_put, .read = journal_read};
	uint64_t last = 0;

	for (size_t process = 0; process < ARRAY_SIZE(pushes); process++) {
		struct pushed *p;

		assert_int_equal(pushed_open(dir, &journal, &dues, &p), 0);
		assert_has_latest(p, last);
		for (uint32_t i = 0; i < pushes[process]; i++) {
			pushed_put(p, &(struct pushed_record){.message = ++last});
		}
		pushed_close(p);
	}
}

static int setup(void **state)
{
	assert_non_null(mkdtemp(dir));
	assert_int_equal(uv_loop_init(&loop), 0);
	dues_init(&dues, &loop);
	return 0;
}

static int teardown(void **state)
{
	(void)unlink(FORMAT(64, "%s/pushes", dir));
	(void)rmdir(dir);
	dues_close(&dues, NULL);
	(void)uv_run(&loop, UV_RUN_DEFAULT);
	return uv_loop_close(&loop);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			each_process_finds_the_latest_records, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
