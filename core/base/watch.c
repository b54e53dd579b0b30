/*
 * watch.c - a hash table of lists of waiting callbacks: see include/coordfs/watch.h.
 */
#include "include/coordfs/watch.h"

#include <uthash.h>
#include <utlist.h>

#include "include/coordfs/util.h"

struct watch_list {
	uint64_t key;
	struct core_watch *watches; /* utlist, oldest first; never empty */
	struct watch_list **table;
	UT_hash_handle hh;
};

void core_watch_begin(struct watch_list **table, uint64_t key, struct core_watch *w)
{
	core_watch_end(w);
	w->list = TABLE_GET(*table, key, key);
	w->list->table = table;
	DL_APPEND(w->list->watches, w);
}

void core_watch_end(struct core_watch *w)
{
	struct watch_list *list = TAKE(w->list);

	if (list == NULL) {
		return;
	}
	DL_DELETE(list->watches, w);
	if (list->watches == NULL) {
		TABLE_DROP(*list->table, list);
	}
}

const struct core_watch *core_watches_last(struct watch_list *table, uint64_t key)
{
	const struct watch_list *list = TABLE_FIND(table, key);

	return list != NULL ? list->watches->prev : NULL;
}

void core_watches_wake(struct watch_list **table, uint64_t key)
{
	for (const struct watch_list *list; (list = TABLE_FIND(*table, key)) != NULL;) {
		struct core_watch *w = list->watches;

		core_watch_end(w);
		w->fn(w->arg);
	}
}

void core_watches_wake_all(struct watch_list **table)
{
	while (*table != NULL) {
		core_watches_wake(table, (*table)->key);
	}
}
