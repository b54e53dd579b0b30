/*
 * own_lists.c - the lines that this node has from earlier membership epochs, by their homes.
 *
 * The lists are made once in an epoch, in slices, and answer all requests of the homes. They may
 * name a line that was given back since, as a delayed frame would: the home then recalls it, and
 * learns that it is gone.
 */
#include "core/cache/internal.h"

struct key_list {
	uint64_t *keys; /* owned */
	size_t n;
	size_t cap;
};

struct own_list {
	uint64_t home;
	struct key_list shared;
	struct key_list exclusive;
	UT_hash_handle hh; /* caches->own_lists */
};

void own_lists_clear(struct node *n)
{
	for (struct own_list *list = n->caches->own_lists; list != NULL; list = list->hh.next) {
		free(list->shared.keys);
		free(list->exclusive.keys);
	}
	TABLE_FREE(n->caches->own_lists);
}

void own_lists_begin(struct node *n)
{
	own_lists_clear(n);
	n->caches->unsorted = n->caches->lines_by_key;
}

static void add(struct node *n, const struct cache_line *l)
{
	const uint64_t home = cache_home_of(n, l->key);
	struct own_list *list = TABLE_GET(n->caches->own_lists, home, home);
	struct key_list *to = l->held == CORE_CACHE_SHARED ? &list->shared : &list->exclusive;

	if (to->n == to->cap) {
		to->cap = MAX(2 * to->cap, 16);
		to->keys = xrealloc(to->keys, to->cap * sizeof *to->keys);
	}
	to->keys[to->n++] = l->key;
}

bool own_lists_make(struct node *n)
{
	struct caches *c = n->caches;

	for (unsigned i = 0; i < CACHE_SLICE && c->unsorted != NULL; i++) {
		if (c->unsorted->number == c->held && c->unsorted->held != CORE_CACHE_INVALID) {
			add(n, c->unsorted);
		}
		c->unsorted = c->unsorted->hh.next;
		c->counters.rebuilt++;
	}
	return c->unsorted == NULL;
}

void own_lists_send(struct node *n, uint64_t home)
{
	const struct own_list *list = TABLE_FIND(n->caches->own_lists, home);
	Wire__CacheHeld w = WIRE__CACHE_HELD__INIT;

	w.epoch = n->caches->epoch;
	w.number = n->caches->held;
	w.index = state_index(n->state);
	if (list != NULL) {
		w.shared = list->shared.keys;
		w.n_shared = list->shared.n;
		w.exclusive = list->exclusive.keys;
		w.n_exclusive = list->exclusive.n;
	}
	node_send_frame(n, home, WIRE_FRAME(CACHE_HELD, cache_held, &w));
}
