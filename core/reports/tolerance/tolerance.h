/*
 * tolerance.h - how many servers may fail now, whichever they are.
 *
 * A cluster works while a majority of its voters can commit entries and reach each other. Two
 * voters reach each other directly, or through one running voter that reaches both. Learners can
 * forward too, but are not counted on.
 */
#ifndef COORDFS_REPORTS_TOLERANCE_H
#define COORDFS_REPORTS_TOLERANCE_H

#include "core/raft/raft.h"

/* Each set has bit i for voter i. */
struct voter_facts {
	unsigned n_voters;
	unsigned caught_up;
	unsigned can_write;
	/* The voters that each one reaches directly. A link counts if both ends have it. */
	unsigned reaches[RAFT_VOTERS_MAX];
};

/* Returns the largest number of voters that the cluster works without, whichever they are. That is
 * also 0 for a cluster that does not work now. */
unsigned tolerance_of(const struct voter_facts *f);

#endif
