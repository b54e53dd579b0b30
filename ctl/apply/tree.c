/*
 * tree.c - the entries of a tree, and their order: see tree.h.
 */
#include "ctl/apply/tree.h"

#include <stdio.h>

#include "include/coordfs/util.h"

void tree_cut(struct tree *t, size_t n)
{
	while (t->n > n) {
		t->n--;
		free(t->entries[t->n].key);
		free(t->entries[t->n].bytes);
	}
}

void tree_fini(struct tree *t)
{
	tree_cut(t, 0);
	free(t->entries);
	*t = (struct tree){0};
}

struct tree_entry *tree_add(struct tree *t, const char *dir, const char *name)
{
	const size_t size = strlen(dir) + strlen(name) + sizeof "/";
	char *key = xmalloc(size);

	(void)snprintf(key, size, "%s%s%s", dir, dir[0] != '\0' ? "/" : "", name);
	GROW(t->entries, t->cap, t->n + 1);
	t->entries[t->n] = (struct tree_entry){.key = key};
	return &t->entries[t->n++];
}

/* The end of a key comes first, and then the slash. */
static int rank_of(char c)
{
	return c == '/' ? 1 : 2 * (unsigned char)c;
}

int tree_order(const char *a, const char *b)
{
	while (*a == *b && *a != '\0') {
		a++;
		b++;
	}
	return rank_of(*a) - rank_of(*b);
}

static int by_key(const void *a, const void *b)
{
	return tree_order(((const struct tree_entry *)a)->key, ((const struct tree_entry *)b)->key);
}

void tree_sort(struct tree *t)
{
	if (t->n > 0) {
		qsort(t->entries, t->n, sizeof *t->entries, by_key);
	}
}

static int has_key(const void *key, const void *entry)
{
	return tree_order(key, ((const struct tree_entry *)entry)->key);
}

const struct tree_entry *tree_find(const struct tree *t, const char *key)
{
	return t->n > 0 ? bsearch(key, t->entries, t->n, sizeof *t->entries, has_key) : NULL;
}

bool tree_is_below(const char *key, const char *dir)
{
	const size_t len = strlen(dir);

	return strncmp(key, dir, len) == 0 && key[len] == '/';
}

const char *tree_type_name(enum tree_type type)
{
	static const char *const names[] = {
		[TREE_VALUE] = "value", [TREE_LINK] = "link", [TREE_DIRECTORY] = "directory"};

	return names[type];
}
