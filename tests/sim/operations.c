/*
 * operations.c - notes calls of operations, and names those that no seed has made.
 */
#include "tests/sim/operations.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const names[OPERATIONS] = {OPERATION_NAMES};
static bool is_called[OPERATIONS]; /* by the current seed */

void operation_called(unsigned number)
{
	is_called[number] = true;
}

void operations_count_seed(struct operation_counts *counts)
{
	for (size_t i = 0; i < OPERATIONS; i++) {
		(void)__atomic_fetch_add(&counts->seeds[i], is_called[i], __ATOMIC_RELAXED);
		is_called[i] = false;
	}
}

bool operations_check(const struct operation_counts *counts)
{
	bool ok = true;

	for (size_t i = 0; i < OPERATIONS; i++) {
		(void)printf("operation %-36s in %3" PRIu64 " seeds\n", names[i], counts->seeds[i]);
	}
	(void)fflush(stdout);
	for (size_t i = 0; i < OPERATIONS; i++) {
		if (counts->seeds[i] == 0) {
			(void)fprintf(stderr, "sim: no seed calls %s(): see tests/sim/tours.h\n",
				names[i]);
			ok = false;
		}
	}
	return ok;
}
