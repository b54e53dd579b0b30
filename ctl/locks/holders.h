/*
 * holders.h - who has a lock, as the node reports it.
 */
#ifndef COORDFS_CTL_LOCKS_HOLDERS_H
#define COORDFS_CTL_LOCKS_HOLDERS_H

#include "ctl/http/client.h"

/* Print to standard error the words `before`, and then who has the lock, since when and why, as far
 * as the answer to GET /lock/status says so. */
void holders_tell(const struct answer *report, const char *lock, const char *before);

/* Does the report say for certain that nobody has the lock? */
bool holders_none(const struct answer *report, const char *lock);

#endif
