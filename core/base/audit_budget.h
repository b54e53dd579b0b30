/*
 * audit_budget.h - bounds the rate of one kind of report, of which a script can cause thousands.
 *
 * The next report after a gap has the number of those that were left out.
 */
#ifndef COORDFS_AUDIT_BUDGET_H
#define COORDFS_AUDIT_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

#include "include/coordfs/util.h"

/* Reports of one kind: so many at once, and then one in each period. Arbitrary. */
#define AUDIT_BURST 100u
#define AUDIT_PERIOD_MS UINT64_C(1000)

/* All zeros: nothing is spent. */
struct audit_budget {
	uint64_t spent_until_ms;
	uint64_t left_out; /* since the last report, which resets it */
};

/* Pay for one report. Returns false if the report has to be left out. */
static inline bool audit_spend(struct audit_budget *b, uint64_t now_ms)
{
	const uint64_t spent_until_ms = MAX(b->spent_until_ms, now_ms) + AUDIT_PERIOD_MS;

	if (spent_until_ms > now_ms + AUDIT_BURST * AUDIT_PERIOD_MS) {
		b->left_out++;
		return false;
	}
	b->spent_until_ms = spent_until_ms;
	return true;
}

#endif
