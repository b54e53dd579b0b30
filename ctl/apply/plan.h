/*
 * plan.h - the difference of two trees, as the changes and conditions of one commit. Without I/O.
 *
 * Always true:
 *   - an ephemeral value is neither replaced nor removed, nor is a directory above it;
 *   - nothing changes at or below a key whose source cannot be read;
 *   - each change has a condition, unless it is below a directory that the plan makes, or the
 *     rules insist on it;
 *   - what was found equal has a condition too, so that two plans for one tree never mix.
 *     In a tree of many thousand entries, only the first ones have.
 */
#ifndef COORDFS_CTL_APPLY_PLAN_H
#define COORDFS_CTL_APPLY_PLAN_H

#include "ctl/apply/tree.h"

struct plan_rules {
	bool deletes; /* remove what the source lacks */
	bool owners;  /* compare and set owners */
	bool insists; /* replace a value that differs, whatever it has become by then */
};

enum plan_deed {
	PLAN_CREATES,
	PLAN_REPLACES,
	PLAN_SETS_ATTRIBUTES,
	PLAN_REMOVES,
};

/* All pointers in this file are borrowed from the trees, except the arrays of struct plan. */
struct plan_change {
	enum plan_deed deed;
	const struct tree_entry *wanted;  /* NULL: it is a removal */
	const struct tree_entry *present; /* NULL: it is a creation */
	bool sets_mode, sets_owner;
};

struct plan_condition {
	const char *key;
	uint64_t version; /* 0: the key must not exist */
	bool has_names;
	uint64_t names;
};

enum plan_obstacle {
	PLAN_FREE,
	PLAN_EPHEMERAL,    /* it has a key of the source, or is below a key that is a value there */
	PLAN_NOT_UTF8,     /* it is below such a key */
	PLAN_NOT_EMPTY,    /* a directory has the key of a value, and nothing is to be removed */
	PLAN_NO_DIRECTORY, /* it has the key of a TREE_WAY */
};

struct plan {
	struct plan_change *changes; /* in the order of the trees */
	size_t n_changes, changes_cap;
	size_t n_counted; /* for the limit of a commit: not those below a directory that is made */
	struct plan_condition *conditions;
	size_t n_conditions, conditions_cap;
	const struct tree_entry **spared; /* erased or not UTF-8, so their keys stay as they are */
	size_t n_spared, spared_cap;
	enum plan_obstacle obstacle; /* the first one; the plan must not be carried out then */
	const struct tree_entry *in_the_way;
};

/* Both trees are sorted. Bytes that are not read count as different. */
struct plan plan_make(
	const struct tree *wanted, const struct tree *present, struct plan_rules rules);
void plan_fini(struct plan *p);

/* Must the commit remove the present entry? It does so too if a directory becomes a value or a
 * link, or the reverse. */
bool plan_removes(const struct plan_change *c);

static inline const struct tree_entry *plan_subject(const struct plan_change *c)
{
	return c->wanted != NULL ? c->wanted : c->present;
}

#endif
