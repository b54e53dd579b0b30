/*
 * ranges.c - searches the held ranges of a lock, in logarithmic time.
 *
 * Each range is in two trees of its lock. BY_PLACE orders the ranges by their first bytes. Each of
 * its subtrees knows how far its ranges reach, so that an overlapping range is found without
 * visiting the others (an interval tree: Cormen et al., Introduction to Algorithms, 14.3). BY_OWNER
 * keeps each owner's ranges together; these do not overlap.
 *
 * Both trees are treaps, balanced by a hash of addresses. So their shape differs from node to node,
 * but no result depends on it.
 */
#include "core/state/internal.h"

/* The sort key of a claim in a tree. */
struct place {
	uint64_t parts[3]; /* most significant first */
};

static struct place place_of(const struct claim *c, enum ranges_order by)
{
	struct core_range r = c->extent->range;

	return by == BY_PLACE ? (struct place){{r.start, c->session, c->owner}}
			      : (struct place){{c->session, c->owner, r.end}};
}

static bool precedes(struct place a, struct place b)
{
	size_t i = 0;

	while (i < 2 && a.parts[i] == b.parts[i]) {
		i++;
	}
	return a.parts[i] < b.parts[i];
}

static uint64_t weight(const struct claim *c)
{
	return XXH3_64bits(&c, sizeof c);
}

/* --- trees -------------------------------------------------------------------------------- */

static uint64_t past_of(const struct claim *subtree, enum ranges_order by, bool exclusive)
{
	return subtree == NULL ? 0 : subtree->extent->in[by].past[exclusive];
}

/* Update `past` after the claim's children changed. Returns the claim. */
static struct claim *renewed(struct claim *c, enum ranges_order by)
{
	struct claim_links *in = &c->extent->in[by];
	uint64_t past = c->extent->range.end + 1;

	for (int exclusive = 0; exclusive < 2; exclusive++) {
		in->past[exclusive] = MAX(
			past_of(in->child[0], by, exclusive), past_of(in->child[1], by, exclusive));
		if (!exclusive || !c->shared) {
			in->past[exclusive] = MAX(in->past[exclusive], past);
		}
	}
	return c;
}

/* Merge two trees, where all of `a` come before all of `b`. */
static struct claim *merge(struct claim *a, struct claim *b, enum ranges_order by)
{
	struct claim **child;

	if (a == NULL || b == NULL) {
		return a != NULL ? a : b;
	}
	if (weight(a) > weight(b)) {
		child = &a->extent->in[by].child[1];
		*child = merge(*child, b, by);
		return renewed(a, by);
	}
	child = &b->extent->in[by].child[0];
	*child = merge(a, *child, by);
	return renewed(b, by);
}

/* Split a tree into the claims before `at` and the others. */
static void split(struct claim *c, enum ranges_order by, struct place at, struct claim **ret_before,
	struct claim **ret_others)
{
	struct claim **child;

	if (c == NULL) {
		*ret_before = NULL;
		*ret_others = NULL;
		return;
	}
	child = c->extent->in[by].child;
	if (precedes(place_of(c, by), at)) {
		split(child[1], by, at, &child[1], ret_others);
		*ret_before = renewed(c, by);
	} else {
		split(child[0], by, at, ret_before, &child[0]);
		*ret_others = renewed(c, by);
	}
}

static struct claim *without(struct claim *subtree, enum ranges_order by, const struct claim *c)
{
	struct claim **child = subtree->extent->in[by].child;
	bool before = precedes(place_of(c, by), place_of(subtree, by));

	if (subtree == c) {
		return merge(child[0], child[1], by);
	}
	child[!before] = without(child[!before], by, c);
	return renewed(subtree, by);
}

void ranges_add(struct claim *c)
{
	struct claim *before, *others;

	for (enum ranges_order by = 0; by < RANGES_ORDERS; by++) {
		struct claim **root = &c->lock->ranges[by];

		c->extent->in[by] = (struct claim_links){0};
		split(*root, by, place_of(c, by), &before, &others);
		*root = merge(merge(before, renewed(c, by), by), others, by);
	}
}

void ranges_remove(struct claim *c)
{
	for (enum ranges_order by = 0; by < RANGES_ORDERS; by++) {
		c->lock->ranges[by] = without(c->lock->ranges[by], by, c);
	}
}

/* --- finding ------------------------------------------------------------------------------ */

static struct claim *conflict_in(struct claim *subtree, const struct lock_want *want)
{
	struct claim **child, *first;

	if (past_of(subtree, BY_PLACE, want->shared) <= want->range.start) {
		return NULL;
	}
	child = subtree->extent->in[BY_PLACE].child;
	first = conflict_in(child[0], want);
	if (first != NULL || subtree->extent->range.start > want->range.end) {
		return first;
	}
	return want_conflicts(want, subtree) ? subtree : conflict_in(child[1], want);
}

struct claim *ranges_conflict(const struct lock *l, const struct lock_want *want)
{
	return conflict_in(l->ranges[BY_PLACE], want);
}

struct claim *ranges_own(const struct lock *l, const struct lock_want *want, uint64_t from)
{
	const struct place at = {{want->session, want->owner, from}};
	struct claim *c = l->ranges[BY_OWNER];
	struct claim *found = NULL;

	while (c != NULL) {
		bool before = precedes(place_of(c, BY_OWNER), at);

		found = before ? found : c;
		c = c->extent->in[BY_OWNER].child[before];
	}
	return found != NULL && want_is_own(want, found) ? found : NULL;
}
