/*
 * tally_test.c - the sums under prefixes, and how many names finding them compares.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "include/coordfs/util.h"
#include "core/state/tally.h"

#define OBJECTS 100000u

static struct object {
	struct tally tally; /* first */
	char name[12];
	bool is_in;
} objects[OBJECTS];

static size_t compared;

static struct core_name name_of(const struct tally *t)
{
	const struct object *o = (const void *)t;

	compared++;
	return (struct core_name){o->name, strlen(o->name)};
}

static uint64_t under(const struct tally *root, const char *prefix)
{
	return tally_under(root, (struct core_name){prefix, strlen(prefix)}, name_of);
}

/* The numbers below 200 include names that begin with others. */
static void sums_follow_all_changes(void **state)
{
	static const char *const prefixes[] = {"", "1", "10", "100", "1000", "19", "5", "0", "x"};
	struct tally *root = NULL;
	uint64_t random = 1;

	for (unsigned step = 0; step < 5000; step++) {
		struct object *o;

		random = random * 6364136223846793005u + 1442695040888963407u;
		o = &objects[(random >> 33) % 200];
		(void)snprintf(o->name, sizeof o->name, "%u", (unsigned)(o - objects));
		if (step % 3 == 0) {
			tally_add(&o->tally, (int64_t)(random >> 54) - (int64_t)o->tally.own);
		} else if (o->is_in) {
			tally_remove(&root, &o->tally);
		} else {
			tally_insert(&root, &o->tally, name_of);
		}
		o->is_in = o->is_in != (step % 3 != 0);
		for (const char *const *p = prefixes; p < prefixes + ARRAY_SIZE(prefixes); p++) {
			uint64_t bytes = 0;

			for (o = objects; o < objects + 200; o++) {
				bytes += o->is_in && strncmp(o->name, *p, strlen(*p)) == 0
						 ? o->tally.own
						 : 0;
			}
			assert_int_equal(under(root, *p), bytes);
		}
	}
}

/* The two paths have about 45 nodes together. */
static void a_sum_compares_few_names_however_many_there_are(void **state)
{
	struct tally *root = NULL;

	for (unsigned i = 0; i < OBJECTS; i++) {
		objects[i] = (struct object){0};
		(void)snprintf(objects[i].name, sizeof objects[i].name, "a-%06u", i);
		tally_add(&objects[i].tally, 2);
		tally_insert(&root, &objects[i].tally, name_of);
	}
	compared = 0;
	assert_int_equal(under(root, "a-05"), 20000);
	assert_in_range(compared, 2, 200);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sums_follow_all_changes),
		cmocka_unit_test(a_sum_compares_few_names_however_many_there_are),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
