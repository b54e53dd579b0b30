/*
 * acts.h - reports each act of an operator, and each destructive one, with its author.
 *
 * Every server makes these reports from the entries that it applies, so all logs tell the same.
 */
#ifndef COORDFS_REPORTS_ACTS_H
#define COORDFS_REPORTS_ACTS_H

#include "core/reports/audit.h"

#define ACTS_NOTICES 64 /* forced releases that can wait for their holders at once; arbitrary */

/* The announcement of a forced release. */
struct act_notice {
	uint64_t lock;  /* a hash of its name */
	uint64_t token; /* as in LockBreak */
	struct core_author author;
};

/* All zeros at first. */
struct acts {
	/* For the acts that need no operator. */
	struct audit_budget queue_removals, directory_removals, purges, settings, message_removals,
		requeues, skips, breaks, history_settings, history_ends, history_erasures;
	struct act_notice notices[ACTS_NOTICES]; /* a ring */
	uint64_t n_notices;
};

/* Report the command if it is such an act, and has succeeded. */
void acts_applied(
	struct node *n, struct events *e, struct acts *all, const struct applied_command *c);
/* Remember the author if the command announces a forced release. */
void acts_note_notice(const struct node *n, struct acts *all, const struct applied_command *c);
/* The author of the forced release that is being applied. `node`: where it was asked for. */
struct core_author acts_author_of_break(
	const struct node *n, const struct acts *all, struct core_name lock, uint64_t node);
/* The author of the change of the members at `index`. */
struct core_author acts_author_of_config(const struct node *n, uint64_t index);

#endif
