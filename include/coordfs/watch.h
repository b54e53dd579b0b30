/*
 * watch.h - callbacks that wait under a key: an event costs nothing for those of other keys.
 */
#ifndef COORDFS_WATCH_H
#define COORDFS_WATCH_H

#include <stdint.h>

struct watch_list; /* a pointer to it is a table; NULL: an empty one */

/* Embed it in the struct that waits, and set the first two members. */
struct core_watch {
	void (*fn)(void *arg); /* called once, after the watch has ended; must begin no watch */
	void *arg;
	struct watch_list *list; /* NULL: it does not wait */
	struct core_watch *prev, *next;
};

/* Both accept a watch that waits, and one that does not. */
void core_watch_begin(struct watch_list **table, uint64_t key, struct core_watch *w);
void core_watch_end(struct core_watch *w);
/* The watch that has begun last under the key, or NULL. */
const struct core_watch *core_watches_last(struct watch_list *table, uint64_t key);
void core_watches_wake(struct watch_list **table, uint64_t key);
void core_watches_wake_all(struct watch_list **table);

#endif
