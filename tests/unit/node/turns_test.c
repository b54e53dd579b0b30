/*
 * turns_test.c - which rows a report keeps when it is cut.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/reports/turns.h"

#define MANY 5000u
#define NAME_BYTES 256u

static char names[MANY][NAME_BYTES];

static void add(struct turns *t, uint64_t order)
{
	turns_add(t, names[t->n], (struct core_name){names[t->n], strlen(names[t->n])}, order);
}

static void choose(struct turns *t, size_t max)
{
	const size_t candidates = t->n;

	turns_choose(t, max);
	assert_int_equal(t->n, MIN(candidates, max));
	assert_int_equal(t->cut, candidates > max);
	for (size_t i = 1; i < t->n; i++) {
		assert_true(t->at[i - 1].order < t->at[i].order);
	}
}

static size_t count(const struct turns *t, const char *prefix)
{
	size_t n = 0;

	for (size_t i = 0; i < t->n; i++) {
		n += strncmp(t->at[i].object, prefix, strlen(prefix)) == 0;
	}
	return n;
}

static void a_small_team_keeps_all_its_rows(void **state)
{
	static const size_t limits[] = {0, 20, 1000, MANY - 1, MANY};

	for (size_t k = 0; k < ARRAY_SIZE(limits); k++) {
		CLEANUP(turns_fini) struct turns t = {0};

		for (unsigned i = 0; i < MANY; i++) {
			(void)snprintf(names[i], NAME_BYTES, "team-%c-%u", i < 10 ? 'b' : 'a', i);
			add(&t, MANY - i);
		}
		choose(&t, limits[k]);
		assert_int_equal(count(&t, "team-b"), MIN(limits[k], 10));
	}
}

static void among_equal_names_the_first_rows_stay(void **state)
{
	CLEANUP(turns_fini) struct turns t = {0};

	for (unsigned i = 0; i < MANY; i++) {
		(void)snprintf(names[i], NAME_BYTES, "%s", i % 2 == 0 ? "" : "team");
		add(&t, i);
	}
	choose(&t, 100);
	assert_int_equal(t.at[99].order, 99);
}

/* Each name is the beginning of the next, so the ranks run out of bits. */
static void names_that_branch_at_each_byte_fill_the_report(void **state)
{
	CLEANUP(turns_fini) struct turns t = {0};

	for (unsigned i = 0; i < MANY; i++) {
		memset(names[i], 0, NAME_BYTES);
		memset(names[i], '\xff', i % NAME_BYTES);
		add(&t, i);
	}
	choose(&t, MANY - 10);
	assert_int_equal(count(&t, "") - count(&t, "\xff"), MANY / NAME_BYTES + 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_small_team_keeps_all_its_rows),
		cmocka_unit_test(among_equal_names_the_first_rows_stay),
		cmocka_unit_test(names_that_branch_at_each_byte_fill_the_report),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
