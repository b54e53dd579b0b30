/*
 * remote.h - what the readers of the present and of the past share. Each function ends the process
 * if it fails.
 */
#ifndef COORDFS_CTL_APPLY_REMOTE_H
#define COORDFS_CTL_APPLY_REMOTE_H

#include "ctl/apply/tree.h"
#include "ctl/http/client.h"

#define REMOTE_NO_DIRECTORY "this is no directory, and a symbolic link in a key is not followed"

/* Print the key and the reason, and exit. */
_Noreturn void remote_fail(const char *key, const char *why);
/* Fail unless the answer has the status 200. */
void remote_need(const struct client *c, const struct answer *a, const char *key);

bool remote_has_name(const cJSON *row, const char *name);
/* Add the name, type and size of a listing's row, and the target of a link if it has one. */
struct tree_entry *remote_add(struct tree *t, const char *dir, const cJSON *row);
/* Ask for the bytes of `e->key` from `offset` on. `body` has the other fields, and is freed. */
struct answer remote_read(
	struct client *c, const char *path, cJSON *body, const struct tree_entry *e, size_t offset);
/* Copy the bytes of such an answer into `e`, which has its size. Returns the next offset. */
size_t remote_keep(struct tree_entry *e, const struct answer *a, size_t offset);

#endif
