/*
 * holdings.c - the keys of the lines that each client has at this home, so that a client's end
 * costs no more than the client had.
 *
 * A key is added with each grant, and stays when the line is returned. A list that is full is
 * rebuilt without such keys before it grows.
 */
#include "core/cache/internal.h"

#define KEYS_MIN 16u

struct holdings {
	uint64_t node;
	uint64_t *keys; /* owned; some may be there twice */
	size_t n;
	size_t cap;
	uint32_t round;    /* counts the rebuilds */
	UT_hash_handle hh; /* caches->holdings */
};

static void make_room(struct node *n, struct holdings *of)
{
	size_t kept = 0;

	of->round++;
	for (size_t i = 0; i < of->n; i++) {
		struct home_holder *o = home_holder(n, of->keys[i], of->node);

		if (o != NULL && o->round != of->round) {
			o->round = of->round;
			of->keys[kept++] = of->keys[i];
		}
	}
	of->n = kept;
	of->cap = MAX(2 * kept, KEYS_MIN);
	of->keys = xrealloc(of->keys, of->cap * sizeof *of->keys);
}

void holdings_add(struct node *n, uint64_t node, uint64_t key)
{
	struct holdings *of = TABLE_GET(n->caches->holdings, node, node);

	if (of->n == of->cap) {
		make_room(n, of);
	}
	of->keys[of->n++] = key;
}

uint64_t *holdings_take(struct node *n, uint64_t node, size_t *ret_count)
{
	struct holdings *of = TABLE_FIND(n->caches->holdings, node);
	uint64_t *keys = of != NULL ? of->keys : NULL;

	*ret_count = of != NULL ? of->n : 0;
	if (of != NULL) {
		TABLE_DROP(n->caches->holdings, of);
	}
	return keys;
}

void holdings_clear(struct node *n)
{
	size_t count;

	while (n->caches->holdings != NULL) {
		free(holdings_take(n, n->caches->holdings->node, &count));
	}
}
