/*
 * bankers.h - one user on each node who moves money between accounts by commits, in runs with
 * WITH_COMMITS.
 *
 * A banker reads accounts one after the other, and commits on their versions. Each transfer also
 * replaces a directory, its receipt, which nodes show without any line. In between, accounts are
 * rewritten in place, and get further names. Checked:
 *
 *   - in main memory, the balances add up to zero; so do those of an audit whose conditions hold;
 *   - when any node has shown one change of a transfer, no node shows an account from before it;
 *   - when all commits are freed, nothing is staged.
 */
#ifndef TESTS_SIM_BANKERS_H
#define TESTS_SIM_BANKERS_H

#include "tests/sim/sim.h"

void bankers_start(struct sim *s);
void bankers_node_up(struct sim_node *n);
void bankers_node_gone(struct sim *s, uint64_t node);
void bankers_turn(struct sim_node *n);
bool bankers_are_well(struct sim *s, char *why, size_t size);

#endif
