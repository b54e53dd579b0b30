/*
 * ids_test.c - the numbers by which the kernel names inodes and open descriptions.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "fs/base/ids.h"

static void a_number_finds_its_object_until_it_is_free(void **state)
{
	struct ids t = {.at = NULL};
	uint64_t of[200];
	char what[200][2] = {{0}};

	for (size_t i = 0; i < ARRAY_SIZE(of); i++) {
		of[i] = ids_new(&t, what[i]);
		assert_int_not_equal(of[i], 0);
	}
	for (size_t i = 0; i < ARRAY_SIZE(of); i++) {
		assert_ptr_equal(ids_get(&t, of[i]), what[i]);
	}
	assert_null(ids_get(&t, 0));
	ids_free(&t, of[7]);
	ids_free(&t, of[3]);
	assert_int_equal(ids_new(&t, what[3]), of[3]);
	assert_int_equal(ids_new(&t, what[7]), of[7]);
	assert_int_equal(ids_new(&t, what), of[199] + 1);
	ids_fini(&t);
}

static void given_numbers_stay_and_the_others_are_used(void **state)
{
	struct ids t = {.at = NULL};
	char what[4] = "";

	ids_put(&t, 1, &what[0]);
	ids_put(&t, 4, &what[2]);
	ids_begin(&t, 0);
	assert_int_equal(ids_new(&t, what), 2);
	assert_int_equal(ids_new(&t, what), 3);
	assert_int_equal(ids_new(&t, what), 5);
	assert_ptr_equal(ids_get(&t, 1), &what[0]);
	assert_ptr_equal(ids_get(&t, 4), &what[2]);
	ids_fini(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_number_finds_its_object_until_it_is_free),
		cmocka_unit_test(given_numbers_stay_and_the_others_are_used),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
