/*
 * operations.h - counts the seeds that call each operation of include/coordfs/.
 *
 * operations.py finds the operations in the headers, and gives each a macro of its own name that
 * notes the call. So only calls from the simulator count, and not those within the core. Call an
 * operation by its name: a call through a pointer is not noted.
 */
#ifndef COORDFS_SIM_OPERATIONS_H
#define COORDFS_SIM_OPERATIONS_H

#include "tests/sim/operations.gen.h"

struct operation_counts {
	uint64_t seeds[OPERATIONS];
};

void operation_called(unsigned number);
/* A seed has ended: count it for the operations that it has called. */
void operations_count_seed(struct operation_counts *counts);
/* Print the counts, and name each operation that no seed has called. False: there is one. */
bool operations_check(const struct operation_counts *counts);

#endif
