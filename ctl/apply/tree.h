/*
 * tree.h - a copy of values, links and directories in memory. Without I/O.
 *
 * In a sorted tree, each directory is followed by all that is below it.
 */
#ifndef COORDFS_CTL_APPLY_TREE_H
#define COORDFS_CTL_APPLY_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum tree_type {
	TREE_VALUE,
	TREE_LINK,
	TREE_DIRECTORY,
};

enum tree_kind {
	TREE_PLAIN,
	TREE_WAY, /* a directory that only leads to the rest: it may be made, but never changed */
	TREE_EPHEMERAL,
	TREE_ERASED,   /* by `history --forget` */
	TREE_NOT_UTF8, /* so no request can name it; what is below it is not in the tree */
};

struct tree_entry {
	char *key; /* owned: the whole path below cache/ */
	enum tree_type type;
	enum tree_kind kind;
	uint32_t mode, uid, gid;
	char *bytes; /* owned: of a value, or the target of a link; NULL: not read */
	size_t size;
	uint64_t version, names; /* as a listing of the present has them */
};

/* Zeros: empty. */
struct tree {
	struct tree_entry *entries; /* owned */
	size_t n, cap;
};

void tree_fini(struct tree *t);
/* Add an entry with the key DIR/NAME, or NAME if `dir` is "". Other entries may move. */
struct tree_entry *tree_add(struct tree *t, const char *dir, const char *name);
/* Keep only the first `n` entries. */
void tree_cut(struct tree *t, size_t n);
void tree_sort(struct tree *t);
/* In a sorted tree. NULL: there is none. */
const struct tree_entry *tree_find(const struct tree *t, const char *key);

/* As strcmp(), in the order of a sorted tree. */
int tree_order(const char *a, const char *b);
bool tree_is_below(const char *key, const char *dir);
/* The word of the HTTP API. */
const char *tree_type_name(enum tree_type type);

#endif
