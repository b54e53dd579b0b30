/*
 * space_test.c - the measurement of the disk, which may outlive its owner.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/disk/space.h"

static void count_call(void *calls, uint64_t free_bytes, uint64_t bytes, bool lacks_inodes)
{
	++*(unsigned *)calls;
}

static void only_an_owner_that_has_stayed_gets_the_result(void **state)
{
	unsigned stayed = 0, left = 0;
	struct space *stays, *leaves;
	uv_loop_t loop;

	assert_int_equal(uv_loop_init(&loop), 0);
	stays = space_new(&loop, "/", count_call, &stayed);
	leaves = space_new(&loop, "/", count_call, &left);
	space_tick(stays);
	space_tick(leaves);
	space_free(leaves);
	assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
	assert_int_equal(stayed, 1);
	assert_int_equal(left, 0);
	space_free(stays);
	space_free(NULL);
	assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_an_owner_that_has_stayed_gets_the_result),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
