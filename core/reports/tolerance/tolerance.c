/*
 * tolerance.c - computes the failure tolerance by trying all sets of voters, of which there are
 * few.
 */
#include "core/reports/tolerance/tolerance.h"

#include "include/coordfs/check.h"
#include "include/coordfs/util.h"

static bool has(unsigned set, unsigned voter)
{
	return (set >> voter & 1) != 0;
}

static unsigned size_of(unsigned set)
{
	return (unsigned)__builtin_popcount(set);
}

/* The voter itself, and those to which it has a direct link. */
static unsigned neighbours(const struct voter_facts *f, unsigned voter)
{
	unsigned set = 1u << voter;

	for (unsigned other = 0; other < f->n_voters; other++) {
		if (has(f->reaches[voter], other) && has(f->reaches[other], voter)) {
			set |= 1u << other;
		}
	}
	return set;
}

/* Do all of `group` reach each other, while only `running` can forward? */
static bool is_connected(const unsigned *near, unsigned group, unsigned running)
{
	for (unsigned a = 0; a < RAFT_VOTERS_MAX; a++) {
		for (unsigned b = 0; b < a && has(group, a); b++) {
			if (has(group, b) && (near[a] & near[b] & running) == 0) {
				return false;
			}
		}
	}
	return true;
}

static bool works(const struct voter_facts *f, const unsigned *near, unsigned running)
{
	const unsigned able = running & f->caught_up & f->can_write;

	for (unsigned group = able; group != 0; group = (group - 1) & able) { /* each subset */
		if (size_of(group) == f->n_voters / 2 + 1 && is_connected(near, group, running)) {
			return true;
		}
	}
	return false;
}

unsigned tolerance_of(const struct voter_facts *f)
{
	unsigned near[RAFT_VOTERS_MAX] = {0};
	unsigned fatal = f->n_voters; /* the fewest failures that stop the cluster */
	unsigned all;

	ASSERT(f->n_voters <= RAFT_VOTERS_MAX);
	all = (1u << f->n_voters) - 1;
	for (unsigned voter = 0; voter < f->n_voters; voter++) {
		near[voter] = neighbours(f, voter);
	}
	for (unsigned failed = 0; failed < all; failed++) {
		if (size_of(failed) < fatal && !works(f, near, all & ~failed)) {
			fatal = size_of(failed);
		}
	}
	return MAX(fatal, 1) - 1;
}
