/*
 * past_tree.h - reads a key, and all below it, from a history into memory.
 */
#ifndef COORDFS_CTL_HISTORY_PAST_TREE_H
#define COORDFS_CTL_HISTORY_PAST_TREE_H

#include "ctl/apply/tree.h"
#include "ctl/http/client.h"

/* The sorted tree at `key`, with the directories above it as TREE_WAY. It is empty if the key did
 * not exist. Ends the process if a part cannot be read. */
struct tree past_tree_read(struct client *c, const char *key, const char *moment);

#endif
