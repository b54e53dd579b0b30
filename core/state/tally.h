/*
 * tally.h - objects in the order of their names, each with a number of bytes. Adding up the bytes
 * under a prefix takes O(log n), as does each change.
 *
 * It is a treap (Aragon and Seidel, 1989) whose nodes know the sum of their subtree. Priorities
 * come from addresses, so users cannot choose the shape. No result depends on the shape.
 */
#ifndef COORDFS_STATE_TALLY_H
#define COORDFS_STATE_TALLY_H

#include "include/coordfs/core.h"

/* A member of the object. Zeros: it is in no tree, and has no bytes. */
struct tally {
	struct tally *parent, *child[2];
	uint64_t own;
	uint64_t sum; /* of `own` in this subtree */
};

/* Returns the name of the object that has `t`. */
typedef struct core_name tally_name_fn(const struct tally *t);

/* An object keeps its own bytes when it enters or leaves a tree. */
void tally_insert(struct tally **root, struct tally *t, tally_name_fn *name_of);
void tally_remove(struct tally **root, struct tally *t);
/* Change the object's bytes, in a tree or not. */
void tally_add(struct tally *t, int64_t bytes);
/* The bytes of all objects whose names begin with `prefix`. */
uint64_t tally_under(const struct tally *root, struct core_name prefix, tally_name_fn *name_of);

/* The order of names, as memcmp() gives it. */
int tally_order(struct core_name a, struct core_name b);
/* The object with this name; the first one behind this name, which may be empty; and the one behind
 * `t`. NULL: there is none. */
const struct tally *tally_find(
	const struct tally *root, struct core_name name, tally_name_fn *name_of);
const struct tally *tally_after(
	const struct tally *root, struct core_name name, tally_name_fn *name_of);
const struct tally *tally_next(const struct tally *t);

static inline uint64_t tally_total(const struct tally *root)
{
	return root != NULL ? root->sum : 0;
}

#endif
