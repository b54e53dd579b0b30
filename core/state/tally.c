/*
 * tally.c - the tree of names with the sums of their bytes: see tally.h.
 */
#include "core/state/tally.h"

#include <string.h>
#include <xxhash.h>

#include "include/coordfs/util.h"

static uint64_t priority(const struct tally *t)
{
	const uintptr_t address = (uintptr_t)t;

	return XXH3_64bits(&address, sizeof address);
}

/* Negative or positive: `name` is before or behind all names that begin with `prefix`. */
static int compare(struct core_name name, struct core_name prefix)
{
	const int order = memcmp(name.bytes, prefix.bytes, MIN(name.len, prefix.len));

	return order == 0 && name.len < prefix.len ? -1 : order;
}

static struct tally **link_to(struct tally **root, const struct tally *t)
{
	return t->parent == NULL ? root : &t->parent->child[t->parent->child[1] == t];
}

/* Rotate `t` into the place of its parent. */
static void lift(struct tally **root, struct tally *t)
{
	struct tally *parent = t->parent;
	const bool side = parent->child[1] == t;
	struct tally *inner = t->child[!side];

	*link_to(root, parent) = t;
	t->parent = parent->parent;
	t->child[!side] = parent;
	parent->parent = t;
	parent->child[side] = inner;
	if (inner != NULL) {
		inner->parent = parent;
	}
	t->sum = parent->sum;
	parent->sum = parent->own + tally_total(parent->child[0]) + tally_total(parent->child[1]);
}

void tally_insert(struct tally **root, struct tally *t, tally_name_fn *name_of)
{
	const struct core_name name = name_of(t);
	struct tally **link = root;

	while (*link != NULL) {
		t->parent = *link;
		t->parent->sum += t->own;
		link = &t->parent->child[compare(name_of(t->parent), name) < 0];
	}
	*link = t;
	while (t->parent != NULL && priority(t) > priority(t->parent)) {
		lift(root, t);
	}
}

void tally_remove(struct tally **root, struct tally *t)
{
	const uint64_t own = t->own;
	struct tally *only;

	tally_add(t, -(int64_t)own);
	while (t->child[0] != NULL && t->child[1] != NULL) {
		lift(root, t->child[priority(t->child[1]) > priority(t->child[0])]);
	}
	only = t->child[t->child[0] == NULL];
	*link_to(root, t) = only;
	if (only != NULL) {
		only->parent = t->parent;
	}
	*t = (struct tally){.own = own, .sum = own};
}

void tally_add(struct tally *t, int64_t bytes)
{
	t->own += (uint64_t)bytes;
	for (; t != NULL; t = t->parent) {
		t->sum += (uint64_t)bytes;
	}
}

/* The bytes of the names for which compare() gives less than `limit`. */
static uint64_t bytes_before(
	const struct tally *t, struct core_name prefix, int limit, tally_name_fn *name_of)
{
	uint64_t bytes = 0;

	while (t != NULL) {
		const bool before = compare(name_of(t), prefix) < limit;

		if (before) {
			bytes += t->own + tally_total(t->child[0]);
		}
		t = t->child[before];
	}
	return bytes;
}

uint64_t tally_under(const struct tally *root, struct core_name prefix, tally_name_fn *name_of)
{
	return bytes_before(root, prefix, 1, name_of) - bytes_before(root, prefix, 0, name_of);
}

int tally_order(struct core_name a, struct core_name b)
{
	const int order = compare(a, b);

	return order == 0 && a.len > b.len ? 1 : order;
}

const struct tally *tally_find(
	const struct tally *root, struct core_name name, tally_name_fn *name_of)
{
	int order;

	while (root != NULL && (order = tally_order(name_of(root), name)) != 0) {
		root = root->child[order < 0];
	}
	return root;
}

const struct tally *tally_after(
	const struct tally *root, struct core_name name, tally_name_fn *name_of)
{
	const struct tally *first = NULL;

	while (root != NULL) {
		const bool behind = name.len == 0 || tally_order(name_of(root), name) > 0;

		first = behind ? root : first;
		root = root->child[!behind];
	}
	return first;
}

const struct tally *tally_next(const struct tally *t)
{
	if (t->child[1] == NULL) {
		while (t->parent != NULL && t->parent->child[1] == t) {
			t = t->parent;
		}
		return t->parent;
	}
	for (t = t->child[1]; t->child[0] != NULL; t = t->child[0]) {
	}
	return t;
}
