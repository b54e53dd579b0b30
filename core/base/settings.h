/*
 * settings.h - the node's side of coordfs/settings.h: the comparison of settings between servers.
 */
#ifndef COORDFS_BASE_SETTINGS_H
#define COORDFS_BASE_SETTINGS_H

#include "core/base/base.h"

void settings_init(struct node *n);
void settings_fini(struct node *n);
/* Send this server's settings if that is due, and compare. Call this about once a second. */
void settings_compare(struct node *n);
void settings_frame(struct node *n, uint64_t from, const Wire__Settings *w);
/* Has another server recently said that it has --store? */
bool settings_others_have_store(const struct node *n);

/* `machines`: such as "one on node 1, node 2; another on node 3". */
typedef void settings_fn(void *arg, const char *option, const char *machines);
/* Call `fn` for each setting whose difference has lasted. */
void settings_each_difference(const struct node *n, settings_fn *fn, void *arg);

#endif
