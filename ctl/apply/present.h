/*
 * present.h - reads as much of cache/ as a comparison with a wanted tree needs.
 */
#ifndef COORDFS_CTL_APPLY_PRESENT_H
#define COORDFS_CTL_APPLY_PRESENT_H

#include "ctl/apply/plan.h"
#include "ctl/http/client.h"

/* The sorted tree at `key`, with the directories above it as TREE_WAY. Only if the rules delete, it
 * has the content of directories that `wanted` lacks. The tree may be that of no single moment,
 * which the conditions of a commit will show. Ends the process if a part cannot be read. */
struct tree present_read(
	struct client *c, const char *key, const struct tree *wanted, struct plan_rules rules);

#endif
