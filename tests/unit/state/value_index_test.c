/*
 * value_index_test.c - the hash tables of values find what they have, at every size.
 */
#include "core/state/internal.h"
#include "tests/unit/state/state_fixture.h"

#define N_VALUES 600u
#define STEPS_MAX 12u /* a bucket has one value on average */

static bool has(const struct value_index *index, const struct value *v)
{
	const struct value *at = value_index_first(index, XXH3_64bits(&v->file, sizeof v->file));

	for (unsigned steps = 0; at != NULL && at != v; steps++) {
		assert_true(steps < STEPS_MAX);
		at = at->bucket_next[index->kind];
	}
	return at != NULL;
}

/* Each third step also removes the oldest value. Keys are the numbers, so both kinds hash alike. */
static void grow_and_empty(enum value_index_kind kind)
{
	static struct value values[N_VALUES];
	struct value_index index = {.kind = kind};
	size_t oldest = 0;

	assert_false(has(&index, &values[0]));
	for (size_t i = 0; i < N_VALUES; i++) {
		values[i] = (struct value){.file = i << 10,
			.key = (uint8_t *)&values[i].file,
			.key_len = sizeof values[i].file};
		value_index_add(&index, &values[i]);
		if (i % 3 == 2) {
			value_index_remove(&index, &values[oldest++]);
		}
		for (size_t k = 0; k <= i; k++) {
			assert_int_equal(has(&index, &values[k]), k >= oldest);
		}
		assert_in_range(index.n_buckets, index.n_values, index.n_values + 1);
	}
	for (; oldest < N_VALUES; oldest++) {
		assert_true(has(&index, &values[oldest]));
		value_index_remove(&index, &values[oldest]);
		assert_false(has(&index, &values[oldest]));
	}
	value_index_clear(&index);
}

static void values_are_found_by_number(void **state)
{
	grow_and_empty(VALUES_BY_FILE);
}

static void values_are_found_by_name(void **state)
{
	grow_and_empty(VALUES_BY_NAME);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_are_found_by_number),
		cmocka_unit_test(values_are_found_by_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
